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
 * - API_SLEEPING: step() is called when the watcher whose owner is x->waiter wakes (watch/watchers.h).
 * - API_WAITING: result() is called with the result of job_await_read(), job_wait() or job_propose().
 * - API_RESPONDED: the response is complete, and release() is called.
 *
 * A job may have several proposals pending while it continues. It must not respond before all have results.
 */
#ifndef CORACLE_API_JOB_H
#define CORACLE_API_JOB_H

#include "api/exchange.h"

struct job_type {
  /* Does some work, and subtracts its cost from *budget (see api_step_job()). */
  enum api_action (*step)(struct exchange *, struct job *, size_t *budget);
  /* Handles a result from the replica, unless the client has disconnected. NULL if the job never waits. */
  enum api_action (*result)(struct exchange *, struct job *, struct replica_result *result);
  void (*release)(struct job *);
};

struct job {
  size_t bytes; /* size of the job's buffers, which counts against the clients' memory; set by the job */
  const struct job_type *type;
  struct replica *replica; /* valid only in release(); NULL if the node is shutting down */
  bool is_reading;         /* the job waits for a read, and has no pending proposals */
  unsigned proposals_n;    /* number of proposals that have no result yet */
  bool abandoned;          /* the client has disconnected */
  bool is_denied;          /* the client has lost its rights; the job ends when all proposals have results */
};

/* Turns the request into a job. x->call owns the job from then on. Returns API_WORKING. */
enum api_action job_begin(struct exchange *, struct job *, const struct job_type *);
/* Waits until a linearizable read is possible. If the wait fails, job_reject_read() writes the response. */
enum api_action job_await_read(struct exchange *, struct job *);
enum api_action job_reject_read(struct exchange *, enum replica_verdict);
/* A step() callback that only calls job_await_read(), for a job that does all its work in result(). */
enum api_action job_step_read(struct exchange *, struct job *, size_t *budget);
/* Waits until the next log entry is applied (REPLICA_READABLE), or for `wait_ms` (REPLICA_TOO_LATE). */
enum api_action job_wait(struct exchange *, struct job *, uint64_t wait_ms);
/* Proposes a command to Raft; call writes_check_space() first. Returns API_WAITING, or responds with an error
 * if memory runs out. If the command is not applied in the end, respond with respond_not_applied(). */
enum api_action job_propose(struct exchange *, struct job *, const struct command *, uint64_t growth_bytes);
/* Like job_propose(), but returns false and writes no response if memory runs out. */
bool job_try_propose(struct exchange *, struct job *, const struct command *, uint64_t growth_bytes,
                     struct error *);
/* Frees a store view without blocking the event loop. Without a replica it is freed at once. */
void job_release_view(struct replica *, struct store_view *);

/* job_complete() delivers a result from the replica to the request's job. job_close() frees the job. */
enum api_action job_complete(struct exchange *, struct replica_result *);
void job_close(struct replica *, struct api_call *);

/* ---- Concurrency slots, which limit how many jobs of one kind run at once: slots.c ---- */

/* A kind of job whose concurrency is limited. Kinds are compared by the address of this struct. */
struct job_slot_kind {
  size_t max;       /* most jobs of this kind that a node runs at once */
  const char *name; /* the jobs' name in the error message, such as "exports" */
};

/* Counts the request against the concurrency limit until its job ends. At the limit, rejects it with 503. */
bool job_slot_acquire(struct exchange *, const struct job_slot_kind *);
/* Like job_slot_acquire(), but succeeds even if the concurrency limit is reached. */
void job_slot_add(const struct exchange *, const struct job_slot_kind *);
/* Counts the running jobs of a kind for the access token `name`, or for all clients if `name` is NULL. */
size_t job_slots_count(const struct api *, const struct job_slot_kind *, const char *name);
/* Stops counting the request against its concurrency limit, if it was counted. */
void job_slot_release(struct api_call *);

#endif
