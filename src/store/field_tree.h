/* The functions that change the tree of a field index. field_index.h has the functions that read it.
 *
 * It is a B+-tree with subtree counts, shared copy-on-write with store views like the document tree
 * (internal.h). Leaves hold keys and uncounted document pointers; the store or view that has the tree keeps
 * the documents alive. So every write must give the tree the new record, even if the key is unchanged. */
#ifndef CORACLE_STORE_FIELD_TREE_H
#define CORACLE_STORE_FIELD_TREE_H

#include "store/store.h"

/* An all-zero struct is an empty tree. */
struct field_tree {
  struct field_node *root; /* reference-counted; NULL if the tree is empty */
  uint64_t entries;
  uint64_t bytes; /* memory in use, excluding old nodes that only store views still hold */
};

/* Replaces `old`, which is stored under `key`, with `record`, which has the same id. If `old` is NULL, the
 * entry is added; if `record` is NULL, it is removed. */
void field_tree_change(struct field_tree *, struct slice key, const struct store_record *old,
                       const struct store_record *record);
/* Estimates the bytes that an entry takes if it shares no part of its key with its neighbours. */
uint64_t field_tree_entry_bytes(struct slice key);
/* Returns a copy-on-write copy of the tree, in constant time. The caller must free it. */
struct field_tree field_tree_share(const struct field_tree *);
/* Frees the tree in steps, like index_free_some(). It reads no documents, so they may already be freed. */
MUST_CHECK bool field_tree_free_some(struct field_tree *, size_t records);

#endif
