/* Goal: a secret file is taken exactly when it is one line of 64 hexadecimal digits in a regular file that
 * nobody else can have written, and read only who is meant to, in the forms that container engines mount too;
 * and refused with the reason otherwise. One that is made is private, and never in place of another; those
 * who look for it at once all find the same. */
#include "disk/secret.h"

#include "base/bytes.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "unit.h"

static char folder[64], path[80], why[512];

static const char line[] = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1eFF\n";

static int set_up(void **state) {
  (void)state;
  snprintf(folder, sizeof folder, "/tmp/coracle-test-secret-XXXXXX");
  assert_non_null(mkdtemp(folder));
  snprintf(path, sizeof path, "%s/secret", folder);
  return 0;
}

static int tear_down(void **state) {
  (void)state;
  unlink(path);
  rmdir(path);
  assert_return_code(rmdir(folder), errno); /* no test leaves anything else */
  return 0;
}

static void write_file(const char *text, size_t n, mode_t mode) {
  (void)chmod(path, 0600); /* only root can write to the read-only file of an earlier step */
  int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  assert_true(fd >= 0);
  assert_int_equal(write(fd, text, n), n);
  assert_return_code(fchmod(fd, mode), errno);
  close(fd);
}

static int read_it(uint8_t secret[SECRET_FILE_BYTES]) {
  memset(secret, 0, SECRET_FILE_BYTES);
  snprintf(why, sizeof why, "nothing");
  return secret_read(path, secret, why, sizeof why);
}

static void assert_refused(const char *what) {
  uint8_t secret[SECRET_FILE_BYTES];
  assert_int_equal(read_it(secret), CORACLE_EMALFORMED);
  if (strstr(why, what) == NULL) fail_msg("no word of '%s' in: %s", what, why);
  assert_non_null(strstr(why, path));
  assert_null(strchr(why, '\n'));
}

TEST_WITH(one_line_of_digits_is_read, set_up, tear_down) {
  uint8_t secret[SECRET_FILE_BYTES];
  write_file(line, sizeof line - 1, 0600);
  assert_int_equal(read_it(secret), 0);
  for (size_t i = 0; i < 31; i++) assert_int_equal(secret[i], i);
  assert_int_equal(secret[31], 0xff);
  write_file(line, sizeof line - 1, 0400);
  assert_int_equal(read_it(secret), 0);
  write_file(line, sizeof line - 2, 0400); /* without its end */
  assert_int_equal(read_it(secret), 0);
  assert_int_equal(secret[31], 0xff);
}

/* While the secret is being replaced. */
TEST_WITH(two_lines_are_read, set_up, tear_down) {
  static const uint8_t none[SECRET_FILE_BYTES];
  uint8_t secret[SECRET_FILE_BYTES], other[SECRET_FILE_BYTES];
  char text[3 * sizeof line];
  const size_t n = sizeof line - 1; /* with its line end */
  for (size_t i = 0; i < 3; i++) memcpy(text + i * n, line, n);
  text[n] = '7'; /* the first digit of the second line */
  for (size_t cut = 0; cut < 2; cut++) {
    write_file(text, 2 * n - cut, 0600);
    assert_int_equal(secret_read_both(path, secret, other, why, sizeof why), 0);
    assert_memory_not_equal(secret, other, sizeof secret);
    assert_int_equal(other[0] >> 4, 7);
    assert_memory_equal(secret + 1, other + 1, sizeof secret - 1);
  }
  write_file(text, n, 0600);
  assert_int_equal(secret_read_both(path, secret, other, why, sizeof why), 0);
  assert_memory_equal(other, none, sizeof other);
  write_file(text, 3 * n, 0600);
  assert_refused("longer than one line");
}

TEST_WITH(anything_else_is_refused, set_up, tear_down) {
  char text[2 * sizeof line];
  write_file("", 0, 0600);
  assert_refused("is empty");
  for (size_t n = 1; n < sizeof line - 2; n++) {
    write_file(line, n, 0600);
    assert_refused("not one line of 64 hexadecimal digits");
  }
  memcpy(text, line, sizeof line - 1);
  memcpy(text + sizeof line - 1, "\n", 1);
  write_file(text, sizeof line, 0600);
  assert_refused("longer than one line");
  for (size_t i = 0; i < sizeof line - 1; i++) {
    static const char wrong[] = {'g', 'G', '/', ':', '@', '`', ' ', '\0', '\r', 'x', '\x80', '\xff'};
    for (size_t j = 0; j < sizeof wrong; j++) {
      memcpy(text, line, sizeof line - 1);
      text[i] = wrong[j];
      write_file(text, sizeof line - 1, 0600);
      assert_refused("not one line");
    }
  }
}

