/* Keeps the history: segments and snapshots that the node no longer needs, in the folder `history`.
 *
 * A base is a state from which the log can be replayed: a snapshot, or the empty store. The node's own
 * snapshot is the newest base. The history shrinks by discarding its oldest base, together with the segments
 * and notes that only this base needed. Their files become garbage, which disk.c deletes in steps.
 *
 * A node with little memory writes snapshots often, and they would push the log out of a bounded history. So
 * most snapshots stop being a base when the next one comes (is_worth_keeping()).
 *
 * The node never depends on the history. So only the notes are synced, a start reads only headers and notes,
 * and an error costs a file and a line in the log.
 *
 * No wall clock can delete anything. A running node counts ages by the monotonic clock, and a start adds up
 * the times between notes without a gap. A node cannot tell a long stop from a clock that was set forward,
 * so the time in which it was down does not count.
 *
 * A bulk change writes about as much as the documents take, and so does its undo. Either could push the
 * moment before it out of a bounded history. So the bound gives way while a base is followed by one.
 *
 * When a new snapshot replaces an old one, the old snapshot always stays as a base if replaying the log
 * from an earlier base might not reach it. Otherwise it stays only if its first needed segment is later
 * than the previous base's, and one of these holds:
 *
 *   - The segments between the two bases are at least twice as large as the old snapshot.
 *   - A bulk change follows it, and none follows the previous base. The undo then needs nothing older.
 *   - The previous base is older by at least a quarter of `--history`.
 *   - The previous base is the only one, and the limit `--history-bytes` is about to delete it.
 *
 * The renames are not synced: a power cut may leave a file under both names, or lose it. At startup, the
 * node deletes history files that have a bad header or a stamp other than its own. It also deletes history
 * files that are at least as new as its own log and snapshot. Such files remain when `log/` and
 * `snapshot/` are restored from an old copy. The node ignores files with other names. If a write finds the
 * disk full, the node shrinks the history first. */
#include "base/history_space.h"
#include "disk/internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { WARNINGS_APART_MS = 10 * 60 * 1000 };

/* The default bound is a tenth of the disk, up to this. */
#define DEFAULT_BYTES_MAX (UINT64_C(4) << 30)

struct garbage {
  char name[FILES_NAME_BYTES_MAX];
  uint64_t bytes;
};

const char *const history_suffixes[] = {[HISTORY_SEGMENT] = ".log",
                                        [HISTORY_SNAPSHOT] = ".snapshot",
                                        [HISTORY_NOTES] = ".times",
                                        [HISTORY_SUMMARY] = ""};

/* A forget takes a file whose name begins with a number for one with documents (copies.c), also in the
 * releases that know no summaries. */
#define SUMMARY_PREFIX "summary-"

void history_name(enum history_kind kind, uint64_t number, char name[FILES_NAME_BYTES_MAX]) {
  snprintf(name, FILES_NAME_BYTES_MAX, HISTORY_FOLDER "/%s%016" PRIx64 "%s",
           kind == HISTORY_SUMMARY ? SUMMARY_PREFIX : "", number, history_suffixes[kind]);
}

int history_list_kept(const struct files *files, enum history_kind kind, uint64_t **numbers, size_t *n,
                      struct disk_fault *fault) {
  if (kind == HISTORY_SUMMARY) return prefixed_list(files, HISTORY_FOLDER, SUMMARY_PREFIX, numbers, n, fault);
  return suffixed_list(files, HISTORY_FOLDER, history_suffixes[kind], numbers, n, fault);
}

void history_init(struct disk *disk) {
  disk->history = (struct history_keeper){.bases = QUEUE_OF(struct history_base),
                                          .segments = QUEUE_OF(struct history_file),
                                          .notes = QUEUE_OF(struct history_file),
                                          .garbage = QUEUE_OF(struct garbage),
                                          .bytes_max = disk->options.history_bytes,
                                          .free_bytes = UINT64_MAX,
                                          .notes_file = -1};
}

void history_close(struct disk *disk) {
  struct history_keeper *h = &disk->history;
  history_end_notes(disk);
  queue_close(&h->bases);
  queue_close(&h->segments);
  queue_close(&h->notes);
  queue_close(&h->garbage);
}

