#include "csv/internal.h"

#include <utf8proc.h>

/* ---- Localised numbers: 1.234,50 equals 1,234.50, and 1.234 is ambiguous ---- */

enum {
  GROUP_DIGITS = 3,
  SHORTENED_EXPONENT = 11, /* spreadsheets write integers from 10^11 up with an exponent */
  SIGNS_MAX = 8,           /* symbols that are stripped from each side of a number */
};

static size_t digits(struct slice text) {
  size_t n = 0;
  while (n < text.n && text.at[n] >= '0' && text.at[n] <= '9') n++;
  return n;
}

static void skip(struct slice *text, size_t n) {
  text->at += n;
  text->n -= n;
}

/* The text is not empty. An invalid character is unassigned. */
static utf8proc_category_t category_of_first(struct slice text) {
  utf8proc_int32_t character;
  utf8proc_iterate((const uint8_t *)text.at, (utf8proc_ssize_t)text.n, &character);
  return utf8proc_category(character);
}

bool csv_is_code(struct slice text) {
  return digits(text) == text.n && ((text.n > 1 && *text.at == '0') || text.n > CSV_DIGITS_MAX);
}

bool csv_is_integer(struct slice text) {
  if (text.n > 1 && *text.at == '-' && text.at[1] != '0') skip(&text, 1);
  return text.n > 0 && digits(text) == text.n && !csv_is_code(text);
}

bool csv_is_long_integer(struct slice text) {
  if (text.n > 1 && *text.at == '-' && text.at[1] != '0') skip(&text, 1);
  return text.n > 0 && digits(text) == text.n && (text.n == 1 || *text.at != '0');
}

static bool begins(struct slice text, const char *s) {
  return text.n >= strlen(s) && memcmp(text.at, s, strlen(s)) == 0;
}

static bool ends(struct slice text, const char *s) {
  return text.n >= strlen(s) && memcmp(text.at + text.n - strlen(s), s, strlen(s)) == 0;
}

/* Returns the length of a leading minus, or 0. Swedish, Norwegian and Finnish locales write U+2212. */
static size_t minus(struct slice text) {
  if (begins(text, "-")) return 1;
  return begins(text, "−") ? strlen("−") : 0;
}

/* True for an IPv4 address. 192.168.178.101 would otherwise pass for a number with thousands separators. */
static bool is_address(struct slice text) {
  if (text.n < strlen("0.0.0.0")) return false;
  for (size_t part = 1;; part++) {
    uint64_t value;
    const size_t n = digits(text);
    if (!slice_to_u64((struct slice){text.at, n}, &value) || value > 255 || (n > 1 && *text.at == '0'))
      return false;
    skip(&text, n);
    if (part == 4 || !begins(text, ".")) return part == 4 && text.n == 0;
    skip(&text, 1);
  }
}

/* Returns the length of the thousands separator that starts the text, or 0. */
static size_t thousands_separator(struct slice text, enum csv_decimal decimal) {
  if (begins(text, "'") || begins(text, decimal == CSV_DECIMAL_COMMA ? "." : ",")) return 1;
  if (begins(text, "’")) return strlen("’");
  return csv_space(text);
}

/* True if the text, which begins with e or E, is an exponent. Without decimals, only the form 1e-05 counts,
 * since 1E5 and 12E-5 may be codes; `is_number` says that the cell cannot be a code. */
static bool is_exponent(struct slice text, size_t integer_digits, bool is_number) {
  skip(&text, 1);
  const bool has_sign = begins(text, "+") || begins(text, "-");
  if (has_sign) skip(&text, 1);
  if (text.n == 0 || digits(text) != text.n) return false;
  return is_number || (integer_digits == 1 && has_sign && text.n > 1);
}

