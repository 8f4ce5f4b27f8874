/* Tests the filters of a transaction's writes (reads/document_filter.h) against their bases. */
#include <assert.h>
#include <stdlib.h>

#include "base/memory.h"
#include "reads/binding.h"
#include "writes/transaction.h"

void transaction_end_filter_test(struct transaction *t) {
  if (t->evaluator != NULL) evaluator_close(t->evaluator);
  free(t->evaluator);
  t->evaluator = NULL;
}

enum filters_verdict transaction_test_filters(struct exchange *x, struct transaction *t, size_t *budget,
                                              struct error *error) {
  assert(t->stage == STAGE_BUILDING);
  for (; t->tested_n < t->operations_n; t->tested_n++) {
    struct operation *op = &t->operations[t->tested_n];
    if (op->filter == NULL) continue;
    assert(op->needs_base && !op->creates);
    if (*budget == 0) return FILTERS_MORE;

    if (t->evaluator == NULL) {
      /* The filter is bound to the applied schema, but a pending base may follow the next one already. */
      if (replica_newest_schema(x->replica, op->command.collection).is_pending) return FILTERS_AWAIT_SCHEMA;
      const enum schema_result bound = list_bind(op->filter, x, op->command.collection, budget, error);
      if (bound != SCHEMA_VALID) return bound == SCHEMA_MORE ? FILTERS_MORE : FILTERS_INVALID;
      op->matches = false;
      if (op->base.revision == 0) continue;
      t->evaluator = memory_alloc(sizeof *t->evaluator);
      evaluator_open(t->evaluator, &op->filter->selection.query);
      evaluator_begin(t->evaluator, op->base.body);
    }

    const enum evaluation evaluation = *budget > 0 ? evaluator_step(t->evaluator, budget) : EVALUATION_MORE;
    if (evaluation == EVALUATION_MORE) return FILTERS_MORE;
    op->matches = evaluation == EVALUATION_HOLDS;
    transaction_end_filter_test(t);
  }
  return FILTERS_TESTED;
}
