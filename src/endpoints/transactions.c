/* PATCH (RFC 5789) and transactions, whose operations take effect together or not at all. A PATCH is a
 * transaction with one operation and a different response.
 *
 * The leader applies the patches to the documents as of one revision, and proposes the results on condition
 * that those documents are unchanged. If one has changed, it starts again. The documents come from a
 * linearizable read, so an error that never reaches the log (404, 412, 422) is as reliable as a read.
 *
 * A patch that changes nothing still counts as a write, like a PUT of the same bytes. Clients disagree on
 * when two documents are equal, and one more revision does no harm. */
#include <assert.h>
#include <stdlib.h>

#include "api/access.h"
#include "api/content.h"
#include "api/job.h"
#include "api/parameters.h"
#include "api/writes.h"
#include "base/memory.h"
#include "endpoints/endpoints.h"
#include "write/document.h"
#include "write/patch.h"

enum {
  OPERATION_UNITS = 1024, /* cost of parsing one operation, as bytes of JSON parsed */
  PATCH_WAIT_MS = 200,    /* longest single wait for another patch of the same document */
};

/* One operation of a transaction. For a patch, the command has no body until the patch has been applied. */
struct operation {
  struct command command;       /* points into the request text, `names`, `document` and `patched` */
  struct bytes names;           /* the collection name followed by the id; owned */
  struct new_document document; /* the document of a put or post */

  bool is_patch;             /* if so, the precondition in `command` is checked against `base` */
  enum json_patch_kind kind; /* merge patch or JSON patch */
  struct slice patch;        /* points into the request text */
  bool is_plain;             /* the patch was sent as plain application/json */
  bool creates;              /* ?create=true: a missing document is patched as if it were {} */
  struct store_record *base; /* a reference to the document being patched, or NULL */
  uint64_t base_revision;    /* revision of `base` when the patch was proposed, or 0 */
  struct list_link proposed; /* links the patch into the table of proposed, unapplied patches */
  struct bytes patched;      /* the document after the patch; owned */
};

enum wait_reason { AWAITED_READ, AWAITED_OTHER, AWAITED_OUTCOME };

struct transaction {
  struct job job;
  struct bytes text;       /* a copy of the request body; owned */
  bool is_transaction;     /* false for a PATCH, which has one operation */
  struct json_cursor left; /* the operations that are not parsed yet */
  bool is_parsed;          /* all operations are parsed */
  enum wait_reason awaited; /* what the job waits for: a read, another patch, or its own proposal */
  unsigned attempts;        /* how often a conflicting write has forced the patches to be redone */
  size_t at;               /* index of the operation being patched */
  size_t patched_bytes;    /* total size of the documents patched so far */
  struct patcher patcher;  /* applies the patch of operation `at` */
  uint64_t deadline_ms;    /* the job waits for other patches of its documents until this time */
  size_t operations_n;
  struct operation operations[]; /* room for one operation (PATCH) or COMMAND_TRANSACTION_MAX */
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
  FIELD_BODY,
  FIELDS_N
};

enum method { METHOD_PUT, METHOD_POST, METHOD_PATCH, METHOD_DELETE, METHODS_N };

static const char *const method_names[METHODS_N] = {"put", "post", "patch", "delete"};

static bool read_operation_fields(struct slice value, struct slice fields[FIELDS_N], struct error *error) {
  static const char *const names[FIELDS_N] = {"\"method\"",        "\"path\"",       "\"if_match\"",
                                              "\"if_none_match\"", "\"expires_in\"", "\"body\""};
  enum { NAME_BYTES_MAX = 2 + 6 * (sizeof "if_none_match" - 1) }; /* longest name if all \u-escaped */
  struct slice name, field;
  if (json_type(value) != JSON_OBJECT)
    return error_set(error, PROBLEM_INVALID_TRANSACTION,
                     "Each operation of a transaction must be a JSON object.");
  struct json_cursor cursor = json_open(value);
  while (json_next_member(&cursor, &name, &field)) {
    size_t i = name.n <= NAME_BYTES_MAX ? 0 : FIELDS_N;
    while (i < FIELDS_N && !json_strings_equal(name, slice_of(names[i]))) i++;
    if (i == FIELDS_N)
      return error_set(error, PROBLEM_INVALID_TRANSACTION,
                       "An operation has the unknown field %.*s; the valid fields are method, path, "
                       "if_match, if_none_match, expires_in and body.",
                       (int)(name.n < 32 ? name.n : 32), name.at);
    fields[i] = field;
  }
  return true;
}

