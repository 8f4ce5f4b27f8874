/* A stale read is served at once, unless it asks for a revision that this node has not applied yet. Any other
 * read waits. The request data that its endpoint needs is copied, and the endpoint runs when the replica
 * reports that the store is current.
 *
 * The endpoint may run long after that report, for example behind a client that reads slowly. If the node has
 * emptied its store for a snapshot by then, the read waits again. */
#include "api/reads.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "api/access.h"
#include "api/leader.h"
#include "base/memory.h"

/* ---- Reporting this node's progress ---- */

uint64_t known_commit_index(const struct api_view *view) {
  return view->leader_commit > view->commit ? view->leader_commit : view->commit;
}

enum api_action respond_not_ready(const struct response *r, const char *detail) {
  struct bytes body = {0};
  if (r->hides_node_details)
    return respond_problem(
        r, PROBLEM_NOT_READY,
        "This node is not ready yet; try again. The reason is shown only to requests with a token.");
  problem_begin_body(&body, PROBLEM_NOT_READY, "%s", detail);
  field_u64(&body, "applied", r->view->applied);
  field_u64(&body, "commit", known_commit_index(r->view));
  return respond_problem_body(r, PROBLEM_NOT_READY, &body);
}

enum api_action respond_catching_up(const struct response *r, uint64_t until) {
  const struct api_view *view = r->view;
  char detail[200];
  if (view->snapshot_lacks_memory) return respond_not_ready(r, SNAPSHOT_MEMORY_DETAIL);
  if (view->snapshot_bytes > 0)
    snprintf(detail, sizeof detail,
             "This node is receiving a snapshot of all documents; it has %s of %s bytes.",
             GROUPED(view->snapshot_received), GROUPED(view->snapshot_bytes));
  else
    snprintf(detail, sizeof detail, "This node is catching up: it has applied %s of %s log entries.",
             GROUPED(view->applied), GROUPED(until));
  return respond_not_ready(r, detail);
}

/* ---- Failed reads ---- */

/* A stale read may return old documents, but an incomplete store would wrongly report documents as
 * missing. */
enum api_action respond_store_still_loading(const struct exchange *x) {
  const struct api_view *view = x->view;
  const char *reason = view->no_leader_reason;
  char detail[PROBLEM_DETAIL_BYTES_MAX];
  if (view->snapshot_bytes > 0 || view->complete_at > 0)
    return respond_catching_up(&x->response, view->complete_at);
  snprintf(detail, sizeof detail,
           "This node's data may be incomplete, so it serves no reads until it hears from a leader%s%s",
           reason != NULL ? ": " : ".", reason != NULL ? reason : "");
  return respond_not_ready(&x->response, detail);
}

enum api_action respond_read_failed(const struct exchange *x, enum replica_verdict verdict) {
  const struct read_consistency *wanted = &x->consistency;
  const bool asks_leader = !wanted->stale || x->call->needs_token_check;
  if (verdict == REPLICA_BUSY)
    return respond_problem(&x->response, PROBLEM_BUSY, "Too many reads are waiting on this node; try again.");
  if (verdict != REPLICA_TOO_LATE || (asks_leader && x->view->leader == NULL))
    return respond_not_leader(&x->response);
  if (wanted->min_revision > x->view->applied)
    return respond_problem(&x->response, PROBLEM_REVISION_NOT_REACHED,
                           "This node is at revision %" PRIu64 ", and did not reach revision %" PRIu64
                           " within %" PRIu64 " ms; try again, wait longer with wait_ms, or ask the leader.",
                           x->view->applied, wanted->min_revision, wanted->wait_ms);
  if (replica_is_emptied(x->replica)) return respond_store_still_loading(x);
  if (x->view->missing_memory_bytes > 0)
    return respond_problem(&x->response, PROBLEM_READ_TIMED_OUT,
                           "This node waits for memory, and applies no writes until it has more; ask another "
                           "node, or give the process more memory.");
  return respond_problem(&x->response, PROBLEM_READ_TIMED_OUT,
                         "The leader did not confirm the read within %" PRIu64
                         " ms; try again, or read with consistency=stale.",
                         wanted->wait_ms);
}

/* ---- Reading now or later ---- */

