/* Counts the memory that lent views keep.
 *
 * Documents are counted as they are replaced, since their sizes differ too much for samples. A view has a
 * version if it is at least as new as that version, so a busy document counts only once. The nodes of trees
 * do not know their age, but have similar sizes. So samples show which share of them the store no longer has.
 *
 * Defragmentation replaces nodes too, but bounds its copies itself. So they end no view of unchanged data.
 *
 * While a quarter of the node's memory is free, views have no limit. Otherwise the node reserves a sixteenth
 * of its memory, and views may keep half of the free remainder. A view that keeps at most 256 KiB is never
 * ended. Besides reads, the limit can end a transaction's checks, a schema's declaration, or a filtered
 * feed's first scan; that request then has no effect. While memory is short, a change by filter keeps no old
 * versions, unless it is a sorted patch. */
#include "store/loans.h"

#include "base/simulated.h"
#include "store/index_build.h"
#include "store/search_queue.h"

enum {
  HARMLESS_BYTES = 256 * 1024,
  RECORD_BYTES = sizeof(struct store_record) + 4, /* beside its data, with the rest of its slot */
  TREE_BYTES_PER_DOCUMENT = 12,
  SAMPLES = 128,
};

bool store_limits_copies(const struct store *store) {
  return left_for_builds(store) <= left_for_indexes(store) / 8;
}

uint64_t copies_allowance_bytes(const struct store *store) {
  return store_limits_copies(store) ? left_for_indexes(store) / 2 : UINT64_MAX;
}

/* ---- Documents ---- */

void store_view_lend(struct store_view *view, const struct store *store, struct list *loans, void *borrower) {
  assert(store_view_is_current(view, store));
  view->loan.borrower = borrower;
  list_append(loans, &view->loan.of_lender);
  list_append(store->loans, &view->loan.of_store);
}

void loans_count_outdated(struct store *store, const struct store_record *old) {
  const uint64_t bytes = RECORD_BYTES + record_bytes(old);
  bool is_oldest = true;
  LIST_FOR_EACH (struct store_view, view, store->loans, loan.of_store) {
    if (view->numbers.revision < old->revision || !list_is_linked(&view->loan.of_lender)) continue;
    RARE("a write overtakes a reader");
    view->loan.kept_bytes += bytes;
    if (is_oldest) view->loan.own_bytes += bytes;
    is_oldest = false;
  }
}

void loans_count_drop(struct store *store, struct slice collection, uint64_t bytes) {
  const uint64_t n = store_count(store, collection);
  assert(n > 0);
  LIST_FOR_EACH (struct store_view, view, store->loans, loan.of_store)
    if (list_is_linked(&view->loan.of_lender))
      view->loan.kept_bytes += (RECORD_BYTES + bytes / n) * smaller_of(n, store_view_count(view, collection));
}

void loans_outlive_store(struct store *store) {
  for (struct list_link *first; (first = list_first(store->loans)) != NULL; list_remove(first)) {
    struct store_view *view = CONTAINER_OF(first, struct store_view, loan.of_store);
    view->loan.kept_bytes = view->numbers.bytes + RECORD_BYTES * view->numbers.documents;
  }
}

bool store_has_copies(const struct store *store) {
  const struct store_view *oldest = LIST_ITEM(list_first(store->loans), struct store_view, loan.of_store);
  return store->staged != NULL || store->old_indexes.n > 0 ||
         (oldest != NULL && !store_view_is_current(oldest, store));
}

/* ---- Trees ---- */

static bool has_same_data(const struct store_view *view, const struct store *store) {
  return state_hash_equal(view->numbers.state_hash, store->state_hash);
}

static uint64_t estimate_document_tree_bytes(const struct store_view *view, const struct store *store) {
  const uint64_t n = record_tree_records(&view->index);
  if (n == 0 || has_same_data(view, store)) return 0;
  uint64_t outdated_n = 0;
  for (uint64_t i = 0; i < SAMPLES; i++) {
    struct store_record *const *old, *const *current = NULL;
    record_tree_run_at(&view->index, n * (2 * i + 1) / (2 * SAMPLES), &old);
    const struct record_key key = {.collection = store_record_collection(*old), .id = store_record_id(*old)};
    const uint64_t rank = record_tree_rank(&store->index, &key);
    if (rank > 0) record_tree_run_at(&store->index, rank - 1, &current);
    if (current != old) outdated_n++;
  }
  return TREE_BYTES_PER_DOCUMENT * n * outdated_n / SAMPLES;
}

