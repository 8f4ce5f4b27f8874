/* Decimal sums and averages of JSON numbers. Only integers are used, so the result is the same on every
 * machine and in any order of the numbers. */
#ifndef CORACLE_COMPUTE_DECIMAL_H
#define CORACLE_COMPUTE_DECIMAL_H

#include "base/bytes.h"

enum {
  DECIMAL_DIGITS_MAX = 45,     /* that a sum keeps of a number: before the decimal point, and after it */
  DECIMAL_AVERAGE_DIGITS = 20, /* significant digits of an average */
  DECIMAL_TEXT_BYTES = 112,    /* enough for any result and a NUL */
  DECIMAL_LIMBS = 11,
};

/* A sum in fixed point. All zero is the sum of no numbers. */
struct decimal {
  int64_t limbs[DECIMAL_LIMBS]; /* nine digits each, lowest first; carries wait, so any value is possible */
  uint64_t count;               /* of the numbers; below 10^18 */
};

/* Returns true if the number can be added without rounding. */
bool decimal_holds_exactly(struct slice number);
/* Rounds each number by itself, half away from zero, so the sum does not depend on their order. Returns
 * false, and adds nothing, if the number has too many digits before the decimal point. */
bool decimal_add_number(struct decimal *, struct slice number);
/* The same for a short number of a column (json/column.h), which always fits. */
void decimal_add_from_column(struct decimal *, struct slice number);
/* The same for units / 10^scale, with a scale of up to 18. */
void decimal_add_scaled(struct decimal *, int64_t units, uint32_t scale);
/* The same for a number's key from json_number_key(), which must be exact. The key must be one that a sum
 * takes. */
void decimal_add_key(struct decimal *, struct slice key, uint32_t times);
/* Returns false if the key's number has too many digits before the decimal point. */
bool decimal_takes_key(struct slice key);
void decimal_add(struct decimal *, const struct decimal *other);
/* Takes out numbers that are added before or afterwards. The count wraps around meanwhile. */
void decimal_subtract(struct decimal *, const struct decimal *other);

/* These return false if the result has too many digits before the decimal point. They round a half
 * away from zero, and do not look at the counts. */
bool decimal_fits(struct decimal *);
bool decimal_multiply(struct decimal *, struct decimal factor);
/* Keeps so many digits behind the decimal point, which are between -DECIMAL_DIGITS_MAX and
 * DECIMAL_DIGITS_MAX. */
bool decimal_round(struct decimal *, int digits);

/* Both write a JSON number without an exponent and without zeros at the end of its fraction, and a NUL. */
void decimal_write_sum(struct decimal, char text[DECIMAL_TEXT_BYTES]);
/* Rounds half away from zero. There must be a number. */
void decimal_write_average(struct decimal, char text[DECIMAL_TEXT_BYTES]);

#endif
