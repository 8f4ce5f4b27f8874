/* Decides what a node does with the memory that it has. All thresholds are here.
 *
 * Below the first threshold of free memory, documents may not grow. Below the second, they may not be
 * replaced either. Below the third, a follower stops reading the leader's log. Below half of that, a node
 * applies no entry that adds data (replica/memory.c).
 *
 * The log counts as used memory. If a snapshot would free enough of it, the node takes one instead of
 * rejecting writes. They continue meanwhile within a margin. Beyond it a leader answers 503, and a follower
 * stops reading the leader's log, since a shortage that it reported would cause 507. */
#ifndef CORACLE_NODE_MEMORY_POLICY_H
#define CORACLE_NODE_MEMORY_POLICY_H

#include "base/node.h"
#include "replica/replica.h"

/* Free memory, in 32nds of the limit. A condition ends one part above its beginning, so it does not flap. */
enum { MEMORY_PARTS = 32, SHORT_PARTS = 6, FULL_PARTS = 2, OUT_PARTS = 1 };

static inline uint64_t memory_parts(uint64_t max_bytes, uint64_t parts) {
  return max_bytes / MEMORY_PARTS * parts;
}

struct memory_facts {
  uint64_t max_bytes, left_bytes; /* as measured */
  bool is_rebuilding;             /* the node has restarted, and the first builds have not ended */
  struct replica_demand replica;
};

/* All zero: memory was never measured. */
struct memory_policy {
  enum storage_condition condition; /* FINE, or the shortage of memory that writes meet */
  bool drops_log;                   /* memory is short only until a snapshot has replaced the log */
  bool awaits_log_drop;             /* writes only wait for that, so no other node learns of the shortage */
  bool is_nearly_short;             /* a few large writes would cause a shortage, or a worse one */
  uint64_t free_bytes;              /* beside the evicted log, and a chunk or frame that waits */
  uint64_t used_bytes;              /* without the log that a snapshot would drop */
  struct replica_limits limits;
  struct memory_account account;
};

struct memory_policy memory_decide(const struct memory_policy *before, const struct memory_facts *);

#endif
