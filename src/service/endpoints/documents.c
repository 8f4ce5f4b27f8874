/* GET, PUT, POST, PATCH and DELETE of one document, and DELETE of a whole collection.
 *
 * A read copies the document's bytes without parsing them. A write proposes a command, and
 * respond_to_write_result() responds when the command has been applied. A patch runs as a transaction, and so
 * does any write with a filter (reads/document_filter.h). */
#include <stdlib.h>

#include "api/content.h"
#include "api/idempotency.h"
#include "api/outcomes.h"
#include "api/parameters.h"
#include "api/preconditions.h"
#include "api/proposals.h"
#include "base/memory.h"
#include "base/protocol.h"
#include "endpoints/endpoints.h"
#include "endpoints/wrong_paths.h"
#include "filter/foreign_filters.h"
#include "reads/binding.h"
#include "reads/document_filter.h"
#include "references/integrity.h"
#include "tables/conformance.h"
#include "tables/document.h"
#include "tables/patch.h"
#include "transfer/bulk.h"
#include "writes/audit.h"
#include "writes/serial_ids.h"
#include "writes/transaction.h"

/* ---- Reads ---- */

static void describe_missing_document(const struct exchange *x, struct bytes *message) {
  bytes_append_string(message,
                      "The collection has no document with this id; list the collection to see its ids.");
  wrong_path_advise_for_document(x, x->collection, x->id, message);
}

static enum api_action respond_not_found(const struct exchange *x) {
  struct bytes message = {0};
  describe_missing_document(x, &message);
  respond_problem(&x->response, PROBLEM_DOCUMENT_NOT_FOUND, "%s", bytes_text(&message));
  bytes_close(&message);
  return API_RESPONDED;
}

static enum api_action respond_document(const struct exchange *x, const struct store_record *record,
                                        enum preconditions preconditions) {
  const struct response *a = &x->response;
  struct error error;
  /* Responses have Cache-Control: no-store, because a re-created cluster reuses revisions, so a browser could
   * mistake a cached document for a new one with the same ETag. Clients may still send If-None-Match. */
  switch (preconditions) {
  case PRECONDITIONS_INVALID:
    break;
  case PRECONDITIONS_FAILED:
    outcome_to_error(STORE_PRECONDITION_FAILED, record, &error);
    respond_error(a, &error);
    break;
  case PRECONDITIONS_NOT_MODIFIED:
    response_begin(a, 304, CACHE_NO_STORE);
    response_write_document_headers(a, record);
    response_end_empty(a);
    break;
  case PRECONDITIONS_HOLD:
    x->call->usage.examined = 1;
    x->call->usage.returned = 1;
    response_begin(a, 200, CACHE_NO_STORE);
    response_write_document_headers(a, record);
    http_response_end(a->out, "application/json", store_record_body(record), a->keep_alive, a->head_only);
  }
  return API_RESPONDED;
}

/* A read with a filter is a job, since the test of a large document takes several slices. The job has no
 * request, so both possible responses are prepared before it begins. */
struct filtered_read {
  struct job job;
  struct store_record *record;      /* a reference; NULL if the document is missing */
  enum preconditions preconditions; /* apply if the document matches */
  struct bytes missing_detail;      /* of the 404; owned */
  bool is_stale;                    /* the request has consistency=stale */
  struct evaluator evaluator;
};

static enum api_action filtered_read_step(struct exchange *x, struct job *job, size_t *budget) {
  struct filtered_read *r = CONTAINER_OF(job, struct filtered_read, job);
  const enum evaluation evaluation =
      r->record != NULL ? evaluator_step(&r->evaluator, budget) : EVALUATION_FAILS;
  if (evaluation == EVALUATION_MORE) return API_WORKING;
  x->response.stale = r->is_stale;
  if (evaluation == EVALUATION_HOLDS) return respond_document(x, r->record, r->preconditions);
  return respond_problem(&x->response, PROBLEM_DOCUMENT_NOT_FOUND, "%s", bytes_text(&r->missing_detail));
}

