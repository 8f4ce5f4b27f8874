/* Looks for deleted, truncated and overwritten files between the passes of the scrub (disk/scrub.h). Open
 * files live on then, and also when their directory is moved or unmounted, so no write fails. A look reads
 * only a few bytes of each changed segment, and is cheap enough for every second. */
#include "disk/internal.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* A directory may be in the middle of a change, so two looks in a row decide. */
enum { MISSES_MIN = 2 };

static bool is_same(struct files_identity a, struct files_identity b) {
  return a.device == b.device && a.inode == b.inode;
}

static bool is_missing(const struct files *files, const char *name) {
  struct files_identity ignored;
  return files->identify(files->context, name, &ignored) == -ENOENT;
}

/* ---- Folders ---- */

/* Returns true if the name leads to the folder that was first found there. */
static bool is_same_folder(const struct files *files, const char *name, struct known_folder *first) {
  struct files_identity now;
  const int error = files->identify(files->context, name, &now);

  /* A path that cannot be looked at now says nothing. */
  if (error != 0) return !first->is_known || (error != -ENOENT && error != -ENOTDIR && error != -ESTALE);

  if (!first->is_known) *first = (struct known_folder){.is_known = true, .identity = now};
  return is_same(now, first->identity);
}

static bool has_own_folders(struct disk *disk) {
  return is_same_folder(disk->files, "", &disk->scrub.directory) &&
         is_same_folder(disk->files, LOG_FOLDER, &disk->scrub.log_folder);
}

bool disk_log_is_replaced(const struct disk *disk) {
  const struct known_folder *own = &disk->scrub.log_folder;
  struct files_identity now;
  if (!own->is_known || disk->files->identify(disk->files->context, LOG_FOLDER, &now) != 0) return false;

  /* Another device means that a volume was mounted or unmounted there. */
  return now.device == own->identity.device && now.inode != own->identity.inode;
}

int disk_move_replaced_log(struct disk *disk, char name[FILES_NAME_BYTES_MAX], struct disk_fault *fault) {
  const struct files *files = disk->files;
  struct files_identity ignored;
  unsigned number = 1;
  do snprintf(name, FILES_NAME_BYTES_MAX, LOG_FOLDER ".replaced-%u", number++);
  while (files->identify(files->context, name, &ignored) == 0);

  const int error = files->rename(files->context, LOG_FOLDER, name);
  return error != 0 ? disk_fault_system(fault, error, "rename", LOG_FOLDER) : 0;
}

bool disk_may_rebuild(struct disk *disk) {
  const bool lacks_log = is_missing(disk->files, LOG_FOLDER) || disk_log_is_replaced(disk);
  const bool is_own =
      lacks_log ? is_same_folder(disk->files, "", &disk->scrub.directory) : has_own_folders(disk);
  if (!is_own) return false;

  /* No scrub would fill the folder again. */
  const bool lacks_folder = lacks_log || is_missing(disk->files, SNAPSHOT_FOLDER);
  if (lacks_folder && disk->options.scrub_interval_ms == 0) return false;

  /* Without a meta file as this node has written it, the directory may have been emptied or replaced. */
  struct disk_fault ignored;
  return meta_check(disk->files, &disk->meta, 0, &ignored) == 0 ||
         meta_check(disk->files, &disk->meta, 1, &ignored) == 0;
}

void disk_await_folders(struct disk *disk, const struct disk_fault *fault) {
  struct scrubber *s = &disk->scrub;
  if (!scrub_lacks_folder(disk->files)) return;
  s->awaits_folder = true;
  if (is_missing(disk->files, LOG_FOLDER)) s->log_folder.is_known = false; /* the operator may make it */
  disk_look_at_once(disk);
  only_copy_count_failure(disk, fault);
}

/* A halted disk makes no file in the folder, so it still needs its repair. */
static void note_returned_folders(struct disk *disk) {
  struct scrubber *s = &disk->scrub;
  if (!s->awaits_folder || s->is_halted || scrub_lacks_folder(disk->files)) return;
  s->awaits_folder = false;
  if (!disk_repair_state(disk).is_needed) s->failures = 0;
}

