/* The faults of the first phase, and their end.
 *
 * A fault is left out where the design itself says that it cannot be survived: where too few voters would
 * still have their data, and where fresh nodes that have one election address and nobody to tell them of a
 * cluster would found a second one. */
#include "faults.h"
#include "world_record.h"

/* ---- Who may be harmed ---- */

/* Nodes of no cluster, or of another one. */
static int strangers(const struct sim *s) {
  int n = 0;
  for (int i = 0; i < s->plan.nodes; i++) n += !sim_in_main(s, i);
  return n;
}

bool has_main(const struct sim *s) {
  uint8_t cluster[CLUSTER_ID_BYTES];
  return sim_main(s, cluster);
}

/* One stranger alone establishes nothing. Where each has an address of its own, none founds without the rest.
 */
static bool may_hide_the_cluster(const struct sim *s) {
  return s->plan.peers || !has_main(s) || (strangers(s) <= 1 && !strangers_arrive(s));
}

static bool is_on_a_disk(const struct sim *s, uint64_t id, int without, unsigned away) {
  for (int i = 0; i < s->world->options.nodes; i++) /* a visitor may have got a vote */
    if (s->world->processes[i].disk.id == id)
      return i != without && i != s->harmed && i != s->memberless && !world_is_old_copy(s->world, i) &&
             (away >> i & 1) == 0;
  return false;
}

/* Index of the newest configuration that the others have. */
static uint64_t newest_configuration(const struct sim *s, int without) {
  uint64_t newest = 0;
  for (int i = 0; i < s->plan.nodes; i++) {
    const struct asked_log *log = &s->world->processes[i].disk.asked;
    if (i == without || !sim_in_main(s, i) || log->configurations_n == 0) continue;
    const uint64_t index = log->configurations[log->configurations_n - 1].index;
    if (index > newest) newest = index;
  }
  return newest;
}

/* Of every configuration that anybody else may act under, a majority of the voters has its data, and is not
 * one of those. What `without` alone has may be on its way to others. */
static bool can_spare(const struct sim *s, int without, unsigned away) {
  const uint64_t newest = newest_configuration(s, without);
  for (int i = 0; i < s->plan.nodes; i++) {
    const struct asked_log *log = &s->world->processes[i].disk.asked;
    if (!sim_in_main(s, i)) continue;
    for (size_t back = 1; back <= 2 && back <= log->configurations_n; back++) {
      const struct asked_configuration *configuration = &log->configurations[log->configurations_n - back];
      size_t there = 0;
      if (i == without && configuration->index <= newest) break;
      for (size_t v = 0; v < configuration->n; v++)
        there += is_on_a_disk(s, configuration->ids[v], without, away);
      if (there <= configuration->n / 2) return false;
    }
  }
  return true;
}

/* All are here and awake. */
static bool is_calm(const struct sim *s) {
  for (int i = 0; i < s->plan.nodes; i++)
    if (!world_is_running(s->world, i) || world_is_paused(s->world, i)) return false;
  return strangers(s) == 0;
}

bool may_end(const struct sim *s, int node) {
  struct world *w = s->world;
  if (!world_is_running(w, node)) return false;
  if (s->plan.durable) return may_hide_the_cluster(s);
  return s->heal_ms == 0 && is_calm(s) && world_can_spare(w, node) && world_has_witness(w, node, false);
}

/* With memory storage one that sleeps and has no stream is given up, and its vote with it. Another that ends
 * or cannot be heard just then is one too many. */
bool may_be_cut_off(const struct sim *s) {
  return s->plan.durable ? may_hide_the_cluster(s) : is_calm(s) && s->heal_ms == 0;
}

