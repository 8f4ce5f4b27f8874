/* Estimates the nodes' free memory for unique tables and for the copies of a large write. No node can do
 * without these (replica/memory.c).
 *
 * The leader knows its own free memory. Of a follower it knows the limit, and estimates the use from the
 * store, which is the same on all nodes. A node that still lacks memory for a committed entry says so. */
#include "node/internal.h"

#include "store/unique.h"

#include <inttypes.h>
#include <stdio.h>

enum {
  MIB = 1024 * 1024,
  PROCESS_BYTES = 4 * MIB, /* of a node without documents */
  /* Unique indexes leave so many 32nds of the limit free, so that documents can still be replaced. */
  RESERVED_PARTS = 3,
  COPIES_SHARE = 2,              /* the copies of a large write may borrow this share of those parts */
  SMALL_LIMIT_BYTES = 384 * MIB, /* with a higher limit, that share holds the copies of any write */
  ADVISED_PARTS = 7, /* a waiting node asks for so many 32nds beyond what the entry is counted to need */
  WAITING_LOG_INTERVAL_MS = 60000,
};

void capacity_update(struct node *node, uint64_t max_bytes, uint64_t left_bytes) {
  struct capacity *c = &node->capacity;
  const uint64_t missing_bytes = replica_missing_bytes(node->replica);
  const bool is_small = max_bytes < SMALL_LIMIT_BYTES || c->max_bytes < SMALL_LIMIT_BYTES;
  c->max_bytes = max_bytes;
  c->used_bytes = max_bytes - smaller_of(max_bytes, left_bytes);
  peers_set_memory_limit(node->peers, max_bytes,
                         is_small || store_count_unique_indexes(replica_store(node->replica)) > 0);
  if (missing_bytes == 0) {
    if (c->missing_bytes > 0)
      outbox_log(&node->outbox, NODE_LOG_INFO, "this node no longer waits for memory");
    c->missing_bytes = c->next_log_ms = 0;
    return;
  }
  /* The missing bytes leave out what the allocator wastes, and the memory for any later write. */
  c->missing_bytes = missing_bytes + (max_bytes + missing_bytes) / (32 - ADVISED_PARTS) * ADVISED_PARTS;
  snprintf(c->waiting, sizeof c->waiting,
           "Node %s needs %" PRIu64 " MiB more memory to apply log entry %" PRIu64
           ". Give the process more memory; it then continues by itself",
           node->name, c->missing_bytes / MIB + 1, replica_applied(node->replica) + 1);
  if (node->outbox.now_ms < c->next_log_ms) return;
  c->next_log_ms = node->outbox.now_ms + WAITING_LOG_INTERVAL_MS;
  outbox_log(&node->outbox, NODE_LOG_ERROR, "waiting for memory: %s", c->waiting);
  outbox_log_number(&node->outbox, "missing_bytes", c->missing_bytes);
}

static uint64_t free_bytes_of_follower(struct node *node, uint64_t id, uint64_t own_free_bytes) {
  const uint64_t limit_bytes = peers_memory_limit_of(node->peers, id);
  if (peers_storage_of(node->peers, id) == STORAGE_MEMORY_FULL) return 0;
  if (limit_bytes == 0 || limit_bytes >= node->capacity.max_bytes) return own_free_bytes;
  const uint64_t essential_bytes = replica_essential_bytes(node->replica);
  const uint64_t process_bytes = smaller_of(PROCESS_BYTES, node->capacity.used_bytes);
  const uint64_t usable_bytes = limit_bytes / 32 * (32 - RESERVED_PARTS);
  return usable_bytes - smaller_of(usable_bytes, essential_bytes + process_bytes);
}

void capacity_fill_view(struct node *node, struct api_view *view) {
  struct {
    uint64_t free_bytes;
    const struct api_member *member;
  } followers[CORACLE_RAFT_MEMBERS_MAX]; /* the voters in contact, with the most free memory first */
  uint64_t limit_bytes = node->capacity.max_bytes;
  size_t voters = 0, n = 0;
  if (node->capacity.max_bytes == 0) return;
  if (node->capacity.missing_bytes > 0 && view->writes_stopped == NULL)
    view->writes_stopped = node->capacity.waiting;
  /* The account keeps two parts from indexes already. */
  const uint64_t left_bytes = replica_memory_left(node->replica, MEMORY_FOR_INDEXES);
  view->unique_free_bytes =
      left_bytes - smaller_of(left_bytes, node->capacity.max_bytes / 32 * (RESERVED_PARTS - 2));
  view->unique_limited_by = node->name;

  for (const struct api_member *member = view->members; member < view->members + view->members_n; member++) {
    voters += member->voter;
    if (!member->voter || member->self || !member->up) continue;
    const uint64_t free_bytes = free_bytes_of_follower(node, member->id, view->unique_free_bytes);
    size_t at = n++;
    for (; at > 0 && followers[at - 1].free_bytes < free_bytes; at--) followers[at] = followers[at - 1];
    followers[at].free_bytes = free_bytes;
    followers[at].member = member;
  }
  const size_t needed = smaller_of(voters / 2, n); /* for a majority with this leader */
  if (needed > 0 && followers[needed - 1].free_bytes < view->unique_free_bytes) {
    view->unique_free_bytes = followers[needed - 1].free_bytes;
    view->unique_limited_by = followers[needed - 1].member->name;
  }
  const uint64_t other_bytes =
      needed > 0 ? peers_memory_limit_of(node->peers, followers[needed - 1].member->id) : 0;
  if (other_bytes > 0 && other_bytes < limit_bytes) limit_bytes = other_bytes;
  view->copies_free_bytes = view->unique_free_bytes + limit_bytes / 32 * RESERVED_PARTS / COPIES_SHARE;
  view->pauses_unique_check = unique_steps_growth_bytes(node) > view->unique_free_bytes;
}
