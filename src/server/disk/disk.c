/* The writer: disk_write() does the steps of a batch in the order in which they were added.
 *
 * Records go to the log (log.c), images to a snapshot (snapshot.c), a term and vote or another identity to
 * the meta files (meta.c). */
#include "disk/internal.h"

#include "base/memory.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- Meta files ---- */

/* Where there is no room (btrfs), nothing has changed: the step is done again, and comes to the same
 * record. */
static int put_meta(struct disk *disk, struct meta meta, struct disk_fault *fault) {
  const int error = meta_write(disk->files, &meta, fault);
  if (error == 0) disk->meta = meta;
  return error;
}

/* A segment that the meta files know of cannot go missing unnoticed. */
static int note_segment(struct disk *disk, struct disk_fault *fault) {
  struct meta meta = disk->meta;
  meta.segment = log_number(disk->log);
  return meta.segment == disk->meta.segment ? 0 : put_meta(disk, meta, fault);
}

/* Takes the identity of the step, with the first records of its log (n == 0: none). */
static int take_identity(struct disk *disk, const struct batch_step *step, const uint8_t *records, size_t n,
                         struct disk_fault *fault) {
  struct meta meta = {.stamp = {.id = step->id, .generation = disk->meta.stamp.generation + 1},
                      .sequence = disk->meta.sequence,
                      .start = disk->meta.start,
                      .term = step->term,
                      .voted_for = step->voted_for};
  memcpy(meta.stamp.cluster, step->cluster, sizeof meta.stamp.cluster);

  /* The identity must never be without these records, a founder's first entry. So their segment is there
   * before the meta file names its generation, which then brings all of it into force at once. The segment is
   * the only one: nothing could tell of a second yet. If there is no room for the meta file then, the segment
   * waits for it. */
  int error = 0;
  if (disk->coming == NULL) {
    struct log *log = log_begin(disk->log, &meta.stamp);
    if (n > 0) error = log_append(log, records, n, fault);
    if (error != 0) {
      log_free(log);
      return error;
    }
    disk->coming = log;
  }
  meta.segment = log_number(disk->coming);
  error = put_meta(disk, meta, fault);
  if (error != 0) return error;

  /* Everything of the generation before is left over now. */
  snapshot_writer_free(disk->writer);
  disk->writer = NULL;
  log_free(disk->log);
  disk->log = disk->coming;
  disk->coming = NULL;
  disk->refused_index = disk->removable = disk->trails = disk->snapshot = 0;
  disk->history.last = (struct history_note){0};
  disk->history.unnoted_bulk = (struct bulk_range){0};
  scrub_forget_files(disk);
  history_load(disk);
  error = snapshot_remove_others(disk->files, 0, true, fault);
  return error == 0 ? log_clear(disk->log, fault) : error;
}

/* ---- Files that are not needed any more ---- */

void disk_close_removed(struct disk *disk) {
  if (disk->removed_bytes > 0) disk->files->close(disk->files->context, disk->removed);
  disk->removed_bytes = 0;
}

/* Keeps a file open as disk->removed. A file that cannot be kept open is released at once. */
static void hold_for_removal(struct disk *disk, const char *name) {
  const struct files *files = disk->files;
  disk->removed = files->open(files->context, name, FILES_UPDATE);
  if (disk->removed < 0) return;
  const int64_t bytes = files->size(files->context, disk->removed);
  disk->removed_bytes = bytes > 0 ? (uint64_t)bytes : 1;
}

/* Removes a file that the history has discarded. False: there is none. */
static bool remove_garbage(struct disk *disk, bool in_steps) {
  char name[FILES_NAME_BYTES_MAX];
  struct disk_fault fault;
  if (!history_take_garbage(&disk->history, name)) return false;
  if (in_steps) hold_for_removal(disk, name);
  if (in_steps && disk->removed < 0 && disk->removed != -ENOENT &&
      disk_fault_system(&fault, disk->removed, "open", name) != 0)
    history_warn(disk, &fault);
  if (io_remove(disk->files, name, &fault) != 0) history_warn(disk, &fault);
  return true;
}

bool disk_shrink_history(struct disk *disk) {
  if (disk->history.garbage.n == 0 && !history_shrink(disk, HISTORY_LIMITED_BY_DISK)) return false;
  while (remove_garbage(disk, false)) continue;
  return true;
}

