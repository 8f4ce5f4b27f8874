/* Keeps the log from filling the disk, and finds the way out if it has.
 *
 * Only a snapshot frees space, and it must fit beside the snapshot and the log that it replaces. So a node
 * whose disk gets tight takes one early. If none fits, somebody has to add space or delete documents, and the
 * node says how much.
 *
 * A disk counts as full when the spare segment does not fit. The rest of the current segment is then the
 * reserve. Deletes leave a part of it for drops, and drops leave a part for elections, tokens, changes of
 * members, and the record of the snapshot. */
#include "node/internal.h"

#include <inttypes.h>
#include <stdio.h>

enum {
  MIB = 1024 * 1024,
  DELETES_LEAVE_PART = 4, /* of a segment */
  DROPS_LEAVE_PART = 16,
  UNREPORTED_PART = 8,   /* a follower is assumed to have used this part when it reports a full disk */
  OVERHEAD_PART = 256,   /* for a snapshot's header and checksums, and the blocks of the file system */
  GROWTH_PART = 8,       /* the advice lets the documents grow by this part */
  DELETE_LOG_BYTES = 96, /* a delete by filter logs about so much for a document with long names */
};

static uint64_t mib_of(uint64_t bytes) {
  return (bytes + MIB - 1) / MIB;
}

void node_set_disk_space(struct node *node, const struct disk_space *space) {
  node->disk_space = *space;
}

/* ---- The next snapshot ---- */

struct forecast {
  uint64_t needed_bytes;    /* for a snapshot of the store as it is */
  uint64_t available_bytes; /* for that snapshot */
  uint64_t replaced_bytes;  /* of the files that it would make needless */
  uint64_t gained_bytes;    /* by that exchange */
};

/* False: the disk was not measured since the last snapshot, or the store is not there. */
static bool make_forecast(const struct node *node, struct forecast *f) {
  const struct disk_space *space = &node->disk_space;
  if (!node->member || !space->is_measured || replica_is_emptied(node->replica)) return false;
  const struct coracle_raft_snapshot *last = coracle_raft_snapshot(replica_raft(node->replica));
  if (last->index != space->snapshot_index && !space->is_blocked) return false;
  const uint64_t image_bytes = replica_image_bytes(node->replica);
  const bool spare_comes_first = !space->has_spare && !node->storage.full;
  f->needed_bytes = image_bytes + (image_bytes + space->segment_bytes) / OVERHEAD_PART;
  f->available_bytes =
      beyond(space->free_bytes + space->disposable_bytes, spare_comes_first ? space->segment_bytes : 0);
  f->replaced_bytes = last->bytes + space->closed_bytes;
  f->gained_bytes = beyond(f->replaced_bytes, f->needed_bytes);
  return true;
}

static bool snapshot_helps(const struct node *node, struct forecast f) {
  const struct disk_space *space = &node->disk_space;
  if (space->is_blocked || f.needed_bytes > f.available_bytes) return false;
  if (f.gained_bytes == 0 || replica_applied(node->replica) < space->closed_index) return false;
  if (node->storage.full && f.available_bytes < space->segment_bytes)
    return f.available_bytes + f.gained_bytes >= space->segment_bytes;
  /* Even a small gain counts if it decides whether a snapshot fits after the next segment. */
  const uint64_t slack_bytes = f.available_bytes - f.needed_bytes;
  if (slack_bytes < space->segment_bytes && slack_bytes + f.gained_bytes >= space->segment_bytes) return true;
  /* The next segment takes its space, and may add as much to the documents. The log also grows while the
   * snapshot is written, so it gets as much space for that time as it has wasted before. */
  const uint64_t margin_bytes = 2 * space->segment_bytes + smaller_of(f.gained_bytes, f.needed_bytes / 2);
  return f.gained_bytes >= space->segment_bytes / 2 && (node->storage.full || slack_bytes < margin_bytes);
}

