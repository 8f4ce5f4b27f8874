/* A node on a copied machine stops before it harms its original.
 *
 * Other nodes cannot tell a copy from a member that has moved, and would follow the newer start. So a node
 * that is not at its logged address first sends probes there, and does nothing else for an election timeout:
 *
 *   - A process with this node's id answers. This node is a copy: it marks its directory, and exits.
 *   - Another node answers, or the probe comes back because the address is this host's. The start continues.
 *   - Nobody answers. The start continues, and so do the probes, since a booting host may lack its network.
 *
 * The probes end an election timeout after the node has found a leader. A sole voter elects itself even
 * without a network, so it waits to hear any other member instead, for a minute at most. Meanwhile it serves
 * clients, but opens no stream, which would take a standby away from its original.
 *
 * Only the node at the new address ever exits, so a copy cannot stop its original. */
#include "node/fencing.h"
#include "node/internal.h"

#include <inttypes.h>

enum {
  NOTE_MS = 3600 * 1000,      /* for so long an original reports that a copy has asked for it */
  DOUBLED_MS = 10 * 1000,     /* for so long a warning outlasts the last datagram of an ignored process */
  SOLE_PROBES_MS = 60 * 1000, /* for so long a sole voter probes if it hears no other member */
};

/* ---- The node that may be a copy ---- */

static bool has_moved(const struct node *node, const struct join_situation *s, struct address *logged) {
  struct join_member self;
  if (peers_member_name(node->peers, join_id(node->join), &self) == NULL) return false;
  *logged = self.udp;
  if (logged->family == ADDRESS_NONE || address_equal(logged, &node->options.udp)) return false;
  if (s->configuration->members_n > 1) return true;
  /* A single node may run beside its copy on one host. A recovered one has a new id, and no original. */
  const bool is_recovered =
      s->raft.first_index > s->raft.last_index && s->raft.configuration_index == s->raft.last_index;
  return !address_is_loopback(logged) && !is_recovered;
}

static void continue_start(struct node *node) {
  struct join_situation s;
  node->copies.holds_start = false;
  peers_situation(node->peers, &s);
  if (node->member) join_restored(node->join, &s, node->outbox.now_ms);
  consensus_changed(node);
}

void copies_begin(struct node *node) {
  struct copies *c = &node->copies;
  struct join_situation s;
  peers_situation(node->peers, &s);
  if (!has_moved(node, &s, &c->logged)) {
    continue_start(node);
    return;
  }
  c->holds_start = true;
  c->probe_id = random_next(&node->random) | 1;
  c->began_ms = node->outbox.now_ms;
  c->probes_end_ms = c->began_ms + node->options.settings.election_timeout_ms;
}

static bool has_heard_other_member(const struct node *node, const struct join_situation *s) {
  for (uint32_t i = 0; i < s->configuration->members_n; i++) {
    const uint64_t id = s->configuration->members[i].id;
    if (id != join_id(node->join) && join_start_of(node->join, id) != 0) return true;
  }
  return false;
}

/* Once the cluster has taken this node for the member, a process at the old address is the outdated one. */
static void extend_probes(struct node *node, const struct join_situation *s) {
  struct copies *c = &node->copies;
  const uint64_t end_ms = node->outbox.now_ms + node->options.settings.election_timeout_ms;
  if (node_is_sole_voter(node)) {
    if (!has_heard_other_member(node, s)) c->probes_end_ms = smaller_of(end_ms, c->began_ms + SOLE_PROBES_MS);
  } else if (!s->raft.hears_leader) {
    c->probes_end_ms = end_ms;
  }
}

bool copies_holds_streams(const struct node *node) {
  return node->copies.probe_id != 0 && node_is_sole_voter(node);
}

void copies_tick(struct node *node) {
  struct copies *c = &node->copies;
  const uint64_t now_ms = node->outbox.now_ms;
  struct join_situation s;
  if (c->probe_id == 0 || now_ms < c->next_probe_ms) return;
  peers_situation(node->peers, &s);
  const uint64_t start_ms = c->began_ms + node->options.settings.election_timeout_ms;
  if (c->holds_start && now_ms >= start_ms) continue_start(node);
  extend_probes(node, &s);
  const uint64_t end_ms = c->holds_start ? start_ms : c->probes_end_ms;
  if (now_ms >= end_ms) {
    c->probe_id = 0;
    return;
  }
  c->next_probe_ms = smaller_of(now_ms + node->options.settings.heartbeat_ms, end_ms);
  const struct join_message probe = join_probe(node->join, &s, join_id(node->join));
  peers_send_as(node->peers, c->probe_id, &c->logged, &probe);
}

void copies_on_answer(struct node *node, const struct join_datagram *answer) {
  struct copies *c = &node->copies;
  char address[ADDRESS_TEXT_MAX];
  if (c->probe_id == 0) return;
  c->probe_id = 0;
  if (answer->from == join_id(node->join)) {
    outbox_log(&node->outbox, NODE_LOG_WARN, "another process with this node's id runs at %s",
               address_format(&c->logged, address));
    fence_mark_copy(node_fence_record(node));
    fencing_exit_if_fenced(node);
  } else if (c->holds_start) {
    continue_start(node);
  }
}

/* ---- The original, and the other members ---- */

void copies_on_probe(struct node *node, const struct join_datagram *probe) {
  char address[ADDRESS_TEXT_MAX];
  /* A late probe of this node's previous start has a lower number. */
  if (probe->message->round != join_id(node->join) || probe->start < node->options.start) return;
  alarm_raise(
      node, &node->copies.asked, NOTE_MS,
      "A copy of node %s was started at %s, and was told to stop. It still has this cluster's secret and "
      "backup settings. Delete that machine, or make it a cluster of its own, as its log says.",
      node->name, address_format(&probe->source, address));
}

void copies_on_doubled(struct node *node, const struct join_datagram *older) {
  char address[ADDRESS_TEXT_MAX];
  struct join_member info;
  const char *name = peers_member_name(node->peers, older->from, &info);
  alarm_raise(node, &node->copies.doubled, DOUBLED_MS,
              "At least two processes run with the data of %s (%016" PRIx64
              "), probably from a copied data directory. The older process, at UDP address %s, is ignored. "
              "Stop one of the two processes.",
              name != NULL ? name : "one node", older->from, address_format(&older->source, address));
}
