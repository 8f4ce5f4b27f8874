/* The account of a node's free memory. Indexes, searches, unique tables and staged copies all draw on it.
 *
 * The node measures its free memory every few milliseconds, and sets the account, which the store keeps. Each
 * use must leave more memory free than the next one, which is more important. Until the next measurement,
 * indexes count what any index has taken. Entries count only what cannot be evicted (replica/memory.c). */
#ifndef CORACLE_STORE_ACCOUNT_H
#define CORACLE_STORE_ACCOUNT_H

#include "store/store.h"

enum memory_use {
  MEMORY_FOR_BUILDS,  /* new indexes and searches, which must not make the node reject writes */
  MEMORY_FOR_INDEXES, /* the growth of those that are ready, and copies of them */
  MEMORY_FOR_ENTRIES, /* whatever a committed entry cannot do without */
  MEMORY_USES
};

struct memory_account {
  uint64_t left[MEMORY_USES]; /* bytes that each use may take */
  uint64_t promised_bytes;    /* builds must leave so much of theirs to the next entry */
  bool is_rebuilding;         /* the node has restarted, and builds may take more than usual */
};

static inline struct memory_account memory_account_of(uint64_t builds, uint64_t indexes, uint64_t entries) {
  return (struct memory_account){.left = {builds, indexes, entries}};
}

static inline uint64_t saturating_sub(uint64_t bytes, uint64_t mark) {
  return bytes - smaller_of(bytes, mark);
}

enum { STORE_KEY_MEMORY_BYTES = 68 }; /* an entry and a bucket of keys.c */

static inline uint64_t store_idempotency_key_bytes(const struct store *store) {
  return STORE_KEY_MEMORY_BYTES * store_idempotency_key_count(store);
}

/* A new store has no limit. */
void store_set_account(struct store *, struct memory_account);
const struct memory_account *store_account(const struct store *); /* as measured */
uint64_t store_account_left_bytes(const struct store *, enum memory_use);
/* Gives up the next of the indexes and searches, in the order of memory.c. While the last one is not freed
 * yet, it frees a part of that instead. Returns false if nothing is left to give up or to free. */
bool store_give_way(struct store *);
/* Returns true if indexes have given way since the last measurement, or soon will because of their size. */
bool store_is_evicting(const struct store *);
/* Returns true while an index that has given way is coming back, or may do so once other work has ended. */
bool store_is_restoring_indexes(const struct store *);
/* Returns true if indexing or freeing must catch up before the next entry is applied. Calls of
 * store_build_indexes_step() and store_search_step() end that. */
bool store_writes_must_wait(const struct store *);

#endif
