/* Reads at a leader that has a successor and does not know it, and at the nodes that still follow it.
 *
 * Random faults seldom get there. A leader that hears no majority steps down after two election timeouts, and
 * the others need one or two to elect. In what is left, a write must reach the successor, and then a read of
 * the same document must reach the old leader. So this file cuts the leader off on purpose, often in a way
 * that hastens the election, and its clients use the time. What they see must be linearizable.
 *
 * This comes last in a seed, so a change here leaves the rest of every seed as it is. */
#include "faults.h"
#include "workload.h"

#include <inttypes.h>
#include <stdio.h>

enum {
  PARTITIONS = 2,                         /* in one seed */
  WRITES_MAX = 2,                         /* that a successor acknowledges before the partition ends */
  READ_EVERY_MS = 250,                    /* while no write is acknowledged */
  PARTITION_MS = 4 * ELECTION_TIMEOUT_MS, /* at most */
  RESPONSE_MS = 2 * ELECTION_TIMEOUT_MS,  /* how long clients wait while there is no partition */
};

#define DOCUMENT "deposed/d"

/* The reason why the majority elects a successor. */
enum cause {
  CAUSE_SILENCE,  /* its election timeouts pass */
  CAUSE_PAUSE,    /* the same while the leader is stopped; it finds the reads when it wakes */
  CAUSE_RESET,    /* a firewall resets the leader's streams, so its followers take it for dead at once */
  CAUSE_TRANSFER, /* the leader hands over, and does not hear the result */
  CAUSES_N,
};

struct partition {
  struct sim *sim;
  struct client_history *history;
  struct queue calls; /* of struct worker: each is a connection with one request that has no response yet */
  int leader;         /* the old one */
  uint64_t term;      /* its term */
  unsigned minority;  /* a bit for that leader, and for each node that is cut off with it */
  unsigned written_n; /* acknowledged writes */
};

static bool is_in_minority(const struct partition *p, int node) {
  return (p->minority >> node & 1) != 0;
}

static struct coracle_raft_configuration members_of(struct world *w, int leader) {
  return *coracle_raft_latest_configuration(replica_raft(node_replica(world_node(w, leader))));
}

static uint32_t count_voters(struct world *w, int leader) {
  const struct coracle_raft_configuration members = members_of(w, leader);
  return coracle_raft_configuration_voters(&members);
}

static bool is_voter(const struct partition *p, int node) {
  struct world *w = p->sim->world;
  struct coracle_raft_configuration members = members_of(w, p->leader);
  const struct coracle_raft_member *member = coracle_raft_configuration_find(&members, world_id(w, node));
  return member != NULL && member->voter;
}

/* ---- The clients ---- */

static void call(struct partition *p, int node, enum client_method method) {
  struct sim *s = p->sim;
  const bool writes = method == CLIENT_PUT;
  const struct client_operation operation = {
      .method = method, .document = DOCUMENT, .value = writes ? ++s->values : 0};
  struct worker *worker = queue_push(&p->calls);
  char body[32];
  *worker = (struct worker){.method = writes ? "PUT" : "GET",
                            .target = "/v1/collections/" DOCUMENT,
                            .parts = {{.operation = operation}},
                            .parts_n = 1};
  worker->parts[0].recorded = client_history_invoke(p->history, (uint64_t)node, s->world->now_us, &operation);
  snprintf(body, sizeof body, "{\"v\":%" PRIu64 "}", operation.value);
  workload_connect(s, &worker->client, node);
  client_ask(&worker->client, worker->method, worker->target, writes ? body : NULL);
}

static bool is_writing(const struct partition *p) {
  const struct worker *worker;
  for (size_t i = 0; (worker = queue_at(&p->calls, i)) != NULL; i++)
    if (worker->parts[0].operation.method == CLIENT_PUT) return true;
  return false;
}

/* Returns false if the call still waits. */
static bool finish_call(struct partition *p, struct worker *worker) {
  struct client_result results[PARTS_MAX];
  if (client_answers(&worker->client) == 0) return worker->client.wire->ended;
  workload_read(p->sim, worker, client_answer(&worker->client, 0), results);
  client_history_return(p->history, worker->parts[0].recorded, p->sim->world->now_us, &results[0]);
  p->written_n += worker->parts[0].operation.method == CLIENT_PUT && results[0].outcome == CLIENT_OK;
  return true;
}

static void pass(struct partition *p, uint64_t ms) {
  world_run(p->sim->world, ms);
  for (size_t left = p->calls.n; left > 0; left--) {
    struct worker worker = *(struct worker *)queue_at(&p->calls, 0);
    queue_pop(&p->calls);
    if (finish_call(p, &worker))
      client_close(&worker.client);
    else
      *(struct worker *)queue_push(&p->calls) = worker;
  }
}

