/* Transactions, whose operations take effect together or not at all. A PATCH (RFC 5789, documents.c) runs as
 * a transaction with one operation and a different response.
 *
 * The leader applies each patch to the newest version of its document, which may be a write that is still
 * pending. It proposes the result on condition of that version's revision, and starts again if the condition
 * fails. So the patches of a busy document form a chain in the log, and are committed together.
 *
 * A patch that succeeds needs no read, because the log checks its condition. But a refusal (404, 412, 422)
 * is decided here, and a pending write may never be committed. So the job then waits for a linearizable read
 * and for the pending write, and refuses only if the stored documents refuse the patch too. With an
 * idempotency key, it first records the refusal in the log (api/refusal.h).
 *
 * Checks (checks.h) come first in every step, and the writes continue only while they hold. So the step
 * that proposes the writes, or refuses a patch, has just confirmed the checks. A false check is a refusal
 * too.
 *
 * Schemas (conformance.h) come last, and a violation is a refusal too. A PUT or POST runs here if its
 * document does not pass at once.
 *
 * A patch that changes nothing still counts as a write, like a PUT of the same bytes. Clients disagree on
 * when two documents are equal, and one more revision does no harm. */
#include <assert.h>
#include <stdlib.h>

#include "api/access.h"
#include "api/activity.h"
#include "api/content.h"
#include "api/idempotency.h"
#include "api/job.h"
#include "api/leader.h"
#include "api/outcomes.h"
#include "api/parameters.h"
#include "api/preconditions.h"
#include "api/proposals.h"
#include "api/refusal.h"
#include "base/array.h"
#include "base/memory.h"
#include "endpoints/body_path.h"
#include "endpoints/endpoints.h"
#include "endpoints/write/checks.h"
#include "endpoints/write/conformance.h"
#include "endpoints/write/document.h"
#include "endpoints/write/latches.h"
#include "endpoints/write/patch.h"

enum {
  OPERATION_UNITS = 1024,            /* cost of parsing one operation, as bytes of JSON parsed */
  CHAIN_BYTES_MAX = 2 * 1024 * 1024, /* a patch waits while its document's pending patches are this large */
  INDEX_POLL_MS = 50,                /* between two looks at an index that the checks wait for */
  CHECK_ATTEMPTS_MAX = 64,           /* how often writes under way may make the checks start again */
  LOOKUP_UNITS = 128,                /* cost of finding the base of one write, or of proposing it */
  BUCKETS = 256,                     /* of the hash table that finds two writes to one document */
};

/* One write of a transaction. For a patch, the command has no body until the patch has been applied. */
struct operation {
  size_t position;              /* among all operations of the request, checks included */
  struct command command;       /* points into the request text, `names`, `document` and `patched` */
  struct bytes names;           /* the collection name followed by the id; owned */
  struct new_document document; /* the document of a put or post */
  enum id_choice id_choice;
  uint16_t same_bucket; /* 1 + the index of the previous write in its bucket, or 0 */

  bool is_patch;                /* if so, the precondition in `command` is checked against `base` */
  enum json_patch_kind kind;    /* merge patch or JSON patch */
  struct slice patch;           /* points into the request text */
  bool is_plain;                /* the patch was sent as plain application/json */
  bool creates;                 /* create=true: a missing document is patched as if it were {} */
  struct document_version base; /* a reference to the version being patched */
  struct bytes patched;         /* the document after the patch; owned */
};

enum stage {
  STAGE_PARSING,    /* reads the operations of a transaction */
  STAGE_BUILDING,   /* waits for its latches, and patches the newest versions of the documents */
  STAGE_PROPOSED,   /* waits for the outcome */
  STAGE_CONFIRMING, /* checks a refusal against the stored documents */
};

struct transaction {
  struct job job;
  enum stage stage;
  struct bytes text;   /* a copy of the request body; owned */
  bool is_transaction; /* false for a PATCH, PUT or POST, which has one operation */
  bool has_patches;
  struct json_cursor left; /* the operations that are not parsed yet */
  uint64_t began_ms;       /* when the request arrived */
  struct latches latches;  /* requested only in STAGE_BUILDING */
  size_t reserved_bytes;   /* expected size of the patched documents */
  unsigned attempts;       /* how often the job has had to start again */
  bool has_read;           /* a linearizable read has completed since the request arrived */
  uint64_t pending_index;  /* the newest pending write that the last attempt built on; 0 if none */
  bool has_bases;          /* an attempt is under way */
  size_t at;               /* index of the operation being patched */
  size_t validated_n;      /* number of writes that have passed their schemas in this attempt */
  size_t patched_bytes;    /* total size of the documents patched so far */
  struct patcher patcher;  /* applies the patch of operation `at` */
  struct conformance conformance;
  struct refusal refusal;   /* set if the proposal is the record of a refusal */
  struct checks *checks;    /* owned; NULL if there are none */
  unsigned check_attempts;  /* how often writes under way have made the checks start again */
  bool awaits_index;        /* the checks start again when their indexes are built */
  uint64_t blocking_index;  /* the job starts again when this entry is applied */
  uint64_t blocking_order;  /* replica_proposal_order() when it found that entry */
  uint64_t behind_until_ms; /* while the checks lag behind the log, the time to give up; otherwise 0 */
  size_t parsed_n;          /* number of writes and checks */
  size_t parsed_bytes;      /* the memory that the parsed writes own */
  size_t operations_n, operations_max;
  struct operation *operations; /* the writes; owned; has room for operations_max */
  uint16_t buckets[];           /* only if is_transaction: 1 + the index of each bucket's last write, or 0 */
};

/* ---- Reading an operation of a transaction ----
 *
 *     {"method": "put", "path": "items/1", "if_match": "17", "expires_in": 30, "body": {...}} */

enum operation_field {
  FIELD_METHOD,
  FIELD_PATH,
  FIELD_IF_MATCH,
  FIELD_IF_NONE_MATCH,
  FIELD_EXPIRES_IN,
  FIELD_RENEW,
  FIELD_CREATE,
  FIELD_BODY,
  FIELDS_N
};

enum method { METHOD_PUT, METHOD_POST, METHOD_PATCH, METHOD_DELETE, METHOD_CHECK, METHODS_N };

