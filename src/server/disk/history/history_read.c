/* Reads the history, in two passes.
 *
 * history_open() goes through the segments and finds runs: pieces of the log without a gap, a damaged frame
 * or a snapshot from the leader in them. Of a run's entries it keeps only where each term begins, after all
 * truncations. Snapshots, notes and the file `commit` each name a committed entry by index and term. If a run
 * has that entry, then all its entries up to there are committed (log matching, section 3.5 of the
 * dissertation). A snapshot within the committed part of a run begins a range.
 *
 * history_next() reads the segments again, a frame at a time. Truncated entries are still in them, and the
 * term tells them from those that took their place.
 *
 * A running node moves files only from its own folders to the history. So those folders are listed and tried
 * first. No file stays open for longer than it is read, since the node may need its space. */
#include "disk/internal.h"

#include "base/array.h"
#include "base/memory.h"

#include <inttypes.h>
#include <stdlib.h>

struct read_segment {
  uint64_t number;
  uint64_t seed; /* of its checksums */
  uint64_t end;  /* offset after its last good frame */
};

/* A frame at which history_next() can begin. */
struct entry_point {
  size_t segment; /* in history->segments */
  uint64_t offset;
  uint64_t last_index; /* of the log before it */
};

enum { ENTRY_POINTS_APART_BYTES = 64 * 1024 };

struct run {
  size_t first_point;         /* in history->points */
  uint64_t base, last;        /* it has the entries after `base`, up to `last` */
  uint64_t committed;         /* from `base` to `last` */
  size_t first_term, terms_n; /* in history->terms */
};

struct history {
  const struct files *files; /* borrowed */
  struct history_contents contents;
  struct queue snapshots; /* of struct coracle_raft_position: the intact ones, descending */
  struct queue segments;  /* of struct read_segment, ascending */
  struct queue points;    /* of struct entry_point, in the order of the files */
  struct queue bases;     /* of uint64_t, for the contents */
  struct queue runs;      /* of struct run, ascending */
  struct queue terms;     /* of struct coracle_raft_position: the first entry of each term of each run */
  struct queue ranges;    /* of struct history_range */

  /* The place of history_next(). */
  const struct run *run; /* NULL: no entry follows the snapshot */
  uint64_t next_index;
  size_t segment;
  int file; /* of that segment; -1: not open */
  char name[FILES_NAME_BYTES_MAX];
  uint64_t offset; /* of the next frame */
  struct bytes frame;
  struct reader records; /* the rest of the frame */
};

/* ---- Files ---- */

static bool exists(const struct files *files, const char *name) {
  struct disk_fault ignored;
  int file;
  const int error = io_open(files, name, FILES_READ, &file, &ignored);
  if (error == 0) files->close(files->context, file);
  return error != CORACLE_ENOTFOUND;
}

int history_list(const struct files *files, enum history_kind kind, struct queue *all,
                 struct disk_fault *fault) {
  uint64_t *own, *kept = NULL;
  size_t own_n, kept_n = 0;
  struct disk_fault ignored;
  const int error = suffixed_list(files, history_source(kind), "", &own, &own_n, fault);
  if (error != 0) return error;
  (void)!history_list_kept(files, kind, &kept, &kept_n, &ignored);
  for (size_t i = 0, k = 0; i < own_n || k < kept_n;) {
    const uint64_t number = smaller_of(i < own_n ? own[i] : UINT64_MAX, k < kept_n ? kept[k] : UINT64_MAX);
    if (i < own_n && own[i] == number) i++;
    if (k < kept_n && kept[k] == number) k++;
    *(uint64_t *)queue_push(all) = number;
  }
  free(own);
  free(kept);
  return 0;
}

static void note_damage(struct history *h, const char *name) {
  if (h->contents.damaged_n++ == 0) disk_fault_set(&h->contents.damage, "%s is damaged or unreadable", name);
}

static int report_lost(const char *name, struct disk_fault *fault) {
  disk_fault_set(fault,
                 "%s cannot be read any more. The node may have deleted the oldest part of its history "
                 "meanwhile: try again, or on another node",
                 name);
  return CORACLE_EDAMAGED;
}