/* There are not as many voters yet as were asked for: a leader may change that at any time. */
static bool is_resizing(const struct sim *s) {
  const struct asked_configuration *newest = NULL;
  for (int i = 0; i < s->plan.nodes; i++) {
    const struct asked_log *log = &s->world->processes[i].disk.asked;
    if (!sim_in_main(s, i) || log->configurations_n == 0) continue;
    const struct asked_configuration *last = &log->configurations[log->configurations_n - 1];
    if (newest == NULL || last->index > newest->index) newest = last;
  }
  return s->size != 0 && newest != NULL && newest->n != s->size;
}

/* A change of the voters that nobody's disk has yet may be about to count on a node that can be spared now.
 */
bool may_count_on_all(const struct sim *s) {
  enum { CHANGING_MS = 5000 };
  return is_resizing(s) || (s->resized_ms != 0 && world_now_ms(s->world) - s->resized_ms < CHANGING_MS);
}

/* What it lacks only others have: until it has that again, nobody else is to lose data. */
static bool has_old_copy(const struct sim *s) {
  for (int i = 0; i < s->plan.nodes; i++)
    if (world_is_old_copy(s->world, i)) return true;
  return false;
}

bool may_wipe(const struct sim *s, int node) {
  if (may_count_on_all(s) || has_old_copy(s)) return false;
  return has_main(s) && strangers(s) == 0 && s->foreign < 0 && s->removed < 0 && can_spare(s, node, 0);
}

/* ---- Processes ---- */

void restart_later(struct sim *s, int node) {
  s->restart_ms[node] = world_now_ms(s->world) + (happens(s, 40) ? sim_dice(s, 100) : sim_dice(s, 8000));
  s->resume_ms[node] = 0;
}

static void start(struct sim *s, int node) {
  const bool was_started = s->world->processes[node].incarnation > 0;
  if (s->plan.upgrades && was_started) s->world->options.older &= ~(1u << node);
  if (s->plan.tls != 0 && was_started && happens(s, 20)) s->world->options.tls ^= 1u << node;
  if (happens(s, 12))
    world_set_port(s->world, node, (uint16_t)(9000 + sim_dice(s, 1000) * 8 + (uint64_t)node));
  s->restart_ms[node] = s->resume_ms[node] = 0;
  world_start(s->world, node);
}

uint64_t draw_long_ms(struct sim *s) {
  enum { LONG_MS = 40000 };
  return s->plan.long_percent > 0 && happens(s, s->plan.long_percent) ? sim_dice(s, LONG_MS) : 0;
}

static void kill_node(struct sim *s, int node, bool power) {
  (power ? world_cut_power : world_kill)(s->world, node);
  restart_later(s, node);
  if (power) s->restart_ms[node] += draw_long_ms(s);
}

/* Some time later, when others may be gone. */
static bool may_end_soon(const struct sim *s) {
  return s->plan.durable && (s->plan.peers || (has_main(s) && may_hide_the_cluster(s)));
}

static bool kill_one(struct sim *s, int node, bool power) {
  if (!may_end(s, node)) return false;
  if (may_end_soon(s) && happens(s, 60))
    world_kill_writing(s->world, node, power);
  else
    kill_node(s, node, power);
  return true;
}

/* All nodes of a host are without power together, now and then. */
static bool cut_power(struct sim *s, int node) {
  bool any = false;
  if (!s->plan.durable || happens(s, 60)) return kill_one(s, node, true);
  for (int i = 0; i < s->plan.nodes; i++) any = kill_one(s, i, true) || any;
  return any;
}

static bool terminate(struct sim *s, int node) {
  if (!may_end(s, node) || world_is_paused(s->world, node)) return false;
  world_terminate(s->world, node);
  restart_later(s, node);
  if (s->restart_ms[node] < world_now_ms(s->world) + 1500)
    s->restart_ms[node] += 1500; /* it takes a second */
  return true;
}

static bool pause_node(struct sim *s, int node) {
  struct world *w = s->world;
  if (!world_is_running(w, node) || world_is_paused(w, node)) return false;
  if (!may_be_cut_off(s)) return false;
  world_pause(w, node);
  s->resume_ms[node] =
      world_now_ms(w) + 100 + (happens(s, 15) ? sim_dice(s, 30000) : sim_wait_ms(s, ELECTION_TIMEOUT_MS));
  return true;
}

