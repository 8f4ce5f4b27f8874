/* Patches or deletes the documents that the user has confirmed, each at most once.
 *
 * One PATCH or DELETE by filter cannot do that. It would also take documents that began to match after the
 * count, and after the loss of the leader nobody would know which documents it had reached. So the writes go
 * in transactions with idempotency keys, and each write is conditional on the revision that has matched.
 *
 * A document that was written since then gets a claim instead: a change with limit=1, by the user's filters
 * and the document's id. The leader then decides whether it still matches, however often others write it.
 *
 * A revision does not show whether a $has is still true. With one, each batch is therefore such a change by
 * the user's filters and the batch's ids, and the leader decides for all of them.
 *
 * A field's name may have got another meaning by then. So all requests name the revision of the count, and
 * the leader refuses a filter or patch with a field that was renamed or removed since.
 *
 * All requests have one change id, so `coracle undo` finds them all from any of their revisions. */
#ifndef CORACLE_CMD_DOCUMENTS_BATCHES_H
#define CORACLE_CMD_DOCUMENTS_BATCHES_H

#include "cmd/documents/matches.h"

struct change_report {
  uint64_t changed_n; /* documents that are known to be written */
  uint64_t skipped_n; /* documents that no longer matched, or were gone */
  uint64_t revision;  /* of one of the writes, or 0 */
};

/* The caller sets the first eight fields. */
struct batches {
  struct client *client;
  const struct document_options *options;
  const char *patch;          /* NULL for a delete */
  struct matches *matches;    /* their order changes, so that the finished ones come first */
  size_t writes_max;          /* of a transaction; it falls if a node finds one too large */
  bool allows_parts;          /* a delete that is too large for one step is repeated with atomic=false */
  bool may_cascade;           /* a delete may take later matches with it */
  const char *related_filter; /* see find_related_filter() */

  uint64_t skipped_at_list_n; /* report.skipped_n when the matches were last listed */
  size_t wanted_n;            /* writes of the next transaction; there are fewer after a conflict */
  char change_id[RETRY_KEY_BYTES];
  struct change_report report;
};

void batches_begin(struct batches *);
/* Returns the number of matches that were written or skipped. */
size_t batches_finished(const struct batches *);
/* Sends the next transaction. Some match must be unfinished. */
enum outcome batches_write_next(struct batches *);

#endif
