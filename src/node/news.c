/* News of the node, for the other nodes, for people and for GET /metrics.
 *
 * A follower tells its leader how its storage and its memory do, so that the leader takes no writes that
 * could not be committed. A leader tells its followers the state of its store at certain indexes. A follower
 * whose own state was another ends.
 *
 * GET /v1/cluster/events shows the last log lines about elections and members, whatever the level of the log.
 * GET /metrics shows how long entries take from their proposal until a majority has them. Neither takes time
 * while nothing of the kind happens. */
#include "base/memory.h"
#include "node/internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
  EXIT_STATUS_DIFFERENT = 3, /* of the process, when its documents are not the leader's */
  MEMORY_LOGGED_MS = 60000,  /* between two warnings of short memory */
  QUIET_MS = 1000,           /* without a write, until the latest state is told */
};

/* ---- Memory ---- */

enum { MEMORY_PARTS = 32 };
/* In parts of the memory that the process may use, MEMORY_PARTS in all. */
static const struct {
  uint64_t begins_below, ends_from;
} memory_marks[] = {
    [STORAGE_MEMORY_SHORT] = {6, 7},
    [STORAGE_MEMORY_FULL] = {2, 3},
    [STORAGE_MEMORY_OUT] = {1, 2},
};

enum storage_condition memory_judge(enum storage_condition before, uint64_t max_bytes, uint64_t left_bytes) {
  const uint64_t part = max_bytes / MEMORY_PARTS;
  for (enum storage_condition condition = STORAGE_MEMORY_OUT; condition >= STORAGE_MEMORY_SHORT;
       condition--) {
    const uint64_t mark =
        before >= condition ? memory_marks[condition].ends_from : memory_marks[condition].begins_below;
    if (left_bytes < part * mark) return condition;
  }
  return STORAGE_FINE;
}

uint64_t memory_for_log(uint64_t max_bytes, uint64_t left_bytes) {
  const uint64_t least =
      max_bytes / (2 * MEMORY_PARTS); /* a snapshot is as large as the documents, and takes a while */
  return left_bytes / 4 > least ? left_bytes / 4 : least;
}

bool reports_memory(struct node *node, uint64_t max_bytes, uint64_t left_bytes) {
  static const char *const texts[] = {[STORAGE_FINE] = "has room",
                                      [STORAGE_MEMORY_SHORT] = "is short",
                                      [STORAGE_MEMORY_FULL] = "is used up until the next snapshot",
                                      [STORAGE_MEMORY_OUT] =
                                          "is used up: nothing more is taken from the leader"};
  /* A start reads the whole log into memory, so evicted entries count as if they were there. Else a node
   * could take more than it can start with. */
  const uint64_t evicted_bytes = replica_evicted_bytes(node->replica);
  const uint64_t free_bytes = left_bytes - smaller_of(left_bytes, evicted_bytes);
  const enum storage_condition memory = memory_judge(node->memory, max_bytes, free_bytes);
  /* It also loads the documents that were deleted since the last snapshot. They only bring the next one
   * closer: deleting has to make room for writes at once. */
  const uint64_t start_bytes = free_bytes - smaller_of(free_bytes, replica_shrunk_bytes(node->replica));
  replica_limit_memory(node->replica, memory_for_log(max_bytes, start_bytes),
                       memory == STORAGE_MEMORY_OUT ? 0 : left_bytes);
  /* Building an index must not make memory short. */
  const uint64_t kept_bytes = max_bytes / MEMORY_PARTS * memory_marks[STORAGE_MEMORY_SHORT].ends_from;
  replica_limit_indexes(node->replica,
                        (struct index_budget){.bytes = free_bytes - smaller_of(free_bytes, kept_bytes),
                                              .is_used_up = memory >= STORAGE_MEMORY_FULL});
  if (memory == node->memory) return false;
  /* Memory at its limit is short and has room again with every snapshot. */
  if (memory != STORAGE_FINE && node->outbox.now_ms >= node->memory_logged_ms) {
    node->memory_logged_ms = node->outbox.now_ms + MEMORY_LOGGED_MS;
    outbox_log(&node->outbox, NODE_LOG_WARN,
               "memory is short: little is left of the %" PRIu64
               " MiB that this process may use; a leader lets "
               "no documents grow while that is so",
               max_bytes / 1024 / 1024);
  } else {
    outbox_log(&node->outbox, NODE_LOG_DEBUG, "memory %s", texts[memory]);
  }
  node->memory = memory;
  node->storage.memory_short = memory != STORAGE_FINE;
  node->storage.memory_out = memory == STORAGE_MEMORY_OUT;
  return true;
}

/* The node has dropped its documents for a snapshot, and gets log entries instead. A restart brings the
 * documents back from its disk. Without a disk it would lose its vote as well, so it keeps the log and votes
 * until the others can do without it. */
static void restart_if_lost(struct node *node) {
  struct coracle_raft_status status;
  if (!replica_is_lost(node->replica) || node->stop_deadline_ms != 0) return;
  node_status(node, &status);
  if ((node->options.durable && !node->folder.is_gone) || node_is_spare(node)) {
    outbox_log(
        &node->outbox, NODE_LOG_WARN,
        "starts again to get its documents back: they made room for a snapshot that was not completed. "
        "With more memory this is not necessary");
    node->exit_status = NODE_STATUS_RESTART;
    node_stop(node);
  } else if (status.role == CORACLE_RAFT_LEADER && !replica_hands_on(node->replica, &status)) {
    replica_transfer(node->replica, 0);
  }
}

