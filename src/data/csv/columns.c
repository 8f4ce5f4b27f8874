#include "csv/internal.h"

#include <assert.h>
#include <inttypes.h>
#include <math.h>

#include "base/memory.h"
#include "csv/overwrites.h"
#include "json/text.h"

enum {
  EXCEL_ROWS = 16,        /* Excel saves rows in blocks of this size */
  WORDS_MAX = 4,          /* distinct words per column that are offered for the option `missing` */
  LISTED_MAX = 12,        /* columns that one question lists by name */
  NAMED_BYTES_MAX = 1024, /* of a JSON field that an answer names */
};

/* Statistics about the cells of one column so far. The arrays of three are indexed by enum csv_decimal. */
struct csv_stats {
  uint64_t missing, codes, booleans, words;
  uint64_t numbers[3];
  struct csv_example no_number[3]; /* a cell that is neither a number nor a word */
  struct csv_example word;
  struct csv_example with_unit;     /* a number with a currency or percent sign */
  struct csv_example other_unit;    /* a later one with another such sign */
  struct slice unit;                /* the sign of `with_unit` */
  struct csv_example proof[3];      /* a number that is valid only with this decimal separator */
  struct csv_example ambiguous;     /* a cell whose value depends on the decimal separator, such as 1.234 */
  struct csv_example thousands;     /* such a cell, which has thousands by the option `decimal` */
  struct csv_example shortened;     /* see csv_is_shortened() */
  struct slice distinct[WORDS_MAX]; /* the first distinct words */
  size_t distinct_n;                /* number of distinct words, capped at WORDS_MAX + 1 */
  bool needs_groups;                /* an ambiguous cell is not a plain number with a decimal point */
  bool has_other;                   /* a cell is no word, and the option `numbers` cannot convert it */
  bool has_quoted_cells;            /* the option `null` would not apply to these */
  bool has_ordinary_cell;           /* a cell is bare, or has quotes that it needs */
  struct csv_example unasked;       /* a cell among numbers that no question covers yet */
  bool is_chosen;                   /* the current question covers the column */

  /* These fields detect a row of totals at the end of the sheet. */
  double sums[3], last[3]; /* the sum of all rows but the latest, and the latest row's value */
  bool is_filled_last;
};

bool csv_columns_open(struct csv *csv) {
  assert(csv->check->stage == CSV_FINDING_NAMES);
  struct csv_columns *columns = &csv->columns;
  struct csv_check *check = csv->check;
  const struct csv_row *names = &csv->row;
  size_t names_bytes = 0; /* limited, because all pairs of names are compared in one step */
  for (size_t i = 0; i < names->cells_n; i++) names_bytes += names->cells[i].text.n;
  if (csv->options.is_request && names_bytes > CSV_NAMES_BYTES_MAX) {
    csv_ask(csv, names->line,
            "has more than %d KiB of column names. Use 'coracle import', which has no such limit",
            CSV_NAMES_BYTES_MAX / 1024);
    return false;
  }
  /* is_complete() compares the other rows of the header's block with the header. */
  check->part = (names->number - 1) / EXCEL_ROWS;
  check->part_line = names->line;
  check->part_cells_n = names->cells_n;
  check->last_line = names->line;
  columns->line = names->line;
  columns->n = names->cells_n;
  columns->named_n = names->cells_n;
  while (columns->named_n > 0 && names->cells[columns->named_n - 1].text.n == 0) columns->named_n--;
  columns->all = memory_zalloc(columns->n * sizeof *columns->all);
  check->stats = memory_zalloc(columns->n * sizeof *check->stats);
  csv_name_columns(csv);
  return true;
}

/* ---- Cells of columns ---- */

static bool is_missing(const struct csv *csv, const struct csv_column *column, struct slice text) {
  const char *list = csv->options.missing;
  struct slice word;
  if (column->stays_text || column->is_id) return false;
  while (csv_next_item(&list, &word))
    if (slice_equal(word, text)) return true;
  return false;
}

static const char *usual_null_word(struct slice text) {
  if (slice_is(text, "NULL")) return "NULL";
  return slice_is(text, "\\N") ? "\\N" : NULL;
}

bool csv_is_null(const struct csv *csv, const struct csv_cell *cell) {
  const struct csv_options *options = &csv->options;
  if (cell->is_quoted) return false;
  if (cell->has_escapes && slice_is(cell->text, "\\N")) return true;
  if (options->null != NULL) return slice_is(cell->text, options->null);
  /* A user who says what a merge does with NULL has also said that the word is no text. */
  return options->is_merge && options->nulls != CSV_NULLS_ASK && usual_null_word(cell->text) != NULL;
}

const char *csv_null_word(const struct csv *csv, const struct csv_cell *cell) {
  if (csv->options.null != NULL || csv->options.exported || cell->is_quoted) return NULL;
  return usual_null_word(cell->text);
}

static bool is_empty(const struct csv_column *column, struct slice text) {
  return text.n == 0 || column->is_left_out || column->is_skipped;
}

bool csv_is_left_out(const struct csv *csv, const struct csv_column *column, struct slice text) {
  /* In a column of text, NA may be Namibia. */
  return column->filled == 0 || is_empty(column, text) ||
         (column->kind != CSV_TEXT && is_missing(csv, column, text));
}

static void note(struct csv_example *example, uint64_t line, struct slice text) {
  if (example->line == 0) *example = (struct csv_example){.line = line, .text = text};
}

