/* Processes: their start and end, and their turns, which are as the shell in src/server/net/ makes them. */
#include "base/commit.h"
#include "base/memory.h"
#include "node_look.h"
#include "store/defragment.h"
#include "store/search.h"
#include "world_core.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
  START_MS = 1000000, /* of the nodes' clock */
  MILLION = 1000000,
  TURN_AFTER_US_MAX = 30,
  PORT_FREE_AFTER_US_MAX = 4000,
  PEERS_PORT = 7000,     /* of node 0's election address, where each has one */
  FORMER_PORT_TAKEN = 8, /* one start in so many finds its UDP port taken */
};
static const uint64_t WALL_START_MS = 1795000000000;

/* ---- A turn of a process ---- */

void process_poke(struct world *w, int node) {
  struct process *p = &w->processes[node];
  if (p->node == NULL || p->paused || p->turn_due) return;
  p->turn_due = true;
  struct world_event *event = world_schedule(w, EVENT_TURN, 1 + world_dice(w, TURN_AFTER_US_MAX));
  event->node = node;
  event->incarnation = p->incarnation;
}

/* Ahead of the world's by its drift: floor(t * (1 + drift)). */
uint64_t process_ms(const struct world *w, int node) {
  const uint64_t rate = (uint64_t)(MILLION + w->processes[node].drift_ppm);
  return START_MS + w->now_us * rate / MILLION / 1000;
}

/* When the clock of the process will say so. */
static uint64_t world_us_at(const struct process *p, uint64_t at_ms) {
  const uint64_t rate = (uint64_t)(MILLION + p->drift_ppm);
  return ((at_ms - START_MS) * 1000 * MILLION + rate - 1) / rate;
}

uint64_t world_wall_ms(const struct world *w) {
  return WALL_START_MS + world_now_ms(w);
}

void process_free(struct process *p) {
  for (struct letter **letter; (letter = queue_at(&p->inbox, 0)) != NULL; queue_pop(&p->inbox)) free(*letter);
  node_free(p->node);
  p->node = NULL;
}

void process_step(struct world *w, int node, struct node_event event) {
  event.now_ms = process_ms(w, node);
  event.wall_ms = world_wall_ms(w);
  AS_NODE(w, node, node_step(w->processes[node].node, &event));
}

void process_free_address(struct world *w) {
  w->holder = w->stranger_waits ? HOLDER_OTHER : HOLDER_NOBODY;
  if (w->stranger_waits) world_trace(w, 0, "another program has the election address now");
}

static void bind_election(struct world *w, int node) {
  struct process *p = &w->processes[node];
  WORLD_CHECK(w, !w->options.peers && !world_is_standby(w, node));
  if (w->holder == HOLDER_NOBODY) {
    w->holder = node;
    w->holder_incarnation = p->incarnation;
  }
  p->bind_report = w->holder == node ? BIND_WON : BIND_TAKEN;
}

static void wake_at(struct world *w, int node, uint64_t at_ms) {
  struct process *p = &w->processes[node];
  p->wake_ms = at_ms;
  if (at_ms == UINT64_MAX) return;
  const uint64_t at_us = at_ms > process_ms(w, node) ? world_us_at(p, at_ms) : w->now_us;
  struct world_event *event = world_schedule(w, EVENT_WAKE, at_us - w->now_us);
  event->node = node;
  event->incarnation = p->incarnation;
}

static void log_line(struct world *w, int node, const struct node_effect *effect) {
  static const char *const levels[] = {"ERROR", "WARN ", "INFO ", "DEBUG"};
  if (effect->event == EVENT_HANDS_OVER) room_count_handover(w, node);
  w->processes[node].events |= 1u << effect->event;
  bytes_printf(&w->processes[node].log, "%s %s\n", levels[effect->level], effect->text);
  world_trace(w, node, "%s %s", levels[effect->level], effect->text);
  if (!w->may_fork && !w->options.broken) WORLD_CHECK(w, strstr(effect->text, "two histories") == NULL);
}

/* The node of which this one is a clone, or the node itself. */
static int original_of(const struct world *w, int node) {
  return w->options.has_clones && !world_is_standby(w, node) ? node % (w->options.nodes / 2) : node;
}

