/* Views of a store: they share its trees and keys, which stay as they are while a view can see them. */
#include "store/internal.h"

#include "base/memory.h"
#include "store/column_cache.h"

#include <assert.h>
#include <stdlib.h>

/* ---- Generations ---- */

struct view_generation *view_generation_new(void) {
  struct view_generation *generation = memory_alloc(sizeof *generation);
  generation->references = 1;
  return generation;
}

void view_generation_unref(struct view_generation *generation) {
  assert(generation->references > 0);
  if (--generation->references == 0) free(generation);
}

bool store_has_marked_views(const struct store *store) {
  return store->marked_views->references > 1;
}

void store_mark_views(struct store *store) {
  struct view_generation *unused = store->marked_views;
  assert(!store_has_marked_views(store));
  store->marked_views = store->new_views;
  store->new_views = unused;
}

/* ---- Taking and freeing ---- */

static struct store_view *take(const struct store *store, bool with_index_contents) {
  const struct declared_indexes *indexes = store_visible_indexes(store);
  struct store_view *view = memory_alloc(sizeof *view);
  *view = (struct store_view){.index = record_tree_share(&store->index),
                              .generation = store->new_views,
                              .column_cache = column_cache_ref(store->column_cache),
                              .indexes = declared_indexes_share(indexes, with_index_contents),
                              .has_index_contents = with_index_contents,
                              .numbers = {.revision = store->revision,
                                          .documents = store->documents,
                                          .keys = store_idempotency_key_count(store),
                                          .bytes = store->bytes,
                                          .state_hash = store->state_hash},
                              .clock_ms = store->expiring.clock_ms,
                              .protocol = store->protocol,
                              .forget_revision = store->forget_revision};
  view->generation->references++;
  return view;
}

struct store_view *store_view_take(const struct store *store) {
  struct store_view *view = take(store, false);
  view->keys = keys_take_view(&store->keys);
  unique_indexes_write(store, &view->unique);
  bytes_append_slice(&view->marks, slice_of_bytes(&store->marks));
  return view;
}

struct store_view *store_view_take_documents(const struct store *store) {
  return take(store, true);
}

struct store_view *store_view_take_records(const struct store *store) {
  return take(store, false);
}

bool store_view_free_step(struct store_view *view, size_t records) {
  if (list_is_linked(&view->loan.of_lender)) list_remove(&view->loan.of_lender);
  if (!keys_view_free_step(&view->keys, records / RECORDS_PER_KEYS_CHUNK + 1)) return false;
  if (!declared_indexes_free_step(&view->indexes, records)) return false;
  if (!search_pins_free_step(view, records)) return false;
  if (!record_tree_free_step(&view->index, records)) return false;
  if (list_is_linked(&view->loan.of_store)) list_remove(&view->loan.of_store);
  bytes_close(&view->unique);
  bytes_close(&view->marks);
  view_generation_unref(view->generation);
  column_cache_unref(view->column_cache);
  free(view);
  return true;
}

void store_view_free(struct store_view *view) {
  if (view == NULL) return;
  bool done = store_view_free_step(view, SIZE_MAX);
  assert(done);
}

/* ---- Documents ---- */

size_t store_view_records(const struct store_view *view, const struct store_record *after,
                          struct store_record *const **records) {
  struct record_key key = {0}; /* before all of them */
  if (after != NULL)
    key = (struct record_key){.collection = store_record_collection(after), .id = store_record_id(after)};
  return documents_after(&view->index, &key, records);
}

size_t store_view_records_after(const struct store_view *view, struct slice collection, struct slice id,
                                struct store_record *const **records) {
  const struct record_key key = {.collection = collection, .id = id};
  return documents_after(&view->index, &key, records);
}

bool store_view_get_several(const struct store_view *view, const struct store *store, struct slice collection,
                            const struct slice ids[], size_t n, const struct store_record *found[]) {
  uint64_t hashes[STORE_LOOKUPS_MAX] = {0};
  assert(n <= STORE_LOOKUPS_MAX);
  if (!store_view_is_current(view, store) || store->dropped.n > 0) return false;
  for (size_t i = 0; i < n; i++) /* a longer id gets any hash, since no record has it */
    if (ids[i].n <= DOCUMENT_ID_BYTES_MAX) hashes[i] = table_hash(&store->table, collection, ids[i]);
  table_prefetch_items(&store->table, hashes, n);
  for (size_t i = 0; i < n; i++) found[i] = table_find(&store->table, hashes[i], collection, ids[i]);
  return true;
}

struct store_record *store_view_get(const struct store_view *view, const struct store *store,
                                    struct slice collection, struct slice id) {
  if (store_view_is_current(view, store)) return store_get(store, collection, id);
  return record_tree_find(&view->index, collection, id);
}

struct store_record *store_view_after(const struct store_view *view, struct slice collection,
                                      struct slice after) {
  return record_tree_after_in(&view->index, collection, after);
}

uint64_t store_view_count(const struct store_view *view, struct slice collection) {
  return record_tree_count(&view->index, collection);
}

uint64_t store_view_total(const struct store_view *view) {
  return visible_documents(&view->index);
}

const struct store_numbers *store_view_numbers(const struct store_view *view) {
  return &view->numbers;
}

const struct record_tree *store_view_documents(const struct store_view *view) {
  return &view->index;
}