/* ---- Reports ---- */

void reports_watch(struct node *node) {
  restart_if_lost(node);
  const uint64_t now_ms = node->outbox.now_ms, slept_ms = now_ms - node->watched_ms;
  const bool is_first = node->watched_ms == 0;
  node->watched_ms = now_ms;
  if (is_first || slept_ms < node->options.settings.election_timeout_ms) return;
  /* The other nodes saw a silent node, and this line says why. */
  outbox_log(&node->outbox, NODE_LOG_INFO,
             "this node did not run for %" PRIu64 " ms: its process was stopped, or got no processor",
             slept_ms);
  outbox_log_number(&node->outbox, "stopped_ms", slept_ms);
}

static bool tell_storage(struct node *node) {
  const enum storage_condition before = node->logged.storage;
  enum storage_condition condition = shortage_of_storage(node);
  const bool changed = condition != before;
  node->logged.storage = condition;
  if (changed && condition == STORAGE_FULL)
    outbox_log(&node->outbox, NODE_LOG_WARN,
               "storage is full: a leader takes no writes until there is room; reads go on");
  else if (changed && condition == STORAGE_HANGS)
    outbox_log(&node->outbox, NODE_LOG_WARN, "storage hangs: nothing has become durable for %d ms",
               STORAGE_HANGS_MS);
  else if (changed)
    outbox_log(&node->outbox, NODE_LOG_INFO, "storage %s",
               before == STORAGE_FULL ? "has room again" : "goes on");
  /* A full disk stops more than short memory does, so it is told first. */
  if (condition == STORAGE_FINE)
    condition = node->memory == STORAGE_MEMORY_OUT ? STORAGE_MEMORY_FULL : node->memory;
  return peers_tell_storage(node->peers, condition) || changed;
}

/* Tells the followers the states of the store that they have yet to compare. Little may be written for weeks,
 * so the latest state is told too, when nothing was written for a second. */
static bool tell_states(struct node *node) {
  const struct states *states = replica_states(node->replica);
  const bool any = states->newest != node->states_told;
  if (any) {
    peers_tell_states(node->peers, 0, node->states_told);
    node->states_told = states->newest;
  }
  if (states->latest.index != node->quiet_index) {
    node->quiet_index = states->latest.index;
    node->quiet_ms = node->outbox.now_ms;
    node->quiet_told = false;
  }
  if (node->quiet_told || states->latest.index == 0 || node->outbox.now_ms - node->quiet_ms < QUIET_MS)
    return any;
  node->quiet_told = true;
  if (!peers_node_leads(node->peers)) return any;
  peers_tell_state(node->peers, 0, &states->latest);
  return true;
}

bool reports_tend(struct node *node) {
  const uint64_t different = replica_states(node->replica)->differs_at;
  if (!node->exited && different != 0) {
    /* Two different states cannot both be right, and this node may answer with the wrong one. People have to
     * find out which one that is. */
    outbox_log(
        &node->outbox, NODE_LOG_ERROR,
        "the documents of this node differ from the leader's as of index %" PRIu64
        ": it ends. Keep its data directory for an inquiry, and start it with an empty one: it will get "
        "all documents from the leader",
        different);
    outbox_push(&node->outbox, NODE_EXIT, NULL)->status = EXIT_STATUS_DIFFERENT;
    node->exited = true;
    return false;
  }
  const bool any = tell_storage(node);
  return tell_states(node) || any;
}

/* ---- Commit times ---- */

static uint64_t now_us(const struct node *node) {
  return measures_now_us(node->options.measures, node->outbox.now_ms);
}

static void forget_batches(struct progress *p) {
  while (p->batches.n > 0) queue_pop(&p->batches);
  p->shown.pending = 0;
}

void progress_note(struct node *node, const struct coracle_raft_effects *effects) {
  const struct coracle_raft_persist *persist = &effects->persist;
  struct progress *p = &node->progress;
  struct api_progress *shown = &p->shown;
  if (node->leaders.role != CORACLE_RAFT_LEADER) {
    if (p->batches.n > 0) forget_batches(p); /* the next leader decides about them */
    return;
  }
  if (persist->entries_n > 0) {
    *(struct proposed *)queue_push(&p->batches) =
        (struct proposed){.last = persist->entries[persist->entries_n - 1]->index,
                          .n = persist->entries_n,
                          .sequence = node->storage.sequence,
                          .begun_us = now_us(node)};
    shown->pending += persist->entries_n;
  }
  const struct proposed *batch = queue_at(&p->batches, 0);
  if (batch == NULL || batch->last > effects->commit_index) return;
  /* Of the batches that are committed together the first has waited for longest. */
  shown->commit_us = now_us(node) - batch->begun_us;
  shown->commit_stored_us = batch->stored_us != 0 ? batch->stored_us - batch->begun_us : 0;
  for (; batch != NULL && batch->last <= effects->commit_index; batch = queue_at(&p->batches, 0)) {
    shown->pending -= batch->n;
    histogram_add(&shown->commits, now_us(node) - batch->begun_us, batch->n);
    queue_pop(&p->batches);
  }
}

void progress_stored(struct node *node, uint64_t sequence) {
  struct proposed *batch;
  for (size_t i = 0; (batch = queue_at(&node->progress.batches, i)) != NULL && batch->sequence <= sequence;
       i++)
    if (batch->stored_us == 0) batch->stored_us = now_us(node);
}

void progress_end_log(struct node *node) {
  forget_batches(&node->progress);
  node->progress.shown.committed_before += node->view.commit; /* as it was last shown */
}
