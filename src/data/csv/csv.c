#include "csv/csv.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/shell_word.h"
#include "csv/internal.h"

enum {
  ROWS_TRIED = 1000, /* rows sampled to detect the separator and the title */
  BYTES_TRIED = 128 * 1024,
  BYTE_UNITS = 3,   /* budget units per byte of a row */
  SIGNS_UNITS = 24, /* budget units per byte if symbols are stripped from numbers */
  CELL_UNITS = 64,
};

/* ---- Rows and cells (RFC 4180, with any separator and any line end) ---- */

enum csv_found {
  CSV_ROW,
  CSV_OPEN_QUOTE,  /* the row has a quote that is never closed */
  CSV_AFTER_QUOTE, /* the row has text after a closing quote */
  CSV_NO_ROW,
  CSV_TOO_LARGE,
};

static const struct slice SPACES[] = {{" ", 1}, {"\xC2\xA0", 2}, {"\xE2\x80\xAF", 3}}; /* U+00A0, U+202F */
enum { SPACES_N = sizeof SPACES / sizeof *SPACES };

size_t csv_space(struct slice text) {
  for (size_t i = 0; i < SPACES_N; i++)
    if (text.n >= SPACES[i].n && memcmp(text.at, SPACES[i].at, SPACES[i].n) == 0) return SPACES[i].n;
  return 0;
}

static struct slice without_last_spaces(struct slice text) {
  enum { SPACE_BYTES_MAX = 3 };
  size_t n = 1; /* The last n bytes are tried as one space. */
  while (n <= SPACE_BYTES_MAX && n <= text.n) {
    if (csv_space((struct slice){text.at + text.n - n, n}) == n) {
      text.n -= n;
      n = 1;
    } else {
      n++;
    }
  }
  return text;
}

static void skip_spaces(struct csv_reader *reader) {
  size_t n;
  while ((n = csv_space((struct slice){reader->at, (size_t)(reader->end - reader->at)})) > 0) reader->at += n;
}

static bool is_at_cell_end(const struct csv_reader *reader) {
  return reader->at == reader->end || *reader->at == reader->separator || *reader->at == '\n' ||
         *reader->at == '\r';
}

/* Reads a quoted cell. The reader is at the opening quote. */
static enum csv_found read_quoted(struct csv_reader *reader, struct csv_cell *cell) {
  const char *begin = ++reader->at;
  cell->is_quoted = true;
  for (;; reader->at++) {
    if (reader->at == reader->end) return CSV_OPEN_QUOTE;
    const char next = reader->end - reader->at < 2 ? '\0' : reader->at[1];
    if (*reader->at == '"') {
      if (next != '"') break;
      cell->has_quotes = true;
      reader->at++;
    } else if (*reader->at == '\n' || (*reader->at == '\r' && next != '\n')) {
      reader->line++;
    }
  }
  cell->text = (struct slice){begin, (size_t)(reader->at - begin)};
  reader->at++;
  skip_spaces(reader);
  return is_at_cell_end(reader) ? CSV_ROW : CSV_AFTER_QUOTE;
}

static enum csv_found read_cells(struct csv_reader *reader, struct csv_row *row) {
  for (row->cells_n = 0;; reader->at++) {
    if (reader->is_limited && row->cells_n == CSV_COLUMNS_MAX) return CSV_TOO_LARGE;
    struct csv_cell *cell = ARRAY_APPEND(row->cells, row->cells_n, row->capacity);
    *cell = (struct csv_cell){0};
    skip_spaces(reader);
    if (reader->at < reader->end && *reader->at == '"' && !reader->ignores_quotes) {
      const enum csv_found found = read_quoted(reader, cell);
      if (found != CSV_ROW) return found;
    } else {
      const char *begin = reader->at;
      while (!is_at_cell_end(reader)) reader->at++;
      cell->text = without_last_spaces((struct slice){begin, (size_t)(reader->at - begin)});
    }
    if (reader->at == reader->end || *reader->at != reader->separator) return CSV_ROW;
  }
}