/* Returns the approximate value of a JSON number, ignoring its exponent. Only used to detect totals. */
static double value_of(struct slice json) {
  double value = 0, scale = 1;
  bool is_fraction = false;
  for (size_t i = *json.at == '-'; i < json.n && json.at[i] <= '9'; i++) {
    if (is_fraction) scale *= 10;
    if (json.at[i] == '.')
      is_fraction = true;
    else
      value = value * 10 + (json.at[i] - '0');
  }
  return (*json.at == '-' ? -value : value) / scale;
}

static void count_word(struct csv_stats *stats, struct slice text) {
  size_t i = 0;
  stats->words++;
  while (i < stats->distinct_n && i < WORDS_MAX && !slice_equal(stats->distinct[i], text)) i++;
  /* A new word that finds the array full makes the count WORDS_MAX + 1, where it stays. */
  if (i < WORDS_MAX) stats->distinct[i] = text;
  if (i == stats->distinct_n) stats->distinct_n++;
}

/* The option `numbers` drops only one unit from a column, since USD 12 and EUR 12 would become equal. */
static void count_unit(struct csv_stats *stats, uint64_t line, struct slice text) {
  const struct slice unit = csv_find_unit(text);
  if (unit.n == 0) return;
  if (stats->unit.n == 0) stats->unit = unit;
  note(&stats->with_unit, line, text);
  if (slice_equal(unit, stats->unit)) return;
  note(&stats->other_unit, line, text);
  stats->has_other = true;
}

/* True for a number such as 101,102,103, whose groups all have three digits. It may be a list of rooms. */
static bool may_be_list(struct slice text, struct slice json) {
  enum { GROUP_DIGITS = 3 };
  return memchr(json.at, '.', json.n) == NULL && json.n % GROUP_DIGITS == 0 &&
         text.n == json.n + json.n / GROUP_DIGITS - 1 && json.n > GROUP_DIGITS && *json.at != '-';
}

static void count_cell(struct csv *csv, const struct csv_column *column, struct csv_stats *stats,
                       struct slice text) {
  const uint64_t line = csv->row.line;
  struct bytes *json = &csv->cell;
  size_t n[3] = {0}; /* length of the number as JSON, per decimal separator; 0: not a number */
  bool is_true;
  if (csv_is_code(text)) stats->codes++;
  if (csv_boolean(text, &is_true)) stats->booleans++;
  /* The cell is read with each decimal separator, and `json` gets both results in a row. */
  json->n = 0;
  for (enum csv_decimal d = CSV_DECIMAL_COMMA; d <= CSV_DECIMAL_POINT; d++) {
    const size_t begin = json->n;
    if (!csv_column_number(column, text, d, json)) continue;
    n[d] = json->n - begin;
    stats->numbers[d]++;
    stats->last[d] = value_of((struct slice){(const char *)json->data + begin, n[d]});
  }

  if (json->n == 0 && csv_is_word(text)) {
    note(&stats->word, line, text);
    count_word(stats, text);
    return;
  }
  for (enum csv_decimal d = CSV_DECIMAL_COMMA; d <= CSV_DECIMAL_POINT; d++)
    if (n[d] == 0) note(&stats->no_number[d], line, text);
  if (json->n > 0 && (column->has_numbers || column->currency != NULL)) count_unit(stats, line, text);

  const size_t comma_n = n[CSV_DECIMAL_COMMA], point_n = n[CSV_DECIMAL_POINT];
  if (json->n > 0 && (comma_n == 0 || point_n == 0) && !may_be_list(text, slice_of_bytes(json))) {
    /* Only one reading is a number, as with 1,5 or 2,639,808. */
    note(&stats->proof[comma_n > 0 ? CSV_DECIMAL_COMMA : CSV_DECIMAL_POINT], line, text);
  } else if (comma_n != point_n) {
    /* The readings differ, as with 1.234, or the cell may be a list, as 101,102,103 may. */
    note(&stats->ambiguous, line, text);
    const enum csv_decimal chosen = csv->options.decimal;
    if (n[chosen] > 0 && n[chosen] == smaller_of(comma_n, point_n)) note(&stats->thousands, line, text);
    stats->needs_groups = stats->needs_groups || point_n == 0 || memchr(text.at, ',', text.n) != NULL;
  } else if (json->n == 0 && !stats->has_other) {
    stats->has_other =
        !csv_number(text, CSV_DECIMAL_COMMA, true, json) && !csv_number(text, CSV_DECIMAL_POINT, true, json);
    if (!stats->has_other) count_unit(stats, line, text);
  }
}

static void offer_last(struct csv_question *question, uint64_t line) {
  char digits[U64_DIGITS_MAX];
  csv_offer(question, "last", CSV_SETS, slice_of_u64(line, digits),
            "the sheet ends with line %" PRIu64 "; skip all later lines", line);
}

/* Asks about the first row that has too few cells, and the first that has too many. Returns false. */
static bool refuse_row(struct csv *csv, uint64_t line, size_t cells_n) {
  const struct csv_columns *columns = &csv->columns;
  const bool is_long = cells_n > columns->named_n;
  bool *is_asked = is_long ? &csv->check->asks_long_row : &csv->check->asks_short_row;
  if (*is_asked) return false;
  *is_asked = true;
  const bool is_named = csv->options.columns != NULL;
  struct csv_question *question =
      csv_ask(csv, line, "has %zu cell%s, but ", cells_n, cells_n == 1 ? "" : "s");
  if (is_named)
    bytes_printf(&question->sentence, "%scolumns names", csv_dashes(csv));
  else
    bytes_printf(&question->sentence, "the header in line %" PRIu64 " has", columns->line);
  bytes_printf(&question->sentence, " %zu. %s", columns->named_n,
               is_long ? "If a cell contains the separator, put the cell in quotes"
                       : "If cells are missing, add them");
  if (is_long && !is_named)
    csv_offer(question, "header", CSV_ASKS, slice_of("LINE"), "the column names are in a later line");
  if (is_long) return false;
  if (csv->check->rows > 0) offer_last(question, csv->check->last_line);
  csv_offer(question, "short", CSV_SETS, slice_of("allow"),
            "accept short rows, and treat their last columns as empty");
  return false;
}