TEST_WITH(what_others_may_touch_is_refused, set_up, tear_down) {
  uint8_t secret[SECRET_FILE_BYTES];
  for (mode_t bit = 1; bit <= 040; bit <<= 1) {
    write_file(line, sizeof line - 1, 0600 | bit);
    if (bit == S_IRGRP)
      assert_int_equal(read_it(secret), 0);
    else
      assert_refused("'chmod 600' it");
  }
  write_file(line, sizeof line - 1, 0644);
  assert_refused("others may have read it");
  write_file(line, sizeof line - 1, 0660);
  assert_refused("others may have changed it");
}

/* ---- As container engines mount them ---- */

enum place {
  HERE,          /* on a disk of the host */
  MEMORY,        /* a read-only tmpfs: Kubernetes */
  SHARED_MEMORY, /* one that can be written, like /tmp or /dev/shm */
  ENGINE_FOLDER, /* /run/secrets: Docker, Podman */
};

enum { USER = 12345, GROUP = 23456 };

static const struct form {
  const char *what;
  enum place place;
  uid_t owner;
  mode_t mode;
  bool bare;           /* without a line end */
  const char *refused; /* NULL: it is taken */
} forms[] = {
    {"Kubernetes, the default mode", MEMORY, 0, 0644, true, NULL},
    {"Kubernetes, defaultMode 0440 and fsGroup", MEMORY, 0, 0440, true, NULL},
    {"Kubernetes, defaultMode 0400 and no fsGroup", MEMORY, 0, 0400, true, "'chgrp'"},
    {"Kubernetes, defaultMode 0666", MEMORY, 0, 0666, true, "others may have changed it"},
    {"Docker, the default mode", ENGINE_FOLDER, 0, 0444, true, NULL},
    {"Docker, uid and mode 0440", ENGINE_FOLDER, USER, 0440, false, NULL},
    {"Docker, uid and the default mode", ENGINE_FOLDER, USER, 0444, false, NULL},
    {"Docker, another uid", ENGINE_FOLDER, USER + 1, 0444, false, "belongs to user 12346"},
    {"Docker, mode 0777", ENGINE_FOLDER, 0, 0777, false, "others may have changed it"},
    {"a host's, root's, for a group", HERE, 0, 0640, false, NULL},
    {"a host's, root's, for all", HERE, 0, 0644, false, "'chgrp'"},
    {"a host's, the user's, for all", HERE, USER, 0644, false, "'chmod 600' it"},
    {"a host's /dev/shm", SHARED_MEMORY, 0, 0444, false, "'chgrp'"},
};

static bool mount_tmpfs(const char *point) {
  return mount("secrets", point, "tmpfs", 0, "mode=0755") == 0;
}

/* The folder for the file, in this process's own mount namespace. */
static bool make_place(enum place place, char *there, size_t n) {
  if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0) return false;
  snprintf(there, n, "%s", place == ENGINE_FOLDER ? "/run/secrets" : folder);
  if (place == HERE) return chmod(folder, 0755) == 0;
  if (place != ENGINE_FOLDER) return mount_tmpfs(folder);
  return mount_tmpfs("/run") && mkdir(there, 0755) == 0;
}

/* As Kubernetes has them: the name leads through a link, so that all of a volume changes at once. */
static bool make_form(const struct form *form) {
  char there[64], data[96], file[128];
  if (!make_place(form->place, there, sizeof there)) return false;
  snprintf(data, sizeof data, "%s/..2026", there);
  snprintf(file, sizeof file, "%s/secret", data);
  snprintf(path, sizeof path, "%s/secret", there);
  if (mkdir(data, 0755) != 0) return false;
  int fd = open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  const size_t n = sizeof line - (form->bare ? 2 : 1);
  if (fd < 0 || write(fd, line, n) != (ssize_t)n) return false;
  if (fchown(fd, form->owner, GROUP) != 0 || fchmod(fd, form->mode) != 0 || close(fd) != 0) return false;
  snprintf(data, sizeof data, "%s/..data", there);
  if (symlink("..2026", data) != 0 || symlink("..data/secret", path) != 0) return false;
  return form->place != MEMORY || mount(NULL, there, NULL, MS_REMOUNT | MS_RDONLY, NULL) == 0;
}