static int open_snapshot(const struct history *h, uint64_t index, char name[FILES_NAME_BYTES_MAX],
                         struct snapshot_reader **reader) {
  struct disk_fault ignored;
  snapshot_name(index, name);
  const int error = snapshot_reader_open(h->files, name, reader, &ignored);
  if (error == 0 || exists(h->files, name)) return error;
  history_name(HISTORY_SNAPSHOT, index, name);
  return snapshot_reader_open(h->files, name, reader, &ignored);
}

/* A running node may write a meta file between two reads, so that they do not fit together. */
int history_read_stamp(const struct files *files, struct stamp *stamp, struct disk_fault *fault) {
  enum { TRIES = 3 };
  struct meta meta;
  int damaged_n, error = CORACLE_EDAMAGED;
  for (int i = 0; i < TRIES && error == CORACLE_EDAMAGED; i++)
    error = meta_read(files, &meta, &damaged_n, fault);
  if (error == 0) *stamp = meta.stamp;
  return error;
}

/* Returns the entry that the file `commit` names; index 0: none. A read may meet the node's write. */
static struct coracle_raft_position read_commit(const struct history *h) {
  enum { TRIES = 3 };
  struct coracle_raft_position last = {0};
  uint8_t content[POSITION_FILE_BYTES];
  struct disk_fault ignored;
  struct stamp stamp;
  size_t n;
  for (int i = 0; i < TRIES; i++)
    if (io_read_file(h->files, COMMIT_NAME, content, sizeof content, &n, &ignored) == 0 &&
        position_get(content, n, stamp_commit, COMMIT_NAME, &stamp, &last, &ignored) == 0 &&
        stamp_equal(&stamp, &h->contents.stamp))
      return last;
  return (struct coracle_raft_position){0};
}

static void read_notes(struct history *h, struct queue *notes) {
  struct disk_fault ignored;
  uint64_t *numbers;
  size_t n;
  if (history_list_kept(h->files, HISTORY_NOTES, &numbers, &n, &ignored) != 0) note_damage(h, HISTORY_FOLDER);
  for (size_t i = 0; i < n; i++) {
    char name[FILES_NAME_BYTES_MAX];
    history_name(HISTORY_NOTES, numbers[i], name);
    if (!notes_read(h->files, name, &h->contents.stamp, notes)) note_damage(h, name);
  }
  free(numbers);
}

int history_read_notes(const struct files *files, struct history_note **notes, size_t *n,
                       struct disk_fault *fault) {
  struct history h = {.files = files};
  struct queue all = QUEUE_OF(struct history_note);
  const int error = history_read_stamp(files, &h.contents.stamp, fault);
  if (error == 0) read_notes(&h, &all);
  *notes = queue_at(&all, 0); /* nothing was popped, so this is the allocation */
  *n = all.n;
  return error;
}

static void count_files(struct history *h) {
  for (enum history_kind kind = HISTORY_SEGMENT; kind <= HISTORY_SUMMARY; kind++) {
    struct disk_fault ignored;
    uint64_t *numbers;
    size_t n;
    if (history_list_kept(h->files, kind, &numbers, &n, &ignored) != 0) return;
    for (size_t i = 0; i < n; i++) {
      char name[FILES_NAME_BYTES_MAX];
      history_name(kind, numbers[i], name);
      h->contents.bytes += io_size_of(h->files, name);
    }
    h->contents.files_n += n;
    free(numbers);
  }
}

/* ---- The first pass ---- */

/* Checks the snapshots from `until` back to the first intact one at or before `from`, and returns its
 * index; 0: there is none. */
