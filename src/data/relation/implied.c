/* A filter such as {"order.customer.segment":"club"} can hold only for documents whose parents meet it. So it
 * implies a $has on the orders, with one on the customers inside. has.c can then start from the few matching
 * customers, or drop most documents without a look at their parents.
 *
 * Equal fields name the same parent. So with {"customer.cityId":{"eqField":"shop.cityId"}}, a condition on
 * shop.city.name also implies a $has for the customers.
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

/* Returns true if each match has a parent in this join that meets some condition, or whose own parent does.
 */
static bool is_required(const struct derived *d, const struct part *join) {
  if (join->kind != PART_ONE) return false;
  for (const struct part *inner = join->joins; inner != NULL; inner = inner->next_join)
    if (is_required(d, inner)) return true;
  return filter_requires_paths(d->rest.filter, paths_of_join(d, join));
}

/* ---- Equal fields ---- */

/* A stored field that equals the `by` of a required join in each match. */
struct equal_field {
  const struct derived_field *field;
  const struct part *join;
};

struct implying {
  struct derived *derived;
  struct equal_field equals[RELATION_PARTS_MAX];
  size_t equals_n;
};

static void note_equal_field(struct implying *k, size_t field, size_t by) {
  const struct derived *d = k->derived;
  if (d->fields[field].kind != DERIVED_STORED || field == by) return;
  for (const struct derived_field *f = d->fields; f < d->fields + d->fields_n; f++)
    if (f->kind == DERIVED_JOINED && f->number == by && is_required(d, f->part) &&
        k->equals_n < RELATION_PARTS_MAX)
      k->equals[k->equals_n++] = (struct equal_field){&d->fields[field], f->part};
}

static void find_equal_fields(struct implying *k) {
  const struct derived *d = k->derived;
  for (const struct condition *c = query_conditions(&d->rest); c != NULL; c = c->next) {
    if (!condition_is(c, OPERATOR_FIELDS) || condition_orders_fields(c)) continue;
    note_equal_field(k, d->field_of_path[c->path], d->field_of_path[c->other.path]);
    note_equal_field(k, d->field_of_path[c->other.path], d->field_of_path[c->path]);
  }
}

static bool leads_to_equal_field(const struct implying *k, const struct part *join) {
  for (size_t i = 0; i < k->equals_n; i++) {
    const struct part *part = k->equals[i].field->part;
    while (part != join && part->outer != NULL && part->kind == PART_ONE) part = part->outer;
    if (part == join) return join->kind == PART_ONE;
  }
  return false;
}

/* ---- Adding the parts ---- */

static void imply_within(const struct implying *, const struct part *joining, struct part *outer);

static struct part *imply(const struct implying *k, struct part *outer, const struct part *join,
                          struct json_path by) {
  struct derived *d = k->derived;
  struct part *has = relations_add_implied(outer, join, by);
  if (has == NULL) return NULL;
  struct query *query = &has->selection->query;
  query_copy_required(query, d->rest.filter, paths_of_join(d, join));
  imply_within(k, join, has);
  query_finish(query, d->all->seed);
  d->all->bytes += query->filter_bytes;
  d->all->units += query->filter_units;
  return has;
}

/* Gives `outer` all that the filter requires of the parents of `joining`. Both are on the same collection. */
static void imply_within(const struct implying *k, const struct part *joining, struct part *outer) {
  for (const struct part *join = joining->joins; join != NULL; join = join->next_join)
    if (is_required(k->derived, join) || leads_to_equal_field(k, join)) imply(k, outer, join, join->by_path);

  /* Equal fields may form a circle, so one does not lead to another. */
  const struct implying without_equals = {.derived = k->derived};
  for (const struct equal_field *e = k->equals; e < k->equals + k->equals_n; e++) {
    if (e->field->part != joining) continue;
    struct part *has =
        imply(&without_equals, outer, e->join, joining->derived_paths->paths[e->field->number]);
    if (has != NULL) has->spares_times = true;
  }
}

void derived_add_implied_parts(struct derived *d) {
  if (d->rest.filter == NULL) return;
  struct implying k = {.derived = d};
  find_equal_fields(&k);
  imply_within(&k, d->all->parts[0], d->all->parts[0]);
}
