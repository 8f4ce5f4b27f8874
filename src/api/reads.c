/* When a read is answered, and from how old a state (docs/consistency.md).
 *
 * This node answers a read from its store at once if the read may be stale, and asks for no revision that is
 * not here yet. Any other read waits: the parts of the request that its endpoint needs are kept, and the
 * endpoint runs when the replica says that the store is new enough. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/internal.h"
#include "base/memory.h"

/* ---- How far this node is ---- */

uint64_t known_commit_index(const struct api_view *view) {
  return view->leader_commit > view->commit ? view->leader_commit : view->commit;
}

void respond_not_ready(const struct response *a, const char *why) {
  struct bytes body = {0};
  if (a->hides_node_details) {
    respond_problem(a, PROBLEM_NOT_READY, "This node cannot serve yet; try again. With a token it says why.");
    return;
  }
  problem_open(&body, PROBLEM_NOT_READY, "%s", why);
  field_u64(&body, "applied", a->view->applied);
  field_u64(&body, "commit", known_commit_index(a->view));
  response_begin_problem(a, PROBLEM_NOT_READY);
  response_end_problem(a, &body);
}

/* A number for people: 12,345. */
struct grouped {
  char text[sizeof "18,446,744,073,709,551,615"];
};

static struct grouped grouped(uint64_t value) {
  struct grouped result;
  char *at = result.text + sizeof result.text - 1;
  *at = '\0';
  for (int digits = 0; digits == 0 || value > 0; digits++, value /= 10) {
    if (digits > 0 && digits % 3 == 0) *--at = ',';
    *--at = (char)('0' + value % 10);
  }
  memmove(result.text, at, (size_t)(result.text + sizeof result.text - at));
  return result;
}

void respond_catching_up(const struct response *a, uint64_t until) {
  const struct api_view *view = a->view;
  char why[200];
  if (view->image_bytes > 0)
    snprintf(why, sizeof why,
             "This node is being sent a snapshot of all documents; it has %s of %s bytes of it.",
             grouped(view->image_received).text, grouped(view->image_bytes).text);
  else
    snprintf(why, sizeof why, "This node has applied %s of %s entries.", grouped(view->applied).text,
             grouped(until).text);
  respond_not_ready(a, why);
}

/* ---- Refusals ---- */

/* A stale read may get old documents, but must not hear that there are none. */
void respond_store_incomplete(const struct exchange *x) {
  const struct api_view *view = x->view;
  const char *reason = view->no_leader_reason;
  char why[PROBLEM_DETAIL_BYTES_MAX];
  if (view->image_bytes > 0 || view->complete_at > 0) {
    respond_catching_up(&x->response, view->complete_at);
    return;
  }
  snprintf(why, sizeof why, "This node cannot tell which documents there are until it hears a leader%s%s",
           reason != NULL ? ": " : ".", reason != NULL ? reason : "");
  respond_not_ready(&x->response, why);
}

void respond_read_failed(const struct exchange *x, enum replica_verdict verdict) {
  const struct consistency *wanted = &x->consistency;
  const bool asks_leader = !wanted->stale || x->call->needs_token_check;
  if (verdict == REPLICA_BUSY)
    respond_problem(&x->response, PROBLEM_BUSY, "Too many reads are waiting here; try again.");
  else if (verdict != REPLICA_TOO_LATE || (asks_leader && x->view->leader == NULL))
    respond_not_leader(&x->response);
  else if (wanted->min_revision > x->view->applied)
    respond_problem(&x->response, PROBLEM_REVISION_NOT_REACHED,
                    "This node has applied revision %" PRIu64 ", not %" PRIu64 ", and did not within %" PRIu64
                    " ms; try again, wait longer with wait_ms, or ask the leader.",
                    x->view->applied, wanted->min_revision, wanted->wait_ms);
  else
    respond_problem(&x->response, PROBLEM_READ_TIMED_OUT,
                    "The leader did not confirm the read within %" PRIu64
                    " ms; try again, or read with consistency=stale.",
                    wanted->wait_ms);
}

/* ---- Answering now or later ---- */

/* The store is as new as the read needs it, but for the bounds of stale reads. */
static enum api_action respond_read(struct exchange *x, endpoint *reader) {
  const struct consistency *wanted = &x->consistency;
  const struct api_view *view = x->view;
  x->response.stale = wanted->stale;
  if (!wanted->stale) return reader(x);
  if (view->incomplete) {
    respond_store_incomplete(x);
    return API_RESPONDED;
  }
  if (!wanted->bounded || (view->freshness_known && view->staleness_ms <= wanted->stale_ms_max))
    return reader(x);
  if (view->freshness_known)
    respond_problem(&x->response, PROBLEM_TOO_STALE,
                    "The data here may be %" PRIu64 " ms old; ask another node, or allow more than %" PRIu64
                    " ms with max_stale_ms.",
                    view->staleness_ms, wanted->stale_ms_max);
  else
    respond_problem(&x->response, PROBLEM_TOO_STALE,
                    "This node has not heard yet how old its data is; ask another node, or leave out "
                    "max_stale_ms.");
  return API_RESPONDED;
}

