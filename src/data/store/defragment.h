/* Moves a store's objects out of draining slabs (base/slab.h), so that these can be released.
 *
 * A *pass* visits every tree node, and the records and claims of draining slabs, in steps. A document moves
 * as if it were replaced by an equal record: all that has its address gets the copy in the same step. Field
 * trees have only its number. Its revision and the state hash stay the same, so each node does this for
 * itself.
 *
 * Views and references keep the old record, as after a write. So a move frees nothing until the views of its
 * time are gone, and the caller must bound the memory that they keep. Skipping shared records instead would
 * never get anywhere on a node that always has some list running. */
#ifndef CORACLE_STORE_DEFRAGMENT_H
#define CORACLE_STORE_DEFRAGMENT_H

#include "base/slab.h"
#include "store/store.h"

struct defragment_result {
  size_t work;         /* in operations that would take as long */
  uint64_t kept_bytes; /* of the old records and nodes that views or references still hold */
  bool ends_pass;      /* the next step begins a new pass */
};

/* Continues the pass until it has taken about `operations`, or views keep about `kept_bytes_max` for it. */
struct defragment_result store_defragment_step(struct store *, struct slab_mover *, size_t operations,
                                               uint64_t kept_bytes_max);

#endif
