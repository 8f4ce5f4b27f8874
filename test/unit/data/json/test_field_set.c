/* Goal: each variant of a field set finds what the finder finds, and reads nothing outside the text.
 * Method: random objects lie against pages that cannot be read. Their names also occur as values, within
 * strings and at other depths, and fillings move them over the borders of blocks. */
#include <sys/mman.h>

#include "base/random.h"
#include "unit.h"
#include "json/field_set.h"

#define PICK(random, from) (from)[random_below(random, sizeof(from) / sizeof *(from))]
#define LONG_NAME "a name of 62 bytes, which is the most that vector code looks f"

static void append_object(struct random *r, size_t depth, struct bytes *out) {
  static const char *const names[] = {"a", "ba", "aa", "0", ",", "\xc3\xa9", LONG_NAME, (LONG_NAME "o")};
  static const char *const values[] = {
      "1",        "-1.5e+3",       "null",         "\"a\"", "\"\"",         "\"\\\"a\\\":1}\"",
      "\"\\\\\"", "[\"a\",\"{\"]", "[{\"a\":2}]",  "[ ]",   "[1 , [2,3] ]", "[\"],\",{\"a\":4},5]",
      "\"{\"",    "[\"\",\":\"]",  "{\"\\\"a\":1}"};
  static const char *const spaces[] = {"", "", "", " ", "\r\n\t"};
  enum { NAMES = sizeof names / sizeof *names };
  bytes_append_string(out, "{");
  for (size_t i = random_below(r, NAMES), n = random_below(r, NAMES); n > 0; n--, i = (i + 3) % NAMES) {
    bytes_printf(out, "\"%s\"", i == 1 && random_below(r, 10) == 0 ? "b\\u0061" : names[i]);
    bytes_printf(out, "%s:", PICK(r, spaces));
    bytes_append_string(out, PICK(r, spaces));
    const size_t kind = random_below(r, 4);
    if (kind == 0 && depth > 0) {
      append_object(r, depth - 1, out);
    } else if (kind == 1) {
      bytes_append_string(out, "\"");
      for (size_t k = random_below(r, 70); k > 0; k--)
        bytes_append_string(out, random_below(r, 4) ? "]" : "\\\\");
      bytes_append_string(out, "\"");
    } else {
      bytes_append_string(out, PICK(r, values));
    }
    bytes_printf(out, "%s%s", PICK(r, spaces), n > 1 ? "," : "");
  }
  bytes_append_string(out, "}");
}

TEST(all_variants_agree_with_the_finder) {
  static const char *const wanted[] = {
      "a",   "ba",  "0",     ",",     "\xc3\xa9", LONG_NAME, "a.a",           "a.ba", "aa.a.a",   "ba.aa",
      "a.0", "a.1", "a.1.1", "a.1.a", "a.2",      "a.0.a",   (LONG_NAME "o"), "/",    "a\":1,\"0"};
  enum { OBJECTS = 20000, PAGES_BYTES = 64 * 1024 };
  char *pages = mmap(NULL, (size_t)3 * PAGES_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  assert_int_equal(mprotect(pages + PAGES_BYTES, PAGES_BYTES, PROT_READ | PROT_WRITE), 0);
  struct random r = {1};
  struct bytes text = {0}, previous = {0}; /* a set remembers where the previous object had its fields */
  size_t by_best_variant = 0;
  for (size_t i = 0; i < OBJECTS; i++) {
    struct json_paths paths = {0};
    struct json_finder finder;
    text.n = 0;
    append_object(&r, 2, &text);
    const struct slice object = {
        memcpy(pages + PAGES_BYTES + i % 2 * (PAGES_BYTES - text.n), text.data, text.n), text.n};
    for (size_t n = 1 + random_below(&r, 3); n > 0; n--)
      assert_null(json_paths_add(&paths, slice_of(PICK(&r, wanted))));
    json_finder_begin(&finder, &paths, object);
    json_finder_step(&finder, &(size_t){SIZE_MAX});
    for (enum json_skip_variant variant = 0; variant <= json_skip_best_variant(); variant++) {
      struct field_set set;
      field_set_init(&set);
      set.variant = variant;
      for (size_t p = 0; p < paths.n; p++) field_set_add(&set, &paths.paths[p]);
      if (i % 3 == 1) field_set_find(&set, slice_of_bytes(&previous));
      field_set_find(&set, object);
      for (size_t p = 0; p < paths.n; p++) {
        const struct slice found = set.finder.found[field_set_add(&set, &paths.paths[p])];
        if (found.at != finder.found[p].at || (found.at != NULL && found.n != finder.found[p].n))
          fail_msg("object %zu: %s", i, bytes_text(&text));
      }
      by_best_variant += set.variant == json_skip_best_variant();
    }
    json_paths_close(&paths);
    previous.n = 0;
    bytes_append_slice(&previous, object);
  }
  bytes_close(&previous);
  assert_true(by_best_variant > OBJECTS / 3);
  bytes_close(&text);
  munmap(pages, (size_t)3 * PAGES_BYTES);
}

static void check_found(struct field_set *set, struct slice object, const char *expected) {
  field_set_find(set, object);
  const struct slice found = set->finder.found[0];
  if (expected == NULL ? found.at != NULL : found.at == NULL || !slice_is(found, expected))
    fail_msg("%.*s", (int)object.n, object.at);
}

/* Each text follows an object that has the wanted field at the same place. */
TEST(the_previous_place_of_a_field_misleads_no_search) {
  static const struct {
    const char *path, *fields, *value;
  } rows[] = {
      {"a", "\"b\":{\"a\":2}", NULL},
      {"a", "\"b\":[{\"a\":2}],\"a\":3", "3"},
      {"a", "\"b\":{\"}\":0,\"a\":2,\"{\":0}", NULL},
      {"a", "\"b\":{\"\\\"}\\\"\":0,\"a\":2,\"\\\"{\\\"\":0}", NULL},
      {"a", "\"\\\"a\":2", NULL},
      {"a", "\"b\":\"a\"", NULL},
      {"a", "\"\\u0061\":2", "2"},
      {",", "\"b\":\"\",\":\":2", NULL},
      {"abc", "\"axc\":2", NULL},
      {"abcdefg", "\"abcdxfg\":2,\"xbcdefg\":2", NULL},
      {"abcdefghijklmnopq", "\"abcdefghxjklmnopq\":2", NULL},
  };
  enum { FILLING_BYTES = 400 };
  struct bytes text = {0};
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct json_paths paths = {0};
    assert_null(json_paths_add(&paths, slice_of(rows[i].path)));
    for (int before = 0; before <= FILLING_BYTES; before++) {
      struct field_set set;
      field_set_init(&set);
      field_set_add(&set, &paths.paths[0]);
      text.n = 0;
      bytes_printf(&text, "{%*s\"%s\":1%*s}", before, "", rows[i].path, FILLING_BYTES - before, "");
      check_found(&set, slice_of_bytes(&text), "1");
      text.n = 0;
      bytes_printf(&text, "{%*s%s%*s}", before, "", rows[i].fields, FILLING_BYTES - before, "");
      check_found(&set, slice_of_bytes(&text), rows[i].value);
    }
    json_paths_close(&paths);
  }
  bytes_close(&text);
}
