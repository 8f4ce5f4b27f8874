/* The two phases of a seed. */
#include "sim.h"

#include "base/memory.h"
#include "world_record.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* After all was healed, by when ... */
enum {
  CONVERGE_MS = 10000, /* ... and the last node was started, they are one cluster with the same documents, */
  IMAGES_MS = 60000,   /* ... or this, while an image is on its way to one that lags, */
  ACCEPT_MS = 5000,    /* ... take a write, */
  READ_MS = 3000,      /* ... answer a linearizable read, each of them, */
  ANSWER_MS = 30000,   /* ... have answered every write that was sent again with its key, */
  EXPIRED_MS = 1000 * EXPIRES_IN_MAX + 1000, /* ... and have deleted all documents that expire */
};

static struct plan current;
static struct world *current_world;

const struct plan *sim_current_plan(void) {
  return &current;
}

struct world *sim_current_world(void) {
  return current_world;
}

uint64_t sim_dice(struct sim *s, uint64_t limit) {
  return random_below(&s->random, limit);
}

uint64_t sim_wait_ms(struct sim *s, uint64_t mean_ms) {
  const uint64_t drawn = sim_dice(s, 1000);
  return 1 + mean_ms * drawn * drawn * 3 / 1000000;
}

static void begin(struct sim *s, uint64_t seed, enum workload workload) {
  *s = (struct sim){.random.state = seed ^ 0x5bd1e9955bd1e995u};
  plan_draw(&s->plan, seed, workload);
  current = s->plan;
  constants_set(&s->plan);
  const bool has_table = workload == WORKLOAD_TABLES || workload == WORKLOAD_MEMORY;
  const bool has_bursts = workload_has_bursts(workload);
  const bool has_repairs = workload == WORKLOAD_REPAIRS;
  const uint64_t scrub_interval_ms = seed % 3 == 0 ? 24 * 3600 * 1000 : 2000;
  s->world = world_new(&(struct world_options){
      .seed = seed,
      .nodes = sim_lasting_nodes(s) + (s->plan.every_ms[FAULT_VISITOR] > 0),
      .has_standby = s->plan.standby,
      .has_clones = workload == WORKLOAD_MACHINES,
      .follower_writes = s->plan.follower_writes,
      .durable = s->plan.durable,
      .disk_faults = !has_table && !has_bursts && !has_repairs,
      .scrub_interval_ms = has_repairs ? scrub_interval_ms : 0,
      .document_bytes_max = has_table ? 1024 * 1024 : 0,
      .has_array_indexes = has_table,
      .has_no_duplicates = has_table,
      .keeps_history = (s->plan.every_ms[FAULT_FORGET] > 0 || has_repairs) && seed % 2 == 0,
      .segment_bytes = s->plan.segment_bytes,
      .peers = s->plan.peers,
      .names = s->plan.names,
      .expect = s->plan.expect,
      .untold = true,
      .older = s->plan.older,
      .tls = s->plan.tls,
      .one_cluster = true,
      .values_once = !has_table && !has_bursts,
      .moves_records = !has_table, /* heap.c lets the nodes do that */
      .deletes_by_filter = workload == WORKLOAD_JOBS || workload == WORKLOAD_BOOKINGS,
      .slice_units = s->plan.slice_units,
      .token = s->plan.tokens ? SIM_TOKEN : NULL,
      .disk_us = s->plan.disk_us,
      .compact_bytes = s->plan.compact_bytes,
      .chunk_bytes_max = s->plan.chunk_bytes_max,
      .operations_per_turn = s->plan.operations_per_turn,
      .key_bytes_max = workload == WORKLOAD_FORGETTING ? FORGETTING_KEYS_MAX * STORE_KEY_MEMORY_BYTES : 0,
      .resident_bytes = s->plan.resident_bytes,
      .deletions_max = s->plan.deletions_max});
  current_world = s->world;
  for (int i = 0; i < s->plan.nodes; i++) world_set_drift(s->world, i, s->plan.drift_ppm[i]);
  s->history = client_history_new();
}

static void run_until(struct sim *s, uint64_t ms) {
  while (world_step(s->world, ms)) continue;
}

static void storm_phase(struct sim *s) {
  faults_begin(s);
  while (world_now_ms(s->world) < SIM_MS && s->world->happened < SIM_EVENTS) {
    uint64_t next_ms = faults_next_ms(s);
    if (workload_next_ms(s) < next_ms) next_ms = workload_next_ms(s);
    if (readers_next_ms(s) < next_ms) next_ms = readers_next_ms(s);
    if (locks_next_ms(s) < next_ms) next_ms = locks_next_ms(s);
    if (tokens_next_ms(s) < next_ms) next_ms = tokens_next_ms(s);
    if (crowd_next_ms(s) < next_ms) next_ms = crowd_next_ms(s);
    if (late_copies_next_ms(s) < next_ms) next_ms = late_copies_next_ms(s);
    run_until(s, next_ms < SIM_MS ? next_ms : SIM_MS);
    faults_due(s);
    workload_due(s);
    readers_due(s);
    locks_due(s);
    tokens_due(s);
    crowd_due(s);
    late_copies_due(s);
  }
}

