/* Goal: a data directory is made private, is used by one process at a time and free as soon as that process
 * is gone, and what stands in the way is told with its path. Method: a scratch directory, and further
 * processes where the claim is about them. */
#include "disk/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "unit.h"

enum { PATH_BYTES = 512, LOOK_US = 50 * 1000, NOBODY = 65534, CHILD_LIFE_S = 30 /* should its test fail */ };

static char scratch[PATH_BYTES]; /* a fresh directory for each test, open to every user */
static char path[PATH_BYTES + 64];
static char why[2 * PATH_BYTES];

static const char *under_scratch(const char *name) {
  snprintf(path, sizeof path, "%s/%s", scratch, name);
  return path;
}

static int make_scratch(void **state) {
  (void)state;
  const char *base = getenv("TMPDIR");
  snprintf(scratch, sizeof scratch, "%s/coracle-data-dir-XXXXXX", base != NULL ? base : "/tmp");
  umask(0); /* the modes asked for are the modes seen */
  return mkdtemp(scratch) != NULL ? chmod(scratch, 0755) : -1;
}

static int remove_one(const char *name, const struct stat *status, int type, struct FTW *walk) {
  (void)status;
  (void)type;
  (void)walk;
  return remove(name);
}

static int remove_scratch(void **state) {
  (void)state;
  return nftw(scratch, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void assert_mode(const char *name, mode_t expected) {
  struct stat status;
  assert_int_equal(stat(under_scratch(name), &status), 0);
  assert_int_equal(status.st_mode & 07777, expected);
}

/* The directory must be refused with that code, in a sentence that has its path and the given words. */
static void assert_refused(const char *name, int code, const char *words) {
  memset(why, 0, sizeof why);
  assert_int_equal(data_dir_open(under_scratch(name), &(struct data_dir){0}, why, sizeof why), code);
  assert_non_null(strstr(why, path));
  assert_non_null(strstr(why, words));
}

static void open_and_close(const char *name) {
  struct data_dir lock;
  assert_int_equal(data_dir_open(under_scratch(name), &lock, why, sizeof why), 0);
  data_dir_close(&lock);
}

TEST_WITH(missing_parents_are_made_private, make_scratch, remove_scratch) {
  open_and_close("one/two//three/");
  assert_mode("one", 0700);
  assert_mode("one/two", 0700);
  assert_mode("one/two/three", 0700);
  assert_mode("one/two/three/lock", 0600);
  open_and_close("one/two/three"); /* and again, now that it exists */
}

TEST_WITH(what_exists_is_left_as_it_is, make_scratch, remove_scratch) {
  assert_int_equal(mkdir(under_scratch("mine"), 0750), 0);
  int file = open(under_scratch("mine/lock"), O_WRONLY | O_CREAT, 0640);
  assert_int_equal(write(file, "kept", 4), 4);
  close(file);
  open_and_close("mine");
  assert_mode("mine", 0750);
  struct stat status;
  assert_int_equal(stat(under_scratch("mine/lock"), &status), 0);
  assert_int_equal(status.st_size, 4);
}

/* Runs a child that opens the directory and stays; returns once it has done so. */
static pid_t hold_in_child(const char *name) {
  int ready[2];
  uint8_t held = 0;
  assert_int_equal(pipe(ready), 0);
  pid_t child = fork();
  assert_true(child >= 0);
  if (child == 0) {
    held = data_dir_open(under_scratch(name), &(struct data_dir){0}, why, sizeof why) == 0;
    alarm(CHILD_LIFE_S);
    if (write(ready[1], &held, 1) == 1) pause();
    _exit(1);
  }
  assert_int_equal(read(ready[0], &held, 1), 1);
  assert_int_equal(held, 1);
  close(ready[0]);
  close(ready[1]);
  return child;
}

static void kill_child(pid_t child) {
  assert_int_equal(kill(child, SIGKILL), 0);
  assert_int_equal(waitpid(child, NULL, 0), child);
}

TEST_WITH(only_one_process_at_a_time, make_scratch, remove_scratch) {
  pid_t child = hold_in_child("data");
  assert_refused("data", CORACLE_EBUSY, "another process");
  kill_child(child);
  open_and_close("data"); /* a killed process leaves no lock behind */
}

TEST_WITH(a_closed_directory_is_free, make_scratch, remove_scratch) {
  struct data_dir lock;
  assert_int_equal(data_dir_open(under_scratch("data"), &lock, why, sizeof why), 0);
  assert_refused("data", CORACLE_EBUSY, "another process");
  data_dir_close(&lock);
  kill_child(hold_in_child("data"));
}

TEST_WITH(a_deleted_lock_file_admits_nobody, make_scratch, remove_scratch) {
  struct data_dir lock;
  struct data_dir_owner owner;
  struct disk_fault fault;
  assert_int_equal(data_dir_open(under_scratch("data"), &lock, why, sizeof why), 0);
  data_dir_note(&lock, "note");
  assert_int_equal(data_dir_check_lock(&lock), DATA_DIR_LOCK_HELD);
  assert_int_equal(unlink(under_scratch("data/lock")), 0);
  assert_int_equal(data_dir_check_lock(&lock), DATA_DIR_LOCK_LOST);
  assert_refused("data", CORACLE_EBUSY, "another process");
  assert_int_equal(access(under_scratch("data/lock"), F_OK), -1);
  assert_int_equal(data_dir_owner(under_scratch("data"), &owner), 0);
  assert_true(owner.in_use);

  /* An older release locks only the file. */
  const int older = open(under_scratch("data/lock"), O_RDWR | O_CREAT, 0600);
  assert_int_equal(flock(older, LOCK_EX), 0);
  assert_int_equal(data_dir_check_lock(&lock), DATA_DIR_LOCK_TAKEN);
  assert_int_equal(data_dir_lock_again(&lock, &fault), CORACLE_EBUSY);
  close(older);
  assert_int_equal(data_dir_check_lock(&lock), DATA_DIR_LOCK_LOST);
  assert_int_equal(data_dir_lock_again(&lock, &fault), 0);
  assert_int_equal(data_dir_check_lock(&lock), DATA_DIR_LOCK_HELD);
  assert_int_equal(data_dir_owner(under_scratch("data"), &owner), 0);
  assert_string_equal(owner.note, "note");
  data_dir_close(&lock);
  open_and_close("data");
}

/* A program that the holder starts and that outlives it must not keep the directory. */
TEST_WITH(the_lock_is_not_inherited, make_scratch, remove_scratch) {
  pid_t child;
  char *const arguments[] = {"sh", "-c", "kill -STOP $$", NULL};
  struct data_dir lock;
  assert_int_equal(data_dir_open(under_scratch("data"), &lock, why, sizeof why), 0);
  assert_int_equal(posix_spawnp(&child, "sh", NULL, NULL, arguments, NULL), 0);
  /* The spawn returns before the kernel has closed the child's files, so wait until the program has run. */
  assert_int_equal(waitpid(child, NULL, WUNTRACED), child);
  data_dir_close(&lock);
  struct data_dir again;
  const int error = data_dir_open(under_scratch("data"), &again, why, sizeof why);
  kill_child(child);
  assert_int_equal(error, 0);
  data_dir_close(&again);
}

TEST_WITH(a_file_in_its_place_is_refused, make_scratch, remove_scratch) {
  close(open(under_scratch("file"), O_WRONLY | O_CREAT, 0600));
  assert_refused("file", CORACLE_EIO, strerror(ENOTDIR));
  assert_refused("file/data", CORACLE_EIO, strerror(ENOTDIR));
  assert_int_equal(mkfifo(under_scratch("pipe"), 0600),
                   0); /* one that opens only when somebody writes to it */
  assert_refused("pipe", CORACLE_EIO, strerror(ENOTDIR));
}

TEST_WITH(a_link_as_lock_file_is_refused, make_scratch, remove_scratch) {
  struct stat status;
  assert_int_equal(mkdir(under_scratch("data"), 0700), 0);
  assert_int_equal(symlink("../elsewhere", under_scratch("data/lock")), 0);
  assert_refused("data", CORACLE_EIO, strerror(ELOOP));
  assert_int_equal(stat(under_scratch("elsewhere"), &status), -1); /* nothing was made through the link */

  assert_int_equal(mkdir(under_scratch("other"), 0700), 0);
  assert_int_equal(mkdir(under_scratch("other/lock"), 0700), 0);
  assert_refused("other", CORACLE_EIO, strerror(EISDIR));
}

/* In a child, which first gives up being root if it is. */
TEST_WITH(an_unwritable_parent_is_refused, make_scratch, remove_scratch) {
  int status;
  assert_int_equal(mkdir(under_scratch("parent"), 0555), 0);
  pid_t child = fork();
  assert_true(child >= 0);
  if (child == 0) {
    if (geteuid() == 0 && setuid(NOBODY) != 0) _exit(2);
    int code = data_dir_open(under_scratch("parent/data"), &(struct data_dir){0}, why, sizeof why);
    _exit(code == CORACLE_EIO && strstr(why, path) != NULL && strstr(why, strerror(EACCES)) != NULL ? 0 : 1);
  }
  assert_int_equal(waitpid(child, &status, 0), child);
  assert_int_equal(status, 0);
}

TEST_WITH(impossible_paths_are_refused, make_scratch, remove_scratch) {
  char name[300];
  memset(name, 'x', sizeof name - 1);
  name[sizeof name - 1] = '\0';
  assert_int_equal(data_dir_open(name, &(struct data_dir){0}, why, sizeof why), CORACLE_EIO);
  assert_non_null(strstr(why, strerror(ENAMETOOLONG)));
  assert_int_equal(data_dir_open("", &(struct data_dir){0}, why, sizeof why), CORACLE_EIO);

  char small[8]; /* a reason that does not fit is cut, not overrun */
  assert_int_equal(data_dir_open(name, &(struct data_dir){0}, small, sizeof small), CORACLE_EIO);
  assert_int_equal(strlen(small), sizeof small - 1);
}

/* Whoever only asks makes nothing, and takes nothing from the next process. */
TEST_WITH(looking_leaves_no_trace, make_scratch, remove_scratch) {
  struct stat status;
  bool in_use = true;
  assert_int_equal(data_dir_look(under_scratch("nowhere"), &in_use, why, sizeof why), CORACLE_ENOTFOUND);
  assert_non_null(strstr(why, "nowhere"));
  assert_int_equal(stat(under_scratch("nowhere"), &status), -1);

  assert_int_equal(mkdir(under_scratch("data"), 0700), 0);
  assert_int_equal(data_dir_look(under_scratch("data"), &in_use, why, sizeof why), 0);
  assert_false(in_use);
  assert_int_equal(stat(under_scratch("data/lock"), &status), -1);

  struct data_dir lock;
  assert_int_equal(data_dir_open(under_scratch("data"), &lock, why, sizeof why), 0);
  assert_int_equal(data_dir_look(under_scratch("data"), &in_use, why, sizeof why), 0);
  assert_true(in_use);
  data_dir_close(&lock);
  assert_int_equal(data_dir_look(under_scratch("data"), &in_use, why, sizeof why), 0);
  assert_false(in_use);
  assert_int_equal(data_dir_open(under_scratch("data"), &lock, why, sizeof why), 0);
  data_dir_close(&lock);

  assert_int_equal(unlink(under_scratch("data/lock")), 0);
  assert_int_equal(symlink("../elsewhere", under_scratch("data/lock")), 0);
  assert_int_equal(data_dir_look(under_scratch("data"), &in_use, why, sizeof why), CORACLE_EIO);
}

/* One that only looks is no process that uses it: whoever starts meanwhile waits for the moment. */
TEST_WITH(a_look_is_not_in_the_way, make_scratch, remove_scratch) {
  int ready[2];
  uint8_t byte = 1;
  open_and_close("data");
  assert_int_equal(pipe(ready), 0);
  const pid_t child = fork();
  assert_true(child >= 0);
  if (child == 0) {
    const int lock = open(under_scratch("data/lock"), O_RDONLY);
    if (flock(lock, LOCK_SH) != 0 || write(ready[1], &byte, 1) != 1) _exit(1);
    usleep(LOOK_US);
    _exit(0);
  }
  assert_int_equal(read(ready[0], &byte, 1), 1);
  open_and_close("data");
  int status;
  assert_int_equal(waitpid(child, &status, 0), child);
  assert_int_equal(status, 0);
  close(ready[0]);
  close(ready[1]);
}

/* A note is one line, of the last process that left one. */
TEST_WITH(a_note_is_found_again, make_scratch, remove_scratch) {
  struct data_dir_owner owner;
  char long_note[2 * DATA_DIR_NOTE_BYTES_MAX];
  memset(long_note, 'x', sizeof long_note - 1);
  long_note[sizeof long_note - 1] = '\0';
  assert_int_equal(data_dir_owner(under_scratch("data"), &owner), CORACLE_EIO);
  struct data_dir lock;
  assert_int_equal(data_dir_open(under_scratch("data"), &lock, why, sizeof why), 0);
  assert_int_equal(data_dir_owner(under_scratch("data"), &owner), 0);
  assert_true(owner.in_use);
  assert_string_equal(owner.note, "");
  data_dir_note(&lock, long_note);
  assert_int_equal(data_dir_owner(under_scratch("data"), &owner), 0);
  assert_int_equal(strlen(owner.note), DATA_DIR_NOTE_BYTES_MAX);
  data_dir_note(&lock, "short");
  data_dir_close(&lock);
  assert_int_equal(data_dir_owner(under_scratch("data"), &owner), 0);
  assert_false(owner.in_use);
  assert_string_equal(owner.note, "short");
  assert_int_equal(owner.id, 0);

  /* Half a line is none. */
  assert_int_equal(truncate(under_scratch("data/lock"), 3), 0);
  assert_int_equal(data_dir_owner(under_scratch("data"), &owner), 0);
  assert_string_equal(owner.note, "");
}
