/* Estimates what new versions of many documents would take, before any of them is written. */
#ifndef CORACLE_STORE_GROWTH_H
#define CORACLE_STORE_GROWTH_H

#include "store/store.h"

/* All zero at first. A document that shrinks counts as unchanged, since it may be written last. */
struct store_growth {
  uint64_t data_bytes;   /* by which store_bytes() and an image grow */
  uint64_t memory_bytes; /* by which records, indexes, unique tables and searches grow */
  uint64_t log_bytes;    /* of the writes, in batches */
};

/* Adds the replacement of a document's body. Returns the cost, as bytes of JSON parsed. If *may_touch_indexes
 * becomes false, the document keeps all its indexed values. */
size_t store_growth_add(struct store_growth *, const struct store *, const struct store_record *,
                        struct slice body, bool *may_touch_indexes);
/* Returns the memory of all indexes and searches, without the unique tables. */
uint64_t store_rebuildable_bytes(const struct store *);

#endif
