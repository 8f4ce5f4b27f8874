/* A node's disk is copied at some moment, and the copy takes its place later, while the node is down.
 *
 * The node has lost votes and acknowledgements then, and nobody knows but the leader that it had given them
 * to. Once that leader has told it, it can do no harm. Before, it might help to elect a leader that lacks
 * what was committed with its help. So here it reaches only that leader, until what it was told is on its
 * disk. If the leader is lost before, the newer disk is put back. Where the copy has brought the node into a
 * newer term, its data is deleted instead: the newer disk knows of no promise that it has given there.
 *
 * The leader must have all acknowledgements that count. So it has heard the end of the node's stream, and the
 * last acknowledgement was of an entry of its own term: then its log has what the node had acknowledged to
 * others, too. */
#include "faults.h"

enum { WAITS_MS = 2000, WRITES_MS = 1000 };

/* What there is to know of the node, by whoever leads its term. False: nobody does who can tell it. */
static bool knows_all(const struct sim *s, int leader, int node) {
  const struct world_disk *disk = &s->world->processes[node].disk;
  struct join_situation led;
  if (leader < 0 || leader == node || world_is_paused(s->world, leader)) return false;
  struct node *leads = world_node(s->world, leader);
  node_situation(leads, &led);
  if (!led.member || led.raft.role != CORACLE_RAFT_LEADER || led.raft.term != disk->term) return false;
  for (size_t i = 0; i < led.raft.peers_n; i++) {
    const struct coracle_raft_peer_status *peer = &led.raft.peers[i];
    if (peer->id != disk->id || peer->link) continue;
    return coracle_raft_term_at(replica_raft(node_replica(leads)), peer->match) == led.raft.term;
  }
  return false;
}

static bool still_leads(const struct sim *s) {
  struct join_situation led;
  if (!world_is_running(s->world, s->told_by) || world_is_paused(s->world, s->told_by)) return false;
  node_situation(world_node(s->world, s->told_by), &led);
  return led.member && led.raft.role == CORACLE_RAFT_LEADER && led.raft.term == s->told_term;
}

static void drop_copy(struct sim *s) {
  world_free_copy(s->copy);
  s->copy = NULL;
  s->puts_back = false;
}

void end_for(struct sim *s, int node, uint64_t ms) {
  world_kill(s->world, node);
  s->restart_ms[node] = world_now_ms(s->world) + ms;
  s->resume_ms[node] = 0;
}

/* Those that are needed for a majority stay: what is written now nobody else has. */
void leave_a_majority(struct sim *s, int node, int leader) {
  int left = s->plan.nodes;
  for (int i = 0; i < s->plan.nodes; i++) {
    if (i == node || i == leader || 2 * (left - 1) <= s->plan.nodes || !may_end(s, i)) continue;
    end_for(s, i, 2 * WRITES_MS);
    left--;
  }
}

static void wait_for_rare_writes(struct sim *s, int node, int leader) {
  leave_a_majority(s, node, leader);
  s->down_ms += sim_dice(s, WRITES_MS);
  struct world_disk *newer = happens(s, 50) ? world_copy_disk(s->world, node) : NULL;
  if (newer == NULL) return;
  world_free_copy(s->copy);
  s->copy = newer;
}

bool copy_disk(struct sim *s, int node) {
  struct world *w = s->world;
  if (s->puts_back || s->confined >= 0) return false;
  if (s->copy == NULL) {
    if (sim_in_main(s, node)) s->copy = world_copy_disk(w, node);
    s->copied = node;
    return s->copy != NULL;
  }
  const int leader = world_leader(w);
  node = s->copied;
  if (s->copy->id != w->processes[node].disk.id) drop_copy(s); /* it has begun anew since */
  if (s->copy == NULL || !may_wipe(s, node) || leader < 0 || leader == node) return false;
  s->puts_back = true;
  s->down_ms = world_now_ms(w);
  if (happens(s, 70)) wait_for_rare_writes(s, node, leader);
  return true;
}

static void take_down(struct sim *s) {
  struct world *w = s->world;
  s->down_ms = 0;
  s->puts_back = s->copy->id == w->processes[s->copied].disk.id && may_wipe(s, s->copied);
  if (!s->puts_back) return;
  if (world_is_running(w, s->copied)) world_kill(w, s->copied);
  s->resume_ms[s->copied] = 0;
  s->restart_ms[s->copied] = world_now_ms(w) + WAITS_MS; /* at the latest, and with its own disk then */
}

static void put_back(struct sim *s) {
  struct world *w = s->world;
  const int leader = world_leader(w);
  if (world_is_running(w, s->copied) || s->copy->id != w->processes[s->copied].disk.id) s->puts_back = false;
  if (!s->puts_back || !knows_all(s, leader, s->copied)) return;
  s->confined = s->copied;
  s->told_by = leader;
  s->told_term = w->processes[s->copied].disk.term;
  world_put_copy_back(w, s->confined, s->copy);
  world_confine(w, s->confined, leader);
  s->restart_ms[s->confined] = world_now_ms(w);
  s->copy = NULL;
  s->puts_back = false;
}

/* The leader that could have told it is lost, or has not reached it in time. */
static void take_back(struct sim *s) {
  struct world *w = s->world;
  const int node = s->confined;
  s->confined = -1;
  if (w->processes[node].disk.term > s->told_term) {
    begin_anew(s, node);
    return;
  }
  if (world_is_running(w, node)) world_kill(w, node);
  world_put_former_back(w, node);
  restart_later(s, node);
}

/* What it and the node had is on no other disk now, perhaps. The others have time to elect somebody. */
static void end_leader(struct sim *s) {
  enum { AWAY_MS = 4000 };
  if (world_is_old_copy(s->world, s->copied) && may_end(s, s->told_by))
    end_for(s, s->told_by, sim_dice(s, AWAY_MS));
}

void copies_due(struct sim *s) {
  if (s->puts_back && s->down_ms != 0 && s->down_ms <= world_now_ms(s->world)) take_down(s);
  if (s->puts_back && s->down_ms == 0) put_back(s);
  if (s->confined < 0) return;
  if (world_knows_of_copy(s->world, s->confined)) {
    world_confine(s->world, s->confined, -1);
    s->confined = -1;
    if (happens(s, 60)) end_leader(s);
  } else if (!still_leads(s) || s->world->processes[s->confined].copy_would_fork) {
    take_back(s);
  }
}

uint64_t copies_next_ms(const struct sim *s) {
  return s->puts_back || s->confined >= 0 ? world_now_ms(s->world) + 1 : 0;
}

void copies_end(struct sim *s) {
  copies_due(s);
  if (s->confined >= 0) take_back(s);
  drop_copy(s);
}
