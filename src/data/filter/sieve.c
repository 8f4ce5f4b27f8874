#include "filter/sieve.h"

#include "json/scan.h"

/* Compilers turn operations on this type into SIMD instructions if the processor has them. */
typedef uint8_t byte_vector __attribute__((vector_size(SIEVE_BYTES_MIN)));

enum { CASE_BIT = 0x20 };

static byte_vector load_vector(const char *at) {
  byte_vector bytes;
  memcpy(&bytes, at, sizeof bytes);
  return bytes;
}

__attribute__((hot)) bool sieve_needs_no_decoding(struct slice text, bool is_ascii) {
  byte_vector all = {0}, escapes = {0};
  /* Reading from both ends halves the steps. The two may overlap in the middle. */
  for (size_t i = 0; 2 * i < text.n; i += sizeof all) {
    const byte_vector front = load_vector(text.at + i), back = load_vector(text.at + text.n - sizeof all - i);
    all |= front | back;
    escapes |= (byte_vector)(front == '\\') | (byte_vector)(back == '\\');
  }
  if (is_ascii) escapes |= all;
  uint64_t halves[2];
  memcpy(halves, &escapes, sizeof halves);
  return ((halves[0] | halves[1]) & SCAN_HIGHS) == 0;
}

static bool equals_ignoring_case_bit(const char *at, struct slice wanted) {
  size_t i = 0;
  while (i < wanted.n && (at[i] | CASE_BIT) == (wanted.at[i] | CASE_BIT)) i++;
  return i == wanted.n;
}

/* The first and the last byte of the wanted text, each repeated in every lane of a vector. */
struct first_and_last_bytes {
  byte_vector first, last;
  size_t distance;
};

/* Tests the 16 positions from `at` on, and sets the byte of each at which both bytes match. */
static inline byte_vector match_end_bytes(const struct first_and_last_bytes *ends, const char *at) {
  return (byte_vector)((load_vector(at) | CASE_BIT) == ends->first) &
         (byte_vector)((load_vector(at + ends->distance) | CASE_BIT) == ends->last);
}

/* Moves the vector to `halves`, and returns true if any byte is set. */
static inline bool has_hits(byte_vector hits, uint64_t halves[2]) {
  memcpy(halves, &hits, sizeof hits);
  return (halves[0] | halves[1]) != 0;
}

__attribute__((hot)) const char *sieve_find_candidate(struct slice text, const char *from,
                                                      struct slice wanted, size_t *tries) {
  enum { LEAP_BYTES = 4 * sizeof(byte_vector) }; /* testing for hits costs as much as comparing */
  const byte_vector case_bits = (byte_vector){0} | CASE_BIT;
  const struct first_and_last_bytes ends = {case_bits | (uint8_t)wanted.at[0],
                                            case_bits | (uint8_t)wanted.at[wanted.n - 1], wanted.n - 1};
  const char *last_step = text.at + text.n - ends.distance - sizeof(byte_vector);
  for (const char *at = from;; at += sizeof(byte_vector)) {
    uint64_t halves[2] = {0};
    for (; last_step - at >= LEAP_BYTES; at += LEAP_BYTES) {
      byte_vector hits = {0};
#pragma GCC unroll 4
      for (size_t i = 0; i < LEAP_BYTES; i += sizeof hits) hits |= match_end_bytes(&ends, at + i);
      if (has_hits(hits, halves)) break;
    }
    while (at < last_step && !has_hits(match_end_bytes(&ends, at), halves)) at += sizeof(byte_vector);
    if (at >= last_step) { /* overlap the previous step, to avoid reading past the end of the text */
      at = last_step;
      if (!has_hits(match_end_bytes(&ends, at), halves)) return NULL;
    }
    for (size_t half = 0; half < 2; half++) {
      for (uint64_t left = le64toh(halves[half]) & SCAN_HIGHS; left != 0; left &= left - 1) {
        const char *place = at + 8 * half + __builtin_ctzll(left) / 8;
        if (place < from) continue;
        if (*tries == 0) return place;
        --*tries;
        if (equals_ignoring_case_bit(place, wanted)) return place;
      }
    }
    if (at == last_step) return NULL;
  }
}
