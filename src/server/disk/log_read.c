/* Reading the log: records, frames, a whole segment, and at a start all segments that are needed. Nothing is
 * changed: log_mend() does that when all of it, and all else in the directory, has been understood.
 *
 * The end of a segment. Everything after the last frame is zero, and a power cut leaves each sector of a
 * frame under way as it was (zero) or as it was to be. The magic number and the end mark are in the first and
 * the last sector, so when all was written no sectors are zero but those that the header counts. A frame that
 * is not good, and that no other one follows, was torn by a power cut if
 * - its header is good, more of its sectors are zero than the header says, and so is everything after it; or
 * - it is large, lacks only its end mark (lacks_only_end_mark()), and everything after it is zero; or
 * - its header is bad, but a sector of the header was never written (header_is_lost()), nothing lies further
 * off than the longest frame reaches, and there is no header of a later frame. A torn frame was never
 * acknowledged: it is left out, and the log continues in a new segment, whose chain is that of the frame
 * before. Anything else is damage: acknowledged entries may be lost, so nothing is left out (Alagappan et
 * al., FAST 2018). Damage at the very end that zeroes whole sectors and leaves no later header cannot be told
 * from a torn frame. */
#include "disk/internal.h"

#include "base/array.h"
#include "base/memory.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <xxhash.h>

enum { SECTOR = FILES_SECTOR_BYTES };

/* ---- Records ---- */

bool log_record_get(struct reader *r, struct log_record *record) {
  const uint8_t type = get_u8(r);
  *record = (struct log_record){.type = (enum log_record_type)type, .index = get_u64(r)};
  if (!reader_ok(r) || record->index == 0) return false;
  if (type == LOG_TRUNCATE) return true;
  record->term = get_u64(r);
  if (record->term == 0) return false;
  if (type == LOG_ENTRY) {
    record->entry_type = get_u8(r);
    const uint32_t n = get_u32(r);
    if (n > CORACLE_RAFT_ENTRY_BYTES_MAX) return false;
    const uint8_t *data = get_raw(r, n);
    record->data = (struct slice){(const char *)data, n};
    return data != NULL;
  }
  const uint8_t keep = get_u8(r);
  record->keep = keep == 1;
  return type == LOG_SNAPSHOT && reader_ok(r) && keep <= 1;
}

static struct coracle_raft_entry *log_record_entry(const struct log_record *record) {
  struct coracle_raft_entry *entry =
      coracle_raft_entry_new((enum coracle_raft_entry_type)record->entry_type, record->data.n);
  if (entry == NULL) memory_exhausted();
  entry->index = record->index;
  entry->term = record->term;
  if (record->data.n > 0) memcpy(entry->data, record->data.at, record->data.n);
  return entry;
}

struct coracle_raft_entry **disk_loaded_entries(struct slice loaded, size_t *n) {
  struct log_record record;
  *n = 0;
  for (struct reader r = reader_of(loaded.at, loaded.n); log_record_get(&r, &record);) ++*n;
  struct coracle_raft_entry **entries = memory_alloc(*n * sizeof(struct coracle_raft_entry *)),
                            **at = entries;
  for (struct reader r = reader_of(loaded.at, loaded.n); log_record_get(&r, &record);)
    *at++ = log_record_entry(&record);
  return entries;
}

/* ---- Frames ---- */

enum frame_state {
  FRAME_GOOD,
  FRAME_NONE, /* all is zero from there on */
  FRAME_TORN,
  FRAME_DAMAGED,
};

struct frame {
  const uint8_t *records; /* GOOD; in place */
  size_t records_n;
  uint64_t checksum;   /* GOOD: of its header */
  uint64_t torn_bytes; /* TORN: so many are known to belong to it */
  const char *wrong;   /* DAMAGED: a clause; static */
};

/* The place in a segment where a frame may begin. */
struct look {
  const uint8_t *segment;
  uint64_t segment_bytes;
  uint64_t seed;   /* the segment's checksum */
  uint64_t chain;  /* that the frame must have */
  uint64_t offset; /* of the frame */
};

static uint64_t sector_end(uint64_t offset) {
  return (offset / SECTOR + 1) * SECTOR;
}

