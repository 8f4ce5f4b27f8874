#include "cmd/undo/sequence.h"

#include "store/references.h"

/* ---- What each write needs ---- */

static void add_need(struct undo_plan *plan, struct undo_write *write, struct undo_write *needed) {
  *ARRAY_PUSH(plan->needs) = (struct undo_need){needed, write->first_need};
  write->first_need = plan->needs.n;
}

/* Returns the write of the parent that this version names, if the plan does that action to the parent. */
static struct undo_write *find_parent(const struct undo_plan *plan, const struct reference *r,
                                      struct slice version, enum undo_action action, struct bytes *id) {
  if (reference_parent_id(r, version, id) != REFERENCE_ID) return NULL;
  struct undo_write *parent = undo_plan_find(plan, (struct undo_name){r->to, slice_of_bytes(id)});
  return parent != NULL && undo_write_action(parent) == action ? parent : NULL;
}

static int compare_names(const void *a, const void *b) {
  return undo_compare_names(a, b);
}

/* Returns the parent that this version names, if another document has taken that parent's id. */
static const struct undo_name *find_reused_id(const struct undo_plan *plan, const struct reference *r,
                                              struct slice version, struct bytes *id) {
  if (plan->reused_ids.n == 0 || reference_parent_id(r, version, id) != REFERENCE_ID) return NULL;
  const struct undo_name parent = {r->to, slice_of_bytes(id)};
  return bsearch(&parent, plan->reused_ids.at, plan->reused_ids.n, sizeof parent, compare_names);
}

static void find_needs(struct undo_plan *plan, const struct reference_set *references,
                       const struct undo_rules *rules) {
  struct bytes id = {0};
  for (size_t i = 0; i < plan->writes_n; i++) {
    struct undo_write *child = &plan->writes[i];
    const struct reference_list list = references_from(references, child->name.collection);
    if (list.n == 0) continue;
    const struct slice wanted = child->wanted.body, now = undo_version_of(child->now).body;
    const bool has_wanted = wanted.at != NULL && undo_is_json(rules, wanted);
    const bool has_now = now.at != NULL && undo_is_json(rules, now);
    for (size_t k = 0; k < list.n; k++) {
      struct undo_write *restored =
          has_wanted ? find_parent(plan, list.at[k], wanted, UNDO_RESTORE, &id) : NULL;
      struct undo_write *deleted = has_now ? find_parent(plan, list.at[k], now, UNDO_DELETE, &id) : NULL;
      if (restored != NULL) add_need(plan, child, restored);
      if (deleted != NULL) add_need(plan, deleted, child);

      /* A child that belongs to the new parent already may still have its other fields reverted. */
      const struct undo_name *reused = has_wanted ? find_reused_id(plan, list.at[k], wanted, &id) : NULL;
      if (reused != NULL && (!has_now || find_reused_id(plan, list.at[k], now, &id) != reused))
        *ARRAY_PUSH(plan->stray_children) = (struct undo_stray_child){child, reused};
    }
  }
  bytes_close(&id);
}

/* ---- The sequence ----
 *
 * This is Tarjan's algorithm for strongly connected components. It completes a component after all those that
 * it needs. A chain of documents may be very long, so the search has its own stack. */

struct visit {
  struct undo_write *next_in_group; /* a group's writes form a ring of needs; NULL once that is followed */
  uint32_t next_need;               /* as in struct undo_need */
  uint32_t number;                  /* in the order of the search, from 1; 0 before it */
  uint32_t lowest;                  /* the lowest number of an open write that this one reaches */
  bool is_placed;                   /* it is in the sequence */
};

struct search {
  struct undo_plan *plan;
  struct visit *visits;               /* one for each of plan->writes */
  ARRAY_OF(struct undo_write *) path; /* from the search's root to the current write */
  ARRAY_OF(struct undo_write *) open; /* the visited writes that are not placed yet */
  uint32_t visited_n;
  size_t placed_n;
};

static struct visit *visit_of(const struct search *s, const struct undo_write *write) {
  return &s->visits[write - s->plan->writes];
}

