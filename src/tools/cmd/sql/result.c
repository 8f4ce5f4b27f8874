#include "cmd/sql/result.h"

#include "cmd/sql/copy.h"
#include "cmd/sql/functions.h"
#include "cmd/sqlite/conversion.h"
#include "requests/output.h"
#include "transfer/csv_cell.h"

#include <math.h>
#include <stdio.h>
#include <unistd.h>

struct result {
  enum result_format format;
  bool is_terminal;
  size_t columns_n;
  struct bytes *names; /* of the columns, as JSON strings; owned */
  struct bytes row;    /* as a JSON object */
  struct bytes page;   /* the rows of the next table, each after a comma */
  struct bytes line;   /* of CSV */
  struct bytes hidden; /* names the columns for which the terminal is too narrow */
  bool is_cut;         /* a table has left out columns */
};

/* ---- Values ---- */

/* Returns true if a column other than the one at `at` has the name of that one. */
static bool is_repeated(const struct result *result, size_t at, size_t columns_n) {
  for (size_t i = 0; i < columns_n; i++)
    if (i != at && slice_equal(slice_of_bytes(&result->names[i]), slice_of_bytes(&result->names[at])))
      return true;
  return false;
}

/* An object would lose one of two fields with the same name, so the second becomes name_2. */
static void name_columns(struct result *result, sqlite3_stmt *named) {
  for (size_t i = 0; i < result->columns_n; i++)
    name_quote(slice_of(sqlite.column_name(named, (int)i)), &result->names[i]);
  for (size_t i = 0; i < result->columns_n; i++) {
    struct bytes *name = &result->names[i];
    const size_t quote_at = name->n - 1;
    if (!is_repeated(result, i, i)) continue;
    for (size_t number = 2; is_repeated(result, i, result->columns_n); number++) {
      name->n = quote_at;
      bytes_printf(name, "_%zu\"", number);
    }
  }
}

/* Appends a value of the current row as JSON. Returns NULL, or what the value is instead. */
static const char *append_value(sqlite3_stmt *query, int at, struct bytes *out) {
  static const uint8_t seed[JSON_SEED_BYTES];
  const struct sql_value value = sql_value_of(sqlite.column_value(query, at));
  const char *type = sqlite.column_decltype(query, at); /* NULL: the value is computed */
  if (value.type == SQL_INVALID_TEXT) return "text that is not UTF-8";
  if (!isfinite(value.number)) return "an infinite number";

  /* A UNION may put other values into a column, so its declared type alone proves nothing. */
  struct conversion conversion = {0};
  if (type != NULL && strcmp(type, COPY_BOOLEAN) == 0 && value.type == SQL_INTEGER)
    conversion.kind = CONVERT_BOOLEAN;
  if (type != NULL && strcmp(type, COPY_JSON) == 0 && value.type == SQL_TEXT && value.text.n > 0 &&
      strchr("[{", value.text.at[0]) != NULL && json_check(value.text, seed, &(struct json_error){0}))
    conversion.kind = CONVERT_JSON;

  if (type == NULL && value.type == SQL_REAL)
    bytes_append_slice(out, sql_spell_double(value.number, (char[DECIMAL_TEXT_BYTES]){0}));
  else
    conversion_append(&conversion, &value, out);
  return NULL;
}

static bool read_row(struct client *client, struct result *result, sqlite3_stmt *query) {
  result->row.n = 0;
  for (size_t i = 0; i < result->columns_n; i++) {
    bytes_append_string(&result->row, i == 0 ? "{" : ",");
    bytes_append_slice(&result->row, slice_of_bytes(&result->names[i]));
    bytes_append_string(&result->row, ":");
    const char *fault = append_value(query, (int)i, &result->row);
    if (fault != NULL) return client_fail(client, "the column %.*s has %s", NAME_OF(result->names[i]), fault);
  }
  bytes_append_string(&result->row, "}");
  return true;
}

/* ---- Formats ---- */

