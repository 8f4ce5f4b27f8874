/* Records in the log that a request with an idempotency key was refused.
 *
 * Most writes fail in the log, where the store remembers the outcome under the key. But the leader evaluates
 * a patch itself. Unless it records a refusal, a copy of the request that is still under way can take effect
 * after the client was told "sold out".
 *
 *     if (refusal_must_be_recorded(x, &error)) return refusal_record(x, job, &refusal, &error, ...);
 *
 * The job then gets a result as for any write. If that is a replay, another copy came first, and its outcome
 * is the response. Otherwise the job responds with refusal.error. */
#ifndef CORACLE_API_REFUSAL_H
#define CORACLE_API_REFUSAL_H

#include "api/job.h"

enum { REFUSAL_NO_OPERATION = UINT16_MAX };

/* A refusal that waits for its log entry. An all-zero struct is none. */
struct refusal {
  struct error *error;          /* owned */
  struct store_record *current; /* a reference to error->current, or NULL */
  size_t operation; /* the operation that transaction_failed names; otherwise REFUSAL_NO_OPERATION */
};

enum refused_write {
  REFUSED_SINGLE_WRITE, /* a PATCH, PUT or POST of one document */
  REFUSED_WRITES,       /* a transaction or claim that would store a document */
  REFUSED_DELETES,      /* a request that would only delete */
};

/* Returns true if the request has an idempotency key, and the error follows from the stored documents. */
bool refusal_must_be_recorded(const struct exchange *, const struct error *);
/* Proposes the record, and keeps a copy of the error in *refusal. The error must be true of the store now,
 * after a linearizable read. Returns API_WAITING. If there is no space for the record, it responds with 503
 * or 507, which are not final. */
enum api_action refusal_record(struct exchange *, struct job *, struct refusal *, const struct error *,
                               size_t operation, enum refused_write);
void refusal_close(struct refusal *);
/* Returns true if a replayed failure with this note is the record of a refusal. */
bool refusal_is_noted(const uint8_t note[COMMAND_DIGEST_BYTES]);
/* If the note of a replayed failure is that of a refusal, this sets *operation, and the fields "problem" and
 * "operation" of the error. Otherwise, and if the problem is of a newer version, it changes nothing. */
void refusal_read_note(const uint8_t note[COMMAND_DIGEST_BYTES], struct error *, size_t *operation);

#endif
