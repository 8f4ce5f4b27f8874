#include "store/old_keys.h"

#include "base/array.h"
#include "store/account.h"
#include "store/internal.h"
#include "store/partial.h"

uint64_t store_forgettable_key_bytes(const struct store *store) {
  enum { PROGRESS_OVERHEAD_BYTES = 56 }; /* its record's head, and its slots in the table and the tree */
  return store_idempotency_key_bytes(store) + store->ended_changes_bytes +
         PROGRESS_OVERHEAD_BYTES * store->ended_changes_n;
}

uint64_t store_old_keys_revision(const struct store *store, uint64_t keys_n, uint64_t revision_max) {
  const size_t n = (size_t)smaller_of(keys_n, store_idempotency_key_count(store));
  const size_t old_n = FIRST_WHERE(i, 0, n, keys_at(store, i).revision > revision_max);
  return old_n > 0 ? keys_at(store, old_n - 1).revision : 0;
}

void keys_forget_up_to(struct store *store, uint64_t revision) {
  while (store_idempotency_key_count(store) > 0 && keys_at(store, 0).revision <= revision) {
    if (store->partial != NULL) partial_forget_key(store);
    keys_evict_oldest(store);
    store->indexes.work++;
  }
}
