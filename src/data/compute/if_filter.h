/* The filter of an `if`. It tests the fields of its expression, which may come from several documents, and so
 * reads no document itself. Private to compute/. */
#ifndef CORACLE_COMPUTE_IF_FILTER_H
#define CORACLE_COMPUTE_IF_FILTER_H

#include "compute/expression.h"
#include "filter/columns.h"

/* The filters of a read or a patch share their limits. These are their counts so far. */
struct if_filter_counts {
  size_t filters_n, conditions_n, values_n;
};

/* Takes JSON that json_check() has accepted. Returns NULL, and appends a sentence, if it is wrong. */
struct if_filter *if_filter_read(struct slice json, struct if_filter_counts *, struct path_reader *,
                                 const uint8_t seed[JSON_SEED_BYTES], struct bytes *fault);
void if_filter_free(struct if_filter *); /* accepts NULL */

/* Tests the current document, and notes the result in its `progress`. Even a budget of 0 makes progress. */
enum evaluation if_filter_test(struct if_filter *, struct operand_values *, size_t *budget);
/* After EVALUATION_HOLDS: returns the accident by which a marked filter holds, or NULL. */
const struct found_ambiguity *if_filter_ambiguity(const struct if_filter *);
/* Tests rows as columns_filter() does. The columns are by the numbers of the fields. */
struct filtered_rows if_filter_test_rows(struct if_filter *, struct json_columns, uint64_t rows,
                                         size_t *budget);

#endif
