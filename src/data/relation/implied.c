/* A filter such as {"order.customer.segment":"club"} can hold only for documents whose parents meet it. So it
 * implies a $has on the orders, with one on the customers inside. has.c can then start from the few matching
 * customers, or drop most documents without a look at their parents.
 *
 * Such a $has only narrows the scan. The conditions stay where they are, and so no result depends on it. */
#include "relation/derived.h"

/* Returns the paths of d->rest that lead to the join's own stored fields. */
static uint64_t paths_of_join(const struct derived *d, const struct part *join) {
  uint64_t paths = 0;
  FOR_EACH_BIT (i, d->rest_paths) {
    const struct derived_field *f = &d->fields[d->field_of_path[i]];
    if (f->kind == DERIVED_STORED && f->part == join) paths |= bit_at(i);
  }
  return paths;
}

static bool is_required(const struct derived *d, const struct part *join) {
  if (join->kind != PART_ONE) return false;
  for (const struct part *inner = join->joins; inner != NULL; inner = inner->next_join)
    if (is_required(d, inner)) return true;
  return filter_requires_paths(d->rest.filter, paths_of_join(d, join));
}

/* Gives `outer` a $has for each required join of `joining`. Both are on the same collection. */
static void imply_joins(struct derived *d, const struct part *joining, struct part *outer) {
  for (const struct part *join = joining->joins; join != NULL; join = join->next_join) {
    struct part *has = is_required(d, join) ? relations_add_implied(outer, join) : NULL;
    if (has == NULL) continue;
    struct query *query = &has->selection->query;
    query_copy_required(query, d->rest.filter, paths_of_join(d, join));
    imply_joins(d, join, has);
    query_finish(query, d->all->seed);
    d->all->bytes += query->filter_bytes;
    d->all->units += query->filter_units;
  }
}

void derived_add_implied_parts(struct derived *d) {
  imply_joins(d, d->all->parts[0], d->all->parts[0]);
}