/* Rejects a row with fewer cells than the header, since an unquoted line break may have split it. The
 * exception: Excel saves blocks of 16 rows, and omits trailing columns that are empty in a whole block. */
static bool is_complete(struct csv *csv) {
  const struct csv_columns *columns = &csv->columns;
  struct csv_check *check = csv->check;
  const struct csv_row *row = &csv->row;
  const uint64_t part = (row->number - 1) / EXCEL_ROWS;
  if (csv->options.short_rows == CSV_SHORT_ALLOW) return true;
  if (row->cells_n < columns->named_n && row->cells_n < 2) return refuse_row(csv, row->line, row->cells_n);
  if (part != check->part) {
    check->part = part;
    check->part_line = row->line;
    check->part_cells_n = row->cells_n;
  }
  if (row->cells_n == check->part_cells_n) return true;
  if (row->cells_n < columns->named_n) return refuse_row(csv, row->line, row->cells_n);
  if (check->part_cells_n >= columns->named_n) return true;
  return refuse_row(csv, check->part_line, check->part_cells_n);
}

/* True for digits that an export has marked as text, such as '01067 or '+49 30 1234. Some spreadsheets drop
 * the apostrophe when they save the sheet. */
static bool is_exported_code(struct slice text) {
  if (text.n < 3 || *text.at != '\'') return *text.at == '0' && csv_is_code(text);
  const char first = text.at[text.at[1] == '+' ? 2 : 1];
  return first >= '0' && first <= '9';
}

/* Collects what the column's type, the spelling of its numbers and the advice on it depend on. */
static void inspect_value(struct csv *csv, struct csv_column *column, struct csv_stats *stats,
                          struct slice text) {
  if (*text.at == '\'' && csv_has_export_mark(text)) note(&column->apostrophe, csv->row.line, text);
  if (!column->has_numbers && csv_is_shortened(text)) note(&stats->shortened, csv->row.line, text);
  if (column->is_id) {
    column->has_integers = (column->filled == 1 || column->has_integers) && csv_is_integer(text);
    return;
  }
  if (column->kind == CSV_TEXT && csv_is_other_time(text)) column->has_other_times = true;
  if (!column->is_declared || column->kind == CSV_NUMBERS)
    count_cell(csv, column, stats, text);
  else if (stats->distinct_n <= WORDS_MAX && csv_is_word(text)) /* only its first words matter */
    count_word(stats, text);
}

/* Notes whether the file's quotes tell text from numbers. The cell has a value. */
static void inspect_quotes(struct csv *csv, struct csv_stats *stats, const struct csv_cell *cell) {
  const struct slice text = cell->text;
  if (cell->is_quoted) {
    stats->has_quoted_cells = true;
    if (!stats->has_ordinary_cell) stats->has_ordinary_cell = csv_needs_quotes(csv, text);
    return;
  }
  stats->has_ordinary_cell = true;
  if (csv->check->has_bare_numbers || (*text.at > '9' && (uint8_t)*text.at < 0x80)) return;
  csv->cell.n = 0;
  csv->check->has_bare_numbers = csv_number(text, CSV_DECIMAL_POINT, false, &csv->cell) ||
                                 csv_number(text, CSV_DECIMAL_COMMA, false, &csv->cell);
}

void csv_columns_add_row(struct csv *csv) {
  struct csv_columns *columns = &csv->columns;
  struct csv_check *check = csv->check;
  const struct csv_row *row = &csv->row;
  size_t end = row->cells_n, filled_n = 0;
  while (end > 0 && row->cells[end - 1].text.n == 0) end--;
  /* A row may have more cells than the header only if the extra ones are empty. */
  if (end > columns->n) {
    refuse_row(csv, row->line, row->cells_n);
    return;
  }
  if (!is_complete(csv)) return;
  check->last_first = (struct slice){0};
  for (size_t i = 0; i < columns->n; i++) {
    struct csv_column *column = &columns->all[i];
    struct csv_stats *stats = &check->stats[i];
    const struct slice text = i < end ? row->cells[i].text : (struct slice){0};
    for (enum csv_decimal d = CSV_DECIMAL_COMMA; d <= CSV_DECIMAL_POINT; d++) {
      /* The sums lag one row behind, so that is_total() can compare the last row with them. */
      stats->sums[d] += stats->last[d];
      stats->last[d] = 0;
    }
    stats->is_filled_last = false;
    if (is_empty(column, text)) continue;
    overwrites_inspect_cell(csv, column, &row->cells[i]);
    if (csv_is_null(csv, &row->cells[i])) continue;
    const char *null_word = csv_null_word(csv, &row->cells[i]);
    if (null_word != NULL) column->null_word = null_word;
    if (column->name.n == 0) csv_name_unnamed_column(csv, i);
    if (filled_n == 0) check->last_first = text;
    filled_n++;
    if (is_missing(csv, column, text)) {
      stats->missing++;
      if (column->missing_word.n == 0 && !row->cells[i].is_quoted) column->missing_word = text;
      continue;
    }
    /* Where no text fits, the word can only mean "no value". That shows how the file writes it. */
    if (null_word != NULL && column->is_declared && column->kind != CSV_TEXT) {
      if (csv->null_word == NULL) csv->null_word = null_word;
      if (slice_is(text, csv->null_word)) continue;
    }
    stats->is_filled_last = true;
    inspect_quotes(csv, stats, &row->cells[i]);
    column->filled++;
    if (csv->options.schema != NULL) csv_inspect_for_advice(csv, i);
    if (csv->options.exported && is_exported_code(text)) column->has_codes = true;
    if (column->is_declared) csv_check_declared_cell(csv, i);
    if (text.n > CSV_DIGITS_MAX || (column->is_declared && memchr(text.at, '+', text.n) != NULL))
      column->may_lack_digits = true;
    if (column->stored_kinds != 0) csv_check_stored_cell(csv, i);
    if (column->may_be_json) csv_check_json_cell(csv, i);
    if (!column->stays_text && !csv->options.exported) inspect_value(csv, column, stats, text);
  }

  /* Any row may be the last, so this records what csv_columns_decide() needs to detect a footer or a
   * total. */
  if (row->is_apart && check->rows > 0) {
    check->block_line = check->last_line;
    check->is_block_thin = true;
  }
  check->is_block_thin = check->is_block_thin && filled_n < 2;
  check->rows++;
  check->before_line = check->last_line;
  check->last_line = row->line;
  check->is_last_apart = row->is_apart;
}

