/* The workload "links": the cluster must work although some links are never repaired.
 *
 * A majority, the core, has perfect links. Each link from or to another node may lose all its datagrams, its
 * streams, or both. Mostly the leader is outside the core. After a while the cluster must keep one leader,
 * and take every write. */
#include "faults.h"

enum { SETTLING_ROUNDS = 24, CHECKED_ROUNDS = 10, ROUND_MS = 1000, FORMED_MS = 20000 };

/* Returns a bit for each node that takes a write within the round. */
static unsigned write_everywhere(struct sim *s) {
  struct client clients[WORLD_NODES_MAX];
  unsigned taken = 0;
  for (int i = 0; i < s->plan.nodes; i++) {
    client_open(&clients[i], s->world, i);
    client_ask(&clients[i], "PUT", "/v1/collections/c/last", "{}");
  }
  world_run(s->world, ROUND_MS);
  for (int i = 0; i < s->plan.nodes; i++) {
    if (client_answers(&clients[i]) == 1 && client_answer(&clients[i], 0)->status / 100 == 2)
      taken |= 1u << i;
    client_close(&clients[i]);
  }
  return taken;
}

/* Returns a bit for each node outside the core. */
static unsigned break_links(struct sim *s) {
  enum { DATAGRAMS = 1, STREAMS = 2 };
  static const char *const lost[] = {NULL, "datagrams", "streams", "datagrams and streams"};
  const int n = s->plan.nodes;
  const unsigned percent = 20 + (unsigned)sim_dice(s, 60);
  const uint64_t common_kind = sim_dice(s, 4);
  unsigned outside = happens(s, 75) ? 1u << world_leader(s->world) : 0;
  while (__builtin_popcount(outside) < n / 2) outside |= 1u << sim_dice(s, (uint64_t)n);
  for (int from = 0; from < n; from++) {
    for (int to = 0; to < n; to++) {
      if (from == to || ((outside >> from | outside >> to) & 1) == 0 || !happens(s, percent)) continue;
      const uint64_t kind = common_kind != 0 ? common_kind : 1 + sim_dice(s, 3);
      world_trace(s->world, from, "loses its %s to %c for good", lost[kind], 'a' + to);
      world_block(s->world, from, to, kind & DATAGRAMS, kind & STREAMS);
    }
  }
  return outside;
}

void links_run(struct sim *s) {
  struct world *w = s->world;
  world_start_all(w);
  WORLD_UNTIL(w, world_is_formed(w), FORMED_MS);
  write_everywhere(s);
  const unsigned outside = break_links(s);
  for (int round = 0; round < SETTLING_ROUNDS; round++) {
    write_everywhere(s);
    if (round >= SETTLING_ROUNDS / 3 || !happens(s, 5)) continue;
    const int node = (int)sim_dice(s, (uint64_t)s->plan.nodes);
    world_kill(w, node);
    world_run(w, 100);
    world_start(w, node);
  }
  const int leader = world_leader(w);
  for (int round = 0; round < CHECKED_ROUNDS; round++) {
    if ((write_everywhere(s) & ~outside) == 0)
      world_fail(w, "a majority has perfect links, but none of its nodes takes a write");
    if (world_leader(w) != leader)
      world_fail(w, "a majority has perfect links, but the leader keeps changing");
  }
}
