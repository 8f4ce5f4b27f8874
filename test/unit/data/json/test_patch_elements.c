/* Goal: the marks that the clients send for elements work in slices of any size, and keep the document's size
 * right. The clients' own tests have the meaning of such patches. */
#include "json_patch_case.h"
#include "unit.h"

#define MARK "\"$elements\":null"
#define ADD(path, merge)                                                                                     \
  "[{\"op\":\"add\",\"path\":\"" path "\",\"value\":7,\"parents\":true,\"merge\":" #merge "}]"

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

TEST(a_marked_object_is_merged_into_elements_that_exist) {
  assert_merged("{\"a\":[1, {\"n\":2} ,3]}", "{\"a\":{\"2\":{\"x\":null},\"1\":{\"m\":10}," MARK "}}",
                "{\"a\":[1, {\"n\":2,\"m\":10} ,{}]}");
  assert_merged("{\"a\":[[1],[200]]}", "{\"a\":{" MARK ",\"0\":{\"1\":5," MARK "},\"1\":{\"0\":5," MARK "}}}",
                "{\"a\":[{\"1\":5},[5]]}");
  assert_merged("{\"a\":[1]}", "{\"a\":{\"0\":2,\"b\":3," MARK "}}", "{\"a\":{\"0\":2,\"b\":3}}");
  assert_merged("{\"a\":[1]}", "{\"a\":{" MARK "}}", "{\"a\":{}}");
  assert_merged("{\"a\":[1]}", "{\"a\":{\"0\":2}}", "{\"a\":{\"0\":2}}");
}

TEST(an_operation_replaces_only_as_many_parents_as_it_says) {
  assert_done("{\"a\":[1,2]}", ADD("/a/0", 0), "{\"a\":[7,2]}");
  assert_done("{\"a\":[1,2]}", ADD("/a/1/b", 1), "{\"a\":[1,{\"b\":7}]}");
  assert_done("{\"a\":[1,2]}", ADD("/a/b/c", 2), "{\"a\":{\"b\":{\"c\":7}}}");
  assert_fault("{\"a\":[1,2]}", ADD("/a/b/c", 1), JSON_PATCH_NO_TARGET, 0);
  assert_fault("{\"a\":[1,2]}", ADD("/a/3", 1), JSON_PATCH_NO_TARGET, 0);
  assert_fault("{\"a\":1}", ADD("/a/b", 0), JSON_PATCH_NO_TARGET, 0);
  assert_fault("[]", ADD("/a", 9), JSON_PATCH_NO_TARGET, 0);
  assert_fault("1", ADD("/a", 9), JSON_PATCH_NO_TARGET, 0);
}