/* Percent-decodes one path segment. Returns false for an invalid escape, or an unescaped /, ? or #. */
static bool decode_segment(struct slice segment, struct bytes *out) {
  for (size_t i = 0; i < segment.n; i++) {
    char c = segment.at[i];
    if (c == '/' || c == '?' || c == '#') return false;
    if (c == '%') {
      const int high = i + 2 < segment.n ? hex_digit(segment.at[i + 1]) : -1;
      const int low = i + 2 < segment.n ? hex_digit(segment.at[i + 2]) : -1;
      if (high < 0 || low < 0) return false;
      c = (char)(high << 4 | low);
      i += 2;
    }
    bytes_append(out, &c, 1);
  }
  return true;
}

/* Parses COLLECTION/ID, or just COLLECTION, escaped as in a URL. A full URL path is accepted too, even with a
 * proxy's prefix. */
static bool read_operation_path(struct slice value, bool has_id, struct operation *op, struct error *error) {
  static const char prefix[] = "/v1/collections/";
  struct bytes text = {0};
  if (value.at != NULL && json_type(value) == JSON_STRING) json_decode(value, &text);
  struct slice path = slice_of_bytes(&text);
  const char *at = path.n > 0 && path.at[0] == '/' ? memmem(path.at, path.n, prefix, strlen(prefix)) : NULL;
  if (at != NULL)
    path = (struct slice){at + strlen(prefix), path.n - (size_t)(at - path.at) - strlen(prefix)};
  const char *slash = path.n > 0 ? memchr(path.at, '/', path.n) : NULL;
  const size_t n = slash != NULL ? (size_t)(slash - path.at) : path.n;
  bool is_path =
      text.n > 0 && (slash != NULL) == has_id && decode_segment((struct slice){path.at, n}, &op->names);
  const size_t collection_bytes = op->names.n;
  if (is_path && has_id) is_path = decode_segment((struct slice){slash + 1, path.n - n - 1}, &op->names);
  bytes_close(&text);
  if (!is_path)
    return error_set(
        error, PROBLEM_INVALID_TRANSACTION, "%s",
        has_id ? "The path of this operation must be COLLECTION/ID, escaped as in a URL, such as \"items/1\"."
               : "The path of a post operation must be a collection name without an id, such as \"items\".");
  const struct slice names = slice_of_bytes(&op->names);
  op->command.collection = (struct slice){names.at, collection_bytes};
  if (has_id) op->command.id = (struct slice){names.at + collection_bytes, names.n - collection_bytes};
  if (!collection_name_is_valid(op->command.collection))
    return error_set(error, PROBLEM_INVALID_COLLECTION, "%s", invalid_collection_detail);
  if (has_id && !document_id_is_valid(op->command.id))
    return error_set(error, PROBLEM_INVALID_ID, "%s", invalid_id_detail);
  return true;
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

/* Returns false if the object is obviously not a merge patch, but a JSON patch operation or a MongoDB update.
 * Merging would store its operators as fields. The error shows the correct request, and ends with
 * `override_hint`, which tells the client what to do if it does mean such fields. */
static bool check_is_merge_patch(struct slice patch, const char *override_hint, struct error *error) {
  enum { INSPECTED_MAX = 8 }; /* number of fields to inspect; other kinds of patches have few */
  static const char *const operations[] = {"\"add\"",  "\"remove\"", "\"replace\"",  "\"move\"",
                                           "\"copy\"", "\"test\"",   "\"increment\""};
  static const struct {
    const char *name, *equivalent;
  } updates[] = {
      /* MongoDB's update operators, and their equivalents here */
      {"\"$set\"", "the fields directly: {\"name\":\"New\"}"},
      {"\"$unset\"", "null for the field: {\"name\":null}"},
      {"\"$inc\"", "[{\"op\":\"increment\",\"path\":\"/count\",\"value\":1}]"},
      {"\"$push\"", "[{\"op\":\"add\",\"path\":\"/list/-\",\"value\":\"New\"}]"},
      {"\"$addToSet\"", "[{\"op\":\"add\",\"path\":\"/list/-\",\"value\":\"New\"}]"},
      {"\"$pop\"", "[{\"op\":\"remove\",\"path\":\"/list/0\"}]"},
      {"\"$pull\"", "[{\"op\":\"remove\",\"path\":\"/list/0\"}]"},
      {"\"$rename\"", "[{\"op\":\"move\",\"from\":\"/old\",\"path\":\"/new\"}]"},
  };
  struct json_cursor cursor = json_open(patch);
  struct slice name, value;
  bool has_op = false, has_path = false;
  for (int i = 0; i < INSPECTED_MAX && json_next_member(&cursor, &name, &value); i++) {
    const bool is_op = slice_is(name, "\"op\"");
    for (size_t o = 0; is_op && o < sizeof operations / sizeof *operations; o++)
      has_op = has_op || slice_is(value, operations[o]);
    has_path = has_path || (slice_is(name, "\"path\"") && value.n > 1 && value.at[1] == '/');
    for (size_t u = 0; u < sizeof updates / sizeof *updates; u++)
      if (slice_is(name, updates[u].name))
        return error_set(error, PROBLEM_INVALID_PATCH,
                         "%s is not an operator in a merge patch, and would become a field of the document. "
                         "Send %s. If you do mean a field of that name, %s.",
                         updates[u].name, updates[u].equivalent, override_hint);
  }
  if (!has_op || !has_path) return true;
  return error_set(
      error, PROBLEM_INVALID_PATCH,
      "A JSON patch operation must be inside an array: send [%.*s%s]. PowerShell drops the brackets of an "
      "array with one element. If \"op\" and \"path\" are fields of the document, %s.",
      (int)(patch.n < 200 ? patch.n : 0), patch.at, patch.n < 200 ? "" : "{...}", override_hint);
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
      return check_is_merge_patch(value, "add the field with a JSON patch", error);
    return error_set(error, PROBLEM_INVALID_TRANSACTION,
                     "The body of a patch must be an object (a merge patch) or an array (a JSON patch).");
  }
  const struct slice id = method == METHOD_POST ? (struct slice){0} : op->command.id;
  if (!new_document_prepare(x, value, document_find_id(value), op->command.collection, id, &op->document,
                            error))
    return false;
  op->command.id = op->document.id;
  op->command.body = op->document.text;
  return true;
}

