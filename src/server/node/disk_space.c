/* Keeps the log from filling the disk, and finds the way out if it has.
 *
 * Only a snapshot frees space, and it must fit beside the snapshot and the log that it replaces. So a node
 * whose disk gets tight takes one early. If none fits, somebody has to add space or delete documents, and the
 * node says how much.
 *
 * A disk counts as full when the spare segment does not fit. The rest of the current segment is then the
 * reserve. Deletes leave a part of it for drops, and drops leave a part for elections, tokens, changes of
 * members, and the record of the snapshot.
 *
 * A drop frees nothing unless a snapshot of the remaining data fits. So once no whole snapshot fits, the disk
 * also counts as full if the next segment would take the space for a snapshot without the largest collection.
 * That snapshot may use the spare segment's space. A follower reports such a disk as full, but keeps
 * appending: the drop could not reach it otherwise.
 *
 * The node keeps this space only if the other collections and the idempotency keys fit into both a fifth
 * of the file system and its free space. It also needs a file system of at least 64 MiB. Otherwise a full
 * disk has less than 16 MiB free, and you may have to delete most documents. If the other voters still
 * take writes, a full follower stores them in its kept space. It then needs more disk space, also after
 * the drop.
 *
 * The reserve has up to 12 MiB for deletes, and 3 MiB more for drops. On file systems other than ext4, XFS
 * and tmpfs, the reserve is no larger than the free space. */
#include "node/internal.h"
#include "store/image.h"
#include "store/references.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum {
  MIB = 1024 * 1024,
  DELETES_LEAVE_PART = 4, /* of a segment */
  DROPS_LEAVE_PART = 16,
  UNREPORTED_PART = 8,   /* a follower is assumed to have used this part when it reports a full disk */
  OVERHEAD_PART = 256,   /* for a snapshot's header and checksums, and the blocks of the file system */
  FRAMING_PART = 16,     /* of batches: their frames, and the ends of segments that they do not fit into */
  GROWTH_PART = 8,       /* the advice lets the documents grow by this part */
  DELETE_LOG_BYTES = 96, /* a delete by filter logs about so much for a document with long names */
  KEPT_PART = 5,         /* at most this part of the volume is kept free for a snapshot */
  KEPT_MARGIN_PART = 2,  /* of a segment; see leaves_space_for_rest() */
  COLLECTIONS_PER_STEP = 32, /* of the search for the largest one */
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

static uint64_t snapshot_file_bytes(const struct disk_space *space, uint64_t image_bytes) {
  return image_bytes + (image_bytes + space->segment_bytes) / OVERHEAD_PART;
}

/* Returns the space that a snapshot can get if the log does without a spare segment. */
static uint64_t usable_bytes(const struct disk_space *space) {
  return space->free_bytes + space->disposable_bytes + (space->has_spare ? space->segment_bytes : 0);
}

/* False: the disk was not measured since the last snapshot, or the store is not there. */
static bool make_forecast(const struct node *node, struct forecast *f) {
  const struct disk_space *space = &node->disk_space;
  if (!node->member || !space->is_measured || replica_is_emptied(node->replica)) return false;
  const struct coracle_raft_snapshot *last = coracle_raft_snapshot(replica_raft(node->replica));
  if (last->index != space->snapshot_index && !space->is_blocked) return false;
  f->needed_bytes = snapshot_file_bytes(space, replica_image_bytes(node->replica));
  /* A node that takes writes needs its spare segment. */
  f->available_bytes = saturating_sub(usable_bytes(space), node->storage.full ? 0 : space->segment_bytes);
  f->replaced_bytes = last->bytes + space->closed_bytes;
  f->gained_bytes = saturating_sub(f->replaced_bytes, f->needed_bytes);
  return true;
}

