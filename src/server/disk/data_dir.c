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

/* The lock belongs to the open file, not to its name: it ends when the descriptor is closed, by us or by the
 * end of the process, and leaves no stale lock behind. O_CLOEXEC keeps it from programs that this process
 * starts. */
int data_dir_open(const char *path, char *why, size_t why_bytes) {
  if (make_directories(path, strlen(path)) != 0) {
    snprintf(why, why_bytes, "cannot create data directory %s: %s", path, strerror(errno));
    return CORACLE_EIO;
  }
  const int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory < 0) {
    snprintf(why, why_bytes, "cannot open data directory %s: %s", path, strerror(errno));
    return CORACLE_EIO;
  }
  int lock = openat(directory, "lock", O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  int reason = errno;
  close(directory);
  while (lock >= 0 && flock(lock, LOCK_EX | LOCK_NB) != 0) {
    /* data_dir_look() has the lock too, but shares it, and lets go at once. */
    if (errno != EWOULDBLOCK || flock(lock, LOCK_SH | LOCK_NB) != 0) {
      reason = errno;
      close(lock);
      lock = -1;
      break;
    }
    flock(lock, LOCK_UN);
    sched_yield();
  }
  if (lock >= 0) return lock;
  if (reason == EWOULDBLOCK) {
    snprintf(why, why_bytes, "data directory %s is in use by another process", path);
    return CORACLE_EBUSY;
  }
  snprintf(why, why_bytes, "cannot lock data directory %s: %s/lock: %s", path, path, strerror(reason));
  return CORACLE_EIO;
}

void data_dir_close(int lock) {
  close(lock);
}

void data_dir_note(int lock, const char *line) {
  char wanted[DATA_DIR_NOTE_BYTES_MAX + 2], there[sizeof wanted];
  const int n = snprintf(wanted, sizeof wanted, "%.*s\n", DATA_DIR_NOTE_BYTES_MAX, line);
  if (pread(lock, there, sizeof there, 0) == n && memcmp(there, wanted, (size_t)n) == 0) return;
  if (pwrite(lock, wanted, (size_t)n, 0) != n || ftruncate(lock, n) != 0) (void)!ftruncate(lock, 0);
}

/* Takes the lock so that others can share it, reads the note, and lets go at once. `note` may be NULL. 0, or
 * -1 with errno. */
static int look_at_lock(int directory, bool *in_use, char *note) {
  const int lock = openat(directory, "lock", O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
  *in_use = false;
  if (lock < 0) return errno == ENOENT ? 0 : -1;
  int result = flock(lock, LOCK_SH | LOCK_NB);
  const int reason = errno;
  if (result != 0 && reason == EWOULDBLOCK) {
    *in_use = true;
    result = 0;
  }
  if (note != NULL) {
    const ssize_t n = pread(lock, note, DATA_DIR_NOTE_BYTES_MAX + 1, 0);
    char *end = n > 0 ? memchr(note, '\n', (size_t)n) : NULL;
    *(end != NULL ? end : note) = '\0'; /* a line that was not written whole is none */
  }
  close(lock);
  errno = reason;
  return result;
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
