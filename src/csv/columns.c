#include "csv/internal.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <strings.h>

#include "base/memory.h"
#include "json/text.h"

/* ---- Numbers as people write them: 1.234,50 and 1,234.50 are the same, and 1.234 is one of two ---- */

enum {
  GROUP_DIGITS = 3,
  EXCEL_ROWS = 16, /* that Excel saves at a time */
  DIGITS_MAX = 15, /* of a number in a double, which is what spreadsheets and JavaScript have */
};

static size_t digits(struct slice text) {
  size_t n = 0;
  while (n < text.n && text.at[n] >= '0' && text.at[n] <= '9') n++;
  return n;
}

static void pass(struct slice *text, size_t n) {
  text->at += n;
  text->n -= n;
}

/* True for a code of digits: a zero in front, or more digits than others could keep of a number. */
static bool is_code(struct slice text) {
  return digits(text) == text.n && ((text.n > 1 && *text.at == '0') || text.n > DIGITS_MAX);
}

static bool begins(struct slice text, const char *s) {
  return text.n >= strlen(s) && memcmp(text.at, s, strlen(s)) == 0;
}

static bool ends(struct slice text, const char *s) {
  return text.n >= strlen(s) && memcmp(text.at + text.n - strlen(s), s, strlen(s)) == 0;
}

/* The bytes of a minus in front, or 0. In Sweden, Norway and Finland programs write U+2212 for it. */
static size_t minus(struct slice text) {
  return begins(text, "-") ? 1 : begins(text, "−") ? strlen("−") : 0;
}

/* is_told: the user has said that the column has numbers. */
static bool read_number(struct slice text, enum csv_decimal decimal, bool is_told, struct bytes *out) {
  const char point = decimal == CSV_DECIMAL_COMMA ? ',' : '.',
             comma = decimal == CSV_DECIMAL_COMMA ? '.' : ',';
  const size_t out_n = out == NULL ? 0 : out->n;
  const bool is_negative = minus(text) > 0;
  pass(&text, minus(text));
  size_t n = digits(text);
  if (n == 0 || (n > 1 && *text.at == '0') || is_code(text)) return false;
  if (out != NULL && is_negative) bytes_append(out, "-", 1);
  if (out != NULL) bytes_append(out, text.at, n);

  /* A sign may stand between thousands and hundreds, the same one between all groups. A space is believed
   * only beside a decimal sign, or where it is told: 555 123 456 may be a telephone's. */
  const bool may_have_groups = n <= GROUP_DIGITS && *text.at != '0';
  pass(&text, n);
  const size_t space_n = csv_space(text);
  const struct slice sign = {text.at, text.n > 0 && (*text.at == '\'' || *text.at == comma) ? 1 : space_n};
  const bool has_spaces = may_have_groups && space_n > 0;
  while (may_have_groups && sign.n > 0 && text.n >= sign.n + GROUP_DIGITS &&
         memcmp(text.at, sign.at, sign.n) == 0) {
    pass(&text, sign.n);
    if (digits(text) != GROUP_DIGITS) {
      if (out != NULL) out->n = out_n;
      return false;
    }
    if (out != NULL) bytes_append(out, text.at, GROUP_DIGITS);
    pass(&text, GROUP_DIGITS);
  }

  bool is_whole = !has_spaces || is_told;
  if (text.n > 1 && *text.at == point && digits((struct slice){text.at + 1, text.n - 1}) > 0) {
    pass(&text, 1);
    const size_t decimals = digits(text);
    if (out != NULL) bytes_append(out, ".", 1);
    if (out != NULL) bytes_append(out, text.at, decimals);
    pass(&text, decimals);
    is_whole = true;
  }
  /* As spreadsheets show what is too long for them: 1.23E+12. 1E5 may be a code. */
  if (n == 1 && sign.n == 0 && text.n > 3 && *text.at == 'E' && (text.at[1] == '+' || text.at[1] == '-') &&
      digits((struct slice){text.at + 2, text.n - 2}) == text.n - 2) {
    if (out != NULL) bytes_append_slice(out, text);
    pass(&text, text.n);
  }
  if (text.n == 0 && is_whole) return true;
  if (out != NULL) out->n = out_n;
  return false;
}