void history_warn(struct disk *disk, const struct disk_fault *fault) {
  struct history_keeper *h = &disk->history;
  if (h->quiet_ms > 0) return;
  h->quiet_ms = WARNINGS_APART_MS;
  disk_fault_set(&h->warning, "the history may have a gap: %s. The documents are not affected", fault->text);
}

/* Returns false, for callers that pass it on. */
static bool warn_of_unreadable(struct disk *disk, const char *name) {
  struct disk_fault fault;
  disk_fault_set(&fault, "%s is damaged or unreadable", name);
  history_warn(disk, &fault);
  return false;
}

static struct history_base *base_at(const struct history_keeper *h, size_t i) {
  return queue_at(&h->bases, i);
}

/* ---- Drops and bulk changes ---- */

struct bulk_range bulk_range_after(struct bulk_range range, uint64_t index) {
  if (range.last <= index) return (struct bulk_range){0};
  return (struct bulk_range){range.first > index ? range.first : index + 1, range.last};
}

/* Gives each base its part of the range. */
static void mark_bases(struct history_keeper *h, struct bulk_range range) {
  for (size_t i = h->bases.n; i-- > 0 && range.first != 0 && range.first <= range.last;) {
    struct history_base *base = base_at(h, i);
    bulk_range_add(&base->bulk, bulk_range_after(range, base->index));
    range.last = smaller_of(range.last, base->index);
  }
}

void history_add_bulk(struct disk *disk, struct bulk_range range) {
  bulk_range_add(&disk->history.unnoted_bulk, range);
  mark_bases(&disk->history, range);
}

/* Returns true if the oldest base stays although the history exceeds its bound. Files that await their
 * deletion count as free space. */
static bool is_held_for_bulk(const struct history_keeper *h) {
  const uint64_t margin_bytes = history_excess_margin_bytes(h->disk_bytes, h->bytes - h->bytes_max);
  return h->bases.n > 1 && base_at(h, 0)->bulk.first != 0 &&
         margin_bytes - smaller_of(margin_bytes, h->garbage_bytes) <= h->free_bytes;
}

/* ---- Discarding the oldest part ---- */

static void discard(struct history_keeper *h, enum history_kind kind, uint64_t number, uint64_t bytes) {
  struct garbage *garbage = queue_push(&h->garbage);
  history_name(kind, number, garbage->name);
  garbage->bytes = bytes;
  h->garbage_bytes += bytes;
}

/* A segment takes its summary with it. */
static void discard_listed(struct history_keeper *h, enum history_kind kind,
                           const struct history_file *file) {
  discard(h, kind, file->number, file->bytes);
  if (file->summary_bytes > 0) discard(h, HISTORY_SUMMARY, file->number, file->summary_bytes);
  h->bytes -= file->bytes + file->summary_bytes;
}

static void discard_oldest(struct history_keeper *h, enum history_kind kind) {
  struct queue *files = kind == HISTORY_SEGMENT ? &h->segments : &h->notes;
  discard_listed(h, kind, queue_at(files, 0));
  queue_pop(files);
}

bool history_take_garbage(struct history_keeper *h, char name[FILES_NAME_BYTES_MAX]) {
  const struct garbage *garbage = queue_at(&h->garbage, 0);
  if (garbage == NULL) return false;
  memcpy(name, garbage->name, FILES_NAME_BYTES_MAX);
  h->garbage_bytes -= garbage->bytes;
  queue_pop(&h->garbage);
  return true;
}

/* Returns the number of the first segment that a base needs, or 0 if that segment is lost. */
static uint64_t first_segment(const struct disk *disk, const struct history_base *base) {
  for (size_t i = disk->log->segments_n; i-- > 0;) {
    const struct log_segment *live = &disk->log->segments[i];
    if (log_can_begin(live->last_index, live->last_term, base->index)) return live->number;
  }
  for (size_t i = disk->history.segments.n; i-- > 0;) {
    const struct history_file *kept = queue_at(&disk->history.segments, i);
    if (log_can_begin(kept->last_index, kept->last_term, base->index)) return kept->number;
  }
  return 0;
}

