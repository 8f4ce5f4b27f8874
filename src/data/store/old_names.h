/* Remembers when tables have removed or renamed their fields. A long request may sleep through several
 * declarations, and the last one may use an old name for another field. So the current schema does not show
 * whether the request's names still mean the same.
 *
 * Each node keeps a table of all collections' names for itself, as it does the deletions. It forgets them
 * when they are too many, and a store that was made from an image has only later ones. From
 * PROTOCOL_OLD_NAMES on, the collection's replicated list (store/renames.h) fills such a gap. */
#ifndef CORACLE_STORE_OLD_NAMES_H
#define CORACLE_STORE_OLD_NAMES_H

#include "store/store.h"

enum { STORE_OLD_NAMES_MAX = 1024 };

/* Returns the revision after which the node's table has all names. */
uint64_t store_old_names_since(const struct store *);
/* Returns the revision after which the table or the list has all names of the collection. */
uint64_t store_old_names_of_collection_since(const struct store *, struct slice collection);
/* Returns false if no table can have removed or renamed a field after that revision. */
bool store_may_have_old_names_after(const struct store *, uint64_t revision);
/* Returns true if the collection's schema is newer than that revision, and the node's table has forgotten
 * what happened in between. */
bool store_has_gap_in_old_names(const struct store *, struct slice collection, uint64_t revision);
/* Returns false if there is such a gap, and the collection's list does not cover it. */
bool store_knows_old_names_after(const struct store *, struct slice collection, uint64_t revision);
/* Returns true if the store remembers that this top-level field was removed or renamed after that revision.
 */
bool store_has_old_name_after(const struct store *, struct slice collection, struct slice name,
                              uint64_t revision);
/* Finds the next collection that has such a field in the node's table, in no order, and once for each field.
 * *position starts at 0. The name is borrowed until the next entry is applied. */
bool store_next_collection_with_old_name(const struct store *, uint64_t revision, size_t *position,
                                         struct slice *collection);

#endif
