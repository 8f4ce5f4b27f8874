/* Watches the node's own memory, disk and processor time, and logs shortages.
 *
 * Free memory is compared with three thresholds. Below the first, documents may not grow. Below the second,
 * they may not be replaced either. Below the third, a follower stops reading the leader's log. Below half
 * of that, a node applies no entry that adds data (replica/memory.c).
 *
 * The log counts as used memory. If a snapshot would free enough of it, the node takes one instead of
 * rejecting writes. They continue meanwhile within a margin. Beyond it a leader answers 503, and a follower
 * stops reading the leader's log, since a shortage that it reported would cause 507.
 *
 * A follower reports the condition of its disk and memory to the leader, so that the leader accepts no writes
 * that a majority could not store. */
#include "node/internal.h"

#include "store/field_index.h"
#include "store/search.h"

#include <inttypes.h>

/* ---- Memory ---- */

enum {
  MEMORY_PARTS = 32,                  /* thresholds are given in 32nds of the process's memory limit */
  MEMORY_WARNING_INTERVAL_MS = 60000, /* minimum time between two low-memory warnings */
  LOG_DROP_MARGIN_PARTS = 2, /* writes may go so far below the first threshold while the log is dropped */
  MIB = 1024 * 1024,
};

/* Each low-memory state ends at a higher threshold than it begins at, so that the state does not flap. */
static const struct {
  uint64_t begins_below, ends_from; /* free memory, in 32nds of the limit */
} memory_thresholds[] = {
    [STORAGE_MEMORY_SHORT] = {6, 7},
    [STORAGE_MEMORY_FULL] = {2, 3},
    [STORAGE_MEMORY_OUT] = {1, 2},
};

enum storage_condition classify_free_memory(enum storage_condition before, uint64_t max_bytes,
                                            uint64_t left_bytes) {
  const uint64_t part_bytes = max_bytes / MEMORY_PARTS;
  for (enum storage_condition condition = STORAGE_MEMORY_OUT; condition >= STORAGE_MEMORY_SHORT;
       condition--) {
    const uint64_t threshold = before >= condition ? memory_thresholds[condition].ends_from
                                                   : memory_thresholds[condition].begins_below;
    if (left_bytes < part_bytes * threshold) return condition;
  }
  return STORAGE_FINE;
}

uint64_t log_memory_budget_bytes(uint64_t max_bytes, uint64_t left_bytes) {
  /* A log over its memory budget triggers a full snapshot. The minimum prevents back-to-back snapshots. */
  const uint64_t min_bytes = max_bytes / (2 * MEMORY_PARTS);
  return left_bytes / 4 > min_bytes ? left_bytes / 4 : min_bytes;
}

/* The margin holds the copies of the large writes that are under way. */
static bool is_nearly_short(uint64_t max_bytes, uint64_t free_bytes) {
  enum { MARGIN_BYTES_MAX = 64 * 1024 * 1024 };
  return free_bytes < max_bytes / MEMORY_PARTS * memory_thresholds[STORAGE_MEMORY_SHORT].begins_below +
                          smaller_of(max_bytes / 3, MARGIN_BYTES_MAX);
}

static bool has_rebuilt_indexes(const struct node *node) {
  const struct store *store = replica_store(node->replica);
  struct coracle_raft_status status;
  coracle_raft_status(replica_raft(node->replica), node->outbox.now_ms, &status);
  return !replica_is_incomplete(node->replica, &status, &(uint64_t){0}) && !node->drops_log &&
         store_count_index_builds(store) + store_count_search_builds(store) == 0 &&
         !store_is_restoring_indexes(store);
}

/* Building an index must not use so much memory that the node starts to reject writes. The builds after a
 * restart may go down to the second threshold, since the node may have been filled with its indexes in place.
 */
