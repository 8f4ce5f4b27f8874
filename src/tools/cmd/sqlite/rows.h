/* Reads a table's rows as documents, and compares their values as the cluster will. */
#ifndef CORACLE_CMD_SQLITE_ROWS_H
#define CORACLE_CMD_SQLITE_ROWS_H

#include "cmd/sqlite/catalog.h"

/* ---- Rows ---- */

sqlite3_stmt *select_rows(struct database *, const struct sql_table *);
struct sql_value value_in_row(sqlite3_stmt *, const struct sql_column *);
/* Returns the column that becomes the id if its values allow that, or NULL. */
struct sql_column *candidate_for_id(const struct sql_table *);

/* ---- Documents ---- */

struct row_reader {
  struct database *db;
  const struct sql_table *table;
  sqlite3_stmt *row;
  uint64_t read_n;
  struct bytes id, document; /* owned; of the current row */
};

struct row_reader row_reader_open(struct database *, const struct sql_table *);
bool row_reader_next(struct row_reader *);
void row_reader_close(struct row_reader *);

/* ---- Comparisons. SQLite sorts the values in temporary files, so they take little memory. ---- */

/* Defines the SQL functions that the comparisons use. */
void define_comparisons(struct database *);
/* Returns true if values that SQLite tells apart could be equal in the documents. */
bool conversion_may_merge_values(const struct database *, const struct sql_column *);
/* Returns true if a unique index on these fields would refuse some of the documents. */
bool has_duplicates(struct database *, const struct sql_table *, struct sql_column *const *columns, size_t n,
                    bool is_caseless);
/* Counts the values of the column that are no id of the parent. That table's ids must be a column. */
uint64_t count_orphans(struct database *, const struct sql_table *, struct sql_column *,
                       const struct sql_table *parent);

#endif
