/* Writing the log, from a batch of records to synced frames in a segment.
 *
 * The loop gathers records in a batch, in the bytes in which the log will have them, together with the other
 * steps that become durable in order with them. The disk's thread hands them to log_append(), which makes one
 * frame of all records of a step, writes it behind the one before, and syncs once. Reading is in
 * log_read.c. */
#include "disk/internal.h"

#include "base/array.h"
#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

/* ---- The format ---- */

const uint8_t frame_magic[4] = {'C', 'R', 'F', 1};
const uint8_t frame_end_mark[FRAME_END_BYTES] = {'f', 'r', 'a', 'm', 'e', 'E', 'n', 'd'};

void log_record_put(struct bytes *b, const struct log_record *record) {
  assert(record->index > 0 && (record->term > 0 || record->type == LOG_TRUNCATE));
  put_u8(b, (uint8_t)record->type);
  put_u64(b, record->index);
  if (record->type == LOG_TRUNCATE) return;
  put_u64(b, record->term);
  if (record->type == LOG_SNAPSHOT) {
    put_u8(b, record->keep);
    return;
  }
  put_u8(b, record->entry_type);
  put_u32(b, (uint32_t)record->data.n);
  bytes_append_slice(b, record->data);
}

void segment_header_put(struct bytes *b, struct segment_header *header) {
  const size_t start = b->n;
  stamp_put(b, stamp_segment, &header->stamp);
  put_u64(b, header->number);
  put_u64(b, header->bytes);
  put_u64(b, header->chain);
  put_u64(b, header->last_index);
  put_u64(b, header->last_term);
  put_u64(b, header->salt);
  header->checksum = XXH3_64bits(b->data + start, b->n - start);
  put_u64(b, header->checksum);
  assert(b->n - start == SEGMENT_HEADER_BYTES);
}

uint64_t frame_bytes(size_t records_n) {
  const uint64_t bare = FRAME_HEADER_BYTES + records_n + FRAME_END_BYTES;
  return (bare + FRAME_ALIGNMENT - 1) / FRAME_ALIGNMENT * FRAME_ALIGNMENT;
}

static uint64_t put_frame_header(struct bytes *frame, const struct segment_header *header, uint64_t chain,
                                 uint64_t offset, const void *records, size_t n) {
  enum { SECTOR = FILES_SECTOR_BYTES };
  const size_t bytes = (size_t)frame_bytes(n);
  assert(n > 0 && n <= FRAME_RECORDS_BYTES_MAX);
  assert(offset % FRAME_ALIGNMENT == 0 && offset + bytes <= SEGMENT_BYTES_MAX);

  /* Of the sectors that lie wholly in the records: a power cut leaves more of them zero. */
  uint32_t zero_sectors = 0;
  size_t at = (size_t)((SECTOR - (offset + FRAME_HEADER_BYTES) % SECTOR) % SECTOR);
  for (; at + SECTOR <= n; at += SECTOR) zero_sectors += is_all_zero((const uint8_t *)records + at, SECTOR);

  frame->n = 0;
  bytes_append(frame, frame_magic, sizeof frame_magic);
  put_u32(frame, (uint32_t)n);
  put_u32(frame, (uint32_t)offset);
  put_u32(frame, zero_sectors);
  put_u64(frame, chain);
  put_u64(frame, XXH3_64bits_withSeed(records, n, header->checksum));
  const uint64_t checksum = XXH3_64bits_withSeed(frame->data, frame->n, header->checksum);
  put_u64(frame, checksum);
  return checksum;
}

static void put_frame_end(struct bytes *frame, size_t records_n) {
  const size_t end = frame->n + (size_t)frame_bytes(records_n) - FRAME_HEADER_BYTES - records_n;
  bytes_append(frame, frame_end_mark, sizeof frame_end_mark);
  while (frame->n < end) put_u8(frame, 0);
}

uint64_t frame_put(struct bytes *frame, const struct segment_header *header, uint64_t chain, uint64_t offset,
                   const void *records, size_t n) {
  const uint64_t checksum = put_frame_header(frame, header, chain, offset, records, n);
  bytes_reserve(frame, (size_t)frame_bytes(n) - frame->n);
  bytes_append(frame, records, n);
  put_frame_end(frame, n);
  return checksum;
}

