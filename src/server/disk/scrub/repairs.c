/* The damaged files that the scrub (disk/scrub.h) has found, and their repairs.
 *
 * Small files are written again from memory, and files that no start needs are dropped. A segment or the
 * snapshot has to wait for a new snapshot, which only the node can make:
 *
 * 1. repairs_fill_space() tells the node which snapshot is needed, and whether a new segment is.
 * 2. The node writes them (node/repair.c), which makes the damaged file needless.
 * 3. The ordinary tidying (disk.c) deletes the file, and the history refuses to keep it. Only then is the
 *    repair over. */
#include "disk/internal.h"

#include <assert.h>

enum {
  POLL_MS = 100,    /* between two looks at the repairs that wait */
  RETRY_MS = 3000,  /* after a write that has failed */
  REPAIR_WAITS = 1, /* beside 0 and the errors */
};

#define REWRITTEN "it was written again from memory"
#define REPLACED "a new snapshot has replaced it. The history may have a gap"
#define DROPPED "it was dropped, so the history may have a gap"

static const char *const outcomes[] = {
    [SCRUB_META] = REWRITTEN,
    [SCRUB_COMMIT] = REWRITTEN,
    [SCRUB_ACKNOWLEDGED] = REWRITTEN,
    [SCRUB_SPARE] = "it held no data, and was dropped",
    [SCRUB_SEGMENT] = REPLACED,
    [SCRUB_SNAPSHOT] = REPLACED,
    [SCRUB_HISTORY_SEGMENT] = DROPPED,
    [SCRUB_HISTORY_SNAPSHOT] = DROPPED,
    [SCRUB_NOTES] = "its damaged notes of time were dropped",
};

struct scrub_damage *repairs_find(const struct disk *disk, enum scrub_kind kind, uint64_t number) {
  for (size_t i = 0; i < disk->scrub.damage.n; i++) {
    struct scrub_damage *damage = queue_at(&disk->scrub.damage, i);
    if (damage->is_rewritten) continue; /* a sound file has that name now */
    if (damage->file.kind == kind && damage->file.number == number) return damage;
  }
  return NULL;
}

void repairs_add(struct disk *disk, struct scrub_file file, const char *problem) {
  struct scrubber *s = &disk->scrub;
  if (repairs_find(disk, file.kind, file.number) != NULL) return;

  *(struct scrub_damage *)queue_push(&s->damage) =
      (struct scrub_damage){.file = file, .appended_bytes = disk->log->appended_bytes};
  s->next_repair_ms = 0;
  disk_fault_set(
      queue_push(&s->lines),
      "scrub: %s. The documents in memory are intact: keep this node running until it has repaired "
      "the file. Check the disk and the system log",
      problem);
}

/* ---- Segments and the snapshot ---- */

/* Returns the lowest index of a snapshot that makes the segment needless, because a later segment can then be
 * the log's first. UINT64_MAX: there is no later segment. This is the inverse of log_can_begin(). */
static uint64_t index_past_segment(const struct log *log, uint64_t number) {
  uint64_t lowest = UINT64_MAX;
  /* After a truncation, a later segment may begin at a lower index than the next one does. */
  for (size_t i = 0; i < log->segments_n; i++) {
    const struct log_segment *later = &log->segments[i];
    if (later->number <= number) continue;

    /* The snapshot must include all entries before that segment. If it ends with the last of them, a start
     * compares their terms. If the segment's header lacks that term, the snapshot needs one entry more. */
    const bool lacks_term = later->last_term == 0;
    lowest = smaller_of(lowest, lacks_term ? later->last_index + 1 : later->last_index);
  }
  return lowest;
}

/* Returns true if the log must continue in a new segment before any snapshot can make a damaged segment
 * needless. `index` is from index_past_segment(). */
static bool needs_new_segment(const struct log *log, uint64_t index) {
  /* The damaged segment is the newest, which no snapshot makes needless. */
  if (index == UINT64_MAX) return true;

  /* A log that was truncated below that index may never reach it again on an idle cluster. A new segment
   * lowers the index to the log's end, but only if the last entry's term is known for its header. */
  const bool is_out_of_reach = index > log_last_index(log);
  const bool knows_last_term = log->place.last_term != 0;
  return is_out_of_reach && knows_last_term;
}

/* Returns true if the snapshot must come before the new segment. Installing it then begins that segment.
 *
 * The order matters if the node crashes between the two. A start takes a newest segment whose last frames are
 * zeroed for a shorter one. But it refuses such a segment if another follows, unless a snapshot has made it
 * needless. So a new segment alone could leave a node that no longer starts. */
