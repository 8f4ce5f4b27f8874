/* With --log-requests, a follower logs a line for each write that it applies. */
#ifndef CORACLE_NODE_WRITE_LOG_H
#define CORACLE_NODE_WRITE_LOG_H

#include "replica/replica.h"

/* The callback replica_options.on_applied. Its argument is the struct node. */
void write_log_on_applied(void *argument, const struct coracle_raft_entry *, const struct store_result *);

#endif
