/* GET, PUT, POST and DELETE of one document, and DELETE of a whole collection.
 *
 * A read copies the document's bytes and parses nothing. A write proposes a command, and is answered when the
 * command has been applied. PATCH is in transactions.c. */

#include <assert.h>

#include "api/internal.h"
#include "http/response.h"

enum api_action document_get(struct exchange *x) {
  const struct response *a = &x->response;
  struct error error;
  const struct store_record *record = store_get(replica_store(x->replica), x->collection, x->id);
  if (record == NULL) {
    respond_problem(a, PROBLEM_DOCUMENT_NOT_FOUND,
                    "There is no document of that id here; list the collection to see what there is.");
    return API_RESPONDED;
  }
  /* Answers are no-store: a cluster that is set up anew begins its revisions anew, and a browser's cache
   * would take an old document for the new one with the same ETag. A client that sends If-None-Match knows
   * which document it has. */
  switch (preconditions_of_read(x, record->revision)) {
  case PRECONDITIONS_INVALID:
    break;
  case PRECONDITIONS_FAILED:
    outcome_error(STORE_PRECONDITION_FAILED, record, &error);
    respond_error(a, &error);
    break;
  case PRECONDITIONS_NOT_MODIFIED:
    response_begin(a, 304, CACHE_NO_STORE);
    response_document_headers(a, record);
    response_end_empty(a);
    break;
  case PRECONDITIONS_HOLD:
    response_begin(a, 200, CACHE_NO_STORE);
    response_document_headers(a, record);
    http_response_end(a->out, "application/json", store_record_body(record), a->keep_alive, a->head_only);
  }
  return API_RESPONDED;
}

/* ---- New documents ---- */

bool new_document_take(struct exchange *x, struct slice value, struct slice own_id, struct slice collection,
                       struct slice id, struct new_document *d, struct error *error) {
  struct body body;
  bool has_right_id = true;
  *d = (struct new_document){0};
  if (!body_take(value, own_id, &body, error)) return false;
  if (id.at != NULL) {
    d->id = id;
    if (body.has_id && !slice_equal(slice_of_bytes(&body.id), id))
      has_right_id = error_set(
          error, PROBLEM_ID_MISMATCH,
          "\"id\" in the document must be the one in its path, as a string or an integer; change one, or "
          "leave it out.");
  } else {
    if (body.has_id) {
      d->made = body.id;
      body.id = (struct bytes){0};
    } else {
      d->has_made_id = true;
      new_id_make(x, collection, (char *)bytes_reserve(&d->made, ULID_CHARACTERS));
      d->made.n = ULID_CHARACTERS;
    }
    if (document_id_is_valid(slice_of_bytes(&d->made)))
      d->id = slice_of_bytes(&d->made);
    else
      has_right_id = error_set(error, PROBLEM_INVALID_ID, "%s", invalid_id_detail);
  }
  if (has_right_id) {
    /* The document that is replaced only says how to spell an id that has to be put in. */
    const struct store_record *current =
        body.has_id ? NULL : store_get(replica_store(x->replica), collection, d->id);
    d->text =
        body_document(&body, d->id, current ? store_record_body(current) : (struct slice){0}, &d->storage);
  }
  bytes_close(&body.id);
  if (!has_right_id) return false;
  return d->text.n <= x->api->document_bytes_max || error_set_too_large(error, x->api);
}

void new_document_close(struct new_document *d) {
  bytes_close(&d->made);
  bytes_close(&d->storage);
}

/* ---- Writes ---- */

/* The kind of a write. api_call.kind keeps it until the result comes. */
enum write_kind { WRITE_POST = 1, WRITE_PUT, WRITE_DELETE, WRITE_DROP };