static void carry_out(struct world *w, int node, const struct node_effect *effect) {
  struct process *p = &w->processes[node];
  struct end *end;
  switch (effect->type) {
  case NODE_SEND:
    net_send(w, node, &effect->to, effect->data, effect->n);
    return;
  case NODE_BIND:
    bind_election(w, node);
    return;
  case NODE_PERSIST:
    WORLD_CHECK(w, w->options.durable);
    if (copy_forks_unknowingly(w, node, effect->persist))
      p->exited = p->copy_would_fork = true;
    else
      world_disk_persist(w, node, effect->persist);
    return;
  case NODE_LOAD:
    WORLD_CHECK(w, w->options.durable);
    world_disk_load(w, node, effect->first, effect->n);
    return;
  case NODE_RELEASE:
    WORLD_CHECK(w, w->holder == node);
    process_free_address(w);
    return;
  case NODE_OPEN_HTTP:
    WORLD_CHECK(w, !p->http_open);
    p->http_open = true;
    return;
  case NODE_CLOSE_HTTP:
    p->http_closed = true;
    stream_stop_listening(w, node);
    return;
  case NODE_CONNECT:
    end = stream_connect(w, node, effect->to);
    end->stream = effect->stream;
    node_stream_set_user(effect->stream, end);
    return;
  case NODE_WRITE:
    WORLD_CHECK(w, effect->n > 0 && stream_end_of(effect->stream)->state == END_OPEN);
    stream_write(w, stream_end_of(effect->stream), effect->data, effect->n);
    return;
  case NODE_PAUSE:
  case NODE_RESUME:
    stream_pause(w, stream_end_of(effect->stream), effect->type == NODE_PAUSE);
    return;
  case NODE_CLOSE:
    stream_close(w, stream_end_of(effect->stream));
    return;
  case NODE_LOG:
    log_line(w, node, effect);
    return;
  case NODE_WAKE:
    wake_at(w, node, effect->at_ms);
    return;
  case NODE_EXIT:
    WORLD_CHECK(w, effect->status == 0 || effect->status == NODE_STATUS_RESTART || w->options.broken ||
                       p->has_lost_directory ||
                       (original_of(w, node) != node && world_is_running(w, original_of(w, node))));
    p->exited = true;
    p->restarts = effect->status == NODE_STATUS_RESTART;
    return;
  }
}

static void hash_effect(struct world *w, int node, const struct node_effect *effect) {
  const uint64_t numbers[] = {w->now_us, (uint64_t)node, effect->type, effect->to.port, effect->at_ms};
  world_hash(w, numbers, sizeof numbers);
  if (effect->data == NULL) return;
  /* The metrics name the commit. Without it, a change that only moves code keeps every seed's hash. */
  const size_t commit_n = strlen(CORACLE_COMMIT);
  const char *data = (const char *)effect->data, *commit = memmem(data, effect->n, CORACLE_COMMIT, commit_n);
  const char *rest = commit != NULL ? commit + commit_n : data;
  if (commit != NULL) world_hash(w, data, (size_t)(commit - data));
  world_hash(w, rest, effect->n - (size_t)(rest - data));
}

static void carry_out_all(struct world *w, int node) {
  struct node_effect effect;
  while (!w->processes[node].exited) {
    bool has_effect;
    AS_NODE(w, node, has_effect = node_next_effect(w->processes[node].node, process_ms(w, node), &effect));
    if (!has_effect) return;
    hash_effect(w, node, &effect);
    carry_out(w, node, &effect);
  }
}

/* A full turn reads each stream only once, as allocate() in net/stream.c does. */
static bool waits_for_next_turn(const struct process *p, const struct end *end) {
  return end->read_turn == p->turns && node_turn_units(p->node) >= NODE_TURN_UNITS;
}

static size_t ready_ends(struct world *w, int node, struct end **ready, size_t limit) {
  size_t n = 0;
  for (struct list_link *at = list_first(&w->connections); at != NULL; at = list_next(&w->connections, at)) {
    struct world_connection *connection = CONTAINER_OF(at, struct world_connection, link);
    for (int side = 0; side < 2 && n < limit; side++) {
      struct end *end = &connection->ends[side];
      if (end->owner == node && stream_is_ready(w, end)) ready[n++] = end;
    }
  }
  return n;
}

