/* The part of fencing.c that the shell uses. */
#ifndef CORACLE_NODE_FENCING_H
#define CORACLE_NODE_FENCING_H

#include "base/fence.h"

struct node;
/* Returns the record for the node's present cluster. The shell fills it before NODE_START, and saves it
 * whenever it has changed. */
struct fence_record *node_fence_record(struct node *);

#endif