static bool is_snapshot_first(const struct disk *disk) {
  const struct log *log = disk->log;

  /* Other segments follow an older one already. */
  const struct scrub_damage *damage = repairs_find(disk, SCRUB_SEGMENT, log_number(log));
  if (damage == NULL) return false;

  /* On a busy log, frames follow the damage already. Further ones would also go into the damaged segment
   * while the snapshot is written, so a second snapshot would be needed. */
  const bool is_idle = damage->appended_bytes == log->appended_bytes;
  if (!is_idle) return false;

  /* Without that term in its header, the new segment would still need the damaged one. */
  if (log->place.last_term == 0) return false;

  /* If the snapshot in force includes the whole log, only the new segment is missing. */
  return log_last_index(log) > disk->snapshot;
}

void repairs_fill_space(const struct disk *disk, struct disk_space *space) {
  const struct log *log = disk->log;

  /* A damaged snapshot is replaced by any that is as new, even by the same one written again. */
  if (repairs_find(disk, SCRUB_SNAPSHOT, disk->snapshot) != NULL) space->repair_index = disk->snapshot;

  /* One snapshot serves all damaged segments, so the highest index counts. */
  for (size_t i = 0; i < disk->scrub.damage.n; i++) {
    const struct scrub_damage *damage = queue_at(&disk->scrub.damage, i);
    if (damage->file.kind != SCRUB_SEGMENT) continue;

    /* The node has done its part if the segment is deleted, or only waits for the tidying. */
    const uint64_t index = index_past_segment(log, damage->file.number);
    const bool is_deleted = scrub_find_segment(disk, damage->file.number) == NULL;
    const bool is_needless = index <= disk->snapshot;
    if (is_deleted || is_needless) continue;

    if (needs_new_segment(log, index))
      space->repair_needs_segment = true;
    else if (index > space->repair_index)
      space->repair_index = index;
  }

  /* The new segment decides which index the snapshot needs. So the node gets no index until that segment
   * exists, unless a snapshot of the whole log must come first. */
  if (space->repair_needs_segment) space->repair_index = is_snapshot_first(disk) ? log_last_index(log) : 0;
}

/* Has the tidying delete a damaged segment, as soon as a snapshot has made it needless. The tidying would
 * otherwise keep the last needless segments, the *trailing* ones, for followers that lag. */
static int drop_segment(struct disk *disk, uint64_t number) {
  const struct log *log = disk->log;
  if (scrub_find_segment(disk, number) == NULL) return 0; /* the tidying has deleted it */

  const size_t needless_n = log_needless(log, disk->snapshot);
  const size_t place = number - log->segments[0].number;
  assert(log->segments[place].number == number); /* the numbers have no gaps */
  if (place >= needless_n) return REPAIR_WAITS;  /* a start still needs it */

  /* The log has no gaps, so all older segments go too. No entry is lost: a segment stays, and the snapshot
   * includes all entries before that one. */
  assert(needless_n < log->segments_n);
  assert(log->segments[needless_n].last_index <= disk->snapshot);
  /* The tidying also deletes all other snapshots. None of them is newer: an installation stops halfway only
   * while its batch waits for room. */
  assert(!disk->is_blocked);
  assert(disk->meta.snapshot <= disk->snapshot);

  const size_t newer_needless_n = needless_n - place - 1;
  disk->removable = disk->snapshot;
  disk->trailing = smaller_of(disk->trailing, newer_needless_n);
  return REPAIR_WAITS;
}

static bool is_snapshot_replaced(const struct disk *disk, const struct scrub_damage *damage) {
  /* A snapshot of the same index has the same name, so its rename has removed the damaged file. */
  if (damage->is_rewritten) return true;

  /* After a newer snapshot, the damaged file stays until the tidying has finished. The damage must be known
   * for so long, or the history would keep the file. */
  const bool is_in_force = disk->snapshot == damage->file.number;
  const bool is_tidying = disk->removable != 0;
  return !is_in_force && !is_tidying;
}

/* ---- The other files ---- */

/* Deletes the file `commit`, and writes it again. A write in place would not do: the open file may have lost
 * its name, and a file that has grown would keep its length. */
static int rewrite_commit(struct disk *disk, struct disk_fault *fault) {
  /* A full disk has refused the last write of the file, so its content is not known until the next one. */
  const struct disk_commit commit = disk->scrub.commit;
  if (commit.index == 0) return REPAIR_WAITS;

  /* A start can do without the file, so a crash after the deletion does no harm. The file comes back, since
   * disk_note_commit() skips only the commits of another identity. */
  assert(disk_has_identity(disk, &commit));
  int error = io_remove(disk->files, COMMIT_NAME, fault);
  if (error != 0) return error;
  if (disk->commit_state == COMMIT_OPEN) disk->files->close(disk->files->context, disk->commit_file);
  disk->commit_state = COMMIT_CLOSED;

  /* disk_note_commit() returns 0 on a full disk too. But after any failure it clears scrub.commit, which the
   * next attempt needs. */
  error = disk_note_commit(disk, &commit, fault);
  const bool is_written = disk->scrub.commit.index > 0;
  disk->scrub.commit = commit;
  if (error != 0) return error;
  return is_written ? 0 : REPAIR_WAITS;
}

