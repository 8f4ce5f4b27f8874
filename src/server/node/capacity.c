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
  PROCESS_BYTES = 4 * MIB,      /* of a node without documents */
  BUSY_PROCESS_BYTES = 6 * MIB, /* the same, once it has written large batches and a snapshot */
  WAITING_LOG_INTERVAL_MS = 60000,
};

static bool is_freeing(const struct node *node) {
  enum { SHRUNK_SHARE = 64 };
  const struct store *store = replica_store(node->replica);
  return store_bytes(store) + store_bytes(store) / SHRUNK_SHARE < node->capacity.peak_bytes ||
         store_is_evicting(store);
}

/* Deletions free their memory only after a snapshot and a defragmentation, also at the followers. */
static void note_freeing(struct node *node) {
  enum { FREEING_MS = 5000, FREED_BYTES_PER_MS = 100 * 1024 };
  struct capacity *c = &node->capacity;
  const uint64_t bytes = store_bytes(replica_store(node->replica));
  if (is_freeing(node)) c->freeing_until_ms = node->outbox.now_ms + FREEING_MS + bytes / FREED_BYTES_PER_MS;
  if (is_freeing(node) || bytes > c->peak_bytes) c->peak_bytes = bytes;
}

void capacity_update(struct node *node, uint64_t former_max_bytes) {
  struct capacity *c = &node->capacity;
  const uint64_t max_bytes = node->measured.max_bytes, missing_bytes = replica_missing_bytes(node->replica);
  const bool is_small = smaller_of(max_bytes, former_max_bytes) < SMALL_LIMIT_BYTES;
  note_freeing(node);
  peers_set_memory_limit(node->peers, max_bytes,
                         is_small || store_count_unique_indexes(replica_store(node->replica)) > 0);
  if (missing_bytes == 0) {
    if (c->missing_bytes > 0)
      outbox_log(&node->outbox, NODE_LOG_INFO, "this node no longer waits for memory");
    c->missing_bytes = 0;
    c->next_log_ms = 0;
    return;
  }
  /* The missing bytes leave out what the allocator wastes, and the memory for any later write. */
  c->missing_bytes =
      missing_bytes + (max_bytes + missing_bytes) / (MEMORY_PARTS - SHORT_END_PARTS) * SHORT_END_PARTS;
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
  if (limit_bytes == 0 || limit_bytes >= node->measured.max_bytes) return own_free_bytes;
  const uint64_t used_bytes = saturating_sub(node->measured.max_bytes, node->measured.left_bytes);
  return saturating_sub(memory_parts(limit_bytes, MEMORY_PARTS - RESERVED_PARTS),
                        replica_essential_bytes(node->replica) + smaller_of(PROCESS_BYTES, used_bytes));
}

void capacity_fill_view(struct node *node, struct api_view *view) {
  struct {
    uint64_t free_bytes;
    const struct api_member *member;
  } followers[CORACLE_RAFT_MEMBERS_MAX]; /* the voters in contact, with the most free memory first */
  uint64_t limit_bytes = node->measured.max_bytes;
  size_t voters = 0, n = 0;
  if (limit_bytes == 0) return;
  if (node->capacity.missing_bytes > 0 && view->writes_stopped == NULL)
    view->writes_stopped = node->capacity.waiting;
  /* The account for indexes already leaves FULL_PARTS free. */
  const uint64_t left_bytes = replica_memory_left(node->replica, MEMORY_FOR_INDEXES);
  view->unique_free_bytes =
      saturating_sub(left_bytes, memory_parts(limit_bytes, RESERVED_PARTS - FULL_PARTS));
  view->unique_limited_by = node->name;

  for (const struct api_member *member = view->members; member < view->members + view->members_n; member++) {
    if (member->voter) voters++;
    if (!member->voter || member->self || !member->up) continue;
    const uint64_t free_bytes = free_bytes_of_follower(node, member->id, view->unique_free_bytes);
    size_t at = n++;
    for (; at > 0 && followers[at - 1].free_bytes < free_bytes; at--) followers[at] = followers[at - 1];
    followers[at].free_bytes = free_bytes;
    followers[at].member = member;
  }
  const size_t needed = smaller_of(voters / 2, n); /* for a majority with this leader */
  if (needed > 0) {
    const struct api_member *member = followers[needed - 1].member;
    const uint64_t other_bytes = peers_memory_limit_of(node->peers, member->id);
    if (followers[needed - 1].free_bytes < view->unique_free_bytes) view->unique_limited_by = member->name;
    view->unique_free_bytes = smaller_of(view->unique_free_bytes, followers[needed - 1].free_bytes);
    if (other_bytes > 0) limit_bytes = smaller_of(limit_bytes, other_bytes);
  }
  view->copies_free_bytes =
      view->unique_free_bytes + memory_parts(limit_bytes, RESERVED_PARTS) / COPIES_SHARE;
  view->pauses_unique_check = unique_steps_growth_bytes(node) > view->unique_free_bytes;
}

/* Returns by how much a limit must rise so that a node accepts writes after the growth. The log may cause a
 * shortage on the way, which ends only above the threshold at which it began. A rest of the log is not worth
 * a snapshot, and stays. So do the buffers of replication. */
