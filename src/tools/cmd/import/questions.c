#include "cmd/import/import.h"

#include "base/memory.h"
#include "terminal/question.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum {
  ROWS = 10,
  COLUMNS_MAX = 40, /* of the preview */
  CELL_COLUMNS_MAX = 40,
  CELL_COLUMNS_MIN = 8, /* a cell is not made narrower */
  TERMINAL_COLUMNS = 80,
  ANSWER_COLUMNS = 22,
};

/* ---- Readings of a CSV file ---- */

/* Sets the answer's option. False: the value is wrong. */
static bool apply(struct import_reading *reading, const struct csv_answer *answer, struct slice value) {
  const struct csv_options *options = &reading->csv;
  const char *list = strcmp(answer->option, "text") == 0      ? options->text
                     : strcmp(answer->option, "numbers") == 0 ? options->numbers
                                                              : options->missing;
  struct bytes text = {0}, allowed = {0};
  if (answer->kind == CSV_ADDS && list != NULL) bytes_printf(&text, "%s,", list);
  bytes_append_slice(&text, value);
  *(char **)queue_push(&reading->answers) = bytes_text(&text);
  const bool is_set = csv_set_option(&reading->csv, answer->option, bytes_text(&text), &allowed);
  if (!is_set) fprintf(stderr, "The value must be %s.\n", bytes_text(&allowed));
  bytes_close(&allowed);
  return is_set;
}

/* False: the user takes no answer. */
static bool ask_question(const struct csv_question *question, struct import_reading *reading) {
  struct bytes text = {0}, typed = {0};
  uint64_t chosen = 0;
  bytes_append_slice(&text, slice_of_bytes(&question->sentence));
  for (size_t i = 0; i < question->answers_n; i++) {
    const struct csv_answer *answer = &question->answers[i];
    const bool is_flag = csv_answer_is_flag(answer);
    bytes_printf(&text, "\n%3zu  --%s%s", i + 1, answer->option, is_flag ? " " : "=");
    size_t width = strlen(answer->option);
    if (!is_flag) width += terminal_show(slice_of_bytes(&answer->value), CELL_COLUMNS_MAX, &text);
    bytes_printf(&text, "%*s", width < ANSWER_COLUMNS ? (int)(ANSWER_COLUMNS - width) : 2, "");
    bytes_append_slice(&text, slice_of_bytes(&answer->effect));
  }
  bytes_append_string(&text, "\nWhich number (or Enter to skip)? ");
  bool is_answered = question_ask(bytes_text(&text), &typed) &&
                     slice_to_u64(slice_of_bytes(&typed), &chosen) && chosen > 0 &&
                     chosen <= question->answers_n;
  if (is_answered) {
    const struct csv_answer *answer = &question->answers[chosen - 1];
    if (answer->kind == CSV_ASKS)
      is_answered = question_ask("Which value should the option have? ", &typed) && typed.n > 0;
    is_answered = is_answered &&
                  apply(reading, answer, slice_of_bytes(answer->kind == CSV_ASKS ? &typed : &answer->value));
  }
  bytes_close(&text);
  bytes_close(&typed);
  return is_answered;
}

bool import_ask_reading(const struct csv *csv, struct import_reading *reading) {
  const size_t n = csv_count_all_questions(csv);
  /* A question without answers is a mistake in the file, which the user has to correct first. */
  for (size_t i = 0; i < n; i++)
    if (csv->questions[i].answers_n == 0) return false;
  if (csv->optional_questions_n > 0)
    fputs("Without an answer, only the rows that fit the schema as they are will be stored.\n", stderr);
  /* The user may skip questions. One answer is enough for the caller to check the file again. */
  bool has_any_answer = false;
  for (size_t i = 0; i < n; i++) {
    if (n > 1) fprintf(stderr, "Question %zu of %zu: ", i + 1, n);
    if (ask_question(&csv->questions[i], reading)) has_any_answer = true;
  }
  return has_any_answer;
}

/* ---- The ids ---- */

/* Appends the names of the columns, or of the first document's members, in quotes and each with its NUL. */
static void list_members(struct import_source *source, struct bytes *names) {
  const struct csv_columns *columns = &source->csv.columns;
  struct import_document document;
  struct bytes why = {0};
  for (size_t i = 0; i < columns->n; i++) {
    if (columns->all[i].name.n == 0 || columns->all[i].is_left_out) continue;
    bytes_append_slice(names, slice_of_bytes(&columns->all[i].member));
    bytes_append(names, "", 1);
  }
  import_rewind(source);
  if (source->form != IMPORT_CSV && import_next(source, &document, &why) && document.object.n > 0) {
    struct json_cursor cursor = json_open(document.object);
    struct slice name, value;
    while (json_next_member(&cursor, &name, &value)) {
      bytes_append_slice(names, name);
      bytes_append(names, "", 1);
    }
  }
  import_rewind(source);
  bytes_close(&why);
}