/* As log_remove(), but the history takes the segments that it wants. */
static int retire_segments(struct disk *disk, uint64_t index, size_t kept, struct disk_fault *fault) {
  const size_t needless = log_needless(disk->log, index);
  for (size_t i = 0; i + kept < needless; i++) history_keep_segment(disk, &disk->log->segments[i]);
  return log_remove(disk->log, index, kept, fault);
}

/* Removes all that the newest snapshot has made needless, but for the trailing segments. */
static int remove_needless(struct disk *disk, struct disk_fault *fault) {
  uint64_t *snapshots;
  size_t n;
  disk_close_removed(disk);
  while (remove_garbage(disk, false)) continue;
  if (disk->removable == 0) return 0;
  int error = snapshot_list(disk->files, &snapshots, &n, fault);
  for (size_t i = 0; i < n; i++) history_keep_snapshot(disk, snapshots[i]);
  free(snapshots);
  if (error == 0) error = snapshot_remove_others(disk->files, disk->removable, false, fault);
  if (error == 0) error = retire_segments(disk, disk->removable, disk->trailing, fault);
  if (error != 0) return error;
  disk->trails = disk->trailing > 0 ? disk->removable : 0;
  disk->removable = 0;
  return 0;
}

/* Frees more space for a write that has failed: needless files, then the history from its oldest part
 * on, then the trailing segments. Returns 0 if that may be tried again. CORACLE_EFULL, with the fault as it
 * was: there was nothing to remove. */
static int make_room(struct disk *disk, struct disk_fault *fault) {
  if (disk->removable > 0 || disk->removed_bytes > 0) return remove_needless(disk, fault);
  if (disk_shrink_history(disk)) return 0;
  if (disk->trails == 0) return CORACLE_EFULL;
  const int error = retire_segments(disk, disk->trails, 0, fault);
  if (error == 0) disk->trails = 0;
  return error;
}

/* Moves one needless file to the history, or removes it and keeps it open as disk->removed. *is_any: there
 * was one. */
static int remove_one(struct disk *disk, bool *is_any, struct disk_fault *fault) {
  const struct files *files = disk->files;
  const size_t segments = log_needless(disk->log, disk->removable);
  char name[FILES_NAME_BYTES_MAX];
  uint64_t *snapshots;
  size_t n;
  int error = snapshot_list(files, &snapshots, &n, fault);
  const uint64_t snapshot = error == 0 && n > 0 && snapshots[0] < disk->removable ? snapshots[0] : 0;
  free(snapshots);
  *is_any = snapshot != 0 || segments > disk->trailing;
  if (error != 0 || !*is_any) return error;
  if (snapshot != 0)
    snapshot_name(snapshot, name);
  else
    log_name(disk->log->segments[0].number, name);
  const bool is_kept = snapshot != 0 ? history_keep_snapshot(disk, snapshot)
                                     : history_keep_segment(disk, &disk->log->segments[0]);
  if (!is_kept) hold_for_removal(disk, name);
  error = snapshot != 0 ? io_remove(files, name, fault)
                        : log_remove(disk->log, disk->removable, segments - 1, fault);
  if (error != 0) disk_close_removed(disk);
  return error;
}

static int tidy_all(struct disk *disk, struct disk_fault *fault) {
  int error = remove_needless(disk, fault);
  while (remove_garbage(disk, false)) continue;
  if (error != 0 || log_number(disk->log) == 0) return error;
  do error = log_make_spare(disk->log, fault);
  while (error == CORACLE_EFULL && (error = make_room(disk, fault)) == 0);
  return error;
}

static int tidy_some(struct disk *disk, uint64_t bytes, bool *is_done, struct disk_fault *fault) {
  enum { FILE_BYTES_MIN = 256 * 1024 }; /* a rename or a small file counts as this much */
  const struct files *files = disk->files;
  /* The next segment comes first. Where there is no room for it, all is released at once. */
  int error = log_number(disk->log) > 0 ? log_make_spare(disk->log, fault) : 0;
  *is_done = false;
  while (error == 0) {
    bool is_any = disk->removed_bytes > 0 || remove_garbage(disk, true);
    if (!is_any && disk->removable > 0) error = remove_one(disk, &is_any, fault);
    if (error != 0 || !is_any) break;
    if (disk->removed_bytes > bytes && files->shorten != NULL &&
        files->shorten(files->context, disk->removed, disk->removed_bytes - bytes) == 0) {
      disk->removed_bytes -= bytes;
      return 0;
    }
    const uint64_t released = disk->removed_bytes > FILE_BYTES_MIN ? disk->removed_bytes : FILE_BYTES_MIN;
    disk_close_removed(disk);
    if (released >= bytes) return 0;
    bytes -= released;
  }
  *is_done = true;
  return error == 0 || error == CORACLE_EFULL ? tidy_all(disk, fault) : error;
}

