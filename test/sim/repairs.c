/* The workload "repairs": files are damaged and deleted under running nodes, which repair them from memory.
 * In each round one node suffers one harm. Once it knows of that, its repair may meet an obstacle: a full
 * disk, a read-only one, failing writes, or a failed sync. Clients go on writing. The round ends with a
 * repair, or with a stop.
 *
 * world_scrub.c checks the rule of the only sound copy at every step. This file checks its consequences:
 *
 *   - A deleted or truncated file that a start needs is noticed within two looks.
 *   - A node whose repair is stuck logs the remedy, and still serves every acknowledged order.
 *   - If its open segment is deleted too, it rejects writes, or hands leadership over.
 *   - Without the obstacle the repair ends, unless a sync has failed that must not be retried.
 *   - A stop finishes a repair that can go on, also if its obstacle has gone only a moment before.
 *   - After a repair, the node starts with all that it has acknowledged, even after a power cut. */
#include "faults.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define ORDERS "/v1/collections/orders"

enum {
  ROUNDS = 3,
  ORDERS_MAX = 400,
  STEP_MS = 30000,  /* the limit for each step of a round */
  STUCK_MS = 4000,  /* by then a repair has met its obstacle */
  ROOM_BYTES = 4096 /* on a full disk: enough for a small file, and not for a snapshot */
};

enum harm {
  DELETE_OPEN_SEGMENT,
  REPLACE_OPEN_SEGMENT,
  DELETE_OLDER_SEGMENT,
  DELETE_SNAPSHOT,
  DELETE_META,
  DELETE_MANY,
  TRUNCATE_OPEN_SEGMENT,
  TRUNCATE_OTHER_FILE,
  FLIP_SEGMENT, /* only a pass of the scrub finds this one and those after it */
  FLIP_SNAPSHOT,
  FLIP_META,
  HARMS_N,
};

enum obstacle { NO_OBSTACLE, FULL_DISK, READ_ONLY, FAILING_WRITES, FAILED_SYNC, OBSTACLES_N };

struct story {
  struct sim *sim;
  struct world *world;
  int orders_n;
  bool is_acknowledged[ORDERS_MAX];

  /* The round. */
  int node;
  struct fake_files *files;
  enum harm harm;
  enum obstacle obstacle;
  bool has_lost_open_segment; /* the log was still written to it when the node noticed the harm */
};

/* ---- Clients ---- */

/* Returns the response's status, or 0 if none has come in time. */
static int try_order(struct story *t, int node) {
  enum { PATIENCE_MS = 300, PADDING_MAX = 1500 };
  struct client client;
  struct bytes body = {0};
  char target[64];
  WORLD_CHECK(t->world, t->orders_n < ORDERS_MAX);
  const int order = t->orders_n++;
  snprintf(target, sizeof target, ORDERS "/o%d", order);
  bytes_printf(&body, "{\"padding\":\"%0*d\"}", (int)sim_dice(t->sim, PADDING_MAX), 0);

  client_open(&client, t->world, node);
  client_ask(&client, "PUT", target, bytes_text(&body));
  const uint64_t end_ms = world_now_ms(t->world) + PATIENCE_MS;
  while (client_answers(&client) == 0 && world_step(t->world, end_ms)) continue;

  const int status = client_answers(&client) > 0 ? client_answer(&client, 0)->status : 0;
  t->is_acknowledged[order] = status == 201;
  client_close(&client);
  bytes_close(&body);
  return status;
}

static void try_orders(struct story *t, uint64_t n, uint64_t pause_ms_max) {
  for (; n > 0; n--) {
    const int leader = world_leader(t->world);
    if (leader >= 0) try_order(t, leader);
    world_run(t->world, sim_dice(t->sim, pause_ms_max + 1));
  }
}

static void store_an_order(struct story *t) {
  for (int tries = 0;; tries++) {
    WORLD_UNTIL(t->world, world_leader(t->world) >= 0, STEP_MS);
    if (try_order(t, world_leader(t->world)) == 201) return;
    if (tries == 20) world_fail(t->world, "the cluster takes no writes");
    world_run(t->world, 500);
  }
}