/* ---- Questions about columns ---- */

/* True if the text can safely be an item in an answer's comma-separated list. */
static bool can_be_listed(struct slice text) {
  const struct csv_shown shown = csv_show(text);
  for (size_t i = 0; i < text.n; i++)
    if (text.at[i] == ',' || text.at[i] == '"') return false;
  return text.n <= CSV_SHOWN_BYTES && memcmp(shown.text + strlen("“"), text.at, text.n) == 0;
}

void csv_append_column_name(const struct csv *csv, size_t i, struct bytes *out) {
  const struct slice name = slice_of_bytes(&csv->columns.all[i].name);
  if (!csv->check->is_json && (name.n == 0 || !can_be_listed(name)))
    bytes_printf(out, "#%zu", i + 1);
  else if (name.n > 0 && name.n <= NAMED_BYTES_MAX && memchr(name.at, '\0', name.n) == NULL)
    bytes_append_slice(out, name);
  else
    bytes_append_string(out, "COLUMN"); /* no option can name this field of a JSON file */
}

struct csv_question *csv_ask_about(struct csv *csv, size_t i, struct csv_example example) {
  const struct slice name = slice_of_bytes(&csv->columns.all[i].name);
  struct csv_question *question =
      csv_ask(csv, example.line, "has %s in the column %s", csv_show(example.text).text, csv_show(name).text);
  bytes_append_slice(&question->column, name);
  bytes_append_slice(&question->value, csv_shorten(example.text));
  return question;
}

/* Appends the names of the chosen columns, except `first`, to the question. */
static void name_others(const struct csv *csv, struct csv_question *question, size_t first) {
  size_t n = 0;
  for (size_t i = 0; i < csv->columns.n; i++) {
    if (i == first || !csv->check->stats[i].is_chosen) continue;
    n++;
    if (n <= LISTED_MAX)
      bytes_printf(&question->sentence, "%s%s", n == 1 ? ". The same applies to " : ", ",
                   csv_show(slice_of_bytes(&csv->columns.all[i].name)).text);
  }
  if (n > LISTED_MAX) bytes_printf(&question->sentence, " and %zu more", n - LISTED_MAX);
}

/* Offers to add the chosen columns to the option. */
static void offer_columns(const struct csv *csv, struct csv_question *question, const char *option,
                          const char *effect) {
  /* An answer that contradicts the schema would only get the rows refused. */
  const enum csv_kind kind = strcmp(option, "text") == 0 ? CSV_TEXT : CSV_NUMBERS;
  for (size_t i = 0; i < csv->columns.n; i++)
    if (csv->check->stats[i].is_chosen && csv->columns.all[i].is_declared && csv->columns.all[i].kind != kind)
      return;
  struct bytes list = {0};
  for (size_t i = 0; i < csv->columns.n; i++) {
    if (!csv->check->stats[i].is_chosen || csv->columns.all[i].has_stored_keys) continue;
    if (list.n > 0) bytes_append(&list, ",", 1);
    csv_append_column_name(csv, i, &list);
  }
  if (list.n > 0) csv_offer(question, option, CSV_ADDS, slice_of_bytes(&list), "%s", effect);
  bytes_close(&list);
}

/* True if the column has numbers and no code, and most cells are numbers or all others are the same word. */
static bool is_numeric(const struct csv *csv, size_t i, enum csv_decimal decimal) {
  const struct csv_column *column = &csv->columns.all[i];
  const struct csv_stats *stats = &csv->check->stats[i];
  const uint64_t numbers = stats->numbers[decimal];
  if (column->has_numbers) return column->filled > 0;
  if (column->is_declared) return column->kind == CSV_NUMBERS && column->filled > 0;
  /* A key such as 419B raises no question, since each cell gets its own type. */
  if (column->stored_kinds == KIND_NUMBER && column->has_stored_keys)
    return numbers > 0 && numbers == column->filled;
  if (column->stored_kinds == KIND_NUMBER) return column->filled > 0 && !csv->options.exported;
  if (column->stored_kinds != 0) return (column->stored_kinds & KIND_NUMBER) != 0 && numbers > 0;
  if (column->is_quoted_text) return false;
  return stats->codes == 0 && numbers > 0 &&
         (numbers * 2 > column->filled ||
          (stats->distinct_n == 1 && numbers + stats->words == column->filled));
}

