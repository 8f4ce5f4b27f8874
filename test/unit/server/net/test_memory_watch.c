/* Goal: what the process takes of memory is seen as it grows, and not looked up all the time. */
#include "net/internal.h"

#include <stdlib.h>
#include <string.h>

#include "unit.h"

enum { SOME_BYTES = 64 * 1024 * 1024 };

TEST(growing_is_seen) {
  struct memory_watch w = {0};
  assert_true(memory_watch_look(&w, 1000));
  const uint64_t before = w.own_bytes;
  assert_true(before > 0 && w.left_bytes > 0 && w.max_bytes > before);
  assert_false(memory_watch_look(&w, 1001)); /* so soon after */
  uint8_t *some = malloc(SOME_BYTES);
  assert_non_null(some);
  memset(some, 1, SOME_BYTES);
  assert_true(memory_watch_look(&w, 2000));
  assert_true(w.own_bytes > before + SOME_BYTES / 2 + some[SOME_BYTES - 1]);
  free(some);
}

TEST(released_pieces_count_less_near_the_limit) {
  assert_int_equal(memory_usable_bytes(256, 100, 40), 140);
  assert_int_equal(memory_usable_bytes(256, 30, 40), 44);
  assert_int_equal(memory_usable_bytes(256, 10, 40), 10);
}
