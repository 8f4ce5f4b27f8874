/* Checks the *declared* columns, whose fields allow one type in the collection's schema. Their type is known,
 * but not always their spelling, so this asks for a zone, the order of day and month, and the like.
 *
 * A file that the schema accepts when it is read without the schema must give the same documents with it. So
 * doubts about text, which any spelling fits, are only raised where that is not the case: see
 * `relies_on_schema`. */
#include "base/calendar.h"
#include "csv/binary_cells.h"
#include "csv/dates.h"
#include "csv/internal.h"
#include "schema/times.h"

#include <assert.h>
#include <inttypes.h>

/* ---- Before the rows ---- */

bool csv_needs_zone_file(const struct csv_options *options) {
  int offset_s;
  return options->timezone != NULL && !csv_read_offset(options->timezone, &offset_s);
}

void csv_offer_timezones(struct csv_question *question) {
  csv_offer(question, "timezone", CSV_SETS, slice_of("UTC"), "the times are in UTC");
  csv_offer(question, "timezone", CSV_ASKS, slice_of("ZONE"),
            "the times are in a zone such as Europe/Berlin, or at an offset such as -05:00");
}

static void open_timezone(struct csv *csv) {
  const char *name = csv->options.timezone;
  int offset_s;
  if (name == NULL) return;
  if (csv_read_offset(name, &offset_s)) {
    csv->timezone = (struct csv_timezone){.standard_s = offset_s, .summer_s = offset_s};
    return;
  }
  if (csv_timezone_read(&csv->timezone, slice_of_bytes(&csv->zone_file))) return;
  csv->timezone = (struct csv_timezone){0};
  csv_offer_timezones(csv_ask(
      csv, 0, "the time zone %s is unknown. Check its spelling, and that the package tzdata is installed%s",
      csv_show(slice_of(name)).text,
      csv->options.is_request ? " at the leader. In a URL, write + as %2B" : ""));
}

void csv_check_date_options(struct csv *csv) {
  const struct csv_options *options = &csv->options;
  if (options->timezone == NULL && options->dates == CSV_DATES_AUTO && options->century == 0 &&
      options->unix_unit == CSV_UNIX_AUTO)
    return;
  open_timezone(csv);
  if (options->times != NULL) return;
  /* A script may give these options for all files of a database, though some have no dates. But where the
   * schema knows no times at all, the user would wrongly trust that they were converted. */
  if (options->schema == NULL || !schema_has_field_types(options->schema))
    csv_ask(csv, 0,
            "dates and times are only converted for a table or a strict schema. Declare one first, name "
            "their columns in %stimes, or leave out %s",
            csv_dashes(csv),
            options->is_request ? "timezone, dates, century and unix"
                                : "--timezone, --dates, --century and --unix");
}

void csv_declare_column(struct csv *csv, struct csv_column *column, size_t *budget) {
  static const struct {
    unsigned field_kinds;
    enum csv_kind kind;
  } readings[] = {{KIND_TEXT, CSV_TEXT},        {KIND_NUMBER, CSV_NUMBERS},
                  {KIND_BOOLEAN, CSV_BOOLEANS}, {KIND_DATE, CSV_DATES},
                  {KIND_TIME, CSV_TIMES},       {KIND_ARRAY, CSV_JSON},
                  {KIND_OBJECT, CSV_JSON},      {KIND_ARRAY | KIND_OBJECT, CSV_JSON}};
  assert(csv->options.schema != NULL);
  if (column->member.n == 0 || column->is_left_out) return;
  csv->cell.n = 0;
  json_decode(slice_of_bytes(&column->member), &csv->cell);
  struct json_step name = {slice_of_bytes(&csv->cell), SIZE_MAX};
  const struct json_path path = column->is_nested ? column->path : (struct json_path){&name, 1};
  const struct schema *schema = csv->options.schema;
  column->field = schema_summarize_path(schema, &path, budget);
  const unsigned kinds = column->field.kinds & ~(unsigned)KIND_NULL;
  const struct field_type *type = csv_is_for_table(csv) ? schema_document_type(schema) : NULL;
  for (size_t i = 0; type != NULL && i < path.n; i++)
    type = field_type_of_field(schema, type, path.steps[i].name);
  column->has_microseconds = type != NULL && type->has_microseconds;
  column->refuses_unusual_uuids = type != NULL && type->is_uuid;
  /* The user's options come before the schema. */
  if (column->has_times) return;
  if (column->stays_text || ((column->has_numbers || column->wants_integers) && kinds != KIND_NUMBER)) return;
  for (size_t i = 0; i < sizeof readings / sizeof *readings; i++) {
    if (readings[i].field_kinds != kinds) continue;
    column->is_declared = true;
    column->kind = readings[i].kind;
  }
  if (kinds == KIND_TEXT && type != NULL && (type->listed_types & KIND_TEXT) != 0) column->enum_type = type;
  if (column->is_declared || column->is_id || csv->options.exported) return;
  column->may_be_json = csv_is_for_table(csv) && (kinds & (KIND_ARRAY | KIND_OBJECT)) != 0;
}