/* A halted disk looks like one that stays full. */
static int refuse_as_halted(struct disk *disk, struct disk_fault *fault) {
  *fault = disk->scrub.halt_cause;
  disk->scrub.tidying_fails = true;
  return CORACLE_EFULL;
}

static int end_tidying(struct disk *disk, int error, const struct disk_fault *fault) {
  disk->scrub.tidying_fails = only_copy_absorb(disk, error, fault);
  return disk->scrub.tidying_fails ? CORACLE_EFULL : error;
}

int disk_tidy(struct disk *disk, struct disk_fault *fault) {
  if (disk->scrub.is_halted) return refuse_as_halted(disk, fault);
  return end_tidying(disk, tidy_all(disk, fault), fault);
}

int disk_tidy_step(struct disk *disk, uint64_t bytes, bool *is_done, struct disk_fault *fault) {
  *is_done = true;
  if (disk->scrub.is_halted) return refuse_as_halted(disk, fault);
  const int error = tidy_some(disk, bytes, is_done, fault);
  if (error != 0) *is_done = true;
  return end_tidying(disk, error, fault);
}

/* Nothing tells whose file a hidden name was, so the node deletes none, and leaves the forget unfinished. The
 * first sighting is not reported: NFS removes the name of a file that this node has just closed a moment
 * later. */
static enum forget_remainder look_for_hidden_files(struct disk *disk) {
  struct bytes paths = {0};
  hidden_copies_list(disk->files, &paths);
  old_copies_list(disk, disk->forget_index, &paths);
  disk->hidden_sightings = paths.n > 0 ? disk->hidden_sightings + 1 : 0;
  if (disk->hidden_sightings == 2)
    disk_fault_set(
        &disk->history.warning,
        "forget: hidden files or old copies, named from the data directory, may hold erased data. End the "
        "programs that have them open, or delete them by hand: %s",
        bytes_text(&paths));
  bytes_close(&paths);
  if (disk->hidden_sightings == 0) return FORGET_REMAINDER_NONE;
  return disk->hidden_sightings == 1 ? FORGET_REMAINDER_TIDYING : FORGET_REMAINDER_HIDDEN_FILES;
}

/* Deleting gigabytes takes seconds, and all nodes would stop writing at once. So the first call leaves the
 * files to disk_tidy_step(). The call that finds it finished deletes what is left, and syncs the folders, so
 * that a power cut brings nothing back. An unfinished snapshot is no concern: the installed one has replaced
 * any that is older. */
static int forget(struct disk *disk, uint64_t index, struct disk_fault *fault) {
  assert(disk->meta.snapshot >= index);
  int error = log_leave_replaced_segment(disk->log, fault);
  if (error != 0) return error;
  const bool is_tidying = disk->removable > 0 || disk->removed_bytes > 0 || disk->history.garbage.n > 0;
  history_discard_before(disk, index);
  disk->removable = disk->meta.snapshot;
  disk->trailing = 0;
  if (disk->forget_index != index || is_tidying) {
    disk->forget_index = index;
    disk->hidden_sightings = 0;
    disk->forget_remainder = FORGET_REMAINDER_TIDYING;
    return 0;
  }
  error = remove_needless(disk, fault);
  if (error == 0) error = io_sync_directory(disk->files, LOG_FOLDER, fault);
  if (error == 0) error = io_sync_directory(disk->files, SNAPSHOT_FOLDER, fault);
  /* Every start comes here, so a damaged history must not end the process. */
  if (error == 0 && history_forget(disk, index, fault) != 0) {
    history_warn(disk, fault);
    disk->forget_remainder = FORGET_REMAINDER_HISTORY;
  } else if (error == 0) {
    disk->forget_remainder = look_for_hidden_files(disk);
  }
  return error;
}

/* ---- Images ---- */

