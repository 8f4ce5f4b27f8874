/* The vector code looks only at brackets and likely names one by one. The portable code takes what does not
 * fill a block. */
#include "json/skip.h"

#include "json/blocks.h"
#include "json/scan.h"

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
      const int curly = *at++ | CURLY_BIT; /* The bit turns [ into {, and ] into }. */
      if (curly == '{') {
        s.levels++;
        if (s.levels > s.levels_max) s.levels_max = s.levels;
      } else if (curly == '}') {
        s.levels--;
        is_done = s.levels == 0;
      }
    }
  }
  *skip = s;
  *place = at;
  return is_done;
}

/* ---- Blocks ---- */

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

static bool skip_sse2(struct json_skip *skip, const char **at, const char *stop,
                      const struct json_names *names) {
  return skip_blocks(compare_sse2, skip, at, stop, names);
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
  const bool is_outside = !skip->in_string && skip->levels == 0;
  if (is_outside && at < stop && (*at | CURLY_BIT) != '{') {
    if (*at != '"') {
      /* A number, true, false or null needs no state: the next call continues it here. */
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
