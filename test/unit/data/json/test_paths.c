/* Goal: the copy of a document with some members only is what its text has of them, in slices of any size. */
#include "base/memory.h"
#include "unit.h"
#include "json/paths.h"

#include <stdlib.h>

static void copy(const char *document, const char *const members[4], struct bytes *out, size_t slice) {
  struct json_paths paths = {0};
  struct json_finder finder;
  bool done = false;
  for (size_t i = 0; i < 4 && members[i] != NULL; i++)
    assert_null(json_paths_add(&paths, slice_of(members[i])));
  json_finder_begin(&finder, &paths, slice_of(document));
  while (!done) {
    size_t budget = slice;
    struct bytes piece = {0}; /* a job's output buffer lasts for one slice */
    done = json_finder_copy(&finder, &piece, &budget);
    bytes_append_slice(out, slice_of_bytes(&piece));
    bytes_close(&piece);
  }
  json_paths_close(&paths);
}

TEST(a_copy_has_what_was_asked_for) {
  static const char document[] =
      "{ \"id\": 7, \"name\" :\"\\u0041da\",\n\"address\":{\"city\":\"Oslo\" , \"zip\":[1, 2]},"
      "\"tags\" : [ \"a\", {\"n\" : 1.50, \"m\":2} ], \"e\":{}, \"last\":null }";
  static const struct {
    const char *members[4], *wanted;
  } rows[] = {
      {{"name", "id"}, "{\"id\": 7,\"name\" :\"\\u0041da\"}"},
      {{"last"}, "{\"last\":null}"},
      {{"tags.*.m"}, "{\"tags\" : [{\"m\":2}]}"},
      {{"address.zip.*", "last"}, "{\"address\":{\"zip\":[1,2]},\"last\":null}"},
      {{"address.city"}, "{\"address\":{\"city\":\"Oslo\"}}"},
      {{"address", "address.city"}, "{\"address\":{\"city\":\"Oslo\" , \"zip\":[1, 2]}}"},
      {{"address.zip.1", "tags.1.n", "tags.0"},
       "{\"address\":{\"zip\":[2]},\"tags\" : [\"a\",{\"n\" : 1.50}]}"},
      {{"none", "id.x", "e.x"}, "{\"e\":{}}"},
      {{"none"}, "{}"},
      {{"id", "id.x", "tags.*.n.x", "tags.*.m"}, "{\"id\": 7,\"tags\" : [{\"m\":2}]}"},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    for (size_t slice = 1; slice < 100000; slice *= 50) {
      struct bytes out = {0};
      copy(document, rows[i].members, &out, slice);
      if (!slice_is(slice_of_bytes(&out), rows[i].wanted))
        fail_msg("%.*s, not %s", (int)out.n, (char *)out.data, rows[i].wanted);
      bytes_close(&out);
    }
  }
}

/* Values, names and white space that are longer than a step. */
TEST(long_texts_take_several_steps) {
  enum { LONG = 10000 };
  static const char *const fillings[] = {" ", "x", "0", "[],"};
  static const char *const around[][2] = {
      {"{", "\"a\":1}"}, {"{\"", "\":0,\"a\":1}"}, {"{\"b\":1", ",\"a\":1}"}, {"{\"b\":[", "0],\"a\":1}"}};
  for (size_t i = 0; i < 4; i++) {
    struct bytes document = {0}, out = {0};
    bytes_append_string(&document, around[i][0]);
    while (document.n < LONG) bytes_append_string(&document, fillings[i]);
    bytes_append_string(&document, around[i][1]);
    bytes_append(&document, "", 1);
    copy((char *)document.data, (const char *const[4]){"a"}, &out, 1);
    assert_true(slice_is(slice_of_bytes(&out), "{\"a\":1}"));
    bytes_close(&document);
    bytes_close(&out);
  }
}

/* The filling moves the end of the finder's first step over every byte of the fields. */
TEST(values_are_found_wherever_a_step_ends) {
  enum { STEP_BYTES = 4096 };
  static const char fields[] = "\",\"a\":1e+5,\"x\":-2E+3, \"b\": \"q\\\"\",\"\\u0063\":true ,\"d\" :\"\","
                               "\"e\":{\"y\":[],\"f\":0.5},\"g\":\"text\",\"h\":null}";
  static const char *const rows[][2] = {{"a", "1e+5"},  {"b", "\"q\\\"\""}, {"c", "true"}, {"d", "\"\""},
                                        {"e.f", "0.5"}, {"g.z", ""},        {"h", "null"}, {"f", ""}};
  struct json_paths paths = {0};
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
    assert_null(json_paths_add(&paths, slice_of(rows[i][0])));
  for (int filling = STEP_BYTES - (int)sizeof fields - 16; filling <= STEP_BYTES; filling++) {
    struct bytes document = {0};
    struct json_finder finder;
    size_t budget = SIZE_MAX;
    bytes_printf(&document, "{\"filling\":\"%*s%s", filling, "", fields);
    json_finder_begin(&finder, &paths, slice_of_bytes(&document));
    assert_true(json_finder_step(&finder, &budget));
    for (size_t i = 0; i < paths.n; i++) assert_true(slice_is(finder.found[i], rows[i][1]));
    bytes_close(&document);
  }
  json_paths_close(&paths);
}

/* Each text has a block of its own size, so that a sanitizer notices a read behind it. */
TEST(a_walk_ends_with_a_truncated_text) {
  static const char *const texts[] = {
      "{", "{\"", "{\"a", "{\"a\\", "{\"a\\\"", "{\"b\":1,\"a\"", "{\"a\":", "{\"a\":[1", "{\"b\":\"x"};
  struct json_paths paths = {0};
  assert_null(json_paths_add(&paths, slice_of("a")));
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
    const size_t n = strlen(texts[i]);
    char *text = memcpy(memory_alloc(n), texts[i], n);
    struct json_finder finder;
    json_finder_begin(&finder, &paths, (struct slice){text, n});
    assert_true(json_finder_step(&finder, &(size_t){100}));
    assert_true(finder.at == text + n && finder.found[0].at == NULL);
    free(text);
  }
  json_paths_close(&paths);
}
