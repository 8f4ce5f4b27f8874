/* The endpoints that declare, remove and show schemas. write/conformance.h checks the writes against them.
 *
 * A declaration must not pass a violating document, and holds no write back. It puts its schema on trial, so
 * that each later write checks its own document, and names it as a *suspect* if it fails. Then it goes in
 * rounds. A round waits until all proposals so far are applied, and takes a view. The first round reads the
 * whole collection; a later one reads the suspects, whose writes may have failed or been corrected. The
 * schema is proposed in the step that ends a round without a violation, and without a new suspect. */
#include "endpoints/schemas.h"

#include <inttypes.h>
#include <stdlib.h>

#include "api/access.h"
#include "api/content.h"
#include "api/leader.h"
#include "api/outcomes.h"
#include "api/parameters.h"
#include "api/preconditions.h"
#include "api/proposals.h"
#include "base/memory.h"
#include "endpoints/endpoints.h"
#include "endpoints/write/audit.h"
#include "endpoints/write/conformance.h"

enum {
  SCHEMAS_RESERVED = 64, /* schemas kept free for tokens with access to all collections */
  VIOLATIONS_LISTED_MAX = 10,
  ROUNDS_MAX = 16,
  DOCUMENT_UNITS = 64,         /* cost of fetching a stored document, as bytes of JSON parsed */
  ENTRY_WAIT_MS = 100,         /* longest single wait for the next log entry */
  OTHER_TRIAL_WAIT_MS = 20000, /* a declaration waits so long for another one of its collection */
};

const struct parameter schema_parameters[] = {
    {"existing", PARAMETER_CHOICE, .choices = "check,keep", .allowed = "check (the default) or keep"},
    {"dry_run", .kind = PARAMETER_BOOLEAN},
    {"nullable", .kind = PARAMETER_BOOLEAN},
    {0},
};

bool schema_change_validate(struct exchange *x) {
  /* Other forwarded writes must not wait while the documents are read. */
  x->call->forwards_alone = x->route->method == HTTP_PUT_;
  return require_leader_version(x, PROTOCOL_SCHEMAS, "schemas") &&
         (!parameter_is_given(x, "nullable") || require_leader_version(x, PROTOCOL_NULLABLE, "nullable")) &&
         preconditions_require_none(x, "A schema has no ETag; leave If-Match and If-None-Match out.");
}

/* ---- Showing schemas ---- */

static enum api_action respond_not_found(const struct exchange *x) {
  return respond_problem(
      &x->response, PROBLEM_SCHEMA_NOT_FOUND,
      "This collection has no schema; GET /v1/schemas lists the collections that have one.");
}

enum api_action schema_get(struct exchange *x) {
  const struct response *r = &x->response;
  const struct store_record *schema = store_schema(replica_store(x->replica), x->collection);
  if (schema == NULL) return respond_not_found(x);
  response_begin(r, 200, CACHE_NO_STORE);
  http_response_end(r->out, "application/json", store_record_body(schema), r->keep_alive, r->head_only);
  return API_RESPONDED;
}

/* Returns the next schema that the client may see, or NULL. `after` is NULL at first. */
static const struct store_record *next_schema(const struct exchange *x, const struct store_record *after) {
  do {
    after = store_after(replica_store(x->replica), slice_of(SCHEMAS_COLLECTION),
                        after != NULL ? store_record_id(after) : (struct slice){0});
    x->call->units += DOCUMENT_UNITS;
  } while (after != NULL && !access_sees(x, store_record_id(after)));
  return after;
}

enum api_action schemas_get(struct exchange *x) {
  struct bytes body = {0};
  bytes_append_string(&body, "[");
  for (const struct store_record *schema = NULL; (schema = next_schema(x, schema)) != NULL;) {
    array_begin_object(&body);
    field_string(&body, "collection", store_record_id(schema));
    field_u64(&body, "revision", schema->revision);
    field_u64(&body, "bytes", schema->body_bytes);
    bytes_append_string(&body, "}");
  }
  bytes_append_string(&body, "]");
  return respond_json(&x->response, 200, &body);
}

/* ---- For PUT and restores ---- */

enum schema_result schema_declaration_compile(struct schema *schema, size_t *budget, struct error *error) {
  const enum schema_result result = schema_compile(schema, budget);
  if (result == SCHEMA_INVALID) schema_fault_to_error(schema_refusal(schema), PROBLEM_INVALID_SCHEMA, error);
  return result;
}

bool schema_is_declared(const struct exchange *x, struct slice collection, struct slice text) {
  const struct document_version newest = replica_newest_schema(x->replica, collection);
  return !newest.is_pending && slice_equal(newest.body, text);
}

