#include "compute/number.h"

#include <assert.h>

#include "base/memory.h"

enum { DIGITS_MAX = 18 }; /* that always fit `units`; also the greatest scale */

static const int64_t powers[DIGITS_MAX + 1] = {1,
                                               10,
                                               100,
                                               1000,
                                               10000,
                                               100000,
                                               1000000,
                                               10000000,
                                               100000000,
                                               1000000000,
                                               10000000000,
                                               100000000000,
                                               1000000000000,
                                               10000000000000,
                                               100000000000000,
                                               1000000000000000,
                                               10000000000000000,
                                               100000000000000000,
                                               1000000000000000000};

/* ---- Text ---- */

/* Returns false for a number with an exponent or many digits. */
static bool read_short(struct number *n, struct slice text) {
  const bool is_negative = text.at[0] == '-';
  const char *at = text.at + is_negative, *end = text.at + text.n, *point = end - 1;
  int64_t units = 0;
  if (end - at > DIGITS_MAX) return false;
  for (; at < end; at++) {
    if (*at >= '0' && *at <= '9')
      units = 10 * units + (*at - '0');
    else if (*at == '.')
      point = at;
    else
      return false;
  }
  *n = (struct number){.units = is_negative ? -units : units, .scale = (uint32_t)(end - 1 - point)};
  return true;
}

static bool close_unless(bool fits, struct number *n) {
  if (!fits) number_close(n);
  return fits;
}

bool number_read(struct number *n, struct slice text) {
  if (read_short(n, text)) return true;
  *n = (struct number){.decimal = memory_zalloc(sizeof *n->decimal)};
  /* Rounding may carry into one more digit. */
  return close_unless(decimal_add_number(n->decimal, text) && decimal_fits(n->decimal), n);
}

/* Writes from the last digit backwards. */
static struct slice write_short(const struct number *n, char text[DECIMAL_TEXT_BYTES]) {
  uint64_t rest = n->units < 0 ? -(uint64_t)n->units : (uint64_t)n->units;
  uint32_t decimals = n->scale;
  char *end = text + DECIMAL_TEXT_BYTES, *at = end;
  for (; decimals > 0 && rest % 10 == 0; decimals--) rest /= 10;
  for (; decimals > 0; decimals--, rest /= 10) *--at = (char)('0' + rest % 10);
  if (at < end) *--at = '.';
  do *--at = (char)('0' + rest % 10);
  while ((rest /= 10) > 0);
  if (n->units < 0) *--at = '-';
  return (struct slice){at, (size_t)(end - at)};
}

static struct decimal decimal_of(const struct number *n) {
  if (n->decimal != NULL) return *n->decimal;
  struct decimal d = {0};
  decimal_add_scaled(&d, n->units, n->scale);
  return d;
}

void number_add_to_sum(const struct number *n, struct decimal *sum) {
  if (n->decimal == NULL) {
    decimal_add_scaled(sum, n->units, n->scale);
    return;
  }
  struct decimal one = *n->decimal;
  one.count = 1;
  decimal_add(sum, &one);
}

struct slice number_write(const struct number *n, char text[DECIMAL_TEXT_BYTES]) {
  if (n->decimal == NULL) return write_short(n, text);
  decimal_write_sum(*n->decimal, text);
  return slice_of(text);
}

struct slice number_write_average(const struct number *sum, uint64_t count, char text[DECIMAL_TEXT_BYTES]) {
  struct decimal d = decimal_of(sum);
  assert(count > 0);
  d.count = count;
  decimal_write_average(d, text);
  return slice_of(text);
}

/* ---- Arithmetic ---- */

static struct decimal *make_long(struct number *n) {
  if (n->decimal != NULL) return n->decimal;
  const struct decimal d = decimal_of(n);
  n->decimal = memcpy(memory_alloc(sizeof d), &d, sizeof d);
  return n->decimal;
}

/* Adds the other number `sign` times. Returns false, and changes nothing, if the result is not short. */
static bool add_short(struct number *n, const struct number *other, int64_t sign) {
  const uint32_t scale = n->scale > other->scale ? n->scale : other->scale;
  int64_t a, b, sum;
  if (n->decimal != NULL || other->decimal != NULL ||
      __builtin_mul_overflow(n->units, powers[scale - n->scale], &a) ||
      __builtin_mul_overflow(other->units, sign * powers[scale - other->scale], &b) ||
      __builtin_add_overflow(a, b, &sum))
    return false;
  n->units = sum;
  n->scale = scale;
  return true;
}

bool number_add(struct number *n, const struct number *other) {
  if (add_short(n, other, 1)) return true;
  const struct decimal added = decimal_of(other);
  decimal_add(make_long(n), &added);
  return close_unless(decimal_fits(n->decimal), n);
}

bool number_subtract(struct number *n, const struct number *other) {
  if (add_short(n, other, -1)) return true;
  const struct decimal subtracted = decimal_of(other);
  decimal_subtract(make_long(n), &subtracted);
  return close_unless(decimal_fits(n->decimal), n);
}

bool number_multiply(struct number *n, const struct number *other) {
  int64_t product;
  if (n->decimal == NULL && other->decimal == NULL && n->scale + other->scale <= DIGITS_MAX &&
      !__builtin_mul_overflow(n->units, other->units, &product)) {
    n->units = product;
    n->scale += other->scale;
    return true;
  }
  return close_unless(decimal_multiply(make_long(n), decimal_of(other)), n);
}

bool number_round(struct number *n, int digits) {
  if (n->decimal != NULL || digits < 0) return close_unless(decimal_round(make_long(n), digits), n);
  if (n->scale <= (uint32_t)digits) return true;

  /* The remainder has the number's sign, so twice the remainder rounds away from zero. */
  const int64_t unit = powers[n->scale - (uint32_t)digits];
  n->units = n->units / unit + 2 * (n->units % unit) / unit;
  n->scale = (uint32_t)digits;
  return true;
}
