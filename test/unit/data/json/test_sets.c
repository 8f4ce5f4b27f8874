/* The patch operations "include" and "exclude" treat an array as a set. */
#include "json_patch_case.h"
#include "unit.h"

#define INCLUDE(path, value) "{\"op\":\"include\",\"path\":\"" path "\",\"value\":" value "}"
#define EXCLUDE(path, value) "{\"op\":\"exclude\",\"path\":\"" path "\",\"value\":" value "}"

TEST(include_appends_only_a_new_value) {
  assert_done("{\"t\":[]}", "[" INCLUDE("/t", "1") "," INCLUDE("/t", "1") "]", "{\"t\":[1]}");
  assert_done("{\"t\":[10,2]}", "[" INCLUDE("/t", "1e1") "]", "{\"t\":[10,2]}");
  assert_done("{\"t\":[10]}", "[" INCLUDE("/t", "\"10\"") "]", "{\"t\":[10,\"10\"]}");
  assert_done("{\"t\":[1]}", "[" INCLUDE("/t", "[1]") "]", "{\"t\":[1,[1]]}");
  assert_done("{\"t\":[{\"a\":1,\"b\":2}]}", "[" INCLUDE("/t", "{\"b\":2,\"a\":1}") "]",
              "{\"t\":[{\"a\":1,\"b\":2}]}");
}

TEST(exclude_removes_all_equal_elements) {
  assert_done("{\"t\":[1,2.50,1.0,\"1\",1]}", "[" EXCLUDE("/t", "1") "]", "{\"t\":[2.50,\"1\"]}");
  assert_done("{\"t\":[\"a\"]}", "[" EXCLUDE("/t", "\"\\u0061\"") "]", "{\"t\":[]}");
  assert_done("{\"t\":[ 1, 2 ]}", "[" EXCLUDE("/t", "3") "]", "{\"t\":[ 1, 2 ]}");
  assert_done("{\"t\":[[1,2],[1]]}", "[" EXCLUDE("/t/0", "1") "," INCLUDE("/t/1", "3") "]",
              "{\"t\":[[2],[1,3]]}");
}

TEST(a_missing_or_null_field_is_an_empty_set) {
  assert_done("{}", "[" INCLUDE("/t", "1") "," INCLUDE("/u", "2") "]", "{\"t\":[1],\"u\":[2]}");
  assert_done("{\"t\":[null,2]}", "[" INCLUDE("/t/0", "1") "]", "{\"t\":[[1],2]}");
  assert_done("{\"t\":null}", "[" EXCLUDE("/t", "1") "," EXCLUDE("/u", "1") "]", "{\"t\":null}");
}

TEST(other_paths_are_rejected) {
  assert_fault("{\"t\":\"a\"}", "[" INCLUDE("/t", "1") "]", JSON_PATCH_NO_TARGET, 0);
  assert_fault("{\"t\":[]}", "[" INCLUDE("/t/-", "1") "]", JSON_PATCH_NO_TARGET, 0);
  assert_fault("{}", "[" EXCLUDE("", "1") "]", JSON_PATCH_NO_TARGET, 0);
  assert_fault("{}", "[" INCLUDE("/a/b", "1") "]", JSON_PATCH_NO_TARGET, 0);
  assert_fault("{\"t\":[]}", "[{\"op\":\"exclude\",\"path\":\"/t\"}]", JSON_PATCH_INVALID, 0);
}

/* The new array adds one level to the deepest value that a patch can hold. */
TEST(a_new_set_respects_the_depth_limit) {
  struct bytes patch = {0};
  bytes_append_string(&patch, "[{\"op\":\"include\",\"path\":\"/a/t\",\"value\":");
  for (int i = 0; i < 2 * (JSON_DEPTH_MAX - 2); i++)
    bytes_append_string(&patch, i < JSON_DEPTH_MAX - 2 ? "[" : "]");
  bytes_append_string(&patch, "}]");
  assert_fault("{\"a\":{}}", bytes_text(&patch), JSON_PATCH_TOO_DEEP, 0);
  bytes_close(&patch);
}
