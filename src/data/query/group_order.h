/* Takes complete groups, drops those that fail `having`, and keeps the first of the others in their order.
 *
 *     group_order_open(&order, grouping);
 *     for each group: group_order_add(&order, group, ...);
 *     while (!group_order_sort(&order, &budget)) ...
 *     while ((group = group_order_take(&order, &budget)) != NULL) ...
 *
 * Most groups of a large report are never returned. So a sum becomes text only when `having`, the sort or the
 * caller needs it, and a group that comes after all wanted ones costs one comparison. */
#ifndef CORACLE_QUERY_GROUP_ORDER_H
#define CORACLE_QUERY_GROUP_ORDER_H

#include "base/array.h"
#include "query/group.h"

struct kept_group {
  uint64_t head[2]; /* the first bytes of a text that sorts as the group does; equal heads decide nothing */
  struct group *group;
  bool is_owned;
};

struct group_order {
  const struct grouping *grouping; /* not owned */
  uint64_t wanted;                 /* only so many groups are kept; set it before the first is added */
  uint64_t n;                      /* number of groups that have passed `having` */

  /* A heap with the last group on top. group_order_sort() turns it into a sorted array, from its end. */
  ARRAY_OF(struct kept_group) kept;
  size_t sorted_n, taken_n;
  size_t owned_n;              /* of the kept groups */
  uint64_t sorted_columns;     /* a bit for each column that is a sort key */
  struct evaluator *evaluator; /* of `having`; owned, or NULL */
};

void group_order_open(struct group_order *, const struct grouping *);
void group_order_close(struct group_order *);
size_t group_order_memory_bytes(const struct group_order *);

/* Adds a group that gets no more documents. With `is_owned`, it comes from memory_alloc(), and the order
 * frees it. Returns the bytes of an owned group that it has freed now, which may be an earlier one. */
size_t group_order_add(struct group_order *, struct group *, bool is_owned, size_t *budget);
/* Returns true if a group's count shows that it is not wanted; then it must not be added. `is_greatest` says
 * that its values come after those of all earlier groups. */
bool group_order_skip(struct group_order *, uint64_t count, bool is_greatest, size_t *budget);

/* Follows the last group. Returns false if the budget ran out; then call it again. */
bool group_order_sort(struct group_order *, size_t *budget);
/* Returns the next group, or NULL after the last wanted one. */
const struct group *group_order_take(struct group_order *, size_t *budget);

#endif
