/* The workload "machines": a provider clones and restores whole disks, and boots them. Each seed tells one of
 * four stories, with three voters and perhaps a standby:
 *
 *   - Clones boot at other addresses. The originals keep their leader and their writes, and get none from a
 *     clone. Then one node really moves.
 *   - One, two or all disks go back to an earlier moment. Leaders crash while there are two histories.
 *   - A disk goes back to the time when its node was the only voter.
 *   - The clone of a sole voter gets its network late, or never reaches its original.
 *
 * Nobody deletes an order, so no process may ever lose one that it has applied. Only a restart may, since a
 * power cut here loses the note of the commit index however old it is.
 *
 * After a restore, all nodes that serve have the same documents. Each other node says why it does not, and
 * the remedy of its message ends that. */
#include "faults.h"

#include <stdio.h>

#define ORDERS "/v1/collections/orders"

enum { VOTERS = 3, ALL = (1 << VOTERS) - 1, STANDBY = 2 * VOTERS };
enum { STEP_MS = 30000, SETTLE_MS = 8000, ORDERS_MAX = 512 };

struct story {
  bool has_silent_voter; /* a restored sole voter sends nothing, not even a refusal */
  struct sim *sim;
  struct world *world;
  int standbys; /* as a set of nodes: STANDBY, or none */
  int orders_n;
  bool is_kept[ORDERS_MAX]; /* the order was acknowledged, and no restore has taken it back */
  struct seen_store {
    uint64_t incarnation, applied;
    bool has_order[ORDERS_MAX];
  } seen[WORLD_NODES_MAX];
};

#define EACH_NODE(i, nodes)                                                                                  \
  for (int(i) = 0; (i) < WORLD_NODES_MAX; (i)++)                                                             \
    if (((nodes) >> (i)) & 1)

/* ---- The stores ---- */

static bool has_order(struct world *w, int node, int order) {
  char id[32];
  snprintf(id, sizeof id, "o%d", order);
  return store_get(replica_store(node_replica(world_node(w, node))), slice_of("orders"), slice_of(id)) !=
         NULL;
}

static void check_nothing_is_replaced(void *story, int node) {
  struct story *t = story;
  struct seen_store *seen = &t->seen[node];
  const struct process *p = &t->world->processes[node];
  const uint64_t applied = replica_applied(node_replica(p->node));
  if (seen->incarnation != p->incarnation) *seen = (struct seen_store){.incarnation = p->incarnation};
  if (seen->applied == applied) return;
  seen->applied = applied;
  for (int i = 0; i < t->orders_n; i++) {
    const bool has = has_order(t->world, node, i);
    if (seen->has_order[i] && !has)
      world_fail(t->world, "%c has lost the committed order o%d", 'a' + node, i);
    seen->has_order[i] = has;
  }
}

/* ---- Clients ---- */

static bool responds(struct world *w, int node, const char *target, int status, const char *text) {
  struct answer_seen answer = world_ask(w, node, "GET", target, NULL, STEP_MS);
  const bool does = answer.status == status && strstr((const char *)answer.body.data, text) != NULL;
  answer_close(&answer);
  return does;
}

static bool try_order(struct story *t, int node) {
  char target[64];
  snprintf(target, sizeof target, ORDERS "/o%d?wait_ms=200", t->orders_n);
  struct answer_seen answer = world_ask(t->world, node, "PUT", target, "{}", STEP_MS);
  answer_close(&answer);
  return answer.status / 100 == 2;
}

static void write_orders(struct story *t, int nodes, uint64_t n) {
  const uint64_t end_ms = world_now_ms(t->world) + STEP_MS;
  while (n > 0) {
    const int node = (int)sim_dice(t->sim, WORLD_NODES_MAX);
    if (world_now_ms(t->world) > end_ms) world_fail(t->world, "the nodes %x take no writes", (unsigned)nodes);
    world_run(t->world, 1);
    if ((nodes >> node & 1) == 0 || !try_order(t, node)) continue;
    WORLD_CHECK(t->world, t->orders_n < ORDERS_MAX);
    t->is_kept[t->orders_n++] = true;
    n--;
  }
}

