/* A lock over restarts. In a cluster that had all its nodes for a moment, locks and indexes can be had while
 * some of them are away. Then one node after the other is restarted, whoever leads, each as soon as the one
 * before is back. The lock must be gone in time all the same: each restart may cost it a moment. (That
 * nothing expires early is the model's to check, world_model.c.) */
#include "sim.h"

#include <inttypes.h>
#include <stdio.h>

enum {
  US_PER_MS = 1000,
  LASTS_S = 10,
  RESTARTS_MS = 8500, /* so long after it was taken */
  SETTLED_MS = 300,   /* in which a leader that has all members writes what there is to write */
  TAKEN_MS = 15000,   /* with a majority there, a lock is had by then */
  /* A leader that is back, and leads again, before the others have noticed goes on from the last count. */
  NOTICED_MS = 2 * HEARTBEAT_MS,       /* the end of a process */
  MISSED_MS = 3 * ELECTION_TIMEOUT_MS, /* ... and of a host; or until one that was stopped has ended */
  LOST_MS = 300,                       /* by each restart, at most */
  ALONE_MS = 60000,                    /* by those of a voter that is alone */
  MARGIN_MS = 40 + 30, /* two thousandths, for clocks that are wrong, as much for these, and a commit */
};

#define LOCKS "/v1/collections/locks"

/* No voter is alone, nor will be: it would go on from the last count in its log. */
static bool has_voters(const struct sim *s) {
  struct join_situation led;
  if (world_leader(s->world) < 0) return true; /* the next look tells */
  struct node *leader = world_node(s->world, world_leader(s->world));
  node_situation(leader, &led);
  return coracle_raft_configuration_voters(led.configuration) > 2 && join_size(node_join(leader), &led) > 2;
}

/* All members of the leader's cluster are there, also a visitor. */
static bool can_lose_one(const struct sim *s) {
  struct join_situation led;
  node_situation(world_node(s->world, world_leader(s->world)), &led);
  for (size_t i = 0; i < led.raft.peers_n; i++)
    if (!led.raft.peers[i].link) return false;
  return has_voters(s);
}

static void run(struct sim *s, uint64_t ms) {
  const uint64_t end_ms = world_now_ms(s->world) + ms;
  while (world_now_ms(s->world) < end_ms) {
    while (world_step(s->world, world_now_ms(s->world) + 10)) continue;
    faults_due(s);
  }
}

/* ---- With some of them away ---- */

static void take_some_away(struct sim *s) {
  for (int i = 0; i < s->plan.nodes; i++) {
    if (sim_dice(s, 2) == 0 || !world_can_spare(s->world, i)) continue;
    world_kill(s->world, i);
    s->away |= 1u << i;
  }
}

/* The version of every node is known, so nobody need be in contact but a majority. */
static void ask(struct sim *s, const char *target, const char *body) {
  struct world *w = s->world;
  const uint64_t end_ms = world_now_ms(w) + TAKEN_MS;
  for (int status = 0; status != 200 && status != 201; run(s, 10)) {
    const int leader = world_leader(w);
    if (leader < 0) continue;
    struct answer_seen answer = world_ask(w, leader, "PUT", target, body, TAKEN_MS);
    status = answer.status;
    if (status == 409 || world_now_ms(w) >= end_ms)
      world_fail(w, "PUT %s is answered with %d: %s", target, status, (const char *)answer.body.data);
    answer_close(&answer);
  }
}

/* ---- Restarts ---- */

/* Returns the node. */
static int restart_one(struct sim *s) {
  struct world *w = s->world;
  const int leader = world_leader(w);
  const bool is_known = leader >= 0 && leader < s->plan.nodes; /* a visitor is not started again */
  const int node = is_known && sim_dice(s, 2) == 0 ? leader : (int)sim_dice(s, (uint64_t)s->plan.nodes);
  if (sim_dice(s, 2) == 0) {
    world_kill(w, node);
    s->restart_ms[node] = world_now_ms(w) + NOTICED_MS + sim_dice(s, 300);
  } else {
    (sim_dice(s, 2) == 0 ? world_terminate : world_cut_power)(w, node);
    s->restart_ms[node] = world_now_ms(w) + MISSED_MS;
  }
  return node;
}

static bool is_there(const struct sim *s) {
  const int leader = world_leader(s->world);
  return leader < 0 || store_get(replica_store(node_replica(world_node(s->world, leader))), slice_of("locks"),
                                 slice_of("late")) != NULL;
}

void restarts_check(struct sim *s, void (*converge)(struct sim *)) {
  struct world *w = s->world;
  char target[64];
  const bool is_tamed = s->plan.expiring_percent > 0 || s->plan.lockers > 0; /* clocks: see draw_expiry() */
  if (!is_tamed || !s->plan.durable || s->plan.nodes < 3 || s->away != 0 || !can_lose_one(s)) return;
  /* The wipe of a removed node may still be due. Beside a restart it can take the majority away, and that
   * outage adds its length to the lock's time. So the wipe waits until this check has ended. */
  const bool is_wipe_due = s->rejoin_ms != 0;
  s->rejoin_ms = 0;
  snprintf(target, sizeof target, LOCKS "/late?expires_in=%d", LASTS_S);
  run(s, SETTLED_MS);
  take_some_away(s);
  ask(s, LOCKS "/indexes/holder", NULL);
  ask(s, target, "{}");
  const uint64_t taken_us = w->now_us;
  faults_bring_back(s);
  converge(s);
  uint64_t led_again_ms = 0; /* the others had no majority meanwhile, so nobody went on with the count */
  unsigned restarts = 1;
  bool shrinks = false; /* it had been asked for fewer voters: then it may be late, and goes all the same */
  for (; w->now_us < taken_us + RESTARTS_MS * US_PER_MS; restarts++) {
    const int led = world_leader(w), restarted = restart_one(s);
    converge(s);
    if (restarted == led && world_leader(w) == led) led_again_ms += MISSED_MS;
    run(s, sim_dice(s, 1000));
    shrinks = shrinks || !has_voters(s);
  }
  const uint64_t due_us = taken_us + (LASTS_S * 1000 + MARGIN_MS) * US_PER_MS;
  while (is_there(s)) {
    const uint64_t late_ms = shrinks ? ALONE_MS : restarts * LOST_MS + led_again_ms;
    if (w->now_us > due_us + late_ms * US_PER_MS)
      world_fail(w, "after %u restarts a lock of %d s is still there, %" PRIu64 " ms late", restarts, LASTS_S,
                 (w->now_us - due_us) / US_PER_MS);
    run(s, 10);
  }
  s->counts[COUNT_OUTLASTED] += restarts;
  if (is_wipe_due) s->rejoin_ms = world_now_ms(w) + 1;
}
