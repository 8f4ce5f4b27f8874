#include "csv/json_rows.h"

#include "base/array.h"
#include "base/calendar.h"
#include "csv/dates.h"
#include "csv/internal.h"

enum { FIELD_UNITS = 128, BYTE_UNITS = 4, NAME_BYTES_MAX = 256 };

bool json_rows_have_options(const struct csv_options *options) {
  return options->skip != NULL || options->rename != NULL || options->times != NULL ||
         options->timezone != NULL || options->unix_unit != CSV_UNIX_AUTO;
}

bool json_rows_open(struct json_rows *rows, const struct csv_options *options) {
  struct csv *csv = &rows->csv;
  *rows = (struct json_rows){0};
  csv_open(csv, (struct slice){0}, options);
  /* A plain schema only validates, and JSON has types of its own. */
  if (options->schema != NULL && !schema_has_field_types(options->schema)) csv->options.schema = NULL;
  csv->check->is_json = true;
  csv_check_date_options(csv);
  if (csv->options.id != NULL) csv_check_serial_id(csv, slice_of(csv->options.id));
  struct slice item, column, field;
  for (const char *list = options->rename; csv_next_item(&list, &item);) {
    const bool is_part_of_name = list != NULL && memchr(item.at, '=', item.n) == NULL;
    if (!is_part_of_name) csv_split_renaming(csv, item, &column, &field);
  }
  return csv->questions_n == 0;
}

void json_rows_close(struct json_rows *rows) {
  csv_close(&rows->csv);
  bytes_close(&rows->document);
}

/* ---- Columns ---- */

/* The fields of JSON have no positions, so a list must spell out a name with commas. This takes the next item
 * off the list, and gives it as many commas as it needs to name that column. Returns false, and takes
 * nothing, if the item names another column. */
static bool take_item_of(const char *option, const char **list, struct slice name, struct slice *item) {
  if (strncmp(*list, name.at, name.n) != 0 || strnlen(*list, name.n) < name.n) return false;
  const char *after = *list + name.n;
  struct slice rest;
  csv_next_item(&after, &rest);
  const bool is_renaming = rest.n > 0 && memrchr(rest.at, '=', rest.n) == rest.at;
  if (strcmp(option, "rename") == 0 ? !is_renaming : rest.n > 0) return false;
  *item = (struct slice){*list, name.n + rest.n};
  *list = after;
  return true;
}

/* Returns the option's last item for that column, as in CSV. Its `at` is NULL if there is none. */
static struct slice find_item(const struct csv *csv, const char *option, struct slice name, size_t *budget) {
  enum { ITEM_UNITS = 8 };
  struct slice item, last = {0};
  for (const char *list = csv_list_option(&csv->options, option); list != NULL;) {
    if (take_item_of(option, &list, name, &item))
      last = item;
    else
      csv_next_item(&list, &item);
    budget_spend(budget, ITEM_UNITS + item.n);
  }
  return last;
}

/* Applies the options and the schema to a new column, which has only its name. */
static void describe_column(struct csv *csv, struct csv_column *column, size_t *budget) {
  const struct csv_options *options = &csv->options;
  const struct slice name = {bytes_text(&column->name), column->name.n};
  column->is_skipped = find_item(csv, "skip", name, budget).at != NULL;
  if (column->is_skipped) return;

  struct slice field = name;
  const struct slice renaming = find_item(csv, "rename", name, budget);
  column->is_renamed = renaming.at != NULL;
  if (column->is_renamed) field = (struct slice){renaming.at + name.n + 1, renaming.n - name.n - 1};
  column->has_times = find_item(csv, "times", name, budget).at != NULL ||
                      (column->is_renamed && find_item(csv, "times", field, budget).at != NULL);
  if (column->has_times) column->kind = CSV_TIMES;
  column->is_id = options->id != NULL && slice_is(field, options->id);
  if (options->schema != NULL && !column->is_renamed && !column->is_id) {
    field = schema_match_field(options->schema, name, budget);
    if (slice_is(field, "id") && !csv_may_guess_id_column(options)) field = name;
    column->is_matched = !slice_equal(field, name);
  }
  csv_set_field(column, field);
  if (options->schema != NULL && !column->is_id) csv_declare_column(csv, column, budget);
}

/* Returns the column of that quoted name, which it adds if need be. */
static struct csv_column *find_column(struct json_rows *rows, struct slice quoted, size_t *budget) {
  struct csv *csv = &rows->csv;
  struct csv_columns *columns = &csv->columns;
  csv->cell.n = 0;
  json_decode(quoted, &csv->cell);
  for (size_t tried = 0; tried < columns->n; tried++) {
    if (rows->next_column >= columns->n) rows->next_column = 0;
    struct csv_column *column = &columns->all[rows->next_column++];
    budget_spend(budget, BYTE_UNITS);
    if (slice_equal(slice_of_bytes(&column->name), slice_of_bytes(&csv->cell))) return column;
  }
  /* Names may be data. To bound the memory, a new one then takes the place of the last. */
  if (columns->n == CSV_COLUMNS_MAX ||
      (columns->n > 0 && columns->all[columns->n - 1].name.n > NAME_BYTES_MAX)) {
    columns->n--;
    bytes_close(&columns->all[columns->n].name);
    bytes_close(&columns->all[columns->n].member);
    rows->has_forgotten = true;
  }
  struct csv_column *column = ARRAY_APPEND(columns->all, columns->n, rows->columns_capacity);
  *column = (struct csv_column){0};
  bytes_append_slice(&column->name, slice_of_bytes(&csv->cell));
  describe_column(csv, column, budget);
  return column;
}