/* Reads the next row, whose cells point into the text. A row with invalid quoting is read with quotes as
 * plain characters, so that the following rows can still be checked. */
static enum csv_found read_row(struct csv_reader *reader, struct csv_row *row) {
  row->cells_n = 0;
  row->line = reader->line;
  if (reader->at == reader->end) return CSV_NO_ROW;
  row->number = ++reader->rows;
  /* The cells are read with a copy of the reader that ends at the limit for a row. If the copy reaches its
   * end before the end of the text, the row is too large. */
  struct csv_reader start = *reader;
  if (reader->is_limited && reader->end - reader->at > CSV_ROW_BYTES_MAX)
    start.end = start.at + CSV_ROW_BYTES_MAX;
  struct csv_reader within = start;
  const enum csv_found found = read_cells(&within, row);
  if (found == CSV_TOO_LARGE || (within.at == within.end && within.end < reader->end)) return CSV_TOO_LARGE;
  if (found != CSV_ROW) {
    within = start;
    within.ignores_quotes = true;
    if (read_cells(&within, row) != CSV_ROW || (within.at == within.end && within.end < reader->end))
      return CSV_TOO_LARGE;
  }
  reader->at = within.at;
  reader->line = within.line + 1;
  /* CR LF counts as one line break. */
  if (reader->end - reader->at >= 2 && memcmp(reader->at, "\r\n", 2) == 0)
    reader->at += 2;
  else if (reader->at < reader->end)
    reader->at++;
  return found;
}

void csv_cell_append(const struct csv_cell *cell, struct bytes *out) {
  if (!cell->has_quotes) {
    bytes_append_slice(out, cell->text);
    return;
  }
  for (size_t i = 0; i < cell->text.n; i++) {
    bytes_append(out, &cell->text.at[i], 1);
    if (cell->text.at[i] == '"') i++;
  }
}

static size_t count_filled(const struct csv_row *row) {
  size_t n = 0;
  for (size_t i = 0; i < row->cells_n; i++)
    if (row->cells[i].text.n > 0) n++;
  return n;
}

/* ---- Detecting the separator and the title from the start of the text ---- */

static const struct {
  char separator;
  const char *name;
} separators[] = {
    [CSV_COMMA] = {',', "comma"},
    [CSV_SEMICOLON] = {';', "semicolon"},
    [CSV_TAB] = {'\t', "tab"},
    [CSV_BAR] = {'|', "bar"},
};
enum { SEPARATORS_N = sizeof separators / sizeof *separators };

/* Returns a reader of the next whole lines, up to BYTES_TRIED. */
static struct csv_reader sample_of(struct csv_reader reader) {
  if (reader.end - reader.at <= BYTES_TRIED) return reader;
  reader.end = reader.at + BYTES_TRIED;
  const char *end = reader.end;
  while (end > reader.at && *end != '\n' && *end != '\r') end--;
  if (end > reader.at) reader.end = end;
  return reader;
}

/* If the first line is Excel's separator hint, such as "sep=;", uses that separator and skips the line. */
static bool skip_separator_line(struct csv *csv) {
  struct csv_reader *reader = &csv->reader;
  if (reader->end - reader->at < 5 || memcmp(reader->at, "sep=", 4) != 0) return false;
  struct csv_reader after = *reader;
  after.at += 5;
  after.separator = reader->at[4];
  if ((uint8_t)after.separator >= 0x80 || strchr("\r\n\"", after.separator) != NULL) return false;
  if (after.at < after.end && *after.at != '\n' && *after.at != '\r') return false;
  read_row(&after, &csv->row);
  *reader = after;
  return true;
}