/* Runs the endpoint, unless the read is stale and the store is incomplete or older than ?max_stale_ms=. */
static enum api_action run_read(struct exchange *x, endpoint *run) {
  const struct read_consistency *wanted = &x->consistency;
  const struct api_view *view = x->view;
  x->response.stale = wanted->stale;
  assert(wanted->stale || !replica_is_emptied(x->replica));
  if (!wanted->stale) return run(x);
  if (view->incomplete) return respond_store_still_loading(x);
  if (!wanted->bounded || (view->freshness_known && view->staleness_ms <= wanted->stale_ms_max))
    return run(x);
  if (view->freshness_known)
    return respond_problem(&x->response, PROBLEM_TOO_STALE,
                           "This node's data may be %" PRIu64
                           " ms old; ask another node, or raise max_stale_ms, which is %" PRIu64 " ms.",
                           view->staleness_ms, wanted->stale_ms_max);
  return respond_problem(&x->response, PROBLEM_TOO_STALE,
                         "This node does not know yet how old its data is; ask another node, or leave out "
                         "max_stale_ms.");
}

/* The data of a waiting request, in one allocation. The text that the slices point to follows the fields. */
struct saved_read {
  endpoint *endpoint;
  read_failure_handler *on_failure;
  struct slice path, collection, id;
  struct read_consistency consistency;
  enum media media;
  size_t headers_n, parameters_n;
  struct http_field fields[]; /* the headers that reads depend on, then all query parameters */
};

static bool is_saved(enum http_header header) {
  return header == HTTP_IF_MATCH || header == HTTP_IF_NONE_MATCH || header == HTTP_LAST_EVENT_ID ||
         header == HTTP_PREFER;
}

/* Copies the text to *at, advances *at, and returns the copy. */
static struct slice save_text(char **at, struct slice s) {
  struct slice saved = {*at, s.n};
  if (s.n > 0) memcpy(*at, s.at, s.n);
  *at += s.n;
  return s.at != NULL ? saved : s;
}

static struct http_field save_field(char **at, struct http_field field) {
  const struct slice name = save_text(at, field.name);
  return (struct http_field){name, save_text(at, field.value)};
}

static void save_request(struct exchange *x, endpoint *run, read_failure_handler *on_failure) {
  const struct http_request *request = x->request;
  const struct read_consistency *wanted = &x->consistency;
  size_t headers_n = 0, text_bytes = request->path.n + x->collection.n + x->id.n;
  for (size_t i = 0; i < request->headers_n; i++) {
    if (!is_saved(request->known[i])) continue;
    text_bytes += request->headers[i].name.n + request->headers[i].value.n;
    headers_n++;
  }
  for (size_t i = 0; i < request->parameters_n; i++)
    text_bytes += request->parameters[i].name.n + request->parameters[i].value.n;
  const size_t fields_n = headers_n + request->parameters_n;
  struct saved_read *saved = memory_alloc(sizeof *saved + fields_n * sizeof saved->fields[0] + text_bytes);
  char *text = (char *)&saved->fields[fields_n];
  saved->endpoint = run;
  saved->on_failure = on_failure;
  saved->path = save_text(&text, request->path);
  saved->collection = save_text(&text, x->collection);
  saved->id = save_text(&text, x->id);
  saved->consistency = *wanted;
  saved->media = x->media;
  saved->headers_n = 0;
  for (size_t i = 0; i < request->headers_n; i++)
    if (is_saved(request->known[i]))
      saved->fields[saved->headers_n++] = save_field(&text, request->headers[i]);
  saved->parameters_n = request->parameters_n;
  for (size_t i = 0; i < request->parameters_n; i++)
    saved->fields[headers_n + i] = save_field(&text, request->parameters[i]);
  x->call->saved = saved;
}

static enum api_action await_store(struct exchange *x, uint64_t wait_ms) {
  const struct read_consistency *wanted = &x->call->saved->consistency;
  x->call->read = (struct replica_read){.waiter = x->waiter,
                                        .linearizable = !wanted->stale || x->call->needs_token_check,
                                        .min_revision = wanted->min_revision,
                                        .deadline_ms = x->view->now_ms + wait_ms};
  replica_read(x->replica, &x->call->read);
  return API_WAITING;
}