/* Discards the segments and notes before the oldest base. The newest notes stay, since more are appended. */
static void discard_unreachable(struct disk *disk) {
  struct history_keeper *h = &disk->history;
  const struct history_base *oldest = base_at(h, 0);
  const uint64_t first = h->bases.n > 1 ? first_segment(disk, oldest) : UINT64_MAX;
  for (const struct history_file *file; (file = queue_at(&h->segments, 0)) != NULL && file->number < first;)
    discard_oldest(h, HISTORY_SEGMENT);
  while (h->notes.n > 1 && ((const struct history_file *)queue_at(&h->notes, 0))->last_index < oldest->index)
    discard_oldest(h, HISTORY_NOTES);
}

static void drop_oldest_base(struct disk *disk) {
  struct history_keeper *h = &disk->history;
  const struct history_base *oldest = base_at(h, 0);
  if (oldest->bytes > 0) discard(h, HISTORY_SNAPSHOT, oldest->index, oldest->bytes);
  h->bytes -= oldest->bytes;
  queue_pop(&h->bases);
  discard_unreachable(disk);
}

static bool has_files(const struct history_keeper *h) {
  for (size_t i = 0; i < h->bases.n; i++)
    if (base_at(h, i)->bytes > 0) return true;
  return h->segments.n > 0;
}

/* Discards the oldest base although it is too young. False: no segment or snapshot is left in the folder. */
static bool drop_base_early(struct disk *disk, enum history_limit limit) {
  struct history_keeper *h = &disk->history;
  if (!has_files(h)) return false;
  const struct history_base *oldest = base_at(h, 0);
  if (oldest->bulk.first != 0) {
    h->lost_revision = oldest->bulk.first - 1;
    h->lost_for_ms = disk->options.history_ms - smaller_of(disk->options.history_ms, base_at(h, 1)->age_ms);
  }
  drop_oldest_base(disk);
  h->limit = limit;
  return true;
}

/* Old notes go last: they are small, and tell the times of the node's own log too. */
bool history_shrink(struct disk *disk, enum history_limit limit) {
  struct history_keeper *h = &disk->history;
  if (drop_base_early(disk, limit)) return true;
  if (h->notes.n <= 1) return false;
  discard_oldest(h, HISTORY_NOTES);
  base_at(h, 0)->time_ms = 0;
  h->limit = limit;
  return true;
}

/* A base stays until its successor is old enough: before that, it holds moments that are too young. */
static void trim(struct disk *disk) {
  struct history_keeper *h = &disk->history;
  while (h->bases.n > 1 && base_at(h, 1)->age_ms >= disk->options.history_ms) drop_oldest_base(disk);
  while (h->bytes_max > 0 && h->bytes > h->bytes_max && !is_held_for_bulk(h))
    if (!history_shrink(disk, HISTORY_LIMITED_BY_BYTES)) break;
}

/* ---- Damaged files ---- */

/* The segment after that index is lost. If it was the first one, the empty store leads nowhere any more. */
static void drop_empty_base(struct disk *disk, uint64_t last_index) {
  struct history_keeper *h = &disk->history;
  if (last_index == 0 && h->bases.n > 1 && base_at(h, 0)->index == 0) drop_oldest_base(disk);
}

static void discard_snapshot(struct disk *disk, uint64_t index) {
  struct history_keeper *h = &disk->history;
  size_t i = 0;
  while (base_at(h, i)->index != index) i++;
  const struct history_base base = *base_at(h, i);
  discard(h, HISTORY_SNAPSHOT, index, base.bytes);
  h->bytes -= base.bytes;
  queue_remove(&h->bases, i);
  mark_bases(h, base.bulk); /* their undo now begins at the base before */
  discard_unreachable(disk);
}

void history_discard_file(struct disk *disk, enum history_kind kind, uint64_t number) {
  struct history_keeper *h = &disk->history;
  if (kind == HISTORY_SNAPSHOT) {
    discard_snapshot(disk, number);
    return;
  }
  struct queue *files = kind == HISTORY_SEGMENT ? &h->segments : &h->notes;
  size_t i = 0;
  while (((const struct history_file *)queue_at(files, i))->number != number) i++;
  const struct history_file file = *(const struct history_file *)queue_at(files, i);
  discard_listed(h, kind, &file);
  queue_remove(files, i);
  if (kind == HISTORY_SEGMENT) drop_empty_base(disk, file.last_index);
  if (kind == HISTORY_NOTES && number == h->notes_number) history_begin_notes(disk);
}

