/* Leadership of the cluster, as this node sees it.
 *
 * Each change of leader is a line in the log of every node, with the reason, as far as the node can know it.
 * The core says which node leads and since when. The reason comes from the messages and the streams.
 *
 * A leader that cannot serve hands leadership over by itself. Raft sees nothing wrong with such a leader. But
 * there is no room on its disk or in its memory for writes that others could take. Or the others do not reach
 * its HTTP port, while the connections that it made itself go on.
 *
 * The target is a voter that has the whole log and has reported room. There is no hand-over unless a majority
 * of the voters can take writes with that one. Each hand-over makes writes wait for some milliseconds, and
 * may be in vain. So the nodes leave ten election timeouts between two of them. After two in vain the leader
 * stays, and says why.
 *
 * A hand-over ends a bulk delete halfway, although that delete is the remedy for short memory. So a hand-over
 * for memory waits until the delete has ended, or cannot advance. */
#include "node/internal.h"

#include <inttypes.h>
#include <stdio.h>

enum {
  MISSED_TIMEOUTS =
      10, /* election timeouts without a leader, until that is logged; an election takes one or two */
  APART_TIMEOUTS = 10, /* election timeouts between two hand-overs in the cluster, at least */
  STALL_TIMEOUTS = 10, /* election timeouts without progress, after which a bulk delete holds none back */
  TRIES_MAX = 2,       /* for one reason */
  HELD_TIMEOUTS = 100, /* if another node has led for so long since, the tries were not in vain */
};

/* Appends why this leader cannot serve. `whose`: "its", or "this node's". */
static void put_reason(enum handover_reason reason, const char *whose, struct bytes *out) {
  if (reason == HANDOVER_DISK)
    bytes_printf(out, "%s disk is full", whose);
  else if (reason == HANDOVER_DAMAGE)
    bytes_printf(out, "%s damaged files cannot be repaired", whose);
  else if (reason == HANDOVER_MEMORY)
    bytes_printf(out, "%s memory is too low for writes", whose);
  else
    bytes_printf(out, "most voters cannot reach %s HTTP port", whose);
}

/* ---- Changes of leader ---- */

/* Appends "2 of 3 voters do not answer: b, c". */
static void put_absent(const struct node *node, const struct coracle_raft_status *status, struct bytes *out) {
  const uint64_t timeout_ms = node->options.settings.election_timeout_ms;
  struct bytes names = {0};
  size_t absent = 0, voters = 0;
  for (size_t i = 0; i < status->peers_n; i++) {
    const struct coracle_raft_peer_status *peer = &status->peers[i];
    struct join_member info;
    const char *name = peers_member_name(node->peers, peer->id, &info);
    if (peer->voter) voters++;
    if (!peer->voter || node->outbox.now_ms - peer->last_contact_ms < timeout_ms) continue;
    bytes_printf(&names, "%s%s", absent++ > 0 ? ", " : "", name != NULL ? name : "?");
  }
  bytes_printf(out, "%zu of %zu voters do not answer: %.*s", absent, voters, (int)names.n,
               (const char *)names.data);
  bytes_close(&names);
}

/* This node leads no more. */
static void log_end(struct node *node, const struct coracle_raft_status *status) {
  const enum coracle_raft_step_down reason = status->stepped_down;
  const bool is_trouble = status->resting_until_ms > 0 || reason == CORACLE_RAFT_NO_QUORUM;
  struct join_member info;
  struct bytes why = {0};
  switch (reason) {
  case CORACLE_RAFT_NO_QUORUM:
    put_absent(node, status, &why);
    break;
  case CORACLE_RAFT_DISK_STALLED:
    bytes_append_string(&why, "this node's disk hangs");
    break;
  case CORACLE_RAFT_COMMIT_STALLED:
    bytes_append_string(&why, "the voters answer heartbeats, but acknowledge no log entries");
    break;
  case CORACLE_RAFT_REMOVED:
    bytes_append_string(&why, "this node was removed from the cluster");
    break;
  case CORACLE_RAFT_NOT_STEPPED_DOWN: /* it started afresh */
  case CORACLE_RAFT_NEWER_TERM:
    if (node->leaders.handed_term != status->term) {
      bytes_printf(&why, "the other nodes have started term %" PRIu64 " without this node", status->term);
      break;
    }
    const char *name = peers_member_name(node->peers, node->leaders.handed_to, &info);
    bytes_printf(&why, "transferred leadership to %s, ", name != NULL ? name : "another node");
    if (node->stop_deadline_ms != 0) {
      bytes_append_string(&why, "because this node is stopping");
    } else if (node->handover.is_own) {
      bytes_append_string(&why, "because ");
      put_reason(node->handover.reason, "this node's", &why);
    } else {
      bytes_append_string(&why, "as requested");
    }
    break;
  }
  outbox_event(&node->outbox, EVENT_STEPPED_DOWN, is_trouble ? NODE_LOG_WARN : NODE_LOG_INFO,
               "no longer leading: %.*s", (int)why.n, (const char *)why.data);
  outbox_log_number(&node->outbox, "term", node->leaders.term);
  bytes_close(&why);
}

