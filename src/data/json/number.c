/* JSON numbers as they are spelled, of any length: compared, added, and made into keys without rounding. */
#include "json/text.h"

bool json_is_integer(struct slice value) {
  if (value.n > 0 && value.at[0] == '-') value = (struct slice){value.at + 1, value.n - 1};
  for (size_t i = 0; i < value.n; i++)
    if (value.at[i] < '0' || value.at[i] > '9') return false;
  return value.n > 0;
}

/* The parts of a number, which is 0.DIGITS * 10^(point + exponent). DIGITS neither begin nor end with 0; the
 * number 0 has none. */
struct number {
  bool negative;
  struct slice digits; /* possibly with the decimal point among them */
  ptrdiff_t point;
  bool exponent_negative;
  struct slice exponent; /* digits */
};

static struct number take_apart(struct slice text) {
  struct number number = {.negative = text.at[0] == '-'};
  const char *at = text.at + (number.negative ? 1 : 0), *end = text.at + text.n;
  const char *mantissa = at;
  while (at < end && *at != 'e' && *at != 'E') at++;
  const char *mantissa_end = at;
  if (at < end) {
    at++;
    number.exponent_negative = *at == '-';
    if (*at == '-' || *at == '+') at++;
    number.exponent = (struct slice){at, (size_t)(end - at)};
  }
  const char *point = memchr(mantissa, '.', (size_t)(mantissa_end - mantissa));
  if (point == NULL) point = mantissa_end;
  const char *first = mantissa, *last = mantissa_end;
  while (first < last && (*first == '0' || *first == '.')) first++;
  while (last > first && (last[-1] == '0' || last[-1] == '.')) last--;
  number.digits = (struct slice){first, (size_t)(last - first)};
  number.point = first < point ? point - first : point - first + 1; /* the point itself is no digit */
  return number;
}

/* Takes the digit at *at, and passes the decimal point; false at the end. */
static bool next_digit(const char **at, const char *end, char *digit) {
  if (*at < end && **at == '.') (*at)++;
  if (*at == end) return false;
  *digit = *(*at)++;
  return true;
}

static int sign_of(const struct number *number) {
  return number->digits.n == 0 ? 0 : number->negative ? -1 : 1; /* -0 is 0 */
}

/* ---- Comparing ---- */

/* The i-th digit from the right, with the exponent's sign. */
static ptrdiff_t exponent_digit(const struct number *number, size_t i) {
  const struct slice *exponent = &number->exponent;
  if (i >= exponent->n) return 0;
  const int digit = exponent->at[exponent->n - 1 - i] - '0';
  return number->exponent_negative ? -digit : digit;
}

/* Of the characters of a number, only digits have the bit 0x10. */
static bool is_natural(struct slice number) {
  static const uint32_t DIGIT_BITS = 0x10101010;
  uint32_t all = DIGIT_BITS, four;
  size_t i = 0;
  for (; i + sizeof four <= number.n; i += sizeof four) {
    memcpy(&four, number.at + i, sizeof four);
    all &= four;
  }
  for (; i < number.n; i++) all &= (uint8_t)number.at[i] | ~UINT32_C(0xff);
  return all == DIGIT_BITS;
}

/* Returns the length of a number before its point, or 0 if it has an exponent. */
static size_t length_before_point(struct slice number) {
  size_t length = number.n;
  for (size_t i = 0; i < number.n; i++) {
    if (number.at[i] > '9') return 0;
    length = number.at[i] == '.' ? i : length;
  }
  return length;
}

/* Compares two short numbers by their characters. Returns 0 if these do not decide. */
static int compare_as_written(struct slice a, struct slice b) {
  enum { BYTES_MAX = 64 };
  const bool is_negative = a.at[0] == '-';
  const int sign = is_negative ? -1 : 1;
  if (is_negative != (b.at[0] == '-'))
    return a.at[is_negative] != '0' || b.at[!is_negative] != '0' ? sign : 0;
  if (a.n + b.n > BYTES_MAX) return 0;
  const size_t x = length_before_point(a), y = length_before_point(b);
  if (x == 0 || y == 0) return 0;
  if (x != y) return x > y ? sign : -sign;
  return sign * memcmp(a.at, b.at, a.n < b.n ? a.n : b.n);
}