char *import_ask_id(struct import_source *source, bool *is_answered) {
  struct bytes names = {0}, question = {0}, answer = {0}, name = {0};
  char *chosen = NULL;
  const char *proposal = NULL;
  list_members(source, &names);
  const char *const begin = (const char *)names.data, *const end = begin + names.n;
  for (const char *at = begin; at < end && proposal == NULL; at += strlen(at) + 1)
    if (import_is_key(source, slice_of(at))) proposal = at;

  bytes_append_string(&question, source->form == IMPORT_CSV ? "No column is called \"id\"."
                                                            : "The documents have no \"id\".");
  bytes_append_string(&question, " With stable ids, importing again creates no duplicates.\n"
                                 "Which column or field has the ids? Type its name, or - to generate ids [");
  if (proposal != NULL) json_decode(slice_of(proposal), &name);
  terminal_show(proposal != NULL ? slice_of_bytes(&name) : slice_of("-"), SIZE_MAX, &question);
  bytes_append(&question, "]: ", 4);
  while ((*is_answered = question_ask((const char *)question.data, &answer))) {
    if (answer.n == 0 && proposal != NULL) chosen = memory_strndup((const char *)name.data, name.n);
    if (chosen != NULL || answer.n == 0 || slice_is(slice_of_bytes(&answer), "-")) break;
    for (const char *at = begin; at < end && chosen == NULL; at += strlen(at) + 1) {
      name.n = 0;
      json_decode(slice_of(at), &name);
      if (slice_equal_caseless(slice_of_bytes(&name), slice_of_bytes(&answer)))
        chosen = memory_strndup((const char *)name.data, name.n);
    }
    if (chosen != NULL) break;
    fputs("There is no column or field with this name.\n", stderr);
    name.n = 0;
    if (proposal != NULL) json_decode(slice_of(proposal), &name);
  }
  bytes_close(&names);
  bytes_close(&question);
  bytes_close(&answer);
  bytes_close(&name);
  return chosen;
}

/* ---- The preview ---- */

/* The cells of a column; the first one is its name. */
struct preview_column {
  struct bytes name;            /* owned; in quotes */
  struct bytes cells[ROWS + 1]; /* owned */
  size_t width;
};

/* Appends a value as a cell shows it. */
static void append_cell(struct slice value, struct bytes *out) {
  struct bytes text = {0};
  if (json_type(value) == JSON_STRING)
    json_decode(value, &text);
  else
    bytes_append_slice(&text, value);
  terminal_show(slice_of_bytes(&text), CELL_COLUMNS_MAX, out);
  bytes_close(&text);
}

/* Makes columns narrower, the widest first, and leaves out the last ones that do not fit all the same.
 * Returns the number of those that are shown. */
static size_t fit(struct preview_column *columns, size_t n, size_t terminal) {
  for (;;) {
    size_t widest = 0, all = 0;
    for (size_t i = 0; i < n; i++) {
      all += columns[i].width + 2;
      if (columns[i].width > columns[widest].width) widest = i;
    }
    if (all <= terminal || n <= 1) return n;
    if (columns[widest].width > CELL_COLUMNS_MIN)
      columns[widest].width--;
    else
      n--;
  }
}

void import_preview(struct import_source *source) {
  struct preview_column columns[COLUMNS_MAX] = {0};
  struct import_document document;
  struct bytes why = {0}, out = {0};
  struct winsize size = {0};
  size_t columns_n = 0, rows = 0, left_out = 0;
  import_rewind(source);
  while (rows < ROWS && import_next(source, &document, &why)) {
    struct slice name, value;
    if (document.object.n == 0) continue;
    rows++;
    struct json_cursor cursor = json_open(document.object);
    while (json_next_member(&cursor, &name, &value)) {
      size_t i = 0;
      while (i < columns_n && !slice_equal(slice_of_bytes(&columns[i].name), name)) i++;
      if (i == COLUMNS_MAX) {
        left_out = 1;
        continue;
      }
      if (i == columns_n) {
        columns_n++;
        bytes_append_slice(&columns[i].name, name);
        append_cell(name, &columns[i].cells[0]);
      }
      append_cell(value, &columns[i].cells[rows]);
    }
  }
  import_rewind(source);

  for (size_t i = 0; i < columns_n; i++) {
    for (size_t row = 0; row <= rows; row++) {
      const size_t width = terminal_show(slice_of_bytes(&columns[i].cells[row]), CELL_COLUMNS_MAX, &out);
      if (width > columns[i].width) columns[i].width = width;
    }
  }
  if (ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0) size.ws_col = TERMINAL_COLUMNS;
  const size_t shown_n = fit(columns, columns_n, size.ws_col);
  out.n = 0;
  for (size_t row = 0; row <= rows && shown_n > 0; row++) {
    for (size_t i = 0; i < shown_n; i++) {
      bytes_append_string(&out, "  ");
      const size_t width = terminal_show(slice_of_bytes(&columns[i].cells[row]), columns[i].width, &out);
      if (i + 1 < shown_n) bytes_printf(&out, "%*s", (int)(columns[i].width - width), "");
    }
    while (out.n > 0 && out.data[out.n - 1] == ' ') out.n--;
    bytes_append_string(&out, "\n");
  }
  if (shown_n < columns_n || left_out > 0)
    bytes_append_string(&out, "  The documents have more fields than fit on the screen.\n");
  fwrite(out.data, 1, out.n, stderr);
  for (size_t i = 0; i < columns_n; i++) {
    bytes_close(&columns[i].name);
    for (size_t row = 0; row <= rows; row++) bytes_close(&columns[i].cells[row]);
  }
  bytes_close(&why);
  bytes_close(&out);
}
