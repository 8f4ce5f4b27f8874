/* Disturbs the indexes of the collection "items" without changing its documents, apart from their revisions.
 * It moves records, deletes documents and creates them again with each other's numbers, stages transactions,
 * lets indexes fall back to short arrays and return, and has all indexes built again during such writes. The
 * random tests call it while a read is under way. */
#ifndef TEST_QUERY_CHURN_H
#define TEST_QUERY_CHURN_H

#include "base/random.h"
#include "fake_replica.h"

/* Counts what has happened. All zero at first. */
struct churn {
  uint64_t moves, reused_numbers, staged_transactions, writes_during_builds;
  uint64_t fallbacks, reads_with_fallback, returns; /* of indexes on long arrays */
  uint64_t old_views; /* the test counts the reads that have continued after a call */
};

/* `plain` gets the same writes, unless it is NULL. */
void churn_indexes(struct churn *, struct random *, struct replica *indexed, struct replica *plain);
void assert_all_churn_has_happened(const struct churn *);

#endif
