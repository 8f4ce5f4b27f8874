#include "query/decimal.h"

#include "json/text.h"

enum {
  LIMB_DIGITS = 9,
  LIMB_BASE = 1000000000,
  CARRY_BITS = 30,                                /* 2^30 numbers cannot overflow a limb */
  SUM_DIGITS = (DECIMAL_LIMBS + 1) * LIMB_DIGITS, /* the last limb takes all carries, and has 18 digits */
  POINT = SUM_DIGITS - DECIMAL_DIGITS_MAX,        /* digits before the decimal point */
  /* A division by the count moves the first digit by up to 18 places. One more digit decides the rounding. */
  QUOTIENT_DIGITS = SUM_DIGITS + 2 * LIMB_DIGITS + DECIMAL_AVERAGE_DIGITS + 1,
};
_Static_assert(2 * DECIMAL_DIGITS_MAX == (DECIMAL_LIMBS - 1) * LIMB_DIGITS,
               "only carries reach the last limb");
_Static_assert(SUM_DIGITS + sizeof "-." <= DECIMAL_TEXT_BYTES, "every sum fits");

/* Brings all limbs but the last into [0, LIMB_BASE). The last then has the sign of the sum. */
static void carry_limbs(struct decimal *d) {
  for (size_t i = 0; i + 1 < DECIMAL_LIMBS; i++) {
    const int64_t carried = d->limbs[i] / LIMB_BASE - (d->limbs[i] % LIMB_BASE < 0);
    d->limbs[i] -= carried * LIMB_BASE;
    d->limbs[i + 1] += carried;
  }
}

static void count_numbers(struct decimal *d, uint64_t n) {
  if ((d->count + n) >> CARRY_BITS != d->count >> CARRY_BITS) carry_limbs(d);
  d->count += n;
}

bool decimal_holds_exactly(struct slice text) {
  const struct json_number number = json_number_parts(text);
  const struct slice digits = number.digits;
  const int64_t digits_n = (int64_t)digits.n - (memchr(digits.at, '.', digits.n) != NULL);
  return number.integers <= DECIMAL_DIGITS_MAX && digits_n - number.integers <= DECIMAL_DIGITS_MAX;
}

bool decimal_add_number(struct decimal *d, struct slice text) {
  static const int64_t powers[LIMB_DIGITS] = {1, 10, 100, 1000, 10000, 100000, 1000000, 10000000, 100000000};
  const struct json_number number = json_number_parts(text);
  const struct slice digits = number.digits;
  const int64_t sign = number.is_negative ? -1 : 1;
  if (number.integers > DECIMAL_DIGITS_MAX) return false;
  int64_t places_left = DECIMAL_DIGITS_MAX + number.integers;
  for (size_t i = 0; i < digits.n && places_left >= 0; i++) {
    if (digits.at[i] == '.') continue;
    if (places_left-- == 0) {
      if (digits.at[i] >= '5') d->limbs[0] += sign;
      break;
    }
    const size_t place = (size_t)places_left;
    d->limbs[place / LIMB_DIGITS] += sign * (digits.at[i] - '0') * powers[place % LIMB_DIGITS];
  }
  count_numbers(d, 1);
  return true;
}

void decimal_add(struct decimal *d, const struct decimal *other) {
  for (size_t i = 0; i < DECIMAL_LIMBS; i++) d->limbs[i] += other->limbs[i];
  count_numbers(d, other->count);
}

/* Writes the digits of the sum's magnitude, highest first, into zeroed `digits`. True: the sum is negative.
 */
static bool spell_out(struct decimal *d, uint8_t digits[SUM_DIGITS]) {
  carry_limbs(d);
  const bool is_negative = d->limbs[DECIMAL_LIMBS - 1] < 0;
  if (is_negative) {
    for (size_t i = 0; i < DECIMAL_LIMBS; i++) d->limbs[i] = -d->limbs[i];
    carry_limbs(d);
  }
  for (size_t i = 0; i < DECIMAL_LIMBS; i++) {
    size_t at = SUM_DIGITS - i * LIMB_DIGITS;
    for (int64_t rest = d->limbs[i]; rest > 0; rest /= 10) digits[--at] = (uint8_t)(rest % 10);
  }
  return is_negative;
}

static void write_digits(bool is_negative, const uint8_t *digits, size_t end, char *text) {
  size_t at = 0;
  while (at < POINT - 1 && digits[at] == 0) at++;
  while (end > POINT && digits[end - 1] == 0) end--;
  if (is_negative) *text++ = '-';
  for (; at < end; at++) {
    if (at == POINT) *text++ = '.';
    *text++ = (char)('0' + digits[at]);
  }
  *text = '\0';
}

void decimal_write_sum(struct decimal d, char text[DECIMAL_TEXT_BYTES]) {
  uint8_t digits[SUM_DIGITS] = {0};
  const bool is_negative = spell_out(&d, digits);
  write_digits(is_negative, digits, SUM_DIGITS, text);
}

void decimal_write_average(struct decimal d, char text[DECIMAL_TEXT_BYTES]) {
  uint8_t digits[QUOTIENT_DIGITS] = {0};
  const bool is_negative = spell_out(&d, digits);
  uint64_t remainder = 0;
  size_t end = 0;
  for (size_t significant = 0; significant < DECIMAL_AVERAGE_DIGITS && end < QUOTIENT_DIGITS; end++) {
    remainder = 10 * remainder + digits[end];
    digits[end] = (uint8_t)(remainder / d.count);
    remainder %= d.count;
    if (significant > 0 || digits[end] > 0) significant++;
  }
  if (end < QUOTIENT_DIGITS && (10 * remainder + digits[end]) / d.count >= 5)
    for (size_t at = end - 1; ++digits[at] == 10; at--) digits[at] = 0;
  memset(digits + end, 0, QUOTIENT_DIGITS - end);
  write_digits(is_negative, digits, QUOTIENT_DIGITS, text);
}
