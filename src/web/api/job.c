/* Runs jobs, which are requests that take several turns of the event loop or several Raft operations. */
#include "api/job.h"

#include <assert.h>
#include <inttypes.h>

#include "api/access.h"
#include "api/call.h"
#include "api/leader.h"
#include "api/lock_table.h"
#include "api/proposals.h"
#include "api/reads.h"
#include "watch/watchers.h"

enum api_action job_begin(struct exchange *x, struct job *job, const struct job_type *type) {
  job->type = type;
  job->waiter = x->waiter;
  job->is_reading = false;
  job->has_proposed = false;
  job->abandoned = false;
  job->is_denied = false;
  job->proposals_n = 0;
  x->call->job = job;
  return API_WORKING;
}

enum api_action job_await_linearizable_read(struct exchange *x, struct job *job) {
  assert(job->proposals_n == 0);
  job->is_reading = true;
  x->call->read = (struct replica_read){
      .waiter = x->waiter, .linearizable = true, .deadline_ms = x->view->now_ms + WAIT_DEFAULT_MS};
  replica_read(x->replica, &x->call->read);
  return API_WAITING;
}

enum api_action job_step_await_read(struct exchange *x, struct job *job, size_t *budget) {
  (void)budget;
  return job_await_linearizable_read(x, job);
}

enum api_action job_await_next_entry(struct exchange *x, struct job *job, uint64_t wait_ms) {
  assert(job->proposals_n == 0);
  job->is_reading = true;
  x->call->read = (struct replica_read){.waiter = x->waiter,
                                        .min_revision = replica_applied(x->replica) + 1,
                                        .deadline_ms = x->view->now_ms + wait_ms};
  replica_read(x->replica, &x->call->read);
  return API_WAITING;
}

enum api_action job_respond_read_failed(struct exchange *x, enum replica_verdict verdict) {
  x->consistency = (struct read_consistency){.wait_ms = WAIT_DEFAULT_MS};
  return respond_read_failed(x, verdict);
}

enum api_action job_propose(struct exchange *x, struct job *job, const struct command *command,
                            uint64_t growth_bytes) {
  if (!writes_propose(x, command, growth_bytes)) return API_RESPONDED;
  job->proposals_n++;
  job->has_proposed = true;
  return API_WAITING;
}

bool job_try_propose(struct exchange *x, struct job *job, const struct command *command,
                     uint64_t growth_bytes, struct error *error) {
  if (!writes_try_propose(x, command, growth_bytes, error)) return false;
  job->proposals_n++;
  job->has_proposed = true;
  return true;
}

void job_borrow_view(const struct exchange *x, struct store_view *view) {
  if (x->call->job != NULL && x->call->job->has_proposed) return; /* a 503 would say that it had no effect */
  store_view_lend(view, replica_store(x->replica), &x->api->loans, x->waiter);
}

struct costly_loan api_find_costly_view(const struct api *api, const struct replica *replica) {
  return store_find_costly_loan(replica_store(replica), &api->loans);
}

/* The replica frees store snapshots one at a time, a little in each event loop turn, so it could fall behind
 * when many list requests end in one turn. Most snapshots share all their records with the store and are
 * cheap to free, so they are freed here at once. */
void job_free_store_view(struct replica *replica, struct store_view *view) {
  enum { RECORDS_AT_ONCE = 64 };
  if (replica == NULL)
    store_view_free(view);
  else if (!store_view_free_step(view, RECORDS_AT_ONCE))
    replica_retire_view(replica, view);
}

void job_close(struct replica *replica, struct api_call *call) {
  if (call->job != NULL) {
    if (list_is_linked(&call->job->woken)) list_remove(&call->job->woken);
    call->job->replica = replica;
    call->job->type->release(call->job);
  }
  call->job = NULL;
  assert(call->reserved_bytes == 0);
}

static enum api_action close_job_if_responded(struct exchange *x, enum api_action action) {
  const struct job *job = x->call->job;
  assert(action != API_RESPONDED || job == NULL || job->proposals_n == 0);
  if (action == API_RESPONDED) job_close(x->replica, x->call);
  return action;
}

/* Ends a request whose client has lost its access rights, once all of its Raft proposals have results. */
static enum api_action end_unauthorized_job(struct exchange *x, struct job *job) {
  job->is_denied = true;
  x->call->body_bytes_max = 0;
  if (job->proposals_n > 0) return API_WAITING;
  if (job->abandoned) return API_RESPONDED;
  if (!x->call->streams && respond_if_partly_done(&x->response, x->call, NULL)) return API_RESPONDED;
  access_end(x);
  return API_RESPONDED;
}

/* A write can outlive this node's leadership, and then its store. It would find no documents, and might
 * respond with 404, or that nothing matches. An import succeeds only by proposals, and reports its own
 * progress when one is refused. */
static bool write_has_lost_store(const struct exchange *x) {
  return x->route->responder == BY_WRITER && replica_is_emptied(x->replica) && !x->call->streams &&
         x->call->job_kind != JOB_IMPORT;
}

static enum api_action end_write_without_store(struct exchange *x, const struct job *job) {
  if (job->proposals_n > 0) return API_WAITING;
  if (respond_if_partly_done(&x->response, x->call, NULL)) return API_RESPONDED;
  return job->has_proposed ? respond_outcome_unknown(&x->response) : respond_not_leader(&x->response);
}

bool job_reserve(const struct exchange *x, struct reservation *r, size_t bytes, size_t *budget) {
  assert(r->call == NULL);
  if (x->call->job != NULL && bytes > x->call->reservable_bytes) { /* only a job can wait */
    x->call->wanted_bytes = bytes;
    *budget = 0;
    return false;
  }
  *r = (struct reservation){x->call, bytes};
  x->call->reserved_bytes += bytes;
  return true;
}

