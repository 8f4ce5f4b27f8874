/* Goal: the quick look at a change never misses an indexed field, and sees through the usual patches. */
#include "base/random.h"
#include "index/field_entries.h"
#include "unit.h"

static struct json_paths indexed_paths(void) {
  struct json_paths paths = {0};
  json_paths_add(&paths, slice_of("a"));
  json_paths_add(&paths, slice_of("b.c"));
  json_paths_add(&paths, slice_of("q\"r"));
  return paths;
}

TEST(a_patch_of_other_fields_needs_no_scan) {
  static const char *const pairs[][2] = {{"{\"a\":1,\"n\":9}", "{\"a\":1,\"n\":10}"},
                                         {"{\"n\":1,\"a\":1}", "{\"n\":11,\"a\":1}"},
                                         {"{\"a\":1}", "{\"a\":1,\"n\":{\"a\":2}}"},
                                         {"{\"a\":1,\"b\":2}", "{\"a\":1,\"n\":\"a\",\"b\":2}"},
                                         {"{\"a\":1}", "{\"a\":1}"}};
  struct json_paths paths = indexed_paths();
  for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++)
    for (size_t from = 0; from < 2; from++)
      assert_true(field_values_are_untouched(&paths, slice_of(pairs[i][from]), slice_of(pairs[i][1 - from])));
  json_paths_close(&paths);
}

enum { FIELDS = 6, VALUES = 10 };

/* A choice beyond the values leaves the field out. */
static struct slice write_document(struct bytes *text, const uint64_t choices[FIELDS], bool escapes) {
  static const char *const values[VALUES] = {"1",  "11",      "\"a\"",     "\"\\\",\\\"a\\\":1\"", "\"},\"",
                                             "{}", "[1,[2]]", "{\"c\":1}", "{\"c\":11,\"a\":1}",   " 1 "};
  const char *const names[FIELDS] = {"n", escapes ? "\\u0061" : "a", "aa", "b", "q\\\"r", "q"};
  text->n = 0;
  bytes_append_string(text, "{");
  for (size_t i = 0; i < FIELDS; i++)
    if (choices[i] < VALUES)
      bytes_printf(text, "%s\"%s\":%s", text->n > 1 ? "," : "", names[i], values[choices[i]]);
  bytes_append_string(text, "}");
  return slice_of_bytes(text);
}

TEST(untouched_values_are_the_same) {
  enum { ROUNDS = 30000 };
  struct random r = {1};
  struct json_paths paths = indexed_paths();
  struct bytes texts[2] = {{0}};
  size_t untouched = 0;
  for (size_t round = 0; round < ROUNDS; round++) {
    uint64_t choices[FIELDS];
    struct field_values a, b;
    for (size_t i = 0; i < FIELDS; i++) choices[i] = random_below(&r, VALUES + 6);
    const struct slice before = write_document(&texts[0], choices, round % 4 == 0);
    for (size_t i = 0; i <= round % 3; i++) choices[random_below(&r, FIELDS)] = random_below(&r, VALUES + 6);
    const struct slice after = write_document(&texts[1], choices, round % 4 == 0);
    /* A text that is cut off must not lead beyond its end. */
    field_values_are_untouched(&paths, before, (struct slice){after.at, random_below(&r, after.n)});
    field_values_are_untouched(&paths, (struct slice){before.at, random_below(&r, before.n)}, after);
    if (!field_values_are_untouched(&paths, before, after)) continue;
    untouched++;
    field_values_find_in(&a, &paths, before);
    field_values_find_in(&b, &paths, after);
    assert_true(field_values_are_same(&a, &b, (struct field_span){.n = paths.n}));
  }
  assert_in_range(untouched, ROUNDS / 5, ROUNDS / 2);
  bytes_close(&texts[0]);
  bytes_close(&texts[1]);
  json_paths_close(&paths);
}
