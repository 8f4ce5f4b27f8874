/* A job is a request that needs several turns of the event loop, or several results from the replica. Its
 * state embeds a struct job:
 *
 *     struct export { struct job job; ... };
 *     static const struct job_type type = {step, result, release};
 *     struct export *e = memory_zalloc(sizeof *e);
 *     return job_begin(x, &e->job, &type);
 *
 * The callbacks get an exchange without the request, so a job copies what it needs. Their return value says
 * what happens next:
 *
 * - API_WORKING: step() is called again.
 * - API_NEEDS_BODY: step() is called when call->body has grown, or call->body_ended is set.
 * - API_SLEEPING: step() is called when the watcher whose owner is x->waiter wakes (watch/watchers.h), or
 * after job_wake().
 * - API_WAITING: result() is called with the result of job_await_linearizable_read(), job_await_next_entry()
 * or job_propose().
 * - API_RESPONDED: the response is complete, and release() is called.
 *
 * A job may have several proposals pending while it continues. It must not respond before all have results.
 *
 * The node may empty its store between two steps, to make room for a snapshot. The framework then ends a
 * write. A read keeps its view; if it takes the view in a step, it must check replica_is_emptied() first.
 *
 * connections/admission.c delays a step until the node has room for it. For that, an endpoint sets
 * call->job_kind, and keeps job->bytes true. A read with such a kind may be released before anything of its
 * response has left, and its endpoint then runs again. */
#ifndef CORACLE_API_JOB_H
#define CORACLE_API_JOB_H

#include "api/exchange.h"

struct job_type {
  /* Does part of the request's work, and subtracts the cost from *budget, in the units of api_step_job(). */
  enum api_action (*step)(struct exchange *, struct job *, size_t *budget);
  /* Handles a result from the replica, unless the client has disconnected. NULL if the job never waits. */
  enum api_action (*result)(struct exchange *, struct job *, struct replica_result *result);
  void (*release)(struct job *);
};

struct job {
  size_t bytes; /* the job sets this to its buffer size, which counts against the client memory limit */
  size_t growth_bytes; /* that the next step of a read may allocate in large pieces */
  const struct job_type *type;
  void (*postpone)(struct exchange *, struct job *); /* frees a write's view before it waits; optional */
  /* Appends advice for a job that needs too much memory, without a full stop; optional. */
  void (*advise)(const struct exchange *, struct bytes *advice);
  struct replica *replica; /* valid only in release(); NULL if the node is shutting down */
  void *waiter;            /* as in struct exchange */
  struct list_link woken;  /* in api->woken, from job_wake() until api_next_woken_job() returns the job */
  bool is_reading;         /* a replica read is pending; no proposal is pending at the same time */
  unsigned proposals_n;    /* number of proposals that have no result yet */
  bool has_proposed;       /* the job has made a proposal */
  bool abandoned;          /* the client has disconnected */
  bool is_denied;          /* the client lost its access rights; the job ends once no proposal is pending */
};

/* Makes the request continue in steps, by the callbacks of the type. x->call takes ownership of the job. */
enum api_action job_begin(struct exchange *, struct job *, const struct job_type *);
/* Continues a job that has returned API_SLEEPING. */
void job_wake(struct api *, struct job *);
/* Waits until a linearizable read is possible. If the wait fails, call job_respond_read_failed() to respond.
 */
enum api_action job_await_linearizable_read(struct exchange *, struct job *);
enum api_action job_respond_read_failed(struct exchange *, enum replica_verdict);
/* A step() callback that only calls job_await_linearizable_read(), for a job that does all its work in
 * result(). */
enum api_action job_step_await_read(struct exchange *, struct job *, size_t *budget);
/* Waits for the next applied log entry. The result is REPLICA_READABLE, or REPLICA_TOO_LATE on timeout. */
enum api_action job_await_next_entry(struct exchange *, struct job *, uint64_t wait_ms);
/* Proposes a command to Raft; call write_require_space() first. Returns API_WAITING, or responds with an
 * error if memory runs out. If the command is not applied in the end, respond with
 * respond_write_unconfirmed(). */
enum api_action job_propose(struct exchange *, struct job *, const struct command *, uint64_t growth_bytes);
/* Like job_propose(), but returns false and writes no response if memory runs out. */
bool job_try_propose(struct exchange *, struct job *, const struct command *, uint64_t growth_bytes,
                     struct error *);
/* Notes that the request has just taken this view. If the view keeps too much memory later, the request is
 * ended between two steps. So the job must free the view before it proposes anything. */
void job_borrow_view(const struct exchange *, struct store_view *);
/* Frees a store snapshot in steps, so as not to block the event loop, or at once if the replica is NULL. */
void job_free_store_view(struct replica *, struct store_view *);

/* Working memory that a job needs only while it computes, such as for one patch. It is no part of job->bytes.
 * An all-zero struct reserves nothing. */
struct reservation {
  struct api_call *call;
  size_t bytes;
};
/* Returns false, and uses up the budget, if the memory is not free. The job then returns API_WORKING, and
 * its next step comes when it is. A job must not wait for anything else while it has a reservation. */
bool job_reserve(const struct exchange *, struct reservation *, size_t bytes, size_t *budget);
void job_unreserve(struct reservation *);
/* Responds with the error. If the response has begun, only closing the connection shows that it is cut off.
 */
void job_fail_response(struct exchange *, const struct error *);
/* Returns the most memory that one request may have. */
uint64_t job_bytes_max(const struct exchange *);

/* job_deliver_replica_result() delivers a result from the replica to the request's job. job_close() frees the
 * job. */
enum api_action job_deliver_replica_result(struct exchange *, struct replica_result *);
void job_close(struct replica *, struct api_call *);

#endif