static const char *const method_names[METHODS_N] = {"put", "post", "patch", "delete", "check"};

/* Returns METHODS_N if the value is missing or names no method. */
static enum method method_of(struct slice value) {
  enum { VALUE_BYTES_MAX = 2 + 6 * (sizeof "delete" - 1) }; /* longest method if all \u-escaped */
  struct bytes text = {0};
  size_t method = 0;
  if (value.at == NULL || value.n > VALUE_BYTES_MAX || json_type(value) != JSON_STRING) return METHODS_N;
  json_decode(value, &text);
  while (method < METHODS_N && !slice_is_caseless(slice_of_bytes(&text), method_names[method])) method++;
  bytes_close(&text);
  return (enum method)method;
}

bool transaction_method_is_check(struct slice method) {
  return method_of(method) == METHOD_CHECK;
}

/* A check has other fields than a write, and reads them itself. */
static bool read_operation_fields(struct slice value, struct slice fields[FIELDS_N], enum method *method,
                                  struct error *error) {
  static const char *const names[FIELDS_N] = {"\"method\"",        "\"path\"",       "\"if_match\"",
                                              "\"if_none_match\"", "\"expires_in\"", "\"renew\"",
                                              "\"create\"",        "\"body\""};
  enum { NAME_BYTES_MAX = 2 + 6 * (sizeof "if_none_match" - 1) }; /* longest name if all \u-escaped */
  struct slice name, field, unknown = {0};
  if (json_type(value) != JSON_OBJECT)
    return error_set(error, PROBLEM_INVALID_TRANSACTION,
                     "Each operation of a transaction must be a JSON object.");
  struct json_cursor cursor = json_open(value);
  while (json_next_member(&cursor, &name, &field)) {
    size_t i = name.n <= NAME_BYTES_MAX ? 0 : FIELDS_N;
    while (i < FIELDS_N && !json_strings_equal(name, slice_of(names[i]))) i++;
    if (i < FIELDS_N)
      fields[i] = field;
    else if (unknown.at == NULL)
      unknown = name;
  }
  *method = method_of(fields[FIELD_METHOD]);
  if (unknown.at != NULL && *method != METHOD_CHECK)
    return error_set(error, PROBLEM_INVALID_TRANSACTION,
                     "An operation has the unknown field %.*s; the valid fields are method, path, "
                     "if_match, if_none_match, expires_in, renew, create and body.",
                     (int)(unknown.n < 32 ? unknown.n : 32), unknown.at);
  return true;
}

static bool read_operation_path(struct slice value, bool has_id, struct operation *op, struct error *error) {
  struct command *command = &op->command;
  if (!body_path_parse(value, &op->names, &command->collection, &command->id) ||
      (command->id.at != NULL) != has_id)
    return error_set(
        error, PROBLEM_INVALID_TRANSACTION, "%s",
        has_id ? "The path of this operation must be COLLECTION/ID, escaped as in a URL, such as \"items/1\"."
               : "The path of a post operation must be a collection name without an id, such as \"items\".");
  return body_path_validate(command->collection, command->id, error);
}

static bool read_preconditions(const struct slice fields[FIELDS_N], struct command *command,
                               struct error *error) {
  static const enum operation_field names[] = {FIELD_IF_MATCH, FIELD_IF_NONE_MATCH};
  struct bytes texts[2] = {{0}, {0}};
  struct slice values[2] = {{0}, {0}};
  for (size_t i = 0; i < 2; i++) {
    const struct slice field = fields[names[i]];
    if (field.at == NULL) continue;
    bytes_reserve(&texts[i], 1); /* makes an empty text non-NULL, since NULL means absent */
    if (json_type(field) == JSON_STRING) json_decode(field, &texts[i]);
    values[i] = slice_of_bytes(&texts[i]);
  }
  const char *wrong = preconditions_set_from_fields(values[0], values[1], command);
  for (size_t i = 0; i < 2; i++) bytes_close(&texts[i]);
  return wrong == NULL || error_set(error, PROBLEM_INVALID_PRECONDITION, "%s", wrong);
}

static bool read_operation_body(struct exchange *x, struct slice value, enum method method,
                                struct operation *op, struct error *error) {
  if (method == METHOD_DELETE)
    return value.at == NULL ||
           error_set(error, PROBLEM_INVALID_TRANSACTION, "A delete operation takes no body; leave it out.");
  if (value.at == NULL)
    return error_set(error, PROBLEM_INVALID_TRANSACTION, "A %s operation needs a body.",
                     method_names[method]);
  if (method == METHOD_PATCH) {
    op->is_patch = op->is_plain = true;
    op->patch = value;
    op->kind = json_type(value) == JSON_ARRAY ? JSON_PATCH : JSON_MERGE_PATCH;
    if (json_type(value) == JSON_ARRAY) return true;
    if (json_type(value) == JSON_OBJECT)
      return patch_check_is_merge(value, false, "add the field with a JSON patch", error);
    return error_set(error, PROBLEM_INVALID_TRANSACTION,
                     "The body of a patch must be an object (a merge patch) or an array (a JSON patch).");
  }
  const struct slice id = method == METHOD_POST ? (struct slice){0} : op->command.id;
  if (!new_document_prepare(x, value, document_find_id(value), op->command.collection, id, &op->document,
                            error))
    return false;
  op->command.id = op->document.id;
  op->command.body = op->document.text;
  if (op->document.storage.n > 0) op->id_choice = ID_INSERTED;
  return true;
}

