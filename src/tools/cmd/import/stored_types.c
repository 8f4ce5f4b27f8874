/* Without a schema, the type of a CSV column is a guess from its cells, and a short file may guess another
 * type than the stored documents have. So an import with --by looks at some stored values of each such
 * column.
 *
 * A column of the key is then read like the stored keys. Any other keeps its type, with a warning. So does a
 * column whose name is another spelling of a stored field's. These warnings come before anything is stored,
 * and cover new documents too.
 *
 * A sample says nothing about a field with several types, or about the cells of --exported, which have a type
 * each. So the remaining columns are watched while the rows are stored, and get their warning afterwards. */
#include "cmd/import/command.h"

#include "base/shell_word.h"
#include "client/reply.h"
#include "schema/times.h"

#include <inttypes.h>
#include <stdio.h>

enum { SAMPLE_VALUES = 100, SHOWN_COLUMNS_MAX = 40 };

static const char *const KIND_NAMES[] = {
    [CSV_TEXT] = "text", [CSV_NUMBERS] = "numbers", [CSV_BOOLEANS] = "true or false"};

/* The most frequent of the types that a guess can have, among some stored values of a field. */
struct sample {
  enum csv_kind kind;
  struct slice example; /* lives until the next request; empty if no value has such a type */
  bool has_several_kinds;
  bool is_unavailable; /* the cluster does not answer */
};

static struct sample take_sample(struct import *import, const struct csv_column *column) {
  /* A JSON pointer keeps an odd name from being a path. */
  struct bytes name = {0}, pointer = {0}, quoted = {0}, read = {0};
  json_decode(slice_of_bytes(&column->member), &name);
  pointer_append_token(&pointer, slice_of_bytes(&name));
  name_quote(slice_of_bytes(&pointer), &quoted);
  bytes_printf(&read, "\"limit\":%d,\"fields\":[%s],\"filter\":{%s:{\"isNull\":false}}", SAMPLE_VALUES,
               bytes_text(&quoted), bytes_text(&quoted));
  const struct slice page = import_read_list(&import->target, slice_of_bytes(&read));
  bytes_close(&name);
  bytes_close(&pointer);
  bytes_close(&quoted);
  bytes_close(&read);

  /* The import does not depend on the sample, so a failure is no error. */
  const int status = import->client.reply.status;
  struct sample sample = {.is_unavailable = status == 0 || status >= 500};
  import->client.error[0] = '\0';

  size_t counts[CSV_BOOLEANS + 1] = {0};
  struct slice document, value;
  for (struct json_cursor rest = elements_of(page, "documents"); json_next_element(&rest, &document);) {
    if (json_type(document) != JSON_OBJECT) continue;
    if (!import_member(document, slice_of_bytes(&column->member), &(struct slice){0}, &value)) continue;
    const enum json_type type = json_type(value);
    if (type == JSON_NULL || type == JSON_ARRAY || type == JSON_OBJECT) continue;

    enum csv_kind kind = CSV_BOOLEANS;
    if (type == JSON_STRING) kind = CSV_TEXT;
    if (type == JSON_NUMBER) kind = CSV_NUMBERS;
    counts[kind]++;
    if (sample.example.n > 0 && kind != sample.kind) sample.has_several_kinds = true;
    if (sample.example.n == 0 || counts[kind] > counts[sample.kind]) {
      sample.kind = kind;
      sample.example = value;
    }
  }
  return sample;
}

/* True if the column has values, and neither a schema nor --times has decided their type. */
static bool is_undeclared(const struct csv_column *column) {
  if (column->filled == 0 || column->member.n == 0 || column->is_left_out || column->is_id) return false;
  return !column->is_declared && !column->has_times;
}

/* ---- The key ---- */

