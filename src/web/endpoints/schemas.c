/* The endpoints that declare, remove and show schemas. write/conformance.h checks the writes against them,
 * and write/inspection.h the stored documents. */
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
#include "endpoints/strict/paths.h"
#include "endpoints/write/audit.h"
#include "endpoints/write/inspection.h"
#include "store/search.h"

enum {
  SCHEMAS_RESERVED = 64,   /* schemas kept free for tokens with access to all collections */
  SCHEMA_FETCH_UNITS = 64, /* cost of fetching a stored schema, as bytes of JSON parsed */
};

const struct parameter schema_parameters[] = {
    {"existing", PARAMETER_CHOICE, .choices = "check,keep", .allowed = "check (the default) or keep"},
    {"dry_run", .kind = PARAMETER_BOOLEAN},
    {"nullable", .kind = PARAMETER_BOOLEAN},
    {"strict", .kind = PARAMETER_BOOLEAN},
    {0},
};

bool schema_change_validate(struct exchange *x) {
  /* Other forwarded writes must not wait while the documents are read. */
  x->call->forwards_alone = x->route->method == HTTP_PUT_;
  return require_leader_version(x, PROTOCOL_SCHEMAS, "schemas") &&
         (!parameter_is_given(x, "nullable") || require_leader_version(x, PROTOCOL_NULLABLE, "nullable")) &&
         (!parameter_is_given(x, "strict") ||
          require_leader_version(x, PROTOCOL_STRICT_SCHEMAS, "strict schemas")) &&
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
  http_response_end(r->out, "application/json", stored_schema_json(store_record_body(schema)), r->keep_alive,
                    r->head_only);
  return API_RESPONDED;
}

