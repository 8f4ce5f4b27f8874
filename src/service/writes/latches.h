/* A latch is a short lock on a document, which a request holds while it computes and proposes a patch.
 * Latches are granted in the order of arrival. Otherwise a patch that needs several slices, or several
 * documents, could be overtaken for ever. Reads and plain writes take no latch.
 *
 *     latches_request(&latches, x, collection, id);      // for each document, all in the same step
 *     if (!latches_are_granted(&latches)) return API_SLEEPING;
 *     ...                                                // compute and propose
 *     latches_release(&latches);
 *
 * A request joins the queues of all its latches at once, so there is no deadlock. */
#ifndef CORACLE_WRITES_LATCHES_H
#define CORACLE_WRITES_LATCHES_H

#include "api/job.h"

/* The latches that one request holds or waits for. An all-zero struct has none. */
struct latches {
  struct api *api;
  struct api_call *call;
  struct latch_waiter *waiters; /* a linked list with one element for each latch; owned */
  size_t behind_n;              /* number of these latches that another request holds */
};

/* Joins the end of the queue for a document's latch. The names must live until latches_release(). */
void latches_request(struct latches *, struct exchange *, struct slice collection, struct slice id);
static inline bool latches_are_requested(const struct latches *latches) {
  return latches->waiters != NULL;
}
static inline bool latches_are_granted(const struct latches *latches) {
  return latches->behind_n == 0;
}
/* Leaves all queues, and wakes the jobs that now have all their latches. Does nothing if none was requested.
 */
void latches_release(struct latches *);

#endif