static void set_account(struct node *node, enum storage_condition memory, uint64_t max_bytes,
                        uint64_t free_bytes) {
  const uint64_t part_bytes = max_bytes / MEMORY_PARTS;
  const enum storage_condition avoided = node->rebuilds_indexes ? STORAGE_MEMORY_FULL : STORAGE_MEMORY_SHORT;
  const uint64_t frame_bytes = replica_next_frame_bytes(node->replica);
  const uint64_t reserved[MEMORY_USES] = {
      [MEMORY_FOR_BUILDS] = frame_bytes + part_bytes * memory_thresholds[avoided].ends_from,
      [MEMORY_FOR_INDEXES] =
          memory >= STORAGE_MEMORY_FULL
              ? free_bytes
              : frame_bytes + part_bytes * memory_thresholds[STORAGE_MEMORY_FULL].begins_below,
      [MEMORY_FOR_ENTRIES] = part_bytes / 2};
  struct memory_account account = {.is_rebuilding = node->rebuilds_indexes};
  for (size_t use = 0; use < MEMORY_USES; use++)
    account.left[use] = free_bytes - smaller_of(free_bytes, reserved[use]);
  replica_set_account(node->replica, account);
  if (!node->rebuilds_indexes || !has_rebuilt_indexes(node)) return;
  node->rebuilds_indexes = false;
  set_account(node, memory, max_bytes, free_bytes);
}

/* Returns the least memory that is worth a snapshot before the log's budget asks for one. Each snapshot of a
 * growing store leaves less to gain, so there are only a few. Replacements could cause them without end. */
static uint64_t log_drop_bytes_min(const struct node *node, uint64_t max_bytes, uint64_t droppable_bytes) {
  enum { BYTES_MIN = 256 * 1024, GROWING_SHARE = 8 * MEMORY_PARTS };
  const bool grows = replica_grown_bytes(node->replica) >= droppable_bytes / 4;
  const uint64_t bytes = max_bytes / (grows ? GROWING_SHARE : MEMORY_PARTS);
  return bytes > BYTES_MIN ? bytes : BYTES_MIN;
}

/* Decides whether the log is dropped to make room for writes, and returns the condition that writes meet. */
static enum storage_condition shorten_log(struct node *node, uint64_t max_bytes, uint64_t free_bytes,
                                          uint64_t budget_bytes) {
  const uint64_t droppable_bytes = replica_droppable_bytes(node->replica);
  const uint64_t worth_bytes = log_drop_bytes_min(node, max_bytes, droppable_bytes);
  /* A shortage that only the log has caused ends at the threshold at which it began. */
  const enum storage_condition before = node->drops_log ? STORAGE_FINE : node->memory;
  const bool is_short = classify_free_memory(before, max_bytes, free_bytes) != STORAGE_FINE;
  const bool is_under_way = node->drops_log && replica_is_storing_snapshot(node->replica);
  node->drops_log = is_short && (is_under_way || droppable_bytes >= worth_bytes) &&
                    classify_free_memory(before, max_bytes, free_bytes + droppable_bytes) == STORAGE_FINE;
  replica_shorten_log(node->replica, node->drops_log ? worth_bytes : is_short ? budget_bytes : UINT64_MAX);

  const uint64_t margin_bytes = node->drops_log ? max_bytes / MEMORY_PARTS * LOG_DROP_MARGIN_PARTS : 0;
  if (classify_free_memory(before, max_bytes, free_bytes + margin_bytes) == STORAGE_FINE) return STORAGE_FINE;
  return classify_free_memory(node->memory, max_bytes, free_bytes);
}

/* Whether writes only have to wait for a snapshot, so that no other node needs to know of the shortage. */
static bool waits_for_log_drop(const struct node *node) {
  return node->drops_log && node->memory == STORAGE_MEMORY_SHORT;
}

/* Logs how much memory is missing, if a snapshot from the leader has stopped with nothing left to free. */
static void log_stopped_snapshot(struct node *node, uint64_t max_bytes, uint64_t free_bytes) {
  const struct replica *replica = node->replica;
  uint64_t received;
  const uint64_t bytes = replica_incoming_image(replica, &received);
  if (bytes == 0 || !replica_is_emptied(replica) || replica_is_releasing(replica)) return;
  if (node->memory != STORAGE_MEMORY_OUT && !replica_lacks_memory(replica)) return;
  if (node->outbox.now_ms < node->next_snapshot_warning_ms) return;
  node->next_snapshot_warning_ms = node->outbox.now_ms + MEMORY_WARNING_INTERVAL_MS;
  const uint64_t used_bytes =
      max_bytes - smaller_of(max_bytes, free_bytes) + replica_incoming_rest_bytes(replica);
  const uint64_t needed_bytes =
      used_bytes / (MEMORY_PARTS - memory_thresholds[STORAGE_MEMORY_SHORT].ends_from) * MEMORY_PARTS;
  outbox_log(&node->outbox, NODE_LOG_WARN,
             "the leader's snapshot does not fit into memory: it has stopped at %" PRIu64 " of %" PRIu64
             " bytes. Give this process about %" PRIu64
             " MiB more, plus memory for indexes, or delete documents",
             received, bytes, (needed_bytes - smaller_of(needed_bytes, max_bytes)) / MIB + 1);
}

