/* Sets of the numbers 0 to 63, as the bits of a word. */
#ifndef CORACLE_BASE_BITS_H
#define CORACLE_BASE_BITS_H

#include <stddef.h>
#include <stdint.h>

/* Runs a statement for each number `i` of the set, from the lowest on. The set is evaluated once. */
#define FOR_EACH_BIT(i, bits)                                                                                \
  for (uint64_t i##_left = (bits), i; i##_left != 0 && ((i) = lowest_bit(i##_left), 1);                      \
       i##_left &= i##_left - 1)

static inline uint64_t bit_at(size_t i) {
  return UINT64_C(1) << i;
}

/* Returns the numbers below n, which may be 64. */
static inline uint64_t bits_below(size_t n) {
  return n < 64 ? bit_at(n) - 1 : UINT64_MAX;
}

/* For these two, the set must not be empty. */
static inline size_t lowest_bit(uint64_t bits) {
  return (size_t)__builtin_ctzll(bits);
}

static inline size_t highest_bit(uint64_t bits) {
  return 63 - (size_t)__builtin_clzll(bits);
}

static inline size_t bits_count(uint64_t bits) {
  return (size_t)__builtin_popcountll(bits);
}

/* Moves the bits from i on up by one, and leaves bit i clear. */
static inline uint64_t bits_insert(uint64_t bits, size_t i) {
  return (bits & bits_below(i)) | (bits & ~bits_below(i)) << 1;
}

/* Drops bit i, and moves the higher ones down by one. */
static inline uint64_t bits_remove(uint64_t bits, size_t i) {
  return (bits & bits_below(i)) | (bits >> 1 & ~bits_below(i));
}

#endif
