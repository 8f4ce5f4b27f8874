#include "compute/unfit.h"

#include <assert.h>

#include "base/bits.h"

enum unfit_kind unfit_kind_of(struct slice value) {
  const enum json_type type = json_type(value);
  assert(type != JSON_NUMBER && type != JSON_NULL);
  if (type == JSON_STRING) return UNFIT_STRING;
  if (type == JSON_OBJECT) return UNFIT_OBJECT;
  return type == JSON_ARRAY ? UNFIT_ARRAY : UNFIT_BOOLEAN;
}

uint64_t unfit_drop_rows(const struct json_column *column, struct json_columns columns, uint64_t rows) {
  uint64_t fit = column_numbers(column) | ~(column->rows[ROWS_PRESENT] | column->rows[ROWS_IN_ARRAYS]);
  FOR_EACH_BIT (i, rows & column->rows[ROWS_WORDS])
    if (json_type(column_value(column, columns.bases, i)) == JSON_NULL) fit |= bit_at(i);
  return rows & fit;
}

void unfit_explain(const struct unfit_value *unfit, struct bytes *out) {
  static const char *const descriptions[] = {
      [UNFIT_STRING] = "a string in",
      [UNFIT_BOOLEAN] = "a boolean in",
      [UNFIT_OBJECT] = "an object in",
      [UNFIT_ARRAY] = "an array in",
      [UNFIT_ELEMENT] = "an element that is no number in",
      [UNFIT_PATH] = "an array on the path",
  };
  struct bytes path = {0}, field = {0};
  json_path_append(&unfit->field, 0, &path);
  name_quote(slice_of_bytes(&path), &field);

  bytes_printf(out, " takes only numbers, but the document \"%.*s\"", (int)unfit->id.n, unfit->id.at);
  if (unfit->collection.n > 0)
    bytes_printf(out, " of \"%.*s\"", (int)unfit->collection.n, unfit->collection.at);
  bytes_printf(out, " has %s %s. ", descriptions[unfit->kind], bytes_text(&field));

  /* The filter excludes the type. One that asked for numbers would also drop the arrays of numbers. No filter
   * tests for objects, and leaving out an array would lose its other elements. */
  const bool has_filter = unfit->filter != NULL && unfit->kind <= UNFIT_BOOLEAN;
  if (has_filter)
    bytes_printf(out, "Correct the value, or leave out such documents: add {\"$not\":{%s:%s}} to %s.",
                 bytes_text(&field),
                 unfit->kind == UNFIT_STRING ? "{\"prefix\":\"\"}" : "{\"in\":[true,false]}", unfit->filter);
  else if (unfit->kind == UNFIT_ARRAY || unfit->kind == UNFIT_PATH)
    bytes_append_string(out, "An operand is one value. Name an element by its position, as in lines.0.price, "
                             "or store the elements as documents of their own.");
  else
    bytes_append_string(out, "Correct the value, or leave the document out with a filter.");
  bytes_close(&path);
  bytes_close(&field);
}