void resources_update_memory(struct node *node, uint64_t max_bytes, uint64_t left_bytes) {
  static const char *const texts[] = {
      [STORAGE_FINE] = "is no longer low",
      [STORAGE_MEMORY_SHORT] = "is low: writes that add data are rejected",
      [STORAGE_MEMORY_FULL] =
          "is nearly exhausted: writes that replace documents are rejected until the next snapshot",
      [STORAGE_MEMORY_OUT] = "is exhausted: replication from the leader is paused"};
  /* Log entries that were evicted from memory still count as used, because a restart reads the whole log back
   * in. Otherwise a node could accept more data than it can restart with. But no start loads both this
   * log and a snapshot that is to replace it. */
  const bool replaces_log = replica_is_emptied(node->replica) && !replica_is_lost(node->replica);
  const uint64_t promised_bytes =
      (replaces_log ? 0 : replica_evicted_bytes(node->replica)) + replica_next_chunk_bytes(node->replica);
  const uint64_t unpromised_bytes = left_bytes - smaller_of(left_bytes, promised_bytes);
  const uint64_t free_bytes =
      unpromised_bytes - smaller_of(unpromised_bytes, replica_next_frame_bytes(node->replica));
  /* A restart also loads the documents deleted since the last snapshot. Their size only lowers the log's
   * memory budget, so the next snapshot comes sooner. It must not block writes: users delete to free
   * memory. */
  const uint64_t free_at_restart = free_bytes - smaller_of(free_bytes, replica_shrunk_bytes(node->replica));
  const uint64_t budget_bytes = log_memory_budget_bytes(max_bytes, free_at_restart);
  const bool was_waiting = waits_for_log_drop(node);
  const enum storage_condition before = node->memory;
  /* A node that waits for memory takes nothing more, whatever is left beside the entry that does not fit. */
  const bool waits = replica_missing_bytes(node->replica) > 0;
  const enum storage_condition memory = shorten_log(node, max_bytes, waits ? 0 : free_bytes, budget_bytes);
  node->memory = memory;
  node->memory_is_nearly_short = memory <= STORAGE_MEMORY_SHORT && is_nearly_short(max_bytes, free_bytes);
  node->storage.memory_short = memory != STORAGE_FINE && !waits_for_log_drop(node);
  node->storage.memory_out = memory == STORAGE_MEMORY_OUT || waits_for_log_drop(node);
  node->memory_accepted_bytes =
      max_bytes - max_bytes / MEMORY_PARTS * memory_thresholds[STORAGE_MEMORY_SHORT].begins_below;
  node->memory_used_bytes =
      max_bytes - smaller_of(max_bytes, free_bytes + replica_droppable_bytes(node->replica));
  replica_limit_memory(node->replica, budget_bytes, memory == STORAGE_MEMORY_OUT ? 0 : left_bytes);
  replica_save_memory(node->replica, memory != STORAGE_FINE || node->drops_log, max_bytes);
  consensus_limit_windows(node, free_bytes);
  set_account(node, memory, max_bytes, unpromised_bytes);
  log_stopped_snapshot(node, max_bytes, free_bytes);
  if (memory == before && waits_for_log_drop(node) == was_waiting) return;
  /* Near the memory limit the state changes with every snapshot, so the warning is rate-limited. */
  if (node->storage.memory_short && node->outbox.now_ms >= node->next_memory_warning_ms) {
    node->next_memory_warning_ms = node->outbox.now_ms + MEMORY_WARNING_INTERVAL_MS;
    outbox_log(&node->outbox, NODE_LOG_WARN,
               "memory is low: this process is close to its limit of %" PRIu64
               " MiB. While this node is the leader, it rejects writes that add data. Delete documents or "
               "add memory",
               max_bytes / MIB);
  } else {
    outbox_log(&node->outbox, NODE_LOG_DEBUG, "memory %s", texts[memory]);
  }
}

