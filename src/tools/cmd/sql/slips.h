/* Finds the forms that work with times and remainders in other databases, but to which SQLite gives a wrong
 * value in silence. It looks only at the tokens around an operator, and at those before an alias, so it
 * misses an operand that is a longer expression. */
#ifndef CORACLE_CMD_SQL_SLIPS_H
#define CORACLE_CMD_SQL_SLIPS_H

#include "cmd/sql/statement.h"

#define SQL_TIME_ARITHMETIC "Write date(x, '-30 days'), or julianday(a) - julianday(b)"
#define SQL_TIME_FORM "Write it as '2026-03-01' or '2026-03-01 09:30', or use datetime('now')"

/* Refuses the slips that the text alone shows, and lists in statement->uses those that depend on a field. */
bool slips_find(struct sql_statement *);

#endif