bool disk_space_wants_snapshot(const struct node *node) {
  const uint64_t segment_bytes = node->disk_space.segment_bytes;
  struct forecast f;
  if (!make_forecast(node, &f)) return false;
  /* The superuser may have more space than is reported, so a full node tries any snapshot that could fit. */
  if (node->storage.full && f.available_bytes < f.needed_bytes && f.needed_bytes < segment_bytes)
    f.available_bytes = f.needed_bytes;
  return snapshot_helps(node, f);
}

/* ---- The reserve ---- */

static uint64_t own_reserve_bytes(const struct node *node) {
  return beyond(node->disk_space.unwritten_bytes, node->storage.unstored_bytes);
}

/* A follower reports only that it is full. Since then its log has grown like the leader's. */
static uint64_t follower_reserve_bytes(struct node *node, const struct coracle_raft_status *status,
                                       size_t i) {
  const struct disk_space *space = &node->disk_space;
  const struct coracle_raft_peer_status *peer = &status->peers[i];
  struct full_follower *full = &node->full_followers[i];
  if (node->members[i].storage != STORAGE_FULL) {
    if (node->members[i].storage != STORAGE_UNKNOWN) full->id = 0;
    return peer->link ? UINT64_MAX : 0;
  }
  if (full->id != peer->id || full->term != status->term)
    *full = (struct full_follower){peer->id, status->term, space->appended_bytes};
  if (!peer->link || peer->match < status->commit_index) return 0;
  return beyond(space->segment_bytes - space->segment_bytes / UNREPORTED_PART,
                beyond(space->appended_bytes, full->appended_bytes) + node->storage.unstored_bytes);
}

/* An entry that no majority can store would end the leadership, and reads with it. */
static void fill_reserve(struct node *node, const struct coracle_raft_status *status, struct api_view *view) {
  const uint64_t after_deletes = node->disk_space.segment_bytes / DELETES_LEAVE_PART;
  const uint64_t after_drops = node->disk_space.segment_bytes / DROPS_LEAVE_PART;
  const uint64_t own_bytes = node->storage.full ? own_reserve_bytes(node) : UINT64_MAX;
  size_t voters = 0, deleting = 0, dropping = 0;
  for (size_t i = 0; i < status->peers_n; i++) {
    if (!status->peers[i].voter) continue;
    const uint64_t bytes = node->members[i].self ? own_bytes : follower_reserve_bytes(node, status, i);
    voters++;
    deleting += bytes > after_deletes;
    dropping += bytes > after_drops;
  }
  view->has_delete_reserve = view->has_reserve && own_bytes > after_deletes && deleting > voters / 2;
  view->has_drop_reserve = view->has_reserve && own_bytes > after_drops && dropping > voters / 2;
}

/* ---- Advice ----
 *
 * Either amount lets a snapshot fit now, and lets the next one fit after another segment of writes. */

static uint64_t bytes_to_add(const struct node *node, const struct forecast *f) {
  const struct disk_space *space = &node->disk_space;
  const uint64_t log_bytes = space->segment_bytes + (node->storage.full ? space->segment_bytes : 0) +
                             (space->is_blocked ? space->segment_bytes + node->storage.unstored_bytes : 0);
  const uint64_t grown_bytes = f->needed_bytes + f->needed_bytes / GROWTH_PART;
  return beyond(grown_bytes + beyond(grown_bytes, f->replaced_bytes) + log_bytes, f->available_bytes);
}

