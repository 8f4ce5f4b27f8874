/* Goal: each escape is decoded once, and a broken one is reported and kept. */
#include "base/percent.h"

#include "unit.h"

TEST(escapes_are_decoded_once) {
  const struct {
    const char *text;
    enum percent_plus plus;
    const char *decoded;
    bool is_valid;
  } rows[] = {
      {"", PLUS_IS_PLUS, "", true},
      {"%2f%C3%a4%2541", PLUS_IS_PLUS, "/\xc3\xa4%41", true},
      {"a+%2B", PLUS_IS_PLUS, "a++", true},
      {"a+%2B", PLUS_IS_SPACE, "a +", true},
      {"%", PLUS_IS_PLUS, "%", false},
      {"%4", PLUS_IS_PLUS, "%4", false},
      {"%4g%g4%%41", PLUS_IS_PLUS, "%4g%g4%A", false},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct bytes out = {0};
    assert_int_equal(percent_decode(slice_of(rows[i].text), rows[i].plus, &out), rows[i].is_valid);
    assert_string_equal(bytes_text(&out), rows[i].decoded);
    bytes_close(&out);
  }
}

TEST(the_result_is_appended_and_nothing_behind_the_text_is_read) {
  struct bytes out = {0};
  assert_true(percent_decode(slice_of("%00"), PLUS_IS_PLUS, &out));
  assert_false(percent_decode((struct slice){"%41", 2}, PLUS_IS_PLUS, &out));
  assert_true(slice_equal(slice_of_bytes(&out), (struct slice){"\0%4", 3}));
  bytes_close(&out);
}
