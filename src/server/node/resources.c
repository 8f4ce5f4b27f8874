/* Watches the node's own memory, disk and processor time, and logs shortages.
 *
 * A follower reports the condition of its disk and memory to the leader, so that the leader accepts no writes
 * that a majority could not store. */
#include "node/internal.h"

#include "store/field_index.h"

#include <inttypes.h>

/* ---- Memory ---- */

enum { MEMORY_WARNING_INTERVAL_MS = 60000, MIB = 1024 * 1024 };

static bool has_rebuilt_indexes(const struct node *node) {
  const struct store *store = replica_store(node->replica);
  struct coracle_raft_status status;
  coracle_raft_status(replica_raft(node->replica), node->outbox.now_ms, &status);
  return !replica_is_incomplete(node->replica, &status, &(uint64_t){0}) && !node->memory.drops_log &&
         store_count_index_builds(store) == 0 && !store_is_restoring_indexes(store);
}

/* Notes how much memory is missing, if a snapshot from the leader has stopped with nothing left to free. */
static void note_stopped_snapshot(struct node *node, uint64_t max_bytes) {
  const struct replica *replica = node->replica;
  uint64_t received;
  const uint64_t bytes = replica_incoming_image(replica, &received);
  node->snapshot_missing_bytes = 0;
  if (bytes == 0 || !replica_is_emptied(replica) || replica_is_releasing(replica)) return;
  if (node->memory.condition != STORAGE_MEMORY_OUT && !replica_lacks_memory(replica)) return;
  const uint64_t used_bytes =
      saturating_sub(max_bytes, node->memory.free_bytes) + replica_incoming_rest_bytes(replica);
  const uint64_t needed_bytes = used_bytes / (MEMORY_PARTS - SHORT_END_PARTS) * MEMORY_PARTS;
  node->snapshot_missing_bytes = 1 + saturating_sub(needed_bytes, max_bytes);
  if (node->outbox.now_ms < node->next_snapshot_warning_ms) return;
  node->next_snapshot_warning_ms = node->outbox.now_ms + MEMORY_WARNING_INTERVAL_MS;
  outbox_log(&node->outbox, NODE_LOG_WARN,
             "the leader's snapshot does not fit into memory: it has stopped at %" PRIu64 " of %" PRIu64
             " bytes. Give this process about %" PRIu64
             " MiB more, plus memory for indexes, or delete documents",
             received, bytes, node->snapshot_missing_bytes / MIB + 1);
}

static void log_condition(struct node *node, uint64_t max_bytes) {
  static const char *const texts[] = {
      [STORAGE_FINE] = "is no longer low",
      [STORAGE_MEMORY_SHORT] = "is low: writes that add data are rejected",
      [STORAGE_MEMORY_FULL] =
          "is nearly exhausted: writes that replace documents are rejected until the next snapshot",
      [STORAGE_MEMORY_OUT] = "is exhausted: replication from the leader is paused"};
  /* Near the memory limit the state changes with every snapshot, so the warning is rate-limited. */
  if (node->storage.memory_short && node->outbox.now_ms >= node->next_memory_warning_ms) {
    node->next_memory_warning_ms = node->outbox.now_ms + MEMORY_WARNING_INTERVAL_MS;
    outbox_log(&node->outbox, NODE_LOG_WARN,
               "memory is low: this process is close to its limit of %" PRIu64
               " MiB. While this node is the leader, it rejects writes that add data. Delete documents or "
               "add memory",
               max_bytes / MIB);
  } else {
    outbox_log(&node->outbox, NODE_LOG_DEBUG, "memory %s", texts[node->memory.condition]);
  }
}

void resources_update_memory(struct node *node, uint64_t max_bytes, uint64_t left_bytes) {
  const struct memory_policy before = node->memory, *policy = &node->memory;
  struct memory_facts *facts = &node->measured;
  const uint64_t former_max_bytes = facts->max_bytes;
  connections_limit_memory(node->connections, max_bytes, left_bytes);
  *facts = (struct memory_facts){max_bytes, left_bytes, facts->is_rebuilding, replica_demand(node->replica)};
  node->memory = memory_decide(&before, facts);
  node->storage.memory_short = policy->condition != STORAGE_FINE && !policy->awaits_log_drop;
  node->storage.memory_out = policy->condition == STORAGE_MEMORY_OUT || policy->awaits_log_drop;
  consensus_limit_windows(node, policy->free_bytes);
  replica_limit_memory(node->replica, policy->limits);
  replica_set_account(node->replica, policy->account);
  if (facts->is_rebuilding && has_rebuilt_indexes(node)) { /* that account has let no more builds begin */
    facts->is_rebuilding = false;
    node->memory = memory_decide(&before, facts);
    replica_set_account(node->replica, policy->account);
  }
  note_stopped_snapshot(node, max_bytes);
  if (policy->condition != before.condition || policy->awaits_log_drop != before.awaits_log_drop)
    log_condition(node, max_bytes);
  consensus_heed_paused(node);
  capacity_update(node, former_max_bytes);
  index_shortages_log(node);
  handover_consider(node);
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
  /* A snapshot has replaced entries that the follower lacks. Its stream is ended once for each such
   * snapshot. */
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
  if (changed && condition == STORAGE_FULL && repair_blocks_writes(node))
    outbox_log(
        &node->outbox, NODE_LOG_WARN,
        "as the leader, this node rejects writes until its damaged files are repaired; reads continue");
  else if (changed && condition == STORAGE_FULL)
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
  if (condition == STORAGE_FINE && !node->memory.awaits_log_drop)
    condition = node->memory.condition == STORAGE_MEMORY_OUT ? STORAGE_MEMORY_FULL : node->memory.condition;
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
