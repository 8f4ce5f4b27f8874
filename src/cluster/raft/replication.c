/* AppendEntries, both sides, and the commit index (sections 3.5 and 3.6). It travels on streams: in order
 * while one lasts, so a leader finds once where the logs agree and from then on sends without waiting. */
#include "raft/core.h"

#include "base/bytes.h"

#include <assert.h>

enum { APPEND_ENTRIES_MAX = 16384 }; /* bounds what entries of few bytes add to a frame */

/* ---- The leader ---- */

/* Sends the entries from peer->next on, which may be none. */
static void send_append(struct coracle_raft *raft, struct raft_peer *peer,
                        struct coracle_raft_entry **entries, size_t entries_n) {
  struct coracle_raft_message *append = raft_message(raft, CORACLE_RAFT_APPEND, peer->id);
  append->after_sequence =
      raft->sole_sequence > raft->vote_sequence ? raft->sole_sequence : raft->vote_sequence;
  append->append.previous_index = peer->next - 1;
  append->append.previous_term = raft_log_term(&raft->log, peer->next - 1);
  append->append.commit = raft->commit_index;
  append->append.entries = entries;
  append->append.entries_n = entries_n;
  peer->commit_sent = raft->commit_index;
  peer->appends_in_step++;
  peer->next += entries_n;
}

static bool waits_for_commit(const struct coracle_raft *raft, const struct raft_peer *peer) {
  return peer->commit_sent < (peer->awaits_commits ? raft->commit_index : peer->read_index);
}

/* A learner gets only what is committed. It never asks for votes, but its vote may be needed, by a
 * configuration that made it a voter and has not reached it, or that was taken back: its log must not be
 * newer than that of the server which asks then.
 *
 * A standby gets new entries in batches, unless its clients wait. So it costs the leader one message in
 * STANDBY_BATCH_MS, and not one for each commit. */
static uint64_t last_to_send(const struct coracle_raft *raft, const struct raft_peer *peer) {
  if (peer->voter) return raft_log_last_index(&raft->log);
  const bool is_held = raft->standby_batch_ms != NEVER && coracle_raft_is_standby(raft, peer->id) &&
                       !waits_for_commit(raft, peer);
  return is_held ? raft->standby_commit : raft->commit_index;
}

/* How many of these entries go into one append: as many as fit, and at least one. */
static size_t entries_that_fit(const struct coracle_raft *raft, struct coracle_raft_entry *const *entries,
                               uint64_t entries_n) {
  uint64_t bytes = 0;
  size_t n = 0;
  while (n < entries_n && n < APPEND_ENTRIES_MAX) {
    bytes += entries[n]->bytes;
    if (n > 0 && bytes > raft->options.append_bytes_max) break;
    n++;
  }
  return n;
}

static bool window_is_open(const struct coracle_raft *raft, const struct raft_peer *peer) {
  return raft_bytes_in_flight(raft, peer) < raft_window_bytes(raft, peer, raft->options.inflight_bytes_max);
}

/* Asks the application for the evicted entry that the peer needs next, once. */
static void request_entries(struct coracle_raft *raft, struct raft_peer *peer) {
  if (peer->requested_index == peer->next) return;
  peer->requested_index = peer->next;
  peer->appends_in_step++; /* so the requests of a step are bounded as its appends are */
  raft->entry_requests[raft->entry_requests_n++] =
      (struct coracle_raft_entry_request){.peer = peer->id, .index = peer->next};
}

void raft_replicate(struct coracle_raft *raft, struct raft_peer *peer) {
  if (raft->role != CORACLE_RAFT_LEADER || !peer->link || peer->id == raft->options.id || peer->checked)
    return;
  if (peer->state == REPLICATION_SNAPSHOT || raft_needs_snapshot(raft, peer)) {
    raft_send_snapshot(raft, peer);
    return;
  }
  if (peer->state == REPLICATION_PROBE) {
    if (!peer->probing) send_append(raft, peer, NULL, 0);
    peer->probing = true;
    return;
  }
  const uint64_t last = last_to_send(raft, peer);
  while (peer->next <= last && window_is_open(raft, peer) && peer->appends_in_step < APPENDS_PER_STEP_MAX) {
    if (peer->next < raft->log.resident_index) {
      request_entries(raft, peer);
      break;
    }
    struct coracle_raft_entry **entries = raft_log_run(&raft->log, peer->next);
    send_append(raft, peer, entries, entries_that_fit(raft, entries, last + 1 - peer->next));
  }
  /* A peer commits only entries that it was sent. So no notices pile up behind a closed window. */
  const bool is_news = peer->commit_sent < smaller_of(raft->commit_index, peer->next - 1);
  if (is_news && (raft->commit_notice_ms == NEVER || waits_for_commit(raft, peer)) &&
      peer->appends_in_step < APPENDS_PER_STEP_MAX)
    send_append(raft, peer, NULL, 0);
}