bool csv_number(struct slice text, enum csv_decimal decimal, struct bytes *out) {
  return read_number(text, decimal, false, out);
}

/* ---- Numbers with signs beside them, in columns of which the user says that they have numbers ---- */

/* Takes a minus and the sign of a currency or of a percentage from both ends: -$9.50, 9,50 €, 12%, EUR 9.50,
 * SAP's 9,50-, and the (9.50) of accountants. */
static struct slice strip_signs(struct slice text, bool *is_negative) {
  static const char *const signs[] = {" ",  "\xC2\xA0", "\xE2\x80\xAF", "%",  "€",   "$", "£",
                                      "¥",  "₹",        "₽",          "₺",  "₴",   "₩", "kr.",
                                      "kr", "zł",       "Kč",           "Ft", "Fr.", "US"};
  *is_negative = false;
  for (size_t n = 0; n != text.n;) {
    n = text.n;
    for (size_t i = 0; i < 2 && text.n > 3; i++) {
      const char *letters = i == 0 ? text.at : text.at + text.n - 3; /* a currency's code */
      bool is_code_of_currency = true;
      for (size_t j = 0; j < 3; j++) is_code_of_currency &= letters[j] >= 'A' && letters[j] <= 'Z';
      if (!is_code_of_currency) continue;
      if (i == 0) text.at += 3;
      text.n -= 3;
    }
    for (size_t i = 0; i < sizeof signs / sizeof *signs; i++) {
      if (begins(text, signs[i])) pass(&text, strlen(signs[i]));
      if (ends(text, signs[i])) text.n -= strlen(signs[i]);
    }
    if (*is_negative) continue;
    const bool has_brackets = begins(text, "(") && ends(text, ")");
    *is_negative = has_brackets || minus(text) > 0 || ends(text, "-");
    if (has_brackets)
      text = (struct slice){text.at + 1, text.n - 2};
    else if (minus(text) > 0)
      pass(&text, minus(text));
    else if (*is_negative)
      text.n--;
  }
  return text;
}

bool csv_column_number(const struct csv_column *column, struct slice text, enum csv_decimal decimal,
                       struct bytes *out) {
  const size_t out_n = out == NULL ? 0 : out->n;
  bool is_negative;
  if (!column->has_numbers) return csv_number(text, decimal, out);
  text = strip_signs(text, &is_negative);
  if (is_negative && out != NULL) bytes_append(out, "-", 1);
  if (minus(text) == 0 && read_number(text, decimal, true, out)) return true;
  if (out != NULL) out->n = out_n;
  return false;
}

bool csv_is_left_out(const struct csv_column *column, struct slice text) {
  if (text.n == 0 || column->is_left_out) return true;
  if (!column->has_numbers || *text.at == '#') return column->has_numbers; /* #DIV/0! */
  for (size_t i = 0; i < text.n; i++)
    if (text.at[i] >= '0' && text.at[i] <= '9') return false;
  return true;
}

/* ---- True and false ---- */

bool csv_boolean(struct slice text, bool *is_true) {
  /* As spreadsheets write them in other languages. */
  static const char *const words[] = {"WAHR", "VRAI",   "VERO", "VERDADERO", "VERDADEIRO",
                                      "WAAR", "FALSCH", "FAUX", "FALSO",     "ONWAAR"};
  enum { TRUE_N = 6 };
  *is_true = slice_is_caseless(text, "true");
  if (*is_true || slice_is_caseless(text, "false")) return true;
  for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
    if (!slice_is(text, words[i])) continue;
    *is_true = i < TRUE_N;
    return true;
  }
  return false;
}

/* ---- Names of columns ---- */

/* Tells whether a name is in a list with commas between. A name that has a comma itself is a list of its
 * own. */
