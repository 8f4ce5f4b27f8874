/* Takes back the declarations of a range of revisions.
 *
 *     undo_declarations_follow(&d, past, &subject, &fault);
 *     undo_declarations_plan(&d, client);                 // then the documents are planned
 *     undo_declarations_begin(&d, client, &plan, ...);    // then they are written
 *     undo_declarations_finish(&d, client);
 *
 * Each declaration has three states: before the mistake, after it, and now. It is taken back if the last two
 * are equal. The steps come from the planner of `coracle declarations`, with the old states as its file.
 *
 * The old documents may not fit the mistake's declarations, nor the present documents the old ones. So
 * restrictions end before the documents are written, and return afterwards; in between, a table has an
 * interim schema (interim.h). Each step follows from the cluster's state, so a repeated undo continues. */
#ifndef CORACLE_CMD_UNDO_DECLARATIONS_H
#define CORACLE_CMD_UNDO_DECLARATIONS_H

#include "cmd/undo/plan.h"
#include "declare/declarations.h"

/* The caller sets the first five fields. It must not be moved. */
struct undo_declarations {
  uint64_t since, until;               /* the revision before the mistake, and its last one */
  const struct command_origin *change; /* if not NULL, only those with its change id count */
  uint64_t number;                     /* for the reversals */
  struct document_options requests;

  const struct past_subject *subject;
  struct declarations named; /* it has only the collections whose declarations the mistake has changed */
  struct declarations before, after, now; /* the last two with the old names of renamed fields */
  struct declarations logged;             /* the newest schemas of the reversals, as the history has them */
  undo_reversals reversals;               /* owned */
  bool has_begun;                         /* the replay has read `before` */
  uint64_t missing_revision;              /* the history lacks it, and the undo needs it; or 0 */

  struct declarations wanted, present; /* the parts of `before` and `now` that are yet to be taken back */
  struct plan plan;
  uint64_t later_values_n; /* that clients have written into the fields which the undo removes or cuts */
  uint64_t cut_times_n;    /* those of them that are only cut */
  /* Lines for the user, which are safe for a terminal. */
  struct bytes changes, kept, warnings, failures;
};

/* ---- declarations.c ---- */

/* Reads the three states from the history. Check `missing_revision` afterwards. */
MUST_CHECK int undo_declarations_follow(struct undo_declarations *, struct past *,
                                        const struct past_subject *, struct disk_fault *);
/* Reads `now` from the cluster, unless the client is NULL, and makes the plan. */
enum outcome undo_declarations_plan(struct undo_declarations *, struct client *);
/* Sets `changes`. Without a plan of the documents, it assumes that all lost values would come back. */
void undo_declarations_describe(struct undo_declarations *, const struct undo_plan *);
void undo_declarations_close(struct undo_declarations *);

/* Returns true if the undo has yet to change the collection's schema. */
bool undo_declarations_change_schema(const struct undo_declarations *, const char *collection);
/* Returns true if the undo must leave an interim schema's note on a removal, even if it changes nothing else.
 */
bool undo_declarations_need_note(const struct undo_declarations *);
/* Returns true if a write of the plan stores a document in the collection. */
bool undo_plan_stores_in(const struct undo_plan *, const char *collection);

/* ---- redeclare.c ---- */

/* Makes the changes that must come before the documents. Sets *outdates_plan if they must be counted again.
 */
enum outcome undo_declarations_begin(struct undo_declarations *, struct client *, const struct undo_plan *,
                                     const struct undo_rules *, bool *outdates_plan);
/* Makes the other changes. One that the cluster refuses gets a line in `failures`, and the others continue.
 */
enum outcome undo_declarations_finish(struct undo_declarations *, struct client *);

#endif
