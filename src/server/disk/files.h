/* The file system as a table of functions. The simulator has a table of its own, whose disk tears, loses,
 * fills up and fails: so it runs the very code that real nodes run.
 *
 * Names are relative to the data directory, with '/' between ("log/0000000000000001"). Functions return 0 or
 * a negative errno value unless they say otherwise. Nothing is retried here or by the callers: a sync that
 * failed must not be repeated, since the system may have marked the pages clean (fsyncgate; Rebello et al.,
 * "Can Applications Recover from fsync Failures?", ATC 2020). The one exception is an open that finds no free
 * descriptor: that is no fault of the disk. It waits for one, for up to half a minute.
 *
 * A power cut leaves everything that was written to a file before its last sync, and every entry of a
 * directory (made, renamed, removed) from before the directory's last sync. Of later changes any part may be
 * there or not, in units of 512-byte sectors of files and of single entries of directories. */
#ifndef CORACLE_DISK_FILES_H
#define CORACLE_DISK_FILES_H

#include "base/error.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { FILES_NAME_BYTES_MAX = 80, FILES_SECTOR_BYTES = 512 };

enum files_mode {
  FILES_READ,   /* it exists, and is a regular file: anything else (a symbolic link, a FIFO) is -EINVAL */
  FILES_UPDATE, /* the same, to read and write */
  FILES_CREATE, /* to read and write; -EEXIST if there is something of that name. Mode 0600 */
};

/* Tells files and folders apart, whatever their names are. */
struct files_identity {
  uint64_t device, inode;
  uint64_t bytes;      /* of a file, now; no part of its identity */
  uint64_t changed_ns; /* likewise: the time of its last change, which no copy can set back */
};

struct files {
  void *context;
  /* A handle, 0 or more. */
  int (*open)(void *context, const char *name, enum files_mode);
  void (*close)(void *context, int file);
  /* Bytes, or negative. */
  int64_t (*size)(void *context, int file);
  /* Bytes read: fewer than n only at the end of the file. Or negative. */
  int64_t (*read)(void *context, int file, uint64_t offset, void *data, size_t n);
  /* The same from the device, past the page cache, as far as the file system allows. Only for a handle of
   * FILES_READ on which `read` is not called. May be NULL. */
  int64_t (*read_uncached)(void *context, int file, uint64_t offset, void *data, size_t n);
  /* All of it, or negative; then any part may have been written. -ENOSPC, -EDQUOT: there is no room. */
  int (*write)(void *context, int file, uint64_t offset, const void *data, size_t n);
  /* Makes the file at least so long; the new part reads as zeros, and writing there will find room. */
  int (*allocate)(void *context, int file, uint64_t bytes);
  /* Makes the data durable, and as much of the rest as is needed to read it (fdatasync). */
  int (*sync)(void *context, int file);
  int (*rename)(void *context, const char *from, const char *to); /* replaces `to` */
  int (*remove)(void *context, const char *name);
  /* Cuts a file that was removed, and is still open, to so many bytes. -EBUSY: it has another name, or
   * somebody else reads it. May be NULL. */
  int (*shorten)(void *context, int file, uint64_t bytes);
  int (*make_directory)(void *context, const char *name); /* -EEXIST if it is there */
  /* Makes its entries durable. "": the data directory itself. */
  int (*sync_directory)(void *context, const char *name);
  /* Calls `entry` for each name in it (not for "." and ".."), in no order; stops when that returns other than
   * 0, and returns that. */
  int (*list)(void *context, const char *name, int (*entry)(void *argument, const char *name),
              void *argument);
  /* Identifies what another process would find under that name now; "" is the data directory itself. Unlike
   * the other functions, it does not follow a directory that was moved or unmounted. */
  int (*identify)(void *context, const char *name, struct files_identity *);
  int (*identify_open)(void *context, int file, struct files_identity *);
};

/* A real directory, which must exist. `path` is copied. 0 or negative errno. */
MUST_CHECK int files_open(const char *path, struct files *);
void files_close(struct files *);

/* Tells whether operating systems, file systems or file managers leave such a name in any folder. */
bool files_is_system_name(const char *name);

/* The reason why something failed: one sentence for people, with file, offset and remedy. */
struct disk_fault {
  char text[1024];
  /* The operation may be tried again, since no sync has failed on a file that stays in use. */
  bool may_repeat;
};
__attribute__((format(printf, 2, 3))) void disk_fault_set(struct disk_fault *, const char *format, ...);

/* Returns $`variable`/coracle, or else $HOME`below_home`/coracle, followed by `file`. The caller frees it.
 * Returns NULL if neither variable has an absolute path: the XDG specification ignores relative ones. */
char *files_default_path(const char *variable, const char *below_home, const char *file);
/* These two return 0 or a positive errno value. The second makes the file's name durable. */
int files_write_all(int fd, const void *data, size_t n);
int files_sync_directory_of(const char *path);

#endif
