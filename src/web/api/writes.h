/* The steps of a write: finding the leader, preconditions, the idempotency key, the check for free space,
 * the proposal, and the response to its outcome. */
#ifndef CORACLE_API_WRITES_H
#define CORACLE_API_WRITES_H

#include "api/exchange.h"

/* ---- Waiting for the leader, redirecting and forwarding: forwarding.c ---- */

/* Returns true if this node is the leader and accepts writes. */
bool leader_can_write(const struct api_view *, struct error *);
/* Returns true on the leader. Otherwise it sets *action to wait or to forward, or it responds itself. */
bool require_leader(struct exchange *, enum api_action *action);
/* Rejects the request with 409 if the leader is known to be older than `version`. Call this before the
 * request is forwarded or redirected: an older leader does not know `feature`, and would give misleading
 * advice. */
bool require_leader_version(const struct exchange *, uint64_t version, const char *feature);
/* Returns the deadline for this request's wait for a leader, or 0 if it must not wait. Once the cluster has
 * had no leader for WAIT_DEFAULT_MS, the deadline has passed for all requests without ?wait_ms=. */
uint64_t leader_wait_deadline_ms(const struct exchange *);
/* Returns true, and sets *action to API_LEADERLESS, if the request may still wait for a leader. */
bool try_wait_for_leader(struct exchange *, enum api_action *action);
/* Responds with 503, and gives the leader's address or the reason why there is no leader. */
enum api_action respond_not_leader(const struct response *);
/* Responds with 504 to a write that was proposed or forwarded, and may or may not have taken effect. */
enum api_action respond_outcome_unknown(const struct response *);
/* The same for a change by filter, with the number of documents that it is known to have changed. */
enum api_action respond_change_interrupted(const struct response *, const struct api_call *);

/* ---- Preconditions: preconditions.c ----
 *
 * If-Match and If-None-Match (RFC 9110, 13) compare against a document's ETag. A read evaluates them at once.
 * A write turns them into its command's condition, which the store evaluates when it applies the command.
 * Documents have no date, so If-Modified-Since and If-Unmodified-Since are ignored (13.1.3 and 13.1.4). */

enum preconditions {
  PRECONDITIONS_HOLD,
  PRECONDITIONS_NOT_MODIFIED, /* If-None-Match names the document's revision: respond with 304 */
  PRECONDITIONS_FAILED,       /* If-Match does not name the document's revision: respond with 412 */
  PRECONDITIONS_INVALID,      /* a header is malformed, and the error response is already written */
};

/* Evaluates the preconditions of GET and HEAD against a document's revision. */
enum preconditions preconditions_evaluate_for_read(struct exchange *, uint64_t revision);
/* Sets the command's condition from If-Match and If-None-Match. Leaves it unchanged if both are missing. */
bool preconditions_set_from_headers(struct exchange *, struct command *);
/* Sets the command's condition from the precondition fields of one operation in a transaction. A missing
 * field has .at == NULL. Returns NULL, or an error message. */
const char *preconditions_set_from_fields(struct slice if_match, struct slice if_none_match,
                                          struct command *);
/* A DELETE of a missing document must get 404 whatever its If-Match says (RFC 9110, 13.2.1), but the store
 * checks the condition first. This replaces the condition by an equivalent one that lets the store report
 * the missing document. Other commands are unchanged. preconditions_set_from_headers() already calls this. */
void preconditions_allow_delete_404(const struct exchange *, struct command *);
/* Rejects the request with `detail` if it has If-Match or If-None-Match. Use this where there is no ETag. */
bool preconditions_require_none(struct exchange *, const char *detail);
/* Appends a list of ETags without the changes that proxies make to them, such as W/ or a -gzip suffix. */
void etags_append_normalized(struct bytes *out, struct slice value);

