/* The thresholds of free memory, as a pure function.
 *
 * This is how a shortage of memory shows to users. memory_policy.h has the thresholds.
 *
 *   - Below the first (3/16 of the limit is free), writes that add data get 507, and no index is built.
 *   - Below the second (1/16), replacing a document gets 503 `busy`, and so does deleting a missing
 *     document with an idempotency key.
 *   - Below the third (1/32), a leader answers 503 `busy` to a delete with such a key, if the document has
 *     under 128 bytes. Reads, and deletes without a key, are never rejected in these states.
 *
 * After the leader has dropped its log, a follower that was out of contact needs a snapshot. The advice on
 * how much to delete assumes documents of average size.
 *
 * The cluster rejects writes only if the leader is short of memory, or if the voters with enough memory are
 * no majority.
 *
 * The values of unique indexes can take far more memory than their documents. Before each write, the leader
 * checks that the new values fit, and otherwise answers 507.
 *
 * A large write briefly needs three times its size in memory on a follower, and four times or more on the
 * leader. A follower accepts a write of over 640 KiB only when that memory is free. If the leader or a
 * majority lacks that memory, the write gets 507 or 503. This is likely only with a limit below 256 MiB.
 *
 * The log and the metrics report the limit as the memory that the node uses, plus the memory that it can
 * still get. This sum is lower than a `ulimit`, which also counts memory that is mapped but unused.
 *
 * ---- What gives way ----
 *
 * A node frees memory in this order, until it has enough. None of these steps changes a result, or the
 * effect of a write.
 *
 *   1. Slow readers, such as exports that keep many old versions of documents in memory, end with 503.
 *      While a large transaction is being applied, new list requests wait, instead of using a copy of the
 *      indexes.
 *   2. Indexes and searches that are being built are discarded, and built again later.
 *   3. Indexes leave out arrays of over 32 elements or 4 KiB. Lists examine the documents that have such
 *      arrays.
 *   4. Indexes on fields and words are evicted, the largest first. Lists scan the collection instead.
 *   5. Searches are evicted, the largest first. Queries that need them get 503.
 *   6. The node waits for memory.
 *
 * A node evicts indexes if they grow while less than 1/16 of the limit is free, or if a committed write
 * needs their memory. A full node also evicts indexes if they take more memory than the documents.
 *
 * The cache of scans counts as free memory. A node that is short of memory also remembers fewer deletions,
 * so a reader of changes that is far behind may get a reset.
 *
 * The log and `coracle status` name each evicted index and search. The node rebuilds an evicted index when
 * it fits with memory to spare. After a delay, it also tries if the index only just fits. This delay
 * doubles with each failed build.
 *
 * ---- Waiting for memory ----
 *
 * A waiting leader hands over to another voter. If it is the only voter, all writes get 503, even deletes.
 * A starting node also waits if its snapshot does not fit into memory, and answers no requests meanwhile.
 *
 * Once the data has shrunk by a sixteenth, the waiting follower discards its documents, and loads a
 * snapshot from the leader. Until a snapshot fits, the follower answers reads with 503 `not_ready`. In a
 * cluster with tokens, even `/metrics` gets 503, because the follower learns the tokens from that
 * snapshot.
 *
 * ---- After a restart ----
 *
 * A starting node must read the log into memory, so a running node always counts its log as used memory.
 *
 * After a restart, a node rebuilds its indexes and searches as long as 3/32 of the limit stays free. An
 * index that had left out long arrays includes them again only if all of them fit. The node also rebuilds
 * indexes that it had evicted, and may then reject new documents. In that case, delete an index or add
 * memory.
 *
 * With a lower limit, the node may log `the data may not fit into memory`. `coracle doctor` estimates what
 * a start needs. If the log alone does not fit, the node exits, or the kernel kills it. */
#include "node/memory_policy.h"

static enum storage_condition classify(enum storage_condition before, uint64_t max_bytes,
                                       uint64_t free_bytes) {
  static const uint64_t parts[] = {[STORAGE_MEMORY_SHORT] = SHORT_PARTS,
                                   [STORAGE_MEMORY_FULL] = FULL_PARTS,
                                   [STORAGE_MEMORY_OUT] = OUT_PARTS};
  for (enum storage_condition c = STORAGE_MEMORY_OUT; c >= STORAGE_MEMORY_SHORT; c--) {
    const uint64_t threshold_parts = before >= c ? parts[c] + HYSTERESIS_PARTS : parts[c];
    if (free_bytes < memory_parts(max_bytes, threshold_parts)) return c;
  }
  return STORAGE_FINE;
}

/* A restart also loads the documents deleted since the last snapshot. They only make the next snapshot come
 * sooner, and must not block writes: users delete to free memory. The minimum keeps snapshots apart. */