static bool storm(struct sim *s) {
  if (!may_hide_the_cluster(s)) return false;
  for (int i = 0; i < s->plan.nodes; i++) {
    if (!world_is_running(s->world, i)) continue;
    world_kill(s->world, i);
    s->storms_left[i] = 2;
    s->restart_ms[i] = world_now_ms(s->world) + sim_dice(s, ELECTION_TIMEOUT_MS / 3);
    s->resume_ms[i] = 0;
  }
  return true;
}

static void storm_again(struct sim *s, int node) {
  s->storms_left[node]--;
  world_kill(s->world, node);
  s->restart_ms[node] = world_now_ms(s->world) + sim_dice(s, ELECTION_TIMEOUT_MS / 4);
}

void begin_anew(struct sim *s, int node) {
  if (world_is_running(s->world, node)) world_kill(s->world, node);
  world_wipe(s->world, node);
  restart_later(s, node);
}

static bool wipe(struct sim *s, int node) {
  if (!may_wipe(s, node)) return false;
  begin_anew(s, node);
  return true;
}

/* Somebody puts the wrong disk into a machine, and notices some time later. */
static bool make_foreign(struct sim *s, int node) {
  if (s->foreign >= 0 || !may_wipe(s, node)) return false;
  if (world_is_running(s->world, node)) world_kill(s->world, node);
  world_wipe(s->world, node);
  world_make_foreign(s->world, node, 1 + (int)sim_dice(s, 3));
  s->foreign = node;
  restart_later(s, node);
  return true;
}

static bool is_in_foreign(const struct sim *s, int node) {
  const struct process *p = &s->world->processes[node];
  const uint8_t *own = p->node != NULL ? join_cluster(node_join(p->node)) : p->disk.cluster;
  struct cluster_record **record;
  for (size_t i = 0; (record = queue_at(&s->world->clusters, i)) != NULL; i++)
    if ((*record)->foreign && memcmp((*record)->id, own, CLUSTER_ID_BYTES) == 0) return true;
  return false;
}

/* It may have taken others in: who had nothing yet of the cluster that it was to belong to joins the one that
 * it hears. */
static void end_foreign(struct sim *s) {
  const int node = s->foreign;
  if (node < 0) return;
  s->foreign = -1;
  begin_anew(s, node);
  for (int i = 0; i < s->plan.nodes; i++)
    if (is_in_foreign(s, i)) begin_anew(s, i);
}

/* Somebody takes a node out of the cluster, the leader perhaps. It stays out until its data is deleted. Not a
 * visitor: it would not come back, and stay a member if the change was lost. */
static bool remove_one(struct sim *s, int node) {
  if (node == s->plan.nodes || !may_wipe(s, node) || !world_remove(s->world, world_leader(s->world), node))
    return false;
  s->removed = node;
  s->rejoin_ms = world_now_ms(s->world) + 500 + sim_wait_ms(s, 3000);
  return true;
}

/* The change may have been lost with its leader: then the node is a member as before. Where it cannot be
 * spared just now it is tried again later: it may stay out for good otherwise. */
static void end_removed(struct sim *s) {
  const int node = s->removed;
  s->rejoin_ms = world_now_ms(s->world) + 500;
  const int others = strangers(s) - !sim_in_main(s, node); /* it may know little of its cluster */
  if (others > 0 || !can_spare(s, node, 0)) return;
  s->removed = -1;
  s->rejoin_ms = 0;
  if (world_is_running(s->world, node)) world_kill(s->world, node);
  world_wipe(s->world, node);
  restart_later(s, node);
}

