/* The upgrade rule: which protocol version a leader gives its cluster, and why a node cannot work with older
 * ones. base/protocol.h has the rule for nodes, and replica/protocol.c the log's part.
 *
 *   - A leader raises an older cluster to PROTOCOL_OLDEST_PEER by itself. It waits until it has committed an
 *     entry, which proves that a majority runs a release with that version.
 *   - A new cluster starts at the version in its id, or at that of its oldest first node.
 *   - Any further raise is left to `coracle upgrade --finish`, since it ends the way back. */
#include "node/internal.h"

#include "base/protocol.h"
#include "coracle/version.h"

enum { ALARM_TIMEOUTS = 4 }; /* election timeouts for which a finding outlasts its cause */

/* ---- The cluster's version ---- */

/* Returns the version for a cluster without a command. Returns 0 while a voter is out of contact, since it
 * may come back with either release. */
static uint64_t choose_first_version(struct node *node, const struct join_situation *s) {
  for (uint32_t i = 0; i < s->configuration->members_n; i++) {
    const struct coracle_raft_member *member = &s->configuration->members[i];
    if (member->voter && member->id != join_id(node->join) &&
        peers_follower_level(node->peers, member->id) == 0)
      return 0;
  }

  const uint64_t founder = cluster_id_protocol_version(join_cluster(node->join));
  if (founder < PROTOCOL_OLDEST_PEER) return PROTOCOL_OLDEST_PEER;
  return smaller_of(founder, peers_lowest_level(node->peers));
}

static void begin_new_cluster(struct node *node, const struct join_situation *s) {
  if (join_writes_stopped(node->join, s) != NULL) return;
  const uint64_t version = choose_first_version(node, s);

  /* A command in its log would keep a sole voter from joining another cluster. So the log gets the version
   * only with the first write or the second voter. */
  if (coracle_raft_configuration_voters(s->configuration) == 1)
    replica_assume_protocol_version(node->replica, version);
  else if (version != 0 && s->raft.committed_own_term)
    replica_raise_protocol_version(node->replica, version);
}

static void raise_older_cluster(struct node *node, const struct join_situation *s) {
  if (!s->raft.committed_own_term || replica_protocol_version(node->replica) >= PROTOCOL_OLDEST_PEER) return;
  /* A leader that has met another cluster or history must not add to its own. A full disk is no obstacle,
   * since the entry fits into the reserve. */
  if (node_view(node)->writes_stopped == NULL)
    replica_raise_protocol_version(node->replica, PROTOCOL_OLDEST_PEER);
}

/* ---- Older nodes ---- */

/* An old node matters only while the other nodes have no working leader without it. */
static bool has_working_leader(const struct join_situation *s) {
  return s->raft.role == CORACLE_RAFT_LEADER ? s->raft.committed_own_term : s->has_stream;
}

static void report_old_release(struct node *node, const struct join_situation *s) {
  const uint64_t id = has_working_leader(s) ? 0 : join_find_old_release(node->join);
  if (id == 0) {
    node->versions.old_release.until_ms = 0;
    return;
  }

  /* A new node has no list of members, and has met only the leader. */
  struct join_member info;
  const char *name = peers_member_name(node->peers, id, &info);
  const char *remedy =
      node->options.durable
          ? "Make a backup with the old release, stop all nodes, and start each with the new one"
          : "Keep the other nodes running, since only their memory has the data. Upgrade each node "
            "to " OLDEST_PEER_RELEASE
            " first, beginning with this one, and then run 'coracle upgrade --finish'";
  alarm_raise(node, &node->versions.old_release,
              ALARM_TIMEOUTS * (uint64_t)node->options.settings.election_timeout_ms,
              "%s runs a release before " OLDEST_PEER_RELEASE
              ", which cannot work with this node's release, " CORACLE_VERSION ". %s",
              name != NULL ? name : "the leader", remedy);
}

/* A leader of the last release leaves its cluster's version as it is. */
static void report_unfinished_upgrade(struct node *node, const struct join_situation *s) {
  const bool follows_last_release =
      s->has_stream && peers_leader_level(node->peers, s->raft.leader) < node->options.level;
  if (!follows_last_release || replica_protocol_version(node->replica) >= PROTOCOL_OLDEST_PEER) return;

  /* The raise may be among the entries that this node has not received yet. */
  if (s->raft.leader_commit == 0 || s->raft.last_index < s->raft.leader_commit) return;
  alarm_raise(
      node, &node->versions.unfinished, ALARM_TIMEOUTS * (uint64_t)node->options.settings.election_timeout_ms,
      "the cluster's upgrade to " OLDEST_PEER_RELEASE " is not finished: its protocol version is below %d. "
      "Run 'coracle upgrade --finish', and then upgrade the other nodes",
      PROTOCOL_OLDEST_PEER);
}

/* ---- The node's calls ---- */

void versions_changed(struct node *node, const struct join_situation *s) {
  replica_assume_protocol_version(node->replica, 0);
  if (s->member && s->raft.role == CORACLE_RAFT_LEADER) {
    if (replica_has_any_command(node->replica))
      raise_older_cluster(node, s);
    else
      begin_new_cluster(node, s);
  }

  report_old_release(node, s);
  report_unfinished_upgrade(node, s);
}

void versions_fill_view(const struct node *node, struct api_view *view) {
  const char *old_release = alarm_text(node, &node->versions.old_release);
  view->needs_upgrade = old_release;
  if (old_release == NULL && view->protocol < PROTOCOL_OLDEST_PEER)
    view->needs_upgrade = alarm_text(node, &node->versions.unfinished);
  if (old_release != NULL && view->no_leader_reason != NULL) view->no_leader_reason = old_release;
}
