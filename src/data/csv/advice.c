/* Advice that stops no import. An optional question names the option that would save rows which the schema
 * refuses. A warning is about values that are stored, but perhaps not as the user expects. */
#include "base/calendar.h"
#include "csv/dates.h"
#include "csv/internal.h"

/* Other programs write these for "no value". Any of them may also be text, so none is dropped unasked. */
static const char *const NULL_WORDS[] = {"null", "NULL", "Null", "\\N",    "NA",   "N/A",
                                         "n/a",  "#N/A", "<NA>", "None",   "none", "nil",
                                         "NaN",  "nan",  "NaT",  "(null)", "-"};
enum { NULL_WORD_BYTES_MAX = sizeof "(null)" - 1 };

/* Returns a different bit for each of these words, and 0 for any other text. */
static unsigned bit_of_null_word(struct slice text) {
  for (size_t i = 0; text.n <= NULL_WORD_BYTES_MAX && i < sizeof NULL_WORDS / sizeof *NULL_WORDS; i++)
    if (*text.at == *NULL_WORDS[i] && slice_is(text, NULL_WORDS[i])) return 1U << i;
  return 0;
}

/* ---- Cells ---- */

void csv_inspect_uuid(struct csv_column *column, struct slice text) {
  enum { DIGITS = 32, HYPHENS = 4 };
  const size_t whole_n = text.n, prefix_n = strlen("urn:uuid:");
  if (column->has_unusual_uuids || column->refuses_unusual_uuids || text.n < DIGITS) return;
  if (*text.at == '{' && text.at[text.n - 1] == '}') text = (struct slice){text.at + 1, text.n - 2};
  if (memcmp(text.at, "urn:uuid:", prefix_n) == 0)
    text = (struct slice){text.at + prefix_n, text.n - prefix_n};
  /* Without hyphens, only the schema tells a UUID from a hash. */
  const bool has_hyphens = text.n == DIGITS + HYPHENS;
  if (!has_hyphens && (text.n != DIGITS || !column->field.is_uuid)) return;
  bool has_capitals = false;
  for (size_t i = 0; i < text.n; i++) {
    const bool wants_hyphen = has_hyphens && "00000000-0000-0000-0000-000000000000"[i] == '-';
    if (wants_hyphen ? text.at[i] != '-' : hex_digit(text.at[i]) < 0) return;
    if (text.at[i] >= 'A' && text.at[i] <= 'F') has_capitals = true;
  }
  column->has_unusual_uuids = has_capitals || !has_hyphens || text.n < whole_n;
}

static bool refuses_word(const struct csv *csv, const struct csv_column *column,
                         const struct csv_cell *cell) {
  if (!column->is_declared || column->is_id) return false;
  if (column->kind == CSV_JSON) return !slice_is(cell->text, "null");
  if (column->kind != CSV_TEXT) return true;
  /* Only the option `null` helps an enum. It has one word, and leaves quoted cells alone. */
  return column->enum_type != NULL && !cell->is_quoted && csv->options.null == NULL &&
         csv_null_word(csv, cell) == NULL &&
         !field_type_allows(csv->options.schema, column->enum_type, JSON_STRING, cell->text);
}

void csv_inspect_for_advice(struct csv *csv, size_t i) {
  struct csv_column *column = &csv->columns.all[i];
  const struct csv_cell *cell = &csv->row.cells[i];
  const struct csv_example example = {csv->row.line, cell->text, i};
  if (column->first.line == 0) column->first = example;
  csv_inspect_uuid(column, cell->text);
  if (column->field.kinds == 0) csv_inspect_for_key(csv, column, cell->text);
  const unsigned word = bit_of_null_word(cell->text);
  if (word == 0) return;
  if (!refuses_word(csv, column, cell)) {
    if (!cell->is_quoted) column->null_words |= word;
  } else if (column->refused_word.line == 0) {
    column->refused_word = example;
    column->is_word_quoted = cell->is_quoted;
  }
}

/* ---- Optional questions ---- */

