/* Updates the indexes for a large transaction in several steps, before its documents change in one.
 *
 * The entry is committed, and its conditions hold. No other entry is applied meanwhile, no record moves, and
 * no index is built. Readers see nothing of the transaction: views get the indexes from before it, and
 * lookups in unique indexes still find the old documents (unique.c).
 *
 * The earlier indexes keep each leaf that the transaction changes, so they draw on the account. If they do
 * not fit, they are freed, and views get no contents of indexes until the transaction ends. */
#include "store/internal.h"

#include "base/memory.h"
#include "base/simulated.h"

#include <assert.h>
#include <stdlib.h>

/* One turn has time to update an index so often. */
TUNABLE(UNSTAGED_UPDATES_MAX, 512, 0, 64);

struct staged_transaction {
  uint64_t revision;
  struct declared_indexes indexes_before;
  bool has_copy;         /* indexes_before has its contents */
  uint64_t copied_bytes; /* that the updates have allocated so far */
  struct unique_update unique;
  struct index_sweep *sweep;      /* owned; NULL if each deleted document is searched for */
  size_t indexed_n;               /* changes that the other indexes have got */
  struct unique_change changes[]; /* unique.n of them; their new records are owned */
};

bool staged_is_needed(const struct store *store, const struct command *command) {
  struct slice left = command->encoded_operations;
  size_t updates = 0;
  if (command->type != COMMAND_TRANSACTION) return false;
  if (command_is_large_transaction(command)) return true;
  if (command->operations_n * STORE_INDEXES_OF_ONE_MAX <= UNSTAGED_UPDATES_MAX) return false;
  for (struct command write; command_next(&left, &write);)
    updates += store_count_collection_indexes(store, write.collection);
  return updates > UNSTAGED_UPDATES_MAX;
}

void staged_begin(struct store *store, uint64_t revision, const struct unique_change *changes, size_t n) {
  assert(store->staged == NULL && store->indexes.scans.n == 0);
  struct staged_transaction *s = memory_zalloc(sizeof *s + n * sizeof *changes);
  memcpy(s->changes, changes, n * sizeof *changes);
  s->revision = revision;
  s->indexes_before = declared_indexes_share(&store->indexes, true);
  s->has_copy = true;
  s->unique = (struct unique_update){.changes = s->changes, .n = n};
  s->sweep = index_sweep_begin(store, changes, n);
  store->staged = s;
  store->indexes.work += n;
}

bool staged_free_old_indexes(struct store *store, size_t operations) {
  enum { RELEASED_PER_OPERATION = 16 }; /* most nodes are still shared, and only lose a reference */
  if (store->old_indexes.n == 0) return true;
  store->indexes.work += operations;
  return declared_indexes_free_step(&store->old_indexes, operations * RELEASED_PER_OPERATION);
}

bool staged_give_up_copy(struct store *store) {
  struct staged_transaction *s = store->staged;
  if (s == NULL || !s->has_copy || store->old_indexes.n > 0) return false;
  RARE("a staged transaction gives up its copy");
  store->old_indexes = s->indexes_before;
  s->indexes_before = declared_indexes_share(&store->old_indexes, false);
  s->has_copy = false;
  return true;
}

/* Draws so many more bytes for the copy. If they do not fit, it gives the copy up, and returns false: further
 * updates would copy leaves until it is freed. The copy also keeps any index that the node gives up, so it
 * goes first. */
static bool keep_copy(struct store *store, uint64_t bytes) {
  struct staged_transaction *s = store->staged;
  if (!s->has_copy) return true;
  s->copied_bytes += bytes;
  if (memory_draw(store, MEMORY_FOR_INDEXES, bytes) && s->copied_bytes < copies_allowance_bytes(store))
    return true;
  return !staged_give_up_copy(store);
}

/* Returns false if the step must end. */
static bool continue_updates(struct store *store, size_t work_max) {
  struct staged_transaction *s = store->staged;
  struct declared_indexes *indexes = &store->indexes;
  /* The sweep comes first, since a delete frees its document's number for the next new one. */
  if (s->sweep != NULL && !index_sweep_is_done(s->sweep)) {
    index_sweep_step(store, s->sweep);
    return true;
  }
  changes_prefetch(s->changes, s->indexed_n, s->unique.n);
  if (s->sweep != NULL && index_sweep_finish_delete(store, s->sweep, &s->changes[s->indexed_n])) {
    s->indexed_n++;
    return true;
  }
  struct store_record *old = s->changes[s->indexed_n].old;
  struct store_record *record = s->changes[s->indexed_n].record;
  const struct slice body = record != NULL ? store_record_body(record) : (struct slice){0};
  if (old != NULL && declared_indexes_have_many_arrays(indexes, store_record_collection(old)) &&
      !declared_indexes_scan_ahead(store, old, body, work_max))
    return false;
  declared_indexes_apply_write(indexes, old, record);
  declared_indexes_end_scans(indexes);
  if (s->sweep != NULL) indexes->work++; /* the write may have updated no tree, and so counted nothing */
  s->indexed_n++;
  return true;
}

bool staged_step(struct store *store, uint64_t revision, size_t work_max) {
  struct staged_transaction *s = store->staged;
  struct declared_indexes *indexes = &store->indexes;
  assert(s->revision == revision && work_max < SIZE_MAX);
  /* A series of large transactions leaves no other time for freeing. */
  if (!staged_free_old_indexes(store, work_max + 1)) return false;
  if (!keep_copy(store, 0) || !unique_update_step(store, &s->unique, work_max)) return false;
  while (s->unique.violation.record == NULL && s->indexed_n < s->unique.n) {
    if (indexes->work > work_max) return false;
    const struct memory_mark mark = memory_mark(store);
    const bool continues = continue_updates(store, work_max);
    const uint64_t bytes = saturating_sub(memory_allocated_bytes(store), mark.allocated_bytes);
    if (!s->has_copy) memory_draw_for_views(store, mark);
    if (!keep_copy(store, bytes) || !continues) return false;
  }
  return indexes->work <= work_max;
}

const struct declared_indexes *store_visible_indexes(const struct store *store) {
  return store->staged != NULL ? &store->staged->indexes_before : &store->indexes;
}

bool store_hides_indexes(const struct store *store) {
  return store->staged != NULL && !store->staged->has_copy;
}

static void end_staging(struct store *store) {
  assert(store->old_indexes.n == 0);
  unique_update_end(store);
  index_sweep_end(store, store->staged->sweep);
  store->old_indexes = store->staged->indexes_before;
  free(store->staged);
  store->staged = NULL;
}

const struct unique_change *staged_changes(const struct store *store, size_t n) {
  return store->staged != NULL && store->staged->unique.n == n ? store->staged->changes : NULL;
}

size_t staged_end(struct store *store, struct unique_change *changes, struct store_operation *violation) {
  const struct unique_update unique = store->staged->unique;
  memcpy(changes, unique.changes, unique.n * sizeof *changes);
  *violation = unique.violation;
  end_staging(store);
  return unique.accepted_n;
}

bool staged_free_step(struct store *store, size_t records) {
  struct staged_transaction *s = store->staged;
  if (!declared_indexes_free_step(&store->old_indexes, records)) return false;
  if (s == NULL) return true;
  for (size_t i = 0; i < s->unique.n; i++) store_record_unref(s->changes[i].record);
  store_record_unref(s->unique.violation.record);
  end_staging(store);
  return declared_indexes_free_step(&store->old_indexes, records);
}
