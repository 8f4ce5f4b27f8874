/* How indexes and searches use the account (account.h), and how they give way. Private to the store. */
#ifndef CORACLE_STORE_MEMORY_H
#define CORACLE_STORE_MEMORY_H

#include "store/account.h"

/* Indexes and searches together may grow by so much beyond the account, while others give way. */
enum { OVERDRAFT_BYTES_MAX = 1024 * 1024 };

struct store_memory {
  struct memory_account account;
  uint64_t charged_bytes;  /* taken off the account since it was set */
  uint64_t measurements;   /* calls of store_set_account(); the store has no other clock of its own */
  uint64_t spare_bytes;    /* by which indexes and searches have shrunk since the last measurement */
  int64_t overdraft_bytes; /* their growth beyond the account, less what has given way and is freed */
  uint64_t given_bytes;    /* have given way, and are still being freed */
  uint64_t kept_bytes;     /* of leaves that this entry has copied for views, beyond the account */
  bool is_unmeasured;      /* the account does not show all that has given way yet */
  bool restores_all; /* the account is for rebuilding, and has room for all indexes that have given way */
};

/* The counts before an update of indexes, from which its memory is measured. */
struct memory_mark {
  uint64_t allocated_bytes, charged_bytes, spare_bytes;
};

/* The memory that a build takes. */
struct build_size {
  uint64_t expected_bytes; /* with so much, it may run beside other builds */
  uint64_t least_bytes;    /* with so much, it may try alone */
};

/* The size and the failures of an index that has given way. All zero: it never has. */
struct memory_need {
  struct build_size size;
  uint64_t scale;    /* the amount of data that they were for, in a unit of the owner's choice */
  uint64_t retry_at; /* the measurement from which the least size is enough */
  unsigned failures; /* in short succession */
};

/* A node can free these and build them again. It evicts them in this order. */
enum rebuildable {
  REBUILDABLE_BUILD,  /* holds old versions of documents, and nothing depends on it yet */
  REBUILDABLE_ARRAYS, /* an index falls back to arrays of SHORT_ARRAY_ELEMENTS_MAX elements */
  REBUILDABLE_INDEX,  /* on fields or words; a scan replaces it */
  REBUILDABLE_SEARCH, /* nothing replaces it */
};

/* ---- memory.c ---- */

static inline uint64_t left_for_builds(const struct store *store) {
  return store_account_left_bytes(store, MEMORY_FOR_BUILDS);
}
static inline uint64_t left_for_indexes(const struct store *store) {
  return store_account_left_bytes(store, MEMORY_FOR_INDEXES);
}
/* Takes the bytes off the account, if so many are left for this use. */
MUST_CHECK bool memory_draw(struct store *, enum memory_use, uint64_t bytes);
/* Notes that an index or a search has changed its size. A build that does not fit gets false, and must give
 * way. For one that is ready, memory_settle() must follow. */
bool memory_resize(struct store *, enum memory_use, uint64_t before_bytes, uint64_t bytes);
/* Notes that contents of that size give way, and that `freed_bytes` are about to be freed. */
void memory_note_loss(struct store *, struct memory_need *, struct build_size, uint64_t scale,
                      uint64_t freed_bytes);
/* Lets indexes and searches give way, as far as their growth has overdrawn the account. */
void memory_settle(struct store *);
static inline bool memory_is_overdrawn(const struct store_memory *memory) {
  return memory->overdraft_bytes > OVERDRAFT_BYTES_MAX;
}

/* Counts all slabs, and the copied blocks of word indexes. Only differences of the result have a meaning. */
uint64_t memory_allocated_bytes(const struct store *);
struct memory_mark memory_mark(const struct store *);
/* Takes the leaves that were copied since the mark off the account. It evicts an index if they do not fit. */
void memory_draw_for_views(struct store *, struct memory_mark);

/* Returns true if contents that have given way come back only with a margin. */
bool memory_needs_margin(const struct store *, const struct memory_need *);
/* Returns what a build must wait for: the estimate, unless a real size is remembered. */
struct build_size memory_for_build(const struct store *, const struct memory_need *, uint64_t scale,
                                   struct build_size estimate);
/* Returns what the running builds are still expected to take. That is 0 only if none runs. */
uint64_t memory_promised_bytes(const struct store *);

/* ---- field_index.c and index_upkeep.c ---- */

struct declared_index;
uint64_t declared_index_bytes(const struct store *, const struct declared_index *);
/* Returns the memory of the entries of long arrays, or 0 if they are a small part of the index. */
uint64_t declared_index_array_bytes(const struct declared_index *);
/* Makes a ready index defer all long arrays. Later steps remove their entries. */
void declared_index_fall_back(struct store *, struct declared_index *);
void declared_index_give_up(struct store *, struct declared_index *);
/* Returns true while entries of long arrays are left to remove. */
bool declared_indexes_are_shrinking(const struct store *);
/* Does that work, and frees former contents, for about so many operations. */
void declared_indexes_release(struct store *, size_t operations);
/* Lets the indexes come back for which a new account has room. */
void declared_indexes_resume(struct store *);

/* ---- search.c ---- */

/* As rebuildable_bytes() in memory.c, for the search at that position. */
uint64_t search_rebuildable_bytes(const struct store *, size_t position, enum rebuildable);
void search_evict(struct store *, size_t position);
/* Frees former indexes for about so many operations. */
void searches_release(struct store *, size_t operations);
/* Adds up what the builds need that only wait for their turn, until that exceeds the memory for builds. */
uint64_t searches_queued_bytes(const struct store *);
/* Finds a search that has given way, and would fit with up to `offered_bytes` more. Returns how many it
 * lacks, or 0. A search is found only once, until it has been ready again. */
uint64_t searches_claim_memory(struct store *, uint64_t offered_bytes);

#endif
