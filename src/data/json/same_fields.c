#include "json/same_fields.h"

#include "json/internal.h"

/* Takes a string off the front of both texts, and compares what they mean. */
static bool take_same_string(struct slice *a, struct slice *b) {
  struct slice of_a, of_b;
  bool is_name;
  json_next_string(a, &of_a, &is_name);
  json_next_string(b, &of_b, &is_name);
  if (slice_equal(of_a, of_b)) return true;
  if (memchr(of_a.at, '\\', of_a.n) == NULL && memchr(of_b.at, '\\', of_b.n) == NULL) return false;
  if (!json_can_decode(of_a) || !json_can_decode(of_b)) return false;

  struct pair pair = {.a = of_a.at + 1, .b = of_b.at + 1, .escaped = true};
  enum pair_result result = PAIR_MORE;
  while (result == PAIR_MORE) result = pair_compare(&pair, &(size_t){0});
  return result == PAIR_SAME;
}

bool json_is_same_value(struct slice a, struct slice b) {
  if (slice_equal(a, b)) return true;
  for (;;) {
    a = json_trim(a);
    b = json_trim(b);
    if (a.n == 0 || b.n == 0) return a.n == b.n;
    if (*a.at != *b.at) return false;
    if (*a.at == '"') {
      if (!take_same_string(&a, &b)) return false;
    } else {
      a = (struct slice){a.at + 1, a.n - 1};
      b = (struct slice){b.at + 1, b.n - 1};
    }
  }
}

struct fields {
  struct json_cursor cursor;
  const struct slice *ignored;
  size_t ignored_n;
};

static bool next_field(struct fields *fields, struct slice *name, struct slice *value) {
  while (json_next_member(&fields->cursor, name, value)) {
    size_t i = 0;
    while (i < fields->ignored_n && !json_is_same_value(*name, fields->ignored[i])) i++;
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
        if (json_is_same_value(name, other_name)) break;
        continue;
      }
      rounds_n++;
      if (has_wrapped || (rounds_n > ROUNDS_MAX && rounds_n * b.n > SMALL_ROUNDS_BYTES)) return false;
      has_wrapped = true;
      of_b = all_of_b;
    }
    if (!json_is_same_value(value, other_value)) return false;
  }

  /* No name comes twice in a valid object, so equal numbers mean that `b` has no further field. */
  size_t others_n = 0;
  for (of_b = all_of_b; next_field(&of_b, &other_name, &other_value);) others_n++;
  return others_n == fields_n;
}
