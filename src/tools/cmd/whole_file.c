#include "cmd/whole_file.h"

#include "base/memory.h"
#include "disk/files.h"
#include "terminal/signals.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { DESCRIPTOR_PATH_BYTES = 32 };

static const char *volatile unfinished; /* the temporary name, for the signal handler */

static void remove_unfinished(void) {
  if (unfinished != NULL) unlink(unfinished);
}

static void remove_and_end(int number) {
  remove_unfinished();
  signals_die(number);
}

void whole_file_drop(struct whole_file *file) {
  if (file->fd >= 0) close(file->fd);
  remove_unfinished();
  unfinished = NULL;
  free(file->temporary);
  *file = (struct whole_file){.fd = -1};
}

bool whole_file_open(struct client *client, struct whole_file *file, const char *name, bool overwrites) {
  struct stat there;
  *file = (struct whole_file){.fd = -1, .overwrites = overwrites, .name = name};
  if (lstat(name, &there) != 0) {
    if (errno != ENOENT) return client_fail_on_file(client, name, "cannot be accessed", errno);
  } else if (!S_ISREG(there.st_mode)) {
    return client_fail_on_file(
        client, name, "exists and is not a regular file; choose another name, or write to standard output",
        0);
  } else if (!overwrites) {
    return client_fail_on_file(client, name, "already exists; choose another name, or pass --overwrite", 0);
  }

  static bool has_exit_handler; /* for memory_exhausted() */
  if (!has_exit_handler) has_exit_handler = at_quick_exit(remove_unfinished) == 0;
  signals_catch_interrupt_once(remove_and_end);
  if (asprintf(&file->temporary, "%s" TEMPORARY_MARK "XXXXXX", name) < 0) memory_exhausted();
  file->fd = mkostemp(file->temporary, O_CLOEXEC); /* mode 0600 */
  if (file->fd < 0) {
    client_fail_on_file(client, name, "cannot be written", errno);
    whole_file_drop(file);
    return false;
  }
  unfinished = file->temporary;
  return true;
}

/* A file without a name can get one only through this path. */
static void name_descriptor(int fd, char path[DESCRIPTOR_PATH_BYTES]) {
  snprintf(path, DESCRIPTOR_PATH_BYTES, "/proc/self/fd/%d", fd);
}

bool whole_file_open_nameless(struct client *client, struct whole_file *file, const char *name,
                              bool overwrites) {
  /* This checks the name and the folder, and finds a free temporary name for the end. */
  if (!whole_file_open(client, file, name, overwrites)) return false;

  char *copy = memory_strndup(name, strlen(name));
  const int fd = open(dirname(copy), O_TMPFILE | O_RDWR | O_CLOEXEC, S_IRUSR | S_IWUSR);
  free(copy);
  if (fd < 0) return true;

  char path[DESCRIPTOR_PATH_BYTES];
  name_descriptor(fd, path);
  if (access(path, F_OK) != 0) { /* /proc is not mounted */
    close(fd);
    return true;
  }

  close(file->fd);
  remove_unfinished();
  unfinished = NULL;
  file->fd = fd;
  file->is_nameless = true;
  return true;
}

/* A link cannot replace a file, so a nameless file takes the temporary name for a moment. */
static bool link_temporary(const struct whole_file *file) {
  char path[DESCRIPTOR_PATH_BYTES];
  name_descriptor(file->fd, path);
  if (linkat(AT_FDCWD, path, AT_FDCWD, file->temporary, AT_SYMLINK_FOLLOW) != 0) return false;
  unfinished = file->temporary;
  return true;
}

/* Renames the file unless the new name exists. Not every file system can do that in one step. */
static bool rename_to_free(const char *from, const char *to) {
  enum { NO_REPLACE = 1 }; /* RENAME_NOREPLACE; musl has neither that name nor renameat2() */
  if (syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, NO_REPLACE) == 0) return true;
  if (errno != EINVAL && errno != ENOSYS) return false;
  if (access(to, F_OK) == 0) {
    errno = EEXIST;
    return false;
  }
  return rename(from, to) == 0;
}

bool whole_file_keep(struct client *client, struct whole_file *file) {
  bool is_kept = fsync(file->fd) == 0;
  if (is_kept && file->is_nameless) is_kept = link_temporary(file);
  if (close(file->fd) != 0) is_kept = false;
  file->fd = -1;
  is_kept = is_kept && (file->overwrites ? rename(file->temporary, file->name) == 0
                                         : rename_to_free(file->temporary, file->name));
  if (is_kept) unfinished = NULL;
  const int error = is_kept ? files_sync_directory_of(file->name) : errno;
  is_kept = is_kept && (error == 0 || error == EINVAL); /* some file systems cannot sync a directory */
  if (!is_kept) client_fail_on_file(client, file->name, "cannot be written", error);
  whole_file_drop(file);
  return is_kept;
}

void protect_standard_output(const char *content) {
  struct stat about;
  if (fstat(STDOUT_FILENO, &about) != 0 || !S_ISREG(about.st_mode) || about.st_size > 0 ||
      (about.st_mode & S_IRWXO) == 0)
    return;
  if (fchmod(STDOUT_FILENO, about.st_mode & (S_IRWXU | S_IRWXG)) != 0)
    fprintf(stderr,
            "The file with the %s is readable by all users of this host: restrict it with 'chmod 600'.\n",
            content);
}
