#include "loader/loader.h"

#include "base/memory.h"
#include "base/shell_word.h"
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

/* Sets the answer's option to the value. Returns false, and prints what is allowed, if the value is invalid.
 */
static bool apply_answer(struct import_reading *reading, const struct csv_answer *answer,
                         struct slice value) {
  const char *list = csv_list_option(&reading->csv, answer->option);
  struct bytes text = {0}, allowed = {0};
  if (answer->kind != CSV_SETS && list != NULL) bytes_printf(&text, "%s,", list);
  bytes_append_slice(&text, value);
  /* The option will point into the text, so `reading` owns it from now on. */
  *(char **)queue_push(&reading->answers) = bytes_text(&text);
  const bool is_set = csv_set_option(&reading->csv, answer->option, bytes_text(&text), &allowed);
  if (!is_set) fprintf(stderr, "The value must be %s.\n", bytes_text(&allowed));
  bytes_close(&allowed);
  return is_set;
}

const struct csv_answer *import_choose_answer(const struct csv_question *question) {
  struct bytes text = {0}, typed = {0};
  uint64_t chosen = 0;
  bytes_append_slice(&text, slice_of_bytes(&question->sentence));
  /* Each answer is a line with its number, its option as on the command line, and its effect in an aligned
   * column. */
  for (size_t i = 0; i < question->answers_n; i++) {
    const struct csv_answer *answer = &question->answers[i];
    const bool is_flag = csv_answer_is_flag(answer);
    bytes_printf(&text, "\n%3zu  --%s%s", i + 1, answer->option, is_flag ? " " : "=");
    size_t width = strlen(answer->option);
    typed.n = 0;
    if (!is_flag) shell_word_append(&typed, slice_of_bytes(&answer->value));
    width += terminal_show(slice_of_bytes(&typed), SIZE_MAX, &text);
    bytes_printf(&text, "%*s", width < ANSWER_COLUMNS ? (int)(ANSWER_COLUMNS - width) : 2, "");
    bytes_append_slice(&text, slice_of_bytes(&answer->effect));
  }
  bytes_append_string(&text, "\nWhich number (or Enter to skip)? ");
  const bool is_chosen = question_ask(bytes_text(&text), &typed) &&
                         slice_to_u64(slice_of_bytes(&typed), &chosen) && chosen > 0 &&
                         chosen <= question->answers_n;
  bytes_close(&text);
  bytes_close(&typed);
  return is_chosen ? &question->answers[chosen - 1] : NULL;
}

/* Sets the option of the answer that the user picks. Returns false if the user skips the question, or types
 * something invalid. */
static bool ask_question(const struct csv_question *question, struct import_reading *reading) {
  const struct csv_answer *answer = import_choose_answer(question);
  struct bytes typed = {0};
  bool is_answered = answer != NULL;
  if (is_answered) {
    /* Such an answer has only a placeholder, like ZONE, so the user types the value. */
    if (answer->kind == CSV_ASKS)
      is_answered = question_ask("Which value should the option have? ", &typed) && typed.n > 0;
    is_answered =
        is_answered &&
        apply_answer(reading, answer, slice_of_bytes(answer->kind == CSV_ASKS ? &typed : &answer->value));
  }
  bytes_close(&typed);
  return is_answered;
}

/* Asks each of the CSV file's questions, and applies the answers to `reading`. Returns true if there was any
 * answer. */
bool import_ask_reading(const struct csv *csv, struct import_reading *reading) {
  const size_t n = csv_count_all_questions(csv);
  /* A question without answers is a mistake in the file, which the user has to correct first. */
  for (size_t i = 0; i < csv->questions_n; i++)
    if (csv->questions[i].answers_n == 0) return false;
  if (csv->optional_questions_n > 0)
    fputs("Without an answer, only the rows that fit the schema as they are will be stored.\n", stderr);
  /* The user may skip questions. One answer is enough for the caller to check the file again. */
  bool has_any_answer = false;
  for (size_t i = 0; i < n; i++) {
    if (n > 1) fprintf(stderr, "Question %zu of %zu: ", i + 1, n);
    if (csv->questions[i].answers_n == 0)
      fprintf(stderr, "%.*s\n", (int)csv->questions[i].sentence.n, csv->questions[i].sentence.data);
    else if (ask_question(&csv->questions[i], reading))
      has_any_answer = true;
  }
  return has_any_answer;
}