/* Returns the nodes that refuse to serve because of two histories. */
static int check_orders(struct story *t, int nodes) {
  struct world *w = t->world;
  struct bytes first = {0};
  char id[32];
  int refusing = 0;
  EACH_NODE(node, nodes) {
    struct answer_seen answer = world_ask(w, node, "GET", ORDERS "?limit=1000", NULL, STEP_MS);
    const char *body = (const char *)answer.body.data;
    if (answer.status == 503 && strstr(body, "two histories") != NULL) {
      refusing |= 1 << node;
    } else {
      if (first.n == 0) bytes_append_string(&first, body);
      if (answer.status != 200 || strcmp(bytes_text(&first), body) != 0 || strstr(body, "staging") != NULL)
        world_fail(w, "%c answers %d: %s", 'a' + node, answer.status, body);
      for (int i = 0; i < t->orders_n; i++) {
        snprintf(id, sizeof id, "\"o%d\"", i);
        if (t->is_kept[i] && strstr(body, id) == NULL) world_fail(w, "%c lacks the order %s", 'a' + node, id);
      }
    }
    answer_close(&answer);
  }
  bytes_close(&first);
  return refusing;
}

/* ---- The provider ---- */

static struct world_disk *take_image(struct world *w, int node) {
  struct world_disk *image;
  WORLD_UNTIL(w, (image = world_copy_disk(w, node)) != NULL, STEP_MS);
  return image;
}

static void await_cluster(struct world *w) {
  WORLD_UNTIL(w, world_is_formed(w), STEP_MS);
  world_run(w, ELECTION_TIMEOUT_MS);
}

static void crash(struct world *w, int nodes) {
  EACH_NODE(i, nodes) {
    if (world_dice(w, 4) == 0)
      world_cut_power(w, i);
    else
      world_kill(w, i);
  }
}

static void restart(struct world *w, int nodes) {
  crash(w, nodes);
  EACH_NODE(i, nodes) world_start(w, i);
}

/* Writes, and elections between them, so that either history may have the higher term or the longer log. */
static void work(struct story *t, int nodes) {
  for (uint64_t n = sim_dice(t->sim, 3); n > 0; n--) {
    write_orders(t, nodes, sim_dice(t->sim, 8));
    if (happens(t->sim, 50)) restart(t->world, nodes);
  }
  write_orders(t, nodes, 1 + sim_dice(t->sim, 30));
  world_run(t->world, ELECTION_TIMEOUT_MS);
}

static uint64_t term_of(struct world *w, int node) {
  return w->processes[node].disk.term;
}

/* ---- The stories ---- */

static void clone_machines(struct story *t) {
  struct world *w = t->world;
  const int cloned = 1 + (int)sim_dice(t->sim, ALL);
  EACH_NODE(i, cloned) world_install_disk(w, VOTERS + i, take_image(w, i));
  if (happens(t->sim, 50)) work(t, ALL);
  await_cluster(w);
  const uint64_t term = term_of(w, 0);
  struct client staging[VOTERS];
  EACH_NODE(i, cloned) {
    world_pause(w, i);
    world_start(w, VOTERS + i);
    client_open(&staging[i], w, VOTERS + i);
    client_ask(&staging[i], "PUT", ORDERS "/staging", "{}");
    world_run(w, sim_dice(t->sim, ELECTION_TIMEOUT_MS / 5));
    world_resume(w, i);
    write_orders(t, ALL, sim_dice(t->sim, 8));
  }
  world_run(w, 4 * ELECTION_TIMEOUT_MS);
  write_orders(t, ALL, 3);
  WORLD_CHECK(w, check_orders(t, ALL | t->standbys) == 0 && term_of(w, 0) == term);
  EACH_NODE(i, cloned) {
    WORLD_CHECK(w, client_answers(&staging[i]) == 0 && !world_is_running(w, VOTERS + i));
    WORLD_CHECK(w, responds(w, i, "/v1/cluster", 200, "copied_node"));
    client_close(&staging[i]);
    t->sim->counts[COUNT_CLONES]++;
  }

  const int moved = (int)sim_dice(t->sim, VOTERS), nodes = (ALL & ~(1 << moved)) | 1 << (VOTERS + moved);
  world_install_disk(w, VOTERS + moved, take_image(w, moved));
  world_kill(w, moved);
  world_wipe(w, moved);
  w->lists_originals = true;
  world_start(w, VOTERS + moved);
  await_cluster(w);
  write_orders(t, nodes, 3);
  WORLD_CHECK(w, check_orders(t, nodes | t->standbys) == 0);
}

