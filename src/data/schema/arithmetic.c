#include "schema/arithmetic.h"

#include <math.h>

bool number_is_within_limits(struct slice number) {
  if (number.n <= SCHEMA_EXPONENT_DIGITS_MAX) return true;
  if (number.n > SCHEMA_NUMBER_BYTES_MAX) return false;
  size_t at = number.n; /* The last run of digits begins here. */
  while (at > 0 && number.at[at - 1] >= '0' && number.at[at - 1] <= '9') at--;
  const bool is_exponent = at > 1 && number.at[at - 1] != '.';
  return !is_exponent || number.n - at <= SCHEMA_EXPONENT_DIGITS_MAX;
}

static int64_t digit_count(const struct json_number *number) {
  const struct slice digits = number->digits;
  return (int64_t)digits.n - (digits.n > 0 && memchr(digits.at, '.', digits.n) != NULL);
}

/* Returns the significant digits as an integer, modulo `modulus`, which is at most 10^18. */
static uint64_t digits_modulo(const struct json_number *number, uint64_t modulus) {
  uint64_t rest = 0;
  for (size_t i = 0; i < number->digits.n; i++) {
    if (number->digits.at[i] == '.') continue;
    if (rest > UINT64_MAX / 10 - 1) rest %= modulus;
    rest = rest * 10 + (uint64_t)(number->digits.at[i] - '0');
  }
  return rest % modulus;
}

bool number_is_whole(struct slice number) {
  if (json_is_integer(number)) return true;
  const struct json_number parts = json_number_parts(number);
  return digit_count(&parts) <= parts.integers;
}

uint32_t number_to_count(struct slice number) {
  enum { DIGITS_MAX = 10 };
  const struct json_number parts = json_number_parts(number);
  if (parts.integers > DIGITS_MAX) return UINT32_MAX;
  uint64_t count = digits_modulo(&parts, UINT64_C(1000000000000000000));
  for (int64_t i = digit_count(&parts); i < parts.integers; i++) count *= 10;
  return (uint32_t)smaller_of(count, UINT32_MAX);
}

/* Both the digits and the power of ten are exact as doubles, so the division rounds only once. */
double number_estimate(struct slice number) {
  enum { BYTES_MAX = 18, DOUBLE_BITS = 53 };
  const bool is_negative = number.at[0] == '-';
  int64_t digits = 0, scale = 0;
  if (number.n > BYTES_MAX) return NAN;
  for (size_t i = is_negative; i < number.n; i++) {
    const char c = number.at[i];
    if (c > '9') return NAN;
    if (c == '.') {
      scale = 1;
    } else {
      digits = digits * 10 + (c - '0');
      scale *= 10;
    }
  }
  if (digits >> DOUBLE_BITS != 0) return NAN;
  const double whole = (double)(is_negative ? -digits : digits);
  return scale == 0 ? whole : whole / (double)scale;
}

bool divisor_parse(struct slice number, struct divisor *divisor) {
  const struct json_number parts = json_number_parts(number);
  const int64_t digits = digit_count(&parts);
  if (parts.is_negative || digits == 0 || digits > SCHEMA_DIVISOR_DIGITS_MAX) return false;
  *divisor = (struct divisor){digits_modulo(&parts, UINT64_C(1000000000000000000)), parts.integers - digits};
  return true;
}

bool number_is_multiple(struct slice number, struct divisor divisor) {
  /* A zero adds a factor of 2 and one of 5, and a significand has fewer than 64 of either. */
  enum { USEFUL_ZEROS_MAX = 64 };
  const struct json_number parts = json_number_parts(number);
  if (parts.digits.n == 0) return true;
  const int64_t zeros = parts.integers - digit_count(&parts) - divisor.exponent;
  if (zeros < 0) return false; /* The digits do not end with 0, so no power of ten divides them. */
  uint64_t rest = digits_modulo(&parts, divisor.significand);
  for (int64_t i = 0; i < zeros && i < USEFUL_ZEROS_MAX && rest != 0; i++)
    rest = rest * 10 % divisor.significand;
  return rest == 0;
}