bool frame_header_get(const uint8_t at[FRAME_HEADER_BYTES], uint64_t offset, uint64_t seed,
                      struct frame_header *header) {
  if (memcmp(at, frame_magic, sizeof frame_magic) != 0) return false;
  struct reader r = reader_of(at + sizeof frame_magic, FRAME_HEADER_BYTES - sizeof frame_magic);
  header->n = get_u32(&r);
  const uint64_t own_offset = get_u32(&r);
  header->zero_sectors = get_u32(&r);
  header->chain = get_u64(&r);
  header->records_checksum = get_u64(&r);
  header->checksum = get_u64(&r);
  return own_offset == offset && header->checksum == XXH3_64bits_withSeed(at, FRAME_HEADER_BYTES - 8, seed);
}

/* Tells whether there is a header at this offset, whatever comes before it. */
static bool is_header(const struct look *look, uint64_t offset, struct frame_header *header) {
  return look->segment_bytes - offset >= FRAME_HEADER_BYTES &&
         frame_header_get(look->segment + offset, offset, look->seed, header);
}

/* One past the last byte that is not zero, or `from`. */
static uint64_t content_end(const struct look *look, uint64_t from) {
  uint64_t end = look->segment_bytes;
  while (end > from) {
    const uint64_t start = end - from > SECTOR ? end - SECTOR : from;
    if (!is_all_zero(look->segment + start, (size_t)(end - start))) break;
    end = start;
  }
  while (end > from && look->segment[end - 1] == 0) end--;
  return end;
}

/* Tells whether a sector with a part of the header was never written. Where that is the second of two, the
 * first must have the right beginning of a header. */
static bool header_is_lost(const struct look *look) {
  const uint8_t *at = look->segment + look->offset;
  const uint64_t first_end = sector_end(look->offset),
                 second_end = smaller_of(first_end + SECTOR, look->segment_bytes);
  const size_t n = (size_t)(first_end - look->offset);
  if (is_all_zero(at, n)) return true;
  if (n >= FRAME_HEADER_BYTES || memcmp(at, frame_magic, sizeof frame_magic) != 0) return false;
  struct reader r = reader_of(at + sizeof frame_magic, n - sizeof frame_magic);
  const uint32_t records_n = get_u32(&r);
  if (records_n == 0 || records_n > FRAME_RECORDS_BYTES_MAX) return false;
  if (n >= 16 && get_u32(&r) != look->offset) return false;
  if (n >= 24 && (get_u32(&r) > records_n / SECTOR || get_u64(&r) != look->chain)) return false;
  return is_all_zero(look->segment + first_end, (size_t)(second_end - first_end));
}

static enum frame_state damaged(struct frame *frame, const char *wrong) {
  frame->wrong = wrong;
  return FRAME_DAMAGED;
}

static enum frame_state look_without_header(const struct look *look, struct frame *frame) {
  const uint64_t end = content_end(look, look->offset);
  if (end == look->offset) return FRAME_NONE;
  if (look->segment_bytes - look->offset < frame_bytes(1))
    return damaged(frame, "unexpected data after the last log frame");
  if (!header_is_lost(look)) return damaged(frame, "a log frame has an invalid header");
  if (end - look->offset > FRAME_HEADER_BYTES + FRAME_RECORDS_BYTES_MAX + FRAME_END_BYTES)
    return damaged(frame, "unexpected data in the unused space after the last log frame");
  for (uint64_t at = look->offset + FRAME_ALIGNMENT; at < look->segment_bytes; at += FRAME_ALIGNMENT) {
    struct frame_header later;
    if (is_header(look, at, &later))
      return damaged(frame, "a log frame is missing in the middle of the segment");
  }
  frame->torn_bytes = (end - look->offset + FRAME_ALIGNMENT - 1) / FRAME_ALIGNMENT * FRAME_ALIGNMENT;
  return FRAME_TORN;
}

/* Up to version 0.7.0, a large frame's end mark had a write of its own. A kill before that write left the
 * frame's last sector half written. */
static bool lacks_only_end_mark(const struct look *look, const struct frame_header *header) {
  const uint8_t *records = look->segment + look->offset + FRAME_HEADER_BYTES;
  return header->n > FRAME_COPIED_BYTES_MAX && is_all_zero(records + header->n, FRAME_END_BYTES) &&
         header->records_checksum == XXH3_64bits_withSeed(records, header->n, look->seed);
}