/* ---- Cells ---- */

/* Keeps the first example of its sort. */
static void note_cell(const struct csv *csv, struct csv_example *example, size_t column) {
  if (example->line == 0) *example = (struct csv_example){csv->row.line, csv->row.cells[column].text, column};
}

static void check_day_and_month(struct csv *csv, size_t i, const struct csv_date *date) {
  struct csv_doubts *doubts = &csv->check->doubts;
  struct csv_column *column = &csv->columns.all[i];
  const bool needs_day_first = date->day > 12 && date->month <= 12,
             needs_month_first = date->month > 12 && date->day <= 12;
  if (date->form == DATE_WITH_DOTS && needs_month_first) note_cell(csv, &doubts->dotted_month_first, i);
  if (date->form != DATE_IN_EITHER_ORDER || date->day == date->month) return;
  note_cell(csv, &column->either_order, i);
  if (date->has_short_year) return; /* 26/03/01 proves nothing, since it may begin with the year */
  if (needs_day_first) note_cell(csv, &doubts->day_first, i);
  if (needs_month_first) note_cell(csv, &doubts->month_first, i);
  if (needs_day_first || needs_month_first) column->proves_order = true;
}

/* True for digits such as 2026030111. */
static bool may_be_date_with_hour(struct slice text) {
  uint64_t n;
  return text.n == strlen("YYYYMMDDhh") && slice_to_u64(text, &n) && n / 1000000 >= 1900 && n % 100 < 24 &&
         calendar_has_day((int)(n / 1000000), (int)(n / 10000 % 100), (int)(n / 100 % 100));
}

static void check_unix_time(struct csv *csv, size_t i, struct slice text) {
  struct csv_column *column = &csv->columns.all[i];
  bool is_cut;
  if (!csv_is_unix_time(text, &is_cut)) return; /* the schema will refuse this row */
  const enum csv_unix_unit unit = csv_likely_unix_unit(text);
  note_cell(csv, &column->unix_time, i);
  column->unix_units |= 1U << unit;
  if (!may_be_date_with_hour(text)) column->has_unix_proof = true;
  if (is_cut && (unit == CSV_UNIX_SECONDS || csv->options.unix_unit == CSV_UNIX_SECONDS)) column->times_cut++;
}

static void check_date(struct csv *csv, size_t i, struct slice text) {
  struct csv_doubts *doubts = &csv->check->doubts;
  struct csv_column *column = &csv->columns.all[i];
  struct csv_date date;
  if (column->kind == CSV_TIMES ? time_is_stored(text) : time_is_date(text)) {
    column->has_written_dates = true;
    return;
  }
  doubts->relies_on_schema = true;
  if (!csv_date_parse(text, &date)) {
    check_unix_time(csv, i, text);
    return;
  }
  column->has_written_dates = true;
  /* No answer can make a day of 0000-00-00, so such a cell only costs its row. */
  const bool may_swap = date.form != DATE_UNAMBIGUOUS && calendar_has_day(date.year, date.day, date.month);
  if (!may_swap && !calendar_has_day(date.year, date.month, date.day)) return;
  check_day_and_month(csv, i, &date);
  if (date.has_short_year) note_cell(csv, &doubts->short_year, i);
  if (column->kind != CSV_TIMES) return;
  if (date.is_cut && !column->has_microseconds) column->times_cut++;
  if (date.has_offset) return;
  note_cell(csv, &doubts->local_time, i);
  column->has_local_times = true;
}

/* True if the cell looks as if MySQL had escaped it. Only its tab-separated output has \n and \t. */
static bool has_escape(const struct csv *csv, enum csv_kind kind, struct slice text) {
  const bool has_tabs = csv->reader.separator == '\t';
  if (kind == CSV_JSON && !has_tabs) return false; /* JSON has escapes of its own */
  const char *backslash = memchr(text.at, '\\', text.n - 1);
  return backslash != NULL && strchr(has_tabs ? "\\\n\tnrt0" : "\\\n", backslash[1]) != NULL;
}

