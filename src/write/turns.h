/* Requests that patch the same document take turns, in the order in which they came. Otherwise a patch that
 * needs several slices, or several documents, could be overtaken for ever.
 *
 *     turn_request(&turn, x, collection, id);      // for each document, all in the same step
 *     if (!turn_has_come(&turn)) return API_SLEEPING;
 *     ...                                          // compute and propose
 *     turn_end(&turn);
 *
 * A request joins the queues of all its documents at once, so two requests never wait for each other. */
#ifndef CORACLE_WRITE_TURNS_H
#define CORACLE_WRITE_TURNS_H

#include "api/job.h"

/* One request's places in the queues of its documents. An all-zero struct has none. */
struct turn {
  struct api *api;
  struct api_call *call;
  struct turn_place *places; /* a linked list; owned */
  size_t behind_n;           /* number of queues in which another request is ahead */
};

/* Joins the end of a document's queue. The names must live until turn_end(). */
void turn_request(struct turn *, struct exchange *, struct slice collection, struct slice id);
static inline bool turn_is_requested(const struct turn *turn) {
  return turn->places != NULL;
}
static inline bool turn_has_come(const struct turn *turn) {
  return turn->behind_n == 0;
}
/* Leaves all queues, and wakes the jobs whose turn has come. Does nothing if no turn was requested. */
void turn_end(struct turn *);

#endif