static bool is_listed(const char *list, struct slice name) {
  if (list == NULL || name.n == 0) return false;
  if (slice_is(name, list)) return true;
  for (const char *at = list; at != NULL; at = strchr(at, ',')) {
    at += *at == ',';
    if (slice_equal((struct slice){at, strcspn(at, ",")}, name)) return true;
  }
  return false;
}

/* Refuses a list with a name that no column has. */
static bool all_are_there(const struct csv_columns *columns, const char *list, const char *option,
                          struct bytes *why) {
  if (list == NULL) return true;
  for (size_t i = 0; i < columns->n; i++)
    if (slice_is(slice_of_bytes(&columns->all[i].name), list)) return true;
  for (const char *at = list; at != NULL; at = strchr(at, ',')) {
    at += *at == ',';
    const struct slice name = {at, strcspn(at, ",")};
    bool is_there = false;
    for (size_t i = 0; i < columns->n; i++)
      is_there = is_there || slice_equal(slice_of_bytes(&columns->all[i].name), name);
    if (is_there) continue;
    bytes_printf(why, "--%s names ", option);
    csv_show(name, why);
    bytes_printf(why, ", and line %" PRIu64 " has the columns ", columns->line);
    for (size_t i = 0; i < columns->n; i++) {
      if (i > 0) bytes_append_string(why, ", ");
      csv_show(slice_of_bytes(&columns->all[i].name), why);
    }
    return false;
  }
  return true;
}

static bool is_taken(const struct csv_columns *columns, size_t n, const struct bytes *name) {
  for (size_t i = 0; i < n; i++)
    if (slice_equal(slice_of_bytes(&columns->all[i].name), slice_of_bytes(name))) return true;
  return false;
}

bool csv_columns_open(struct csv *csv, const struct csv_options *options, struct bytes *why) {
  struct csv_columns *columns = &csv->columns;
  const struct csv_row *names = &csv->row;
  const char *text = options->text, *id = options->id;
  columns->line = columns->last_line = columns->part_line = names->line;
  columns->part = (names->number - 1) / EXCEL_ROWS;
  columns->part_cells_n = names->cells_n;
  columns->n = columns->named_n = names->cells_n;
  while (columns->named_n > 0 && names->cells[columns->named_n - 1].text.n == 0) columns->named_n--;
  columns->all = memory_zalloc((columns->n + 1) * sizeof *columns->all);
  for (size_t i = 0; i < columns->n; i++) {
    struct csv_column *column = &columns->all[i];
    csv_cell_append(&names->cells[i], &column->name);
    if (options->header > 0) { /* the user has seen that line, so all of them get names */
      if (column->name.n == 0) bytes_printf(&column->name, "column %zu", i + 1);
      const size_t name_n = column->name.n;
      for (size_t times = 2; is_taken(columns, i, &column->name); times++) {
        column->name.n = name_n;
        bytes_printf(&column->name, " %zu", times);
      }
    }
    const struct slice name = slice_of_bytes(&column->name);
    const bool is_id = name.n > 0 && (id == NULL ? slice_is(name, "id") : slice_is(name, id));
    column->has_numbers = !is_id && !is_listed(text, name) && is_listed(options->numbers, name);
    name_quote(is_id ? slice_of("id") : slice_is(name, "id") ? slice_of("id 2") : name, &column->member);
    column->stays_text = is_id || is_listed(text, name);
    column->is_left_out = slice_is(name, CSV_REFUSED);
    for (size_t j = 0; j < i; j++) {
      const struct slice other = slice_of_bytes(&columns->all[j].member);
      if (name.n == 0 || !slice_equal(other, slice_of_bytes(&column->member))) continue;
      bytes_printf(why, "line %" PRIu64 " should have the names of the columns, and ", columns->line);
      csv_show(name, why);
      bytes_printf(why,
                   " is there twice. Give each its own name, or say --header=%" PRIu64
                   ", and the second one gets a number",
                   columns->line);
      bytes_append_u64(csv_offer(csv, "header", 0), columns->line);
      return false;
    }
  }
  return all_are_there(columns, id, "id", why) && all_are_there(columns, text, "text", why) &&
         all_are_there(columns, options->numbers, "numbers", why);
}