void raft_replicate_to_all(struct coracle_raft *raft) {
  for (size_t i = 0; i < raft->peers_n; i++) raft_replicate(raft, &raft->peers[i]);
}

void raft_announce_commit(struct coracle_raft *raft) {
  for (size_t i = 0; i < raft->peers_n; i++)
    if (waits_for_commit(raft, &raft->peers[i])) raft_replicate(raft, &raft->peers[i]);
}

void coracle_raft_announce_at_once(struct coracle_raft *raft, uint64_t id, bool at_once) {
  struct raft_peer *peer = raft_peer_find(raft, id);
  if (peer != NULL) peer->awaits_commits = at_once;
}

void raft_commit_to(struct coracle_raft *raft, uint64_t index) {
  if (index <= raft->commit_index) return;
  assert(index <= raft_log_last_index(&raft->log));
  raft->commit_index = index;
  raft_configuration_commit_advanced(raft);
}

uint64_t raft_majority_match(const struct coracle_raft *raft) {
  uint64_t matches[CORACLE_RAFT_MEMBERS_MAX];
  size_t n = 0;
  for (size_t i = 0; i < raft->peers_n; i++)
    if (raft->peers[i].voter) matches[n++] = raft->peers[i].match;
  return raft_majority_has(raft, matches, n);
}

/* The highest index that a majority of voters has durably; it commits, and with it all before, if it is of
 * the leader's own term (section 3.6.2, Figure 3.7: counting copies of older entries would not do). */
void raft_advance_commit(struct coracle_raft *raft) {
  const uint64_t index = raft_majority_match(raft);
  if (index <= raft->commit_index || raft_log_term(&raft->log, index) != raft->term) return;
  if (raft->standbys_n > 0 && raft->standby_batch_ms == NEVER) {
    raft->standby_batch_ms = raft->now_ms + STANDBY_BATCH_MS;
    raft->standby_commit = raft->commit_index;
  }
  raft_commit_to(raft, index);
  raft->leader_commit = index;
  const bool has_followers =
      raft->peers_n > 1 || raft_self(raft) == NULL; /* otherwise it would wake in vain */
  if (has_followers && raft->commit_notice_ms == NEVER)
    raft->commit_notice_ms = raft->now_ms + COMMIT_NOTICE_MS;
}

void raft_link_changed(struct coracle_raft *raft, uint64_t id, bool up, bool checked) {
  struct raft_peer *peer = raft_peer_find(raft, id);
  if (!up && id == raft->leader && raft->role == CORACLE_RAFT_FOLLOWER) {
    raft->leader_heard_ms = NEVER;
    raft->lost_leader = id;
    raft->lost_ms = raft->now_ms;
    raft_answer_premature(raft);
  }
  if (up && id == raft->lost_leader) raft->lost_leader = 0;
  if (raft->role != CORACLE_RAFT_LEADER && (up || id == raft->leader_link)) {
    raft_fail_reads(raft); /* what was asked over the stream before this one will not be answered */
    raft->leader_link = up ? id : 0;
  }
  if (peer == NULL || id == raft->options.id) return;
  peer->link = up;
  if (raft->role != CORACLE_RAFT_LEADER) return;
  raft_window_restart(raft, peer);
  peer->awaits_commits = false;
  raft_pause_sending(peer);
  peer->checked = false;
  if (up) {
    peer->state = REPLICATION_PROBE;
    peer->probing = false;
    peer->next = (peer->match > 0 ? peer->match : raft_log_last_index(&raft->log)) + 1;
    peer->checked = checked && raft_check_acknowledged(raft, peer);
    raft_replicate(raft, peer);
  } else {
    raft_cancel_change_of(raft, id);
  }
}

/* Backs up by a whole term at a time (section 3.5): to the end of the follower's conflicting term in this log
 * if there is one, else to where that term begins in the follower's. Never to or below what is known to
 * match. */
void raft_back_up(struct coracle_raft *raft, struct raft_peer *peer,
                  const struct coracle_raft_message *reply) {
  uint64_t next = reply->append_reply.conflict_index;
  if (reply->append_reply.conflict_term != 0) {
    uint64_t index = peer->next - 1;
    while (index > 0 && raft_log_term(&raft->log, index) > reply->append_reply.conflict_term) index--;
    if (raft_log_term(&raft->log, index) == reply->append_reply.conflict_term) next = index + 1;
  }
  if (next >= peer->next)
    next = peer->next - 1; /* each probe is lower than the last, whatever the reply says */
  peer->next = next > peer->match ? next : peer->match + 1;
}

