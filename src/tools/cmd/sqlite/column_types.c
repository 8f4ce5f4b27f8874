/* Chooses each column's conversion. SQLite lets a column hold any value, so its declaration only suggests a
 * conversion, and one pass over the table shows whether all values fit. */
#include "cmd/sqlite/rows.h"

#include <math.h>
#include <strings.h>

/* ---- The values ---- */

static void see_number(struct value_summary *seen, const struct sql_value *value) {
  seen->has_zero |= value->number == 0;
  if (value->number == 0) return;
  if (seen->least == 0 || value->number < seen->least) seen->least = value->number;
  if (seen->greatest == 0 || value->number > seen->greatest) seen->greatest = value->number;
  if (value->type != SQL_INTEGER) return;
  seen->has_huge_integer |= fabs(value->number) > (double)COUNTER_MAX;
  seen->has_submillis[UNIT_MICROSECONDS] |= value->integer % 1000 != 0;
  seen->has_submillis[UNIT_NANOSECONDS] |= value->integer % 1000000 != 0;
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
  seen->has_cut_time |= time.is_cut;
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
  return true;
}

static void see_value(const struct catalog *catalog, struct sql_column *column,
                      const struct sql_value *value) {
  struct value_summary *seen = &column->seen;
  seen->types |= value->type;
  if (value->type == SQL_NULL) return;
  if (value->type & SQL_NUMBERS) see_number(seen, value);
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
  enum { ESCAPE_BYTES = 6, FIELD_BYTES_MAX = 32 };
  uint64_t fixed_bytes = FIELD_BYTES_MAX;
  FOR_EACH_COLUMN (column, table) {
    fixed_bytes += FIELD_BYTES_MAX + ESCAPE_BYTES * strlen(column->name);
    if (column->default_kind != DEFAULT_CONSTANT) continue;
    const struct sql_value value = sql_value_of(column->default_value);
    see_value(catalog, column, &value);
  }
  const struct sql_column *candidate = candidate_for_id(table);
  for (sqlite3_stmt *row = select_rows(catalog->db, table); database_next(catalog->db, &row);
       table->rows_n++) {
    uint64_t bytes = fixed_bytes;
    FOR_EACH_COLUMN (column, table) {
      const struct sql_value value = value_in_row(row, table, column);
      see_value(catalog, column, &value);
      if (column == candidate && !is_valid_id(&value)) column->seen.has_invalid_id = true;
      bytes += ESCAPE_BYTES * value.text.n;
    }
    table->bytes_max += bytes;
    if (bytes > table->row_bytes_max) table->row_bytes_max = bytes;
  }
}

/* ---- The choice ---- */

static bool has_time_type(const struct sql_column *column) {
  return column->requested == CONVERT_TIME || column_type_has(column, "DATETIME") ||
         column_type_has(column, "TIMESTAMP");
}

static bool has_date_type(const struct sql_column *column) {
  return strcasecmp(column->type, "DATE") == 0;
}

static bool has_time_name(const struct sql_column *column) {
  const size_t n = strlen(column->name);
  const char *end = column->name + n;
  return n > 3 &&
         (strcmp(end - 2, "At") == 0 || strcasecmp(end - 3, "_at") == 0 || strcasecmp(end - 3, "_ts") == 0);
}

/* Django declares all its JSON. Its other columns are text to its models, whatever they hold so far. */
static bool holds_json(const struct catalog *catalog, const struct sql_column *column) {
  if (column->seen.has_non_json) return false;
  return column->is_declared_json || ((column->seen.types & SQL_TEXT) && !catalog->is_from_django);
}

static bool holds_dates(const struct sql_column *column) {
  const struct value_summary *seen = &column->seen;
  return has_date_type(column) && !has_time_type(column) && !seen->has_non_time && !seen->has_time_of_day &&
         !(seen->types & SQL_NUMBERS);
}

static bool holds_times(const struct sql_column *column) {
  static const double plausible_min_ms = 1e11, plausible_max_ms = 1e13; /* the years 1973 and 2286 */
  const struct value_summary *seen = &column->seen;
  const double least_ms = time_unit_to_ms(column->conversion.unit, seen->least),
               greatest_ms = time_unit_to_ms(column->conversion.unit, seen->greatest);
  if (seen->has_non_time || seen->has_time_out_of_range || !time_ms_is_in_range(least_ms) ||
      !time_ms_is_in_range(greatest_ms))
    return false;
  if (has_time_type(column) || column->default_kind == DEFAULT_NOW) return true;
  if (seen->types & SQL_NUMBERS)
    return (has_time_name(column) || has_date_type(column)) && !(seen->types & SQL_REAL) &&
           least_ms >= plausible_min_ms && greatest_ms < plausible_max_ms;
  if (seen->types & SQL_TEXT) return seen->has_full_time && (!seen->has_bare_date || has_date_type(column));
  /* A deleted_at that has no value yet gets the same type as the created_at beside it. */
  return has_time_name(column) && column_affinity(column) == SQL_INTEGER;
}

/* An MD5 hash has 32 digits too, so the type or the digits for version and variant must agree. */
static bool holds_bare_uuids(const struct sql_column *column) {
  const struct value_summary *seen = &column->seen;
  return (seen->types & SQL_TEXT) && !seen->has_non_uuid &&
         (!seen->has_unversioned_uuid || strcasecmp(column->type, "char(32)") == 0 ||
          column_type_has(column, "UUID"));
}