const char *log_place_step(struct log_place *place, const struct log_record *record) {
  switch (record->type) {
  case LOG_ENTRY:
    if (record->index != place->last_index + 1) return "the indexes of two log entries are not consecutive";
    if (record->term < place->last_term) return "a log entry has an older term than the previous entry";
    place->last_index = record->index;
    place->last_term = record->term;
    return NULL;
  case LOG_TRUNCATE:
    if (record->index > place->last_index + 1)
      return "a log truncation record points beyond the end of the log";
    if (record->index <= place->snapshot)
      return "a log truncation record removes entries that a snapshot already covers";
    if (record->index == place->last_index + 1) return NULL; /* it truncates nothing, and does no harm */
    place->last_index = record->index - 1;
    place->last_term = 0;
    return NULL;
  case LOG_SNAPSHOT:
    break;
  }
  if (record->index < place->snapshot)
    return "the log refers to a snapshot that is older than the previous snapshot";
  if (record->keep && record->index > place->last_index)
    return "the log refers to a snapshot whose index is beyond the end of the log";
  place->snapshot = record->index;
  if (!record->keep) place->reset = true;
  if (!record->keep || record->index == place->last_index) {
    place->last_index = record->index;
    place->last_term = record->term;
  }
  return NULL;
}

/* ---- Batches ---- */

struct batch *batch_new(void) {
  struct batch *batch = memory_zalloc(sizeof *batch);
  batch->steps = QUEUE_OF(struct batch_step);
  return batch;
}

void batch_clear(struct batch *batch) {
  batch->bulk = (struct bulk_range){0};
  enum { KEPT_BYTES = 1024 * 1024 };
  for (struct batch_step *first; (first = queue_at(&batch->steps, 0)) != NULL; queue_pop(&batch->steps))
    free(first->snapshot);
  batch->sequence = 0;
  batch->offers_spare = false;
  batch->arena.n = 0;
  if (batch->arena.capacity > KEPT_BYTES) bytes_close(&batch->arena);
}

void batch_free(struct batch *batch) {
  if (batch == NULL) return;
  batch_clear(batch);
  queue_close(&batch->steps);
  bytes_close(&batch->arena);
  free(batch);
}

bool batch_is_empty(const struct batch *batch) {
  return batch->steps.n == 0 && batch->sequence == 0;
}

uint64_t batch_sequence(const struct batch *batch) {
  return batch->sequence;
}

size_t batch_bytes(const struct batch *batch) {
  return batch->arena.n + batch->steps.n * sizeof(struct batch_step);
}

static struct batch_step *last_step(struct batch *batch) {
  return batch->steps.n > 0 ? queue_at(&batch->steps, batch->steps.n - 1) : NULL;
}

static struct batch_step *push(struct batch *batch, enum batch_step_type type) {
  struct batch_step *step = queue_push(&batch->steps);
  *step = (struct batch_step){.type = type, .at = batch->arena.n};
  return step;
}

void batch_add_identity(struct batch *batch, uint64_t id, const uint8_t cluster[CLUSTER_ID_BYTES]) {
  struct batch_step *step = push(batch, BATCH_META);
  step->identity = true;
  step->id = id;
  memcpy(step->cluster, cluster, CLUSTER_ID_BYTES);
}

/* Consecutive records are one step, as long as they fit in a frame. */
static void add_record(struct batch *batch, const struct log_record *record) {
  enum { HEAD_BYTES_MAX = 32 }; /* of a record, beside an entry's data */
  struct batch_step *step = last_step(batch);
  const bool is_forget = record->entry_type == CORACLE_RAFT_COMMAND && record->data.n == 1 &&
                         record->data.at[0] == DISK_FORGET_COMMAND;
  if (step == NULL || step->type != BATCH_LOG || is_forget ||
      step->n + HEAD_BYTES_MAX + record->data.n > FRAME_RECORDS_BYTES_MAX)
    step = push(batch, BATCH_LOG);
  if (is_forget) step->begins_segment = true;
  log_record_put(&batch->arena, record);
  step->n = batch->arena.n - step->at;
  assert(step->n <= FRAME_RECORDS_BYTES_MAX);
}

