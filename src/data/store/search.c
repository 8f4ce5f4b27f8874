/* Follows the declarations of searches, builds their indexes, and draws their memory on the account.
 *
 * A build first puts all documents into the queue, in the order of their ids, and writes to those that it has
 * passed follow them. That is much faster than writes can be, so every build ends.
 *
 * The open segments of all searches may take 512 KiB, plus an eighth of the memory that is left for indexes.
 * Beyond that, the largest is flushed. Queued documents have a separate limit of the same size, beyond which
 * writes wait for indexing.
 *
 * A pin keeps its index alive even if a drop, a declaration or a snapshot discards it. No budget covers such
 * an index, so the search gets 503 if the index would have to grow by over 1 MiB, or beyond the free memory,
 * to reach the pin. */
#include "store/internal.h"

#include "base/array.h"
#include "store/search_queue.h"

#include <assert.h>
#include <stdlib.h>

enum { OPERATION_UNITS = 192 }; /* this many units take as long as one store operation */

struct declared_search {
  struct bytes collection; /* owned */
  enum {
    PHASE_UNSUPPORTED,
    PHASE_WAITING,  /* for the next step, for other builds, or for memory */
    PHASE_LISTING,  /* the documents up to `listed_id` are in the queue */
    PHASE_INDEXING, /* the queue has not reached `listed_position` */
    PHASE_READY,
  } phase;
  struct search_queue *queue; /* a reference, from PHASE_LISTING on */
  struct bytes listed_id;     /* owned */
  uint64_t listed_position;
  uint64_t charged_bytes;  /* its size when the account last saw it */
  uint64_t buffered_bytes; /* the part of that which a flush would free */
  uint64_t promised_bytes; /* the size that its build was expected to reach */
  uint64_t backlog_bytes;  /* its part of the backlog of all searches */
  struct memory_need need; /* by the bytes of the collection */
  bool has_claimed;        /* indexes have given way for it, and it has not been ready since */
  bool is_idle;            /* it is ready, and has had no work since it was charged; turns pass it over */
};

static size_t units_of(size_t operations) {
  return OPERATION_UNITS * (size_t)smaller_of(operations, SIZE_MAX / OPERATION_UNITS);
}

/* ---- Declarations ---- */

/* Returns the position of the first search whose collection does not sort before this one. */
static size_t find_position(const struct declared_searches *searches, struct slice collection) {
  return FIRST_WHERE(i, 0, searches->n,
                     slice_compare(slice_of_bytes(&searches->all[i].collection), collection) >= 0);
}

static struct declared_search *find_search(const struct store *store, struct slice collection) {
  const size_t at = find_position(&store->searches, collection);
  if (at == store->searches.n) return NULL;
  struct declared_search *search = &store->searches.all[at];
  return slice_equal(slice_of_bytes(&search->collection), collection) ? search : NULL;
}

static void set_backlog(struct declared_searches *searches, struct declared_search *search, uint64_t bytes) {
  if (bytes < search->backlog_bytes)
    searches->owed_bytes -= smaller_of(searches->owed_bytes, search->backlog_bytes - bytes);
  searches->backlog_bytes = searches->backlog_bytes - search->backlog_bytes + bytes;
  search->backlog_bytes = bytes;
}

/* store_search_step() frees the index later, and builds a new one. */
static void discard_index(struct store *store, struct declared_search *search) {
  if (search->queue != NULL) {
    search->queue->bytes_max =
        search->charged_bytes + smaller_of(left_for_indexes(store), OVERDRAFT_BYTES_MAX);
    set_backlog(&store->searches, search, 0);
    *(struct search_queue **)queue_push(&store->searches.discarded) = search->queue;
  }
  bytes_close(&search->listed_id);
  *search = (struct declared_search){.collection = search->collection, .phase = PHASE_WAITING};
}

/* Weights are applied when a search runs, so new ones need no new index. */
static void replace_declaration(struct store *store, struct declared_search *search, struct slice old_text,
                                struct slice new_text) {
  struct search_declaration before = {0}, after = {0};
  struct bytes fault = {0};
  const bool are_valid = search_declaration_parse(&before, old_text, &fault) &&
                         search_declaration_parse(&after, new_text, &fault);
  if (!are_valid || !search_declarations_share_index(&before, &after))
    discard_index(store, search);
  else if (search->queue != NULL)
    memcpy(search->queue->declaration.weights, after.weights, sizeof after.weights);
  search_declaration_close(&before);
  search_declaration_close(&after);
  bytes_close(&fault);
}