static enum frame_state frame_look(const struct look *look, struct frame *frame) {
  struct frame_header header;
  assert(look->offset <= look->segment_bytes);
  *frame = (struct frame){0};
  if (!is_header(look, look->offset, &header)) return look_without_header(look, frame);
  if (header.chain != look->chain)
    return damaged(frame, "a log frame does not carry the checksum of the previous frame");
  if (header.n == 0 || header.n > FRAME_RECORDS_BYTES_MAX)
    return damaged(frame, "a log frame has an invalid length");
  const uint64_t bytes = frame_bytes(header.n),
                 bare = FRAME_HEADER_BYTES + (uint64_t)header.n + FRAME_END_BYTES;
  if (bytes > look->segment_bytes - look->offset)
    return damaged(frame, "a log frame extends beyond the end of the file");

  const uint8_t *records = look->segment + look->offset + FRAME_HEADER_BYTES, *end_mark = records + header.n;
  if (memcmp(end_mark, frame_end_mark, sizeof frame_end_mark) == 0 &&
      is_all_zero(end_mark + sizeof frame_end_mark, (size_t)(bytes - bare)) &&
      header.records_checksum == XXH3_64bits_withSeed(records, header.n, look->seed)) {
    frame->records = records;
    frame->records_n = header.n;
    frame->checksum = header.checksum;
    return FRAME_GOOD;
  }

  /* Of the sectors at the frame's ends only the frame's part counts. */
  const uint64_t end = look->offset + bare;
  uint64_t zero_sectors = 0;
  for (uint64_t at = look->offset, next; at < end; at = next) {
    next = smaller_of(sector_end(at), end);
    zero_sectors += is_all_zero(look->segment + at, (size_t)(next - at));
  }
  if (zero_sectors <= header.zero_sectors && !lacks_only_end_mark(look, &header))
    return damaged(frame, "the contents of a log frame do not match its checksum");
  if (content_end(look, end) > end)
    return damaged(frame, "a log frame is incomplete, but more data follows it");
  frame->torn_bytes = bytes;
  return FRAME_TORN;
}

int segment_read_frame(const struct files *files, int file, const char *name, uint64_t seed, uint64_t offset,
                       struct bytes *frame, struct slice *records, struct disk_fault *fault) {
  uint8_t head[FRAME_HEADER_BYTES];
  struct frame_header header;
  size_t got;
  *records = (struct slice){0};
  int error = io_read(files, file, name, offset, head, sizeof head, &got, fault);
  if (error != 0 || got < sizeof head || is_all_zero(head, sizeof head)) return error;
  if (!frame_header_get(head, offset, seed, &header) || header.n > FRAME_RECORDS_BYTES_MAX)
    return CORACLE_EDAMAGED;
  frame->n = 0;
  uint8_t *data = bytes_reserve(frame, header.n);
  error = io_read(files, file, name, offset + sizeof head, data, header.n, &got, fault);
  if (error != 0) return error;
  if (got < header.n || header.records_checksum != XXH3_64bits_withSeed(data, header.n, seed))
    return CORACLE_EDAMAGED;
  *records = (struct slice){(const char *)data, header.n};
  return 0;
}

/* ---- A segment ---- */

/* *good is false, with a fault, where the header is damaged. */
static int read_header(const struct files *files, int file, const char *name, struct segment_header *header,
                       bool *good, struct disk_fault *fault) {
  uint8_t data[SEGMENT_HEADER_BYTES];
  const size_t checked_n = sizeof data - 8;
  size_t got;
  *header = (struct segment_header){0};
  *good = false;
  int error = io_read(files, file, name, 0, data, sizeof data, &got, fault);
  if (error != 0) return error;
  if (got < sizeof data) {
    io_damaged(name, got, "the file ends within the header of the segment", fault);
    return 0;
  }
  /* The checksum comes first: a damaged version is no newer version. */
  struct reader r = reader_of(data + checked_n, sizeof data - checked_n);
  header->checksum = get_u64(&r);
  if (header->checksum != XXH3_64bits(data, checked_n)) {
    io_damaged(name, 0, "the header of the segment does not match its checksum", fault);
    return 0;
  }
  r = reader_of(data, checked_n);
  error = stamp_get(&r, stamp_segment, name, &header->stamp, fault);
  if (error == CORACLE_ELIMIT) return error;
  header->number = get_u64(&r);
  header->bytes = get_u64(&r);
  header->chain = get_u64(&r);
  header->last_index = get_u64(&r);
  header->last_term = get_u64(&r);
  header->salt = get_u64(&r);
  *good = error == 0 && header->number > 0 && header->bytes >= SEGMENT_FRAMES_OFFSET &&
          header->bytes <= SEGMENT_BYTES_MAX && header->bytes % SECTOR == 0;
  if (!*good) io_damaged(name, 0, "the file does not start with a log segment header", fault);
  return 0;
}

