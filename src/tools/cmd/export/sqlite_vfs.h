/* Lets SQLite write a new database into an open file that may have no name. SQLite itself opens only paths,
 * so this is a VFS, its interface to the operating system. Nobody else sees the file, so nothing is locked.
 * Nothing is synced either, and the database must have no journal. */
#ifndef CORACLE_CMD_EXPORT_SQLITE_VFS_H
#define CORACLE_CMD_EXPORT_SQLITE_VFS_H

#include "cmd/sqlite/library.h"

/* Works like sqlite3_open_v2(), once in a process. The file is empty, and stays the caller's. */
int sqlite_open_descriptor(int fd, sqlite3 **connection);

#endif
