/* Chooses each column's conversion. SQLite lets a column hold any value, so its declaration only suggests a
 * conversion, and the summary of its values shows whether all of them fit. */
#include "base/calendar.h"
#include "cmd/sqlite/rows.h"

#include <math.h>
#include <strings.h>

/* ---- The rules ---- */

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
  return has_date_type(column) && !column->is_declared_time && !seen->has_non_time &&
         !seen->has_time_of_day && !(seen->types & SQL_NUMBERS);
}

static bool all_fit_times(const struct sql_column *column) {
  const struct value_summary *seen = &column->seen;
  const struct number_range *numbers = &seen->numbers.all;
  return !seen->has_non_time && !seen->has_time_out_of_range &&
         time_ms_is_in_range(time_unit_to_ms(column->conversion.unit, &numbers->least)) &&
         time_ms_is_in_range(time_unit_to_ms(column->conversion.unit, &numbers->greatest));
}

/* Returns true if all numbers other than 0 are integers, and Unix times from `begin_ms` to before `end_ms`.
 */
static bool has_integers_within(const struct sql_column *column, double begin_ms, double end_ms) {
  const struct number_summary *numbers = &column->seen.numbers;
  const enum time_unit unit = column->conversion.unit;
  return !numbers->has_real && unit != UNIT_JULIAN_DAYS &&
         time_unit_to_ms(unit, &numbers->all.least) >= begin_ms &&
         time_unit_to_ms(unit, &numbers->all.greatest) < end_ms;
}

static bool looks_like_times(const struct sql_column *column) {
  static const double plausible_min_ms = 1e11, plausible_max_ms = 1e13; /* the years 1973 and 2286 */
  const struct value_summary *seen = &column->seen;
  if (!all_fit_times(column)) return false;
  if (column->is_declared_time || column->default_kind == DEFAULT_NOW) return true;
  if (seen->types & SQL_NUMBERS)
    return (has_time_name(column) || has_date_type(column)) &&
           has_integers_within(column, plausible_min_ms, plausible_max_ms);
  if (seen->types & SQL_TEXT) return seen->has_full_time && (!seen->has_bare_date || has_date_type(column));
  /* A deleted_at that has no value yet gets the same type as the created_at beside it. */
  return has_time_name(column) && column_affinity(column) == SQL_INTEGER;
}

/* Returns true if the numbers must stay, since some may have a coarser unit than the others. */
static bool may_mix_units(const struct sql_column *column) {
  const enum second_unit second = number_summary_second_unit(&column->seen.numbers);
  if (second == SECOND_UNIT_NONE) return false;
  /* An open unit is no reason against a column that is declared as times. Others need --times anyway. */
  if (second == SECOND_UNIT_OPEN) return !looks_like_times(column);
  return second == SECOND_UNIT_LIKELY;
}

/* Returns true, and the reason, if the column's numbers would become wrong times. */
static bool find_objection(const struct catalog *catalog, const struct sql_column *column,
                           enum suggestion_topic *reason) {
  const struct number_summary *numbers = &column->seen.numbers;
  const enum time_unit unit = column->conversion.unit;
  if (!(column->seen.types & SQL_NUMBERS) || column->request == REQUEST_TIMES) return false;
  /* Core Data's own columns begin with Z. The application may have added tables with Unix times. */
  if (catalog->is_from_core_data && (column->name[0] == 'Z' || !numbers->is_recent[unit]))
    *reason = SUGGEST_CORE_DATA;
  else if (number_summary_has_notation(numbers, NOTATION_TICKS))
    *reason = SUGGEST_TICKS;
  else if (number_summary_has_notation(numbers, NOTATION_SPREADSHEET_DAYS))
    *reason = SUGGEST_SPREADSHEET_DAYS;
  else if (number_summary_has_notation(numbers, NOTATION_DIGITS))
    *reason = SUGGEST_DIGITS;
  else if (may_mix_units(column))
    *reason = SUGGEST_MIXED_UNITS;
  else if (unit == UNIT_JULIAN_DAYS && numbers->has_zero)
    *reason = SUGGEST_JULIAN_ZERO;
  else
    return false;
  return true;
}

/* An MD5 hash has 32 digits too, so the type or the digits for version and variant must agree. */
static bool holds_bare_uuids(const struct sql_column *column) {
  const struct value_summary *seen = &column->seen;
  return (seen->types & SQL_TEXT) && !seen->has_non_uuid &&
         (!seen->has_unversioned_uuid || strcasecmp(column->type, "char(32)") == 0 ||
          column_type_has(column, "UUID"));
}

