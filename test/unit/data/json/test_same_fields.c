/* Goal: two spellings are the same value only if they differ in white space or in the escapes of strings. */
#include "unit.h"
#include "json/flat_merge.h"
#include "json/same_fields.h"

TEST(only_white_space_and_escapes_do_not_count) {
  static const struct {
    const char *a, *b;
    bool is_same;
  } cases[] = {
      {"\"\\u0101\\n/\"", "\"\xc4\x81\\u000A\\/\"", true},
      {"\"\\ud83d\\ude00\"", "\"\xf0\x9f\x98\x80\"", true},
      {"{ \"\\u0061\" : [ 1, \"\\\"\" ] }", "{\"a\":[1,\"\\u0022\"]}", true},
      {"\"a b\"", "\"ab\"", false},
      {"\"\\u0061\"", "\"ab\"", false},
      {"\"\\u0061\"", "\"\"", false},
      {"\"\\\\n\"", "\"\\n\"", false},
      {"\"\\u0000a\"", "\"\\u0000b\"", false},
      {"\"\\ud83d\"", "\"\\ud83e\"", false},
      {"[\"\\u0061\",1]", "[\"a\",2]", false},
      {"[1, 2]", "[12]", false},
      {"1", "10", false},
      {"1", "1.0", false},
      {"1", "\"1\"", false},
      {"{\"a\":1,\"b\":2}", "{\"b\":2,\"a\":1}", false},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    assert_int_equal(json_is_same_value(slice_of(cases[i].a), slice_of(cases[i].b)), cases[i].is_same);
    assert_int_equal(json_is_same_value(slice_of(cases[i].b), slice_of(cases[i].a)), cases[i].is_same);
  }
}

TEST(names_may_have_escapes_and_any_order) {
  const struct slice a = slice_of("{\"a\":1,\"\\u0062\":2,\"\\u0074\":3}"), ignored = slice_of("\"t\"");
  assert_true(json_have_same_fields(a, slice_of("{\"t\":3,\"b\":2,\"a\":1}"), NULL, 0));
  assert_true(json_have_same_fields(a, slice_of("{\"t\":4,\"b\":2,\"a\":1}"), &ignored, 1));
  assert_false(json_have_same_fields(a, slice_of("{\"t\":4,\"b\":2,\"a\":1}"), NULL, 0));
  assert_false(json_have_same_fields(a, slice_of("{\"b\":2,\"a\":1,\"c\":3}"), &ignored, 1));
}

TEST(a_patch_with_null_is_no_document) {
  static const char *const patches[] = {"{\"a\":null}", "{\"u\":[null,1]}", "{\"a\":{\"b\":null}}"};
  static const char *const documents[] = {"{}", "{\"u\":true}", "{\"nul\":\"ull\"}", "{\"a\":{}}"};
  for (size_t i = 0; i < sizeof patches / sizeof *patches; i++) {
    assert_false(json_merge_is_document(slice_of(patches[i])));
    assert_true(json_merge_is_document(slice_of(documents[i])));
  }
}