/* Parses one write. release() frees the operation even if this fails. */
static bool read_write(struct exchange *x, const struct slice fields[FIELDS_N], enum method method,
                       struct operation *op, struct error *error) {
  struct command *command = &op->command;
  if (!read_operation_path(fields[FIELD_PATH], method != METHOD_POST, op, error)) return false;
  if (!access_check(x, NEED_WRITE, command->collection, error)) return false;
  activity_name_collection(x->call, command->collection);
  command->type = method == METHOD_DELETE ? COMMAND_DELETE : COMMAND_PUT;
  command->condition = method == METHOD_POST ? COMMAND_CREATE : COMMAND_ALWAYS;
  if (!read_preconditions(fields, command, error)) return false;

  const struct slice expires_in = fields[FIELD_EXPIRES_IN], create = fields[FIELD_CREATE];
  if (expires_in.at != NULL && method == METHOD_DELETE)
    return error_set(error, PROBLEM_INVALID_TRANSACTION,
                     "A delete operation takes no expires_in. On a put, post or patch, expires_in must "
                     "be " EXPIRES_IN_ALLOWED ".");
  const char *wrong = parse_expiry_fields(expires_in, fields[FIELD_RENEW], &command->lasts_ms);
  if (wrong != NULL) return error_set(error, PROBLEM_INVALID_TRANSACTION, "%s", wrong);
  if (method == METHOD_POST && command->lasts_ms == COMMAND_LASTS_KEEP)
    return error_set(error, PROBLEM_INVALID_TRANSACTION,
                     "A new document has no expiry to keep. Use \"expires_in\":\"keep\" in a put operation.");

  op->creates = slice_is(create, "true");
  if (create.at != NULL && (method != METHOD_PATCH || !(op->creates || slice_is(create, "false"))))
    return error_set(error, PROBLEM_INVALID_TRANSACTION,
                     "The field create must be true or false, and only a patch operation takes it.");
  return read_operation_body(x, fields[FIELD_BODY], method, op, error);
}

static struct operation *add_operation(struct transaction *c) {
  struct operation *op = ARRAY_APPEND(c->operations, c->operations_n, c->operations_max);
  *op = (struct operation){0};
  return op;
}

/* Enters the last write into the hash table. Returns an earlier write to the same document, or NULL. The
 * number of writes is limited, so the table is a part of the transaction and never grows. */
static const struct operation *find_duplicate(const struct exchange *x, struct transaction *c) {
  struct operation *op = &c->operations[c->operations_n - 1];
  const struct slice collection = op->command.collection, id = op->command.id;
  const uint64_t hash =
      3 * api_keyed_hash(x->api, collection.at, collection.n) + api_keyed_hash(x->api, id.at, id.n);
  op->same_bucket = c->buckets[hash % BUCKETS];
  c->buckets[hash % BUCKETS] = (uint16_t)c->operations_n;
  while (op->same_bucket != 0) {
    op = &c->operations[op->same_bucket - 1];
    if (slice_equal(op->command.id, id) && slice_equal(op->command.collection, collection)) return op;
  }
  return NULL;
}

static bool reject_surplus(const char *what, unsigned limit, struct error *error) {
  return error_set(error, PROBLEM_INVALID_TRANSACTION,
                   "A transaction can have at most %s %s; split it into several.", GROUPED(limit), what);
}

/* Parses the next operation from validated JSON. */
static bool read_operation(struct exchange *x, struct transaction *c, struct slice value, size_t *budget,
                           struct error *error) {
  struct slice fields[FIELDS_N] = {{0}};
  enum method method = METHODS_N;
  const size_t position = c->parsed_n++;
  if (!read_operation_fields(value, fields, &method, error)) return false;
  if (method >= METHODS_N)
    return error_set(error, PROBLEM_INVALID_TRANSACTION,
                     "An operation's method must be \"put\", \"post\", \"patch\", \"delete\" or \"check\".");
  if (method == METHOD_CHECK) {
    if (position - c->operations_n == CHECKS_MAX) return reject_surplus("checks", CHECKS_MAX, error);
    return checks_add(&c->checks, x, value, position, budget, error);
  }
  if (c->operations_n == COMMAND_TRANSACTION_MAX)
    return reject_surplus("writes", COMMAND_TRANSACTION_MAX, error);

  struct operation *op = add_operation(c);
  op->position = position;
  budget_spend(budget, OPERATION_UNITS);
  if (!read_write(x, fields, method, op, error)) return false;
  c->has_patches = c->has_patches || op->is_patch;
  c->parsed_bytes += op->names.capacity + op->document.own_id.capacity + op->document.storage.capacity;
  const struct operation *other = find_duplicate(x, c);
  return other == NULL ||
         error_set(error, PROBLEM_DUPLICATE_OPERATION,
                   "Operation %zu (the first is 0) targets the same document as this operation; combine "
                   "the two operations into one.",
                   other->position);
}

/* ---- Responses ---- */

/* Adds the index of an invalid operation to its error, if the request is a transaction. */
static void name_invalid_operation(const struct transaction *c, size_t operation, struct error *error) {
  if (!c->is_transaction) return;
  error->has_operation = true;
  error->operation = operation;
}

static enum api_action reject_invalid_operation(struct exchange *x, const struct transaction *c,
                                                size_t operation, struct error *error) {
  name_invalid_operation(c, operation, error);
  return respond_error(&x->response, error);
}

/* Reports a failure. Unless `operation` is REFUSAL_NO_OPERATION, that is a 409 whose body includes the
 * operation's own error. */