/* There is a new leader, or a new term of the same. The line ends with ", after 12 ms without a leader: a was
 * silent for 503 ms", unless nobody led before, as at a start, or this node did and has just said so. */
static void log_leader(struct node *node, const struct coracle_raft_status *status, const char *name) {
  const struct leaders *l = &node->leaders;
  const uint64_t leaderless_ms = node->outbox.now_ms - l->lost_ms;
  const bool was_handed_on = l->handed_term == status->term;
  /* If this node has stepped down at this very moment, log_end() has given the reason. */
  const bool was_told = l->cause == LOSS_SELF && leaderless_ms == 0;
  const bool has_lost_leader = l->former_id != 0 && l->lost_ms != 0;
  const bool knows_cause = l->cause != LOSS_UNKNOWN || was_handed_on;
  const bool is_change = !was_told && has_lost_leader && knows_cause;
  const bool leads = status->role == CORACLE_RAFT_LEADER;
  struct bytes line = {0};
  if (leads)
    bytes_printf(&line, "became the leader in term %" PRIu64, status->term);
  else
    bytes_printf(&line, "following leader %s in term %" PRIu64, name, status->term);
  if (is_change) {
    bytes_printf(&line, ", after %" PRIu64 " ms without a leader", leaderless_ms);
    if (l->cause != LOSS_SELF && was_handed_on)
      bytes_printf(&line, ": %s transferred leadership", l->former);
    else if (l->cause == LOSS_SILENT)
      bytes_printf(&line, ": %s was silent for %" PRIu64 " ms", l->former, l->silent_ms);
    else if (l->cause == LOSS_ENDED)
      bytes_printf(&line, ": %s stopped or stepped down", l->former);
  }
  outbox_event(&node->outbox, leads ? EVENT_LEADING : EVENT_FOLLOWING, NODE_LOG_INFO, "%.*s", (int)line.n,
               (const char *)line.data);
  outbox_log_number(&node->outbox, "term", status->term);
  outbox_log_text(&node->outbox, "leader", name);
  if (is_change) {
    outbox_log_text(&node->outbox, "former_leader", l->former);
    outbox_log_number(&node->outbox, "leaderless_ms", leaderless_ms);
  }
  bytes_close(&line);
}

static void lose(struct leaders *l, enum loss_cause cause, uint64_t at_ms) {
  if (l->lost_ms != 0) return; /* the first loss is the cause */
  l->lost_ms = at_ms > 0 ? at_ms : 1;
  l->cause = cause;
}