/* ---- The plan's notes, suggestions and doubts ---- */

static void note(struct catalog *catalog, const struct sql_table *table, const struct sql_column *column,
                 enum note_topic topic) {
  notes_add(&catalog->notes, topic, table->collection, "%s", column->field);
}

static void note_times(struct catalog *catalog, const struct sql_table *table,
                       const struct sql_column *column) {
  const struct value_summary *seen = &column->seen;
  const struct conversion *conversion = &column->conversion;
  if (conversion->has_microseconds) note(catalog, table, column, NOTE_MICROSECONDS);
  if (seen->has_cut_time || (conversion->unit == UNIT_NANOSECONDS && seen->has_nanoseconds))
    note(catalog, table, column, NOTE_CUT_TIMES);
  if (seen->types & SQL_REAL)
    note(catalog, table, column,
         conversion->unit == UNIT_JULIAN_DAYS ? NOTE_ROUNDED_DAYS : NOTE_ROUNDED_TIMES);
  if (seen->has_ambiguous_time) note(catalog, table, column, NOTE_AMBIGUOUS_TIMES);
  if (seen->has_empty_text) note(catalog, table, column, NOTE_EMPTY_TIMES);
  if (column->conversion.unit == UNIT_JULIAN_DAYS && seen->numbers.has_zero)
    note(catalog, table, column, NOTE_ZERO_TIMES);
}

/* Returns why the numbers may not be the times that they would become, or NULL. */
static const char *find_doubt(const struct number_summary *numbers) {
  if (number_summary_has_two_readings(numbers))
    return "are too few to show their unit: the greatest may mean \"never\", or all may be times around 1970";
  if (number_summary_second_unit(numbers) >= SECOND_UNIT_OPEN)
    return "may mix units: some would be times in January 1970, but are recent times in a coarser unit";
  if (number_summary_is_unusual(numbers))
    return "may count from another date than 1970, since none would be a time in 2001 to 2038";
  if (!number_summary_has_never(numbers) && number_summary_is_mostly_distant(numbers))
    return "may have a finer unit, since most would be times before 1886 or after 2054";
  return NULL;
}

static void doubt_numbers(struct catalog *catalog, const struct sql_table *table,
                          const struct sql_column *column, const char *reason) {
  const struct sql_value *example = &column->seen.numbers.all.least;
  const int64_t ms = calendar_divide(conversion_to_us(&column->conversion, example), 1000);
  struct bytes name = {0}, number = {0};
  append_column_choice(table, column, &name);
  conversion_append(&(struct conversion){0}, example, &number);

  struct csv_question *question =
      doubts_add(&catalog->doubts, "the numbers of %s %s", bytes_text(&name), reason);
  csv_offer(question, "times", CSV_ADDS, slice_of_bytes(&name), "%s is %s in UTC", bytes_text(&number),
            UTC_TEXT(ms, "YYYY-MM-DD hh:mm"));
  csv_offer(question, "numbers", CSV_ADDS, slice_of_bytes(&name), "keep the numbers");
  bytes_close(&name);
  bytes_close(&number);
}

/* The user has decided about a column that --times names. */
static void review_times(struct catalog *catalog, const struct sql_table *table,
                         const struct sql_column *column) {
  const struct number_summary *numbers = &column->seen.numbers;
  const bool is_declared =
      column->is_declared_time || has_date_type(column) || column->default_kind == DEFAULT_NOW;
  const bool has_only_text = (column->seen.types & (SQL_TEXT | SQL_NUMBERS)) == SQL_TEXT;
  if (column->request == REQUEST_TIMES) return;

  const char *doubt = find_doubt(numbers);
  if (doubt != NULL)
    doubt_numbers(catalog, table, column, doubt);
  else if (number_summary_has_never(numbers))
    suggest_request(catalog, SUGGEST_NEVER, table, column, REQUEST_NUMBERS);
  else if (!is_declared)
    suggest_request(catalog, SUGGEST_GUESSED_TIMES, table, column,
                    has_only_text ? REQUEST_TEXT : REQUEST_NUMBERS);
}

