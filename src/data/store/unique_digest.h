/* Two values conflict in a unique index exactly if their digests are equal. An import compares the keys of
 * its rows in the same way. */
#ifndef CORACLE_STORE_UNIQUE_DIGEST_H
#define CORACLE_STORE_UNIQUE_DIGEST_H

#include "store/store.h"

struct digest {
  uint64_t low, high;
};

/* Returns the digest of a document that has one of these JSON values in each of the index's fields. */
struct digest unique_values_digest(const struct slice values[], size_t n, enum uniqueness,
                                   const uint8_t key[STORE_HASH_KEY_BYTES]);

#endif