/* ---- The second phase ---- */

void sim_pass(struct sim *s, uint64_t ms) {
  run_until(s, world_now_ms(s->world) + ms);
  faults_due(s);
  workload_due(s);
  readers_due(s);
  locks_due(s);
  tokens_due(s);
  crowd_due(s);
  late_copies_due(s);
}

/* As many as are to vote do, or all that there are; but a sole voter waits for all of them. */
static bool has_its_voters(const struct sim *s, const struct node *leader, const struct join_situation *led) {
  const uint32_t size = join_size(node_join(leader), led), nodes = (uint32_t)s->plan.nodes;
  const uint32_t voters = coracle_raft_configuration_voters(led->configuration);
  return voters >= (size < nodes ? size : nodes) || (voters == 1 && size > nodes);
}

/* Where all members are there, the log says of each whether it has a certificate, unless it is alone. */
static bool tells_schemes(struct world *w, const struct join_situation *led) {
  const struct coracle_raft_configuration *members = led->configuration;
  bool has_tls[CORACLE_RAFT_MEMBERS_MAX] = {false};
  for (size_t i = 0; i < led->raft.peers_n; i++)
    if (!led->raft.peers[i].link) return true;
  for (uint32_t i = 0; i < members->members_n; i++) {
    int node = 0;
    while (node < w->options.nodes &&
           (!world_is_running(w, node) || world_id(w, node) != members->members[i].id))
      node++;
    if (node == w->options.nodes) return true;
    has_tls[i] = w->processes[node].has_tls;
  }
  for (uint32_t i = 0; i < members->members_n; i++) {
    struct join_member info;
    if (join_member_decode(&members->members[i], &info) != 0) return false;
    if (info.host.has_tls != (has_tls[i] && members->members_n > 1)) return false;
  }
  return true;
}

/* All that run follow one leader, have applied all that it has, and have finished its last forget. */
static bool is_converged(const struct sim *s) {
  struct world *w = s->world;
  const int leader = world_leader(w);
  struct join_situation led, follows;
  if (leader < 0) return false;
  node_situation(world_node(w, leader), &led);
  if (s->away == 0 && !has_its_voters(s, world_node(w, leader), &led)) return false;
  if (!tells_schemes(w, &led)) return false;
  /* A cluster that lacks a node may be unable to raise its version, without which no standby joins. */
  for (int i = 0; i < (s->away == 0 ? sim_lasting_nodes(s) : s->plan.nodes); i++) {
    if (!world_is_running(w, i)) {
      if (s->restart_ms[i] != 0) return false;
      continue;
    }
    const struct node *node = world_node(w, i);
    node_situation(world_node(w, i), &follows);
    if (w->processes[i].stopping || !follows.member || follows.raft.leader != world_id(w, leader) ||
        !follows.raft.hears_leader || follows.raft.term != led.raft.term ||
        follows.raft.commit_index != led.raft.last_index ||
        replica_applied(node_replica(node)) != led.raft.last_index)
      return false;
    if (node_forgotten(node) != store_forget_revision(replica_store(node_replica(node)))) return false;
    if (memcmp(join_cluster(node_join(node)), join_cluster(node_join(world_node(w, leader))),
               CLUSTER_ID_BYTES) != 0)
      return false;
  }
  return true;
}

static bool is_one_to_start(const struct sim *s) {
  for (int i = 0; i < s->plan.nodes; i++)
    if (s->restart_ms[i] != 0) return true;
  return false;
}

/* Bytes of images that are on their way from the leader, and have arrived. */
static uint64_t image_bytes_sent(const struct sim *s) {
  const int leader = world_leader(s->world);
  struct join_situation led;
  uint64_t bytes = 0;
  if (leader < 0) return 0;
  node_situation(world_node(s->world, leader), &led);
  for (size_t i = 0; i < led.raft.peers_n; i++) bytes += led.raft.peers[i].snapshot_bytes;
  return bytes;
}