/* Chooses the separator that splits the most rows, then the most cells. Returns false on a tie. */
static bool find_separator(struct csv *csv) {
  uint64_t best_rows = 0, best_cells = 0;
  unsigned chosen = CSV_COMMA, rival = CSV_SEPARATOR_AUTO;
  for (unsigned s = CSV_COMMA; s < SEPARATORS_N; s++) {
    struct csv_reader reader = sample_of(csv->reader);
    uint64_t rows = 0, cells = 0; /* number of rows with several cells, and of the cells in them */
    enum csv_found found = CSV_ROW;
    bool is_split = false;
    reader.separator = separators[s].separator;
    for (size_t i = 0; i < ROWS_TRIED && found < CSV_NO_ROW; i++) {
      found = read_row(&reader, &csv->row);
      if (csv->row.cells_n < 2) continue;
      is_split = true;
      /* Invalid quoting before the first good row suggests the wrong separator, as ; is for "a;b","c" */
      if (rows == 0 && found != CSV_ROW) continue;
      rows++;
      cells += csv->row.cells_n;
    }
    /* A separator that splits only rows with invalid quoting is still better than none. */
    if (is_split && best_rows == 0) chosen = s;
    if (rows == 0 || rows < best_rows || (rows == best_rows && cells < best_cells)) continue;
    const bool is_tie = rows == best_rows && cells == best_cells;
    rival = is_tie ? chosen : CSV_SEPARATOR_AUTO;
    chosen = s;
    best_rows = rows;
    best_cells = cells;
  }
  csv->reader.separator = separators[chosen].separator;
  if (rival == CSV_SEPARATOR_AUTO) return true;
  const char *one = separators[rival].name, *other = separators[chosen].name;
  struct csv_question *question =
      csv_ask(csv, 0, "cannot tell whether the columns are separated by %ss or by %ss", one, other);
  csv_offer(question, "separator", CSV_SETS, slice_of(one), "split at %ss", one);
  csv_offer(question, "separator", CSV_SETS, slice_of(other), "split at %ss", other);
  return false;
}

/* True if the row could be a header in which some names are missing. `widest` counts the values of the
 * table's fullest row. If an empty row follows every row, as with CR CR LF, it does not set a title apart. */
static bool may_be_header(const struct csv_row *row, size_t widest, bool is_spaced) {
  const size_t filled_n = count_filled(row);
  const struct slice first = row->cells[0].text;
  if (filled_n == 0 || (first.n > 1 && memcmp(first.at, "# ", 2) == 0)) return false;
  if (is_spaced && filled_n > 1 && (first.n == 0 || *first.at != '#')) return true;
  /* A header names more than half of the columns. Half is enough if the first has no name, since that column
   * often labels the rows. */
  if (row->cells_n < widest) return false;
  return first.n == 0 ? 2 * filled_n >= widest : 2 * filled_n > widest;
}

/* Skips title rows above the header, which have fewer cells than the table. A short row might also be the
 * header of a malformed table. So it is skipped only if an empty row follows, if it is padded with empty
 * cells, or if it is a comment. A row that may be the header is never skipped; it raises a question. */
static void skip_title(struct csv *csv) {
  struct csv_reader ahead = sample_of(csv->reader);
  size_t widest = 0, wide_n = 0; /* wide_n counts rows with several cells since the last skipped row */
  bool has_text = false, is_spaced = true;
  /* The first pass finds the table's width, and whether empty rows separate all the others. */
  for (size_t i = 0, before_n = 0; i < ROWS_TRIED; i++) {
    if (read_row(&ahead, &csv->row) >= CSV_NO_ROW) break;
    const size_t filled_n = count_filled(&csv->row);
    if (widest < filled_n) widest = filled_n;
    if (filled_n > 0 && before_n > 0) is_spaced = false;
    before_n = filled_n;
  }
  ahead = sample_of(csv->reader);
  /* The last row of the sample lacks its line end, and cannot be a title anyway. */
  while (read_row(&ahead, &csv->row) < CSV_NO_ROW && ahead.at < ahead.end) {
    const size_t filled_n = count_filled(&csv->row);
    const struct slice first = csv->row.cells[0].text;
    const bool is_comment = first.n > 1 && *first.at == '#';
    if (filled_n == widest || may_be_header(&csv->row, widest, is_spaced)) return;
    has_text = has_text || filled_n > 0;
    const bool is_padded = filled_n == 1 && widest > 2 && csv->row.cells_n > 2;
    if (filled_n == 0 || is_comment || is_padded) {
      csv->reader.at = ahead.at;
      csv->reader.line = ahead.line;
      csv->reader.rows = ahead.rows;
      csv->has_title = has_text;
      wide_n = 0;
    } else if (filled_n > 1) {
      wide_n++;
      if (wide_n > 1) return; /* Two such rows may already be the table. */
    }
  }
}

