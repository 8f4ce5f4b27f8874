/* The part of `coracle lead` that `coracle remove` also needs. */
#ifndef CORACLE_CMD_LEAD_H
#define CORACLE_CMD_LEAD_H

#include "client/client.h"

/* Lets the leader of the view hand over to a voter of its choice, and waits until another node leads. */
bool lead_hand_over(struct client *, const struct cluster_view *);

#endif