/* Steps of an image that was refused are passed over. */
static bool is_refused(const struct disk *disk, const struct batch_step *step) {
  return step->own_image && disk->refused_index != 0 && step->snapshot->index == disk->refused_index;
}

/* Leaves an own image out. The log has all that it holds, and the node offers another later. */
static void refuse_image(struct disk *disk, const struct batch_step *step, const struct disk_fault *fault) {
  assert(step->own_image);
  disk->refused_index = step->snapshot->index;
  disk->image_refused = true;
  only_copy_count_failure(disk, fault);
}

/* Takes an error of the snapshot's writer. Returns 0 if the image was refused instead: a repair's snapshot
 * that fails must stop neither the process nor the log. */
static int heed_image_error(struct disk *disk, const struct batch_step *step, int error,
                            const struct disk_fault *fault) {
  struct disk_fault ignored;
  if (error == 0 || error == CORACLE_EFULL || !step->own_image) return error;

  /* The next image gets a new file, but the same folder, whose sync must not be retried. */
  const bool has_folder_failed = disk->writer != NULL && disk->writer->has_name;
  if (has_folder_failed || !only_copy_outlives_failure(disk)) return error;

  snapshot_writer_free(disk->writer);
  disk->writer = NULL;
  (void)!io_remove(disk->files, SNAPSHOT_INCOMING, &ignored); /* or else the next image replaces it */
  refuse_image(disk, step, fault);
  return 0;
}

/* Begins the segment that a repair needs. If that is not possible now, the node asks again. */
static int try_new_segment(struct disk *disk, struct disk_fault *fault) {
  const int error = log_begin_segment(disk->log, fault);
  if (error == CORACLE_EFULL) {
    only_copy_count_failure(disk, fault);
    return 0;
  }
  return error != 0 && fault->may_repeat && only_copy_absorb(disk, error, fault) ? 0 : error;
}

static int write_chunk(struct disk *disk, const struct batch_step *step, const uint8_t *bytes,
                       bool may_take_spare, struct disk_fault *fault) {
  const struct coracle_raft_snapshot *snapshot = step->snapshot;
  if (step->offset == 0) {
    snapshot_writer_free(disk->writer);
    disk->writer = NULL;
    disk->refused_index = 0;
    int error;
    do error = snapshot_writer_new(disk->files, &disk->meta.stamp, snapshot, &disk->writer, fault);
    while (error == CORACLE_EFULL && (error = make_room(disk, fault)) == 0);
    if (error == CORACLE_EFULL && may_take_spare && log_give_up_spare(disk->log))
      error = snapshot_writer_new(disk->files, &disk->meta.stamp, snapshot, &disk->writer, fault);
    if (error == CORACLE_EFULL && step->own_image)
      refuse_image(disk, step, fault);
    else if (error != 0)
      return heed_image_error(disk, step, error, fault);
  }
  if (is_refused(disk, step)) return 0;
  assert(disk->writer != NULL && disk->writer->offset == step->offset);
  const struct coracle_raft_snapshot *begun = &disk->writer->snapshot;
  assert(begun->index == snapshot->index && begun->term == snapshot->term &&
         begun->bytes == snapshot->bytes && begun->tag == snapshot->tag);
  return heed_image_error(disk, step, snapshot_writer_append(disk->writer, bytes, step->n, fault), fault);
}