static struct batch_step *push_image_step(struct batch *batch, enum batch_step_type type,
                                          const struct coracle_raft_snapshot *snapshot, bool own_image) {
  struct batch_step *step = push(batch, type);
  step->snapshot = memory_alloc(sizeof *snapshot);
  *step->snapshot = *snapshot;
  step->own_image = own_image;
  return step;
}

void batch_add(struct batch *batch, uint64_t sequence, const struct coracle_raft_persist *raft,
               bool own_image) {
  assert(sequence > batch->sequence);
  batch->sequence = sequence;
  if (raft == NULL) return;
  if (raft->vote_changed) { /* of two terms in a row only the later one is needed */
    struct batch_step *step = last_step(batch);
    if (step == NULL || step->type != BATCH_META) step = push(batch, BATCH_META);
    step->term = raft->term;
    step->voted_for = raft->voted_for;
  }
  if (raft->acknowledged_changed) push(batch, BATCH_ACKNOWLEDGED)->acknowledged = raft->acknowledged;
  if (raft->truncate_from != 0)
    add_record(batch, &(struct log_record){.type = LOG_TRUNCATE, .index = raft->truncate_from});
  if (raft->chunk.snapshot != NULL) {
    struct batch_step *step = push_image_step(batch, BATCH_CHUNK, raft->chunk.snapshot, own_image);
    bytes_append(&batch->arena, raft->chunk.data, raft->chunk.n);
    step->n = raft->chunk.n;
    step->offset = raft->chunk.offset;
    if (raft->chunk.installs)
      push_image_step(batch, BATCH_INSTALL, raft->chunk.snapshot, own_image)->keep_log = raft->chunk.keep_log;
  }
  for (size_t i = 0; i < raft->entries_n; i++) {
    const struct coracle_raft_entry *entry = raft->entries[i];
    add_record(batch, &(struct log_record){.type = LOG_ENTRY,
                                           .index = entry->index,
                                           .term = entry->term,
                                           .entry_type = entry->type,
                                           .data = {(const char *)entry->data, entry->bytes}});
  }
}

void batch_add_forget(struct batch *batch, uint64_t index) {
  push(batch, BATCH_FORGET)->forget_index = index;
}

void bulk_range_add(struct bulk_range *range, struct bulk_range other) {
  if (other.first == 0) return;
  if (range->first == 0 || other.first < range->first) range->first = other.first;
  if (other.last > range->last) range->last = other.last;
}

void batch_add_bulk(struct batch *batch, struct bulk_range bulk) {
  bulk_range_add(&batch->bulk, bulk);
}

void batch_offer_spare(struct batch *batch) {
  batch->offers_spare = true;
}

void batch_begin_segment(struct batch *batch) {
  push(batch, BATCH_SEGMENT);
}

/* ---- The log as a whole ---- */

struct log *log_new(const struct files *files, const struct log_options *options) {
  struct log *log = memory_zalloc(sizeof *log);
  log->files = files;
  log->options = *options;
  if (log->options.segment_bytes == 0) log->options.segment_bytes = LOG_SEGMENT_BYTES;
  const uint64_t bytes = log->options.segment_bytes;
  assert(bytes > SEGMENT_FRAMES_OFFSET && bytes <= SEGMENT_BYTES_MAX && bytes % FILES_SECTOR_BYTES == 0);
  log->salts.state = options->salt_seed;
  log->file = log->spare = -1;
  log->marks = QUEUE_OF(struct log_mark);
  return log;
}

struct log *log_begin(struct log *before, const struct stamp *stamp) {
  struct log_options options = before->options;
  if (before->spare >= 0) before->files->close(before->files->context, before->spare);
  before->spare = -1;
  options.stamp = *stamp;
  options.salt_seed = before->salts.state ^ stamp->generation;
  struct log *log = log_new(before->files, &options);
  log->number_next = before->number_next;
  return log;
}