/* Somebody who looks first: of two voters none can be lost. */
static bool resize(struct sim *s) {
  if (!has_main(s) || s->harmed >= 0 || strangers(s) > 0 || has_old_copy(s)) return false;
  const uint32_t size = 1 + (uint32_t)sim_dice(s, (uint64_t)s->plan.nodes);
  s->resized_ms = world_now_ms(s->world);
  if (!world_resize(s->world, world_leader(s->world), size)) return false;
  s->size = size;
  return true;
}

/* ---- Disks ---- */

/* Its process ends itself soon. */
static bool fail_disk(struct sim *s, int node) {
  if (!may_end_soon(s)) return false;
  world_fail_disk(s->world, node);
  return true;
}

/* It may have to be started with an empty disk, so it must be one that can be spared. */
static bool damage(struct sim *s, int node) {
  if (!may_wipe(s, node)) return false;
  if (world_is_running(s->world, node)) kill_node(s, node, happens(s, 50));
  if (!world_harm_disk(s->world, node)) return false;
  s->harmed = node;
  return true;
}

/* It follows and votes, and leads nobody until it has written another snapshot. */
static bool lose_members(struct sim *s, int node) {
  if (s->memberless >= 0 || !may_wipe(s, node)) return false;
  if (world_is_running(s->world, node)) kill_node(s, node, happens(s, 50));
  if (world_lose_members(s->world, node)) s->memberless = node;
  return s->memberless >= 0;
}

/* A damaged disk is emptied by whoever looks after it; anything else passes. */
static void start_failed(struct sim *s, int node) {
  if (world_is_refused(s->world, node)) {
    world_wipe(s->world, node);
    s->harmed = -1;
  }
  restart_later(s, node);
}

/* ---- One fault ---- */

static bool do_fault(struct sim *s, enum fault fault) {
  struct world *w = s->world;
  const int node = (int)sim_dice(s, (uint64_t)s->plan.nodes),
            other = (int)sim_dice(s, (uint64_t)s->plan.nodes);
  switch (fault) {
  case FAULT_KILL:
    return kill_one(s, happens(s, 40) && world_leader(w) >= 0 ? world_leader(w) : node, false);
  case FAULT_POWER:
    return cut_power(s, node);
  case FAULT_TERMINATE:
    return terminate(s, node);
  case FAULT_PAUSE:
    return pause_node(s, happens(s, 30) && world_leader(w) >= 0 ? world_leader(w) : node);
  case FAULT_HANG:
    world_hang_disk(w, node, happens(s, 20) ? sim_dice(s, 30000) : sim_dice(s, 3000));
    return true;
  case FAULT_PARTITION:
    return part(s, node);
  case FAULT_CUT:
    if (node == other || (!s->plan.durable && !may_be_cut_off(s))) return false;
    world_cut(w, node, other);
    return true;
  case FAULT_STORM:
    return storm(s);
  case FAULT_WIPE:
    return wipe(s, node);
  case FAULT_FOREIGN:
    if (s->foreign < 0) return make_foreign(s, node);
    end_foreign(s);
    return true;
  case FAULT_WEATHER:
    set_weather(s);
    return true;
  case FAULT_TRANSFER:
    return world_transfer(w, world_leader(w), node);
  case FAULT_REMOVE:
    return remove_one(s, happens(s, 30) && world_leader(w) >= 0 ? world_leader(w) : node);
  case FAULT_FULL:
    return fill_disk(s, node);
  case FAULT_IO:
    return fail_disk(s, node);
  case FAULT_DAMAGE:
    return damage(s, node);
  case FAULT_SLOW:
    return slow_down(s, node, other);
  case FAULT_STRANGER:
    return has_main(s) && strangers_hold(s);
  case FAULT_VISITOR:
    /* One that hears nobody founds a cluster of its own. */
    return has_main(s) && is_calm(s) && s->heal_ms == 0 && world_leader(w) >= 0 && strangers_visit(s);
  case FAULT_RESIZE:
    return resize(s);
  case FAULT_AGAIN:
    return world_propose_again(w, world_leader(w));
  case FAULT_MEMBERS:
    return lose_members(s, node);
  case FAULT_COPY:
    return copy_disk(s, node);
  case FAULT_MEMORY:
    return fill_memory(s, node);
  case FAULT_PORT:
    return close_port(s, happens(s, 50) && world_leader(w) >= 0 ? world_leader(w) : node);
  case FAULT_INDEX:
    return change_index_in_storm(s, node);
  case FAULT_DROP:
    return drop_and_fill(s);
  case FAULT_FORGET:
    return forget_in_storm(s);
  case FAULT_SENDER:
    return lose_sender(s);
  case FAULT_STANDBY:
    return harm_standby(s);
  case FAULT_LOSS:
    return plan_loss(s, node);
  case FAULTS_N:
    break;
  }
  return false;
}

