/* Compares the variants of json/skip.c on any bytes, for the unit test and the fuzz target. */
#ifndef TEST_JSON_SKIP_CASE_H
#define TEST_JSON_SKIP_CASE_H

#include "json/skip.h"

#include <assert.h>
#include <sys/mman.h>

enum { SKIP_TEXT_BYTES_MAX = 64 * 1024 }; /* a multiple of every page size */

/* Returns a copy that ends before an unreadable page, which catches a read too far also without a sanitizer.
 */
static struct slice copy_before_guard(struct slice text) {
  static char *guard;
  if (guard == NULL) {
    char *pages = mmap(NULL, 2UL * SKIP_TEXT_BYTES_MAX, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    const int result = mprotect(pages, SKIP_TEXT_BYTES_MAX, PROT_READ | PROT_WRITE);
    assert(result == 0);
    guard = pages + SKIP_TEXT_BYTES_MAX;
  }
  return (struct slice){memcpy(guard - text.n, text.at, text.n), text.n};
}

/* A variant may stop at other names too, or pass them. */
static bool must_stop_at(const struct json_names *names, const char *quote, const char *stop) {
  if (names->n > JSON_BEGINNINGS_MAX || quote + 1 == stop || quote[1] == '\\') return true;
  for (size_t i = 0; i < names->n; i++)
    if (quote[1] == names->beginnings[i][0] &&
        (quote + 2 == stop || quote[2] == names->beginnings[i][1] || quote[2] == '\\'))
      return true;
  return false;
}

/* Passes the text in steps, and returns a hash of each position and state that a caller may rely on. */
static uint64_t skip_trace(enum json_skip_variant variant, struct slice text, ptrdiff_t step_bytes,
                           const struct json_names *names) {
  struct json_skip skip = {.levels = names != NULL};
  const char *at = text.at + skip.levels, *stop = at, *end = text.at + text.n;
  uint64_t hash = 0;
  while (at < end) {
    if (at >= stop) stop = end - at > step_bytes ? at + step_bytes : end;
    const bool is_done = json_skip_with(variant, &skip, &at, stop, names);
    const bool is_name = is_done && names != NULL && skip.levels > 0;
    if (!is_name || must_stop_at(names, at, stop)) {
      const uint64_t state[] = {(uint64_t)(at - text.at), is_done, skip.in_string, skip.levels,
                                names == NULL ? skip.levels_max : 0};
      for (size_t i = 0; i < sizeof state / sizeof *state; i++) hash = hash * 1000003 + state[i];
    }
    if (is_done && !is_name) break;
    if (is_name) {
      at++;
      skip.in_string = true;
    }
  }
  return hash;
}

/* The text begins with a quote or an opening bracket. */
static bool skip_variants_agree(struct slice text, ptrdiff_t step_bytes, struct json_names names) {
  if (names.is_outermost) {
    const char *end = text.at;
    if (json_skip(&(struct json_skip){0}, &end, text.at + text.n)) text.n = (size_t)(end - text.at);
  }
  text = copy_before_guard(text);
  const struct json_names *const modes[] = {NULL, &names};
  for (size_t i = 0; i < (text.at[0] == '{' ? 2U : 1U); i++) {
    const uint64_t expected = skip_trace(JSON_SKIP_PORTABLE, text, step_bytes, modes[i]);
    for (enum json_skip_variant v = JSON_SKIP_VECTORS; v <= json_skip_best_variant(); v++)
      if (skip_trace(v, text, step_bytes, modes[i]) != expected) return false;
  }
  return true;
}

#endif
