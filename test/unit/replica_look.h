/* Tests look into a replica with this. */
#ifndef CORACLE_TEST_REPLICA_LOOK_H
#define CORACLE_TEST_REPLICA_LOOK_H

#include "replica/internal.h"

/* Returns the number of proposals and reads whose result has not been taken yet. */
static inline size_t replica_waiting(const struct replica *r) {
  return r->queued.n + r->waiting.n + r->results.n + r->reads.waiting;
}

#endif