static uint64_t check_snapshots(struct history *h, uint64_t from, uint64_t until) {
  for (size_t i = h->bases.n; i-- > 0;) {
    const uint64_t index = *(const uint64_t *)queue_at(&h->bases, i);
    if (index > until) continue;
    char name[FILES_NAME_BYTES_MAX];
    struct snapshot_reader *reader = NULL;
    struct disk_fault ignored;
    int error = open_snapshot(h, index, name, &reader);
    const bool is_ours = error == 0 && stamp_equal(snapshot_reader_stamp(reader), &h->contents.stamp);
    if (is_ours) {
      /* Reading the blocks verifies their checksums. */
      struct slice block;
      do error = snapshot_reader_next(reader, &block, &ignored);
      while (error == 0 && block.n > 0);
    }
    if (error == 0 && is_ours)
      *(struct coracle_raft_position *)queue_push(&h->snapshots) =
          (struct coracle_raft_position){.index = index, .term = snapshot_reader_of(reader)->term};
    snapshot_reader_free(reader);
    /* A running node may have deleted the file since it was listed. That is no damage. */
    if (error != 0 && exists(h->files, name)) note_damage(h, name);
    if (error == 0 && is_ours && index <= from) return index;
  }
  return 0;
}

bool history_read_header(const struct files *files, const struct stamp *stamp, uint64_t number,
                         struct segment_header *header) {
  char name[FILES_NAME_BYTES_MAX];
  struct disk_fault ignored;
  bool good = false;
  log_name(number, name);
  int error = segment_read_header(files, name, header, &good, &ignored);
  history_name(HISTORY_SEGMENT, number, name);
  if (error == CORACLE_ENOTFOUND) error = segment_read_header(files, name, header, &good, &ignored);
  return error == 0 && good && stamp_equal(&header->stamp, stamp);
}

/* Returns the place of the first segment that is needed after the snapshot of that index. */
static size_t find_first_segment(const struct history *h, const struct queue *numbers, uint64_t index) {
  for (size_t i = numbers->n; index > 0 && i-- > 0;) {
    const uint64_t number = *(const uint64_t *)queue_at(numbers, i);
    struct segment_header header;
    if (history_read_header(h->files, &h->contents.stamp, number, &header) &&
        log_can_begin(header.last_index, header.last_term, index))
      return i;
  }
  return 0;
}

static const struct coracle_raft_position *term_start(const struct history *h, const struct run *run,
                                                      size_t i) {
  return queue_at(&h->terms, run->first_term + i);
}

/* Returns the term of a run's entry; 0: the run lacks the entry. */
static uint64_t term_at(const struct history *h, const struct run *run, uint64_t index) {
  if (index <= run->base || index > run->last) return 0;
  return term_start(h, run, FIRST_WHERE(i, 1, run->terms_n, term_start(h, run, i)->index > index) - 1)->term;
}

static struct run *last_run(const struct history *h) {
  return queue_at(&h->runs, h->runs.n - 1);
}

static void add_point(struct history *h, uint64_t offset, uint64_t last_index) {
  *(struct entry_point *)queue_push(&h->points) = (struct entry_point){h->segments.n - 1, offset, last_index};
}

/* The run begins in the frame of the newest entry point, or behind it. */
static void begin_run(struct history *h, uint64_t base) {
  *(struct run *)queue_push(&h->runs) = (struct run){.first_point = h->points.n - 1,
                                                     .base = base,
                                                     .last = base,
                                                     .committed = base,
                                                     .first_term = h->terms.n};
}

struct scan {
  struct history *history;
  struct segment_scan segment; /* its header is read before its first record */
  bool has_begun;              /* that segment is in history->segments */
  uint64_t chain;              /* that a segment must have to continue the last run; 0: none can */
};

/* False: the segment is not of this node's present log. */
static bool begin_segment(struct scan *scan) {
  struct history *h = scan->history;
  const struct segment_header *header = &scan->segment.header;
  if (!scan->segment.header_good || !stamp_equal(&header->stamp, &h->contents.stamp)) return false;
  *(struct read_segment *)queue_push(&h->segments) =
      (struct read_segment){.number = header->number, .seed = header->checksum};
  add_point(h, SEGMENT_FRAMES_OFFSET, header->last_index);
  if (scan->chain == 0 || header->chain != scan->chain || header->last_index != last_run(h)->last)
    begin_run(h, header->last_index);
  scan->has_begun = true;
  return true;
}

