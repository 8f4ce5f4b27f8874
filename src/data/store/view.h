/* Views: the whole store as of one revision, while writes go on.
 *
 * Taking a view costs almost nothing: it takes a reference to the root of the tree of documents, and one for
 * every 1024 idempotency keys (0.1 ms for a million of them). From then on, a write copies the nodes on its
 * path that the view can still see, at most one per level and once each, and leaves the old ones to the view.
 * So a view costs memory only as documents are written while it lives: each such write keeps the previous
 * document, and some copied nodes.
 *
 * A view does not depend on its store, and may outlive it. Several may live at once, and be released in any
 * order.
 *
 * Versions kept in each record would burden every read and write for the sake of a rare view. A fork(2) would
 * stop the loop for a moment, and double the memory under load. */
#ifndef CORACLE_STORE_VIEW_H
#define CORACLE_STORE_VIEW_H

#include "store/store.h"

struct store_view;

/* Takes a view for an image. The caller owns it, and releases it with store_view_free() or
 * store_view_free_step(). Never NULL. */
struct store_view *store_view_take(const struct store *);
/* Takes a view for a list: without the idempotency keys, but with the contents of the indexes.
 * Lists may come thousands of times a second. Images live so long that writes would copy most of an index for
 * them. */
struct store_view *store_view_take_documents(const struct store *);
/* Returns true while a large transaction has changed the indexes, and has no memory for a copy of them. Views
 * then get no contents of indexes, so a list should wait for the next entry. */
bool store_hides_indexes(const struct store *);
/* Takes a view for an export, which needs neither the keys nor the contents of the indexes. */
struct store_view *store_view_take_records(const struct store *);
/* Frees what only this view still holds, which grows with every write while the view lives. NULL is fine. */
void store_view_free(struct store_view *);
/* Does the same in slices of about `records` records, and at least one. Returns whether all is done; the view
 * no longer exists then. After the first call the view must not be used for anything else. */
MUST_CHECK bool store_view_free_step(struct store_view *, size_t records);

/* Marks the store's current views, so that the caller can wait until they are freed. No view that was marked
 * earlier may be left. */
void store_mark_views(struct store *);
bool store_has_marked_views(const struct store *);

/* The values of store_revision(), store_documents(), store_idempotency_key_count(), store_bytes() and
 * store_state_hash() when the view was taken. */
struct store_numbers {
  uint64_t revision, documents, keys, bytes;
  struct state_hash state_hash;
};
const struct store_numbers *store_view_numbers(const struct store_view *);
/* The number of documents that store_view_records() gives: without schemas and tokens. */
uint64_t store_view_total(const struct store_view *);

/* Gives the documents in the order of (collection, id), several at a time. Sets *records to an array of the
 * documents that follow `after` (NULL: of the first ones), and returns their number, 0 at the end. They are
 * the rest of one node of the tree, at most 64. Array and records are borrowed, and valid while the view
 * lives. */
size_t store_view_records(const struct store_view *, const struct store_record *after,
                          struct store_record *const **records);

/* The same from a place that need not be a document's: as store_records_after(). */
size_t store_view_records_after(const struct store_view *, struct slice collection, struct slice id,
                                struct store_record *const **records);

enum { STORE_LOOKUPS_MAX = 32 };
/* As store_view_get() for each of up to STORE_LOOKUPS_MAX ids, and several times as fast in a large store.
 * Returns false, and finds nothing, unless the store's hash table has just the view's documents. */
bool store_view_get_several(const struct store_view *, const struct store *, struct slice collection,
                            const struct slice ids[], size_t n, const struct store_record *found[]);
/* As store_get(); the record is borrowed while the view lives. The store may be in any state. It only makes
 * the search faster, as long as it has the same documents as the view. */
struct store_record *store_view_get(const struct store_view *, const struct store *, struct slice collection,
                                    struct slice id);
/* As store_after() and store_count(); records are borrowed while the view lives. */
struct store_record *store_view_after(const struct store_view *, struct slice collection, struct slice after);
uint64_t store_view_count(const struct store_view *, struct slice collection);

/* ---- Ranks ---- */

/* A tree of records, in the order of (collection, id). */
struct record_tree;
/* The tree of all documents. It lives as long as the view. */
const struct record_tree *store_view_documents(const struct store_view *);

/* A point in the order, which need not be that of a record. */
struct record_key {
  struct slice collection; /* not owned */
  struct slice id;         /* not owned; empty: before the first record of the collection */
  bool past_collection;    /* after the last record of the collection; `id` does not matter */
};
/* The record of that collection and id; NULL when there is none. */
struct store_record *record_tree_find(const struct record_tree *, struct slice collection, struct slice id);
/* The number of records at or before the key. */
uint64_t record_tree_rank(const struct record_tree *, const struct record_key *);
uint64_t record_tree_records(const struct record_tree *); /* their number */
/* Sets *records to the records from that place on, the first being 0, that lie in one leaf of the tree.
 * Returns their number, 0 at the end. The array is valid until the index is changed or closed. */
size_t record_tree_run_at(const struct record_tree *, uint64_t place, struct store_record *const **records);

struct record_leaf {
  struct store_record *const *records;
  size_t n;
  uint64_t first;         /* the place of records[0] */
  struct leaf_link *link; /* see store/column_cache.h */
};
/* Returns the whole leaf around a place, at which there must be a record. */
struct record_leaf record_tree_leaf_at(const struct record_tree *, uint64_t place);

#endif
