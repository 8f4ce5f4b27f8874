/* Columns of values from any JSON object. Each variant of a field set finds what a plain walk finds, and
 * reads nothing outside the object. A column of these values compares them as the plain functions do. */
#include "fuzz_text.h"

#include "base/memory.h"
#include "json/column.h"
#include "json/field_set.h"

/* The vector code takes names of up to 62 bytes. */
#define LONGEST_NAME "0123456789012345678901234567890123456789012345678901234567890x"

static const char *const names[] = {"a", "b", "ab", "0", "1", ":", "é", LONGEST_NAME, (LONGEST_NAME "x")};
enum { NAMES = sizeof names / sizeof *names };

static void write_number(struct fuzz_input *in, struct bytes *out) {
  static const char *const integers[] = {"0", "-0", "1", "-1", "10", "1234567", "12345678", "-123456789"};
  static const char *const ends[] = {"", "", ".0", ".5", ".000001", ".50000000001", "e1", ".5E-1"};
  bytes_append_string(out, CHOOSE(in, integers));
  bytes_append_string(out, CHOOSE(in, ends));
}

/* Strings look like names and brackets, and move the later fields over the borders of blocks. */
static void write_string(struct fuzz_input *in, struct bytes *out) {
  static const char *const pieces[] = {"a", "b",    "aaaaaaa",  "é",       "}",
                                       "[", "\\\\", "\\'a\\':", "\\u0000", LONGEST_NAME};
  append_json(out, "'");
  for (unsigned left = fuzz_byte(in) % 5; left > 0; left--) append_json(out, CHOOSE(in, pieces));
  append_json(out, "'");
}

static void write_object(struct fuzz_input *in, unsigned levels, struct bytes *out) {
  static const char *const spaces[] = {"", "", "", " ", "\t\r\n"};
  static const char *const others[] = {"null", "true", "false", "[]", "['a',{'a':1}]", "[{'b':[2]}]"};
  const unsigned first = fuzz_byte(in), n = fuzz_byte(in) % (NAMES + 1);
  append_json(out, "{");
  for (unsigned i = 0; i < n; i++) {
    const char *name = names[(first + i) % NAMES];
    if (strcmp(name, "ab") == 0 && fuzz_byte(in) % 8 == 7) name = "a\\u0062";
    bytes_printf(out, "%s\"%s\"%s:", i > 0 ? "," : "", name, CHOOSE(in, spaces));
    append_json(out, CHOOSE(in, spaces));
    const unsigned kind = fuzz_byte(in) % 4;
    if (kind == 0)
      write_number(in, out);
    else if (kind == 1)
      write_string(in, out);
    else if (kind == 2 && levels > 0)
      write_object(in, levels - 1, out);
    else
      append_json(out, CHOOSE(in, others));
    append_json(out, CHOOSE(in, spaces));
  }
  append_json(out, "}");
}

static void choose_paths(struct fuzz_input *in, struct json_paths *paths) {
  for (unsigned left = 1 + fuzz_byte(in) % 4u; left > 0; left--) {
    struct bytes pointer = {0};
    for (unsigned steps = 1 + fuzz_byte(in) % 3u; steps > 0; steps--)
      pointer_append_token(&pointer, slice_of(CHOOSE(in, names)));
    FUZZ_CHECK(json_paths_add(paths, slice_of_bytes(&pointer)) == NULL);
    bytes_close(&pointer);
  }
}

/* ---- Finding ---- */

/* Returns a slice with at == NULL if the step leads nowhere. */
static struct slice follow_step(struct slice parent, const struct json_step *step) {
  struct slice name, value, found = {0};
  if (parent.at == NULL || json_type(parent) < JSON_ARRAY) return found;
  struct json_cursor cursor = json_open(parent);
  if (json_type(parent) == JSON_ARRAY) {
    for (size_t i = 0; json_next_element(&cursor, &value); i++)
      if (i == step->index) found = value;
    return found;
  }
  struct bytes wanted = {0};
  name_quote(step->name, &wanted);
  while (json_next_member(&cursor, &name, &value))
    if (json_strings_equal(name, slice_of_bytes(&wanted))) found = value;
  bytes_close(&wanted);
  return found;
}