bool look_may_be_emptied(struct disk *disk) {
  if (!io_is_missing(disk->files, LOCK_NAME) && !scrub_lacks_folder(disk->files)) return false;

  /* The disk's thread has seen the deletions end before it tried to make the folder. */
  return !disk->scrub.awaits_folder || !disk_may_rebuild(disk);
}

/* ---- Sizes ---- */

/* Returns 0 if the size is not known, or does not matter to a start. */
static uint64_t expected_bytes(const struct disk *disk, struct scrub_file file) {
  switch (file.kind) {
  case SCRUB_META:
    return META_FILE_BYTES;
  case SCRUB_ACKNOWLEDGED:
    return disk->scrub.acknowledged.index > 0 ? POSITION_FILE_BYTES : 0;
  case SCRUB_SPARE:
    return disk->log->spare >= 0 ? disk->log->spare_bytes : 0;
  case SCRUB_SEGMENT:
    return scrub_find_segment(disk, file.number)->bytes;
  case SCRUB_SNAPSHOT:
    return file.number > 0 && file.number == disk->scrub.snapshot_index ? disk->scrub.snapshot_bytes : 0;
  default:
    return 0;
  }
}

bool look_finds_wrong_size(const struct disk *disk, struct scrub_file file) {
  const uint64_t bytes = expected_bytes(disk, file);
  char name[FILES_NAME_BYTES_MAX];
  struct files_identity now;
  if (bytes == 0) return false;
  scrub_file_name(file, name);
  if (disk->files->identify(disk->files->context, name, &now) != 0) return false;

  /* An allocation that has found no room may have left the spare longer. */
  return file.kind == SCRUB_SPARE ? now.bytes < bytes : now.bytes != bytes;
}

static bool has_wrong_size(const struct disk *disk) {
  const struct log *log = disk->log;
  const struct scrub_file others[] = {{SCRUB_META, 0},
                                      {SCRUB_META, 1},
                                      {SCRUB_ACKNOWLEDGED, 0},
                                      {SCRUB_SPARE, 0},
                                      {SCRUB_SNAPSHOT, disk->snapshot}};
  if (log->segments_n == 0) return false;
  for (size_t i = 0; i < sizeof others / sizeof *others; i++)
    if (look_finds_wrong_size(disk, others[i])) return true;
  for (size_t i = 0; i < log->segments_n; i++)
    if (look_finds_wrong_size(disk, (struct scrub_file){SCRUB_SEGMENT, log->segments[i].number})) return true;
  return false;
}

/* ---- Overwritten segments ----
 *
 * An older copy that is written over a segment leaves its identity and its size as they were. But the copy
 * has zeros where the later frames have their end marks. */

/* A failed read proves nothing. A short read counts as a missing mark, since a copy first cuts the file. */
static bool lacks_end_mark(const struct files *files, int file, uint64_t end) {
  uint8_t last[FRAME_END_BYTES];
  static_assert((int)FRAME_ALIGNMENT <= (int)FRAME_END_BYTES, "a part of the mark must precede the padding");
  if (end == 0) return false;
  const int64_t n = files->read(files->context, file, end - sizeof last, last, sizeof last);
  return n >= 0 && is_all_zero(last, (size_t)n);
}

/* The newest frame may have come after the copy, so the one that was newest at the last time counts too. */
static void check_end_marks(const struct files *files, int file, struct log_segment *segment) {
  segment->is_overwritten =
      lacks_end_mark(files, file, segment->end) ||
      (segment->watched_end != segment->end && lacks_end_mark(files, file, segment->watched_end));
  segment->watched_end = segment->end;
}

static void watch_segment(const struct files *files, struct log_segment *segment) {
  char name[FILES_NAME_BYTES_MAX];
  if (segment->is_overwritten || segment->end == 0) return;
  log_name(segment->number, name);

  /* On a slow disk, reading all segments at each look would leave no time for writes. */
  struct files_identity now;
  if (files->identify(files->context, name, &now) != 0) return;
  if (now.changed_ns == segment->watched_changed_ns && segment->end == segment->watched_end) return;
  const int file = files->open(files->context, name, FILES_READ);
  if (file < 0) return;

  check_end_marks(files, file, segment);
  segment->watched_changed_ns = now.changed_ns;
  files->close(files->context, file);
}