static void feed_datagram(struct world *w, int node) {
  struct process *p = &w->processes[node];
  struct letter *letter = *(struct letter **)queue_at(&p->inbox, 0);
  queue_pop(&p->inbox);
  process_step(
      w, node,
      (struct node_event){.type = NODE_DATAGRAM, .from = letter->from, .data = letter->data, .n = letter->n});
  free(letter);
}

/* One of the things that are ready for a process, drawn by lot; false when there is none. */
static bool feed_one(struct world *w, int node, uint64_t *ticks_n) {
  struct process *p = &w->processes[node];
  enum { READY_MAX = 64 };
  struct end *ready[READY_MAX];
  const size_t ends_n = ready_ends(w, node, ready, READY_MAX);
  const bool is_due = p->wake_ms <= process_ms(w, node), has_mail = p->inbox.n > 0;
  const bool is_durable = world_disk_is_ready(&p->disk);
  if (room_feed(w, node)) return true;
  const size_t n = ends_n + is_due + is_durable + has_mail;
  if (n == 0) return false;
  const size_t drawn = world_dice(w, n);
  if (drawn < ends_n && waits_for_next_turn(p, ready[drawn])) {
    process_poke(w, node);
  } else if (drawn < ends_n) {
    stream_feed(w, ready[drawn]);
  } else if (drawn == ends_n && is_due) {
    p->wake_ms = UINT64_MAX;
    (*ticks_n)++;
    process_step(w, node, (struct node_event){.type = NODE_TICK});
  } else if (drawn < ends_n + is_due + is_durable) {
    world_disk_feed(w, node);
  } else {
    feed_datagram(w, node);
  }
  return true;
}

static void tell_bind(struct world *w, int node) {
  struct process *p = &w->processes[node];
  const enum bind_report report = p->bind_report;
  p->bind_report = BIND_NOTHING;
  process_step(w, node, (struct node_event){.type = report == BIND_WON ? NODE_BOUND : NODE_TAKEN});
}

/* This exposes pointers to records that outlive a turn without a reference or a view.
 *
 * A move adds to the queue of a busy search, and the node takes turns until that is empty. Unlike a node's
 * own passes, these moves never end, so such turns must not cause more of them. */
static void move_records(const struct node *node, bool had_only_ticks) {
  enum { OPERATIONS = 8 }; /* a whole pass in each turn would make the simulator much slower */
  struct store *store = (struct store *)(uintptr_t)replica_store(node_replica(node));
  if (had_only_ticks && store_has_search_work(store)) return;
  store_defragment_step(store, &(struct slab_mover){.moves_all = true}, OPERATIONS, UINT32_MAX);
}

static void finish_turn(struct world *w, int node, bool had_only_ticks) {
  struct process *p = &w->processes[node];
  room_measure(w, node);
  carry_out_all(w, node);
  while (!p->exited && p->bind_report != BIND_NOTHING) {
    tell_bind(w, node);
    carry_out_all(w, node);
  }
  if (w->options.moves_records) move_records(p->node, had_only_ticks);
  check_process(w, node);
  if (!p->exited) {
    if (directory_note_commit(w, node) == DIRECTORY_FAILED) process_disk_failed(w, node);
    return;
  }
  world_trace(w, node, "has ended");
  scrub_after_exit(w, node);
  stream_process_ended(w, node, false);
  if (w->holder == node) process_free_address(w);
  world_disk_crash(w, node, false);
  process_free(p);
  if (p->restarts && !p->copy_would_fork) world_start(w, node);
}

void process_turn(struct world *w, int node) {
  struct process *p = &w->processes[node];
  const uint64_t wanted = 1 + world_dice(w, INPUTS_PER_TURN_MAX);
  uint64_t fed = 0, ticks_n = 0;
  p->turn_due = false;
  if (p->paused) return;
  p->turns++;
  while (fed < wanted && feed_one(w, node, &ticks_n)) fed++;
  if (fed > 0 && w->options.names) names_look_up(w, node);
  if (fed > 0) finish_turn(w, node, ticks_n == fed);
  if (fed == wanted) process_poke(w, node); /* there may be more */
}

/* ---- Processes ---- */

static void fill_random(struct world *w, uint8_t *at, size_t n) {
  for (size_t i = 0; i < n; i++) at[i] = (uint8_t)random_next(&w->random);
}

/* With a disk, who was here before, if anybody was; else somebody new. */
static bool find_identity(struct world *w, int node) {
  struct process *p = &w->processes[node];
  if (w->options.durable && !world_disk_start(w, node)) return false;
  if (!w->options.durable) p->disk.id = random_next(&w->random) | 1;
  p->id = p->disk.id;
  return true;
}

