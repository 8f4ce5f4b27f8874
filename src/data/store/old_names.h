/* Remembers when tables have removed or renamed their fields. A long request may sleep through several
 * declarations, and the last one may use an old name for another field. So the current schema does not show
 * whether the request's names still mean the same.
 *
 * Each node keeps this for itself, as it does the deletions. It is no part of the replicated state. A store
 * forgets the names when they are too many, and one that was made from an image knows only later ones. */
#ifndef CORACLE_STORE_OLD_NAMES_H
#define CORACLE_STORE_OLD_NAMES_H

#include "store/store.h"

enum { STORE_OLD_NAMES_MAX = 1024 };

/* Returns the revision after which the store remembers all names. */
uint64_t store_old_names_since(const struct store *);
/* Returns false if no table can have removed or renamed a field after that revision. */
bool store_may_have_old_names_after(const struct store *, uint64_t revision);
/* Returns false if the collection's schema is newer than that revision, and the store has forgotten what
 * happened in between. */
bool store_knows_old_names_after(const struct store *, struct slice collection, uint64_t revision);
/* Returns true if the store remembers that this top-level field was removed or renamed after that revision.
 */
bool store_has_old_name_after(const struct store *, struct slice collection, struct slice name,
                              uint64_t revision);
/* Finds the next collection that has such a field, in no order, and once for each field. *position starts at
 * 0. The name is borrowed until the next entry is applied. */
bool store_next_collection_with_old_name(const struct store *, uint64_t revision, size_t *position,
                                         struct slice *collection);

#endif
