/* Goal: a flat patch gives the bytes of json/patch.h, and leaves it every document on which that fails.
 * Method: apply each patch to each document in both ways. */
#include "json_patch_case.h"
#include "unit.h"
#include "json/patch_flat.h"

#define OPERATION(op, path, rest) "{\"op\":\"" op "\",\"path\":\"" path "\",\"value\":" rest "}"

static const char *const documents[] = {
    "{\"n\":1,\"s\":\"x\"}",   "{ \"s\" : [ 1 ] ,\n\"n\" : 4.50 }",
    "{\"n\":9,\"s\":{}}",      "{\"n\":-9,\"s\":null}",
    "{\"n\":\"1\",\"s\":1}",   "{\"n\":1e2000,\"s\":1}",
    "{\"\\u006e\":1,\"s\":1}", "{\"s\":{\"n\":1},\"nn\":1,\"\":1}",
};

/* Returns the number of documents that the flat patch has taken. */
static size_t count_flat(const char *patch, size_t bytes_max) {
  struct json_flat_patch flat;
  size_t n = 0;
  json_flat_patch_read(&flat, slice_of(patch));
  for (size_t i = 0; i < sizeof documents / sizeof *documents; i++) {
    struct bytes result = {0};
    if (json_flat_patch_apply(&flat, slice_of(documents[i]), NULL, bytes_max, &result, &(size_t){1})) {
      assert_done(documents[i], patch, bytes_text(&result));
      n++;
    }
    bytes_close(&result);
  }
  return n;
}

TEST(it_gives_the_same_bytes) {
  assert_int_equal(count_flat("[" OPERATION("increment", "/n", "0.5") "]", CASE_BYTES_MAX), 4);
  assert_int_equal(count_flat("[" OPERATION("replace", "/s", "{ \"a\":null }") "]", CASE_BYTES_MAX), 8);
  assert_int_equal(count_flat("[" OPERATION("add", "/", "2") "]", CASE_BYTES_MAX), 1);
  assert_int_equal(
      count_flat("[" OPERATION("add", "/n", "2") "," OPERATION("increment", "/n", "1") "]", CASE_BYTES_MAX),
      6);
}

TEST(it_keeps_the_limits) {
  assert_int_equal(count_flat("[" OPERATION("increment", "/n", "1,\"min\":2,\"max\":9") "]", CASE_BYTES_MAX),
                   2);
  assert_int_equal(count_flat("[" OPERATION("increment", "/n", "1") "]", strlen(documents[0])), 2);
}

TEST(it_leaves_other_operations_and_paths) {
  assert_int_equal(count_flat("[" OPERATION("test", "/n", "1") "]", CASE_BYTES_MAX), 0);
  assert_int_equal(count_flat("[" OPERATION("add", "/s/n", "1") "]", CASE_BYTES_MAX), 0);
  assert_int_equal(count_flat("[" OPERATION("add", "/\\u006e", "1") "]", CASE_BYTES_MAX), 0);
  assert_int_equal(count_flat("[" OPERATION("add", "", "{}") "]", CASE_BYTES_MAX), 0);
  assert_int_equal(count_flat("[]", CASE_BYTES_MAX), 0);
}
