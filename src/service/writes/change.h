/* The job of a change by filter, which filtered_writes.c describes. These files share it, and each calls only
 * those below it:
 *
 *   filtered_writes.c  the endpoint, and the job's loop
 *   change_claim.c     a claim's attempts, and its replay
 *   change_checking.c  checks the matches before the first write, and tries the patch on them
 *   change_batch.c     waits and failures; proposes a batch, and counts its outcomes
 *   change_progress.c  stores how far a change with an idempotency key has come, and continues from there
 *   change_replay.c    finds the documents of its earlier attempts in the log
 *   change_response.c  what the change has done so far, and the response
 *   change_scan.c      scans views for matches, and makes candidates of them
 *   change_related.c   keeps a $has true until its batch is in the log */
#ifndef CORACLE_WRITES_CHANGE_H
#define CORACLE_WRITES_CHANGE_H

#include "api/job.h"
#include "api/refusal.h"
#include "api/replayed_writes.h"
#include "query/scan.h"
#include "reads/change_check.h"
#include "reads/list_parameters.h"
#include "writes/bulk_delete.h"
#include "writes/claims.h"
#include "writes/keyed_change.h"
#include "writes/large_delete.h"
#include "writes/writer.h"

enum { CLAIM_WAITS_MAX = 4 }; /* after so many waits for pending writes, a claim no longer skips documents */

/* The change's progress so far. It is an attachment, because an interrupted change gets its response after
 * the job has been released. */
struct change_progress {
  struct attachment attachment;
  uint64_t changed_n;       /* the number of documents that have been written */
  uint64_t revision_before; /* the revision that undoes the change; it is 0 until the first write */
  bool has_effect;          /* with atomic=false, this may come before the first match is written */
  bool has_key;             /* a retry continues the change, so an interruption is no unknown outcome */
};

enum phase { PHASE_BINDING, PHASE_CHECKING, PHASE_CHANGING, PHASE_REPLAYING, PHASE_RESPONDING };
enum awaited { AWAITED_READ, AWAITED_ENTRY, AWAITED_OUTCOME, AWAITED_END };

struct change_job {
  struct job job;
  const struct selection *selection; /* the call owns the selection */
  struct change_progress *progress;  /* the call owns the progress */
  struct bytes collection;           /* owned */
  struct bytes patch;                /* the request's body; empty for a DELETE; owned */
  struct bytes notes;                /* of that patch, for each log entry; owned */
  uint64_t lasts_ms;                 /* the time to live that the request asks for */
  uint64_t limit;                    /* UINT64_MAX for limit=all */
  bool is_claim;
  bool is_dry_run;

  enum phase phase;
  enum awaited awaited;
  bool is_current;     /* a linearizable read has completed */
  uint64_t give_up_ms; /* a change that has begun waits for a busy leader until this time */

  uint64_t names_index;  /* up to this log index, no field of the request was renamed or removed */
  uint64_t schema_index; /* the applied index at the last look at the schema */
  bool was_bound_again;  /* earlier matches may no longer match, even if they are unchanged */

  struct checking *checking; /* see change_checking.c; owned; NULL outside of PHASE_CHECKING */
  uint64_t checked_revision; /* no version of a document up to this revision matches by accident */
  uint64_t failed_n;         /* the matches on which the check has tried the patch in vain */
  struct bytes failures;     /* the problems of the first of them, as the elements of an array; owned */

  struct keyed_change key;  /* all zero for a claim and for a dry run */
  bool continues_attempt;   /* an earlier attempt with this key has begun the change */
  uint64_t candidates_n;    /* each candidate from the scan has its number in the `line` of its write */
  uint64_t position_number; /* the number of the candidate at `position` */
  struct bytes position;    /* see change_progress.c; owned */
  struct bytes leftovers;   /* the earlier attempt's, until they are candidates; owned */
  struct error *stop;       /* the error that ends the change, while its last entry is in the log; owned */
  struct store_record *stop_document; /* a reference to the document that it concerns, or NULL */

  struct claim_permit permit;
  unsigned attempts, waits;   /* races that the claim has lost, and its waits for pending writes */
  bool has_skipped;           /* this attempt has skipped a match that has a pending write */
  struct store_result replay; /* the outcome of the original request with this idempotency key */

  struct replay_search *search; /* finds its documents, except a worker's claim; owned, or NULL */
  struct queue logged;          /* the documents that change_replay.c has found so far; owned */
  uint64_t logged_revision;     /* the entry that it reads next */

  struct scan scan;
  bool is_scanning;               /* `scan` is open */
  bool is_exhausted;              /* the scan has no more matches */
  size_t view_bytes;              /* size of the matches in the scan's view */
  struct queue matches;           /* of references to records; see change_scan.c */
  struct bytes after;             /* the id after which the next scan or a replay's search continues; owned */
  struct bytes sorted_after;      /* for a sorted scan, that place as order_write() gives it; owned */
  struct place after_place;       /* the same, parsed */
  struct store_view *paused_view; /* on which the next scan continues; owned, or NULL */

  struct change_related *related; /* see change_related.c; owned; NULL without $has */

