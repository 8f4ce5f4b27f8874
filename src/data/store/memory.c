/* Decides what gives way when memory runs short, in this order:
 *
 * 1. Builds end. They hold old versions of documents, and nothing depends on them yet.
 * 2. Indexes on long arrays fall back to arrays of SHORT_ARRAY_ELEMENTS_MAX elements, the largest first.
 * 3. Indexes on fields and words are freed, the largest first. A scan replaces them.
 * 4. Searches are freed, the largest first. Nothing replaces them.
 *
 * Builds end when they have no memory left. The others give way when they grow beyond the account, or for
 * store_give_way(). The next one waits until the last one is freed.
 *
 * Contents that have given way come back when their real size fits with a margin. The margin ends after a
 * wait. Both grow with each failure, so that nothing is built and discarded over and over. */
#include "store/internal.h"

enum {
  RETRY_MEASUREMENTS = 32, /* doubled by each failure; an idle node measures twice a second */
  FAILURES_MAX = 6,
};

static uint64_t left_for_builds(const struct store *store) {
  return store->indexes.account.left[MEMORY_FOR_BUILDS];
}

/* ---- Drawing on the account ---- */

uint64_t store_account_left_bytes(const struct store *store, enum memory_use use) {
  return store->indexes.account.left[use];
}

bool memory_resize(struct store *store, enum memory_use use, uint64_t before_bytes, uint64_t bytes) {
  struct store_memory *memory = &store->memory;
  struct memory_account *account = &store->indexes.account;
  const uint64_t own_bytes = before_bytes + memory->spare_bytes;
  if (bytes <= own_bytes) {
    memory->spare_bytes = own_bytes - bytes;
    return true;
  }
  const uint64_t growth = bytes - own_bytes;
  memory->spare_bytes = 0;
  if (account_draw(account, use, growth)) return true;
  if (use == MEMORY_FOR_BUILDS) return false;
  memory->overdraft_bytes += (int64_t)(growth - account->left[use]);
  account_charge(account, growth);
  return true;
}

void memory_note_loss(struct store *store, struct memory_need *need, struct build_size size, uint64_t scale,
                      uint64_t freed_bytes) {
  struct store_memory *memory = &store->memory;
  const bool has_lasted = memory->measurements > need->retry_at + (RETRY_MEASUREMENTS << FAILURES_MAX);
  const unsigned failures = has_lasted ? 1 : (unsigned)smaller_of(need->failures + 1, FAILURES_MAX);
  *need = (struct memory_need){.size = size,
                               .scale = scale,
                               .retry_at = memory->measurements + (RETRY_MEASUREMENTS << failures),
                               .failures = failures};
  memory->given_bytes += freed_bytes;
  memory->is_unmeasured = true;
}

/* A first failure after a restart says little, since the builds have competed at their peaks. */
bool memory_needs_margin(const struct store *store, const struct memory_need *need) {
  return store->memory.measurements < need->retry_at && !(store->memory.restores_all && need->failures == 1);
}

/* Estimates can be several times too high. So a build that runs alone finds out by trying. */
struct build_size memory_for_build(const struct store *store, const struct memory_need *need, uint64_t scale,
                                   struct build_size estimate) {
  struct build_size size = estimate;
  if (need->failures > 0) {
    const double growth = (double)(scale + 1) / (double)(need->scale + 1);
    size.expected_bytes = (uint64_t)((double)need->size.expected_bytes * growth * (1 + need->failures / 2.0));
    size.least_bytes = (uint64_t)((double)need->size.least_bytes * (growth < 1 ? growth : 1));
  }
  if (store->memory.is_unmeasured || memory_needs_margin(store, need)) size.least_bytes = size.expected_bytes;
  return size;
}

/* Builds of indexes do not count during a staged transaction, because they wait for its end. */
uint64_t memory_promised_bytes(const struct store *store) {
  uint64_t bytes = searches_promised_bytes(store);
  for (size_t i = 0; store->staged == NULL && store->indexes.may_have_work && i < store->indexes.n; i++) {
    const struct declared_index *index = &store->indexes.all[i];
    if (index->contents.build != NULL)
      bytes += 1 + index->promised_bytes - smaller_of(index->promised_bytes, index->charged_bytes);
  }
  return bytes;
}

/* ---- The order ---- */

static bool give_up_builds(struct store *store) {
  bool has_any = searches_give_up_builds(store);
  for (size_t i = 0; i < store->indexes.n; i++) {
    if (store->indexes.all[i].contents.build == NULL) continue;
    declared_indexes_unshare(&store->indexes);
    declared_index_give_up(store, &store->indexes.all[i]);
    has_any = true;
  }
  return has_any;
}

