/* Tracks which collections have documents whose id is a number. The tree of documents orders all ids as text,
 * so only the other collections are already in the order of sort=id.
 *
 * The tree here has a record for each such collection, whose body counts these documents. Views share the
 * tree, and only ask whether a record exists. So the count can change in place. */
#ifndef CORACLE_STORE_NUMERIC_IDS_H
#define CORACLE_STORE_NUMERIC_IDS_H

#include "store/internal.h"

/* Notes that a document was written in the place of another. One of them may be NULL. */
void numeric_ids_apply_write(struct record_tree *, const struct store_record *old,
                             const struct store_record *record);
void numeric_ids_drop(struct record_tree *, struct slice collection);

#endif
