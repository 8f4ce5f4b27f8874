/* Judges whether a later write may change the results of a run, by the write's two versions alone.
 *
 * A version *concerns* a part if it may pass the part's filter, and relates to an id that the part has looked
 * up. A $has that has collected its ids has looked up all. If no write concerns a part, all its answers stay
 * true. So the filters of outer parts may use these answers, and assume that any other $has holds.
 * For a count, a total or a $has, a write that keeps the tested fields is harmless. For a $has, so is a
 * further child of an id that has one already.
 *
 * Derived fields are found for documents that no part remembers, and a write's two versions do not show them.
 * So any write to the collection of a join or a $has may change the result of such a read. The root's filter
 * keeps only its conditions on stored fields, by which the caller judges the other writes. */
#include "relation/internal.h"

struct write_judge {
  size_t part;    /* the number of the current part */
  bool is_at_new; /* the old version is done */
  bool is_within; /* the budget ran out in the middle of a version */
  bool old_concerns;
  bool old_in_arrays; /* a filter has tested values within an array, which `old_values` lack */
  /* The values at the paths of the part's query, if the old version concerns it. */
  struct slice old_values[JSON_PATHS_MAX];
};

static bool has_collected(const struct part *part) {
  return part->is_has && part->run->sweep_stage == SWEEP_DONE;
}

static bool has_looked_up(const struct part *part, struct slice id, size_t *budget) {
  budget_spend(budget, ID_UNITS + id.n);
  return id.n > 0 && (has_collected(part) || id_map_find(&part->run->answers, id) != NULL);
}

/* Takes a $has that has looked the id up. */
static bool has_found(const struct part *part, struct slice id) {
  if (has_collected(part)) return id_map_find(&part->run->related, id) != NULL;
  return id_map_find(&part->run->answers, id)->n > 0;
}

static enum evaluation refers_to_known_id(struct id_test *test, struct slice value, size_t *budget) {
  struct part *part = CONTAINER_OF(test, struct part, refers);
  const struct slice id = id_named_by(value, &part->run->referred_id);
  const struct write_judge *j = part->all->run->judge;
  const bool adds_child = part->is_has && j->is_at_new && !j->old_concerns;
  return evaluation_from(has_looked_up(part, id, budget) && !(adds_child && has_found(part, id)));
}

static enum evaluation has_may_hold(struct id_test *test, struct slice value, size_t *budget) {
  struct part *part = CONTAINER_OF(test, struct part, has);
  const struct slice id = id_named_by(value, &part->run->asked_id);
  if (has_looked_up(part, id, budget)) return evaluation_from(has_found(part, id));
  return evaluation_from(id.n > 0 && !test->condition->is_negated);
}

static enum evaluation any_has_may_hold(struct id_test *test, struct slice value, size_t *budget) {
  (void)value, (void)budget;
  return evaluation_from(!test->condition->is_negated);
}

static enum evaluation derivation_may_hold(struct derivation *derivation, struct evaluator *evaluator,
                                           bool is_new, size_t *budget) {
  (void)derivation, (void)evaluator, (void)is_new, (void)budget;
  return EVALUATION_HOLDS;
}

/* Makes the root's filter hold for each document that meets its conditions on stored fields. */
static void keep_only_stored_conditions(struct relations *all) {
  /* A child of a parent that the walk has not reached is not on the page, but counts towards the total. */
  parent_walk_withdraw(all);
  all->derived->derivation.evaluate = derivation_may_hold;
  for (size_t i = 1; i < all->n; i++) {
    struct part *part = all->parts[i];
    if (part->run->listed != NULL) id_test_forget_ids(&part->has);
    part->has.evaluate = any_has_may_hold;
  }
}

void relations_freeze(struct relations *all) {
  if (all == NULL || all->run->judge != NULL) return;
  all->run->judge = memory_zalloc(sizeof *all->run->judge);
  for (size_t i = 0; i < all->n; i++) {
    all->parts[i]->has.evaluate = has_may_hold;
    all->parts[i]->refers.evaluate = refers_to_known_id;
    sweep_close(all->parts[i]);
  }
  if (all->derived != NULL && all->run->options.judges_writes) keep_only_stored_conditions(all);
}

static enum evaluation evaluate_version(struct write_judge *j, struct part *part, struct slice body,
                                        size_t *budget) {
  if (body.n == 0) return EVALUATION_FAILS;
  if (!j->is_within) evaluator_begin(&part->run->evaluator, body);
  const enum evaluation evaluation = evaluator_step(&part->run->evaluator, budget);
  j->is_within = evaluation == EVALUATION_MORE;
  return evaluation;
}

static bool may_concern(const struct part *part, const struct judged_write *write, size_t *budget) {
  if (!slice_equal(part_collection(part), write->collection)) return false;
  if (part->outer == NULL) return part->selection->query.has_id_test;
  return !part_is_by_id(part) || has_looked_up(part, write->id, budget);
}

static enum evaluation judge_part(struct write_judge *j, struct part *part, const struct judged_write *write,
                                  size_t *budget) {
  enum { COMPARED_PER_UNIT = 16 };
  const struct slice *values = part->run->evaluator.finder.found;
  const size_t values_n = part->selection->query.paths.n;
  if (!j->is_at_new) {
    if (!j->is_within && !may_concern(part, write, budget)) return EVALUATION_FAILS;
    const enum evaluation old = evaluate_version(j, part, write->old_body, budget);
    if (old == EVALUATION_MORE) return old;
    j->old_concerns = old == EVALUATION_HOLDS;
    memcpy(j->old_values, values, values_n * sizeof *values);
    j->old_in_arrays = part->run->evaluator.finder.in_arrays != 0;
    j->is_at_new = true;
  }
  const enum evaluation new = evaluate_version(j, part, write->new_body, budget);
  if (new == EVALUATION_MORE) return new;
  j->is_at_new = false;
  if (!j->old_concerns) return new;
  if (new == EVALUATION_FAILS || (part->outer != NULL && part_returns_documents(part)))
    return EVALUATION_HOLDS;
  /* A count and a $has depend only on the tested fields. The caller judges what the root returns. */
  if (j->old_in_arrays || part->run->evaluator.finder.in_arrays != 0) return EVALUATION_HOLDS;
  for (size_t i = 0; i < values_n; i++) {
    budget_spend(budget, values[i].n / COMPARED_PER_UNIT);
    if (!slice_equal(j->old_values[i], values[i])) return EVALUATION_HOLDS;
  }
  return EVALUATION_FAILS;
}

static bool is_read_by_inner_part(const struct relations *all, struct slice collection) {
  for (size_t i = 1; i < all->n; i++)
    if (slice_equal(part_collection(all->parts[i]), collection)) return true;
  return false;
}

enum evaluation relations_judge_write(struct relations *all, const struct judged_write *write,
                                      size_t *budget) {
  struct write_judge *j = all->run->judge;
  assert(all->run->options.judges_writes && j != NULL);
  if (all->derived != NULL) return evaluation_from(is_read_by_inner_part(all, write->collection));
  enum evaluation conflict = EVALUATION_FAILS;
  for (; j->part < all->n && conflict == EVALUATION_FAILS; j->part++) {
    conflict = *budget > 0 ? judge_part(j, all->parts[j->part], write, budget) : EVALUATION_MORE;
    if (conflict == EVALUATION_MORE) return conflict;
    budget_spend(budget, 1);
  }
  j->part = 0;
  return conflict;
}