int json_numbers_compare(struct slice a, struct slice b) {
  /* Most numbers are natural numbers. JSON allows no leading zeros, so the longer one is greater. */
  if (is_natural(a) && is_natural(b)) return a.n != b.n ? (a.n > b.n) - (a.n < b.n) : memcmp(a.at, b.at, a.n);
  const int difference = compare_as_written(a, b);
  if (difference != 0) return difference;

  const struct number x = take_apart(a), y = take_apart(b);
  const int sign = sign_of(&x);
  if (sign != sign_of(&y) || sign == 0) return sign - sign_of(&y);

  /* The sign of (x.point + x.exponent) - (y.point + y.exponent). Exponents may have any length, so it is
   * found digit by digit from the right: `left` carries a multiple of ten to the next place, and the
   * remainders are never below 0. */
  ptrdiff_t left = x.point - y.point;
  const size_t places = x.exponent.n > y.exponent.n ? x.exponent.n : y.exponent.n;
  bool remains = false;
  for (size_t i = 0; i < places; i++) {
    left += exponent_digit(&x, i) - exponent_digit(&y, i);
    const ptrdiff_t remainder = (left % 10 + 10) % 10;
    if (remainder != 0) remains = true;
    left = (left - remainder) / 10;
  }
  if (left != 0 || remains) return left < 0 ? -sign : sign;

  const char *at_x = x.digits.at, *end_x = at_x + x.digits.n, *at_y = y.digits.at, *end_y = at_y + y.digits.n;
  for (;;) {
    char digit_x, digit_y;
    const bool more_x = next_digit(&at_x, end_x, &digit_x), more_y = next_digit(&at_y, end_y, &digit_y);
    if (!more_x || !more_y) return sign * (more_x - more_y); /* neither ends with 0 */
    if (digit_x != digit_y) return sign * (digit_x - digit_y);
  }
}

bool json_numbers_equal(struct slice a, struct slice b) {
  return json_numbers_compare(a, b) == 0;
}

/* ---- Sums ---- */

/* Digits before the decimal point, of which the first is for the carry, and digits after it. While numbers
 * are added they may be below 0 or above 9. */
struct places {
  int digits[1 + JSON_SUM_DIGITS_MAX];
  int64_t integers, decimals; /* in use */
};

/* The number of digits before the decimal point when the number is written without an exponent; below 0: so
 * many zeros follow the point. The first digits of a long exponent are enough, since no text is long enough
 * to make up for them.
 */
static int64_t integers_of(const struct number *number) {
  int64_t exponent = 0;
  if (number->digits.n == 0) return 0;
  for (size_t i = 0; i < number->exponent.n && exponent < INT64_MAX / 100; i++)
    exponent = 10 * exponent + (number->exponent.at[i] - '0');
  return number->point + (number->exponent_negative ? -exponent : exponent);
}

struct json_number json_number_parts(struct slice value) {
  const struct number number = take_apart(value);
  return (struct json_number){sign_of(&number) < 0, number.digits, integers_of(&number)};
}

/* Makes each place a digit. Returns the rest in front, which is 0, or -1 if the sum is below 0. */
static int carry(struct places *places) {
  int carried = 0;
  for (int64_t i = places->integers + places->decimals; i-- > 0;) {
    const int sum = places->digits[i] + carried;
    carried = sum < 0 ? -((9 - sum) / 10) : sum / 10;
    places->digits[i] = sum - 10 * carried;
  }
  return carried;
}

/* Writes the digits from `from` to `to`, but at least to the decimal point, which is in front of `point`. */
static void write_decimal(const struct places *places, int64_t from, int64_t point, int64_t to,
                          struct bytes *out) {
  const int64_t end = to > point ? to : point;
  uint8_t *begin = bytes_reserve(out, (size_t)(end - from) + 1), *at = begin;
  for (int64_t i = from; i < end; i++) {
    if (i == point) *at++ = '.';
    *at++ = (uint8_t)('0' + places->digits[i]);
  }
  out->n += (size_t)(at - begin);
}

static void write_sum(const struct places *places, bool has_exponent, struct bytes *out) {
  enum { ZEROS_MAX = 6 }; /* an exponent is written only if it saves more */
  const int64_t units = places->integers - 1, n = places->integers + places->decimals;
  int64_t first = 0, end = n; /* of the digits, without zeros around them; n and 0 if the sum is 0 */
  while (first < n && places->digits[first] == 0) first++;
  while (end > 0 && places->digits[end - 1] == 0) end--;
  const int64_t zeros = first > units ? first - units : places->integers - end;
  if (has_exponent && end > 0 && zeros > ZEROS_MAX) {
    write_decimal(places, first, first + 1, end, out);
    bytes_printf(out, "e%lld", (long long)(units - first));
    return;
  }
  write_decimal(places, first < units ? first : units, places->integers, has_exponent ? end : n, out);
}

