/* Groups and distinct counts tell values apart by their *texts*. Equal values have the same text, whatever
 * their spelling: 1.50 and 15e-1 become 1.5, and a string keeps only the escapes that JSON requires. A text
 * is JSON, so it has no NUL. */
#ifndef CORACLE_QUERY_GROUP_TEXT_H
#define CORACLE_QUERY_GROUP_TEXT_H

#include "base/error.h"
#include "json/column.h"

enum {
  GROUP_VALUE_BYTES_MAX = 1024, /* of a value in group, min, max or count_distinct */
  SIMPLE_VALUE_BYTES_MAX = 128, /* of a string in a simple row */
};

/* Why a value has no text. */
enum group_text_fault {
  GROUP_TEXT_FINE,
  GROUP_TEXT_LONG_STRING,
  GROUP_TEXT_LONG_VALUE,
  GROUP_TEXT_HUGE_EXPONENT,
  GROUP_TEXT_ARRAY,
  GROUP_TEXT_OBJECT,
};

/* Appends the text of a value. Of a string, it takes only the first `characters`, unless that is 0. */
MUST_CHECK enum group_text_fault group_text_append(struct slice value, size_t characters,
                                                   struct bytes *scratch, struct bytes *out, size_t *budget);
/* Continues "the document has " with the fault and its remedy, for a grouped field or another use. */
void group_text_explain(enum group_text_fault, bool is_grouped, struct bytes *out);

/* Returns those of the rows that are *simple*: they have no value, or a short scalar without escapes. */
uint64_t group_text_keep_simple_rows(const struct json_column *, uint64_t rows);
/* Returns the text of a simple row, or an empty one without a value. A negative zero still has its sign. */
static inline struct slice group_text_of_row(const struct json_column *column, const void *bases,
                                             size_t row) {
  struct slice value = column_value(column, bases, row);
  if ((column->rows[ROWS_DECIMALS] >> row & 1) == 0) return value;
  while (value.at[value.n - 1] == '0') value.n--;
  if (value.at[value.n - 1] == '.') value.n--;
  return value;
}

#endif
