#include "cmd/export/sqlite_vfs.h"

#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static sqlite3_vfs *system_vfs; /* still serves the temporary files in which indexes are sorted */
static int database_fd;

/* ---- The file ---- */

static int read_bytes(sqlite3_file *file, void *buffer, int n, sqlite3_int64 offset) {
  (void)file;
  for (ssize_t done = 0; done < n;) {
    const ssize_t got = pread(database_fd, (char *)buffer + done, (size_t)(n - done), offset + done);
    if (got < 0 && errno != EINTR) return SQLITE_IOERR_READ;
    if (got > 0) done += got;
    if (got != 0) continue;

    /* SQLite reads beyond the end, and expects zeros there. */
    memset((char *)buffer + done, 0, (size_t)(n - done));
    return SQLITE_IOERR_SHORT_READ;
  }
  return SQLITE_OK;
}

/* SQLite takes the cause of an error from errno. */
static int write_bytes(sqlite3_file *file, const void *buffer, int n, sqlite3_int64 offset) {
  (void)file;
  for (ssize_t done = 0; done < n;) {
    const ssize_t put = pwrite(database_fd, (const char *)buffer + done, (size_t)(n - done), offset + done);
    if (put == 0 || (put < 0 && errno == ENOSPC)) return SQLITE_FULL;
    if (put < 0 && errno != EINTR) return SQLITE_IOERR_WRITE;
    if (put > 0) done += put;
  }
  return SQLITE_OK;
}

static int set_size(sqlite3_file *file, sqlite3_int64 bytes) {
  (void)file;
  return ftruncate(database_fd, bytes) == 0 ? SQLITE_OK : SQLITE_IOERR_TRUNCATE;
}

static int get_size(sqlite3_file *file, sqlite3_int64 *bytes) {
  (void)file;
  struct stat status;
  if (fstat(database_fd, &status) != 0) return SQLITE_IOERR_FSTAT;
  *bytes = status.st_size;
  return SQLITE_OK;
}

static int leave_open(sqlite3_file *file) {
  (void)file;
  return SQLITE_OK;
}

static int skip_sync_or_lock(sqlite3_file *file, int level) {
  (void)file;
  (void)level;
  return SQLITE_OK;
}

static int report_no_lock(sqlite3_file *file, int *is_locked) {
  (void)file;
  *is_locked = false;
  return SQLITE_OK;
}

static int decline_control(sqlite3_file *file, int operation, void *argument) {
  (void)file;
  (void)operation;
  (void)argument;
  return SQLITE_NOTFOUND;
}

/* For the size of a sector and the properties of the device, 0 selects SQLite's defaults. */
static int use_default(sqlite3_file *file) {
  (void)file;
  return 0;
}

/* ---- The file system ---- */

/* SQLite creates the file, and then removes its name. No signal may end the command in between. */
static int open_temporary_file(sqlite3_file *file, int flags, int *actual_flags) {
  sigset_t all, before;
  sigfillset(&all);
  sigprocmask(SIG_BLOCK, &all, &before);
  const int result = system_vfs->xOpen(system_vfs, NULL, file, flags, actual_flags);
  sigprocmask(SIG_SETMASK, &before, NULL);
  return result;
}

static int open_file(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *actual_flags) {
  static const sqlite3_io_methods methods = {.iVersion = 1,
                                             .xClose = leave_open,
                                             .xRead = read_bytes,
                                             .xWrite = write_bytes,
                                             .xTruncate = set_size,
                                             .xSync = skip_sync_or_lock,
                                             .xFileSize = get_size,
                                             .xLock = skip_sync_or_lock,
                                             .xUnlock = skip_sync_or_lock,
                                             .xCheckReservedLock = report_no_lock,
                                             .xFileControl = decline_control,
                                             .xSectorSize = use_default,
                                             .xDeviceCharacteristics = use_default};
  (void)vfs;
  if (name == NULL) return open_temporary_file(file, flags, actual_flags);

  /* Any other file with a name would be a journal. */
  file->pMethods = flags & SQLITE_OPEN_MAIN_DB ? &methods : NULL;
  if (actual_flags != NULL) *actual_flags = flags;
  return file->pMethods != NULL ? SQLITE_OK : SQLITE_CANTOPEN;
}

/* SQLite looks for journals under the database's name, and would delete those of a real file of that name. */
static int find_no_file(sqlite3_vfs *vfs, const char *name, int flags, int *exists) {
  (void)vfs;
  (void)name;
  (void)flags;
  *exists = false;
  return SQLITE_OK;
}

static int keep_path(sqlite3_vfs *vfs, const char *name, int room, char *path) {
  (void)vfs;
  snprintf(path, (size_t)room, "%s", name);
  return SQLITE_OK;
}

int sqlite_open_descriptor(int fd, sqlite3 **connection) {
  static sqlite3_vfs vfs;
  *connection = NULL;
  system_vfs = sqlite.vfs_find(NULL);
  if (system_vfs == NULL) return SQLITE_NOMEM; /* the library could not initialise itself */

  database_fd = fd;
  vfs = *system_vfs;
  vfs.zName = "descriptor";
  vfs.xOpen = open_file;
  vfs.xAccess = find_no_file;
  vfs.xFullPathname = keep_path;
  sqlite.vfs_register(&vfs, false);
  return sqlite.open_v2("export", connection, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, vfs.zName);
}
