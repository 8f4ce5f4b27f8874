/* Removes the documents that a staged transaction deletes from the field indexes of one collection.
 *
 * Counts, offsets and groups come from positions in an index, so no reader may see a tree that still has a
 * deleted document. A sweep therefore runs only while its transaction is staged (staged.c). Readers then have
 * the earlier indexes, and nothing else writes, moves, builds or drops. An index can only be evicted, which
 * clears its `is_swept`.
 *
 * The other indexes lose their entries document by document, as after any write. These are the index of
 * words, indexes that are being built, and indexes with long arrays, which only the documents can count. */
#include "store/index_sweep.h"

#include "base/memory.h"
#include "base/simulated.h"
#include "index/field_sweep.h"
#include "store/index_build.h"
#include "store/numeric_ids.h"

#include <assert.h>
#include <stdlib.h>

/* A pass over the entries of so many documents takes about as long as the search for those of one. */
enum { SWEPT_SHARE = 64 };

struct index_sweep {
  struct swept_numbers numbers;
  struct index_range range; /* of the collection; no index is declared or removed meanwhile */
  size_t trees_n;           /* so many trees of the range are still to be begun, from the last one down */
  uint64_t end;             /* the entries before this rank are left in the tree that was begun last */
};

/* ---- Deciding ---- */

static bool is_worth_sweeping(const struct declared_index *index, size_t deleted_n) {
  const struct field_entries *entries = &index->contents.entries;
  return index->is_ready && index->declaration->fields_n > 0 && entries->long_n + entries->deferred_n == 0 &&
         index->documents <= (uint64_t)deleted_n * SWEPT_SHARE;
}

static bool has_index_to_sweep(const struct declared_indexes *m, struct index_range range, size_t deleted_n) {
  for (size_t i = range.first; i < range.first + range.n; i++)
    if (is_worth_sweeping(&m->all[i], deleted_n)) return true;
  return false;
}

/* Returns true if the index has many words or elements of a document, which no sweep removes. The table of a
 * unique index always loses its values one by one. */
static bool has_costly_deletes(const struct store *store, const struct declared_index *index,
                               size_t deleted_n) {
  enum { FEW_ELEMENTS = 4 }; /* of an average document */
  const struct declaration *declaration = index->declaration;
  const struct field_entries *entries = &index->contents.entries;
  const struct slice collection = declaration_collection(declaration);
  if (declaration->fields_n == 0 || entries->long_n + entries->deferred_n > 0) return true;
  if (entries->trees[TREE_ELEMENTS].entries <= FEW_ELEMENTS * store_count(store, collection)) return false;
  const struct store_unique unique = store_find_unique(store, collection, declaration_member(declaration));
  return unique.enforced != UNIQUE_NONE || unique.checking != UNIQUE_NONE ||
         !is_worth_sweeping(index, deleted_n);
}

bool store_sweeps_quickly(const struct store *store, struct slice collection, size_t deleted_n) {
  const struct declared_indexes *m = &store->indexes;
  const struct index_range range = declared_indexes_of(m, collection);
  const bool exceeds_batch = deleted_n > COMMAND_BATCH_MAX; /* otherwise a batch would take as long */
  for (size_t i = range.first; i < range.first + range.n; i++)
    if (exceeds_batch && has_costly_deletes(store, &m->all[i], deleted_n)) return false;
  return has_index_to_sweep(m, range, deleted_n);
}

static bool is_delete(const struct unique_change *change) {
  return change->old != NULL && change->record == NULL;
}

static bool is_delete_in(const struct unique_change *change, struct slice collection) {
  return is_delete(change) && slice_equal(store_record_collection(change->old), collection);
}

/* Returns the collection that has most of the deletes, by Boyer and Moore's majority vote. If none has, it
 * returns any of them. */
static struct slice find_main_collection(const struct unique_change *changes, size_t n) {
  struct slice collection = {0};
  size_t lead = 0;
  for (size_t i = 0; i < n; i++) {
    changes_prefetch(changes, i, n);
    if (!is_delete(&changes[i])) continue;
    if (lead == 0) collection = store_record_collection(changes[i].old);
    lead = is_delete_in(&changes[i], collection) ? lead + 1 : lead - 1;
  }
  return collection;
}

