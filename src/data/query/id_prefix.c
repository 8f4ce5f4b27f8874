#include "query/id_prefix.h"

/* Returns the prefix's i-th byte in upper case, which sorts before lower case. */
static uint8_t uppercase_byte_at(struct slice prefix, size_t i) {
  const uint8_t c = (uint8_t)prefix.at[i];
  return c >= 'a' && c <= 'z' ? (uint8_t)(c - 'a' + 'A') : c;
}

static size_t caseless_common_prefix_length(struct slice prefix, struct slice id) {
  size_t n = 0;
  while (n < prefix.n && n < id.n &&
         (id.at[n] == prefix.at[n] || (uint8_t)id.at[n] == uppercase_byte_at(prefix, n)))
    n++;
  return n;
}

bool id_prefix_next_candidate(struct slice prefix, struct slice from, struct bytes *next) {
  size_t n = caseless_common_prefix_length(prefix, from);
  uint8_t c;
  next->n = 0;
  if (n == prefix.n) {
    bytes_append_slice(next, from);
    return true;
  }
  /* Find the last byte that can be increased: the first byte that differs, or an earlier one. */
  for (;; n--) {
    const uint8_t upper = uppercase_byte_at(prefix, n), lower = (uint8_t)prefix.at[n];
    c = n == from.n || (uint8_t)from.at[n] < upper ? upper : lower;
    if (n == from.n || (uint8_t)from.at[n] < c) break;
    if (n == 0) return false;
  }
  bytes_append(next, from.at, n);
  for (;; c = uppercase_byte_at(prefix, n)) {
    bytes_append(next, &c, 1);
    if (++n == prefix.n) return true;
  }
}