/* An export's first row is its header, whatever the names are. A row with gaps is not from the export: it was
 * added in a spreadsheet. */
static void find_exported_header(struct csv *csv) {
  struct csv_reader ahead = sample_of(csv->reader);
  read_row(&ahead, &csv->row);
  for (size_t i = 0; i < csv->row.cells_n; i++)
    if (csv->row.cells[i].text.n == 0 && !csv->row.cells[i].is_quoted) return;
  csv->options.header = csv->row.line;
}

static void find_layout(struct csv *csv, size_t *budget) {
  const struct csv_options *options = &csv->options;
  csv->reader = (struct csv_reader){.at = csv->text.at,
                                    .end = csv->text.at + csv->text.n,
                                    .ignores_quotes = options->quotes == CSV_QUOTES_NONE,
                                    .is_limited = options->is_request,
                                    .line = 1};
  budget_spend(budget, (size_t)SEPARATORS_N * BYTE_UNITS * smaller_of(csv->text.n, BYTES_TRIED));
  const bool has_hint = skip_separator_line(csv);
  bool is_found = true;
  if (!has_hint && options->separator == CSV_SEPARATOR_AUTO) is_found = find_separator(csv);
  if (options->separator != CSV_SEPARATOR_AUTO)
    csv->reader.separator = separators[options->separator].separator;
  if (is_found && options->header == 0 && options->exported) find_exported_header(csv);
  if (is_found && options->header == 0) skip_title(csv);
  csv->check->stage = is_found ? CSV_FINDING_NAMES : CSV_DONE;
}

/* ---- The check ---- */

/* Reads the next row of the table, which may be blank, and subtracts the work from the budget. */
static enum csv_found take_row(struct csv *csv, size_t *budget) {
  const char *begin = csv->reader.at;
  if (csv->columns.n > 0 && csv->options.last > 0 && csv->reader.line > csv->options.last) return CSV_NO_ROW;
  const enum csv_found found = read_row(&csv->reader, &csv->row);
  const size_t byte_units = csv->options.numbers != NULL ? SIGNS_UNITS : BYTE_UNITS;
  budget_spend(budget, byte_units * (size_t)(csv->reader.at - begin) + CELL_UNITS * csv->row.cells_n);
  return found;
}

/* True if the current row spans several lines, each of which would be a complete row without quoting. Two
 * stray quotes have then probably merged several rows into one cell. */
static bool hides_rows(const struct csv *csv, const char *begin) {
  size_t cells_n = 1;
  if (csv->reader.line - csv->row.line < 2 || csv->row.cells_n < 2) return false;
  const size_t wanted = csv->columns.n > 0 ? csv->columns.n : csv->row.cells_n;
  for (const char *at = begin; at < csv->reader.at; at++) {
    if (*at == csv->reader.separator) cells_n++;
    if (*at != '\n' && *at != '\r') continue;
    /* An empty line proves nothing, and the LF of CR LF looks like one. */
    const bool is_empty_line = at > begin && (at[-1] == '\n' || at[-1] == '\r');
    if (cells_n == 1 && !is_empty_line) return false;
    if (cells_n > 1 && cells_n != wanted) return false;
    cells_n = 1;
  }
  /* The loop has not checked a last line that lacks its line end. */
  return cells_n == wanted || csv->reader.at[-1] == '\n' || csv->reader.at[-1] == '\r';
}