/* Proposes the command of a request that is well formed, unless it is a retry or there is no room. */
static enum api_action propose(struct exchange *x, enum write_kind kind, const struct command *command) {
  const uint64_t growth = writes_growth(x, command);
  struct error error;
  if (replay_if_known(x)) return API_RESPONDED;
  if (!expiry_is_known(x, command->lasts_ms, &error)) {
    respond_error(&x->response, &error);
    return API_RESPONDED;
  }
  if (!writes_check_space(x, growth)) return API_RESPONDED;
  x->call->kind = (uint8_t)kind;
  return writes_propose(x, command, growth) ? API_WAITING : API_RESPONDED;
}

/* Stores the request's body. `id` is the path's; a POST has none there (id.at == NULL). */
static enum api_action store_document(struct exchange *x, enum write_kind kind, struct slice id) {
  struct new_document document;
  struct error error;
  enum api_action action = API_RESPONDED;
  if (!body_require_json(x)) return API_RESPONDED;
  if (!new_document_take(x, json_trim(x->body), x->body_id, x->collection, id, &document, &error)) {
    body_reject(x, &error);
  } else {
    struct command command = {.type = COMMAND_PUT,
                              .condition = kind == WRITE_POST ? COMMAND_CREATE : COMMAND_ALWAYS,
                              .collection = x->collection,
                              .id = document.id,
                              .body = document.text,
                              .lasts_ms = x->lasts_ms};
    if (preconditions_of_write(x, &command) && idempotency_begin(x)) {
      if (kind == WRITE_POST) idempotency_set_location(x, document.id, document.has_made_id);
      action = propose(x, kind, &command);
    }
  }
  new_document_close(&document);
  return action;
}

enum api_action document_put(struct exchange *x) {
  return store_document(x, WRITE_PUT, x->id);
}

enum api_action document_post(struct exchange *x) {
  if (content_is(x->request, API_STREAMED_TYPE) || content_is(x->request, "text/csv"))
    return collection_import(x);
  return store_document(x, WRITE_POST, (struct slice){0});
}

enum api_action document_delete(struct exchange *x) {
  struct command command = {
      .type = COMMAND_DELETE, .condition = COMMAND_ALWAYS, .collection = x->collection, .id = x->id};
  if (!preconditions_of_write(x, &command) || !idempotency_begin(x)) return API_RESPONDED;
  return propose(x, WRITE_DELETE, &command);
}

enum api_action collection_drop(struct exchange *x) {
  const struct command command = {.type = COMMAND_DROP, .collection = x->collection};
  if (!preconditions_forbid(
          x, "A collection has no ETag; leave If-Match and If-None-Match out, or delete documents one "
             "by one.") ||
      !idempotency_begin(x)) {
    return API_RESPONDED;
  }
  access_audit(x, "drops the collection %.*s", (int)x->collection.n, x->collection.at);
  return propose(x, WRITE_DROP, &command);
}

void documents_complete(struct exchange *x, struct replica_result *result) {
  const struct response *a = &x->response;
  const struct store_result *stored = &result->store;
  enum store_outcome outcome = stored->outcome;
  struct error error;
  if (result->verdict != REPLICA_APPLIED) {
    respond_not_applied(a, result->verdict);
    return;
  }
  if (replay_result(a, x->call, stored)) return;
  switch (outcome) {
  case STORE_CREATED:
  case STORE_REPLACED:
    respond_stored(a, x->call, outcome == STORE_CREATED ? 201 : 200, stored->record,
                   x->call->kind == WRITE_POST);
    break;
  case STORE_DELETED:
  case STORE_DROPPED:
    response_begin(a, 204, CACHE_NO_STORE);
    response_end_empty(a);
    break;
  case STORE_EXISTS:
  case STORE_NOT_FOUND:
  case STORE_PRECONDITION_FAILED:
    if (x->call->kind == WRITE_DELETE) outcome = outcome_of_delete(x->call, outcome, stored->record);
    outcome_error(outcome, stored->record, &error);
    respond_error(a, &error);
    break;
  case STORE_BASE_MOVED:
  case STORE_DONE:
  case STORE_REFUSED:
  case STORE_KEY_REUSED:
  case STORE_FULL:
    assert(false && "no command of these requests has this outcome");
  }
}