/* ---- Idempotency keys: idempotency.c ----
 *
 * A write with an Idempotency-Key (draft-ietf-httpapi-idempotency-key-header) takes effect once, however
 * often and to whichever node it is sent. The store records keys as it applies the log, and detects retries
 * there. The API also looks the key up beforehand. Otherwise a retry could be rejected because of the first
 * request's own changes, such as a PATCH whose test no longer holds. */

/* Reads the Idempotency-Key header, if any, hashes the request, and marks the key as in use. `variant` names
 * an option that changes the write's effect, or is NULL. Rejects a malformed key with 400. Responds with 409
 * if a running request on this node has the same key, so the client learns that its timeout is too short. */
bool idempotency_claim_key(struct exchange *, const char *variant);
/* Saves the new document's path, for the Location header in case this request turns out to be a retry. A
 * generated id is also stored with the idempotency key, because each retry generates a different id. */
void idempotency_set_location(struct exchange *, struct slice id, bool is_generated);
/* Call this before each attempt of a patch that may create its document. If another write created it first,
 * the store has recorded that failure under the idempotency key; `is_conflict` recognises it. This then
 * switches the request to a new key, a hash of the old one, so that every retry arrives at the same new key.
 */
void idempotency_rekey_after_conflict(struct exchange *,
                                      bool (*is_conflict)(const struct store_result *, const void *context),
                                      const void *context);
void idempotency_add_key_to_command(struct exchange *, struct command *);
/* Returns the request's idempotency key and request hash, or NULL if it has no key. */
const struct command_once *idempotency_get_key_and_hash(const struct api_call *);
bool idempotency_require_no_key(struct exchange *, const char *detail);
/* Removes the request's idempotency key from the table of keys in flight, when the request ends. */
void idempotency_release_key(struct api_call *);
/* Returns true, and fills in the original outcome, if the request's idempotency key is in the store. */
bool idempotency_find_outcome(struct exchange *, struct store_result *first);
/* If the idempotency key was used before, responds with the original outcome or a 422, and returns true. */
bool replay_response_if_key_known(struct exchange *);
/* If `result` marks a retry or a misused key, responds with the original outcome or 422, and returns true. */
bool replay_response_if_retry(const struct response *, const struct api_call *, const struct store_result *);

/* ---- Proposing: writes.c ---- */

/* Returns true if every member can apply commands of this protocol version. That is known if the cluster
 * already uses the version, or if this node is the leader and all members have reported support for it. */
bool cluster_supports_protocol_version(const struct exchange *, uint64_t version);
/* Like cluster_supports_protocol_version(), but fills in a 409 error that names the members that are too old.
 * Every proposal is checked this way, so an endpoint calls this itself only to fail early. */
bool require_protocol_version(const struct exchange *, uint64_t version, struct error *);
/* Returns the number of bytes by which the command would grow the store. While memory is full, it returns at
 * least 1 for a PUT, so that the PUT is rejected: a replaced document stays in memory for a while. */
uint64_t write_store_growth_bytes(const struct exchange *, const struct command *);
/* Returns true if the disk, the memory and --max-data-bytes let the store grow by `growth_bytes`. */
bool write_has_space(const struct exchange *, uint64_t growth_bytes);
/* Describes why write_has_space() returned false. */
void write_explain_no_space(const struct exchange *, uint64_t growth_bytes, struct error *);
/* Rejects the request if the store has no room for `growth_bytes`: with 507, or 503 if it will have soon. */
bool write_require_space(const struct exchange *, uint64_t growth_bytes);
/* Proposes the command with the request's idempotency key. Rejects the request if a member is too old for
 * the command, or if memory runs out. */
bool writes_propose(struct exchange *, const struct command *, uint64_t growth_bytes);
/* Like writes_propose(), but writes no response on failure. */
bool writes_try_propose(struct exchange *, const struct command *, uint64_t growth_bytes, struct error *);

/* ---- Turning the outcome of an applied command into a response: writes.c ---- */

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

#endif
