/* A bulk change spends most of its time waiting for memory, unless it asks for several documents at once. */
#ifndef CORACLE_STORE_PREFETCH_H
#define CORACLE_STORE_PREFETCH_H

#include "store/store.h"

enum { PREFETCHED_MAX = 16 };

/* Begins to load the start of each body, and what store_get() reads. It takes the first PREFETCHED_MAX. */
void store_prefetch_documents(const struct store *, struct store_record *const records[], size_t n);

#endif