static enum api_action respond_failure(struct exchange *x, size_t operation, const struct error *error) {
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

static void append_operation_result(struct bytes *body, const struct command *command,
                                    const struct store_operation *done) {
  array_begin_object(body);
  field_u64(body, "status", (uint64_t)outcome_http_status(done->outcome));
  body_path_append_field(body, command->collection, command->id);
  if (done->record != NULL) {
    field_etag(body, done->record->revision);
    field_name(body, "body");
    bytes_append_slice(body, store_record_body(done->record));
  }
  bytes_append_string(body, "}");
}

static enum api_action respond_success(struct exchange *x, const struct transaction *c,
                                       const struct store_result *result) {
  const struct response *a = &x->response;
  struct bytes body = {0};
  if (!c->is_transaction) return respond_stored_document(x, result, result->outcome == STORE_CREATED);
  assert(result->operations_n == c->operations_n);
  /* The ETag is the new revision, which all written documents share. A retry with the same idempotency key
   * gets it too, in case the client has lost this response. */
  if (x->call->minimal) {
    response_begin(a, 204, CACHE_NO_STORE);
    response_write_etag(a, result->revision);
    http_response_header(a->out, "Preference-Applied", slice_of("return=minimal"));
    response_end_empty(a);
    return API_RESPONDED;
  }
  bytes_append_string(&body, "{\"results\":[");
  for (size_t position = 0, i = 0; position < c->parsed_n; position++) {
    if (i == c->operations_n || c->operations[i].position != position) {
      checks_append_result(c->checks, position - i, &body);
      continue;
    }
    append_operation_result(&body, &c->operations[i].command, &result->operations[i]);
    i++;
  }
  bytes_append_string(&body, "]}");
  response_begin(a, 200, CACHE_NO_STORE);
  response_write_etag(a, result->revision);
  response_end_json(a, &body);
  return API_RESPONDED;
}

/* Like replay_response_if_retry(). The store numbers only the writes, and the client all operations. */
static bool replay_if_retry(struct exchange *x, const struct transaction *c, struct store_result result) {
  if (result.outcome == STORE_REFUSED && result.failed < c->operations_n)
    result.failed = (uint16_t)c->operations[result.failed].position;
  return replay_response_if_retry(&x->response, x->call, &result);
}

/* Returns true if the attempt failed because another write created a document that a patch was to create. */
static bool has_lost_race_to_create(const struct store_result *result, const void *transaction) {
  const struct transaction *c = transaction;
  if (result->outcome != STORE_REFUSED) return result->outcome == STORE_EXISTS && c->has_patches;
  return result->failed_outcome == STORE_EXISTS && c->operations[result->failed].creates;
}

static bool replay_if_key_known(struct exchange *x, const struct transaction *c) {
  struct store_result first;
  if (c->has_patches) idempotency_rekey_after_conflict(x, has_lost_race_to_create, c);
  return idempotency_find_outcome(x, &first) && replay_if_retry(x, c, first);
}

/* ---- Attempts ----
 *
 * One attempt takes a base for each patch, applies the patches, and proposes the results. */

static void end_attempt(struct transaction *c) {
  patcher_close(&c->patcher);
  conformance_close(&c->conformance);
  for (size_t i = 0; i < c->operations_n; i++) {
    struct operation *op = &c->operations[i];
    if (!op->is_patch) continue;
    document_version_unref(&op->base);
    bytes_close(&op->patched);
    op->command.body = (struct slice){0};
    op->command.stamp = 0;
  }
  c->has_bases = false;
  c->at = c->validated_n = 0;
}

static enum api_action start_again(struct exchange *x, struct transaction *c) {
  struct error error;
  end_attempt(c);
  refusal_close(&c->refusal);
  c->stage = STAGE_BUILDING;
  if (++c->attempts < PATCH_ATTEMPTS_MAX) return API_WORKING;
  outcome_to_error(STORE_BASE_MOVED, NULL, &error);
  return respond_error(&x->response, &error);
}

/* Returns true if the client may be told why this attempt has failed. The store of a deposed leader may be
 * outdated: it would say "sold out" after its successor has restocked. */
static bool may_refuse(const struct transaction *c) {
  return c->has_read && c->pending_index == 0;
}

static enum api_action confirm_refusal(struct exchange *x, struct transaction *c) {
  end_attempt(c);
  latches_release(&c->latches);
  c->stage = STAGE_CONFIRMING;
  return c->has_read ? API_WORKING : job_await_linearizable_read(x, &c->job);
}

/* Ends an attempt that the documents do not allow. `operation` is as in respond_failure(). */
static enum api_action refuse(struct exchange *x, struct transaction *c, size_t operation,
                              const struct error *error) {
  if (!may_refuse(c)) return confirm_refusal(x, c);
  if (!refusal_must_be_recorded(x, error)) return respond_failure(x, operation, error);
  c->stage = STAGE_PROPOSED;
  const enum api_action action =
      refusal_record(x, &c->job, &c->refusal, error, operation, !c->is_transaction);
  checks_end_attempt(c->checks, x->replica);
  end_attempt(c);
  latches_release(&c->latches);
  return action;
}

/* A malformed operation is a 400 of the whole transaction. Other errors are nested in transaction_failed. */
static enum api_action refuse_operation(struct exchange *x, struct transaction *c, size_t operation,
                                        struct error *error) {
  const bool is_malformed = problem_status(error->problem) == 400;
  if (is_malformed) name_invalid_operation(c, operation, error);
  return refuse(x, c, c->is_transaction && !is_malformed ? operation : REFUSAL_NO_OPERATION, error);
}

/* Without patches, the size does not depend on the documents. */
static enum api_action refuse_too_large(struct exchange *x, struct transaction *c) {
  struct error error;
  error_set(&error, PROBLEM_TRANSACTION_TOO_LARGE,
            "The documents of one transaction are limited to about %d bytes in total; split the transaction.",
            CORACLE_RAFT_ENTRY_BYTES_MAX);
  error.limit = CORACLE_RAFT_ENTRY_BYTES_MAX;
  return c->has_bases ? refuse(x, c, REFUSAL_NO_OPERATION, &error) : respond_error(&x->response, &error);
}

/* ---- Choosing the bases ---- */

static struct document_version newest_version(struct exchange *x, const struct operation *op) {
  return replica_newest_version(x->replica, op->command.collection, op->command.id);
}

static struct store_record *stored_document(const struct exchange *x, const struct operation *op) {
  return store_get(replica_store(x->replica), op->command.collection, op->command.id);
}

static bool precondition_holds(const struct operation *op, const struct document_version *base) {
  if (!base->is_pending) return store_condition_holds(&op->command, base->record);
  /* A pending revision may still change, so it cannot satisfy If-Match. */
  return op->command.condition != COMMAND_IF_REVISION &&
         store_condition_holds(&op->command, base->revision != 0 ? &(struct store_record){0} : NULL);
}

/* Returns the command to propose. A patch applies only if its base is the current version then. */
static struct command operation_to_command(const struct operation *op) {
  struct command command = op->command;
  if (!op->is_patch) return command;
  command.condition = op->base.revision != 0 ? COMMAND_IF_BASE : COMMAND_CREATE;
  command.revision = op->base.revision;
  command.lasts_ms = patched_document_ttl(command.lasts_ms, op->base.revision != 0, op->base.expires);
  return command;
}

/* Returns true if the patch must not build on its base yet. */
static bool must_wait_for_base(const struct exchange *x, const struct transaction *c,
                               const struct operation *op) {
  /* When one patch of a chain fails, all behind it are computed again. If that happens often, the work would
   * grow with the square of their number. So each further attempt joins only a shorter chain. */
  static const size_t chain_max[] = {SIZE_MAX, 256, 16, 1};
  const size_t last = sizeof chain_max / sizeof *chain_max - 1;
  if (op->base.is_in_batch || op->base.patches_bytes >= CHAIN_BYTES_MAX) return true;
  if (op->base.patches_n >= chain_max[c->attempts < last ? c->attempts : last]) return true;

  /* An expired document is deleted on condition of its revision, which an endless chain would always fail. */
  if (operation_to_command(op).lasts_ms != COMMAND_LASTS_AS_BEFORE) return false;
  const struct store_record *stored = stored_document(x, op);
  return stored != NULL && stored->expires &&
         store_record_expires_ms(stored) < replica_clock_ms(x->replica, x->view->now_ms) &&
         x->view->now_ms < c->began_ms + PATCH_WAIT_MS;
}

/* Returns true if the pending write on which the last attempt has failed may still be applied. */
static bool must_wait_for_pending_base(struct exchange *x, const struct transaction *c) {
  for (size_t i = 0; i < c->operations_n && replica_applied(x->replica) < c->pending_index; i++)
    if (c->operations[i].is_patch && newest_version(x, &c->operations[i]).is_pending) return true;
  return false;
}

/* Requests the latches of the patched documents. From then on the job waits only for working memory, so it
 * counts the size of its results now. */
static void request_latches(struct exchange *x, struct transaction *c) {
  size_t bytes = 0;
  for (size_t i = 0; i < c->operations_n; i++) {
    const struct operation *op = &c->operations[i];
    if (!op->is_patch) continue;
    latches_request(&c->latches, x, op->command.collection, op->command.id);
    bytes += newest_version(x, op).body.n;
  }
  c->reserved_bytes = smaller_of(bytes, CORACLE_RAFT_ENTRY_BYTES_MAX);
}

/* Takes a base for each patch, and checks the preconditions. Sets c->has_bases if the attempt can go on. */
static enum api_action begin_attempt(struct exchange *x, struct transaction *c) {
  const bool builds = c->stage == STAGE_BUILDING;
  struct error error;
  if (replay_if_key_known(x, c)) return API_RESPONDED;
  if (builds && !latches_are_requested(&c->latches)) request_latches(x, c);
  if (!latches_are_granted(&c->latches)) return API_SLEEPING;