void log_free(struct log *log) {
  if (log == NULL) return;
  if (log->file >= 0) log->files->close(log->files->context, log->file);
  if (log->spare >= 0) log->files->close(log->files->context, log->spare);
  bytes_close(&log->frame);
  bytes_close(&log->records);
  queue_close(&log->marks);
  for (size_t i = 0; i < log->segments_n; i++) ARRAY_CLOSE(log->segments[i].tagged);
  free(log->segments);
  free(log);
}

void log_name(uint64_t number, char name[FILES_NAME_BYTES_MAX]) {
  numbered_name(LOG_FOLDER, number, name);
}

uint64_t log_number(const struct log *log) {
  return log->segments_n > 0 ? log->segments[log->segments_n - 1].number : 0;
}

uint64_t log_last_index(const struct log *log) {
  return log->owes_record ? log->owed.index : log->place.last_index;
}

void log_add_segment(struct log *log, const struct segment_header *header) {
  *ARRAY_APPEND(log->segments, log->segments_n, log->segments_capacity) =
      (struct log_segment){.number = header->number,
                           .last_index = header->last_index,
                           .last_term = header->last_term,
                           .checksum = header->checksum,
                           .chain = header->chain,
                           .bytes = header->bytes};
}

/* ---- Segments to come ---- */

/* A file of the spare's name is left over from an attempt that found no room. */
static int make_spare(struct log *log, uint64_t bytes, struct disk_fault *fault) {
  const struct files *files = log->files;
  int error = io_create(files, LOG_SPARE, &log->spare, fault);
  if (error != 0) {
    log->spare = -1;
    return error;
  }
  error = files->allocate(files->context, log->spare, bytes);
  error = error != 0 ? disk_fault_system(fault, error, "allocate disk space for", LOG_SPARE)
                     : io_sync(files, log->spare, LOG_SPARE, fault);
  log->spare_bytes = bytes;
  if (error == 0) return 0;
  files->close(files->context, log->spare);
  log->spare = -1;
  fault->may_repeat = true; /* the next attempt makes a new file */
  if (error == CORACLE_EFULL && io_remove(files, LOG_SPARE, fault) != 0) return CORACLE_EIO;
  return error;
}

int log_make_spare(struct log *log, struct disk_fault *fault) {
  return log->spare >= 0 ? 0 : make_spare(log, log->options.segment_bytes, fault);
}

bool log_give_up_spare(struct log *log) {
  if (log->spare >= 0) log->files->close(log->files->context, log->spare);
  log->spare = -1;
  return log->files->remove(log->files->context, LOG_SPARE) == 0;
}

/* Begins the next segment, with room for a frame of so many bytes. A segment gets its name when its header is
 * durable, and a frame when its name is. */
