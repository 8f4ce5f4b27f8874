/* Measures how long a leader's log entries take from their proposal to their commit, for GET /metrics and the
 * slow-request log. The leader keeps one record for each uncommitted batch, so an idle node does no work. */
#include "node/internal.h"

static uint64_t now_us(const struct node *node) {
  return measures_now_us(node->options.measures, node->outbox.now_ms);
}

static void clear_timed_batches(struct progress *progress) {
  while (progress->batches.n > 0) queue_pop(&progress->batches);
  progress->shown.pending = 0;
}

void commit_latency_on_step(struct node *node, const struct coracle_raft_effects *effects) {
  const struct coracle_raft_persist *persist = &effects->persist;
  struct queue *batches = &node->progress.batches;
  struct api_raft_log_stats *metrics = &node->progress.shown;
  if (node->leaders.role != CORACLE_RAFT_LEADER) {
    /* A former leader's batches are not measured, because the next leader may discard them. */
    if (batches->n > 0) clear_timed_batches(&node->progress);
    return;
  }
  if (persist->entries_n > 0) {
    *(struct proposed_batch *)queue_push(batches) =
        (struct proposed_batch){.last_index = persist->entries[persist->entries_n - 1]->index,
                                .entries_n = persist->entries_n,
                                .sequence = node->storage.sequence,
                                .proposed_us = now_us(node)};
    metrics->pending += persist->entries_n;
  }
  const struct proposed_batch *batch = queue_at(batches, 0);
  if (batch == NULL || batch->last_index > effects->commit_index) return;
  /* When several batches commit together, the oldest is reported because it has waited longest. */
  metrics->commit_us = now_us(node) - batch->proposed_us;
  metrics->commit_stored_us = batch->stored_us != 0 ? batch->stored_us - batch->proposed_us : 0;
  for (; batch != NULL && batch->last_index <= effects->commit_index; batch = queue_at(batches, 0)) {
    metrics->pending -= batch->entries_n;
    histogram_add(&metrics->commits, now_us(node) - batch->proposed_us, batch->entries_n);
    queue_pop(batches);
  }
}

void commit_latency_on_persisted(struct node *node, uint64_t sequence) {
  struct proposed_batch *batch;
  for (size_t i = 0; (batch = queue_at(&node->progress.batches, i)) != NULL && batch->sequence <= sequence;
       i++)
    if (batch->stored_us == 0) batch->stored_us = now_us(node);
}

void commit_latency_on_log_discarded(struct node *node) {
  clear_timed_batches(&node->progress);
  node->progress.shown.committed_before += node->view.commit; /* keeps the commit counter monotonic */
}