static int install(struct disk *disk, const struct batch_step *step, struct disk_fault *fault) {
  const struct coracle_raft_snapshot *snapshot = step->snapshot;
  int error = 0;
  if (is_refused(disk, step)) return 0;
  if (disk->writer != NULL) { /* NULL: this was done, and then there was no room for the rest */
    error = snapshot_writer_finish(disk->writer, fault);
    if (error != 0) return heed_image_error(disk, step, error, fault);
    disk->scrub.snapshot_index = snapshot->index;
    disk->scrub.snapshot_bytes = snapshot_writer_file_bytes(disk->writer);
    snapshot_writer_free(disk->writer);
    disk->writer = NULL;
  }
  disk->removable = 0; /* of an earlier snapshot: disk_tidy() would remove this one */
  if (disk->meta.snapshot != snapshot->index) {
    struct meta meta = disk->meta;
    meta.snapshot = snapshot->index;
    error = put_meta(disk, meta, fault);
    if (error != 0) return error;
  }

  /* Behind the damage of a segment, the record would make a start refuse (scrub/repairs.c). */
  if (step->keep_log && repairs_find(disk, SCRUB_SEGMENT, log_number(disk->log)) != NULL) {
    error = try_new_segment(disk, fault);
    if (error != 0) return error;
  }

  /* The record says what becomes of the log. Without it, after a crash, Figure 5.3's rule does. */
  const struct log_record record = {
      .type = LOG_SNAPSHOT, .index = snapshot->index, .term = snapshot->term, .keep = step->keep_log};
  struct bytes bytes = {0};
  log_record_put(&bytes, &record);
  error = log_append(disk->log, bytes.data, bytes.n, fault);
  bytes_close(&bytes);
  if (error != 0) return error;
  disk->removable = disk->snapshot = snapshot->index;
  history_add_base(disk, snapshot->index, step->keep_log);
  struct scrub_damage *damage = repairs_find(disk, SCRUB_SNAPSHOT, snapshot->index);
  if (damage != NULL) damage->is_rewritten = true;
  disk->trailing = step->own_image ? disk->options.trailing_bytes / disk->log->options.segment_bytes : 0;
  return 0;
}

/* ---- Positions ---- */

/* The file `acknowledged` holds the last entry that this node had acknowledged, while its log lacks it. That
 * is so after an older copy of the data directory was restored; the leader tells the node of it
 * (raft/lost.c). Until the log is as new again the node votes by this entry, over restarts too.
 *
 * It is made under another name, synced and renamed, before the node answers the leader. So one with a wrong
 * checksum is damaged, not unfinished, and the node does not start: it might give a vote that it must not
 * give. Once the log is as new the file is of no use, and is removed. */
int acknowledged_write(struct disk *disk, struct coracle_raft_position last, struct disk_fault *fault) {
  const struct files *files = disk->files;
  struct bytes content = {0};
  disk->scrub.acknowledged = last;
  if (last.index == 0) {
    const int error = io_remove(files, ACKNOWLEDGED_NAME, fault);
    return error == 0 ? io_sync_directory(files, "", fault) : error;
  }
  position_put(&content, stamp_acknowledged, &disk->meta.stamp, last);
  const int error =
      io_install(files, ACKNOWLEDGED_NAME "-new", ACKNOWLEDGED_NAME, slice_of_bytes(&content), fault);
  bytes_close(&content);
  return error;
}

bool disk_has_identity(const struct disk *disk, const struct disk_commit *commit) {
  const struct stamp *stamp = &disk->meta.stamp;
  return commit->id == stamp->id && memcmp(commit->cluster, stamp->cluster, CLUSTER_ID_BYTES) == 0;
}

/* The file `commit` says how far the log is committed. With it a node that is started alone, its majority
 * gone, still knows which of its documents count. It is written in place and never synced; start.c says why
 * it can be believed all the same. */
int disk_note_commit(struct disk *disk, const struct disk_commit *commit, struct disk_fault *fault) {
  const struct stamp *stamp = &disk->meta.stamp;
  const struct coracle_raft_position last = {.index = commit->index, .term = commit->term};
  struct bytes content = {0};
  int error = 0;
  if (!disk_has_identity(disk, commit) || disk->scrub.is_halted) return 0;
  if (disk->commit_state == COMMIT_CLOSED) {
    error = io_open(disk->files, COMMIT_NAME, FILES_UPDATE, &disk->commit_file, fault);
    if (error == CORACLE_ENOTFOUND) error = io_create(disk->files, COMMIT_NAME, &disk->commit_file, fault);
    if (error == 0) disk->commit_state = COMMIT_OPEN;
    if (error == CORACLE_EDAMAGED) disk->commit_state = COMMIT_FOREIGN; /* it is left alone */
  }
  if (disk->commit_state == COMMIT_FOREIGN) return 0;
  if (error == 0) {
    position_put(&content, stamp_commit, stamp, last);
    error = io_write(disk->files, disk->commit_file, COMMIT_NAME, 0, content.data, content.n, fault);
    bytes_close(&content);
  }
  disk->scrub.commit = error == 0 ? *commit : (struct disk_commit){0};

  /* A start can do without the file. */
  if (error == 0 || error == CORACLE_EFULL || only_copy_outlives_failure(disk)) return 0;
  return error;
}

/* ---- Writing a batch ---- */

/* Does the steps that are not durable yet. One that began a segment is not repeated when there is no room to
 * note that. */
