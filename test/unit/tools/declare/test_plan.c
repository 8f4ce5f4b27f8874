/* Goal: a plan has the steps from the cluster's index to the wanted one, and only --prune weakens an index.
 * Method: pairs of declarations. */
#include "declare/declarations.h"

#include "unit.h"

static void add_index(struct declarations *list, enum uniqueness unique) {
  declarations_add(list, DECLARED_INDEX, slice_of("users"), slice_of("email"))->unique = unique;
}

/* Returns the number of steps, and the first one without its pointers. */
static size_t compare(enum uniqueness wanted, enum uniqueness present, struct step *first) {
  struct declarations file = {0}, cluster = {0};
  add_index(&file, wanted);
  add_index(&cluster, present);

  struct plan plan = {.file = &file, .cluster = &cluster};
  plan_compare(&plan);
  const size_t steps_n = plan.steps.n;
  *first = steps_n > 0 ? plan.steps.at[0] : (struct step){0};
  first->wanted = first->present = NULL;

  ARRAY_CLOSE(plan.steps);
  declarations_close(&file);
  declarations_close(&cluster);
  return steps_n;
}

TEST(test_equal_indexes_need_no_step) {
  struct step step;
  assert_int_equal(compare(UNIQUE_EXACT, UNIQUE_EXACT, &step), 0);
}

TEST(test_a_stricter_index_needs_no_pruning) {
  struct step step;
  assert_int_equal(compare(UNIQUE_ASCII, UNIQUE_EXACT, &step), 1);
  assert_int_equal(step.action, STEP_SET_UNIQUE);
  assert_false(step.needs_prune);
}

TEST(test_a_weaker_index_needs_pruning) {
  struct step step;
  assert_int_equal(compare(UNIQUE_EXACT, UNIQUE_ASCII, &step), 1);
  assert_int_equal(step.action, STEP_SET_UNIQUE);
  assert_true(step.needs_prune);

  assert_int_equal(compare(UNIQUE_NONE, UNIQUE_EXACT, &step), 1);
  assert_int_equal(step.action, STEP_RECREATE);
  assert_true(step.needs_prune);
}