/* `serving` must take writes. The others must catch up with them or refuse, and then disturb nobody. */
static void check_and_mend(struct story *t, int serving) {
  struct world *w = t->world;
  const int members = ALL | t->standbys;
  world_run(w, SETTLE_MS);
  write_orders(t, serving, 3);
  const int witness = __builtin_ctz((unsigned)serving), refusing = check_orders(t, members);
  const uint64_t term = term_of(w, witness);
  world_run(w, 2 * SETTLE_MS);
  WORLD_CHECK(w, (refusing & serving) == 0 && check_orders(t, members) == refusing &&
                     term_of(w, witness) == term);
  /* A node that says that it refuses must not be reported as down. */
  if (!t->has_silent_voter)
    EACH_NODE(i, serving) WORLD_CHECK(w, !responds(w, i, "/v1/cluster", 200, "Start the node"));
  EACH_NODE(i, refusing) {
    WORLD_CHECK(w, !try_order(t, i) && responds(w, i, ORDERS "?consistency=stale", 503, "two histories"));
    WORLD_CHECK(w, responds(w, i, "/v1/cluster", 200, "two_histories") && world_has_warned(w, i));
    world_kill(w, i);
    world_wipe(w, i);
    world_start(w, i);
    t->sim->counts[COUNT_FORKS]++;
  }
  await_cluster(w);
  world_run(w, SETTLE_MS);
  WORLD_CHECK(w, check_orders(t, members) == 0);
  EACH_NODE(i, members) WORLD_CHECK(w, !responds(w, i, "/v1/cluster", 200, "two_histories"));
}

/* The voter of the other history may win these elections. The nodes of `serving` must keep their history, and
 * find each other again. Returns the nodes that must serve afterwards. */
static int crash_leaders(struct story *t, int serving, int last_lost_order) {
  struct world *w = t->world;
  const int other = __builtin_ctz((unsigned)~serving);
  for (uint64_t n = sim_dice(t->sim, 4); n > 0; n--) {
    write_orders(t, serving, 1 + sim_dice(t->sim, 20));
    world_run(w, SETTLE_MS);
    const int leader = world_leader(w);
    WORLD_CHECK(w, leader >= 0 && check_orders(t, serving) == 0);
    crash(w, 1 << leader);
    if (happens(t->sim, 30)) restart(w, 1 << other);
    world_run(w, sim_dice(t->sim, SETTLE_MS));
    world_start(w, leader);
    if (has_order(w, leader, t->orders_n - 1) && has_order(w, other, last_lost_order)) continue;

    /* A power cut has made a voter forget its commits, so it may give the majority to either history. */
    memset(t->is_kept, 0, sizeof t->is_kept);
    write_orders(t, ALL, 1);
    world_run(w, SETTLE_MS);
    return ALL & ~check_orders(t, ALL);
  }
  return serving;
}

static void restore_machines(struct story *t) {
  struct world *w = t->world;
  struct world_disk *images[WORLD_NODES_MAX];
  const int last = (int)sim_dice(t->sim, VOTERS), pair = ALL & ~(1 << last), orders_n = t->orders_n;
  const int restored = happens(t->sim, 60) ? pair : happens(t->sim, 50) ? ALL : 1 << last;
  const bool forks = restored != 1 << last;
  /* The standby keeps the first history, or goes back further than the voters, and so follows them. */
  const int standbys_restored = forks && happens(t->sim, 50) ? t->standbys : 0;
  EACH_NODE(i, standbys_restored) images[i] = take_image(w, i);
  EACH_NODE(i, restored) {
    images[i] = take_image(w, i);
    if (happens(t->sim, 25)) write_orders(t, ALL, 2);
  }
  if (happens(t->sim, 50)) restart(w, ALL); /* both histories then begin the same term at the same index */
  work(t, ALL);
  await_cluster(w);

  const int stopped = forks ? ALL | t->standbys : restored, last_lost_order = t->orders_n - 1;
  w->forgets_history = true;
  w->may_fork = forks;
  crash(w, stopped);
  EACH_NODE(i, restored | standbys_restored) world_install_disk(w, i, images[i]);
  for (int i = orders_n; forks && i < t->orders_n; i++) t->is_kept[i] = false;
  EACH_NODE(i, stopped & ~(1 << last)) world_start(w, i);
  work(t, pair);

  const struct world_disk *disk = &w->processes[last].disk;
  const uint64_t last_index = world_disk_last_index(disk);
  world_start(w, last);
  const bool must_refuse = restored == pair && has_order(w, last, last_lost_order);
  world_run(w, SETTLE_MS);
  if (must_refuse)
    WORLD_CHECK(w, check_orders(t, ALL) == 1 << last && world_disk_last_index(disk) >= last_index);
  const int serving = pair | (forks ? standbys_restored : t->standbys);
  check_and_mend(t, must_refuse ? crash_leaders(t, serving, last_lost_order) : serving);
}