/* Prints result->line, and empties it. */
static void print_csv_line(struct result *result) {
  struct bytes *line = &result->line;
  if (line->n == 0) bytes_append_string(line, "\"\""); /* readers skip an empty line */
  if (result->is_terminal) {
    struct bytes shown = {0};
    terminal_show(slice_of_bytes(line), SIZE_MAX, &shown);
    puts(bytes_text(&shown));
    bytes_close(&shown);
  } else {
    bytes_append_string(line, "\r\n");
    fwrite(line->data, 1, line->n, stdout);
  }
  line->n = 0;
}

static void print_csv_header(struct result *result) {
  if (!result->is_terminal) fputs("\xEF\xBB\xBF", stdout); /* spreadsheets need the mark to read UTF-8 */
  for (size_t i = 0; i < result->columns_n; i++) {
    if (i > 0) bytes_append_string(&result->line, ",");
    csv_append_cell(slice_of_bytes(&result->names[i]), &result->line);
  }
  print_csv_line(result);
}

static void print_csv_row(struct result *result) {
  struct json_cursor cells = json_open(slice_of_bytes(&result->row));
  struct slice name, value;
  for (size_t i = 0; json_next_member(&cells, &name, &value); i++) {
    if (i > 0) bytes_append_string(&result->line, ",");
    csv_append_cell(value, &result->line);
  }
  print_csv_line(result);
}

static void print_page(struct result *result) {
  if (result->page.n == 0) return;
  result->page.data[0] = '[';
  bytes_append_string(&result->page, "]");
  if (!output_table(slice_of_bytes(&result->page), UINT64_MAX, OUTPUT_DOCUMENTS, NULL, &result->hidden))
    result->is_cut = true;
  result->page.n = 0;
}

static void print_row(struct result *result, uint64_t number) {
  if (result->format == RESULT_JSON) {
    output_json(slice_of_bytes(&result->row), false);
  } else if (result->format == RESULT_CSV) {
    if (number == 1) print_csv_header(result);
    print_csv_row(result);
  } else {
    bytes_append_string(&result->page, ",");
    bytes_append_slice(&result->page, slice_of_bytes(&result->row));
    if (number % PAGE_DOCUMENTS == 0) print_page(result);
  }
}

/* ---- The result ---- */

int result_print(struct client *client, enum result_format format, sqlite3_stmt *query, sqlite3_stmt *named) {
  struct result result = {.format = format,
                          .is_terminal = isatty(STDOUT_FILENO),
                          .columns_n = (size_t)sqlite.column_count(query)};
  result.names = memory_zalloc(result.columns_n * sizeof *result.names);
  name_columns(&result, named);

  uint64_t rows_n = 0;
  int code = SQLITE_DONE;
  while (!ferror(stdout) && (code = sqlite.step(query)) == SQLITE_ROW) {
    code = read_row(client, &result, query) ? SQLITE_DONE : RESULT_UNFIT;
    if (code != SQLITE_DONE) break;
    print_row(&result, ++rows_n);
  }
  print_page(&result);

  if (code == SQLITE_DONE && rows_n == 0 && format == RESULT_CSV) print_csv_header(&result);
  if (code == SQLITE_DONE && rows_n == 0 && format == RESULT_TEXT && result.is_terminal) puts("No rows.");
  /* A pipeline hides the exit status, so the output ends with a line that is neither JSON nor CSV. */
  if (code != SQLITE_DONE && rows_n > 0 && !result.is_terminal) puts("\"This result is incomplete");
  fflush(stdout);
  if (result.hidden.n > 0) fprintf(stderr, "%s\n", bytes_text(&result.hidden));
  if (result.is_cut) fputs("Some columns are not shown. Select fewer, or use --output json.\n", stderr);

  for (size_t i = 0; i < result.columns_n; i++) bytes_close(&result.names[i]);
  free(result.names);
  bytes_close(&result.row);
  bytes_close(&result.page);
  bytes_close(&result.line);
  bytes_close(&result.hidden);
  return code == SQLITE_DONE ? SQLITE_OK : code;
}