/* ---- Values. Each function returns false if the value stays, and may have appended a part then. ---- */

static size_t index_of(const struct json_rows *rows, const struct csv_column *column) {
  return (size_t)(column - rows->csv.columns.all);
}

static bool convert_unix_time(struct json_rows *rows, struct csv_column *column, struct slice number) {
  struct csv *csv = &rows->csv;
  enum csv_unix_unit unit = csv->options.unix_unit;
  bool is_cut;
  if (!csv_is_unix_time(number, &is_cut)) return false;
  /* Likely seconds prove nothing by themselves: among birthdays, they may be milliseconds of January 1970. */
  if (unit == CSV_UNIX_AUTO && csv_likely_unix_unit(number) == CSV_UNIX_MILLISECONDS)
    unit = CSV_UNIX_MILLISECONDS;
  if (unit == CSV_UNIX_AUTO && !rows->has_asked_unit) {
    rows->has_asked_unit = true;
    column->unix_time = (struct csv_example){.line = rows->line, .text = number};
    csv_ask_about_unix_time(csv, index_of(rows, column));
  }
  if (!csv_unix_append(unit, column->kind, number, &rows->document)) return false;
  if (is_cut) column->times_cut++;
  return true;
}

static bool convert_number(struct json_rows *rows, struct csv_column *column, struct slice number) {
  if (column->kind == CSV_DATES || column->kind == CSV_TIMES) return convert_unix_time(rows, column, number);
  if (column->kind == CSV_BOOLEANS) return csv_append_converted(&rows->csv, column, number, &rows->document);
  if (!column->field.is_integer) return false;
  bytes_append_slice(&rows->document, csv_without_zero_fraction(number));
  return true;
}

static bool convert_date(struct json_rows *rows, struct csv_column *column, struct slice text) {
  struct csv *csv = &rows->csv;
  struct csv_date date;
  /* The schema itself converts the times of RFC 3339. */
  if (column->kind == CSV_TIMES && !column->has_times && time_convert(text, (char[TIME_BYTES + 1]){0}) > 0)
    return false;
  if (!csv_date_parse(text, &date) || date.form != DATE_UNAMBIGUOUS || date.has_short_year) return false;
  if (!calendar_has_day(date.year, date.month, date.day)) return false;
  if (column->kind == CSV_TIMES && !date.has_offset && csv->options.timezone == NULL) {
    if (rows->has_asked_zone) return false;
    rows->has_asked_zone = true;
    struct csv_question *question =
        csv_ask_about(csv, index_of(rows, column), (struct csv_example){.line = rows->line, .text = text});
    bytes_append_string(&question->sentence, ", which has no time zone");
    csv_offer_timezones(question);
    return false;
  }
  if (!csv_date_append(csv, column, text, &rows->document)) return false;
  if (date.is_cut && !column->has_microseconds) column->times_cut++;
  return true;
}

/* True if the quoted string has braces or brackets around its text. */
static bool looks_like_json(struct slice string) {
  const char first = string.at[1], last = string.at[string.n - 2];
  return (first == '{' && last == '}') || (first == '[' && last == ']');
}

static bool convert_string(struct json_rows *rows, struct csv_column *column, struct slice string) {
  struct csv *csv = &rows->csv;
  if (csv->options.schema != NULL) csv_inspect_uuid(column, (struct slice){string.at + 1, string.n - 2});
  if (column->may_be_json && (column->field.kinds & KIND_TEXT) != 0 && looks_like_json(string))
    column->has_json_as_text = true;
  /* "1.250" would need the whole column, which may show its decimal separator. */
  if (column->kind == CSV_NUMBERS) return false;
  if (column->kind == CSV_TEXT && column->enum_type == NULL && !column->field.holds_bytes) return false;
  csv->cell.n = 0;
  json_decode(string, &csv->cell);
  const struct slice text = slice_of_bytes(&csv->cell);
  if (column->kind == CSV_DATES || column->kind == CSV_TIMES) return convert_date(rows, column, text);
  return text.n > 0 && csv_append_converted(csv, column, text, &rows->document);
}

static void append_value(struct json_rows *rows, struct csv_column *column, struct slice value) {
  const size_t begin = rows->document.n;
  if (json_type(value) == JSON_NUMBER && convert_number(rows, column, value)) return;
  if (json_type(value) == JSON_STRING && convert_string(rows, column, value)) return;
  if (column->has_times && json_type(value) != JSON_NULL) column->has_unread_times = true;
  rows->document.n = begin;
  bytes_append_slice(&rows->document, value);
}