/* Parses one operation from validated JSON. release() frees the operation even if this fails. */
static bool read_operation(struct exchange *x, struct slice value, struct operation *op,
                           struct error *error) {
  struct slice fields[FIELDS_N] = {{0}};
  struct command *command = &op->command;
  if (!read_operation_fields(value, fields, error)) return false;

  struct bytes text = {0};
  size_t method = METHODS_N;
  if (fields[FIELD_METHOD].at != NULL && json_type(fields[FIELD_METHOD]) == JSON_STRING) {
    json_decode(fields[FIELD_METHOD], &text);
    method = 0;
    while (method < METHODS_N && !slice_is_caseless(slice_of_bytes(&text), method_names[method])) method++;
    bytes_close(&text);
  }
  if (method == METHODS_N)
    return error_set(error, PROBLEM_INVALID_TRANSACTION,
                     "An operation's method must be \"put\", \"post\", \"patch\" or \"delete\".");

  if (!read_operation_path(fields[FIELD_PATH], method != METHOD_POST, op, error)) return false;
  if (!access_check(x, NEED_WRITE, command->collection, error)) return false;
  command->type = method == METHOD_DELETE ? COMMAND_DELETE : COMMAND_PUT;
  command->condition = method == METHOD_POST ? COMMAND_CREATE : COMMAND_ALWAYS;
  if (!read_preconditions(fields, command, error)) return false;

  const struct slice expires_in = fields[FIELD_EXPIRES_IN];
  if (expires_in.at != NULL && method == METHOD_DELETE)
    return error_set(error, PROBLEM_INVALID_TRANSACTION,
                     "A delete operation takes no expires_in. On a put, post or patch, expires_in must "
                     "be " EXPIRES_IN_ALLOWED ".");
  if (expires_in.at != NULL && !parse_ttl_seconds(expires_in, &command->lasts_ms))
    return error_set(error, PROBLEM_INVALID_TRANSACTION,
                     "expires_in is %.*s; it must be " EXPIRES_IN_ALLOWED ".",
                     (int)(expires_in.n < 32 ? expires_in.n : 32), expires_in.at);
  return read_operation_body(x, fields[FIELD_BODY], (enum method)method, op, error);
}