/* Appends an unsigned number in JSON syntax. On failure, returns false and may have appended a part. */
static bool read_number(struct slice text, enum csv_decimal decimal, bool allows_symbols, struct bytes *out) {
  const char *point = decimal == CSV_DECIMAL_COMMA ? "," : ".";
  const size_t n = digits(text);
  if ((n > 1 && *text.at == '0') || csv_is_code(text) || (!allows_symbols && is_address(text))) return false;
  bytes_append_slice(out, n > 0 ? (struct slice){text.at, n} : slice_of("0"));

  /* All thousands separators must be the same. A space counts as one only if the number has decimals or the
   * column is declared numeric, because 555 123 456 may be a phone number. */
  const bool may_have_groups = n > 0 && n <= GROUP_DIGITS && *text.at != '0';
  skip(&text, n);
  const struct slice separator = {text.at, thousands_separator(text, decimal)};
  const bool has_space = csv_space(separator) > 0;
  while (may_have_groups && separator.n > 0 && text.n >= separator.n &&
         memcmp(text.at, separator.at, separator.n) == 0) {
    skip(&text, separator.n);
    if (digits(text) != GROUP_DIGITS) return false;
    bytes_append(out, text.at, GROUP_DIGITS);
    skip(&text, GROUP_DIGITS);
  }

  size_t decimals = 0;
  if (begins(text, point)) {
    skip(&text, 1);
    decimals = digits(text);
    if (decimals == 0 && !allows_symbols) return false; /* "5." may be an ordinal */
    if (decimals > 0) bytes_append(out, ".", 1);
    bytes_append(out, text.at, decimals);
    skip(&text, decimals);
  }
  if (decimals == 0 && (n == 0 || (has_space && !allows_symbols))) return false;
  if (text.n == 0) return true;

  /* Only an exponent may follow, and only in a number without thousands separators. */
  if (separator.n > 0 || (*text.at != 'e' && *text.at != 'E')) return false;
  bytes_append_slice(out, text);
  return is_exponent(text, n, allows_symbols || decimals > 0);
}

bool csv_is_shortened(struct slice text) {
  uint64_t exponent;
  size_t decimals = 0;
  if (digits(text) != 1) return false;
  skip(&text, 1);
  if (begins(text, ".") || begins(text, ",")) {
    skip(&text, 1);
    decimals = digits(text);
    skip(&text, decimals);
  }
  return begins(text, "E+") && slice_to_u64((struct slice){text.at + 2, text.n - 2}, &exponent) &&
         exponent >= SHORTENED_EXPONENT && decimals < exponent;
}

/* ---- Numbers with symbols, in columns that the user declared numeric ---- */

enum { CURRENCY_CODE_BYTES = sizeof "EUR" - 1 };

static bool is_currency_code(const char *letters) {
  for (size_t i = 0; i < CURRENCY_CODE_BYTES; i++)
    if (letters[i] < 'A' || letters[i] > 'Z') return false;
  return true;
}

static void note_unit(struct slice *unit, struct slice sign) {
  if (unit->n == 0 && csv_space(sign) == 0) *unit = sign;
}

/* Strips minus, currency and percent signs from both ends: -$9.50, 9,50 €, 12%, EUR 9.50, SAP's 9,50-, and
 * the accounting format (9.50). *unit gets the first currency or percent sign, unless it has one. */
