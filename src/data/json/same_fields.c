#include "json/same_fields.h"

struct fields {
  struct json_cursor cursor;
  const struct slice *ignored;
  size_t ignored_n;
};

static bool next_field(struct fields *fields, struct slice *name, struct slice *value) {
  while (json_next_member(&fields->cursor, name, value)) {
    size_t i = 0;
    while (i < fields->ignored_n && !slice_equal(*name, fields->ignored[i])) i++;
    if (i == fields->ignored_n) return true;
  }
  return false;
}

bool json_have_same_fields(struct slice a, struct slice b, const struct slice ignored[], size_t ignored_n) {
  enum { ROUNDS_MAX = 8, SMALL_ROUNDS_BYTES = 256 * 1024 };
  if (slice_equal(a, b)) return true;
  const struct fields all_of_b = {json_open(b), ignored, ignored_n};
  struct fields of_a = {json_open(a), ignored, ignored_n}, of_b = all_of_b;
  struct slice name, value, other_name, other_value;
  size_t fields_n = 0, rounds_n = 0;

  /* The search in `b` continues behind the last match, so fields in the same order take one round. */
  for (; next_field(&of_a, &name, &value); fields_n++) {
    for (bool has_wrapped = false;;) {
      if (next_field(&of_b, &other_name, &other_value)) {
        if (slice_equal(name, other_name)) break;
        continue;
      }
      rounds_n++;
      if (has_wrapped || (rounds_n > ROUNDS_MAX && rounds_n * b.n > SMALL_ROUNDS_BYTES)) return false;
      has_wrapped = true;
      of_b = all_of_b;
    }
    if (!slice_equal(value, other_value)) return false;
  }

  /* No name comes twice in a valid object, so equal numbers mean that `b` has no further field. */
  size_t others_n = 0;
  for (of_b = all_of_b; next_field(&of_b, &other_name, &other_value);) others_n++;
  return others_n == fields_n;
}
