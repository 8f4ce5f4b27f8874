/* Finds a time that has microseconds in one table, and would lose them in the next only because that schema
 * does not name its digits. A filling would cut the stored times, so admission.h refuses such a change. */
#ifndef CORACLE_SCHEMA_LOST_DIGITS_H
#define CORACLE_SCHEMA_LOST_DIGITS_H

#include "schema/schema.h"

enum digits_verdict {
  DIGITS_KEPT, /* or given up with "x-digits": 3 */
  DIGITS_LOST,
  DIGITS_UNKNOWN, /* The comparison has reached its limit of work. */
};

/* Both schemas are strict, and have compiled. DIGITS_LOST appends the field's path in `next`, with dots, and
 * with * for any element or key. This cannot pause, and adds its work to *units. */
enum digits_verdict schemas_compare_digits(const struct schema *stored, const struct schema *next,
                                           struct bytes *path, size_t *units);

#endif
