/* Goal: a cursor keeps its numbers, and does not show them. test/unit/service/reads has its refusals. */
#include "search/cursor.h"
#include "unit.h"

TEST(the_longest_cursor_comes_back_and_hides_its_numbers) {
  static const uint8_t key[SEARCH_CURSOR_KEY_BYTES] = {1};
  struct search_cursor written = {.fingerprint = UINT64_MAX - 1, .score = 1.5F, .id = slice_of("a.b")}, read;
  written.statistics.n = sizeof written.statistics.values / sizeof(float);
  for (size_t i = 0; i < written.statistics.n; i++) written.statistics.values[i] = 2.5F;
  struct bytes text = {0};
  search_cursor_write(&written, key, &text);
  assert_true(search_cursor_read(&read, key, slice_of_bytes(&text)));
  assert_true(read.fingerprint == written.fingerprint && read.score == written.score);
  assert_true(slice_equal(read.id, written.id) && read.statistics.n == written.statistics.n);
  assert_memory_equal(read.statistics.values, written.statistics.values, sizeof read.statistics.values);

  /* Equal numbers would repeat in the text, every 12 bytes or 16 characters. */
  const char *middle = bytes_text(&text) + text.n / 2;
  assert_memory_not_equal(middle, middle + 16, 16);
  bytes_close(&text);
}
