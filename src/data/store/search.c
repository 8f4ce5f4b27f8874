/* Follows the declarations of searches, builds their indexes, and limits their memory.
 *
 * A build first puts all documents into the queue, in the order of their ids, and writes to those that it has
 * passed follow them. That is much faster than writes can be, so every build ends. */
#include "store/internal.h"

#include "base/array.h"
#include "store/search_queue.h"

#include <assert.h>
#include <stdlib.h>

enum { OPERATION_UNITS = 192 }; /* this many units take as long as one store operation */
enum { NEGLIGIBLE_BYTES = 1024 * 1024 };

struct declared_search {
  struct bytes collection; /* owned */
  enum {
    PHASE_UNSUPPORTED,
    PHASE_WAITING,  /* for the next step, or for memory */
    PHASE_LISTING,  /* the documents up to `listed_id` are in the queue */
    PHASE_INDEXING, /* the queue has not reached `listed_position` */
    PHASE_READY,
  } phase;
  struct search_queue *queue; /* a reference, from PHASE_LISTING on */
  struct bytes listed_id;     /* owned */
  uint64_t listed_position;
  uint64_t allowed_bytes; /* the size that the budget last had room for */
  double needed_share;    /* the next build waits for so much memory for each byte of the collection */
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

/* store_search_step() frees the index later, and builds a new one. */
static void discard_index(struct store *store, struct declared_search *search) {
  if (search->queue != NULL) {
    search->queue->bytes_max = search->allowed_bytes + NEGLIGIBLE_BYTES;
    *(struct search_queue **)queue_push(&store->searches.discarded) = search->queue;
  }
  bytes_close(&search->listed_id);
  *search = (struct declared_search){.collection = search->collection, .phase = PHASE_WAITING};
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
    discard_index(store, &searches->all[at]);
  }
}

/* ---- Writes ---- */

void searches_apply_write(struct store *store, struct store_record *old, struct store_record *record) {
  enum { ENTRY_WORK_MAX = 512 }; /* once an entry has taken so many operations, it only queues its changes */
  const struct store_record *any = old != NULL ? old : record;
  if (slice_is(store_record_collection(any), SEARCHES_COLLECTION)) change_declaration(store, old, record);
  if (store->searches.n == 0) return;
  const struct declared_search *search = find_search(store, store_record_collection(any));
  if (search == NULL || search->queue == NULL) return;
  if (search->phase == PHASE_LISTING &&
      slice_compare(store_record_id(any), slice_of_bytes(&search->listed_id)) > 0)
    return;
  const size_t units = units_of(ENTRY_WORK_MAX - (size_t)smaller_of(store->indexes.work, ENTRY_WORK_MAX));
  size_t budget = units;
  search_queue_push(search->queue, old, record, &budget);
  store->indexes.work += (units - budget) / OPERATION_UNITS;
}

void searches_clear(struct store *store, struct slice collection) {
  struct declared_search *search = find_search(store, collection);
  if (search != NULL) discard_index(store, search);
}

/* ---- Memory ---- */

static double collection_bytes(const struct store *store, const struct declared_search *search) {
  return 1 + (double)store_collection_bytes(store, slice_of_bytes(&search->collection));
}

static bool lacks_memory(const struct store *store, const struct declared_search *search) {
  return search->phase == PHASE_WAITING && search->needed_share * collection_bytes(store, search) >=
                                               (double)store->indexes.account.left[MEMORY_FOR_BUILDS];
}

/* The next build waits for half as much again, or an index that does not fit would be built for ever. */
static void discard_for_memory(struct store *store, struct declared_search *search) {
  const uint64_t bytes = search_queue_bytes(search->queue);
  discard_index(store, search);
  search->needed_share = 1.5 * (double)bytes / collection_bytes(store, search);
}

/* A build takes its growth off the budget. Nothing can replace a search, so an index that is ready stays
 * until it grows while the memory is used up. */
static void limit_memory(struct store *store, struct declared_search *search) {
  struct memory_account *account = &store->indexes.account;
  const uint64_t bytes = search_queue_bytes(search->queue);
  const uint64_t growth = bytes - smaller_of(bytes, search->allowed_bytes);
  if (search->phase == PHASE_READY) {
    if (!account_is_used_up(account)) search->allowed_bytes = bytes;
    if (!account_is_used_up(account) || growth <= NEGLIGIBLE_BYTES) return;
  } else if (account->left[MEMORY_FOR_BUILDS] > 0 && /* the queue may also hold old versions */
             account_draw(account, MEMORY_FOR_BUILDS, growth)) {
    search->allowed_bytes += growth;
    return;
  }
  discard_for_memory(store, search);
}