/* The outcome of a call that gets no response stays unknown. */
static void end_calls(struct partition *p) {
  const uint64_t end_ms = world_now_ms(p->sim->world) + RESPONSE_MS;
  while (p->calls.n > 0 && world_now_ms(p->sim->world) < end_ms) pass(p, 2);
  for (struct worker *worker; (worker = queue_at(&p->calls, 0)) != NULL; queue_pop(&p->calls))
    client_close(&worker->client);
}

/* Returns true if the node runs, and takes the old leader for the leader of its term. */
static bool believes_in_old_leader(const struct partition *p, int node, struct join_situation *situation) {
  if (!world_is_running(p->sim->world, node)) return false;
  node_situation(world_node(p->sim->world, node), situation);
  return situation->member && situation->raft.term == p->term && situation->raft.leader != 0;
}

/* Counts a read that would be stale if the old leader confirmed it without asking the others. */
static void count_read(const struct partition *p, int node) {
  uint64_t *counts = p->sim->counts;
  struct join_situation led, followed;
  if (!believes_in_old_leader(p, p->leader, &led) || !believes_in_old_leader(p, node, &followed)) return;
  if (node == p->leader) {
    counts[COUNT_DEPOSED_READS]++;
    return;
  }
  const uint32_t voters = count_voters(p->sim->world, p->leader);
  counts[is_voter(p, node) ? COUNT_MISLED_VOTER_READS : COUNT_MISLED_LEARNER_READS]++;
  counts[COUNT_MISLED_AMONG_THREE] += voters == 3;
  counts[COUNT_MISLED_AMONG_FIVE] += voters == 5;
  counts[COUNT_MISLED_IN_A_CHANGE] += !led.raft.configuration_committed;
  counts[COUNT_MISLED_BY_LEAVER] += !led.raft.voter;
}

static void read_at_minority(struct partition *p) {
  struct world *w = p->sim->world;
  for (int i = 0; i < w->options.nodes; i++) {
    if (!is_in_minority(p, i) || !world_is_running(w, i)) continue;
    call(p, i, CLIENT_GET);
    if (p->written_n > 0) count_read(p, i);
  }
}

/* Writes go to the successor as soon as there is one. Reads at the minority follow each acknowledgement. */
static void write_and_read(struct partition *p) {
  struct world *w = p->sim->world;
  const uint64_t end_ms = world_now_ms(w) + PARTITION_MS;
  uint64_t read_ms = world_now_ms(w) + sim_dice(p->sim, READ_EVERY_MS);
  p->written_n = 0;
  while (p->written_n < WRITES_MAX && world_now_ms(w) < end_ms) {
    const unsigned written_before = p->written_n;
    const int successor = is_writing(p) ? -1 : world_leader(w);
    if (successor >= 0 && !is_in_minority(p, successor)) call(p, successor, CLIENT_PUT);
    pass(p, 2);
    if (p->written_n == written_before && world_now_ms(w) < read_ms) continue;
    read_at_minority(p);
    read_ms = world_now_ms(w) + READ_EVERY_MS;
  }
}

/* ---- The faults ---- */

/* The minority mostly has as many voters as the others can do without. Learners and the standby come on top:
 * they must not count when a read is confirmed. */
static void draw_minority(struct partition *p) {
  struct sim *s = p->sim;
  const int nodes = s->world->options.nodes, first = (int)sim_dice(s, (uint64_t)nodes);
  int spare = ((int)count_voters(s->world, p->leader) - 1) / 2 - is_voter(p, p->leader);
  p->minority = 1u << p->leader;
  for (int i = 0; i < nodes; i++) {
    const int node = (first + i) % nodes;
    if (node == p->leader || !world_is_running(s->world, node) || happens(s, 20)) continue;
    if (is_voter(p, node) && spare <= 0) continue;
    spare -= is_voter(p, node);
    p->minority |= 1u << node;
  }
}

enum direction { TO_MINORITY, FROM_MINORITY };

static void block(struct partition *p, enum direction direction, bool streams_too) {
  struct world *w = p->sim->world;
  for (int from = 0; from < w->options.nodes; from++)
    for (int to = 0; to < w->options.nodes; to++)
      if (is_in_minority(p, from) != is_in_minority(p, to) &&
          is_in_minority(p, to) == (direction == TO_MINORITY))
        world_block(w, from, to, true, streams_too);
}