static void converge(struct sim *s) {
  const uint64_t last_ms = world_now_ms(s->world) + IMAGES_MS;
  uint64_t end_ms = world_now_ms(s->world) + CONVERGE_MS, sent = 0;
  uint8_t cluster[CLUSTER_ID_BYTES];
  while (!is_converged(s)) {
    const uint64_t sent_before = sent;
    /* A node that knows nobody, or where nobody is any more, needs the election address; those who elect do
     * not. */
    if (world_now_ms(s->world) + CONVERGE_MS / 2 >= end_ms && world_leader(s->world) >= 0)
      world_dismiss_stranger(s->world);
    if (is_one_to_start(s)) end_ms = world_now_ms(s->world) + CONVERGE_MS;
    /* Small chunks on slow disks take their time. */
    sent = image_bytes_sent(s);
    if (sent > sent_before && end_ms < last_ms) end_ms = world_now_ms(s->world) + CONVERGE_MS;
    if (world_now_ms(s->world) >= end_ms)
      world_fail(s->world, "%d ms after all was healed there is not one cluster that all have joined",
                 CONVERGE_MS);
    sim_pass(s, 10);
  }
  if (sim_main(s, cluster))
    WORLD_CHECK(s->world,
                memcmp(cluster, join_cluster(node_join(world_node(s->world, world_leader(s->world)))),
                       sizeof cluster) == 0);
}

static bool is_accepted(struct sim *s, bool last) {
  struct world *w = s->world;
  struct answer_seen answer =
      world_ask(w, world_leader(w), "PUT", "/v1/collections/c/last?wait_ms=0", "{\"last\":1}", ACCEPT_MS);
  const bool accepted = answer.status == 200 || answer.status == 201;
  const bool elsewhere = answer.status == 307 || answer.status == 403; /* leadership was handed on */
  if (!accepted &&
      (last || (!elsewhere && answer.status != 503 && answer.status != 504 && answer.status != 507)))
    world_fail(w, "the leader answers a write with %d: %s", answer.status, (const char *)answer.body.data);
  answer_close(&answer);
  return accepted;
}

/* An election that began before all was healed, or a transfer, may come in between, and a disk that was full
 * is tried again only now and then. A sole voter that has heard another cluster takes none for ten seconds.
 */
static void accept_a_write(struct sim *s) {
  enum { RIVAL_MS = 10000 };
  const uint64_t end_ms = world_now_ms(s->world) + ACCEPT_MS + RIVAL_MS;
  while (!is_accepted(s, world_now_ms(s->world) >= end_ms)) {
    run_until(s, world_now_ms(s->world) + 50);
    converge(s);
  }
}

/* Each that runs: one may have a stream that is dead without a word. */
static void read_everywhere(struct sim *s) {
  struct world *w = s->world;
  for (int i = 0; i < s->plan.nodes; i++) {
    const uint64_t end_ms = world_now_ms(w) + READ_MS;
    for (int status = 0; status != 200 && status != 404;) { /* it may be dropped again */
      if (!world_is_running(w, i)) break;
      struct answer_seen answer = world_ask(w, i, "GET", "/v1/collections/c/last", NULL, READ_MS);
      status = answer.status;
      if (status != 200 && status != 404 && world_now_ms(w) >= end_ms)
        world_fail(w, "%d ms after all was healed %c answers a read with %d: %s", READ_MS, 'a' + i, status,
                   (const char *)answer.body.data);
      answer_close(&answer);
      if (status / 100 == 5) run_until(s, world_now_ms(w) + 10);
    }
  }
}

/* Each follower has a way to pass writes on. Clients would hide its lack: they go to another node. */
static void forward_everywhere(struct sim *s) {
  struct world *w = s->world;
  for (int i = 0; i < s->plan.nodes; i++) {
    const uint64_t end_ms = world_now_ms(w) + READ_MS;
    while (world_is_running(w, i) && i != world_leader(w) && !node_can_forward(world_node(w, i))) {
      if (world_now_ms(w) >= end_ms)
        world_fail(w, "%d ms after all was healed %c has no stream for writes", READ_MS, 'a' + i);
      run_until(s, world_now_ms(w) + 10);
    }
  }
}

/* An index is declared or removed, if the leader is sure that all know what that is. All nodes must then have
 * the same, by the log or by an image, and go on building it whatever comes. */
static void change_index(struct sim *s, const char *method) {
  struct world *w = s->world;
  if (world_leader(w) < 0) return;
  struct answer_seen answer =
      world_ask(w, world_leader(w), method, "/v1/collections/c/indexes/v?wait_ms=0", NULL, ACCEPT_MS);
  const int status = answer.status;
  const bool is_told = status == 200 || status == 201 || status == 204 || status == 404 || status == 409;
  if (!is_told && status != 307 && status != 403 && status / 100 != 5)
    world_fail(w, "%s of an index is answered with %d: %s", method, status, (const char *)answer.body.data);
  s->counts[COUNT_INDEXES] += status == 201 || status == 204;
  answer_close(&answer);
}

