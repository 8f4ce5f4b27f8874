/* What a request needs of the leader: that there is one, that it accepts writes, and its protocol version. */
#ifndef CORACLE_API_LEADER_H
#define CORACLE_API_LEADER_H

#include "api/exchange.h"

/* Returns true if this node is the leader and accepts writes. */
bool leader_can_write(const struct api_view *, struct error *);
/* Returns the deadline for this request's wait for a leader, or 0 if it must not wait. Once the cluster has
 * had no leader for WAIT_DEFAULT_MS, the deadline has passed for all requests without ?wait_ms=. */
uint64_t leader_wait_deadline_ms(const struct exchange *);
/* Returns true, and sets *action to API_LEADERLESS, if the request may still wait for a leader. */
bool try_wait_for_leader(struct exchange *, enum api_action *action);
/* Responds with 503, and gives the leader's address or the reason why there is no leader. */
enum api_action respond_not_leader(const struct response *);
/* Responds with 504 to a write that was proposed or forwarded, and may or may not have taken effect. */
enum api_action respond_outcome_unknown(const struct response *);
/* Adds the fields "leader" and "term" to the JSON error in `body`, and ends the response. */
void end_problem_with_leader(const struct response *, struct bytes *body);

/* ---- Protocol versions ---- */

/* Returns true if every member can apply commands of this protocol version. That is known if the cluster
 * already uses the version, or if this node is the leader and all members have reported support for it. */
bool cluster_supports_protocol_version(const struct exchange *, uint64_t version);
/* Like cluster_supports_protocol_version(), but fills in a 409 error that names the members that are too old.
 * Every proposal is checked this way, so an endpoint calls this itself only to fail early. */
bool require_protocol_version(const struct exchange *, uint64_t version, struct error *);
/* Rejects the request with 409 if the leader is known to be older than `version`. Call this before the
 * request is forwarded or redirected: an older leader does not know `feature`, and would give misleading
 * advice. */
bool require_leader_version(const struct exchange *, uint64_t version, const char *feature);

/* ---- Sending a request to the leader: forwarding.c ---- */

/* Returns true on the leader. Otherwise it sets *action to wait or to forward, or it responds itself. */
bool require_leader(struct exchange *, enum api_action *action);

#endif