static void check_quotes(struct csv *csv, enum csv_found found, const char *begin) {
  struct csv_question *question;
  if (csv->check->asks_quotes) return;
  if (found != CSV_ROW) {
    question = csv_ask(
        csv, csv->row.line, "has %s. Put the whole cell in quotes, and write \"\" for each quote inside it",
        found == CSV_OPEN_QUOTE ? "a quote that is never closed" : "text after a closing quote");
  } else if (csv->options.quotes == CSV_QUOTES_AUTO && hides_rows(csv, begin)) {
    question = csv_ask(csv, csv->row.line,
                       "has a quote that is closed in line %" PRIu64
                       ", but each of these lines looks like a separate row",
                       csv->reader.line - 1);
    csv_offer(question, "quotes", CSV_SETS, slice_of("double"),
              "treat these lines as one row, with line breaks inside a cell");
  } else {
    return;
  }
  csv_offer(question, "quotes", CSV_SETS, slice_of("none"),
            "the file uses no quoting: each line is a row, and quotes are part of the text");
  csv->check->asks_quotes = true;
}

/* Checks the next row, which may be a title, the header, or data. */
static void check_row(struct csv *csv, size_t *budget) {
  struct csv_check *check = csv->check;
  assert(check->stage == CSV_FINDING_NAMES || check->stage == CSV_READING_ROWS);
  const uint64_t header = csv->options.header;
  const char *begin = csv->reader.at;
  const enum csv_found found = take_row(csv, budget);
  const bool has_names = check->stage == CSV_READING_ROWS;
  const bool is_blank = found >= CSV_NO_ROW || count_filled(&csv->row) == 0;
  if (found == CSV_TOO_LARGE) {
    csv_ask(csv, csv->row.line,
            "begins a row of more than %d cells or %d MiB, or has a quote that is not closed. `coracle "
            "import` accepts larger rows",
            CSV_COLUMNS_MAX, CSV_ROW_BYTES_MAX >> 20);
  } else if (!has_names && header > 0 && (found == CSV_NO_ROW || csv->row.line > header)) {
    csv_ask(csv, 0, "%sheader names line %" PRIu64 ", but no row begins in that line",
            csv->options.is_request ? "the parameter " : "--", header);
  } else if (found == CSV_NO_ROW) {
    if (!has_names) csv_ask(csv, 0, "the file is empty");
  } else if (is_blank || csv->row.line < header) {
    csv->row.is_apart = true;
    return;
  } else {
    check_quotes(csv, found, begin);
    if (has_names) {
      /* Even a short row updates every column. An eighth of a cell's work is a rough estimate for that. */
      budget_spend(budget, csv->columns.n * (CELL_UNITS / 8));
      csv_columns_add_row(csv);
      csv->documents++;
    } else {
      budget_spend(budget, csv->row.cells_n * csv->row.cells_n); /* all pairs of names are compared */
      check->has_quoted_names = csv->row.cells[0].is_quoted;
      check->stage = csv_columns_open(csv) ? CSV_READING_ROWS : CSV_DONE;
      if (check->stage != CSV_DONE) csv->first = csv->reader;
    }
    csv->row.is_apart = false;
    return;
  }
  /* The table has ended, or cannot be read any further. */
  if (has_names) csv_columns_decide(csv);
  check->stage = CSV_DONE;
}

void csv_open(struct csv *csv, struct slice file, const struct csv_options *options) {
  *csv = (struct csv){.options = *options, .check = memory_zalloc(sizeof *csv->check)};
  if (options->exported && options->quotes == CSV_QUOTES_AUTO) csv->options.quotes = CSV_QUOTES_DOUBLE;
  csv->check->file = file.n > 0 ? file : slice_of("");
  csv->check->next.line = 1;
}

/* Runs the check until the budget is used up or `stage` is reached. */
static void check_until(struct csv *csv, enum csv_stage stage, size_t *budget) {
  while (*budget > 0 && csv->check->stage < stage) {
    if (csv->check->stage == CSV_SCANNING)
      csv_scan(csv, budget);
    else if (csv->check->stage == CSV_DECODING)
      csv_convert(csv, budget);
    else if (csv->check->stage == CSV_FINDING_SEPARATOR)
      find_layout(csv, budget);
    else
      check_row(csv, budget);
  }
}

