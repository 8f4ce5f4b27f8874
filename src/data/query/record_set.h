/* A set of records, by their addresses. It takes no references, so a view must keep the records in place. */
#ifndef CORACLE_QUERY_RECORD_SET_H
#define CORACLE_QUERY_RECORD_SET_H

#include "index/record.h"

/* All zero: empty. */
struct record_set {
  struct record_set_part *parts; /* owned; NULL while the set is empty */
  size_t n;
};

/* Returns false if the set has the record already. */
bool record_set_add(struct record_set *, const struct store_record *);
bool record_set_has(const struct record_set *, const struct store_record *);
/* Returns an upper bound on the set's memory. It does not depend on the addresses. */
size_t record_set_bytes(const struct record_set *);
/* Frees the set's memory, and leaves it empty. */
void record_set_clear(struct record_set *);

#endif