/* A follower refuses what it once acknowledged only if it has lost that. One that can be told so is asked
 * first (lost.c); asking any other again would go in circles. */
static bool is_refusal_to_heed(const struct raft_peer *peer, uint64_t previous_index) {
  return previous_index > peer->match && peer->state != REPLICATION_SNAPSHOT &&
         (previous_index == peer->next - 1 || peer->state == REPLICATION_PIPELINE);
}

/* The logs are known to agree up to `next`. */
static void go_on(struct coracle_raft *raft, struct raft_peer *peer) {
  raft_stop_sending(raft, peer);
  peer->state = REPLICATION_PIPELINE;
  peer->probing = false;
}

void raft_receive_append_reply(struct coracle_raft *raft, const struct coracle_raft_message *reply) {
  struct raft_peer *peer = raft_hear_reply(raft, reply);
  if (peer == NULL) return;
  peer->last_contact_ms = raft->now_ms;

  if (reply->append_reply.success) {
    if (reply->append_reply.match > raft_log_last_index(&raft->log)) {
      raft->counters.dropped_invalid++;
      return;
    }
    if (peer->state == REPLICATION_PIPELINE && reply->append_reply.match > peer->match)
      raft_window_acknowledged(raft, peer,
                               raft_log_bytes_between(&raft->log, peer->match, reply->append_reply.match));
    peer->checked = false;
    if (reply->append_reply.match > peer->match) peer->match = reply->append_reply.match;
    if (peer->next <= peer->match) peer->next = peer->match + 1;
    raft_note_acknowledged(raft, peer);
    if (!raft_needs_snapshot(raft, peer)) go_on(raft, peer);
    raft_advance_commit(raft);
    raft_promote_learners(raft);
  } else if (raft_has_lost_acknowledged(peer, reply)) {
    raft_forget_match(raft, peer, reply);
  } else if (is_refusal_to_heed(peer, reply->append_reply.previous_index)) {
    peer->state = REPLICATION_PROBE;
    peer->probing = false;
    raft_back_up(raft, peer, reply);
  } else {
    raft->counters.dropped_stale++;
  }
  raft_replicate(raft, peer);
}

/* ---- Evicted entries ---- */

void coracle_raft_evict(struct coracle_raft *raft, uint64_t applied, uint64_t kept_bytes) {
  /* Compaction counts bytes by whole stretches, so these are small beside the log that it keeps. */
  enum { STRETCH_BYTES_MAX = 64 * 1024, STRETCHES_PER_TRAIL = 16 };
  struct raft_log *log = &raft->log;
  const uint64_t last = smaller_of(applied, smaller_of(raft->commit_index, raft->persisted_index));
  if (last < log->resident_index || raft_log_bytes_between(log, log->resident_index - 1, last) <= kept_bytes)
    return;
  raft_log_evict(log, raft_log_first_within(log, last, kept_bytes) - 1,
                 smaller_of(STRETCH_BYTES_MAX, raft->options.trailing_bytes / STRETCHES_PER_TRAIL));
}

uint64_t coracle_raft_evicted_bytes(const struct coracle_raft *raft) {
  return raft_log_bytes_between(&raft->log, 0, raft->log.resident_index - 1);
}

size_t coracle_raft_entry_requests(const struct coracle_raft *raft,
                                   const struct coracle_raft_entry_request **requests) {
  *requests = raft->entry_requests;
  return raft->entry_requests_n;
}

/* Entries of the same index and term are the same (section 3.5). An answer that nobody waits for any more is
 * not the application's fault: the stream has ended meanwhile, or the leadership, or the log was compacted.
 */
int raft_loaded(struct coracle_raft *raft, const struct coracle_raft_event *event) {
  struct raft_peer *peer = raft_peer_find(raft, event->loaded.peer);
  struct coracle_raft_entry **entries = event->loaded.entries;
  const uint64_t index = event->loaded.index;
  if (peer == NULL || index == 0 || peer->requested_index != index) return 0;
  const bool is_awaited = raft->role == CORACLE_RAFT_LEADER && peer->link && !peer->checked &&
                          peer->state == REPLICATION_PIPELINE && peer->next == index &&
                          !raft_needs_snapshot(raft, peer);
  if (is_awaited && event->loaded.entries_n == 0) {
    raft->unreadable_index = index;
  } else if (is_awaited) {
    const uint64_t committed_n = raft->commit_index + 1 - index;
    const size_t n = entries_that_fit(raft, entries, smaller_of(event->loaded.entries_n, committed_n));
    for (size_t i = 0; i < n; i++)
      if (entries[i]->index != index + i || entries[i]->term != raft_log_term(&raft->log, index + i) ||
          !raft_entry_is_valid(entries[i]))
        return CORACLE_RAFT_EINVALID;
    send_append(raft, peer, entries, n);
  }
  peer->requested_index = 0;
  raft_replicate(raft, peer);
  return 0;
}