/* Returns the next schema that the client may see, or NULL. `after` is NULL at first. */
static const struct store_record *next_schema(const struct exchange *x, const struct store_record *after) {
  do {
    after = store_after(replica_store(x->replica), slice_of(SCHEMAS_COLLECTION),
                        after != NULL ? store_record_id(after) : (struct slice){0});
    x->call->units += SCHEMA_FETCH_UNITS;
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
    field_u64(&body, "bytes", stored_schema_json(store_record_body(schema)).n);
    if (stored_schema_is_strict(store_record_body(schema))) field_bool(&body, "strict", true);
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
  const uint64_t protocol = stored_schema_is_strict(text) ? PROTOCOL_STRICT_SCHEMAS : PROTOCOL_SCHEMAS;
  if (!leader_can_write(x->view, error) || !require_protocol_version(x, protocol, error) ||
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
  STAGE_STARTING, /* has had a linearizable read */
  STAGE_INSPECTING,
  STAGE_PROPOSED,
};

struct schema_change {
  struct job job;
  struct bytes names;            /* the collection's name followed by the schema; owned */
  struct slice collection, text; /* point into `names` */
  bool keeps_existing, is_dry_run;
  bool is_strict, keeps_mark; /* without the parameter strict, the schema is as strict as the one before */
  enum stage stage;
  struct schema *schema;          /* a reference */
  struct bytes ignored, warnings; /* the items of these arrays of the response; owned */
  struct inspection inspection;
};

static void release(struct job *job) {
  struct schema_change *c = CONTAINER_OF(job, struct schema_change, job);
  inspection_close(&c->inspection, job->replica);
  schema_release(c->schema);
  bytes_close(&c->names);
  bytes_close(&c->ignored);
  bytes_close(&c->warnings);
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
  if (c->is_strict) field_bool(body, "strict", true);
  field_u64(body, "checked", c->inspection.checked_n);
  field_u64(body, "violations", c->inspection.violations_n);
  field_name(body, "documents");
  bytes_append_slice(body, c->inspection.violations.n > 0 ? slice_of_bytes(&c->inspection.violations)
                                                          : slice_of("["));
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
                     "\"documents\" has the first. Correct the documents and repeat the request%s.",
                     c->inspection.violations_n, c->inspection.violations_n == 1 ? " violates" : "s violate",
                     c->is_strict
                         ? ". With existing=keep, a strict schema checks only their names, types and times"
                         : ", or use existing=keep to check only new writes");
  append_report(c, &body);
  return respond_problem_body(&x->response, PROBLEM_DOCUMENTS_VIOLATE_SCHEMA, &body);
}

/* Warns of a time that is none, and of an index or a search whose field has left the schema. Those stay. */
static void warn_of_invalid_indexes(const struct exchange *x, struct schema_change *c) {
  const struct store *store = replica_store(x->replica);
  const struct store_record *search = store_search_declaration(store, c->collection);
  const struct path_check check = {.schema = c->schema};
  struct store_index index;
  struct bytes text = {0};
  for (size_t i = 0; store_collection_index_at(store, c->collection, i, &index); i++, text.n = 0) {
    if (paths_fit_index(&check, index.member)) continue;
    bytes_printf(&text, "The index %.*s has a field that the schema lacks. Delete the index.",
                 (int)index.member.n, index.member.at);
    append_item(&c->warnings, slice_of_bytes(&text));
  }
  if (schema_warn_of_lost_time(c->schema, &text)) append_item(&c->warnings, slice_of_bytes(&text));
  bytes_close(&text);
  if (search != NULL && !paths_fit_search(&check, store_record_body(search)))
    append_item(&c->warnings,
                slice_of("The search has a field that the schema lacks. Declare it without that field."));
}

/* ---- Declaring ---- */

static bool is_strict_now(const struct exchange *x, struct slice collection) {
  return stored_schema_is_strict(replica_newest_schema(x->replica, collection).body);
}

static enum api_action propose(struct exchange *x, struct schema_change *c) {
  struct error error;
  if (c->is_dry_run || schema_is_declared(x, c->collection, c->text)) return respond_report(x, c, 200);
  if (c->keeps_mark && c->is_strict != is_strict_now(x, c->collection))
    return respond_problem(
        &x->response, PROBLEM_WRITE_CONFLICT,
        "Another request has just changed whether this collection's schema is strict; try again.");
  if (!schema_declaration_propose(x, &c->job, c->collection, c->text, &error))
    return respond_error(&x->response, &error);
  c->stage = STAGE_PROPOSED;
  return API_WAITING;
}

static enum api_action start(struct exchange *x, struct schema_change *c) {
  const bool is_declared = schema_is_declared(x, c->collection, c->text);
  struct error error;
  /* A declaration that cannot be proposed is refused before it reads a document. */
  if (!c->is_dry_run && !is_declared && !may_declare(x, c->collection, c->text, &error))
    return respond_error(&x->response, &error);
  if (c->is_strict) warn_of_invalid_indexes(x, c);
  /* Requests rely on the names, types and times of a strict schema, so no document may skip those. */
  if (c->keeps_existing && (!c->is_strict || is_declared)) return propose(x, c);
  c->inspection = (struct inspection){.collection = c->collection,
                                      .text = c->text,
                                      .schema = c->schema,
                                      .skips_rules = c->keeps_existing,
                                      .is_dry_run = c->is_dry_run};
  c->stage = STAGE_INSPECTING;
  return API_WORKING;
}

static enum api_action inspect(struct exchange *x, struct schema_change *c, size_t *budget) {
  struct error error;
  const enum inspection_progress progress = inspection_step(&c->inspection, x, budget, &error);
  if (progress == INSPECTION_FAILED)
    return error.problem == PROBLEM_NOT_LEADER ? respond_not_leader(&x->response)
                                               : respond_error(&x->response, &error);
  if (progress != INSPECTION_DONE) return progress == INSPECTION_WAITS ? API_WAITING : API_WORKING;
  return c->inspection.violations_n > 0 && !c->is_dry_run ? respond_violated(x, c) : propose(x, c);
}

/* The text is compiled a second time, exactly as any later leader will compile it. */
static void end_translation(struct schema_change *c, size_t *budget) {
  struct slice path, detail;
  for (size_t i = 0; schema_warning(c->schema, i, &path, &detail); i++) {
    if (path.n > 0) append_item(&c->ignored, path);
    if (path.n > 0 || !c->is_strict) append_item(&c->warnings, detail); /* strictness is a rule in itself */
  }
  budget_spend(budget, c->ignored.n + c->warnings.n);
  struct bytes stored = {0};
  const struct slice translation = schema_translation(c->schema);
  stored_schema_append(&(struct stored_schema){.kind = c->is_strict ? SCHEMA_STRICT : SCHEMA_PLAIN,
                                               .json = translation.n > 0 ? translation : c->text},
                       &stored);
  set_text(c, slice_of_bytes(&stored));
  bytes_close(&stored);
  schema_release(c->schema);
  c->schema = schema_of_stored(c->text);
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
  while (action == API_WORKING && *budget > 0) {
    if (c->stage == STAGE_TRANSLATING || c->stage == STAGE_COMPILING)
      action = compile(x, c, budget);
    else if (c->stage == STAGE_STARTING)
      action = start(x, c);
    else
      action = inspect(x, c, budget);
  }
  job->bytes = sizeof *c + c->names.capacity + schema_memory(c->schema) + c->ignored.capacity +
               c->warnings.capacity + inspection_memory_bytes(&c->inspection);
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
  c->keeps_mark = !parameter_is_given(x, "strict");
  c->is_strict = c->keeps_mark ? is_strict_now(x, x->collection) : parameter_equals(x, "strict", "true");
  c->schema = schema_new_translating(c->text, parameter_equals(x, "nullable", "true"));
  x->call->job_kind = JOB_CHANGE;
  return job_begin(x, &c->job, &type);
}
