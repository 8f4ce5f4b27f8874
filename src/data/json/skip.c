/* All code for particular processors is here. A variant only compares a block of 64 bytes with one byte, and
 * gives a bit for each. Arithmetic on these masks tells which bytes are in strings, as in simdjson. So only
 * brackets and likely names are looked at one by one. The portable code takes what does not fill a block. */
#include "json/skip.h"

#include "json/scan.h"

#if defined(__x86_64__)
#include <immintrin.h>
#elif defined(__AARCH64EL__)
#include <arm_neon.h>
#endif

enum {
  BLOCK_BYTES = 64,
  CURLY_BIT = 0x20, /* turns [ and ] into { and } */
};

/* ---- Portable code ---- */

/* `quote` opens a string in an object. `plain_end` is the next quote or backslash, or `stop`. */
static inline bool may_be_wanted(const struct json_names *names, const char *quote, const char *plain_end,
                                 const char *stop) {
  const bool is_length_known = plain_end < stop && *plain_end == '"';
  if (is_length_known && (names->lengths >> (size_t)(plain_end - quote - 1) % 64 & 1) == 0) return false;
  const char *before = quote - 1;
  while (scan_is_white(*before)) before--; /* the object's bracket ends this */
  return *before != ':';
}

static bool skip_bytes(struct json_skip *skip, const char **place, const char *stop,
                       const struct json_names *names) {
  struct json_skip s = *skip;
  const char *at = *place;
  bool is_done = false;
  while (!is_done && at < stop) {
    if (s.in_string) {
      /* Escapes may be dense, or absent. The first quote that is not escaped is the closing one. */
      while (at < stop && *at != '"') at = *at == '\\' ? at + 2 : scan_unescaped(at + 1, stop);
      if (at >= stop) break;
      at++;
      s.in_string = false;
      is_done = s.levels == 0;
    } else if (*at == '"') {
      const char *plain_end = scan_unescaped(at + 1, stop);
      is_done = names != NULL && s.levels == 1 && may_be_wanted(names, at, plain_end, stop);
      if (is_done) break;
      at = plain_end;
      s.in_string = true;
    } else {
      const int curly = *at++ | CURLY_BIT;
      if (curly == '{' && ++s.levels > s.levels_max) s.levels_max = s.levels;
      is_done = curly == '}' && --s.levels == 0;
    }
  }
  *skip = s;
  *place = at;
  return is_done;
}

/* ---- Blocks ---- */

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

/* Returns the bytes that a wanted name may follow. An escape, or a byte behind the block, may be anything. */
FOR_EACH_VARIANT uint64_t find_beginnings(compare_function *compare, const char *block, uint64_t escapes,
                                          const struct json_names *names) {
  if (names->n > JSON_BEGINNINGS_MAX) return UINT64_MAX;
  const uint64_t last = UINT64_C(1) << 63;
  uint64_t found = escapes | escapes >> 1;
  for (size_t i = 0; i < names->n; i++) {
    const char *wanted = names->beginnings[i];
    found |= compare(block, 0, wanted[0]) & (compare(block, 0, wanted[1]) >> 1 | last);
  }
  return found >> 1 | last;
}

