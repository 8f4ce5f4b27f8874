/* Goal: the static program's memmove and memcmp do what the C library's do. Method: every short length, and
 * some around the limit for long copies, with every small distance between source and target. */
#include "golden.h"
#include "unit.h"

#define __real_memcpy memcpy
#include "../../../packaging/dist/strings.c" /* NOLINT(bugprone-suspicious-include) */

enum { SHORT_BYTES = 100, DISTANCE_MAX = 40, AREA_BYTES = 4 * LONG_BYTES };

static void check_move(size_t to, size_t from, size_t n) {
  static uint8_t original[AREA_BYTES], ours[AREA_BYTES], theirs[AREA_BYTES];
  for (size_t i = 0; i < AREA_BYTES && original[AREA_BYTES - 1] == 0; i++)
    original[i] = (uint8_t)(1 + i % 251);
  memcpy(ours, original, AREA_BYTES);
  memmove((uint8_t *)memcpy(theirs, original, AREA_BYTES) + to, original + from, n);
  assert_ptr_equal(__wrap_memmove(ours + to, ours + from, n), ours + to);
  assert_int_equal(memcmp(ours, theirs, AREA_BYTES), 0);
}

TEST(moves_with_any_overlap) {
  for (size_t n = 0; n <= LONG_BYTES + 16; n = n == SHORT_BYTES ? LONG_BYTES - 1 : n + 1) {
    for (size_t distance = 0; distance <= DISTANCE_MAX; distance++) {
      check_move(1, 1 + distance, n);
      check_move(1 + distance, 1, n);
      check_move(DISTANCE_MAX, DISTANCE_MAX / 2 + n + distance, n); /* the two just overlap, or just do not */
      check_move(DISTANCE_MAX / 2 + n + distance, DISTANCE_MAX, n);
    }
  }
}

TEST(the_first_difference_decides) {
  for (size_t at = 0; at < SHORT_BYTES; at++) {
    uint8_t low[SHORT_BYTES + 1] = {0}, high[SHORT_BYTES + 1] = {0};
    high[at] = 0x80;
    low[at + 1] = 0xff;
    for (size_t n = 0; n <= SHORT_BYTES; n++) {
      assert_int_equal(__wrap_memcmp(low, high, n) < 0, n > at);
      assert_int_equal(__wrap_memcmp(high, low, n) > 0, n > at);
      assert_int_equal(__wrap_memcmp(low, high, n) == 0, n <= at);
    }
  }
}
