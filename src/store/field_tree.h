/* The tree of an index on fields, as the store changes it. field_index.h has the functions that read it.
 *
 * It is a B+-tree that counts, and that views share as they share the tree of documents (internal.h). Its
 * leaves hold keys, and pointers to the documents. It takes no references to them: a store or view that has
 * the tree has these documents too. So each write must tell the tree of the new record, even if the key
 * stays. */
#ifndef CORACLE_STORE_FIELD_TREE_H
#define CORACLE_STORE_FIELD_TREE_H

#include "store/store.h"

/* All zero: empty. */
struct field_tree {
  struct field_node *root; /* a reference; NULL when empty */
  uint64_t entries;
  uint64_t bytes; /* of memory, without the old nodes that only views hold */
};

/* Puts `record` in the place of `old`, which has the same id and is there under that key. If `old` is NULL,
 * the entry is added; if `record` is NULL, it is removed. */
void field_tree_change(struct field_tree *, struct slice key, const struct store_record *old,
                       const struct store_record *record);
/* The memory of an entry that shares nothing of its key with its neighbours. */
uint64_t field_tree_entry_bytes(struct slice key);
/* Another tree with the same entries, which the caller frees. Constant time. */
struct field_tree field_tree_share(const struct field_tree *);
/* As index_free_some(). It reads no document, so these may be gone already. */
MUST_CHECK bool field_tree_free_some(struct field_tree *, size_t records);

#endif
