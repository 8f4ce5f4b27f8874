/* Writes the response to a transaction, or to a single write that has run as one. */
#include "api/advice.h"
#include "api/idempotency.h"
#include "api/outcomes.h"
#include "api/proposals.h"
#include "base/memory.h"
#include "tables/body_path.h"
#include "writes/transaction.h"

#include <stdio.h>
#include <stdlib.h>

void transaction_name_operation(const struct transaction *t, size_t operation, struct error *error) {
  if (!t->is_transaction) return;
  error->has_operation = true;
  error->operation = operation;
}

enum api_action transaction_reject_operation(struct exchange *x, const struct transaction *t,
                                             size_t operation, struct error *error) {
  transaction_name_operation(t, operation, error);
  return respond_error(&x->response, error);
}

void transaction_advise_schema_path(const struct exchange *x, const struct operation *op,
                                    struct error *error) {
  const struct slice collection = op->command.collection;
  if (error->problem != PROBLEM_SCHEMA_VIOLATED || op->is_patch || !slice_is(op->command.id, "schema"))
    return;

  struct bytes detail = {0}, target = {0};
  bytes_printf(&detail,
               "%s This request writes a document with the id \"schema\". Do you want to change the schema?",
               error->detail);
  bytes_printf(&target, "/v1/collections/%.*s/schema/current", (int)collection.n, collection.at);
  if (advice_append_request(x, slice_of("PUT"), slice_of_bytes(&target), &detail))
    snprintf(error->detail, sizeof error->detail, "%s", bytes_text(&detail));
  bytes_close(&detail);
  bytes_close(&target);
}

enum api_action transaction_respond_failure(struct exchange *x, size_t operation, const struct error *error) {
  const struct response *a = &x->response;
  struct bytes body = {0}, inner = {0};
  if (operation == REFUSAL_NO_OPERATION) return respond_error(a, error);
  error_append_json(error, &inner);
  if (error->current != NULL) field_etag(&inner, error->current->revision);
  bytes_append_string(&inner, "}");
  problem_begin_body(
      &body, PROBLEM_TRANSACTION_FAILED,
      "Operation %zu (the first is 0) failed, so no operation took effect. The field \"problem\" "
      "has the reason.",
      operation);
  field_u64(&body, "operation", operation);
  field_name(&body, "problem");
  bytes_append_slice(&body, slice_of_bytes(&inner));
  bytes_close(&inner);
  return respond_problem_body(a, PROBLEM_TRANSACTION_FAILED, &body);
}

/* The actions of references follow the client's writes. Their failure counts for the first delete. */
static const struct operation *failed_write(const struct transaction *t, size_t failed) {
  if (failed < t->operations_n) return &t->operations[failed];
  size_t i = 0;
  while (i + 1 < t->operations_n && t->operations[i].command.type != COMMAND_DELETE) i++;
  return &t->operations[i];
}

enum api_action transaction_respond_refused(struct exchange *x, const struct transaction *t,
                                            const struct store_result *result) {
  const struct operation *op = failed_write(t, result->failed);
  const struct store_record *current = result->operations[result->failed].record;
  enum store_outcome outcome = result->failed_outcome;
  struct error error;
  if (op->command.type == COMMAND_DELETE) outcome = delete_outcome_for_client(x->call, outcome, current);
  outcome_to_error(outcome, current, &error);
  return transaction_respond_failure(x, t->is_transaction ? op->position : REFUSAL_NO_OPERATION, &error);
}

enum api_action transaction_respond_tables(struct exchange *x, const struct transaction *t) {
  struct bytes body = {0}, tables = {0};
  problem_begin_body(
      &body, PROBLEM_NEEDS_ORDERED_WRITES,
      "Nothing has taken effect: the client has folded writes, but a table completes its documents after "
      "each write. Send the writes of each document in order, in the field writes.");
  for (size_t i = 0; i < t->operations_n; i++)
    table_names_add(&tables, x, t->operations[i].command.collection);
  table_names_end(&tables, &body);
  return respond_problem_body(&x->response, PROBLEM_NEEDS_ORDERED_WRITES, &body);
}

/* ---- Successes ---- */

/* `document` is empty for a delete. */
static void append_write_result(struct bytes *body, enum store_outcome outcome, struct slice collection,
                                struct slice id, uint64_t revision, struct slice document) {
  array_begin_object(body);
  field_u64(body, "status", (uint64_t)outcome_http_status(outcome));
  body_path_append_field(body, collection, id);
  if (document.n > 0) {
    field_etag(body, revision);
    field_name(body, "body");
    bytes_append_slice(body, document);
  }
  bytes_append_string(body, "}");
}

