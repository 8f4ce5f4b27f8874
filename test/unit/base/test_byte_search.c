/* Goal: the search finds the first special byte, wherever it is within a word. Method: a plain loop is the
 * judge. */
#include "base/byte_search.h"

#include "base/random.h"

#include "unit.h"

TEST(words_give_the_result_of_single_bytes) {
  static const char wanted[] = {'"', ',', '\t', '\xA2'};
  struct random random = {1};
  for (int round = 0; round < 100000; round++) {
    char text[24];
    const size_t n = random_below(&random, sizeof text + 1);
    const char byte = wanted[random_below(&random, sizeof wanted)];
    for (size_t i = 0; i < n; i++) text[i] = (char)random_next(&random);

    size_t first = 0;
    while (first < n && text[first] != byte && text[first] != '\\' && (uint8_t)text[first] >= ' ') first++;
    assert_int_equal(find_special_byte(text, text + n, byte) - text, first);
  }
}
