/* Counts different values exactly, for count_distinct. Values differ if their texts do (query/group_text.h),
 * and null is not counted.
 *
 * One set serves any number of counts, such as those of all groups: it holds each count's texts under that
 * count's number. So a count with few values takes no table of its own.
 *
 * A hash table grows in one step. So the set has many of them, which grow at different times. */
#ifndef CORACLE_QUERY_DISTINCT_H
#define CORACLE_QUERY_DISTINCT_H

#include "query/group_text.h"

/* All zero is the count of no values. It may move, and takes all its values through one set. */
struct distinct_count {
  uint64_t n;      /* the caller may raise it for values that never come again */
  uint64_t number; /* in its set, from its first value there on; else 0 */
};

/* Empty if all but `seed` is zero. */
struct distinct_set {
  const uint8_t *seed;           /* JSON_SEED_BYTES that are secret and random; not owned */
  struct distinct_shard *shards; /* owned; NULL before the first value */
  uint64_t counts_n;             /* the highest number of a count */
  size_t values_n;               /* of all counts */
  size_t bytes;                  /* that the shards have allocated; the caller limits this to under 4 GiB */
  struct bytes text, scratch;    /* owned */
};

/* Adds a JSON value to a count, unless it has that already. */
MUST_CHECK enum group_text_fault distinct_add(struct distinct_set *, struct distinct_count *,
                                              struct slice value, size_t *budget);
/* Adds the value of each of these simple rows to the row's count. Their waits for memory overlap. */
void distinct_add_rows(struct distinct_set *, struct distinct_count *const counts[],
                       const struct json_column *, const void *bases, uint64_t rows, size_t *budget);
/* Says that no earlier count gets more values, so the set may free them. The counts keep their results. */
void distinct_end_counts(struct distinct_set *);
/* The set is empty afterwards, and may be used again for new counts. */
void distinct_close(struct distinct_set *);

#endif
