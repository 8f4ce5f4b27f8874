/* Checks that a write fits, proposes it, and maps its outcome to a response. */
#include "api/writes.h"

#include <assert.h>
#include <inttypes.h>

/* ---- Free space ---- */

enum { REPLACEMENT_GROWTH = 1 }; /* bytes charged for a write that does not grow, while memory is full */

/* Returns true for a delete that would free nothing, but whose idempotency key would take memory. */
static bool only_adds_a_key(const struct exchange *x, const struct command *command) {
  const struct store *store = replica_store(x->replica);
  if (idempotency_get_key_and_hash(x->call) == NULL) return false;
  return command->type == COMMAND_DROP ? store_count(store, command->collection) == 0
                                       : store_get(store, command->collection, command->id) == NULL;
}

uint64_t write_store_growth_bytes(const struct exchange *x, const struct command *command) {
  if (command->type != COMMAND_PUT)
    return x->view->memory_full && only_adds_a_key(x, command) ? REPLACEMENT_GROWTH : 0;
  const struct store_record *current = store_get(replica_store(x->replica), command->collection, command->id);
  const uint64_t replaced = current != NULL ? current->body_bytes : 0;
  const uint64_t names = current != NULL ? 0 : command->collection.n + command->id.n;
  const uint64_t least = x->view->memory_full ? REPLACEMENT_GROWTH : 0;
  return command->body.n > replaced ? names + command->body.n - replaced : least;
}

/* The leader checks the limits before it proposes. They cannot be checked when the write is applied, because
 * all nodes must apply it in the same way, whatever their own limits. Pending writes count as if they all
 * succeed, so the limit is approximate. */
bool write_has_space(const struct exchange *x, uint64_t growth_bytes) {
  if (x->view->disk_full != NULL || (x->view->memory_short != NULL && growth_bytes > 0)) return false;
  const uint64_t bytes = store_bytes(replica_store(x->replica)) + replica_pending_bytes(x->replica);
  const uint64_t limit = x->api->data_bytes_max;
  return growth_bytes == 0 || limit == 0 || (bytes <= limit && growth_bytes <= limit - bytes);
}

/* A token that is limited to some collections must not learn the size of the others. */
static bool sees_total_size(const struct exchange *x) {
  return x->call->grant != NULL && x->call->grant->collections.n == 0;
}

void write_explain_no_space(const struct exchange *x, uint64_t growth_bytes, struct error *error) {
  if (x->view->disk_full != NULL)
    error_set(error, PROBLEM_DISK_FULL, "%s", x->view->disk_full);
  else if (x->view->memory_short != NULL && store_is_busy(replica_store(x->replica)))
    error_set(error, PROBLEM_BUSY,
              "Memory is short while a dropped collection is still being freed; try again.");
  else if (x->view->memory_short != NULL)
    error_set(error,
              x->view->memory_full && growth_bytes <= REPLACEMENT_GROWTH ? PROBLEM_BUSY : PROBLEM_STORE_FULL,
              "%s", x->view->memory_short);
  else if (!sees_total_size(x))
    error_set(error, PROBLEM_STORE_FULL,
              "The database has reached its size limit (--max-data-bytes); delete some documents, or ask "
              "its operator to raise the limit.");
  else
    error_set(error, PROBLEM_STORE_FULL,
              "With this write the documents would take %" PRIu64 " bytes, but the limit is %" PRIu64
              " (--max-data-bytes); delete some documents, or raise the limit.",
              store_bytes(replica_store(x->replica)) + replica_pending_bytes(x->replica) + growth_bytes,
              x->api->data_bytes_max);
}

bool write_require_space(const struct exchange *x, uint64_t growth_bytes) {
  struct bytes body = {0};
  struct error error;
  if (write_has_space(x, growth_bytes)) return true;
  write_explain_no_space(x, growth_bytes, &error);
  error_append_json(&error, &body);
  if (error.problem == PROBLEM_STORE_FULL && sees_total_size(x)) {
    field_u64(&body, "data_bytes", store_bytes(replica_store(x->replica)));
    field_u64(&body, "data_bytes_max", x->api->data_bytes_max);
  }
  respond_problem_body(&x->response, error.problem, &body);
  return false;
}

/* ---- The protocol version ---- */

/* Only the leader knows the members' versions. A member that is out of contact has version 0 here, since it
 * may come back with any version. */
bool cluster_supports_protocol_version(const struct exchange *x, uint64_t version) {
  if (version == PROTOCOL_FIRST || version <= replica_protocol_version(x->replica)) return true;
  for (size_t i = 0; i < x->view->members_n; i++)
    if (x->view->members[i].level < version) return false;
  return x->view->role == CORACLE_RAFT_LEADER;
}

