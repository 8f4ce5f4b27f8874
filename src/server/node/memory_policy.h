/* Decides what a node does with the memory that it has. All thresholds of a shortage are here. Lower layers
 * bound their own use: connections/accounts.c, for one, has its own thresholds for clients' requests.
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

/* Free memory, in 32nds of the limit. */
enum {
  MEMORY_PARTS = 32,
  SHORT_PARTS = 6, /* the first threshold */
  FULL_PARTS = 2,  /* the second */
  OUT_PARTS = 1,   /* the third */

  /* A condition ends this far above its beginning, so it does not flap. */
  HYSTERESIS_PARTS = 1,
  SHORT_END_PARTS = SHORT_PARTS + HYSTERESIS_PARTS,
  FULL_END_PARTS = FULL_PARTS + HYSTERESIS_PARTS,

  /* While a snapshot drops the log, writes continue this far below the first threshold. */
  LOG_DROP_MARGIN_PARTS = 2,
  /* Unique indexes leave these free, so that documents can be replaced. */
  RESERVED_PARTS = FULL_END_PARTS,
  /* The copies of a large write may borrow the reserved parts, divided by this. */
  COPIES_SHARE = 2,
  /* The advice in a shortage aims beyond its end: by one part for the log of the deletions, and one for
   * sparse slabs. */
  ADVISED_PARTS = SHORT_END_PARTS + 2,
};

/* With a higher limit, the borrowed parts hold the copies of any write. */
enum { SMALL_LIMIT_BYTES = 384 * 1024 * 1024 };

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