static int scan_record(void *argument, const struct log_record *record, uint64_t offset) {
  struct scan *scan = argument;
  struct history *h = scan->history;
  if (!scan->has_begun && !begin_segment(scan)) return CORACLE_ENOTFOUND;
  struct run *run = last_run(h);
  const struct entry_point *point = queue_at(&h->points, h->points.n - 1);
  if (offset >= point->offset + ENTRY_POINTS_APART_BYTES) add_point(h, offset, run->last);

  switch (record->type) {
  case LOG_ENTRY:
    if (record->index != run->last + 1) return CORACLE_EDAMAGED;
    if (run->terms_n == 0 || term_start(h, run, run->terms_n - 1)->term != record->term) {
      *(struct coracle_raft_position *)queue_push(&h->terms) =
          (struct coracle_raft_position){.index = record->index, .term = record->term};
      run->terms_n++;
    }
    run->last++;
    break;
  case LOG_TRUNCATE:
    /* The entries from this index on are gone, and so are the terms that began among them. */
    run->last = smaller_of(run->last, record->index - 1);
    run->base = smaller_of(run->base, run->last);
    run->committed = smaller_of(run->committed, run->last);
    for (; run->terms_n > 0 && term_start(h, run, run->terms_n - 1)->index > run->last; run->terms_n--)
      queue_pop_last(&h->terms);
    break;
  case LOG_SNAPSHOT:
    /* A snapshot that replaces the log begins a new run. Any other proves that its last entry is
     * committed. */
    if (!record->keep)
      begin_run(h, record->index);
    else if (record->index > run->committed && term_at(h, run, record->index) == record->term)
      run->committed = record->index;
    break;
  }
  return 0;
}

/* Stops once an entry after `until` is known to be committed: no later record changes those before it.
 * The record of the next snapshot tells that. */
static void scan_segments(struct history *h, const struct queue *numbers, size_t first, uint64_t until) {
  struct scan scan = {.history = h};
  const struct segment_visitor visitor = {.record = scan_record, .argument = &scan};
  for (size_t i = first; i < numbers->n; i++) {
    const uint64_t number = *(const uint64_t *)queue_at(numbers, i);
    char name[FILES_NAME_BYTES_MAX];
    struct disk_fault ignored;
    scan.has_begun = false;
    log_name(number, name);
    int error = segment_read(h->files, name, &visitor, &scan.segment, &ignored);
    /* The node may be in the middle of a frame of its newest segment. */
    const bool may_grow = error == 0 && scan.segment.header_good && i + 1 == numbers->n;
    if (error == CORACLE_ENOTFOUND && !scan.segment.header_good) {
      history_name(HISTORY_SEGMENT, number, name);
      error = segment_read(h->files, name, &visitor, &scan.segment, &ignored);
    }
    const bool is_whole = error == 0 && scan.segment.ending != SEGMENT_DAMAGED;
    if (!is_whole && !may_grow && error != CORACLE_ENOTFOUND) note_damage(h, name);
    /* A segment without records has not begun yet, but the next one may continue its chain. */
    if (is_whole && !scan.has_begun) begin_segment(&scan);
    if (scan.has_begun) {
      struct read_segment *segment = queue_at(&h->segments, h->segments.n - 1);
      segment->number = number;
      segment->end = scan.segment.end;
    }
    scan.chain = scan.has_begun && error == 0 ? scan.segment.chain : 0;
    if (h->runs.n > 0 && last_run(h)->committed > until) break;
  }
}

/* The entry of that index and term is committed. */
static void prove(struct history *h, uint64_t index, uint64_t term) {
  for (size_t i = 0; i < h->runs.n; i++) {
    struct run *run = queue_at(&h->runs, i);
    if (index > run->committed && index <= run->last && term_at(h, run, index) == term)
      run->committed = index;
  }
}

