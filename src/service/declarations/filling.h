/* A filling completes the old documents of a table that is stored as unfinished.
 *
 * No write behind that schema in the log makes a document incomplete. So one walk in the order of ids finds
 * all documents that are left, and it needs no view. Each is written on condition of its revision. If the
 * condition fails, the new version is checked again: the action on_delete=null completes no document.
 *
 * This holds only while the schema stays the same, which the caller checks before each step. */
#ifndef CORACLE_DECLARATIONS_FILLING_H
#define CORACLE_DECLARATIONS_FILLING_H

#include "writes/writer.h"

/* An all-zero struct has not begun. */
struct filling {
  struct slice collection;  /* not owned */
  uint64_t schema_revision; /* of the unfinished schema */
  struct bytes after;       /* the id of the last document that the walk has passed; owned */
  struct bulk_writer writer;
  uint64_t filled_n;
};

enum filling_progress {
  FILLING_MORE,
  FILLING_PROPOSED, /* the job's results go to filling_take_result() */
  FILLING_DONE,
  FILLING_FAILED, /* *error is set; after PROBLEM_BUSY, a later step can continue */
};

/* The schema with this revision is applied. Its new fields must stay until the filling is closed. */
void filling_begin(struct filling *, struct exchange *, struct slice collection, uint64_t schema_revision,
                   const struct new_fields *);
enum filling_progress filling_step(struct filling *, struct exchange *, size_t *budget, struct error *);
enum filling_progress filling_take_result(struct filling *, const struct exchange *, struct replica_result *,
                                          struct error *);
/* Says why a proposal was not applied. */
void filling_explain_verdict(const struct exchange *, enum replica_verdict, struct error *);
void filling_close(struct filling *);

#endif