enum { AS_EXPECTED, NOT_AS_EXPECTED, NOT_HERE };

/* In a process of its own, whose mounts go with it. */
static int try_form(const struct form *form) {
  const gid_t group = GROUP;
  uint8_t secret[SECRET_FILE_BYTES];
  if (!make_form(form)) return NOT_HERE;
  if (setgroups(1, &group) != 0 || setresgid(USER, USER, USER) != 0 || setresuid(USER, USER, USER) != 0)
    return NOT_HERE;
  const int error = read_it(secret);
  if (form->refused == NULL ? error == 0 && secret[31] == 0xff
                            : error != 0 && strstr(why, form->refused) != NULL)
    return AS_EXPECTED;
  fprintf(stderr, "%s: %d, %s\n", form->what, error, why);
  return NOT_AS_EXPECTED;
}

static void remove_form(void) {
  static const char *const names[] = {"secret", "..data", "..2026/secret", "..2026"};
  char name[96];
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
    snprintf(name, sizeof name, "%s/%s", folder, names[i]);
    remove(name);
  }
}

TEST_WITH(as_containers_have_them, set_up, tear_down) {
  if (geteuid() != 0) SKIP("mounting a file system takes root");
  for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
    int status;
    fflush(NULL);
    const pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) _exit(try_form(&forms[i]));
    assert_int_equal(waitpid(pid, &status, 0), pid);
    remove_form();
    assert_true(WIFEXITED(status));
    if (WEXITSTATUS(status) == NOT_HERE) SKIP("no file system can be mounted here");
    if (WEXITSTATUS(status) != AS_EXPECTED) fail_msg("%s", forms[i].what);
  }
}

TEST_WITH(what_is_no_file_is_refused, set_up, tear_down) {
  uint8_t secret[SECRET_FILE_BYTES];
  char target[96];
  assert_int_equal(read_it(secret), CORACLE_ENOTFOUND);
  assert_non_null(strstr(why, "does not exist"));
  char digits[sizeof line - 1]; /* somebody gives the secret, and no file: it is not repeated */
  snprintf(digits, sizeof digits, "%.*s", (int)sizeof line - 2, line);
  assert_int_equal(secret_read(digits, secret, why, sizeof why), CORACLE_ENOTFOUND);
  assert_null(strstr(why, digits));
  assert_return_code(mkdir(path, 0700), errno);
  assert_refused("not a regular file");
  assert_return_code(rmdir(path), errno);
  assert_return_code(mkfifo(path, 0600), errno);
  assert_refused("not a regular file"); /* and is not waited for */
  assert_return_code(unlink(path), errno);
  assert_return_code(symlink("/dev/zero", path), errno);
  assert_refused("not a regular file");
  assert_return_code(unlink(path), errno);

  /* A symbolic link is as good as what it leads to. */
  write_file(line, sizeof line - 1, 0600);
  snprintf(target, sizeof target, "%s-there", path);
  assert_return_code(rename(path, target), errno);
  assert_return_code(symlink(target, path), errno);
  assert_int_equal(read_it(secret), 0);
  assert_return_code(chmod(target, 0644), errno);
  assert_refused("chmod 600");
  assert_return_code(unlink(target), errno);
  assert_int_equal(read_it(secret), CORACLE_ENOTFOUND);
}

/* Only root can give a file away. */
TEST_WITH(another_users_is_refused, set_up, tear_down) {
  if (geteuid() != 0) SKIP("giving files away takes root");
  write_file(line, sizeof line - 1, 0600);
  assert_return_code(chown(path, 12345, (gid_t)-1), errno);
  assert_refused("belongs to user 12345");
}

TEST_WITH(one_that_is_made_is_private_and_whole, set_up, tear_down) {
  uint8_t fresh[SECRET_FILE_BYTES], secret[SECRET_FILE_BYTES];
  char text[SECRET_TEXT_BYTES + 1];
  struct stat about;
  for (size_t i = 0; i < sizeof fresh; i++) fresh[i] = (uint8_t)(37 * i + 5);
  mode_t before = umask(0);
  assert_int_equal(secret_make(path, fresh, why, sizeof why), 0);
  umask(before);
  assert_return_code(stat(path, &about), errno);
  assert_int_equal(about.st_mode, S_IFREG | 0600);
  assert_int_equal(about.st_nlink, 1);
  assert_int_equal(read_it(secret), 0);
  assert_memory_equal(secret, fresh, sizeof fresh);
  secret_format(fresh, text);
  assert_int_equal(text[SECRET_TEXT_BYTES - 1], '\n');

  fresh[0]++;
  assert_int_equal(secret_make(path, fresh, why, sizeof why), CORACLE_EBUSY);
  assert_non_null(strstr(why, "exists already"));
  assert_int_equal(read_it(secret), 0);
  assert_true(secret[0] == 5);
  assert_return_code(unlink(path), errno);
  assert_return_code(symlink("nowhere", path), errno); /* which is something too */
  assert_int_equal(secret_make(path, fresh, why, sizeof why), CORACLE_EBUSY);
}