bool require_protocol_version(const struct exchange *x, uint64_t version, struct error *error) {
  struct bytes names = {0};
  if (cluster_supports_protocol_version(x, version)) return true;
  if (x->view->role != CORACLE_RAFT_LEADER) return leader_can_write(x->view, error);
  for (size_t i = 0; i < x->view->members_n; i++) {
    const struct api_member *member = &x->view->members[i];
    if (member->level >= version) continue;
    bytes_printf(&names, "%s%s (%s)", names.n > 0 ? ", " : "", member->name,
                 member->level > 0 ? "older version" : "out of contact");
  }
  error_set(error, PROBLEM_CLUSTER_TOO_OLD,
            "This request uses a feature that needs protocol version %" PRIu64
            " on every node. Upgrade, start or remove these nodes first: %.*s.",
            version, (int)names.n, (const char *)names.data);
  bytes_close(&names);
  return false;
}

/* ---- Proposing ---- */

bool writes_try_propose(struct exchange *x, const struct command *command, uint64_t growth_bytes,
                        struct error *error) {
  struct command whole = *command;
  idempotency_add_key_to_command(x, &whole);
  whole.clock_ms = replica_clock_ms(x->replica, x->view->now_ms);
  const uint64_t version = command_protocol(&whole);
  if (!require_protocol_version(x, version, error)) return false;
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(&whole));
  if (entry == NULL)
    return error_set(error, PROBLEM_BUSY, "The node has no memory for this write now. Try again.");
  command_encode(&whole, entry->data);
  replica_raise_protocol_version(x->replica, version);
  replica_propose(x->replica, entry, growth_bytes, x->waiter);
  return true;
}

bool writes_propose(struct exchange *x, const struct command *command, uint64_t growth_bytes) {
  struct error error;
  if (writes_try_propose(x, command, growth_bytes, &error)) return true;
  respond_error(&x->response, &error);
  return false;
}

/* ---- Outcomes ---- */

/* Maps every outcome of the store to HTTP. A success has a status. A failure has a problem, which determines
 * the status, and a message. */
static const struct {
  int status;
  enum problem problem;
  const char *detail;
  bool shows_current; /* the response includes the document as it is now */
} outcomes[] = {
    [STORE_CREATED] = {.status = 201},
    [STORE_REPLACED] = {.status = 200},
    [STORE_DONE] = {.status = 200},
    [STORE_DELETED] = {.status = 204},
    [STORE_DROPPED] = {.status = 204},
    [STORE_EXISTS] =
        {.problem = PROBLEM_DOCUMENT_EXISTS,
         .detail =
             "A document with this id already exists. To replace it, send PUT to its URL; or use another id.",
         .shows_current = true},
    [STORE_NOT_FOUND] = {.problem = PROBLEM_DOCUMENT_NOT_FOUND,
                         .detail = "There is no document with this id, so nothing was changed."},
    [STORE_PRECONDITION_FAILED] = {.problem = PROBLEM_PRECONDITION_FAILED,
                                   .detail =
                                       "The If-Match or If-None-Match precondition failed. The document is "
                                       "now as \"current\" has it: the field \"current\" of this response "
                                       "holds the latest version. Retry from that version, with its ETag.",
                                   .shows_current = true},
    [STORE_BASE_MOVED] = {.problem = PROBLEM_WRITE_CONFLICT,
                          .detail = "Other writes kept changing the document while the patch was being "
                                    "applied, so nothing was stored. Try again."},
    [STORE_REFUSED] = {.problem = PROBLEM_TRANSACTION_FAILED,
                       .detail = "An operation of the transaction failed, so no operation took effect."},
    [STORE_KEY_REUSED] = {.problem = PROBLEM_IDEMPOTENCY_KEY_REUSED,
                          .detail = "This Idempotency-Key was already used for a different request. Use a "
                                    "new key for each request."},
    [STORE_FULL] = {.problem = PROBLEM_TOO_MANY_INDEXES,
                    .detail = "A collection can have at most 8 indexes, and the cluster at most 64. Delete "
                              "an index that you do not need; GET /v1/indexes lists them."},
    /* These two details are for retries, because an idempotency key remembers no index and no other id. */
    [STORE_NOT_UNIQUE] = {.problem = PROBLEM_NOT_UNIQUE,
                          .detail =
                              "Another document had the same value in a unique index. To try again, use a "
                              "new Idempotency-Key."},
    [STORE_TOO_MANY_VALUES] = {.problem = PROBLEM_TOO_MANY_VALUES,
                               .detail =
                                   "The document has too many values in a unique index. Spread the values "
                                   "over several documents."},
};
_Static_assert(STORE_INDEXES_OF_ONE_MAX == 8 && STORE_INDEXES_MAX == 64, "the message states these limits");