static void reset_streams(struct partition *p) {
  block(p, FROM_MINORITY, false); /* a heartbeat would show that the leader lives */
  for (int i = 0; i < p->sim->world->options.nodes; i++)
    if (!is_in_minority(p, i)) world_cut(p->sim->world, p->leader, i);
}

static void transfer_to_majority(struct partition *p) {
  struct world *w = p->sim->world;
  const int nodes = w->options.nodes, first = (int)sim_dice(p->sim, (uint64_t)nodes);
  for (int i = 0; i < nodes; i++) {
    const int node = (first + i) % nodes;
    if (!is_in_minority(p, node) && world_transfer(w, p->leader, node)) return;
  }
}

/* The partition is one-way at first, so the leader's last messages arrive, and their replies do not. */
static void cut_off(struct partition *p) {
  static const char *const texts[CAUSES_N] = {[CAUSE_SILENCE] = "nothing else",
                                              [CAUSE_PAUSE] = "a pause",
                                              [CAUSE_RESET] = "resets",
                                              [CAUSE_TRANSFER] = "a transfer"};
  struct sim *s = p->sim;
  const enum cause cause = (enum cause)sim_dice(s, CAUSES_N);
  draw_minority(p);
  for (int i = 0; i < s->world->options.nodes; i++)
    if (is_in_minority(p, i)) world_trace(s->world, i, "is cut off, with %s", texts[cause]);
  block(p, TO_MINORITY, true);
  if (cause == CAUSE_PAUSE) world_pause(s->world, p->leader);
  if (cause == CAUSE_RESET) reset_streams(p);
  if (cause == CAUSE_TRANSFER) transfer_to_majority(p);
  pass(p, 1 + sim_dice(s, 10));
  block(p, FROM_MINORITY, true);
}

/* A paused leader wakes before the partition ends, or just after. The last reads wait across the end. */
static void heal(struct partition *p) {
  struct sim *s = p->sim;
  if (world_is_paused(s->world, p->leader)) world_resume(s->world, p->leader);
  if (happens(s, 80)) pass(p, 1 + sim_dice(s, HEARTBEAT_MS));
  heal_partition(s);
}

/* Returns three voters or more: with fewer, no successor is elected without the leader. */
static uint32_t draw_size(struct sim *s) {
  return 3 + (uint32_t)sim_dice(s, (uint64_t)s->plan.nodes - 2);
}

static void resize(struct sim *s, uint32_t size) {
  if (s->plan.durable) world_resize(s->world, world_leader(s->world), size);
}

/* The partition then strikes while the change is under way. */
static void change_members(struct partition *p, bool removes) {
  struct sim *s = p->sim;
  if (removes) {
    world_remove(s->world, p->leader, happens(s, 70) ? p->leader : (int)sim_dice(s, (uint64_t)s->plan.nodes));
    return;
  }
  resize(s, draw_size(s));
  pass(p, sim_dice(s, 3 + 4 * s->plan.disk_us / 1000));
}

/* A removed node stays out, so only the last partition of a seed removes one. */
static void depose(struct partition *p, bool is_last) {
  struct sim *s = p->sim;
  struct join_situation led;
  call(p, world_leader(s->world), CLIENT_PUT);
  end_calls(p);
  pass(p, sim_dice(s, HEARTBEAT_MS));
  p->leader = world_leader(s->world);
  if (p->leader < 0 || count_voters(s->world, p->leader) < 3 || !may_be_cut_off(s)) return;
  node_situation(world_node(s->world, p->leader), &led);
  p->term = led.raft.term;
  if (happens(s, 50)) change_members(p, is_last);
  if (world_leader(s->world) != p->leader) return;
  cut_off(p);
  write_and_read(p);
  heal(p);
  end_calls(p);
}

void deposed_check(struct sim *s, void (*converge)(struct sim *)) {
  if (s->plan.nodes < 3) return;
  struct partition p = {.sim = s, .history = client_history_new(), .calls = QUEUE_OF(struct worker)};
  faults_bring_back(s);
  for (int i = 1; i <= PARTITIONS; i++) {
    converge(s);
    /* A removal from four voters leaves three, where the leader and one follower begin to confirm reads. */
    const bool wants_four = i == PARTITIONS && s->plan.nodes > 3 && happens(s, 50);
    if (wants_four || count_voters(s->world, world_leader(s->world)) < 3 || happens(s, 30)) {
      resize(s, wants_four ? 4 : draw_size(s));
      pass(&p, HEARTBEAT_MS);
      converge(s);
    }
    depose(&p, i == PARTITIONS);
  }
  workload_check(s, p.history);
  client_history_free(p.history);
  queue_close(&p.calls);
}
