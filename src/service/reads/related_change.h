/* The rules for $has in a bulk update or delete, and in a read with `guard`. A slip in a negated $has would
 * take every document, so only declarations that show such a slip may stand behind it:
 *
 * 1. Each `by` is a declared reference, and each related collection is strict or a table.
 * 2. No related collection is the change's own. A delete's cascades and nulls reach one only through `by`,
 *    where they touch just the children of deleted documents. So no batch changes what a later one selects.
 * 3. The filter of a $has has no mistaken value or empty part (filter/overreach.h).
 * 4. A condition that is negated, by itself or with its $has, names a field whose type the schema gives.
 * 5. No related document meets the filter of its $has by accident (change_check.h).
 *
 * All functions accept a list without $has. */
#ifndef CORACLE_READS_RELATED_CHANGE_H
#define CORACLE_READS_RELATED_CHANGE_H

#include "reads/change_check.h"
#include "reads/list_parameters.h"

/* Checks rule 3, and that the change has no sort. A refusal appends its cause and remedy to `message`, as
 * query_overreaches() does. Otherwise this marks the filters for rules 4 and 5, so it precedes the binding.
 */
bool related_change_accept(const struct list_parameters *, size_t *units, struct bytes *message);

/* Checks the permissions, and rules 1, 2 and 4. The list is bound. */
bool related_change_fits(const struct list_parameters *, const struct exchange *, bool deletes,
                         struct error *);
/* Returns false if the strict schema of a related collection has changed since the list was bound. */
bool related_change_is_bound(const struct list_parameters *, const struct exchange *);
/* Applies tables/stale_names.h to the filter of each $has. */
bool related_change_keeps_names(const struct list_parameters *, const struct exchange *, uint64_t since,
                                struct error *);

/* ---- Rule 5 ---- */

/* An all-zero struct has not begun. */
struct related_check {
  size_t part;            /* the number of the part that is being checked, or of the next one */
  struct part_scan *scan; /* of that part; owned, or NULL */
};

/* Returns false if the schemas leave no value in doubt, as they mostly do. The list is bound. */
bool related_check_is_needed(const struct list_parameters *);
/* The list has a run on this view (related.h), whose root evaluates nothing until the check has passed. */
enum check_verdict related_check_step(struct related_check *, const struct list_parameters *,
                                      const struct exchange *, struct store_view *, size_t *budget,
                                      struct error *);
size_t related_check_memory_bytes(const struct related_check *);
void related_check_close(struct related_check *);

#endif
