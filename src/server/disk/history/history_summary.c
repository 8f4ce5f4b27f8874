/* The summaries of the history's segments. history.h says what they tell, under "Summaries".
 *
 * The node gathers the tags of its entries while it writes them, and stores them when their segment moves to
 * the history. So it reads nothing for that. It makes a missing or damaged summary from the segment, but only
 * while no entries come.
 *
 * A summary is never synced, and nothing depends on it: a reader takes the segment itself instead. Nor can an
 * outdated one mislead. It names the checksum of its segment's last frame, which covers all frames before,
 * and it counts only if the header of the next segment has the same. */
#include "disk/internal.h"

#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

enum { RUN_BYTES = 16, CHECKSUM_BYTES = 8 };

static const char stamp_summary[4] = {'C', 'R', 'C', 'U'};

/* ---- Gathering tags ---- */

struct gathering {
  history_tagger *tag_of;
  history_tagged_runs *runs;
};

static int gather_record(void *argument, const struct log_record *record, uint64_t offset) {
  const struct gathering *gathering = argument;
  (void)offset;
  log_add_tag(gathering->tag_of, record, gathering->runs);
  return 0;
}

/* Appends the tags of a segment's entries, up to its first damage. Errors as segment_read(). */
static int gather_from_segment(const struct files *files, const char *name, history_tagger *tag_of,
                               history_tagged_runs *runs, struct segment_scan *scan) {
  struct gathering gathering = {tag_of, runs};
  const struct segment_visitor visitor = {.record = gather_record, .argument = &gathering};
  struct disk_fault ignored;
  return segment_read(files, name, &visitor, scan, &ignored);
}

/* ---- The file ---- */

/* A summary belongs to one state of one segment. */
struct summary_subject {
  const struct stamp *stamp;
  uint64_t number;
  uint64_t chain; /* as in the header of the next segment */
};

static void put_head(struct bytes *content, struct summary_subject subject) {
  stamp_put(content, stamp_summary, subject.stamp);
  put_u64(content, subject.number);
  put_u64(content, subject.chain);
}

/* Returns the file's bytes, or 0 if it could not be written. */
static uint64_t write_summary(const struct files *files, struct summary_subject subject,
                              const history_tagged_runs *runs) {
  struct bytes content = {0};
  put_head(&content, subject);
  for (const struct history_tagged *run = runs->at; run < runs->at + runs->n; run++) {
    put_u64(&content, run->first);
    put_u32(&content, (uint32_t)(run->last - run->first));
    put_u32(&content, run->tag);
  }
  put_u64(&content, XXH3_64bits(content.data, content.n));

  char name[FILES_NAME_BYTES_MAX];
  struct disk_fault ignored;
  int file;
  history_name(HISTORY_SUMMARY, subject.number, name);
  int error = io_create(files, name, &file, &ignored);
  if (error == 0) {
    error = io_write(files, file, name, 0, content.data, content.n, &ignored);
    files->close(files->context, file);
    if (error != 0) files->remove(files->context, name);
  }
  const uint64_t bytes = error == 0 ? content.n : 0;
  bytes_close(&content);
  return bytes;
}

/* Appends the summary's tags. Returns false if it is missing, damaged or about anything else. */
static bool read_summary(const struct files *files, struct summary_subject subject, uint64_t segment_bytes,
                         history_tagged_runs *runs) {
  char name[FILES_NAME_BYTES_MAX];
  history_name(HISTORY_SUMMARY, subject.number, name);
  /* An entry takes more bytes than its tag, so a larger file is damaged. */
  const uint64_t file_bytes = io_size_of(files, name);
  if (file_bytes == 0 || file_bytes > segment_bytes) return false;

  struct bytes head = {0};
  struct disk_fault ignored;
  uint8_t *content = memory_alloc((size_t)file_bytes);
  size_t n;
  put_head(&head, subject);
  bool is_good = io_read_file(files, name, content, (size_t)file_bytes, &n, &ignored) == 0 &&
                 n >= head.n + CHECKSUM_BYTES && memcmp(content, head.data, head.n) == 0;
  if (is_good) {
    struct reader end = reader_of(content + n - CHECKSUM_BYTES, CHECKSUM_BYTES);
    is_good = get_u64(&end) == XXH3_64bits(content, n - CHECKSUM_BYTES);
  }

  struct reader r = is_good ? reader_of(content + head.n, n - head.n - CHECKSUM_BYTES) : reader_of("", 0);
  while (reader_left(&r) >= RUN_BYTES) {
    struct history_tagged *run = ARRAY_PUSH(*runs);
    run->first = get_u64(&r);
    run->last = run->first + get_u32(&r);
    run->tag = get_u32(&r);
  }
  free(content);
  bytes_close(&head);
  return is_good;
}