/* ---- Cells of columns ---- */

static void note(struct csv_example *example, uint64_t line, struct slice text) {
  if (example->line == 0) *example = (struct csv_example){line, text};
}

static void look_at_number(struct csv_column *column, uint64_t line, struct slice text) {
  struct bytes as_json[3] = {0};
  bool is_number[3] = {0};
  for (enum csv_decimal d = CSV_DECIMAL_COMMA; d <= CSV_DECIMAL_POINT; d++) {
    is_number[d] = csv_column_number(column, text, d, &as_json[d]);
    if (is_number[d]) {
      column->numbers[d]++;
      bytes_append(&as_json[d], "", 1);
      column->last[d] = strtod((const char *)as_json[d].data, NULL);
    } else {
      note(&column->no_number[d], line, text);
    }
  }
  const bool with_comma = is_number[CSV_DECIMAL_COMMA], with_point = is_number[CSV_DECIMAL_POINT];
  if (with_comma && !with_point) note(&column->only[CSV_DECIMAL_COMMA], line, text);
  if (with_point && !with_comma) note(&column->only[CSV_DECIMAL_POINT], line, text);
  if (with_comma && with_point &&
      !slice_equal(slice_of_bytes(&as_json[CSV_DECIMAL_COMMA]), slice_of_bytes(&as_json[CSV_DECIMAL_POINT])))
    note(&column->only[CSV_DECIMAL_AUTO], line, text);
  bytes_close(&as_json[CSV_DECIMAL_COMMA]);
  bytes_close(&as_json[CSV_DECIMAL_POINT]);
}

static bool refuse_row(struct csv *csv, uint64_t line, size_t cells_n, struct bytes *why) {
  const struct csv_columns *columns = &csv->columns;
  bytes_printf(why,
               "line %" PRIu64 " has %zu cell%s, and line %" PRIu64
               ", where the names of the columns should be, %zu. ",
               line, cells_n, cells_n == 1 ? "" : "s", columns->line, columns->named_n);
  if (cells_n > columns->named_n) {
    bytes_append_string(why,
                        "If the names stand further down, say --header=LINE; if a text has the separator "
                        "in it, put it in quotes");
    return false;
  }
  bytes_printf(why, "Add what is missing; if the table ends above, say --last=%" PRIu64, columns->last_line);
  bytes_append_u64(csv_offer(csv, "last", columns->last_line), columns->last_line);
  return false;
}

/* Refuses a row that has fewer cells than there are names: it may be part of one with a line break in a text.
 * Excel, however, saves 16 rows at a time, and leaves out the columns on the right that are empty in all 16.
 */
static bool is_complete(struct csv *csv, struct bytes *why) {
  struct csv_columns *columns = &csv->columns;
  const struct csv_row *row = &csv->row;
  const uint64_t part = (row->number - 1) / EXCEL_ROWS;
  if (row->cells_n < columns->named_n && row->cells_n < 2)
    return refuse_row(csv, row->line, row->cells_n, why);
  if (part != columns->part) {
    columns->part = part;
    columns->part_line = row->line;
    columns->part_cells_n = row->cells_n;
  }
  if (row->cells_n == columns->part_cells_n) return true;
  if (row->cells_n < columns->named_n) return refuse_row(csv, row->line, row->cells_n, why);
  if (columns->part_cells_n >= columns->named_n) return true;
  return refuse_row(csv, columns->part_line, columns->part_cells_n, why);
}