void leaders_changed(struct node *node) {
  struct leaders *l = &node->leaders;
  struct coracle_raft_status status;
  struct join_member info;
  node_status(node, &status);
  const bool led = l->role == CORACLE_RAFT_LEADER, leads = status.role == CORACLE_RAFT_LEADER;
  if (led && !leads) {
    log_end(node, &status);
    lose(l, LOSS_SELF, node->outbox.now_ms);
    node->followers = (struct followers){0};
  }
  const bool has_changed = status.leader != l->leader || status.term != l->term;
  if (l->leader != 0 && has_changed) {
    /* The leader was lost when it was last heard. A node that hears of the next one first lacked none. */
    const bool was_handed_on = l->handed_term > l->term;
    if (status.leader == 0 && !was_handed_on) {
      for (size_t i = 0; i < status.peers_n; i++) {
        const uint64_t heard_ms = status.peers[i].last_contact_ms;
        if (status.peers[i].id != l->leader || l->lost_ms != 0 || heard_ms == 0) continue;
        l->silent_ms = node->outbox.now_ms - heard_ms;
        lose(l, LOSS_SILENT, heard_ms);
      }
    }
    lose(l, LOSS_UNKNOWN, node->outbox.now_ms);
  }
  if (leads && !led) followers_begin(node, l->former_id);
  /* A leader is logged only when this node's log has its name. */
  const char *name = peers_member_name(node->peers, status.leader, &info);
  const bool is_known = status.leader != 0 && name != NULL;
  if (is_known && has_changed) {
    /* The leader before may have got another name while it led: it was restarted under that. */
    struct join_member former;
    const char *former_name = peers_member_name(node->peers, l->former_id, &former);
    if (former_name != NULL) snprintf(l->former, sizeof l->former, "%s", former_name);
    log_leader(node, &status, name);
    snprintf(l->former, sizeof l->former, "%s", name);
    l->former_id = status.leader;
    l->lost_ms = 0;
    l->missed = false;
  }
  l->role = status.role;
  l->term = status.term;
  l->leader = is_known ? status.leader : 0;
}

bool leaders_may_still_answer(const struct node *node, const struct coracle_raft_status *status,
                              uint64_t former_id, uint64_t former_term) {
  if (former_id == 0) return false;
  if (node->leaders.handed_term == former_term + 1) return true;

  /* The datagram that tells of a hand-over may be late or lost. But only a silent leader is voted out. */
  const uint64_t recent_ms = node->options.settings.election_timeout_ms / 2;
  for (size_t i = 0; i < status->peers_n; i++)
    if (status->peers[i].id == former_id)
      return node->outbox.now_ms < status->peers[i].last_contact_ms + recent_ms;
  return false;
}

void leaders_stream_ended(struct node *node, const struct peers_event *event) {
  struct leaders *l = &node->leaders;
  if (event->is_silent) l->silent_ms = 2 * node->options.settings.election_timeout_ms;
  lose(l, event->is_silent ? LOSS_SILENT : LOSS_ENDED, node->outbox.now_ms);
}

void leaders_heed(struct node *node, const struct coracle_raft_message *message) {
  if (message->type == CORACLE_RAFT_TIMEOUT_NOW)
    node->leaders.handed_term = message->term + 1;
  else if (message->type == CORACLE_RAFT_VOTE_REQUEST && message->vote_request.transfer)
    node->leaders.handed_term = message->term;
  else
    return;
  node->handover.heard_ms = node->outbox.now_ms;
}

void leaders_heed_sent(struct node *node, const struct coracle_raft_message *message) {
  if (message->type != CORACLE_RAFT_TIMEOUT_NOW) return;
  node->leaders.handed_term = message->term + 1;
  node->leaders.handed_to = message->to;
  node->handover.heard_ms = node->outbox.now_ms;
}

void leaders_watch(struct node *node) {
  struct leaders *l = &node->leaders;
  const uint64_t since_ms = l->lost_ms != 0 ? l->lost_ms : node->started_ms;
  const uint64_t span_ms = node->outbox.now_ms - since_ms;
  struct join_situation situation;
  if (l->missed || l->leader != 0 || !node->member || node->stop_deadline_ms != 0) return;
  if (alarm_text(node, &node->forks.refusing) != NULL) return; /* the reason has been logged */
  if (span_ms < MISSED_TIMEOUTS * node->options.settings.election_timeout_ms) return;
  peers_situation(node->peers, &situation);
  if (situation.has_stream) return; /* there is a leader, whose name comes with its snapshot */
  l->missed = true;
  outbox_event(&node->outbox, EVENT_LEADERLESS, NODE_LOG_WARN,
               "no leader for %" PRIu64 " s, so writes are unavailable: %s", span_ms / 1000,
               join_no_leader_reason(node->join, &situation, node->outbox.now_ms));
  outbox_log_number(&node->outbox, "leaderless_ms", span_ms);
}

/* ---- Hand-overs: when ---- */

static bool is_self(const struct node *node, const struct coracle_raft_peer_status *peer) {
  return peer->id == join_id(node->join);
}