  const struct api_view *view = x->view;
  bool waits = builds
                   ? view->is_transferring || (view->role == CORACLE_RAFT_LEADER && !view->committed_own_term)
                   : must_wait_for_pending_base(x, c);
  if (!waits) c->pending_index = 0;
  for (size_t i = 0; i < c->operations_n && !waits; i++) {
    struct operation *op = &c->operations[i];
    if (!op->is_patch) continue;
    op->base = builds ? newest_version(x, op) : document_version_of_record(stored_document(x, op));
    document_version_ref(&op->base);
    if (op->base.is_pending && op->base.entry->index > c->pending_index)
      c->pending_index = op->base.entry->index;
    waits = builds && must_wait_for_base(x, c, op);
  }
  if (waits) {
    end_attempt(c);
    return job_await_next_entry(x, &c->job, PATCH_WAIT_MS);
  }

  for (size_t i = 0; i < c->operations_n; i++) {
    const struct operation *op = &c->operations[i];
    if (!op->is_patch) continue;
    if (op->base.revision == 0 && !op->creates) /* 404 comes before preconditions (RFC 9110, 13.2.1) */
      error_set(&error, PROBLEM_DOCUMENT_NOT_FOUND,
                "There is no document with this id to patch; use PUT to create it.");
    else if (!precondition_holds(op, &op->base))
      outcome_to_error(STORE_PRECONDITION_FAILED, op->base.record, &error);
    else
      continue;
    return refuse_operation(x, c, op->position, &error);
  }
  c->has_bases = true;
  c->patched_bytes = 0;
  return API_WORKING;
}

/* Replaces the bases of an attempt that took several slices by the newest versions. Returns false if a plain
 * write has changed one. The bytes are compared, since a pending revision may have gone to another write. */
static bool refresh_bases(struct exchange *x, struct transaction *c) {
  for (size_t i = 0; i < c->operations_n; i++) {
    struct operation *op = &c->operations[i];
    if (!op->is_patch) continue;
    const struct document_version newest = newest_version(x, op);
    if (newest.is_in_batch || !precondition_holds(op, &newest)) return false;
    if (newest.body.at != op->base.body.at && !slice_equal(newest.body, op->base.body)) return false;
    document_version_ref(&newest);
    document_version_unref(&op->base);
    op->base = newest;
  }
  return true;
}

/* ---- Applying the patches, and proposing ---- */

/* The growth of a pending base is counted already, so a patch adds only its own. */
static uint64_t growth_bytes_of(const struct exchange *x, const struct operation *op,
                                const struct command *command) {
  const bool follows_write = op->base.is_pending && op->base.revision != 0 && !x->view->memory_full;
  if (!follows_write) return write_store_growth_bytes(x, command);
  return command->body.n > op->base.body.n ? command->body.n - op->base.body.n : 0;
}

/* A raise of the protocol version is for good, so a large transaction that would fail must not cause one.
 * Returns its first write whose precondition the stored documents do not meet, with the reason; or NULL. */
static const struct operation *find_failing_write(struct exchange *x, const struct transaction *c,
                                                  const struct command *writes, struct error *error) {
  if (replica_protocol_version(x->replica) >= PROTOCOL_LARGE_TRANSACTIONS) return NULL;
  for (size_t i = 0; i < c->operations_n && c->operations_n > COMMAND_SMALL_TRANSACTION_MAX; i++) {
    const struct operation *op = &c->operations[i];
    const struct store_record *now = stored_document(x, op);
    if (op->is_patch || store_condition_holds(&writes[i], now) || newest_version(x, op).is_pending) continue;
    enum store_outcome why = writes[i].condition == COMMAND_CREATE ? STORE_EXISTS : STORE_PRECONDITION_FAILED;
    if (op->command.type == COMMAND_DELETE) why = delete_outcome_for_client(x->call, why, now);
    outcome_to_error(why, now, error);
    return op;
  }
  return NULL;
}

/* `operations` has room for a command for each write. */
static enum api_action propose(struct exchange *x, struct transaction *c, struct command *operations) {
  struct error error;
  uint64_t growth_bytes = 0;
  for (size_t i = 0; i < c->operations_n; i++) {
    operations[i] = operation_to_command(&c->operations[i]);
    if (!require_protocol_version(x, command_protocol(&operations[i]), &error))
      return reject_invalid_operation(x, c, c->operations[i].position, &error);
    preconditions_allow_delete_404(x, &operations[i]);
    growth_bytes += growth_bytes_of(x, &c->operations[i], &operations[i]);
  }
  struct command transaction = {
      .type = COMMAND_TRANSACTION, .operations = operations, .operations_n = c->operations_n};
  if (c->is_transaction) idempotency_add_key_to_command(x, &transaction);
  if (c->is_transaction && command_size(&transaction) > CORACLE_RAFT_ENTRY_BYTES_MAX)
    return refuse_too_large(x, c);
  const struct operation *failing = find_failing_write(x, c, operations, &error);
  if (failing != NULL) return refuse_operation(x, c, failing->position, &error);
  /* Whether a write grows its document depends on the base. */
  if (c->pending_index != 0 && !write_has_space(x, growth_bytes)) return confirm_refusal(x, c);
  if (!write_require_space(x, growth_bytes)) return API_RESPONDED;
  if (c->stage == STAGE_CONFIRMING) return start_again(x, c); /* the stored documents accept the patches */