/* Responds with the results of all operations. Those of the writes are in `result`, or for a replay in
 * `replayed`, which is otherwise NULL. */
static enum api_action respond_results(struct exchange *x, const struct transaction *t,
                                       const struct store_result *result,
                                       const struct replayed_write *replayed) {
  const struct response *a = &x->response;
  struct bytes body = {0};
  bytes_append_string(&body, "{\"results\":[");
  for (size_t position = 0, i = 0; position < t->parsed_n; position++) {
    if (i == t->operations_n || t->operations[i].position != position) {
      checks_append_result(t->checks, position - i, &body);
      continue;
    }
    const struct command *command = &t->operations[i].command;
    if (replayed != NULL) {
      append_write_result(&body, replayed[i].outcome, command->collection, replayed[i].id,
                          replayed[i].revision, replayed[i].body);
    } else {
      const struct store_record *record = result->operations[i].record;
      append_write_result(&body, result->operations[i].outcome, command->collection, command->id,
                          record != NULL ? record->revision : 0,
                          record != NULL ? store_record_body(record) : (struct slice){0});
    }
    i++;
  }
  bytes_append_string(&body, "]}");

  if (replayed != NULL) write_name_replayed_change(x->call, result, &x->response);
  response_begin(a, 200, CACHE_NO_STORE);
  if (replayed != NULL) http_response_header(a->out, "Idempotency-Replayed", slice_of("true"));
  response_write_etag(a, result->revision);
  response_end_json(a, &body);
  return API_RESPONDED;
}

enum api_action transaction_respond_success(struct exchange *x, const struct transaction *t,
                                            const struct store_result *result) {
  const struct response *a = &x->response;
  if (!t->is_transaction && t->operations[0].command.type == COMMAND_DELETE) return respond_empty(a, 204);
  if (!t->is_transaction) return respond_stored_document(x, result, result->outcome == STORE_CREATED);
  assert(result->operations_n >= t->operations_n);
  /* The ETag is the new revision, which all written documents share. A retry with the same idempotency key
   * gets it too, in case the client has lost this response. */
  if (x->call->minimal) {
    response_begin(a, 204, CACHE_NO_STORE);
    response_write_etag(a, result->revision);
    http_response_header(a->out, "Preference-Applied", slice_of("return=minimal"));
    response_end_empty(a);
    return API_RESPONDED;
  }
  return respond_results(x, t, result, NULL);
}

/* ---- Replays ---- */

bool transaction_replay_has_body(const struct exchange *x, const struct transaction *t,
                                 const struct store_result *first) {
  if (!t->is_transaction) return replay_shows_document(x->call, first);
  return first->replayed && first->outcome == STORE_DONE && !x->call->minimal;
}

enum api_action transaction_replay_step(struct exchange *x, const struct transaction *t) {
  assert(t->stage == STAGE_REPLAYING && t->operations_n > 0);
  const struct store_result *first = replay_search_outcome(t->search);
  if (!t->is_transaction)
    return replay_document_step(x, t->search, t->operations[0].command.collection,
                                t->operations[0].command.id);

  struct replayed_write *writes = memory_zalloc(t->operations_n * sizeof *writes);
  for (size_t i = 0; i < t->operations_n; i++) {
    const struct operation *op = &t->operations[i];
    writes[i].collection = op->command.collection;
    writes[i].is_delete = op->command.type == COMMAND_DELETE;
    if (op->upsert != NULL) {
      writes[i].id = upsert_stored_id(x, op);
      writes[i].may_keep = op->upsert->update.n == 0;
    } else if (!op->document.has_generated_id) { /* each retry generates another */
      writes[i].id = op->command.id;
    }
  }

  const enum replay_finding finding = replay_search_step(t->search, x, writes, t->operations_n);
  if (finding == REPLAY_HAS_WRITES) respond_results(x, t, first, writes);
  if (finding == REPLAY_LACKS_WRITES) transaction_replay_outcome(x, t, *first);
  free(writes);
  return finding == REPLAY_AWAITS_ENTRY ? API_SLEEPING : API_RESPONDED;
}

enum api_action transaction_replay_outcome(struct exchange *x, const struct transaction *t,
                                           struct store_result result) {
  assert(result.replayed || result.outcome == STORE_KEY_REUSED);
  /* The store numbers only the writes, and the client all operations. */
  if (result.outcome == STORE_REFUSED && t->operations_n > 0)
    result.failed = (uint16_t)failed_write(t, result.failed)->position;
  replay_response_if_retry(&x->response, x->call, &result);
  return API_RESPONDED;
}