/* A majority of the voters says so of this leader's HTTP port. */
static bool majority_says(struct node *node, const struct coracle_raft_status *status, enum reach reach) {
  size_t voters = 0, says = 0;
  for (size_t i = 0; i < status->peers_n; i++) {
    const struct coracle_raft_peer_status *peer = &status->peers[i];
    if (!peer->voter) continue;
    voters++;
    const enum reach said = is_self(node, peer) ? REACH_OPEN : peers_reach_of(node->peers, peer->id);
    if (said == reach) says++;
  }
  return says > voters / 2;
}

/* The member would take writes at once: it is in contact, has room, and lacks only entries under way. */
static bool can_take_writes(struct node *node, const struct coracle_raft_peer_status *peer) {
  const uint64_t silent_ms = node->outbox.now_ms - peer->last_contact_ms;
  if (!peer->voter) return false;
  if (is_self(node, peer)) return !storage_lacks_room(&node->storage);
  /* A leader that waits for memory cannot even delete, which a voter that is only short of memory can. */
  const enum storage_condition storage = peers_storage_of(node->peers, peer->id);
  const bool can_delete = storage == STORAGE_MEMORY_SHORT && node->capacity.missing_bytes > 0;
  if (storage != STORAGE_FINE && !can_delete) return false;
  return peer->link && silent_ms < node->options.settings.election_timeout_ms &&
         peer->match >= node->handover.commit_before;
}

static bool has_passed(const struct node *node, uint64_t since_ms, uint64_t timeouts) {
  return node->outbox.now_ms - since_ms >= timeouts * node->options.settings.election_timeout_ms;
}

/* Forgets the tries that were in vain, when another one may succeed. */
static void forget_tries(struct node *node, const struct coracle_raft_status *status) {
  struct handover *h = &node->handover;
  const uint64_t held_ms = HELD_TIMEOUTS * node->options.settings.election_timeout_ms;
  if (h->tries == 0) return;
  /* A new leader has yet to hear from its followers whether they reach it. */
  const bool is_gone = h->reason != HANDOVER_PORT
                           ? !storage_lacks_room(&node->storage)
                           : status->role == CORACLE_RAFT_LEADER && majority_says(node, status, REACH_OPEN);
  const bool has_held = status->leader_since_ms >= h->tried_ms + held_ms;
  /* Without room this node takes no writes anyway, so another try does no harm. */
  const bool may_try = h->reason != HANDOVER_PORT && has_passed(node, h->tried_ms, HELD_TIMEOUTS);
  if (!is_gone && !has_held && !may_try) return;
  h->tries = 0;
  h->target = 0;
  h->stays[0] = '\0';
}

/* A majority of the voters can take writes, and not only with this leader. */
static bool others_can_serve(struct node *node, const struct coracle_raft_status *status) {
  size_t voters = 0, ready = 0, others = 0;
  for (size_t i = 0; i < status->peers_n; i++) {
    const bool is_ready = can_take_writes(node, &status->peers[i]);
    if (status->peers[i].voter) voters++;
    if (is_ready) ready++;
    if (is_ready && !is_self(node, &status->peers[i])) others++;
  }
  return others > 0 && ready > voters / 2;
}

static enum handover_reason find_reason(struct node *node, const struct coracle_raft_status *status) {
  if (repair_blocks_writes(node)) return HANDOVER_DAMAGE;
  if (node->storage.full) return HANDOVER_DISK;
  if (node->storage.memory_short) return HANDOVER_MEMORY;
  if (majority_says(node, status, REACH_CLOSED)) return HANDOVER_PORT;
  return HANDOVER_NONE;
}

/* A leader that waits for memory applies no entry, so its deletes cannot advance. */
static bool is_freeing_memory(const struct node *node) {
  const uint64_t stall_ms = STALL_TIMEOUTS * node->options.settings.election_timeout_ms;
  return node->capacity.missing_bytes == 0 && connections_have_advancing_delete(node->connections, stall_ms);
}