/* A stale read is what `coracle backup --stale` needs. */
static void check_orders(struct story *t, int node) {
  struct answer_seen answer =
      world_ask(t->world, node, "GET", ORDERS "?consistency=stale&fields=id&limit=1000", NULL, STEP_MS);
  WORLD_CHECK(t->world, answer.status == 200);
  for (int i = 0; i < t->orders_n; i++) {
    char id[32];
    snprintf(id, sizeof id, "\"o%d\"", i);
    if (t->is_acknowledged[i] && strstr((const char *)answer.body.data, id) == NULL)
      world_fail(t->world, "%c lacks the acknowledged order %s", 'a' + node, id);
  }
  answer_close(&answer);
}

/* ---- Harm ---- */

/* Names the file that is so many before the newest of that folder. False: there is none. */
static bool name_file(const struct story *t, const char *prefix, size_t before,
                      char name[FILES_NAME_BYTES_MAX]) {
  size_t n;
  char **names = fake_files_names(t->files, &n);
  bool is_found = false;
  for (size_t i = n; i-- > 0;) {
    if (!is_found && strncmp(names[i], prefix, strlen(prefix)) == 0 && before-- == 0) {
      snprintf(name, FILES_NAME_BYTES_MAX, "%s", names[i]);
      is_found = true;
    }
    free(names[i]);
  }
  free(names);
  return is_found;
}

static bool delete_file(struct story *t, const char *prefix, size_t before) {
  char name[FILES_NAME_BYTES_MAX];
  if (!name_file(t, prefix, before, name)) return false;
  world_trace(t->world, t->node, "%s is deleted", name);
  fake_files_take(t->files, name);
  return true;
}

/* Flips a bit of the file, or else puts a copy in its place. */
static bool change_file(struct story *t, const char *prefix, size_t before, bool flips) {
  char name[FILES_NAME_BYTES_MAX];
  struct bytes content = {0};
  if (!name_file(t, prefix, before, name) || !fake_files_content(t->files, name, &content)) return false;
  world_trace(t->world, t->node, "%s %s", name, flips ? "gets a flipped bit" : "is replaced by a copy");

  /* The zeros at the end of a segment may yet be overwritten. */
  size_t written = content.n;
  while (content.data[written - 1] == 0) written--;
  if (flips)
    fake_files_flip(t->files, name, sim_dice(t->sim, written), 1);
  else
    fake_files_put(t->files, name, content.data, content.n);
  bytes_close(&content);
  return true;
}

static bool truncate_file(struct story *t, const char *prefix, size_t before) {
  char name[FILES_NAME_BYTES_MAX];
  struct bytes content = {0};
  if (!name_file(t, prefix, before, name) || !fake_files_content(t->files, name, &content)) return false;
  world_trace(t->world, t->node, "%s is truncated", name);
  fake_files_truncate(t->files, name, happens(t->sim, 50) ? 0 : sim_dice(t->sim, content.n));
  bytes_close(&content);
  return true;
}

/* False: the node has no such file. */
static bool do_harm(struct story *t) {
  switch (t->harm) {
  case DELETE_OPEN_SEGMENT:
    return delete_file(t, "log/0", 0);
  case REPLACE_OPEN_SEGMENT:
    return change_file(t, "log/0", 0, false);
  case DELETE_OLDER_SEGMENT:
    return delete_file(t, "log/0", 1);
  case DELETE_SNAPSHOT:
    return delete_file(t, "snapshot/0", 0);
  case DELETE_META:
    return delete_file(t, "meta-", sim_dice(t->sim, 2));
  case DELETE_MANY:
    delete_file(t, "commit", 0);
    delete_file(t, "snapshot/0", 0);
    while (delete_file(t, "log/", 0)) continue;
    return true;
  case TRUNCATE_OPEN_SEGMENT:
    if (happens(t->sim, 50)) truncate_file(t, "log/spare", 0);
    return truncate_file(t, "log/0", 0);
  case TRUNCATE_OTHER_FILE:
    if (happens(t->sim, 30)) return truncate_file(t, "log/0", 1);
    return truncate_file(t, happens(t->sim, 50) ? "snapshot/0" : "meta-", 0);
  case FLIP_SEGMENT:
    return change_file(t, "log/0", sim_dice(t->sim, 2), true);
  case FLIP_SNAPSHOT:
    return change_file(t, "snapshot/0", 0, true);
  case FLIP_META:
  case HARMS_N:
    break;
  }
  return change_file(t, "meta-", sim_dice(t->sim, 2), true);
}