  assert(c->stage == STAGE_BUILDING && c->job.proposals_n == 0);
  assert(latches_are_requested(&c->latches) == c->has_patches && latches_are_granted(&c->latches));
  assert(c->checks == NULL || checks_have_attempt(c->checks));
  c->stage = STAGE_PROPOSED;
  const enum api_action action =
      job_propose(x, &c->job, c->is_transaction ? &transaction : &operations[0], growth_bytes);
  checks_end_attempt(c->checks, x->replica); /* another proposal must check again */
  end_attempt(c);
  latches_release(&c->latches);
  return action;
}

/* A schema that is not applied yet may never be committed, so a refusal waits for it. */
static enum api_action refuse_violation(struct exchange *x, struct transaction *c, struct operation *op,
                                        struct error *error) {
  struct bytes *text = c->is_transaction ? &op->document.storage : &c->text;
  if (op->is_patch) text = &op->patched;
  if (document_try_other_id(&op->id_choice, text, &op->command, error)) return API_WORKING;
  if (op->is_patch) patch_explain_violation(op->patch, error);
  const struct document_version schema = replica_newest_schema(x->replica, op->command.collection);
  if (!schema.is_pending) return refuse_operation(x, c, op->position, error);
  c->blocking_index = schema.revision;
  c->blocking_order = replica_proposal_order(x->replica);
  return confirm_refusal(x, c);
}

static enum api_action validate_and_propose(struct exchange *x, struct transaction *c, bool has_old_bases,
                                            size_t *budget) {
  const bool is_resumed = c->validated_n > 0;
  struct error error;
  for (; c->validated_n < c->operations_n; c->validated_n++) {
    struct operation *op = &c->operations[c->validated_n];
    const enum schema_result result = conformance_step(&c->conformance, x, &op->command, budget, &error);
    if (result == SCHEMA_MORE) return API_WORKING;
    if (result == SCHEMA_INVALID) return refuse_violation(x, c, op, &error);
  }
  /* A schema may have changed since an earlier slice. Otherwise this pass only compares stamps. */
  c->validated_n = 0;
  if (is_resumed) return validate_and_propose(x, c, has_old_bases, budget);

  budget_spend(budget, c->operations_n * LOOKUP_UNITS);
  if (has_old_bases && !refresh_bases(x, c)) return start_again(x, c);
  struct command *operations = memory_alloc(c->operations_n * sizeof *operations);
  const enum api_action action = propose(x, c, operations);
  free(operations);
  return action;
}

static enum api_action apply_patches(struct exchange *x, struct transaction *c, size_t *budget) {
  const bool is_resumed = c->has_bases;
  struct error error;
  if (!is_resumed) {
    const enum api_action action = begin_attempt(x, c);
    budget_spend(budget, c->operations_n * LOOKUP_UNITS);
    if (!c->has_bases) return action;
  }
  if (x->view->memory_full && !write_require_space(x, 1)) return API_RESPONDED; /* patching needs memory */
  for (const size_t first = c->at; c->at < c->operations_n; c->at++) {
    struct operation *op = &c->operations[c->at];
    if (!op->is_patch) continue;
    if (*budget == 0 && c->at > first) return API_WORKING;
    const struct patch_input input = {.kind = op->kind,
                                      .is_plain = op->is_plain,
                                      .patch = op->patch,
                                      .collection = op->command.collection,
                                      .id = op->command.id,
                                      .document = op->base.revision != 0 ? op->base.body : slice_of("{}")};
    const enum json_patch_progress progress =
        patcher_step(&c->patcher, x, &input, &op->patched, budget, &error);
    if (progress == JSON_PATCH_MORE) return API_WORKING;
    if (progress == JSON_PATCH_FAILED)
      return error.problem == PROBLEM_BUSY ? respond_error(&x->response, &error)
                                           : refuse_operation(x, c, op->position, &error);
    op->command.body = slice_of_bytes(&op->patched);
    op->id_choice = c->patcher.has_inserted_id ? ID_INSERTED : ID_GIVEN;
    c->patched_bytes += op->command.body.n; /* all results must fit into one log entry */
    if (c->patched_bytes > CORACLE_RAFT_ENTRY_BYTES_MAX) return refuse_too_large(x, c);
  }
  return validate_and_propose(x, c, is_resumed && c->stage == STAGE_BUILDING, budget);
}

/* ---- Checks ---- */

static enum api_action respond_checks_starved(struct exchange *x) {
  return respond_problem(&x->response, PROBLEM_WRITE_CONFLICT,
                         "Other writes that might change the checked reads kept arriving, so nothing has "
                         "taken effect. Try again, or check a narrower read.");
}

/* Ends an attempt that cannot keep up with the log. */
static enum api_action continue_following(struct exchange *x, struct transaction *c) {
  if (c->behind_until_ms == 0) c->behind_until_ms = x->view->now_ms + WAIT_DEFAULT_MS;
  return x->view->now_ms < c->behind_until_ms ? API_WORKING : respond_checks_starved(x);
}

static enum api_action await_index(struct exchange *x, struct transaction *c) {
  c->awaits_index = true;
  if (x->view->now_ms < c->began_ms + WAIT_DEFAULT_MS) return job_await_next_entry(x, &c->job, INDEX_POLL_MS);
  return respond_problem(&x->response, PROBLEM_BUSY,
                         "An index of a checked collection is still being built, so nothing has taken "
                         "effect; try again.");
}

/* Ends an attempt whose checks do not hold. A refusal needs a linearizable read, so a job that must wait
 * for a write makes that read meanwhile: the write will probably fail the check. */
static enum api_action stop_at_checks(struct exchange *x, struct transaction *c, enum checks_verdict verdict,
                                      struct checks_outcome *outcome) {
  checks_end_attempt(c->checks, x->replica);
  end_attempt(c);
  latches_release(&c->latches);
  if (verdict == CHECKS_LACK_INDEX) return await_index(x, c);
  if (verdict == CHECKS_REJECTED) return reject_invalid_operation(x, c, outcome->position, &outcome->error);
  if (verdict == CHECKS_BLOCKED) {
    if (++c->check_attempts == CHECK_ATTEMPTS_MAX || x->view->now_ms >= c->began_ms + WAIT_DEFAULT_MS)
      return respond_checks_starved(x);
    c->blocking_index = outcome->index;
    c->blocking_order = replica_proposal_order(x->replica);
  }
  if (!c->has_read) return job_await_linearizable_read(x, &c->job);
  if (verdict == CHECKS_BLOCKED) return API_WORKING;
  if (c->operations_n == 0) return respond_failure(x, outcome->position, &outcome->error);
  c->pending_index = 0; /* the check has failed on stored documents */
  return refuse(x, c, outcome->position, &outcome->error);
}

static enum api_action check_and_write(struct exchange *x, struct transaction *c, size_t *budget) {
  const bool begins = c->checks != NULL && !checks_have_attempt(c->checks);
  if (begins && replay_if_key_known(x, c)) return API_RESPONDED;
  if (replica_applied(x->replica) < c->blocking_index &&
      replica_proposal_order(x->replica) == c->blocking_order)
    return job_await_next_entry(x, &c->job, PATCH_WAIT_MS);
  c->blocking_index = 0;
  if (c->awaits_index && checks_lack_index(c->checks, replica_store(x->replica))) return await_index(x, c);
  c->awaits_index = false;

