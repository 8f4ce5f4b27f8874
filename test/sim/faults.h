/* What the files of faults share. */
#ifndef CORACLE_SIM_FAULTS_H
#define CORACLE_SIM_FAULTS_H

#include "sim.h"

enum { SHORT_OF_MEMORY = 4, OUT_OF_MEMORY = 1, ENOUGH_MEMORY = 32 }; /* see world_limit_memory() */

static inline bool happens(struct sim *s, unsigned percent) {
  return sim_dice(s, 100) < percent;
}

/* faults.c */
bool has_main(const struct sim *);
bool may_be_cut_off(const struct sim *);
/* How many vote may change just now. */
bool may_count_on_all(const struct sim *);
/* Longer than anybody's TCP remembers it well. */
uint64_t draw_long_ms(struct sim *);
/* The others can do without its process for a while. */
bool may_end(const struct sim *, int node);
/* The others can do without its data. */
bool may_wipe(const struct sim *, int node);
void begin_anew(struct sim *, int node);
void restart_later(struct sim *, int node);

/* faults_copy.c */
/* Ends its process, and starts it again after that time. */
void end_for(struct sim *, int node, uint64_t ms);
/* Ends other nodes for two seconds, until these two are needed for a majority. */
void leave_a_majority(struct sim *, int node, int leader);
/* Copies a disk; or lets the copy that there is take the disk's place. */
bool copy_disk(struct sim *, int node);
void copies_due(struct sim *);
/* When to look again; 0: there is nothing to see to. */
uint64_t copies_next_ms(const struct sim *);
void copies_end(struct sim *);

/* faults_loss.c */
/* The node's disk is to lose the end of its log, at the next suitable moment. */
bool plan_loss(struct sim *, int node);
void loss_due(struct sim *);
/* Gives up a loss that has not happened yet. */
void loss_end(struct sim *);

/* faults_network.c */
void set_weather(struct sim *);
bool part(struct sim *, int node);
void heal_partition(struct sim *);
bool slow_down(struct sim *, int from, int to);
void speed_up(struct sim *);

/* faults_room.c */
bool fill_disk(struct sim *, int node);
bool fill_memory(struct sim *, int node);
bool close_port(struct sim *, int node);
/* Ends these where their time has come. */
void room_due(struct sim *, int node);
void room_for_all(struct sim *);

/* faults_standby.c */
bool harm_standby(struct sim *);

/* faults_store.c */
bool change_index_in_storm(struct sim *, int node);
bool drop_and_fill(struct sim *);
bool lose_sender(struct sim *);
bool forget_in_storm(struct sim *);

#endif