/* ---- Time ---- */

void faults_begin(struct sim *s) {
  s->foreign = s->removed = s->harmed = s->memberless = s->confined = s->starved = -1;
  set_weather(s);
  for (int i = 0; i < FAULTS_N; i++)
    s->fault_ms[i] = s->plan.every_ms[i] > 0 ? sim_wait_ms(s, s->plan.every_ms[i]) : 0;
  for (int i = 0; i < sim_lasting_nodes(s); i++)
    s->restart_ms[i] = 1 + (happens(s, 60) ? 0 : sim_dice(s, 2000));
}

static bool is_due(const struct sim *s, uint64_t at_ms) {
  return at_ms != 0 && at_ms <= world_now_ms(s->world);
}

static void processes_due(struct sim *s) {
  for (int i = 0; i < sim_lasting_nodes(s); i++) {
    if (is_due(s, s->resume_ms[i])) {
      s->resume_ms[i] = 0;
      if (world_is_paused(s->world, i)) world_resume(s->world, i);
    }
    /* Its disk has failed, or its end came while that was written. */
    if (!world_is_running(s->world, i) && s->restart_ms[i] == 0 && (s->away >> i & 1) == 0)
      restart_later(s, i);
    room_due(s, i);
    if (!is_due(s, s->restart_ms[i])) continue;
    if (world_is_running(s->world, i)) { /* it is still ending */
      s->restart_ms[i] += 100;
      continue;
    }
    start(s, i);
    if (!world_is_running(s->world, i)) {
      start_failed(s, i);
      continue;
    }
    if (s->harmed == i) s->harmed = -1;
    if (s->storms_left[i] > 0 && may_hide_the_cluster(s)) storm_again(s, i);
  }
}

void faults_due(struct sim *s) {
  copies_due(s);
  loss_due(s);
  processes_due(s);
  if (s->memberless >= 0 && !world_lacks_members(s->world, s->memberless)) s->memberless = -1;
  if (is_due(s, s->heal_ms)) heal_partition(s);
  if (is_due(s, s->fast_ms)) speed_up(s);
  if (is_due(s, s->rejoin_ms)) end_removed(s);
  if (is_due(s, s->leave_ms) || (strangers_arrive(s) && world_leader(s->world) < 0)) strangers_leave(s);
  if (is_due(s, s->stranger_ms)) strangers_let_go(s);
  for (int i = 0; i < FAULTS_N; i++) {
    if (!is_due(s, s->fault_ms[i])) continue;
    s->faults_n[i] += do_fault(s, (enum fault)i);
    s->fault_ms[i] = world_now_ms(s->world) + sim_wait_ms(s, s->plan.every_ms[i]);
  }
}

static void earlier(uint64_t *next_ms, uint64_t at_ms) {
  if (at_ms != 0 && at_ms < *next_ms) *next_ms = at_ms;
}