enum api_action reads_begin(struct exchange *x, endpoint *reader) {
  struct consistency *wanted = &x->consistency;
  const bool asks_leader = !wanted->stale || x->call->needs_token_check;
  if (!asks_leader && wanted->min_revision <= replica_applied(x->replica)) return respond_read(x, reader);
  if (asks_leader && x->view->leader == NULL) {
    const uint64_t until_ms = leaderless_until_ms(x);
    if (x->route->responder != BY_READER || x->view->now_ms >= until_ms) {
      respond_not_leader(&x->response);
      return API_RESPONDED;
    }
    wanted->wait_ms = until_ms - x->view->now_ms; /* the replica asks for a leader until then */
  }
  return reads_wait(x, reader, respond_read_failed);
}

/* The parts of a request that waits, in one allocation: the text that the slices point to comes behind. */
struct kept_read {
  endpoint *endpoint;
  read_failure_handler *reject;
  struct slice path, collection, id, after, since, followed;
  struct consistency consistency;
  enum media media;
  uint64_t limit;
  bool with_tokens;
  size_t headers_n;
  struct http_field headers[]; /* those that endpoints of reads look at */
};

static bool is_kept(enum http_header header) {
  return header == HTTP_IF_MATCH || header == HTTP_IF_NONE_MATCH || header == HTTP_LAST_EVENT_ID;
}

/* Copies the text to *at, and moves that behind it. */
static struct slice keep(char **at, struct slice s) {
  struct slice kept = {*at, s.n};
  if (s.n > 0) memcpy(*at, s.at, s.n);
  *at += s.n;
  return s.at != NULL ? kept : s;
}

enum api_action reads_wait(struct exchange *x, endpoint *reader, read_failure_handler *reject) {
  const struct http_request *request = x->request;
  const struct consistency *wanted = &x->consistency;
  size_t headers_n = 0,
         text_bytes = request->path.n + x->collection.n + x->id.n + x->after.n + x->since.n + x->followed.n;
  for (size_t i = 0; i < request->headers_n; i++) {
    if (!is_kept(request->known[i])) continue;
    text_bytes += request->headers[i].name.n + request->headers[i].value.n;
    headers_n++;
  }
  struct kept_read *kept = memory_alloc(sizeof *kept + headers_n * sizeof kept->headers[0] + text_bytes);
  char *text = (char *)&kept->headers[headers_n];
  kept->endpoint = reader;
  kept->reject = reject;
  kept->path = keep(&text, request->path);
  kept->collection = keep(&text, x->collection);
  kept->id = keep(&text, x->id);
  kept->after = keep(&text, x->after);
  kept->since = keep(&text, x->since);
  kept->followed = keep(&text, x->followed);
  kept->consistency = *wanted;
  kept->media = x->media;
  kept->limit = x->limit;
  kept->with_tokens = x->with_tokens;
  kept->headers_n = 0;
  for (size_t i = 0; i < request->headers_n; i++) {
    if (!is_kept(request->known[i])) continue;
    struct http_field *header = &kept->headers[kept->headers_n++];
    header->name = keep(&text, request->headers[i].name);
    header->value = keep(&text, request->headers[i].value);
  }
  /* ?wait_ms= may be about something else than a token that this node does not know. */
  const uint64_t wait_ms =
      x->call->needs_token_check && x->view->leader != NULL ? WAIT_DEFAULT_MS : wanted->wait_ms;
  x->call->kept = kept;
  x->call->read = (struct replica_read){.waiter = x->waiter,
                                        .linearizable = !wanted->stale || x->call->needs_token_check,
                                        .min_revision = wanted->min_revision,
                                        .deadline_ms = x->view->now_ms + wait_ms};
  replica_read(x->replica, &x->call->read);
  return API_WAITING;
}

enum api_action reads_complete(struct exchange *x, enum replica_verdict verdict) {
  const struct kept_read *kept = x->call->kept;
  struct http_request request = {.path = kept->path};
  for (size_t i = 0; i < kept->headers_n; i++) http_request_add_header(&request, kept->headers[i]);
  x->response.stale = kept->consistency.stale;
  x->request = &request;
  x->collection = kept->collection;
  x->id = kept->id;
  x->after = kept->after;
  x->since = kept->since;
  x->followed = kept->followed;
  x->consistency = kept->consistency;
  x->media = kept->media;
  x->limit = kept->limit;
  x->with_tokens = kept->with_tokens;
  enum api_action action = API_RESPONDED;
  if (verdict != REPLICA_READABLE)
    kept->reject(x, verdict);
  else if (access_recheck(x))
    action = respond_read(x, kept->endpoint);
  x->request = NULL;
  return action;
}
