/* Looks for deleted files between the passes of the scrub (disk/scrub.h). Open files live on when they are
 * deleted, or when their directory is moved or unmounted, so no write fails. A look reads no file, and is
 * cheap enough for every second. */
#include "disk/internal.h"

#include <errno.h>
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

bool disk_may_rebuild(struct disk *disk) {
  const bool lacks_log = is_missing(disk->files, LOG_FOLDER);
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

/* ---- Files ---- */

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

/* Hands the missing files to the repair. Returns false if it must not replace them. */
static bool repair_missing_files(struct disk *disk) {
  if (!has_own_folders(disk) || is_missing(disk->files, SNAPSHOT_FOLDER)) return false;
  if (disk->options.scrub_interval_ms == 0 && lacks_main_file(disk)) return false;
  return disk_scrub_missing_files(disk);
}

enum disk_look disk_look(struct disk *disk) {
  struct scrubber *s = &disk->scrub;
  const bool is_whole = has_own_folders(disk) && !lacks_main_file(disk) && !lacks_other_file(disk);
  s->misses = is_whole ? 0 : s->misses + 1;
  if (is_whole) return DISK_LOOK_IN_PLACE;
  if (s->misses < MISSES_MIN) return DISK_LOOK_UNDECIDED;
  if (!repair_missing_files(disk)) return DISK_LOOK_GONE;

  s->misses = 0;
  return DISK_LOOK_IN_PLACE;
}

void disk_look_at_once(struct disk *disk) {
  if (lacks_main_file(disk) || lacks_other_file(disk)) repair_missing_files(disk);
}
