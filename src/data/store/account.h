/* The account of a node's free memory. Indexes, searches, unique tables and staged copies all draw on it.
 *
 * The node measures its free memory every few milliseconds, and sets the account. In between, the store takes
 * off what it allocates. Each use must leave more memory free than the next one, which is more important. */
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
  uint64_t left[MEMORY_USES]; /* bytes that each use may still take */
  bool is_rebuilding;         /* the node has restarted, and builds may take more than usual */
};

static inline struct memory_account memory_account_of(uint64_t builds, uint64_t indexes, uint64_t entries) {
  return (struct memory_account){.left = {builds, indexes, entries}};
}

/* Returns true if an index that is ready must free its entries, rather than take one more. */
static inline bool account_is_used_up(const struct memory_account *account) {
  return account->left[MEMORY_FOR_INDEXES] == 0;
}

/* Notes memory that is taken in any case. */
static inline void account_charge(struct memory_account *account, uint64_t bytes) {
  for (size_t use = 0; use < MEMORY_USES; use++) account->left[use] -= smaller_of(account->left[use], bytes);
}

/* Takes the bytes off the account, if so many are left for this use. */
MUST_CHECK static inline bool account_draw(struct memory_account *account, enum memory_use use,
                                           uint64_t bytes) {
  if (bytes > account->left[use]) return false;
  account_charge(account, bytes);
  return true;
}

/* A new store has no limit. */
void store_set_account(struct store *, struct memory_account);
uint64_t store_account_left_bytes(const struct store *, enum memory_use);
/* Gives up the next of the indexes and searches, in the order of memory.c. While the last one is not freed
 * yet, it frees a part of that instead. Returns false if nothing is left to give up or to free. */
bool store_give_way(struct store *);
/* Returns true while an index that has given way is coming back, or may do so once other work has ended. */
bool store_is_restoring_indexes(const struct store *);
/* Returns true if indexing or freeing must catch up before the next entry is applied. Calls of
 * store_build_indexes_step() and store_search_step() end that. */
bool store_writes_must_wait(const struct store *);

#endif
