/* Goal: an object merges only into an object, null, nothing, or an array's existing elements. That works in
 * slices of any size, and keeps the document's size right. The clients' own tests have more such patches. */
#include "json_patch_case.h"
#include "unit.h"

#define MARK "\"$elements\":null"
#define ADD(path) "[{\"op\":\"add\",\"path\":\"" path "\",\"value\":7,\"parents\":true,\"merge\":9}]"

/* The limit is the size of the result, so a size that is too great fails the patch. */
static void assert_merged(const char *document, const char *patch, const char *result) {
  static const uint8_t seed[JSON_SEED_BYTES];
  for (size_t units = 1; units <= 100000; units *= 10) {
    struct json_patch *p =
        json_patch_new(JSON_MERGE_PATCH, slice_of(document), slice_of(patch), strlen(result), seed);
    enum json_patch_progress progress = JSON_PATCH_MORE;
    json_patch_reject_mistakes(p);
    while (progress == JSON_PATCH_MORE) progress = json_patch_step(p, &(size_t){units});
    if (progress != JSON_PATCH_DONE || !slice_is(json_patch_result(p), result))
      fail_msg("%s of %s", patch, document);
    json_patch_free(p);
  }
}

static void assert_not_merged(const char *document, const char *patch, const char *path) {
  static const uint8_t seed[JSON_SEED_BYTES];
  for (size_t units = 1; units <= 100000; units *= 10) {
    struct json_patch *p = json_patch_new(JSON_MERGE_PATCH, slice_of(document), slice_of(patch), 1000, seed);
    enum json_patch_progress progress = JSON_PATCH_MORE;
    json_patch_reject_mistakes(p);
    while (progress == JSON_PATCH_MORE) progress = json_patch_step(p, &(size_t){units});
    const struct json_patch_fault fault = json_patch_fault(p);
    if (progress != JSON_PATCH_FAILED || fault.kind != JSON_PATCH_NO_TARGET || !slice_is(fault.path, path))
      fail_msg("%s of %s", patch, document);
    json_patch_free(p);
  }
}

TEST(an_object_of_positions_is_merged_into_elements_that_exist) {
  assert_merged("{\"a\":[1, {\"n\":2} ,null]}", "{\"a\":{\"2\":{\"x\":null},\"1\":{\"m\":10}," MARK "}}",
                "{\"a\":[1, {\"n\":2,\"m\":10} ,{}]}");
  assert_merged("{\"a\":[[1],[200]]}", "{\"a\":{" MARK ",\"1\":{\"0\":5," MARK "}}}", "{\"a\":[[1],[5]]}");
  assert_merged("{\"a\":[1]}", "{\"a\":{\"0\":2}}", "{\"a\":[2]}");
  assert_merged("{\"a\":null}", "{\"a\":{\"0\":2},\"b\":{\"0\":3}}", "{\"a\":{\"0\":2},\"b\":{\"0\":3}}");
}

TEST(an_object_replaces_no_other_value) {
  assert_not_merged("{\"a\":[1]}", "{\"a\":{\"1\":2}}", "\"/a/1\"");
  assert_not_merged("{\"a\":[]}", "{\"a\":{\"0\":2," MARK "}}", "\"/a/0\"");
  assert_not_merged("{\"a\":[1]}", "{\"a\":{\"0\":2,\"b\":3}}", "\"/a\"");
  assert_not_merged("{\"a\":[1]}", "{\"a\":{\"-\":2}}", "\"/a\"");
  assert_not_merged("{\"a\":[1]}", "{\"a\":{" MARK "}}", "\"/a\"");
  assert_not_merged("{\"a\":[1]}", "{\"a\":{}}", "\"/a\"");
  assert_not_merged("{\"a\":[1]}", "{\"a\":{\"0\":{\"n\":1}}}", "\"/a/0\"");
  assert_not_merged("{\"a\":5}", "{\"a\":{\"increment\":1}}", "\"/a\"");
  assert_not_merged("{\"a\":{\"b\":\"x\"}}", "{\"a\":{\"b\":{}}}", "\"/a/b\"");
  assert_not_merged("{\"a\":false}", "{\"a\":{\"b\":null}}", "\"/a\"");
}

TEST(an_operation_that_merges_follows_the_same_rules) {
  assert_done("{\"a\":[1,2]}", ADD("/a/0"), "{\"a\":[7,2]}");
  assert_done("{\"a\":[1,null]}", ADD("/a/1/b/c"), "{\"a\":[1,{\"b\":{\"c\":7}}]}");
  assert_done("{\"a\":[1]}",
              "[{\"op\":\"include\",\"path\":\"/a\",\"value\":7,\"parents\":true,\"merge\":0}]",
              "{\"a\":[1,7]}");
  static const char *const refused[] = {ADD("/a/1/b"), ADD("/a/b/c"), ADD("/a/b"), ADD("/a/2"),
                                        ADD("/a/2/b"), ADD("/a/3"),   ADD("/a/-"), ADD("/n/b")};
  for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
    assert_fault("{\"a\":[1,2],\"n\":1}", refused[i], JSON_PATCH_NO_TARGET, 0);
  assert_fault("[]", ADD("/a"), JSON_PATCH_NO_TARGET, 0);
  assert_fault("1", ADD("/a"), JSON_PATCH_NO_TARGET, 0);
}