bool import_follow_stored_keys(struct import *import) {
  const struct csv *csv = &import->source.csv;
  struct csv_options *reading = &import->reading.csv;
  const struct csv_column *columns[INDEX_FIELDS_MAX];
  const size_t columns_n = import_find_key_columns(import, columns);
  /* The answers to a question depend on the stored keys too. */
  const bool has_questions = csv_count_all_questions(csv) > 0;

  bool must_read_again = false;
  reading->keys = import->key_columns;
  reading->keys_n = 0;
  for (size_t i = 0; i < columns_n; i++) {
    const struct csv_column *column = columns[i];
    const bool is_guessed = is_undeclared(column) && !csv->options.exported && !csv_has_type_option(column);
    if (!has_questions && !is_guessed) continue;

    const struct sample sample = take_sample(import, column);
    if (sample.is_unavailable) break;
    if (sample.example.n == 0 || sample.kind == CSV_BOOLEANS) continue;
    import->key_columns[reading->keys_n++] = (struct csv_key_column){
        (size_t)(column - csv->columns.all), sample.kind == CSV_TEXT ? CSV_TEXT_KEYS : CSV_NUMBER_KEYS};
    if (has_questions || column->has_signs || sample.kind != column->kind) must_read_again = true;
  }
  return must_read_again;
}

/* ---- Warnings ---- */

static void warn_of_column(const struct csv_column *column, struct bytes *text) {
  struct bytes name = {0};
  terminal_show(slice_of_bytes(&column->name), SHOWN_COLUMNS_MAX, &name);
  fprintf(stderr, "coracle import: warning: the column “%s” %s\n", bytes_text(&name), bytes_text(text));
  bytes_close(&name);
}

static void append_option(const struct csv *csv, const struct csv_column *column, const char *option,
                          struct bytes *out) {
  struct bytes name = {0};
  csv_append_column_name(csv, (size_t)(column - csv->columns.all), &name);
  bytes_printf(out, "--%s=", option);
  shell_word_append(out, slice_of_bytes(&name));
  bytes_close(&name);
}

static bool is_date_or_time(struct slice value) {
  if (json_type(value) != JSON_STRING) return false;
  const struct slice text = {value.at + 1, value.n - 2};
  return time_is_date(text) || time_is_stored(text);
}

/* Says how the column's cells get the type of a stored value. */
static void append_remedy(const struct import *import, const struct csv_column *column, struct slice stored,
                          struct bytes *out) {
  const struct csv *csv = &import->source.csv;
  const enum json_type type = json_type(stored);
  /* An option would make the keys exact, and so double the documents. */
  if (import_is_key_column(import, column)) {
    bytes_append_string(out, "Stored keys stay as they are, and a new key is text unless it is an integer");
  } else if (column->stays_text || (csv_has_type_option(column) && !csv->options.exported)) {
    bytes_printf(out, "To keep their type, leave the column out of --%s",
                 column->stays_text ? "text" : "numbers");
  } else if (column->kind == CSV_NUMBERS && is_date_or_time(stored)) {
    bytes_append_string(
        out, "If the numbers are a spreadsheet's counts of days, format the column as dates there");
  } else if (type == JSON_STRING) {
    bytes_append_string(out, "To store text, import the file with ");
    append_option(csv, column, "text", out);
  } else if (type == JSON_ARRAY || type == JSON_OBJECT) {
    bytes_printf(out, "To store arrays and objects, write them as JSON%s",
                 csv->options.exported ? "" : ", and import the file with --exported");
  } else if (csv->options.exported) {
    /* --numbers has no effect on such a file. */
    bytes_printf(out, "With --exported, write %s, without quotes",
                 type == JSON_NUMBER ? "numbers like 1200.5" : "true or false");
  } else if (type == JSON_NUMBER && column->could_be_numbers) {
    bytes_append_string(out, "To store numbers, and drop symbols and words, import the file with ");
    append_option(csv, column, "numbers", out);
  } else {
    bytes_printf(out, "To keep their type, write only %s in this column",
                 KIND_NAMES[type == JSON_NUMBER ? CSV_NUMBERS : CSV_BOOLEANS]);
  }
}

static void warn_of_other_type(const struct import *import, const struct csv_column *column,
                               struct sample sample) {
  assert(column->kind <= CSV_BOOLEANS); /* only a schema or --times makes other kinds */
  struct bytes text = {0};
  bytes_printf(&text, "is read as %s, but stored documents have %s there, such as ", KIND_NAMES[column->kind],
               KIND_NAMES[sample.kind]);
  terminal_show(sample.example, SHOWN_COLUMNS_MAX, &text);
  bytes_append_string(&text, ". ");
  append_remedy(import, column, sample.example, &text);
  warn_of_column(column, &text);
  bytes_close(&text);
}

