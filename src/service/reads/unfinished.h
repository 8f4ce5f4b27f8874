/* Refuses a query whose result depends on a field that an unfinished table is still filling. The check holds
 * for this node's store as it is now, so make it in each step that takes a view.
 *
 * A path is refused if it is above, at or below one that still changes (schema/changed_paths.h). A view from
 * before the declaration stays valid. A change by filter takes several views, so it may stop with
 * change_incomplete. A change feed is checked only if it starts with since=0, and until its first position.
 */
#ifndef CORACLE_READS_UNFINISHED_H
#define CORACLE_READS_UNFINISHED_H

#include "reads/list_parameters.h"

/* Returns false, and sets *error, if the list must wait for the filling. */
bool list_check_filling(const struct list_parameters *, const struct exchange *, struct slice collection,
                        struct error *);

/* Likewise for one field, which is a path as in an index or a reference. While a field is being renamed, this
 * refuses both of its names. */
bool unfinished_allows_field(const struct exchange *, struct slice collection, struct slice field,
                             struct error *);

#endif
