/* `coracle import shop.db` moves the tables of a SQLite database into the cluster.
 *
 *     library.c          loads libsqlite3
 *     database.c         opens the file, and runs all queries in one read transaction
 *     catalog.c          reads the tables and columns, and names their collections and fields
 *     sql_tokens.c       splits the SQL of checks and defaults, which no pragma explains
 *     column_defaults.c  evaluates the defaults
 *     column_types.c     looks at every value, and chooses each column's conversion
 *     conversion.c       turns a value into JSON
 *     rows.c             chooses the ids, and turns rows into documents
 *     table_schema.c     declares a table
 *     constraints.c      declares its indexes and references
 *     destination.c      checks that the cluster can take all this, and finds the rows that it has
 *     notes.c            collects and prints the plan's remarks
 *     transfer.c         writes to the cluster
 *     sqlite.c           the command
 *
 * The same database and options always give the same documents. So an import keeps no record of its
 * progress: a repeated one compares the cluster with the database, and adds the rest. */
#ifndef CORACLE_CMD_SQLITE_SQLITE_H
#define CORACLE_CMD_SQLITE_SQLITE_H

#include "client/client.h"

struct sqlite_options {
  const char *file;
  const char *tables, *booleans, *times, *timezone; /* NULL if not given */
  bool uuid_hyphens, dry_run, is_interactive;
};

/* Returns true for a regular file that is a SQLite database, or seems to be an encrypted one. */
bool sqlite_is_database(const char *path);
/* Returns the exit status. The caller ends with import_end_by_signal(). */
int sqlite_import(struct client *, const struct sqlite_options *);

#endif
