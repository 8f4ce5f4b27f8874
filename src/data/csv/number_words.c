/* Spells a number out. Digits cannot explain a decimal separator, since each reader takes 1.200 in the way of
 * their own country. */
#include "csv/internal.h"

static const char *const ONES[] = {"zero",    "one",     "two",       "three",    "four",
                                   "five",    "six",     "seven",     "eight",    "nine",
                                   "ten",     "eleven",  "twelve",    "thirteen", "fourteen",
                                   "fifteen", "sixteen", "seventeen", "eighteen", "nineteen"};
static const char *const TENS[] = {NULL,    NULL,    "twenty",  "thirty", "forty",
                                   "fifty", "sixty", "seventy", "eighty", "ninety"};

static void append_integer(uint64_t n, struct bytes *out) {
  if (n < 20) {
    bytes_printf(out, " %s", ONES[n]);
  } else if (n < 100) {
    bytes_printf(out, " %s", TENS[n / 10]);
    if (n % 10 > 0) bytes_printf(out, "-%s", ONES[n % 10]);
  } else {
    const uint64_t unit = n < 1000 ? 100 : 1000;
    append_integer(n / unit, out);
    bytes_append_string(out, unit == 100 ? " hundred" : " thousand");
    if (n % unit > 0) append_integer(n % unit, out);
  }
}

bool csv_append_number_words(struct slice json, struct bytes *out) {
  enum { DIGITS_MAX = 6 }; /* on each side of the point; a longer number has only one reading */
  const bool is_negative = *json.at == '-';
  if (is_negative) json = (struct slice){json.at + 1, json.n - 1};
  const char *point = memchr(json.at, '.', json.n);
  const struct slice whole = {json.at, point != NULL ? (size_t)(point - json.at) : json.n};
  struct slice fraction = point != NULL ? (struct slice){point + 1, json.n - whole.n - 1} : slice_of("0");
  uint64_t n;
  if (whole.n > DIGITS_MAX || fraction.n > DIGITS_MAX) return false;
  if (!slice_to_u64(fraction, &n) || !slice_to_u64(whole, &n)) return false; /* it has an exponent */

  if (is_negative) bytes_append_string(out, " minus");
  append_integer(n, out);
  while (fraction.n > 0 && fraction.at[fraction.n - 1] == '0') fraction.n--;
  if (fraction.n > 0) bytes_append_string(out, " point");
  for (size_t i = 0; i < fraction.n; i++) append_integer((uint64_t)(fraction.at[i] - '0'), out);
  return true;
}
