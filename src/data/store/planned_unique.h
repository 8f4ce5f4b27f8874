/* Finds duplicates for a unique index that is not declared yet, in versions of documents that are not written
 * yet. Like a struct unique_forecast, it keeps 64 bits of each value's digest. */
#ifndef CORACLE_STORE_PLANNED_UNIQUE_H
#define CORACLE_STORE_PLANNED_UNIQUE_H

#include "store/unique.h"

/* The name is valid for a unique index, and is copied. */
struct planned_unique *planned_unique_new(struct slice collection, struct slice name, enum uniqueness);
void planned_unique_free(struct planned_unique *);

/* Adds a document. Returns false if an earlier one has one of its values, or if it has too many. */
bool planned_unique_add(struct planned_unique *, const struct store *, struct slice body);
struct slice planned_unique_name(const struct planned_unique *);
size_t planned_unique_memory_bytes(const struct planned_unique *);

#endif
