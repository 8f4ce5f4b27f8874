/* A server whose log lacks entries that it had stored: its disk has lost synced writes, or somebody has put
 * an older copy of the disk back. A majority may have been counted with those entries.
 *
 * Once the server knows the last of them (raft->acknowledged), it asks for no votes, and gives its own only
 * to candidates whose logs are at least as new. So it votes as it would have voted with the log that it lost.
 * Every majority that elects a leader includes a server that was counted for a committed entry, and that
 * server still refuses a candidate without the entry. If no other holder of the entry runs, the cluster waits
 * (protocol-aware recovery: Alagappan et al., FAST 2018). All of this ends when the log is as new again.
 *
 * The server learns of the loss in one of two ways.
 *
 * At its start, the program may name an entry that it had noted as committed. That protects the entry and all
 * before it, but no later one that the server had acknowledged. The entry may be of an earlier term than the
 * leader that committed it (Figure 3.7). But then the server heard of the commit before it had an entry of
 * that leader's term, so it was not counted for that commit.
 *
 * Or the leader notices. On each new stream it first asks the follower for the last entry that it has
 * acknowledged (ACKNOWLEDGED). A follower that has lost it counts as having voted for this leader in this
 * term, which it may have done. It makes the vote and the entry's position durable, and only then answers.
 * The leader then counts it for nothing that it has not acknowledged anew. */
#include "raft/core.h"

bool raft_is_as_new(struct coracle_raft_position a, struct coracle_raft_position b) {
  return a.term > b.term || (a.term == b.term && a.index >= b.index);
}

/* ---- The leader ---- */

/* The term is not known of what the leader has dropped from its log already. That was committed before this
 * follower acknowledged it, so nobody was counted with its help. */
void raft_note_acknowledged(struct coracle_raft *raft, struct raft_peer *peer) {
  const struct coracle_raft_position position = {raft_log_term(&raft->log, peer->match), peer->match};
  if (position.term != 0 && position.index > peer->acknowledged.index) peer->acknowledged = position;
}

bool raft_check_acknowledged(struct coracle_raft *raft, struct raft_peer *peer) {
  if (peer->acknowledged.index == 0) return false;
  struct coracle_raft_message *message = raft_message(raft, CORACLE_RAFT_ACKNOWLEDGED, peer->id);
  message->after_sequence = raft->vote_sequence;
  message->append.previous_index = peer->acknowledged.index;
  message->append.previous_term = peer->acknowledged.term;
  message->append.commit = raft->commit_index;
  return true;
}

bool raft_has_lost_acknowledged(const struct raft_peer *peer, const struct coracle_raft_message *reply) {
  return peer->checked && reply->append_reply.previous_index == peer->acknowledged.index;
}

/* Where the logs agree is looked for from there downwards. */
void raft_forget_match(struct coracle_raft *raft, struct raft_peer *peer,
                       const struct coracle_raft_message *reply) {
  peer->checked = false;
  peer->match = 0;
  peer->next = peer->acknowledged.index + 1;
  raft_back_up(raft, peer, reply);
}

/* ---- The follower ---- */

/* It may be asked again before it has all: over another stream, or by the next leader. */
void raft_note_loss(struct coracle_raft *raft, const struct coracle_raft_message *acknowledged) {
  const struct coracle_raft_position lost = {acknowledged->append.previous_term,
                                             acknowledged->append.previous_index};
  const struct coracle_raft_position last = {raft_log_last_term(&raft->log), raft_log_last_index(&raft->log)};
  if (raft->voted_for == 0) {
    raft->voted_for = acknowledged->from;
    raft_persist_vote(raft);
  }
  if (raft_is_as_new(last, lost) || raft_is_as_new(raft->acknowledged, lost)) return;
  raft->acknowledged = lost;
  raft->vote_sequence =
      raft_persist_acknowledged(raft); /* the answer rests on it, and all that comes after */
}

void raft_end_loss(struct coracle_raft *raft) {
  const struct coracle_raft_position durable = {raft_log_term(&raft->log, raft->persisted_index),
                                                raft->persisted_index};
  if (raft->acknowledged.index == 0 || !raft_is_as_new(durable, raft->acknowledged)) return;
  raft->acknowledged = (struct coracle_raft_position){0};
  raft_persist_acknowledged(raft);
}
