/* Finds the values that several paths lead to in one walk over a text, in slices.
 *
 *     struct json_paths paths = {0};
 *     json_paths_add(&paths, slice_of("address.city"));      // path 0
 *     json_finder_begin(&finder, &paths, object);
 *     while (!json_finder_step(&finder, &budget)) ...       // next turn
 *     if (finder.found[0].at != NULL) ...                    // its value, as in the text
 *
 * The same walk can instead write a copy of the text that has nothing but these values: json_finder_copy().
 */
#ifndef CORACLE_JSON_PATHS_H
#define CORACLE_JSON_PATHS_H

#include "json/text.h"

enum { JSON_PATHS_MAX = 64 };

struct json_step {
  struct slice name;
  size_t index; /* in an array; SIZE_MAX: the name is no index */
};

/* Returns false for a position in an array, and for a *. Only a name looks into the elements of an array. */
static inline bool json_step_is_name(const struct json_step *step) {
  return step->index == SIZE_MAX && !slice_is(step->name, "*");
}

struct json_path {
  struct json_step *steps; /* owned, with their text */
  size_t n;
};

/* Returns the rest of a path behind its first steps. */
static inline struct json_path json_path_behind(struct json_path path, size_t steps_n) {
  return (struct json_path){path.steps + steps_n, path.n - steps_n};
}

/* All zero: none. A path without steps leads nowhere. */
struct json_paths {
  struct json_path paths[JSON_PATHS_MAX];
  size_t n;
};

/* Adds a path such as `address.city` or `tags.0`, or, with a slash in front, a JSON pointer (RFC 6901).
 * Returns NULL, and the path has number paths->n - 1; or what is wrong with it, as the rest of a sentence. */
const char *json_paths_add(struct json_paths *, struct slice path);
/* Returns true if the path looks like the syntax of another database, such as $team, lower(email), tags[] or
 * price*count, and not like the name of a field. A JSON pointer never does. */
bool json_path_looks_like_expression(struct slice path);
/* Returns the number of an equal path, or else of a new copy. Returns JSON_PATHS_MAX if there is no room. */
size_t json_paths_include(struct json_paths *, struct json_path);
void json_paths_close(struct json_paths *);
/* True if both lead to the same place, however they were written. */
bool json_path_equal(const struct json_path *, const struct json_path *);
/* Returns true if the path has a name behind its first step, which may meet an array. */
bool json_path_may_enter_arrays(const struct json_path *);
/* Appends the path, with a * before each step whose bit is in `stars`. */
void json_path_append(const struct json_path *, uint64_t stars, struct bytes *out);

/* An object or array that the walk is in. */
struct finder_level {
  uint64_t live;  /* bits: the paths that lead into it */
  uint64_t ends;  /* bits: the paths that end with it */
  uint64_t every; /* bits: the paths that lead to each element of this array; only in a copy */
  const char *begin;
  size_t index; /* of the next element */
  bool is_object;
  bool has_items; /* its copy has */
};

struct json_finder {
  struct slice found[JSON_PATHS_MAX]; /* by path; .at is NULL: the path leads nowhere */
  /* Bits: the paths that lead nowhere because a name has met an array. Its elements may have that name, and
   * json/values.h finds those values. */
  uint64_t in_arrays;
  const struct json_paths *paths; /* not owned */
  struct bytes *copy;             /* the output during a call of json_finder_copy(); else NULL */
  bool has_begun_copy;
  const char *at, *end;
  uint64_t missing;  /* bits: the paths that may still be found */
  uint64_t repeated; /* bits: the paths that are within such an array, and so stay missing until its end */
  size_t depth;
  size_t walked_bytes;

  /* The current item. */
  enum { FINDER_ITEM, FINDER_OTHER_FIELDS, FINDER_COLON, FINDER_VALUE, FINDER_SKIP } place;
  const char *item, *value;
  uint64_t ends, deeper; /* bits: the paths that end with it; the paths that lead into it */
  struct json_skip skip;

  struct finder_level levels[JSON_DEPTH_MAX];
};

void json_finder_begin(struct json_finder *, const struct json_paths *, struct slice object);
/* Makes a walk that has just begun look only for the paths with these bits. The others lead nowhere. */
static inline void json_finder_restrict(struct json_finder *f, uint64_t paths) {
  f->missing &= paths;
}
/* True: the walk is over, and `found` has the values. Any budget but 0 makes progress; the units are those of
 * json_checker_step(). */
bool json_finder_step(struct json_finder *, size_t *budget);
/* Ends the walk, for a caller that sets `found` itself. */
static inline void json_finder_end(struct json_finder *f) {
  f->missing = 0;
}
/* Use this instead of json_finder_step() to append a copy of the object that has only the values of the
 * paths and what is around them, in the text's own bytes and order. Here a step * leads to every element
 * of an array, and a name looks into every element. Each call may have another `out`. */
bool json_finder_copy(struct json_finder *, struct bytes *out, size_t *budget);

/* ---- JSON pointers (RFC 6901) ---- */

/* `pointer` is decoded from its JSON string. */
bool pointer_is_valid(struct slice pointer);
/* Takes the next token off the front of a valid pointer, and decodes it (RFC 6901, section 4). */
void pointer_next_token(struct slice *rest, struct bytes *token);
/* Appends a slash and the escaped token (RFC 6901, section 3). */
void pointer_append_token(struct bytes *pointer, struct slice token);
/* False: the token is no index of an array. */
bool pointer_token_index(struct slice token, size_t *index);

#endif
