#include "query/id_prefix.h"

/* Upper case comes before lower case, and is the same where there is no case. */
static uint8_t upper_at(struct slice beginning, size_t i) {
  const uint8_t c = (uint8_t)beginning.at[i];
  return c >= 'a' && c <= 'z' ? (uint8_t)(c - 'a' + 'A') : c;
}

/* How many bytes of the beginning the id has. */
static size_t common_bytes(struct slice beginning, struct slice id) {
  size_t n = 0;
  while (n < beginning.n && n < id.n &&
         (id.at[n] == beginning.at[n] || (uint8_t)id.at[n] == upper_at(beginning, n)))
    n++;
  return n;
}

bool beginning_is_at(struct slice beginning, struct slice id) {
  return common_bytes(beginning, id) == beginning.n;
}

bool beginning_next(struct slice beginning, struct slice from, struct bytes *next) {
  size_t n = common_bytes(beginning, from);
  uint8_t c;
  next->n = 0;
  if (n == beginning.n) {
    bytes_append_slice(next, from);
    return true;
  }
  /* Finds the last byte that can become greater: the first one that differs, or one before it. */
  for (;; n--) {
    const uint8_t upper = upper_at(beginning, n), lower = (uint8_t)beginning.at[n];
    c = n == from.n || (uint8_t)from.at[n] < upper ? upper : lower;
    if (n == from.n || (uint8_t)from.at[n] < c) break;
    if (n == 0) return false;
  }
  bytes_append(next, from.at, n);
  for (;; c = upper_at(beginning, n)) {
    bytes_append(next, &c, 1);
    if (++n == beginning.n) return true;
  }
}
