/* The patch operations "include" and "exclude" treat an array as a set. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "json_patch_case.h"
#include "unit.h"

#define INCLUDE(path, value) "{\"op\":\"include\",\"path\":\"" path "\",\"value\":" value "}"
#define EXCLUDE(path, value) "{\"op\":\"exclude\",\"path\":\"" path "\",\"value\":" value "}"

static void include_appends_only_a_new_value(void **state) {
  (void)state;
  assert_done("{\"t\":[]}", "[" INCLUDE("/t", "1") "," INCLUDE("/t", "1") "]", "{\"t\":[1]}");
  assert_done("{\"t\":[10,2]}", "[" INCLUDE("/t", "1e1") "]", "{\"t\":[10,2]}");
  assert_done("{\"t\":[10]}", "[" INCLUDE("/t", "\"10\"") "]", "{\"t\":[10,\"10\"]}");
  assert_done("{\"t\":[1]}", "[" INCLUDE("/t", "[1]") "]", "{\"t\":[1,[1]]}");
  assert_done("{\"t\":[{\"a\":1,\"b\":2}]}", "[" INCLUDE("/t", "{\"b\":2,\"a\":1}") "]",
              "{\"t\":[{\"a\":1,\"b\":2}]}");
}

static void exclude_removes_all_equal_elements(void **state) {
  (void)state;
  assert_done("{\"t\":[1,2.50,1.0,\"1\",1]}", "[" EXCLUDE("/t", "1") "]", "{\"t\":[2.50,\"1\"]}");
  assert_done("{\"t\":[\"a\"]}", "[" EXCLUDE("/t", "\"\\u0061\"") "]", "{\"t\":[]}");
  assert_done("{\"t\":[ 1, 2 ]}", "[" EXCLUDE("/t", "3") "]", "{\"t\":[ 1, 2 ]}");
  assert_done("{\"t\":[[1,2],[1]]}", "[" EXCLUDE("/t/0", "1") "," INCLUDE("/t/1", "3") "]",
              "{\"t\":[[2],[1,3]]}");
}

static void a_missing_or_null_field_is_an_empty_set(void **state) {
  (void)state;
  assert_done("{}", "[" INCLUDE("/t", "1") "," INCLUDE("/u", "2") "]", "{\"t\":[1],\"u\":[2]}");
  assert_done("{\"t\":[null,2]}", "[" INCLUDE("/t/0", "1") "]", "{\"t\":[[1],2]}");
  assert_done("{\"t\":null}", "[" EXCLUDE("/t", "1") "," EXCLUDE("/u", "1") "]", "{\"t\":null}");
}

static void other_paths_are_rejected(void **state) {
  (void)state;
  assert_fault("{\"t\":\"a\"}", "[" INCLUDE("/t", "1") "]", JSON_PATCH_NO_TARGET, 0);
  assert_fault("{\"t\":[]}", "[" INCLUDE("/t/-", "1") "]", JSON_PATCH_NO_TARGET, 0);
  assert_fault("{}", "[" EXCLUDE("", "1") "]", JSON_PATCH_NO_TARGET, 0);
  assert_fault("{}", "[" INCLUDE("/a/b", "1") "]", JSON_PATCH_NO_TARGET, 0);
  assert_fault("{\"t\":[]}", "[{\"op\":\"exclude\",\"path\":\"/t\"}]", JSON_PATCH_INVALID, 0);
}

/* The new array adds one level to the deepest value that a patch can hold. */
static void a_new_set_respects_the_depth_limit(void **state) {
  (void)state;
  struct bytes patch = {0};
  bytes_append_string(&patch, "[{\"op\":\"include\",\"path\":\"/a/t\",\"value\":");
  for (int i = 0; i < 2 * (JSON_DEPTH_MAX - 2); i++)
    bytes_append_string(&patch, i < JSON_DEPTH_MAX - 2 ? "[" : "]");
  bytes_append_string(&patch, "}]");
  assert_fault("{\"a\":{}}", bytes_text(&patch), JSON_PATCH_TOO_DEEP, 0);
  bytes_close(&patch);
}

UNIT(sets) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(include_appends_only_a_new_value),
      cmocka_unit_test(exclude_removes_all_equal_elements),
      cmocka_unit_test(a_missing_or_null_field_is_an_empty_set),
      cmocka_unit_test(other_paths_are_rejected),
      cmocka_unit_test(a_new_set_respects_the_depth_limit),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