/* As with indexes, a token that is limited to some collections may take only a share of the schemas. */
static bool has_room_for_schema(const struct exchange *x, struct slice collection, struct error *error) {
  if (replica_newest_schema(x->replica, collection).revision != 0) return true;
  const uint64_t all_n = store_count(replica_store(x->replica), slice_of(SCHEMAS_COLLECTION)) +
                         replica_pending_schemas(x->replica);
  if (x->call->grant->collections.n == 0)
    return all_n < SCHEMAS_MAX ||
           error_set(error, PROBLEM_TOO_MANY_SCHEMAS,
                     "A cluster can have at most %s schemas. Delete a schema that you do not need; GET "
                     "/v1/schemas lists them.",
                     GROUPED(SCHEMAS_MAX));
  size_t own_n = 0;
  for (const struct store_record *schema = NULL; (schema = next_schema(x, schema)) != NULL;) own_n++;
  return (all_n + own_n < SCHEMAS_MAX && all_n + SCHEMAS_RESERVED < SCHEMAS_MAX) ||
         error_set(
             error, PROBLEM_TOO_MANY_SCHEMAS,
             "This token is limited to some collections, and may declare no more schemas: its collections "
             "have %zu. Delete a schema that you do not need, or use a token that is not limited to some "
             "collections.",
             own_n);
}

static uint64_t growth_bytes_of(const struct exchange *x, struct slice collection, struct slice text) {
  const struct command put = {
      .type = COMMAND_PUT, .collection = slice_of(SCHEMAS_COLLECTION), .id = collection, .body = text};
  return write_store_growth_bytes(x, &put);
}

static bool may_declare(const struct exchange *x, struct slice collection, struct slice text,
                        struct error *error) {
  const uint64_t growth_bytes = growth_bytes_of(x, collection, text);
  if (!leader_can_write(x->view, error) || !require_protocol_version(x, PROTOCOL_SCHEMAS, error) ||
      !has_room_for_schema(x, collection, error))
    return false;
  if (write_has_space(x, growth_bytes)) return true;
  write_explain_no_space(x, growth_bytes, error);
  return false;
}

bool schema_declaration_propose(struct exchange *x, struct job *job, struct slice collection,
                                struct slice text, struct error *error) {
  const struct command command = {.type = COMMAND_DECLARE_SCHEMA, .collection = collection, .body = text};
  const bool is_new = replica_newest_schema(x->replica, collection).revision == 0;
  if (!may_declare(x, collection, text, error) ||
      !job_try_propose(x, job, &command, growth_bytes_of(x, collection, text), error))
    return false;
  /* This is logged at the proposal, since a client that disconnects gets no result. */
  audit_change(x, 0, "%s the schema of %.*s", is_new ? "declares" : "replaces", (int)collection.n,
               collection.at);
  return true;
}

/* ---- The job of PUT and DELETE ---- */

enum stage {
  STAGE_TRANSLATING,
  STAGE_COMPILING,
  STAGE_STARTING, /* waits for a linearizable read, and for the end of another trial */
  STAGE_SETTLING, /* waits for the proposals that were made before the round */
  STAGE_READING,
  STAGE_PROPOSED,
};

struct schema_change {
  struct job job;
  struct bytes names;            /* the collection's name followed by the schema; owned */
  struct slice collection, text; /* point into `names` */
  bool keeps_existing, is_dry_run;
  enum stage stage;
  uint64_t began_ms;
  struct schema *schema;              /* a reference */
  struct schema_validator *validator; /* owned */
  struct bytes ignored, warnings;     /* the items of these arrays of the response; owned */
  struct schema_trial trial;
  uint64_t term; /* in which the trial began */

  /* The round. */
  unsigned rounds_n;
  uint64_t settled_index; /* the view must have this entry */
  uint64_t order;         /* replica_proposal_order() when that index was taken */
  struct store_view *view;
  struct bytes suspects; /* as in struct schema_trial; empty if the round reads the whole collection; owned */
  size_t suspects_at;    /* offset of the next one */
  struct store_record *const *records; /* the next documents of the collection, in the view */
  size_t records_n;
  const struct store_record *document; /* the last document that was begun, or NULL */
  bool is_within;                      /* its check is under way */

  uint64_t checked_n, violations_n; /* of the last round that read the whole collection */
  struct bytes violations;          /* the beginning of a JSON array; owned */
};

static void close_view(struct schema_change *c, struct replica *replica) {
  if (c->view != NULL) job_free_store_view(replica, c->view);
  c->view = NULL;
}

