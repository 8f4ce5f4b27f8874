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
 * - API_WAITING: result() is called with the result of job_read(), job_wait() or job_propose().
 * - API_RESPONDED: the response is complete, and release() is called.
 *
 * A job may have several proposals pending while it continues. It must not respond before all have results.
 */
#ifndef CORACLE_API_JOB_H
#define CORACLE_API_JOB_H

#include "api/exchange.h"

struct job_type {
  /* Does some work, and subtracts its cost from *budget (see api_work()). */
  enum api_action (*step)(struct exchange *, struct job *, size_t *budget);
  /* Handles a result from the replica, unless the client has disconnected. NULL if the job never waits. */
  enum api_action (*result)(struct exchange *, struct job *, struct replica_result *result);
  /* Frees the job. */
  void (*release)(struct job *);
};

struct job {
  size_t bytes; /* size of the job's buffers, which counts against the clients' memory; set by the job */
  const struct job_type *type;
  struct replica *replica; /* set for release(); NULL if the node is shutting down */
  bool is_reading;         /* the job waits for a read, and has no pending proposals */
  unsigned proposals_n;    /* number of proposals that have no result yet */
  bool abandoned;          /* the client has disconnected */
  bool is_denied;          /* the client has lost its rights; the job ends when all proposals have results */
};

/* Turns the request into a job, which the call then owns. Returns API_WORKING. */
enum api_action job_begin(struct exchange *, struct job *, const struct job_type *);
/* Waits for a linearizable read. If the verdict is not REPLICA_READABLE, pass it to job_reject_read(). */
enum api_action job_read(struct exchange *, struct job *);
enum api_action job_reject_read(struct exchange *, enum replica_verdict);
/* A ready-made step() for a job that only waits for results, beginning with that of job_read(). */
enum api_action job_step_read(struct exchange *, struct job *, size_t *budget);
/* Waits until the next log entry is applied (REPLICA_READABLE), or for `wait_ms` (REPLICA_TOO_LATE). */
enum api_action job_wait(struct exchange *, struct job *, uint64_t wait_ms);
/* Proposes a command that has passed writes_check_space(). Returns API_WAITING, or responds if memory runs
 * out. If the verdict is not REPLICA_APPLIED, pass it to respond_not_applied(). */
enum api_action job_propose(struct exchange *, struct job *, const struct command *, uint64_t growth_bytes);
/* Like job_propose(), but returns false and writes no response if memory runs out. */
bool job_try_propose(struct exchange *, struct job *, const struct command *, uint64_t growth_bytes,
                     struct error *);
/* Frees a store view without blocking the event loop. Without a replica it is freed at once. */
void job_release_view(struct replica *, struct store_view *);

/* The framework passes the results for a job to job_complete(), and ends a job with job_close(). */
enum api_action job_complete(struct exchange *, struct replica_result *);
void job_close(struct replica *, struct api_call *);

/* ---- Slots limit the number of concurrent jobs of one kind: slots.c ---- */

/* The address of this struct identifies the kind. */
struct slot_kind {
  size_t max;       /* number of slots on each node */
  const char *name; /* the jobs' name in the error message, such as "exports" */
};

/* Gives the request a slot until its job ends, or rejects it with 503. */
bool slot_take(struct exchange *, const struct slot_kind *);
/* Gives the request a slot regardless of the limit. */
void slot_add(const struct exchange *, const struct slot_kind *);
/* Counts the slots that the named token holds, or all slots of the kind if `name` is NULL. */
size_t slots_count(const struct api *, const struct slot_kind *, const char *name);
/* Releases the call's slot, if it has one. */
void slot_release(struct api_call *);

#endif