static void change_declaration(struct store *store, const struct store_record *old,
                               const struct store_record *record) {
  struct declared_searches *searches = &store->searches;
  const struct slice collection = store_record_id(old != NULL ? old : record);
  const size_t at = find_position(searches, collection);
  if (old == NULL) {
    ARRAY_GROW(searches->all, searches->capacity, searches->n + 1);
    memmove(searches->all + at + 1, searches->all + at, (searches->n++ - at) * sizeof *searches->all);
    searches->all[at] = (struct declared_search){.phase = PHASE_WAITING};
    bytes_append_slice(&searches->all[at].collection, collection);
  } else if (record == NULL) {
    discard_index(store, &searches->all[at]);
    bytes_close(&searches->all[at].collection);
    memmove(searches->all + at, searches->all + at + 1, (--searches->n - at) * sizeof *searches->all);
  } else if (!slice_equal(store_record_body(old), store_record_body(record))) {
    replace_declaration(store, &searches->all[at], store_record_body(old), store_record_body(record));
  }
}

/* ---- Memory ---- */

static uint64_t collection_bytes(const struct store *store, const struct declared_search *search) {
  return store_collection_bytes(store, slice_of_bytes(&search->collection));
}

/* The buffers of all searches together may take so much, and so may the documents in their queues. */
static uint64_t allowance_bytes(const struct store *store) {
  enum { SHARE = 8 };
  return OVERDRAFT_BYTES_MAX / 2 + left_for_indexes(store) / SHARE;
}

static struct build_size size_of_build(const struct store *store, const struct declared_search *search) {
  enum { BUFFERED_PER_BYTE = 16, BUFFERED_BYTES_MAX = 4 * 1024 * 1024 };
  const uint64_t bytes = collection_bytes(store, search);
  const uint64_t estimate = bytes / 2 + smaller_of(BUFFERED_PER_BYTE * bytes, BUFFERED_BYTES_MAX);
  return memory_for_build(store, &search->need, bytes, (struct build_size){.expected_bytes = estimate});
}

static bool lacks_memory(const struct store *store, const struct declared_search *search) {
  if (search->phase != PHASE_WAITING) return false;
  /* A first build has no least size. Each turn asks this of all searches, so it must not look that up. */
  if (search->need.failures == 0 && !store->memory.is_unmeasured) return left_for_builds(store) == 0;
  return size_of_build(store, search).least_bytes >= left_for_builds(store);
}

void search_evict(struct store *store, size_t position) {
  struct declared_search *search = &store->searches.all[position];
  const struct inverted_index *index = search->queue->index;
  const uint64_t bytes = search_queue_bytes(search->queue), indexed_n = inverted_index_documents(index);
  const uint64_t n = store_count(store, slice_of_bytes(&search->collection));
  struct build_size size = {bytes, bytes - inverted_index_buffered_bytes(index)};
  if (indexed_n > 0 && indexed_n < n) size.expected_bytes += size.least_bytes / indexed_n * (n - indexed_n);
  memory_note_loss(store, &search->need, size, collection_bytes(store, search), bytes);
  const struct declared_search before = *search;
  discard_index(store, search);
  search->need = before.need;
  search->has_claimed = before.has_claimed;
}

static enum memory_use use_of(const struct declared_search *search) {
  return search->phase == PHASE_READY ? MEMORY_FOR_INDEXES : MEMORY_FOR_BUILDS;
}

/* Merges and buffers only make the index faster, so they must not use up the account. A merge allocates all
 * at once, and a buffer grows by doubling. */
static void limit_buffers(const struct store *store, const struct declared_search *search) {
  enum { BUFFERED_BYTES_MIN = 32 * 1024 }; /* smaller segments would waste more than they save */
  struct inverted_index *index = search->queue->index;
  const uint64_t extra_bytes = search->phase == PHASE_READY ? OVERDRAFT_BYTES_MAX / 2 : BUFFERED_BYTES_MIN;
  const uint64_t bytes_max = store_account_left_bytes(store, use_of(search)) / 2 + extra_bytes;
  inverted_index_limit_merges(index, bytes_max);
  if (inverted_index_is_idle(index) && search->buffered_bytes > bytes_max) inverted_index_flush(index);
}

