/* The node's part in repairing a damaged segment or snapshot. disk/scrub.h describes the whole repair.
 *
 * The rule: while memory is its only sound copy, a node acknowledges nothing that it cannot store, and
 * neither exits without need nor in silence. This file rejects the writes, logs the remedy, and delays a
 * stop.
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

#include <assert.h>

enum {
  RETRY_MS = 1000,           /* the disk skips a new segment that it cannot begin */
  COMMIT_PATIENCE_MS = 5000, /* beyond an election, for the entries that the snapshot must include */
  DISK_PATIENCE_MS = 60000,  /* for one chunk of the snapshot */
  FRESH_TRY_MS = 2000,       /* a disk that is full or fails is measured and tried again within this time */
  LOG_INTERVAL_MS = 60000,   /* between two lines with the remedy */
};

void node_set_repair_state(struct node *node, const struct repair_state *state) {
  assert(state->is_needed || !state->lost_open_segment);
  node->repair.disk = *state;
}

/* ---- The two steps ---- */

/* The new segment uses up the spare, and the node takes no writes until it has another. Only the snapshot
 * frees that space again. So a node without room for the snapshot stays in its damaged segment. */
static void ask_for_segment(struct node *node) {
  const struct disk_space *space = &node->disk_space;
  if (!space->repair_needs_segment || space->repair_index != 0 || node->directory_is_gone) return;
  if (!storage_has(&node->storage, node->repair.sequence) || node->outbox.now_ms < node->repair.retry_ms)
    return;
  if (!disk_space_fits_repair(node)) return;
  node->repair.sequence = storage_begin_segment(&node->storage);
  node->repair.retry_ms = node->outbox.now_ms + RETRY_MS;
}

/* A snapshot that also begins the new segment waits for the same room. */
uint64_t repair_snapshot_index(const struct node *node) {
  const struct disk_space *space = &node->disk_space;
  if (node->directory_is_gone || space->repair_index == 0) return 0;
  return !space->repair_needs_segment || disk_space_fits_repair(node) ? space->repair_index : 0;
}

/* ---- A repair that cannot go on ---- */

/* A repair advances when a chunk of a snapshot goes to the disk, or an entry is applied that it waits for. */
static void note_progress(struct node *node) {
  struct repair *r = &node->repair;
  const uint64_t applied = smaller_of(replica_applied(node->replica), node->disk_space.repair_index);
  const bool has_moved =
      r->moved_ms == 0 || r->image_sequence != node->image_sequence || applied > r->applied;
  if (has_moved) r->moved_ms = node->outbox.now_ms;
  r->image_sequence = node->image_sequence;
  r->applied = applied;
}

static bool lacks_space(const struct node *node) {
  return node->disk_space.repair_needs_segment && disk_space_prevents_repair(node);
}

/* Returns why the repair cannot go on, as a clause; NULL: it can. That many failures are not held against it.
 */
static const char *find_obstacle(const struct node *node, uint64_t former_failures) {
  const struct repair *r = &node->repair;
  if (r->disk.failures > former_failures) return "a write has failed, or found no space";

  /* At a stop, the disk's last news may be older than the operator's remedy. */
  if (node->outbox.now_ms < r->fresh_news_ms) return NULL;
  if (r->disk.disk_fails) return "a write has failed, or found no space";
  if (lacks_space(node)) return "the disk has no space for a snapshot";

  /* With nothing on its way to the disk, only the consensus is missing. */
  const uint64_t still_ms = node->outbox.now_ms - r->moved_ms;
  const bool awaits_disk =
      !storage_has(&node->storage, node->image_sequence) || !storage_has(&node->storage, r->sequence);
  if (awaits_disk) return still_ms >= DISK_PATIENCE_MS ? "the disk hangs" : NULL;
  const uint64_t patience_ms = COMMIT_PATIENCE_MS + 2 * node->options.settings.election_timeout_ms;
  return still_ms >= patience_ms ? "the snapshot has to wait for a leader, or for a first write" : NULL;
}

static void log_remedy(struct node *node, const char *obstacle) {
  if (node->outbox.now_ms < node->repair.next_log_ms) return;
  node->repair.next_log_ms = node->outbox.now_ms + LOG_INTERVAL_MS;
  outbox_log(&node->outbox, NODE_LOG_ERROR,
             "the damaged files are not repaired yet: %s. This node may be unable to start again, so keep it "
             "running, and save the documents with 'coracle backup --stale --tokens FILE'",
             obstacle);
}

/* A repair that can go on saves the new writes too, within moments. Otherwise they would pile up behind a
 * segment that no start can find. */
static void decide_about_writes(struct node *node) {
  struct repair *r = &node->repair;
  const bool rejects_writes = r->disk.lost_open_segment && (r->disk.failures > 0 || lacks_space(node));
  if (rejects_writes == r->rejects_writes) return;

  r->rejects_writes = rejects_writes;
  disk_space_update_storage(node);
  assert(node->storage.full || !rejects_writes); /* a leader counts on that, and so does the hand-over */
  handover_consider(node);
}

bool repair_blocks_writes(const struct node *node) {
  return node->repair.rejects_writes || (node->repair.disk.disk_fails && node->storage.full);
}

/* ---- A stop ----
 *
 * The node serves as before until the repair is over, since the snapshot may need the other nodes. */

static bool is_repairing(const struct node *node) {
  return node->repair.disk.is_needed && !node->directory_is_gone;
}

bool repair_delay_stop(struct node *node) {
  struct repair *r = &node->repair;
  if (!is_repairing(node) || node->stop_deadline_ms != 0) return false;

  /* The cause of the earlier failures may be gone by now, so the repair gets one more, at once. */
  r->delays_stop = true;
  r->failures_before_stop = r->disk.failures;
  r->fresh_news_ms = node->outbox.now_ms + FRESH_TRY_MS;
  r->retry_ms = r->moved_ms = 0;
  if (node->member) replica_storage_has_room(node->replica);
  outbox_log(
      &node->outbox, NODE_LOG_WARN,
      "this node stops when it has repaired its damaged files. A second signal ends it at once, but it "
      "may then be unable to start again");
  return true;
}

static void stop_if_repair_is_over(struct node *node) {
  if (is_repairing(node)) {
    const char *obstacle = find_obstacle(node, node->repair.failures_before_stop);
    if (obstacle == NULL) return;
    outbox_log(&node->outbox, NODE_LOG_ERROR, "giving up the repair of the damaged files: %s", obstacle);
  }
  node->repair.delays_stop = false;
  node_stop(node);
}

void repair_watch(struct node *node) {
  struct repair *r = &node->repair;
  ask_for_segment(node);
  decide_about_writes(node);
  if (is_repairing(node)) {
    note_progress(node);
    const char *obstacle = find_obstacle(node, 0);
    if (obstacle != NULL && !r->delays_stop && node->stop_deadline_ms == 0) log_remedy(node, obstacle);
  } else {
    r->moved_ms = r->next_log_ms = 0;
  }
  if (r->delays_stop) stop_if_repair_is_over(node);
}