int segment_read_header(const struct files *files, const char *name, struct segment_header *header,
                        bool *good, struct disk_fault *fault) {
  int file;
  int error = io_open(files, name, FILES_READ, &file, fault);
  if (error != 0) return error;
  error = read_header(files, file, name, header, good, fault);
  files->close(files->context, file);
  return error;
}

/* Damage is a result of the scan, and no error. */
static int end_damaged(struct segment_scan *scan, const char *name, uint64_t offset, const char *wrong,
                       struct disk_fault *fault) {
  scan->ending = SEGMENT_DAMAGED;
  io_damaged(name, offset, wrong, fault);
  return 0;
}

/* Goes through the frames of a segment with a good header. */
static int read_frames(const uint8_t *data, const char *name, const struct segment_visitor *visitor,
                       struct segment_scan *scan, struct disk_fault *fault) {
  if (!is_all_zero(data + SEGMENT_HEADER_BYTES, SEGMENT_FRAMES_OFFSET - SEGMENT_HEADER_BYTES))
    return end_damaged(scan, name, SEGMENT_HEADER_BYTES,
                       "unexpected data between the segment header and the first frame", fault);
  scan->end = SEGMENT_FRAMES_OFFSET;
  scan->chain = scan->header.checksum;
  while (true) {
    const struct look look = {data, scan->file_bytes, scan->header.checksum, scan->chain, scan->end};
    struct frame frame;
    switch (frame_look(&look, &frame)) {
    case FRAME_NONE:
      return 0;
    case FRAME_TORN:
      scan->ending = SEGMENT_TORN;
      scan->torn_bytes = frame.torn_bytes;
      return 0;
    case FRAME_DAMAGED:
      return end_damaged(scan, name, scan->end, frame.wrong, fault);
    case FRAME_GOOD:
      break;
    }
    for (struct reader r = reader_of(frame.records, frame.records_n); reader_left(&r) > 0;) {
      struct log_record record;
      if (!log_record_get(&r, &record))
        return end_damaged(scan, name, scan->end, "a log frame contains an invalid record", fault);
      const int error = visitor == NULL ? 0 : visitor->record(visitor->argument, &record, scan->end);
      if (error != 0) return error;
    }
    scan->frames_n++;
    scan->last = scan->end;
    scan->end += frame_bytes(frame.records_n);
    scan->chain = frame.checksum;
  }
}

int segment_read(const struct files *files, const char *name, const struct segment_visitor *visitor,
                 struct segment_scan *scan, struct disk_fault *fault) {
  uint8_t *data = NULL;
  size_t got;
  int file;
  *scan = (struct segment_scan){.ending = SEGMENT_CLEAN};
  int error = io_open(files, name, FILES_READ, &file, fault);
  if (error != 0) return error;
  error = io_size(files, file, name, &scan->file_bytes, fault);
  if (error == 0) error = read_header(files, file, name, &scan->header, &scan->header_good, fault);
  if (error != 0) goto done;
  if (!scan->header_good) {
    scan->ending = SEGMENT_DAMAGED;
    goto done;
  }
  if (scan->header.bytes != scan->file_bytes) {
    error = end_damaged(scan, name, scan->file_bytes, "the file's size does not match its header", fault);
    goto done;
  }
  data = memory_alloc((size_t)scan->file_bytes);
  error = io_read(files, file, name, 0, data, (size_t)scan->file_bytes, &got, fault);
  if (error != 0) goto done;
  if (got == scan->file_bytes)
    error = read_frames(data, name, visitor, scan, fault);
  else
    error = end_damaged(scan, name, got, "the file shrank while it was being read", fault);
  if (error == 0 && visitor != NULL && visitor->last_frame != NULL) {
    visitor->last_frame->n = 0;
    if (scan->frames_n > 0)
      bytes_append(visitor->last_frame, data + scan->last, (size_t)(scan->end - scan->last));
  }
done:
  free(data);
  files->close(files->context, file);
  return error;
}

/* ---- The segments that there are ---- */

struct candidate {
  uint64_t number;
  bool good; /* its header is */
  struct segment_header header;
};

