/* The scrub and the repair of a running process, driven as net/disk_thread.c drives them, and the rule of the
 * only sound copy (disk/scrub.h) as far as it holds whatever the workload does:
 *
 *   - Nothing is synced into a deleted file once two looks have had their time.
 *   - No file or folder is synced again after its sync has failed.
 *   - A process that knows of its damage does not end because of its disk.
 *   - A process that stops with damage judges its next start rightly. */
#include "disk/scrub.h"
#include "world_core.h"

enum {
  STEP_US = 10000, /* between two steps of the scrub */
  LOOK_MS = 1000,  /* between two looks */
};

static struct world_directory *directory_of(struct world *w, int node) {
  return &w->processes[node].disk.directory;
}

static void step_later(struct world *w, int node) {
  struct world_event *event = world_schedule(w, EVENT_SCRUB, STEP_US / 2 + world_dice(w, STEP_US));
  event->node = node;
  event->incarnation = w->processes[node].incarnation;
}

void scrub_begin(struct world *w, int node) {
  struct world_directory *d = directory_of(w, node);
  if (w->options.scrub_interval_ms == 0) return;

  /* Without the lock's file, the directory would look like one that is being emptied. */
  if (!fake_files_exists(d->files, "lock")) fake_files_put(d->files, "lock", "", 0);
  d->scrub = (struct world_scrub){0};
  step_later(w, node);
}

static void log_lines(struct world *w, int node) {
  for (struct disk_fault line; disk_scrub_next_line(directory_of(w, node)->writer, &line);) {
    bytes_printf(&w->processes[node].log, "WARN  %s\n", line.text);
    world_trace(w, node, "WARN  %s", line.text);
  }
}

static void check_syncs(struct world *w, int node) {
  struct world_directory *d = directory_of(w, node);
  if (fake_files_repeated_syncs(d->files) > 0) world_fail(w, "%c retries a sync that has failed", 'a' + node);

  const uint64_t deleted_syncs = fake_files_deleted_syncs(d->files);
  const bool is_overdue = world_now_ms(w) > d->scrub.deleted_ms + WORLD_DELETION_NOTICE_MS;
  if (is_overdue && d->scrub.deleted_ms != 0 && deleted_syncs > d->scrub.deleted_syncs)
    world_fail(w, "%c goes on writing into a deleted file", 'a' + node);
  d->scrub.deleted_syncs = deleted_syncs;
}

void scrub_step(struct world *w, int node) {
  struct world_disk *disk = &w->processes[node].disk;
  struct world_directory *d = &disk->directory;
  const uint64_t now_ms = process_ms(w, node);
  const bool had_damage = disk_scrub_measures(d->writer).damaged_n > 0;
  step_later(w, node);
  check_syncs(w, node);

  /* No workload takes a whole directory away, so each missing file must go to the repair. */
  const bool looks = now_ms >= d->scrub.next_look_ms;
  if (looks) {
    d->scrub.next_look_ms = now_ms + LOOK_MS;
    WORLD_CHECK(w, disk_look(d->writer) != DISK_LOOK_GONE);
  }

  const bool is_blocked = disk_get_space(d->writer).is_blocked;
  if (!is_blocked && now_ms >= disk_scrub_due_ms(d->writer)) disk_scrub_step(d->writer, now_ms);
  log_lines(w, node);

  const bool has_damage = had_damage || disk_scrub_measures(d->writer).damaged_n > 0;
  if (!has_damage && !looks) return;
  disk->has_news = true;
  process_poke(w, node);
  if (has_damage && disk->writing_n == 0 && !disk->full) world_disk_tidy(w, node);
}

void scrub_before_stop(struct world *w, int node) {
  if (w->options.scrub_interval_ms == 0) return;
  disk_look_at_once(directory_of(w, node)->writer);
  log_lines(w, node);
  world_disk_tell_space(w, node);
}

void scrub_check_failure(struct world *w, int node) {
  if (world_needs_repair(w, node))
    world_fail(w, "%c ends because of its disk, although memory is its only sound copy", 'a' + node);
}

void scrub_after_exit(struct world *w, int node) {
  struct world_directory *d = directory_of(w, node);
  struct disk_fault fault = {0};
  if (w->options.scrub_interval_ms == 0) return;
  check_syncs(w, node);

  /* The faults of the disk were meant for the writes. */
  fake_files_fail(d->files, 0, 0, 0);
  disk_look_at_once(d->writer);
  d->scrub.has_abandoned_repair = world_needs_repair(w, node);
  if (!d->scrub.has_abandoned_repair) return;

  const uint64_t changes = fake_files_count(d->files, FAKE_CHANGES);
  const bool expects_start = disk_try_start(d->writer, &fault) != DISK_START_FAILS;
  WORLD_CHECK(w, fake_files_count(d->files, FAKE_CHANGES) == changes);
  world_trace(w, node, "has abandoned its repair, and exits with %d", !expects_start);

  struct fake_files *copy = fake_files_copy(d->files, random_next(&w->random));
  struct disk *next = NULL;
  struct disk_found found;
  fake_files_set_room(copy, UINT64_MAX);
  const bool starts = directory_open(w, node, copy, &next, &found, &fault) == 0;
  if (starts) disk_found_close(&found);
  disk_free(next);
  fake_files_free(copy);
  WORLD_CHECK(w, starts == expects_start);
}

/* ---- For workloads ---- */

bool world_needs_repair(const struct world *w, int node) {
  const struct disk *writer = w->processes[node].disk.directory.writer;
  return writer != NULL && disk_repair_state(writer).is_needed;
}

bool world_has_abandoned_repair(const struct world *w, int node) {
  return w->processes[node].disk.directory.scrub.has_abandoned_repair;
}

struct fake_files *world_files_to_harm(struct world *w, int node) {
  struct world_directory *d = directory_of(w, node);
  WORLD_CHECK(w, w->options.scrub_interval_ms > 0 && world_is_running(w, node));
  d->was_harmed = d->scrub.is_harmed = true;
  d->scrub.deleted_ms = world_now_ms(w);
  return d->files;
}
