/* A node's part in `coracle forget`, after which no node holds data that was deleted or overwritten before.
 *
 * 1. The disk begins a new segment with the forget's log entry, so all that was written before it lies in
 *    older segments, truncated entries and torn frames included.
 * 2. The store applies the entry, and keeps its revision. Snapshots hold that revision too.
 * 3. The replica takes a snapshot, unless the revision came with one, and drops the older entries and images.
 * 4. This file asks the disk to delete all older files, again and again until that is complete and durable.
 *
 * Each step follows from the store's revision, and may be repeated. So nothing records how far a node has
 * come: after a restart it goes through the steps again. */
#include "node/internal.h"

#include <inttypes.h>

void forget_on_restore(struct node *node) {
  if (replica_snapshot_covers_forget(node->replica))
    node->forget.logged = store_forget_revision(replica_store(node->replica));
}

void forget_on_remainder(struct node *node, enum forget_remainder remainder) {
  enum { TIDYING_POLL_MS = 50, OBSTACLE_RETRY_MS = 3000 };
  struct forget *f = &node->forget;
  const bool is_obstacle = remainder != FORGET_REMAINDER_TIDYING;
  if (remainder == FORGET_REMAINDER_HISTORY && forget_obstacle(node) != remainder)
    outbox_log(&node->outbox, NODE_LOG_WARN,
               "forget: cannot delete all of the folder 'history' in the data directory. Delete it by hand");
  if (is_obstacle) {
    f->stuck = f->deleting;
    f->obstacle = remainder;
  }
  f->deleting = f->done;
  f->retry_ms = node->outbox.now_ms + (is_obstacle ? OBSTACLE_RETRY_MS : TIDYING_POLL_MS);
}

uint64_t forget_wakeup_ms(const struct node *node) {
  return node->forget.retry_ms > node->outbox.now_ms ? node->forget.retry_ms : UINT64_MAX;
}

enum forget_remainder forget_obstacle(const struct node *node) {
  const struct forget *f = &node->forget;
  const bool is_stuck = f->stuck > f->done && f->stuck == store_forget_revision(replica_store(node->replica));
  return is_stuck ? f->obstacle : FORGET_REMAINDER_NONE;
}

bool forget_step(struct node *node) {
  struct forget *f = &node->forget;
  if (f->deleting > f->done && storage_has(&node->storage, f->sequence)) f->done = f->deleting;
  if (f->done > f->logged) {
    f->logged = f->done;
    node->view_is_shared = false;
    outbox_log(&node->outbox, NODE_LOG_INFO,
               "forget: this node has deleted its log, snapshots and history from before revision %" PRIu64,
               f->done);
    outbox_log_number(&node->outbox, "revision", f->done);
  }
  const uint64_t revision = store_forget_revision(replica_store(node->replica));
  if (revision <= f->done || !replica_snapshot_covers_forget(node->replica)) return false;
  if (f->deleting > f->done || node->outbox.now_ms < f->retry_ms) return false;
  f->deleting = revision;
  f->sequence = storage_persist_forget(&node->storage, revision);
  return true;
}