static void note(struct catalog *catalog, const struct sql_table *table, const struct sql_column *column,
                 enum note_topic topic) {
  notes_add(&catalog->notes, topic, table->collection, "%s", column->field);
}

static void note_times(struct catalog *catalog, const struct sql_table *table,
                       const struct sql_column *column) {
  static const enum note_topic units[] = {NOTE_SECONDS, NOTE_MILLISECONDS, NOTE_MICROSECONDS,
                                          NOTE_NANOSECONDS, NOTE_JULIAN_DAYS};
  const struct value_summary *seen = &column->seen;
  note(catalog, table, column, seen->types & SQL_NUMBERS ? units[column->conversion.unit] : NOTE_TIMES);
  if (seen->has_cut_time || seen->has_submillis[column->conversion.unit])
    note(catalog, table, column, NOTE_CUT_TIMES);
  if (seen->types & SQL_REAL) note(catalog, table, column, NOTE_ROUNDED_TIMES);
  if (seen->has_ambiguous_time) note(catalog, table, column, NOTE_AMBIGUOUS_TIMES);
  if (seen->has_empty_text) note(catalog, table, column, NOTE_EMPTY_TIMES);
}

static void note_unconverted(struct catalog *catalog, const struct sql_table *table,
                             const struct sql_column *column) {
  const struct value_summary *seen = &column->seen;
  if (seen->types & SQL_BLOB) note(catalog, table, column, NOTE_BLOBS);
  if (seen->types & SQL_INVALID_TEXT) note(catalog, table, column, NOTE_INVALID_TEXTS);
  if ((seen->types & SQL_NUMBERS) && (seen->types & SQL_STRINGS)) note(catalog, table, column, NOTE_MIXED);
  if (isinf(seen->least) || isinf(seen->greatest)) note(catalog, table, column, NOTE_INFINITIES);
  if (seen->has_huge_integer) note(catalog, table, column, NOTE_HUGE_INTEGERS);
}

/* Drizzle declares booleans and times as plain integers, so only the user can tell them from numbers. */
static void suggest_conversion(struct catalog *catalog, const struct sql_table *table,
                               const struct sql_column *column) {
  static const double recent_min_ms = 1e12, recent_max_ms = 4e12; /* the years 2001 and 2096 */
  const struct value_summary *seen = &column->seen;
  if (catalog->is_from_django || (seen->types & ~(unsigned)SQL_NULL) != SQL_INTEGER) return;
  if (!seen->has_non_boolean && seen->has_zero && seen->greatest == 1)
    notes_add(&catalog->notes, NOTE_POSSIBLE_BOOLEANS, NULL, "%s.%s", table->collection, column->field);
  if (time_unit_to_ms(column->conversion.unit, seen->least) >= recent_min_ms &&
      time_unit_to_ms(column->conversion.unit, seen->greatest) < recent_max_ms)
    notes_add(&catalog->notes, NOTE_POSSIBLE_TIMES, NULL, "%s.%s", table->collection, column->field);
}

static void choose_conversion(struct catalog *catalog, const struct sql_table *table,
                              struct sql_column *column) {
  const struct value_summary *seen = &column->seen;
  struct conversion *conversion = &column->conversion;
  conversion->unit = time_unit_of(seen->least, seen->greatest, seen->types & SQL_REAL);
  if (holds_bare_uuids(column)) {
    if (catalog->options->uuid_hyphens) conversion->kind = CONVERT_UUID;
    note(catalog, table, column, catalog->options->uuid_hyphens ? NOTE_UUIDS : NOTE_BARE_UUIDS);
  } else if (column == table->id || column->is_reference) {
    note_unconverted(catalog, table, column); /* both sides of a reference must keep their spelling */
  } else if (column->is_declared_boolean && !seen->has_non_boolean) {
    conversion->kind = CONVERT_BOOLEAN;
    note(catalog, table, column, NOTE_BOOLEANS);
  } else if (holds_json(catalog, column)) {
    conversion->kind = CONVERT_JSON;
    note(catalog, table, column, NOTE_JSON);
  } else if (holds_dates(column)) {
    conversion->kind = CONVERT_DATE;
    note(catalog, table, column, NOTE_DATES);
    if (seen->has_empty_text) note(catalog, table, column, NOTE_EMPTY_TIMES);
  } else if (holds_times(column)) {
    conversion->kind = CONVERT_TIME;
    note_times(catalog, table, column);
  } else {
    if (column->is_declared_boolean || column->is_declared_json || has_time_type(column) ||
        has_date_type(column))
      note(catalog, table, column, NOTE_MISFITS);
    note_unconverted(catalog, table, column);
    suggest_conversion(catalog, table, column);
  }
  if (column->requested != CONVERT_NOTHING && column->requested != conversion->kind)
    database_fail(catalog->db, "--%s cannot convert the column \"%s\", since %s",
                  column->requested == CONVERT_TIME ? "times" : "booleans", column->name,
                  column == table->id || column->is_reference ? "it holds ids"
                                                              : "a value or its default does not fit");
}

void choose_conversions(struct catalog *catalog, struct sql_table *table) {
  FOR_EACH_COLUMN (column, table) choose_conversion(catalog, table, column);
}
