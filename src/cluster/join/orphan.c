/* Orphans are learners of an unestablished cluster without a leader. As far as they know, only the founder
 * had a vote.
 *
 * The founder may have made them voters, in an entry that has not reached them. Then it can do nothing
 * without them, nor can the nodes that have the entry. So an orphan waits, and starts afresh only when it
 * knows that no such entry is left anywhere. For that it must have learned two things in one round of probes:
 * that the founder's data is gone (another node is in its place), and that every other member knows no more
 * than the orphan itself, or is gone too. It is enough to ask the members of the orphan's own configuration:
 * a node that is made a voter has acknowledged the newest configuration, so the orphan would have a newer one
 * itself.
 *
 * On one host, a process that has ended looks like one that is stopped, and another node may found. Members
 * with memory storage are not waited for there: their data has most likely gone with them, and a while of
 * silence is enough. */
#include "join/internal.h"

#include <stdio.h>

static bool is_orphan(const struct join *j, const struct join_situation *s) {
  return !join_is_fresh(j) && s->member && !join_hears_leader(s) && !s->established && !s->raft.voter;
}

/* Finds the founder, as far as the orphan knows it. */
static bool find_founder(const struct join_situation *s, struct join_member *info) {
  for (uint32_t i = 0; i < s->configuration->members_n; i++)
    if (s->configuration->members[i].voter)
      return join_member_decode(&s->configuration->members[i], info) == 0;
  return false;
}

bool orphan_waits(const struct join *j, const struct join_situation *s) {
  struct join_member founder;
  return is_orphan(j, s) && coracle_raft_configuration_find(s->configuration, j->options.id) != NULL &&
         find_founder(s, &founder) && (j->across_hosts || !founder.memory_storage);
}

/* The orphan has to hear of the i-th member, and has not in this round. */
static bool is_open(const struct join *j, const struct join_situation *s, uint32_t i) {
  const struct coracle_raft_member *member = &s->configuration->members[i];
  struct join_member info;
  if (member->id == j->options.id) return false;
  if (j->witnessed[i] != 0 && j->witnessed[i] == j->probe_round) return false;
  return j->across_hosts || join_member_decode(member, &info) != 0 || !info.memory_storage;
}

void orphan_tick(struct join *j, const struct join_situation *s) {
  if (join_is_fresh(j)) return;
  if (!orphan_waits(j, s)) {
    j->probe_round = 0;
    if (!is_orphan(j, s)) return;
    uint64_t since_ms =
        j->cluster_heard_ms > j->leaderless_since_ms ? j->cluster_heard_ms : j->leaderless_since_ms;
    if (j->awake_ms > since_ms) since_ms = j->awake_ms;
    if (join_elapsed(j, since_ms, j->options.election_timeout_ms))
      bind_yield(j, "the leader disappeared before any other node became a voter");
    return;
  }

  uint32_t open = 0;
  for (uint32_t i = 0; i < s->configuration->members_n; i++) open += is_open(j, s, i);
  if (open == 0 && !probes_round_is_over(j)) {
    bind_yield(j, "the node that created the cluster has lost its data, and no other node has a newer log");
    return;
  }
  probes_begin_round(j);
  if (j->now_ms < j->probe_next_ms) return;
  j->probe_next_ms = j->now_ms + j->options.heartbeat_ms;
  for (uint32_t i = 0; i < s->configuration->members_n; i++) {
    struct address address;
    if (is_open(j, s, i) && join_find_address(j, s, s->configuration->members[i].id, &address))
      probes_send(j, s, &address, j->probe_round);
  }
  /* On one host a restarted node has another address. The holder of the election address can always be found.
   */
  if (!j->across_hosts) probes_send(j, s, &j->options.election, j->probe_round);
}

void orphan_receive_answer(struct join *j, const struct join_situation *s,
                           const struct join_datagram *datagram) {
  const struct join_card *card = &datagram->message->card;
  const bool is_ours = join_is_ours(j, datagram);
  if (!orphan_waits(j, s) || probes_round_is_over(j) || datagram->message->round != j->probe_round) return;
  for (uint32_t i = 0; i < s->configuration->members_n; i++) {
    const struct coracle_raft_member *member = &s->configuration->members[i];
    struct join_member info;
    /* A node of no or another cluster in a member's place tells that the member is gone. */
    const bool is_gone = datagram->from != member->id && !is_ours && join_member_decode(member, &info) == 0 &&
                         members_is_same_node(j, &info, datagram->from, card);
    const bool knows_no_more =
        datagram->from == member->id && is_ours && !member->voter && !card->established && !card->leader;
    if (is_gone || knows_no_more) j->witnessed[i] = j->probe_round;
  }
}

void orphan_help(struct join *j, const struct join_situation *s, const struct join_datagram *datagram,
                 struct join_message *answer) {
  if (join_is_ours(j, datagram) || cluster_id_is_none(datagram->cluster)) return;

  /* The orphan has to hear that its founder belongs to another cluster now, and may not find it. The leader
   * of that cluster answers for all its members. */
  for (uint32_t i = 0; join_leads(s) && i < s->configuration->members_n; i++) {
    const struct coracle_raft_member *member = &s->configuration->members[i];
    struct join_member info;
    if (member->id == j->options.id || join_member_decode(member, &info) != 0) continue;
    answer->card =
        (struct join_card){.memory_storage = info.memory_storage, .was_member = true, .http = info.http};
    memcpy(answer->card.name, info.name, sizeof answer->card.name);
    join_send(j, &datagram->source, datagram->from, answer);
  }

  /* Two orphans that were both restarted at other ports know only each other's former ones. But both ask
   * here, so each is told where the others are. */
  struct join_message message = {.type = JOIN_LEADER};
  for (size_t i = 0; i < BOOK_MAX; i++) {
    struct book_entry *other = &j->book[i];
    if (other->id == datagram->from) {
      memcpy(other->asks_for, datagram->cluster, sizeof other->asks_for);
      continue;
    }
    if (memcmp(other->asks_for, datagram->cluster, CLUSTER_ID_BYTES) != 0 ||
        join_elapsed(j, other->heard_ms, j->options.election_timeout_ms))
      continue;
    message.address = other->source;
    join_send(j, &datagram->source, datagram->from, &message);
  }
}

void orphan_reason(struct join *j, const struct join_situation *s) {
  struct join_member founder = {.name = "?"};
  (void)find_founder(s, &founder);
  snprintf(j->reason, sizeof j->reason,
           "this node is a learner and waits for %s, which created the cluster: start that node and all "
           "other members again. If their data is lost, restart this node with an empty data directory",
           founder.name);
}
