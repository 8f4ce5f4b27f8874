/* Handles requests that need the leader: they wait for one, or are redirected, forwarded or rejected. */
#ifndef CORACLE_API_LEADER_H
#define CORACLE_API_LEADER_H

#include "api/exchange.h"

/* Returns true if this node is the leader and accepts writes. */
bool leader_can_write(const struct api_view *, struct error *);
/* Returns true if this node is the leader. Otherwise *action says to wait, forward or just respond. */
bool require_leader(struct exchange *, enum api_action *action);
/* Returns the time until which the request may wait for a leader, or 0. Once the cluster has been without a
 * leader for WAIT_DEFAULT_MS, only requests with ?wait_ms= wait. */
uint64_t leader_wait_deadline_ms(const struct exchange *);
/* Returns true, and sets *action to API_LEADERLESS, if the request may still wait for a leader. */
bool waits_for_leader(struct exchange *, enum api_action *action);
/* Responds with 503, and gives the leader's address or the reason why there is no leader. */
enum api_action respond_not_leader(const struct response *);
/* Responds with 504 to a write that was proposed or forwarded, and may or may not have taken effect. */
enum api_action respond_outcome_unknown(const struct response *);

#endif