enum api_action read_wait_until_current(struct exchange *x, endpoint *run, read_failure_handler *on_failure) {
  /* A token check always gets the default timeout, because ?wait_ms= may mean something else on this
   * route. */
  const bool checks_token = x->call->needs_token_check && x->view->leader != NULL;
  save_request(x, run, on_failure);
  return await_store(x, checks_token ? WAIT_DEFAULT_MS : x->consistency.wait_ms);
}

enum api_action read_run_again(struct exchange *x) {
  return await_store(x, WAIT_DEFAULT_MS);
}

static enum api_action respond_indexes_hidden(const struct exchange *x, enum replica_verdict verdict) {
  if (verdict != REPLICA_TOO_LATE) return respond_read_failed(x, verdict);
  return respond_problem(&x->response, PROBLEM_BUSY,
                         "This node is short of memory, so queries wait until it has applied a large "
                         "transaction. Try again, or ask another node.");
}

enum api_action read_await_indexes(struct exchange *x) {
  if (x->call->saved == NULL) save_request(x, x->route->run, respond_read_failed);
  x->call->saved->on_failure = respond_indexes_hidden;
  x->call->read = (struct replica_read){.waiter = x->waiter,
                                        .min_revision = replica_applied(x->replica) + 1,
                                        .deadline_ms = x->view->now_ms + WAIT_DEFAULT_MS};
  replica_read(x->replica, &x->call->read);
  return API_WAITING;
}

enum api_action read_run_or_wait(struct exchange *x, endpoint *run) {
  struct read_consistency *wanted = &x->consistency;
  const bool asks_leader = !wanted->stale || x->call->needs_token_check;
  if (!asks_leader && wanted->min_revision <= replica_applied(x->replica)) {
    const enum api_action action = run_read(x, run);
    if (action == API_WORKING) save_request(x, run, respond_read_failed); /* for read_run_again() */
    return action;
  }
  if (asks_leader && x->view->leader == NULL) {
    const uint64_t until_ms = leader_wait_deadline_ms(x);
    if (x->route->responder != BY_READER || x->view->now_ms >= until_ms)
      return respond_not_leader(&x->response);
    wanted->wait_ms = until_ms - x->view->now_ms; /* the replica retries until then */
  }
  return read_wait_until_current(x, run, respond_read_failed);
}

/* The snapshot is newer than the store that the read was confirmed for, so the leader is not asked again. */
static enum api_action await_snapshot(struct exchange *x) {
  struct replica_read *read = &x->call->read;
  *read = (struct replica_read){
      .waiter = x->waiter, .min_revision = read->min_revision, .deadline_ms = read->deadline_ms};
  replica_read(x->replica, read);
  return API_WAITING;
}

enum api_action read_resume_after_wait(struct exchange *x, enum replica_verdict verdict) {
  if (verdict == REPLICA_READABLE && replica_is_emptied(x->replica)) return await_snapshot(x);
  struct saved_read *saved = x->call->saved;
  struct http_request request = {.path = saved->path,
                                 .parameters = saved->fields + saved->headers_n,
                                 .parameters_n = saved->parameters_n};
  for (size_t i = 0; i < saved->headers_n; i++) http_request_add_header(&request, saved->fields[i]);
  x->response.stale = saved->consistency.stale;
  x->request = &request;
  x->collection = saved->collection;
  x->id = saved->id;
  x->consistency = saved->consistency;
  x->media = saved->media;
  enum api_action action = API_RESPONDED;
  if (verdict != REPLICA_READABLE)
    saved->on_failure(x, verdict);
  else if (access_recheck(x))
    action = run_read(x, saved->endpoint);
  x->request = NULL;
  return action;
}

/* ---- Document locks ---- */

uint64_t call_release_locks_at_end(const struct exchange *x, uint64_t ticket) {
  const char *token = x->call->grant->name;
  const uint64_t owner[] = {api_keyed_hash(x->api, token, strlen(token)), ticket};
  x->call->unlocks = x->api->locks;
  x->call->lock_owner = api_keyed_hash(x->api, owner, sizeof owner);
  return x->call->lock_owner;
}
