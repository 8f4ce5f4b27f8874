/* The tree of a field index. An entry is a key and a document. Entries are sorted by (key, id), and are
 * addressed by their rank in that order, starting at 0.
 *
 * It is a B+-tree with subtree counts, shared copy-on-write with store views like the document tree
 * (store/internal.h). Leaves hold keys and the numbers of documents, so a write that keeps a key leaves its
 * entry alone. */
#ifndef CORACLE_INDEX_FIELD_TREE_H
#define CORACLE_INDEX_FIELD_TREE_H

#include "index/field_key.h"
#include "index/number_table.h"

/* An all-zero struct is an empty tree. It needs `numbers` before its first entry. */
struct field_tree {
  struct field_node *root; /* reference-counted; NULL if the tree is empty */
  uint64_t entries;
  uint64_t bytes; /* memory in use, excluding old nodes that only store views still hold */
  const struct number_table *numbers; /* not owned; the version that has the documents of all entries */
  /* For each part of the keys, the forms of the strings that it has had (filter/iso_time.h). A removal leaves
   * them, which can only make a range, a sort or a grouping read more documents. */
  uint32_t forms[INDEX_FIELDS_MAX];
  uint32_t layouts[INDEX_FIELDS_MAX]; /* likewise; see filter/instants.h */
  struct part_types types;            /* likewise */
  bool is_caseless;                   /* its keys have folded strings; set it with `numbers` */
};

/* ---- Changing ---- */

enum { FIELD_BATCH_MAX = 16 };

/* Changes to one or more trees. Making them together is faster, because their cache misses overlap. To
 * initialise a batch, set `n` to 0. Its trees and records must stay in place until it is applied. */
struct field_batch {
  size_t n;
  struct field_change {
    struct field_tree *tree;
    const struct store_record *record;
    bool removes;
    struct field_key key;
  } changes[FIELD_BATCH_MAX];
};

/* Adds a change that adds or removes an entry of the record's document, and returns its key for the caller to
 * fill in. A full batch is applied first. */
struct field_key *field_batch_add(struct field_batch *, struct field_tree *, const struct store_record *,
                                  bool removes);
/* Makes the changes in order, and empties the batch. */
void field_batch_apply(struct field_batch *);

/* The sizes at which a leaf for field_tree_append_leaf() is complete. They leave room for later writes. */
enum { FIELD_LEAF_ENTRIES = 112, FIELD_LEAF_KEY_BYTES = 6 * FIELD_KEY_BYTES_MAX };
size_t field_tree_new_leaf_entries(void); /* FIELD_LEAF_ENTRIES, or fewer in the simulator */

/* The entries of a new leaf that have the same key. Each group begins where the one before it ends. */
struct field_group {
  struct slice key;
  size_t entries_end;
};

/* Appends a leaf whose entries are sorted, and follow all others. The tree must not be shared. */
void field_tree_append_leaf(struct field_tree *, const struct field_group *, size_t groups_n,
                            const uint32_t *numbers);

/* Estimates the bytes that an entry takes if it shares no part of its key with its neighbours. */
uint64_t field_tree_entry_bytes(struct slice key);
/* Returns a copy-on-write copy of the tree, in constant time, that reads its documents through that version
 * of the table. The caller must free it. */
struct field_tree field_tree_share(const struct field_tree *, const struct number_table *);
/* Frees the tree in steps, like record_tree_free_step(). It reads no documents, so they may already be freed.
 */
MUST_CHECK bool field_tree_free_step(struct field_tree *, size_t records);

/* Moves the leaf with the entry of that rank, and the nodes above it, out of draining slabs. Returns the rank
 * that follows the leaf. */
uint64_t field_tree_move_path(struct field_tree *, uint64_t rank, struct slab_mover *);

/* ---- Reading ---- */

uint64_t field_tree_entry_count(const struct field_tree *);
/* The entries whose keys begin with `prefix` have the ranks in [field_tree_prefix_begin(),
 * field_tree_prefix_end()). If there are none, both functions return the rank that such an entry would have.
 */
uint64_t field_tree_prefix_begin(const struct field_tree *, struct slice prefix);
uint64_t field_tree_prefix_end(const struct field_tree *, struct slice prefix);
/* Returns the number of entries at or before (key, id). `key` must be a complete key, not a prefix. */
uint64_t field_tree_rank(const struct field_tree *, struct slice key, struct slice id);
/* Returns the number of entries with the key KEY_DEFERRED or KEY_UNKNOWN. They sort before all others. */
uint64_t field_tree_unknown_key_count(const struct field_tree *);

/* Reads entries by rank, in any order. It caches the last leaf, so reading nearby ranks needs no search. To
 * initialise it, set `tree` and zero the rest. It need not be closed. */
struct field_cursor {
  const struct field_tree *tree;
  struct field_leaf *leaf;
  uint64_t first; /* rank of the leaf's first entry */
  size_t n;       /* entries in the leaf */
  size_t group;   /* where field_cursor_run() looks first */
};
/* `rank` must be below the number of entries. The document stays valid as long as the store view does. */
const struct store_record *field_cursor_document(struct field_cursor *, uint64_t rank);
/* The same for up to NUMBER_LOOKUPS_MAX ranks from `rank` on, in a tree that is completely built. */
void field_cursor_documents(struct field_cursor *, uint64_t rank, size_t n,
                            const struct store_record *documents[]);
void field_cursor_key(struct field_cursor *, uint64_t rank, struct field_key *);

/* Adjacent entries of one leaf, with the ranks in [at, end). */
struct field_run {
  uint64_t at, end;
  const uint32_t *numbers; /* of their documents; owned by the tree */
};
/* Returns all entries of the leaf that has the entry of that rank. */
struct field_run field_cursor_leaf(struct field_cursor *, uint64_t rank);
/* Returns those of them that have its key. It copies the key, but does not set key->is_exact. */
struct field_run field_cursor_run(struct field_cursor *, uint64_t rank, struct field_key *);

/* Like field_tree_prefix_end() for a prefix of the key at `rank`. It needs no search within one leaf. */
uint64_t field_cursor_prefix_end(struct field_cursor *, uint64_t rank, struct slice prefix);

#endif