static int begin_segment_in_spare(struct log *log, uint64_t frame, struct disk_fault *fault) {
  enum { PAGE_BYTES = 4096 };
  const struct files *files = log->files;
  const uint64_t needed = SEGMENT_FRAMES_OFFSET + frame;
  uint64_t bytes = log->options.segment_bytes;
  if (needed > bytes) bytes = (needed + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
  int error = 0;
  if (log->spare < 0) {
    error = make_spare(log, bytes, fault);
  } else if (log->spare_bytes < bytes) {
    error = files->allocate(files->context, log->spare, bytes);
    if (error != 0) return disk_fault_system(fault, error, "allocate disk space for", LOG_SPARE);
    log->spare_bytes = bytes;
  }
  if (error != 0) return error;

  char name[FILES_NAME_BYTES_MAX];
  struct segment_header header = {.stamp = log->options.stamp,
                                  .number = log->number_next,
                                  .bytes = log->spare_bytes,
                                  .chain = log->chain,
                                  .last_index = log->place.last_index,
                                  .last_term = log->place.last_term,
                                  .salt = random_next(&log->salts)};
  log->frame.n = 0;
  segment_header_put(&log->frame, &header);
  log_name(header.number, name);
  error = io_write(files, log->spare, LOG_SPARE, 0, log->frame.data, log->frame.n, fault);
  if (error != 0) return error;
  error = io_sync(files, log->spare, LOG_SPARE, fault);
  if (error != 0) {
    /* The spare has no entries, so a new file can take the place of one whose sync has failed. */
    log_give_up_spare(log);
    fault->may_repeat = true;
    return error;
  }
  error = io_rename(files, LOG_SPARE, name, fault);
  if (error != 0) return error;
  error = io_sync_directory(files, LOG_FOLDER, fault);
  if (error != 0) return error;

  if (log->file >= 0) files->close(files->context, log->file);
  log->file = log->spare;
  log->spare = -1;
  log->header = header;
  log->end = log->zeroed = SEGMENT_FRAMES_OFFSET;
  log->chain = header.checksum;
  log->dirty_bytes = 0;
  log->roll = log->is_deleted = false;
  memcpy(log->name, name, sizeof name);
  log_add_segment(log, &header);
  log->number_next++;
  return 0;
}

/* A spare that somebody has deleted is made again. Nothing else has changed by then. */
static int begin_segment(struct log *log, uint64_t frame, struct disk_fault *fault) {
  char name[FILES_NAME_BYTES_MAX];
  const int error = begin_segment_in_spare(log, frame, fault);
  if (error != CORACLE_EIO || log->spare < 0) return error;
  log_name(log->number_next, name);
  if (!io_was_deleted_alone(log->files, LOG_SPARE) || !io_is_missing(log->files, name)) return error;
  log_give_up_spare(log);
  return begin_segment_in_spare(log, frame, fault);
}

/* ---- Appending ---- */

enum { ZEROS_AHEAD_BYTES = 256 * 1024, LARGE_FRAME_BYTES = ZEROS_AHEAD_BYTES / 4 };

static int write_zeros(struct log *log, uint64_t offset, size_t n, struct disk_fault *fault) {
  uint8_t *zeros = memory_zalloc(n);
  const int error = io_write(log->files, log->file, log->name, offset, zeros, n, fault);
  free(zeros);
  return error;
}

/* Returns true if the segment was truncated, and a frame up to that offset could give it its size again. No
 * look would then find the damage (scrub/look.c). */
static bool hides_truncation(const struct log *log, uint64_t end) {
  const bool may_reach_end =
      end == log->header.bytes || (end > log->zeroed && end + ZEROS_AHEAD_BYTES >= log->header.bytes);
  if (!may_reach_end) return false;
  const int64_t bytes = log->files->size(log->files->context, log->file);
  return bytes >= 0 && (uint64_t)bytes < log->header.bytes;
}

/* Writes a frame at the end of the log, and returns its checksum in *chain. Most records of a large frame are
 * written from where they are, since a full node has no memory for another copy. */
static int write_frame(struct log *log, const uint8_t *records, size_t n, uint64_t *chain,
                       struct disk_fault *fault) {
  enum { SECTOR = FILES_SECTOR_BYTES };
  struct bytes *frame = &log->frame;
  /* A start reads whole frames into this buffer. */
  if (frame->capacity > (size_t)2 * FRAME_COPIED_BYTES_MAX) bytes_close(frame);
  if (n <= FRAME_COPIED_BYTES_MAX) {
    *chain = frame_put(frame, &log->header, log->chain, log->end, records, n);
    return io_write(log->files, log->file, log->name, log->end, frame->data, frame->n, fault);
  }

  /* The three writes share no sector. After a crash, a half-written sector would look like damage. */
  const uint64_t records_at = log->end + FRAME_HEADER_BYTES;
  const size_t head_n = (size_t)(SECTOR - records_at % SECTOR), tail_n = (size_t)((records_at + n) % SECTOR);
  const size_t middle_n = n - head_n - tail_n;
  const uint64_t middle_at = records_at + head_n, tail_at = middle_at + middle_n;
  assert(middle_at % SECTOR == 0 && tail_at % SECTOR == 0);

  *chain = put_frame_header(frame, &log->header, log->chain, log->end, records, n);
  bytes_append(frame, records, head_n);
  int error = io_write(log->files, log->file, log->name, log->end, frame->data, frame->n, fault);
  if (error == 0)
    error = io_write(log->files, log->file, log->name, middle_at, records + head_n, middle_n, fault);
  if (error != 0) return error;
  frame->n = 0;
  bytes_append(frame, records + n - tail_n, tail_n);
  put_frame_end(frame, n);
  return io_write(log->files, log->file, log->name, tail_at, frame->data, frame->n, fault);
}

static int append_frame(struct log *log, const void *records, size_t n, struct disk_fault *fault) {
  int error = 0;

  /* Nothing is written that could not be read again: a mistake of our own is found before it is durable. */
  struct log_place place = log->place;
  place.reset = false;
  for (struct reader r = reader_of(records, n); reader_left(&r) > 0;) {
    struct log_record record;
    const bool is_record = log_record_get(&r, &record);
    assert(is_record);
    const char *wrong = log_place_step(&place, &record);
    assert(wrong == NULL);
  }

  /* Room was promised, but some file systems cannot keep that. The remains of a write that found none are
   * zeroed before anything else is written: a power cut could mix them with other bytes in their place, and
   * the segment after this one will say that there is nothing. */
  if (log->dirty_bytes > 0 && !log->is_deleted) {
    error = write_zeros(log, log->end, (size_t)log->dirty_bytes, fault);
    if (error == 0) error = io_sync(log->files, log->file, log->name, fault);
    if (error != 0) return error;
    log->dirty_bytes = 0;
  }
  const uint64_t bytes = frame_bytes(n);
  if (log->file < 0 || log->roll || log->is_deleted || log->end + bytes > log->header.bytes ||
      hides_truncation(log, log->end + bytes)) {
    error = begin_segment(log, bytes, fault);
    if (error != 0) return error;
  }

  /* A sync takes longer where the file system has to note that a part of a file was written for the first
   * time. So the first frame that gets there brings zeros for those after it. They go first: a frame that
   * finds no room is never whole. A large frame brings none: a few more like it would use them up, so a bulk
   * write would reach the disk twice. */
  const uint64_t end = log->end + bytes, left = log->header.bytes - end;
  if (end > log->zeroed && left > 0 && bytes < LARGE_FRAME_BYTES) {
    const size_t zeros_n = (size_t)(left < ZEROS_AHEAD_BYTES ? left : ZEROS_AHEAD_BYTES);
    error = write_zeros(log, end, zeros_n, fault);
    if (error != 0) return error;
    log->zeroed = end + zeros_n;
  }
  uint64_t chain;
  assert(!log->is_deleted); /* the node acknowledges this frame, so a start must be able to find it */
  error = write_frame(log, records, n, &chain, fault);
  if (error != 0) log->dirty_bytes = bytes;
  if (error == 0) error = io_sync(log->files, log->file, log->name, fault);
  if (error != 0) return error;

  struct log_record record;
  for (struct reader r = reader_of(records, n); reader_left(&r) > 0 && log_record_get(&r, &record);) {
    log_mark(log, &record, log->end);
    log_tag(log, &record);
  }
  log->end = end;
  log->segments[log->segments_n - 1].end = end;
  log->appended_bytes += bytes;
  log->chain = chain;
  log->place = place;
  log->roll = place.reset;
  return 0;
}

static int append_owed_record(struct log *log, struct disk_fault *fault) {
  if (!log->owes_record) return 0;
  log->records.n = 0;
  log_record_put(&log->records, &log->owed);
  const int error = append_frame(log, log->records.data, log->records.n, fault);
  log->owes_record = error != 0;
  return error;
}

int log_append(struct log *log, const void *records, size_t n, struct disk_fault *fault) {
  if (log->failed) {
    disk_fault_set(fault, "cannot append to the log after an earlier write error");
    return CORACLE_EIO;
  }
  int error = append_owed_record(log, fault);
  if (error == 0) error = append_frame(log, records, n, fault);
  log->failed = error != 0 && error != CORACLE_EFULL;
  return error;
}

void log_end_segment(struct log *log) {
  if (log->end > SEGMENT_FRAMES_OFFSET) log->roll = true;
}

int log_begin_segment(struct log *log, struct disk_fault *fault) {
  if (log->segments_n == 0) return 0;
  int error = append_owed_record(log, fault);
  if (error == 0) error = begin_segment(log, 0, fault);
  log->failed = error != 0 && error != CORACLE_EFULL;
  return error;
}

int log_leave_replaced_segment(struct log *log, struct disk_fault *fault) {
  if (log->segments_n == 0) return 0;
  int error = append_owed_record(log, fault);
  if (error == 0 && log->roll && log->place.reset) error = begin_segment(log, 0, fault);
  log->failed = error != 0 && error != CORACLE_EFULL;
  return error;
}

/* ---- Removing ---- */

bool log_can_begin(uint64_t last_index, uint64_t last_term, uint64_t snapshot_index) {
  if (last_index != snapshot_index) return last_index < snapshot_index;
  return last_index == 0 || last_term != 0;
}

size_t log_needless(const struct log *log, uint64_t index) {
  size_t n = 0;
  for (size_t i = 1; i < log->segments_n; i++)
    if (log_can_begin(log->segments[i].last_index, log->segments[i].last_term, index)) n = i;
  return n;
}

/* No sync comes between, so a crash may leave any of them. That is no damage: a start, too, goes by
 * log_can_begin(), and removes the segments before the one that it begins with. */
int log_remove(struct log *log, uint64_t index, size_t kept, struct disk_fault *fault) {
  const size_t needless = log_needless(log, index), n = needless > kept ? needless - kept : 0;
  if (n == 0) return 0;
  for (size_t i = 0; i < n; i++) {
    char name[FILES_NAME_BYTES_MAX];
    log_name(log->segments[i].number, name);
    const int error = io_remove(log->files, name, fault);
    if (error != 0) return error;
  }
  for (size_t i = 0; i < n; i++) ARRAY_CLOSE(log->segments[i].tagged);
  log->segments_n -= n;
  memmove(log->segments, log->segments + n, log->segments_n * sizeof log->segments[0]);
  for (const struct log_mark *mark;
       (mark = queue_at(&log->marks, 0)) != NULL && mark->segment < log->segments[0].number;)
    queue_pop(&log->marks);
  return 0;
}

/* Removes segments that are neither of this log nor needed by it. *any: there were some. */
static int remove_others(const struct log *log, bool *any, struct disk_fault *fault) {
  const uint64_t first = log->segments_n > 0 ? log->segments[0].number : 1, last = log_number(log);
  uint64_t *numbers;
  size_t n;
  int error = numbered_list(log->files, LOG_FOLDER, LOG_SPARE_NAME, NULL, &numbers, &n, fault);
  *any = false;
  for (size_t i = 0; error == 0 && i < n; i++) {
    char name[FILES_NAME_BYTES_MAX];
    if (numbers[i] >= first && numbers[i] <= last) continue;
    log_name(numbers[i], name);
    error = io_remove(log->files, name, fault);
    *any = true;
  }
  free(numbers);
  return error;
}

int log_clear(const struct log *log, struct disk_fault *fault) {
  bool any;
  const int error = remove_others(log, &any, fault);
  return error == 0 ? io_remove(log->files, LOG_SPARE, fault) : error;
}

int log_mend(struct log *log, struct disk_fault *fault) {
  const struct bytes *frame = &log->frame; /* the last one, as it was read */
  bool any = false;
  int error = 0;

  /* The process that wrote the last frame may have ended before it was synced, or because a sync failed,
   * after which the system may take its pages for written when they are not. In both cases the frame is not
   * durable, and is about to be relied on. It is written as it was read: since then the system may have
   * dropped it. */
  if (log->segments_n > 0) {
    if (log->file < 0) error = io_open(log->files, log->name, FILES_UPDATE, &log->file, fault);
    if (error == 0 && frame->n > 0)
      error = io_write(log->files, log->file, log->name, log->end - frame->n, frame->data, frame->n, fault);
    if (error == 0) error = io_sync(log->files, log->file, log->name, fault);
  }

  /* The segments that stay have durable names before others lose theirs: a process that was killed may not
   * have synced the newest name. And removed segments do not come back: one of another identity, and of the
   * same generation as a later one, would be fatal. */
  if (error == 0) error = io_sync_directory(log->files, LOG_FOLDER, fault);
  if (error == 0) error = io_remove(log->files, LOG_SPARE, fault);
  if (error == 0) error = remove_others(log, &any, fault);
  return error == 0 && any ? io_sync_directory(log->files, LOG_FOLDER, fault) : error;
}
