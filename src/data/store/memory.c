/* Keeps the account, and evicts what can be rebuilt when memory runs short: all builds, or else the largest
 * of the first kind in enum rebuildable.
 *
 * Builds end when they have no memory left. The others give way when they grow beyond the account, or for
 * store_give_way(). The next one waits until the last one is freed.
 *
 * Contents that have given way come back when their real size fits with a margin. The margin ends after a
 * wait. Both grow with each failure, so that nothing is built and discarded over and over.
 *
 * At first, the free memory must be 1.5 times the size, and the wait is about half a minute. The factor grows
 * up to 4, and the wait doubles up to about 17 minutes. If long arrays take at least a quarter of an index,
 * their entries are evicted first. While an evicted index is being freed, all indexes and searches together
 * may overdraw the account by 1 MiB. */
#include "store/internal.h"

#include "base/simulated.h"

enum {
  RETRY_MEASUREMENTS = 32, /* doubled by each failure; an idle node measures twice a second */
  FAILURES_MAX = 6,
  /* A former size is extrapolated by this factor at most. The value is a rough choice: if it is too low, a
   * build runs out of memory and ends, which gives a better size. */
  GROWTH_MAX = 16,
};

/* ---- Drawing on the account ---- */

const struct memory_account *store_account(const struct store *store) {
  return &store->memory.account;
}

uint64_t store_account_left_bytes(const struct store *store, enum memory_use use) {
  const uint64_t promised_bytes = use == MEMORY_FOR_BUILDS ? store->memory.account.promised_bytes : 0;
  return saturating_sub(store->memory.account.left[use], store->memory.charged_bytes + promised_bytes);
}

bool memory_draw(struct store *store, enum memory_use use, uint64_t bytes) {
  if (bytes > store_account_left_bytes(store, use)) return false;
  store->memory.charged_bytes += bytes;
  return true;
}

bool memory_resize(struct store *store, enum memory_use use, uint64_t before_bytes, uint64_t bytes) {
  struct store_memory *memory = &store->memory;
  const uint64_t own_bytes = before_bytes + memory->spare_bytes, growth = saturating_sub(bytes, own_bytes);
  memory->spare_bytes = saturating_sub(own_bytes, bytes);
  if (use == MEMORY_FOR_BUILDS) return memory_draw(store, use, growth);
  memory->overdraft_bytes += (int64_t)saturating_sub(growth, left_for_indexes(store));
  memory->charged_bytes += growth;
  return true;
}

void memory_note_loss(struct store *store, struct memory_need *need, struct build_size size, uint64_t scale,
                      uint64_t freed_bytes) {
  struct store_memory *memory = &store->memory;
  const bool has_lasted = memory->measurements > need->retry_at + (RETRY_MEASUREMENTS << FAILURES_MAX);
  const unsigned failures = has_lasted ? 1 : (unsigned)smaller_of(need->failures + 1, FAILURES_MAX);
  *need = (struct memory_need){.size = size,
                               .scale = scale,
                               .retry_at = memory->measurements + ((uint64_t)RETRY_MEASUREMENTS << failures),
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
    RARE("an evicted index or search may come back");
    /* The index of a nearly empty collection is mostly overhead, which does not grow with the documents. */
    double growth = (double)(scale + 1) / (double)(need->scale + 1);
    if (growth > GROWTH_MAX) growth = GROWTH_MAX;
    size.expected_bytes = (uint64_t)((double)need->size.expected_bytes * growth * (1 + need->failures / 2.0));
    size.least_bytes = (uint64_t)((double)need->size.least_bytes * (growth < 1 ? growth : 1));
  }
  if (store->memory.is_unmeasured || memory_needs_margin(store, need)) size.least_bytes = size.expected_bytes;
  return size;
}

/* ---- Eviction ---- */

/* Position i counts the searches, and then the indexes. Returns 0 unless it has memory of that kind. For a
 * build, it returns 1 more than the build is still expected to take. */
