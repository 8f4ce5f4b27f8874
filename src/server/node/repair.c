/* The node's part in repairing a damaged segment or snapshot. disk/scrub.h describes the whole repair.
 *
 * The store has the result of every applied entry, so a new snapshot can take the place of any damaged file.
 * The disk says in struct disk_space what it needs, for as long as it needs it:
 *
 * 1. If the newest segment is damaged, the log must continue in a new one. No snapshot makes the newest
 *    segment needless.
 * 2. A snapshot must include all entries before the first sound segment. That waits until they are committed.
 *    On an idle cluster it may be the same snapshot as before, written again.
 *
 * An idle log takes the snapshot first, which also begins the new segment. A crash between the two steps then
 * leaves nothing behind the damage.
 *
 * Neither step needs a new entry in the log, so followers and standbys repair themselves as a leader does. */
#include "node/internal.h"

enum { RETRY_MS = 1000 }; /* the disk skips a new segment for which it has no room */

/* The new segment uses up the spare, and the node takes no writes until it has another. Only the snapshot
 * frees that space again. So a node without room for the snapshot stays in its damaged segment. */
void repair_watch(struct node *node) {
  const struct disk_space *space = &node->disk_space;
  if (!space->repair_needs_segment || space->repair_index != 0 || node->directory_is_gone) return;
  if (!storage_has(&node->storage, node->repair_sequence) || node->outbox.now_ms < node->repair_retry_ms)
    return;
  if (!disk_space_fits_repair(node)) return;
  node->repair_sequence = storage_begin_segment(&node->storage);
  node->repair_retry_ms = node->outbox.now_ms + RETRY_MS;
}

/* A snapshot that also begins the new segment waits for the same room. */
uint64_t repair_snapshot_index(const struct node *node) {
  const struct disk_space *space = &node->disk_space;
  if (node->directory_is_gone || space->repair_index == 0) return 0;
  return !space->repair_needs_segment || disk_space_fits_repair(node) ? space->repair_index : 0;
}