static void filtered_read_release(struct job *job) {
  struct filtered_read *r = CONTAINER_OF(job, struct filtered_read, job);
  evaluator_close(&r->evaluator);
  store_record_unref(r->record);
  bytes_close(&r->missing_detail);
  free(r);
}

static enum api_action begin_filtered_read(struct exchange *x) {
  static const struct job_type type = {.step = filtered_read_step, .release = filtered_read_release};
  enum api_action action;
  if (!list_bind_request(x, &action)) return action;

  /* A malformed header is refused for a missing document too, so the refusal reveals nothing. */
  struct store_record *record = store_get(replica_store(x->replica), x->collection, x->id);
  const enum preconditions preconditions =
      preconditions_evaluate_for_read(x, record != NULL ? record->revision : 0);
  if (preconditions == PRECONDITIONS_INVALID) return API_RESPONDED;

  struct filtered_read *r = memory_zalloc(sizeof *r);
  r->job.bytes = sizeof *r;
  r->preconditions = preconditions;
  r->is_stale = x->response.stale;
  describe_missing_document(x, &r->missing_detail);
  evaluator_open(&r->evaluator, &list_parameters_of(x)->selection.query);
  if (record != NULL) {
    r->record = store_record_ref(record);
    r->job.bytes += record->body_bytes;
    evaluator_begin(&r->evaluator, store_record_body(record));
  }
  return job_begin(x, &r->job, &type);
}

static bool has_filter(const struct exchange *x) {
  return list_parameters_of(x) != NULL;
}

enum api_action document_get(struct exchange *x) {
  if (has_filter(x)) return begin_filtered_read(x);
  const struct store_record *record = store_get(replica_store(x->replica), x->collection, x->id);
  if (record == NULL) return respond_not_found(x);
  return respond_document(x, record, preconditions_evaluate_for_read(x, record->revision));
}

/* ---- Writes ---- */

/* `variant` is as in idempotency_read_key(). */
static bool read_key(struct exchange *x, const char *variant) {
  return has_filter(x) ? idempotency_read_key_with_query(x) : idempotency_read_key(x, variant);
}

/* Proposes the write to Raft, unless the request is a retry of an earlier one or there is no space for it. */
static enum api_action propose_write(struct exchange *x, const struct command *command) {
  const uint64_t growth = write_store_growth_bytes(x, command);
  enum api_action action;
  if (replay_write_if_key_known(x, command, &action)) return action;
  if (!write_require_space(x, reserve_of_command(command), growth)) return API_RESPONDED;
  return writes_propose(x, command, growth) ? API_WAITING : API_RESPONDED;
}

/* A delete or drop of parents needs a job, which looks for their children. */
static enum api_action propose_delete(struct exchange *x, struct command *command) {
  if (!integrity_passes_at_once(x, command)) return transaction_begin_delete(x, command);
  if (command->type == COMMAND_DROP) audit_drop(x, command->collection);
  return propose_write(x, command);
}

/* Most documents pass their schema and references in a moment. A long check needs a job, and so do a refusal,
 * a pending parent, a replacement in a table with timestamps, and Prefer: fields-since. */
static enum api_action propose_document(struct exchange *x, struct command *put, bool has_inserted_id) {
  enum { UNITS_MAX = 2 * BODY_SMALL_BYTES };
  struct conformance conformance = {0};
  struct draft draft = {
      .text = put->body, .timestamps = timestamp_rule_of_request(x), .has_base = write_only_creates(put)};
  if (has_inserted_id) draft.inserted_id = put->id;
  struct error error;
  size_t budget = UNITS_MAX;
  const enum schema_result result = conformance_step(&conformance, x, &draft, put, &budget, &error);
  conformance_close(&conformance);
  x->call->units += UNITS_MAX - budget;
  const bool passes =
      result == SCHEMA_VALID && x->call->fields_since == 0 && integrity_passes_at_once(x, put);
  if (!passes) {
    /* The job starts from the client's text. */
    put->body = draft.text;
    put->stamp = 0;
  }
  const enum api_action action =
      passes ? propose_write(x, put) : transaction_begin_put(x, put, draft.awaits_base);
  draft_close(&draft);
  return action;
}