  struct bulk_writer writer; /* has the *candidates*: documents that have matched, and are not written yet */
  size_t cut_n; /* after a failed transaction or a conflict, the next batch has at most so many; else 0 */
  struct bulk_delete deletion;
  struct large_delete large_delete;
  struct evaluator evaluator;
  struct refusal refusal; /* the failure of a claim's patch, while it is being recorded */

  struct store_record **documents; /* references to the changed documents; owned; NULL if not wanted */
  size_t documents_n;
  size_t written_n;         /* those that are in the response already; SIZE_MAX if it lists none */
  size_t documents_bytes;   /* what they count for, once the response has begun */
  struct selected_row *row; /* owned; NULL until the response, since hundreds of claims may wait */
  struct bytes body;        /* the unsent part of the response; owned */
};

static inline bool change_skips_pending_writes(const struct change_job *c) {
  return c->is_claim && c->waits < CLAIM_WAITS_MAX;
}

static inline bool change_is_delete(const struct change_job *c) {
  return c->patch.n == 0;
}

/* Returns true if a write can move a document in the order of the scan. That is never so for ids. */
static inline bool change_sorts_by_fields(const struct change_job *c) {
  return c->selection->query.keys_n > 0 && !c->selection->has_serial_order;
}

static inline bool outcome_is_lost_race(enum store_outcome outcome) {
  return outcome == STORE_BASE_MOVED || outcome == STORE_PRECONDITION_FAILED;
}

static inline bool change_deletes_parents(const struct exchange *x, const struct change_job *c) {
  return change_is_delete(c) && collection_is_referenced(x, slice_of_bytes(&c->collection));
}

/* ---- change_claim.c ---- */

/* Starts the claim from the first match, or replays it if its idempotency key is in the store. */
enum api_action claim_begin_attempt(struct exchange *, struct change_job *);
/* Takes a step of PHASE_REPLAYING, which searches for the document that the original request has claimed. */
enum api_action claim_replay(struct exchange *, struct change_job *, size_t *budget);
enum api_action claim_handle_outcome(struct exchange *, struct change_job *, const struct store_result *);
/* Continues a claim whose attempt has found nothing to write. */
enum api_action claim_handle_no_match(struct exchange *, struct change_job *);

/* ---- change_checking.c ---- */

/* Returns true if a change that has not begun needs PHASE_CHECKING. The second function takes its steps. */
bool change_needs_check(const struct exchange *, const struct change_job *);
enum api_action change_check_step(struct exchange *, struct change_job *, size_t *budget);
size_t change_checking_memory_bytes(const struct change_job *);
/* Frees the check, if there is one. Call it before its view is freed. */
void change_close_checking(struct change_job *);

/* ---- change_batch.c ---- */

/* Waits for a linearizable read, or for the next log entry. A claim drops its candidates first. */
enum api_action change_await(struct exchange *, struct change_job *, enum awaited);
/* Waits for the outcome of an entry that has just been proposed. */
enum api_action change_await_outcome(struct exchange *, struct change_job *);
/* Ends the change with an error, which concerns `document` unless that is NULL. A change that has begun may
 * wait for a busy leader instead. */
enum api_action change_fail(struct exchange *, struct change_job *, const struct store_record *document,
                            const struct error *);

/* Ends the change with success. */
enum api_action change_finish(struct exchange *, struct change_job *);
/* Looks the key up, and then continues the change of an earlier attempt, or replays its response. */
enum api_action change_follow_earlier_attempts(struct exchange *, struct change_job *);
/* Takes the result of the entry that only ends a change with a key, and responds. */
enum api_action change_handle_end(struct exchange *, struct change_job *);

/* Proposes the candidates that are ready, or hands them to bulk_delete.h. */
enum api_action change_propose(struct exchange *, struct change_job *);
/* Counts a write of the batch as done. The response may list `document`. */
void change_count_document(struct change_job *, struct write *, struct store_record *document);

/* Each of these takes one kind of result. In the first, operation i belongs to write i of the batch. */
enum api_action change_handle_outcomes(struct exchange *, struct change_job *, uint64_t revision,
                                       const struct store_operation *, size_t operations_n);
enum api_action change_handle_failed_transaction(struct exchange *, struct change_job *,
                                                 const struct store_result *);
enum api_action change_handle_unconfirmed_batch(struct exchange *, struct change_job *,
                                                const struct replica_result *);
enum api_action change_handle_cascade_outcome(struct exchange *, struct change_job *,
                                              const struct store_result *);
enum api_action change_handle_large_delete(struct exchange *, struct change_job *,
                                           const struct replica_result *);

/* ---- change_progress.c ---- */

/* Makes each entry of the change store its progress under the request's key. */
void change_use_key(struct change_job *);
void change_restore_counts(struct exchange *, struct change_job *, const struct stored_progress *);
/* Makes the scan begin behind the stored position. Returns false, and sets *error, if it cannot. */
bool change_restore_place(struct exchange *, struct change_job *, const struct stored_progress *,
                          struct error *);
/* Makes a candidate of the first of `leftovers`, unless that is deleted. */
void change_take_leftover(struct exchange *, struct change_job *, size_t *budget);

