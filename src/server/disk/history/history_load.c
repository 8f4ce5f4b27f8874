/* Reads an entry back from the history while the node runs, for the replay of a write.
 *
 * The segments of the history have no marks (log_load.c), and log writes wait while this reads. So it finds
 * the entry's frame by bisection. That works because a frame's header can be recognised anywhere: it names
 * its own offset, and its checksum has the segment's seed.
 *
 * The search assumes that entries were written in the order of (term, index). A truncation breaks that order
 * only if a leader sends entries of an older term than those that it replaces. The search may then miss its
 * entry, but never gives another one. */
#include "disk/internal.h"

#include <assert.h>

enum { WINDOW_BYTES = 64 * 1024 }; /* the search reads so much at a time, and walks over a smaller range */

struct open_segment {
  const struct files *files;
  char name[FILES_NAME_BYTES_MAX];
  int file;
  uint64_t seed;
  struct bytes buffer; /* a window or a frame; owned */
};

static bool precedes(struct coracle_raft_position a, struct coracle_raft_position b) {
  return a.term != b.term ? a.term < b.term : a.index < b.index;
}

/* Returns the newest segment that begins before the entry, or NULL. */
static const struct history_file *find_segment(const struct history_keeper *h,
                                               struct coracle_raft_position wanted) {
  for (size_t i = h->segments.n; i-- > 0;) {
    const struct history_file *segment = queue_at(&h->segments, i);
    /* A header may lack the term of the entry before it. */
    const struct coracle_raft_position before = {
        .term = segment->last_term != 0 ? segment->last_term : wanted.term, .index = segment->last_index};
    if (precedes(before, wanted)) return segment;
  }
  return NULL;
}

/* Returns the offset of the first frame that begins in [from, to), or 0. */
static uint64_t find_frame(struct open_segment *s, uint64_t from, uint64_t to) {
  enum { READ_BYTES = WINDOW_BYTES + FRAME_HEADER_BYTES };
  struct disk_fault ignored;
  struct frame_header header;
  assert(from % FRAME_ALIGNMENT == 0);
  s->buffer.n = 0;
  uint8_t *window = bytes_reserve(&s->buffer, READ_BYTES);

  for (; from < to; from += WINDOW_BYTES) {
    size_t got;
    if (io_read(s->files, s->file, s->name, from, window, READ_BYTES, &got, &ignored) != 0) return 0;
    for (size_t at = 0; at + FRAME_HEADER_BYTES <= got && from + at < to; at += FRAME_ALIGNMENT)
      if (frame_header_get(window + at, from + at, s->seed, &header)) return from + at;
  }
  return 0;
}

/* Returns no records at the end of the segment, and for a damaged frame. The scrub reports those. */
static struct slice read_records(struct open_segment *s, uint64_t offset) {
  struct disk_fault ignored;
  struct slice records;
  (void)!segment_read_frame(s->files, s->file, s->name, s->seed, offset, &s->buffer, &records, &ignored);
  return records;
}

/* Takes the next entry of a frame, and passes over its other records. */
static bool next_entry(struct reader *records, struct log_record *entry) {
  while (log_record_get(records, entry))
    if (entry->type == LOG_ENTRY) return true;
  return false;
}

static bool comes_after(const struct log_record *entry, struct coracle_raft_position wanted) {
  return precedes(wanted, (struct coracle_raft_position){.term = entry->term, .index = entry->index});
}

/* Returns the offset of the entry's frame, or of one shortly before it. */
static uint64_t bisect(struct open_segment *s, uint64_t segment_bytes, struct coracle_raft_position wanted) {
  uint64_t low = SEGMENT_FRAMES_OFFSET;
  for (uint64_t high = segment_bytes; low + WINDOW_BYTES < high;) {
    const uint64_t middle = (low + high) / 2 / FRAME_ALIGNMENT * FRAME_ALIGNMENT;
    const uint64_t offset = find_frame(s, middle, high);
    const struct slice frame = offset != 0 ? read_records(s, offset) : (struct slice){0};
    struct reader records = reader_of(frame.at, frame.n);
    struct log_record first;
    if (next_entry(&records, &first) && !comes_after(&first, wanted))
      low = offset;
    else
      high = middle;
  }
  return low;
}

static void walk_to_entry(struct open_segment *s, uint64_t offset, struct coracle_raft_position wanted,
                          struct bytes *loaded) {
  for (struct slice frame; (frame = read_records(s, offset)).n > 0; offset += frame_bytes(frame.n)) {
    struct reader records = reader_of(frame.at, frame.n);
    for (struct log_record entry; next_entry(&records, &entry);) {
      if (comes_after(&entry, wanted)) return;
      if (entry.index != wanted.index || entry.term != wanted.term) continue;
      log_record_put(loaded, &entry);
      return;
    }
  }
}

void history_load_entry(const struct disk *disk, struct coracle_raft_position wanted, struct bytes *loaded) {
  const struct history_file *kept = find_segment(&disk->history, wanted);
  struct open_segment s = {.files = disk->files};
  struct segment_header header;
  struct disk_fault ignored;
  bool is_good;
  assert(loaded->n == 0);
  if (kept == NULL) return;

  history_name(HISTORY_SEGMENT, kept->number, s.name);
  if (segment_read_header(s.files, s.name, &header, &is_good, &ignored) != 0 || !is_good) return;
  if (!stamp_equal(&header.stamp, &disk->meta.stamp)) return;
  if (io_open(s.files, s.name, FILES_READ, &s.file, &ignored) != 0) return;
  s.seed = header.checksum;

  walk_to_entry(&s, bisect(&s, kept->bytes, wanted), wanted, loaded);
  bytes_close(&s.buffer);
  s.files->close(s.files->context, s.file);
}
