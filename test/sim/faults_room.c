/* Nodes that run and cannot serve: their disk is full, their memory is short, or nobody gets in at their HTTP
 * port. At the end, when all else is well, some of them are like that again, the leader mostly: then another
 * is to lead, and take writes. */
#include "faults.h"

static uint64_t draw_end_ms(struct sim *s) {
  return world_now_ms(s->world) + 100 + (happens(s, 25) ? sim_dice(s, 30000) : sim_wait_ms(s, 6000));
}

bool fill_disk(struct sim *s, int node) {
  if (s->room_ms[node] != 0) return false;
  world_limit_disk(s->world, node, happens(s, 30) ? 0 : sim_dice(s, 32768));
  s->room_ms[node] = draw_end_ms(s);
  return true;
}

bool fill_memory(struct sim *s, int node) {
  if (s->memory_ms[node] != 0) return false;
  world_limit_memory(s->world, node, happens(s, 50) ? SHORT_OF_MEMORY : OUT_OF_MEMORY);
  s->memory_ms[node] = draw_end_ms(s);
  return true;
}

/* With memory storage a member without a stream is given up when it falls silent as well. */
bool close_port(struct sim *s, int node) {
  if (node >= s->plan.nodes || s->port_ms[node] != 0 || !s->plan.durable) return false;
  world_close_port(s->world, node, true);
  s->port_ms[node] = draw_end_ms(s);
  return true;
}

static bool take_due(const struct sim *s, uint64_t *at_ms) {
  const bool is_due = *at_ms != 0 && *at_ms <= world_now_ms(s->world);
  if (is_due) *at_ms = 0;
  return is_due;
}

void room_due(struct sim *s, int node) {
  if (take_due(s, &s->room_ms[node])) world_limit_disk(s->world, node, UINT64_MAX);
  if (take_due(s, &s->memory_ms[node])) world_limit_memory(s->world, node, ENOUGH_MEMORY);
  if (take_due(s, &s->port_ms[node])) world_close_port(s->world, node, false);
}

void room_for_all(struct sim *s) {
  for (int i = 0; i < s->world->options.nodes; i++) { /* a visitor, too */
    s->memory_ms[i] = s->port_ms[i] = 0;
    world_limit_memory(s->world, i, ENOUGH_MEMORY);
    world_close_port(s->world, i, false);
  }
  world_heal_disks(s->world);
}

/* ---- The leader cannot serve, and all else is well ---- */

static int node_of(const struct sim *s, uint64_t id) {
  for (int i = 0; i < s->world->options.nodes; i++)
    if (world_is_running(s->world, i) && world_id(s->world, i) == id) return i;
  return -1;
}

static void hamper(struct sim *s, int node) {
  const uint64_t kind = sim_dice(s, s->plan.durable ? 3 : 1);
  if (kind == 0) world_limit_memory(s->world, node, happens(s, 50) ? SHORT_OF_MEMORY : OUT_OF_MEMORY);
  if (kind == 1) world_limit_disk(s->world, node, 0);
  if (kind == 2) world_close_port(s->world, node, true);
  world_trace(s->world, node, "cannot serve: %s",
              kind == 0   ? "its memory is short"
              : kind == 1 ? "its disk is full"
                          : "its HTTP port is closed");
}

/* As many voters as the others can do without; a bit for each. 0: there are too few, or some are away. */
static unsigned hamper_some(struct sim *s) {
  const int leader = world_leader(s->world);
  struct join_situation led;
  unsigned hampered = 0;
  node_situation(world_node(s->world, leader), &led);
  /* A smaller size may be in the log already, and the voters go after it. */
  const uint32_t voters = coracle_raft_configuration_voters(led.configuration),
                 size = join_size(node_join(world_node(s->world, leader)), &led);
  const uint32_t most = ((size > 0 && size < voters ? size : voters) - 1) / 2;
  uint32_t n = most > 0 ? 1 + (uint32_t)sim_dice(s, most) : 0;
  for (size_t i = 0; i < led.raft.peers_n; i++)
    if (led.raft.peers[i].voter && node_of(s, led.raft.peers[i].id) < 0) return 0;
  if (n > 0 && happens(s, 75)) {
    hamper(s, leader);
    hampered |= 1u << leader;
    n--;
  }
  for (size_t i = 0; i < led.raft.peers_n && n > 0; i++) {
    const int node = node_of(s, led.raft.peers[i].id);
    if (!led.raft.peers[i].voter || node == leader) continue;
    hamper(s, node);
    hampered |= 1u << node;
    n--;
  }
  return hampered;
}

/* The leader takes a write; false: there is none, it takes none, or nobody gets in there. */
static bool is_taken(struct sim *s, unsigned number) {
  enum { ANSWER_MS = 10000, FILLING_BYTES = 2000 };
  struct world *w = s->world;
  const int leader = world_leader(w);
  struct bytes body = {0};
  if (leader < 0 || (w->closed_ports >> leader & 1) != 0) return false;
  bytes_printf(&body, "{\"last\":%u,\"filling\":\"%0*u\"}", number, FILLING_BYTES, number);
  struct answer_seen answer =
      world_ask(w, leader, "PUT", "/v1/collections/c/last?wait_ms=0", (const char *)body.data, ANSWER_MS);
  const int status = answer.status;
  answer_close(&answer);
  bytes_close(&body);
  return status == 200 || status == 201;
}

/* Enough is written to use up what room a full disk has left. A port counts as closed when two checks have
 * failed, a second apart; the first hand-over may go to another whose port is closed, which nobody had
 * tried yet; and between two there are ten election timeouts. */
void serve_with_the_rest(struct sim *s) {
  enum { SERVED_MS = 40000, LOOK_MS = 20, WRITES = 50 };
  struct world *w = s->world;
  if (s->away != 0 || world_leader(w) < 0 || may_count_on_all(s)) return;
  const unsigned hampered = hamper_some(s), most = (unsigned)__builtin_popcount(hampered) + 1;
  const uint64_t before = w->handovers;
  if (s->plan.standby) hamper(s, s->plan.nodes); /* it is never one too many */
  uint64_t taken_ms = world_now_ms(w);
  for (unsigned number = 0; hampered != 0 && number < WRITES;) {
    if (is_taken(s, number)) {
      taken_ms = world_now_ms(w);
      number++;
    }
    if (world_now_ms(w) - taken_ms >= SERVED_MS)
      world_fail(w, "no write was taken for %d ms, though a majority could take it", SERVED_MS);
    sim_pass(s, LOOK_MS);
  }
  if (w->handovers - before > most)
    world_fail(w, "leadership was handed over %d times", (int)(w->handovers - before));
  room_for_all(s);
}