/* Its election address, where each has one. */
static struct address peer_address(int node) {
  return world_local((uint16_t)(PEERS_PORT + node));
}

/* Three come together without a word. */
static uint32_t voters_expected(const struct world *w) {
  const struct world_options *options = &w->options;
  const int voters = options->nodes - options->has_standby;
  const bool is_to_tell = options->expect == 0 && !options->untold && !options->peers && voters != 3;
  return is_to_tell ? (uint32_t)voters : options->expect;
}

static void fill_options(struct world *w, int node, struct node_options *options) {
  struct process *p = &w->processes[node];
  p->has_tls = (w->options.tls >> node & 1) != 0;
  *options = (struct node_options){.id = p->id,
                                   .start = w->options.durable ? p->disk.directory.started : p->incarnation,
                                   .seed = random_next(&w->random),
                                   .udp = p->udp,
                                   .http = p->http,
                                   .chunk_bytes_max = w->options.chunk_bytes_max,
                                   .operations_per_turn = w->options.operations_per_turn,
                                   .slice_units = w->options.slice_units,
                                   .deletions_max = w->options.deletions_max,
                                   .resident_bytes = w->options.resident_bytes,
                                   .key_bytes_max = w->options.key_bytes_max,
                                   .wall_ms = world_wall_ms(w),
                                   .level = (w->options.older >> node & 1) != 0 ? PROTOCOL_OLDEST_PEER : 0,
                                   .durable = w->options.durable};
  if (w->options.slice_units > 0) { /* the few small requests of such a run must wait for each other too */
    options->job_slots_max = 2;
    options->reservation_bytes_max = 1;
  }
  options->settings = (struct node_settings){.election = world_election(),
                                             .expect = voters_expected(w),
                                             .is_standby = world_is_standby(w, node),
                                             .heartbeat_ms = HEARTBEAT_MS,
                                             .election_timeout_ms = ELECTION_TIMEOUT_MS,
                                             .document_bytes_max = w->options.document_bytes_max,
                                             .compact_bytes = w->options.compact_bytes,
                                             .connections_max = w->options.connections_max,
                                             .follower_writes = w->options.follower_writes,
                                             .has_tls = p->has_tls};
  if (w->options.names) {
    names_fill(w, node, &options->settings);
  } else if (w->options.has_clones) {
    const int original = original_of(w, node);
    options->settings.election = p->udp;
    options->settings.peers.n = (size_t)w->options.nodes / 2;
    for (int i = 0; i < w->options.nodes / 2; i++)
      options->settings.peers.at[i] =
          peer_address(w->lists_originals && i != original ? i : i + node - original);
    if (world_is_standby(w, node)) options->settings.peers.at[options->settings.peers.n++] = p->udp;
  } else if (w->options.peers) {
    options->settings.election = p->udp;
    options->settings.peers.n = (size_t)world_listed_peers(w, node);
    for (int i = 0; i < world_listed_peers(w, node); i++) options->settings.peers.at[i] = peer_address(i);
  }
  memcpy(options->token, p->token, sizeof options->token);
  fill_random(w, options->store_key, sizeof options->store_key);
  fill_random(w, options->entropy, sizeof options->entropy);
  memcpy(options->secret, world_secret(), sizeof options->secret);
}

static void reset(struct world *w, int node) {
  struct process *p = &w->processes[node];
  p->incarnation = ++w->processes_made;
  p->udp = w->options.peers ? peer_address(node) : world_local((uint16_t)(20000 + p->incarnation % 40000));
  if (w->options.names) names_move(w, node);
  fill_random(w, p->token, sizeof p->token);
  p->paused = p->stopping = p->http_open = p->http_closed = p->turn_due = p->exited = p->powerless = false;
  p->wake_ms = UINT64_MAX;
  p->copy_would_fork = false;
  p->memory_told = 0;
  p->handed_ms = p->memory.measured_ms = 0;
  p->bind_report = BIND_NOTHING;
  p->log.n = 0;
  p->events = 0;
  p->checked = (struct checked){0};
}

