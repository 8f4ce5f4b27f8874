/* Goal: what the process takes of memory is seen as it grows, and not looked up all the time. */
#include "net/internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "unit.h"

enum { SOME_BYTES = 64 * 1024 * 1024 };

static void growing_is_seen(void **state) {
  struct memory_watch w = {0};
  (void)state;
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

static void released_pieces_count_less_near_the_limit(void **state) {
  (void)state;
  assert_int_equal(memory_usable_bytes(256, 100, 40), 140);
  assert_int_equal(memory_usable_bytes(256, 30, 40), 44);
  assert_int_equal(memory_usable_bytes(256, 10, 40), 10);
}

UNIT(memory_watch) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(growing_is_seen),
      cmocka_unit_test(released_pieces_count_less_near_the_limit),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
