/* Takes documents apart into their top-level fields: first to see which values each field has, and later to
 * make rows. */
#include "cmd/export/export_plan.h"

#include <float.h>
#include <math.h>
#include <sodium.h>
#include <stdio.h>

/* Documents may use their names as keys of a map, so only so many fields are candidates for a column. */
enum { TRACKED_FIELDS_MAX = 4096, TRACKED_NAME_BYTES_MAX = 1024 };

/* ---- Strings ---- */

static struct slice decode(struct slice string, struct bytes *buffer) {
  if (memchr(string.at, '\\', string.n) == NULL) return (struct slice){string.at + 1, string.n - 2};
  buffer->n = 0;
  json_decode(string, buffer);
  return slice_of_bytes(buffer);
}

/* Accepts only the one spelling that encoding the bytes again would give. */
static bool decode_base64(struct slice string, struct bytes *out) {
  struct bytes unescaped = {0};
  const struct slice text = decode(string, &unescaped);
  out->n = 0;
  const bool is_valid = sodium_base642bin(bytes_reserve(out, text.n), text.n, text.at, text.n, NULL, &out->n,
                                          NULL, sodium_base64_VARIANT_ORIGINAL) == 0;
  bytes_close(&unescaped);
  return is_valid;
}

bool export_has_nul(struct slice json) {
  const char *end = json.at + json.n;
  /* In valid JSON, a backslash is followed by its escape and a quote. */
  for (const char *at = json.at; (at = memchr(at, '\\', (size_t)(end - at))) != NULL; at += 2)
    if (at[1] == 'u' && memcmp(at + 2, "0000", 4) == 0) return true;
  return false;
}

static bool has_string_type(enum column_type type, struct slice string, struct bytes *buffer) {
  if (type == COLUMN_TIME) {
    const struct slice text = decode(string, buffer);
    return time_is_stored(text) || time_is_stored_as(text, MICROSECOND_TIME_BYTES);
  }
  if (type == COLUMN_DATE) return time_is_date(decode(string, buffer));
  return type != COLUMN_BLOB || decode_base64(string, buffer);
}

/* ---- Numbers ---- */

bool export_read_integer(struct slice text, int64_t *integer) {
  const bool is_negative = text.n > 0 && text.at[0] == '-';
  uint64_t magnitude;
  if (!slice_to_u64((struct slice){text.at + is_negative, text.n - is_negative}, &magnitude) ||
      magnitude > (uint64_t)INT64_MAX + is_negative)
    return false;
  *integer = (int64_t)(is_negative ? -magnitude : magnitude);
  return true;
}

double export_read_double(struct slice number, struct bytes *buffer) {
  buffer->n = 0;
  bytes_append_slice(buffer, number);
  return strtod(bytes_text(buffer), NULL);
}

bool export_fits_double(struct slice number, struct bytes *buffer) {
  /* A long integer counts with its exact value, which its shortest digits need not be. */
  if (json_is_integer(number)) return number.n - (number.at[0] == '-') <= DBL_DIG;
  const struct json_number parts = json_number_parts(number);
  if (parts.digits.n == 0) return true;
  const size_t digits_n = parts.digits.n - (memchr(parts.digits.at, '.', parts.digits.n) != NULL);
  if (digits_n <= DBL_DIG && parts.integers > DBL_MIN_10_EXP && parts.integers <= DBL_MAX_10_EXP) return true;
  if (digits_n > DBL_DECIMAL_DIG) return false;

  const double nearest = export_read_double(number, buffer);
  char text[48];
  if (!isfinite(nearest)) return false;
  snprintf(text, sizeof text, "%.*g", (int)digits_n, nearest);
  if (!json_numbers_equal(slice_of(text), number)) return false;
  snprintf(text, sizeof text, "%.*g", (int)digits_n - 1, nearest);
  return digits_n == 1 || strtod(text, NULL) != nearest;
}

/* PostgreSQL's numeric keeps the decimals as they are written, so zeros at the end count too. */
static bool fits_numeric(struct slice number) {
  enum { INTEGERS_MAX = 131072, DECIMALS_MAX = 16383 };
  size_t point = 0, end = 0;
  for (; end < number.n && number.at[end] != 'e' && number.at[end] != 'E'; end++)
    if (number.at[end] == '.') point = end;
  int64_t exponent = 0;
  if (end < number.n) {
    const size_t first = end + 1 + (number.at[end + 1] == '+');
    if (!export_read_integer((struct slice){number.at + first, number.n - first}, &exponent) ||
        exponent > INTEGERS_MAX || exponent < -DECIMALS_MAX)
      return false;
  }
  const int64_t decimals = point > 0 ? (int64_t)(end - point - 1) : 0;
  return decimals - exponent <= DECIMALS_MAX && json_number_parts(number).integers <= INTEGERS_MAX;
}

static bool all_numbers_fit_numeric(struct slice json) {
  const enum json_type type = json_type(json);
  if (type != JSON_ARRAY && type != JSON_OBJECT) return type != JSON_NUMBER || fits_numeric(json);
  struct json_cursor items = json_open(json);
  struct slice name, value;
  while (type == JSON_ARRAY ? json_next_element(&items, &value) : json_next_member(&items, &name, &value))
    if (!all_numbers_fit_numeric(value)) return false;
  return true;
}

/* A schema's integers may be written as 2.0 or 1e3. */
static bool fits_integer(const struct export_field *field, struct slice number, struct bytes *buffer) {
  int64_t integer;
  if (export_read_integer(number, &integer)) return true;
  return field->declared.is_integer && reference_id_of_value(number, buffer) == REFERENCE_ID &&
         export_read_integer(slice_of_bytes(buffer), &integer);
}

