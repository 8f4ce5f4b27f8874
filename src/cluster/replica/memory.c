/* The replica's account of memory, and when it is too low to apply the log. */
#include "replica/internal.h"

#include "store/unique.h"

void replica_set_account(struct replica *r, struct memory_account account) {
  r->account = account;
  store_set_account(r->store, account);
  r->snapshots.unique_bytes_max = replica_unique_bytes(r) + account.left[MEMORY_FOR_ENTRIES];
  if (account.left[MEMORY_FOR_ENTRIES] == UINT64_MAX) r->snapshots.unique_bytes_max = UINT64_MAX;
}

uint64_t replica_unique_bytes(const struct replica *r) {
  const struct image_decoder *incoming = r->snapshots.incoming;
  return store_unique_memory_bytes(r->store) +
         (incoming != NULL ? store_unique_memory_bytes(image_decoder_store(incoming)) : 0);
}

/* A leader applies everything: it rejects writes long before, and deletions must get through. */
bool replica_lacks_memory(const struct replica *r) {
  const uint64_t bytes = r->expiry.leads_term == 0 ? replica_unique_bytes(r) : 0;
  return bytes > 0 && bytes >= r->snapshots.unique_bytes_max;
}

uint64_t replica_next_chunk_bytes(const struct replica *r) {
  return r->snapshots.incoming != NULL ? r->snapshots.chunk_unique_bytes : 0;
}
