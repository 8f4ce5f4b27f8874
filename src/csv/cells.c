#include "csv/internal.h"

/* ---- Numbers as people write them: 1.234,50 and 1,234.50 are the same, and 1.234 is one of two ---- */

enum {
  GROUP_DIGITS = 3,
  DIGITS_MAX = 15,         /* of a number in a double, which is what spreadsheets and JavaScript have */
  SHORTENED_EXPONENT = 11, /* from here on spreadsheets write a whole number with an exponent */
  SIGNS_MAX = 8,           /* on each side of a number */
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

bool csv_is_code(struct slice text) {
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

/* True for four numbers up to 255 with points between them. 192.168.178.101 looks like groups of thousands.
 */
static bool is_address(struct slice text) {
  for (size_t part = 1;; part++) {
    uint64_t value;
    const size_t n = digits(text);
    if (!slice_to_u64((struct slice){text.at, n}, &value) || value > 255 || (n > 1 && *text.at == '0'))
      return false;
    pass(&text, n);
    if (part == 4 || !begins(text, ".")) return part == 4 && text.n == 0;
    pass(&text, 1);
  }
}

/* Reads a number without a sign. False: a part of it may have been appended. */
static bool read_number(struct slice text, enum csv_decimal decimal, bool is_told, struct bytes *out) {
  const char *point = decimal == CSV_DECIMAL_COMMA ? "," : ".",
             *comma = decimal == CSV_DECIMAL_COMMA ? "." : ",";
  const size_t n = digits(text);
  if ((n > 1 && *text.at == '0') || csv_is_code(text) || (!is_told && is_address(text))) return false;
  bytes_append_slice(out, n > 0 ? (struct slice){text.at, n} : slice_of("0"));

  /* A sign may stand between thousands and hundreds, the same one between all groups. A space is believed
   * only beside a decimal sign, or where it is told: 555 123 456 may be a telephone's. */
  const bool may_have_groups = n > 0 && n <= GROUP_DIGITS && *text.at != '0';
  pass(&text, n);
  const size_t space_n = csv_space(text);
  const struct slice sign = {text.at, begins(text, "'")   ? 1
                                      : begins(text, "’") ? strlen("’")
                                                          : begins(text, comma) + space_n};
  while (may_have_groups && sign.n > 0 && text.n >= sign.n && memcmp(text.at, sign.at, sign.n) == 0) {
    pass(&text, sign.n);
    if (digits(text) != GROUP_DIGITS) return false;
    bytes_append(out, text.at, GROUP_DIGITS);
    pass(&text, GROUP_DIGITS);
  }

  size_t decimals = 0;
  if (begins(text, point)) {
    pass(&text, 1);
    decimals = digits(text);
    if (decimals == 0 && !is_told) return false; /* 5. may be a rank */
    if (decimals > 0) bytes_append(out, ".", 1);
    bytes_append(out, text.at, decimals);
    pass(&text, decimals);
  }
  if (decimals == 0 && (n == 0 || (space_n > 0 && !is_told))) return false;
  if (text.n == 0) return true;

  /* 1.5e10 and 1e-05 have exponents, but 1E5 and 12E-5 may be codes. */
  if (sign.n > 0 || (*text.at != 'e' && *text.at != 'E')) return false;
  struct slice exponent = {text.at + 1, text.n - 1};
  const bool has_sign = begins(exponent, "+") || begins(exponent, "-");
  pass(&exponent, has_sign);
  bytes_append_slice(out, text);
  return exponent.n > 0 && digits(exponent) == exponent.n &&
         (is_told || decimals > 0 || (n == 1 && has_sign && exponent.n > 1));
}

bool csv_is_shortened(struct slice text) {
  uint64_t exponent;
  size_t decimals = 0;
  if (digits(text) != 1) return false;
  pass(&text, 1);
  if (begins(text, ".") || begins(text, ",")) {
    pass(&text, 1);
    decimals = digits(text);
    pass(&text, decimals);
  }
  return begins(text, "E+") && slice_to_u64((struct slice){text.at + 2, text.n - 2}, &exponent) &&
         exponent >= SHORTENED_EXPONENT && decimals < exponent;
}

/* ---- Numbers with signs beside them, in columns of which the user says that they have numbers ---- */

/* Takes a minus and the sign of a currency or of a percentage from both ends: -$9.50, 9,50 €, 12%, EUR 9.50,
 * SAP's 9,50-, and the (9.50) of accountants. */
static struct slice strip_signs(struct slice text, bool *is_negative) {
  static const char *const signs[] = {" ",  "\xC2\xA0", "\xE2\x80\xAF", "%",  "€",   "$", "£",
                                      "¥",  "₹",        "₽",          "₺",  "₴",   "₩", "kr.",
                                      "kr", "zł",       "Kč",           "Ft", "Fr.", "US"};
  *is_negative = false;
  for (size_t n = 0, round = 0; n != text.n && round < SIGNS_MAX; round++) {
    n = text.n;
    while (begins(text, " ")) pass(&text, 1); /* accountants put the sign at the edge of the cell */
    if (begins(text, "+")) pass(&text, 1);
    for (size_t i = 0; i < 2 && text.n >= 3; i++) {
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

/* True for a dash beside the sign of a currency, which is how Excel's format for accountants shows 0. */
static bool is_dash_for_zero(struct slice text) {
  bool is_negative;
  return text.n > 1 && memchr(text.at, '-', text.n) != NULL && memchr(text.at, '%', text.n) == NULL &&
         strip_signs(text, &is_negative).n == 0;
}

/* A cell in quotes keeps its spaces, as in " - ". */
static struct slice trim(struct slice text) {
  while (begins(text, " ")) pass(&text, 1);
  while (ends(text, " ")) text.n--;
  return text;
}

bool csv_number(struct slice text, enum csv_decimal decimal, bool is_told, struct bytes *out) {
  const size_t out_n = out->n;
  bool is_negative = minus(text) > 0;
  if (is_told && is_dash_for_zero(trim(text))) {
    bytes_append(out, "0", 1);
    return true;
  }
  if (is_told)
    text = strip_signs(text, &is_negative);
  else
    pass(&text, minus(text));
  if (is_negative) bytes_append(out, "-", 1);
  if (read_number(text, decimal, is_told, out)) return true;
  out->n = out_n;
  return false;
}

bool csv_is_word(struct slice text) {
  if (begins(text, "#")) return digits((struct slice){text.at + 1, text.n - 1}) == 0;
  for (size_t i = 0; i < text.n; i++)
    if (text.at[i] >= '0' && text.at[i] <= '9') return false;
  return !is_dash_for_zero(trim(text));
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
