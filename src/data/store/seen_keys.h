/* Remembers the keys of an import's rows, to find a repeated one. A key takes 16 to 24 bytes. */
#ifndef CORACLE_STORE_SEEN_KEYS_H
#define CORACLE_STORE_SEEN_KEYS_H

#include "base/hash_table.h"
#include "store/unique_digest.h"

enum { SEEN_KEYS_TABLES = 64 };

/* An all-zero struct has none. The keys are spread over many tables, so that growing never needs twice their
 * memory, or much time. */
struct seen_keys {
  struct hash_table tables[SEEN_KEYS_TABLES];
  size_t bytes; /* of all tables */
};

/* Returns the line that has had this key first, or 0 if the key is new. Lines count from 1. */
uint64_t seen_keys_add(struct seen_keys *, struct digest key, uint64_t line);
bool seen_keys_have(const struct seen_keys *, struct digest key);
void seen_keys_close(struct seen_keys *);

#endif