/* ---- change_replay.c ---- */

/* Begins the response to a success. If that lacks the documents of earlier attempts, PHASE_REPLAYING comes
 * first, whose steps the second function takes. */
enum api_action change_complete(struct exchange *, struct change_job *);
enum api_action change_replay_step(struct exchange *, struct change_job *, size_t *budget);
void change_discard_logged_documents(struct change_job *);

/* ---- change_response.c ---- */

struct change_progress *change_progress_new(struct api_call *); /* the call owns it */
/* Notes that the entry of this revision has changed something. Only the first call counts. */
void change_note_effect(struct exchange *, struct change_job *, uint64_t revision);

/* Responds with the number of documents that are known to have changed: 503 with a key, and otherwise 504. */
enum api_action change_respond_interrupted(struct exchange *, struct change_job *);
/* Responds with the error, which concerns `document` unless that is NULL. */
enum api_action change_respond_error(struct exchange *, const struct change_job *,
                                     const struct store_record *document, const struct error *);
/* Begins the response to a success. The second function takes the steps of PHASE_RESPONDING. */
enum api_action change_begin_response(struct exchange *, struct change_job *);
enum api_action change_write_response(struct exchange *, struct change_job *, size_t *budget);

/* ---- change_scan.c ---- */

/* Returns true if a scan leaves its matches in `matches`, and is closed before they become candidates. */
bool change_collects_matches(const struct change_job *);
/* Returns true if the scan must count its matches, since a sorted change with too many is refused. The second
 * function takes such a scan at its first match, and returns false if it has responded. */
bool change_may_sort_too_many(const struct change_job *);
bool change_require_sortable(struct exchange *, const struct change_job *);
/* Takes one step towards the next match, which becomes a candidate at once or waits in `matches`. It opens a
 * scan if none is open. */
enum api_action change_scan_step(struct exchange *, struct change_job *, size_t *budget);
/* Makes a candidate of the first of `matches`. */
void change_take_collected_match(struct exchange *, struct change_job *, size_t *budget);
/* Gives the writer a match on which it only tries the patch. If it will become the candidate with `number`,
 * the writer keeps the result. Otherwise that is 0. */
void change_add_trial(struct exchange *, struct change_job *, const struct store_record *, uint64_t number);
/* Makes a candidate of a document that has matched in an earlier attempt. */
void change_add_leftover(struct exchange *, struct change_job *, const struct store_record *, size_t *budget);
/* Gives the next candidate the current version of the document that has matched, or drops it. */
void change_update_candidate(struct exchange *, struct change_job *, uint64_t matched_revision,
                             size_t *budget);
/* Drops all candidates and matches, closes the scan, and releases a claim's permit. */
void change_discard_candidates(struct replica *, struct change_job *);

/* Closes the scan, and frees its view. */
void change_close_scan(struct replica *, struct change_job *);
/* Likewise, but a scan in the order of ids will continue on a new view. Any other starts again. */
void change_suspend_scan(struct replica *, struct change_job *);
/* Closes the scan, so that the filter can be bound again. The next scan continues it, in any order. */
void change_pause_scan(struct replica *, struct change_job *);
/* Returns true if the view must not outlive a batch, because the change would run short of the memory that
 * its own view keeps. */
bool change_lacks_room_for_view(const struct exchange *, const struct change_job *);

/* ---- change_related.c. All functions but the first accept a change without $has. ---- */

void change_use_related(struct change_job *, struct list_parameters *);
size_t change_related_memory_bytes(const struct change_job *);
void change_close_related(struct replica *, struct change_job *);

/* A scan or the check needs a run on its view. Only the scan that collects the matches begins their trust. */
void change_begin_scan_run(struct exchange *, struct change_job *, struct store_view *);
void change_begin_trust(struct exchange *, struct change_job *);
enum scan_result change_scan_next(struct exchange *, struct change_job *, size_t *budget);
void change_end_scan_run(struct change_job *);
/* Returns false if an unchanged match must be evaluated again. */
bool change_trusts_matches(const struct change_job *);

/* Call this before each step of the job's evaluator. If it returns false, wait for the next entry. */
bool change_prepare_evaluation(struct exchange *, struct change_job *);
/* Keeps the entries in memory that the batch has yet to follow. Call it after each step. */
void change_keep_log(struct replica *, const struct change_job *);
/* Frees the view of the evaluations before a wait, and restarts the writer if there was one. */
void change_forget_evaluations(struct replica *, struct change_job *);

/* Returns true if the $has of the evaluated or trusted candidates hold behind the last proposal. The caller
 * then proposes or refuses in this very step. Otherwise the writer has been restarted. */
bool change_confirm_batch(struct exchange *, struct change_job *);
/* Call this in the step that has proposed a confirmed batch. */
void change_skip_own_entries(const struct exchange *, struct change_job *);
/* After a conflict: whether its entry is not applied yet, and whether there were few enough in a row. */
bool change_is_blocked(const struct exchange *, const struct change_job *);
bool change_may_try_again(const struct change_job *, struct error *);

#endif
