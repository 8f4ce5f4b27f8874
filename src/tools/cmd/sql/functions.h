/* Replaces those of SQLite's functions that would give wrong results in silence:
 *
 * - sum(), total(), avg() and round() work with decimals, as the node does.
 * - lower(), upper() and LIKE know the case of all letters, and not only of A to Z.
 * - A collation compares times by their moment, since the node writes 2026-03-01T09:00:00.000Z where SQLite
 *   writes 2026-03-01 09:00:00. */
#ifndef CORACLE_CMD_SQL_FUNCTIONS_H
#define CORACLE_CMD_SQL_FUNCTIONS_H

#include "cmd/sqlite/library.h"
#include "compute/decimal.h"

#define SQL_TIME_COLLATION "time"

/* Returns false after an error of SQLite. */
bool sql_add_functions(sqlite3 *);

/* Returns true for a date, with or without a time of day. */
bool sql_is_time(struct slice);

/* Returns the decimal number that a computed double stands for, as JSON within `text`. The double must be
 * finite. Its first 15 digits count, so 19.99 * 3 is 59.97. From 10^12 on, cents need all of its digits. */
struct slice sql_spell_double(double, char text[DECIMAL_TEXT_BYTES]);

#endif