static struct slice strip_symbols(struct slice text, bool *is_negative, struct slice *unit) {
  static const char *const signs[] = {" ",  "\xC2\xA0", "\xE2\x80\xAF", "%",  "€",   "$", "£",
                                      "¥",  "₹",        "₽",          "₺",  "₴",   "₩", "kr.",
                                      "kr", "zł",       "Kč",           "Ft", "Fr.", "US"};
  *is_negative = false;
  /* Symbols come in any order, so the rounds continue until one strips nothing. */
  for (size_t n = 0, round = 0; n != text.n && round < SIGNS_MAX; round++) {
    n = text.n;
    while (begins(text, " ")) skip(&text, 1); /* the accounting format pads the symbol with spaces */
    if (begins(text, "+")) skip(&text, 1);
    if (text.n >= CURRENCY_CODE_BYTES && is_currency_code(text.at)) {
      note_unit(unit, (struct slice){text.at, CURRENCY_CODE_BYTES});
      skip(&text, CURRENCY_CODE_BYTES);
    }
    if (text.n >= CURRENCY_CODE_BYTES && is_currency_code(text.at + text.n - CURRENCY_CODE_BYTES)) {
      text.n -= CURRENCY_CODE_BYTES;
      note_unit(unit, (struct slice){text.at + text.n, CURRENCY_CODE_BYTES});
    }
    for (size_t i = 0; i < sizeof signs / sizeof *signs; i++) {
      const size_t before_n = text.n;
      if (begins(text, signs[i])) skip(&text, strlen(signs[i]));
      if (ends(text, signs[i])) text.n -= strlen(signs[i]);
      if (text.n < before_n) note_unit(unit, slice_of(signs[i]));
    }
    if (*is_negative) continue; /* A second minus stays, so that the cell is no number. */
    const bool has_brackets = begins(text, "(") && ends(text, ")");
    *is_negative = has_brackets || minus(text) > 0 || ends(text, "-");
    if (has_brackets)
      text = (struct slice){text.at + 1, text.n - 2};
    else if (minus(text) > 0)
      skip(&text, minus(text));
    else if (*is_negative)
      text.n--;
  }
  return text;
}

struct slice csv_find_unit(struct slice text) {
  struct slice unit = {0};
  strip_symbols(text, &(bool){false}, &unit);
  return unit;
}

/* True for a dash next to a currency sign, which is how Excel's accounting format shows 0. */
static bool is_dash_for_zero(struct slice text) {
  return text.n > 1 && memchr(text.at, '-', text.n) != NULL && memchr(text.at, '%', text.n) == NULL &&
         strip_symbols(text, &(bool){false}, &(struct slice){0}).n == 0;
}

/* A cell in quotes keeps its spaces, as in " - ". */
static struct slice trim(struct slice text) {
  while (begins(text, " ")) skip(&text, 1);
  while (ends(text, " ")) text.n--;
  return text;
}

bool csv_number(struct slice text, enum csv_decimal decimal, bool allows_symbols, struct bytes *out) {
  /* Most cells of text begin with a letter. */
  if (!allows_symbols && text.n > 0 && *text.at >= 'A' && *text.at <= 'z') return false;

  const size_t out_n = out->n;
  bool is_negative = minus(text) > 0;
  if (allows_symbols && is_dash_for_zero(trim(text))) {
    bytes_append(out, "0", 1);
    return true;
  }
  if (allows_symbols)
    text = strip_symbols(text, &is_negative, &(struct slice){0});
  else
    skip(&text, minus(text));
  if (is_negative) bytes_append(out, "-", 1);
  if (read_number(text, decimal, allows_symbols, out)) return true;
  out->n = out_n;
  return false;
}

bool csv_has_other_digits(struct slice text) {
  for (size_t i = 0; i < text.n; i++) {
    /* The characters from U+00C0 to U+063F, with Latin, Greek and Cyrillic, include no digits. */
    const uint8_t lead = (uint8_t)text.at[i];
    if (lead < 0xD9 && lead != 0xC2) continue;
    const utf8proc_category_t category = category_of_first((struct slice){text.at + i, text.n - i});
    if (category >= UTF8PROC_CATEGORY_ND && category <= UTF8PROC_CATEGORY_NO) return true;
  }
  return false;
}

bool csv_is_word(struct slice text) {
  if (begins(text, "#")) return digits((struct slice){text.at + 1, text.n - 1}) == 0;
  bool is_ascii = true;
  for (size_t i = 0; i < text.n; i++) {
    if ((uint8_t)(text.at[i] - '0') <= 9) return false;
    if ((uint8_t)text.at[i] >= 0x80) is_ascii = false;
  }
  if (!is_ascii && csv_has_other_digits(text)) return false;
  return !is_dash_for_zero(trim(text));
}

/* ---- Numbers in columns that the schema declares numeric ---- */