void handover_consider(struct node *node) {
  struct handover *h = &node->handover;
  struct coracle_raft_status status;
  if (!node->member || node->stop_deadline_ms != 0) return;
  node_status(node, &status);
  forget_tries(node, &status);
  if (status.role != CORACLE_RAFT_LEADER) {
    h->waits_ms = 0;
    return;
  }
  if (replica_hands_on(node->replica, &status)) {
    /* A hand-over waits until the entries in the log are committed. They may never be: the others have no
     * room either, or their disks hang. Other writes do not wait for that. */
    if (h->waits_ms == 0) h->waits_ms = node->outbox.now_ms;
    if (has_passed(node, h->waits_ms, 1) || (h->is_under_way && !others_can_serve(node, &status))) {
      replica_give_up_transfer(node->replica);
      h->is_under_way = false;
    }
    return;
  }
  h->waits_ms = 0;
  const enum handover_reason reason = find_reason(node, &status);
  if (reason == HANDOVER_NONE) return;

  if (!others_can_serve(node, &status)) return;
  if (h->heard_ms != 0 && !has_passed(node, h->heard_ms, APART_TIMEOUTS)) return;
  if (reason == HANDOVER_MEMORY && is_freeing_memory(node)) return;
  if (h->tries == TRIES_MAX) {
    struct bytes why = {0};
    if (h->stays[0] != '\0') return;
    put_reason(reason, "its", &why);
    snprintf(h->stays, sizeof h->stays,
             "%s remains the leader although %.*s: %d attempts to transfer leadership have failed",
             node->name, (int)why.n, (const char *)why.data, TRIES_MAX);
    outbox_log(&node->outbox, NODE_LOG_WARN, "%s", h->stays);
    bytes_close(&why);
    return;
  }
  h->reason = reason;
  h->tries++;
  h->tried_ms = node->outbox.now_ms;
  h->heard_ms = node->outbox.now_ms;
  h->is_under_way = true;
  /* Writes wait from now on, for an election timeout at most. */
  replica_transfer(node->replica, 0);
}

void handover_watch(struct node *node) {
  struct handover *h = &node->handover;
  struct coracle_raft_status status;
  if (node->outbox.now_ms - h->watched_ms < node->options.settings.heartbeat_ms) return;
  node_status(node, &status);
  h->watched_ms = node->outbox.now_ms;
  h->commit_before = h->commit;
  h->commit = status.commit_index;
  handover_consider(node);
}

/* ---- Hand-overs: to which node ---- */

uint64_t handover_choose(struct node *node) {
  struct handover *h = &node->handover;
  struct coracle_raft_status status;
  const struct coracle_raft_peer_status *best = NULL;
  bool best_can = false, best_has_room = false, best_is_quick = false;
  node_status(node, &status);
  h->is_own = h->is_under_way;
  h->is_under_way = false;
  if (status.role != CORACLE_RAFT_LEADER) return 0; /* not any more */
  for (size_t i = 0; i < status.peers_n; i++) {
    const struct coracle_raft_peer_status *peer = &status.peers[i];
    if (!peer->voter || !peer->link || is_self(node, peer)) continue;
    /* A voter that can take writes comes first, and of those one that has its indexes. Then comes one with
     * room, then the one with most of the log. Of two equal ones the last target comes second: it was tried
     * in vain, so its indexes do not count either. */
    const bool can = can_take_writes(node, peer),
               has_room = peers_storage_of(node->peers, peer->id) == STORAGE_FINE;
    const bool is_quick = can && peer->id != h->target && !peers_is_indexing(node->peers, peer->id);
    bool is_better;
    if (best == NULL)
      is_better = true;
    else if (can != best_can)
      is_better = can;
    else if (is_quick != best_is_quick)
      is_better = is_quick;
    else if (has_room != best_has_room)
      is_better = has_room;
    else if (peer->match != best->match)
      is_better = peer->match > best->match;
    else
      is_better = best->id == h->target;
    if (!is_better) continue;
    best = peer;
    best_can = can;
    best_is_quick = is_quick;
    best_has_room = has_room;
  }
  if (best == NULL || (h->is_own && !best_can)) return 0;
  if (h->is_own) {
    struct join_member info;
    struct bytes why = {0};
    const char *name = peers_member_name(node->peers, best->id, &info);
    if (name == NULL) name = "?";
    h->target = best->id;
    put_reason(h->reason, "this node's", &why);
    outbox_event(&node->outbox, EVENT_HANDS_OVER, NODE_LOG_WARN, "transferring leadership to %s: %.*s", name,
                 (int)why.n, (const char *)why.data);
    outbox_log_number(&node->outbox, "term", status.term);
    outbox_log_text(&node->outbox, "peer", name);
    bytes_close(&why);
  }
  return best->id;
}
