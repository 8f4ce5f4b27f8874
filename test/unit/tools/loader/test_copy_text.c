/* Goal: the loader recognises JSON that PostgreSQL's COPY has escaped, and no other text. Method: texts. */
#include "loader/loader.h"

#include "unit.h"

static bool is_copy_text(const char *text) {
  const struct import_source source = {0};
  return import_is_copy_text(&source, slice_of(text));
}

TEST(test_escaped_json_is_recognised) {
  assert_true(is_copy_text("{\"a\":\"say \\\\\"hi\\\\\"\"}"));
  assert_true(is_copy_text("{\\n\\t\"a\":1}"));
}

TEST(test_other_text_is_not) {
  assert_false(is_copy_text("{\"a\":\"no backslash\"}"));
  assert_false(is_copy_text("{\"a\":\"say \\\"hi\\\"\"}")); /* COPY does not escape quotes */
  assert_false(is_copy_text("{\"a\":\"two\\nlines\"}"));    /* a string cannot hold the decoded line break */
  assert_false(is_copy_text("{\"a\":1}\\"));
}