int outcome_http_status(enum store_outcome outcome) {
  return outcomes[outcome].status != 0 ? outcomes[outcome].status
                                       : problem_status(outcome_to_problem(outcome));
}

enum problem outcome_to_problem(enum store_outcome outcome) {
  assert(outcome < sizeof outcomes / sizeof *outcomes && outcomes[outcome].detail != NULL);
  return outcomes[outcome].problem;
}

/* The right to write a collection includes the right to read it, so the other document's id is no secret. */
static bool violation_to_error(enum store_outcome outcome, struct unique_violation v, struct error *error) {
  if (outcome == STORE_NOT_UNIQUE)
    error_set(
        error, PROBLEM_NOT_UNIQUE,
        "The document \"%.*s\" has the same value in the unique index %.*s. Use another value, or change "
        "that document first.",
        (int)v.other_id.n, v.other_id.at, (int)v.index.n, v.index.at);
  else
    error_set(
        error, PROBLEM_TOO_MANY_VALUES,
        "A document can have at most %d values in the unique index %.*s. Spread the values over several "
        "documents.",
        UNIQUE_VALUES_MAX, (int)v.index.n, v.index.at);
  memcpy(error->index, v.index.at, v.index.n);
  memcpy(error->other_id, v.other_id.at, v.other_id.n);
  return false;
}

bool outcome_to_error(enum store_outcome outcome, const struct store_record *current, struct error *error) {
  if (outcome_is_violation(outcome) && current != NULL)
    return violation_to_error(outcome, store_record_violation(current), error);
  error_set(
      error, outcome_to_problem(outcome), "%s",
      outcome == STORE_PRECONDITION_FAILED && current == NULL
          ? "The document does not exist, so If-Match fails. To create the document, leave the header out."
          : outcomes[outcome].detail);
  error->has_current = outcomes[outcome].shows_current;
  error->current = error->has_current ? current : NULL;
  return false;
}

enum store_outcome delete_outcome_for_client(const struct api_call *call, enum store_outcome outcome,
                                             const struct store_record *current) {
  const bool went = outcome == STORE_PRECONDITION_FAILED && current == NULL;
  return went && idempotency_get_key_and_hash(call) == NULL ? STORE_NOT_FOUND : outcome;
}

enum api_action respond_stored_document(const struct exchange *x, const struct store_result *result,
                                        bool with_location) {
  const struct response *a = &x->response;
  const struct store_record *record = result->record;
  struct bytes location = {0};
  response_begin(a, status_for_prefer_header(x->call, outcome_http_status(result->outcome)), CACHE_NO_STORE);
  response_write_document_headers(a, record);
  if (with_location) {
    response_append_document_path(a, store_record_collection(record), store_record_id(record), &location);
    http_response_header(a->out, "Location", slice_of_bytes(&location));
    bytes_close(&location);
  }
  if (x->call->minimal) {
    http_response_header(a->out, "Preference-Applied", slice_of("return=minimal"));
    response_end_empty(a);
  } else {
    http_response_end(a->out, "application/json", store_record_body(record), a->keep_alive, a->head_only);
  }
  return API_RESPONDED;
}

enum api_action respond_write_unconfirmed(const struct response *a, enum replica_verdict verdict) {
  if (verdict == REPLICA_UNKNOWN) return respond_outcome_unknown(a);
  if (verdict == REPLICA_NOT_LEADER) return respond_not_leader(a);
  return respond_problem(
      a, PROBLEM_BUSY, "Too many writes are waiting to be committed, so this write was rejected; try again.");
}

enum api_action respond_to_write_result(struct exchange *x, const struct replica_result *result) {
  const struct store_result *stored = &result->store;
  enum store_outcome outcome = stored->outcome;
  struct error error;
  if (result->verdict != REPLICA_APPLIED) return respond_write_unconfirmed(&x->response, result->verdict);
  if (replay_response_if_retry(&x->response, x->call, stored)) return API_RESPONDED;
  if (outcome == STORE_DROPPED) x->response.revision_before = stored->revision - 1;
  const int status = outcome_http_status(outcome);
  if (status < 400 && stored->record == NULL) return respond_empty(&x->response, status);
  if (status < 400) return respond_stored_document(x, stored, x->route->method == HTTP_POST_);
  if (x->route->method == HTTP_DELETE_) outcome = delete_outcome_for_client(x->call, outcome, stored->record);
  outcome_to_error(outcome, stored->record, &error);
  return respond_error(&x->response, &error);
}