static uint64_t log_budget_bytes(const struct memory_facts *f, uint64_t free_bytes) {
  const uint64_t bytes = saturating_sub(free_bytes, f->replica.shrunk_bytes) / 4,
                 min = memory_parts(f->max_bytes, 1) / 2;
  return bytes > min ? bytes : min;
}

/* Returns the least memory that is worth a snapshot before the log's budget asks for one. Each snapshot of a
 * growing store leaves less to gain, so there are only a few. Replacements could cause them without end. */
static uint64_t log_drop_bytes_min(const struct memory_facts *f) {
  enum { BYTES_MIN = 256 * 1024, GROWING_SHARE = 8 };
  const bool grows = f->replica.grown_bytes >= f->replica.droppable_bytes / 4;
  const uint64_t bytes = memory_parts(f->max_bytes, 1) / (grows ? GROWING_SHARE : 1);
  return bytes > BYTES_MIN ? bytes : BYTES_MIN;
}

struct memory_policy memory_decide(const struct memory_policy *before, const struct memory_facts *f) {
  enum {
    CACHE_PARTS = 2, /* the most that the column cache gets */
    DELETIONS_SHARE = 128,
    LARGE_WRITES_BYTES_MAX = 64 * 1024 * 1024,
  };
  const struct replica_demand *r = &f->replica;
  const uint64_t max = f->max_bytes, part = memory_parts(max, 1);
  const uint64_t for_entries = saturating_sub(f->left_bytes, r->evicted_bytes + r->chunk_bytes);
  struct memory_policy p = {.free_bytes = saturating_sub(for_entries, r->frame_bytes)};
  p.used_bytes = saturating_sub(max, p.free_bytes + r->droppable_bytes);

  /* A node that waits for memory takes nothing more, whatever is left beside the entry that does not fit. */
  const uint64_t for_writes = r->is_waiting ? 0 : p.free_bytes;
  /* A shortage that only the log has caused ends at the threshold at which it began. */
  const enum storage_condition lasting = before->drops_log ? STORAGE_FINE : before->condition;
  const bool is_short = classify(lasting, max, for_writes) != STORAGE_FINE;
  const bool is_under_way = before->drops_log && r->is_storing_snapshot;
  const bool is_worth_dropping = is_under_way || r->droppable_bytes >= log_drop_bytes_min(f);
  const bool is_fine_without_log = classify(lasting, max, for_writes + r->droppable_bytes) == STORAGE_FINE;
  p.drops_log = is_short && is_worth_dropping && is_fine_without_log;
  /* Within the margin the condition stays fine. Beyond it, the margin does not soften the condition. */
  const uint64_t margin_bytes = p.drops_log ? part * LOG_DROP_MARGIN_PARTS : 0;
  if (classify(lasting, max, for_writes + margin_bytes) != STORAGE_FINE)
    p.condition = classify(before->condition, max, for_writes);
  const bool is_full = p.condition >= STORAGE_MEMORY_FULL;
  p.awaits_log_drop = p.drops_log && p.condition == STORAGE_MEMORY_SHORT;
  const uint64_t large_writes_bytes = smaller_of(max / 3, LARGE_WRITES_BYTES_MAX); /* a rough estimate */
  p.is_nearly_short = !is_full && p.free_bytes < part * SHORT_PARTS + large_writes_bytes;

  p.limits.log_bytes = log_budget_bytes(f, p.free_bytes);
  p.limits.image_bytes = p.condition == STORAGE_MEMORY_OUT ? 0 : f->left_bytes;
  /* The cache counts as free memory, and is gone before any write would be rejected. */
  p.limits.cache_bytes =
      is_short ? 0 : smaller_of(part * CACHE_PARTS, saturating_sub(for_writes, part * SHORT_PARTS));
  p.limits.is_short = is_short;
  p.limits.log_drop_bytes = p.drops_log ? log_drop_bytes_min(f) : p.limits.log_bytes;
  p.limits.deletions_bytes = max / DELETIONS_SHARE;

  /* Builds must not make the node reject writes. After a restart they may go down to the second threshold,
   * since the node may have been filled with its indexes in place. */
  const uint64_t for_builds =
      saturating_sub(p.free_bytes, part * (f->is_rebuilding ? FULL_END_PARTS : SHORT_END_PARTS));
  const uint64_t for_indexes = is_full ? 0 : saturating_sub(p.free_bytes, part * FULL_PARTS);
  p.account = memory_account_of(for_builds, for_indexes, saturating_sub(for_entries, part * OUT_PARTS / 2));
  p.account.is_rebuilding = f->is_rebuilding;
  return p;
}