/* Returns the run that leads furthest from the state at that index; NULL: none has the next entry. */
static const struct run *run_after(const struct history *h, uint64_t index) {
  const struct run *best = NULL;
  for (size_t i = 0; i < h->runs.n; i++) {
    const struct run *run = queue_at(&h->runs, i);
    if (run->base <= index && index < run->committed && (best == NULL || run->committed > best->committed))
      best = run;
  }
  return best;
}

/* Adds the revisions that can be reached from the state at that index. The empty store alone is no range. */
static void add_range(struct history *h, uint64_t index) {
  const struct run *run = run_after(h, index);
  const struct history_range range = {index, run != NULL ? run->committed : index};
  struct history_range *before = h->ranges.n > 0 ? queue_at(&h->ranges, h->ranges.n - 1) : NULL;
  if (range.last == 0 || (before != NULL && range.last <= before->last)) return;
  if (before != NULL && before->last > index) before->last = index;
  *(struct history_range *)queue_push(&h->ranges) = range;
}

int history_open(const struct files *files, uint64_t from, struct history **opened,
                 struct disk_fault *fault) {
  return history_open_part(files, from, UINT64_MAX, opened, fault);
}

int history_open_part(const struct files *files, uint64_t from, uint64_t until, struct history **opened,
                      struct disk_fault *fault) {
  struct history *h = memory_alloc(sizeof *h);
  struct queue numbers = QUEUE_OF(uint64_t), notes = QUEUE_OF(struct history_note);
  *h = (struct history){.files = files,
                        .snapshots = QUEUE_OF(struct coracle_raft_position),
                        .segments = QUEUE_OF(struct read_segment),
                        .points = QUEUE_OF(struct entry_point),
                        .bases = QUEUE_OF(uint64_t),
                        .runs = QUEUE_OF(struct run),
                        .terms = QUEUE_OF(struct coracle_raft_position),
                        .ranges = QUEUE_OF(struct history_range),
                        .file = -1};
  int error = history_read_stamp(files, &h->contents.stamp, fault);
  if (error != 0) goto done;

  /* The proofs are read before the log, which then has their entries. */
  read_notes(h, &notes);
  const struct coracle_raft_position commit = read_commit(h);
  error = history_list(files, HISTORY_SNAPSHOT, &h->bases, fault);
  if (error == 0) error = history_list(files, HISTORY_SEGMENT, &numbers, fault);
  if (error != 0) goto done;
  const uint64_t base = check_snapshots(h, from, until);
  scan_segments(h, &numbers, find_first_segment(h, &numbers, base), until);

  prove(h, commit.index, commit.term);
  for (size_t i = notes.n; i-- > 0;) {
    const struct history_note *note = queue_at(&notes, i);
    prove(h, note->index, note->term);
  }
  for (size_t i = 0; i < h->snapshots.n; i++) {
    const struct coracle_raft_position *snapshot = queue_at(&h->snapshots, i);
    prove(h, snapshot->index, snapshot->term);
  }
  add_range(h, 0);
  for (size_t i = h->snapshots.n; i-- > 0;)
    add_range(h, ((const struct coracle_raft_position *)queue_at(&h->snapshots, i))->index);
  h->contents.ranges = queue_at(&h->ranges, 0);
  h->contents.ranges_n = h->ranges.n;
  h->contents.bases = queue_at(&h->bases, 0);
  h->contents.bases_n = h->bases.n;
  count_files(h);
done:
  queue_close(&numbers);
  queue_close(&notes);
  if (error == 0)
    *opened = h;
  else
    history_free(h);
  return error;
}

const struct history_contents *history_contents(const struct history *h) {
  return &h->contents;
}

/* ---- The second pass ---- */

static void go_to_segment(struct history *h, size_t segment) {
  if (h->file >= 0) h->files->close(h->files->context, h->file);
  h->file = -1;
  h->segment = segment;
  h->offset = SEGMENT_FRAMES_OFFSET;
  h->records = reader_of("", 0);
}