static void resize(struct world *w, uint32_t size) {
  WORLD_CHECK(w, world_resize(w, world_leader(w), size));
  world_run(w, SETTLE_MS);
}

static void restore_sole_voter(struct story *t) {
  struct world *w = t->world;
  resize(w, 1);
  const int sole = world_leader(w), others = ALL & ~(1 << sole);
  const int later = happens(t->sim, 50) ? others : 0; /* the image does not know these nodes */
  EACH_NODE(i, later) {
    world_kill(w, i);
    WORLD_UNTIL(w, world_remove(w, sole, i), STEP_MS); /* a slow disk may still hold the change before */
    world_run(w, ELECTION_TIMEOUT_MS);
    world_wipe(w, i);
  }
  struct world_disk *image = take_image(w, sole);
  EACH_NODE(i, later) world_start(w, i);
  resize(w, VOTERS);
  work(t, ALL);
  world_cut_power(w, sole);
  write_orders(t, others, 3);

  /* A node that hears the leader at its start only catches up. */
  w->forgets_history = true;
  w->may_fork = happens(t->sim, 75);
  world_install_disk(w, sole, image);
  if (w->may_fork) world_confine(w, sole, sole);
  world_start(w, sole);
  for (uint64_t n = w->may_fork ? 1 + sim_dice(t->sim, 6) : 0; n > 0; n--) {
    restart(w, 1 << sole);
    write_orders(t, 1 << sole, 1);
    t->is_kept[t->orders_n - 1] = false;
  }
  world_confine(w, sole, -1);
  if (w->may_fork && happens(t->sim, 50)) restart(w, others); /* it then tells them that they were removed */
  world_run(w, SETTLE_MS);
  EACH_NODE(i, others) WORLD_CHECK(w, !world_has_logged(w, i, "move its data directory away and"));
  t->has_silent_voter = true;
  check_and_mend(t, others | t->standbys);
}

static void clone_sole_voter(struct story *t) {
  struct world *w = t->world;
  resize(w, 1);
  const int sole = world_leader(w), clone = VOTERS + sole;
  world_install_disk(w, clone, take_image(w, sole));
  w->forgets_history = true;
  if (happens(t->sim, 50)) {
    /* The clone has all writes, so the others would follow it. Its first probes are lost too. */
    world_confine(w, clone, clone);
    world_start(w, clone);
    world_run(w, sim_dice(t->sim, STEP_MS));
    world_block(w, clone, sole, true, true);
    world_confine(w, clone, -1);
    world_run(w, sim_dice(t->sim, ELECTION_TIMEOUT_MS / 4));
    world_unblock_all(w);
    WORLD_UNTIL(w, !world_is_running(w, clone), STEP_MS);
    t->sim->counts[COUNT_CLONES]++;
  } else {
    /* The others refuse the outdated clone, and hear nothing of the original until the clone is gone. */
    write_orders(t, ALL, 3);
    await_cluster(w);
    w->may_fork = true;
    world_block(w, clone, sole, true, true);
    world_block(w, sole, clone, true, true);
    world_start(w, clone);
    world_run(w, SETTLE_MS);
    write_orders(t, 1 << sole, sim_dice(t->sim, 60));
    world_kill(w, clone);
  }
  world_run(w, SETTLE_MS);
  WORLD_CHECK(w, check_orders(t, ALL | t->standbys) == 0); /* even without a new write */
  check_and_mend(t, ALL | t->standbys);
}

void machines_run(struct sim *s) {
  static void (*const stories[])(struct story *) = {clone_machines, restore_machines, clone_sole_voter,
                                                    restore_machines, restore_sole_voter};
  struct story t = {.sim = s, .world = s->world, .standbys = s->plan.standby ? 1 << STANDBY : 0};
  s->world->check_turn = check_nothing_is_replaced;
  s->world->check_argument = &t;
  s->world->lists_originals = happens(s, 50);
  world_set_weather(s->world, (struct world_weather){.loss_percent = (unsigned)sim_dice(s, 6),
                                                     .double_percent = (unsigned)sim_dice(s, 20),
                                                     .late_percent = (unsigned)sim_dice(s, 10),
                                                     .delay_us = (unsigned)sim_dice(s, 5000)});
  EACH_NODE(i, ALL | t.standbys) world_start(s->world, i);
  work(&t, ALL);
  await_cluster(s->world);
  stories[s->plan.seed % (sizeof stories / sizeof *stories)](&t);
  s->world->check_turn = NULL;
  s->world->check_argument = NULL;
}