static void offer_decimal(struct csv *csv, struct csv_question *question, size_t i, struct slice text,
                          enum csv_decimal decimal) {
  struct csv_answer *answer =
      csv_offer(question, "decimal", CSV_SETS, slice_of(decimal == CSV_DECIMAL_COMMA ? "comma" : "point"),
                "%s is", csv_show(text).text);
  csv->cell.n = 0;
  if (!csv_column_number(&csv->columns.all[i], text, decimal, &csv->cell)) {
    bytes_append_string(&answer->effect, " text");
  } else if (!csv_append_number_words(slice_of_bytes(&csv->cell), &answer->effect)) {
    bytes_append_string(&answer->effect, " ");
    bytes_append_slice(&answer->effect, csv_shorten(slice_of_bytes(&csv->cell)));
  }
}

/* Decides the decimal separator. Returns false if the user has to be asked.
 *
 * One column proves nothing about another, since 38,40 may be a list of sizes, and 1.5 a version. In a
 * comma-separated file, a decimal comma is rare and always asked about; a decimal point holds for all
 * columns. */
static bool find_decimal(struct csv *csv) {
  struct csv_stats *all_stats = csv->check->stats;
  const size_t n = csv->columns.n;
  const bool has_commas = csv->reader.separator == ',';
  size_t comma = n, point = n, first = n; /* first column with a decimal comma, a point, a question */
  for (size_t i = n; i-- > 0;) {
    if (is_numeric(csv, i, CSV_DECIMAL_COMMA) && all_stats[i].proof[CSV_DECIMAL_COMMA].line > 0) comma = i;
    if (is_numeric(csv, i, CSV_DECIMAL_POINT) && all_stats[i].proof[CSV_DECIMAL_POINT].line > 0) point = i;
  }
  const bool is_comma_ambiguous = comma < n && (point < n || has_commas);
  for (size_t i = n; i-- > 0;) {
    struct csv_stats *stats = &all_stats[i];
    const bool with_comma = is_numeric(csv, i, CSV_DECIMAL_COMMA),
               with_point = is_numeric(csv, i, CSV_DECIMAL_POINT),
               proves_comma = with_comma && stats->proof[CSV_DECIMAL_COMMA].line > 0,
               proves_point = with_point && stats->proof[CSV_DECIMAL_POINT].line > 0;
    if (is_comma_ambiguous) {
      stats->is_chosen = proves_comma;
    } else {
      const bool has_ambiguous_number = (with_comma || with_point) && stats->ambiguous.line > 0;
      const bool takes_point_from_others = has_commas && point < n && !stats->needs_groups;
      /* Among declared integers, 1.250 has a thousands separator if the file's decimals have the other sign.
       */
      const bool has_other_sign =
          has_ambiguous_number && (comma < n || point < n) &&
          memchr(stats->ambiguous.text.at, comma < n ? ',' : '.', stats->ambiguous.text.n) == NULL;
      const bool is_grouped_integer = csv->columns.all[i].field.is_integer && has_other_sign;
      stats->is_chosen = has_ambiguous_number && !proves_comma && !proves_point && !takes_point_from_others &&
                         !is_grouped_integer;
    }
    if (stats->is_chosen) first = i;
  }
  csv->columns.decimal = comma < n && !is_comma_ambiguous ? CSV_DECIMAL_COMMA : CSV_DECIMAL_POINT;
  if (first == n) return true;

  const struct csv_example example =
      is_comma_ambiguous ? all_stats[first].proof[CSV_DECIMAL_COMMA] : all_stats[first].ambiguous;
  struct csv_question *question = csv_ask_about(csv, first, example);
  bytes_append_string(&question->sentence, ", where the decimal separator is ambiguous");
  name_others(csv, question, first);
  if (is_comma_ambiguous && point < n)
    bytes_printf(&question->sentence, ". A decimal point is used in line %" PRIu64 ": %s",
                 all_stats[point].proof[CSV_DECIMAL_POINT].line,
                 csv_show(all_stats[point].proof[CSV_DECIMAL_POINT].text).text);
  offer_decimal(csv, question, first, example.text, CSV_DECIMAL_COMMA);
  offer_decimal(csv, question, first, example.text, CSV_DECIMAL_POINT);
  offer_columns(csv, question, "text", "import these columns as text");
  return false;
}

/* Returns the decided decimal separator, or else the one that makes the most cells of column i numbers. */
static enum csv_decimal decimal_of(const struct csv *csv, size_t i, bool is_settled) {
  const uint64_t *numbers = csv->check->stats[i].numbers;
  if (is_settled) return csv->columns.decimal;
  return numbers[CSV_DECIMAL_COMMA] > numbers[CSV_DECIMAL_POINT] ? CSV_DECIMAL_COMMA : CSV_DECIMAL_POINT;
}

static enum csv_decimal other_decimal(enum csv_decimal decimal) {
  return decimal == CSV_DECIMAL_COMMA ? CSV_DECIMAL_POINT : CSV_DECIMAL_COMMA;
}