static void enter(struct search *s, struct undo_write *write) {
  struct visit *visit = visit_of(s, write);
  visit->number = visit->lowest = ++s->visited_n;
  visit->next_need = write->first_need;
  *ARRAY_PUSH(s->path) = write;
  *ARRAY_PUSH(s->open) = write;
}

/* Returns NULL after the last. */
static struct undo_write *take_needed(const struct search *s, struct visit *visit) {
  if (visit->next_need != 0) {
    const struct undo_need need = s->plan->needs.at[visit->next_need - 1];
    visit->next_need = need.next;
    return need.write;
  }
  struct undo_write *next = visit->next_in_group;
  visit->next_in_group = NULL;
  return next;
}

/* The open writes from `first` on are one component. */
static void place_component(struct search *s, const struct undo_write *first) {
  struct undo_group component = {.writes = &s->plan->sequence[s->placed_n]};
  for (struct undo_write *write = NULL; write != first;) {
    write = s->open.at[--s->open.n];
    visit_of(s, write)->is_placed = true;
    component.writes[component.n++] = write;
  }
  s->placed_n += component.n;
  if (component.n > 1) *ARRAY_PUSH(s->plan->cycles) = component;
}

static void search_from(struct search *s, struct undo_write *root) {
  enter(s, root);
  while (s->path.n > 0) {
    struct undo_write *write = s->path.at[s->path.n - 1];
    struct visit *visit = visit_of(s, write);
    struct undo_write *needed = take_needed(s, visit);
    if (needed != NULL) {
      const struct visit *other = visit_of(s, needed);
      if (other->number == 0)
        enter(s, needed);
      else if (!other->is_placed && other->number < visit->lowest)
        visit->lowest = other->number;
      continue;
    }
    /* All its needs are followed. If it reaches an earlier write, it belongs to that write's component. */
    s->path.n--;
    if (visit->lowest == visit->number) {
      place_component(s, write);
    } else {
      struct visit *previous = visit_of(s, s->path.at[s->path.n - 1]);
      if (visit->lowest < previous->lowest) previous->lowest = visit->lowest;
    }
  }
}

static void make_sequence(struct undo_plan *plan) {
  struct search s = {.plan = plan, .visits = memory_zalloc(plan->writes_n * sizeof *s.visits)};
  plan->cycles.n = 0;
  for (size_t i = 0; i < plan->grouped_n; i += plan->order[i]->group->n) {
    const struct undo_group *group = plan->order[i]->group;
    for (size_t k = 0; !group->is_in_parts && k < group->n; k++)
      visit_of(&s, group->writes[k])->next_in_group = group->writes[(k + 1) % group->n];
  }
  for (size_t i = 0; i < plan->writes_n; i++)
    if (visit_of(&s, plan->order[i])->number == 0) search_from(&s, plan->order[i]);
  free(s.visits);
  ARRAY_CLOSE(s.path);
  ARRAY_CLOSE(s.open);
}

/* Transactions may tie more writes together than their references would. Returns the number of writes. */
static size_t split_groups_of_large_cycles(const struct undo_plan *plan, const struct undo_target *target) {
  size_t writes_n = 0;
  for (size_t i = 0; i < plan->cycles.n; i++) {
    const struct undo_group *cycle = &plan->cycles.at[i];
    if (undo_fits_one_request(target, cycle)) continue;
    for (size_t k = 0; k < cycle->n; k++) {
      struct undo_group *group = cycle->writes[k]->group;
      if (group == NULL || group->is_in_parts) continue;
      group->is_in_parts = true;
      writes_n += group->n;
    }
  }
  return writes_n;
}

size_t undo_plan_sequence(struct undo_plan *plan, const struct reference_set *references,
                          const struct undo_rules *rules, const struct undo_target *target) {
  find_needs(plan, references, rules);
  if (plan->needs.n == 0) return 0;
  plan->sequence = memory_alloc(plan->writes_n * sizeof(struct undo_write *));
  make_sequence(plan);
  const size_t split_n = split_groups_of_large_cycles(plan, target);
  if (split_n > 0) make_sequence(plan);
  for (size_t i = 0; i < plan->cycles.n; i++)
    for (size_t k = 0; k < plan->cycles.at[i].n; k++)
      plan->cycles.at[i].writes[k]->cycle = &plan->cycles.at[i];
  return split_n;
}
