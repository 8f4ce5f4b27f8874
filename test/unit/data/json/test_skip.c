/* Goal: vector code finds the same ends and fields as portable code, wherever a block or a step ends.
 * Method: a filling of every length moves difficult texts over these borders. */
#include "skip_case.h"
#include "unit.h"
#include "json/paths.h"

enum { BLOCK_BYTES = 64, FINDER_STEP_BYTES = 4096 };

TEST(runs_of_backslashes_cross_blocks) {
  static const char *const around[][2] = {{"\"", "\""}, {"[[\"", "]]\"],{}]"}, {"{\"", "\":0,\"a\":1}"}};
  struct json_names names = {0};
  json_names_add(&names, slice_of("a"));
  struct bytes text = {0};
  for (size_t i = 0; i < sizeof around / sizeof *around; i++) {
    for (int filling = 0; filling < 3 * BLOCK_BYTES; filling++) {
      for (int backslashes = 0; backslashes < BLOCK_BYTES + 4; backslashes++) {
        text.n = 0;
        bytes_printf(&text, "%s%*s", around[i][0], filling, "");
        for (int k = 0; k < backslashes; k++) bytes_append_string(&text, "\\");
        if (backslashes % 2 == 1) bytes_append_string(&text, "\"");
        bytes_append_string(&text, around[i][1]);
        const size_t value_bytes = text.n;
        bytes_printf(&text, "%*s", BLOCK_BYTES, ",\"]");
        const struct slice all = slice_of_bytes(&text);
        const char *at = all.at;
        assert_true(json_skip(&(struct json_skip){0}, &at, all.at + all.n));
        assert_int_equal(at - all.at, value_bytes);
        assert_true(skip_variants_agree(all, 2L * BLOCK_BYTES, names));
      }
    }
  }
  bytes_close(&text);
}

/* The wanted names also occur as values, in strings, and at other depths. */
static const char FIELDS[] =
    "\"x\":\"ab\",\"y\" : "
    "\"c\",\"z\":[{\"ab\":0},\"ab\",\"}\"],\"s\":\",\\\"ab\\\":0\\\\\",\"abc\":0,\"ab\":1,\n"
    "\"\\u0063\" "
    ":2,\"d\\u0065\":3,\"fg\\u0068\":4,\"\":5,\"\\\"\":6,\"\xc3\xa9\":7,\"o\":{\"p\":[{\"i\":0}],\"i\":8},"
    "\"q\":{\"none\":0},\"k\":[9]";
static const char *const VALUES[][2] = {{"ab", "1"},  {"c", "2"},        {"de", "3"},  {"fgh", "4"},
                                        {"\"", "6"},  {"\xc3\xa9", "7"}, {"o.i", "8"}, {"k", "[9]"},
                                        {"none", ""}, {"o.none", ""},    {"/", "5"}};
enum { VALUES_N = sizeof VALUES / sizeof *VALUES };

static void find_values(struct slice document, size_t first, size_t n) {
  struct json_paths paths = {0};
  struct json_names names = {.is_outermost = first % 2 == 0};
  for (size_t i = 0; i < n; i++) {
    assert_null(json_paths_add(&paths, slice_of(VALUES[first + i][0])));
    json_names_add(&names, paths.paths[i].steps[0].name);
  }
  assert_true(skip_variants_agree(document, FINDER_STEP_BYTES, names));
  struct json_finder finder;
  json_finder_begin(&finder, &paths, copy_before_guard(document));
  while (!json_finder_step(&finder, &(size_t){1})) continue;
  for (size_t i = 0; i < n; i++) assert_true(slice_is(finder.found[i], VALUES[first + i][1]));
  json_paths_close(&paths);
}

TEST(fields_of_a_long_document_are_found_at_every_position) {
  for (int shift = 0; shift < (int)sizeof FIELDS + 3 * BLOCK_BYTES; shift++) {
    struct bytes text = {0};
    bytes_printf(&text, "{\"first\":\"%*s\",%s,\"last\":\"%*s\"}", FINDER_STEP_BYTES - shift, "", FIELDS,
                 2000, "");
    for (size_t i = 0; i < VALUES_N; i++) find_values(slice_of_bytes(&text), i, 1);
    find_values(slice_of_bytes(&text), 0, JSON_BEGINNINGS_MAX);
    find_values(slice_of_bytes(&text), 0, VALUES_N);
    bytes_close(&text);
  }
}
