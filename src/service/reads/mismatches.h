/* A *mismatch* is a join, a $has or an expansion that compares a declared reference with the ids of another
 * collection than its parents. Serial ids coincide, so such a read would return unrelated documents, and
 * is refused.
 *
 * If the `id` of a collection is a reference, the collection shares the ids of its parents. So a reference to
 * users also fits the profiles that have their users' ids. */
#ifndef CORACLE_READS_MISMATCHES_H
#define CORACLE_READS_MISMATCHES_H

#include "reads/list_parameters.h"

/* Returns false, and sets *error, if the query has a mismatch. Once it has passed, further calls do no work.
 * The client's permission for the joined and expanded collections must have been checked. */
bool mismatches_check(struct list_parameters *, const struct exchange *, struct slice collection,
                      size_t *budget, struct error *);

#endif