struct reading {
  struct log *log; /* gets the segments that are needed, and the place that their records lead to */
  struct log_found *found;
  uint64_t snapshot_index, snapshot_term;
  struct disk_fault *fault;

  struct candidate *candidates; /* owned, ascending; of this generation, or with a bad header */
  size_t candidates_n;
  size_t first;         /* the first candidate that is needed; all after it are too */
  uint64_t number_last; /* of all segments that there are */

  uint64_t base, base_term; /* the entries found come after this one; term 0: not known */
  size_t entries_capacity;  /* of found->entries */
  struct segment_scan scan; /* of the last segment that was read, log->name */
};

static int damage(const struct reading *r, uint64_t offset, const char *wrong) {
  return io_damaged(r->log->name, offset, wrong, r->fault);
}

static int missing(const struct reading *r, uint64_t number) {
  char name[FILES_NAME_BYTES_MAX];
  log_name(number, name);
  disk_fault_set(r->fault, "%s is missing, so acknowledged writes may be lost: " IO_REMEDY, name);
  return CORACLE_EDAMAGED;
}

static int refuse_foreign(const struct reading *r, const struct stamp *theirs) {
  const struct stamp *ours = &r->log->options.stamp;
  char their_cluster[CLUSTER_ID_TEXT_BYTES], our_cluster[CLUSTER_ID_TEXT_BYTES];
  disk_fault_set(r->fault,
                 "%s (header at offset 0) belongs to node %016" PRIx64
                 " of cluster %s (data directory generation %" PRIu64
                 "), but the metadata files meta-1 and meta-2 belong to node %016" PRIx64
                 " of cluster %s (data directory generation %" PRIu64
                 "): the data directory mixes files of two nodes; restore the right files",
                 r->log->name, theirs->id, cluster_id_to_hex(theirs->cluster, their_cluster),
                 theirs->generation, ours->id, cluster_id_to_hex(ours->cluster, our_cluster),
                 ours->generation);
  return CORACLE_EDAMAGED;
}

static int find_candidates(struct reading *r) {
  const struct stamp *ours = &r->log->options.stamp;
  uint64_t *numbers;
  size_t n;
  int error = numbered_list(r->log->files, LOG_FOLDER, LOG_SPARE_NAME,
                            "not a log segment: move it out of the data directory", &numbers, &n, r->fault);
  if (error != 0) return error;
  r->candidates = memory_alloc(n * sizeof r->candidates[0]);
  r->number_last = n > 0 ? numbers[n - 1] : 0;
  for (size_t i = 0; error == 0 && i < n; i++) {
    struct candidate *candidate = &r->candidates[r->candidates_n];
    const struct stamp *theirs = &candidate->header.stamp;
    candidate->number = numbers[i];
    log_name(numbers[i], r->log->name);
    error = segment_read_header(r->log->files, r->log->name, &candidate->header, &candidate->good, r->fault);
    if (error != 0) break;
    if (candidate->good) {
      if (theirs->generation < ours->generation) continue;
      /* The last segment of all may be of an identity that was about to be taken: log_begin(). */
      if (i + 1 == n && theirs->generation == ours->generation + 1) {
        r->number_last = numbers[i] - 1; /* this generation continues without a gap */
        continue;
      }
      if (!stamp_equal(theirs, ours))
        error = refuse_foreign(r, theirs);
      else if (candidate->header.number != numbers[i])
        error = damage(r, STAMP_BYTES, "the file is a copy of another log segment");
    }
    r->candidates_n++;
  }
  if (r->number_last < r->log->options.number_min) r->number_last = r->log->options.number_min;
  free(numbers);
  return error;
}

/* ---- The segments that are needed ---- */

/* Sets the fault that the candidate's header had. */
static int refuse_header(const struct reading *r, const struct candidate *candidate) {
  struct segment_header header;
  char name[FILES_NAME_BYTES_MAX];
  bool good;
  log_name(candidate->number, name);
  const int error = segment_read_header(r->log->files, name, &header, &good, r->fault);
  return error != 0 ? error : CORACLE_EDAMAGED;
}

/* The newest segments without a gap count. The first is the last one before which the snapshot has
 * everything. A crash may have left some of those that were to be removed: they do no harm, whatever became
 * of them, and a gap, or a bad header, below the needed ones is no damage. */