uint64_t faults_next_ms(const struct sim *s) {
  uint64_t next_ms = UINT64_MAX;
  earlier(&next_ms, s->heal_ms);
  earlier(&next_ms, s->fast_ms);
  earlier(&next_ms, s->rejoin_ms);
  earlier(&next_ms, s->leave_ms);
  if (strangers_arrive(s)) earlier(&next_ms, world_now_ms(s->world) + HEARTBEAT_MS);
  earlier(&next_ms, s->stranger_ms);
  earlier(&next_ms, copies_next_ms(s));
  earlier(&next_ms, s->loss.from_ms);
  for (int i = 0; i < FAULTS_N; i++) earlier(&next_ms, s->fault_ms[i]);
  for (int i = 0; i < sim_lasting_nodes(s); i++) {
    earlier(&next_ms, s->restart_ms[i]);
    earlier(&next_ms, s->resume_ms[i]);
    earlier(&next_ms, s->room_ms[i]);
    earlier(&next_ms, s->memory_ms[i]);
    earlier(&next_ms, s->port_ms[i]);
  }
  return next_ms;
}

/* ---- The end ---- */

/* Some stay away, as many as the cluster can do without, but not all: a visitor may have the only vote. */
static unsigned draw_away(struct sim *s) {
  const unsigned all = (1u << s->plan.nodes) - 1;
  unsigned away = 0;
  if (!s->plan.durable || !has_main(s) || strangers(s) > 0 || s->removed >= 0 || happens(s, 40)) return 0;
  if (may_count_on_all(s)) return 0;
  if ((s->plan.peers || s->plan.expect > 1) && !s->written)
    return 0; /* it may not have begun: no writes before all were in */
  for (int tries = 0; tries < s->plan.nodes; tries++) {
    const unsigned more = away | 1u << sim_dice(s, (uint64_t)s->plan.nodes);
    if (more != all && can_spare(s, -1, more)) away = more;
  }
  return away;
}

void faults_end(struct sim *s) {
  struct world *w = s->world;
  world_trace(w, 0, "all is healed");
  s->ending = true;
  if (s->foreign >= 0) end_foreign(s);
  if (s->removed >= 0) end_removed(s);
  copies_end(s);
  loss_end(s);
  if (s->stranger_ms != 0 && (strangers(s) > 0 || happens(s, 50)))
    strangers_let_go(s);
  else
    s->stranger_ms = 0; /* it stays for a while: those who know each other find each other */
  world_unblock_all(w);
  speed_up(s);
  world_set_weather(w, (struct world_weather){0});
  room_for_all(s);
  const unsigned away = s->away = draw_away(s);
  const bool restart = s->plan.durable && happens(s, 50);
  for (int i = 0; i < sim_lasting_nodes(s); i++) {
    s->storms_left[i] = 0;
    if (world_is_paused(w, i)) world_resume(w, i);
    /* A cluster that has begun without an older node is right to refuse it. So the operator upgrades it now,
     * unless it has the only copy of the data in its memory, or a vote that the majority needs. */
    const bool may_restart =
        s->plan.durable || (s->plan.nodes > 1 && (!world_is_running(w, i) || world_can_spare(w, i)));
    const bool is_too_old = (w->options.older >> i & 1) != 0 && may_restart;
    if (world_is_running(w, i) && !w->processes[i].stopping &&
        (restart || is_too_old || (away >> i & 1) != 0))
      world_kill(w, i);
    if (is_too_old && !world_is_running(w, i)) w->options.older &= ~(1u << i);
    s->restart_ms[i] = (away >> i & 1) != 0 ? 0 : world_now_ms(w) + 1 + sim_dice(s, 100);
    if (world_is_running(w, i) && !w->processes[i].stopping) s->restart_ms[i] = 0;
  }
  memset(s->fault_ms, 0, sizeof s->fault_ms);
  s->heal_ms = 0;
}

void faults_bring_back(struct sim *s) {
  for (int i = 0; i < s->plan.nodes; i++)
    if ((s->away >> i & 1) != 0) s->restart_ms[i] = world_now_ms(s->world) + 1;
  s->away = 0;
}
