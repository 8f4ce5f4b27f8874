/* In a merge, only new documents get a copy of their id (csv/id_copy.h). The node cannot tell that copy from
 * the file's own values, so the command looks up which documents of a batch exist. */
#ifndef CORACLE_LOADER_MERGED_IDS_H
#define CORACLE_LOADER_MERGED_IDS_H

#include "base/array.h"
#include "loader/loader.h"

/* All zero: no item has a copy. */
struct merged_ids {
  ARRAY_OF(size_t) items; /* the positions of the batch's items that have a copy; owned */
  bool has_warned;
};

/* Removes the copy in the quoted field from the items whose documents exist. Fails as import_store() does. */
bool merged_ids_remove_copies(struct merged_ids *, struct import_target *, struct import_batch *,
                              struct slice field);

#endif