  if (c->checks != NULL) {
    const bool has_writes = c->operations_n > 0;
    struct checks_outcome outcome;
    if (!has_writes && !c->has_read) return job_await_linearizable_read(x, &c->job);
    const enum checks_verdict verdict = checks_step(c->checks, x, has_writes, budget, &outcome);
    if (verdict == CHECKS_FOLLOWING) return continue_following(x, c);
    c->behind_until_ms = 0;
    x->call->job_kind = verdict == CHECKS_EVALUATING ? JOB_SCAN : JOB_UNLIMITED;
    if (verdict == CHECKS_EVALUATING) return API_WORKING;
    if (verdict != CHECKS_HOLD) return stop_at_checks(x, c, verdict, &outcome);
    if (!has_writes) return respond_success(x, c, &(struct store_result){.revision = outcome.index});
  }
  if (c->has_patches) return apply_patches(x, c, budget);
  return replay_if_key_known(x, c) ? API_RESPONDED : validate_and_propose(x, c, false, budget);
}

/* ---- The job ---- */

static enum api_action read_operations(struct exchange *x, struct transaction *c, size_t *budget) {
  struct slice value;
  struct error error;
  while (json_next_element(&c->left, &value)) {
    if (!read_operation(x, c, value, budget, &error))
      return reject_invalid_operation(x, c, c->parsed_n - 1, &error);
    budget_spend(budget, value.n);
    if (*budget == 0) return API_WORKING;
  }
  if (c->parsed_n == 0)
    return respond_problem(&x->response, PROBLEM_INVALID_TRANSACTION, "A transaction needs an operation.");
  /* Checks count too: a retry may reach any member as its leader, and an older one would reject it. */
  if (c->parsed_n > COMMAND_SMALL_TRANSACTION_MAX &&
      !require_protocol_version(x, PROTOCOL_LARGE_TRANSACTIONS, &error))
    return respond_error(&x->response, &error);
  c->stage = STAGE_BUILDING;
  return check_and_write(x, c, budget);
}

/* Patched documents count twice: for the log and for the response. */
static void count_memory(struct transaction *c) {
  const size_t working_bytes = c->patcher.text_bytes + 2 * c->patched_bytes;
  c->job.bytes = c->operations_max * sizeof c->operations[0] + c->text.capacity + c->parsed_bytes +
                 checks_memory_bytes(c->checks) + conformance_memory_bytes(&c->conformance) +
                 (working_bytes > 2 * c->reserved_bytes ? working_bytes : 2 * c->reserved_bytes);
}

static enum api_action step(struct exchange *x, struct job *job, size_t *budget) {
  struct transaction *c = CONTAINER_OF(job, struct transaction, job);
  const enum api_action action =
      c->stage == STAGE_PARSING ? read_operations(x, c, budget) : check_and_write(x, c, budget);
  if (c->operations_n > 0 && checks_have_attempt(c->checks)) checks_keep_log(c->checks, x->replica);
  count_memory(c);
  return action;
}

/* Checks are evaluated before latches are requested, so nobody waits behind a job that waits for a slot. */
static void postpone(struct exchange *x, struct job *job) {
  struct transaction *c = CONTAINER_OF(job, struct transaction, job);
  assert(!latches_are_requested(&c->latches) && !c->has_bases);
  checks_end_attempt(c->checks, x->replica);
  count_memory(c);
}

/* Continues after a linearizable read, or after a wait for the next log entry. */
static enum api_action resume(struct exchange *x, struct transaction *c, enum replica_verdict verdict) {
  const bool was_linearizable = x->call->read.linearizable;
  if (verdict == REPLICA_READABLE) {
    c->has_read = c->has_read || was_linearizable;
    return API_WORKING;
  }
  if (was_linearizable || verdict != REPLICA_TOO_LATE) return job_respond_read_failed(x, verdict);
  if (c->awaits_index || x->view->now_ms < c->began_ms + WAIT_DEFAULT_MS) return API_WORKING;
  if (c->blocking_index != 0 && c->checks != NULL) return respond_checks_starved(x);
  if (c->blocking_index != 0)
    return respond_problem(
        &x->response, PROBLEM_BUSY,
        "The collection's new schema is not committed yet, so nothing was stored; try again.");
  return respond_problem(&x->response, PROBLEM_WRITE_CONFLICT,
                         "This patch waited too long for other patches of the same document, so nothing "
                         "has taken effect; try again.");
}

static enum api_action result(struct exchange *x, struct job *job, struct replica_result *reply) {
  struct transaction *c = CONTAINER_OF(job, struct transaction, job);
  const struct store_result *stored = &reply->store;
  if (c->stage != STAGE_PROPOSED) return resume(x, c, reply->verdict);
  if (reply->verdict != REPLICA_APPLIED) return respond_write_unconfirmed(&x->response, reply->verdict);
  if (has_lost_race_to_create(stored, c)) return start_again(x, c);
  if (replay_if_retry(x, c, *stored)) return API_RESPONDED;
  if (c->refusal.error != NULL) return respond_failure(x, c->refusal.operation, c->refusal.error);
  if (stored->outcome == STORE_BASE_MOVED) return start_again(x, c);
  const bool is_put = !c->is_transaction && !c->has_patches;
  if (is_put || outcome_is_violation(stored->outcome)) return respond_to_write_result(x, reply);
  if (stored->outcome != STORE_REFUSED) return respond_success(x, c, stored);