enum csv_step csv_check(struct csv *csv, size_t *budget) {
  check_until(csv, CSV_DONE, budget);
  if (csv->check->stage != CSV_DONE) return CSV_MORE;
  csv_rewind(csv);
  return CSV_END;
}

bool csv_read(struct csv *csv, struct slice file, const struct csv_options *options) {
  csv_open(csv, file, options);
  while (csv_check(csv, &(size_t){SIZE_MAX}) == CSV_MORE) continue;
  return csv->questions_n == 0;
}

bool csv_decode(struct csv *csv, struct slice file) {
  csv_open(csv, file, &(struct csv_options){0});
  check_until(csv, CSV_FINDING_SEPARATOR, &(size_t){SIZE_MAX});
  return csv->questions_n == 0;
}

size_t csv_bytes(const struct csv *csv) {
  enum { COLUMN_BYTES = 512 }; /* estimate for one column and its statistics */
  size_t n = csv->decoded.capacity + csv->cell.capacity + csv->row.capacity * sizeof *csv->row.cells;
  for (size_t i = 0; i < csv->columns.n; i++)
    n += COLUMN_BYTES + csv->columns.all[i].name.capacity + csv->columns.all[i].member.capacity;
  return n;
}

void csv_close(struct csv *csv) {
  for (size_t i = 0; csv->questions != NULL && i <= CSV_QUESTIONS_MAX; i++)
    csv_question_close(&csv->questions[i]);
  for (size_t i = 0; i < csv->columns.n; i++) {
    bytes_close(&csv->columns.all[i].name);
    bytes_close(&csv->columns.all[i].member);
  }
  if (csv->check != NULL && csv->check->has_converter) iconv_close(csv->check->converter);
  if (csv->check != NULL) free(csv->check->stats);
  free(csv->check);
  free(csv->questions);
  free(csv->columns.all);
  free(csv->row.cells);
  bytes_close(&csv->decoded);
  bytes_close(&csv->encoding);
  bytes_close(&csv->cell);
  *csv = (struct csv){0};
}

/* ---- Documents ---- */

void csv_rewind(struct csv *csv) {
  if (csv->first.at != NULL)
    csv->reader = csv->first;
  else
    csv->reader.at = csv->reader.end;
}

/* Appends a cell of a table that Coracle exported. In an export, a string is quoted, and has a leading
 * apostrophe if a spreadsheet would misread it. An array or object is quoted JSON. */
static void append_exported(struct csv *csv, const struct csv_column *column, const struct csv_cell *cell,
                            struct bytes *out) {
  struct json_error error;
  bool is_true;
  csv->cell.n = 0;
  csv_cell_append(cell, &csv->cell);
  const bool has_mark = cell->text.n > 0 && *cell->text.at == '\'';
  const struct slice text = has_mark ? (struct slice){(const char *)csv->cell.data + 1, csv->cell.n - 1}
                                     : slice_of_bytes(&csv->cell);
  const char first = text.n > 0 ? *text.at : ' ';
  /* An integer that is too long for a spreadsheet has the apostrophe too. If a spreadsheet saved the table
   * again, most quotes are gone, and such an integer cannot be told from a string. Nor can any number in a
   * column with codes, which are digits that stand for text, such as the postcode 01067. */
  const bool is_number = !cell->is_quoted && (first == '-' || (first >= '0' && first <= '9')) &&
                         (csv->check->has_quoted_names || !(has_mark || column->has_codes));
  /* The user has listed this column in the option `text`, which overrides the export's types. */
  if (column->stays_text) {
    name_quote(text, out);
    return;
  }
  const bool is_container = !has_mark && (first == '[' || first == '{');
  if ((is_number || is_container) && json_check(text, csv->options.seed, &error)) {
    /* A document takes one line. In valid JSON, a line break can only be white space. */
    for (size_t i = 0; i < text.n; i++)
      bytes_append(out, text.at[i] == '\n' || text.at[i] == '\r' ? " " : &text.at[i], 1);
    return;
  }
  if (!cell->is_quoted && !has_mark && csv_boolean(text, &is_true)) {
    bytes_append_string(out, is_true ? "true" : "false");
    return;
  }
  if (is_number && !has_mark && csv->options.decimal == CSV_DECIMAL_COMMA) {
    const bool is_appended = csv_number(text, CSV_DECIMAL_COMMA, false, out);
    if (is_appended) return;
  }
  name_quote(text, out);
}

