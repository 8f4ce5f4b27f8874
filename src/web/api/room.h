/* Lets an endpoint ask the leader whether a long series of writes would fit. The node answers by the rules
 * with which it refuses writes. The answers take too long to compute for every view, so they are functions.
 */
#ifndef CORACLE_API_ROOM_H
#define CORACLE_API_ROOM_H

#include "store/growth.h"

struct node;

struct api_shortage {
  uint64_t bytes;        /* that the node would need in addition; 0 if the writes fit */
  const char *node_name; /* valid as long as the view */
};

struct api_room {
  /* Judges the memory of the leader and of a majority. The request frees `freed_bytes` before it writes. */
  struct api_shortage (*memory_shortage)(struct node *, const struct store_growth *, uint64_t freed_bytes);
  /* Judges the leader's disk. Followers do not report their free space. */
  struct api_shortage (*disk_shortage)(struct node *, const struct store_growth *, struct slice collection);
  /* Returns true while a node with little room writes a snapshot. Both answers assume that the writes wait
   * then: the snapshot keeps each replaced document in memory, and the log competes with it for the disk. */
  bool (*is_making_room)(const struct node *);
};

#endif
