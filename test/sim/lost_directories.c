/* The workload "directories": the data directories of all nodes are deleted at once, so that memory has the
 * only copies. The nodes notice it at different moments, stall, and lose their streams and their leader. An
 * operator restarts the nodes that have exited, some at once and some much later. It checks:
 *
 *   - A majority of the nodes runs and votes at every step.
 *   - In the end every node has been replaced, and has every acknowledged document. */
#include "faults.h"

#include "node_look.h"

#include <stdio.h>

#define ORDERS "/v1/collections/orders"

enum { ORDERS_N = 5, STORM_MS = 12000, STEP_MS = 30000, END_MS = 120000 };

struct story {
  struct sim *sim;
  struct world *world;
  int nodes;
  uint64_t first_ids[WORLD_NODES_MAX];
  bool has_noticed[WORLD_NODES_MAX]; /* its first process was told that the directory is gone */
};

static bool is_replaced(const struct story *t, int node) {
  return world_is_running(t->world, node) && world_id(t->world, node) != t->first_ids[node];
}

/* A successor holds no data that the cluster can count on before it votes. */
static bool holds_data(const struct story *t, int node) {
  if (!is_replaced(t, node)) return world_is_running(t->world, node);

  const struct node *successor = world_node(t->world, node);
  struct coracle_raft_status status;
  if (!node_is_member(successor)) return false;
  coracle_raft_status(replica_raft(node_replica(successor)), node_now_ms(successor), &status);
  return status.voter;
}

static void run_and_check(struct story *t, uint64_t ms) {
  const uint64_t end_ms = world_now_ms(t->world) + ms;
  while (world_step(t->world, end_ms)) {
    int holding = 0;
    for (int i = 0; i < t->nodes; i++) holding += holds_data(t, i);
    if (holding <= t->nodes / 2)
      world_fail(t->world, "only %d of %d nodes are left with the data", holding, t->nodes);
  }
}

static void notice(struct story *t, int node) {
  if (t->has_noticed[node] || world_is_paused(t->world, node)) return;
  t->has_noticed[node] = true;
  /* With a client, the node takes longer to exit, so a leader may connect to it meanwhile. */
  if (happens(t->sim, 70)) world_connect(t->world, node);
  world_lose_directory(t->world, node, true);
}

static void replace_if_ended(struct story *t, int node) {
  if (world_is_running(t->world, node)) return;
  world_wipe(t->world, node);
  world_start(t->world, node);
}

/* Stalls make grants late, cut streams lose them, and a new leader does not know of them. */
static void disturb(struct story *t) {
  struct world *w = t->world;
  const int node = (int)sim_dice(t->sim, (uint64_t)t->nodes), leader = world_leader(w);
  const int other = (node + 1 + (int)sim_dice(t->sim, (uint64_t)t->nodes - 1)) % t->nodes;
  if (!world_is_running(w, node)) {
    if (happens(t->sim, 20)) replace_if_ended(t, node);
  } else if (world_is_paused(w, node)) {
    world_resume(w, node);
  } else if (happens(t->sim, 25)) {
    world_pause(w, node);
  } else if (happens(t->sim, 20)) {
    world_cut(w, node, other);
  } else if (happens(t->sim, 15)) {
    world_block(w, node, other, happens(t->sim, 50), true);
  } else if (happens(t->sim, 25)) {
    world_unblock_all(w);
  } else if (leader >= 0 && !world_is_paused(w, leader) && happens(t->sim, 20)) {
    world_transfer(w, leader, node);
  } else {
    notice(t, node);
  }
}

static void storm(struct story *t) {
  const uint64_t end_ms = world_now_ms(t->world) + STORM_MS, gap_ms = 5u << sim_dice(t->sim, 7);
  const bool notice_together = happens(t->sim, 60);
  for (int i = 0; notice_together && i < t->nodes; i++) notice(t, i);
  world_set_weather(t->world, (struct world_weather){.delay_us = 100u << sim_dice(t->sim, 9)});
  while (world_now_ms(t->world) < end_ms) {
    run_and_check(t, sim_wait_ms(t->sim, gap_ms));
    disturb(t);
  }

  world_set_weather(t->world, (struct world_weather){0});
  world_unblock_all(t->world);
  for (int i = 0; i < t->nodes; i++) {
    if (world_is_running(t->world, i) && world_is_paused(t->world, i)) world_resume(t->world, i);
    notice(t, i);
  }
}

static void replace_all(struct story *t) {
  const uint64_t end_ms = world_now_ms(t->world) + END_MS;
  for (int replaced = 0; replaced < t->nodes;) {
    if (world_now_ms(t->world) > end_ms) world_fail(t->world, "a node without a directory never exits");
    run_and_check(t, 1 + sim_dice(t->sim, 1000));
    replaced = 0;
    for (int i = 0; i < t->nodes; i++) {
      replace_if_ended(t, i);
      replaced += is_replaced(t, i);
    }
  }
  WORLD_UNTIL(t->world, world_is_formed(t->world), STEP_MS);
}

void lost_directories_run(struct sim *s) {
  struct story t = {.sim = s, .world = s->world, .nodes = s->plan.nodes};
  char targets[ORDERS_N][64];
  world_start_all(t.world);
  WORLD_UNTIL(t.world, world_is_formed(t.world), STEP_MS);
  for (int i = 0; i < t.nodes; i++) t.first_ids[i] = world_id(t.world, i);
  for (int i = 0; i < ORDERS_N; i++) {
    snprintf(targets[i], sizeof targets[i], ORDERS "/o%d", i);
    assert_answer(t.world, world_leader(t.world), "PUT", targets[i], "{}", 201, NULL);
  }

  storm(&t);
  replace_all(&t);

  for (int node = 0; node < t.nodes; node++)
    for (int i = 0; i < ORDERS_N; i++) assert_answer(t.world, node, "GET", targets[i], NULL, 200, NULL);
  assert_answer(t.world, world_leader(t.world), "PUT", targets[0], "{}", 200, NULL);
}