struct index_sweep *index_sweep_begin(struct store *store, const struct unique_change *changes, size_t n) {
  /* A collection that was once far larger has sparse numbers, and their bitmap must stay small. */
  enum { BITS_PER_DELETE_MAX = 512 };
  struct declared_indexes *m = &store->indexes;
  const struct slice collection = find_main_collection(changes, n);
  const struct index_range range = declared_indexes_of(m, collection);
  size_t deleted_n = 0;
  uint32_t first = UINT32_MAX, last = 0;
  for (size_t i = 0; i < n; i++) {
    changes_prefetch(changes, i, n);
    if (!is_delete_in(&changes[i], collection)) continue;
    deleted_n++;
    if (changes[i].old->number < first) first = changes[i].old->number;
    if (changes[i].old->number > last) last = changes[i].old->number;
  }
  if (!has_index_to_sweep(m, range, deleted_n) || last - first > deleted_n * BITS_PER_DELETE_MAX) return NULL;

  struct index_sweep *sweep = memory_alloc(sizeof *sweep);
  *sweep = (struct index_sweep){.range = range, .trees_n = range.n * INDEX_TREES};
  swept_numbers_init(&sweep->numbers, first, last);
  for (size_t i = 0; i < n; i++)
    if (is_delete_in(&changes[i], collection)) swept_numbers_add(&sweep->numbers, changes[i].old->number);
  declared_indexes_unshare(m);
  for (size_t i = range.first; i < range.first + range.n; i++)
    m->all[i].is_swept = is_worth_sweeping(&m->all[i], deleted_n);
  return sweep;
}

/* ---- Sweeping ---- */

bool index_sweep_is_done(const struct index_sweep *sweep) {
  return sweep->trees_n == 0 && sweep->end == 0;
}

void index_sweep_step(struct store *store, struct index_sweep *sweep) {
  struct declared_indexes *m = &store->indexes;
  assert(!index_sweep_is_done(sweep) && *m->references == 1);
  const bool begins_tree = sweep->end == 0;
  if (begins_tree) sweep->trees_n--;
  struct declared_index *index = &m->all[sweep->range.first + sweep->trees_n / INDEX_TREES];
  const size_t t = sweep->trees_n % INDEX_TREES;
  struct field_tree *tree = &index->contents.entries.trees[t];
  if (!index->is_swept) {
    sweep->end = 0;
    return;
  }
  if (begins_tree) sweep->end = tree->entries;
  if (sweep->end == 0) return;

  RARE("an index is swept");
  const uint64_t bytes_before = tree->bytes;
  m->work += field_sweep_step(tree, &sweep->numbers, &sweep->end);
  memory_resize(store, MEMORY_FOR_INDEXES, bytes_before, tree->bytes);
  if (t == TREE_VALUES) index->documents = tree->entries;
}

bool index_sweep_finish_delete(struct store *store, const struct index_sweep *sweep,
                               const struct unique_change *change) {
  struct declared_indexes *m = &store->indexes;
  const struct declared_index *indexes = &m->all[sweep->range.first];
  assert(index_sweep_is_done(sweep) && *m->references == 1);
  if (!is_delete_in(change, declaration_collection(indexes->declaration))) return false;
  for (size_t i = 0; i < sweep->range.n; i++)
    if (!indexes[i].is_swept) return false;

  numeric_ids_apply_write(&m->numeric_ids, change->old, NULL);
  number_table_replace(indexes->contents.entries.numbers, change->old, NULL);
  m->work++;
  return true;
}

void index_sweep_end(struct store *store, struct index_sweep *sweep) {
  if (sweep == NULL) return;
  for (size_t i = 0; i < sweep->range.n; i++) store->indexes.all[sweep->range.first + i].is_swept = false;
  swept_numbers_close(&sweep->numbers);
  free(sweep);
}