/* ---- Measuring ---- */

/* Returns the bytes of the segments from `first` to before `end`, or UINT64_MAX if one of them is lost. */
static uint64_t bytes_of_segments(const struct disk *disk, uint64_t first, uint64_t end) {
  uint64_t bytes = 0, next = first;
  for (size_t i = 0; i < disk->history.segments.n && next < end; i++) {
    const struct history_file *kept = queue_at(&disk->history.segments, i);
    if (kept->number != next) continue;
    next++;
    bytes += kept->bytes;
  }
  for (size_t i = 0; i < disk->log->segments_n && next < end; i++) {
    if (disk->log->segments[i].number != next) continue;
    next++;
    bytes += disk->log->options.segment_bytes;
  }
  return next == end ? bytes : UINT64_MAX;
}

static uint64_t snapshot_bytes(const struct disk *disk, uint64_t index) {
  char name[FILES_NAME_BYTES_MAX];
  snapshot_name(index, name);
  return index > 0 ? io_size_of(disk->files, name) : 0;
}

/* Returns the space that the node's files have and could take. Writes do not change it. */
static uint64_t capacity_bytes(const struct disk *disk, const struct disk_space *space, uint64_t free_bytes) {
  const uint64_t open_segments = space->has_spare ? 2 : 1;
  return free_bytes + space->disposable_bytes + space->closed_bytes + open_segments * space->segment_bytes +
         snapshot_bytes(disk, disk->snapshot);
}

/* Returns the bytes of the segments between the two newest bases, or UINT64_MAX if one of them is lost. */
static uint64_t bytes_before_newest_base(const struct disk *disk) {
  const struct history_keeper *h = &disk->history;
  return bytes_of_segments(disk, first_segment(disk, base_at(h, h->bases.n - 2)),
                           first_segment(disk, base_at(h, h->bases.n - 1)));
}

/* Tells whether the newest base stays when the snapshot of that index replaces it. It must if no replay leads
 * to it. Otherwise it only lets the history discard what came before. */
static bool is_worth_keeping(const struct disk *disk, uint64_t index, bool precedes_bulk) {
  const struct history_keeper *h = &disk->history;
  const struct history_base *base = base_at(h, h->bases.n - 1);
  if (h->bases.n == 1 || !base->follows_log) return true;
  const struct history_base *before = base_at(h, h->bases.n - 2);
  const uint64_t log_bytes = bytes_before_newest_base(disk);
  /* Segments are deleted whole, so a second base in one segment would never let the history shrink. */
  if (log_bytes == 0) return false;
  if (before->index > 0 && before->bytes == 0) return true; /* its file has not reached the history */
  if (precedes_bulk && before->bulk.first == 0) return true;
  if (before->age_ms >= base->age_ms + disk->options.history_ms / 4) return true;
  /* If the bound is about to take the only other base, nothing would be left. */
  const uint64_t coming_bytes = log_needless(disk->log, index) * disk->log->options.segment_bytes;
  if (h->bases.n == 2 && before->bulk.first == 0 && h->bytes_max > 0 &&
      h->bytes + coming_bytes > h->bytes_max)
    return true;
  return log_bytes / 2 >= snapshot_bytes(disk, base->index);
}

/* If the node's own snapshot will not stay a base, the undo of a new bulk change begins at the base before
 * it. Returns how many more bytes it needs then. */
static uint64_t earlier_bytes(const struct disk *disk) {
  const struct history_keeper *h = &disk->history;
  if (is_worth_keeping(disk, disk->snapshot, true)) return 0;
  const uint64_t bytes = base_at(h, h->bases.n - 2)->bytes + bytes_before_newest_base(disk);
  return bytes - smaller_of(bytes, snapshot_bytes(disk, disk->snapshot));
}

