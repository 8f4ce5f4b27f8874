/* The disk's part in the rule of the only sound copy (disk/scrub.h): which failures the process outlives, and
 * whether it could start again. */
#include "disk/internal.h"

#include <assert.h>

bool only_copy_depends_on(enum scrub_kind kind) {
  return kind == SCRUB_META || kind == SCRUB_ACKNOWLEDGED || kind == SCRUB_SEGMENT || kind == SCRUB_SNAPSHOT;
}

struct repair_state disk_repair_state(const struct disk *disk) {
  const struct scrubber *s = &disk->scrub;
  struct repair_state state = {.is_needed = s->awaits_folder,
                               .disk_fails = s->write_fails || s->tidying_fails,
                               .failures = s->failures};
  for (size_t i = 0; i < s->damage.n; i++) {
    const struct scrub_damage *damage = queue_at(&s->damage, i);
    if (only_copy_depends_on(damage->file.kind)) state.is_needed = true;
    if (damage->was_open) state.lost_open_segment = true;
  }

  /* A halted disk repairs nothing, so its damage stays. */
  assert(state.is_needed || !s->is_halted);
  return state;
}

void only_copy_count_failure(struct disk *disk, const struct disk_fault *fault) {
  struct scrubber *s = &disk->scrub;
  if (!disk_repair_state(disk).is_needed) return;

  /* Each retry would repeat the line. */
  if (s->failures == 0)
    disk_fault_set(queue_push(&s->lines), "scrub: cannot repair the damaged files yet: %s", fault->text);
  s->failures++;
}

void only_copy_halt(struct disk *disk, const struct disk_fault *fault) {
  struct scrubber *s = &disk->scrub;
  assert(!fault->may_repeat && !s->is_halted);
  s->is_halted = true;
  s->halt_cause = *fault;
  disk_fault_set(queue_push(&s->lines),
                 "scrub: %s. That is not retried, because the kernel may have discarded the data. This node "
                 "writes nothing more, and cannot repair its files",
                 fault->text);
}

bool only_copy_outlives_failure(struct disk *disk) {
  /* A deletion that no look has noticed yet may be the very cause. */
  if (disk->options.scrub_interval_ms > 0) disk_look_at_once(disk);
  if (!disk_repair_state(disk).is_needed) return false;

  /* The disk's thread gives such a directory up, and the process stays. */
  return !look_may_be_emptied(disk);
}

bool only_copy_absorb(struct disk *disk, int error, const struct disk_fault *fault) {
  if (error == 0 || error == CORACLE_EFULL || !only_copy_outlives_failure(disk)) return false;
  only_copy_count_failure(disk, fault);

  /* An operation that has failed leaves the same behind as one that found no room, unless it was a sync. */
  if (fault->may_repeat)
    disk->log->failed = false;
  else
    only_copy_halt(disk, fault);
  return true;
}

enum disk_next_start disk_try_start(const struct disk *disk, struct disk_fault *fault) {
  /* The page cache may hide the damage until the machine restarts. */
  const struct files files = io_uncached(disk->files);
  struct disk_options options = disk->options;
  options.progress = NULL;

  struct disk *next;
  struct disk_found found;
  if (disk_read(&files, &options, &next, &found, fault) != 0) return DISK_START_FAILS;

  const bool is_whole = !found.made && found.last_index >= log_last_index(disk->log);
  disk_found_close(&found);
  disk_free(next);
  return is_whole ? DISK_START_SUCCEEDS : DISK_START_LOSES_ENTRIES;
}
