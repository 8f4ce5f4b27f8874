#include "json/values.h"

#include <stdlib.h>

#include "base/array.h"
#include "json/internal.h"

struct values_level {
  struct walker walker;
  size_t index;    /* of the next element */
  size_t step;     /* the number of the path's step that chooses among the items */
  bool is_implied; /* the step is a name in an array, so a * is implied before it */
};

struct json_path json_path_split(struct json_path *path) {
  size_t n = 1; /* a document is an object, so the first step is always a name */
  while (n < path->n && !slice_is(path->steps[n].name, "*")) n++;
  const struct json_path rest = {path->steps + n, path->n - n};
  path->n = n;
  return rest;
}

void json_values_begin(struct json_values *v, struct json_path path, struct slice from, bool opens_arrays) {
  v->value = from;
  v->path = path;
  v->opens_arrays = opens_arrays;
  v->has_arrived = from.at != NULL;
  v->depth = 0;
  v->steps_n = 0;
  v->names_enter_arrays = false;
}

void json_values_begin_in_arrays(struct json_values *v, struct json_path path, struct slice from,
                                 bool opens_arrays) {
  json_values_begin(v, path, from, opens_arrays);
  v->names_enter_arrays = true;
}

void json_values_begin_found(struct json_values *v, const struct json_finder *finder,
                             const struct json_paths *paths, size_t path, struct json_path rest,
                             struct slice document, bool opens_arrays) {
  /* The finder has stopped at the array, so the walk starts again with the whole path. */
  const struct json_path whole = {paths->paths[path].steps, paths->paths[path].n + rest.n};
  if ((finder->in_arrays >> path & 1) != 0)
    json_values_begin_in_arrays(v, whole, document, opens_arrays);
  else
    json_values_begin_in_arrays(v, rest, finder->found[path], opens_arrays);
}

static void enter_value(struct json_values *v, bool is_array) {
  const bool is_implied = is_array && v->names_enter_arrays && v->steps_n < v->path.n &&
                          json_step_is_name(&v->path.steps[v->steps_n]);
  ARRAY_GROW(v->levels, v->capacity, v->depth + 1);
  v->levels[v->depth++] =
      (struct values_level){.walker = walker_of(v->value), .step = v->steps_n, .is_implied = is_implied};
}

enum json_values_result json_values_next(struct json_values *v, size_t *budget) {
  for (;;) {
    if (v->has_arrived) {
      const bool is_array = *v->value.at == '[';
      v->has_arrived = false;
      /* Opening the array at the path's end counts as one more step, so arrays within it stay closed. */
      const bool opens_last_array = v->steps_n == v->path.n && is_array && v->opens_arrays;
      if (v->steps_n >= v->path.n && !opens_last_array) return JSON_VALUES_NEXT;
      const bool has_both_brackets = v->value.n >= 2; /* a corrupt document may lack one */
      if ((is_array || *v->value.at == '{') && has_both_brackets) enter_value(v, is_array);
    }
    if (v->depth == 0) return JSON_VALUES_END;
    struct values_level *level = &v->levels[v->depth - 1];
    const enum walked walked = walker_next(&level->walker, budget);
    if (walked == WALKED_MORE) return JSON_VALUES_MORE;
    if (walked == WALKED_ALL) {
      v->depth--;
      continue;
    }
    const struct json_step *step = &v->path.steps[level->step];
    /* An implied * uses up no step of the path. */
    v->steps_n = level->is_implied ? level->step : level->step + 1;
    v->value = level->walker.item.value;
    if (!level->walker.is_object &&
        (level->is_implied || level->step == v->path.n || slice_is(step->name, "*"))) {
      v->has_arrived = true;
      continue;
    }
    bool is_wanted;
    if (level->walker.is_object) {
      is_wanted = name_is(level->walker.item.name, step->name);
    } else {
      is_wanted = level->index == step->index;
      level->index++;
    }
    if (is_wanted) {
      v->has_arrived = true;
      level->walker.at = level->walker.end; /* no other item has this name or index */
    }
  }
}

uint64_t json_values_used_stars(const struct json_values *v) {
  uint64_t stars = 0;
  for (size_t i = 0; i < v->depth; i++)
    if (v->levels[i].is_implied) stars |= UINT64_C(1) << v->levels[i].step;
  return stars;
}

void json_values_close(struct json_values *v) {
  free(v->levels);
  *v = (struct json_values){0};
}
