/* The damaged files that the scrub (disk/scrub.h) has found, and their repairs.
 *
 * Small files are repaired here. A segment or the snapshot has to wait for a snapshot that only the node can
 * make. Its repair is over when the ordinary tidying has deleted it; the history refuses it meanwhile. */
#include "disk/internal.h"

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
    if (damage->file.kind == kind && damage->file.number == number && !damage->is_rewritten) return damage;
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

/* Returns the lowest index of a snapshot that makes the segment needless; UINT64_MAX: none does. This is the
 * inverse of log_can_begin(). */
static uint64_t index_past_segment(const struct log *log, uint64_t number) {
  uint64_t lowest = UINT64_MAX;
  for (size_t i = 0; i < log->segments_n; i++) {
    const struct log_segment *later = &log->segments[i];
    if (later->number > number) lowest = smaller_of(lowest, later->last_index + (later->last_term == 0));
  }
  return lowest;
}

/* A start takes a segment whose last frames are zeroed for a shorter one, but refuses it once anything
 * follows. So an idle log gets the snapshot first, and its next segment then needs no earlier one. On a busy
 * log the next write follows anyway, and that snapshot would have to be followed by another. */
static bool is_snapshot_first(const struct disk *disk) {
  const struct log *log = disk->log;
  const struct scrub_damage *damage = repairs_find(disk, SCRUB_SEGMENT, log_number(log));
  return damage != NULL && damage->appended_bytes == log->appended_bytes && log->place.last_term != 0 &&
         log_last_index(log) > disk->snapshot;
}

void repairs_fill_space(const struct disk *disk, struct disk_space *space) {
  const struct log *log = disk->log;
  if (repairs_find(disk, SCRUB_SNAPSHOT, disk->snapshot) != NULL) space->repair_index = disk->snapshot;
  for (size_t i = 0; i < disk->scrub.damage.n; i++) {
    const struct scrub_damage *damage = queue_at(&disk->scrub.damage, i);
    if (damage->file.kind != SCRUB_SEGMENT) continue;
    const uint64_t index = index_past_segment(log, damage->file.number);
    if (index <= disk->snapshot || scrub_find_segment(disk, damage->file.number) == NULL) continue;
    /* A log that was truncated below that index may never reach it again on an idle cluster. */
    if (index == UINT64_MAX || (index > log_last_index(log) && log->place.last_term != 0))
      space->repair_needs_segment = true;
    else if (index > space->repair_index)
      space->repair_index = index;
  }
  if (space->repair_needs_segment) space->repair_index = is_snapshot_first(disk) ? log_last_index(log) : 0;
}

/* Once the segment is needless, it must not stay as a trailing one. */
static int drop_segment(struct disk *disk, uint64_t number) {
  if (scrub_find_segment(disk, number) == NULL) return 0;
  const size_t needless = log_needless(disk->log, disk->snapshot);
  const size_t place = number - disk->log->segments[0].number;
  if (place < needless) {
    disk->removable = disk->snapshot;
    disk->trailing = smaller_of(disk->trailing, needless - place - 1);
  }
  return REPAIR_WAITS;
}

/* ---- The other files ---- */

static int rewrite_commit(struct disk *disk, struct disk_fault *fault) {
  const struct disk_commit commit = disk->scrub.commit;
  if (commit.index == 0) return REPAIR_WAITS; /* a full disk has refused the last note */
  /* The open file may have lost its name, and a write in place would not shorten one that has grown. */
  int error = io_remove(disk->files, COMMIT_NAME, fault);
  if (error != 0) return error;
  if (disk->commit_state == COMMIT_OPEN) disk->files->close(disk->files->context, disk->commit_file);
  disk->commit_state = COMMIT_CLOSED;
  error = disk_note_commit(disk, &commit, fault);
  const bool is_written = disk->scrub.commit.index > 0;
  disk->scrub.commit = commit;
  return error != 0 || is_written ? error : REPAIR_WAITS;
}

/* Returns 0 if the file is repaired, REPAIR_WAITS, or an error. */
static int repair(struct disk *disk, const struct scrub_damage *damage, struct disk_fault *fault) {
  const struct scrub_file file = damage->file;
  switch (file.kind) {
  case SCRUB_META:
    return meta_repair(disk->files, &disk->meta, (int)file.number, fault);
  case SCRUB_COMMIT:
    return rewrite_commit(disk, fault);
  case SCRUB_ACKNOWLEDGED:
    return acknowledged_write(disk, disk->scrub.acknowledged, fault);
  case SCRUB_SEGMENT:
    return drop_segment(disk, file.number);
  case SCRUB_SNAPSHOT:
    return damage->is_rewritten || (disk->snapshot != file.number && disk->removable == 0) ? 0 : REPAIR_WAITS;
  case SCRUB_SPARE:
    if (scrub_has_file(disk, file)) log_give_up_spare(disk->log);
    break;
  case SCRUB_HISTORY_SEGMENT:
    if (scrub_has_file(disk, file)) history_discard_file(disk, HISTORY_SEGMENT, file.number);
    break;
  case SCRUB_HISTORY_SNAPSHOT:
    if (scrub_has_file(disk, file)) history_discard_file(disk, HISTORY_SNAPSHOT, file.number);
    break;
  case SCRUB_NOTES:
    if (scrub_has_file(disk, file) &&
        !notes_repair(disk->files, &disk->meta.stamp, scrub_find_kept(&disk->history.notes, file.number)))
      history_discard_file(disk, HISTORY_NOTES, file.number);
    break;
  }
  return 0;
}

void repairs_step(struct disk *disk, uint64_t now_ms) {
  struct scrubber *s = &disk->scrub;
  s->next_repair_ms = now_ms + POLL_MS;
  for (size_t i = 0; i < s->damage.n;) {
    struct scrub_damage *damage = queue_at(&s->damage, i);
    char name[FILES_NAME_BYTES_MAX];
    struct disk_fault fault;
    scrub_file_name(damage->file, name);
    const int result = repair(disk, damage, &fault);
    if (result == 0) {
      disk_fault_set(queue_push(&s->lines), "scrub: repaired %s: %s", name, outcomes[damage->file.kind]);
      disk_scrub_count_repair(disk, now_ms);
      /* Damage seldom comes alone, and the new snapshot has moved unchecked files to the history. */
      if (damage->file.kind == SCRUB_SEGMENT || damage->file.kind == SCRUB_SNAPSHOT) s->next_pass_ms = now_ms;
      queue_remove(&s->damage, i);
      continue;
    }
    i++;
    if (result == REPAIR_WAITS) continue;
    if (!damage->has_failed)
      disk_fault_set(queue_push(&s->lines), "scrub: cannot repair %s yet: %s", name, fault.text);
    damage->has_failed = true;
    s->next_repair_ms = now_ms + RETRY_MS;
  }
}