static void offer_zone(struct csv_question *question, const char *column, const char *zone,
                       const char *effect) {
  struct bytes value = {0};
  bytes_printf(&value, "%s=%s", column, zone);
  csv_offer(question, "timezone", CSV_ADDS, slice_of_bytes(&value), "%s", effect);
  bytes_close(&value);
}

/* The default shows the zone of the rows that have taken it. A zone for this very column overrules that. */
static void doubt_zone(struct catalog *catalog, const struct sql_table *table,
                       const struct sql_column *column) {
  const struct zone *zone = column->zone;
  if (column->conversion.kind != CONVERT_TIME || !column->seen.lacks_zone) return;
  if (zone->name == NULL || zone->column != NULL) return;
  const bool may_be_utc = column->default_zone == DEFAULT_IN_UTC && column->seen.has_shifted_time;
  const bool may_be_local = column->default_zone == DEFAULT_IN_LOCAL_TIME && zone_is_utc(zone);
  if (!may_be_utc && !may_be_local) return;

  struct bytes name = {0};
  append_column_choice(table, column, &name);
  struct csv_question *question =
      doubts_add(&catalog->doubts, "the times of %s would be read in %s, but their default writes %s",
                 bytes_text(&name), zone->name, may_be_utc ? "UTC" : "'localtime'");
  if (may_be_utc) {
    offer_zone(question, bytes_text(&name), "UTC", "the default has written them");
  } else {
    char *local = zone_suggest_local();
    offer_zone(question, bytes_text(&name), local, "if that is the zone of the application's host");
    free(local);
  }
  offer_zone(question, bytes_text(&name), zone->name, "they have the zone of the other columns");
  bytes_close(&name);
}

void doubt_zones(struct catalog *catalog) {
  FOR_EACH_TABLE (table, catalog)
    FOR_EACH_COLUMN (column, table) doubt_zone(catalog, table, column);
}

static void note_unconverted(struct catalog *catalog, const struct sql_table *table,
                             const struct sql_column *column) {
  const struct value_summary *seen = &column->seen;
  if (seen->types & SQL_BLOB) note(catalog, table, column, NOTE_BLOBS);
  if (seen->types & SQL_INVALID_TEXT) note(catalog, table, column, NOTE_INVALID_TEXTS);
  if ((seen->types & SQL_NUMBERS) && (seen->types & SQL_STRINGS)) note(catalog, table, column, NOTE_MIXED);
  if (isinf(seen->numbers.all.least.number) || isinf(seen->numbers.all.greatest.number))
    note(catalog, table, column, NOTE_INFINITIES);
  if (seen->has_huge_integer) note(catalog, table, column, NOTE_HUGE_INTEGERS);
}

/* Drizzle declares booleans and times as plain integers, so only the user can tell them from numbers. */
static void suggest_conversion(struct catalog *catalog, const struct sql_table *table,
                               const struct sql_column *column) {
  static const double recent_min_ms = 1e12, recent_max_ms = 4e12; /* the years 2001 and 2096 */
  const struct value_summary *seen = &column->seen;
  if (catalog->is_from_django || (seen->types & ~(unsigned)SQL_NULL) != SQL_INTEGER) return;
  if (!seen->has_non_boolean && seen->numbers.has_zero && seen->numbers.all.greatest.number == 1)
    suggest_request(catalog, SUGGEST_POSSIBLE_BOOLEANS, table, column, REQUEST_BOOLEANS);
  const double end_ms = number_summary_has_never(&seen->numbers) ? INFINITY : recent_max_ms;
  if (has_integers_within(column, recent_min_ms, end_ms))
    suggest_request(catalog, SUGGEST_POSSIBLE_TIMES, table, column, REQUEST_TIMES);
}

/* ---- The choice ---- */

static void convert_uuids(struct catalog *catalog, const struct sql_table *table, struct sql_column *column) {
  if (catalog->options->uuid_hyphens) {
    column->conversion.kind = CONVERT_UUID;
    note(catalog, table, column, NOTE_UUIDS);
    /* The ids were chosen while capitals still told them apart. */
    if (column == table->id && column->seen.has_capital_uuid &&
        has_duplicates(catalog->db, table, &column, 1, false))
      database_fail(catalog->db,
                    "some UUIDs of the column \"%s\" differ only in case. Leave out --uuid-hyphens",
                    column->name);
    return;
  }
  note(catalog, table, column, NOTE_BARE_UUIDS);
  if (catalog->suggestions.options[SUGGEST_BARE_UUIDS].n == 0)
    suggestions_add(&catalog->suggestions, SUGGEST_BARE_UUIDS, "--uuid-hyphens");
}

