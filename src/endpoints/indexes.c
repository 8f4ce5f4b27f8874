/* The endpoints that declare, remove and show indexes. store/field_index.c builds them, and query/ uses them.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "api/access.h"
#include "api/content.h"
#include "api/job.h"
#include "api/writes.h"
#include "base/memory.h"
#include "endpoints/endpoints.h"
#include "store/field_index.h"
#include "write/index.h"
#include "json/paths.h"

bool index_path_validate(struct exchange *x) {
  struct json_paths paths = {0};
  const struct slice member = x->id;
  if (index_member_is_valid(member))
    return x->route->method != HTTP_PUT_ || body_is_blank(x) ||
           reject_request(x, PROBLEM_MALFORMED_REQUEST,
                          "An index has no options, and does not make values unique; leave the body out. To "
                          "keep a value "
                          "unique, use it as a document's id.");
  const char *error = json_paths_add(&paths, member);
  json_paths_close(&paths);
  if (error == NULL) error = member.n > MEMBER_BYTES_MAX ? "is too long" : "has control characters";
  return reject_request(
      x, PROBLEM_INVALID_MEMBER,
      "Cannot index the field \"%.*s\": the path %s. Examples of valid paths: price, address.city, tags.0. "
      "If a field name contains a dot, use a JSON pointer with %%2F for each slash, such as %%2Fa.b.",
      (int)member.n, member.at, error);
}

/* ---- Showing indexes ---- */

static void append_index_fields(struct bytes *out, struct slice name) {
  struct slice fields[INDEX_FIELDS_MAX];
  const size_t n = index_name_fields(name, fields);
  bytes_append_string(out, ",\"fields\":[");
  for (size_t i = 0; i < n; i++) {
    if (i > 0) bytes_append_string(out, ",");
    name_quote(fields[i], out);
  }
  bytes_append_string(out, "]");
}

static void append_index(struct bytes *out, const struct store_index *index) {
  array_begin_object(out);
  field_string(out, "collection", index->collection);
  field_string(out, "member", index->member);
  const char *state = index->is_ready ? "ready" : index->lacks_memory ? "memory_short" : "building";
  field_text(out, "state", state);
  field_u64(out, "documents", index->documents);
  append_index_fields(out, index->member);
  field_u64(out, "memory_bytes", index->memory_bytes);
  bytes_append_string(out, "}");
}

static enum api_action respond_with_index(const struct exchange *x, int status,
                                          const struct store_index *index) {
  struct bytes body = {0};
  append_index(&body, index);
  return respond_json(&x->response, status, &body);
}

static enum api_action respond_not_found(const struct exchange *x) {
  return respond_problem(&x->response, PROBLEM_INDEX_NOT_FOUND,
                         "This collection has no index on this field; GET /v1/indexes lists all indexes.");
}

enum api_action index_get(struct exchange *x) {
  struct store_index index;
  return store_find_index(replica_store(x->replica), x->collection, x->id, &index)
             ? respond_with_index(x, 200, &index)
             : respond_not_found(x);
}

enum api_action indexes_get(struct exchange *x) {
  const struct store *store = replica_store(x->replica);
  struct store_index index;
  struct bytes body = {0};
  bytes_append_string(&body, "[");
  for (size_t i = 0; store_index_at(store, i, &index); i++)
    if (access_sees(x, index.collection)) append_index(&body, &index);
  bytes_append_string(&body, "]");
  return respond_json(&x->response, 200, &body);
}

/* ---- Declaring and removing indexes ----
 *
 * A request first does a linearizable read. If there is nothing to change, it responds without writing a log
 * entry, because nodes of old versions cannot read entries about indexes. */

struct index_change {
  struct job job;
  struct command command; /* the command to propose; its collection and field point into `names` */
  struct bytes names;     /* the collection name followed by the field path; owned */
};

/* Checks that the index fits in the leader's memory. A follower that runs low stops building its own copy. */
static bool index_fits_in_memory(const struct exchange *x, const struct command *command,
                                 struct error *error) {
  enum { MIB = 1024 * 1024 };
  uint64_t bytes;
  if (x->view->memory_short != NULL) return error_set(error, PROBLEM_STORE_FULL, "%s", x->view->memory_short);
  return store_index_fits_in_memory(replica_store(x->replica), command->collection, command->id, &bytes) ||
         error_set(
             error, PROBLEM_STORE_FULL,
             "There is not enough memory for this index, which needs about %" PRIu64
             " MiB; delete another index or documents, or add memory. Queries also work without an index.",
             bytes / MIB + 1);
}

/* Proposes the change, unless it would have no effect. Called once a linearizable read is allowed. */
static enum api_action propose(struct exchange *x, struct index_change *c) {
  struct store_index index;
  struct error error;
  const struct command *command = &c->command;
  const bool declares = command->type == COMMAND_DECLARE_INDEX;
  const bool is_there = store_find_index(replica_store(x->replica), command->collection, command->id, &index);
  if (declares && is_there) return respond_with_index(x, 200, &index);
  if (!declares && !is_there) return respond_not_found(x);
  if (!leader_can_write(x->view, &error) ||
      (declares && !index_admit_declaration(x, command->collection, command->id, &error)) ||
      (declares && !index_fits_in_memory(x, command, &error)))
    return respond_error(&x->response, &error);
  return job_propose(x, &c->job, command, 0);
}

static enum api_action result(struct exchange *x, struct job *job, struct replica_result *of) {
  struct index_change *c = CONTAINER_OF(job, struct index_change, job);
  struct store_index index = {.collection = c->command.collection, .member = c->command.id};
  struct error error;
  if (of->verdict == REPLICA_READABLE) return propose(x, c);
  if (of->verdict == REPLICA_TOO_LATE) return job_respond_read_failed(x, of->verdict);
  if (of->verdict != REPLICA_APPLIED) return respond_write_unconfirmed(&x->response, of->verdict);
  switch (of->store.outcome) {
  case STORE_CREATED:
  case STORE_EXISTS:
    store_find_index(replica_store(x->replica), index.collection, index.member, &index);
    return respond_with_index(x, of->store.outcome == STORE_CREATED ? 201 : 200, &index);
  case STORE_DELETED:
    return respond_empty(&x->response, 204);
  case STORE_NOT_FOUND:
    return respond_not_found(x);
  default:
    outcome_to_error(of->store.outcome, NULL, &error);
    return respond_error(&x->response, &error);
  }
}

static void release(struct job *job) {
  struct index_change *c = CONTAINER_OF(job, struct index_change, job);
  bytes_close(&c->names);
  free(c);
}

static enum api_action begin_index_change(struct exchange *x, enum command_type type) {
  static const struct job_type job_type = {job_step_await_read, result, release};
  if (!preconditions_require_none(x, "An index has no ETag; leave If-Match and If-None-Match out."))
    return API_RESPONDED;
  struct index_change *c = memory_zalloc(sizeof *c);
  bytes_append_slice(&c->names, x->collection);
  bytes_append_slice(&c->names, x->id);
  const char *names = (const char *)c->names.data;
  c->command = (struct command){
      .type = type, .collection = {names, x->collection.n}, .id = {names + x->collection.n, x->id.n}};
  return job_begin(x, &c->job, &job_type);
}

enum api_action index_put(struct exchange *x) {
  return begin_index_change(x, COMMAND_DECLARE_INDEX);
}

enum api_action index_delete(struct exchange *x) {
  return begin_index_change(x, COMMAND_REMOVE_INDEX);
}