enum csv_step csv_next(struct csv *csv, struct bytes *out, size_t *budget) {
  const size_t out_n = out->n;
  do {
    if (*budget == 0) return CSV_MORE;
    if (take_row(csv, budget) >= CSV_NO_ROW) return CSV_END;
  } while (count_filled(&csv->row) == 0);
  char before = '{';
  for (size_t i = 0; i < csv->columns.n && i < csv->row.cells_n; i++) {
    const struct csv_column *column = &csv->columns.all[i];
    const struct csv_cell *cell = &csv->row.cells[i];
    bool is_true;
    if (csv_is_null(csv, cell)) continue;
    const bool is_exported = csv->options.exported && !column->is_left_out && column->member.n > 0;
    if (is_exported && !column->stays_text) {
      /* In an export, "" is an empty string, and a cell with nothing in it has no value. */
      if (cell->text.n == 0 && !cell->is_quoted) continue;
    } else if (csv_is_left_out(csv, column, cell->text)) {
      continue;
    }
    bytes_append(out, &before, 1);
    bytes_append_slice(out, slice_of_bytes(&column->member));
    bytes_append(out, ":", 1);
    before = ',';
    if (is_exported) {
      append_exported(csv, column, cell, out);
      continue;
    }
    /* While questions are open, a cell may not match its column's type. */
    if (column->kind == CSV_NUMBERS && csv_number(cell->text, csv->columns.decimal, column->has_numbers, out))
      continue;
    if (column->kind == CSV_BOOLEANS && csv_boolean(cell->text, &is_true)) {
      bytes_append_string(out, is_true ? "true" : "false");
      continue;
    }
    csv->cell.n = 0;
    csv_cell_append(cell, &csv->cell);
    name_quote(slice_of_bytes(&csv->cell), out);
  }
  bytes_append_string(out, before == '{' ? "{}\n" : "}\n");
  budget_spend(budget, out->n - out_n);
  return CSV_DOCUMENT;
}

const char *csv_separator_name(const struct csv *csv) {
  for (size_t i = CSV_COMMA; i < SEPARATORS_N; i++)
    if (separators[i].separator == csv->reader.separator) return separators[i].name;
  return "other";
}

void csv_append_note(const struct csv *csv, const struct csv_column *column, struct bytes *out) {
  if (column->null_word != NULL && column->kind == CSV_TEXT && column->filled > 0 && !column->is_id) {
    bytes_printf(out, "%s stays text; if it means no value, use ", column->null_word);
    bytes_append_string(out, csv->options.is_request ? "null=" : "--null=");
    if (csv->options.is_request)
      bytes_append_string(out, column->null_word);
    else
      shell_word_append(out, slice_of(column->null_word));
    if (column->has_other_times) bytes_append_string(out, "; ");
  }
  if (column->has_other_times) {
    bytes_append_string(out, "these times are compared as text, and sort wrongly among the clients' times; "
                             "write them in UTC as 2026-03-01T23:30:00.000Z");
  } else if (column->wants_integers && !column->has_integers && !csv->options.exported) {
    bytes_append_string(
        out, "the ids stay text, since not all are integers of up to 15 digits without leading zeros");
  } else if (column->has_integers && !column->wants_integers) {
    bytes_printf(out, "if other tables refer to these ids by number, use %s",
                 csv->options.is_request ? "numbers=" : "--numbers=");
    /* Other columns are named by position, as #3. The # is escaped for a URL, or quoted for a shell. */
    const size_t position = (size_t)(column - csv->columns.all) + 1;
    if (slice_is(slice_of_bytes(&column->name), "id"))
      bytes_append_string(out, "id");
    else if (csv->options.is_request)
      bytes_printf(out, "%%23%zu", position);
    else
      bytes_printf(out, "'#%zu'", position);
  }
}

