/* A crowd of clients at the node of `first`. The test decides when their proposals and reads end. */
#ifndef TEST_CROWD_H
#define TEST_CROWD_H

#include "api_client.h"

enum { CROWD = 100 };
static struct client first, crowd[CROWD];
static size_t crowd_n, proposals_n; /* clients that have asked, and their commands that were applied */

static inline void close_crowd(void) {
  for (struct client *c = crowd; c < crowd + crowd_n; c++) {
    api_call_close(&c->call);
    bytes_close(&c->sent);
    bytes_close(&c->answer);
    bytes_close(&c->piece);
  }
  client_close(&first);
}

static inline struct client *arrive(const char *method, const char *target, const char *headers,
                                    const char *body) {
  struct client *c = &crowd[crowd_n++];
  *c = first;
  c->status = 0;
  c->sent = c->answer = c->piece = (struct bytes){0};
  ask_begin(c, method, target, headers, slice_of(body));
  return c;
}

/* Another client sends a request, which gets its first slice. */
static inline struct client *join(const char *method, const char *target, const char *headers,
                                  const char *body) {
  struct client *c = arrive(method, target, headers, body);
  ask_on(c);
  return c;
}

/* Runs all jobs until they wait for the replica, or for their turn. */
static inline void work(void) {
  for (bool any = true; any;) {
    any = false;
    for (struct client *c; (c = api_next_woken_job(first.api)) != NULL;) c->next = API_WORKING;
    for (struct client *c = crowd; c < crowd + crowd_n; c++)
      if (c->next == API_WORKING) any = ask_on(c);
  }
  for (struct client *c = crowd; c < crowd + crowd_n; c++)
    if (c->next == API_RESPONDED && c->status == 0) read_answer(c);
}

static inline void deliver(struct replica_result *result) {
  struct client *c = result->waiter;
  if (result->waiter == first.replica)
    store_result_close(&result->store);
  else
    c->next = api_complete(c->api, &c->view, c->replica, &c->call, c, result, &c->answer);
}

/* Ends the reads that wait now. Returns their number. */
static inline size_t finish_reads(enum replica_verdict verdict) {
  struct replica_result result;
  size_t n = 0;
  for (; fake_replica_finish_read(first.replica, verdict, &result); n++) deliver(&result);
  work();
  return n;
}

/* Ends the proposals that wait now, all in one turn. Returns their number. */
static inline size_t finish_proposals(enum replica_verdict verdict) {
  struct replica_result result;
  size_t n = 0;
  for (; fake_replica_finish(first.replica, verdict, &result); n++) deliver(&result);
  proposals_n += n;
  work();
  return n;
}

static inline void finish_all(void) {
  work();
  while (finish_proposals(REPLICA_APPLIED) + finish_reads(REPLICA_READABLE) > 0) continue;
}

#endif