static int choose(struct reading *r) {
  const struct candidate *all = r->candidates;
  const size_t n = r->candidates_n;
  r->first = n;
  if (n > 0 && !all[n - 1].good) return refuse_header(r, &all[n - 1]);
  if (r->log->options.number_min > (n > 0 ? all[n - 1].number : 0))
    return missing(r, r->log->options.number_min);
  if (n == 0) return 0;
  size_t i = n - 1;
  while (!log_can_begin(all[i].header.last_index, all[i].header.last_term, r->snapshot_index)) {
    const bool has_previous = i > 0 && all[i - 1].number + 1 == all[i].number;
    if (has_previous && all[i - 1].good) {
      i--;
      continue;
    }
    if (has_previous) return refuse_header(r, &all[i - 1]);
    if (i > 0 || (r->snapshot_index > 0 && all[i].number > 1)) return missing(r, all[i].number - 1);
    char name[FILES_NAME_BYTES_MAX];
    log_name(all[i].number, name);
    disk_fault_set(r->fault,
                   "%s (header at offset 64) begins after entry %" PRIu64
                   ", but no log segment or snapshot has the earlier entries: " IO_REMEDY,
                   name, all[i].header.last_index);
    return CORACLE_EDAMAGED;
  }
  r->first = i;
  return 0;
}

/* ---- Their records ---- */

static void drop_entries(struct log_found *found, uint64_t from) {
  while (found->entries_n > 0 && found->entries[found->entries_n - 1]->index >= from)
    coracle_raft_entry_unref(found->entries[--found->entries_n]);
}

/* 0: the entry is not known. */
static uint64_t term_at(const struct reading *r, uint64_t index) {
  if (index == r->base) return r->base_term;
  if (index < r->base || index > r->base + r->found->entries_n) return 0;
  return r->found->entries[index - r->base - 1]->term;
}

static int replay_entry(struct reading *r, const struct log_record *record, uint64_t offset) {
  struct log_found *found = r->found;
  if (record->entry_type < CORACLE_RAFT_NOOP || record->entry_type > CORACLE_RAFT_COMMAND) {
    disk_fault_set(r->fault,
                   "%s at offset %" PRIu64 ": entry %" PRIu64
                   " has the unknown type %u and was written by a newer version of Coracle: run that version "
                   "or a later one",
                   r->log->name, offset, record->index, record->entry_type);
    return CORACLE_ELIMIT;
  }
  struct coracle_raft_entry *entry = log_record_entry(record);
  *ARRAY_APPEND(found->entries, found->entries_n, r->entries_capacity) = entry;
  return 0;
}

static int replay_snapshot(struct reading *r, const struct log_record *record, uint64_t offset) {
  if (record->index > r->snapshot_index) {
    disk_fault_set(r->fault,
                   "%s at offset %" PRIu64 " refers to the snapshot at log index %" PRIu64
                   ", which is missing: " IO_REMEDY,
                   r->log->name, offset, record->index);
    return CORACLE_EDAMAGED;
  }
  const uint64_t term = record->index == r->snapshot_index ? r->snapshot_term : record->term;
  const uint64_t own = record->keep ? term_at(r, record->index) : 0;
  if (record->term != term || (own != 0 && own != term))
    return damage(r, offset, "the snapshot's term does not match the log");
  if (record->keep) return 0;
  drop_entries(r->found, 0);
  r->base = record->index;
  r->base_term = record->term;
  return 0;
}

static int replay_record(void *argument, const struct log_record *record, uint64_t offset) {
  struct reading *r = argument;
  struct log_place *place = &r->log->place;
  const char *wrong = log_place_step(place, record);
  if (wrong != NULL) return damage(r, offset, wrong);
  log_mark(r->log, record, offset);
  log_tag(r->log, record);
  switch (record->type) {
  case LOG_ENTRY:
    return replay_entry(r, record, offset);
  case LOG_SNAPSHOT:
    return replay_snapshot(r, record, offset);
  case LOG_TRUNCATE:
    break;
  }
  drop_entries(r->found, record->index);
  if (place->last_index < r->base) {
    r->base = place->last_index;
    r->base_term = 0;
  }
  place->last_term = term_at(r, place->last_index);
  return 0;
}