/* Draws the growth of a search on the account. A build that does not fit ends. */
static void charge_growth(struct store *store, struct declared_search *search) {
  const uint64_t bytes = search_queue_bytes(search->queue);
  if (!memory_resize(store, use_of(search), search->charged_bytes, bytes)) {
    search_evict(store, (size_t)(search - store->searches.all));
    return;
  }
  search->charged_bytes = bytes;
  search->buffered_bytes = inverted_index_buffered_bytes(search->queue->index);
  limit_buffers(store, search);
  if (search->phase != PHASE_READY) return;
  set_backlog(&store->searches, search, search->queue->backlog_bytes);
  search->is_idle = !search_queue_has_work(search->queue);
}

uint64_t search_rebuildable_bytes(const struct store *store, size_t position, enum rebuildable kind) {
  const struct declared_search *search = &store->searches.all[position];
  if (search->phase == PHASE_READY) return kind == REBUILDABLE_SEARCH ? 1 + search->charged_bytes : 0;
  if (search->queue == NULL || kind != REBUILDABLE_BUILD) return 0;
  return 1 + saturating_sub(search->promised_bytes, search->charged_bytes);
}

uint64_t searches_queued_bytes(const struct store *store) {
  uint64_t bytes = 0;
  for (size_t i = 0; i < store->searches.n && bytes <= left_for_builds(store); i++) {
    const struct declared_search *search = &store->searches.all[i];
    if (search->phase == PHASE_WAITING && !lacks_memory(store, search))
      bytes += size_of_build(store, search).expected_bytes;
  }
  return bytes;
}

uint64_t searches_claim_memory(struct store *store, uint64_t offered_bytes) {
  for (size_t i = 0; i < store->searches.n; i++) {
    struct declared_search *search = &store->searches.all[i];
    if (search->has_claimed || !lacks_memory(store, search)) continue;
    const uint64_t bytes = 1 + size_of_build(store, search).expected_bytes - left_for_builds(store);
    search->has_claimed = bytes <= offered_bytes;
    if (search->has_claimed) return bytes;
  }
  return 0;
}

/* As for a build, the index of a text is taken to have half its size. */
uint64_t searches_growth_bytes(const struct store *store, const struct store_record *old,
                               const struct store_record *record) {
  const struct declared_search *search = find_search(store, store_record_collection(old));
  if (search == NULL || search->queue == NULL) return 0;
  const struct json_paths *paths = &search->queue->declaration.paths;
  struct field_values before, after;
  field_values_find(&before, paths, old);
  field_values_find(&after, paths, record);
  if (before.unknown != 0 || after.unknown != 0)
    return saturating_sub(record->body_bytes, old->body_bytes) / 2;
  uint64_t text_bytes = 0;
  for (size_t i = 0; i < paths->n; i++) text_bytes += saturating_sub(after.found[i].n, before.found[i].n);
  return text_bytes / 2;
}

/* ---- Writes ---- */

void searches_apply_write(struct store *store, struct store_record *old, struct store_record *record) {
  enum { ENTRY_WORK_MAX = 512 }; /* once an entry has taken so many operations, it only queues its changes */
  const struct store_record *any = old != NULL ? old : record;
  if (slice_is(store_record_collection(any), SEARCHES_COLLECTION)) change_declaration(store, old, record);
  if (store->searches.n == 0) return;
  struct declared_search *search = find_search(store, store_record_collection(any));
  if (search == NULL || search->queue == NULL) return;
  if (search->phase == PHASE_LISTING &&
      slice_compare(store_record_id(any), slice_of_bytes(&search->listed_id)) > 0)
    return;
  const size_t units = units_of(ENTRY_WORK_MAX - (size_t)smaller_of(store->indexes.work, ENTRY_WORK_MAX));
  size_t budget = units;
  search_queue_push(search->queue, old, record, &budget);
  store->indexes.work += (units - budget) / OPERATION_UNITS;
  if (search->phase != PHASE_READY) return;
  search->is_idle = false;
  /* Beyond the allowance, a writer waits for as much indexing as it has caused. It never waits for the whole
   * backlog, which a build or a new account may have left far too large. */
  struct declared_searches *searches = &store->searches;
  const uint64_t bytes_before = searches->backlog_bytes;
  set_backlog(searches, search, search->queue->backlog_bytes);
  if (searches->backlog_bytes > bytes_before && searches->backlog_bytes > allowance_bytes(store))
    searches->owed_bytes += searches->backlog_bytes - bytes_before;
}