bool node_wants_measurement(const struct node *node) {
  return replica_wants_measurement(node->replica);
}

/* Deletions do not help a follower that has run out of memory: the log leads to them through states that are
 * too large for it. So when the store has shrunk, the leader replaces its log with a snapshot. The follower
 * gets a new stream, since the old one is blocked by entries, and drops its own documents for that snapshot.
 * A standby is not worth an extra snapshot: it waits until an ordinary one has replaced the entries. */
void resources_watch_follower(struct node *node, const struct coracle_raft_status *status,
                              const struct coracle_raft_peer_status *peer, struct voter_progress *progress) {
  enum { STOPPED_MS = 5000 }; /* a shorter stop may end with the follower's own snapshot */
  const bool is_standby = coracle_raft_is_standby(replica_raft(node->replica), peer->id);
  const uint64_t now_ms = node->outbox.now_ms;
  const uint64_t discarded_index =
      is_standby ? status->first_index - 1 : replica_discarded_index(node->replica);
  if (peers_storage_of(node->peers, peer->id) != STORAGE_MEMORY_FULL || progress->has_memory_ms == 0) {
    progress->has_memory_ms = now_ms;
    progress->is_probed = false;
    return;
  }
  if (peer->match < discarded_index && progress->discarded_index != discarded_index) {
    progress->discarded_index = discarded_index;
    struct peers_event ended;
    if (peers_end_follower(node->peers, peer->id,
                           is_standby
                               ? "the standby ran out of memory, and now gets a newer snapshot"
                               : "the node ran out of memory, and now gets a snapshot of the smaller data",
                           &ended))
      consensus_heed(node, &ended);
    return;
  }
  if (is_standby || now_ms - progress->has_memory_ms < STOPPED_MS || !replica_has_shrunk(node->replica))
    return;
  /* The follower may have the whole log, and no memory to apply it. It then rejects the next entry. */
  const bool has_stopped = now_ms - progress->moved_ms >= STOPPED_MS;
  if (has_stopped || !progress->is_probed) unique_steps_propose_empty(node);
  progress->is_probed = true;
  if (has_stopped) replica_discard_log(node->replica);
}

/* ---- Disk ---- */

bool resources_report_to_leader(struct node *node) {
  const enum storage_condition before = node->logged.storage;
  enum storage_condition condition = shortage_of_storage(node);
  const bool changed = condition != before;
  node->logged.storage = condition;
  if (changed && condition == STORAGE_FULL)
    outbox_log(
        &node->outbox, NODE_LOG_WARN,
        "storage is full: as the leader, this node rejects writes until disk space is freed; reads continue");
  else if (changed && condition == STORAGE_HANGS)
    outbox_log(&node->outbox, NODE_LOG_WARN, "storage hangs: no disk write has completed for %d ms",
               STORAGE_HANGS_MS);
  else if (changed)
    outbox_log(&node->outbox, NODE_LOG_INFO, "storage %s",
               before == STORAGE_FULL ? "has free space again" : "no longer hangs");
  /* Only one condition is reported to the leader. Disk comes before memory, as it blocks more writes. */
  if (condition == STORAGE_FINE && !waits_for_log_drop(node))
    condition = node->memory == STORAGE_MEMORY_OUT ? STORAGE_MEMORY_FULL : node->memory;
  return peers_tell_storage(node->peers, condition) || changed;
}

/* ---- Processor time ---- */

void resources_detect_pause(struct node *node) {
  const uint64_t now_ms = node->outbox.now_ms, paused_ms = now_ms - node->last_awake_ms;
  const bool is_first = node->last_awake_ms == 0;
  node->last_awake_ms = now_ms;
  if (is_first || paused_ms < node->options.settings.election_timeout_ms) return;
  /* Log the pause, because the other nodes only saw this node go silent and cannot tell why. */
  outbox_log(&node->outbox, NODE_LOG_INFO,
             "this node did not run for %" PRIu64 " ms: its process was suspended or got no CPU time",
             paused_ms);
  outbox_log_number(&node->outbox, "stopped_ms", paused_ms);
}