static bool takes_open_segment(enum harm harm) {
  return harm == DELETE_OPEN_SEGMENT || harm == REPLACE_OPEN_SEGMENT || harm == DELETE_MANY ||
         harm == TRUNCATE_OPEN_SEGMENT;
}

/* The log may have moved on to its next segment by now. */
static bool is_newest_segment(const struct story *t, const char *name) {
  char newest[FILES_NAME_BYTES_MAX];
  return !name_file(t, "log/0", 0, newest) || strcmp(newest, name) <= 0;
}

/* ---- Obstacles ---- */

static void raise_obstacle(struct story *t) {
  const unsigned syncs = FAKE_BIT(FAKE_SYNC) | FAKE_BIT(FAKE_SYNC_DIRECTORY);
  switch (t->obstacle) {
  case FULL_DISK:
    world_limit_disk(t->world, t->node, ROOM_BYTES);
    break;
  case READ_ONLY:
    world_trace(t->world, t->node, "its disk turns read-only");
    fake_files_fail_randomly(t->files, FAKE_CHANGES & ~syncs, 1, -EROFS);
    break;
  case FAILING_WRITES:
    world_trace(t->world, t->node, "its writes fail now and then");
    fake_files_fail_randomly(t->files, FAKE_CHANGES & ~syncs, 2 + sim_dice(t->sim, 12), -EIO);
    break;
  case FAILED_SYNC:
    world_trace(t->world, t->node, "one of its next syncs fails");
    fake_files_fail(t->files, syncs, sim_dice(t->sim, 8), -EIO);
    break;
  case NO_OBSTACLE:
  case OBSTACLES_N:
    break;
  }
}

static void remove_obstacle(struct story *t) {
  world_trace(t->world, t->node, "its disk works again");
  fake_files_fail_randomly(t->files, 0, 0, 0);
  world_heal_disks(t->world);
}

static bool is_halted(const struct story *t) {
  return world_has_logged(t->world, t->node, "writes nothing more");
}

/* The repair has had time to meet its obstacle, and is still needed. */
static void check_stuck_node(struct story *t) {
  struct world *w = t->world;
  const bool is_alone = t->sim->plan.nodes == 1;
  t->sim->counts[COUNT_REPAIRS_STUCK]++;
  WORLD_CHECK(w, world_has_logged(w, t->node, "coracle backup --stale --tokens FILE"));
  if (is_alone) check_orders(t, t->node);

  /* Random failures let the repair succeed at any moment. */
  if (t->obstacle == FAILING_WRITES) return;
  const bool cannot_store = is_halted(t) || (t->has_lost_open_segment && t->obstacle != FAILED_SYNC);
  if (!cannot_store) return;
  if (is_alone) {
    const int status = try_order(t, t->node);
    WORLD_CHECK(w, status == 507 || status == 503 || !world_needs_repair(w, t->node));
  } else {
    WORLD_UNTIL(w, world_leader(w) != t->node || !world_needs_repair(w, t->node), STEP_MS);
    store_an_order(t);
  }
}

/* ---- A round ---- */

/* Returns false if the harm has come to nothing, because the node had no more use for the file. */
static bool await_notice(struct story *t) {
  const bool is_deletion = t->harm < FLIP_SEGMENT;
  const uint64_t end_ms = world_now_ms(t->world) + (is_deletion ? WORLD_DELETION_NOTICE_MS : 5000);
  while (!world_needs_repair(t->world, t->node) && world_step(t->world, end_ms)) continue;
  return world_needs_repair(t->world, t->node);
}

static void stop(struct story *t) {
  world_terminate(t->world, t->node);
  WORLD_UNTIL(t->world, !world_is_running(t->world, t->node), STEP_MS);
}

