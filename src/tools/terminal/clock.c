#include "terminal/clock.h"

#include "base/bytes.h"

#include <stdio.h>
#include <stdlib.h>

enum { FACTOR_MAX = 20 }; /* keeps a stretched ?wait_ms= within the minute that a node allows */

static uint64_t factor = 1;

bool clock_read_deadline_factor(void) {
  const char *text = getenv(CLOCK_FACTOR_VARIABLE);
  if (text == NULL || *text == '\0') return true;
  if (slice_to_u64(slice_of(text), &factor) && factor >= 1 && factor <= FACTOR_MAX) return true;
  fprintf(stderr, "coracle: %s must be a whole number from 1 to %d\n", CLOCK_FACTOR_VARIABLE, FACTOR_MAX);
  return false;
}

int clock_stretch_ms(int ms) {
  return ms * (int)factor;
}