static bool have_same_document(const struct operation *a, const struct operation *b) {
  return slice_equal(a->command.id, b->command.id) &&
         slice_equal(a->command.collection, b->command.collection);
}

/* ---- Responses ---- */

/* Responds with an error about an invalid operation, and gives its index in a transaction. */
static enum api_action reject_invalid_operation(struct exchange *x, const struct transaction *c,
                                                size_t operation, struct error *error) {
  if (c->is_transaction) {
    error->has_operation = true;
    error->operation = operation;
  }
  return respond_error(&x->response, error);
}

/* Reports a failed operation. A transaction gets a 409 whose body includes the operation's own error. */
static enum api_action respond_operation_failed(struct exchange *x, const struct transaction *c,
                                                size_t operation, struct error *error) {
  const struct response *a = &x->response;
  struct bytes body = {0}, inner = {0};
  const bool is_malformed = problem_status(error->problem) == 400;
  if (!c->is_transaction || is_malformed) return reject_invalid_operation(x, c, operation, error);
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

static enum api_action reject_too_large(struct exchange *x) {
  struct error error;
  error_set(&error, PROBLEM_TRANSACTION_TOO_LARGE,
            "The documents of one transaction are limited to about %d bytes in total; split the transaction.",
            CORACLE_RAFT_ENTRY_BYTES_MAX);
  error.limit = CORACLE_RAFT_ENTRY_BYTES_MAX;
  return respond_error(&x->response, &error);
}

static void append_operation_result(struct bytes *body, const struct command *command,
                                    const struct store_operation *done) {
  struct bytes path = {0};

  percent_encode(&path, command->collection);
  bytes_append_string(&path, "/");
  percent_encode(&path, command->id);
  array_begin_object(body);
  field_u64(body, "status", (uint64_t)outcome_http_status(done->outcome));
  field_string(body, "path", slice_of_bytes(&path));
  if (done->record != NULL) {
    field_etag(body, done->record->revision);
    field_name(body, "body");
    bytes_append_slice(body, store_record_body(done->record));
  }
  bytes_append_string(body, "}");
  bytes_close(&path);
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
  for (size_t i = 0; i < result->operations_n; i++)
    append_operation_result(&body, &c->operations[i].command, &result->operations[i]);
  bytes_append_string(&body, "]}");
  response_begin(a, 200, CACHE_NO_STORE);
  response_write_etag(a, result->revision);
  response_end_json(a, &body);
  return API_RESPONDED;
}

/* ---- Concurrent patches of one document ----
 *
 * If several patches of one document are in the log at once, only the first succeeds, and the others must be
 * applied again. To avoid that wasted work, patches wait for each other on the leader. */

/* Returns the document's revision, or 0 if it is missing. No document has revision 0. */
static uint64_t revision_of(const struct store_record *record) {
  return record != NULL ? record->revision : 0;
}

enum { PROPOSED_BUCKETS = 256 };

static void patch_table_init(const struct api *api, void *state) {
  (void)api;
  for (size_t i = 0; i < PROPOSED_BUCKETS; i++) list_init((struct list *)state + i);
}

/* Returns the bucket for the operation's document in the hash table of proposed, unapplied patches. */
static struct list *patch_table_bucket(struct api *api, const struct operation *op) {
  static const struct endpoint_state_type type = {PROPOSED_BUCKETS * sizeof(struct list), patch_table_init};
  struct list *buckets = api_endpoint_state(api, &type);
  return &buckets[api_keyed_hash(api, op->names.data, op->names.n) % PROPOSED_BUCKETS];
}

/* Returns true if another request has proposed a patch of the same revision of one of these documents, so
 * that this one would conflict. A patch of an older revision cannot conflict any more, and is ignored. */
static bool has_conflicting_proposal(struct exchange *x, const struct transaction *c) {
  for (size_t i = 0; i < c->operations_n; i++) {
    const struct operation *op = &c->operations[i];
    if (!op->is_patch) continue;
    const struct list *bucket = patch_table_bucket(x->api, op);
    for (struct list_link *link = list_first(bucket); link != NULL; link = list_next(bucket, link)) {
      const struct operation *other = CONTAINER_OF(link, struct operation, proposed);
      if (other->base_revision == revision_of(op->base) && have_same_document(other, op)) return true;
    }
  }
  return false;
}

static void unlink_proposed_patches(struct transaction *c) {
  for (size_t i = 0; i < c->operations_n; i++)
    if (list_is_linked(&c->operations[i].proposed)) list_remove(&c->operations[i].proposed);
}

/* ---- Applying the patches, and proposing ----
 *
 * One attempt applies all patches to the documents as of one revision. If any of them changes meanwhile, a
 * new attempt starts. */

static void end_patch_attempt(struct transaction *c) {
  patcher_close(&c->patcher);
  for (size_t i = 0; i < c->operations_n; i++) {
    store_record_unref(c->operations[i].base);
    c->operations[i].base = NULL;
  }
}

/* Starts an attempt to apply the patches, by taking references to their documents as they are now. */
static enum api_action begin_patch_attempt(struct exchange *x, struct transaction *c) {
  if (c->operations[0].creates) idempotency_rekey_after_conflict(x);
  if (replay_response_if_key_known(x)) return API_RESPONDED;
  for (size_t i = 0; i < c->operations_n; i++) {
    struct operation *op = &c->operations[i];
    struct error error;
    if (!op->is_patch) continue;
    struct store_record *base = store_get(replica_store(x->replica), op->command.collection, op->command.id);
    if (base == NULL && !op->creates) { /* 404 comes before preconditions (RFC 9110, 13.2.1) */
      error_set(&error, PROBLEM_DOCUMENT_NOT_FOUND,
                "There is no document with this id to patch; use PUT to create it.");
      return respond_operation_failed(x, c, i, &error);
    }
    if (!store_condition_holds(&op->command, base)) {
      outcome_to_error(STORE_PRECONDITION_FAILED, base, &error);
      return respond_operation_failed(x, c, i, &error);
    }
    if (base != NULL) op->base = store_record_ref(base);
  }
  c->at = 0;
  c->patched_bytes = 0;
  return API_WORKING;
}

/* Starts a new attempt after a conflict, without a new read: the store already has the conflicting write. */
static enum api_action retry_after_conflict(struct exchange *x, struct transaction *c) {
  end_patch_attempt(c);
  if (++c->attempts < PATCH_ATTEMPTS_MAX) return begin_patch_attempt(x, c);
  struct error error;
  outcome_to_error(STORE_BASE_MOVED, NULL, &error);
  return respond_error(&x->response, &error);
}

/* Returns the command to propose. A patch applies only if its document is unchanged, or still missing.
 * Without expires_in, a patch keeps the document's time to live. The command says so only if the document
 * does expire, because older nodes cannot read that flag. */
static struct command operation_to_command(const struct operation *op) {
  struct command command = op->command;
  if (!op->is_patch) return command;
  if (op->base == NULL) {
    command.condition = COMMAND_CREATE;
    return command;
  }
  command.condition = COMMAND_IF_BASE;
  command.revision = op->base->revision;
  if (command.lasts_ms == 0 && store_record_expires_ms(op->base) > 0)
    command.lasts_ms = COMMAND_LASTS_AS_BEFORE;
  return command;
}

static enum api_action propose(struct exchange *x, struct transaction *c) {
  struct command operations[COMMAND_TRANSACTION_MAX];
  struct error error;
  uint64_t growth_bytes = 0;
  for (size_t i = 0; i < c->operations_n; i++)
    if (!require_protocol_version(x, command_protocol(&c->operations[i].command), &error))
      return reject_invalid_operation(x, c, i, &error);
  for (size_t i = 0; i < c->operations_n; i++) {
    operations[i] = operation_to_command(&c->operations[i]);
    preconditions_allow_delete_404(x, &operations[i]);
    growth_bytes += write_store_growth_bytes(x, &operations[i]);
  }
  struct command transaction = {
      .type = COMMAND_TRANSACTION, .operations = operations, .operations_n = c->operations_n};
  idempotency_add_key_to_command(x, &transaction);
  if (c->is_transaction && command_size(&transaction) > CORACLE_RAFT_ENTRY_BYTES_MAX)
    return reject_too_large(x);
  if (!write_require_space(x, growth_bytes)) return API_RESPONDED;

  c->awaited = AWAITED_OUTCOME;
  const enum api_action action =
      job_propose(x, &c->job, c->is_transaction ? &transaction : &operations[0], growth_bytes);
  for (size_t i = 0; action == API_WAITING && i < c->operations_n; i++) {
    struct operation *op = &c->operations[i];
    if (!op->is_patch) continue;
    op->base_revision = revision_of(op->base);
    list_append(patch_table_bucket(x->api, op), &op->proposed);
  }
  end_patch_attempt(c);
  return action;
}

static bool patched_document_has_changed(struct exchange *x, const struct transaction *c) {
  for (size_t i = 0; i < c->operations_n; i++) {
    const struct operation *op = &c->operations[i];
    if (!op->is_patch) continue;
    const struct store_record *current =
        store_get(replica_store(x->replica), op->command.collection, op->command.id);
    if (revision_of(current) != revision_of(op->base)) return true;
  }
  return false;
}

/* Estimates whether there is enough memory to apply the patch. The two multipliers come from measurements. */
static bool patch_fits_in_memory(const struct exchange *x, struct slice document, struct slice patch) {
  enum { DOCUMENT_TIMES = 8, PATCH_TIMES = 32 };
  const struct measures *measures = x->view->measures;
  if (measures == NULL || measures->memory_max_bytes == 0) return true;
  /* Count only half of the free memory, to allow for fragmentation. */
  return DOCUMENT_TIMES * (uint64_t)document.n + PATCH_TIMES * (uint64_t)patch.n <=
         measures->memory_left_bytes / 2;
}

static enum api_action apply_patches(struct exchange *x, struct transaction *c, size_t *budget) {
  struct error error;
  if (x->view->memory_full && !write_require_space(x, 1)) return API_RESPONDED; /* patching needs memory */
  if (patched_document_has_changed(x, c)) return retry_after_conflict(x, c);
  if (has_conflicting_proposal(x, c)) {
    end_patch_attempt(c);
    if (x->view->now_ms >= c->deadline_ms)
      return respond_problem(&x->response, PROBLEM_WRITE_CONFLICT,
                             "This patch waited too long for other patches of the same document, so nothing "
                             "has taken effect; try again.");
    /* Wait for the next applied entry, but only briefly: the other patch may fail and never be applied. */
    c->awaited = AWAITED_OTHER;
    return job_await_next_entry(x, &c->job, PATCH_WAIT_MS);
  }
  for (; c->at < c->operations_n; c->at++) {
    struct operation *op = &c->operations[c->at];
    if (!op->is_patch) continue;
    const struct slice document = op->base != NULL ? store_record_body(op->base) : slice_of("{}");
    if (!patcher_is_open(&c->patcher) && !patch_fits_in_memory(x, document, op->patch))
      return respond_problem(
          &x->response, PROBLEM_BUSY,
          "There is not enough memory for so large a patch now; try again, or PUT the document.");
    if (!patcher_is_open(&c->patcher)) {
      if (!patcher_open(&c->patcher, x->api, op->kind, document, op->patch, budget)) return API_WORKING;
      if (op->is_plain) json_patch_reject_mistakes(c->patcher.patch);
    }
    const enum json_patch_progress progress = patcher_step(&c->patcher, budget, &error);
    if (progress == JSON_PATCH_MORE) return API_WORKING;
    if (progress == JSON_PATCH_FAILED ||
        !patcher_copy_result(&c->patcher, op->command.id, &op->patched, &error))
      return respond_operation_failed(x, c, c->at, &error);
    op->command.body = slice_of_bytes(&op->patched);
    patcher_close(&c->patcher);
    c->patched_bytes += op->command.body.n; /* all results must fit into one log entry */
    if (c->patched_bytes > CORACLE_RAFT_ENTRY_BYTES_MAX) return reject_too_large(x);
  }
  return propose(x, c);
}

/* ---- The job ---- */

static enum api_action read_operations(struct exchange *x, struct transaction *c, size_t *budget) {
  struct slice value;
  struct error error;
  bool has_patches = false;
  while (c->operations_n < COMMAND_TRANSACTION_MAX && json_next_element(&c->left, &value)) {
    const size_t i = c->operations_n++;
    if (!read_operation(x, value, &c->operations[i], &error))
      return reject_invalid_operation(x, c, i, &error);
    for (size_t other = 0; other < i; other++) {
      if (!have_same_document(&c->operations[other], &c->operations[i])) continue;
      error_set(&error, PROBLEM_DUPLICATE_OPERATION,
                "Operation %zu (the first is 0) targets the same document as this operation; combine the two "
                "operations into one.",
                other);
      return reject_invalid_operation(x, c, i, &error);
    }
    budget_spend(budget, OPERATION_UNITS + value.n);
    if (*budget == 0) return API_WORKING;
  }
  if (c->operations_n == 0 || json_next_element(&c->left, &value))
    return respond_problem(&x->response, PROBLEM_INVALID_TRANSACTION,
                           "A transaction must have 1 to %d operations.", COMMAND_TRANSACTION_MAX);
  c->is_parsed = true;
  for (size_t i = 0; i < c->operations_n; i++) has_patches = has_patches || c->operations[i].is_patch;
  if (has_patches) return job_await_linearizable_read(x, &c->job);
  return replay_response_if_key_known(x) ? API_RESPONDED : propose(x, c);
}

static enum api_action step(struct exchange *x, struct job *job, size_t *budget) {
  struct transaction *c = CONTAINER_OF(job, struct transaction, job);
  const enum api_action action = c->is_parsed ? apply_patches(x, c, budget) : read_operations(x, c, budget);
  /* Patched documents count three times, because each is also copied into the log and into the response. */
  job->bytes = c->text.capacity + c->patcher.text_bytes + 3 * c->patched_bytes;
  return action;
}

static enum api_action result(struct exchange *x, struct job *job, struct replica_result *reply) {
  struct transaction *c = CONTAINER_OF(job, struct transaction, job);
  const struct store_result *stored = &reply->store;
  if (c->awaited != AWAITED_OUTCOME) {
    const bool may_read = reply->verdict == REPLICA_READABLE ||
                          (c->awaited == AWAITED_OTHER && reply->verdict == REPLICA_TOO_LATE);
    return may_read ? begin_patch_attempt(x, c) : job_respond_read_failed(x, reply->verdict);
  }
  unlink_proposed_patches(c);
  if (reply->verdict != REPLICA_APPLIED) return respond_write_unconfirmed(&x->response, reply->verdict);
  if (stored->outcome == STORE_EXISTS)
    return retry_after_conflict(x, c); /* lost the race to create the document */
  if (replay_response_if_retry(&x->response, x->call, stored)) return API_RESPONDED;
  if (stored->outcome == STORE_BASE_MOVED) return retry_after_conflict(x, c);
  if (stored->outcome != STORE_REFUSED) return respond_success(x, c, stored);

  struct error error;
  const struct store_record *current = stored->operations[stored->failed].record;
  enum store_outcome outcome = stored->failed_outcome;
  if (c->operations[stored->failed].command.type == COMMAND_DELETE)
    outcome = delete_outcome_for_client(x->call, outcome, current);
  outcome_to_error(outcome, current, &error);
  return respond_operation_failed(x, c, stored->failed, &error);
}

static void release(struct job *job) {
  struct transaction *c = CONTAINER_OF(job, struct transaction, job);
  unlink_proposed_patches(c);
  end_patch_attempt(c);
  for (size_t i = 0; i < c->operations_n; i++) {
    bytes_close(&c->operations[i].names);
    bytes_close(&c->operations[i].patched);
    new_document_close(&c->operations[i].document);
  }
  bytes_close(&c->text);
  free(c);
}

/* ---- The endpoints ---- */

static const struct job_type change_type = {step, result, release};

static struct transaction *transaction_new(struct exchange *x, size_t operations_max) {
  struct transaction *c = memory_zalloc(sizeof *c + operations_max * sizeof c->operations[0]);
  bytes_append_slice(&c->text, json_trim(x->body));
  c->deadline_ms = x->view->now_ms + WAIT_DEFAULT_MS;
  return c;
}

const struct parameter patch_parameters[] = {
    {"create", .kind = PARAMETER_BOOLEAN},
    {0},
};

enum api_action document_patch(struct exchange *x) {
  const bool creates = parameter_equals(x, "create", "true");
  struct command command = {.type = COMMAND_PUT,
                            .condition = COMMAND_ALWAYS,
                            .collection = x->collection,
                            .id = x->id,
                            .lasts_ms = parameter_ttl_ms(x)};
  struct error error;
  if (!body_require_json(x)) return API_RESPONDED;

  /* Most clients send plain application/json for either kind of patch. An array is then taken as a JSON
   * patch, and an object as a merge patch, unless it is obviously something else. */
  const struct slice patch = json_trim(x->body);
  const bool is_plain = content_type_is_one_of(x->request, "application/json");
  const bool is_json_patch = content_type_is_one_of(x->request, "application/json-patch+json") ||
                             (is_plain && json_type(patch) == JSON_ARRAY);
  if (is_plain && json_type(patch) == JSON_OBJECT &&
      !check_is_merge_patch(patch, "send Content-Type: application/merge-patch+json", &error))
    return respond_error(&x->response, &error);
  if (!preconditions_set_from_headers(x, &command) || !idempotency_claim_key(x, creates ? "create" : NULL))
    return API_RESPONDED;

  struct transaction *c = transaction_new(x, 1);
  struct operation *op = &c->operations[0];
  bytes_append_slice(&op->names, x->collection);
  bytes_append_slice(&op->names, x->id);
  const char *names = (const char *)op->names.data;
  op->command = command;
  op->command.collection = (struct slice){names, x->collection.n};
  op->command.id = (struct slice){names + x->collection.n, x->id.n};
  op->is_patch = true;
  op->kind = is_json_patch ? JSON_PATCH : JSON_MERGE_PATCH;
  op->patch = slice_of_bytes(&c->text);
  op->is_plain = is_plain;
  op->creates = creates;
  c->operations_n = 1;
  c->is_parsed = true;
  if (creates) idempotency_set_location(x, x->id, false);
  job_begin(x, &c->job, &change_type);
  return job_await_linearizable_read(x, &c->job);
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
  struct transaction *c = transaction_new(x, COMMAND_TRANSACTION_MAX);
  c->is_transaction = true;
  if (!find_operations(x, slice_of_bytes(&c->text), &operations) || !idempotency_claim_key(x, NULL)) {
    release(&c->job);
    return API_RESPONDED;
  }
  c->left = json_open(operations);
  return job_begin(x, &c->job, &change_type);
}