static void check_finding(struct slice text, const struct json_paths *paths, enum json_skip_variant variant) {
  /* The copy has no spare bytes, so that the sanitizer notices a read outside it. */
  char *copy = memcpy(memory_alloc(text.n), text.at, text.n);
  const struct slice object = {copy, text.n};
  struct field_set set;
  field_set_init(&set);
  set.variant = variant;
  for (size_t i = 0; i < paths->n; i++) field_set_add(&set, &paths->paths[i]);
  /* The later rounds begin with what the set remembers of the object. */
  for (size_t round = 0; round < 3; round++) {
    field_set_find(&set, object);
    for (size_t i = 0; i < paths->n; i++) {
      const struct json_path *path = &paths->paths[i];
      struct slice expected = object;
      for (size_t k = 0; k < path->n; k++) expected = follow_step(expected, &path->steps[k]);
      const struct slice found = set.finder.found[field_set_add(&set, path)];
      FUZZ_CHECK(found.at == expected.at && (found.at == NULL || found.n == expected.n));
    }
  }
  free(copy);
}

/* ---- Comparing ---- */

static void check_order(struct compared_rows rows, int difference) {
  FUZZ_CHECK(rows.less == (difference < 0));
  FUZZ_CHECK(rows.equal == (difference == 0));
  FUZZ_CHECK(rows.greater == (difference > 0));
}

/* Compares the value, as the only row of a column, with a bound of its type. */
static void check_comparing(struct fuzz_input *in, struct slice value) {
  enum { ROW = 1, BYTES_BEFORE = 8 };
  char *base = memory_zalloc(BYTES_BEFORE + value.n);
  memcpy(base + BYTES_BEFORE, value.at, value.n);
  const struct value_position position = {BYTES_BEFORE, (uint16_t)value.n};
  const uint32_t width = fuzz_byte(in) % (COLUMN_WIDTH_MAX + 1);
  struct json_column *column = memory_alloc(column_bytes(1, width));
  *column = (struct json_column){.capacity = 1, .width = width};
  column_fill(column, &base, &position, ROW);
  FUZZ_CHECK(slice_equal(column_value(column, &base, 0), value));

  struct bytes bound = {0}, decoded_bound = {0}, decoded_value = {0};
  if (column_numbers(column) == ROW) {
    write_number(in, &bound);
    check_order(column_compare_numbers(column, &base, ROW, slice_of_bytes(&bound)),
                json_numbers_compare(value, slice_of_bytes(&bound)));
  } else if (column->rows[ROWS_TEXTS] == ROW) {
    write_string(in, &bound);
    json_decode(slice_of_bytes(&bound), &decoded_bound);
    json_decode(value, &decoded_value);
    check_order(column_compare_texts(column, &base, ROW, slice_of_bytes(&decoded_bound), SIZE_MAX),
                slice_compare(slice_of_bytes(&decoded_value), slice_of_bytes(&decoded_bound)));
  }
  bytes_close(&bound);
  bytes_close(&decoded_bound);
  bytes_close(&decoded_value);
  free(column);
  free(base);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  struct fuzz_input in = {data, data + n};
  struct json_paths paths = {0};
  struct bytes text = {0};
  choose_paths(&in, &paths);
  if (fuzz_byte(&in) % 8 == 7) {
    bytes_append(&text, in.at, (size_t)(in.end - in.at));
  } else {
    write_object(&in, 2, &text);
    maybe_damage(&in, &text, "\"\\{}[],:ab019 ");
  }

  /* Only stored documents get here in a node, and those are valid. */
  const struct slice object = text.n > 0 ? json_trim(slice_of_bytes(&text)) : slice_of("");
  if (object.n <= UINT16_MAX && is_json(object) && json_type(object) == JSON_OBJECT) {
    for (enum json_skip_variant variant = JSON_SKIP_PORTABLE; variant <= json_skip_best_variant(); variant++)
      check_finding(object, &paths, variant);
    struct slice name, value;
    struct json_cursor fields = json_open(object);
    while (json_next_member(&fields, &name, &value)) check_comparing(&in, value);
  }
  json_paths_close(&paths);
  bytes_close(&text);
  return 0;
}