bool json_numbers_add(struct slice number, struct slice other, struct bytes *sum) {
  const struct number numbers[] = {take_apart(number), take_apart(other)};
  const bool has_exponent = numbers[0].exponent.n > 0;
  struct places places = {.integers = 1};
  /* The sum keeps the decimals of `number`, also zeros at the end. With an exponent there are none to keep.
   */
  const char *point = memchr(number.at, '.', number.n);
  if (point != NULL && !has_exponent) places.decimals = number.at + number.n - (point + 1);
  for (int i = 0; i < 2; i++) {
    const struct slice *digits = &numbers[i].digits;
    const bool has_point = digits->n > 0 && memchr(digits->at, '.', digits->n) != NULL;
    const int64_t integers = integers_of(&numbers[i]), decimals = (int64_t)(digits->n - has_point) - integers;
    if (places.integers < 1 + integers) places.integers = 1 + integers;
    if (places.decimals < decimals) places.decimals = decimals;
  }
  if (places.integers - 1 + places.decimals > JSON_SUM_DIGITS_MAX) return false;

  for (int i = 0; i < 2; i++) {
    const char *at = numbers[i].digits.at, *end = at + numbers[i].digits.n;
    int *place = places.digits + (places.integers - integers_of(&numbers[i]));
    for (char digit; next_digit(&at, end, &digit); place++)
      *place += numbers[i].negative ? '0' - digit : digit - '0';
  }
  const int rest = carry(&places);
  if (rest != 0) { /* the sum is below 0 */
    places.digits[0] += 10 * rest;
    for (int64_t i = 0; i < places.integers + places.decimals; i++) places.digits[i] = -places.digits[i];
    carry(&places);
    bytes_append_string(sum, "-");
  }
  write_sum(&places, has_exponent, sum);
  return true;
}

/* ---- Keys ---- */

/* A power of 0 or POWER_MAX stands for all beyond, without digits. */
enum { POWER_0 = 0x8000, POWER_MAX = 0xffff };

/* A key has the sign, the power of ten in two bytes, and then two digits a byte. Below 0 all bytes but the
 * sign are inverted, and a last byte puts the shorter key behind the longer one. */
size_t json_number_key(struct slice value, uint8_t *key, size_t bytes_max) {
  const struct number number = take_apart(value);
  const int sign = sign_of(&number);
  size_t n = 0;
  key[n++] = (uint8_t)(1 + sign);
  if (sign == 0) return n;
  const int64_t integers = integers_of(&number);
  const bool is_near = integers > -POWER_0 && integers < POWER_MAX - POWER_0;
  const int64_t power = is_near ? POWER_0 + integers : integers < 0 ? 0 : POWER_MAX;
  key[n++] = (uint8_t)(power >> 8);
  key[n++] = (uint8_t)power;
  const char *at = number.digits.at, *end = at + number.digits.n;
  for (char tens, units; is_near && n < bytes_max && next_digit(&at, end, &tens);)
    key[n++] = (uint8_t)(1 + 10 * (tens - '0') + (next_digit(&at, end, &units) ? units - '0' : 0));
  if (sign > 0) return n;
  for (size_t i = 1; i < n; i++) key[i] = (uint8_t)(UINT8_MAX - key[i]);
  if (n < bytes_max) key[n++] = UINT8_MAX;
  return n;
}

void json_number_of_key(struct slice key, struct bytes *out) {
  enum { ZEROS_MAX = 20 };
  const uint8_t *bytes = (const uint8_t *)key.at;
  if (key.n == 1) {
    bytes_append_string(out, "0");
    return;
  }
  uint8_t inversion = 0;
  if (bytes[0] == 0) {
    bytes_append_string(out, "-");
    inversion = UINT8_MAX;
    key.n--;
  }
  const size_t digits_at = out->n;
  for (size_t i = 3; i < key.n; i++) {
    const int pair = (bytes[i] ^ inversion) - 1;
    bytes_append(out, (const char[]){(char)('0' + pair / 10), (char)('0' + pair % 10)}, 2);
  }
  if (out->data[out->n - 1] == '0') out->n--;
  int exponent = ((bytes[1] ^ inversion) << 8 | (bytes[2] ^ inversion)) - POWER_0 - (int)(out->n - digits_at);
  for (; exponent > 0 && exponent <= ZEROS_MAX; exponent--) bytes_append_string(out, "0");
  if (exponent != 0) bytes_printf(out, "e%d", exponent);
}
