/* Reduces a key to the text that a spreadsheet or an export leaves alone, so that its spellings can be
 * compared. */
#include "csv/internal.h"
#include "csv/near_keys.h"

#include <inttypes.h>
#include <utf8proc.h>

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
  if (text.n == point + 1) text.n = point;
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

/* ---- Scientific notation ---- */

enum { EXPONENT_DIGITS_MAX = 3 };
enum { SCIENTIFIC_INTEGER_DIGITS_MIN = 12 }; /* a spreadsheet shows a shorter integer in full */

static bool read_exponent(struct slice text, uint64_t *exponent) {
  return text.n > 0 && text.n <= EXPONENT_DIGITS_MAX && count_digits(text) == text.n &&
         slice_to_u64(text, exponent);
}

/* For a text such as 1.20E+04 or 1,20E+004, appends 120E+4, and returns the number of digits before the E.
 * Returns 0 for any other text. */
static size_t read_scientific(struct slice text, struct bytes *out) {
  if (count_digits(text) != 1 || text.n < strlen("1E+04")) return 0;
  struct slice rest = behind(text, 1);
  if (*rest.at == '.' || *rest.at == ',') rest = behind(rest, 1);
  const struct slice fraction = {rest.at, count_digits(rest)};
  rest = behind(rest, fraction.n);

  uint64_t exponent;
  if (fraction.n >= CSV_DIGITS_MAX || rest.n < strlen("E+04") || (*rest.at != 'E' && *rest.at != 'e') ||
      rest.at[1] != '+' || !read_exponent(behind(rest, strlen("E+")), &exponent))
    return 0;
  bytes_printf(out, "%c%.*sE+%" PRIu64, *text.at, (int)fraction.n, fraction.at, exponent);
  return 1 + fraction.n;
}

void csv_make_scientific(struct bytes *text, size_t begin, size_t digits_n) {
  assert(digits_n > 0 && digits_n <= CSV_DIGITS_MAX);
  if (text->n > begin && text->data[begin] == '-') begin++;
  const struct slice key = {bytes_text(text) + begin, text->n - begin};
  const size_t own_n = count_digits(key);
  uint64_t exponent = 0;
  const bool has_exponent = own_n > 0 && own_n < key.n && (key.at[own_n] == 'E' || key.at[own_n] == 'e') &&
                            read_exponent(behind(key, own_n + 1), &exponent);
  if (!has_exponent && (own_n < key.n || own_n < SCIENTIFIC_INTEGER_DIGITS_MIN)) return;
  exponent += own_n - 1;

  uint64_t digits = 0, limit = 1;
  for (size_t i = 0; i < digits_n; i++, limit *= 10)
    digits = digits * 10 + (i < own_n ? (uint64_t)(key.at[i] - '0') : 0);
  if (digits_n < own_n && key.at[digits_n] >= '5') digits++;
  /* 9.996 is rounded to 10.0. */
  if (digits == limit) {
    digits /= 10;
    exponent++;
  }
  text->n = begin;
  bytes_printf(text, "%" PRIu64 "E+%" PRIu64, digits, exponent);
}

/* ---- The bare text ---- */

/* Returns the text in Unicode's form NFKC and without invisible characters, which the caller frees; or NULL
 * if the text stays as it is. */
static char *normalise(struct slice *text) {
  enum { BYTES_MAX = 512 }; /* sorting a run of accents takes quadratic time */
  size_t ascii_n = 0;
  while (ascii_n < text->n && (uint8_t)text->at[ascii_n] < 0x80) ascii_n++;
  if (ascii_n == text->n || text->n > BYTES_MAX) return NULL;

  utf8proc_uint8_t *normal = NULL;
  const utf8proc_ssize_t n =
      utf8proc_map((const utf8proc_uint8_t *)text->at, (utf8proc_ssize_t)text->n, &normal,
                   UTF8PROC_STABLE | UTF8PROC_COMPOSE | UTF8PROC_COMPAT | UTF8PROC_IGNORE);
  if (n >= 0) *text = (struct slice){(const char *)normal, (size_t)n};
  return (char *)normal;
}

struct csv_bare_key csv_bare_key(struct slice whole, bool prefers_thousands, struct bytes *out) {
  const struct slice trimmed = without_white_space(whole);
  struct slice text = trimmed;
  char *normal = normalise(&text);
  struct csv_bare_key key = {.text = without_white_space(text), .is_normalised = !slice_equal(text, trimmed)};
  /* An export of a key that has kept an earlier export's apostrophe has two. */
  while (csv_has_export_mark(key.text)) {
    key.text = without_white_space(behind(key.text, 1));
    key.apostrophes_n++;
  }
  key.is_padded = trimmed.n < whole.n || key.apostrophes_n > 0;

  /* Some programs write a key as a formula, so that a spreadsheet keeps its zeros. */
  const size_t formula_bytes = strlen("=\"\"");
  key.is_formula =
      key.text.n > formula_bytes && memcmp(key.text.at, "=\"", 2) == 0 && key.text.at[key.text.n - 1] == '"';
  if (key.is_formula) key.text = (struct slice){key.text.at + 2, key.text.n - formula_bytes};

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
  key.scientific_digits_n = read_scientific(key.text, &number);
  if (key.scientific_digits_n > 0 || read_formatted_number(key.text, &number))
    key.text = slice_of_bytes(&number);
  drop_needless_fraction(&key);

  const size_t begin = out->n;
  if (has_minus) bytes_append_string(out, "-");
  bytes_append_slice(out, key.text);
  key.text = (struct slice){bytes_text(out) + begin, out->n - begin};
  free(normal);
  bytes_close(&number);
  return key;
}
