#include "query/group_text.h"

#include <assert.h>
#include <inttypes.h>

#include "compute/decimal.h"
#include "filter/query.h"

/* Appends a number that a struct decimal cannot hold, in the form 1.5e-60. Rounding would merge groups. */
static enum group_text_fault append_with_exponent(struct slice value, struct bytes *out) {
  static const int64_t exponent_max = 1000000000000000; /* json_number_parts() is exact up to here */
  const struct json_number number = json_number_parts(value);
  if (value.n > GROUP_VALUE_BYTES_MAX) return GROUP_TEXT_LONG_VALUE;
  if (number.integers > exponent_max || number.integers < -exponent_max) return GROUP_TEXT_HUGE_EXPONENT;

  if (number.is_negative) bytes_append_string(out, "-");
  for (size_t i = 0; i < number.digits.n; i++) {
    if (i == 1) bytes_append_string(out, ".");
    if (number.digits.at[i] != '.') bytes_append(out, &number.digits.at[i], 1);
  }
  bytes_printf(out, "e%" PRId64, number.integers - 1);
  return GROUP_TEXT_FINE;
}

static enum group_text_fault append_number(struct slice value, struct bytes *out, size_t *budget) {
  enum { DECIMAL_UNITS = 256 }; /* cost of writing a struct decimal as text */
  if (value.n <= DECIMAL_DIGITS_MAX && json_is_integer(value) && !slice_is(value, "-0")) {
    bytes_append_slice(out, value);
    return GROUP_TEXT_FINE;
  }
  budget_spend(budget, DECIMAL_UNITS);
  if (!decimal_holds_exactly(value)) return append_with_exponent(value, out);

  struct decimal number = {0};
  char text[DECIMAL_TEXT_BYTES];
  const bool fits = decimal_add_number(&number, value);
  assert(fits);
  decimal_write_sum(number, text);
  bytes_append_string(out, text);
  return GROUP_TEXT_FINE;
}

static struct slice first_characters(struct slice text, size_t characters) {
  size_t seen = 0;
  for (size_t i = 0; i < text.n; i++) {
    if ((text.at[i] & 0xc0) == 0x80) continue; /* a continuation byte of UTF-8 */
    if (seen == characters) return (struct slice){text.at, i};
    seen++;
  }
  return text;
}

static enum group_text_fault append_string(struct slice string, size_t characters, struct bytes *scratch,
                                           struct bytes *out) {
  struct slice rest = {string.at + 1, string.n - 2};
  struct slice text = {rest.at, (size_t)smaller_of(rest.n, GROUP_VALUE_BYTES_MAX + 1)};
  const bool is_escaped = memchr(text.at, '\\', text.n) != NULL;
  if (is_escaped) {
    scratch->n = 0;
    json_decode_step(&rest, GROUP_VALUE_BYTES_MAX + 1, scratch);
    text = slice_of_bytes(scratch);
  }
  if (characters > 0) text = first_characters(text, characters);
  if (text.n > GROUP_VALUE_BYTES_MAX) return GROUP_TEXT_LONG_STRING;

  if (is_escaped) {
    name_quote(text, out);
  } else {
    bytes_append(out, string.at, 1 + text.n);
    bytes_append(out, "\"", 1);
  }
  return GROUP_TEXT_FINE;
}

enum group_text_fault group_text_append(struct slice value, size_t characters, struct bytes *scratch,
                                        struct bytes *out, size_t *budget) {
  const enum json_type type = json_type(value);
  if (type == JSON_STRING) return append_string(value, characters, scratch, out);
  if (type == JSON_NUMBER) return append_number(value, out, budget);

  /* Objects and arrays have no order, and many spellings. Only the empty object is simple enough. */
  if (type == JSON_ARRAY) return GROUP_TEXT_ARRAY;
  if (type == JSON_OBJECT) {
    struct json_cursor cursor = json_open(value);
    struct slice name, inner;
    if (json_next_member(&cursor, &name, &inner)) return GROUP_TEXT_OBJECT;
    value = slice_of("{}");
  }
  bytes_append_slice(out, value);
  return GROUP_TEXT_FINE;
}

void group_text_explain(enum group_text_fault fault, bool is_grouped, struct bytes *out) {
  switch (fault) {
  case GROUP_TEXT_FINE:
    assert(false);
    break;
  case GROUP_TEXT_LONG_STRING:
    bytes_printf(out, "a string of more than %d bytes. %s", GROUP_VALUE_BYTES_MAX,
                 is_grouped ? "Group by its first characters: add :100 to the field."
                            : "Leave it out with a filter.");
    break;
  case GROUP_TEXT_LONG_VALUE:
    bytes_printf(out, "a value of more than %d bytes. Leave it out with a filter.", GROUP_VALUE_BYTES_MAX);
    break;
  case GROUP_TEXT_HUGE_EXPONENT:
    bytes_append_string(out, "a number with a huge exponent. Leave it out with a filter.");
    break;
  case GROUP_TEXT_ARRAY:
    bytes_printf(out,
                 "an array within an array there. To %s the inner elements, add .* to the path. Or leave the "
                 "document out with a filter.",
                 is_grouped ? "group by" : "count");
    break;
  case GROUP_TEXT_OBJECT:
    bytes_printf(out, "an object there. %s. Or leave the document out with a filter.",
                 is_grouped ? "Group by the object's fields, as in group=place.city,place.zip"
                            : "Count one of the object's fields, such as place.city");
  }
}

uint64_t group_text_keep_simple_rows(const struct json_column *column, uint64_t rows) {
  rows &= ~column->rows[ROWS_IN_ARRAYS];
  FOR_EACH_BIT (i, rows & column->rows[ROWS_TEXTS] & ~column->rows[ROWS_COPIED])
    if (column->positions[i].bytes > SIMPLE_VALUE_BYTES_MAX) rows &= ~bit_at(i);
  const uint64_t scalars = column->rows[ROWS_TEXTS] | column_numbers(column) | column->rows[ROWS_WORDS];
  return rows & (~column->rows[ROWS_PRESENT] | scalars);
}
