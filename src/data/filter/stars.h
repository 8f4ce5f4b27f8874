/* Paths that lack a *. If `members` is an array, members.user finds nothing in it. A negative condition on
 * that path, such as members.user:exists=false, then holds whatever the array has. */
#ifndef CORACLE_FILTER_STARS_H
#define CORACLE_FILTER_STARS_H

#include "filter/query.h"

/* Prepares a finished query for a change, so that an evaluator reports each match that would fail with the *.
 * A migration may select arrays that way on purpose. So an array is exempt if another condition names it, or
 * the patch does. `patch` is validated JSON, or empty for a delete. Returns the units of work. */
size_t query_mark_missing_stars(struct query *, struct slice patch);

/* Returns the steps of the path before which a * may be missing. Bit i is step i. */
uint64_t path_possible_stars(const struct json_path *);
/* Appends the path, with a * before each of these steps. */
void path_append_with_stars(const struct json_path *, uint64_t stars, struct bytes *out);

#endif
