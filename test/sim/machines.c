/* The workload "machines": a provider clones and restores whole disks, and boots them. Each seed tells one of
 * three stories, with three voters:
 *
 *   - Clones boot at other addresses. The originals keep their leader and their writes, and get none from a
 *     clone. Then one node really moves.
 *   - One, two or all disks go back to an earlier moment.
 *   - A disk goes back to the time when its node was the only voter.
 *
 * After a restore, all nodes that serve have the same documents. Each other node says why it does not, and
 * the remedy of its message ends that. */
#include "faults.h"

#include <stdio.h>

#define ORDERS "/v1/collections/orders"

enum { VOTERS = 3, ALL = (1 << VOTERS) - 1, STEP_MS = 30000, SETTLE_MS = 8000, ORDERS_MAX = 512 };

struct story {
  struct sim *sim;
  struct world *world;
  int orders_n;
  bool is_kept[ORDERS_MAX]; /* the order was acknowledged, and no restore has taken it back */
};

#define EACH_NODE(i, nodes)                                                                                  \
  for (int(i) = 0; (i) < WORLD_NODES_MAX; (i)++)                                                             \
    if (((nodes) >> (i)) & 1)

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

static void restart(struct world *w, int nodes) {
  EACH_NODE(i, nodes) world_kill(w, i);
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
  WORLD_CHECK(w, check_orders(t, ALL) == 0 && term_of(w, 0) == term);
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
  WORLD_CHECK(w, check_orders(t, nodes) == 0);
}

/* `serving` must take writes. The others must catch up with them or refuse, and then disturb nobody. */
static void check_and_mend(struct story *t, int serving) {
  struct world *w = t->world;
  world_run(w, SETTLE_MS);
  write_orders(t, serving, 3);
  const int witness = __builtin_ctz((unsigned)serving), refusing = check_orders(t, ALL);
  const uint64_t term = term_of(w, witness);
  world_run(w, 2 * SETTLE_MS);
  WORLD_CHECK(w,
              (refusing & serving) == 0 && check_orders(t, ALL) == refusing && term_of(w, witness) == term);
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
  WORLD_CHECK(w, check_orders(t, ALL) == 0);
  EACH_NODE(i, ALL) WORLD_CHECK(w, !responds(w, i, "/v1/cluster", 200, "two_histories"));
}

static void restore_machines(struct story *t) {
  struct world *w = t->world;
  struct world_disk *images[VOTERS];
  const int last = (int)sim_dice(t->sim, VOTERS), pair = ALL & ~(1 << last), orders_n = t->orders_n;
  const int restored = happens(t->sim, 60) ? pair : happens(t->sim, 50) ? ALL : 1 << last;
  EACH_NODE(i, restored) {
    images[i] = take_image(w, i);
    if (happens(t->sim, 25)) write_orders(t, ALL, 2);
  }
  if (happens(t->sim, 50)) restart(w, ALL); /* both histories then begin the same term at the same index */
  work(t, ALL);
  await_cluster(w);

  const bool forks = restored != 1 << last;
  const int stopped = forks ? ALL : restored;
  w->forgets_history = true;
  w->may_fork = forks;
  EACH_NODE(i, stopped) world_kill(w, i);
  EACH_NODE(i, restored) world_install_disk(w, i, images[i]);
  for (int i = orders_n; forks && i < t->orders_n; i++) t->is_kept[i] = false;
  EACH_NODE(i, stopped & pair) world_start(w, i);
  work(t, pair);

  const struct world_disk *disk = &w->processes[last].disk;
  const uint64_t last_index = world_disk_last_index(disk);
  world_start(w, last);
  world_run(w, SETTLE_MS);
  if (restored == pair)
    WORLD_CHECK(w, check_orders(t, ALL) == 1 << last && world_disk_last_index(disk) >= last_index);
  check_and_mend(t, pair);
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
  check_and_mend(t, others);
}

void machines_run(struct sim *s) {
  static void (*const stories[])(struct story *) = {clone_machines, restore_machines, clone_machines,
                                                    restore_machines, restore_sole_voter};
  struct story t = {.sim = s, .world = s->world};
  s->world->lists_originals = happens(s, 50);
  world_set_weather(s->world, (struct world_weather){.loss_percent = (unsigned)sim_dice(s, 6),
                                                     .double_percent = (unsigned)sim_dice(s, 20),
                                                     .late_percent = (unsigned)sim_dice(s, 10),
                                                     .delay_us = (unsigned)sim_dice(s, 5000)});
  EACH_NODE(i, ALL) world_start(s->world, i);
  work(&t, ALL);
  await_cluster(s->world);
  stories[s->plan.seed % (sizeof stories / sizeof *stories)](&t);
}
