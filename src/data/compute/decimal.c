#include "compute/decimal.h"

#include <assert.h>

#include "json/column.h"
#include "json/scan.h"

enum {
  LIMB_DIGITS = 9,
  LIMB_BASE = 1000000000,
  UNITS_LIMB = DECIMAL_DIGITS_MAX / LIMB_DIGITS,
  CARRY_BITS = 30,                                /* 2^30 numbers, and 2^32 more, cannot overflow a limb */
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
    if ((uint64_t)d->limbs[i] < LIMB_BASE) continue; /* most limbs are 0 */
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

static const int64_t powers[LIMB_DIGITS] = {1, 10, 100, 1000, 10000, 100000, 1000000, 10000000, 100000000};

/* Adds `factor` times a digit. Place 0 is the last one that a sum keeps, and place -1 decides the rounding.
 */
static void add_digit(struct decimal *d, int64_t place, int64_t digit, int64_t factor) {
  if (place >= 0)
    d->limbs[(size_t)place / LIMB_DIGITS] += factor * digit * powers[(size_t)place % LIMB_DIGITS];
  else if (place == -1 && digit >= 5)
    d->limbs[0] += factor;
}

/* Reads up to a limb's digits, and returns their number. */
static size_t take_digits(const char **at, const char *end, int64_t *value) {
  size_t n = 0;
  for (; *at < end && n < LIMB_DIGITS && **at >= '0' && **at <= '9'; n++)
    *value = 10 * *value + (*(*at)++ - '0');
  return n;
}

/* Most numbers have no exponent, and fit the limbs on both sides of the point. Returns false for others. */
static bool add_short_number(struct decimal *d, struct slice text) {
  const int64_t sign = text.at[0] == '-' ? -1 : 1;
  const char *at = text.at + (sign < 0), *end = text.at + text.n;
  int64_t units = 0, fraction = 0;
  take_digits(&at, end, &units);
  if (at < end && *at == '.') {
    at++;
    const size_t decimals = take_digits(&at, end, &fraction);
    assert(decimals > 0);
    fraction *= powers[LIMB_DIGITS - decimals];
  }
  if (at < end) return false;
  d->limbs[UNITS_LIMB] += sign * units;
  d->limbs[UNITS_LIMB - 1] += sign * fraction;
  return true;
}

bool decimal_add_number(struct decimal *d, struct slice text) {
  if (!add_short_number(d, text)) {
    const struct json_number number = json_number_parts(text);
    if (number.integers > DECIMAL_DIGITS_MAX) return false;
    int64_t place = DECIMAL_DIGITS_MAX + number.integers - 1;
    for (size_t i = 0; i < number.digits.n && place >= -1; i++)
      if (number.digits.at[i] != '.')
        add_digit(d, place--, number.digits.at[i] - '0', number.is_negative ? -1 : 1);
  }
  count_numbers(d, 1);
  return true;
}

void decimal_add_scaled(struct decimal *d, int64_t units, uint32_t scale) {
  if (scale == 0 && units > -LIMB_BASE && units < LIMB_BASE) { /* such as the 1 or 0 of a conditional count */
    d->limbs[UNITS_LIMB] += units;
    count_numbers(d, 1);
    return;
  }

  /* The units begin so many digits above the lowest of their limb. Their parts all have their sign. */
  const size_t place = DECIMAL_DIGITS_MAX - scale;
  const int64_t shift = powers[place % LIMB_DIGITS];
  int64_t carried = 0;
  for (size_t limb = place / LIMB_DIGITS; units != 0 || carried != 0; limb++, units /= LIMB_BASE) {
    carried += units % LIMB_BASE * shift;
    d->limbs[limb] += carried % LIMB_BASE;
    carried /= LIMB_BASE;
  }
  count_numbers(d, 1);
}

/* Returns the value of eight digits, of which the first is the lowest byte. Each step joins neighbours. */
static inline int64_t join_digits(uint64_t word) {
  word &= SCAN_ONES * 0xf;
  word = (word * 10 + (word >> 8)) & 0x00ff00ff00ff00ff;
  word = (word * 100 + (word >> 16)) & 0x0000ffff0000ffff;
  return (uint32_t)(word * 10000 + (word >> 32));
}

/* A loop over the digits would end where the processor does not expect it. */
void decimal_add_from_column(struct decimal *d, struct slice number) {
  const size_t minus = number.at[0] == '-', n = number.n - minus;
  const uint64_t word = column_read_word(number.at + minus, n), others = ~word & SCAN_ONES * DIGIT_BIT;
  const size_t integers = lowest_bit(others | bit_at(63)) / 8,
               fraction_at = (size_t)smaller_of(integers + 1, n);
  if (others == 0) {
    decimal_add_number(d, number);
    return;
  }
  const int64_t sign = 1 - 2 * (int64_t)minus;
  assert(integers > 0);
  d->limbs[UNITS_LIMB] += sign * join_digits(word << (64 - 8 * integers));
  /* Each limb of the fraction takes a word of eight digits, and a ninth digit. */
  const char *fraction = number.at + minus + fraction_at;
  size_t left = n - fraction_at;
  _Static_assert((int)COLUMN_WIDTH_MAX <= (int)DECIMAL_DIGITS_MAX, "the limbs take every digit");
  for (size_t limb = UNITS_LIMB - 1;; limb--) {
    const int64_t ninth = left >= LIMB_DIGITS ? fraction[LIMB_DIGITS - 1] - '0' : 0;
    d->limbs[limb] += sign * (10 * join_digits(column_read_word(fraction, left)) + ninth);
    if (left <= LIMB_DIGITS) break;
    fraction += LIMB_DIGITS;
    left -= LIMB_DIGITS;
  }
  count_numbers(d, 1);
}

/* A key has the sign, the power of ten, and then pairs of digits; see json_number_key(). Zero has only its
 * sign. */
enum { KEY_DIGITS_AT = 3, KEY_POWER_0 = 0x8000 };

static int64_t integers_of_key(struct slice key) {
  const uint8_t *bytes = (const uint8_t *)key.at;
  if (key.n == 1) return 0;
  return ((bytes[1] << 8 | bytes[2]) ^ (bytes[0] == 0 ? UINT16_MAX : 0)) - KEY_POWER_0;
}

bool decimal_takes_key(struct slice key) {
  return integers_of_key(key) <= DECIMAL_DIGITS_MAX;
}

void decimal_add_key(struct decimal *d, struct slice key, uint32_t times) {
  const bool is_negative = key.at[0] == 0;
  const int64_t factor = is_negative ? -(int64_t)times : times;
  int64_t place = DECIMAL_DIGITS_MAX + integers_of_key(key) - 1;
  assert(decimal_takes_key(key));
  for (size_t i = KEY_DIGITS_AT; i < key.n - is_negative && place >= -1; i++, place -= 2) {
    const int pair = (uint8_t)(is_negative ? ~key.at[i] : key.at[i]) - 1;
    add_digit(d, place, pair / 10, factor);
    add_digit(d, place - 1, pair % 10, factor);
  }
  count_numbers(d, times);
}

void decimal_subtract(struct decimal *d, const struct decimal *other) {
  for (size_t i = 0; i < DECIMAL_LIMBS; i++) d->limbs[i] -= other->limbs[i];
  d->count -= other->count;
  carry_limbs(d);
}

void decimal_add(struct decimal *d, const struct decimal *other) {
  for (size_t i = 0; i < DECIMAL_LIMBS; i++) d->limbs[i] += other->limbs[i];
  count_numbers(d, other->count);
}

static void negate(struct decimal *d) {
  for (size_t i = 0; i < DECIMAL_LIMBS; i++) d->limbs[i] = -d->limbs[i];
  carry_limbs(d);
}

/* Replaces the sum by its magnitude, with all carries done. Returns true if it was negative. */
static bool take_sign(struct decimal *d) {
  carry_limbs(d);
  const bool is_negative = d->limbs[DECIMAL_LIMBS - 1] < 0;
  if (is_negative) negate(d);
  return is_negative;
}

bool decimal_fits(struct decimal *d) {
  carry_limbs(d);
  struct decimal magnitude = *d;
  if (d->limbs[DECIMAL_LIMBS - 1] < 0) negate(&magnitude);
  return magnitude.limbs[DECIMAL_LIMBS - 1] == 0;
}

bool decimal_multiply(struct decimal *d, struct decimal factor) {
  enum { LIMBS = DECIMAL_LIMBS - 1 };
  const bool is_negative = take_sign(d) != take_sign(&factor);
  assert(d->limbs[LIMBS] == 0 && factor.limbs[LIMBS] == 0);

  /* The product has twice as many limbs behind the point. Half of the last one that stays rounds it. */
  uint64_t product[2 * LIMBS] = {[UNITS_LIMB - 1] = LIMB_BASE / 2};
  for (size_t i = 0; i < LIMBS; i++)
    for (size_t j = 0; j < LIMBS && d->limbs[i] != 0; j++)
      product[i + j] += (uint64_t)d->limbs[i] * (uint64_t)factor.limbs[j]; /* ten of these fit */

  uint64_t carried = 0;
  for (size_t i = 0; i < (size_t)2 * LIMBS; i++) {
    carried += product[i];
    if (i >= UNITS_LIMB + LIMBS && carried != 0) return false;
    if (i >= UNITS_LIMB && i < UNITS_LIMB + LIMBS) d->limbs[i - UNITS_LIMB] = (int64_t)(carried % LIMB_BASE);
    carried /= LIMB_BASE;
  }
  if (is_negative) negate(d);
  return true;
}

bool decimal_round(struct decimal *d, int digits) {
  assert(digits >= -DECIMAL_DIGITS_MAX && digits <= DECIMAL_DIGITS_MAX);
  const size_t dropped = (size_t)(DECIMAL_DIGITS_MAX - digits), lowest = dropped / LIMB_DIGITS;
  const bool is_negative = take_sign(d);
  if (dropped > 0) add_digit(d, (int64_t)dropped - 1, 5, 1);
  carry_limbs(d);

  memset(d->limbs, 0, lowest * sizeof *d->limbs);
  d->limbs[lowest] -= d->limbs[lowest] % powers[dropped % LIMB_DIGITS];
  if (is_negative) negate(d);
  return decimal_fits(d);
}

/* Writes the digits of the sum's magnitude, highest first, into zeroed `digits`. True: the sum is negative.
 */
static bool spell_out(struct decimal *d, uint8_t digits[SUM_DIGITS]) {
  const bool is_negative = take_sign(d);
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

/* Writes a number with zeros in front, and returns the end. */
static char *write_padded(uint64_t number, size_t digits_n, char *text) {
  for (size_t i = digits_n; i > 0; i--, number /= 10) text[i - 1] = (char)('0' + number % 10);
  return text + digits_n;
}

/* A report writes a sum for each of its groups, so this passes only the limbs that have digits. */
void decimal_write_sum(struct decimal d, char text[DECIMAL_TEXT_BYTES]) {
  if (take_sign(&d)) *text++ = '-';
  size_t highest = DECIMAL_LIMBS - 1, lowest = 0, first_digits_n = 1;
  while (highest > UNITS_LIMB && d.limbs[highest] == 0) highest--;
  while (lowest < UNITS_LIMB && d.limbs[lowest] == 0) lowest++;
  for (int64_t rest = d.limbs[highest]; rest >= 10; rest /= 10) first_digits_n++;

  text = write_padded((uint64_t)d.limbs[highest], first_digits_n, text);
  for (size_t i = highest; i-- > lowest;) {
    uint32_t limb = (uint32_t)d.limbs[i];
    size_t digits_n = LIMB_DIGITS;
    if (i == UNITS_LIMB - 1) *text++ = '.';
    /* The last limb of a fraction is not 0, and loses the zeros at its end. */
    if (i == lowest && i < UNITS_LIMB) {
      for (; limb % 1000 == 0; limb /= 1000) digits_n -= 3;
      for (; limb % 10 == 0; limb /= 10) digits_n--;
    }
    text = write_padded(limb, digits_n, text);
  }
  *text = '\0';
}

void decimal_write_average(struct decimal d, char text[DECIMAL_TEXT_BYTES]) {
  uint8_t digits[QUOTIENT_DIGITS] = {0};
  const bool is_negative = spell_out(&d, digits);
  uint64_t remainder = 0;
  size_t end = 0;
  while (end < POINT - 1 && digits[end] == 0) end++;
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