bool disk_maintain_history(struct disk *disk, const struct disk_sample *sample,
                           struct history_measures *measures, struct disk_fault *warning) {
  struct history_keeper *h = &disk->history;
  const uint64_t passed_ms = h->sampled_ms > 0 ? sample->now_ms - h->sampled_ms : 0;
  const bool is_quiet = passed_ms > 0 && h->sampled_bytes == disk->log->appended_bytes;
  h->sampled_ms = sample->now_ms;
  h->sampled_bytes = disk->log->appended_bytes;
  const struct disk_space space = disk_get_space(disk);
  if (sample->bytes > 0) {
    h->disk_bytes = sample->bytes;
    h->free_bytes = sample->free_bytes + disk->removed_bytes;
    if (space.is_measured) h->capacity_bytes = capacity_bytes(disk, &space, sample->free_bytes);
  }
  h->lost_for_ms -= smaller_of(h->lost_for_ms, passed_ms);
  h->quiet_ms -= smaller_of(h->quiet_ms, passed_ms);
  *measures = (struct history_measures){0};
  /* With --history off there is no base. */
  if (h->bases.n > 0) {
    if (sample->lacks_notes) history_load(disk);
    history_sync_notes_if_due(disk, passed_ms);
    for (size_t i = 0; i < h->bases.n; i++) base_at(h, i)->age_ms += passed_ms;
    if (disk->options.history_bytes == 0)
      h->bytes_max = smaller_of(sample->bytes > 0 ? sample->bytes / 10 : UINT64_MAX, DEFAULT_BYTES_MAX);
    trim(disk);
    /* The history gives way until the margin is free. Files that await their deletion count as free space. */
    const uint64_t margin = history_margin_bytes(sample->bytes);
    while (sample->free_bytes + disk->removed_bytes + h->garbage_bytes < margin)
      if (!drop_base_early(disk, HISTORY_LIMITED_BY_DISK)) break;
    if (is_quiet && !disk->is_blocked && !disk->scrub.is_halted) history_mend_summary(disk);
    if (base_at(h, 0)->age_ms >= disk->options.history_ms) h->limit = HISTORY_NOT_LIMITED;
    const uint64_t since_ms = base_at(h, 0)->time_ms;
    const bool is_past = since_ms > 0 && since_ms < sample->wall_ms;
    *measures = (struct history_measures){.seconds = disk->options.history_ms / 1000,
                                          .since_ms = since_ms,
                                          .reach_s = is_past ? (sample->wall_ms - since_ms) / 1000 : 0,
                                          .bytes = h->bytes + h->garbage_bytes,
                                          .bytes_max = h->bytes_max,
                                          .limit = h->limit,
                                          .lost_revision = h->lost_for_ms > 0 ? h->lost_revision : 0,
                                          .capacity_bytes = h->capacity_bytes,
                                          .earlier_bytes = earlier_bytes(disk),
                                          .segment_bytes = space.segment_bytes};
  }
  *warning = h->warning;
  h->warning.text[0] = '\0';
  return h->garbage.n > 0;
}

/* ---- Adding files ---- */

void history_add_base(struct disk *disk, uint64_t index, bool follows_log) {
  struct history_keeper *h = &disk->history;
  const size_t n = h->bases.n;
  if (n == 0 || base_at(h, n - 1)->index >= index) return;
  /* The log has gone on while the snapshot was written, so the bases share the marks anew. */
  const struct bulk_range bulk = base_at(h, n - 1)->bulk;
  base_at(h, n - 1)->bulk = (struct bulk_range){0};
  const bool is_damaged = repairs_find(disk, SCRUB_SNAPSHOT, base_at(h, n - 1)->index) != NULL;
  if (is_damaged || !is_worth_keeping(disk, index, bulk.first != 0 && bulk.first <= index))
    queue_pop_last(&h->bases);
  /* The damaged snapshot may have been the only way to the new one. */
  *(struct history_base *)queue_push(&h->bases) =
      (struct history_base){.index = index,
                            .time_ms = h->last.index >= index ? h->last.time_ms : 0,
                            .follows_log = follows_log && !is_damaged};
  mark_bases(h, bulk);
}

/* Renames a file into the folder. Returns its bytes, or 0 if it stays where it is. The caller removes the old
 * name in any case: a power cut may have left both names of one file, and then a rename does nothing. */
