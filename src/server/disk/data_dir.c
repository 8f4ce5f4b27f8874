/* The data directory from outside: made if it is missing, locked while a process uses it, and its owner. */
#include "disk/internal.h"

#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* Syncs the directory that holds this one: otherwise a power cut may take the name, and all files below it.
 * Not every parent may be read, and not every file system syncs directories; only a failing disk counts. */
static int sync_parent(const char *path) {
  struct bytes name = {0};
  bytes_printf(&name, "%s/..", path);
  const int parent = open(bytes_text(&name), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  bytes_close(&name);
  if (parent < 0) return 0;
  const bool has_failed = fsync(parent) != 0 && errno == EIO;
  close(parent);
  errno = EIO;
  return has_failed ? -1 : 0;
}

int make_directories(const char *path, size_t n) {
  char *prefix = memory_strndup(path, n);
  int result = 0;
  for (char *at = prefix; result == 0 && *at != '\0';) {
    at += strspn(at, "/");
    at += strcspn(at, "/");
    const char separator = *at;
    *at = '\0';
    const bool is_made = mkdir(prefix, 0700) == 0;
    if (!is_made && errno != EEXIST)
      result = -1;
    else if (is_made || separator == '\0')
      result = sync_parent(prefix);
    *at = separator;
  }
  const int reason = errno;
  free(prefix);
  errno = reason;
  return result;
}

/* Returns true if another open directory has the lock that lock_directory() takes. */
static bool is_directory_locked(int directory) {
  struct flock probe = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
  return fcntl(directory, F_OFD_GETLK, &probe) == 0 && probe.l_type != F_UNLCK;
}

/* A directory cannot be opened for writing, so this lock is a shared one, and its holder looks for others.
 * flock(2) would collide with the tools that lock directories, such as systemd-tmpfiles. Where a file system
 * has no such locks, the file's lock has to do. Returns false if another process holds the lock. */
static bool lock_directory(int directory) {
  const struct flock lock = {.l_type = F_RDLCK, .l_whence = SEEK_SET};
  return fcntl(directory, F_OFD_SETLK, &lock) != 0 || !is_directory_locked(directory);
}

/* Returns the descriptor of the locked file, or a negative errno value. */
static int lock_file(int directory) {
  const int lock = openat(directory, LOCK_NAME, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (lock < 0) return -errno;
  while (flock(lock, LOCK_EX | LOCK_NB) != 0) {
    /* data_dir_look() has the lock too, but shares it, and lets go at once. */
    if (errno != EWOULDBLOCK || flock(lock, LOCK_SH | LOCK_NB) != 0) {
      const int error = -errno;
      close(lock);
      return error;
    }
    flock(lock, LOCK_UN);
    sched_yield();
  }
  return lock;
}

/* Both locks belong to open files, not to names: they end when the descriptors are closed, by us or by the
 * end of the process, and leave no stale lock behind. O_CLOEXEC keeps them from programs that this process
 * starts. */
int data_dir_open(const char *path, struct data_dir *dir, char *why, size_t why_bytes) {
  *dir = DATA_DIR_CLOSED;
  if (make_directories(path, strlen(path)) != 0) {
    snprintf(why, why_bytes, "cannot create data directory %s: %s", path, strerror(errno));
    return CORACLE_EIO;
  }
  dir->directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (dir->directory < 0) {
    snprintf(why, why_bytes, "cannot open data directory %s: %s", path, strerror(errno));
    return CORACLE_EIO;
  }
  /* A process that is refused must make no file, or the owner would take its lock for taken. The file's lock
   * comes before the directory's, since it lets exactly one of two simultaneous starts win. */
  int result = is_directory_locked(dir->directory) ? -EWOULDBLOCK : lock_file(dir->directory);
  if (result >= 0) {
    dir->lock = result;
    if (lock_directory(dir->directory)) return 0;
    result = -EWOULDBLOCK;
  }
  data_dir_close(dir);
  if (result == -EWOULDBLOCK) {
    snprintf(why, why_bytes, "data directory %s is in use by another process", path);
    return CORACLE_EBUSY;
  }
  snprintf(why, why_bytes, "cannot lock data directory %s: %s/lock: %s", path, path, strerror(-result));
  return CORACLE_EIO;
}

void data_dir_close(struct data_dir *dir) {
  if (dir->directory >= 0) close(dir->directory);
  if (dir->lock >= 0) close(dir->lock);
  *dir = DATA_DIR_CLOSED;
}

void data_dir_note(const struct data_dir *dir, const char *line) {
  char wanted[DATA_DIR_NOTE_BYTES_MAX + 2], there[sizeof wanted];
  const int lock = dir->lock;
  const int n = snprintf(wanted, sizeof wanted, "%.*s\n", DATA_DIR_NOTE_BYTES_MAX, line);
  if (pread(lock, there, sizeof there, 0) == n && memcmp(there, wanted, (size_t)n) == 0) return;
  if (pwrite(lock, wanted, (size_t)n, 0) != n || ftruncate(lock, n) != 0) (void)!ftruncate(lock, 0);
}

static void read_note(int lock, char note[DATA_DIR_NOTE_BYTES_MAX + 1]) {
  const ssize_t n = pread(lock, note, DATA_DIR_NOTE_BYTES_MAX + 1, 0);
  char *end = n > 0 ? memchr(note, '\n', (size_t)n) : NULL;
  *(end != NULL ? end : note) = '\0'; /* a line that was not written whole is none */
}

/* Takes the lock so that others can share it, reads the note, and lets go at once. `note` may be NULL. 0, or
 * -1 with errno. */
static int look_at_lock(int directory, bool *in_use, char *note) {
  *in_use = is_directory_locked(directory);
  const int lock = openat(directory, LOCK_NAME, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
  if (lock < 0) return errno == ENOENT ? 0 : -1;
  int result = flock(lock, LOCK_SH | LOCK_NB);
  const int reason = errno;
  if (result != 0 && reason == EWOULDBLOCK) {
    *in_use = true;
    result = 0;
  }
  if (note != NULL) read_note(lock, note);
  close(lock);
  errno = reason;
  return result;
}

enum data_dir_lock data_dir_check_lock(const struct data_dir *dir) {
  struct stat held, named;
  if (fstatat(dir->directory, LOCK_NAME, &named, AT_SYMLINK_NOFOLLOW) != 0)
    return errno == ENOENT ? DATA_DIR_LOCK_LOST : DATA_DIR_LOCK_HELD; /* other errors say nothing */
  if (fstat(dir->lock, &held) != 0 || (held.st_dev == named.st_dev && held.st_ino == named.st_ino))
    return DATA_DIR_LOCK_HELD;
  bool in_use;
  const bool is_taken = look_at_lock(dir->directory, &in_use, NULL) == 0 && in_use;
  return is_taken ? DATA_DIR_LOCK_TAKEN : DATA_DIR_LOCK_LOST;
}

int data_dir_lock_again(struct data_dir *dir, struct disk_fault *fault) {
  char note[DATA_DIR_NOTE_BYTES_MAX + 1];
  const int lock = lock_file(dir->directory);
  if (lock < 0) {
    const int error = disk_fault_system(fault, lock, "make the file", LOCK_NAME);
    return lock == -EWOULDBLOCK ? CORACLE_EBUSY : error;
  }
  read_note(dir->lock, note);
  close(dir->lock);
  dir->lock = lock;
  if (note[0] != '\0') data_dir_note(dir, note);
  return 0;
}

int data_dir_look(const char *path, bool *in_use, char *why, size_t why_bytes) {
  const int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const int result = directory < 0 ? -1 : look_at_lock(directory, in_use, NULL);
  const int reason = errno;
  if (result != 0)
    snprintf(why, why_bytes, "cannot %s %s: %s", directory < 0 ? "open" : "check the lock of", path,
             strerror(reason));
  if (directory >= 0) close(directory);
  if (result == 0) return 0;
  return reason == ENOENT ? CORACLE_ENOTFOUND : CORACLE_EIO;
}

int data_dir_owner(const char *path, struct data_dir_owner *owner) {
  struct files files;
  *owner = (struct data_dir_owner){0};
  const int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory < 0) return CORACLE_EIO;
  const int result = look_at_lock(directory, &owner->in_use, owner->note);
  close(directory);
  if (result != 0 || files_open(path, &files) != 0) return CORACLE_EIO;

  /* A process may be writing one of the meta files: one record in them is good at any time. */
  uint64_t newest = 0;
  for (int file = 0; file < 2; file++) {
    struct disk_fault ignored;
    struct meta_file found;
    if (meta_look(&files, file, &found, &ignored) != 0) continue;
    for (int i = 0; i < 2; i++) {
      const struct meta *record = &found.records[i];
      if (!found.good[i] || record->sequence <= newest) continue;
      newest = record->sequence;
      owner->id = record->stamp.id;
      memcpy(owner->cluster, record->stamp.cluster, CLUSTER_ID_BYTES);
    }
  }
  files_close(&files);
  return 0;
}
