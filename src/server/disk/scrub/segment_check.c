/* Checks a segment in steps, while the log may be growing. A step reads one window of the file, so a frame
 * may take several.
 *
 * A start has to judge where the log ends (log_read.c). A running node knows it: the last frame's checksum is
 * the chain of the next segment, or of the next frame to be written. So this check also finds the last frames
 * zeroed, which a start would take for a torn write. Only zeros may follow that frame.
 *
 * Damage in the unused parts of a segment, before its first frame and after its last, has cost no entry. It
 * is overwritten with zeros at once. The ordinary repair would delete the file, and its history with it. */
#include "disk/internal.h"

#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

/* The bytes of the file from the cursor on. */
struct window {
  const uint8_t *data;
  uint64_t offset, end; /* in the file */
};

/* Returns the header checksum of the segment's last frame; 0: it is not known, since a gap follows. */
static uint64_t final_chain(const struct disk *disk, uint64_t number) {
  if (number == log_number(disk->log)) return disk->log->chain;
  const struct log_segment *live = scrub_find_segment(disk, number + 1);
  const struct history_file *kept = scrub_find_kept(&disk->history.segments, number + 1);
  return live != NULL ? live->chain : kept != NULL ? kept->chain : 0;
}

static int check_header(struct disk *disk, const struct files *files, uint64_t number, const char *name,
                        struct disk_fault *fault) {
  const struct log_segment *live = scrub_find_segment(disk, number);
  struct segment_header header;
  bool good;
  const int error = segment_read_header(files, name, &header, &good, fault);
  if (error != 0) return error;
  if (!good || header.number != number || !stamp_equal(&header.stamp, &disk->meta.stamp) ||
      (live != NULL && header.checksum != live->checksum))
    return CORACLE_EDAMAGED;
  disk->scrub.cursor = (struct scrub_cursor){.offset = SEGMENT_HEADER_BYTES,
                                             .bytes = header.bytes,
                                             .seed = header.checksum,
                                             .chain = header.checksum};
  return 0;
}

/* Continues the frame at the cursor. It stays open if the window ends before the frame does. */
static int check_frame_body(struct scrubber *s, struct window w) {
  struct scrub_cursor *c = &s->cursor;
  const uint64_t records_end = c->frame_offset + FRAME_HEADER_BYTES + c->frame.n;
  const uint64_t frame_end = c->frame_offset + frame_bytes(c->frame.n);
  const uint64_t hashed_end = smaller_of(records_end, w.end);
  XXH3_64bits_update(s->records, w.data + (c->offset - w.offset), hashed_end - c->offset);
  c->offset = hashed_end;
  if (frame_end > w.end) return frame_end > c->bytes ? CORACLE_EDAMAGED : 0;
  const uint8_t *mark = w.data + (records_end - w.offset);
  if (XXH3_64bits_digest(s->records) != c->frame.records_checksum ||
      memcmp(mark, frame_end_mark, FRAME_END_BYTES) != 0 ||
      !is_all_zero(mark + FRAME_END_BYTES, frame_end - records_end - FRAME_END_BYTES))
    return CORACLE_EDAMAGED;
  c->offset = frame_end;
  c->frame.n = 0;
  return 0;
}

/* Checks the frames in the window, up to the one with that chain. */
static int check_frames(struct scrubber *s, struct window w, uint64_t final) {
  struct scrub_cursor *c = &s->cursor;
  if (c->offset == SEGMENT_HEADER_BYTES) c->offset = SEGMENT_FRAMES_OFFSET;
  while (true) {
    const int error = c->frame.n > 0 ? check_frame_body(s, w) : 0;
    if (error != 0 || c->frame.n > 0) return error;
    const bool has_header = c->offset + FRAME_HEADER_BYTES <= w.end;
    if (c->chain != final && !has_header && w.end < c->bytes) return 0;
    struct frame_header header;
    c->is_past_frames = c->chain == final || !has_header ||
                        !frame_header_get(w.data + (c->offset - w.offset), c->offset, c->seed, &header);
    if (c->is_past_frames) return final == 0 || c->chain == final ? 0 : CORACLE_EDAMAGED;
    if (header.chain != c->chain || header.n == 0) return CORACLE_EDAMAGED;
    XXH3_64bits_reset_withSeed(s->records, c->seed);
    c->frame = header;
    c->frame_offset = c->offset;
    c->chain = header.checksum;
    c->offset += FRAME_HEADER_BYTES;
  }
}

/* A segment does not end in sound frames and zeros. A power cut may have left a torn frame there, unless this
 * process has seen the segment without one. That is rare, so the start's rules judge the whole file in one
 * step. */
static int check_torn_end(struct disk *disk, const struct files *files, struct scrub_file file,
                          const char *name, struct disk_fault *fault) {
  const struct log_segment *live = scrub_find_segment(disk, file.number);
  struct segment_scan scan;
  if (file.kind == SCRUB_SPARE || (live != NULL && !live->is_torn)) return CORACLE_EDAMAGED;
  disk->scrub.cursor.is_done = true;
  const int error = segment_read(files, name, NULL, &scan, fault);
  return error == 0 && scan.ending == SEGMENT_DAMAGED ? CORACLE_EDAMAGED : error;
}