static uint64_t move_in(struct disk *disk, enum history_kind kind, uint64_t number) {
  const struct files *files = disk->files;
  char from[FILES_NAME_BYTES_MAX], to[FILES_NAME_BYTES_MAX];
  struct disk_fault fault;
  numbered_name(history_source(kind), number, from);
  history_name(kind, number, to);
  const uint64_t bytes = io_size_of(files, from);
  if (bytes == 0) {
    warn_of_unreadable(disk, from);
    return 0;
  }
  int error = files->rename(files->context, from, to);
  if (error == -ENOENT && (error = files->make_directory(files->context, HISTORY_FOLDER)) == 0)
    error = files->rename(files->context, from, to);
  if (error == 0) return bytes;
  if (disk_fault_system(&fault, error, "rename a file to", to) != CORACLE_EFULL) history_warn(disk, &fault);
  /* Where no file ever arrives, as in a folder on another disk, the node must not claim to reach back. */
  while (disk->history.bases.n > 1 && !has_files(&disk->history)) drop_oldest_base(disk);
  return 0;
}

bool history_keep_snapshot(struct disk *disk, uint64_t index) {
  struct history_keeper *h = &disk->history;
  for (size_t i = 0; i + 1 < h->bases.n; i++) {
    struct history_base *base = base_at(h, i);
    if (base->index != index || base->bytes > 0) continue;
    const uint64_t bytes = move_in(disk, HISTORY_SNAPSHOT, index);
    if (bytes == 0) return false;
    base->bytes = bytes;
    h->bytes += bytes;
    trim(disk);
    return true;
  }
  return false;
}

bool history_keep_segment(struct disk *disk, const struct log_segment *segment) {
  struct history_keeper *h = &disk->history;
  if (h->bases.n < 2 || segment->number < first_segment(disk, base_at(h, 0))) return false;
  if (repairs_find(disk, SCRUB_SEGMENT, segment->number) != NULL) {
    drop_empty_base(disk, segment->last_index);
    return false;
  }
  const uint64_t bytes = move_in(disk, HISTORY_SEGMENT, segment->number);
  if (bytes == 0) return false;
  *(struct history_file *)queue_push(&h->segments) = (struct history_file){.number = segment->number,
                                                                           .bytes = bytes,
                                                                           .last_index = segment->last_index,
                                                                           .last_term = segment->last_term,
                                                                           .chain = segment->chain};
  h->bytes += bytes;
  history_summarize(disk, segment);
  trim(disk);
  return true;
}

/* ---- Finding what the folder holds ---- */

/* Files from this number on are newer than the node's own. Somebody has then restored an older copy of the
 * rest of the directory, and they hold writes that may never be committed again. */
static uint64_t own_number(const struct disk *disk, enum history_kind kind) {
  if (kind == HISTORY_SNAPSHOT) return disk->snapshot;
  return disk->log->segments_n > 0 ? disk->log->segments[0].number : disk->log->number_next;
}

static bool load_segment(struct disk *disk, const char *name, uint64_t number, uint64_t bytes) {
  struct segment_header header;
  struct disk_fault ignored;
  bool good;
  if (segment_read_header(disk->files, name, &header, &good, &ignored) != 0 || !good ||
      header.number != number)
    return warn_of_unreadable(disk, name);
  if (number >= own_number(disk, HISTORY_SEGMENT) || !stamp_equal(&header.stamp, &disk->meta.stamp))
    return false;
  *(struct history_file *)queue_push(&disk->history.segments) =
      (struct history_file){.number = number,
                            .bytes = bytes,
                            .last_index = header.last_index,
                            .last_term = header.last_term,
                            .chain = header.chain};
  return true;
}

/* A summary without its segment is left over: from a crash, or from a release that knows no summaries. */
static bool load_summary(struct disk *disk, const char *name, uint64_t number, uint64_t bytes) {
  const size_t n = disk->history.segments.n;
  struct history_file *segments = queue_at(&disk->history.segments, 0);
  const size_t at = FIRST_WHERE(i, 0, n, segments[i].number >= number);
  (void)name;
  if (at == n || segments[at].number != number) return false;
  segments[at].summary_bytes = bytes;
  return true;
}