static int write_steps(struct disk *disk, const struct batch *batch, struct disk_fault *fault) {
  int noted = note_segment(disk, fault);
  while (noted == 0 && disk->step < batch->steps.n) {
    const struct batch_step *step = queue_at(&batch->steps, disk->step),
                            *next = queue_at(&batch->steps, disk->step + 1);
    const uint8_t *arena = batch->arena.data;
    size_t done = 1;
    int error = 0;
    switch (step->type) {
    case BATCH_META:
      if (!step->identity) {
        struct meta meta = disk->meta;
        meta.term = step->term;
        meta.voted_for = step->voted_for;
        error = put_meta(disk, meta, fault);
      } else if (next != NULL && next->type == BATCH_LOG) {
        error = take_identity(disk, step, arena + next->at, next->n, fault);
        done = 2;
      } else {
        error = take_identity(disk, step, NULL, 0, fault);
      }
      break;
    case BATCH_LOG:
      if (step->begins_segment) log_end_segment(disk->log);
      error = log_append(disk->log, arena + step->at, step->n, fault);
      break;
    case BATCH_CHUNK:
      error = write_chunk(disk, step, step->n > 0 ? arena + step->at : NULL, batch->offers_spare, fault);
      break;
    case BATCH_INSTALL:
      error = install(disk, step, fault);
      break;
    case BATCH_FORGET:
      error = forget(disk, step->forget_index, fault);
      break;
    case BATCH_SEGMENT:
      error = try_new_segment(disk, fault);
      break;
    case BATCH_ACKNOWLEDGED:
      error = acknowledged_write(disk, step->acknowledged, fault);
      break;
    }
    if (error != 0) return error;
    disk->step += done;
    noted = note_segment(disk, fault);
  }
  return noted;
}

/* Later notes of time wait for this batch. Until then a reader must not take the node for a quiet one. */
static void note_gap(struct disk *disk) {
  const struct history_note *last = &disk->history.last;
  struct disk_note gap = {.commit = {.id = disk->meta.stamp.id, .index = last->index, .term = last->term},
                          .time_ms = last->time_ms,
                          .has_gap = true};
  memcpy(gap.commit.cluster, disk->meta.stamp.cluster, CLUSTER_ID_BYTES);
  if (last->index > 0 && !last->has_gap) disk_note_time(disk, &gap);
}

/* Files that are not needed, the history, and then the spare segment release their space for steps that are
 * under way. */
int disk_write(struct disk *disk, struct batch *batch, struct disk_fault *fault) {
  if (disk->scrub.is_halted) {
    disk->is_blocked = true;
    return refuse_as_halted(disk, fault);
  }

  history_add_bulk(disk, batch->bulk);
  int error = write_steps(disk, batch, fault);
  while (error == CORACLE_EFULL && (error = make_room(disk, fault)) == 0)
    error = write_steps(disk, batch, fault);
  if (error == CORACLE_EFULL && log_give_up_spare(disk->log)) error = write_steps(disk, batch, fault);

  /* While memory is the only sound copy, a batch that has failed waits like one that has found no room. */
  if (error == CORACLE_EFULL) only_copy_count_failure(disk, fault);
  disk->scrub.write_fails = only_copy_absorb(disk, error, fault);
  if (disk->scrub.write_fails) error = CORACLE_EFULL;

  if (error == 0) disk->step = 0;
  if (error == CORACLE_EFULL) note_gap(disk);
  disk->is_blocked = error == CORACLE_EFULL;
  return error;
}

bool disk_image_refused(struct disk *disk) {
  const bool refused = disk->image_refused;
  disk->image_refused = false;
  return refused;
}

enum forget_remainder disk_forget_remainder(struct disk *disk) {
  const enum forget_remainder remainder = disk->forget_remainder;
  disk->forget_remainder = FORGET_REMAINDER_NONE;
  return remainder;
}

