/* One pass over the trees of a store. defragment.h has the rules. */
#include "store/internal.h"

enum { RECORD_TREES = 4, INDEX_PARTS = INDEX_TREES + 1 }; /* an index's last part is the table of numbers */

struct step {
  struct store *store;
  struct slab_mover *mover;
  size_t work_max;    /* the step ends when the store's count of work gets here ... */
  uint64_t bytes_max; /* ... or when memory_allocated_bytes() does */
};

static bool is_over(const struct step *step) {
  return step->store->indexes.work >= step->work_max ||
         memory_allocated_bytes(step->store) >= step->bytes_max;
}

/* Moves a record if it should move, and returns its address. */
static struct store_record *move_record(const struct step *step, struct record_tree *tree,
                                        struct store_record *old) {
  enum { COPIED_BYTES_PER_OPERATION = 2048 };
  struct store *store = step->store;
  const struct slice collection = store_record_collection(old), id = store_record_id(old);
  const bool is_document = tree == &store->index;
  /* A dropped document and a new one may have equal entries of expiry. Only the last can be replaced. */
  if (!is_document && store_is_busy(store) && record_tree_find(tree, collection, id) != old) return old;

  struct store_record *copy = record_copy_to_move(old, step->mover);
  if (copy == NULL) return old;
  if (is_document) {
    unique_indexes_move(store, old, copy, step->mover);
    declared_indexes_move(&store->indexes, old, copy);
    searches_apply_write(store, old, copy);
    table_replace(&store->table, table_hash(&store->table, collection, id), old, copy);
    store_forget_lookups(store, collection);
  }
  record_tree_replace(tree, old, copy);
  store->indexes.work += 1 + copy->body_bytes / COPIED_BYTES_PER_OPERATION;
  return copy;
}

enum { RECORDS_MAX = 64 }; /* that are visited together */

/* Lets the cache misses overlap that moving these documents has in the hash tables. */
static void prefetch_entries(const struct store *store, struct store_record *const records[], size_t n) {
  const struct slice collection = store_record_collection(records[0]);
  uint64_t hashes[RECORDS_MAX];
  for (size_t i = 0; i < n; i++) {
    hashes[i] = table_hash(&store->table, collection, store_record_id(records[i]));
    table_prefetch(&store->table, hashes[i]);
  }
  unique_indexes_prefetch(store, collection, hashes, n);
}

/* Continues with one leaf of a tree of records. Returns false at the end of the tree. The cursor is a key,
 * since a rank would skip records when earlier ones are deleted. */
static bool move_next_records(const struct step *step, struct record_tree *tree) {
  enum { VISITS_PER_OPERATION = 16 };
  struct defragment_cursor *cursor = &step->store->defragmented;
  const struct record_key key = {.collection = slice_of_bytes(&cursor->collection),
                                 .id = slice_of_bytes(&cursor->id)};
  struct store_record *const *leaf;
  const size_t n = (size_t)smaller_of(record_tree_run_after(tree, &key, &leaf), RECORDS_MAX);
  cursor->collection.n = 0;
  cursor->id.n = 0;
  if (n == 0) return false;

  /* Only the records of draining slabs are read, and the last one, whose key the cursor needs. */
  struct store_record *records[RECORDS_MAX]; /* a copy, since the leaf may move */
  size_t records_n = 0;
  for (size_t i = 0; i < n; i++) {
    if (i + 1 < n && !slab_may_move(step->mover, leaf[i])) continue;
    records[records_n++] = leaf[i];
    __builtin_prefetch(leaf[i]);
  }
  if (tree == &step->store->index && records_n > 1) prefetch_entries(step->store, records, records_n);
  record_tree_move_path(tree, records[0], step->mover);
  const struct store_record *last;
  size_t visited = 0;
  do last = move_record(step, tree, records[visited++]);
  while (visited < records_n && !is_over(step));
  bytes_append_slice(&cursor->collection, store_record_collection(last));
  bytes_append_slice(&cursor->id, store_record_id(last));
  step->store->indexes.work += 1 + visited / VISITS_PER_OPERATION;
  return true;
}

/* Continues with one leaf or page of that part of the indexes. Returns false at the end of the part. Writes
 * shift the ranks, and declarations the parts; a leaf that is skipped so waits for the next pass. */
static bool move_next_index_leaf(const struct step *step, size_t part) {
  struct defragment_cursor *cursor = &step->store->defragmented;
  struct declared_index *index = &step->store->indexes.all[part / INDEX_PARTS];
  struct field_entries *entries = &index->contents.entries;
  if (!index->is_ready || entries->numbers == NULL) return false;
  if (part % INDEX_PARTS < INDEX_TREES) {
    struct field_tree *tree = &entries->trees[part % INDEX_PARTS];
    if (cursor->rank >= field_tree_entry_count(tree)) return false;
    cursor->rank = field_tree_move_path(tree, cursor->rank, step->mover);
  } else {
    const bool is_passed =
        part >= INDEX_PARTS && index[-1].is_ready && index[-1].contents.entries.numbers == entries->numbers;
    if (is_passed || !number_table_move_path(entries->numbers, &cursor->rank, step->mover)) return false;
  }
  step->store->indexes.work++;
  return true;
}

/* Continues with the part of the store that the cursor names. Returns false at the end of that part. */
static bool move_next(const struct step *step) {
  struct store *store = step->store;
  struct record_tree *trees[RECORD_TREES] = {&store->index, &store->collections, &store->expiring.entries,
                                             &store->indexes.numeric_ids};
  struct defragment_cursor *cursor = &store->defragmented;
  if (cursor->tree < RECORD_TREES) return move_next_records(step, trees[cursor->tree]);
  const size_t part = cursor->tree - RECORD_TREES, index_parts_n = INDEX_PARTS * store->indexes.n;
  if (part < index_parts_n) return move_next_index_leaf(step, part);
  return unique_index_move_next_claims(store, part - index_parts_n, &cursor->rank, step->mover);
}

struct defragment_result store_defragment_step(struct store *store, struct slab_mover *mover,
                                               size_t operations, uint64_t kept_bytes_max) {
  struct defragment_cursor *cursor = &store->defragmented;
  const size_t trees_n = RECORD_TREES + INDEX_PARTS * store->indexes.n + store->unique.n;
  const uint64_t bytes_before = memory_allocated_bytes(store);
  const struct step step = {store, mover, store->indexes.work + operations, bytes_before + kept_bytes_max};
  /* The next entry finds the documents that were scanned or staged for it by their addresses. */
  if (store->indexes.scans.n > 0 || store->staged != NULL) return (struct defragment_result){0};

  declared_indexes_unshare(&store->indexes);
  while (cursor->tree < trees_n && !is_over(&step)) {
    if (move_next(&step)) continue;
    cursor->tree++;
    cursor->rank = 0;
  }
  const uint64_t bytes = memory_allocated_bytes(store);
  const bool ends_pass = cursor->tree >= trees_n;
  if (ends_pass) cursor->tree = 0;
  return (struct defragment_result){.work = store_take_index_work_count(store),
                                    .kept_bytes = bytes - smaller_of(bytes, bytes_before),
                                    .ends_pass = ends_pass};
}