static int replay_segment(struct reading *r, size_t i) {
  const struct segment_header *header = &r->candidates[i].header;
  struct log *log = r->log;
  struct log_place *place = &log->place;
  log_name(header->number, log->name);
  if (i == r->first) {
    r->base = place->last_index = header->last_index;
    r->base_term = place->last_term = header->last_term;
  } else if (header->chain != r->scan.chain) {
    if (r->scan.ending != SEGMENT_TORN)
      return damage(r, 56, "the log segment does not link to the previous segment");
    /* A torn frame does no harm where the next segment's chain is that of the frame before it: then the
     * process that began that segment had left it out. */
    log_name(r->candidates[i - 1].number, log->name);
    return damage(r, r->scan.end, "a log frame is incomplete, but a later segment follows it");
  } else {
    const bool is_term_known = header->last_term != 0 && place->last_term != 0;
    if (header->last_index != place->last_index || (is_term_known && header->last_term != place->last_term))
      return damage(r, 64, "the log segment does not start where the previous segment ends");
  }
  place->reset = false;
  log_add_segment(log, header);
  const struct segment_visitor visitor = {replay_record, r, &log->frame};
  const int error = segment_read(log->files, log->name, &visitor, &r->scan, r->fault);
  if (error != 0) return error;
  log->segments[log->segments_n - 1].is_torn = r->scan.ending == SEGMENT_TORN;
  if (r->scan.end > SEGMENT_FRAMES_OFFSET) log->segments[log->segments_n - 1].end = r->scan.end;
  return r->scan.ending == SEGMENT_DAMAGED ? CORACLE_EDAMAGED : 0;
}

/* ---- The log ---- */

/* Sets where the next append goes. */
static void prepare_append(struct reading *r) {
  struct log *log = r->log;
  if (log->segments_n > 0) {
    log->header = r->scan.header;
    log->end = r->scan.end;
    log->chain = r->scan.chain;
    log->roll = log->place.reset;
  }
  /* A torn frame stays where it is, and the log continues in a new segment. Zeroing it would take a sync, and
   * one that fails can hide from all later readers that it comes back with the next power cut. */
  if (log->segments_n > 0 && r->scan.ending == SEGMENT_TORN) {
    r->found->cut_bytes = r->scan.torn_bytes;
    r->found->cut_offset = r->scan.end;
    memcpy(r->found->cut_name, log->name, sizeof r->found->cut_name);
    log->roll = true;
  }
  log->place.snapshot = r->snapshot_index;
  log->number_next = (log->segments_n > 0 ? log_number(log) : r->number_last) + 1;

  /* The log has the snapshot's last entry, unless a crash came between the snapshot's rename and its record:
   * then Figure 5.3 says what becomes of the log. Later starts must know that it was dropped, so its record
   * goes before the next append. */
  if (r->snapshot_index == 0 || term_at(r, r->snapshot_index) == r->snapshot_term) return;
  drop_entries(r->found, 0);
  log->owes_record = true;
  log->owed = (struct log_record){
      .type = LOG_SNAPSHOT, .index = r->snapshot_index, .term = r->snapshot_term, .keep = false};
}

int log_read(const struct files *files, const struct log_options *options, uint64_t snapshot_index,
             uint64_t snapshot_term, struct log **opened, struct log_found *found, struct disk_fault *fault) {
  struct reading r = {.log = log_new(files, options),
                      .found = found,
                      .snapshot_index = snapshot_index,
                      .snapshot_term = snapshot_term,
                      .fault = fault};
  uint64_t done = 0, all = 0;
  *found = (struct log_found){0};
  int error = find_candidates(&r);
  if (error == 0) error = choose(&r);
  r.log->place = (struct log_place){.last_index = snapshot_index, .last_term = snapshot_term};
  for (size_t i = r.first; i < r.candidates_n; i++) all += r.candidates[i].header.bytes;
  if (error == 0 && options->progress != NULL) options->progress(options->progress_argument, 0, all);
  for (size_t i = r.first; error == 0 && i < r.candidates_n; i++) {
    error = replay_segment(&r, i);
    if (error != 0) break;
    done += r.candidates[i].header.bytes;
    found->bytes += r.scan.end;
    if (options->progress != NULL) options->progress(options->progress_argument, done, all);
  }
  free(r.candidates);
  if (error != 0) {
    log_free(r.log);
    log_found_close(found);
    return error;
  }
  prepare_append(&r);
  *opened = r.log;
  return 0;
}

void log_found_close(struct log_found *found) {
  drop_entries(found, 0);
  free(found->entries);
  *found = (struct log_found){0};
}