/* A column `Price` would become a new field, and leave each stored `price` as it is. `page` has some stored
 * documents. */
static void warn_of_other_spelling(const struct import *import, const struct csv_column *column,
                                   struct slice page) {
  struct bytes own = {0}, stored = {0};
  json_decode(slice_of_bytes(&column->member), &own);
  bool is_found = false;
  struct slice document, name, value;
  for (struct json_cursor rest = elements_of(page, "documents");
       !is_found && json_next_element(&rest, &document);) {
    if (json_type(document) != JSON_OBJECT) continue;
    for (struct json_cursor fields = json_open(document);
         !is_found && json_next_member(&fields, &name, &value);) {
      stored.n = 0;
      json_decode(name, &stored);
      const struct slice field = slice_of_bytes(&stored);
      /* A field that some column fills needs no other. */
      is_found = import_names_are_similar(field, slice_of_bytes(&own)) && !slice_is(field, "id") &&
                 csv_find_field(&import->source.csv.columns, field) == NULL;
    }
  }

  if (is_found) {
    struct bytes text = {0};
    bytes_append_string(&text, "becomes a new field beside the stored “");
    terminal_show(slice_of_bytes(&stored), SHOWN_COLUMNS_MAX, &text);
    bytes_append_string(&text, "”. To change that one, import the file with ");
    import_append_renaming(import, column, slice_of_bytes(&stored), &text);
    warn_of_column(column, &text);
    bytes_close(&text);
  }
  bytes_close(&own);
  bytes_close(&stored);
}

void import_warn_of_changed_fields(struct import *import) {
  const struct csv *csv = &import->source.csv;
  if (import->target.key == NULL) return;

  struct bytes page = {0}; /* fetched for the first column that is new */
  bool takes_samples = !csv->options.exported;
  for (size_t i = 0; i < csv->columns.n; i++) {
    const struct csv_column *column = &csv->columns.all[i];
    const bool is_key = import_is_key_column(import, column);
    /* Exact keys have a warning of their own. */
    if (!is_undeclared(column) || (is_key && csv_has_type_option(column))) continue;

    const struct sample sample = takes_samples ? take_sample(import, column) : (struct sample){0};
    if (sample.is_unavailable) takes_samples = false;
    const bool has_other_type =
        sample.example.n > 0 && sample.kind != column->kind && (is_key || !sample.has_several_kinds);
    if (has_other_type)
      warn_of_other_type(import, column, sample);
    else if (!is_key)
      type_changes_watch(&import->type_changes, column);
    if (!takes_samples || sample.example.n > 0) continue;

    if (page.n == 0) bytes_append_slice(&page, import_read_list(&import->target, slice_of("\"limit\":10")));
    import->client.error[0] = '\0';
    warn_of_other_spelling(import, column, slice_of_bytes(&page));
  }
  bytes_close(&page);
  if (import->type_changes.fields.n > 0) import->target.type_changes = &import->type_changes;
}

void import_warn_of_changed_values(const struct import *import) {
  struct bytes text = {0};
  for (size_t i = 0; i < import->type_changes.fields.n; i++) {
    const struct watched_field *field = &import->type_changes.fields.at[i];
    if (field->line == 0) continue;

    text.n = 0;
    bytes_printf(&text, "changes the type of stored values, first in line %" PRIu64 ": ", field->line);
    terminal_show(slice_of_bytes(&field->before), SHOWN_COLUMNS_MAX, &text);
    bytes_append_string(&text, " becomes ");
    terminal_show(slice_of_bytes(&field->after), SHOWN_COLUMNS_MAX, &text);
    bytes_append_string(&text, ". ");

    /* An option for the whole column would change the other values instead. */
    if (field->has_several_types)
      bytes_append_string(&text, "The field has several types. To give each value its own, import JSON");
    else
      append_remedy(import, field->column, slice_of_bytes(&field->before), &text);
    /* A second import would otherwise warn of the change back. */
    if (!import->options.dry_run) bytes_append_string(&text, " (undo this import first)");
    warn_of_column(field->column, &text);
  }
  bytes_close(&text);
}