static bool is_snapshot_worthwhile(const struct node *node, struct forecast f) {
  const struct disk_space *space = &node->disk_space;
  if (f.needed_bytes > f.available_bytes || f.gained_bytes == 0) return false;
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

static bool snapshot_helps(const struct node *node, struct forecast f) {
  const struct disk_space *space = &node->disk_space;
  return !space->is_blocked && replica_applied(node->replica) >= space->closed_index &&
         is_snapshot_worthwhile(node, f);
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

bool disk_space_fits_repair(const struct node *node) {
  const struct disk_space *space = &node->disk_space;
  struct forecast f;
  if (!space->has_spare || space->is_blocked) return false;
  if (space->volume_bytes == 0) return true; /* some file systems do not tell their size */
  return make_forecast(node, &f) && f.needed_bytes <= space->free_bytes + space->disposable_bytes;
}

bool disk_space_prevents_repair(const struct node *node) {
  const struct disk_space *space = &node->disk_space;
  struct forecast f;
  if (!space->has_spare) return node->disk_reports_full;
  return make_forecast(node, &f) && !disk_space_fits_repair(node);
}

/* ---- Space for the snapshot after a drop ---- */

static uint64_t collection_image_bytes(const struct store *store, struct slice name) {
  return store_collection_bytes(store, name) + IMAGE_RECORD_BYTES * store_count(store, name);
}

/* Continues the search for the largest collection, and returns the image bytes of the largest one so far. A
 * store may have any number of collections, so each call compares only a few. */
static uint64_t find_largest_collection(struct largest_collection *largest, const struct store *store) {
  uint64_t largest_bytes = collection_image_bytes(store, slice_of(largest->name));
  for (int i = 0; i < COLLECTIONS_PER_STEP; i++) {
    struct slice name;
    uint64_t documents;
    if (!store_collection_after(store, slice_of(largest->cursor), &name, &documents)) {
      largest->cursor[0] = '\0';
      break;
    }
    snprintf(largest->cursor, sizeof largest->cursor, "%.*s", (int)name.n, name.at);
    const uint64_t bytes = collection_image_bytes(store, name);
    if (bytes <= largest_bytes) continue;
    largest_bytes = bytes;
    memcpy(largest->name, largest->cursor, sizeof largest->name);
  }
  return largest_bytes;
}

/* The disk as it will be when the queued writes are stored. Under load they can fill whole segments. */
struct settled_space {
  uint64_t usable_bytes;    /* see usable_bytes() */
  uint64_t replaced_bytes;  /* as in struct forecast */
  uint64_t unwritten_bytes; /* of the segment that is current then */
};

static struct settled_space settled_space_of(const struct node *node, const struct forecast *f) {
  const struct disk_space *space = &node->disk_space;
  const uint64_t overflow_bytes = saturating_sub(node->storage.unstored_bytes, space->unwritten_bytes);
  const uint64_t new_segments = (overflow_bytes + space->segment_bytes - 1) / space->segment_bytes;
  const uint64_t new_bytes = new_segments * space->segment_bytes;
  return (struct settled_space){.usable_bytes = saturating_sub(usable_bytes(space), new_bytes),
                                .replaced_bytes = f->replaced_bytes + new_bytes,
                                .unwritten_bytes =
                                    space->unwritten_bytes + new_bytes - node->storage.unstored_bytes};
}

/* A snapshot must free a whole segment. Then the next one fits beside the spare, and writes resume. */
static bool is_worth_keeping(const struct disk_space *space, const struct settled_space *settled,
                             uint64_t snapshot_bytes) {
  return snapshot_bytes <= space->volume_bytes / KEPT_PART && snapshot_bytes <= settled->usable_bytes &&
         snapshot_bytes + space->segment_bytes <= settled->replaced_bytes;
}

/* Other collections and idempotency keys grow too. The margin anticipates their growth in the segment's
 * second half, so that the node stops while it has a reserve for deletes. A small rest gets a small margin.
 */
static bool leaves_space_for_rest(const struct disk_space *space, const struct settled_space *settled,
                                  uint64_t rest_bytes) {
  const uint64_t margin_bytes =
      smaller_of(rest_bytes, smaller_of(settled->unwritten_bytes, space->segment_bytes / KEPT_MARGIN_PART));
  return rest_bytes + margin_bytes + space->segment_bytes <= settled->usable_bytes;
}

static enum kept_space decide_kept_space(struct node *node, const struct forecast *f) {
  const struct disk_space *space = &node->disk_space;
  const uint64_t segment_bytes = space->segment_bytes;
  if (f->needed_bytes + segment_bytes <= usable_bytes(space)) return KEPT_NOTHING;
  /* The superuser can still write when no free space is reported, and nothing says how much. */
  if (space->free_bytes == 0) return KEPT_NOTHING;
  const struct settled_space settled = settled_space_of(node, f);

  /* After the drop, writes wait for the snapshot, since it needs the spare segment's space. */
  const bool has_applied_log = replica_applied(node->replica) >= space->closed_index;
  if (has_applied_log && f->gained_bytes >= segment_bytes &&
      is_worth_keeping(space, &settled, f->needed_bytes))
    return KEPT_FOR_SNAPSHOT;

  const uint64_t image_bytes = replica_image_bytes(node->replica);
  const uint64_t largest_bytes =
      find_largest_collection(&node->largest_collection, replica_store(node->replica));
  assert(largest_bytes <= image_bytes);
  const uint64_t rest_bytes = snapshot_file_bytes(space, image_bytes - largest_bytes);
  if (leaves_space_for_rest(space, &settled, rest_bytes)) return KEPT_NOTHING;

  const bool can_log_drop = settled.unwritten_bytes > segment_bytes / DROPS_LEAVE_PART;
  if (can_log_drop && is_worth_keeping(space, &settled, rest_bytes)) return KEPT_FOR_DROP;

  /* If a follower reported space again because it has even less, a full leader would hand over to it. */
  if (node->kept_space == KEPT_NOTHING) return KEPT_NOTHING;
  struct coracle_raft_status status;
  node_status(node, &status);
  return status.role == CORACLE_RAFT_LEADER ? KEPT_NOTHING : KEPT_USED_UP;
}

void disk_space_update_storage(struct node *node) {
  const bool is_full =
      node->disk_reports_full || node->kept_space != KEPT_NOTHING || node->repair.rejects_writes;
  if (storage_set_full(&node->storage, is_full) && !is_full && node->member)
    replica_storage_has_room(node->replica);
}

void disk_space_set_full(struct node *node, bool is_full) {
  node->disk_reports_full = is_full;
  disk_space_update_storage(node);
}

void disk_space_watch(struct node *node) {
  enum kept_space kept = KEPT_NOTHING;
  if (node->member) {
    struct forecast f;
    /* The decision stands until a snapshot that is under way has been stored and measured. */
    if (replica_is_storing_snapshot(node->replica) || !make_forecast(node, &f)) return;
    kept = decide_kept_space(node, &f);
  }
  if (kept == node->kept_space) return;
  node->kept_space = kept;
  disk_space_update_storage(node);
  handover_consider(node);
}

/* ---- Space for a long series of writes ---- */

bool disk_space_is_tight(const struct node *node) {
  const struct disk_space *space = &node->disk_space;
  return space->is_measured &&
         usable_bytes(space) < 2 * replica_image_bytes(node->replica) + 3 * space->segment_bytes;
}

/* Plays the writes through, a segment at a time, with the snapshots that the node would take. The documents
 * are assumed to grow evenly. `largest_bytes` and `own_bytes` are the images of the largest collection and of
 * the one that grows. */
static bool has_space_for(const struct node *node, struct forecast f, const struct store_growth *growth,
                          uint64_t largest_bytes, uint64_t own_bytes) {
  const struct disk_space *space = &node->disk_space;
  const uint64_t segment_bytes = space->segment_bytes, image_bytes = replica_image_bytes(node->replica);
  const uint64_t log_bytes =
      growth->log_bytes + growth->log_bytes / FRAMING_PART + node->storage.unstored_bytes;
  bool relies_on_snapshot = false;
  for (uint64_t written = space->unwritten_bytes; written < log_bytes; written += segment_bytes) {
    if (f.available_bytes < segment_bytes) return false;
    /* A snapshot may begin as late as the end of the new segment. */
    const double share = (double)smaller_of(written + segment_bytes, log_bytes) / (double)log_bytes;
    const uint64_t grown_bytes = (uint64_t)((double)growth->data_bytes * share);
    f.available_bytes -= segment_bytes;
    f.replaced_bytes += segment_bytes;
    f.needed_bytes = snapshot_file_bytes(space, image_bytes + grown_bytes);
    f.gained_bytes = saturating_sub(f.replaced_bytes, f.needed_bytes);
    if (is_snapshot_worthwhile(node, f)) {
      f.available_bytes += f.gained_bytes;
      f.replaced_bytes = f.needed_bytes;
      relies_on_snapshot = true;
    }
    if (f.needed_bytes <= f.available_bytes) continue;

    /* The last snapshot that fits may come a segment earlier than here, and then frees less. */
    if (relies_on_snapshot && f.available_bytes < segment_bytes) return false;

    /* No snapshot fits, so the node may keep space for the one after a drop. */
    const uint64_t rest_bytes = snapshot_file_bytes(
        space, smaller_of(image_bytes + grown_bytes - largest_bytes, image_bytes - own_bytes));
    const struct settled_space settled = {f.available_bytes + segment_bytes, f.replaced_bytes, segment_bytes};
    if (!leaves_space_for_rest(space, &settled, rest_bytes) && is_worth_keeping(space, &settled, rest_bytes))
      return false;
  }
  return true;
}

struct api_shortage disk_space_shortage(struct node *node, const struct store_growth *growth,
                                        struct slice collection) {
  const struct disk_space *space = &node->disk_space;
  const struct store *store = replica_store(node->replica);
  struct forecast f;
  if (!make_forecast(node, &f)) return (struct api_shortage){0};
  const uint64_t largest_bytes = find_largest_collection(&node->largest_collection, store);
  if (has_space_for(node, f, growth, largest_bytes, collection_image_bytes(store, collection)))
    return (struct api_shortage){0};

  /* With the advised amount, a snapshot fits beside the last one until all is written. */
  const uint64_t snapshot_bytes = f.needed_bytes + snapshot_file_bytes(space, growth->data_bytes);
  const uint64_t wanted_bytes = snapshot_bytes + saturating_sub(snapshot_bytes, f.replaced_bytes);
  return (struct api_shortage){saturating_sub(wanted_bytes, f.available_bytes) + 2 * space->segment_bytes,
                               node->name};
}

/* ---- The reserve ---- */

static uint64_t own_reserve_bytes(const struct node *node) {
  return saturating_sub(node->disk_space.unwritten_bytes, node->storage.unstored_bytes);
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
  return saturating_sub(space->segment_bytes - space->segment_bytes / UNREPORTED_PART,
                        saturating_sub(space->appended_bytes, full->appended_bytes) +
                            node->storage.unstored_bytes);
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
    if (bytes > after_deletes) deleting++;
    if (bytes > after_drops) dropping++;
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
  return saturating_sub(grown_bytes + saturating_sub(grown_bytes, f->replaced_bytes) + log_bytes,
                        f->available_bytes);
}

/* Returns 0 if deleting cannot help. *needs_drop: the log has no space for so many deletes. */
static uint64_t bytes_to_delete(const struct node *node, const struct forecast *f, bool *needs_drop) {
  const struct store *store = replica_store(node->replica);
  const uint64_t segment_bytes = node->disk_space.segment_bytes, reserve_bytes = own_reserve_bytes(node);
  const bool is_full = node->storage.full;
  const uint64_t two_snapshots_bytes =
      saturating_sub(f->available_bytes + f->replaced_bytes, (is_full ? 2 : 1) * segment_bytes);
  const uint64_t fitting_bytes = smaller_of(f->available_bytes, two_snapshots_bytes / 2);
  uint64_t bytes = saturating_sub(f->needed_bytes, fitting_bytes - fitting_bytes / GROWTH_PART);
  const uint64_t document_bytes = store_bytes(store) / (store_documents(store) + 1) + 1;
  *needs_drop = (bytes / document_bytes + 1) * DELETE_LOG_BYTES >
                saturating_sub(reserve_bytes, is_full ? segment_bytes / DELETES_LEAVE_PART : 0);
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
  if (space->lacks_inodes) {
    snprintf(node->snapshot_advice, sizeof node->snapshot_advice,
             "The file system of %s has no free inodes. Delete other programs' files there; 'df -i' counts "
             "the inodes.",
             node->name);
    view->snapshot_advice = node->snapshot_advice;
    view->unnamed_snapshot_advice = node->snapshot_advice;
    return;
  }
  /* A disk that is full with so much free space has a quota, whose rest is not known. */
  const bool has_quota = node->disk_reports_full && space->free_bytes >= 2 * space->segment_bytes;
  if (has_quota) {
    f.available_bytes = 0;
  } else if (node->storage.full) {
    if (snapshot_helps(node, f)) return; /* the node frees the space by itself */
  } else if (f.needed_bytes <= f.available_bytes) {
    return;
  }
  bool needs_drop;
  uint64_t deleted_bytes = bytes_to_delete(node, &f, &needs_drop);
  if (view->disk_full != NULL && !view->has_delete_reserve) needs_drop = true;
  if (view->disk_full != NULL && !view->has_drop_reserve) deleted_bytes = 0;
  char alternative[80] = "";
  if (deleted_bytes > 0)
    snprintf(alternative, sizeof alternative, ", or %s %" PRIu64 " MiB of documents",
             needs_drop ? "drop collections with" : "delete", mib_of(deleted_bytes));
  char remark[128] = "";
  if (has_quota)
    snprintf(remark, sizeof remark,
             " The file system has %" PRIu64 " MiB free, so check its quotas of space and of files.",
             space->free_bytes / MIB);
  snprintf(node->snapshot_advice, sizeof node->snapshot_advice,
           "Add %" PRIu64 " MiB of disk space on %s%s.%s", bytes_to_add(node, &f) / MIB + 1, node->name,
           alternative, remark);
  view->snapshot_advice = node->snapshot_advice;
  view->unnamed_snapshot_advice = node->snapshot_advice;

  const char *largest = node->largest_collection.name;
  const bool may_drop = view->disk_full == NULL || view->has_drop_reserve;
  if (has_quota || node->kept_space != KEPT_FOR_DROP || !may_drop) return;
  if (store_count(replica_store(node->replica), slice_of(largest)) == 0) return;
  const struct reference_list references =
      references_to(replica_newest_references(node->replica), slice_of(largest));
  const char *condition = "";
  for (size_t i = 0; i < references.n; i++)
    if (!slice_is(references.at[i]->collection, largest)) condition = " First remove the references to it.";
  snprintf(node->named_snapshot_advice, sizeof node->named_snapshot_advice,
           "%s Dropping the largest collection, %s, is also enough.%s", node->snapshot_advice, largest,
           condition);
  view->snapshot_advice = node->named_snapshot_advice;
}

void disk_space_fill_view(struct node *node, const struct coracle_raft_status *status,
                          struct api_view *view) {
  struct forecast f;
  if (status->role == CORACLE_RAFT_LEADER) fill_reserve(node, status, view);
  if (node->directory_is_gone || node->repair.disk.disk_fails || !make_forecast(node, &f)) return;
  fill_own_advice(node, f, view);
  if (view->disk_full == NULL || view->needs_files) return;

  bool others_are_full = false;
  for (const struct api_member *member = view->members; member < view->members + view->members_n; member++)
    if (member->voter && !member->self && member->storage == STORAGE_FULL) others_are_full = true;
  const char *own = view->snapshot_advice;
  view->disk_advice = own != NULL ? own : "A snapshot is about to free some.";
  if (!others_are_full) return;
  /* The leader does not know how much a follower has left, so it assumes nothing. Nor does it know whether
   * the follower lacks inodes instead. The amount follows bytes_to_add() for a full and blocked disk: a
   * snapshot, twice its growth, and three segments. */
  snprintf(node->disk_advice, sizeof node->disk_advice,
           "%s%sAdd %" PRIu64
           " MiB on each full follower. If it has that much free, 'coracle status' says what it lacks.%s",
           own != NULL ? own : "", own != NULL ? " " : "",
           mib_of(f.needed_bytes + 2 * f.needed_bytes / GROWTH_PART + 3 * node->disk_space.segment_bytes),
           view->has_drop_reserve
               ? " Deleting helps a follower only if 'coracle status' names an amount for it."
               : "");
  view->disk_advice = node->disk_advice;
}