/* As the shell does, unless another process has it meanwhile. */
static void take_former_port(struct world *w, int node, const struct node_restored *restored) {
  struct process *p = &w->processes[node];
  const struct address former = node_restored_udp(restored, p->id);
  if (w->options.peers || former.port == 0 || (p->incarnation % FORMER_PORT_TAKEN == 0 && !w->stranger_waits))
    return;
  for (int i = 0; i < w->options.nodes; i++)
    if (i != node && w->processes[i].node != NULL && address_equal(&w->processes[i].udp, &former)) return;
  p->udp = former;
}

void world_start(struct world *w, int node) {
  struct process *p = &w->processes[node];
  struct node_options options;
  struct node_restored restored;
  char name[] = {(char)('a' + original_of(w, node)), '\0'};
  WORLD_CHECK(w, p->node == NULL);
  reset(w, node);
  if (!find_identity(w, node)) return;
  fill_options(w, node, &options);
  options.name = name;
  if (w->options.durable && directory_restore(&p->disk.directory, &restored)) {
    options.restored = &restored;
    take_former_port(w, node, &restored);
    options.udp = p->udp;
  }
  durable_begin(w, node);
  AS_NODE(w, node, p->node = node_new(&options, process_ms(w, node)));
  directory_started(&p->disk.directory);
  scrub_begin(w, node);
  world_trace(w, node, "is started with id %016" PRIx64 "%s", p->id,
              options.restored != NULL ? ", and what was on its disk" : "");
  stream_process_is_back(w, node);
  process_step(w, node, (struct node_event){.type = NODE_START});
  finish_turn(w, node, false);
}

void world_start_all(struct world *w) {
  for (int i = 0; i < w->options.nodes; i++)
    if (w->processes[i].node == NULL) world_start(w, i);
}

static void end_process(struct world *w, int node, bool power) {
  struct process *p = &w->processes[node];
  if (w->holder == node) {
    w->holder = HOLDER_DYING;
    w->holder_incarnation = p->incarnation;
    world_schedule(w, EVENT_PORT_FREE, world_dice(w, PORT_FREE_AFTER_US_MAX))->incarnation = p->incarnation;
  }
  world_disk_crash(w, node, power);
  process_free(p);
}

void process_disk_failed(struct world *w, int node) {
  scrub_check_failure(w, node);
  stream_process_ended(w, node, true);
  end_process(w, node, world_dice(w, 3) == 0);
}

void world_kill(struct world *w, int node) {
  WORLD_CHECK(w, world_is_running(w, node));
  world_trace(w, node, "is killed");
  stream_process_ended(w, node, true);
  end_process(w, node, false);
}

void world_cut_power(struct world *w, int node) {
  WORLD_CHECK(w, world_is_running(w, node));
  world_trace(w, node, "has no power");
  stream_process_vanished(w, node);
  w->processes[node].powerless = true;
  end_process(w, node, true);
}

void world_kill_writing(struct world *w, int node, bool power) {
  WORLD_CHECK(w, world_is_running(w, node));
  w->processes[node].disk.ends = power ? ENDS_WITHOUT_POWER : ENDS_KILLED;
}

void world_wipe(struct world *w, int node) {
  WORLD_CHECK(w, !world_is_running(w, node));
  world_trace(w, node, "its data is gone");
  w->processes[node].has_lost_directory = false;
  world_forget_former(w, node);
  world_disk_wipe(&w->processes[node].disk);
}

void world_lose_directory(struct world *w, int node, bool is_gone) {
  world_trace(w, node, "its data directory is %s", is_gone ? "gone" : "back");
  w->processes[node].has_lost_directory = is_gone;
  process_step(w, node, (struct node_event){.type = NODE_FOLDER, .gone = is_gone});
  process_poke(w, node);
}

void world_hang_disk(struct world *w, int node, uint64_t ms) {
  world_trace(w, node, "its disk hangs for %" PRIu64 " ms", ms);
  w->processes[node].disk.hangs_until_us = w->now_us + ms * 1000;
}

void world_limit_disk(struct world *w, int node, uint64_t bytes) {
  if (bytes == UINT64_MAX)
    world_trace(w, node, "its disk has all room");
  else
    world_trace(w, node, "its disk has room for %" PRIu64 " bytes more", bytes);
  directory_set_room(&w->processes[node].disk.directory, bytes);
}

void world_fail_disk(struct world *w, int node) {
  world_trace(w, node, "its disk is about to fail");
  directory_fail(w, node);
}