bool csv_columns_look(struct csv *csv, struct bytes *why) {
  struct csv_columns *columns = &csv->columns;
  const struct csv_row *row = &csv->row;
  size_t end = row->cells_n, filled_n = 0;
  struct slice first = {0};
  while (end > 0 && row->cells[end - 1].text.n == 0) end--;
  if (end > columns->n) return refuse_row(csv, row->line, row->cells_n, why);
  if (!is_complete(csv, why)) return false;
  for (size_t i = 0; i < columns->n; i++) {
    struct csv_column *column = &columns->all[i];
    const struct slice text = i < end ? row->cells[i].text : (struct slice){0};
    for (enum csv_decimal d = CSV_DECIMAL_COMMA; d <= CSV_DECIMAL_POINT; d++) {
      column->sums[d] += column->last[d];
      column->last[d] = 0;
    }
    column->is_filled_last = !csv_is_left_out(column, text);
    if (!column->is_filled_last) continue;
    if (column->name.n == 0) {
      bytes_printf(why, "line %" PRIu64 " has no name for column %zu, which has ", columns->line, i + 1);
      csv_show(text, why);
      bytes_printf(why,
                   " in line %" PRIu64 ". If these are the names, say --header=%" PRIu64
                   ", and it is called “column %zu”; if they stand further down, --header=LINE",
                   row->line, columns->line, i + 1);
      bytes_append_u64(csv_offer(csv, "header", 0), columns->line);
      return false;
    }
    if (filled_n++ == 0) first = text;
    column->filled++;
    if (column->stays_text) continue;
    bool is_true;
    column->codes += is_code(text);
    column->booleans += csv_boolean(text, &is_true);
    look_at_number(column, row->line, text);
  }

  if (row->is_apart && columns->rows > 0) {
    columns->block_line = columns->last_line;
    columns->is_block_thin = true;
  }
  columns->is_block_thin = columns->is_block_thin && filled_n < 2;
  columns->rows++;
  columns->before_line = columns->last_line;
  columns->last_line = row->line;
  columns->is_last_apart = row->is_apart;
  columns->last_first = first;
  return true;
}

/* ---- Kinds of columns ---- */

/* True if most cells are numbers, and no code is among them. */
static bool is_numeric(const struct csv_column *column, enum csv_decimal decimal) {
  if (column->has_numbers) return column->filled > 0;
  return column->codes == 0 && column->numbers[decimal] * 2 > column->filled;
}

/* Returns the first cell in a column of numbers that has only this reading, or, for AUTO, two of them. */
static struct csv_example find_evidence(const struct csv_columns *columns, enum csv_decimal decimal) {
  for (size_t i = 0; i < columns->n; i++) {
    const struct csv_column *column = &columns->all[i];
    const bool counts = decimal == CSV_DECIMAL_AUTO
                            ? is_numeric(column, CSV_DECIMAL_COMMA) || is_numeric(column, CSV_DECIMAL_POINT)
                            : is_numeric(column, decimal);
    if (counts && column->only[decimal].line > 0) return column->only[decimal];
  }
  return (struct csv_example){0};
}

static bool find_decimal(struct csv *csv, struct bytes *why) {
  struct csv_columns *columns = &csv->columns;
  const struct csv_example comma = find_evidence(columns, CSV_DECIMAL_COMMA),
                           point = find_evidence(columns, CSV_DECIMAL_POINT),
                           both = find_evidence(columns, CSV_DECIMAL_AUTO);
  const bool has_both = comma.line > 0 && point.line > 0;
  columns->decimal = comma.line > 0 ? CSV_DECIMAL_COMMA : CSV_DECIMAL_POINT;
  if (!has_both && (comma.line > 0 || point.line > 0 || both.line == 0)) return true;
  const uint64_t line = has_both ? comma.line : both.line;
  bytes_append_string(csv_offer(csv, "decimal", line), "comma");
  bytes_append_string(csv_offer(csv, "decimal", line), "point");
  if (has_both) {
    bytes_printf(why, "line %" PRIu64 " has ", comma.line);
    csv_show(comma.text, why);
    bytes_printf(why, " and line %" PRIu64 " has ", point.line);
    csv_show(point.text, why);
    bytes_append_string(why,
                        ". Say which are numbers, --decimal=comma or --decimal=point; the others stay text");
    return false;
  }
  bytes_printf(why, "line %" PRIu64 " has ", both.line);
  csv_show(both.text, why);
  bytes_append_string(why,
                      ", which is more than a thousand with one decimal sign and less with the other. Say "
                      "--decimal=comma or --decimal=point");
  return false;
}