struct disk_space disk_get_space(const struct disk *disk) {
  const struct log *log = disk->log;
  const struct history_keeper *h = &disk->history;
  if (log->segments_n == 0) return (struct disk_space){0};
  const uint64_t segment_bytes = log->options.segment_bytes;
  const size_t trailing = log_needless(log, disk->snapshot);
  const struct history_file *open_notes = h->notes.n > 0 ? queue_at(&h->notes, h->notes.n - 1) : NULL;
  const uint64_t history_bytes = h->bytes + h->garbage_bytes - (open_notes != NULL ? open_notes->bytes : 0);
  struct disk_space space = {
      .is_measured = disk->removable == 0, /* until then the former snapshot is in no account */
      .is_blocked = disk->is_blocked,
      .has_spare = log->spare >= 0,
      .disposable_bytes = history_bytes + disk->removed_bytes + trailing * segment_bytes +
                          (disk->writer != NULL ? disk->writer->snapshot.bytes : 0),
      .snapshot_index = disk->snapshot,
      .segment_bytes = segment_bytes,
      .closed_bytes = (log->segments_n - 1 - trailing) * segment_bytes,
      .closed_index = log->header.last_index,
      .unwritten_bytes = disk->is_blocked || log->roll || log->is_deleted ? 0 : log->header.bytes - log->end,
      .appended_bytes = log->appended_bytes};
  repairs_fill_space(disk, &space);
  return space;
}

int disk_load(struct disk *disk, struct coracle_raft_position first, size_t bytes_max, struct bytes *loaded,
              struct disk_fault *fault) {
  const int error = log_load(disk->log, first, bytes_max, loaded, fault);
  if (error != 0) disk->scrub.next_pass_ms = 1; /* the next pass is due at once */
  if (error == 0 && loaded->n == 0) history_load_entry(disk, first, loaded);
  return error;
}

const struct files *disk_files(const struct disk *disk) {
  return disk->files;
}

void disk_free(struct disk *disk) {
  if (disk == NULL) return;
  disk_close_removed(disk);
  history_close(disk);
  scrub_close(disk);
  if (disk->commit_state == COMMIT_OPEN) disk->files->close(disk->files->context, disk->commit_file);
  snapshot_writer_free(disk->writer);
  log_free(disk->coming);
  log_free(disk->log);
  free(disk);
}

/* ---- Replacing everything: `coracle recover` ---- */

/* A running node takes another identity first, and a snapshot afterwards: it gets that from others, and can
 * get it again. Here the snapshot is made of data that is about to be discarded. So it is written first,
 * stamped with the generation to come, under the name that it is to have: an index after the log. The meta
 * file then brings that generation into force, and says that there is a snapshot of this index. Without that
 * the snapshot is not in force, and the next start removes it.
 *
 * Nothing that is in force is ever renamed: a rename that a power cut meets may lose the file under both
 * names. */
int disk_replace(struct disk *disk, const struct disk_replacement *with, struct disk_fault *fault) {
  const struct coracle_raft_snapshot *snapshot = with->snapshot;
  struct meta meta = disk->meta;
  struct snapshot_writer *writer;
  struct disk_fault ignored;
  assert(disk->writer == NULL && disk->step == 0);
  assert(snapshot->index > log_last_index(disk->log) && snapshot->index > meta.snapshot);
  assert(with->term >= meta.term && with->term >= snapshot->term);
  meta.stamp.id = with->id;
  memcpy(meta.stamp.cluster, with->cluster, sizeof meta.stamp.cluster);
  meta.stamp.generation++;
  meta.term = with->term;
  meta.voted_for = with->voted_for;
  meta.segment = 0;
  meta.snapshot = snapshot->index;

  int error; /* the history is of no use to the next generation */
  do error = snapshot_writer_new(disk->files, &meta.stamp, snapshot, &writer, fault);
  while (error == CORACLE_EFULL && disk_shrink_history(disk));
  if (error != 0) return error;
  uint8_t *piece = memory_alloc(SNAPSHOT_BLOCK_BYTES);
  for (uint64_t left = snapshot->bytes; error == 0 && left > 0;) {
    const size_t n = with->read_image(with->image, piece, SNAPSHOT_BLOCK_BYTES);
    assert(n > 0 && n <= left);
    error = snapshot_writer_append(writer, piece, n, fault);
    left -= n;
  }
  free(piece);
  if (error == 0) error = snapshot_writer_finish(writer, fault);
  snapshot_writer_free(writer);
  if (error != 0) return io_remove(disk->files, SNAPSHOT_INCOMING, &ignored) == 0 ? error : CORACLE_EIO;
  if (meta_write(disk->files, &meta, fault) != 0) return CORACLE_EIO; /* a part of it may be there */
  disk->meta = meta;
  return 0;
}
