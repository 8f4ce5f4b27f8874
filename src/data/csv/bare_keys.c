/* Reduces a key to the text that a spreadsheet or an export leaves alone, so that its spellings can be
 * compared. */
#include "csv/internal.h"

static struct slice behind(struct slice text, size_t n) {
  return n > 0 ? (struct slice){text.at + n, text.n - n} : text;
}

static size_t count_digits(struct slice text) {
  size_t n = 0;
  while (n < text.n && text.at[n] >= '0' && text.at[n] <= '9') n++;
  return n;
}

/* A tab or a line break counts too, since it is as invisible in a spreadsheet. */
static struct slice without_white_space(struct slice text) {
  for (size_t n = 0; n != text.n;) {
    n = text.n;
    text = json_trim(csv_without_last_spaces(behind(text, csv_space(text))));
  }
  return text;
}

/* Returns 1.5 for 1.500, 1 for 1.00, and any text but such a number as it is. */
static struct slice without_needless_fraction(struct slice text) {
  const size_t point = count_digits(text);
  if (point == 0 || point == text.n || text.at[point] != '.') return text;
  const struct slice fraction = behind(text, point + 1);
  if (count_digits(fraction) != fraction.n) return text;

  while (text.at[text.n - 1] == '0') text.n--;
  if (text.n == point + 1) text.n = point;
  return text;
}

/* Turns an integer with thousands separators into its digits, which replace the contents of `buffer`. Returns
 * any other text as it is. */
static struct slice without_separators(struct slice text, struct bytes *buffer) {
  if (count_digits(text) == 0 || count_digits(text) == text.n) return text;
  struct bytes number = {0};
  for (enum csv_decimal decimal = CSV_DECIMAL_COMMA; decimal <= CSV_DECIMAL_POINT; decimal++) {
    number.n = 0;
    /* Only a number with symbols may have spaces between its groups, but a symbol is part of a key. */
    const bool ends_with_digit = count_digits(behind(text, text.n - 1)) == 1;
    if (!ends_with_digit || !csv_number(text, decimal, true, &number)) continue;
    if (count_digits(slice_of_bytes(&number)) < number.n) continue;

    buffer->n = 0;
    bytes_append_slice(buffer, slice_of_bytes(&number));
    text = slice_of_bytes(buffer);
    break;
  }
  bytes_close(&number);
  return text;
}

struct csv_bare_key csv_bare_key(const struct csv_column *column, struct bytes *buffer) {
  struct csv_bare_key key = {.text = without_white_space(slice_of_bytes(buffer))};
  /* An export of a key that has kept an earlier export's apostrophe has two. */
  while (csv_has_export_mark(key.text)) {
    key.text = without_white_space(behind(key.text, 1));
    key.apostrophes_n++;
  }

  /* The last digit stays, as in 0 and 0.5. */
  const size_t digits_n = count_digits(key.text);
  while (key.zeros_n + 1 < digits_n && key.text.at[key.zeros_n] == '0') key.zeros_n++;
  key.text = behind(key.text, key.zeros_n);

  /* Where either the file or the collection takes the keys for numbers, a program may have formatted them.
   * Beside stored numbers, 1.500 is more likely an integer. Beside stored text, it may come back as 1.5. */
  const size_t formatted_n = key.text.n;
  if (column->has_integer_keys) key.text = without_needless_fraction(without_separators(key.text, buffer));
  if (column->has_numeric_text) key.text = without_separators(without_needless_fraction(key.text), buffer);
  key.formatting_n = formatted_n - key.text.n;
  return key;
}
