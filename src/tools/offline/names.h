/* A set of collections' names, which also lists them in the order of their addition. A change may write any
 * number of collections, so adding and finding a name take logarithmic time. */
#ifndef CORACLE_OFFLINE_NAMES_H
#define CORACLE_OFFLINE_NAMES_H

#include "base/bytes.h"

/* All zero is an empty set. */
struct past_names {
  struct bytes list; /* the names with commas between them; owned */
  void *tree;        /* of copies of them, for tsearch(3); owned */
};

bool past_names_have(const struct past_names *, struct slice name);
/* Adds the name, unless it is there. */
void past_names_add(struct past_names *, struct slice name);
/* Does so for each name of a list with commas. */
void past_names_add_list(struct past_names *, struct slice list);
void past_names_close(struct past_names *);

#endif