void csv_describe(const struct csv *csv, struct bytes *out) {
  static const char *const kinds[] = {
      [CSV_TEXT] = "text", [CSV_NUMBERS] = "numbers", [CSV_BOOLEANS] = "true or false"};
  bytes_printf(out, "%" PRIu64 " document%s, from %.*s", csv->documents, csv->documents == 1 ? "" : "s",
               (int)csv->encoding.n, (const char *)csv->encoding.data);
  if (csv->columns.n > 1 && strcmp(csv_separator_name(csv), "other") != 0)
    bytes_printf(out, " with %ss", csv_separator_name(csv));
  if (csv->has_title)
    bytes_printf(out, "\nLine %" PRIu64 " has the column names. The text above it is skipped.",
                 csv->columns.line);
  if (csv->has_apostrophes)
    bytes_printf(
        out, "\nSome cells begin with an apostrophe, which is kept. If Coracle exported this table, use %s.",
        csv->options.is_request ? "exported=true" : "--exported");
  if (csv->options.exported) return; /* In an export each cell has its own type, so the columns have none. */
  for (size_t i = 0; i < csv->columns.n; i++) {
    const struct csv_column *column = &csv->columns.all[i];
    if (column->filled > 0)
      bytes_printf(out, "\n  %s %s", csv_show(slice_of_bytes(&column->name)).text, kinds[column->kind]);
    if (column->has_signs)
      bytes_printf(out, " (use %s to import them as numbers)",
                   csv->options.is_request ? "numbers=" : "--numbers");
    struct bytes note = {0};
    csv_append_note(csv, column, &note);
    if (note.n > 0 && column->filled > 0) bytes_printf(out, " (%s)", bytes_text(&note));
    bytes_close(&note);
  }
}

/* ---- A file of rejected rows ---- */

void csv_quote(struct slice text, struct bytes *out) {
  bytes_append_string(out, "\"");
  for (size_t i = 0; i < text.n; i++) {
    if (text.at[i] == '"') bytes_append_string(out, "\"");
    bytes_append(out, &text.at[i], 1);
  }
  bytes_append_string(out, "\"");
}

void csv_append_names(const struct csv *csv, struct bytes *out) {
  csv_quote(slice_of(CSV_REFUSED), out);
  for (size_t i = 0; i < csv->columns.n; i++) {
    if (csv->columns.all[i].is_left_out) continue;
    bytes_append(out, &csv->reader.separator, 1);
    csv_quote(slice_of_bytes(&csv->columns.all[i].name), out);
  }
  bytes_append_string(out, "\n");
}

void csv_append_row(const struct csv *csv, struct bytes *out) {
  /* A short row is padded with empty cells, and a long one keeps all of its own. */
  for (size_t i = 0; i < csv->row.cells_n || i < csv->columns.n; i++) {
    const struct csv_cell *cell = i < csv->row.cells_n ? &csv->row.cells[i] : &(struct csv_cell){0};
    if (i < csv->columns.n && csv->columns.all[i].is_left_out) continue;
    bytes_append(out, &csv->reader.separator, 1);
    if (cell->is_quoted) bytes_append_string(out, "\"");
    /* A cell begins with a quote if the input was read with quotes=none. Codes get the quotes back that a
     * spreadsheet has dropped, since the file of rejected rows is read like an untouched export. */
    const bool is_code = i < csv->columns.n && csv->columns.all[i].has_codes && !csv->check->has_quoted_names;
    if (!cell->is_quoted && cell->text.n > 0 && (*cell->text.at == '"' || is_code))
      csv_quote(cell->text, out);
    else
      bytes_append_slice(out, cell->text);
    if (cell->is_quoted) bytes_append_string(out, "\"");
  }
}
