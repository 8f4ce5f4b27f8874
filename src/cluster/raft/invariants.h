/* Checks Raft's rules after each step. invariants.c states them. */
#ifndef CORACLE_RAFT_INVARIANTS_H
#define CORACLE_RAFT_INVARIANTS_H

#include "coracle/raft.h"

/* The part of a server's state that the rules compare from one step to the next. */
struct raft_summary {
  enum coracle_raft_role role;
  uint64_t term, voted_for, leader;
  struct coracle_raft_position last, committed; /* the last entry, and the last committed one */
  uint64_t configuration_index;
  uint64_t voters[CORACLE_RAFT_MEMBERS_MAX]; /* ids */
  size_t voters_n;
};

typedef void raft_violation_handler(uint64_t server, const char *rule);

/* Turns the checks on for the whole process, before its first step. Only tests call this: the library does
 * not export it, and other modules must not use it. Returns the previous handler. */
raft_violation_handler *raft_enable_invariants(raft_violation_handler *);

/* Ends a successful step. Calls the handler for each broken rule, and does nothing without a handler. */
void raft_check_invariants(struct coracle_raft *, const struct coracle_raft_event *);

#endif