  struct error error;
  const struct store_record *current = stored->operations[stored->failed].record;
  enum store_outcome outcome = stored->failed_outcome;
  if (c->operations[stored->failed].command.type == COMMAND_DELETE)
    outcome = delete_outcome_for_client(x->call, outcome, current);
  outcome_to_error(outcome, current, &error);
  return respond_failure(x, c->operations[stored->failed].position, &error);
}

static void release(struct job *job) {
  struct transaction *c = CONTAINER_OF(job, struct transaction, job);
  latches_release(&c->latches);
  end_attempt(c);
  for (size_t i = 0; i < c->operations_n; i++) {
    bytes_close(&c->operations[i].names);
    new_document_close(&c->operations[i].document);
  }
  checks_free(c->checks, job->replica);
  refusal_close(&c->refusal);
  bytes_close(&c->text);
  free(c->operations);
  free(c);
}

/* ---- The endpoints ---- */

static const struct job_type change_type = {step, result, release};

static struct transaction *transaction_new(struct exchange *x, struct slice text, size_t buckets_n) {
  struct transaction *c = memory_zalloc(sizeof *c + buckets_n * sizeof c->buckets[0]);
  bytes_append_slice(&c->text, text);
  c->began_ms = x->view->now_ms;
  count_memory(c);
  return c;
}

/* `text` is the patch, or the document. */
static struct transaction *single_write_new(struct exchange *x, const struct command *command,
                                            struct slice text) {
  struct transaction *c = transaction_new(x, text, 0);
  struct operation *op = add_operation(c);
  bytes_append_slice(&op->names, command->collection);
  bytes_append_slice(&op->names, command->id);
  const char *names = (const char *)op->names.data;
  op->command = *command;
  op->command.collection = (struct slice){names, command->collection.n};
  op->command.id = (struct slice){names + command->collection.n, command->id.n};
  count_memory(c);
  c->stage = STAGE_BUILDING;
  return c;
}

enum api_action transaction_begin_put(struct exchange *x, const struct command *command) {
  struct transaction *c = single_write_new(x, command, command->body);
  c->operations[0].command.body = slice_of_bytes(&c->text);
  if (x->body_id.at == NULL || json_type(x->body_id) == JSON_NULL) c->operations[0].id_choice = ID_INSERTED;
  return job_begin(x, &c->job, &change_type);
}

enum api_action transaction_begin_patch(struct exchange *x, const struct command *command,
                                        enum json_patch_kind kind, bool is_plain, bool creates) {
  struct transaction *c = single_write_new(x, command, json_trim(x->body));
  struct operation *op = &c->operations[0];
  op->is_patch = c->has_patches = true;
  op->kind = kind;
  op->patch = slice_of_bytes(&c->text);
  op->is_plain = is_plain;
  op->creates = creates;
  return job_begin(x, &c->job, &change_type);
}

static bool find_operations(struct exchange *x, struct slice text, struct slice *operations) {
  struct slice name, other;
  if (json_type(text) == JSON_OBJECT) {
    struct json_cursor cursor = json_open(text);
    if (json_next_member(&cursor, &name, operations) &&
        json_strings_equal(name, slice_of("\"operations\"")) && json_type(*operations) == JSON_ARRAY &&
        !json_next_member(&cursor, &name, &other))
      return true;
  }
  return reject_request(x, PROBLEM_INVALID_TRANSACTION,
                        "A transaction must be {\"operations\": [...]}, without other fields.");
}

enum api_action transaction_post(struct exchange *x) {
  struct slice operations = {0};
  if (!preconditions_require_none(x,
                                  "A transaction takes no If-Match or If-None-Match header; use if_match and "
                                  "if_none_match in its operations.") ||
      !body_require_json(x))
    return API_RESPONDED;
  struct transaction *c = transaction_new(x, json_trim(x->body), BUCKETS);
  c->job.postpone = postpone;
  c->is_transaction = true;
  if (!find_operations(x, slice_of_bytes(&c->text), &operations) || !idempotency_claim_key(x, NULL)) {
    release(&c->job);
    return API_RESPONDED;
  }
  c->left = json_open(operations);
  return job_begin(x, &c->job, &change_type);
}