/* Reads the n bytes at the cursor. */
static int read_window(const struct scrub_cursor *c, const struct files *files, const char *name,
                       uint8_t *data, size_t n, struct disk_fault *fault) {
  uint64_t bytes = 0;
  size_t got = 0;
  int handle;
  int error = io_open(files, name, FILES_READ, &handle, fault);
  if (error != 0) return error;
  error = io_size(files, handle, name, &bytes, fault);
  if (error == 0 && n > 0) error = io_read(files, handle, name, c->offset, data, n, &got, fault);
  files->close(files->context, handle);
  return error == 0 && (bytes != c->bytes || got != n) ? CORACLE_EDAMAGED : error;
}

/* ---- Damage in the unused parts ---- */

/* Writes zeros over the n bytes at the offset, from the first byte that is not zero to the last. A power cut
 * can harm no frame in the same sector, just as when the log grows. */
static int write_zeros(const struct files *files, const char *name, uint64_t offset, uint8_t *data, size_t n,
                       struct disk_fault *fault) {
  size_t first = 0;
  while (first < n && data[first] == 0) first++;
  while (n > first && data[n - 1] == 0) n--;
  memset(data + first, 0, n - first);

  int segment;
  int error = io_open(files, name, FILES_UPDATE, &segment, fault);
  if (error != 0) return error;
  error = io_write(files, segment, name, offset + first, data + first, n - first, fault);
  if (error == 0) error = io_sync(files, segment, name, fault);
  files->close(files->context, segment);
  return error;
}

/* Makes the bytes from the cursor up to `end` zero, and reads them again. CORACLE_EDAMAGED: the disk does not
 * take that, so the file needs the ordinary repair. */
static int clear_unused(struct disk *disk, const struct files *files, const char *name, uint64_t end,
                        uint64_t now_ms) {
  struct scrub_cursor at = disk->scrub.cursor;
  assert(at.is_past_frames || end <= SEGMENT_FRAMES_OFFSET); /* no frame is overwritten */
  struct disk_fault ignored;
  uint8_t *data = memory_alloc(SCRUB_STEP_BYTES);
  bool is_clear = true;
  for (; is_clear && at.offset < end; at.offset += SCRUB_STEP_BYTES) {
    const size_t n = smaller_of(end - at.offset, SCRUB_STEP_BYTES);
    is_clear = read_window(&at, files, name, data, n, &ignored) == 0;
    if (!is_clear || is_all_zero(data, n)) continue;
    is_clear = write_zeros(files, name, at.offset, data, n, &ignored) == 0 &&
               read_window(&at, files, name, data, n, &ignored) == 0 && is_all_zero(data, n);
  }
  free(data);
  if (!is_clear) return CORACLE_EDAMAGED;

  disk_fault_set(queue_push(&disk->scrub.lines),
                 "scrub: repaired %s: only its unused space was damaged, so nothing is lost. Check the disk "
                 "and the system log",
                 name);
  disk_scrub_count_repair(disk, now_ms);
  return 0;
}

/* ---- One step ---- */

int segment_check_step(struct disk *disk, const struct files *files, struct scrub_file file, uint64_t now_ms,
                       struct disk_fault *fault) {
  const struct log *log = disk->log;
  struct scrub_cursor *c = &disk->scrub.cursor;
  const uint64_t final = final_chain(disk, file.number);
  char name[FILES_NAME_BYTES_MAX];
  scrub_file_name(file, name);
  if (file.kind == SCRUB_SPARE) {
    /* An attempt that found no room may have left a header, which the next attempt overwrites. */
    if (c->offset == 0) *c = (struct scrub_cursor){.offset = SEGMENT_HEADER_BYTES, .is_past_frames = true};
    c->bytes = log->spare_bytes;
  } else if (c->offset == 0) {
    return check_header(disk, files, file.number, name, fault);
  } else if (c->is_past_frames && file.number == log_number(log)) {
    /* Frames that were written since the last step are left to the next pass. */
    if (c->offset < log->end + log->dirty_bytes) c->offset = log->end + log->dirty_bytes;
  } else if (c->is_past_frames && final != 0 && final != c->chain) {
    c->is_done = true; /* likewise, and they have filled the segment */
    return 0;
  }

  const size_t n = smaller_of(c->bytes - c->offset, SCRUB_STEP_BYTES);
  uint8_t *data = memory_alloc(SCRUB_STEP_BYTES);
  int error = read_window(c, files, name, data, n, fault);
  disk->scrub.measures.read_bytes += n;
  if (error == 0 && !c->is_past_frames) {
    const bool is_first = c->offset == SEGMENT_HEADER_BYTES;
    if (is_first && !is_all_zero(data, SEGMENT_FRAMES_OFFSET - SEGMENT_HEADER_BYTES))
      error = clear_unused(disk, files, name, SEGMENT_FRAMES_OFFSET, now_ms);
    if (error == 0)
      error = check_frames(&disk->scrub, (struct window){data, c->offset, c->offset + n}, final);
    if (error != 0 && final == 0) error = check_torn_end(disk, files, file, name, fault);
  } else if (error == 0 && !is_all_zero(data, n)) {
    error = check_torn_end(disk, files, file, name, fault);
    /* Only the known end of the frames proves the rest unused. The spare has nothing worth keeping. */
    if (error == CORACLE_EDAMAGED && final != 0 && file.kind != SCRUB_SPARE) {
      assert(c->chain == final || (file.number == log_number(log) && c->offset >= log->end));
      error = clear_unused(disk, files, name, c->bytes, now_ms);
      c->is_done = true;
    }
  } else {
    c->offset += n;
    c->is_done = c->offset >= c->bytes;
  }
  free(data);
  return error;
}