static bool shows_decimal(const struct csv *csv, enum csv_decimal decimal) {
  for (size_t i = 0; i < csv->columns.n; i++)
    if (csv->check->stats[i].proof[decimal].line > 0) return true;
  return false;
}

/* True if the user chose a decimal separator, and a declared column has a number with the other one. */
static bool contradicts_decimal(const struct csv *csv, size_t i) {
  const enum csv_decimal decimal = csv->options.decimal;
  return decimal != CSV_DECIMAL_AUTO && csv->columns.all[i].is_declared &&
         csv->check->stats[i].proof[other_decimal(decimal)].line > 0;
}

/* No option converts 1,5 among numbers with a point, so the schema refuses its row, and nothing is asked. But
 * if most cells fail, or none shows the chosen separator, that is probably wrong, and 1,250 would be misread.
 */
static bool refuses_odd_cells(const struct csv *csv, size_t i) {
  const struct csv_stats *stats = &csv->check->stats[i];
  if (stats->thousands.line > 0 && stats->proof[csv->options.decimal].line == 0) return false;
  return contradicts_decimal(csv, i) &&
         stats->numbers[csv->options.decimal] * 2 >= csv->columns.all[i].filled;
}

/* True if the word is one of the first in a column that has no numbers. */
static bool is_among_text(const struct csv *csv, struct slice word, bool is_settled) {
  for (size_t i = 0; i < csv->columns.n; i++) {
    const struct csv_stats *stats = &csv->check->stats[i];
    if (is_numeric(csv, i, decimal_of(csv, i, is_settled))) continue;
    for (size_t j = 0; j < stats->distinct_n && j < WORDS_MAX; j++)
      if (slice_equal(stats->distinct[j], word)) return true;
  }
  return false;
}

/* Starts a question about the unasked cell of column `first`. It also covers the other columns with that
 * text, which become the chosen ones. */
static struct csv_question *ask_about_unasked(struct csv *csv, size_t first) {
  const struct csv_example example = csv->check->stats[first].unasked;
  for (size_t i = 0; i < csv->columns.n; i++) {
    struct csv_stats *stats = &csv->check->stats[i];
    stats->is_chosen = stats->unasked.line > 0 && slice_equal(stats->unasked.text, example.text);
    if (stats->is_chosen) stats->unasked.line = 0;
  }

  const struct csv_column *column = &csv->columns.all[first];
  struct csv_question *question = csv_ask_about(csv, first, example);
  const char *reason = ", which otherwise has numbers";
  if (column->has_numbers) reason = ", which is to have numbers";
  if (column->stored_kinds != 0) reason = ", where stored documents have numbers";
  if (column->is_declared) reason = ", where the schema wants a number";
  bytes_append_string(&question->sentence, reason);
  name_others(csv, question, first);
  return question;
}

/* Collects the different words of the chosen columns. Returns 0 if an answer cannot list them all. */
static size_t collect_words(const struct csv *csv, struct slice words[2 * WORDS_MAX]) {
  size_t words_n = 0;
  for (size_t i = 0; i < csv->columns.n; i++) {
    const struct csv_stats *stats = &csv->check->stats[i];
    if (!stats->is_chosen) continue;
    if (stats->distinct_n > WORDS_MAX) return 0;
    for (size_t j = 0; j < stats->distinct_n; j++) {
      size_t k = 0;
      while (k < words_n && !slice_equal(words[k], stats->distinct[j])) k++;
      if (k == (size_t)2 * WORDS_MAX || !can_be_listed(stats->distinct[j])) return 0;
      if (k == words_n) words[words_n++] = stats->distinct[j];
    }
  }
  return words_n;
}

/* Asks about a word among the numbers of column `first`, such as n/a. */
static void ask_about_words(struct csv *csv, size_t first, bool is_settled) {
  const struct csv_stats *stats = &csv->check->stats[first];
  struct csv_question *question = ask_about_unasked(csv, first);
  struct slice words[2 * WORDS_MAX];
  const size_t words_n = collect_words(csv, words);

  const char *null_word = csv->columns.all[first].null_word;
  if (null_word != NULL && slice_is(stats->word.text, null_word)) {
    csv_offer(question, "null", CSV_SETS, stats->word.text, "treat such cells as empty, in all columns");
  } else if (words_n > 0) {
    /* R writes NA in every column, and the option `missing` would leave it in those of text. */
    if (words_n == 1 && csv->options.null == NULL && !stats->has_quoted_cells &&
        is_among_text(csv, words[0], is_settled))
      csv_offer(question, "null", CSV_SETS, words[0], "treat such cells as empty, also in columns of text");
    struct bytes *list =
        &csv_offer(question, "missing", CSV_ADDS, words[0], "treat such cells as empty")->value;
    for (size_t i = 1; i < words_n; i++) bytes_printf(list, ",%.*s", (int)words[i].n, words[i].at);
  } else {
    csv_offer(question, "missing", CSV_ASKS, slice_of("WORD,..."), "treat cells with these words as empty");
  }
  offer_columns(csv, question, "text", "import these columns as text");
}

