/* Goal: the quick look at a change never misses an indexed field, and sees through the usual patches. */
#include <stdio.h>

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

TEST(a_change_of_a_corrupt_document_needs_a_scan) {
  static const char *const pairs[][2] = {{"{\"a\":11", "{\"a\":1,11"},
                                         {"{\"n\":1,\"a\":1}", "{\"n\":1}\"a\":1}"},
                                         {"{\"n\":1,\"a\":1}", "{\"n\"11,\"a\":1}"},
                                         {"{\"n\":12,\"a\":1}", "{\"n\":1],\"a\":1}"}};
  struct json_paths paths = indexed_paths();
  for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++)
    for (size_t from = 0; from < 2; from++)
      assert_false(
          field_values_are_untouched(&paths, slice_of(pairs[i][from]), slice_of(pairs[i][1 - from])));
  json_paths_close(&paths);
}

TEST(a_corrupt_value_counts_as_missing) {
  static const char *const corrupt[] = {"", "1x", "-", "\"\\u12\"", "\"\\ud800\"", "\"\xf0\"", "[,]", "{1}"};
  struct json_paths paths = indexed_paths();
  const struct field_span fields = {.n = 1, .paths = paths.paths, .trees = 1 << TREE_VALUES | TREES_ELEMENTS};
  const struct field_values none = {0}, missing = {.exists = true};
  for (size_t i = 0; i < sizeof corrupt / sizeof *corrupt; i++) {
    const struct field_values values = {.exists = true, .found = {slice_of(corrupt[i])}};
    struct field_entries entries = {0};
    struct field_batch batch = {0};
    field_entries_update(&entries, fields, &none, &values, &batch, false);
    field_entries_update(&entries, fields, &none, &missing, &batch, false);
    assert_int_equal(batch.n, 2);
    assert_true(slice_equal(field_key_slice(&batch.changes[0].key), field_key_slice(&batch.changes[1].key)));
  }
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
    assert_int_equal(a.unknown, b.unknown); /* where a name meets an array */
    a.unknown = b.unknown = 0;
    assert_true(field_values_are_same(&a, &b, (struct field_span){.n = paths.n}));
  }
  assert_in_range(untouched, ROUNDS / 5, ROUNDS / 2);
  bytes_close(&texts[0]);
  bytes_close(&texts[1]);
  json_paths_close(&paths);
}

/* A document that is long for its paths is read only up to the last indexed field. */
TEST(untouched_values_of_long_documents_are_the_same) {
  enum { ROUNDS = 30000, PADDING_BYTES = 500 };
  struct random r = {2};
  struct json_paths paths = {0};
  json_paths_add(&paths, slice_of("a"));
  json_paths_add(&paths, slice_of("b.c"));
  struct bytes texts[2] = {{0}};
  size_t untouched = 0;
  for (size_t round = 0; round < ROUNDS; round++) {
    uint64_t choices[FIELDS];
    struct field_values values[2];
    for (size_t i = 0; i < FIELDS; i++) choices[i] = random_below(&r, VALUES + 2);
    for (size_t version = 0; version < 2; version++) {
      struct bytes *text = &texts[version];
      choices[random_below(&r, FIELDS)] = random_below(&r, VALUES + 2);
      write_document(text, choices, round % 4 == 0);
      text->n--;
      bytes_printf(text, "%s\"z\":\"%0*d\"}", text->n > 1 ? "," : "", PADDING_BYTES,
                   (int)random_below(&r, 2));
      field_values_find_in(&values[version], &paths, slice_of_bytes(text));
    }
    if (!field_values_are_untouched(&paths, slice_of_bytes(&texts[0]), slice_of_bytes(&texts[1]))) continue;

    untouched++;
    assert_int_equal(values[0].unknown, values[1].unknown);
    values[0].unknown = values[1].unknown = 0;
    assert_true(field_values_are_same(&values[0], &values[1], (struct field_span){.n = paths.n}));
  }
  assert_in_range(untouched, ROUNDS / 5, ROUNDS * 3 / 4);
  bytes_close(&texts[0]);
  bytes_close(&texts[1]);
  json_paths_close(&paths);
}

/* Scalars have a faster way to their key, unless the index is caseless. An entry that was added in one way
 * must be found in the other. */
TEST(a_key_does_not_depend_on_the_other_trees) {
  static const char *const names[] = {"a", "a.*", "a.*.b", "*"};
  char long_string[2 * VALUE_KEY_BYTES_MAX];
  snprintf(long_string, sizeof long_string, "\"%0*d\"", VALUE_KEY_BYTES_MAX, 0);
  const struct slice scalars[] = {{0},
                                  slice_of("null"),
                                  slice_of("true"),
                                  slice_of("-1.50"),
                                  slice_of("1e999999"),
                                  slice_of("\"A\\u0000\""),
                                  slice_of(long_string)};
  const size_t n = sizeof scalars / sizeof *scalars;
  for (size_t name = 0; name < sizeof names / sizeof *names; name++) {
    struct json_paths paths = {0};
    assert_null(json_paths_add(&paths, slice_of(names[name])));
    assert_null(json_paths_add(&paths, slice_of("z")));
    for (size_t pair = 0; pair < n * n; pair++) {
      const struct field_values none = {0},
                                values = {.exists = true, .found = {scalars[pair / n], scalars[pair % n]}};
      struct field_span fields = {.n = 2, .paths = paths.paths, .trees = 1 << TREE_VALUES | TREES_ELEMENTS};
      struct field_entries entries = {0};
      struct field_batch batch = {0};
      field_entries_update(&entries, fields, &none, &values, &batch, false);
      field_entries_update(&entries, fields, &values, &none, &batch, false);
      fields.trees |= TREES_CASELESS;
      field_entries_update(&entries, fields, &none, &values, &batch, false);
      assert_int_equal(batch.n, 4);
      for (size_t i = 0; i < 3; i++) {
        const struct field_change *change = &batch.changes[i];
        assert_ptr_equal(change->tree, &entries.trees[TREE_VALUES]);
        assert_int_equal(change->removes, i == 1);
        assert_true(slice_equal(field_key_slice(&change->key), field_key_slice(&batch.changes[0].key)));
      }
    }
    json_paths_close(&paths);
  }
}