/* One cannot be heard for a while, or not over its streams, and nothing ends there: it is as if it had never
 * been away a moment later. */
static void cut_one_off(struct sim *s) {
  enum { CUT_OFF_MS = 20000 };
  struct world *w = s->world;
  const int node = (int)sim_dice(s, (uint64_t)s->plan.nodes);
  const bool udp = sim_dice(s, 2) == 0;
  if (s->plan.long_percent == 0) return;
  world_trace(w, node, "cannot be heard%s", udp ? "" : " over its streams");
  for (int i = 0; i < s->plan.nodes; i++) {
    if (i == node) continue;
    world_block(w, node, i, udp, true);
    world_block(w, i, node, udp, true);
  }
  run_until(s, world_now_ms(w) + sim_dice(s, CUT_OFF_MS));
  world_trace(w, node, "can be heard again");
  world_unblock_all(w);
  converge(s);
  read_everywhere(s);
}

/* Who asks until he is told is told, now that there is a leader. */
static void answer_all(struct sim *s) {
  const uint64_t end_ms = world_now_ms(s->world) + ANSWER_MS;
  while (workload_owes(s)) {
    if (world_now_ms(s->world) >= end_ms)
      world_fail(s->world, "%d ms after all was healed a write with a key has no answer", ANSWER_MS);
    sim_pass(s, 10);
  }
}

/* Their time begins anew with whoever leads, at the latest. */
static void expire_all(struct sim *s) {
  const uint64_t end_ms = world_now_ms(s->world) + EXPIRED_MS;
  uint8_t cluster[CLUSTER_ID_BYTES];
  if (!sim_main(s, cluster)) return;
  const struct model *model = &record_of(s->world, cluster)->model;
  while (model->expiring_n > 0 && model->applied == record_of(s->world, cluster)->committed.n) {
    if (world_now_ms(s->world) >= end_ms)
      world_fail(s->world, "%d ms after the last write %" PRIu64 " documents are there that have expired",
                 EXPIRED_MS, model->expiring_n);
    run_until(s, world_now_ms(s->world) + 100);
  }
  s->counts[COUNT_EXPIRED] = model->expired_n;
}

static void end(struct sim *s, struct sim_result *result) {
  *result = (struct sim_result){
      .hash = world_trace_hash(s->world), .events = s->world->happened, .ms = world_now_ms(s->world)};
  memcpy(result->counts, s->counts, sizeof result->counts);
  memcpy(result->faults_n, s->faults_n, sizeof result->faults_n);
  crowd_free(s);
  client_history_free(s->history);
  current_world = NULL;
  world_free(s->world);
  free(s);
}

void sim_recover(struct sim *s) {
  converge(s);
  accept_a_write(s);
  read_everywhere(s);
  forward_everywhere(s);
}

void sim_run(uint64_t seed, enum workload workload, struct sim_result *result) {
  static void (*const own_runs[WORKLOADS_N])(struct sim *) = {
      [WORKLOAD_READS] = slow_reads_run,  [WORKLOAD_MACHINES] = machines_run,
      [WORKLOAD_LINKS] = links_run,       [WORKLOAD_TABLES] = tables_run,
      [WORKLOAD_MEMORY] = tables_run,     [WORKLOAD_REFERENCES] = references_run,
      [WORKLOAD_SERIAL] = serial_ids_run, [WORKLOAD_REPAIRS] = repairs_run,
      [WORKLOAD_UPSERTS] = upserts_run, [WORKLOAD_CHANGES] = keyed_changes_run,
      [WORKLOAD_FORGETTING] = forgetting_run, [WORKLOAD_DIRECTORIES] = lost_directories_run};
  struct sim *s = memory_alloc(sizeof *s);
  begin(s, seed, workload);
  if (own_runs[workload] != NULL) {
    own_runs[workload](s);
    end(s, result);
    return;
  }
  readers_begin(s);
  locks_begin(s);
  tokens_begin(s);
  crowd_begin(s);
  storm_phase(s);
  faults_end(s);
  sim_recover(s);
  answer_all(s);
  crowd_end(s);
  late_copies_end(s);
  converge(s);
  if (sim_dice(s, 2) == 0) serve_with_the_rest(s);
  converge(s);
  change_index(s, "PUT");
  cut_one_off(s);
  if (sim_dice(s, 2) == 0) change_index(s, "DELETE");
  converge(s);
  restarts_check(s, converge);
  workload_end(s);
  locks_end(s);
  tokens_end(s);
  expire_all(s);
  workload_check(s, s->history);
  lists_check(s);
  readers_end(s);
  deposed_check(s, converge);
  end(s, result);
}
