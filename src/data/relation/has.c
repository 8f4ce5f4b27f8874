/* Decides $has, in up to three phases. Each begins once the work so far has cost as much as it will:
 *
 * 1. It *probes* for the id of each candidate, which is best for few candidates or a page that fills soon.
 * 2. It *collects* all related ids in one sweep, and then only looks each candidate up among them.
 *    It gives up if the ids need too much memory and it can probe.
 * 3. It *lists* those ids in its condition, so that the outer scan can start again from them. That needs an
 *    index for the ids, and at most 10,000 of them. An export cannot start again, so it never lists.
 *
 * Counts, groups and sweeps know their cost in advance, so they skip the phases that would not pay. A chain
 * of $has then runs from its innermost filter outwards.
 *
 * For filter/, a $has is a condition that a callback decides (filter/id_test.h), after the plain ones. */
#include <math.h>

#include "relation/internal.h"

TUNABLE(COST_ESTIMATE, 4096, 1, 8192); /* planning the sweeps, which a short read is spared */

static bool is_has_of(const struct part *inner, const struct part *outer) {
  return inner->is_has && inner->outer == outer;
}

static double count_documents(const struct part *part) {
  return (double)store_view_count(part->all->run->options.view, part_collection(part));
}

static bool may_estimate(const struct part *part, double spent) {
  return spent >= COST_ESTIMATE && (part->all->run->options.disabled_plans & NO_ESTIMATES) == 0;
}

static bool has_plain_condition(const struct part *part) {
  const struct condition *first = query_conditions(&part->selection->query);
  while (first != NULL && first->test != NULL) first = first->next;
  return first != NULL;
}

/* Lowers the part's estimates if its sweep can start from the ids of this inner $has. */
static void estimate_from_inner(struct part *part, const struct part *inner) {
  struct part_run *run = part->run;
  if (!inner->run->can_narrow || inner->has.condition->within->choice != NULL) return;
  const double ids = inner->run->expected_matches;
  const double matches =
      inner->kind == PART_ONE ? ids * count_documents(part) / (count_documents(inner) + 1) : ids;
  const double cost = inner->run->sweep_cost + ids * COST_LISTED + matches * (COST_DOCUMENT + COST_COLLECTED);
  if (cost < run->sweep_cost) run->sweep_cost = cost;
  if (matches < run->expected_matches) run->expected_matches = matches;
}

/* Estimates the cost and the matches of the part's sweep, which must not be under way. */
static bool estimate(struct part *part, size_t *budget) {
  struct part_run *run = part->run;
  struct relations *all = part->all;
  double cost_per_match = COST_COLLECTED;
  if (run->has_estimate) return true;
  assert(part->is_has && run->sweep_stage == SWEEP_NOT_BEGUN);
  for (size_t i = 1; i < all->n; i++) {
    if (!is_has_of(all->parts[i], part)) continue;
    if (!estimate(all->parts[i], budget)) return false;
    cost_per_match += COST_PROBE;
  }
  if (has_plain_condition(part)) {
    const struct plan *plan = *budget > 0 ? sweep_prepare(part, budget) : NULL;
    if (plan == NULL) return false;
    run->expected_matches = source_documents(plan_smallest_source(plan));
    run->sweep_cost = plan->choice.cost + run->expected_matches * cost_per_match;
  } else {
    run->expected_matches = count_documents(part);
    run->sweep_cost = run->expected_matches * (COST_SCANNED + cost_per_match);
  }
  for (size_t i = 1; i < all->n; i++)
    if (is_has_of(all->parts[i], part)) estimate_from_inner(part, all->parts[i]);
  run->can_narrow = !part->has.condition->is_negated && part_index_serves(part->outer, &part->has);
  run->has_estimate = true;
  return true;
}

/* Collects the ids if that is due. Returns false if the budget ran out. */
static bool collect_if_due(struct part *part, size_t *budget) {
  const struct part_run *run = part->run;
  if (run->sweep_stage == SWEEP_DONE || run->sweep_stage == SWEEP_GIVEN_UP) return true;
  if (run->sweep_stage == SWEEP_NOT_BEGUN) {
    const bool can_probe = part_can_probe(part, budget);
    if (can_probe && !may_estimate(part, (double)run->probing_cost)) return true;
    if (!estimate(part, budget)) return false;
    if (can_probe && (double)run->probing_cost < run->sweep_cost) return true;
  }
  return sweep_step(part, budget);
}

static bool is_spared(const struct part *part, struct slice id) {
  return part->spares_times && id.n > 0 && iso_time_read(id, false).kind == ISO_ZONED;
}