bool searches_give_way(struct store *store) {
  struct declared_search *largest = NULL;
  for (struct declared_search *s = store->searches.all; s < store->searches.all + store->searches.n; s++)
    if (s->queue != NULL &&
        (largest == NULL || search_queue_bytes(s->queue) > search_queue_bytes(largest->queue)))
      largest = s;
  if (largest != NULL) discard_for_memory(store, largest);
  return largest != NULL;
}

/* ---- Steps ---- */

static enum search_state state_of(const struct store *store, const struct declared_search *search) {
  if (search->phase == PHASE_READY) return SEARCH_READY;
  if (search->phase == PHASE_UNSUPPORTED) return SEARCH_UNSUPPORTED;
  return lacks_memory(store, search) ? SEARCH_LACKS_MEMORY : SEARCH_BUILDING;
}

static bool has_work(const struct store *store, const struct declared_search *search) {
  if (search->phase == PHASE_READY) return search_queue_has_work(search->queue);
  return state_of(store, search) == SEARCH_BUILDING;
}

static void begin_build(const struct store *store, struct declared_search *search, size_t *budget) {
  enum { BEGIN_UNITS = 16 * 1024 };
  const struct store_record *declared = store_search_declaration(store, slice_of_bytes(&search->collection));
  search->queue = search_queue_new(store_record_body(declared), store->table.hash_key);
  search->phase = search->queue != NULL ? PHASE_LISTING : PHASE_UNSUPPORTED;
  budget_spend(budget, BEGIN_UNITS);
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

static void work_on_search(struct store *store, struct declared_search *search, size_t *budget) {
  if (search->queue != NULL) limit_memory(store, search); /* searches work off the queue too */
  while (*budget > 0 && has_work(store, search)) {
    if (search->queue == NULL)
      begin_build(store, search, budget);
    else if (search->phase == PHASE_LISTING)
      list_documents(store, search, budget);
    else if (search->phase == PHASE_INDEXING && search->queue->first >= search->listed_position)
      search->phase = PHASE_READY;
    else
      search_queue_step(search->queue, budget);
    if (search->queue != NULL) limit_memory(store, search);
  }
}

static bool free_discarded(struct declared_searches *searches, size_t *budget) {
  for (struct search_queue **q; (q = queue_at(&searches->discarded, 0)) != NULL;
       queue_pop(&searches->discarded))
    if (!search_queue_unref_step(*q, budget)) return false;
  return true;
}

size_t store_search_step(struct store *store, size_t operations) {
  struct declared_searches *searches = &store->searches;
  size_t budget = units_of(operations);
  free_discarded(searches, &budget);
  for (size_t i = 0; i < searches->n && budget > 0; i++) {
    searches->turn = (searches->turn + 1) % searches->n;
    work_on_search(store, &searches->all[searches->turn], &budget);
  }
  return (units_of(operations) - budget) / OPERATION_UNITS;
}

bool store_has_search_work(const struct store *store) {
  for (size_t i = 0; i < store->searches.n; i++)
    if (has_work(store, &store->searches.all[i])) return true;
  return store->searches.discarded.n > 0;
}

size_t store_count_searches_in_state(const struct store *store, enum search_state state) {
  size_t n = 0;
  for (size_t i = 0; i < store->searches.n; i++) n += state_of(store, &store->searches.all[i]) == state;
  return n;
}

struct search_status store_search_status(const struct store *store, struct slice collection) {
  const struct declared_search *search = find_search(store, collection);
  if (search == NULL) return (struct search_status){.state = SEARCH_UNDECLARED};
  struct search_status status = {.state = state_of(store, search)};
  if (search->queue != NULL) {
    status.documents = inverted_index_documents(search->queue->index);
    status.memory_bytes = search_queue_bytes(search->queue);
  }
  return status;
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
  const struct declared_search *search = find_search(store, collection);
  assert(search != NULL && search->phase == PHASE_READY && store_view_is_current(view, store));
  assert(collection.n <= COLLECTION_BYTES_MAX);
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
