/* Finds all values that a path with * leads to, in slices.
 *
 * In an array, the step * leads to every element. In an object it is a name like any other. A finder
 * (json/paths.h) gives one value for a path, so such a path is split, and the finder follows the first part:
 *
 *     rest = json_path_split(&paths.paths[0]);
 *     json_values_begin(&values, rest, finder.found[0], false);
 *     while ((result = json_values_next(&values, &budget)) != JSON_VALUES_END) ...   // values.value */
#ifndef CORACLE_JSON_VALUES_H
#define CORACLE_JSON_VALUES_H

#include "json/paths.h"

/* Ends the path before its first * that can meet an array, and returns the steps from there on, if any. The
 * path still owns them. */
struct json_path json_path_split(struct json_path *);

/* The text in which a path continues behind its first steps, for a value from another document. */
struct json_origin {
  struct slice text;
  size_t steps_n;
};

/* All zero before the first use. */
struct json_values {
  struct slice value;          /* the latest result */
  struct json_path path;       /* not owned */
  bool opens_arrays;           /* an array at the end of the path gives its elements in place of itself */
  bool has_arrived;            /* the walk is at `value`, and has neither entered nor returned it */
  size_t steps_n;              /* the steps of the path that lead to `value` */
  bool names_enter_arrays;     /* a name that meets an array applies to each of its elements */
  struct values_level *levels; /* the objects and arrays that the walk is in; owned */
  size_t depth, capacity;
};

enum json_values_result { JSON_VALUES_MORE, JSON_VALUES_NEXT, JSON_VALUES_END };

/* `from` is where the path starts. If from.at is NULL, there are no values. */
void json_values_begin(struct json_values *, struct json_path, struct slice from, bool opens_arrays);
/* Likewise, but a name also looks into the elements of an array, as it does in a filter. */
void json_values_begin_in_arrays(struct json_values *, struct json_path, struct slice from,
                                 bool opens_arrays);
/* Like that, for a path of a finder that has ended. `rest` was split off the path. */
void json_values_begin_found(struct json_values *, const struct json_finder *, const struct json_paths *,
                             size_t path, struct json_path rest, struct slice document, bool opens_arrays);
/* Finds the next value, in the order of the text. Any budget but 0 makes progress. */
enum json_values_result json_values_next(struct json_values *, size_t *budget);
/* After JSON_VALUES_NEXT: returns a bit for each step that has looked into an array by its name. */
uint64_t json_values_used_stars(const struct json_values *);
void json_values_close(struct json_values *);

#endif