void searches_clear(struct store *store, struct slice collection) {
  struct declared_search *search = find_search(store, collection);
  if (search != NULL) discard_index(store, search);
}

/* ---- Steps ---- */

static enum search_state state_of(const struct store *store, const struct declared_search *search) {
  if (search->phase == PHASE_READY) return SEARCH_READY;
  if (search->phase == PHASE_UNSUPPORTED) return SEARCH_UNSUPPORTED;
  return lacks_memory(store, search) ? SEARCH_LACKS_MEMORY : SEARCH_BUILDING;
}

static bool has_work(const struct store *store, const struct declared_search *search) {
  if (search->is_idle) return false;
  if (search->phase == PHASE_READY)
    return search_queue_has_work(search->queue) && !memory_is_overdrawn(&store->memory);
  return state_of(store, search) == SEARCH_BUILDING;
}

/* Returns false if the build must wait for others, to which so much memory is promised. The turn's later
 * builds then wait too. */
static bool begin_build(const struct store *store, struct declared_search *search, uint64_t *promised_bytes,
                        size_t *budget) {
  enum { BEGIN_UNITS = 16 * 1024 };
  if (*promised_bytes > left_for_builds(store)) return false;
  const uint64_t bytes = size_of_build(store, search).expected_bytes;
  if (*promised_bytes > 0 && *promised_bytes + bytes > left_for_builds(store)) {
    *promised_bytes += bytes;
    return false;
  }
  const struct store_record *declared = store_search_declaration(store, slice_of_bytes(&search->collection));
  search->queue = search_queue_new(store_record_body(declared), store->table.hash_key);
  search->phase = search->queue != NULL ? PHASE_LISTING : PHASE_UNSUPPORTED;
  search->promised_bytes = bytes;
  *promised_bytes += 1 + bytes;
  budget_spend(budget, BEGIN_UNITS);
  return true;
}

static void list_documents(const struct store *store, struct declared_search *search, size_t *budget) {
  const struct slice collection = slice_of_bytes(&search->collection);
  struct store_record *const *records;
  size_t n = store_records_after(store, collection, slice_of_bytes(&search->listed_id), &records);
  while (n > 0 && !slice_equal(store_record_collection(records[n - 1]), collection)) n--;
  for (size_t i = 0; i < n; i++) search_queue_push(search->queue, NULL, records[i], budget);
  search->listed_position = search->queue->end;
  search->listed_id.n = 0;
  if (n > 0)
    bytes_append_slice(&search->listed_id, store_record_id(records[n - 1]));
  else
    search->phase = PHASE_INDEXING;
}

static void work_on_search(struct store *store, struct declared_search *search, uint64_t *promised_bytes,
                           size_t *budget) {
  while (*budget > 0 && has_work(store, search)) {
    if (search->queue == NULL) {
      if (!begin_build(store, search, promised_bytes, budget)) return;
    } else if (search->phase == PHASE_LISTING) {
      list_documents(store, search, budget);
    } else if (search->phase == PHASE_INDEXING && search->queue->first >= search->listed_position) {
      search->phase = PHASE_READY;
      search->has_claimed = false;
      /* The next build may need the memory of the buffers. */
      if (inverted_index_is_idle(search->queue->index)) inverted_index_flush(search->queue->index);
    } else {
      search_queue_step(search->queue, budget);
    }
    if (search->queue != NULL) charge_growth(store, search);
  }
}

/* Returns the search with the largest buffers if those of all searches exceed the allowance, or else NULL. */
static struct declared_search *find_search_to_flush(const struct store *store) {
  struct declared_search *largest = NULL;
  uint64_t total_bytes = 0;
  for (size_t i = 0; i < store->searches.n; i++) {
    struct declared_search *search = &store->searches.all[i];
    total_bytes += search->buffered_bytes;
    if (largest == NULL || search->buffered_bytes > largest->buffered_bytes) largest = search;
  }
  return total_bytes > allowance_bytes(store) && !memory_is_overdrawn(&store->memory) ? largest : NULL;
}

static void flush_buffers(struct store *store, size_t *budget) {
  for (struct declared_search *search; *budget > 0 && (search = find_search_to_flush(store)) != NULL;) {
    if (inverted_index_is_idle(search->queue->index)) inverted_index_flush(search->queue->index);
    inverted_index_step(search->queue->index, budget);
    charge_growth(store, search);
  }
}