/* Takes step 2 or 3 of the order. Returns false if no index has memory. */
static bool shrink_indexes(struct store *store, bool may_fall_back) {
  struct declared_indexes *m = &store->indexes;
  struct declared_index *largest = NULL, *with_arrays = NULL;
  uint64_t largest_bytes = 0, array_bytes = 0;
  declared_indexes_unshare(m);
  for (size_t i = 0; i < m->n; i++) {
    struct declared_index *index = &m->all[i];
    if (may_fall_back && index->is_ready && declared_index_array_bytes(index) > array_bytes) {
      with_arrays = index;
      array_bytes = declared_index_array_bytes(index);
    }
    const uint64_t bytes = declared_index_bytes(store, index);
    if (bytes <= largest_bytes) continue;
    largest = index;
    largest_bytes = bytes;
  }
  if (with_arrays != NULL)
    declared_index_fall_back(store, with_arrays);
  else if (largest != NULL)
    declared_index_give_up(store, largest);
  return largest != NULL;
}

static bool has_contents_to_release(const struct store *store) {
  return store->indexes.removed_n > 0 || store->searches.discarded.n > 0 ||
         (store->staged == NULL && declared_indexes_are_shrinking(store));
}

/* The copy of a staged transaction keeps the indexes that have given way during it. */
static bool is_freeing(const struct store *store) {
  return store->memory.given_bytes > 0 &&
         (has_contents_to_release(store) || store->staged != NULL || store->old_indexes.n > 0);
}

void memory_settle(struct store *store) {
  struct store_memory *memory = &store->memory;
  while (!is_freeing(store)) {
    memory->overdraft_bytes -= (int64_t)memory->given_bytes;
    memory->given_bytes = 0;
    if (memory->overdraft_bytes <= 0) return;
    if (give_up_builds(store) || shrink_indexes(store, true)) continue;
    if (!memory_is_overdrawn(memory) || !searches_give_up_largest(store)) return;
  }
}

bool store_give_way(struct store *store) {
  enum { OPERATIONS = 256 };
  if (staged_give_up_copy(store)) return true; /* it would keep whatever gives way */
  if (!has_contents_to_release(store))
    return give_up_builds(store) || shrink_indexes(store, store->staged == NULL) ||
           searches_give_up_largest(store);
  declared_indexes_release(store, OPERATIONS);
  searches_release(store, OPERATIONS);
  return true;
}

bool store_writes_must_wait(const struct store *store) {
  if (store->staged != NULL) return false; /* freeing waits for its end */
  return store->searches.owed_bytes > 0 ||
         (store->memory.overdraft_bytes > OVERDRAFT_BYTES_MAX / 2 && is_freeing(store));
}

/* ---- A new account ---- */

static uint64_t bytes_of_indexes(const struct store *store) {
  uint64_t bytes = 0;
  for (size_t i = 0; i < store->indexes.n; i++) bytes += declared_index_bytes(store, &store->indexes.all[i]);
  return bytes;
}

/* A leader that is low on memory rejects writes, so no growth would make it give up an index. Memory is often
 * low only until the next snapshot, so indexes stay unless they are larger than the documents. */
static void shrink_oversized_indexes(struct store *store) {
  if (store_has_copies(store)) return; /* they will be freed, and would keep the index anyway */
  if (bytes_of_indexes(store) > store_bytes(store) + OVERDRAFT_BYTES_MAX) shrink_indexes(store, true);
}

/* Indexes may have come back first, and taken the memory that a search waits for. */
static void make_room_for_search(struct store *store) {
  if (store_count_searches_in_state(store, SEARCH_LACKS_MEMORY) == 0 || store_count_index_builds(store) > 0)
    return;
  const uint64_t bytes = searches_claim_memory(store, bytes_of_indexes(store));
  while (store->memory.given_bytes < bytes && shrink_indexes(store, true)) continue;
}

void store_set_account(struct store *store, struct memory_account account) {
  struct store_memory *memory = &store->memory;
  /* A measurement cannot show the new values that will follow the released ones. */
  account.left[MEMORY_FOR_BUILDS] -=
      smaller_of(account.left[MEMORY_FOR_BUILDS], unique_update_promised_bytes(store));
  store->indexes.account = account;
  memory->measurements++;
  memory->spare_bytes = 0;
  if (!account_is_used_up(&account)) memory->overdraft_bytes = 0;
  memory_settle(store);
  if (!is_freeing(store)) {
    if (memory->overdraft_bytes < 0) memory->overdraft_bytes = 0; /* the account shows what was freed */
    memory->is_unmeasured = false;
  }
  if (left_for_builds(store) == 0) give_up_builds(store);
  if (!memory->is_unmeasured && store->indexes.removed_n == 0) {
    if (left_for_builds(store) == 0)
      shrink_oversized_indexes(store);
    else
      make_room_for_search(store);
  }
  declared_indexes_resume(store);
}