/* A job takes over if the log is too long to read at once, or no number is left. It takes its own number. */
static enum api_action propose_with_serial_id(struct exchange *x, struct command *put,
                                              struct new_document *document) {
  enum { UNITS_MAX = BODY_SMALL_BYTES };
  struct error error;
  uint64_t number;
  size_t budget = UNITS_MAX;
  const enum serial_result found = serial_ids_find(x, put->collection, 0, 1, &number, &budget, &error);
  x->call->units += UNITS_MAX - budget;
  if (found != SERIAL_FOUND) return transaction_begin_put(x, put, false);
  new_document_set_number(document, number);
  idempotency_note_number(x, number);
  put->id = document->id;
  put->body = document->text;
  return propose_document(x, put, false);
}

/* Stores the request's body under `id`. For a POST, id.at is NULL. */
static enum api_action store_document(struct exchange *x, struct slice id) {
  const bool is_post = id.at == NULL;
  struct new_document document;
  struct error error;
  enum api_action action = API_RESPONDED;
  if (!body_require_json(x)) return API_RESPONDED;
  if (!is_post && !wrong_path_check_put(x)) return API_RESPONDED;
  if (!new_document_prepare(x, json_trim(x->body), x->body_id, x->collection, id, &document, &error)) {
    body_reject(x, &error);
  } else {
    struct command command = {.type = COMMAND_PUT,
                              .condition = is_post ? COMMAND_CREATE : COMMAND_ALWAYS,
                              .collection = x->collection,
                              .id = document.id,
                              .body = document.text,
                              .lasts_ms = parameter_ttl_ms(x)};
    if (preconditions_set_from_headers(x, &command) && read_key(x, NULL)) {
      if (is_post) idempotency_set_location(x, document.id, document.has_generated_id);
      if (idempotency_has_key(x->request))
        x->call->schema_kind =
            stored_schema_parse(replica_newest_schema(x->replica, x->collection).body).kind;
      if (has_filter(x))
        action = transaction_begin_put(x, &command, true);
      else if (document.has_generated_id && serial_ids_are_declared(x, x->collection))
        action = propose_with_serial_id(x, &command, &document);
      else
        action = propose_document(x, &command, document.storage.n > 0);
    }
  }
  new_document_close(&document);
  return action;
}

enum api_action document_put(struct exchange *x) {
  return store_document(x, x->id);
}

bool document_post_validate(struct exchange *x) {
  if (parameter_equals(x, "expires_in", "keep") && !parameter_equals(x, "existing", "replace"))
    return reject_request(
        x, PROBLEM_INVALID_PARAMETER,
        "A new document has no expiry to keep. Use expires_in=keep with PUT, or in an import "
        "with existing=replace.");
  return !content_type_is_one_of(x->request, API_STREAMED_TYPES) || import_validate_request(x);
}

enum api_action document_post(struct exchange *x) {
  if (content_type_is_one_of(x->request, API_STREAMED_TYPES)) return collection_import(x);
  return store_document(x, (struct slice){0});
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
  enum json_patch_kind kind;
  bool is_plain;
  if (!patch_read_body(x, &kind, &is_plain)) return API_RESPONDED;
  if (!preconditions_set_from_headers(x, &command) || !read_key(x, creates ? "create" : NULL))
    return API_RESPONDED;
  if (creates) idempotency_set_location(x, x->id, false);
  return transaction_begin_patch(x, &command, kind, is_plain, creates);
}

/* Returns true if the body of a DELETE seems to hold a condition, or to select part of the document. Other
 * bodies are allowed, because many clients send the document itself or a comment there. */