static bool free_discarded(struct declared_searches *searches, size_t *budget) {
  for (struct search_queue **q; (q = queue_at(&searches->discarded, 0)) != NULL;
       queue_pop(&searches->discarded))
    if (!search_queue_unref_step(*q, budget)) return false;
  return true;
}

void searches_release(struct store *store, size_t operations) {
  size_t budget = units_of(operations);
  free_discarded(&store->searches, &budget);
}

size_t store_search_step(struct store *store, size_t operations) {
  struct declared_searches *searches = &store->searches;
  size_t budget = units_of(operations);
  free_discarded(searches, &budget);
  for (size_t i = 0; i < searches->n; i++) /* writes and running searches change the queues too */
    if (searches->all[i].queue != NULL && !searches->all[i].is_idle) charge_growth(store, &searches->all[i]);
  memory_settle(store);
  flush_buffers(store, &budget);
  uint64_t promised_bytes = searches->n > 0 ? memory_promised_bytes(store) : 0;
  for (size_t i = 0; i < searches->n && budget > 0; i++) {
    searches->turn = (searches->turn + 1) % searches->n;
    work_on_search(store, &searches->all[searches->turn], &promised_bytes, &budget);
  }
  memory_settle(store);
  return (units_of(operations) - budget) / OPERATION_UNITS;
}

bool store_has_search_work(const struct store *store) {
  for (size_t i = 0; i < store->searches.n; i++)
    if (has_work(store, &store->searches.all[i])) return true;
  return store->searches.discarded.n > 0 || find_search_to_flush(store) != NULL;
}

size_t store_count_searches_in_state(const struct store *store, enum search_state state) {
  size_t n = 0;
  for (size_t i = 0; i < store->searches.n; i++)
    if (state_of(store, &store->searches.all[i]) == state) n++;
  return n;
}

static struct search_status status_of(const struct store *store, const struct declared_search *search) {
  struct search_status status = {.collection = slice_of_bytes(&search->collection),
                                 .state = state_of(store, search)};
  if (search->queue != NULL) {
    status.documents = inverted_index_documents(search->queue->index);
    status.memory_bytes = search_queue_bytes(search->queue);
  }
  return status;
}

struct search_status store_search_status(const struct store *store, struct slice collection) {
  const struct declared_search *search = find_search(store, collection);
  return search != NULL ? status_of(store, search) : (struct search_status){.state = SEARCH_UNDECLARED};
}

bool store_search_at(const struct store *store, size_t position, struct search_status *status) {
  if (position >= store->searches.n) return false;
  *status = status_of(store, &store->searches.all[position]);
  return true;
}

bool searches_free_step(struct store *store, size_t records) {
  struct declared_searches *searches = &store->searches;
  size_t budget = units_of(records);
  for (; searches->n > 0; searches->n--) {
    discard_index(store, &searches->all[searches->n - 1]);
    bytes_close(&searches->all[searches->n - 1].collection);
  }
  if (!free_discarded(searches, &budget)) return false;
  queue_close(&searches->discarded);
  free(searches->all);
  searches->all = NULL;
  searches->capacity = 0;
  return true;
}

/* ---- Views ---- */

struct search_pin *store_view_pin_search(struct store_view *view, const struct store *store,
                                         struct slice collection) {
  for (struct search_pin *pin = view->search_pins; pin != NULL; pin = pin->next)
    if (slice_is(collection, pin->collection)) return pin;
  struct declared_search *search = find_search(store, collection);
  assert(search != NULL && search->phase == PHASE_READY && store_view_is_current(view, store));
  assert(collection.n <= COLLECTION_BYTES_MAX);
  search->is_idle = false; /* the pin flushes the index, which may begin a merge */
  limit_buffers(store, search);
  struct search_pin *pin = search_pin_new(search->queue);
  memcpy(pin->collection, collection.at, collection.n);
  pin->next = view->search_pins;
  view->search_pins = pin;
  return pin;
}

bool search_pins_free_step(struct store_view *view, size_t records) {
  size_t budget = units_of(records);
  while (view->search_pins != NULL) {
    struct search_pin *next = view->search_pins->next;
    if (!search_pin_free_step(view->search_pins, &budget)) return false;
    view->search_pins = next;
  }
  return true;
}
