/* Finds the same few paths in many objects, with vector code. It gives the values that a finder gives
 * (json/paths.h). It is faster because it cannot pause, and because it first looks for a field where the
 * previous object had it. No byte outside an object is read. */
#ifndef CORACLE_JSON_FIELD_SET_H
#define CORACLE_JSON_FIELD_SET_H

#include "json/paths.h"
#include "json/skip.h"

enum { FIELD_SET_NAMES_MAX = 64 };

/* The steps of all paths form a tree of names. */
struct field_name {
  struct slice name;
  uint64_t children; /* bits: the names that are wanted within its value */
  size_t path;       /* the path that ends here, or SIZE_MAX */
  size_t index;      /* the element that it means in an array, or SIZE_MAX */
  /* Where an outermost name was last found: so many bytes from the nearer end of its object. */
  size_t distance;
  bool is_near_end;
};

struct field_set {
  struct json_paths paths; /* their steps are not owned */
  /* The portable variant is the finder. It also takes the sets with odd names. */
  enum json_skip_variant variant;
  struct field_name names[FIELD_SET_NAMES_MAX];
  size_t names_n;
  uint64_t outermost; /* bits: the names that paths begin with */
  uint64_t indexes;   /* bits: the names that have an index */
  uint64_t names_of_path[JSON_PATHS_MAX];
  uint64_t selected; /* bits: the names of the selected paths */
  size_t reach;    /* about where the latest object had its last outermost name; its end if one was missing */
  bool can_search; /* the outermost names can be recognized without the text before them */
  size_t pause, next_pause;      /* in objects; searches pause when they keep giving up */
  size_t head_bytes, tail_bytes; /* about so much of the latest object was read, at each of its ends */
  struct json_finder finder;
};

void field_set_init(struct field_set *);
/* Returns the number of the path, which is added if it is new. Its steps must outlive the set. */
size_t field_set_add(struct field_set *, const struct json_path *);
/* Lets field_set_find() ignore all other paths, whose values are then undefined. `paths` has a bit for each.
 * A new path is selected. */
void field_set_select(struct field_set *, uint64_t paths);
/* Sets finder.found and finder.in_arrays, and returns about how many bytes of the object it has passed. */
size_t field_set_find(struct field_set *, struct slice object);

#endif