void job_unreserve(struct reservation *r) {
  if (r->call != NULL) r->call->reserved_bytes -= r->bytes;
  *r = (struct reservation){0};
}

/* Changes of the members and of the leader take effect without a proposal. */
bool api_job_has_no_effect(const struct api_call *call) {
  return call->job != NULL && !call->job->has_proposed && call->route->responder != BY_LEADER;
}

void job_fail_response(struct exchange *x, const struct error *error) {
  if (!x->call->streams) {
    respond_error(&x->response, error);
    return;
  }
  x->call->keep_alive = false;
  x->response.keep_alive = false;
}

uint64_t job_bytes_max(const struct exchange *x) {
  const struct measures *measures = x->view->measures;
  if (measures == NULL || measures->memory_max_bytes == 0) return UINT64_MAX;
  const uint64_t part = measures->memory_max_bytes / API_CLIENTS_MEMORY_PART,
                 least = api_clients_bytes_min(x->api->document_bytes_max);
  return part > least ? part : least;
}

size_t api_call_growth_bytes(const struct api_call *call) {
  return call->job != NULL ? call->job->growth_bytes : 0;
}

/* Rejects a job that alone needs more memory than the node ever gives to clients. A 503 would invite useless
 * retries. */
static bool require_job_fits(struct exchange *x) {
  const uint64_t most = job_bytes_max(x);
  const size_t own_bytes = api_call_bytes(x->call) - x->call->shared_bytes;
  if (own_bytes <= most || x->response.out->n > 0 || x->call->streams) return true;
  if (!api_job_has_no_effect(x->call)) return true;
  enum problem problem = PROBLEM_INVALID_PARAMETER;
  struct bytes remedy = {0};
  if (x->call->job_kind == JOB_IMPORT) {
    problem = PROBLEM_TABLE_TOO_LARGE;
    bytes_append_string(&remedy, "Send it in parts, or use `coracle import`");
    x->response.keep_alive = false;
    x->call->keep_alive = false;
  } else if (x->call->job->advise != NULL) {
    x->call->job->advise(x, &remedy);
  }
  if (remedy.n == 0)
    bytes_append_string(
        &remedy, "Use filters with fewer values or matches, ask for fewer groups, totals or documents");
  reject_request(x, problem,
                 "This request needs more than the %" PRIu64
                 " MiB that this node has for requests. %s, or give the node more memory.",
                 most / 1024 / 1024, bytes_text(&remedy));
  bytes_close(&remedy);
  return false;
}

enum api_action api_step_job(struct api *api, const struct api_view *view, struct replica *replica,
                             struct api_call *call, void *waiter, size_t *budget, struct bytes *out) {
  struct exchange x = exchange_new(api, view, replica, call, waiter, out);
  struct job *job = call->job;
  call->ends_turn = false;
  if (job->is_denied || !access_is_still_valid(&x))
    return close_job_if_responded(&x, end_unauthorized_job(&x, job));
  if (write_has_lost_store(&x)) return close_job_if_responded(&x, end_write_without_store(&x, job));
  enum api_action action = job->type->step(&x, job, budget);
  if ((action == API_WORKING || action == API_NEEDS_BODY) && !require_job_fits(&x)) action = API_RESPONDED;
  return close_job_if_responded(&x, action);
}

enum api_action job_deliver_replica_result(struct exchange *x, struct replica_result *result) {
  struct job *job = x->call->job;
  const bool was_reading = job->is_reading;
  if (was_reading)
    job->is_reading = false;
  else
    job->proposals_n--;
  if (job->is_denied) return close_job_if_responded(x, end_unauthorized_job(x, job));
  if (was_reading && write_has_lost_store(x))
    return close_job_if_responded(x, end_write_without_store(x, job));
  if (!job->abandoned) return close_job_if_responded(x, job->type->result(x, job, result));
  return close_job_if_responded(x, job->proposals_n > 0 ? API_WAITING : API_RESPONDED);
}

/* ---- Jobs that sleep until documents change, or until another job wakes them ---- */

void job_wake(struct api *api, struct job *job) {
  list_append(&api->woken, &job->woken);
}

void api_step_background(struct api *api, const struct replica *replica, size_t budget) {
  if (api->background != NULL && api->background(api, replica_store(replica), &budget))
    api->background = NULL;
}

bool api_has_background_work(const struct api *api) {
  return api->background != NULL;
}

bool api_has_woken_jobs(const struct api *api) {
  return !list_is_empty(&api->woken) || lock_table_has_woken(api->locks);
}

bool api_watchers_are_due(const struct api *api, const struct replica *replica, uint64_t now_ms) {
  return watchers_need_poll(api->watchers, replica, now_ms) || lock_table_wakeup_ms(api->locks) <= now_ms;
}

void api_poll_watchers(struct api *api, const struct api_view *view, const struct replica *replica) {
  api_refresh_grants(api, replica);
  watchers_poll(api->watchers, replica, store_has_finished_loading(view), view->now_ms);
  lock_table_poll(api->locks, view->now_ms);
}

void *api_next_woken_job(struct api *api) {
  struct list_link *first = list_first(&api->woken);
  if (first != NULL) {
    list_remove(first);
    return CONTAINER_OF(first, struct job, woken)->waiter;
  }
  const struct watcher *watcher = watchers_next_woken(api->watchers);
  return watcher != NULL ? watcher->owner : lock_table_next_woken(api->locks);
}

uint64_t api_next_watcher_poll_ms(const struct api *api) {
  return smaller_of(watchers_wakeup_ms(api->watchers), lock_table_wakeup_ms(api->locks));
}