static bool load_snapshot(struct disk *disk, const char *name, uint64_t index, uint64_t bytes) {
  struct snapshot_reader *reader;
  struct disk_fault ignored;
  if (index >= own_number(disk, HISTORY_SNAPSHOT)) return false;
  if (snapshot_reader_open(disk->files, name, &reader, &ignored) != 0) return warn_of_unreadable(disk, name);
  const bool is_ours = stamp_equal(snapshot_reader_stamp(reader), &disk->meta.stamp);
  snapshot_reader_free(reader);
  if (is_ours)
    *(struct history_base *)queue_push(&disk->history.bases) =
        (struct history_base){.index = index, .bytes = bytes};
  return is_ours;
}

static const struct history_note *note_at(const struct queue *notes, size_t i) {
  return queue_at(notes, i);
}

/* Returns for how long the node is known to have run, from that note to the last. */
static uint64_t running_ms(const struct queue *notes, size_t from) {
  uint64_t ms = 0;
  for (size_t i = from; i + 1 < notes->n; i++) {
    const struct history_note *note = note_at(notes, i), *next = note_at(notes, i + 1);
    if (!note->has_gap && next->time_ms > note->time_ms) ms += next->time_ms - note->time_ms;
  }
  return ms;
}

/* Takes the marks of drops and bulk changes from the notes of one file. The earlier files are loaded. */
static void load_bulk(struct history_keeper *h, const struct queue *notes) {
  const struct history_file *earlier = h->notes.n > 0 ? queue_at(&h->notes, h->notes.n - 1) : NULL;
  uint64_t before = earlier != NULL ? earlier->last_index : 0;
  for (size_t i = 0; i < notes->n; i++) {
    const struct history_note *note = note_at(notes, i);
    if (note->follows_bulk) mark_bases(h, (struct bulk_range){before + 1, note->index});
    before = note->index;
  }
}

/* The age of a base counts from the first note that includes it. */
static bool load_notes(struct disk *disk, const char *name, uint64_t number, uint64_t bytes) {
  struct history_keeper *h = &disk->history;
  struct queue notes = QUEUE_OF(struct history_note);
  if (!notes_read(disk->files, name, &disk->meta.stamp, &notes)) warn_of_unreadable(disk, name);
  const struct history_note *last = notes.n > 0 ? queue_at(&notes, notes.n - 1) : NULL;
  const bool is_kept = last != NULL && last->index <= log_last_index(disk->log);
  const uint64_t whole_ms = running_ms(&notes, 0);
  for (size_t i = 0, next = 0; is_kept && i < h->bases.n; i++) {
    struct history_base *base = base_at(h, i);
    if (base->time_ms != 0) {
      base->age_ms += whole_ms;
    } else if (base->index <= last->index) {
      while (note_at(&notes, next)->index < base->index) next++;
      base->time_ms = note_at(&notes, next)->time_ms;
      base->age_ms = running_ms(&notes, next);
    }
  }
  if (is_kept) load_bulk(h, &notes);
  if (is_kept)
    *(struct history_file *)queue_push(&h->notes) =
        (struct history_file){.number = number, .bytes = bytes, .last_index = last->index};
  queue_close(&notes);
  return is_kept;
}

/* Files that are foreign or have a damaged header become garbage, and with --history off all do. */
static int load_files(struct disk *disk, enum history_kind kind,
                      bool (*load)(struct disk *, const char *name, uint64_t number, uint64_t bytes),
                      struct disk_fault *fault) {
  struct history_keeper *h = &disk->history;
  uint64_t *numbers;
  size_t n;
  const int error = history_list_kept(disk->files, kind, &numbers, &n, fault);
  for (size_t i = 0; i < n; i++) {
    char name[FILES_NAME_BYTES_MAX];
    history_name(kind, numbers[i], name);
    const uint64_t bytes = io_size_of(disk->files, name);
    if (bytes == 0 && kind != HISTORY_SUMMARY) warn_of_unreadable(disk, name);
    if (disk->options.history_ms > 0 && bytes > 0 && load(disk, name, numbers[i], bytes))
      h->bytes += bytes;
    else
      discard(h, kind, numbers[i], bytes);
    if (kind == HISTORY_NOTES && numbers[i] > h->notes_number) h->notes_number = numbers[i];
  }
  free(numbers);
  return error;
}

