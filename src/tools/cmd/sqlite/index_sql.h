/* Reads the parts of CREATE INDEX that no pragma explains, where a unique index of Coracle means the same:
 *
 *     CREATE UNIQUE INDEX by_mail ON users (lower(mail)) WHERE mail IS NOT NULL
 */
#ifndef CORACLE_CMD_SQLITE_INDEX_SQL_H
#define CORACLE_CMD_SQLITE_INDEX_SQL_H

#include "cmd/sqlite/catalog.h"

/* Returns the column if the key at that position, from 0, is lower() or upper() of one. Otherwise NULL. */
struct sql_column *index_sql_folded_column(const struct sql_table *, const char *sql, size_t position);
/* Returns true if the index's condition says only that some of these columns are not null. */
bool index_sql_only_skips_nulls(const struct sql_table *, const char *sql, struct sql_column *const *columns,
                                size_t n);

#endif
