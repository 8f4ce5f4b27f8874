/* Filters and orders for many documents at once, on the columns of a query's paths (json/column.h).
 *
 * These functions cannot pause. They leave a row open if it would take long, and the caller then gives its
 * document to an evaluator. */
#ifndef CORACLE_FILTER_COLUMNS_H
#define CORACLE_FILTER_COLUMNS_H

#include "filter/order.h"
#include "json/column.h"

struct filtered_rows {
  uint64_t matches, failures; /* a row in neither is open */
};

/* Tests the rows against the query's conditions, as far as the budget goes. A derivation is left to the
 * caller. `met` has a bit for each of the first conditions that the rows are known to meet. The evaluator
 * must be between two documents. */
struct filtered_rows columns_filter(struct evaluator *, struct json_columns, uint64_t rows, uint64_t met,
                                    size_t *budget);
/* Compares the rows' sort values with those of a place. Rows that are `less` come before it. */
struct compared_rows columns_compare(const struct query *, struct json_columns, uint64_t rows,
                                     const struct place *, size_t *budget);

/* Estimates the time of evaluator_fails_by_bytes(), in units of the time to pass one byte. */
size_t columns_sifting_cost(const struct query *, size_t document_bytes);

#endif
