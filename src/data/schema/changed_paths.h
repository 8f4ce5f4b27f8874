/* The paths at which a table's completion changes old documents. While those are being filled, a query must
 * not depend on these paths.
 *
 * The set is stored with the schema as one line of JSON, an array of pointers such as ["/address/country"].
 * The step * stands for every element of an array, and every key of a map. A path covers all paths below it,
 * so a set that would be too long gets shorter paths, and at last "", which covers all. */
#ifndef CORACLE_SCHEMA_CHANGED_PATHS_H
#define CORACLE_SCHEMA_CHANGED_PATHS_H

#include "json/paths.h"

enum { CHANGED_PATHS_BYTES_MAX = 2048 };

/* An all-zero struct is an empty set. */
struct changed_paths {
  struct bytes text; /* the JSON array; empty if there is no path; owned */
};

/* Adds a JSON pointer, unless the set covers it. */
void changed_paths_add(struct changed_paths *, struct slice pointer);
/* Returns true if the path is above, at or below a path of the set with that text. */
bool changed_paths_affect(struct slice text, struct json_path);
void changed_paths_close(struct changed_paths *);

#endif
