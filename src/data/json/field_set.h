/* Finds the same few paths in many objects, in one pass of vector code over each. It gives the values that a
 * finder gives (json/paths.h), and is faster because it cannot pause. No byte outside an object is read. */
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
};

struct field_set {
  struct json_paths paths; /* their steps are not owned */
  /* The portable variant is the finder. It also takes the sets with indexes of arrays or with odd names. */
  enum json_skip_variant variant;
  struct field_name names[FIELD_SET_NAMES_MAX];
  size_t names_n;
  uint64_t outermost; /* bits: the names that paths begin with */
  struct json_finder finder;
};

void field_set_init(struct field_set *);
/* Returns the number of the path, which is added if it is new. Its steps must outlive the set. */
size_t field_set_add(struct field_set *, const struct json_path *);
/* Sets finder.found, and returns about how many bytes of the object it has passed. */
size_t field_set_find(struct field_set *, struct slice object);

#endif