static void check_bytes(struct csv *csv, size_t i) {
  const struct csv_cell *cell = &csv->row.cells[i];
  if (csv_null_word(csv, cell) != NULL) return; /* that has its own question */
  csv->cell.n = 0;
  csv_cell_append(cell, &csv->cell);
  if (!binary_cell_is_readable(slice_of_bytes(&csv->cell))) note_cell(csv, &csv->check->doubts.not_bytes, i);
}

void csv_check_declared_cell(struct csv *csv, size_t i) {
  struct csv_doubts *doubts = &csv->check->doubts;
  struct csv_column *column = &csv->columns.all[i];
  const struct csv_cell *cell = &csv->row.cells[i];
  bool is_true;
  assert(column->is_declared && cell->text.n > 0);
  if (has_escape(csv, column->kind, cell->text)) note_cell(csv, &doubts->escape, i);
  switch (column->kind) {
  case CSV_TEXT:
    if (!column->is_id && csv_null_word(csv, cell) != NULL) note_cell(csv, &doubts->null_word, i);
    if (column->field.holds_bytes) check_bytes(csv, i);
    if (column->field.holds_durations && !csv_may_be_duration(cell->text) && csv_null_word(csv, cell) == NULL)
      note_cell(csv, &doubts->not_duration, i);
    break;
  case CSV_NUMBERS:
    if (column->currency == NULL) column->currency = csv_find_currency(cell->text);
    break;
  case CSV_BOOLEANS:
    if (!csv_boolean(cell->text, &is_true)) doubts->relies_on_schema = true;
    if (slice_is_caseless(cell->text, "checked")) column->has_checked = true;
    if (!column->has_false && csv_declared_boolean(cell->text, &is_true)) column->has_false = !is_true;
    break;
  case CSV_DATES:
  case CSV_TIMES:
    check_date(csv, i, cell->text);
    break;
  case CSV_JSON:
    doubts->relies_on_schema = true;
    break;
  }
}

/* True for PostgreSQL's spelling of an hstore, "a"=>"1", and of a composite, (1,x). The text is not empty. */
static bool is_nested_in_postgresql(struct slice text) {
  if (*text.at == '"') return memmem(text.at, text.n, "\"=>", 3) != NULL;
  return *text.at == '(' && text.at[text.n - 1] == ')' && memchr(text.at, ',', text.n) != NULL;
}

void csv_check_json_cell(struct csv *csv, size_t i) {
  struct csv_column *column = &csv->columns.all[i];
  const struct csv_cell *cell = &csv->row.cells[i];
  struct json_error error;
  if (has_escape(csv, CSV_JSON, cell->text)) note_cell(csv, &csv->check->doubts.escape, i);
  csv->cell.n = 0;
  csv_cell_append(cell, &csv->cell);
  const struct slice text = slice_of_bytes(&csv->cell);
  if (text.n > 0 && !is_nested_in_postgresql(text)) column->has_unnested_cell = true;
  unsigned kind = 0;
  if (json_check(text, csv->options.seed, &error)) kind = 1U << json_type(json_trim(text));
  if (kind == KIND_TEXT) kind = KIND_STRING;
  if ((kind & column->field.kinds) == 0) {
    note_cell(csv, &column->not_json, i);
    return;
  }
  /* Numbers alone prove nothing, since a spreadsheet's 1.250 may be more than a thousand. */
  if (kind != KIND_NUMBER) column->has_json = true;
  if (kind == KIND_ARRAY || kind == KIND_OBJECT) note_cell(csv, &column->container, i);
}

/* ---- After the last row ---- */

static struct csv_question *ask_because(struct csv *csv, struct csv_example example, const char *reason) {
  struct csv_question *question = csv_ask_about(csv, example.column, example);
  bytes_append_string(&question->sentence, reason);
  return question;
}

/* Each column must prove the order for itself, and all must agree. */
static void decide_date_order(struct csv *csv) {
  const struct csv_doubts *doubts = &csv->check->doubts;
  struct csv_question *question = NULL;
  csv->columns.dates = csv->options.dates;
  if (doubts->dotted_month_first.line > 0 && csv->options.dates != CSV_DAY_FIRST)
    csv_offer(
        ask_because(csv, doubts->dotted_month_first,
                    ", but a date with dots must begin with the day. If the month comes first, use slashes"),
        "dates", CSV_SETS, slice_of("dmy"), "the day comes first; refuse such rows");
  if (csv->options.dates != CSV_DATES_AUTO) return;
  if (doubts->day_first.line > 0) csv->columns.dates = CSV_DAY_FIRST;
  if (doubts->month_first.line > 0) csv->columns.dates = CSV_MONTH_FIRST;
  if (doubts->day_first.line > 0 && doubts->month_first.line > 0) {
    question = ask_because(csv, doubts->day_first, ", which begins with the day");
    bytes_printf(&question->sentence, ", but line %" PRIu64 " has %s", doubts->month_first.line,
                 csv_show(doubts->month_first.text).text);
  }
  for (size_t i = 0; i < csv->columns.n && question == NULL; i++) {
    const struct csv_column *column = &csv->columns.all[i];
    if (column->either_order.line > 0 && !column->proves_order)
      question = ask_because(csv, column->either_order, ", where the order of day and month is unknown");
  }
  if (question == NULL) return;
  csv_offer(question, "dates", CSV_SETS, slice_of("dmy"), "all dates are day/month/year");
  csv_offer(question, "dates", CSV_SETS, slice_of("mdy"), "all dates are month/day/year");
}

