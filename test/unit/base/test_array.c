/* Goal: an array keeps its items while it grows, and neither moves them often nor wastes much memory. */
#include "base/array.h"

#include "unit.h"

TEST(appending_keeps_the_items) {
  uint64_t *items = NULL;
  size_t n = 0, capacity = 0, growths = 0;
  for (uint64_t i = 0; i < 100000; i++) {
    const size_t before = capacity;
    *ARRAY_APPEND(items, n, capacity) = i * i;
    growths += capacity != before;
    assert_int_equal(n, i + 1);
    assert_in_range(capacity, n, n + n / 2 + 16);
  }
  assert_in_range(growths, 1, 25);
  for (size_t i = 0; i < n; i++) assert_int_equal(items[i], i * i);
  free(items);
}

TEST(a_large_item_is_allocated_alone) {
  ARRAY_OF(char[1000]) array = {0};
  (*ARRAY_PUSH(array))[999] = 'x';
  assert_int_equal(ARRAY_BYTES(array), 1000);
  ARRAY_CLOSE(array);
}

TEST(reserving_grows_only_when_it_must) {
  ARRAY_OF(uint16_t) array = {0};
  ARRAY_RESERVE(array, array.n);
  assert_null(array.at);
  *ARRAY_PUSH(array) = 7;
  ARRAY_RESERVE(array, 5000);
  assert_int_equal(array.capacity, 5000);
  ARRAY_RESERVE(array, 5000);
  ARRAY_RESERVE(array, 1);
  assert_true(array.n == 1 && array.at[0] == 7 && array.capacity == 5000);
  ARRAY_CLOSE(array);
  assert_true(array.at == NULL && array.n == 0 && ARRAY_BYTES(array) == 0);
}

TEST(a_binary_search_finds_the_first_match_in_few_steps) {
  for (uint64_t begin = 0; begin < 3; begin++)
    for (uint64_t end = begin; end < 66; end++)
      for (uint64_t first = begin; first <= end; first++) {
        size_t steps = 0;
        const uint64_t found = FIRST_WHERE(i, begin, end, (steps++, i >= first));
        assert_int_equal(found, first);
        assert_in_range(steps, 0, 7);
      }
  assert_int_equal(FIRST_WHERE(i, UINT64_MAX - 9, UINT64_MAX, i > UINT64_MAX - 3), UINT64_MAX - 2);
  assert_int_equal(FIRST_WHERE(i, 1, 0, true), 1);
}