static void release(struct job *job) {
  struct schema_change *c = CONTAINER_OF(job, struct schema_change, job);
  schema_trial_end(&c->trial);
  close_view(c, job->replica);
  schema_validator_free(c->validator);
  schema_release(c->schema);
  bytes_close(&c->names);
  bytes_close(&c->ignored);
  bytes_close(&c->warnings);
  bytes_close(&c->suspects);
  bytes_close(&c->violations);
  free(c);
}

static void set_text(struct schema_change *c, struct slice text) {
  c->names.n = c->collection.n;
  bytes_append_slice(&c->names, text);
  c->collection.at = (const char *)c->names.data;
  c->text = (struct slice){c->collection.at + c->collection.n, text.n};
}

static struct schema_change *change_new(const struct exchange *x, struct slice text) {
  struct schema_change *c = memory_zalloc(sizeof *c);
  bytes_append_slice(&c->names, x->collection);
  c->collection.n = x->collection.n;
  set_text(c, text);
  c->began_ms = x->view->now_ms;
  return c;
}

static enum api_action removal_result(struct exchange *x, struct job *job, struct replica_result *of) {
  const struct slice collection = CONTAINER_OF(job, struct schema_change, job)->collection;
  struct error error;
  if (of->verdict == REPLICA_TOO_LATE) return job_respond_read_failed(x, of->verdict);
  if (of->verdict == REPLICA_APPLIED)
    return of->store.outcome == STORE_DELETED ? respond_empty(&x->response, 204) : respond_not_found(x);
  if (of->verdict != REPLICA_READABLE) return respond_write_unconfirmed(&x->response, of->verdict);
  /* Without a schema nothing is written, since the entry would raise the cluster's protocol version. */
  if (store_schema(replica_store(x->replica), collection) == NULL) return respond_not_found(x);
  const struct command command = {.type = COMMAND_REMOVE_SCHEMA, .collection = collection};
  if (!leader_can_write(x->view, &error) || !job_try_propose(x, job, &command, 0, &error))
    return respond_error(&x->response, &error);
  audit_change(x, 0, "removes the schema of %.*s", (int)collection.n, collection.at);
  return API_WAITING;
}

enum api_action schema_delete(struct exchange *x) {
  static const struct job_type type = {job_step_await_read, removal_result, release};
  return job_begin(x, &change_new(x, (struct slice){0})->job, &type);
}

/* ---- The response to a declaration ---- */

static void append_item(struct bytes *items, struct slice text) {
  if (items->n > 0) bytes_append_string(items, ",");
  json_append_string(items, text);
}

static void append_unless_empty(struct bytes *body, const char *name, const struct bytes *items) {
  if (items->n == 0) return;
  field_open_nested(body, name, "[");
  bytes_append_slice(body, slice_of_bytes(items));
  bytes_append_string(body, "]");
}

/* The right to declare a schema includes the right to read the collection, so the report holds no secret. */
static void append_report(const struct schema_change *c, struct bytes *body) {
  field_string(body, "collection", c->collection);
  field_u64(body, "checked", c->checked_n);
  field_u64(body, "violations", c->violations_n);
  field_name(body, "documents");
  bytes_append_slice(body, c->violations.n > 0 ? slice_of_bytes(&c->violations) : slice_of("["));
  bytes_append_string(body, "]");
  append_unless_empty(body, "ignored", &c->ignored);
  append_unless_empty(body, "warnings", &c->warnings);
}

static enum api_action respond_report(const struct exchange *x, const struct schema_change *c, int status) {
  struct bytes body = {0};
  bytes_append_string(&body, "{");
  append_report(c, &body);
  bytes_append_string(&body, "}");
  return respond_json(&x->response, status, &body);
}

static enum api_action respond_violated(const struct exchange *x, const struct schema_change *c) {
  struct bytes body = {0};
  problem_begin_body(&body, PROBLEM_DOCUMENTS_VIOLATE_SCHEMA,
                     "The schema was not declared, because %" PRIu64 " stored document%s it; the field "
                     "\"documents\" has the first. Correct the documents and repeat the request, or use "
                     "existing=keep to check only new writes.",
                     c->violations_n, c->violations_n == 1 ? " violates" : "s violate");
  append_report(c, &body);
  return respond_problem_body(&x->response, PROBLEM_DOCUMENTS_VIOLATE_SCHEMA, &body);
}

