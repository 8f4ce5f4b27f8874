/* Reading entries back while the node runs: it keeps only the newest in memory.
 *
 * The log has a mark for the first entry of each segment, and then about every MARK_BYTES. A load begins at
 * the last mark before its entry, and goes from frame to frame within that segment. Truncated entries are
 * still in the segments, so an index may be met twice. The term tells which is meant: entries of the same
 * index and term are the same (section 3.5 of the dissertation). */
#include "disk/internal.h"

#include "base/array.h"

#include <assert.h>
#include <inttypes.h>

enum { MARK_BYTES = 64 * 1024 };

static const struct log_mark *last_mark(const struct log *log) {
  return log->marks.n > 0 ? queue_at(&log->marks, log->marks.n - 1) : NULL;
}

void log_mark(struct log *log, const struct log_record *record, uint64_t offset) {
  const struct log_mark *last = last_mark(log);
  if (record->type == LOG_ENTRY) {
    const uint64_t segment = log_number(log);
    if (last != NULL && last->segment == segment && offset < last->offset + MARK_BYTES) return;
    *(struct log_mark *)queue_push(&log->marks) = (struct log_mark){record->index, segment, offset};
  } else if (record->type == LOG_TRUNCATE || !record->keep) {
    const uint64_t from = record->type == LOG_TRUNCATE ? record->index : 0;
    for (; last != NULL && last->index >= from; last = last_mark(log)) queue_pop_last(&log->marks);
  }
}

/* The last mark at that index or before it; NULL: there is none. */
static const struct log_mark *mark_before(const struct log *log, uint64_t index) {
  const struct log_mark *marks = queue_at(&log->marks, 0);
  const size_t after = FIRST_WHERE(i, 0, log->marks.n, marks[i].index > index);
  return after > 0 ? &marks[after - 1] : NULL;
}

/* Appends the records of a frame that continue the load with *next. False: the load is complete. */
static bool take_records(struct slice records, struct coracle_raft_position *next, size_t bytes_max,
                         struct bytes *loaded) {
  struct log_record record;
  for (struct reader r = reader_of(records.at, records.n); log_record_get(&r, &record);) {
    if (record.type != LOG_ENTRY) continue;
    if (record.index != next->index || record.term != next->term) {
      if (loaded->n > 0) return false;
      continue;
    }
    log_record_put(loaded, &record);
    next->index++;
    if (loaded->n >= bytes_max) return false;
  }
  return true;
}

int log_load(const struct log *log, struct coracle_raft_position first, size_t bytes_max,
             struct bytes *loaded, struct disk_fault *fault) {
  const struct log_mark *mark = mark_before(log, first.index);
  struct coracle_raft_position next = first;
  struct bytes frame = {0};
  struct slice records;
  char name[FILES_NAME_BYTES_MAX];
  int file;
  loaded->n = 0;
  if (mark == NULL) return 0;
  const struct log_segment *segment = &log->segments[mark->segment - log->segments[0].number];
  assert(segment->number == mark->segment);
  log_name(segment->number, name);
  int error = io_open(log->files, name, FILES_READ, &file, fault);
  if (error == CORACLE_ENOTFOUND || error == CORACLE_EDAMAGED) {
    disk_fault_set(fault, "%s is missing", name);
    return CORACLE_EDAMAGED;
  }
  if (error != 0) return error;

  /* Behind the last frame of the newest segment there may be remains of a write that found no room. */
  const uint64_t end = segment->number == log_number(log) ? log->end : SEGMENT_BYTES_MAX;
  uint64_t offset = mark->offset;
  for (; offset < end; offset += frame_bytes(records.n)) {
    error = segment_read_frame(log->files, file, name, segment->checksum, offset, &frame, &records, fault);
    if (error != 0 || records.n == 0 || !take_records(records, &next, bytes_max, loaded)) break;
  }
  bytes_close(&frame);
  log->files->close(log->files->context, file);

  /* A bad frame after good ones may be a torn one, which ends an older segment. If it is damage, the load
   * that needs it will tell. */
  if (loaded->n > 0) return 0;
  if (error == CORACLE_EIO) return error;
  disk_fault_set(fault, "%s is damaged at offset %" PRIu64, name, offset);
  return CORACLE_EDAMAGED;
}