/* True if the last row has the sum of a column, and is unlike the others: an empty row stands before it, or
 * it lacks something that all others have, or it has the word for it. */
static bool is_total(const struct csv_columns *columns) {
  static const char *const words[] = {"tota", "sum", "gesamt"}; /* total, totale, summe, suma, gesamtsumme */
  bool has_sum = false, is_unlike = columns->is_last_apart;
  for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
    const size_t n = strlen(words[i]);
    const struct slice first = columns->last_first;
    if (first.n >= n && slice_is_caseless((struct slice){first.at, n}, words[i])) is_unlike = true;
  }
  for (size_t i = 0; i < columns->n; i++) {
    const struct csv_column *column = &columns->all[i];
    const double sum = column->sums[columns->decimal], last = column->last[columns->decimal];
    if (column->kind == CSV_NUMBERS && last != 0 && fabs(sum - last) <= 1e-9 * fabs(last)) has_sum = true;
    if (!column->is_filled_last && column->filled == columns->rows - 1) is_unlike = true;
  }
  return columns->rows > 2 && has_sum && is_unlike;
}

/* Offers to name the column in an option, behind those that are there already. */
static void offer_column(struct csv *csv, const char *option, const char *others, uint64_t line,
                         struct slice name) {
  struct bytes *value = csv_offer(csv, option, line);
  if (others != NULL) bytes_printf(value, "%s,", others);
  bytes_append_slice(value, name);
}

bool csv_columns_decide(struct csv *csv, const struct csv_options *options, struct bytes *why) {
  struct csv_columns *columns = &csv->columns;
  columns->decimal = options->decimal;
  if (options->decimal == CSV_DECIMAL_AUTO && !find_decimal(csv, why)) return false;
  for (size_t i = 0; i < columns->n; i++) {
    struct csv_column *column = &columns->all[i];
    if (column->stays_text || column->filled == 0) continue;
    if (column->booleans == column->filled) column->kind = CSV_BOOLEANS;
    if (!is_numeric(column, columns->decimal)) continue;
    const struct csv_example *other = &column->no_number[columns->decimal];
    if (other->line > 0) {
      const struct slice name = slice_of_bytes(&column->name);
      bytes_printf(why, "line %" PRIu64 " has ", other->line);
      csv_show(other->text, why);
      bytes_append_string(why, " in the column ");
      csv_show(name, why);
      bytes_append_string(
          why,
          column->has_numbers
              ? ", which has numbers. Correct or empty that cell, or keep the column as text, with --text "
                "and its name"
              : ", where most are numbers. Correct or empty that cell, keep the column as text, with --text "
                "and its name, or leave such words out, with --numbers and its name");
      offer_column(csv, "text", options->text, other->line, name);
      if (!column->has_numbers) offer_column(csv, "numbers", options->numbers, other->line, name);
      return false;
    }
    column->kind = CSV_NUMBERS;
  }

  size_t filled_n = 0;
  for (size_t i = 0; i < columns->n; i++) filled_n += columns->all[i].filled > 0;
  const bool has_total = is_total(columns), has_note = columns->is_block_thin && filled_n > 2;
  if (options->last > 0 || (!has_total && !has_note)) return true;
  const uint64_t before = has_total ? columns->before_line : columns->block_line;
  bytes_append_u64(csv_offer(csv, "last", before), before);
  bytes_append_u64(csv_offer(csv, "last", columns->last_line), columns->last_line);
  bytes_printf(
      why,
      "line %" PRIu64 " %s. If it is no row of the table, say --last=%" PRIu64 "; if it is, --last=%" PRIu64,
      columns->last_line, has_total ? "has the sum of those above" : "has one cell, and stands apart", before,
      columns->last_line);
  return false;
}

void csv_columns_close(struct csv_columns *columns) {
  for (size_t i = 0; i < columns->n; i++) {
    bytes_close(&columns->all[i].name);
    bytes_close(&columns->all[i].member);
  }
  free(columns->all);
  *columns = (struct csv_columns){0};
}