TEST_WITH(folders_on_the_way_are_made, set_up, tear_down) {
  uint8_t fresh[SECRET_FILE_BYTES] = {1}, secret[SECRET_FILE_BYTES];
  char deep[128];
  bool made;
  struct stat about;
  snprintf(deep, sizeof deep, "%s/x/y/secret", folder);
  assert_int_equal(secret_read_or_make(deep, fresh, secret, &made, why, sizeof why), 0);
  assert_true(made);
  assert_memory_equal(secret, fresh, sizeof fresh);
  fresh[0] = 2;
  assert_int_equal(secret_read_or_make(deep, fresh, secret, &made, why, sizeof why), 0);
  assert_false(made);
  assert_true(secret[0] == 1);
  assert_return_code(chmod(deep, 0644), errno); /* what is refused is not replaced */
  assert_int_equal(secret_read_or_make(deep, fresh, secret, &made, why, sizeof why), CORACLE_EMALFORMED);
  assert_false(made);
  assert_return_code(unlink(deep), errno);
  snprintf(deep, sizeof deep, "%s/x/y", folder);
  assert_return_code(stat(deep, &about), errno);
  assert_int_equal(about.st_mode & 0777, 0700);
  assert_return_code(rmdir(deep), errno);
  snprintf(deep, sizeof deep, "%s/x", folder);
  assert_return_code(rmdir(deep), errno);
}

TEST_WITH(where_none_can_be_made, set_up, tear_down) {
  uint8_t fresh[SECRET_FILE_BYTES] = {1}, secret[SECRET_FILE_BYTES];
  char below[128];
  bool made;
  write_file(line, sizeof line - 1, 0600);
  snprintf(below, sizeof below, "%s/below", path);
  assert_int_equal(secret_make(below, fresh, why, sizeof why), CORACLE_EIO);
  assert_non_null(strstr(why, "cannot create secret file"));
  assert_int_equal(secret_read_or_make(below, fresh, secret, &made, why, sizeof why), CORACLE_EIO);
}

/* Many processes that start at the same instant, each with a secret of its own to offer. */
TEST_WITH(all_agree_on_one, set_up, tear_down) {
  enum { RACERS = 12, ROUNDS = 30 };
  for (int round = 0; round < ROUNDS; round++) {
    int gate[2], results[2];
    unsigned makers = 0;
    uint8_t first[SECRET_FILE_BYTES + 1], next[SECRET_FILE_BYTES + 1];
    assert_return_code(pipe(gate), errno);
    assert_return_code(pipe(results), errno);
    for (int i = 0; i < RACERS; i++) {
      pid_t pid = fork();
      assert_true(pid >= 0);
      if (pid != 0) continue;
      uint8_t fresh[SECRET_FILE_BYTES], said[SECRET_FILE_BYTES + 1];
      bool made = false;
      char byte;
      memset(fresh, i + 1, sizeof fresh);
      close(gate[1]);
      if (read(gate[0], &byte, 1) != 0) _exit(1);
      if (secret_read_or_make(path, fresh, said, &made, why, sizeof why) != 0) _exit(2);
      said[SECRET_FILE_BYTES] = made;
      _exit(write(results[1], said, sizeof said) == sizeof said ? 0 : 3);
    }
    close(gate[0]);
    close(gate[1]);
    for (int i = 0; i < RACERS; i++) {
      int status;
      assert_true(wait(&status) > 0);
      assert_int_equal(status, 0);
      assert_int_equal(read(results[0], i == 0 ? first : next, sizeof first), sizeof first);
      if (i > 0) assert_memory_equal(first, next, SECRET_FILE_BYTES);
      makers += (i == 0 ? first : next)[SECRET_FILE_BYTES];
    }
    assert_int_equal(makers, 1);
    close(results[0]);
    close(results[1]);
    assert_return_code(unlink(path), errno);
  }
}