/* ---- The follower ---- */

/* Everything is checked before anything changes. */
bool raft_append_is_valid(const struct coracle_raft *raft, const struct coracle_raft_message *append) {
  uint64_t previous = append->append.previous_index, term = append->append.previous_term;
  if ((previous == 0) != (term == 0) || term > append->term) return false;
  /* The entry before the log's first is committed, so no leader has another. */
  if (previous + 1 == raft->log.first_index && raft->log.before_term != 0 && term != raft->log.before_term)
    return false;
  for (size_t i = 0; i < append->append.entries_n; i++) {
    const struct coracle_raft_entry *entry = append->append.entries[i];
    const uint64_t own_term = raft_log_term(&raft->log, entry->index);
    if (entry->index != previous + 1 + i || entry->term == 0) return false;
    if (entry->term < term || entry->term > append->term) return false;
    if (entry->index <= raft->commit_index && own_term != 0 && own_term != entry->term) return false;
    if (!raft_entry_is_valid(entry)) return false;
    term = entry->term;
  }
  return true;
}

static struct coracle_raft_message *append_reply(struct coracle_raft *raft,
                                                 const struct coracle_raft_message *append, bool success) {
  struct coracle_raft_message *reply = raft_message(raft, CORACLE_RAFT_APPEND_REPLY, append->from);
  reply->round = append->round;
  reply->after_sequence = raft->vote_sequence;
  reply->append_reply.success = success;
  reply->append_reply.previous_index = append->append.previous_index;
  return reply;
}

/* Where the leader should try next: past the end of a short log, or at the first entry of the conflicting
 * term. */
static void refuse(struct coracle_raft *raft, const struct coracle_raft_message *append) {
  struct coracle_raft_message *reply = append_reply(raft, append, false);
  uint64_t index = append->append.previous_index;
  if (index > raft_log_last_index(&raft->log)) {
    reply->append_reply.conflict_index = raft_log_last_index(&raft->log) + 1;
    return;
  }
  uint64_t term = raft_log_term(&raft->log, index);
  while (index > raft->commit_index + 1 && raft_log_term(&raft->log, index - 1) == term) index--;
  reply->append_reply.conflict_index = index;
  reply->append_reply.conflict_term = term;
}

/* Truncates only where an entry of another term stands in the way: a shorter append that comes late must not
 * shorten what was acknowledged since (Figure 3.1, AppendEntries rule 3). */
static void store_entries(struct coracle_raft *raft, const struct coracle_raft_message *append) {
  for (size_t i = 0; i < append->append.entries_n; i++) {
    struct coracle_raft_entry *entry = append->append.entries[i];
    const struct coracle_raft_entry *own = raft_log_at(&raft->log, entry->index);
    if (entry->index < raft->log.resident_index || (own != NULL && own->term == entry->term)) continue;
    if (own != NULL) raft_persist_truncate(raft, entry->index);
    raft_persist_entry(raft, coracle_raft_entry_ref(entry));
  }
}

void raft_receive_append(struct coracle_raft *raft, const struct coracle_raft_message *append) {
  if (append->term < raft->term) {
    append_reply(raft, append, false); /* an old leader hears of the newer term by this */
    return;
  }
  if (!raft_append_is_valid(raft, append)) {
    raft->counters.dropped_invalid++;
    return;
  }
  if (!raft_hear_leader(raft, append)) return;
  /* Also if it is refused: an old snapshot may come next, and must not be taken for all that there is. */
  if (append->append.commit > raft->leader_commit) raft->leader_commit = append->append.commit;
  if (append->append.previous_index > raft_log_last_index(&raft->log) ||
      (append->append.previous_index >= raft->log.first_index &&
       raft_log_term(&raft->log, append->append.previous_index) != append->append.previous_term)) {
    if (append->type == CORACLE_RAFT_ACKNOWLEDGED) raft_note_loss(raft, append);
    refuse(raft, append);
    return;
  }

  store_entries(raft, append);
  uint64_t match = append->append.previous_index + append->append.entries_n;
  if (match > raft->agreed_index) raft->agreed_index = match;
  raft_commit_to(raft, append->append.commit < match ? append->append.commit : match);

  struct coracle_raft_message *reply = append_reply(raft, append, true);
  if (raft->entries_sequence > reply->after_sequence) reply->after_sequence = raft->entries_sequence;
  reply->append_reply.match = match;
}