/* ---- The ids ---- */

void import_list_field_names(struct import_source *source, struct bytes *names) {
  const struct csv_columns *columns = &source->csv.columns;
  struct import_document document;
  struct bytes why = {0};
  /* CSV has a field for each named column that is imported. JSON has no columns. */
  for (size_t i = 0; i < columns->n; i++) {
    if (columns->all[i].name.n == 0 || columns->all[i].is_left_out || columns->all[i].is_skipped) continue;
    bytes_append_slice(names, slice_of_bytes(&columns->all[i].member));
    bytes_append(names, "", 1);
  }
  import_rewind(source);
  /* For JSON, the first document stands for all. */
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

bool import_is_listed(struct slice names, struct slice field) {
  struct bytes quoted = {0};
  name_quote(field, &quoted);
  size_t at = 0;
  while (at < names.n && !json_strings_equal(slice_of(names.at + at), slice_of_bytes(&quoted)))
    at += strlen(names.at + at) + 1;
  bytes_close(&quoted);
  return at < names.n;
}

/* Returns the first of the quoted names that equals `wanted` in any letter case, or NULL. The result is
 * decoded, and the caller frees it. */
static char *find_field_name(struct slice names, struct slice wanted) {
  struct bytes name = {0};
  for (size_t at = 0; at < names.n; at += strlen(names.at + at) + 1) {
    name.n = 0;
    json_decode(slice_of(names.at + at), &name);
    if (slice_equal_caseless(slice_of_bytes(&name), wanted)) return bytes_text(&name);
  }
  bytes_close(&name);
  return NULL;
}

/* Sets `out` to the name of the first field that could serve as the id. Returns false if there is none. */
static bool suggest_id_field(struct import_source *source, struct slice names, struct bytes *out) {
  for (size_t at = 0; at < names.n; at += strlen(names.at + at) + 1) {
    out->n = 0;
    json_decode(slice_of(names.at + at), out);
    if (csv_is_field_of_serial_table(source->reading->csv.schema, slice_of_bytes(out))) continue;
    if (import_field_is_unique(source, slice_of(names.at + at))) return true;
  }
  return false;
}

/* Asks which field has the ids. Returns its name, which the caller frees, or NULL for generated ids. At the
 * end of the input, *is_answered is false. */
char *import_ask_id(struct import_source *source, struct slice names, bool *is_answered) {
  struct bytes question = {0}, answer = {0}, suggestion = {0};
  const bool has_suggestion = suggest_id_field(source, names, &suggestion);
  bytes_append_string(&question, source->form == IMPORT_CSV ? "No column is called \"id\"."
                                                            : "The documents have no \"id\".");
  bytes_append_string(&question, " With stable ids, importing again creates no duplicates.\n"
                                 "Which column or field has the ids? Type its name, or - to generate ids [");
  terminal_show(has_suggestion ? slice_of_bytes(&suggestion) : slice_of("-"), SIZE_MAX, &question);
  bytes_append_string(&question, "]: ");

  /* Only an unknown name repeats the question. */
  char *chosen = NULL;
  while (chosen == NULL) {
    *is_answered = question_ask(bytes_text(&question), &answer);
    if (!*is_answered || slice_is(slice_of_bytes(&answer), "-")) break;
    if (answer.n == 0) { /* Enter takes the default in the brackets. */
      if (has_suggestion) chosen = memory_strndup(bytes_text(&suggestion), suggestion.n);
      break;
    }
    chosen = find_field_name(names, slice_of_bytes(&answer));
    if (chosen == NULL) fputs("There is no column or field with this name.\n", stderr);
  }
  bytes_close(&question);
  bytes_close(&answer);
  bytes_close(&suggestion);
  return chosen;
}

/* ---- The preview ---- */

/* The cells of a column; the first one is its name. */
struct preview_column {
  struct bytes name;            /* owned; in quotes */
  struct bytes cells[ROWS + 1]; /* owned */
  size_t width;
};

struct preview {
  struct preview_column columns[COLUMNS_MAX];
  size_t columns_n, rows_n; /* the headings count as no row */
  bool omits_fields;        /* the documents have more than COLUMNS_MAX fields */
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

/* Narrows the columns until they fit the terminal's width. Returns how many are shown; the first always is.
 */
static size_t fit_columns(struct preview_column *columns, size_t n, size_t terminal) {
  for (;;) {
    size_t widest = 0, all = 0;
    for (size_t i = 0; i < n; i++) {
      all += columns[i].width + 2; /* two spaces precede each column */
      if (columns[i].width > columns[widest].width) widest = i;
    }
    if (all <= terminal || n <= 1) return n;
    /* The widest column shrinks first. Once none is above the minimum, the last one is dropped. */
    if (columns[widest].width > CELL_COLUMNS_MIN)
      columns[widest].width--;
    else
      n--;
  }
}

/* Adds the document as the next row. Each field goes into the column of its name. */
static void add_preview_row(struct preview *preview, struct slice document) {
  struct json_cursor fields = json_open(document);
  struct slice name, value;
  preview->rows_n++;
  while (json_next_member(&fields, &name, &value)) {
    size_t i = 0;
    while (i < preview->columns_n && !slice_equal(slice_of_bytes(&preview->columns[i].name), name)) i++;
    /* A new name adds a column, with its heading in cell 0, as long as there is room. */
    if (i == COLUMNS_MAX) {
      preview->omits_fields = true;
      continue;
    }
    struct preview_column *column = &preview->columns[i];
    if (i == preview->columns_n) {
      preview->columns_n++;
      bytes_append_slice(&column->name, name);
      append_cell(name, &column->cells[0]);
    }
    append_cell(value, &column->cells[preview->rows_n]);
  }
}

/* Gives each column the width of its widest cell or heading. */
static void measure_columns(struct preview *preview) {
  struct bytes ignored = {0};
  for (size_t i = 0; i < preview->columns_n; i++) {
    struct preview_column *column = &preview->columns[i];
    for (size_t row = 0; row <= preview->rows_n; row++) {
      const size_t width = terminal_show(slice_of_bytes(&column->cells[row]), CELL_COLUMNS_MAX, &ignored);
      if (width > column->width) column->width = width;
    }
  }
  bytes_close(&ignored);
}

/* Prints the headings and the rows to standard error, with only the first `shown_n` columns. */
static void print_preview(const struct preview *preview, size_t shown_n) {
  struct bytes out = {0};
  for (size_t row = 0; row <= preview->rows_n && shown_n > 0; row++) {
    /* Each cell is cut or padded to its column's width, but a line does not end with spaces. */
    for (size_t i = 0; i < shown_n; i++) {
      const struct preview_column *column = &preview->columns[i];
      bytes_append_string(&out, "  ");
      const size_t width = terminal_show(slice_of_bytes(&column->cells[row]), column->width, &out);
      bytes_printf(&out, "%*s", (int)(column->width - width), "");
    }
    while (out.n > 0 && out.data[out.n - 1] == ' ') out.n--;
    bytes_append_string(&out, "\n");
  }
  if (shown_n < preview->columns_n || preview->omits_fields)
    bytes_append_string(&out, "  The documents have more fields than fit on the screen.\n");
  fputs(bytes_text(&out), stderr);
  bytes_close(&out);
}

/* Prints the file's first valid documents as a grid that fits the terminal. Leaves the file rewound. */
void import_preview(struct import_source *source) {
  struct preview preview = {0};
  struct import_document document;
  struct bytes ignored = {0};
  import_rewind(source);
  while (preview.rows_n < ROWS && import_next(source, &document, &ignored))
    if (document.object.n > 0) add_preview_row(&preview, document.object);
  import_rewind(source);

  /* A terminal that does not tell its width gets the usual one. */
  struct winsize size = {0};
  if (ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0) size.ws_col = TERMINAL_COLUMNS;
  measure_columns(&preview);
  print_preview(&preview, fit_columns(preview.columns, preview.columns_n, size.ws_col));

  for (size_t i = 0; i < preview.columns_n; i++) {
    bytes_close(&preview.columns[i].name);
    for (size_t row = 0; row <= preview.rows_n; row++) bytes_close(&preview.columns[i].cells[row]);
  }
  bytes_close(&ignored);
}
