/* Finds the rows that a virtual table holds itself. They are read from its shadow tables, since the table
 * may need a tokenizer that only its application has. */
#ifndef CORACLE_CMD_SQLITE_VIRTUAL_TABLES_H
#define CORACLE_CMD_SQLITE_VIRTUAL_TABLES_H

#include "base/array.h"
#include "cmd/sqlite/database.h"

struct virtual_table {
  enum {
    VIRTUAL_INDEX,     /* it only indexes or describes other tables */
    VIRTUAL_FULL_TEXT, /* an FTS table with its own text, which can become an ordinary table */
    VIRTUAL_ROWS,      /* its rows can only be counted: an R-tree, or compressed text */
    VIRTUAL_UNKNOWN,   /* its module is the application's */
  } kind;
  bool is_fts5;
  struct bytes shadow;      /* owned; the table that has one row for each of its own, if there is one */
  ARRAY_OF(char *) columns; /* owned; of an FTS table */
};

/* `sql` is the table's CREATE VIRTUAL TABLE. */
struct virtual_table virtual_table_read(const char *name, const char *sql);
/* Appends a subquery with the columns of a VIRTUAL_FULL_TEXT, and then its rowid under that name. */
void virtual_table_append_source(struct virtual_table *, const char *rowid, struct bytes *out);
void virtual_table_close(struct virtual_table *);

/* SQLite calls a table a shadow table by its name alone. Returns true if it really is part of a virtual
 * table, and false if the application has made it. */
bool virtual_table_owns(struct database *, const char *shadow);

#endif
