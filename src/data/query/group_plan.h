/* Chooses between the scan's source and a walk over an index (query/group_walk.h), by their costs.
 *
 * The walk must know which entries match. Either the ranges of its own index hold only matches, or an
 * intersection of the scan's sources has the matches' numbers. The scan reads the documents that these leave
 * uncertain. */
#ifndef CORACLE_QUERY_GROUP_PLAN_H
#define CORACLE_QUERY_GROUP_PLAN_H

#include "query/group_layout.h"
#include "query/plan.h"

/* One way to find the groups in an index. */
struct group_source {
  const struct field_index *index; /* NULL for the scan */
  struct group_layout layout;
  enum {
    GROUPS_BY_RANKS,    /* the walk takes the sure ranges */
    GROUPS_BY_NUMBERS,  /* it takes all ranges, and of their entries those in the intersection */
    GROUPS_BY_ELEMENTS, /* likewise, after it has counted the arrays in the tree of elements */
  } method;
  double cost;
  bool counts_keys; /* see can_count_keys() */
  bool is_required; /* it is used even if the scan is cheaper */
};

struct group_plan {
  /* The result, once group_plan_step() has returned true. */
  struct group_source best;
  struct source source;             /* the ranges of the best index's values, ascending */
  struct intersection intersection; /* the walk builds it; GROUPS_BY_RANKS needs none */

  /* The work in progress. */
  const struct plan *plan;         /* not owned */
  const struct grouping *grouping; /* not owned */
  bool keeps_few;                  /* see groups_keep_few() */
  bool can_intersect;              /* `intersection` decides all conditions */
  double marking_cost;             /* of building it, and of reading the documents that it leaves uncertain */
  uint64_t matches;                /* an estimate */
  double array_share;              /* of the documents have a container in the grouped field */
  size_t index;                    /* the next one to try, in `plan` */
  struct index_use use;
  struct index_search *search; /* fills `found`; owned, or NULL */
  struct source found;
};

/* The scan's plan is complete. It and the grouping must outlive this plan, which must not move. */
void group_plan_open(struct group_plan *, const struct plan *, const struct grouping *, bool keeps_few,
                     size_t *budget);
/* Returns false if the budget ran out; then call it again. */
bool group_plan_step(struct group_plan *, size_t *budget);
/* Returns false if reading the members of the complete intersection is cheaper than the walk. */
bool group_plan_prefers_walk(const struct group_plan *);
/* These two also take a plan that is all zero. */
size_t group_plan_memory_bytes(const struct group_plan *);
void group_plan_close(struct group_plan *);

/* Counts the documents whose first indexed field has one of the types from `first` to `last`. */
uint64_t index_count_types(const struct field_index *, enum key_rank first, enum key_rank last);

#endif