/* ---- The node ---- */

static void store_summary(struct disk *disk, struct history_file *segment, uint64_t chain,
                          const history_tagged_runs *runs) {
  const struct summary_subject subject = {&disk->meta.stamp, segment->number, chain};
  disk->history.bytes -= segment->summary_bytes;
  segment->summary_bytes = write_summary(disk->files, subject, runs);
  disk->history.bytes += segment->summary_bytes;
  segment->is_summary_checked = segment->summary_bytes > 0;
}

void history_summarize(struct disk *disk, const struct log_segment *moved) {
  struct history_keeper *h = &disk->history;
  assert(moved + 1 < disk->log->segments + disk->log->segments_n); /* the open segment never moves */
  if (disk->log->options.tag_of != NULL)
    store_summary(disk, queue_at(&h->segments, h->segments.n - 1), moved[1].chain, &moved->tagged);
}

void history_mend_summary(struct disk *disk) {
  const struct history_keeper *h = &disk->history;
  history_tagger *tag_of = disk->log->options.tag_of;
  /* A summary that awaits its deletion may have the name of a new one. */
  if (tag_of == NULL || disk->log->segments_n == 0 || h->garbage.n > 0) return;

  struct history_file *segment = NULL;
  uint64_t chain = 0, next_chain = disk->log->segments[0].chain;
  for (size_t i = h->segments.n; i-- > 0 && segment == NULL;) {
    struct history_file *kept = queue_at(&h->segments, i);
    if (!kept->is_summary_checked) segment = kept;
    chain = next_chain;
    next_chain = kept->chain;
  }
  if (segment == NULL) return;

  /* A segment with damage, or with a gap behind it, gets no summary: no reader could accept that. */
  const struct summary_subject subject = {&disk->meta.stamp, segment->number, chain};
  history_tagged_runs runs = {0};
  char name[FILES_NAME_BYTES_MAX];
  struct segment_scan scan;
  history_name(HISTORY_SEGMENT, segment->number, name);
  if (!read_summary(disk->files, subject, segment->bytes, &runs) &&
      gather_from_segment(disk->files, name, tag_of, &runs, &scan) == 0 && scan.chain == chain)
    store_summary(disk, segment, chain, &runs);
  segment->is_summary_checked = true; /* also after a failure, or the node would read it for ever */
  ARRAY_CLOSE(runs);
}

/* ---- The reader ---- */

int history_read_tags(const struct files *files, history_tagger *tag_of, history_tagged_runs *runs,
                      struct disk_fault *fault) {
  struct queue numbers = QUEUE_OF(uint64_t);
  struct stamp stamp;
  int error = history_read_stamp(files, &stamp, fault);
  if (error == 0) error = history_list(files, HISTORY_SEGMENT, &numbers, fault);

  struct segment_header header, next = {0};
  for (size_t i = numbers.n; i-- > 0; next = header) {
    const uint64_t number = *(const uint64_t *)queue_at(&numbers, i);
    if (!history_read_header(files, &stamp, number, &header)) {
      header = (struct segment_header){0};
      continue;
    }
    const struct summary_subject subject = {&stamp, number, next.chain};
    if (next.chain != 0 && read_summary(files, subject, header.bytes, runs)) continue;

    /* A segment that cannot be read gives no entries to history_next() either. */
    char name[FILES_NAME_BYTES_MAX];
    struct segment_scan scan;
    log_name(number, name);
    if (gather_from_segment(files, name, tag_of, runs, &scan) != CORACLE_ENOTFOUND) continue;
    history_name(HISTORY_SEGMENT, number, name);
    gather_from_segment(files, name, tag_of, runs, &scan);
  }
  queue_close(&numbers);
  return error;
}
