/* Finds out what each document would be without the mistake's writes.
 *
 *     undo_range_follow(&range, past, &fault);
 *     undo_range_plan(&range, &plan, clock_ms);
 *
 * This follows each document that the mistake has written (document.h) to the newest revision.
 *
 * A transaction is taken back whole or not at all. Each document has only one wanted version, so transactions
 * that share a document form one group.
 *
 * The filling of a table is no write, unless the undo takes that table back (reversal.h). */
#ifndef CORACLE_CMD_UNDO_RANGE_H
#define CORACLE_CMD_UNDO_RANGE_H

#include "cmd/undo/mistake.h"
#include "cmd/undo/timeline.h"

/* The caller sets the fields before `visitor`. */
struct undo_range {
  const struct mistake *mistake;
  const struct undo_rules *rules;
  bool has_fillings; /* the undo takes back declarations, and so the fillings that they have begun */

  struct past_visitor visitor;
  struct past_selection selection; /* the documents whose versions the replay holds */
  struct hash_table by_name;       /* links to the documents */
  struct bytes documents;          /* pointers to them; owned */
  struct queue transactions;       /* of the mistake, in order */
  struct queue drops;              /* that have come while a document of the mistake was missing */
  struct hash_table collections;   /* links to the documents and drops of each; only a later drop fills it */
  size_t collected_n;              /* so many documents are in there */
  struct store_record *last_deleted; /* a reference, or NULL */
  struct past_undos undos;
  bool knows_undos; /* otherwise an undo may follow any write */

  bool takes_back_undo;           /* an undo is among the mistake's writes */
  bool has_subject;               /* the collection or document has existed at some time since the mistake */
  uint64_t missing_revision;      /* the history lacks it, and the undo needs it; or 0 */
  uint64_t bulk_n, others_n;      /* the range's writes that are part of a bulk change, and the others */
  uint64_t mistakes_n, unnamed_n; /* the mistake's writes, and the range's writes without an origin */
  uint64_t clock_revision, clock_ms; /* a revision, and the cluster clock as the log had it then */
};

/* Replays the history from the mistake on. It may lack revisions, so check `missing_revision` afterwards. */
MUST_CHECK int undo_range_follow(struct undo_range *, struct past *, struct disk_fault *);
/* Returns the visitor of that replay. */
const struct past_visitor *undo_range_visitor(struct undo_range *);
/* The range must outlive the plan. */
void undo_range_plan(struct undo_range *, struct undo_plan *, uint64_t clock_ms);
void undo_range_close(struct undo_range *);

#endif