/* Returns false if the only node is lost. */
static bool end_round(struct story *t) {
  struct world *w = t->world;
  remove_obstacle(t);
  if (world_has_abandoned_repair(w, t->node)) {
    t->sim->counts[COUNT_REPAIRS_ABANDONED]++;
    WORLD_CHECK(w, world_has_logged(w, t->node, "giving up the repair"));
    if (t->sim->plan.nodes == 1) return false;
    world_wipe(w, t->node);
  }

  /* The world fails the seed if a node does not start, or finds less than it has made durable. */
  world_start(w, t->node);
  WORLD_UNTIL(w, world_is_formed(w), STEP_MS);
  store_an_order(t);
  WORLD_UNTIL(w, world_is_formed(w), STEP_MS);
  for (int i = 0; i < t->sim->plan.nodes; i++) check_orders(t, i);
  return true;
}

static void stop_with_repair(struct story *t) {
  t->sim->counts[COUNT_REPAIRS_AT_STOPS]++;
  stop(t);
  if (world_has_abandoned_repair(t->world, t->node))
    world_fail(t->world, "%c stops, and abandons a repair that could go on", 'a' + t->node);
}

/* The stop comes before or during the repair, which nothing hinders. */
static void stop_during_repair(struct story *t) {
  if (t->harm >= FLIP_SEGMENT || happens(t->sim, 50)) await_notice(t);
  world_run(t->world, sim_dice(t->sim, 3));
  stop_with_repair(t);
}

static void hinder_repair(struct story *t) {
  struct world *w = t->world;
  raise_obstacle(t);

  /* Once the repair is over, a failure ends the process as usual. */
  const uint64_t end_ms = world_now_ms(w) + STUCK_MS;
  const bool is_busy = happens(t->sim, 60);
  while (world_needs_repair(w, t->node) && world_now_ms(w) < end_ms) {
    try_orders(t, is_busy, 0);
    world_run(w, sim_dice(t->sim, 500));
  }
  if (world_needs_repair(w, t->node)) check_stuck_node(t);
  if (world_needs_repair(w, t->node) && happens(t->sim, 30)) stop(t);
  remove_obstacle(t);
  if (!world_is_running(w, t->node)) return;

  if (is_halted(t)) {
    stop(t);
    return;
  }
  if (happens(t->sim, 25)) {
    stop_with_repair(t);
    return;
  }
  WORLD_UNTIL(w, !world_needs_repair(w, t->node), STEP_MS);
  t->sim->counts[COUNT_REPAIRS]++;
  store_an_order(t);
  (happens(t->sim, 50) ? world_cut_power : world_kill)(w, t->node);
}

static bool run_round(struct story *t) {
  struct sim *s = t->sim;
  struct world *w = t->world;
  try_orders(t, 5 + sim_dice(s, 25), 2);
  WORLD_UNTIL(w, world_is_formed(w), STEP_MS);
  world_run(w, sim_dice(s, 1000));

  /* Without early passes, only the looks can find a deleted file. */
  t->node = happens(s, 50) ? world_leader(w) : (int)sim_dice(s, (uint64_t)s->plan.nodes);
  t->files = world_files_to_harm(w, t->node);
  t->obstacle = (enum obstacle)sim_dice(s, OBSTACLES_N);
  char open_segment[FILES_NAME_BYTES_MAX];
  WORLD_CHECK(w, name_file(t, "log/0", 0, open_segment));
  const bool has_passes = w->options.scrub_interval_ms < STEP_MS;
  do t->harm = (enum harm)sim_dice(s, has_passes ? HARMS_N : FLIP_SEGMENT);
  while (!do_harm(t));

  if (happens(s, 25)) {
    stop_during_repair(t);
    return end_round(t);
  }

  /* A write may reach the deleted segment before the looks have found that out. */
  if (takes_open_segment(t->harm) && happens(s, 50)) try_orders(t, 1, 0);
  const bool is_noticed = await_notice(t);
  t->has_lost_open_segment = takes_open_segment(t->harm) && is_newest_segment(t, open_segment);
  if (is_noticed)
    hinder_repair(t);
  else
    world_kill(w, t->node); /* so the start must succeed without a repair */
  return end_round(t);
}

void repairs_run(struct sim *s) {
  struct story t = {.sim = s, .world = s->world};
  world_start_all(s->world);
  WORLD_UNTIL(s->world, world_is_formed(s->world), STEP_MS);
  store_an_order(&t);
  for (int i = 0; i < ROUNDS && run_round(&t); i++) continue;
}
