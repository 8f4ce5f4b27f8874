/* Goal: "parents":true creates the objects on an operation's path, and replaces no value but null. */
#include "json_patch_case.h"
#include "unit.h"

#define COUNT_AT(path)                                                                                       \
  "[{\"op\":\"increment\",\"path\":\"" path "\",\"value\":1,\"from\":0,\"parents\":true}]"
#define TIMES_8(text) text text text text text text text text

TEST(missing_and_null_fields_become_objects) {
  assert_done("{}", COUNT_AT("/a/b/n"), "{\"a\":{\"b\":{\"n\":1}}}");
  assert_done("{\"a\":[{\"b\":null}]}", COUNT_AT("/a/0/b/n"), "{\"a\":[{\"b\":{\"n\":1}}]}");
  assert_done("{\"a\":{\"n\":1,\"m\":0}}", COUNT_AT("/a/n"), "{\"a\":{\"n\":2,\"m\":0}}");
}

TEST(other_values_stay) {
  assert_fault("{\"a\":0}", COUNT_AT("/a/n"), JSON_PATCH_NO_TARGET, 0);
  assert_fault("{\"a\":[]}", COUNT_AT("/a/0/n"), JSON_PATCH_NO_TARGET, 0);
  assert_fault("{\"a\":[null]}", COUNT_AT("/a/0/n"), JSON_PATCH_NO_TARGET, 0);
  assert_fault("null", COUNT_AT("/n"), JSON_PATCH_NO_TARGET, 0);
}

TEST(parents_keep_the_limit_on_depth) {
  assert_done("{}", COUNT_AT(TIMES_8(TIMES_8("/a"))), TIMES_8(TIMES_8("{\"a\":")) "1" TIMES_8(TIMES_8("}")));
  assert_fault("{}", COUNT_AT(TIMES_8(TIMES_8("/a")) "/a"), JSON_PATCH_TOO_DEEP, 0);
}
