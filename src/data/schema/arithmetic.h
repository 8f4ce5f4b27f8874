/* Exact arithmetic on JSON numbers as they are spelled. All functions but the first expect a number that
 * number_is_within_limits() has accepted. */
#ifndef CORACLE_SCHEMA_ARITHMETIC_H
#define CORACLE_SCHEMA_ARITHMETIC_H

#include "schema/schema.h"

/* Checks SCHEMA_NUMBER_BYTES_MAX and SCHEMA_EXPONENT_DIGITS_MAX. They keep each operation short and exact. */
bool number_is_within_limits(struct slice number);

/* Returns true for 1, 1.0 and 1e3. */
bool number_is_whole(struct slice number);
/* Returns a whole number that is not negative. Larger ones become UINT32_MAX. */
uint32_t number_to_count(struct slice number);

/* Returns the nearest double, or NaN if that is not quick to find. Rounding keeps the order, so two numbers
 * need an exact comparison only if neither double is less than the other. */
double number_estimate(struct slice number);

/* The number significand * 10^exponent. The significand does not end with 0. */
struct divisor {
  uint64_t significand;
  int64_t exponent;
};
/* Returns false unless the number is above 0, and has at most SCHEMA_DIVISOR_DIGITS_MAX significant digits.
 */
bool divisor_parse(struct slice number, struct divisor *);
bool number_is_multiple(struct slice number, struct divisor);

#endif
