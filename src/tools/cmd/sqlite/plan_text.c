/* Writes the plan's two tables: what each table becomes, and the evidence for each column of times. */
#include "base/calendar.h"
#include "cmd/sqlite/catalog.h"
#include "terminal/terminal.h"

enum { ID_COLUMNS_MAX = 24, STORED_COLUMNS_MAX = 40 };

/* ---- Tables ---- */

static void add_overview_row(const struct catalog *catalog, const struct sql_table *table,
                             struct table *grid) {
  size_t counts[DECLARED_KINDS] = {0}, unique_n = 0;
  for (size_t i = 0; i < catalog->declarations.items.n; i++) {
    const struct declared *item = &catalog->declarations.items.at[i];
    if (strcmp(item->collection, table->collection) != 0) continue;
    counts[item->kind]++;
    unique_n += item->unique != UNIQUE_NONE;
  }
  const char *numbering = table->rowid != NULL ? "(rowid)" : "(key order)";
  table_cell(grid, "%s", table->collection);
  table_cell(grid, "%s", GROUPED(table->rows_n));
  table_text(grid, slice_of(table->id != NULL ? table->id->name : numbering), ID_COLUMNS_MAX);
  table_cell(grid, "%s", table->is_serial ? GROUPED(table->counter + 1) : "-");
  table_cell(grid, "%zu", counts[DECLARED_INDEX]);
  table_cell(grid, "%zu", unique_n);
  table_cell(grid, "%zu", counts[DECLARED_REFERENCE]);
}

static void append_overview(const struct catalog *catalog, struct bytes *out) {
  static const char *const titles[] = {"TABLE",   "ROWS",   "ID FROM",   "NEXT ID",
                                       "INDEXES", "UNIQUE", "REFERENCES"};
  struct table grid = {.columns = sizeof titles / sizeof *titles, .right = "0101111"};
  for (size_t i = 0; i < grid.columns; i++) table_cell(&grid, "%s", titles[i]);
  FOR_EACH_TABLE (table, catalog) add_overview_row(catalog, table, &grid);
  table_end(&grid, out);
}

/* ---- Times ---- */

/* A column may have both numbers and text, and then has a unit and a zone. */
static void append_reading(const struct sql_column *column, struct bytes *out) {
  static const char *const units[] = {"seconds", "milliseconds", "microseconds", "nanoseconds",
                                      "Julian days"};
  const struct value_summary *seen = &column->seen;
  if (seen->types & SQL_NUMBERS) bytes_append_string(out, units[column->conversion.unit]);
  if (seen->lacks_zone)
    bytes_printf(out, "%s%s", out->n > 0 ? ", " : "",
                 column->zone->name != NULL ? column->zone->name : "UTC?");
  if (out->n == 0) bytes_append_string(out, seen->has_full_time ? "own offsets" : "-");
}

/* Returns the extremes of the texts and the numbers together. */
static struct time_extremes extremes_of(const struct sql_column *column) {
  const struct time_evidence *evidence = &column->seen.evidence;
  const struct sql_value zero = {.type = SQL_INTEGER};
  const struct sql_value *numbers[] = {&evidence->numbers.least, &evidence->numbers.greatest, &zero};
  const bool has_others = evidence->numbers.least.number != 0;
  const bool is_present[] = {has_others, has_others,
                             evidence->has_zero && column->conversion.unit != UNIT_JULIAN_DAYS};
  struct time_extremes extremes = evidence->texts;
  struct bytes stored = {0};
  for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++, stored.n = 0) {
    if (!is_present[i]) continue;
    conversion_append(&(struct conversion){0}, numbers[i], &stored);
    const int64_t ms = calendar_divide(conversion_to_us(&column->conversion, numbers[i]), 1000);
    time_extremes_add(&extremes, ms, slice_of_bytes(&stored));
  }
  bytes_close(&stored);
  return extremes;
}

static void add_time_row(const struct sql_table *table, const struct sql_column *column, struct table *grid) {
  const struct time_extremes extremes = extremes_of(column);
  const bool has_times = extremes.latest_stored[0] != '\0';
  struct bytes text = {0};
  bytes_printf(&text, "%s.%s", table->collection, column->field);
  table_text(grid, slice_of_bytes(&text), SIZE_MAX);
  text.n = 0;
  append_reading(column, &text);
  table_text(grid, slice_of_bytes(&text), SIZE_MAX);
  table_cell(grid, "%s", has_times ? UTC_TEXT(extremes.earliest_ms, "YYYY-MM-DD hh:mm") : "-");
  table_cell(grid, "%s", has_times ? UTC_TEXT(extremes.latest_ms, "YYYY-MM-DD hh:mm") : "-");
  table_text(grid, slice_of(has_times ? extremes.latest_stored : "-"), STORED_COLUMNS_MAX);
  bytes_close(&text);
}

static void append_times(const struct catalog *catalog, struct bytes *out) {
  static const char *const titles[] = {"TIMES", "READ AS", "EARLIEST (UTC)", "LATEST (UTC)",
                                       "LATEST AS STORED"};
  struct table grid = {.columns = sizeof titles / sizeof *titles, .right = "00000"};
  FOR_EACH_TABLE (table, catalog) {
    FOR_EACH_COLUMN (column, table) {
      if (column->conversion.kind != CONVERT_TIME) continue;
      if (grid.cells.n == 0)
        for (size_t i = 0; i < grid.columns; i++) table_cell(&grid, "%s", titles[i]);
      add_time_row(table, column, &grid);
    }
  }
  if (grid.cells.n == 0) return;
  bytes_append_string(out, "\n");
  table_end(&grid, out);
}

void catalog_append_plan(const struct catalog *catalog, struct bytes *out) {
  append_overview(catalog, out);
  append_times(catalog, out);
  notes_append_text(&catalog->notes, out);
}