static uint64_t rebuildable_bytes(const struct store *store, size_t i, enum rebuildable kind) {
  if (i < store->searches.n) return search_rebuildable_bytes(store, i, kind);
  const struct declared_index *index = &store->indexes.all[i - store->searches.n];
  if (kind == REBUILDABLE_BUILD && index->contents.build != NULL)
    return 1 + saturating_sub(index->promised_bytes, index->charged_bytes);
  if (kind == REBUILDABLE_ARRAYS && index->is_ready) return declared_index_array_bytes(index);
  return kind == REBUILDABLE_INDEX ? declared_index_bytes(store, index) : 0;
}

static uint64_t total_bytes(const struct store *store, enum rebuildable kind, size_t indexes_n) {
  uint64_t bytes = 0;
  for (size_t i = 0; i < store->searches.n + indexes_n; i++) bytes += rebuildable_bytes(store, i, kind);
  return bytes;
}

/* Builds of indexes do not count during a staged transaction, because they wait for its end. */
uint64_t memory_promised_bytes(const struct store *store) {
  const bool builds_indexes = store->staged == NULL && store->indexes.may_have_work;
  return total_bytes(store, REBUILDABLE_BUILD, builds_indexes ? store->indexes.n : 0);
}

static void evict_at(struct store *store, size_t i, enum rebuildable kind) {
  RARE_IF(kind == REBUILDABLE_BUILD, "a build is evicted");
  RARE_IF(kind == REBUILDABLE_ARRAYS, "long arrays are evicted");
  RARE_IF(kind == REBUILDABLE_INDEX, "an index is evicted");
  RARE_IF(kind == REBUILDABLE_SEARCH, "a search is evicted");
  declared_indexes_unshare(&store->indexes);
  if (i < store->searches.n)
    search_evict(store, i);
  else if (kind == REBUILDABLE_ARRAYS)
    declared_index_fall_back(store, &store->indexes.all[i - store->searches.n]);
  else
    declared_index_give_up(store, &store->indexes.all[i - store->searches.n]);
}

/* Takes the next step in the order of eviction, between two kinds. Returns false if these have no memory. */
static bool evict(struct store *store, enum rebuildable first, enum rebuildable last) {
  uint64_t largest_bytes = 0;
  for (enum rebuildable kind = first; kind <= last && largest_bytes == 0; kind++) {
    size_t largest = 0;
    for (size_t i = 0; i < store->searches.n + store->indexes.n; i++) {
      const uint64_t bytes = rebuildable_bytes(store, i, kind);
      if (kind == REBUILDABLE_BUILD && bytes > 0) evict_at(store, i, kind);
      if (bytes <= largest_bytes) continue;
      largest = i;
      largest_bytes = bytes;
    }
    if (kind != REBUILDABLE_BUILD && largest_bytes > 0) evict_at(store, largest, kind);
  }
  return largest_bytes > 0;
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
    const enum rebuildable last = memory_is_overdrawn(memory) ? REBUILDABLE_SEARCH : REBUILDABLE_INDEX;
    if (memory->overdraft_bytes <= 0 || !evict(store, REBUILDABLE_BUILD, last)) return;
  }
}

bool store_give_way(struct store *store) {
  enum { OPERATIONS = 256 };
  if (staged_give_up_copy(store)) return true; /* it would keep whatever gives way */
  if (!has_contents_to_release(store)) /* the entries of arrays cannot be removed in a staged transaction */
    return evict(store, REBUILDABLE_BUILD, store->staged == NULL ? REBUILDABLE_ARRAYS : REBUILDABLE_BUILD) ||
           evict(store, REBUILDABLE_INDEX, REBUILDABLE_SEARCH);
  declared_indexes_release(store, OPERATIONS);
  searches_release(store, OPERATIONS);
  return true;
}

bool store_writes_must_wait(const struct store *store) {
  if (store->staged != NULL) return false; /* freeing waits for its end */
  return store->searches.owed_bytes > 0 ||
         (store->memory.overdraft_bytes > OVERDRAFT_BYTES_MAX / 2 && is_freeing(store));
}