/* A damaged spare would become a damaged segment. The tidying makes a new one. */
static void drop_spare(struct disk *disk, struct scrub_file file) {
  /* Since the check, the spare may have become a segment, or have been deleted for its room. */
  if (!scrub_has_file(disk, file)) return;

  /* It has no entries, because the segment that it was made for has not begun. */
  assert(file.number == disk->log->number_next && file.number > log_number(disk->log));
  log_give_up_spare(disk->log);
}

/* Memory has no copy of the past, so the file cannot be written again. */
static void drop_history_file(struct disk *disk, struct scrub_file file, enum history_kind kind) {
  /* Since the check, the history may have dropped the file by itself. */
  if (!scrub_has_file(disk, file)) return;

  /* The node's documents depend on no file of the history, so the loss is only a gap in the past. */
  assert(file.kind == SCRUB_HISTORY_SEGMENT || file.kind == SCRUB_HISTORY_SNAPSHOT ||
         file.kind == SCRUB_NOTES);
  history_discard_file(disk, kind, file.number);
}

/* Each note has its own checksum, so the sound ones can stay. The whole file goes only if it has none, or
 * cannot be written. */
static void repair_notes(struct disk *disk, struct scrub_file file) {
  const struct history_file *notes = scrub_find_kept(&disk->history.notes, file.number);
  if (notes == NULL) return; /* the history has dropped the file since the check */

  const bool is_repaired = notes_repair(disk->files, &disk->meta.stamp, notes);
  if (!is_repaired) drop_history_file(disk, file, HISTORY_NOTES);
}

/* ---- All repairs ---- */

/* Returns 0 if the file is repaired, REPAIR_WAITS, or an error. */
static int repair(struct disk *disk, const struct scrub_damage *damage, struct disk_fault *fault) {
  const struct scrub_file file = damage->file;
  switch (file.kind) {
  /* Memory has all that these three hold. */
  case SCRUB_META:
    return meta_repair(disk->files, &disk->meta, (int)file.number, fault);
  case SCRUB_COMMIT:
    return rewrite_commit(disk, fault);
  case SCRUB_ACKNOWLEDGED: /* if the log has caught up since the check, this removes the file */
    return acknowledged_write(disk, disk->scrub.acknowledged, fault);

  /* A start needs these two, so they wait for the node's new snapshot. */
  case SCRUB_SEGMENT:
    return drop_segment(disk, file.number);
  case SCRUB_SNAPSHOT:
    return is_snapshot_replaced(disk, damage) ? 0 : REPAIR_WAITS;

  /* No start needs the others, so their repairs neither wait nor fail. */
  case SCRUB_SPARE:
    drop_spare(disk, file);
    break;
  case SCRUB_HISTORY_SEGMENT:
    drop_history_file(disk, file, HISTORY_SEGMENT);
    break;
  case SCRUB_HISTORY_SNAPSHOT:
    drop_history_file(disk, file, HISTORY_SNAPSHOT);
    break;
  case SCRUB_NOTES:
    repair_notes(disk, file);
    break;
  }
  return 0;
}

void repairs_step(struct disk *disk, uint64_t now_ms) {
  struct scrubber *s = &disk->scrub;
  s->next_repair_ms = now_ms + POLL_MS;

  for (size_t i = 0; i < s->damage.n && !s->is_halted;) {
    struct scrub_damage *damage = queue_at(&s->damage, i);
    char name[FILES_NAME_BYTES_MAX];
    struct disk_fault fault;
    scrub_file_name(damage->file, name);
    const int result = repair(disk, damage, &fault);
    damage = queue_at(&s->damage, i); /* a failure may have found more damage, which moves the queue */

    if (result == 0) {
      disk_fault_set(queue_push(&s->lines), "scrub: repaired %s: %s", name, outcomes[damage->file.kind]);
      disk_scrub_count_repair(disk, now_ms);
      /* Damage seldom comes alone, and the new snapshot has moved unchecked files to the history. So the
       * next pass begins at once. */
      if (damage->file.kind == SCRUB_SEGMENT || damage->file.kind == SCRUB_SNAPSHOT) s->next_pass_ms = now_ms;
      queue_remove(&s->damage, i); /* the next file moves up to place i */
    } else if (result == REPAIR_WAITS) {
      /* Waiting is no failure, so the log gets no line. The file stays listed for the next look. */
      i++;
    } else {
      /* The scrub never ends the process. A disk that fails is tried less often, and only a file's first
       * failure is logged, since each retry would repeat the line. */
      if (!damage->has_failed)
        disk_fault_set(queue_push(&s->lines), "scrub: cannot repair %s yet: %s", name, fault.text);
      damage->has_failed = true;
      s->next_repair_ms = now_ms + RETRY_MS;
      if (only_copy_depends_on(damage->file.kind)) {
        s->failures++;
        if (!fault.may_repeat) only_copy_halt(disk, &fault);
      }
      i++;
    }
  }
  if (!disk_repair_state(disk).is_needed) s->failures = 0;
}
