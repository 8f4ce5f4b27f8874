/* Nodes that go by names: each start is at another address, perhaps one that another node had before, and the
 * others hear of it when they look the name up again. */
#include "world_core.h"

#include <stdio.h>

enum {
  NAMED_PORT = 7100,     /* the first of the addresses that they move among: one more than there are nodes */
  LOOKED_UP_ONE_IN = 20, /* turns */
};

static struct address name_of(struct world *w, int node, struct host_names *names) {
  struct address key = {0};
  const char *fault;
  char text[] = "?.test:8000";
  text[0] = (char)('a' + node);
  WORLD_CHECK(w, host_name_parse(text, names, &key, &fault) == 0);
  return key;
}

void names_fill(struct world *w, int node, struct node_settings *settings) {
  settings->peers.n = (size_t)world_listed_peers(w, node);
  for (int i = 0; i < world_listed_peers(w, node); i++)
    settings->peers.at[i] = name_of(w, i, &settings->names);
  settings->election = settings->peers.at[node];
}

static bool is_free(const struct world *w, const struct address *address) {
  for (int i = 0; i < w->options.nodes; i++)
    if (w->processes[i].node != NULL && address_equal(&w->processes[i].udp, address)) return false;
  return true;
}

void names_move(struct world *w, int node) {
  struct process *p = &w->processes[node];
  do p->udp = world_local((uint16_t)(NAMED_PORT + world_dice(w, (uint64_t)w->options.nodes + 1)));
  while (!is_free(w, &p->udp));
  memset(p->resolved, 0, sizeof p->resolved);
}

void names_look_up(struct world *w, int node) {
  struct process *p = &w->processes[node];
  struct host_names names = {0};
  for (int i = 0; i < w->options.nodes; i++) {
    const struct address *now = &w->processes[i].udp;
    if (i == node || now->family == ADDRESS_NONE || address_equal(now, &p->resolved[i])) continue;
    if (world_dice(w, LOOKED_UP_ONE_IN) != 0) continue;
    p->resolved[i] = *now;
    process_step(w, node,
                 (struct node_event){.type = NODE_RESOLVED, .name = name_of(w, i, &names), .from = *now});
  }
}
