/* A disk loses synced writes at the end of its log, while its commit file survives and covers them.
 *
 * No write may be lost by that. So unlike an old copy (faults_copy.c), the node reaches everybody at once,
 * and no leader has to tell it of the loss. Often the lost entries were on a bare majority, and the leader
 * ends too: then only the node's own knowledge keeps the others from electing a leader without them. */
#include "faults.h"

enum {
  WRITES_MS = 1500, /* at most, between the plan and the loss */
  PATIENCE_MS = 1000,
  LOOK_MS = 10,
  AWAY_MS = 4000,
};

bool plan_loss(struct sim *s, int node) {
  struct world *w = s->world;
  const int leader = world_leader(w);
  if (s->loss.from_ms != 0 || leader < 0 || !world_is_running(w, node) || !may_wipe(s, node)) return false;
  s->loss.node = node;
  s->loss.from_ms = world_now_ms(w) + 1 + sim_dice(s, WRITES_MS);
  s->loss.until_ms = s->loss.from_ms + PATIENCE_MS;
  s->loss.copy = happens(s, 30) ? world_copy_disk(w, node) : NULL;
  if (happens(s, 70)) leave_a_majority(s, node, leader);
  return false; /* it counts once it has happened */
}

void loss_end(struct sim *s) {
  world_free_copy(s->loss.copy);
  s->loss.copy = NULL;
  s->loss.from_ms = 0;
}

/* False: the disk has nothing to lose just now. */
static bool lose(struct sim *s, int node) {
  struct world *w = s->world;
  const int leader = world_leader(w);
  struct world_disk *shortened = world_copy_with_loss(w, node, s->loss.copy);
  s->loss.copy = NULL;
  if (shortened == NULL) return false;
  (happens(s, 50) ? world_kill : world_cut_power)(w, node);
  s->resume_ms[node] = 0;
  s->restart_ms[node] = world_now_ms(w) + 1 + sim_dice(s, 500);
  world_put_copy_back(w, node, shortened);
  s->faults_n[FAULT_LOSS]++;
  if (leader >= 0 && leader != node && may_end(s, leader) && happens(s, 70))
    end_for(s, leader, 1 + sim_dice(s, AWAY_MS));
  return true;
}

void loss_due(struct sim *s) {
  const uint64_t now_ms = world_now_ms(s->world);
  const int node = s->loss.node;
  if (s->loss.from_ms == 0 || s->loss.from_ms > now_ms) return;
  const bool is_suitable = !s->puts_back && s->confined < 0 && may_end(s, node) && may_wipe(s, node) &&
                           world_commit_covers_log(s->world, node);
  if ((is_suitable && lose(s, node)) || now_ms >= s->loss.until_ms)
    loss_end(s);
  else
    s->loss.from_ms = now_ms + LOOK_MS;
}