/* Likewise for a cell with digits, such as $3 or 12 kg. */
static void ask_about_symbols(struct csv *csv, size_t first, bool is_settled) {
  const struct csv_stats *all_stats = csv->check->stats;
  const struct slice example = all_stats[first].unasked.text;
  struct csv_question *question = ask_about_unasked(csv, first);
  if (csv_has_other_digits(example))
    bytes_append_string(&question->sentence, ". Write numbers with the digits 0 to 9");
  if (contradicts_decimal(csv, first)) {
    const enum csv_decimal other = other_decimal(csv->options.decimal);
    if (all_stats[first].numbers[other] > all_stats[first].numbers[csv->options.decimal])
      offer_decimal(csv, question, first, all_stats[first].proof[other].text, other);
  }
  offer_columns(csv, question, "text", "import these columns as text");

  /* The option `numbers` is offered only if it would settle every column that the question covers. */
  for (size_t i = 0; i < csv->columns.n; i++) {
    const struct csv_stats *stats = &all_stats[i];
    const bool has_other_decimal = stats->proof[other_decimal(decimal_of(csv, i, is_settled))].line > 0;
    if (stats->is_chosen && (csv->columns.all[i].has_numbers || stats->has_other || has_other_decimal))
      return;
  }
  offer_columns(csv, question, "numbers", "import as numbers, and drop symbols such as % or $");
}

static void ask_about_units(struct csv *csv, size_t i) {
  const struct csv_stats *stats = &csv->check->stats[i];
  struct csv_question *question = csv_ask_about(csv, i, stats->other_unit);
  bytes_printf(&question->sentence,
               ", but line %" PRIu64 " has %s. Numbers would lose that difference, so give the units a "
               "column of their own",
               stats->with_unit.line, csv_show(stats->with_unit.text).text);
  if (!csv->columns.all[i].is_declared)
    csv_offer_column(csv, question, "text", i, "import this column as text");
}

/* True if each cell of column i that is no number needs a question. */
static bool wants_only_numbers(const struct csv *csv, size_t i, bool is_settled) {
  return is_numeric(csv, i, decimal_of(csv, i, is_settled)) && !csv_has_cell_kinds(&csv->columns.all[i]) &&
         !refuses_odd_cells(csv, i);
}

/* Words and other cells have different answers, so a column that has both gets two questions. */
static void ask_about_cells_among_numbers(struct csv *csv, bool is_settled) {
  struct csv_stats *all_stats = csv->check->stats;
  const size_t n = csv->columns.n;
  for (size_t i = 0; i < n; i++)
    if (wants_only_numbers(csv, i, is_settled)) all_stats[i].unasked = all_stats[i].word;
  for (size_t i = 0; i < n && csv->questions_n < CSV_QUESTIONS_MAX; i++)
    if (all_stats[i].unasked.line > 0) ask_about_words(csv, i, is_settled);

  for (size_t i = 0; i < n; i++) {
    if (!wants_only_numbers(csv, i, is_settled)) continue;
    if (all_stats[i].other_unit.line > 0)
      ask_about_units(csv, i);
    else
      all_stats[i].unasked = all_stats[i].no_number[decimal_of(csv, i, is_settled)];
  }
  for (size_t i = 0; i < n && csv->questions_n < CSV_QUESTIONS_MAX; i++)
    if (all_stats[i].unasked.line > 0) ask_about_symbols(csv, i, is_settled);
}

static void ask_about_shortened(struct csv *csv) {
  struct csv_stats *all_stats = csv->check->stats;
  size_t first = csv->columns.n;
  bool are_numbers = true;
  for (size_t i = csv->columns.n; i-- > 0;) {
    all_stats[i].is_chosen = all_stats[i].shortened.line > 0;
    if (!all_stats[i].is_chosen) continue;
    first = i;
    are_numbers = are_numbers && !csv->columns.all[i].is_id && !all_stats[i].has_other;
  }
  if (first == csv->columns.n) return;
  struct csv_question *question = csv_ask_about(csv, first, all_stats[first].shortened);
  name_others(csv, question, first);
  bytes_append_string(
      &question->sentence,
      ". Spreadsheets save long numbers in scientific notation, and lose the last digits. If the value is a "
      "barcode or an id, format the column as text in the spreadsheet, and save the sheet again");
  if (are_numbers) offer_columns(csv, question, "numbers", "import the rounded values as numbers");
  offer_columns(csv, question, "text", "import these columns as text");
}

/* One question covers all columns, since one option would remove all their apostrophes. */
static void ask_about_apostrophes(struct csv *csv) {
  const struct csv_columns *columns = &csv->columns;
  struct bytes list = {0};
  size_t first = columns->n;
  bool may_be_text = true;
  for (size_t i = 0; i < columns->n; i++) {
    const struct csv_column *column = &columns->all[i];
    csv->check->stats[i].is_chosen = column->apostrophe.line > 0;
    if (column->apostrophe.line == 0) continue;
    if (first < i) bytes_append(&list, ",", 1);
    first = smaller_of(first, i);
    csv_append_column_name(csv, i, &list);
    if ((column->is_declared && column->kind != CSV_TEXT) || column->has_stored_keys) may_be_text = false;
  }
  if (first == columns->n) return;

  struct csv_question *question = csv_ask_about(csv, first, columns->all[first].apostrophe);
  bytes_append_string(&question->sentence, ", with an apostrophe as Coracle's exports add it");
  name_others(csv, question, first);
  csv_offer(question, "exported", CSV_SETS, slice_of("true"),
            "Coracle exported this file; remove such apostrophes");
  if (may_be_text)
    csv_offer(question, "text", CSV_ADDS, slice_of_bytes(&list), "keep the apostrophes as part of the text");
  bytes_close(&list);
}

/* ---- Types of columns ---- */