/* Returns 0 if deleting cannot help. *needs_drop: the log has no space for so many deletes. */
static uint64_t bytes_to_delete(const struct node *node, const struct forecast *f, bool *needs_drop) {
  const struct store *store = replica_store(node->replica);
  const uint64_t segment_bytes = node->disk_space.segment_bytes, reserve_bytes = own_reserve_bytes(node);
  const bool is_full = node->storage.full;
  const uint64_t two_snapshots_bytes =
      beyond(f->available_bytes + f->replaced_bytes, (is_full ? 2 : 1) * segment_bytes);
  const uint64_t fitting_bytes = smaller_of(f->available_bytes, two_snapshots_bytes / 2);
  uint64_t bytes = beyond(f->needed_bytes, fitting_bytes - fitting_bytes / GROWTH_PART);
  const uint64_t document_bytes = store_bytes(store) / (store_documents(store) + 1) + 1;
  *needs_drop = (bytes / document_bytes + 1) * DELETE_LOG_BYTES >
                beyond(reserve_bytes, is_full ? segment_bytes / DELETES_LEAVE_PART : 0);
  if (*needs_drop && !is_full && document_bytes >= 2 * DELETE_LOG_BYTES) {
    /* More documents must go, to pay for the segments that the deletes begin. */
    bytes = (bytes + segment_bytes) * document_bytes / (document_bytes - DELETE_LOG_BYTES);
    *needs_drop = false;
  }
  if (is_full && reserve_bytes <= segment_bytes / DROPS_LEAVE_PART) return 0;
  return mib_of(bytes) * MIB <= store_bytes(store) ? bytes : 0;
}

/* Says what this node needs, if its disk is full or no snapshot fits. */
static void fill_own_advice(struct node *node, struct forecast f, struct api_view *view) {
  const struct disk_space *space = &node->disk_space;
  /* A disk that is full with so much free space has a quota, whose rest is not known. */
  if (node->storage.full && space->free_bytes >= 2 * space->segment_bytes)
    f.available_bytes = 0;
  else if (node->storage.full ? snapshot_helps(node, f) : f.needed_bytes <= f.available_bytes)
    return;
  bool needs_drop;
  uint64_t deleted_bytes = bytes_to_delete(node, &f, &needs_drop);
  if (view->disk_full != NULL && !view->has_delete_reserve) needs_drop = true;
  if (view->disk_full != NULL && !view->has_drop_reserve) deleted_bytes = 0;
  char alternative[80] = "";
  if (deleted_bytes > 0)
    snprintf(alternative, sizeof alternative, ", or %s %" PRIu64 " MiB of documents",
             needs_drop ? "drop collections with" : "delete", mib_of(deleted_bytes));
  snprintf(node->snapshot_advice, sizeof node->snapshot_advice, "Add %" PRIu64 " MiB of disk space on %s%s.",
           bytes_to_add(node, &f) / MIB + 1, node->name, alternative);
  view->snapshot_advice = node->snapshot_advice;
}

void disk_space_fill_view(struct node *node, const struct coracle_raft_status *status,
                          struct api_view *view) {
  struct forecast f;
  if (status->role == CORACLE_RAFT_LEADER) fill_reserve(node, status, view);
  if (node->directory_is_gone || !make_forecast(node, &f)) return;
  fill_own_advice(node, f, view);
  if (view->disk_full == NULL) return;

  bool others_are_full = false;
  for (const struct api_member *member = view->members; member < view->members + view->members_n; member++)
    others_are_full |= member->voter && !member->self && member->storage == STORAGE_FULL;
  const char *own = view->snapshot_advice;
  view->disk_advice = own != NULL ? own : "A snapshot is about to free some.";
  if (!others_are_full) return;
  /* The leader does not know how much a follower has left, so it assumes nothing. */
  snprintf(node->disk_advice, sizeof node->disk_advice, "%s%sAdd %" PRIu64 " MiB on each full follower.%s",
           own != NULL ? own : "", own != NULL ? " " : "",
           mib_of(f.needed_bytes + 2 * f.needed_bytes / GROWTH_PART + 3 * node->disk_space.segment_bytes),
           view->has_drop_reserve
               ? " Deleting helps a follower only if 'coracle status' names an amount for it."
               : "");
  view->disk_advice = node->disk_advice;
}
