/* Exact arithmetic with JSON numbers, for expressions and the totals of joins.
 *
 * Most numbers fit an integer with a scale. Any other becomes a struct decimal, and has its limits: 45 digits
 * before the point, and 45 after it. The result never depends on which form a number has.
 *
 * A function that returns false has met a number with too many digits before the point. The number is then 0.
 */
#ifndef CORACLE_COMPUTE_NUMBER_H
#define CORACLE_COMPUTE_NUMBER_H

#include <stdlib.h>

#include "base/memory.h"
#include "compute/decimal.h"

/* All zero is the number 0. */
struct number {
  int64_t units;           /* the value is units / 10^scale, ... */
  struct decimal *decimal; /* ... unless this is set; owned */
  uint32_t scale;
};

static inline void number_close(struct number *n) {
  if (n->decimal != NULL) free(n->decimal);
  *n = (struct number){0};
}

/* These two overwrite a number without closing it. */
bool number_read(struct number *, struct slice json_number);
static inline void number_copy(struct number *n, const struct number *from) {
  n->units = from->units;
  n->scale = from->scale;
  n->decimal = NULL;
  if (from->decimal != NULL)
    n->decimal = memcpy(memory_alloc(sizeof *n->decimal), from->decimal, sizeof *n->decimal);
}

bool number_add(struct number *, const struct number *other);
bool number_subtract(struct number *, const struct number *other);
bool number_multiply(struct number *, const struct number *other);
/* Rounds as decimal_round() does. */
bool number_round(struct number *, int digits);
/* Adds it as decimal_add_number() would add its text. */
void number_add_to_sum(const struct number *, struct decimal *sum);

/* Both return a JSON number within `text`, without an exponent and without zeros at the end of its fraction.
 */
struct slice number_write(const struct number *, char text[DECIMAL_TEXT_BYTES]);
/* Divides as decimal_write_average() does. */
struct slice number_write_average(const struct number *sum, uint64_t count, char text[DECIMAL_TEXT_BYTES]);

#endif
