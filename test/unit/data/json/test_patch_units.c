/* What a patch costs in units, and that none of its steps is a long one: a patch that is interrupted after so
 * many units has used little more, whatever is long in the document or in the patch. */
#include "unit.h"
#include "json/patch.h"

enum { LONG = 100 * 1000, BYTES_MAX = 16 * LONG, MEMBERS = 20 * 1000 };

static const uint8_t seed[JSON_SEED_BYTES] = {3, 1, 4};

struct texts {
  enum json_patch_kind kind;
  struct slice document, patch;
};

/* That it takes in all, after it has been given `first` of them. */
static size_t units_after(const struct texts *texts, size_t first) {
  struct json_patch *patch = json_patch_new(texts->kind, texts->document, texts->patch, BYTES_MAX, seed);
  size_t left = SIZE_MAX;
  if (json_patch_step(patch, &first) == JSON_PATCH_MORE)
    assert_int_not_equal(json_patch_step(patch, &left), JSON_PATCH_MORE);
  json_patch_free(patch);
  return SIZE_MAX - left;
}

static void assert_short_steps(const struct texts *texts) {
  enum { PLACES = 16 };
  const size_t units = units_after(texts, 0);
  for (size_t i = 0; i < PLACES; i++) {
    const size_t given = units / PLACES * i + 1, used = units - units_after(texts, given);
    if (used < given || used > given + JSON_STEP_UNITS_MAX)
      fail_msg("%zu of %zu units were used, not %zu: %.40s... by %.60s", used, units, given,
               texts->document.at, texts->patch.at);
  }
}

/* What is long in a value. */
static const char *const long_values[][3] = {
    {"\"", "x", "\""},          {"\"", "\\n", "\""},
    {"[", "0,", "0]"},          {"[[", "[],", "0]]"},
    {"[", " ", "1]"},           {"{\"x\":[", "{\"y\":null},", "0]}"},
    {"[\"", "x", "\",\"\",1]"}, {"{\"0\":{", " ", "}, \"1\":1}"},
};
enum { LONG_VALUES = sizeof long_values / sizeof long_values[0] };

static void append_value(struct bytes *text, size_t which) {
  bytes_append_string(text, long_values[which][0]);
  for (size_t n = 0; n < LONG; n += strlen(long_values[which][1]))
    bytes_append_string(text, long_values[which][1]);
  bytes_append_string(text, long_values[which][2]);
}

/* A % stands for the long value. */
static struct bytes text_of(const char *pattern, size_t which) {
  struct bytes text = {0};
  for (; *pattern != '\0'; pattern++) {
    if (*pattern == '%')
      append_value(&text, which);
    else
      bytes_append(&text, pattern, 1);
  }
  return text;
}

TEST(nothing_long_is_one_step) {
  static const struct {
    enum json_patch_kind kind;
    const char *document, *patch;
  } cases[] = {
      {JSON_MERGE_PATCH, "{\"a\":%,\"b\":1}", "{\"b\":2}"},
      {JSON_MERGE_PATCH, "{\"b\":1}", "{\"a\":%,\"b\":2}"},
      {JSON_MERGE_PATCH, "{\"a\":%}", "{\"a\":%}"},
      {JSON_MERGE_PATCH, "[]", "{\"a\":{\"a\":%,\"b\":null}}"},
      {JSON_PATCH, "{\"a\":%,\"b\":1}", "[{\"op\":\"replace\",\"path\":\"/b\",\"value\":2}]"},
      {JSON_PATCH, "[%,1,%]",
       "[{\"op\":\"remove\",\"path\":\"/1\"},{\"op\":\"add\",\"path\":\"/1\",\"value\":%}]"},
      {JSON_PATCH, "{\"a\":%}", "[{\"op\":\"copy\",\"from\":\"/a\",\"path\":\"/b\"}]"},
      {JSON_PATCH, "{\"a\":%}", "[{\"op\":\"test\",\"path\":\"/a\",\"value\":%}]"},
      {JSON_PATCH, "{\"a\":%}", "[{\"op\":\"test\",\"x\":%,\"path\":\"\",\"value\":{\"a\":%}}]"},
      {JSON_PATCH, "{\"a\":{\"b\":{\"c\":{}}},\"b\":%}",
       "[{\"op\":\"move\",\"from\":\"/b\",\"path\":\"/a/b/c/d\"}]"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
    for (size_t which = 0; which < LONG_VALUES; which++) {
      struct bytes document = text_of(cases[i].document, which), patch = text_of(cases[i].patch, which);
      assert_short_steps(&(struct texts){cases[i].kind, slice_of_bytes(&document), slice_of_bytes(&patch)});
      bytes_close(&document);
      bytes_close(&patch);
    }
  }
}

static struct bytes of_members(size_t from, size_t to, const char *value) {
  struct bytes object = {0};
  for (size_t i = from; i < to; i++) bytes_printf(&object, "%c\"%zu\":%s", i == from ? '{' : ',', i, value);
  bytes_append_string(&object, "}");
  return object;
}

/* Of very many members half are removed, and as many are new. */
TEST(no_object_is_one_step) {
  struct bytes document = of_members(0, MEMBERS, "0"), patch = {0};
  struct bytes removed = of_members(0, MEMBERS / 2, "null");
  struct bytes added = of_members(MEMBERS, MEMBERS + MEMBERS / 2, "1");
  bytes_append(&patch, removed.data, removed.n - 1);
  bytes_append_string(&patch, ",");
  bytes_append(&patch, added.data + 1, added.n - 1);
  assert_short_steps(&(struct texts){JSON_MERGE_PATCH, slice_of_bytes(&document), slice_of_bytes(&patch)});
  patch.n = 0;
  bytes_append_string(&patch, "[{\"op\":\"test\",\"path\":\"\",\"value\":");
  bytes_append(&patch, document.data, document.n);
  bytes_append_string(&patch, "}]");
  assert_short_steps(&(struct texts){JSON_PATCH, slice_of_bytes(&document), slice_of_bytes(&patch)});
  bytes_close(&document);
  bytes_close(&patch);
  bytes_close(&removed);
  bytes_close(&added);
}