const char *csv_find_currency(struct slice text) {
  static const char *const signs[] = {"€", "$", "£", "¥", "₹"};
  text = trim(text);
  skip(&text, minus(text));
  for (size_t i = 0; i < sizeof signs / sizeof *signs; i++)
    if (begins(text, signs[i]) || ends(text, signs[i])) return signs[i];
  return NULL;
}

/* The cell cannot be a code, so it may have leading zeros and any length. Only the column's one currency is
 * dropped: a second one would be another unit, and 12% may mean 0.12. */
static bool read_declared_number(struct slice text, enum csv_decimal decimal, const char *currency,
                                 struct bytes *out) {
  text = trim(text);
  if (minus(text) > 0) bytes_append(out, "-", 1);
  skip(&text, begins(text, "+") ? 1 : minus(text));
  if (currency != NULL && begins(text, currency)) {
    skip(&text, strlen(currency));
    skip(&text, csv_space(text));
  } else if (currency != NULL && ends(text, currency)) {
    text = csv_without_last_spaces((struct slice){text.at, text.n - strlen(currency)});
  }
  /* 00,500 may be 500 or 0.5. So it keeps its zeros, which make it no number. */
  const size_t n = digits(text);
  const bool may_be_grouped =
      n < text.n && digits((struct slice){text.at + n + 1, text.n - n - 1}) == GROUP_DIGITS;
  while (!may_be_grouped && digits(text) > 1 && *text.at == '0') skip(&text, 1);
  if (text.n == 0 || digits(text) < text.n) return read_number(text, decimal, true, out);
  bytes_append_slice(out, text);
  return true;
}

bool csv_column_number(const struct csv_column *column, struct slice text, enum csv_decimal decimal,
                       struct bytes *out) {
  const size_t out_n = out->n;
  if (csv_number(text, decimal, column->has_numbers, out)) return true;
  if (column->is_declared && read_declared_number(text, decimal, column->currency, out)) return true;
  out->n = out_n;

  /* Beside stored numbers, length alone makes no code. A leading zero does, and would be lost. */
  if (column->stored_kinds != KIND_NUMBER || !csv_is_long_integer(text)) return false;
  bytes_append_slice(out, text);
  return true;
}

/* ---- Text ---- */

bool csv_has_export_mark(struct slice text) {
  if (text.n < 2 || *text.at != '\'') return false;
  skip(&text, 1);
  const uint8_t first = (uint8_t)*text.at;
  if (first < 0x80) return first <= ' ' || strchr("=+-@'[{", first) != NULL || digits(text) == text.n;
  /* Unusual spaces and full-width signs get the mark too. A letter does not, as in 'École'. */
  const utf8proc_category_t category = category_of_first(text);
  return category < UTF8PROC_CATEGORY_LU || category > UTF8PROC_CATEGORY_LO;
}

/* ---- Times ---- */

bool csv_is_other_time(struct slice text) {
  static const char form[] = "0000-00-00 00:00";
  if (text.n < strlen(form)) return false;
  for (size_t i = 0; i < strlen(form); i++) {
    const char c = text.at[i] == 'T' ? ' ' : text.at[i];
    if (form[i] == '0' ? c < '0' || c > '9' : c != form[i]) return false;
  }
  return text.at[strcspn(form, " ")] == ' ' || memchr(text.at, ',', text.n) != NULL;
}

/* ---- True and false ---- */

bool csv_boolean(struct slice text, bool *is_true) {
  /* Localised spreadsheets write these words for TRUE and FALSE. */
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

bool csv_declared_boolean(struct slice text, bool *is_true) {
  static const struct {
    const char *yes, *no;
  } words[] = {{"t", "f"},         {"1", "0"},     {"yes", "no"},
               {"y", "n"},         {"on", "off"},  {"ja", "nein"},
               {"wahr", "falsch"}, {"oui", "non"}, {"checked", "unchecked"},
               {"1.0", "0.0"}};
  text = trim(text);
  for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
    *is_true = slice_is_caseless(text, words[i].yes);
    if (*is_true || slice_is_caseless(text, words[i].no)) return true;
  }
  return csv_boolean(text, is_true);
}
