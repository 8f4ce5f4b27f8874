/* Refuses a read that would miss the cascades and nulls of its transaction's deletes.
 *
 * The leader computes those actions only at the commit, so no read can show them. A read learns of the
 * deletes from its overlay, and from the collections in its field "deleted":
 *
 *     {"path": "photos", "sum": "bytes", "deleted": ["albums"]}
 *
 * Only the declared references decide, and no document does. So a transaction that works without children
 * does not begin to fail when a parent gets some. */
#ifndef CORACLE_READS_OWN_DELETES_H
#define CORACLE_READS_OWN_DELETES_H

#include "base/array.h"
#include "reads/named_read.h"

/* A delete in `parents` may delete or change documents of `children`, which the read shows. */
struct delete_path {
  struct slice parents, children;
};

/* The texts belong to the read and to the replica's references, so the paths are valid for one step. */
struct delete_paths {
  ARRAY_OF(struct delete_path) all; /* one for each collection of parents */
};

/* Finds all collections whose deletes can reach one that the read lists, expands or joins. */
void delete_paths_find(struct delete_paths *, const struct named_read *, const struct exchange *,
                       size_t *budget);
/* Returns false if a delete in this collection can reach the read. */
bool delete_paths_require_none(const struct delete_paths *, struct slice collection, size_t *budget,
                               struct error *);
void delete_paths_close(struct delete_paths *);

/* Validates the JSON of the field "deleted". Returns false if one of its collections can reach the read. */
bool own_deletes_check(const struct named_read *, const struct exchange *, struct slice deleted,
                       size_t *budget, struct error *);

#endif
