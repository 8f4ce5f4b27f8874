/* A delete by filter can propose up to thousands of matches as one transaction. Each node then passes its
 * indexes once, and need not search them for each document (store/index_sweep.h).
 *
 * Such an entry costs what a cascade of its size does: later writes wait for it, its documents go in one
 * turn, and readers keep a copy of the indexes meanwhile. So it is used only where it saves time, and while
 * memory and disk are ample. The ordinary batches of writer.h take all other matches, and report all errors.
 */
#ifndef CORACLE_WRITES_LARGE_DELETE_H
#define CORACLE_WRITES_LARGE_DELETE_H

#include "api/job.h"
#include "filter/query.h"

/* An all-zero struct is one that has proposed nothing. */
struct large_delete {
  /* The caller of a request with a key sets this (keyed_change.h). It gives the progress to the command of an
   * entry, whose last match is `last`. */
  void (*add_progress)(struct large_delete *, const struct exchange *, const struct store_record *last,
                       struct command *);
  size_t checked_n;   /* so many of the first matches are known to be no accident */
  bool is_evaluating; /* the evaluator has begun the next one */
  size_t proposed_n;  /* so many of the first matches are in the entry that is under way */
  size_t deleted_n;   /* so many of the first matches are deleted, and not released yet */
  bool is_given_up;   /* an entry was refused or has lost a race, as further ones might */
};

enum large_delete_status {
  LARGE_DELETE_MORE,     /* the budget has run out */
  LARGE_DELETE_PROPOSED, /* large_delete_finish() must get the result */
  LARGE_DELETE_DECLINED, /* a batch must take the first matches */
};

/* Works towards an entry that deletes the first matches, each on condition of its revision. The queue holds
 * references to records of one collection, to which no reference points. The evaluator has their filter.
 * No record up to `checked_revision` matches that by accident. */
enum large_delete_status large_delete_step(struct large_delete *, struct exchange *,
                                           const struct queue *matches, struct evaluator *,
                                           uint64_t checked_revision, size_t *budget);
/* Call this when a batch takes the first match. */
void large_delete_forget_checks(struct large_delete *);
/* Takes the result of that entry. Returns the number of deleted matches, which are all or none. */
size_t large_delete_finish(struct large_delete *, const struct replica_result *);
/* Releases deleted matches, as far as the budget goes. */
void large_delete_release(struct large_delete *, struct queue *matches, size_t *budget);

#endif
