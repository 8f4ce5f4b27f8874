/* Numbers the documents that a transaction posts to serial tables without an id. */
#include "api/idempotency.h"
#include "writes/transaction.h"

/* No two writes of a transaction may name one document. */
static uint64_t greatest_given_id(const struct transaction *t, struct slice collection) {
  uint64_t greatest = 0;
  for (size_t i = 0; i < t->operations_n; i++) {
    const struct operation *op = &t->operations[i];
    if (op->document.has_generated_id || !slice_equal(op->command.collection, collection)) continue;
    const uint64_t number = serial_number(op->command.id);
    if (number > greatest) greatest = number;
  }
  return greatest;
}

enum serial_result transaction_number_posts(struct exchange *x, struct transaction *t, size_t *position,
                                            size_t *budget, struct error *error) {
  struct slice collection = {0};
  uint64_t greatest_given = 0; /* in that collection */
  for (size_t i = 0; i < t->operations_n; i++) {
    struct operation *op = &t->operations[i];
    if (!op->document.has_generated_id ||
        !serial_id_is_needed(&op->serial_id, x, op->command.collection, op->command.id))
      continue;
    if (*budget == 0) return SERIAL_MORE;
    if (!slice_equal(collection, op->command.collection)) {
      collection = op->command.collection;
      greatest_given = greatest_given_id(t, collection);
      budget_spend(budget, t->operations_n);
    }
    *position = op->position;
    const enum serial_result result =
        serial_id_take(&op->serial_id, x, collection, greatest_given, budget, error);
    if (result != SERIAL_FOUND) return result;

    /* The document's check starts again, with the new text. */
    conformance_close(&t->conformance);
    integrity_end_attempt(t->integrity, x->replica);
    new_document_set_number(&op->document, op->serial_id.number);
    op->command.id = op->document.id;
    op->command.body = op->document.text;
    op->command.stamp = 0;
    op->command.references_stamp = 0;
    op->draft.text = op->document.text;
    op->draft.inserted_id = (struct slice){0};
    if (!t->is_transaction) idempotency_note_number(x, op->serial_id.number);
  }
  return SERIAL_FOUND;
}