/* R and Python can quote all text, and leave numbers bare. In such a file, "1.10" is text. */
static void find_quoted_text(struct csv *csv) {
  if (!csv->check->has_bare_numbers) return;
  for (size_t i = 0; i < csv->columns.n; i++) {
    struct csv_column *column = &csv->columns.all[i];
    struct csv_stats *stats = &csv->check->stats[i];
    const bool has_known_type =
        column->is_declared || column->is_id || csv_has_type_option(column) || column->stored_kinds != 0;
    if (has_known_type || stats->has_ordinary_cell) continue;
    column->is_quoted_text =
        stats->numbers[CSV_DECIMAL_COMMA] + stats->numbers[CSV_DECIMAL_POINT] > 0 || stats->booleans > 0;
  }
}

/* True if the last row looks like a total. It must hold the sum of a column, and also follow an empty row,
 * lack a value that all other rows have, or start with a word for "total". */
static bool is_total(const struct csv *csv, bool is_settled) {
  static const char *const words[] = {"tota", "sum", "gesamt"}; /* total, totale, summe, suma, gesamtsumme */
  const struct csv_check *check = csv->check;
  bool has_sum = false, is_unlike = check->is_last_apart;
  for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
    const size_t n = strlen(words[i]);
    const struct slice first = check->last_first;
    if (first.n >= n && slice_is_caseless((struct slice){first.at, n}, words[i])) is_unlike = true;
  }
  for (size_t i = 0; i < csv->columns.n; i++) {
    const struct csv_stats *stats = &check->stats[i];
    const enum csv_decimal decimal = decimal_of(csv, i, is_settled);
    const double sum = stats->sums[decimal], last = stats->last[decimal];
    if (is_numeric(csv, i, decimal) && last != 0 && fabs(sum - last) <= 1e-9 * fabs(last)) has_sum = true;
    if (!stats->is_filled_last && csv->columns.all[i].filled == check->rows - 1) is_unlike = true;
  }
  return check->rows > 2 && has_sum && is_unlike;
}

void csv_columns_decide(struct csv *csv) {
  struct csv_columns *columns = &csv->columns;
  const struct csv_check *check = csv->check;
  size_t filled_n = 0;
  for (size_t i = 0; i < columns->n; i++) csv_decide_json_column(csv, &columns->all[i]);
  find_quoted_text(csv);
  columns->decimal = csv->options.decimal;
  bool is_settled = true;
  if (columns->decimal == CSV_DECIMAL_AUTO) is_settled = find_decimal(csv);
  const bool is_decimal_doubtful = csv->options.decimal != CSV_DECIMAL_AUTO &&
                                   !shows_decimal(csv, columns->decimal) &&
                                   shows_decimal(csv, other_decimal(columns->decimal));
  const bool has_total = is_total(csv, is_settled);
  for (size_t i = 0; i < columns->n; i++) {
    struct csv_column *column = &columns->all[i];
    struct csv_stats *stats = &check->stats[i];
    const enum csv_decimal decimal = decimal_of(csv, i, is_settled);
    /* An empty column of another spelling does not replace the field's default. */
    if (column->filled == 0 && column->is_matched) column->field = (struct field_summary){0};
    if (column->filled == 0) continue;
    filled_n++;
    if (is_decimal_doubtful && is_numeric(csv, i, decimal))
      column->doubtful_thousands = stats->thousands.text;
    if (column->is_declared || column->is_quoted_text) continue;
    if (column->stored_kinds == KIND_TEXT || csv_has_cell_kinds(column)) continue;
    /* A column stays text unless all its values have another type. */
    if (stats->booleans == column->filled && column->stored_kinds == 0) column->kind = CSV_BOOLEANS;
    if (stats->numbers[columns->decimal] == column->filled) column->kind = CSV_NUMBERS;
    if (column->wants_integers && column->has_integers) column->kind = CSV_NUMBERS;
  }
  ask_about_cells_among_numbers(csv, is_settled);
  ask_about_shortened(csv);
  csv_ask_about_stored(csv);
  ask_about_apostrophes(csv);
  if (csv->options.schema != NULL || csv->options.times != NULL) csv_decide_declared_columns(csv);
  for (size_t i = 0; i < columns->n; i++) {
    struct csv_column *column = &columns->all[i];
    const struct csv_stats *stats = &check->stats[i];
    if (column->kind != CSV_TEXT || column->filled == 0 || column->stays_text || column->is_id) continue;
    const uint64_t numbers = stats->numbers[CSV_DECIMAL_COMMA] + stats->numbers[CSV_DECIMAL_POINT];
    const bool could_be_numbers = !column->is_declared && !column->has_numbers && !stats->has_other;
    /* An option for the column's type would go against the stored values. */
    const bool is_guessed = column->stored_kinds == 0;
    column->has_signs = is_guessed && could_be_numbers && numbers == 0 && stats->words * 2 < column->filled;
    column->could_be_values =
        is_guessed && (numbers + stats->booleans + stats->missing > 0 || column->has_json);
    /* In a column of text, the words of the option `missing` are ordinary values. */
    column->filled += stats->missing;
  }

  if (csv->options.last > 0 || csv->options.exported) return;
  /* Rows with a single value stand out only if the sheet has more than two columns with values. */
  const bool has_footer = check->is_block_thin && filled_n > 2;
  if (!has_total && !has_footer) return;
  char digits[U64_DIGITS_MAX];
  struct csv_question *question =
      csv_ask(csv, check->last_line, "%s",
              has_total ? "looks like a total of the rows above"
                        : "looks like a footer: it has one cell and follows an empty row");
  offer_last(question, has_total ? check->before_line : check->block_line);
  csv_offer(question, "last", CSV_SETS, slice_of_u64(check->last_line, digits),
            "import this line as a normal row");
}
