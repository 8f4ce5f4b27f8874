/* Faults around the store: indexes that are declared while memory is short, a collection that is dropped
 * beside the clients' writes, a forget, and a leader that is lost while it sends a snapshot. */
#include "faults.h"

#include <stdio.h>

/* The leader, if it may be given commands; else -1. */
static int writing_leader(struct sim *s) {
  const int leader = world_leader(s->world);
  return leader >= 0 && s->written && sim_in_main(s, leader) ? leader : -1;
}

/* Gives some commands the higher limits, a caseless order or a search. */
static void vary_command(const struct replica *leader, struct command *command) {
  const bool declares = command->type == COMMAND_DECLARE_INDEX;
  const uint64_t choice = replica_applied(leader) % 4;
  if (choice == 0 && declares) command->has_high_limits = true;
  if (choice == 1 && declares) command->type = COMMAND_DECLARE_CASELESS_ORDER;
  if (choice == 2) {
    command->type = declares ? COMMAND_DECLARE_SEARCH : COMMAND_REMOVE_SEARCH;
    /* The field is a JSON pointer, since the model would take "v":1 for the value of a client. */
    static const char *const declarations[] = {"{\"fields\":{\"/v\":1},\"language\":\"none\"}",
                                               "{\"fields\":{\"/v\":2},\"language\":\"none\"}"};
    if (declares) command->body = slice_of(declarations[replica_applied(leader) / 4 % 2]);
  }
}

bool change_index_in_storm(struct sim *s, int node) {
  struct command command = {.type = happens(s, 70) ? COMMAND_DECLARE_INDEX : COMMAND_REMOVE_INDEX,
                            .collection = slice_of(happens(s, 50) ? "c" : "bulk"),
                            .id = slice_of("v")};
  if (happens(s, 30)) fill_memory(s, node);
  const int leader = writing_leader(s);
  if (leader >= 0) vary_command(node_replica(world_node(s->world, leader)), &command);
  return world_propose(s->world, leader, &command);
}

/* The name is written again at once, and some of the same ids. */
bool drop_and_fill(struct sim *s) {
  enum { DOCUMENTS_MAX = 80 }; /* more than a leaf of the store's tree has */
  const struct slice collection = slice_of("bulk");
  struct command puts[DOCUMENTS_MAX];
  char ids[DOCUMENTS_MAX][4];
  const size_t n = 1 + sim_dice(s, happens(s, 20) ? DOCUMENTS_MAX : DOCUMENTS_MAX / 8);
  for (size_t i = 0; i < n; i++) {
    snprintf(ids[i], sizeof ids[i], "%u", (unsigned)i);
    puts[i] = (struct command){
        .type = COMMAND_PUT, .collection = collection, .id = slice_of(ids[i]), .body = slice_of("{}")};
  }
  const struct command drop = {.type = COMMAND_DROP, .collection = collection},
                       fill = {.type = COMMAND_BATCH, .operations = puts, .operations_n = n};
  return world_propose(s->world, writing_leader(s), &drop) &&
         world_propose(s->world, writing_leader(s), &fill);
}

bool forget_in_storm(struct sim *s) {
  const int leader = writing_leader(s);
  if (leader < 0) return false;
  return world_propose(s->world, leader, &(struct command){.type = COMMAND_FORGET});
}

/* First a follower that receives a snapshot runs out of memory, and drops its documents. The next time, its
 * leader ends or hands over. */
bool lose_sender(struct sim *s) {
  struct world *w = s->world;
  const int leader = world_leader(w);
  for (int i = 0; i < s->plan.nodes && leader >= 0; i++) {
    uint64_t received;
    if (i == leader || !world_is_running(w, i)) continue;
    if (replica_incoming_image(node_replica(world_node(w, i)), &received) == 0) continue;
    if (s->starved != i) {
      s->starved = i;
      world_limit_memory(w, i, OUT_OF_MEMORY);
      s->memory_ms[i] = world_now_ms(w) + 2 * HEARTBEAT_MS;
      return false;
    }
    s->starved = -1;
    if (!may_end(s, leader)) return world_transfer(w, leader, (int)sim_dice(s, (uint64_t)s->plan.nodes));
    world_kill(w, leader);
    restart_later(s, leader);
    return true;
  }
  return false;
}
