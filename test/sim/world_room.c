/* How much memory is left for a process, and how often leaders hand over for want of room. */
#include "world_core.h"

#include <inttypes.h>

void world_limit_memory(struct world *w, int node, unsigned parts) {
  struct process *p = &w->processes[node];
  if (p->memory_parts == parts || (p->memory_parts == 0 && parts == 32)) return;
  world_trace(w, node, "has %u parts of 32 left of its memory", parts);
  p->memory_parts = parts;
  process_poke(w, node);
}

bool room_feed(struct world *w, int node) {
  enum { PART_BYTES = 1 << 30 }; /* so much that an image has room in the smallest */
  struct process *p = &w->processes[node];
  if (p->memory_told == p->memory_parts) return false;
  p->memory_told = p->memory_parts;
  process_step(w, node,
               (struct node_event){.type = NODE_MEMORY,
                                   .max_bytes = 32ull * PART_BYTES,
                                   .left_bytes = (uint64_t)p->memory_parts * PART_BYTES});
  return true;
}

void world_set_memory(struct world *w, int node, uint64_t limit_bytes, uint64_t other_bytes) {
  struct process_memory *m = &w->processes[node].memory;
  world_trace(w, node, "has allocated %" PRIu64 " KiB, and may have %" PRIu64 " of a limit of %" PRIu64,
              m->allocated_bytes / 1024, (limit_bytes - other_bytes) / 1024, limit_bytes / 1024);
  m->limit_bytes = limit_bytes;
  m->other_bytes = other_bytes;
  m->measured_ms = 0;
  if (!world_is_running(w, node) || world_is_paused(w, node)) return;
  room_measure(w, node);
  w->processes[node].wake_ms = 0; /* for the rest of that turn */
  process_poke(w, node);
}

/* As memory_watch_look() in net/machine.c does. Turns take no time here, so each may notice growth. */
void room_measure(struct world *w, int node) {
  enum { SOON_MS = 5, LOOK_MS = 500, GROWTH_SHARE = 256 };
  struct process *p = &w->processes[node];
  struct process_memory *m = &p->memory;
  if (m->limit_bytes == 0) return;
  const uint64_t bytes = m->allocated_bytes + m->other_bytes;
  const uint64_t change = bytes + m->measured_bytes - 2 * smaller_of(bytes, m->measured_bytes);
  const uint64_t due_ms = m->measured_ms + (node_wants_measurement(p->node) ? SOON_MS : LOOK_MS);
  if (process_ms(w, node) < due_ms && change < m->limit_bytes / GROWTH_SHARE) return;
  m->measured_ms = process_ms(w, node);
  m->measured_bytes = bytes;
  const uint64_t left_bytes = m->limit_bytes - smaller_of(m->limit_bytes, bytes);
  if (change >= m->limit_bytes / GROWTH_SHARE)
    world_trace(w, node, "has %" PRIu64 " KiB left", left_bytes / 1024);
  process_step(
      w, node,
      (struct node_event){.type = NODE_MEMORY, .max_bytes = m->limit_bytes, .left_bytes = left_bytes});
}

/* However many of them there are, this one leaves ten election timeouts between two. */
void room_count_handover(struct world *w, int node) {
  struct process *p = &w->processes[node];
  const uint64_t now_ms = process_ms(w, node);
  WORLD_CHECK(w, p->handed_ms == 0 || now_ms - p->handed_ms >= 10 * ELECTION_TIMEOUT_MS);
  p->handed_ms = now_ms;
  w->handovers++;
}
