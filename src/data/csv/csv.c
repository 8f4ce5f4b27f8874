#include "csv/csv.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/byte_search.h"
#include "base/memory.h"
#include "csv/dates.h"
#include "csv/id_copy.h"
#include "csv/internal.h"
#include "csv/sql_dump.h"

enum {
  ROWS_TRIED = 1000, /* rows sampled to detect the separator and the title */
  BYTES_TRIED = 128 * 1024,
  BYTE_UNITS = 3,   /* budget units per byte of a row */
  SIGNS_UNITS = 24, /* budget units per byte if symbols are stripped, or the schema is read */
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

/* Most cells begin and end with such a byte, so they need no comparison with each kind of space. */
static bool is_visible_ascii(char c) {
  return (uint8_t)c > ' ' && (uint8_t)c < 0x80;
}

size_t csv_space(struct slice text) {
  if (text.n == 0 || is_visible_ascii(*text.at)) return 0;
  for (size_t i = 0; i < SPACES_N; i++)
    if (text.n >= SPACES[i].n && memcmp(text.at, SPACES[i].at, SPACES[i].n) == 0) return SPACES[i].n;
  return 0;
}

struct slice csv_without_last_spaces(struct slice text) {
  enum { SPACE_BYTES_MAX = 3 };
  size_t n = 1; /* The last n bytes are tried as one space. */
  while (n <= SPACE_BYTES_MAX && n <= text.n && !is_visible_ascii(text.at[text.n - 1])) {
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

/* At a backslash that escapes a character, moves to that character and returns true. */
static bool enter_escape(struct csv_reader *reader, struct csv_cell *cell) {
  if (!reader->reads_escapes || *reader->at != '\\' || reader->end - reader->at < 2) return false;
  cell->has_escapes = true;
  reader->at++;
  if (*reader->at == '\n') reader->line++;
  return true;
}

/* Reads a quoted cell. The reader is at the opening quote. */
static enum csv_found read_quoted(struct csv_reader *reader, struct csv_cell *cell) {
  const char *begin = ++reader->at;
  cell->is_quoted = true;
  for (;; reader->at++) {
    reader->at = find_special_byte(reader->at, reader->end, '"');
    if (reader->at == reader->end) return CSV_OPEN_QUOTE;
    if (enter_escape(reader, cell)) continue;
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
    const char *before_spaces = reader->at;
    skip_spaces(reader);
    if (reader->at < reader->end && *reader->at == '"' && !reader->ignores_quotes) {
      const enum csv_found found = read_quoted(reader, cell);
      if (found != CSV_ROW) return found;
    } else {
      const char *begin = reader->at;
      reader->at = find_special_byte(begin, reader->end, reader->separator);
      for (; !is_at_cell_end(reader); reader->at++) enter_escape(reader, cell);
      cell->padded = (struct slice){before_spaces, (size_t)(reader->at - before_spaces)};
      cell->text = csv_without_last_spaces((struct slice){begin, (size_t)(reader->at - begin)});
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
  /* Files that were joined keep their byte order marks. */
  if (reader->end - reader->at >= 3 && memcmp(reader->at, "\xEF\xBB\xBF", 3) == 0) reader->at += 3;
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

/* Returns the character that a backslash and `c` stand for in the files of MySQL and PostgreSQL. */
static char unescape(char c) {
  static const char letters[] = "0bfnrtvZ", meanings[] = "\0\b\f\n\r\t\v\x1A";
  const char *letter = strchr(letters, c);
  if (letter == NULL) return c;
  return meanings[letter - letters];
}

void csv_cell_append(const struct csv_cell *cell, struct bytes *out) {
  if (!cell->has_quotes && !cell->has_escapes) {
    bytes_append_slice(out, cell->text);
    return;
  }

  const struct csv_cell own = *cell; /* the compiler must assume that a write to `to` changes *cell */
  uint8_t *to = bytes_reserve(out, own.text.n);
  for (size_t i = 0; i < own.text.n; i++) {
    char c = own.text.at[i];
    if (c == '"' && own.has_quotes) {
      i++;
    } else if (c == '\\' && own.has_escapes && i + 1 < own.text.n) {
      i++;
      c = unescape(own.text.at[i]);
    }
    *to++ = (uint8_t)c;
  }
  out->n = (size_t)(to - out->data);
}

bool csv_needs_quotes(const struct csv *csv, struct slice text) {
  for (size_t i = 0; i < text.n; i++) {
    const char c = text.at[i];
    if (c == csv->reader.separator || c == '"' || c == '\n' || c == '\r') return true;
  }
  return false;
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

/* How a separator splits the sample. */
struct split {
  uint64_t rows, cells; /* number of rows with several cells, and of the cells in them */
  uint64_t line;        /* of the first such row */
  bool is_split;        /* a row has several cells, though perhaps invalid quoting */
  bool fits;            /* from `line` on, all rows have valid quoting and equally many cells */
};

static struct split try_separator(struct csv *csv, char separator) {
  struct csv_reader reader = sample_of(csv->reader);
  struct split split = {0};
  enum csv_found found = CSV_ROW;
  size_t width = 0;
  reader.separator = separator;
  for (size_t i = 0; i < ROWS_TRIED && found < CSV_NO_ROW; i++) {
    found = read_row(&reader, &csv->row);
    const struct csv_row *row = &csv->row;
    if (count_filled(row) > 0 && (found != CSV_ROW || row->cells_n != width)) split.fits = false;
    if (row->cells_n < 2) continue;
    split.is_split = true;
    /* Invalid quoting before the first good row suggests the wrong separator, as ; is for "a;b","c" */
    if (split.rows == 0 && found != CSV_ROW) continue;
    if (split.rows == 0) {
      split.line = row->line;
      split.fits = true;
      width = row->cells_n;
    }
    split.rows++;
    split.cells += row->cells_n;
  }
  return split;
}

static void ask_for_separator(struct csv *csv, unsigned first, unsigned second) {
  const char *one = separators[first].name, *other = separators[second].name;
  struct csv_question *question =
      csv_ask(csv, 0, "cannot tell whether the columns are separated by %ss or by %ss", one, other);
  csv_offer(question, "separator", CSV_SETS, slice_of(one), "split at %ss", one);
  csv_offer(question, "separator", CSV_SETS, slice_of(other), "split at %ss", other);
}

/* Chooses the separator that splits the most rows, then the most cells. Returns false after a question if
 * another one would do as well. */
static bool find_separator(struct csv *csv) {
  struct split splits[SEPARATORS_N];
  unsigned chosen = CSV_COMMA;
  for (unsigned s = CSV_COMMA; s < SEPARATORS_N; s++) {
    splits[s] = try_separator(csv, separators[s].separator);
    const struct split *split = &splits[s], *best = &splits[chosen];
    /* A separator that splits only rows with invalid quoting is still better than none. */
    if (split->rows > best->rows || (split->rows == best->rows && split->cells > best->cells) ||
        (split->is_split && best->rows == 0))
      chosen = s;
  }
  const struct split *best = &splits[chosen];

  /* The file's name decides, unless it has no tabs, and looks like a sheet with another separator. */
  if (csv->options.is_named_tsv) {
    csv->reader.separator = '\t';
    if (splits[CSV_TAB].is_split || best->rows == 0) return true;
    if (best->line > csv->reader.line && (!best->fits || best->rows < 2)) return true;
    ask_for_separator(csv, chosen, CSV_TAB);
    return false;
  }

  /* More cells prove nothing: decimal commas and commas in the names may outnumber the semicolons. */
  csv->reader.separator = separators[chosen].separator;
  for (unsigned s = CSV_COMMA; s < SEPARATORS_N; s++) {
    const struct split *rival = &splits[s];
    if (s == chosen || rival->rows == 0 || rival->rows < best->rows) continue;
    const bool fits_with_header = rival->fits && rival->line <= best->line;
    if (!fits_with_header && rival->cells < best->cells) continue;
    ask_for_separator(csv, s < chosen ? s : chosen, s < chosen ? chosen : s);
    return false;
  }
  return true;
}

/* True if the row could be a header in which some names are missing. `widest` counts the values of the
 * sheet's fullest row. If an empty row follows every row, as with CR CR LF, it does not set a title apart. */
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

/* Skips title rows above the header, which have fewer cells than the sheet. A short row might also be the
 * header of a malformed sheet. So it is skipped only if an empty row follows, if it is padded with empty
 * cells, or if it is a comment. A row that may be the header is never skipped; it raises a question. */
static void skip_title(struct csv *csv) {
  struct csv_reader ahead = sample_of(csv->reader);
  size_t widest = 0, wide_n = 0; /* wide_n counts rows with several cells since the last skipped row */
  bool has_text = false, is_spaced = true;
  /* The first pass finds the sheet's width, and whether empty rows separate all the others. */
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
      if (wide_n > 1) return; /* Two such rows may already be the sheet. */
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

static bool has_valid_quotes(struct csv *csv, bool reads_escapes) {
  struct csv_reader ahead = sample_of(csv->reader);
  ahead.reads_escapes = reads_escapes;
  enum csv_found found = CSV_ROW;
  while (found == CSV_ROW) found = read_row(&ahead, &csv->row);
  /* The sample may end within a cell. */
  return found == CSV_NO_ROW || (found == CSV_OPEN_QUOTE && ahead.end < csv->reader.end);
}

/* MySQL writes a quote within a cell as \". A file whose quotes are only valid that way has escapes. */
static void detect_escapes(struct csv *csv, size_t *budget) {
  const size_t n = smaller_of(csv->text.n, BYTES_TRIED);
  if (n == 0 || memmem(csv->text.at, n, "\\\"", 2) == NULL) return;
  budget_spend(budget, n * 2 * BYTE_UNITS);
  if (has_valid_quotes(csv, false) || !has_valid_quotes(csv, true)) return;
  csv->options.escapes = CSV_ESCAPES_BACKSLASH;
  csv->reader.reads_escapes = true;
}

static void find_layout(struct csv *csv, size_t *budget) {
  const struct csv_options *options = &csv->options;
  csv->reader = (struct csv_reader){.at = csv->text.at,
                                    .end = csv->text.at + csv->text.n,
                                    .ignores_quotes = options->quotes == CSV_QUOTES_NONE,
                                    .reads_escapes = options->escapes == CSV_ESCAPES_BACKSLASH,
                                    .is_limited = options->is_request,
                                    .line = 1};
  budget_spend(budget, (size_t)SEPARATORS_N * BYTE_UNITS * smaller_of(csv->text.n, BYTES_TRIED));
  /* The user may insist on CSV, by naming its header. */
  if (options->header == 0 && sql_dump_recognise(csv->text) != SQL_DUMP_NONE) {
    csv_ask(csv, 0, "this is a dump of SQL statements, not CSV. 'coracle import FILE' says how to load it");
    csv->check->stage = CSV_DONE;
    return;
  }
  if (options->header == 0 && csv->text.n >= 3 && memcmp(csv->text.at, "```", 3) == 0) {
    csv_ask(csv, 1, "is a Markdown fence, not CSV. Remove it, and the one at the end");
    csv->check->stage = CSV_DONE;
    return;
  }
  const bool has_hint = skip_separator_line(csv);
  bool is_found = true;
  if (!has_hint && options->separator == CSV_SEPARATOR_AUTO) is_found = find_separator(csv);
  if (options->separator != CSV_SEPARATOR_AUTO)
    csv->reader.separator = separators[options->separator].separator;
  /* Without a header, nothing tells a title from a row with gaps. */
  const bool seeks_header = is_found && options->header == 0 && options->columns == NULL;
  if (seeks_header && options->exported) find_exported_header(csv);
  if (seeks_header && options->header == 0) skip_title(csv);
  /* Lines that the options skip may have any quotes, and would prove nothing. */
  const bool reads_all_lines = options->header == 0 && options->last == 0;
  if (is_found && reads_all_lines && options->schema != NULL && options->escapes == CSV_ESCAPES_AUTO)
    detect_escapes(csv, budget);
  csv->check->stage = is_found ? CSV_FINDING_NAMES : CSV_DONE;
}

/* ---- The check ---- */

/* Reads the next row of the sheet, which may be blank, and subtracts the work from the budget. */
static enum csv_found take_row(struct csv *csv, size_t *budget) {
  const char *begin = csv->reader.at;
  if (csv->columns.n > 0 && csv->options.last > 0 && csv->reader.line > csv->options.last) return CSV_NO_ROW;
  const enum csv_found found = read_row(&csv->reader, &csv->row);
  const size_t byte_units =
      csv->options.numbers != NULL || csv->options.times != NULL || csv->options.schema != NULL ? SIGNS_UNITS
                                                                                                : BYTE_UNITS;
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
    if (!csv->reader.reads_escapes && memchr(begin, '\\', (size_t)(csv->reader.at - begin)) != NULL)
      csv_offer_escapes(question);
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

static void restart_without_quotes(struct csv *csv) {
  struct csv first = *csv;
  struct csv_options options = first.check->given_options;
  options.quotes = CSV_QUOTES_NONE;
  csv_open(csv, first.check->file, &options);
  csv_close(&first);
}

void csv_restart(struct csv *csv, struct csv_comparison *comparison) {
  struct csv first = *csv;
  struct csv_options options = first.check->given_options;
  options.comparison = comparison;
  csv_open(csv, first.check->file, &options);
  csv_close(&first);
}

/* Names the columns by the option `columns`. csv->row is the first row, which began at `before`, and is read
 * again as data. Returns false after a question that prevents reading the rows. */
static bool open_named_columns(struct csv *csv, struct csv_reader before, size_t *budget) {
  const struct slice list = slice_of(csv->options.columns);
  struct csv_row first = csv->row;
  struct csv_reader names = {
      .at = list.at, .end = list.at + list.n, .separator = ',', .line = before.line, .rows = before.rows};
  csv->reader = before;
  csv->row = (struct csv_row){0};

  /* The list is read like a header. The check of JSON finds a name that is not UTF-8. */
  csv->cell.n = 0;
  name_quote(list, &csv->cell);
  const bool is_valid = read_row(&names, &csv->row) == CSV_ROW && names.at == names.end &&
                        json_check(slice_of_bytes(&csv->cell), csv->options.seed, &(struct json_error){0});
  if (!is_valid)
    csv_ask(csv, 0, "%scolumns must be one line of names with commas, in UTF-8", csv_dashes(csv));
  if (is_valid && csv->options.header == 0) csv_compare_with_first_row(csv, &first);
  budget_spend(budget, csv->row.cells_n * (csv->row.cells_n + first.cells_n));
  free(first.cells);
  return csv->questions_n == 0 && csv_columns_open(csv);
}

/* Checks the next row, which may be a title, the header, or data. */
static void check_row(struct csv *csv, size_t *budget) {
  struct csv_check *check = csv->check;
  assert(check->stage == CSV_FINDING_NAMES || check->stage == CSV_READING_ROWS);
  const uint64_t header = csv->options.header;
  const bool is_named = csv->options.columns != NULL;
  const struct csv_reader before = csv->reader;
  const enum csv_found found = take_row(csv, budget);
  const bool has_names = check->stage == CSV_READING_ROWS;
  const bool is_blank = found >= CSV_NO_ROW || count_filled(&csv->row) == 0;
  if (found == CSV_TOO_LARGE) {
    csv_ask(csv, csv->row.line,
            "begins a row of more than %d cells or %d MiB, or has a quote that is not closed. `coracle "
            "import` accepts larger rows",
            CSV_COLUMNS_MAX, CSV_ROW_BYTES_MAX >> 20);
  } else if (!has_names && !is_named && header > 0 && (found == CSV_NO_ROW || csv->row.line > header)) {
    csv_ask(csv, 0, "%sheader names line %" PRIu64 ", but no row begins in that line",
            csv->options.is_request ? "the parameter " : "--", header);
  } else if (found == CSV_NO_ROW) {
    if (!has_names) csv_ask(csv, 0, "the file is empty");
  } else if (is_blank || csv->row.line < header || (is_named && csv->row.line == header)) {
    csv->row.is_apart = true;
    return;
  } else if (!has_names && is_named) {
    check->stage = open_named_columns(csv, before, budget) ? CSV_MATCHING_NAMES : CSV_DONE;
    return;
  } else if (has_names && csv_repeats_header(csv)) {
    csv->repeated_headers_n++;
    csv->row.is_apart = false;
    return;
  } else {
    check_quotes(csv, found, before.at);
    csv_inspect_text(csv);
    csv_inspect_quotes(csv);
    if (has_names) {
      /* Even a short row updates every column. An eighth of a cell's work is a rough estimate for that. */
      budget_spend(budget, csv->columns.n * (CELL_UNITS / 8));
      csv_compare_with_header(csv);
      csv_restore_spaces(csv);
      csv_columns_add_row(csv);
      csv->documents++;
    } else {
      budget_spend(budget, csv->row.cells_n * csv->row.cells_n); /* all pairs of names are compared */
      check->has_quoted_names = csv->row.cells[0].is_quoted;
      check->stage = csv_columns_open(csv) ? CSV_MATCHING_NAMES : CSV_DONE;
    }
    csv->row.is_apart = false;
    return;
  }
  /* The sheet has ended, or cannot be read any further. */
  if (csv_quotes_are_text(csv)) {
    restart_without_quotes(csv);
    return;
  }
  if (has_names && csv->documents == 0) csv_check_lone_header(csv);
  if (has_names) {
    csv_ask_about_doubtful_quotes(csv);
    csv_columns_decide(csv);
  }
  check->stage = CSV_DONE;
  if (csv->questions_n == 0) csv_advise(csv, budget);
}

static void match_name(struct csv *csv, size_t *budget) {
  struct csv_check *check = csv->check;
  if (csv->options.schema != NULL && check->matched_n < csv->columns.n) {
    csv_match_name(csv, &csv->columns.all[check->matched_n++], budget);
    return;
  }
  budget_spend(budget, csv->columns.n * csv->columns.n); /* an option may list all columns */
  check->stage = csv_mark_columns(csv) ? CSV_READING_SCHEMA : CSV_DONE;
  if (check->stage != CSV_DONE) csv->first = csv->reader;
}

static void look_up_column(struct csv *csv, size_t *budget) {
  struct csv_check *check = csv->check;
  if (check->looked_up_n < csv->columns.n) {
    const size_t i = check->looked_up_n++;
    csv_decide_nesting(csv, i, budget);
    if (csv->options.schema != NULL) csv_declare_column(csv, &csv->columns.all[i], budget);
    csv_follow_stored(csv, i);
    return;
  }
  csv_build_tree(csv, budget);
  csv_check_date_options(csv);
  check->stage = CSV_READING_ROWS;
}

void csv_open(struct csv *csv, struct slice file, const struct csv_options *options) {
  *csv = (struct csv){.options = *options, .check = memory_zalloc(sizeof *csv->check)};
  if (options->exported && options->quotes == CSV_QUOTES_AUTO) csv->options.quotes = CSV_QUOTES_DOUBLE;
  csv->check->file = file.n > 0 ? file : slice_of("");
  csv->check->decoder.encoding = options->encoding;
  csv->options.id = csv_id_option(options);
  csv->check->given_options = *options;
  bytes_append_slice(&csv->zone_file, options->zone_file);
  csv->options.zone_file = csv->check->given_options.zone_file = slice_of_bytes(&csv->zone_file);
  if (options->decoded_from == NULL) return;
  csv->text = csv->check->file;
  bytes_append_string(&csv->encoding, options->decoded_from);
  csv->check->stage = CSV_FINDING_SEPARATOR;
}

enum csv_step csv_check(struct csv *csv, size_t *budget) {
  while (*budget > 0 && csv->check->stage != CSV_DONE) {
    if (csv->check->stage == CSV_DECODING)
      csv_decode_piece(csv, budget);
    else if (csv->check->stage == CSV_FINDING_SEPARATOR)
      find_layout(csv, budget);
    else if (csv->check->stage == CSV_MATCHING_NAMES)
      match_name(csv, budget);
    else if (csv->check->stage == CSV_READING_SCHEMA)
      look_up_column(csv, budget);
    else
      check_row(csv, budget);
  }
  if (csv->check->stage != CSV_DONE) return CSV_MORE;
  csv_rewind(csv);
  return CSV_END;
}

bool csv_read(struct csv *csv, struct slice file, const struct csv_options *options) {
  csv_open(csv, file, options);
  while (csv_check(csv, &(size_t){SIZE_MAX}) == CSV_MORE) continue;
  return csv->questions_n == 0;
}

size_t csv_bytes(const struct csv *csv) {
  enum { COLUMN_BYTES = 896 }; /* estimate for one column and its statistics */
  size_t n = csv->decoded.capacity + csv->zone_file.capacity + csv->cell.capacity +
             csv->row.capacity * sizeof *csv->row.cells;
  for (size_t i = 0; i < csv->columns.n; i++)
    n += COLUMN_BYTES + csv->columns.all[i].name.capacity + csv->columns.all[i].member.capacity +
         csv->columns.all[i].integers.capacity * sizeof(uint64_t);
  if (csv->check != NULL) n += csv->check->decoder.converted.capacity;
  return n;
}

void csv_close(struct csv *csv) {
  for (size_t i = 0; csv->questions != NULL && i <= CSV_QUESTIONS_MAX; i++)
    csv_question_close(&csv->questions[i]);
  for (size_t i = 0; i < csv->columns.n; i++) {
    bytes_close(&csv->columns.all[i].name);
    bytes_close(&csv->columns.all[i].member);
    hash_table_close(&csv->columns.all[i].integers);
    free(csv->columns.all[i].path.steps);
  }
  if (csv->check != NULL) text_decoder_close(&csv->check->decoder);
  if (csv->check != NULL) free(csv->check->stats);
  free(csv->check);
  free(csv->questions);
  free(csv->columns.all);
  bytes_close(&csv->columns.kept_id);
  ARRAY_CLOSE(csv->columns.tree);
  free(csv->row.cells);
  bytes_close(&csv->decoded);
  bytes_close(&csv->encoding);
  bytes_close(&csv->cell);
  bytes_close(&csv->zone_file);
  *csv = (struct csv){0};
}

/* ---- Documents ---- */

void csv_rewind(struct csv *csv) {
  if (csv->first.at != NULL)
    csv->reader = csv->first;
  else
    csv->reader.at = csv->reader.end;
}

enum csv_step csv_next_row(struct csv *csv, size_t *budget) {
  do {
    if (*budget == 0) return CSV_MORE;
    if (take_row(csv, budget) >= CSV_NO_ROW) return CSV_END;
  } while (count_filled(&csv->row) == 0 || (csv->repeated_headers_n > 0 && csv_repeats_header(csv)));
  csv_restore_spaces(csv);
  return CSV_DOCUMENT;
}

enum csv_step csv_next(struct csv *csv, struct bytes *out, size_t *budget) {
  const size_t out_n = out->n;
  const enum csv_step step = csv_next_row(csv, budget);
  if (step != CSV_DOCUMENT) return step;
  csv_append_document(csv, out);
  if (csv->columns.kept_id.n > 0)
    out->n = out_n + id_copy_remove_if_invalid(out->data + out_n, out->n - out_n,
                                               slice_of_bytes(&csv->columns.kept_id), csv->options.schema,
                                               csv->options.seed, budget);
  /* The missing cells of a short row take some work too. */
  if (csv->row.cells_n < csv->columns.n) budget_spend(budget, csv->columns.n * (CELL_UNITS / 8));
  bytes_append_string(out, "\n");
  budget_spend(budget, out->n - out_n);
  return CSV_DOCUMENT;
}

const char *csv_separator_name(const struct csv *csv) {
  for (size_t i = CSV_COMMA; i < SEPARATORS_N; i++)
    if (separators[i].separator == csv->reader.separator) return separators[i].name;
  return "other";
}

uint64_t csv_times_cut(const struct csv *csv) {
  uint64_t n = 0;
  for (size_t i = 0; i < csv->columns.n; i++) n += csv->columns.all[i].times_cut;
  return n;
}

/* ---- A file of rejected rows ---- */

void csv_quote(const struct csv *csv, struct slice text, struct bytes *out) {
  bytes_append_string(out, "\"");
  for (size_t i = 0; i < text.n; i++) {
    if (text.at[i] == '"') bytes_append_string(out, "\"");
    if (text.at[i] == '\\' && csv->reader.reads_escapes) bytes_append_string(out, "\\");
    bytes_append(out, &text.at[i], 1);
  }
  bytes_append_string(out, "\"");
}

void csv_append_names(const struct csv *csv, struct bytes *out) {
  /* The rejected rows may have only quoted cells. One name without quotes keeps the meaning of their "". */
  if (csv->check->has_unquoted_cells && !csv->options.exported)
    bytes_append_string(out, CSV_REFUSED);
  else
    csv_quote(csv, slice_of(CSV_REFUSED), out);
  for (size_t i = 0; i < csv->columns.n; i++) {
    if (csv->columns.all[i].is_left_out) continue;
    bytes_append(out, &csv->reader.separator, 1);
    /* The name of an export gets back the apostrophe that keeps it from being a path. */
    const struct csv_column *column = &csv->columns.all[i];
    struct bytes name = {0};
    if (column->is_one_field && !column->is_renamed) bytes_append_string(&name, "'");
    bytes_append_slice(&name, slice_of_bytes(&column->name));
    csv_quote(csv, slice_of_bytes(&name), out);
    bytes_close(&name);
  }
  bytes_append_string(out, "\n");
}

/* True for a number with needless quotes. The rejected rows may lack the bare cells that made its column
 * numeric, so the quotes must go. */
static bool would_pass_for_text(const struct csv *csv, const struct csv_column *column,
                                const struct csv_cell *cell) {
  const bool is_guessed = !column->is_declared && !csv->options.exported && column->kind != CSV_TEXT;
  return is_guessed && csv->check->has_bare_numbers && !csv_needs_quotes(csv, cell->text);
}

void csv_append_row(const struct csv *csv, struct bytes *out) {
  /* A short row is padded with empty cells, and a long one keeps all of its own. */
  for (size_t i = 0; i < csv->row.cells_n || i < csv->columns.n; i++) {
    const struct csv_cell *cell = i < csv->row.cells_n ? &csv->row.cells[i] : &(struct csv_cell){0};
    if (i < csv->columns.n && csv->columns.all[i].is_left_out) continue;
    bytes_append(out, &csv->reader.separator, 1);
    const bool is_quoted =
        cell->is_quoted && !(i < csv->columns.n && would_pass_for_text(csv, &csv->columns.all[i], cell));
    if (is_quoted) bytes_append_string(out, "\"");
    /* A cell begins with a quote if the input was read with quotes=none. Codes get the quotes back that a
     * spreadsheet has dropped, since the file of rejected rows is read like an untouched export. */
    const bool is_code = i < csv->columns.n && csv->columns.all[i].has_codes && !csv->check->has_quoted_names;
    if (!cell->is_quoted && cell->text.n > 0 && (*cell->text.at == '"' || is_code)) {
      struct bytes text = {0};
      csv_cell_append(cell, &text);
      csv_quote(csv, slice_of_bytes(&text), out);
      bytes_close(&text);
    } else if (cell->text.n == 0 && i < csv->columns.n && csv_is_checkbox(csv, &csv->columns.all[i])) {
      bytes_append_string(out, "unchecked"); /* the rejected rows may have no "checked" that explains a gap */
    } else {
      bytes_append_slice(out, cell->text);
    }
    if (is_quoted) bytes_append_string(out, "\"");
  }
}