static bool delete_body_has_conditions(struct exchange *x, struct slice body) {
  static const char *const names[] = {"\"if_match\"", "\"ifMatch\"",  "\"If-Match\"", "\"etag\"",  "\"_rev\"",
                                      "\"rev\"",      "\"revision\"", "\"fields\"",   "\"field\"", "\"op\"",
                                      "\"$unset\"",   "\"$pull\"",    "\"filter\""};
  struct json_error syntax;
  struct slice name, value;
  if (body.n > BODY_SMALL_BYTES) return false;
  const bool is_document = body_validate_and_find_id(x->api, body, &syntax).at != NULL;
  x->call->units += body.n;
  if (syntax.fault != JSON_FINE || is_document) return false;
  if (json_type(body) != JSON_OBJECT) return json_type(body) == JSON_ARRAY && body.n > strlen("[]");
  for (struct json_cursor cursor = json_open(body); json_next_member(&cursor, &name, &value);)
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
      if (slice_is(name, names[i])) return true;
  return false;
}

bool document_delete_validate(struct exchange *x) {
  if (!document_filter_validate(x)) return false;
  return body_is_blank(x) || !delete_body_has_conditions(x, json_trim(x->body)) ||
         reject_request(
             x, PROBLEM_MALFORMED_REQUEST,
             "DELETE does not accept a body, so nothing was deleted. To delete the whole document, leave the "
             "body out. For a conditional delete, send If-Match, or put a filter into the URL. To remove "
             "single fields, use PATCH.");
}

enum api_action document_delete(struct exchange *x) {
  struct command command = {
      .type = COMMAND_DELETE, .condition = COMMAND_ALWAYS, .collection = x->collection, .id = x->id};
  if (!preconditions_set_from_headers(x, &command) || !read_key(x, NULL)) return API_RESPONDED;
  return has_filter(x) ? transaction_begin_delete(x, &command) : propose_delete(x, &command);
}

/* A DELETE of a collection that has a limit never drops the collection, whatever else it has or lacks. */
static bool deletes_by_filter(const struct exchange *x) {
  return parameter_is_given(x, "limit");
}

/* Rejects an unknown parameter in the DELETE of a collection. It is probably meant as a filter, so the error
 * must never advise removing it: the request might then delete all documents. */
static bool reject_collection_delete_filter(struct exchange *x, struct slice name, struct slice value) {
  (void)value;
  if (slice_is(name, "drop") || slice_is(name, "wait_ms")) return true;
  if (parameter_is_given(x, "drop"))
    return reject_request(x, PROBLEM_INVALID_PARAMETER,
                          "Nothing was deleted: a drop takes all documents, and would ignore %.*s. To delete "
                          "only some, leave drop out, and write ?FIELD:eq=VALUE&limit=all.",
                          (int)name.n, name.at);
  if (deletes_by_filter(x)) return true;

  /* The document's path would lose any other condition, and id=eq.5 does not mean the id "eq.5". */
  const struct slice id = http_request_parameter(x->request, "id");
  const bool has_only_id = id.n > 0 && x->request->parameters_n == 1U + parameter_is_given(x, "wait_ms");
  const bool names_document = has_only_id && foreign_filter_kind(slice_of("id"), id) == FOREIGN_FILTER_NONE;
  /* A name such as state:eq is a filter already. Other names may be anything, so the error shows the form. */
  const bool is_for_filtered_delete = (name.n > 0 && memchr(name.at, ':', name.n) != NULL) ||
                                      slice_is(name, "filter") || slice_is(name, "dry_run") ||
                                      slice_is(name, "atomic");
  struct bytes path = {0};
  response_append_document_path(&x->response, x->collection, names_document ? id : slice_of("ID"), &path);
  if (names_document)
    respond_problem(
        &x->response, PROBLEM_INVALID_PARAMETER,
        "Nothing was deleted: the id belongs in the path. To delete one document, send DELETE to %.*s.",
        (int)path.n, (const char *)path.data);
  else if (is_for_filtered_delete)
    respond_problem(&x->response, PROBLEM_INVALID_PARAMETER,
                    "Nothing was deleted: a bulk delete needs limit. Add limit=all for all matches, or a "
                    "number for at most that many.");
  else
    respond_problem(
        &x->response, PROBLEM_INVALID_PARAMETER,
        "Nothing was deleted: %.*s is not a filter. To delete the documents that match one, send DELETE "
        "%.*s/v1/collections/%.*s?FIELD:eq=VALUE&limit=all. To delete one document, send DELETE to %.*s.",
        (int)name.n, name.at, (int)x->response.prefix.n, x->response.prefix.at, (int)x->collection.n,
        x->collection.at, (int)path.n, (const char *)path.data);
  bytes_close(&path);
  return false;
}

