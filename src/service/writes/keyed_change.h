/* The idempotency key of a bulk change or an import. store/progress.h has the store's half.
 *
 * 1. The endpoint calls idempotency_read_key_with_query(), and its job later keyed_change_look_up(). If an
 *    earlier attempt has begun, the job continues from that attempt's place, or replays its summary.
 * 2. Each entry gets its progress from keyed_change_add_progress(), and each result goes to
 *    keyed_change_note_result().
 * 3. If no batch has ended the change, keyed_change_propose_end() does, before the response. So a late copy
 *    of the request has no effect, even if the change has written nothing.
 *
 * An attempt that cannot go on for now leaves the change unfinished, and tells the client to retry.
 *
 * The summary and the place begin with the fields below, and the job's own follow. Both stand in the log and
 * in snapshots, so later releases must read them:
 *
 *   summary  1    n = length of the code of the problem that has stopped the change; 0 if none has
 *            n    that code
 *   place    8    the change id of the first attempt
 *            8    its revision `since`
 *            8    the log index up to which no field of the request was renamed or removed */
#ifndef CORACLE_WRITES_KEYED_CHANGE_H
#define CORACLE_WRITES_KEYED_CHANGE_H

#include "api/job.h"
#include "store/progress.h"

/* An entry with a longer place stores none, and no retry can continue from it. */
enum { PLACE_BYTES_MAX = 128 * 1024 };

/* An all-zero struct is that of a request without a key. */
struct keyed_change {
  bool has_key;
  bool has_ended;        /* the store has the change's last entry */
  bool is_out_of_turn;   /* the store has refused an entry, because another attempt has come further */
  uint64_t previous;     /* the revision of the last entry that this attempt knows; 0 if there is none */
  struct bytes progress; /* of the entry that is being proposed; owned */
};

void keyed_change_close(struct keyed_change *);

/* ---- Earlier attempts ---- */

enum earlier_state {
  EARLIER_NONE,
  EARLIER_OTHER_REQUEST, /* the key belongs to a different request */
  EARLIER_RESUMABLE,
  EARLIER_STUCK,     /* the change is unfinished, and has no place to continue from */
  EARLIER_COMPLETED, /* it has ended with success */
  EARLIER_STOPPED,   /* it has ended with `problem` */
};

/* The texts are borrowed until the job's step ends. */
struct earlier_attempts {
  enum earlier_state state;
  enum problem problem;
  uint64_t names_index;          /* if it is resumable */
  struct stored_progress stored; /* with only the job's own part of the summary and the place */
};

/* Finds the key in the store. If the change has begun, the request takes over its change id and the revision
 * for Coracle-Change, so that all attempts are one change for the undo. */
struct earlier_attempts keyed_change_look_up(struct keyed_change *, struct exchange *);
/* Returns the problem whose code a summary has. */
enum problem keyed_change_problem_of_code(struct slice);

/* ---- Entries ---- */

/* Gives the command its progress, which lives until the next call. `step` has the job's own part of the
 * summary and the place, and needs no `previous`. */
void keyed_change_add_progress(struct keyed_change *, const struct exchange *, struct command_progress step,
                               uint64_t names_index, struct command *);
/* Takes the result of each entry, also if several make one batch. */
void keyed_change_note_result(struct keyed_change *, const struct replica_result *);

enum end_status {
  END_PROPOSED,    /* the job waits for the result */
  END_LEFT_OUT,    /* the node has no space for the entry, so the job responds without it */
  END_INTERRUPTED, /* the leader takes no write now */
};
/* Proposes an entry that only ends the change. `stop` is the error that has stopped it, or NULL. */
enum end_status keyed_change_propose_end(struct keyed_change *, struct exchange *, struct slice summary,
                                         const struct error *stop, bool has_effect);

/* ---- Responses ---- */

/* Returns true if a retry may get past this problem. It must not end the change. */
bool problem_interrupts_change(enum problem);
/* Describes why a retry cannot continue. */
void keyed_change_explain_stuck(struct error *);
/* Responds with 503, and the number of documents that all attempts are known to have written. */
enum api_action keyed_change_respond_interrupted(const struct response *, uint64_t changed_n);

#endif
