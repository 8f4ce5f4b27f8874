/* All code for particular processors is here. A variant only compares a block of 64 bytes with one byte, and
 * gives a bit for each. Arithmetic on these masks tells which bytes are in strings, as in simdjson. */
#ifndef CORACLE_JSON_BLOCKS_H
#define CORACLE_JSON_BLOCKS_H

#include <stdint.h>

#if defined(__x86_64__)
#include <immintrin.h>
#elif defined(__AARCH64EL__)
#include <arm_neon.h>
#endif

enum {
  BLOCK_BYTES = 64,
  CURLY_BIT = 0x20, /* turns [ and ] into { and } */
};

/* Returns a mask whose bit i is set if (block[i] | bits) == byte. */
typedef uint64_t compare_function(const char *block, char bits, char byte);

/* Each variant gets its own copy of such a function, with its comparisons inlined. */
#define FOR_EACH_VARIANT static inline __attribute__((always_inline, unused))

/* Returns the backslashes that begin an escape. */
FOR_EACH_VARIANT uint64_t find_escapes(uint64_t backslashes) {
  uint64_t escapes = 0;
  while (backslashes != 0) {
    const uint64_t first = backslashes & -backslashes;
    escapes |= first;
    backslashes &= ~(first | first << 1);
  }
  return escapes;
}

/* Returns the bytes from each odd quote up to the next one, without that. */
FOR_EACH_VARIANT uint64_t between_quotes(uint64_t quotes) {
#pragma GCC unroll 6
  for (int i = 0; i < 6; i++) quotes ^= quotes << (1 << i);
  return quotes;
}

#if defined(__x86_64__)

static inline uint64_t compare_sse2(const char *block, char bits, char byte) {
  uint64_t mask = 0;
#pragma GCC unroll 4
  for (int i = 0; i < BLOCK_BYTES; i += 16) {
    const __m128i bytes = _mm_loadu_si128((const void *)(block + i)) | _mm_set1_epi8(bits);
    mask |= (uint64_t)(uint32_t)_mm_movemask_epi8(_mm_cmpeq_epi8(bytes, _mm_set1_epi8(byte))) << i;
  }
  return mask;
}

#define WITH_AVX2 __attribute__((target("avx2,bmi,bmi2")))

WITH_AVX2 static inline uint64_t compare_avx2(const char *block, char bits, char byte) {
  uint64_t mask = 0;
#pragma GCC unroll 2
  for (int i = 0; i < BLOCK_BYTES; i += 32) {
    const __m256i bytes = _mm256_loadu_si256((const void *)(block + i)) | _mm256_set1_epi8(bits);
    mask |= (uint64_t)(uint32_t)_mm256_movemask_epi8(_mm256_cmpeq_epi8(bytes, _mm256_set1_epi8(byte))) << i;
  }
  return mask;
}

#elif defined(__AARCH64EL__)

/* NEON cannot gather a bit from each byte. So each byte keeps the bit of its position, and three rounds of
 * adding neighbours join eight bytes. */
static inline uint64_t compare_neon(const char *block, char bits, char byte) {
  const uint8x16_t positions = vreinterpretq_u8_u64(vdupq_n_u64(0x8040201008040201));
  uint8x16_t equal[4];
#pragma GCC unroll 4
  for (int i = 0; i < 4; i++) {
    const uint8x16_t bytes = vld1q_u8((const uint8_t *)block + 16 * i) | vdupq_n_u8((uint8_t)bits);
    equal[i] = vceqq_u8(bytes, vdupq_n_u8((uint8_t)byte)) & positions;
  }
  const uint8x16_t fours = vpaddq_u8(vpaddq_u8(equal[0], equal[1]), vpaddq_u8(equal[2], equal[3]));
  return vgetq_lane_u64(vreinterpretq_u64_u8(vpaddq_u8(fours, fours)), 0);
}

#endif

#endif
