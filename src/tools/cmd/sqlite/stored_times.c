/* Finds how an earlier import has read a column whose unit is open (time_numbers.h). Version 0.8.0 made times
 * of such numbers, and 0.9.0 kept them, or took a coarser unit. A repeated import follows the stored table,
 * since it would otherwise find rows that differ from its own. */
#include "cmd/sqlite/catalog.h"
#include "terminal/clock.h"

enum { LOOKUP_MS = 3000 }; /* for each request; destination.c reports a cluster that does not respond */

static bool has_open_reading(const struct sql_column *column) {
  const struct number_summary *numbers = &column->seen.numbers;
  enum time_unit finer;
  if (column->request != REQUEST_NONE || column->seen.has_non_time) return false;
  return number_summary_second_unit(numbers) != SECOND_UNIT_NONE ||
         number_summary_has_two_readings(numbers, &finer);
}

/* Returns true if a stored row has the time that this number is in that unit. */
static bool has_stored_time(struct client *client, const struct sql_table *table,
                            const struct sql_column *column, enum time_unit unit,
                            const struct sql_value *number) {
  const struct document_options requests = {.timeout_ms = (uint64_t)clock_stretch_ms(LOOKUP_MS)};
  struct bytes filter = {0}, path = {0};
  bytes_append_string(&filter, "{");
  name_quote(slice_of(column->field), &filter);
  bytes_append_string(&filter, ":");
  conversion_append(&(struct conversion){.kind = CONVERT_TIME, .unit = unit}, number, &filter);
  bytes_append_string(&filter, "}");

  bytes_printf(&path, "/v1/collections/%s?limit=1&count=false&fields=id", table->collection);
  add_parameter(&path, slice_of("filter"), bytes_text(&filter));
  const bool is_answered = request_scan(client, &requests, bytes_text(&path)) == OUTCOME_DONE;
  bytes_close(&filter);
  bytes_close(&path);

  const struct slice page = response_of(client, JSON_ARRAY);
  return is_answered && json_type(page) == JSON_ARRAY && !slice_is(page, "[]");
}

/* The schema does not show the unit, so this looks for a row. The number is the one that falls in January
 * 1970 in the finer unit. If an interrupted import has left it out, the far one may be there. */
static void find_stored_unit(struct client *client, const struct sql_table *table, struct sql_column *column,
                             enum time_unit finer) {
  struct number_summary *numbers = &column->seen.numbers;
  const struct sql_value *samples[] = {&numbers->by_unit[finer - 1].greatest, &numbers->all.greatest};
  for (size_t i = 0; i < 2 && numbers->stored_never == NEVER_NOT_STORED; i++) {
    if (has_stored_time(client, table, column, finer, samples[i]))
      numbers->stored_never = NEVER_STORED_AS_FINER_TIME;
    else if (has_stored_time(client, table, column, finer - 1, samples[i]))
      numbers->stored_never = NEVER_STORED;
  }
}

static void follow_stored_field(struct client *client, const struct sql_table *table,
                                struct sql_column *column, struct slice schema) {
  struct bytes name = {0};
  name_quote(slice_of(column->field), &name);
  const struct slice field = find_rule(schema_properties(schema), slice_of_bytes(&name));
  bytes_close(&name);
  if (field.n == 0) return; /* it is another table, which destination.c refuses */

  const bool has_times = slice_is(field_of(field, "format"), "\"date-time\"");
  column->stored = has_times ? STORED_AS_TIMES : STORED_AS_NUMBERS;

  enum time_unit finer;
  if (!number_summary_has_two_readings(&column->seen.numbers, &finer)) return;
  if (has_times)
    find_stored_unit(client, table, column, finer);
  else /* in the finer unit, the column may mix units, and so stays numbers */
    column->seen.numbers.stored_never = NEVER_STORED_AS_FINER_TIME;
}

void find_stored_times(struct client *client, struct sql_table *table) {
  bool is_needed = false;
  FOR_EACH_COLUMN (column, table) is_needed |= has_open_reading(column);
  /* catalog.c has reported a name that no collection can have. */
  if (!is_needed || !collection_name_is_valid(slice_of(table->collection))) return;

  /* A dry run may have no cluster. Unlike request_schema(), the search for the leader fails at once. */
  const uint64_t timeout_ms = (uint64_t)clock_stretch_ms(LOOKUP_MS);
  if (client_find_leader(client, NULL) &&
      request_schema(client, table->collection, timeout_ms, "GET", "", NULL) == OUTCOME_DONE) {
    struct bytes schema = {0}; /* later requests replace the response */
    bytes_append_slice(&schema, response_of(client, JSON_OBJECT));
    FOR_EACH_COLUMN (column, table)
      if (has_open_reading(column)) follow_stored_field(client, table, column, slice_of_bytes(&schema));
    bytes_close(&schema);
  }
  client->error[0] = '\0';
}
