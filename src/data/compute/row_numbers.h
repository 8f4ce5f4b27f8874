/* Expressions for many documents at once, on columns (json/column.h). That is several times faster than one
 * document after the other.
 *
 * It takes only the usual case, and cannot pause. A row stays *open* if it has an unfit value or a long
 * number, or if a filter would take long. The caller then gives its document to expression_evaluate(). */
#ifndef CORACLE_COMPUTE_ROW_NUMBERS_H
#define CORACLE_COMPUTE_ROW_NUMBERS_H

#include "compute/expression.h"

/* The results of an expression. A row in neither set is open. */
struct row_numbers {
  uint64_t numbers, nulls;
  struct number at[COLUMN_ROWS_MAX]; /* of the rows in `numbers`; none has a struct decimal */
};

/* The values of the fields, by their numbers. A field has a column, or else is an earlier result, which no
 * `if` may test. */
struct operand_columns {
  struct json_columns columns;
  const struct row_numbers *const *results; /* may be NULL if each field has a column */
};

/* Adds these rows to the results, which must lack them so far. */
void expression_evaluate_rows(const struct expression *, const struct operand_columns *, uint64_t rows,
                              struct row_numbers *, size_t *budget);

#endif
