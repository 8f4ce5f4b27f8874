/* A SQLite file, open for reading at one moment.
 *
 *     for (sqlite3_stmt *row = database_query(db, "SELECT * FROM \"%w\"", name); database_next(db, &row);)
 * ...
 *
 * The first error is kept, and all later queries have no rows. So a caller checks database_is_ok() once,
 * before it acts on the results. Ctrl+C counts as an error. */
#ifndef CORACLE_CMD_SQLITE_DATABASE_H
#define CORACLE_CMD_SQLITE_DATABASE_H

#include "base/bytes.h"
#include "cmd/sqlite/library.h"

#include <sys/stat.h>

struct database {
  sqlite3 *connection;
  char *path;                      /* owned; without symbolic links */
  struct bytes wal_path, shm_path; /* owned; of the write-ahead log and its index */
  bool creates_wal, creates_shm;   /* reading makes SQLite create that file */
  bool is_unlocked;                /* no lock keeps a writer from changing the file */
  bool skips_definitions;          /* SQLite could not parse some tables, indexes, views or triggers */
  bool is_utf16;                   /* reading converts its text to UTF-8 */
  uint64_t stand_in_comparisons_n; /* by the stand-in for the application's own collations */
  struct stat opened;              /* the file before the first query */
  struct bytes error;              /* owned; not fit for a terminal yet */
};

/* The struct must be all zero. Close it even after a failure. */
bool database_open(struct database *, const char *path);
void database_close(struct database *);
/* Returns false after an error, or if the rows so far may be from different moments. */
bool database_is_ok(struct database *);
/* Returns false. */
__attribute__((format(printf, 2, 3))) bool database_fail(struct database *, const char *format, ...);

/* The format is SQLite's: "%w" in double quotes is a name, and %Q a string. Returns NULL after an error. */
sqlite3_stmt *database_query(struct database *, const char *format, ...);
/* Appends a part of a query, in the same format. */
void sql_append(struct bytes *sql, const char *format, ...);
/* Goes to the next row. After the last one, it frees the statement and sets it to NULL. */
bool database_next(struct database *, sqlite3_stmt **);
/* Returns the first value of the query, or 0 if it has none. Frees the statement. */
int64_t database_number(struct database *, sqlite3_stmt *);
/* Returns -1 if the table cannot be read. That is no error, since the table is not imported. */
int64_t database_try_count(struct database *, const char *table);
/* Returns "" for NULL. The text lives until the next row. */
const char *database_text(sqlite3_stmt *, int column);

#endif