/* This runs between writes, so it reads through the log's own file. disk_look() checks an idle segment. */
void disk_watch_open_segment(struct disk *disk) {
  const struct log *log = disk->log;
  if (log->segments_n == 0 || log->file < 0) return;
  struct log_segment *segment = &log->segments[log->segments_n - 1];
  if (!segment->is_overwritten && segment->end != segment->watched_end)
    check_end_marks(disk->files, log->file, segment);
}

static bool has_overwritten_segment(struct disk *disk) {
  bool has_any = false;
  for (size_t i = 0; i < disk->log->segments_n; i++) {
    watch_segment(disk->files, &disk->log->segments[i]);
    has_any |= disk->log->segments[i].is_overwritten;
  }
  return has_any;
}

/* ---- Missing files ---- */

bool look_lacks_open_segment(const struct disk *disk) {
  const struct files *files = disk->files;
  struct files_identity named, open;
  if (disk->log->file < 0) return false;

  const int error = files->identify(files->context, disk->log->name, &named);
  if (error != 0) return error == -ENOENT;

  /* A copy under the same name gets none of the later frames. */
  return files->identify_open(files->context, disk->log->file, &open) == 0 && !is_same(named, open);
}

/* The files that every directory has. Without a scrub, it counts as gone if one of them is missing. */
static bool lacks_main_file(const struct disk *disk) {
  char snapshot[FILES_NAME_BYTES_MAX] = SNAPSHOT_FOLDER;
  if (disk->log->segments_n == 0) return false;
  if (disk->meta.snapshot > 0) snapshot_name(disk->meta.snapshot, snapshot);
  return look_lacks_open_segment(disk) || is_missing(disk->files, meta_name(0)) ||
         is_missing(disk->files, meta_name(1)) || is_missing(disk->files, snapshot);
}

/* The other files that a start needs. One listing serves all segments, of which there may be hundreds. */
static bool lacks_other_file(const struct disk *disk) {
  const struct log *log = disk->log;
  if (disk->scrub.acknowledged.index > 0 && is_missing(disk->files, ACKNOWLEDGED_NAME)) return true;

  const size_t needless_n = log_needless(log, disk->snapshot), needed_n = log->segments_n - needless_n;
  if (needed_n < 2) return false;

  struct disk_fault ignored;
  uint64_t *numbers;
  size_t n, found_n = 0;
  if (numbered_list(disk->files, LOG_FOLDER, LOG_SPARE_NAME, NULL, &numbers, &n, &ignored) != 0) return false;
  for (size_t i = 0; i < n; i++)
    found_n += numbers[i] >= log->segments[needless_n].number && numbers[i] <= log_number(log);
  free(numbers);
  return found_n < needed_n;
}

/* ---- Looks ---- */

static bool is_whole(struct disk *disk) {
  return has_own_folders(disk) && !has_overwritten_segment(disk) && !lacks_main_file(disk) &&
         !lacks_other_file(disk) && !has_wrong_size(disk);
}

/* Hands the missing files, and those of a wrong size, to the repair. Returns false if it must not replace
 * them. */
static bool repair_files(struct disk *disk) {
  if (!has_own_folders(disk)) return false;
  if (disk->options.scrub_interval_ms == 0 && lacks_main_file(disk)) return false;
  return disk_scrub_missing_files(disk);
}

enum disk_look disk_look(struct disk *disk) {
  struct scrubber *s = &disk->scrub;
  note_returned_folders(disk);
  s->misses = is_whole(disk) ? 0 : s->misses + 1;
  if (s->misses == 0) return DISK_LOOK_IN_PLACE;
  if (s->misses < MISSES_MIN) return DISK_LOOK_UNDECIDED;
  if (!repair_files(disk)) return DISK_LOOK_GONE;

  s->misses = 0;
  return DISK_LOOK_IN_PLACE;
}

enum disk_look disk_look_at_once(struct disk *disk) {
  note_returned_folders(disk);
  return is_whole(disk) || repair_files(disk) ? DISK_LOOK_IN_PLACE : DISK_LOOK_GONE;
}
