/* The thresholds of free memory, as a pure function. */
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
