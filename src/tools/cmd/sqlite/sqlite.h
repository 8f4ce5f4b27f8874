/* `coracle import shop.db` moves the tables of a SQLite database into the cluster.
 *
 *     library.c          loads libsqlite3
 *     database.c         opens the file, and runs all queries in one read transaction
 *     catalog.c          reads the tables and columns, and names their collections and fields
 *     choices.c          finds the tables and columns that options name
 *     zones.c            reads the zones of --timezone
 *     sql_tokens.c       splits the SQL that no pragma explains
 *     virtual_tables.c   finds the rows of FTS tables and R-trees
 *     column_defaults.c  evaluates the defaults
 *     column_values.c    looks at every value
 *     time_numbers.c     finds the unit of times that are numbers
 *     column_types.c     chooses each column's conversion
 *     conversion.c       turns a value into JSON
 *     rows.c             chooses the ids, and turns rows into documents
 *     table_schema.c     declares a table
 *     constraints.c      declares its indexes and references
 *     index_sql.c        reads the expressions and conditions of indexes
 *     destination.c      checks that the cluster can take all this, and finds the rows that it has
 *     notes.c            collects and prints the plan's remarks
 *     suggestions.c      does the same for the options that would convert a column otherwise
 *     doubts.c           collects the questions that stop the import, and takes their answers
 *     plan_text.c        prints the plan's tables
 *     transfer.c         writes to the cluster
 *     sqlite.c           the command
 *
 * The same database and options give the same documents. So an import keeps no record of its progress: a
 * repeated one compares the cluster with the database, and adds the rest. */
#ifndef CORACLE_CMD_SQLITE_SQLITE_H
#define CORACLE_CMD_SQLITE_SQLITE_H

#include "client/client.h"

struct sqlite_options {
  const char *file;
  const char *tables, *booleans, *times, *text, *numbers, *timezone, *allow_duplicates; /* lists, or NULL */
  bool uuid_hyphens, dry_run, is_interactive;
};

/* Takes the next item off an option's list, which is NULL after the last one. */
struct slice sqlite_take_item(const char **list);
/* Returns false, and appends the reason, unless the list has at most one ZONE beside any TABLE.COLUMN=ZONE.
 */
bool sqlite_check_timezones(const char *list, struct bytes *why);
/* Returns true for a regular file that is a SQLite database, or seems to be an encrypted one. */
bool sqlite_is_database(const char *path);
/* Returns the exit status. The caller ends with import_end_by_signal(). */
int sqlite_import(struct client *, const struct sqlite_options *);

#endif