/* Converts the column to times if it has some, and otherwise says why it stays as it is. */
static void convert_times(struct catalog *catalog, const struct sql_table *table, struct sql_column *column) {
  enum suggestion_topic reason = SUGGESTION_TOPICS_N;
  const bool has_objection = all_fit_times(column) && find_objection(catalog, column, &reason);

  if (looks_like_times(column) && !has_objection) {
    column->conversion.kind = CONVERT_TIME;
    column->conversion.has_microseconds =
        column->seen.has_microseconds || column->seen.has_microseconds_in[column->conversion.unit];
    note_times(catalog, table, column);
    review_times(catalog, table, column);
    return;
  }

  note_unconverted(catalog, table, column);
  if (has_objection && (looks_like_times(column) || has_date_type(column) ||
                        (has_time_name(column) && reason == SUGGEST_MIXED_UNITS))) {
    suggest_request(catalog, reason, table, column, REQUEST_TIMES);
    return;
  }
  if (column->is_declared_boolean || column->is_declared_json || column->is_declared_time ||
      has_date_type(column))
    note(catalog, table, column, NOTE_MISFITS);
  suggest_conversion(catalog, table, column);
}

static void choose_conversion(struct catalog *catalog, const struct sql_table *table,
                              struct sql_column *column) {
  const struct value_summary *seen = &column->seen;
  struct conversion *conversion = &column->conversion;
  conversion->unit = number_summary_unit(&seen->numbers);
  if (column_is_kept(column)) {
    note(catalog, table, column, NOTE_KEPT);
    note_unconverted(catalog, table, column);
  } else if (holds_bare_uuids(column)) {
    convert_uuids(catalog, table, column);
  } else if (column == table->id || column->is_reference) {
    note_unconverted(catalog, table, column); /* both sides of a reference must keep their spelling */
  } else if (column->is_declared_boolean && !seen->has_non_boolean) {
    conversion->kind = CONVERT_BOOLEAN;
    note(catalog, table, column, NOTE_BOOLEANS);
  } else if (holds_json(catalog, column)) {
    conversion->kind = CONVERT_JSON;
    note(catalog, table, column, NOTE_JSON);
    if (!column->is_declared_json)
      suggest_request(catalog, SUGGEST_GUESSED_JSON, table, column, REQUEST_TEXT);
  } else if (holds_dates(column)) {
    conversion->kind = CONVERT_DATE;
    note(catalog, table, column, NOTE_DATES);
    if (seen->has_empty_text) note(catalog, table, column, NOTE_EMPTY_TIMES);
  } else {
    convert_times(catalog, table, column);
  }
}

/* Fails if an option for this column has had no effect. */
static void check_requests(struct catalog *catalog, const struct sql_table *table,
                           const struct sql_column *column) {
  const enum conversion_kind kind = column->conversion.kind;
  if ((column->request == REQUEST_BOOLEANS && kind != CONVERT_BOOLEAN) ||
      (column->request == REQUEST_TIMES && kind != CONVERT_TIME))
    database_fail(catalog->db, "--%s cannot convert the column \"%s\", since %s",
                  request_option(column->request), column->name,
                  column == table->id || column->is_reference ? "it holds ids"
                                                              : "a value or its default does not fit");
  /* The zone itself may have moved a time out of range. The plan then says that a value does not fit. */
  if (column->zone->column != NULL && kind != CONVERT_TIME && !column_is_kept(column) &&
      !column->seen.has_time_out_of_range)
    database_fail(catalog->db,
                  "--timezone names the column \"%s\", which does not become times. Leave its zone out",
                  column->name);
  const bool has_only_numbers = (column->seen.types & SQL_NUMBERS) && !column->seen.lacks_zone;
  if (column->zone->column != NULL && kind == CONVERT_TIME && has_only_numbers && !zone_is_utc(column->zone))
    database_fail(catalog->db,
                  "--timezone names the column \"%s\", but its numbers count from a moment in UTC. Leave its "
                  "zone out",
                  column->name);
}

void choose_conversions(struct catalog *catalog, struct sql_table *table) {
  FOR_EACH_COLUMN (column, table) {
    choose_conversion(catalog, table, column);
    check_requests(catalog, table, column);
  }
}