/* ---- Documents ---- */

void json_rows_begin(struct json_rows *rows, struct slice object, uint64_t line) {
  rows->document.n = 0;
  bytes_append_string(&rows->document, "{");
  rows->fields = json_open(object);
  rows->uncopied = (struct slice){object.at + 1, object.n - 1};
  rows->next_column = 0;
  rows->line = line;
}

/* A stream cannot show that the values differ, so one integer is enough. The id may follow it. */
static bool may_be_key(const struct json_rows *rows, struct slice value, size_t *budget) {
  enum { SEARCHED_BYTES_MAX = 16 * 1024 };
  if (!csv_is_integer(value) || rows->uncopied.n > SEARCHED_BYTES_MAX) return false;
  budget_spend(budget, rows->uncopied.n);
  struct slice name;
  for (struct json_cursor later = rows->fields; json_next_member(&later, &name, &value);)
    if (slice_is(name, "\"id\"")) return false;
  return true;
}

static void convert_field(struct json_rows *rows, struct slice name, struct slice value, size_t *budget) {
  struct csv *csv = &rows->csv;
  struct bytes *out = &rows->document;
  const struct slice before = {rows->uncopied.at, (size_t)(name.at - rows->uncopied.at)};
  const size_t field_n = (size_t)(value.at + value.n - before.at);
  rows->uncopied = (struct slice){before.at + field_n, rows->uncopied.n - field_n};
  budget_spend(budget, FIELD_UNITS + BYTE_UNITS * field_n);
  struct csv_column *column = find_column(rows, name, budget);
  if (column->is_skipped) return;

  const bool is_unknown = csv->options.schema != NULL && column->field.kinds == 0 && !column->is_id;
  if (is_unknown && column->first.line == 0 && csv->questions_n < CSV_QUESTIONS_MAX) {
    column->first = (struct csv_example){.line = rows->line, .text = value};
    column->is_no_key = !may_be_key(rows, value, budget);
    csv_ask_about_unknown_column(csv, index_of(rows, column), budget);
  }
  /* The comma goes if all earlier fields were skipped. */
  if (out->n > strlen("{") || json_trim(before).n == 0) bytes_append_slice(out, before);
  bytes_append_slice(out, column->is_renamed || column->is_matched ? slice_of_bytes(&column->member) : name);
  bytes_append(out, name.at + name.n, (size_t)(value.at - name.at) - name.n);
  append_value(rows, column, value);
}

bool json_rows_step(struct json_rows *rows, size_t *budget) {
  struct csv *csv = &rows->csv;
  struct slice name, value;
  bool has_field = true;
  /* csv_ask() adds behind questions_n, but these questions are all optional. */
  csv->questions_n = csv->optional_questions_n;
  while (has_field && *budget > 0) {
    has_field = json_next_member(&rows->fields, &name, &value);
    if (has_field) convert_field(rows, name, value, budget);
  }
  csv->optional_questions_n = csv->questions_n;
  csv->questions_n = 0;
  if (!has_field) bytes_append_slice(&rows->document, rows->uncopied);
  return !has_field;
}

/* Takes the list's next item, and returns true, if it names a column. */
static bool take_used_item(const struct csv *csv, const char *option, const char **list) {
  struct slice item;
  for (size_t i = 0; i < csv->columns.n; i++) {
    struct csv_column *column = &csv->columns.all[i];
    if (take_item_of(option, list, (struct slice){bytes_text(&column->name), column->name.n}, &item))
      return true;
  }
  return false;
}

/* A stream has no header in which a mistyped name could be noticed before. */
static void warn_of_unused_item(const struct csv *csv, const char *option, struct bytes *out) {
  for (const char *list = csv_list_option(&csv->options, option); list != NULL;) {
    struct slice name;
    if (take_used_item(csv, option, &list)) continue;
    csv_next_item(&list, &name);
    const char *sign = strcmp(option, "rename") == 0 ? memrchr(name.at, '=', name.n) : NULL;
    if (sign != NULL) name.n = (size_t)(sign - name.at);
    const struct csv_column *renamed = csv_find_field(&csv->columns, name);
    if (strcmp(option, "times") == 0 && renamed != NULL && renamed->has_times) continue;
    bytes_printf(out, "%s%s names %s, but no document has that field\n", csv_dashes(csv), option,
                 csv_show(name).text);
  }
}

void json_rows_append_warnings(const struct json_rows *rows, struct bytes *out) {
  const struct csv *csv = &rows->csv;
  csv_append_warnings(csv, out);
  if (csv_times_cut(csv) > 0)
    bytes_append_string(out, "digits beyond milliseconds are cut from some times\n");
  if (rows->has_forgotten || csv->columns.n == 0) return;
  warn_of_unused_item(csv, "skip", out);
  warn_of_unused_item(csv, "rename", out);
  warn_of_unused_item(csv, "times", out);
}
