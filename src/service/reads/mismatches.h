/* A *mismatch* is a join, a $has or an expansion that compares a declared reference with the ids of another
 * collection than its parents. Serial ids coincide, so such a read returns unrelated documents. It may be
 * meant, so it only gets a warning.
 *
 * If the `id` of a collection is a reference, the collection shares the ids of its parents. So a reference to
 * users also fits the profiles that have their users' ids. */
#ifndef CORACLE_READS_MISMATCHES_H
#define CORACLE_READS_MISMATCHES_H

#include "reads/list_parameters.h"

/* Adds a warning for each mismatch to the request's response. Only the first call for a list does any work.
 * The client's permission for the joined and expanded collections must have been checked. */
void mismatches_warn(struct list_parameters *, const struct exchange *, struct slice collection,
                     size_t *budget);
/* Appends the same warnings to a text, each behind a space unless it begins the text. Returns the units of
 * work. */
size_t mismatches_append(const struct list_parameters *, const struct exchange *, struct slice collection,
                         struct bytes *text);

#endif