void history_free(struct history *h) {
  if (h == NULL) return;
  go_to_segment(h, 0);
  queue_close(&h->snapshots);
  queue_close(&h->segments);
  queue_close(&h->points);
  queue_close(&h->bases);
  queue_close(&h->runs);
  queue_close(&h->terms);
  queue_close(&h->ranges);
  bytes_close(&h->frame);
  free(h);
}

/* Chooses the run that leads to the revision, and sets *base to the index of its snapshot. */
static int choose_run(struct history *h, uint64_t revision, uint64_t *base, struct disk_fault *fault) {
  uint64_t index = 0;
  for (size_t i = 0; i < h->snapshots.n && index == 0; i++) {
    const struct coracle_raft_position *snapshot = queue_at(&h->snapshots, i);
    if (snapshot->index <= revision) index = snapshot->index;
  }
  h->run = run_after(h, index);
  /* If no entries follow the snapshot, only its own revision can be reached. */
  const bool is_snapshot = index > 0 && revision == index;
  const bool is_reachable = h->run != NULL ? revision <= h->run->committed : is_snapshot;
  if (!is_reachable) {
    h->run = NULL;
    disk_fault_set(fault, "this node's history lacks revision %" PRIu64, revision);
    return CORACLE_ENOTFOUND;
  }
  *base = index;
  return 0;
}

/* The next entry was appended after the last entry point of the run at which the log lacked it. */
static void go_behind(struct history *h, uint64_t index) {
  if (h->run == NULL) return;
  const struct entry_point *points = queue_at(&h->points, 0);
  const size_t end = h->run == last_run(h) ? h->points.n : h->run[1].first_point;
  size_t at = h->run->first_point;
  for (size_t i = at + 1; i < end; i++)
    if (points[i].last_index <= index) at = i;
  go_to_segment(h, points[at].segment);
  h->offset = points[at].offset;
  h->next_index = index + 1;
}

int history_seek(struct history *h, uint64_t revision, struct snapshot_reader **image,
                 struct disk_fault *fault) {
  uint64_t base;
  *image = NULL;
  const int error = choose_run(h, revision, &base, fault);
  if (error != 0) return error;
  if (base > 0 && open_snapshot(h, base, h->name, image) != 0) return report_lost(h->name, fault);
  go_behind(h, base);
  return 0;
}

int history_seek_entries(struct history *h, uint64_t revision, struct disk_fault *fault) {
  uint64_t base;
  const int error = choose_run(h, revision, &base, fault);
  if (error == 0) go_behind(h, revision);
  return error;
}

static int read_frame(struct history *h, struct disk_fault *fault) {
  const struct read_segment *segment;
  struct slice records = {0};
  while ((segment = queue_at(&h->segments, h->segment)) != NULL && h->offset >= segment->end)
    go_to_segment(h, h->segment + 1);
  int error = segment != NULL ? 0 : CORACLE_EDAMAGED;
  if (error == 0 && h->file < 0) {
    log_name(segment->number, h->name);
    error = io_open(h->files, h->name, FILES_READ, &h->file, fault);
  }
  if (error == CORACLE_ENOTFOUND) {
    history_name(HISTORY_SEGMENT, segment->number, h->name);
    error = io_open(h->files, h->name, FILES_READ, &h->file, fault);
  }
  if (error == 0)
    error =
        segment_read_frame(h->files, h->file, h->name, segment->seed, h->offset, &h->frame, &records, fault);
  if (error != 0 || records.n == 0) return report_lost(h->name, fault);
  h->offset += frame_bytes(records.n);
  h->records = reader_of(records.at, records.n);
  return 0;
}

int history_next(struct history *h, struct log_record *entry, struct disk_fault *fault) {
  while (h->run != NULL && h->next_index <= h->run->committed) {
    if (reader_left(&h->records) == 0 || !log_record_get(&h->records, entry)) {
      const int error = read_frame(h, fault);
      if (error != 0) return error;
    } else if (entry->type == LOG_ENTRY && entry->index == h->next_index &&
               entry->term == term_at(h, h->run, entry->index)) {
      h->next_index++;
      return 0;
    }
  }
  *entry = (struct log_record){0};
  return 0;
}