static void ask_about_null_word(struct csv *csv, size_t i) {
  enum { LISTED_MAX = 12 };
  const struct csv_column *column = &csv->columns.all[i];
  const struct slice word = column->refused_word.text;
  const unsigned bit = bit_of_null_word(word);
  struct csv_question *question = csv_ask_about(csv, i, column->refused_word);
  bytes_append_string(&question->sentence, ", which may mean no value");
  size_t kept_n = 0;
  for (size_t j = 0; j < csv->columns.n; j++) {
    const struct csv_column *other = &csv->columns.all[j];
    if (other->kind != CSV_TEXT || (other->null_words & bit) == 0) continue;
    kept_n++;
    if (kept_n <= LISTED_MAX)
      bytes_printf(&question->sentence, "%s%s", kept_n == 1 ? ". The word stays as text in " : ", ",
                   csv_show(slice_of_bytes(&other->name)).text);
  }
  if (kept_n > LISTED_MAX) bytes_printf(&question->sentence, " and %zu more", kept_n - LISTED_MAX);
  if (kept_n > 0)
    bytes_printf(
        &question->sentence,
        ". To correct rows that are stored already, import the whole file again with %sexisting=replace",
        csv_dashes(csv));
  if (!column->is_word_quoted && csv->options.null == NULL)
    csv_offer(question, "null", CSV_SETS, word, "treat such cells as empty, in all columns");
  if (column->kind != CSV_TEXT)
    csv_offer(question, "missing", CSV_ADDS, word, "treat such cells as empty, except in columns of text");
}

static bool can_end_renaming(struct slice field) {
  return memchr(field.at, ',', field.n) == NULL && memchr(field.at, '=', field.n) == NULL;
}

void csv_ask_about_unknown_column(struct csv *csv, size_t i, size_t *budget) {
  enum { NEAREST_FIELD_UNITS = 32 * 1024 };
  const struct schema *schema = csv->options.schema;
  const struct csv_column *column = &csv->columns.all[i];
  struct csv_question *question = csv_ask_about(csv, i, column->first);
  bytes_append_string(&question->sentence, ", for which the schema has no field");
  const char *loss = csv_offer_as_id(csv, question, i) ? "; the rows then get other ids" : "";
  csv_append_column_name(
      csv, i,
      &csv_offer(question, "skip", CSV_ADDS, (struct slice){0}, "leave this column out%s", loss)->value);

  struct slice field = {0};
  if (schema_has_field_types(schema))
    field = field_type_nearest_field(schema, schema_document_type(schema), slice_of_bytes(&column->name));
  budget_spend(budget, NEAREST_FIELD_UNITS);
  if (field.n == 0 || !can_end_renaming(field) || csv_find_field(&csv->columns, field) != NULL) {
    csv_offer(question, "rename", CSV_ASKS, slice_of("COLUMN=FIELD,..."),
              "store columns in other fields, written as COLUMN=FIELD");
    return;
  }
  struct bytes *value = &csv_offer(question, "rename", CSV_ADDS, (struct slice){0},
                                   "store it in the field %s", csv_show(field).text)
                             ->value;
  csv_append_column_name(csv, i, value);
  bytes_printf(value, "=%.*s", (int)field.n, field.at);
}

/* Spreadsheets count the days since 30 December 1899. Returns true, and sets *day_ms to the day's beginning,
 * for a count from 1902 to 2173. As a Unix time, it would lie in the first two days of 1970. */
static bool read_day_count(struct slice number, int64_t *day_ms) {
  enum { DAYS_MIN = 1000, DAYS_MAX = 99999 };
  const char *point = memchr(number.at, '.', number.n);
  if (point != NULL) number.n = (size_t)(point - number.at);
  uint64_t days;
  if (!slice_to_u64(number, &days) || days < DAYS_MIN || days > DAYS_MAX) return false;
  *day_ms = (calendar_days(1899, 12, 30) + (int64_t)days) * DAY_S * 1000;
  return true;
}