/* This table comes first in its route, and sees every parameter. collection_drop_validate() then checks the
 * parameters against the other tables. */
const struct parameter drop_guard_parameters[] = {
    {"*", .read = reject_collection_delete_filter},
    {0},
};
const struct parameter drop_parameters[] = {
    {"drop", PARAMETER_CHOICE, .choices = "true", .allowed = "only true, which deletes all documents"},
    {0},
};

/* Returns true for a query such as "?", "?&" or "?wait_ms=5&". The parser skips its empty parts. */
static bool query_has_empty_part(const struct http_request *request) {
  const struct slice target = request->target;
  size_t parts_n = target.n > request->path.n;
  for (size_t i = request->path.n; i < target.n; i++) parts_n += target.at[i] == '&';
  return parts_n > request->parameters_n;
}

bool collection_drop_validate(struct exchange *x) {
  /* A script's filter may have been empty. A follower checks this itself, since a redirect may lose the ?. */
  if (!deletes_by_filter(x) && query_has_empty_part(x->request))
    return reject_request(
        x, PROBLEM_INVALID_PARAMETER,
        "Nothing was deleted: the URL has nothing behind a ? or &, so a filter may be missing. To delete "
        "some documents, write ?FIELD:eq=VALUE&limit=all. To drop the whole collection, write only "
        "?drop=true.");

  /* Even the body "" is rejected: the client may have meant to name the ids to delete. */
  if (!(deletes_by_filter(x) && list_has_filter_in_body(x)) &&
      (!body_is_blank(x) || slice_is(json_trim(x->body), "\"\"")))
    return reject_request(
        x, PROBLEM_INVALID_ID,
        "DELETE does not accept a body, so nothing was deleted. To drop the whole collection, send "
        "?drop=true without a body. To delete only some documents, put a filter into the URL, as in "
        "?id:in=1,2&limit=all. For a filter in the body, add filter=body.");

  /* Helpers that join paths leave an empty id out, so the path alone must not drop. It does until the upgrade
   * is finished, since the last release knows no other form. */
  if (!deletes_by_filter(x) && !parameter_is_given(x, "drop") && x->view->protocol >= PROTOCOL_EXPLICIT_DROPS)
    return reject_request(
        x, PROBLEM_INVALID_PARAMETER,
        "Nothing was deleted: the request has neither an id nor a filter. For one document, add its id to "
        "the path. For several, add ?FIELD:eq=VALUE&limit=all. To drop the whole collection, add "
        "?drop=true.");

  struct route without_guard = *x->route;
  without_guard.parameters++;
  x->route = &without_guard;
  const bool is_valid = parameters_check(x);
  x->route = x->call->route;
  return is_valid && (!deletes_by_filter(x) || filtered_write_validate(x));
}

enum api_action collection_drop(struct exchange *x) {
  if (deletes_by_filter(x)) return filtered_write(x);
  struct command command = {.type = COMMAND_DROP, .collection = x->collection};
  if (!preconditions_require_none(
          x, "A collection has no ETag; leave If-Match and If-None-Match out, or delete documents one "
             "by one.") ||
      !idempotency_read_key(x, NULL))
    return API_RESPONDED;
  return propose_delete(x, &command);
}