static uint64_t missing_limit_bytes(const struct node *node, uint64_t limit_bytes, uint64_t used_bytes,
                                    const struct store_growth *growth) {
  enum { LOG_REST_PARTS = 1, REPLICATION_BYTES = 2 * MIB };
  const uint64_t margin_bytes = memory_parts(limit_bytes, HYSTERESIS_PARTS + LOG_REST_PARTS) +
                                (node->view.members_n > 1 ? REPLICATION_BYTES : 0);
  const uint64_t needed_bytes =
      used_bytes + growth->memory_bytes + smaller_of(growth->log_bytes, margin_bytes);
  if (needed_bytes <= memory_parts(limit_bytes, MEMORY_PARTS - SHORT_PARTS)) return 0;
  return needed_bytes / (MEMORY_PARTS - ADVISED_PARTS) * MEMORY_PARTS - limit_bytes;
}

struct api_shortage capacity_shortage(struct node *node, const struct store_growth *growth,
                                      uint64_t freed_bytes) {
  const struct api_view *view = &node->view;
  if (node->measured.max_bytes == 0 || growth->memory_bytes == 0) return (struct api_shortage){0};
  const uint64_t used_bytes = saturating_sub(node->memory.used_bytes, freed_bytes);
  const uint64_t stored_bytes =
      replica_essential_bytes(node->replica) + store_rebuildable_bytes(replica_store(node->replica));
  /* A node that has written little has yet to allocate its buffers for batches and snapshots. */
  const uint64_t buffer_bytes = smaller_of(saturating_sub(stored_bytes + BUSY_PROCESS_BYTES, used_bytes),
                                           smaller_of(growth->log_bytes, BUSY_PROCESS_BYTES));
  const uint64_t own_bytes =
      missing_limit_bytes(node, node->measured.max_bytes, used_bytes + buffer_bytes, growth);
  if (own_bytes > 0) return (struct api_shortage){own_bytes, node->name};

  /* As for any write, a majority is enough. The voter that lacks least is named. */
  const uint64_t follower_bytes = smaller_of(used_bytes, stored_bytes) + PROCESS_BYTES;
  struct api_shortage least = {0};
  size_t voters = 0, roomy = 1;
  for (const struct api_member *member = view->members; member < view->members + view->members_n; member++) {
    if (member->voter) voters++;
    if (!member->voter || member->self || !member->up) continue;
    const uint64_t limit_bytes = peers_memory_limit_of(node->peers, member->id);
    const bool is_smaller = limit_bytes > 0 && limit_bytes < node->measured.max_bytes;
    const uint64_t bytes = is_smaller ? missing_limit_bytes(node, limit_bytes, follower_bytes, growth) : 0;
    if (bytes == 0)
      roomy++;
    else if (least.bytes == 0 || bytes < least.bytes)
      least = (struct api_shortage){bytes, member->name};
  }
  return roomy > voters / 2 ? (struct api_shortage){0} : least;
}

/* The advice leaves ADVISED_PARTS free. It does not count on indexes to shrink. A follower is assumed to use
 * as much as its leader. */
const char *capacity_advise(struct node *node, const struct api_view *view) {
  enum { USED_PARTS = MEMORY_PARTS - ADVISED_PARTS };
  const bool is_own = node->storage.memory_short;
  const char *name = is_own ? node->name : NULL;
  uint64_t limit_bytes = is_own ? node->measured.max_bytes : 0;
  if (!is_own && view->memory_short != NULL) {
    /* Among the voters that are short, the one with the highest limit needs the least help. */
    for (size_t i = 0; i < view->members_n; i++) {
      const struct api_member *member = &view->members[i];
      const uint64_t bytes = peers_memory_limit_of(node->peers, member->id);
      const enum storage_condition told = peers_storage_of(node->peers, member->id);
      const bool is_short = told == STORAGE_MEMORY_SHORT || told == STORAGE_MEMORY_FULL;
      if (!member->voter || !is_short || bytes <= limit_bytes) continue;
      name = member->name;
      limit_bytes = bytes;
    }
  }
  if (name == NULL || view->missing_memory_bytes > 0 || view->incomplete) return NULL;
  if (is_freeing(node) || node->outbox.now_ms < node->capacity.freeing_until_ms)
    return "Memory is being freed. Try again in a few seconds, before you delete more.";

  const struct store *store = replica_store(node->replica);
  /* The node is short, so at most SHORT_PARTS count as free. That also keeps the excess from being
   * negative. */
  const uint64_t free_bytes = smaller_of(saturating_sub(limit_bytes, node->memory.used_bytes),
                                         memory_parts(limit_bytes, SHORT_PARTS));
  const uint64_t excess_bytes = limit_bytes - free_bytes - memory_parts(limit_bytes, USED_PARTS);
  const uint64_t deletable_bytes =
      replica_essential_bytes(node->replica) - store_idempotency_key_bytes(store);
  const uint64_t percent = 100 * excess_bytes / (deletable_bytes + 1) + 1;
  char deletion[128] = "; deleting documents may not free enough";
  if (percent < 100)
    snprintf(deletion, sizeof deletion,
             ", or delete %" PRIu64 " %% of the documents (%" PRIu64
             " MiB), by filter or with their collection",
             percent, store_bytes(store) / 100 * percent / MIB + 1);
  snprintf(node->capacity.advice, sizeof node->capacity.advice,
           "Give node %s about %" PRIu64 " MiB more memory%s.", name,
           excess_bytes / USED_PARTS * MEMORY_PARTS / MIB + 1, deletion);
  return node->capacity.advice;
}