bool world_harm_disk(struct world *w, int node) {
  WORLD_CHECK(w, !world_is_running(w, node));
  return directory_harm(w, node);
}

bool world_lose_members(struct world *w, int node) {
  WORLD_CHECK(w, !world_is_running(w, node));
  return directory_lose_members(w, node);
}

bool world_lacks_members(const struct world *w, int node) {
  return directory_lacks_members(w, node);
}

bool world_is_refused(const struct world *w, int node) {
  return w->processes[node].disk.directory.refused;
}

void world_set_drift(struct world *w, int node, int ppm) {
  WORLD_CHECK(w, w->now_us == 0);
  w->processes[node].drift_ppm = ppm;
}

void world_terminate(struct world *w, int node) {
  WORLD_CHECK(w, world_is_running(w, node));
  world_trace(w, node, "is told to stop");
  w->processes[node].stopping = true;
  scrub_before_stop(w, node);
  process_step(w, node, (struct node_event){.type = NODE_STOP});
  finish_turn(w, node, false);
}

void world_pause(struct world *w, int node) {
  WORLD_CHECK(w, world_is_running(w, node));
  world_trace(w, node, "is stopped");
  w->processes[node].paused = true;
}

void world_resume(struct world *w, int node) {
  WORLD_CHECK(w, world_is_paused(w, node));
  world_trace(w, node, "goes on");
  w->processes[node].paused = false;
  process_poke(w, node);
}

bool world_remove(struct world *w, int leader, int node) {
  if (leader < 0 || w->processes[leader].paused || node_is_stopping(w->processes[leader].node)) return false;
  struct node *leads = w->processes[leader].node;
  struct coracle_raft_configuration next =
      *coracle_raft_latest_configuration(replica_raft(node_replica(leads)));
  struct coracle_raft_event event = {.type = CORACLE_RAFT_CONF_CHANGE, .configuration = &next};
  struct coracle_raft_member *member = coracle_raft_configuration_find(&next, w->processes[node].disk.id);
  if (member == NULL) return false;
  *member = next.members[--next.members_n];
  if (!node_step_core(leads, &event)) return false;
  world_trace(w, leader, "is to take %c out of the cluster", 'a' + node);
  finish_turn(w, leader, false);
  return true;
}

bool world_transfer(struct world *w, int from, int to) {
  if (from < 0 || from == to || !world_is_running(w, from) || w->processes[from].paused) return false;
  if (!world_is_running(w, to)) return false;
  struct node *node = w->processes[from].node;
  struct coracle_raft_event event = {.type = CORACLE_RAFT_TRANSFER, .peer = world_id(w, to)};
  if (!node_is_member(node) || node_is_stopping(node) || !node_step_core(node, &event)) return false;
  world_trace(w, from, "is to hand leadership to %c", 'a' + to);
  finish_turn(w, from, false);
  return true;
}

bool world_resize(struct world *w, int leader, uint32_t size) {
  if (leader < 0 || !world_is_running(w, leader) || w->processes[leader].paused) return false;
  struct process *p = &w->processes[leader];
  struct replica *replica = node_replica(p->node);
  if (!node_is_member(p->node) || node_is_stopping(p->node)) return false;
  if (w->order_incarnation == p->incarnation) replica_take_order_back(replica, &w->order);
  w->order = (struct replica_order){.size = size};
  w->order_incarnation = p->incarnation;
  if (!replica_give_order(replica, &w->order)) return false;
  world_trace(w, leader, "is to have %u voters", (unsigned)size);
  return true;
}

/* Of its log; NULL: it has none. */
static struct coracle_raft_entry *draw_keyed_command(struct world *w, int node) {
  const struct coracle_raft *raft = replica_raft(node_replica(w->processes[node].node));
  const uint64_t first = coracle_raft_snapshot(raft)->index + 1;
  struct coracle_raft_status status;
  coracle_raft_status(raft, process_ms(w, node), &status);
  if (status.last_index < first) return NULL;
  struct coracle_raft_entry *entry =
      world_entry(w, node, first + world_dice(w, status.last_index - first + 1));
  if (entry == NULL || entry->type != CORACLE_RAFT_COMMAND) return NULL;
  struct command command;
  struct command_once once;
  bool has_once;
  WORLD_CHECK(w, command_decode(entry->data, entry->bytes, &command, &once, &has_once) == 0);
  return has_once && command.shared_key == NULL ? entry : NULL;
}