/* ---- Leaves that views keep ---- */

uint64_t memory_allocated_bytes(const struct store *store) {
  return slab_used_bytes() + store->indexes.copied_word_bytes;
}

struct memory_mark memory_mark(const struct store *store) {
  return (struct memory_mark){.allocated_bytes = memory_allocated_bytes(store),
                              .charged_bytes = store->memory.charged_bytes,
                              .spare_bytes = store->memory.spare_bytes};
}

/* One entry can change most leaves of all indexes. The node ends a costly view only between turns, and never
 * that of a change by filter. So indexes are evicted until the updates copy no more. */
void memory_draw_for_views(struct store *store, struct memory_mark mark) {
  enum { KEPT_BYTES_MAX = 64 * 1024 }; /* fewer may only be the unused ends of slots */
  struct store_memory *memory = &store->memory;

  /* The growth of the indexes is on the account already. */
  const uint64_t growth =
      saturating_sub(memory->charged_bytes + mark.spare_bytes, mark.charged_bytes + memory->spare_bytes);
  const uint64_t bytes = saturating_sub(memory_allocated_bytes(store), mark.allocated_bytes + growth);
  if (bytes == 0) return;

  memory->kept_bytes = memory_draw(store, MEMORY_FOR_INDEXES, bytes) ? 0 : memory->kept_bytes + bytes;
  if (memory->kept_bytes > KEPT_BYTES_MAX) evict(store, REBUILDABLE_INDEX, REBUILDABLE_INDEX);
}

/* ---- A new account ---- */

static bool has_oversized_indexes(const struct store *store) {
  return total_bytes(store, REBUILDABLE_INDEX, store->indexes.n) > store_bytes(store) + OVERDRAFT_BYTES_MAX;
}

bool store_is_evicting(const struct store *store) {
  return store->memory.is_unmeasured || (left_for_builds(store) == 0 && has_oversized_indexes(store));
}

/* A leader that is low on memory rejects writes, so no growth would make it give up an index. Memory is often
 * low only until the next snapshot, so indexes stay unless they are larger than the documents. */
static void shrink_oversized_indexes(struct store *store) {
  if (store_has_copies(store)) return; /* they will be freed, and would keep the index anyway */
  if (has_oversized_indexes(store)) evict(store, REBUILDABLE_ARRAYS, REBUILDABLE_INDEX);
}

/* Indexes may have come back first, and taken the memory that a search waits for. */
static void make_room_for_search(struct store *store) {
  if (store_count_searches_in_state(store, SEARCH_LACKS_MEMORY) == 0 || store_count_index_builds(store) > 0)
    return;
  const uint64_t bytes =
      searches_claim_memory(store, total_bytes(store, REBUILDABLE_INDEX, store->indexes.n));
  while (store->memory.given_bytes < bytes && evict(store, REBUILDABLE_ARRAYS, REBUILDABLE_INDEX)) continue;
}

void store_set_account(struct store *store, struct memory_account account) {
  struct store_memory *memory = &store->memory;
  /* A measurement cannot show the new values that will follow the released ones. */
  account.promised_bytes += unique_update_promised_bytes(store);
  memory->account = account;
  memory->measurements++;
  memory->charged_bytes = 0;
  memory->spare_bytes = 0;
  if (left_for_indexes(store) > 0) memory->overdraft_bytes = 0;
  memory_settle(store);
  if (!is_freeing(store)) {
    if (memory->overdraft_bytes < 0) memory->overdraft_bytes = 0; /* the account shows what was freed */
    memory->is_unmeasured = false;
  }
  if (left_for_builds(store) == 0) evict(store, REBUILDABLE_BUILD, REBUILDABLE_BUILD);
  if (!memory->is_unmeasured && store->indexes.removed_n == 0) {
    if (left_for_builds(store) == 0)
      shrink_oversized_indexes(store);
    else
      make_room_for_search(store);
  }
  declared_indexes_resume(store);
}
