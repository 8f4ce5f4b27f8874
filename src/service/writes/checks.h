/* The checks of a transaction. Each names a read (reads/named_read.h), and the result that it must have:
 *
 *     {"method": "check", "path": "accounts/a", "if_match": "17"}
 *     {"method": "check", "path": "bookings", "filter": {"room": 7}, "if_none_match": "*"}
 *
 * The leader decides them, and the log gets only the transaction's writes. An entry is committed only behind
 * the very entries that its leader had before it. So an attempt evaluates the reads on a view of the store,
 * and then makes sure that no entry between that view and the transaction can change them (footprint.h). */
#ifndef CORACLE_WRITES_CHECKS_H
#define CORACLE_WRITES_CHECKS_H

#include "api/exchange.h"

enum { CHECKS_MAX = 1000 }; /* of one transaction */

struct checks;

/* Parses a check from validated JSON, and adds it to *checks, which is created if it is NULL. `position` is
 * its number among the transaction's operations. */
bool checks_add(struct checks **, const struct exchange *, struct slice object, size_t position,
                size_t *budget, struct error *);
/* Appends the result of a check to the open array. `number` counts only the checks. */
void checks_append_result(const struct checks *, size_t number, struct bytes *out);
size_t checks_memory_bytes(const struct checks *); /* accepts NULL */
/* These accept NULL. The replica is as for job_free_store_view(). */
void checks_end_attempt(struct checks *, struct replica *);
void checks_free(struct checks *, struct replica *);

enum checks_verdict {
  CHECKS_EVALUATING, /* the budget ran out in a read */
  CHECKS_FOLLOWING,  /* the budget ran out in the log */
  CHECKS_HOLD,       /* they hold for a proposal in this very step; a later step must ask again */
  CHECKS_BLOCKED,    /* they hold in the view, but the entry `index` may change that */
  CHECKS_FAILED,     /* the check at `position` is false in the view, or does not fit a strict schema */
  CHECKS_LACK_INDEX, /* they would examine too many documents, but an index was still being built */
  CHECKS_REJECTED,   /* the check at `position` exceeds a limit */
};

struct checks_outcome {
  size_t position;
  struct error error; /* for CHECKS_FAILED and CHECKS_REJECTED */
  uint64_t index;     /* for CHECKS_BLOCKED; for CHECKS_HOLD it is the revision of the view */
};

/* Returns true if an index is being built for a collection that a check lists. */
bool checks_lack_index(const struct checks *, const struct store *);
bool checks_have_attempt(const struct checks *); /* accepts NULL */
/* Keeps the entries in memory that the attempt has yet to follow. Call it after a step that leaves one open.
 */
void checks_keep_log(const struct checks *, struct replica *);
/* Continues the attempt, or begins one. Without `has_writes` only the view counts, and not the log after it.
 * After the last four verdicts, the attempt must be ended. */
enum checks_verdict checks_step(struct checks *, const struct exchange *, bool has_writes, size_t *budget,
                                struct checks_outcome *);

#endif
