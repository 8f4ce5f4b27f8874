/* Copies the collections of a statement into SQLite's tables. The export's plan chooses their columns, whose
 * names are those of the fields. Unlike an export, the copy has no constraints, and only the values that the
 * statement reads. */
#ifndef CORACLE_CMD_SQL_COPY_H
#define CORACLE_CMD_SQL_COPY_H

#include "cmd/export/export_plan.h"
#include "cmd/sql/statement.h"

/* The declared types of the columns whose values a result turns back into JSON. */
#define COPY_BOOLEAN "BOOLEAN"
#define COPY_JSON "JSON TEXT"

/* Completes a plan whose backup is read. Returns false, with a message in client->error, if a word of the
 * statement could mean two things. */
bool copy_choose_tables(struct export_plan *, const struct sql_statement *);
/* Returns SQLite's result. The tables are empty. */
int copy_create_tables(const struct export_plan *, sqlite3 *);
/* Creates the empty tables again, without the names that their ids had before an import. */
int copy_drop_old_ids(struct export_plan *, sqlite3 *);

/* Notes what SQLite's authorizer has reported. The column is empty if only the rows count. */
void copy_note_read(struct export_plan *, const char *table, const char *column);
/* Follows the last note. Returns false, with a message, if a column's values would give a wrong result. */
bool copy_check_reads(struct export_plan *, const struct sql_statement *);
/* Returns SQLite's result. The caller checks the spool. */
int copy_fill_tables(struct export_plan *, sqlite3 *);

#endif