static void offer_text(const struct csv *csv, struct csv_question *question, struct csv_example example) {
  if (csv->columns.all[example.column].has_stored_keys) return;
  csv_offer_column(csv, question, "text", example.column, "keep this column's text as it is");
}

void csv_decide_json_column(struct csv *csv, struct csv_column *column) {
  if (column->has_json && column->not_json.line == 0) {
    column->is_declared = true;
    column->kind = CSV_JSON;
    return;
  }
  /* As text, such cells would replace the objects that from-postgres.sql has stored. */
  if (column->not_json.line > 0 && !column->has_unnested_cell) {
    offer_text(csv,
               ask_because(csv, column->not_json,
                           ", which looks like an hstore or a composite of PostgreSQL. To store objects, "
                           "export the column with to_jsonb()"),
               column->not_json);
    return;
  }
  if (column->container.line == 0) return;
  struct csv_question *question = ask_because(csv, column->not_json, ", which is not JSON for this field");
  bytes_printf(&question->sentence,
               ", but line %" PRIu64 " has %s. To store arrays or objects, write all its cells as JSON",
               column->container.line, csv_show(column->container.text).text);
  if (column->null_word != NULL)
    csv_offer(question, "null", CSV_SETS, slice_of(column->null_word),
              "treat such cells as empty, in all columns");
  offer_text(csv, question, column->not_json);
  csv_offer(question, "exported", CSV_SETS, slice_of("true"),
            "Coracle exported this file; each cell has its own type");
}

static void ask_about_text(struct csv *csv) {
  const struct csv_doubts *doubts = &csv->check->doubts;
  if (doubts->null_word.line > 0 && csv->null_word == NULL) {
    struct csv_question *question = ask_because(csv, doubts->null_word, ", which may mean no value");
    csv_offer(question, "null", CSV_SETS, doubts->null_word.text,
              "treat such cells as empty, in all columns");
    offer_text(csv, question, doubts->null_word);
  }
  if (doubts->escape.line > 0 && csv->options.escapes == CSV_ESCAPES_AUTO) {
    struct csv_question *question =
        ask_because(csv, doubts->escape, ", with a backslash that may be an escape");
    csv_offer_escapes(question);
    csv_offer(question, "escapes", CSV_SETS, slice_of("none"), "backslashes are part of the text");
  } else if (doubts->not_bytes.line > 0) {
    /* Such a cell may be fine once the escapes are read, so that question comes first. */
    struct csv_question *question = ask_because(csv, doubts->not_bytes,
                                                ", but its field holds bytes. Write them as base64, or in "
                                                "hex like \\x00ff, as PostgreSQL does with bytea_output=hex");
    offer_text(csv, question, doubts->not_bytes);
  }
  if (doubts->not_duration.line > 0) {
    struct csv_question *question = ask_because(csv, doubts->not_duration,
                                                ", but its field holds durations. Write them like P1DT2H, as "
                                                "PostgreSQL does with intervalstyle=iso_8601");
    offer_text(csv, question, doubts->not_duration);
  }
}

void csv_decide_declared_columns(struct csv *csv) {
  const struct csv_doubts *doubts = &csv->check->doubts;
  decide_date_order(csv);
  if (doubts->short_year.line > 0 && csv->options.century == 0) {
    struct csv_question *question = ask_because(csv, doubts->short_year, ", whose year has only two digits");
    csv_offer(question, "century", CSV_SETS, slice_of("2000"),
              "such dates end with a year from 2000 to 2099");
    csv_offer(question, "century", CSV_SETS, slice_of("1930"),
              "such dates end with a year from 1930 to 2029");
  }
  if (doubts->local_time.line > 0 && csv->options.timezone == NULL)
    csv_offer_timezones(ask_because(csv, doubts->local_time, ", which has no time zone"));
  const bool relies_on_schema = doubts->relies_on_schema || csv->null_word != NULL || csv_is_for_table(csv);
  if (relies_on_schema && !csv->options.exported) ask_about_text(csv);
}