static bool shares_leaf(const struct field_tree *old_tree, uint64_t old_rank, const struct field_tree *tree) {
  struct field_cursor old = {.tree = old_tree}, current = {.tree = tree};
  struct field_key key;
  field_cursor_key(&old, old_rank, &key);
  const struct slice id = store_record_id(field_cursor_document(&old, old_rank));
  const uint64_t rank = field_tree_rank(tree, field_key_slice(&key), id);
  if (rank > 0) field_cursor_key(&current, rank - 1, &key);
  return current.leaf == old.leaf;
}

/* Takes a sample of an index's trees for every `sample_bytes`. *position is the offset of the next one. */
static uint64_t estimate_index_bytes(const struct declared_index *old, const struct store *store,
                                     bool is_unchanged, uint64_t sample_bytes, uint64_t *position) {
  const struct declared_index *index = declared_indexes_find(
      &store->indexes, declaration_collection(old->declaration), declaration_member(old->declaration));
  const struct word_index *words = &old->contents.words;
  /* An index of words needs no samples, since it counts the bytes that writes have copied. If the store has
   * lost that index, the view alone keeps all of it. */
  uint64_t bytes = words->bytes;
  if (index != NULL && index->is_ready)
    bytes = is_unchanged ? 0 : smaller_of(bytes, index->contents.words.copied_bytes - words->copied_bytes);
  for (size_t t = 0; t < INDEX_TREES; t++) {
    const struct field_tree *tree = &old->contents.entries.trees[t];
    if (tree->entries == 0) continue;
    const bool is_gone = index == NULL || !(complete_trees(index) >> t & 1);
    if (is_unchanged && !is_gone && tree->entries == index->contents.entries.trees[t].entries) continue;
    for (; *position < tree->bytes; *position += sample_bytes) {
      /* The sample lies as far into the entries as the position lies into the bytes. */
      const uint64_t rank = tree->entries * (*position * SAMPLES / tree->bytes) / SAMPLES;
      if (is_gone || !shares_leaf(tree, rank, &index->contents.entries.trees[t])) bytes += sample_bytes;
    }
    *position -= tree->bytes;
  }
  return bytes;
}

static uint64_t estimate_tree_bytes(const struct store_view *view, const struct store *store) {
  const struct declared_indexes *old = &view->indexes;
  uint64_t bytes = estimate_document_tree_bytes(view, store), all_bytes = 0;
  for (const struct search_pin *pin = view->search_pins; pin != NULL; pin = pin->next)
    if (store_search_status(store, slice_of(pin->collection)).state != SEARCH_READY)
      bytes += search_queue_bytes(pin->queue);
  if (!view->has_index_contents || old->all == store->indexes.all) return bytes;
  for (size_t i = 0; i < old->n; i++)
    for (size_t t = 0; t < INDEX_TREES; t++) all_bytes += old->all[i].contents.entries.trees[t].bytes;
  const uint64_t sample_bytes = all_bytes / SAMPLES + 1;
  uint64_t position = sample_bytes / 2;
  for (size_t i = 0; i < old->n; i++)
    bytes += estimate_index_bytes(&old->all[i], store, has_same_data(view, store), sample_bytes, &position);
  return bytes;
}

/* ---- Costly views ---- */

bool store_has_room_for_view(const struct store *store, struct slice collection, uint64_t document_bytes) {
  struct store_index index;
  uint64_t bytes = document_bytes;
  for (size_t i = 0; store_collection_index_at(store, collection, i, &index); i++)
    bytes += index.memory_bytes;
  return bytes <= left_for_builds(store);
}

struct costly_loan store_find_costly_loan(const struct store *store, const struct list *loans) {
  const uint64_t allowance_bytes = copies_allowance_bytes(store);
  struct costly_loan most = {0};
  uint64_t all_bytes = 0;
  bool is_sampled[2] = {false, false}; /* a view without the contents of indexes, and one with them */
  if (!store_limits_copies(store)) return most;
  LIST_FOR_EACH (const struct store_view, view, loans, loan.of_lender) {
    /* The oldest view of a kind has lost the most nodes. */
    const uint64_t tree_bytes = is_sampled[view->has_index_contents] ? 0 : estimate_tree_bytes(view, store);
    const uint64_t bytes = view->loan.kept_bytes + tree_bytes;
    all_bytes += most.borrower == NULL ? bytes : view->loan.own_bytes + tree_bytes;
    is_sampled[view->has_index_contents] = true;
    if (bytes > most.bytes) most = (struct costly_loan){view->loan.borrower, bytes};
  }
  const bool fits =
      most.bytes <= HARMLESS_BYTES || (most.bytes <= allowance_bytes && all_bytes <= allowance_bytes);
  return fits ? (struct costly_loan){0} : most;
}