enum evaluation has_evaluate(struct id_test *test, struct slice value, size_t *budget) {
  enum { STRETCH_UNITS = 4096 }; /* one probe among thousands of children may cost more than collecting */
  struct part *part = CONTAINER_OF(test, struct part, has);
  const struct slice id = id_named_by(value, &part->run->asked_id);
  if (is_spared(part, id)) return EVALUATION_HOLDS;
  if (id.n == 0) return EVALUATION_FAILS;
  while (collect_if_due(part, budget)) {
    if (part->run->sweep_stage == SWEEP_DONE) {
      budget_spend(budget, ID_UNITS + id.n);
      return evaluation_from(id_map_find(&part->run->related, id) != NULL);
    }
    struct document_span found;
    size_t stretch = (size_t)smaller_of(*budget, STRETCH_UNITS);
    *budget -= stretch;
    const bool is_done = probe_step(part, id, &found, &stretch);
    *budget += stretch;
    if (is_done) return evaluation_from(found.n > 0);
    if (*budget == 0) break;
  }
  return EVALUATION_MORE;
}

/* ---- Narrowing the outer scan ---- */

static double cost_of_next_phase(const struct part *part) {
  const struct part_run *run = part->run;
  if (run->sweep_stage == SWEEP_NOT_BEGUN) return run->sweep_cost;
  if (run->sweep_stage == SWEEP_UNDER_WAY) return 0;
  const bool can_list = run->sweep_stage == SWEEP_DONE && run->can_narrow && run->listed == NULL &&
                        run->related.ids.n <= FILTER_LIST_VALUES_MAX;
  return can_list ? (double)run->related.ids.n * COST_LISTED : (double)INFINITY;
}

/* A list would lose the other spellings of a time. */
static bool has_spared_id(const struct part *part, size_t *budget) {
  const struct id_map *related = &part->run->related;
  for (size_t i = 0; part->spares_times && i < related->ids.n; i++) {
    budget_spend(budget, ID_UNITS);
    if (is_spared(part, id_map_id_at(related, i))) return true;
  }
  return false;
}

static void list_ids(struct part *part, size_t *budget) {
  struct part_run *run = part->run;
  const size_t n = run->related.ids.n;
  assert(run->sweep_stage == SWEEP_DONE && run->can_narrow && run->listed == NULL);
  assert(n <= FILTER_LIST_VALUES_MAX);
  run->listed = memory_alloc((n + 1) * sizeof *run->listed);
  for (size_t i = 0; i < n; i++) run->listed[i] = operand_for_id(id_map_id_at(&run->related, i));
  part_list_ids(part->outer, &part->has, run->listed, n);
  budget_spend(budget, (n + 1) * ID_UNITS);
}

enum narrowing part_narrow(struct part *outer, struct scan *scan, double spent, size_t *budget) {
  enum { PROBING_FACTOR = 3 }; /* the planner does not know that a candidate also takes a probe */
  struct relations *all = outer->all;
  double planned = scan->report.choice.cost;
  if (scan->stage == SCAN_PLANNING) {
    const struct plan *plan = scan_prepare(scan, budget);
    if (plan == NULL) return NARROWING_MORE;
    planned = plan->choice.cost;
  }
  const double cost = spent > PROBING_FACTOR * planned ? spent : PROBING_FACTOR * planned;
  if (!may_estimate(outer, cost) || scan->report.collection.n == 0) return NARROWING_NONE;
  /* The cheapest goes first, since it may make the others needless. */
  for (;;) {
    struct part *cheapest = NULL;
    for (size_t i = 1; i < all->n; i++) {
      struct part *part = all->parts[i];
      if (!is_has_of(part, outer)) continue;
      if (!estimate(part, budget)) return NARROWING_MORE;
      if (cheapest == NULL || cost_of_next_phase(part) < cost_of_next_phase(cheapest)) cheapest = part;
    }
    if (cheapest == NULL || cost_of_next_phase(cheapest) >= cost) return NARROWING_NONE;
    if (*budget == 0) return NARROWING_MORE;
    if (cheapest->run->sweep_stage == SWEEP_DONE && has_spared_id(cheapest, budget)) {
      cheapest->run->can_narrow = false;
      continue;
    }
    if (cheapest->run->sweep_stage == SWEEP_DONE) {
      list_ids(cheapest, budget);
      scan_restart(scan, all->run->store);
      budget_spend(budget, scan_take_opening_units(scan));
      return NARROWING_RESTARTED;
    }
    if (!sweep_step(cheapest, budget)) return NARROWING_MORE;
  }
}

enum narrowing relations_narrow(struct relations *all, struct scan *scan, size_t *budget) {
  /* A scan that has taken its last candidate has nothing to gain. */
  if (scan->stage > SCAN_SEARCHING || scan_has_taken_all(scan)) return NARROWING_NONE;
  const uint64_t spent = all->run->cost + scan_work_in_documents(&scan->report) * COST_DOCUMENT;
  return part_narrow(all->parts[0], scan, (double)spent, budget);
}