bool history_load(struct disk *disk) {
  struct history_keeper *h = &disk->history;
  const bool is_on = disk->options.history_ms > 0;
  struct disk_fault fault;
  const int notes_file = h->notes_file;
  const uint64_t notes_number = h->notes_number;
  h->notes_file = -1; /* it stays open */
  history_close(disk);
  h->notes_file = notes_file;
  h->bytes = 0;
  h->garbage_bytes = 0;
  bool is_listed = true;
  if (load_files(disk, HISTORY_SEGMENT, load_segment, &fault) != 0) is_listed = false;
  if (load_files(disk, HISTORY_SUMMARY, load_summary, &fault) != 0) is_listed = false;
  /* The bases are added from the oldest on: the empty store if the log reaches back to it, then the kept
   * snapshots, and then the node's own. */
  const struct history_file *oldest = queue_at(&h->segments, 0);
  const bool begins_empty = oldest != NULL
                                ? oldest->last_index == 0
                                : disk->log->segments_n > 0 && disk->log->segments[0].last_index == 0;
  if (is_on && (begins_empty || disk->snapshot == 0)) queue_push(&h->bases);
  if (load_files(disk, HISTORY_SNAPSHOT, load_snapshot, &fault) != 0) is_listed = false;
  if (is_on && disk->snapshot > 0) ((struct history_base *)queue_push(&h->bases))->index = disk->snapshot;
  /* The notes come last, since they give the bases their times. */
  if (load_files(disk, HISTORY_NOTES, load_notes, &fault) != 0) is_listed = false;
  mark_bases(h, h->unnoted_bulk);
  if (!is_listed) history_warn(disk, &fault);
  if (is_on) {
    /* A forget may read the folder again and again, so the open notes continue if they are still there. */
    const struct history_file *newest = h->notes.n > 0 ? queue_at(&h->notes, h->notes.n - 1) : NULL;
    if (notes_file < 0 || newest == NULL || newest->number != notes_number) history_begin_notes(disk);
    discard_unreachable(disk);
  }
  return is_listed;
}

void history_start(struct disk *disk) {
  for (enum history_kind kind = HISTORY_SEGMENT; disk->options.history_ms > 0 && kind <= HISTORY_SNAPSHOT;
       kind++) {
    const char *folder = history_source(kind);
    struct disk_fault fault;
    uint64_t *numbers;
    size_t n;
    if (suffixed_list(disk->files, folder, "", &numbers, &n, &fault) != 0) history_warn(disk, &fault);
    for (size_t i = 0; i < n && numbers[i] < own_number(disk, kind); i++) move_in(disk, kind, numbers[i]);
    free(numbers);
  }
  history_load(disk);
}

/* ---- Erasing ---- */

void history_discard_before(struct disk *disk, uint64_t index) {
  struct history_keeper *h = &disk->history;
  while (h->bases.n > 1 && base_at(h, 0)->index < index) drop_oldest_base(disk);
  if (h->lost_revision < index) h->lost_for_ms = 0; /* it would be gone now in any case */
  /* If a later base has lost its first segment, one from before the forget seems to take its place. */
  size_t older = h->segments.n;
  while (older > 0 &&
         ((const struct history_file *)queue_at(&h->segments, older - 1))->last_index + 1 >= index)
    older--;
  for (; older > 0; older--) discard_oldest(h, HISTORY_SEGMENT);
}

/* The folder is read again, since a file that could not be deleted earlier is in no list. */
int history_forget(struct disk *disk, uint64_t index, struct disk_fault *fault) {
  const struct files *files = disk->files;
  struct history_keeper *h = &disk->history;
  char name[FILES_NAME_BYTES_MAX];
  disk_close_removed(disk);
  if (!history_load(disk)) {
    disk_fault_set(fault, "cannot list the folder " HISTORY_FOLDER);
    return CORACLE_EIO;
  }
  history_discard_before(disk, index);
  while (history_take_garbage(h, name)) {
    const int error = io_remove(files, name, fault);
    if (error != 0) return error;
  }
  const int error = files->sync_directory(files->context, HISTORY_FOLDER);
  return error == 0 || error == -ENOENT ? 0 : disk_fault_system(fault, error, "sync", HISTORY_FOLDER);
}
