/* Goal: only the white space between tokens is removed, wherever a slice ends. */
#include "unit.h"
#include "json/compact.h"

TEST(strings_and_earlier_text_keep_their_spaces) {
  static const char spaced[] = "a \" { \"a b\" :\t[ 1 ,\r\n\"\\\" \\\\\" , \" \\u0020\" ] } ",
                    compact[] = "a \"{\"a b\":[1,\"\\\" \\\\\",\" \\u0020\"]}";
  for (size_t slice = 1; slice <= sizeof spaced; slice++) {
    struct json_compactor compactor = {.at = 3};
    struct bytes text = {0};
    bytes_append_string(&text, spaced);
    size_t budget = slice;
    while (!json_compact_step(&compactor, &text, &budget)) budget = slice;
    assert_true(json_compact_step(&compactor, &text, &budget));
    assert_string_equal(bytes_text(&text), compact);
    assert_int_equal(compactor.removed_bytes, sizeof spaced - sizeof compact);
    bytes_close(&text);
  }
}
