/* Goal: the steps behind a * find a field by the meaning of its name, and not by its spelling. */
#include "unit.h"
#include "json/values.h"

static void assert_finds(const char *path, const char *expected) {
  struct json_paths paths = {0};
  struct json_values values = {0};
  size_t budget = SIZE_MAX;
  assert_null(json_paths_add(&paths, slice_of(path)));
  json_values_begin(&values, paths.paths[0], slice_of("[{\"a\\n\":1,\"a\\\\n\":2}]"), false);
  assert_int_equal(json_values_next(&values, &budget), JSON_VALUES_NEXT);
  assert_true(slice_is(values.value, expected));
  json_values_close(&values);
  json_paths_close(&paths);
}

TEST(an_escape_in_a_name_is_no_backslash) {
  assert_finds("/*/a\n", "1");
  assert_finds("/*/a\\n", "2");
}
