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

/* Makes 1.5 of 1.500, and 1 of 1.00. Any text but such a number stays. */
static void drop_needless_fraction(struct csv_bare_key *key) {
  struct slice text = key->text;
  const size_t point = count_digits(text);
  if (point == 0 || point == text.n || text.at[point] != '.') return;
  const struct slice fraction = behind(text, point + 1);
  if (count_digits(fraction) != fraction.n) return;

  while (text.at[text.n - 1] == '0') text.n--;
  if (text.n == point + 1)
    text.n = point;
  else
    key->last_zeros_n += key->text.n - text.n;
  key->text = text;
}

/* Appends the JSON for a number with thousands separators or a decimal comma. Returns false for other text.
 * A sign that may separate thousands is taken to do so. */
static bool read_formatted_number(struct slice text, struct bytes *out) {
  if (count_digits(text) == 0 || count_digits(text) == text.n) return false;
  /* Only a number with symbols may have spaces between its groups, but a symbol is part of a key. */
  if (count_digits(behind(text, text.n - 1)) == 0) return false;

  const bool has_comma = memchr(text.at, ',', text.n) != NULL;
  return (has_comma && csv_number(text, CSV_DECIMAL_POINT, true, out)) ||
         csv_number(text, CSV_DECIMAL_COMMA, true, out);
}

struct csv_bare_key csv_bare_key(struct slice text, bool prefers_thousands, struct bytes *out) {
  struct csv_bare_key key = {.text = without_white_space(text)};
  /* An export of a key that has kept an earlier export's apostrophe has two. */
  while (csv_has_export_mark(key.text)) {
    key.text = without_white_space(behind(key.text, 1));
    key.apostrophes_n++;
  }
  key.is_padded = key.text.n < text.n;

  /* A spreadsheet keeps the minus of a number, and drops the plus, even that of a phone number. */
  const bool may_have_sign = key.text.n > 1 && count_digits(behind(key.text, 1)) > 0;
  const bool has_minus = may_have_sign && *key.text.at == '-';
  key.has_plus = may_have_sign && *key.text.at == '+';
  if (has_minus || key.has_plus) key.text = behind(key.text, 1);

  /* The last digit stays, as in 0 and 0.5. */
  const size_t digits_n = count_digits(key.text);
  while (key.zeros_n + 1 < digits_n && key.text.at[key.zeros_n] == '0') key.zeros_n++;
  key.text = behind(key.text, key.zeros_n);

  struct bytes number = {0};
  if (!prefers_thousands) drop_needless_fraction(&key);
  if (read_formatted_number(key.text, &number)) key.text = slice_of_bytes(&number);
  drop_needless_fraction(&key);

  out->n = 0;
  if (has_minus) bytes_append_string(out, "-");
  bytes_append_slice(out, key.text);
  key.text = slice_of_bytes(out);
  bytes_close(&number);
  return key;
}