static void count_violation(struct schema_change *c) {
  struct error error;
  if (++c->violations_n > VIOLATIONS_LISTED_MAX) return;
  schema_fault_to_error(schema_violation(c->validator), PROBLEM_SCHEMA_VIOLATED, &error);
  if (c->violations.n == 0) bytes_append_string(&c->violations, "[");
  array_begin_object(&c->violations);
  field_string(&c->violations, "id", store_record_id(c->document));
  error_append_violation(&error, &c->violations);
  field_text(&c->violations, "detail", error.detail);
  bytes_append_string(&c->violations, "}");
}

/* ---- Rounds ---- */

static enum api_action propose(struct exchange *x, struct schema_change *c) {
  struct error error;
  schema_trial_end(&c->trial);
  if (schema_is_declared(x, c->collection, c->text)) return respond_report(x, c, 200);
  if (!schema_declaration_propose(x, &c->job, c->collection, c->text, &error))
    return respond_error(&x->response, &error);
  c->stage = STAGE_PROPOSED;
  return API_WAITING;
}

static void await_proposals(const struct exchange *x, struct schema_change *c) {
  c->stage = STAGE_SETTLING;
  c->settled_index = c->is_dry_run ? 0 : replica_last_proposal(x->replica);
  c->order = replica_proposal_order(x->replica);
}

static void read_whole_collection(struct schema_change *c) {
  c->suspects.n = c->records_n = 0;
  c->document = NULL;
  c->checked_n = 0;
}

static enum api_action start(struct exchange *x, struct schema_change *c) {
  struct error error;
  /* A declaration that cannot be proposed is refused before it reads a document. */
  if (!c->is_dry_run && !schema_is_declared(x, c->collection, c->text) &&
      !may_declare(x, c->collection, c->text, &error))
    return respond_error(&x->response, &error);
  if (c->keeps_existing) return c->is_dry_run ? respond_report(x, c, 200) : propose(x, c);
  if (!c->is_dry_run && !schema_trial_begin(&c->trial, x, c->collection, c->schema, c->text)) {
    if (x->view->now_ms < c->began_ms + OTHER_TRIAL_WAIT_MS)
      return job_await_next_entry(x, &c->job, ENTRY_WAIT_MS);
    return respond_problem(&x->response, PROBLEM_WRITE_CONFLICT,
                           "Another schema is still being declared for this collection; try again.");
  }
  c->term = x->view->term;
  c->validator = schema_validator_new(x->api->secret);
  await_proposals(x, c);
  return API_WORKING;
}

static enum api_action settle(struct exchange *x, struct schema_change *c) {
  /* Queued proposals were refused, or have moved behind the index. */
  if (c->order != replica_proposal_order(x->replica)) await_proposals(x, c);
  if (replica_applied(x->replica) < c->settled_index) return job_await_next_entry(x, &c->job, ENTRY_WAIT_MS);
  c->view = store_view_take_documents(replica_store(x->replica));
  job_borrow_view(x, c->view);
  c->stage = STAGE_READING;
  return API_WORKING;
}

static enum api_action end_round(struct exchange *x, struct schema_change *c) {
  close_view(c, x->replica);
  if (c->is_dry_run) return respond_report(x, c, 200);
  if (c->violations_n > 0) return respond_violated(x, c);
  if (c->trial.suspects.n == 0) return propose(x, c);
  if (++c->rounds_n == ROUNDS_MAX)
    return respond_problem(&x->response, PROBLEM_WRITE_CONFLICT,
                           "The schema was not declared, because clients keep sending documents that violate "
                           "it. Correct those clients, or use existing=keep to refuse their writes now.");
  bytes_close(&c->suspects);
  c->suspects = c->trial.suspects;
  c->suspects_at = 0;
  c->trial.suspects = (struct bytes){0};
  if (c->suspects.n >= TRIAL_SUSPECTS_BYTES_MAX) read_whole_collection(c); /* ids may be missing */
  await_proposals(x, c);
  return API_WORKING;
}

/* Sets c->document to the next document, or to NULL for a suspect that is missing. False: the round is over.
 */
static bool take_document(const struct exchange *x, struct schema_change *c) {
  if (c->suspects.n > 0) {
    if (c->suspects_at == c->suspects.n) return false;
    const struct slice id = slice_of((const char *)c->suspects.data + c->suspects_at);
    c->suspects_at += id.n + 1;
    c->document = store_view_get(c->view, replica_store(x->replica), c->collection, id);
    return true;
  }
  if (c->records_n == 0) {
    const struct slice after = c->document != NULL ? store_record_id(c->document) : (struct slice){0};
    c->records_n = store_view_records_after(c->view, c->collection, after, &c->records);
  }
  if (c->records_n == 0 || !slice_equal(store_record_collection(*c->records), c->collection)) return false;
  c->document = *c->records++;
  c->records_n--;
  c->checked_n++;
  return true;
}