static bool can_propose(const struct world *w, int leader) {
  return leader >= 0 && !w->processes[leader].paused && !node_is_stopping(w->processes[leader].node);
}

bool world_propose(struct world *w, int leader, const struct command *command) {
  if (!can_propose(w, leader) || node_disk_is_full(w->processes[leader].node)) return false;
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(command));
  WORLD_CHECK(w, entry != NULL);
  command_encode(command, entry->data);
  world_trace(w, leader, "is to propose a command of type %d", (int)command->type);
  replica_propose(node_replica(w->processes[leader].node), entry, 0, NULL);
  finish_turn(w, leader, false);
  return true;
}

bool world_propose_again(struct world *w, int leader) {
  if (!can_propose(w, leader)) return false;
  struct node *node = w->processes[leader].node;
  struct coracle_raft_entry *entry = draw_keyed_command(w, leader);
  if (node_disk_is_full(node) || entry == NULL) return false;
  struct coracle_raft_entry *copy = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, entry->bytes);
  WORLD_CHECK(w, copy != NULL);
  memcpy(copy->data, entry->data, entry->bytes);
  world_trace(w, leader, "is to propose entry %" PRIu64 " again", entry->index);
  replica_propose(node_replica(node), copy, 0, NULL);
  finish_turn(w, leader, false);
  return true;
}

bool world_is_running(const struct world *w, int node) {
  return w->processes[node].node != NULL;
}

bool world_is_paused(const struct world *w, int node) {
  return world_is_running(w, node) && w->processes[node].paused;
}

void world_set_port(struct world *w, int node, uint16_t port) {
  WORLD_CHECK(w, !world_is_running(w, node));
  w->processes[node].http = world_local(port);
}

struct node *world_node(struct world *w, int node) {
  WORLD_CHECK(w, world_is_running(w, node));
  return w->processes[node].node;
}

const uint8_t *world_token(struct world *w, int node) {
  return w->processes[node].token;
}

uint64_t world_id(struct world *w, int node) {
  return join_id(node_join(world_node(w, node)));
}

struct address world_http(struct world *w, int node) {
  return w->processes[node].http;
}

struct address world_udp(struct world *w, int node) {
  return w->processes[node].udp;
}

int world_holder(const struct world *w) {
  return w->holder < 0 ? -1 : w->holder;
}

void world_occupy(struct world *w, bool occupy) {
  WORLD_CHECK(w, w->holder == (occupy ? HOLDER_NOBODY : HOLDER_OTHER));
  w->holder = occupy ? HOLDER_OTHER : HOLDER_NOBODY;
}

void world_send_stranger(struct world *w) {
  w->stranger_waits = true;
  if (w->holder == HOLDER_NOBODY) process_free_address(w);
}

void world_dismiss_stranger(struct world *w) {
  w->stranger_waits = false;
  if (w->holder == HOLDER_OTHER) w->holder = HOLDER_NOBODY;
}

bool world_http_is_open(const struct world *w, int node) {
  return world_is_running(w, node) && w->processes[node].http_open;
}

bool world_has_warned(const struct world *w, int node) {
  static const char warn[] = "WARN  ", is_open[] = "WARN  anyone who can reach port ";
  const struct bytes *log = &w->processes[node].log;
  size_t warnings = 0, of_openness = 0;
  for (const uint8_t *at = log->data, *end = at + log->n; at < end; at++) {
    warnings += (size_t)(end - at) >= strlen(warn) && memcmp(at, warn, strlen(warn)) == 0;
    of_openness += (size_t)(end - at) >= strlen(is_open) && memcmp(at, is_open, strlen(is_open)) == 0;
  }
  return warnings > of_openness;
}

struct world *world_new_formed(const struct world_options *options) {
  struct world *w = world_new(options);
  world_start_all(w);
  WORLD_UNTIL(w, world_is_formed(w), 3000);
  return w;
}

bool world_has_event(const struct world *w, int node, enum event_kind kind) {
  return (w->processes[node].events & 1u << kind) != 0;
}

bool world_has_logged(const struct world *w, int node, const char *text) {
  const struct bytes *log = &w->processes[node].log;
  return log->n > 0 && memmem(log->data, log->n, text, strlen(text)) != NULL;
}
