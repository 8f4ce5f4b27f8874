/* name_quote() has only one spelling for a text, and leaves slashes alone. So the set's own pointers are
 * compared and shortened as they stand between their quotes. */
#include "schema/changed_paths.h"

static struct json_cursor open_set(struct slice text) {
  return json_open(text.n > 0 ? text : slice_of("[]"));
}

static struct slice without_quotes(struct slice string) {
  return (struct slice){string.at + 1, string.n - 2};
}

static bool covers(struct slice outer, struct slice inner) {
  if (outer.n > inner.n || memcmp(outer.at, inner.at, outer.n) != 0) return false;
  return outer.n == inner.n || inner.at[outer.n] == '/';
}

/* Adds an escaped pointer, whatever the set's length, and drops those that it covers. */
static void insert(struct bytes *set, struct slice pointer) {
  struct slice known;
  for (struct json_cursor c = open_set(slice_of_bytes(set)); json_next_element(&c, &known);)
    if (covers(without_quotes(known), pointer)) return;
  struct bytes next = {0};
  bytes_append_string(&next, "[");
  for (struct json_cursor c = open_set(slice_of_bytes(set)); json_next_element(&c, &known);)
    if (!covers(pointer, without_quotes(known))) bytes_printf(&next, "%.*s,", (int)known.n, known.at);
  bytes_printf(&next, "\"%.*s\"]", (int)pointer.n, pointer.at);
  bytes_close(set);
  *set = next;
}

/* Replaces the path that has the most steps with its parent. */
static void shorten(struct bytes *set) {
  struct slice known, parent = {0};
  size_t most_steps = 0;
  for (struct json_cursor c = open_set(slice_of_bytes(set)); json_next_element(&c, &known);) {
    const struct slice pointer = without_quotes(known);
    size_t steps = 0;
    for (size_t i = 0; i < pointer.n; i++) {
      if (pointer.at[i] != '/') continue;
      steps++;
      if (steps < most_steps) continue;
      most_steps = steps;
      parent = (struct slice){pointer.at, i};
    }
  }
  insert(set, most_steps > 0 ? parent : slice_of(""));
}

void changed_paths_add(struct changed_paths *paths, struct slice pointer) {
  struct bytes quoted = {0};
  name_quote(pointer, &quoted);
  insert(&paths->text, without_quotes(slice_of_bytes(&quoted)));
  bytes_close(&quoted);
  while (paths->text.n > CHANGED_PATHS_BYTES_MAX) shorten(&paths->text);
}

bool changed_paths_affect(struct slice text, struct json_path path) {
  struct bytes pointer = {0}, step = {0};
  struct slice known;
  bool affects = false;
  for (struct json_cursor c = open_set(text); !affects && json_next_element(&c, &known);) {
    pointer.n = 0;
    json_decode(known, &pointer);
    struct slice rest = slice_of_bytes(&pointer);
    affects = true;
    for (size_t i = 0; affects && i < path.n && rest.n > 0; i++) {
      pointer_next_token(&rest, &step);
      affects =
          slice_is(slice_of_bytes(&step), "*") || slice_equal(slice_of_bytes(&step), path.steps[i].name);
    }
  }
  bytes_close(&pointer);
  bytes_close(&step);
  return affects;
}

void changed_paths_close(struct changed_paths *paths) {
  bytes_close(&paths->text);
}