static enum api_action read_document(struct exchange *x, struct schema_change *c, size_t *budget) {
  if (!c->is_within) {
    if (!take_document(x, c)) return end_round(x, c);
    budget_spend(budget, DOCUMENT_UNITS);
    c->is_within = c->document != NULL;
    if (c->is_within) schema_validator_begin(c->validator, c->schema, store_record_body(c->document));
    return API_WORKING;
  }
  const enum schema_result result = schema_validator_step(c->validator, budget);
  c->is_within = result == SCHEMA_MORE;
  if (result != SCHEMA_INVALID) return API_WORKING;
  schema_trial_end(&c->trial); /* the declaration has failed, and only counts from now on */
  if (c->suspects.n > 0)
    read_whole_collection(c);
  else
    count_violation(c);
  return API_WORKING;
}

/* ---- Declaring ---- */

/* The text is compiled a second time, exactly as any later leader will compile it. */
static void end_translation(struct schema_change *c, size_t *budget) {
  struct slice path, detail;
  for (size_t i = 0; schema_warning(c->schema, i, &path, &detail); i++) {
    if (path.n > 0) append_item(&c->ignored, path);
    append_item(&c->warnings, detail);
  }
  budget_spend(budget, c->ignored.n + c->warnings.n);
  if (schema_translation(c->schema).n > 0) set_text(c, schema_translation(c->schema));
  schema_release(c->schema);
  c->schema = schema_new(c->text);
  c->stage = STAGE_COMPILING;
}

static enum api_action compile(struct exchange *x, struct schema_change *c, size_t *budget) {
  struct error error;
  const enum schema_result result = schema_declaration_compile(c->schema, budget, &error);
  if (result == SCHEMA_MORE) return API_WORKING;
  if (result == SCHEMA_INVALID) return respond_error(&x->response, &error);
  if (c->stage == STAGE_COMPILING) return job_await_linearizable_read(x, &c->job);
  end_translation(c, budget);
  return API_WORKING;
}

static enum api_action declaration_step(struct exchange *x, struct job *job, size_t *budget) {
  struct schema_change *c = CONTAINER_OF(job, struct schema_change, job);
  enum api_action action = API_WORKING;
  /* The writes of another leader know nothing of the trial. */
  if (schema_trial_has_begun(&c->trial) && (x->view->role != CORACLE_RAFT_LEADER || x->view->term != c->term))
    return respond_not_leader(&x->response);
  while (action == API_WORKING && *budget > 0)
    action = c->stage <= STAGE_COMPILING  ? compile(x, c, budget)
             : c->stage == STAGE_STARTING ? start(x, c)
             : c->stage == STAGE_SETTLING ? settle(x, c)
                                          : read_document(x, c, budget);
  job->bytes = sizeof *c + c->names.capacity + schema_memory(c->schema) + c->suspects.capacity +
               c->trial.suspects.capacity + c->ignored.capacity + c->warnings.capacity +
               (c->validator != NULL ? schema_validator_memory(c->validator) : 0);
  return action;
}

static enum api_action declaration_result(struct exchange *x, struct job *job, struct replica_result *of) {
  struct schema_change *c = CONTAINER_OF(job, struct schema_change, job);
  if (c->stage == STAGE_PROPOSED)
    return of->verdict == REPLICA_APPLIED ? respond_report(x, c, outcome_http_status(of->store.outcome))
                                          : respond_write_unconfirmed(&x->response, of->verdict);
  const bool was_linearizable = c->stage == STAGE_COMPILING;
  if (of->verdict != REPLICA_READABLE && (was_linearizable || of->verdict != REPLICA_TOO_LATE))
    return job_respond_read_failed(x, of->verdict);
  if (was_linearizable) c->stage = STAGE_STARTING;
  return API_WORKING;
}

enum api_action schema_put(struct exchange *x) {
  static const struct job_type type = {declaration_step, declaration_result, release};
  if (!body_require_json(x)) return API_RESPONDED;
  struct schema_change *c = change_new(x, json_trim(x->body));
  c->keeps_existing = parameter_equals(x, "existing", "keep");
  c->is_dry_run = parameter_equals(x, "dry_run", "true");
  c->schema = schema_new_translating(c->text, parameter_equals(x, "nullable", "true"));
  x->call->job_kind = JOB_CHANGE;
  return job_begin(x, &c->job, &type);
}
