/* The standby of a seed that has one: the node after the others. Anything may happen to it at any time, since
 * nobody depends on it. world_check.c and world_letter.c check that it never votes or leads. */
#include "faults.h"

static void cut_off(struct sim *s, int standby) {
  const bool udp = happens(s, 50);
  if (s->heal_ms == 0) s->heal_ms = world_now_ms(s->world) + 50 + sim_dice(s, 10000);
  world_trace(s->world, standby, "is cut off%s", udp ? "" : " from streams");
  for (int i = 0; i < standby; i++) {
    world_block(s->world, standby, i, udp, true);
    world_block(s->world, i, standby, udp, true);
  }
}

bool harm_standby(struct sim *s) {
  struct world *w = s->world;
  const int standby = s->plan.nodes;
  if (!world_is_running(w, standby) || world_is_paused(w, standby)) return false;
  switch (sim_dice(s, 8)) {
  case 0:
    (happens(s, 50) ? world_cut_power : world_kill)(w, standby);
    restart_later(s, standby);
    return true;
  case 1:
    world_pause(w, standby);
    s->resume_ms[standby] = world_now_ms(w) + 100 + sim_dice(s, 10000);
    return true;
  case 2:
    return fill_disk(s, standby);
  case 3:
    return fill_memory(s, standby);
  case 4:
    world_hang_disk(w, standby, sim_dice(s, 10000));
    return true;
  case 5:
    cut_off(s, standby);
    return true;
  case 6:
    return world_transfer(w, world_leader(w), standby);
  default:
    begin_anew(s, standby);
    return true;
  }
}
