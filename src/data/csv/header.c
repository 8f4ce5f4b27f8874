/* No file says which of its lines are headers. A list may have none, so that its first row would be lost.
 * Files that were joined have several, which would be stored as documents. */
#include "csv/internal.h"

#include <inttypes.h>

enum { ROWS_COMPARED = 16 }; /* with the header; the first row alone may have gaps */

bool csv_should_ask_header(struct csv *csv) {
  const bool is_first = csv->options.header == 0 && csv->options.columns == NULL && !csv->check->asks_header;
  csv->check->asks_header = true;
  return is_first;
}

void csv_offer_header(struct csv_question *question, const char *effect) {
  char digits[U64_DIGITS_MAX];
  csv_offer(question, "header", CSV_SETS, slice_of_u64(question->line, digits), "%s", effect);
  csv_offer(question, "header", CSV_ASKS, slice_of("LINE"), "the column names are in a later line");
  csv_offer(question, "columns", CSV_ASKS, slice_of("NAME,..."), "the file has no header; name its columns");
}

/* ---- A header that looks like data ---- */

static bool is_digit(char c) {
  return c >= '0' && c <= '9';
}

static bool is_email_address(struct slice text) {
  const char *sign = memchr(text.at, '@', text.n);
  return sign != NULL && sign > text.at && memchr(text.at, ' ', text.n) == NULL &&
         memchr(sign, '.', text.n - (size_t)(sign - text.at)) != NULL;
}

static bool is_url(struct slice text) {
  return text.n > strlen("https://") &&
         (memcmp(text.at, "http://", 7) == 0 || memcmp(text.at, "https://", 8) == 0);
}

static bool is_uuid(struct slice text) {
  static const char form[] = "00000000-0000-0000-0000-000000000000";
  if (text.n != strlen(form)) return false;
  for (size_t i = 0; i < text.n; i++)
    if (form[i] == '-' ? text.at[i] != '-' : hex_digit(text.at[i]) < 0) return false;
  return true;
}

/* True if both texts have digits, and differ only in those, as two dates, amounts or article numbers do. */
static bool differ_only_in_digits(struct slice a, struct slice b) {
  bool has_digits = false;
  size_t i = 0, j = 0;
  while (i < a.n && j < b.n) {
    if (is_digit(a.at[i]) && is_digit(b.at[j])) {
      has_digits = true;
      while (i < a.n && is_digit(a.at[i])) i++;
      while (j < b.n && is_digit(b.at[j])) j++;
    } else if (a.at[i++] != b.at[j++]) {
      return false;
    }
  }
  return has_digits && i == a.n && j == b.n;
}

/* A date alone proves nothing, since a sheet may have a column of numbers for each day. */
static bool are_alike(struct slice name, struct slice cell) {
  bool is_true;
  if (name.n == 0 || cell.n == 0) return false;
  return differ_only_in_digits(name, cell) || (is_email_address(name) && is_email_address(cell)) ||
         (is_url(name) && is_url(cell)) || (is_uuid(name) && is_uuid(cell)) ||
         (csv_boolean(name, &is_true) && csv_boolean(cell, &is_true));
}

static void ask_about_name(struct csv *csv, struct slice name) {
  if (!csv_should_ask_header(csv)) return;
  csv_offer_header(csv_ask(csv, csv->columns.line, "should have the column names, but %s looks like data",
                           csv_show(name).text),
                   "use this line as the header");
}

/* In a file of one column, a row that equals the header may as well be a word of the list. */
static void ask_about_repeated_name(struct csv *csv) {
  char digits[U64_DIGITS_MAX];
  if (!csv_should_ask_header(csv)) return;
  csv_offer(csv_ask(csv, csv->row.line, "repeats the header. If it is the header of another file, delete it"),
            "header", CSV_SETS, slice_of_u64(csv->columns.line, digits),
            "only line %" PRIu64 " is a header; import this one as a row", csv->columns.line);
}

void csv_compare_with_header(struct csv *csv) {
  const struct csv_columns *columns = &csv->columns;
  const struct csv_row *row = &csv->row;
  if (columns->named_n == 1 && slice_equal(row->cells[0].text, columns->all[0].heading))
    ask_about_repeated_name(csv);
  if (csv->documents >= ROWS_COMPARED) return;
  for (size_t i = 0; i < columns->n && i < row->cells_n; i++)
    if (are_alike(columns->all[i].heading, row->cells[i].text)) ask_about_name(csv, columns->all[i].heading);
}

void csv_check_lone_header(struct csv *csv) {
  for (size_t i = 0; i < csv->columns.n; i++) {
    const struct slice name = csv->columns.all[i].heading;
    if (name.n > 0 && (is_digit(*name.at) || is_email_address(name) || is_url(name) || is_uuid(name)))
      ask_about_name(csv, name);
  }
}

/* ---- A first row that looks like a header ---- */

void csv_compare_with_first_row(struct csv *csv, const struct csv_row *first) {
  const struct csv_row *names = &csv->row;
  size_t found_n = 0;
  for (size_t i = 0; i < names->cells_n; i++) {
    const struct slice name = names->cells[i].text;
    size_t j = 0;
    while (j < first->cells_n && !slice_equal_caseless(name, first->cells[j].text)) j++;
    if (name.n > 0 && j < first->cells_n) found_n++;
  }
  /* The user may have respelled some names, while a row of data hardly has most of them. */
  if (2 * found_n <= names->cells_n) return;

  char digits[U64_DIGITS_MAX];
  const char *dashes = csv_dashes(csv);
  struct csv_question *question = csv_ask(
      csv, first->line, "has the names that %scolumns gives, so the file has a header. Leave %scolumns out",
      csv->options.is_request ? "the parameter " : dashes, dashes);
  csv_offer(question, "header", CSV_SETS, slice_of_u64(first->line, digits),
            "skip this line, and use the given names in its place");
}

/* ---- A repeated header ---- */

bool csv_repeats_header(const struct csv *csv) {
  const struct csv_columns *columns = &csv->columns;
  const struct csv_row *row = &csv->row;
  if (columns->named_n < 2 || row->cells_n < columns->named_n) return false;
  for (size_t i = 0; i < row->cells_n; i++)
    if (!slice_equal(row->cells[i].text, i < columns->n ? columns->all[i].heading : (struct slice){0}))
      return false;
  return true;
}
