/* Makes the writes of an undo through the HTTP API, each on condition of the version that was counted.
 *
 * The writes travel in transactions, which keep a document's bytes and which every released leader knows. A
 * document that the cluster rejects is left as it is, with the rest of its group, and the others continue. An
 * error that concerns all documents, such as a disk that stays full, ends the undo.
 *
 * A *busy* document is one that a client has written since the count. Its revision may never hold still, so
 * it gets a patch instead, on condition that each reverted field is as it was counted. A delete or a
 * restoration concerns the whole document, and a document that expires may be a lock. Those are left as they
 * are.
 *
 * A document with sums (later_fields.h) always gets a patch, so that later undos know its increments as such.
 */
#ifndef CORACLE_CMD_UNDO_WRITER_H
#define CORACLE_CMD_UNDO_WRITER_H

#include "client/retry.h"
#include "cmd/undo/plan.h"

struct undo_target {
  uint64_t request_bytes_max;      /* the node's --max-document-bytes, or UINT64_MAX if it is not known */
  uint64_t timeout_ms;             /* for the retries of one request */
  uint64_t clock_ms;               /* the cluster clock at `clock_read_ms` */
  uint64_t clock_read_ms;          /* by clock_now_ms() */
  uint64_t fields_since;           /* the revision before the plan was made; see FIELDS_SINCE_FORMAT */
  const uint8_t *seed;             /* for json_check(); not owned */
  char change_id[RETRY_KEY_BYTES]; /* of all requests */
  struct undone_writes undone;     /* likewise */
  bool keeps_timestamps;           /* all requests have timestamps=keep */
  bool patches_busy_documents;     /* otherwise they are all left as they are */
};

/* Returns the cluster clock. It may be behind, but never ahead, so no document expires early. */
uint64_t undo_target_clock_ms(const struct undo_target *);

enum undo_result {
  UNDO_WRITTEN,
  UNDO_TOO_LATE,   /* the old version has expired since the count */
  UNDO_CHANGED,    /* another client has written the document since the count */
  UNDO_NOT_UNIQUE, /* another document keeps its value in a unique index */
  UNDO_REJECTED,   /* the cluster does not take the document, for its size, a schema or a reference */
  UNDO_RESULTS_N
};

enum { UNDO_FAILURES_MAX = 20 };

/* The caller sets the first field. */
struct undo_report {
  size_t failures_max;
  uint64_t counts[UNDO_RESULTS_N];
  struct undo_failure {
    struct undo_name name;
    char *reason; /* owned; it may contain a user's text */
  } * failures;   /* the first documents that were left; owned */
  size_t failures_n, failures_capacity;
  bool has_busy_documents; /* the last plan has met some, whether their patches have succeeded or not */
  ARRAY_OF(struct slice) rejecting_schemas; /* the collections whose schemas have rejected a document */
  struct undo_written {
    uint64_t n;
    struct bytes examples;    /* the names of the first, with commas between them; owned */
  } written[UNDO_DELETE + 1]; /* the documents of all plans, by their actions */
};
/* Prepares the report for the plan after this one. It keeps only the results of the documents that were
 * written. */
void undo_report_continue(struct undo_report *);
void undo_report_close(struct undo_report *);

bool undo_fits_one_request(const struct undo_target *, const struct undo_group *);
/* Sets is_in_parts in the groups that are too large for one request. Returns the number of their writes. */
size_t undo_mark_large_groups(const struct undo_target *, const struct undo_plan *);

/* Returns OUTCOME_DONE if each write has its result in the report. Otherwise client->error says why the undo
 * has stopped. A signal stops it once the requests under way are answered. */
enum outcome undo_write_plan(struct client *, const struct undo_target *, const struct undo_plan *,
                             struct undo_report *);

#endif
