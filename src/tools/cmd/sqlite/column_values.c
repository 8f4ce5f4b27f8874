/* Summarizes each column's values, in one pass over its table. */
#include "base/calendar.h"
#include "cmd/sqlite/rows.h"

#include <math.h>

void time_extremes_add(struct time_extremes *extremes, int64_t ms, struct slice stored) {
  const bool is_first = extremes->latest_stored[0] == '\0';
  if (is_first || ms < extremes->earliest_ms) extremes->earliest_ms = ms;
  if (!is_first && ms <= extremes->latest_ms) return;
  extremes->latest_ms = ms;
  const size_t n = smaller_of(stored.n, sizeof extremes->latest_stored - 1);
  memcpy(extremes->latest_stored, stored.at, n);
  extremes->latest_stored[n] = '\0';
}

static void see_fraction(struct value_summary *seen, const struct sql_value *value) {
  for (enum time_unit unit = UNIT_SECONDS; unit <= UNIT_NANOSECONDS; unit++)
    if (!seen->has_microseconds_in[unit] && time_ms_is_in_range(time_unit_to_ms(unit, value)))
      seen->has_microseconds_in[unit] = time_unit_to_us(unit, value) % 1000 != 0;
}

static void see_number(struct sql_column *column, const struct sql_value *value) {
  struct value_summary *seen = &column->seen;
  number_summary_add(&seen->numbers, value);
  number_range_add(&seen->evidence.numbers, value);
  seen->evidence.has_zero |= value->number == 0;

  if (value->type == SQL_REAL) {
    /* The reals of other columns never become times. */
    if (column->is_declared_time || column->default_kind == DEFAULT_NOW) see_fraction(seen, value);
    return;
  }

  seen->has_huge_integer |= fabs(value->number) > (double)COUNTER_MAX;
  seen->has_nanoseconds |= value->integer % 1000 != 0;
  seen->has_microseconds_in[UNIT_MICROSECONDS] |= value->integer % 1000 != 0;
  seen->has_microseconds_in[UNIT_NANOSECONDS] |= calendar_divide(value->integer, 1000) % 1000 != 0;
}

/* The next three return false if the value does not fit. */

static bool see_time(struct sql_column *column, const struct sql_value *value) {
  struct value_summary *seen = &column->seen;
  struct sql_time time;
  if (value->type & SQL_BYTES) return false;
  if (value->text.n == 0) return true; /* numbers are judged together, once their unit is known */
  if (!sql_read_time(value->text, column->conversion.zone, &time)) return false;
  seen->has_full_time |= time.is_full;
  seen->has_bare_date |= !time.is_full;
  seen->has_time_of_day |= !time.is_midnight;
  seen->has_time_out_of_range |= !time_ms_is_in_range((double)time.ms);
  seen->lacks_zone |= time.lacks_zone;
  seen->has_ambiguous_time |= time.is_ambiguous;
  seen->has_microseconds |= time.microseconds != 0;
  seen->has_cut_time |= time.is_cut;
  seen->has_shifted_time |= time.is_shifted;
  time_extremes_add(&seen->evidence.texts, time.ms, value->text);
  return true;
}

static bool see_json(const struct catalog *catalog, struct sql_column *column,
                     const struct sql_value *value) {
  if (value->type & SQL_NUMBERS) return column->is_declared_json;
  if (value->type != SQL_TEXT || !json_check(value->text, catalog->seed, &(struct json_error){0}))
    return false;
  const struct slice json = json_trim(value->text);
  column->seen.has_json_null |= json_type(json) == JSON_NULL;
  if (json_type(json) < JSON_ARRAY) return column->is_declared_json;
  struct json_skip skip = {0};
  const char *at = json.at;
  json_skip(&skip, &at, json.at + json.n);
  return skip.levels_max < JSON_DEPTH_MAX; /* the document adds a level */
}

static bool see_uuid(struct value_summary *seen, const struct sql_value *value) {
  enum { VERSION_AT = 12, VARIANT_AT = 16 }; /* RFC 9562, section 4 */
  if (!sql_is_bare_uuid(value)) return false;
  if (strchr("12345678", value->text.at[VERSION_AT]) == NULL ||
      strchr("89abAB", value->text.at[VARIANT_AT]) == NULL)
    seen->has_unversioned_uuid = true;
  seen->has_capital_uuid |= strpbrk(value->text.at, "ABCDEF") != NULL; /* SQLite's text ends with a NUL */
  return true;
}

static void see_value(const struct catalog *catalog, struct sql_column *column,
                      const struct sql_value *value) {
  struct value_summary *seen = &column->seen;
  seen->types |= value->type;
  if (value->type == SQL_NULL) return;
  if (value->type & SQL_NUMBERS) see_number(column, value);
  seen->has_empty_text |= value->type == SQL_TEXT && value->text.n == 0;
  seen->has_non_boolean = seen->has_non_boolean || !sql_read_boolean(value, &(bool){false});
  seen->has_non_time = seen->has_non_time || !see_time(column, value);
  seen->has_non_json = seen->has_non_json || !see_json(catalog, column, value);
  seen->has_non_uuid = seen->has_non_uuid || !see_uuid(seen, value);
}

static bool is_valid_id(const struct sql_value *value) {
  enum { BLOB_BYTES_MAX = DOCUMENT_ID_BYTES_MAX / 4 * 3 }; /* before base64 */
  if (value->type == SQL_BLOB) return value->text.n > 0 && value->text.n <= BLOB_BYTES_MAX;
  return value->type == SQL_INTEGER || (value->type == SQL_TEXT && document_id_is_valid(value->text));
}

void summarize_values(struct catalog *catalog, struct sql_table *table) {
  /* A field has its name and text, perhaps all in escapes, or else a number or a time. */
  enum { ESCAPE_BYTES = 6, FIELD_BYTES_MAX = 40 };
  uint64_t fixed_bytes = FIELD_BYTES_MAX;
  FOR_EACH_COLUMN (column, table) {
    fixed_bytes += FIELD_BYTES_MAX + ESCAPE_BYTES * strlen(column->name);
    if (column->default_kind != DEFAULT_CONSTANT) continue;
    const struct sql_value value = sql_value_of(column->default_value);
    see_value(catalog, column, &value);
    column->seen.evidence = (struct time_evidence){0}; /* the plan shows only what rows have */
  }
  const uint64_t comparisons_n = catalog->db->stand_in_comparisons_n;
  const struct sql_column *candidate = candidate_for_id(table);
  for (sqlite3_stmt *row = select_rows(catalog->db, table); database_next(catalog->db, &row);
       table->rows_n++) {
    uint64_t bytes = fixed_bytes;
    FOR_EACH_COLUMN (column, table) {
      const struct sql_value value = value_in_row(row, column);
      see_value(catalog, column, &value);
      if (column == candidate && !is_valid_id(&value)) column->seen.has_invalid_id = true;
      bytes += ESCAPE_BYTES * value.text.n;
    }
    table->bytes_max += bytes;
    if (bytes > table->row_bytes_max) table->row_bytes_max = bytes;
  }
  if (table->has_computed_column && catalog->db->stand_in_comparisons_n > comparisons_n)
    database_fail(catalog->db, "a generated column needs a collation that only the application has");
}
