/* Decides which node may exit although its memory has its only copy of the data (integrity.c). Several nodes
 * may want that at once, since their directories may be on one volume. The rule: a majority of the voters
 * keeps running, or the cluster would never elect a leader again.
 *
 * So the leader grants one exit at a time, its own included, and only if a majority stays. It counts a
 * follower only if the follower has promised, on its open stream, to exit only with a grant. A follower takes
 * a grant only on the stream that is open, and from the leader of its term. So a grant that is late or lost,
 * or that comes from a deposed leader, ends no node that another grant has counted on. */
#include "node/internal.h"

#include <assert.h>

/* Returns true if the leader may count on this voter. One that lacks the latest configuration might not know
 * the others that stay. */
static bool stays(struct node *node, const struct coracle_raft_status *status,
                  const struct api_member *member) {
  if (member->voter_state != API_VOTER_COUNTS) return false;
  return member->self || (peers_exit_wish_of(node->peers, member->id) != EXIT_UNTOLD &&
                          member->match >= status->configuration_index);
}

/* Returns true if this leader may let the voter go now. */
static bool can_spare(struct node *node, const struct coracle_raft_status *status, uint64_t id) {
  assert(status->role == CORACLE_RAFT_LEADER);
  if (!status->configuration_committed) return false;

  const struct api_view *view = node_view(node);
  uint32_t voters = 0, staying = 0;
  for (size_t i = 0; i < view->members_n; i++) {
    const struct api_member *member = &view->members[i];
    if (!member->voter) continue;
    if (peers_is_leaving(node->peers, member->id)) return false;
    voters++;
    staying += member->id != id && stays(node, status, member);
  }

  /* The cluster has fewer voters than its size while successors catch up. It must not shrink meanwhile. */
  const uint32_t size = view->report.size > voters ? view->report.size : voters;
  return staying > size / 2;
}

static void grant_next_exit(struct node *node, const struct coracle_raft_status *status) {
  for (size_t i = 0; i < status->peers_n; i++) {
    const struct coracle_raft_peer_status *peer = &status->peers[i];
    const bool waits =
        peers_exit_wish_of(node->peers, peer->id) == EXIT_WANTED && !peers_is_leaving(node->peers, peer->id);
    if (waits && (!peer->voter || can_spare(node, status, peer->id))) peers_grant_exit(node->peers, peer->id);
  }
}

void exits_watch(struct node *node, bool wants_exit) {
  struct coracle_raft_status status;
  /* A node that stops promises nothing, and cannot count itself. */
  if (!node->member || node->stop_deadline_ms != 0) return;
  node_status(node, &status);
  if (status.role == CORACLE_RAFT_LEADER) {
    grant_next_exit(node, &status);
    return;
  }

  peers_tell_exit_wish(node->peers, status.term, wants_exit);
  /* The directory has come back meanwhile. Only a new stream makes the leader count on this node again. */
  if (!wants_exit && peers_has_exit_grant(node->peers, status.term)) peers_close_leader(node->peers);
}

bool exits_allow_own(struct node *node) {
  struct coracle_raft_status status;
  if (!node->member) return true;
  node_status(node, &status);
  if (status.role == CORACLE_RAFT_LEADER) return can_spare(node, &status, join_id(node->join));
  return peers_has_exit_grant(node->peers, status.term);
}