bool csv_ask_about_unix_time(struct csv *csv, size_t i) {
  static const char *const names[] = {
      [CSV_UNIX_SECONDS] = "seconds", [CSV_UNIX_MILLISECONDS] = "milliseconds"};
  const struct csv_column *column = &csv->columns.all[i];
  const struct csv_example example = column->unix_time;
  struct csv_question *question = csv_ask_about(csv, i, example);

  const bool has_likely_unix_time = (column->unix_units & ~(1U << CSV_UNIX_AUTO)) != 0;
  int64_t day_ms;
  if (!has_likely_unix_time && read_day_count(example.text, &day_ms)) {
    bytes_printf(&question->sentence,
                 ", which looks like a spreadsheet's count of days for %s. Format the column as dates in the "
                 "spreadsheet, and save the file again",
                 UTC_TEXT(day_ms, "YYYY-MM-DD"));
    return false;
  }

  bytes_append_string(&question->sentence, ", which may be a Unix time");
  for (enum csv_unix_unit unit = CSV_UNIX_SECONDS; unit <= CSV_UNIX_MILLISECONDS; unit++) {
    csv->cell.n = 0;
    if (csv_unix_append(unit, CSV_TIMES, example.text, &csv->cell))
      csv_offer(question, "unix", CSV_SETS, slice_of(names[unit]), "this number means %s",
                bytes_text(&csv->cell));
  }
  return true;
}

void csv_advise(struct csv *csv, size_t *budget) {
  enum { ADVISED_MAX = 12 }; /* which bounds the work of this step */
  unsigned asked_words = 0;
  bool has_asked_unit = false;
  for (size_t i = 0; i < csv->columns.n && csv->questions_n < ADVISED_MAX; i++) {
    const struct csv_column *column = &csv->columns.all[i];
    if (column->first.line > 0 && column->field.kinds == 0) csv_ask_about_unknown_column(csv, i, budget);
    if (column->refused_word.line > 0 && (asked_words & bit_of_null_word(column->refused_word.text)) == 0) {
      asked_words |= bit_of_null_word(column->refused_word.text);
      ask_about_null_word(csv, i);
    }
    if (column->unix_time.line > 0 && csv_unix_unit_of(csv, column) == CSV_UNIX_AUTO && !has_asked_unit)
      has_asked_unit = csv_ask_about_unix_time(csv, i);
  }
  csv->optional_questions_n = csv->questions_n;
  csv->questions_n = 0;
}

/* ---- Warnings ---- */

void csv_append_warning(const struct csv *csv, const struct csv_column *column, struct bytes *out) {
  if (column->is_serial_field) {
    csv_append_serial_id_warning(&csv->options, out);
  } else if (column->doubtful_thousands.n > 0) {
    const char *other = csv->options.decimal == CSV_DECIMAL_COMMA ? "point" : "comma";
    bytes_printf(out,
                 "%s is read as thousands, though the file's other numbers have a decimal %s; if this one "
                 "has too, use %sdecimal=%s",
                 csv_show(column->doubtful_thousands).text, other, csv_dashes(csv), other);
  } else if (column->has_unread_times) {
    bytes_printf(out,
                 "some values are not converted: they are no times, need %stimezone or %sunix, or fall into "
                 "a change of the clocks",
                 csv_dashes(csv), csv_dashes(csv));
  } else if (column->has_json_as_text) {
    bytes_append_string(out, "strings that look like JSON stay text, since the field allows text too; to "
                             "convert them, allow only objects and arrays there, or import CSV");
  } else if (column->has_unusual_uuids) {
    bytes_append_string(out, "UUIDs are compared as text, so programs will miss these unless you write them "
                             "as usual: in lower case, with hyphens and nothing around them");
  }
}

void csv_append_warnings(const struct csv *csv, struct bytes *out) {
  struct bytes warning = {0};
  for (size_t i = 0; i < csv->columns.n; i++) {
    const struct csv_column *column = &csv->columns.all[i];
    warning.n = 0;
    csv_append_warning(csv, column, &warning);
    if (warning.n > 0)
      bytes_printf(out, "%s: %s\n", csv_show(slice_of_bytes(&column->name)).text, bytes_text(&warning));
  }
  csv_append_merge_warning(csv, out);
  bytes_close(&warning);
}
