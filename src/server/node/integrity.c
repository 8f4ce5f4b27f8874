/* Stops or restarts a node whose copy of the data can no longer be trusted. There are three cases.
 *
 * The documents differ from the leader's. The leader sends the hash of its store at certain log indexes, and
 * a follower with a different hash exits at once.
 *
 * The data directory was deleted, moved or unmounted. Open files keep working, so no write fails, but the
 * node's log and votes are lost when the process exits. On its next start the node finds the directory again,
 * or starts empty and gets all documents from the leader.
 *
 * The node dropped its documents to free memory for the leader's snapshot, and the transfer was abandoned.
 * The node restarts within its process and loads the documents from its disk.
 *
 * A node without a usable disk may hold the last copy of a write or a vote. It therefore keeps running until
 * the leader grants its exit (exits.c). If all data directories are deleted at once, the nodes are replaced
 * one at a time. So such a node still replicates, but the leader takes writes only while the other voters are
 * a majority (view.c). */
#include "node/internal.h"

#include <inttypes.h>

enum {
  EXIT_STATUS_DIRECTORY_GONE = 1, /* an ordinary failure, so service managers restart the node */
  EXIT_STATUS_DIVERGED = 3,       /* this node's documents differ from the leader's */
  IDLE_HASH_DELAY_MS = 1000,      /* time without writes after which the leader sends its latest hash */
  GONE_FIRST_LOG_MS = 5000,       /* delay before the first log line about a missing data directory */
  GONE_LOG_INTERVAL_MS = 60000,   /* time between log lines about a missing data directory */
};

/* ---- Store hashes ---- */

/* Sends the followers any new hashes of the store, so that they can detect divergence. Returns true if it
 * sent any. Hashes are taken at fixed log intervals, which may take weeks on a quiet cluster, so the current
 * hash is also sent after a second without writes. */
static bool send_store_hashes(struct node *node) {
  const struct states *states = replica_states(node->replica);
  struct sent_hashes *sent = &node->sent_hashes;
  const bool has_new_hash = states->newest != sent->newest_index;
  if (has_new_hash) {
    peers_tell_states(node->peers, 0, sent->newest_index);
    sent->newest_index = states->newest;
  }
  if (states->latest.index != sent->idle_index) {
    sent->idle_index = states->latest.index;
    sent->idle_since_ms = node->outbox.now_ms;
    sent->has_idle_hash = false;
  }
  const bool is_idle = node->outbox.now_ms - sent->idle_since_ms >= IDLE_HASH_DELAY_MS;
  if (sent->has_idle_hash || states->latest.index == 0 || !is_idle) return has_new_hash;
  sent->has_idle_hash = true;
  if (!peers_node_leads(node->peers)) return has_new_hash;
  peers_tell_state(node->peers, 0, &states->latest);
  return true;
}

void integrity_on_follower_connected(struct node *node, uint64_t follower) {
  struct sent_hashes *sent = &node->sent_hashes;
  sent->has_idle_hash = false;
  /* Send the new follower only the newest store hash, because that hash covers all earlier writes. */
  if (sent->newest_index > 0) peers_tell_states(node->peers, follower, sent->newest_index - 1);
}

static void log_agreement(struct node *node) {
  const uint64_t index = replica_states(node->replica)->agrees_at;
  if (index == node->logged.agreement) return;
  node->logged.agreement = index;
  if (index != 0)
    outbox_log(&node->outbox, NODE_LOG_DEBUG, "this node's store has the leader's hash at log index %" PRIu64,
               index);
}

bool integrity_check_hashes(struct node *node) {
  log_agreement(node);
  const uint64_t diverged_index = replica_states(node->replica)->differs_at;
  if (node->exited || diverged_index == 0) return send_store_hashes(node);
  if (forks_explain_hashes(node)) return true;
  /* This node may be serving wrong documents. Only an operator can find out which copy is correct. */
  outbox_log(&node->outbox, NODE_LOG_ERROR,
             "exiting: this node's documents differ from the leader's at log index %" PRIu64
             ". Keep the data directory for investigation, and start the node with an empty data directory "
             "to copy all documents from the leader",
             diverged_index);
  outbox_push(&node->outbox, NODE_EXIT, NULL)->status = EXIT_STATUS_DIVERGED;
  node->exited = true;
  return false;
}

/* ---- A missing data directory, and documents that were dropped to free memory ---- */

void integrity_set_directory_gone(struct node *node, bool is_gone) {
  if (is_gone == node->directory_is_gone) return;
  node->directory_is_gone = is_gone;
  node->next_directory_log_ms = node->outbox.now_ms + GONE_FIRST_LOG_MS;
  if (!is_gone) outbox_log(&node->outbox, NODE_LOG_INFO, "the missing data directory is back");
}

enum files_condition integrity_files_condition(const struct node *node) {
  if (node->directory_is_gone) return FILES_GONE;
  return repair_blocks_writes(node) ? FILES_DAMAGED : FILES_USABLE;
}

static void shut_down(struct node *node, int exit_status, enum node_log_level level, const char *reason) {
  outbox_log(&node->outbox, level, "%s", reason);
  node->exit_status = exit_status;
  node_stop(node);
}

/* The next start finds this node's log and votes. */
static bool keeps_its_data(const struct node *node) {
  return node->options.durable && !node_has_only_copy(node);
}

bool integrity_wants_exit(const struct node *node) {
  return node->directory_is_gone || (replica_is_lost(node->replica) && !keeps_its_data(node));
}

void integrity_restart_if_documents_dropped(struct node *node) {
  struct coracle_raft_status status;
  if (!replica_is_lost(node->replica) || node->stop_deadline_ms != 0) return;
  node_status(node, &status);
  if (keeps_its_data(node) || exits_allow_own(node))
    shut_down(node, NODE_STATUS_RESTART, NODE_LOG_WARN,
              "restarting to reload the documents: this node discarded its documents from memory to receive "
              "the leader's snapshot, but the transfer did not finish. To avoid such restarts, give the node "
              "more memory");
  else if (status.role == CORACLE_RAFT_LEADER && !replica_hands_on(node->replica, &status))
    replica_transfer(node->replica, 0);
}

void integrity_exit_if_directory_gone(struct node *node) {
  if (!node->directory_is_gone || node->stop_deadline_ms != 0) return;
  if (exits_allow_own(node)) {
    shut_down(node, EXIT_STATUS_DIRECTORY_GONE, NODE_LOG_ERROR,
              "exiting: this node's data directory is gone. Move away whatever is left of it, and start the "
              "node again "
              "to copy the documents from the other nodes");
  } else if (node->outbox.now_ms >= node->next_directory_log_ms) {
    node->next_directory_log_ms = node->outbox.now_ms + GONE_LOG_INTERVAL_MS;
    outbox_log(
        &node->outbox, NODE_LOG_ERROR,
        "this node's data directory is gone; the node keeps running only because the cluster needs its vote. "
        "Put the directory back, start the nodes that are down, or save the documents with "
        "'coracle backup --stale --tokens FILE'");
  }
}