/* ---- Seeing documents ---- */

void export_see_value(struct export_plan *plan, struct export_field *field, struct slice json) {
  struct seen_values *seen = &field->values;
  const enum json_type type = json_type(json);
  seen->kinds |= type == JSON_TRUE || type == JSON_FALSE ? KIND_BOOLEAN : 1U << type;
  if (json.n > seen->bytes_max) seen->bytes_max = json.n;
  if (type == JSON_STRING && json.n >= strlen("\"2026-03-01\"") && !seen->has_time)
    seen->has_time = time_is_date((struct slice){json.at + 1, DATE_BYTES});
  if (type == JSON_STRING && !seen->has_other_string)
    seen->has_other_string = !has_string_type(field->string_type, json, &plan->scratch);
  if (type == JSON_NUMBER && !seen->has_non_integer)
    seen->has_non_integer = !fits_integer(field, json, &plan->scratch);
  if (type == JSON_NUMBER && plan->target == TARGET_SQLITE && !seen->has_rounded &&
      !export_fits_double(json, &plan->scratch)) {
    seen->has_non_double = true;
    seen->has_rounded = !export_read_integer(json, &(int64_t){0});
  }
  if (plan->target == TARGET_POSTGRESQL && !seen->has_non_jsonb)
    seen->has_non_jsonb = export_has_nul(json) || !all_numbers_fit_numeric(json);
}

/* Returns the field of a document's next name, or NULL. *link is the table's `first` or a field's `next`. */
static struct export_field *find_next_field(const struct export_plan *plan, const struct export_table *table,
                                            struct export_field **link, struct slice name) {
  if (*link == NULL || !slice_equal(slice_of_bytes(&(*link)->name), name))
    *link = export_find_field(plan, table, name);
  return *link;
}

void export_see_document(struct export_plan *plan, struct export_table *table, struct slice document,
                         struct slice id) {
  struct export_field **link = &table->first;
  struct slice quoted, value;
  if (table->id == NULL) export_add_field(plan, table, slice_of("id"));
  for (struct json_cursor members = json_open(document); json_next_member(&members, &quoted, &value);) {
    const struct slice name = decode(quoted, &plan->scratch);
    struct export_field *field = find_next_field(plan, table, link, name);
    if (field == NULL && (table->fields.n >= TRACKED_FIELDS_MAX || name.n > TRACKED_NAME_BYTES_MAX)) {
      table->has_other_fields = true;
      export_see_value(plan, &table->other_fields, quoted);
      export_see_value(plan, &table->other_fields, value);
      continue;
    }
    if (field == NULL) field = export_add_field(plan, table, name);
    link = &field->next;
    field->values.documents_n++;
    if (json_type(value) == JSON_NULL)
      field->values.nulls_n++;
    else
      export_see_value(plan, field, value);
    if (json_type(value) == JSON_STRING && field->values.id_with_nul == NULL && export_has_nul(value))
      field->values.id_with_nul = memory_strndup(id.at, id.n);
  }
}

/* ---- Rows ---- */

void export_rows_open(struct export_rows *rows, struct export_plan *plan, struct export_table *table) {
  *rows = (struct export_rows){.plan = plan,
                               .table = table,
                               .reader = {.spool = &plan->spool, .ranges = &table->ranges},
                               .values = memory_alloc(table->columns.n * sizeof *rows->values)};
}

bool export_rows_next(struct export_rows *rows) {
  struct export_table *table = rows->table;
  struct export_field **link = &table->first;
  struct slice document, quoted, value;
  if (!spool_next(&rows->reader, &document)) return false;
  memset(rows->values, 0, table->columns.n * sizeof *rows->values);
  rows->other_fields.n = 0;
  for (struct json_cursor members = json_open(document); json_next_member(&members, &quoted, &value);) {
    struct export_field *field =
        find_next_field(rows->plan, table, link, decode(quoted, &rows->plan->scratch));
    if (field != NULL) link = &field->next;
    if (field != NULL && field->is_column) {
      if (json_type(value) != JSON_NULL) rows->values[field->position] = value;
      continue;
    }
    bytes_append_string(&rows->other_fields, rows->other_fields.n == 0 ? "{" : ",");
    bytes_append_slice(&rows->other_fields, quoted);
    bytes_append_string(&rows->other_fields, ":");
    bytes_append_slice(&rows->other_fields, value);
  }
  if (rows->other_fields.n == 0) return true;
  assert(table->other_fields.is_column);
  bytes_append_string(&rows->other_fields, "}");
  rows->values[table->other_fields.position] = slice_of_bytes(&rows->other_fields);
  return true;
}

void export_rows_close(struct export_rows *rows) {
  spool_reader_close(&rows->reader);
  bytes_close(&rows->other_fields);
  free(rows->values);
}

bool export_holds_text(const struct export_field *column) {
  return column->type == COLUMN_TEXT || column->type == COLUMN_MIXED;
}

struct slice export_value_text(const struct export_field *column, struct slice json, struct bytes *buffer) {
  if (column->type == COLUMN_JSON || column->type == COLUMN_UNPARSED_JSON) return json;
  if (column->type == COLUMN_BLOB) {
    decode_base64(json, buffer);
    return slice_of_bytes(buffer);
  }
  if (json_type(json) == JSON_STRING) return decode(json, buffer);
  if (column->type == COLUMN_INTEGER ? json_is_integer(json) : !column->holds_ids) return json;
  reference_id_of_value(json, buffer); /* which writes any whole number as digits */
  return slice_of_bytes(buffer);
}