FOR_EACH_VARIANT bool skip_blocks(compare_function *compare, struct json_skip *skip, const char **place,
                                  const char *stop, const struct json_names *names) {
  struct json_skip s = *skip;
  const char *at = *place;
  const bool is_string = s.levels == 0 && (s.in_string || *at == '"');
  while (stop - at >= BLOCK_BYTES) {
    const uint64_t escapes = find_escapes(compare(at, 0, '\\'));
    const uint64_t quotes = compare(at, 0, '"') & ~(escapes << 1);
    const uint64_t strings = between_quotes(quotes) ^ -(uint64_t)s.in_string;
    if ((escapes & ~strings) != 0) break; /* this is no JSON, but all variants shall agree on it */
    if (is_string && strings != UINT64_MAX) {
      at += __builtin_ctzll(~strings) + 1;
      goto done;
    }

    const uint64_t opening = compare(at, CURLY_BIT, '{') & ~strings;
    const uint64_t closing = compare(at, CURLY_BIT, '}') & ~strings;
    uint64_t marks = opening | closing;
    if (names != NULL) {
      const uint64_t likely = quotes & strings & find_beginnings(compare, at, escapes, names);
      const unsigned levels =
          s.levels + (unsigned)(__builtin_popcountll(opening) - __builtin_popcountll(closing));
      marks |= likely;
      /* Counting the brackets saves a loop whose length the processor cannot predict. */
      if (likely == 0 && names->is_outermost && levels > 0) {
        s.levels = levels;
        marks = 0;
      }
    }
    for (; marks != 0; marks &= marks - 1) {
      const int i = __builtin_ctzll(marks);
      s.levels += (unsigned)(opening >> i & 1) - (unsigned)(closing >> i & 1);
      if (s.levels > s.levels_max) s.levels_max = s.levels;
      if (s.levels == 0) {
        at += i + 1;
        goto done;
      }
      if (names != NULL && at[i] == '"' && s.levels == 1 &&
          may_be_wanted(names, at + i, scan_unescaped(at + i + 1, stop), stop)) {
        at += i;
        goto done;
      }
    }
    s.in_string = strings >> 63;
    at += BLOCK_BYTES + (escapes >> 63); /* no block begins within an escape */
  }
  *skip = s;
  *place = at;
  return skip_bytes(skip, place, stop, names);

done:
  s.in_string = false;
  *skip = s;
  *place = at;
  return true;
}

/* ---- Variants ---- */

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

static bool skip_sse2(struct json_skip *skip, const char **at, const char *stop,
                      const struct json_names *names) {
  return skip_blocks(compare_sse2, skip, at, stop, names);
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

WITH_AVX2 static bool skip_avx2(struct json_skip *skip, const char **at, const char *stop,
                                const struct json_names *names) {
  return skip_blocks(compare_avx2, skip, at, stop, names);
}

static __typeof__(skip_bytes) *const VARIANTS[] = {skip_bytes, skip_sse2, skip_avx2};

/* This tests a word that is set when the program starts. An ifunc would save that, but musl has none. */
enum json_skip_variant json_skip_best_variant(void) {
  if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("bmi") && __builtin_cpu_supports("bmi2"))
    return JSON_SKIP_AVX2;
  return JSON_SKIP_VECTORS;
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

static bool skip_neon(struct json_skip *skip, const char **at, const char *stop,
                      const struct json_names *names) {
  return skip_blocks(compare_neon, skip, at, stop, names);
}

static __typeof__(skip_bytes) *const VARIANTS[] = {skip_bytes, skip_neon};

enum json_skip_variant json_skip_best_variant(void) {
  return JSON_SKIP_VECTORS;
}

#else

static __typeof__(skip_bytes) *const VARIANTS[] = {skip_bytes};

enum json_skip_variant json_skip_best_variant(void) {
  return JSON_SKIP_PORTABLE;
}

#endif

bool json_skip_with(enum json_skip_variant variant, struct json_skip *skip, const char **at, const char *stop,
                    const struct json_names *names) {
  if (stop - *at < BLOCK_BYTES) return skip_bytes(skip, at, stop, names);
  return VARIANTS[variant](skip, at, stop, names);
}

bool json_skip_fields(struct json_skip *skip, const char **at, const char *stop,
                      const struct json_names *names) {
  return json_skip_with(json_skip_best_variant(), skip, at, stop, names);
}

bool json_skip(struct json_skip *skip, const char **place, const char *stop) {
  enum { SHORT_STRING_BYTES = 80 }; /* such a string ends sooner than the masks of a block are ready */
  const char *at = *place;
  if (!skip->in_string && skip->levels == 0 && at < stop && (*at | CURLY_BIT) != '{') {
    if (*at != '"') {
      while (at < stop && *at != ',' && *at != ']' && *at != '}' && !scan_is_white(*at)) at++;
      *place = at;
      return at < stop;
    }
    at++;
    at = scan_unescaped(at, stop - at > SHORT_STRING_BYTES ? at + SHORT_STRING_BYTES : stop);
    if (at < stop && *at == '"') {
      *place = at + 1;
      return true;
    }
    *place = at;
    skip->in_string = true;
  }
  return json_skip_with(json_skip_best_variant(), skip, place, stop, NULL);
}
