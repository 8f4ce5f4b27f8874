/* Turns the outcome of an applied command into a response, and repeats that response for a retry. */
#ifndef CORACLE_API_OUTCOMES_H
#define CORACLE_API_OUTCOMES_H

#include "api/replayed_writes.h"

#define ARRAY_IN_PATH_REMEDY                                                                                 \
  "Store an object there. To make the values in an array unique, use an index such as members.*.email "      \
  "instead."

int outcome_http_status(enum store_outcome);
enum problem outcome_to_problem(enum store_outcome);
/* Describes a failed outcome in the error, and returns false. `current` is the stored document, or NULL. */
bool outcome_to_error(enum store_outcome, const struct store_record *current, struct error *);
/* Returns the outcome to report for a DELETE. If its precondition failed because the document is missing,
 * that is STORE_NOT_FOUND. With an idempotency key the outcome is returned unchanged, because a retry must
 * get the same response, and the stored outcome does not say whether the document existed. */
enum store_outcome delete_outcome_for_client(const struct api_call *, enum store_outcome,
                                             const struct store_record *current);
/* Turns 200 into 204 for Prefer: return=minimal. 201 is kept, since it reports a creation (RFC 7240, 4.2). */
static inline int status_for_prefer_header(const struct api_call *call, int status) {
  return call->minimal && status == 200 ? 204 : status;
}
/* Responds with the document that a write has stored, or without a body if the client prefers that. */
enum api_action respond_stored_document(const struct exchange *, const struct store_result *,
                                        bool with_location);
/* Responds with 503 or 504 to a write that was proposed but is not known to have been applied. */
enum api_action respond_write_unconfirmed(const struct response *, enum replica_verdict);
/* Responds to a write when the result of its Raft proposal arrives. Multi-step writes use job.h instead. */
enum api_action respond_to_write_result(struct exchange *, const struct replica_result *);

/* If the idempotency key was used before, begins the replay of this single write or responds with 422. It
 * then sets *action, and returns true. */
bool replay_write_if_key_known(struct exchange *, const struct command *, enum api_action *action);
/* If `result` marks a retry or a misused key, responds with the original outcome or 422, and returns true. A
 * success has no body here. */
bool replay_response_if_retry(const struct response *, const struct api_call *, const struct store_result *);
/* Returns true for the replay of a single write whose response should have the stored document. */
bool replay_shows_document(const struct api_call *, const struct store_result *first);
/* Responds to such a replay, or returns API_SLEEPING. `id` is the retry's, which may be newly generated. */
enum api_action replay_document_step(struct exchange *, struct replay_search *, struct slice collection,
                                     struct slice id);

#endif
