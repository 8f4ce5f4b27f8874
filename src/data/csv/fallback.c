/* Outside tables, a row that fits the schema without any conversion does not depend on the other rows.
 *
 * One mistyped date raises a question, which would stop the whole import. So a file with questions is checked
 * again, without the schema. That reading replaces the first if it has no questions, and if a row fits the
 * schema. It guesses nothing: a doubtful cell stays text, so the schema refuses its row. The questions of the
 * first reading become optional, and tell the user how to import those rows too. */
#include "csv/internal.h"

#include "base/memory.h"
#include "schema/times.h"

#include <stdlib.h>

static bool may_fall_back(const struct csv *csv) {
  const struct csv_options *options = &csv->options;
  if (csv->questions_n == 0 || options->schema == NULL || csv_is_for_table(csv)) return false;
  /* With these options, the user has asked for conversions. */
  if (options->timezone != NULL || options->dates != CSV_DATES_AUTO || options->century != 0) return false;
  if (options->unix_unit != CSV_UNIX_AUTO || options->times != NULL) return false;
  return csv->documents > 0 && !csv->check->asks_encoding;
}

void csv_begin_fallback(struct csv *csv) {
  if (!may_fall_back(csv)) return;
  struct csv_options options = csv->check->given_options;
  options.schema = NULL;
  struct csv *fallback = memory_alloc(sizeof *fallback);
  csv_open(fallback, csv->check->file, &options);
  /* Both readings share the decoded text. */
  fallback->text = csv->text;
  fallback->check->stage = CSV_FINDING_SEPARATOR;
  csv->check->fallback = fallback;
}

void csv_end_fallback(struct csv *csv) {
  if (csv->check == NULL || csv->check->fallback == NULL) return;
  csv_close(csv->check->fallback);
  free(csv->check->fallback);
  csv->check->fallback = NULL;
}

static bool value_fits(struct slice value, unsigned kinds) {
  if ((kinds & (1U << json_type(value))) != 0) return true;
  if (json_type(value) != JSON_STRING) return false;
  const struct slice text = {value.at + 1, value.n - 2};
  return ((kinds & KIND_TIME) != 0 &&
          (time_is_stored(text) || time_is_stored_as(text, MICROSECOND_TIME_BYTES))) ||
         ((kinds & KIND_DATE) != 0 && time_is_date(text));
}

/* Tests only types and required columns. The document has its fields in the order of the columns. */
static bool document_fits(const struct csv *csv, struct slice document) {
  struct json_cursor fields = json_open(document);
  struct slice name, value;
  bool has_field = json_next_member(&fields, &name, &value);
  for (size_t i = 0; i < csv->columns.n; i++) {
    const struct csv_column *column = &csv->columns.all[i];
    if (has_field && slice_equal(name, slice_of_bytes(&column->member))) {
      if (!value_fits(value, column->field.kinds)) return false;
      has_field = json_next_member(&fields, &name, &value);
    } else if (column->field.is_required && !column->is_id && !csv->options.is_merge) {
      return false;
    }
  }
  return !has_field; /* A field is left over if only the schema gives its column the right name. */
}

/* Replaces the first reading by the fallback, which takes over its text and its questions. */
static void adopt_fallback(struct csv *csv) {
  struct csv first = *csv;
  *csv = *first.check->fallback;
  *first.check->fallback = (struct csv){0};
  csv->decoded = first.decoded;
  csv->encoding = first.encoding;
  csv->questions = first.questions;
  csv->optional_questions_n = first.questions_n;
  csv->is_fallback = true;
  first.decoded = first.encoding = (struct bytes){0};
  first.questions = NULL;
  /* Advice to keep a declared column as text would get its rows refused again. */
  for (size_t i = 0; i < csv->columns.n && i < first.columns.n; i++)
    if (first.columns.all[i].kind != CSV_TEXT) csv->columns.all[i].could_be_values = false;
  csv_close(&first);
}

void csv_continue_fallback(struct csv *csv, size_t *budget) {
  struct csv *fallback = csv->check->fallback;
  if (fallback->check->stage != CSV_DONE) {
    csv_check(fallback, budget);
    /* A reading that has started again no longer shares the text. */
    if (fallback->questions_n > 0 || fallback->text.at != csv->text.at || fallback->encoding.n > 0)
      csv_end_fallback(csv);
    return;
  }
  struct bytes document = {0};
  const enum csv_step step = csv_next(fallback, &document, budget);
  budget_spend(budget, document.n);
  if (step == CSV_END)
    csv_end_fallback(csv);
  else if (step == CSV_DOCUMENT && document_fits(csv, json_trim(slice_of_bytes(&document))))
    adopt_fallback(csv);
  bytes_close(&document);
}
