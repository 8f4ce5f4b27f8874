#include "transfer/import_progress.h"

#include "base/codec.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

void import_progress_init(struct import_progress *p) {
  p->key.has_key = true;
  p->kept = QUEUE_OF(struct kept_line);
}

size_t import_progress_memory_bytes(const struct import_progress *p) {
  return p->key.progress.capacity + ARRAY_BYTES(p->unfinished) + p->kept.capacity * p->kept.item_bytes +
         p->kept_bytes + ARRAY_BYTES(p->failed);
}

void import_progress_close(struct import_progress *p) {
  while (p->kept.n > 0) import_progress_drop_kept(p);
  queue_close(&p->kept);
  ARRAY_CLOSE(p->unfinished);
  ARRAY_CLOSE(p->failed);
  keyed_change_close(&p->key);
}

/* ---- Lists of numbers ---- */

enum { GROUP_BITS = 7, HAS_MORE = 1 << GROUP_BITS };

static void put_integer(struct bytes *out, uint64_t n) {
  for (; n >= HAS_MORE; n >>= GROUP_BITS) put_u8(out, (uint8_t)(n | HAS_MORE));
  put_u8(out, (uint8_t)n);
}

static uint64_t get_integer(struct reader *r) {
  uint64_t n = 0;
  for (unsigned shift = 0; shift < 64; shift += GROUP_BITS) {
    const uint8_t byte = get_u8(r);
    n |= (uint64_t)(byte % HAS_MORE) << shift;
    if (byte < HAS_MORE) break;
  }
  return n;
}

struct run {
  uint64_t first, n;
  bool may_lose_race;
};

struct list_writer {
  struct bytes *out;
  uint64_t end;   /* of the last run that was written */
  struct run run; /* the one that may still grow */
};

static void write_run(struct list_writer *w) {
  const struct run run = w->run;
  if (run.n == 0) return;
  put_integer(w->out, 2 * run.n + run.may_lose_race);
  put_integer(w->out, run.first >= w->end ? 2 * (run.first - w->end) : 2 * (w->end - run.first) - 1);
  w->end = run.first + run.n;
}

static void add_run(struct list_writer *w, struct run run) {
  if (w->run.n > 0 && run.first == w->run.first + w->run.n && run.may_lose_race == w->run.may_lose_race) {
    w->run.n += run.n;
    return;
  }
  write_run(w);
  w->run = run;
}

/* The writer can then begin another list. */
static void end_list(struct list_writer *w) {
  write_run(w);
  put_u8(w->out, 0);
  *w = (struct list_writer){.out = w->out};
}

/* Replaces *run, which is all zero at first, by the next one. Returns false at the end of the list. */
static bool read_run(struct reader *r, struct run *run) {
  const uint64_t end = run->first + run->n, head = get_integer(r);
  if (head < 2) return false;
  const uint64_t distance = get_integer(r);
  *run = (struct run){.first = distance % 2 == 0 ? end + distance / 2 : end - (distance + 1) / 2,
                      .n = head / 2,
                      .may_lose_race = head % 2 != 0};
  return reader_ok(r);
}

/* ---- Storing the progress ---- */

/* The hash guards against a client's mistakes. It gains nothing by a collision with its own request. */
void import_progress_count_line(struct import_progress *p, struct slice text) {
  const uint64_t hash = XXH3_64bits(text.at, text.n);
  uint8_t both[2 * sizeof hash];
  write_uint(write_uint(both, p->read.hash, sizeof hash), hash, sizeof hash);
  p->read.hash = XXH3_64bits(both, sizeof both);
  p->read.lines_n++;
}

void import_progress_note_failure(struct import_progress *p, uint64_t line) {
  if (!p->key.has_key) return;
  /* Only the last lines count, but moving them for each new one would be slow. */
  if (p->failed.n == 2 * FAILED_LINES_MAX) {
    memcpy(p->failed.at, p->failed.at + FAILED_LINES_MAX, FAILED_LINES_MAX * sizeof *p->failed.at);
    p->failed.n = FAILED_LINES_MAX;
  }
  *ARRAY_PUSH(p->failed) = line;
}

static size_t first_listed_failure(const struct import_progress *p) {
  return p->failed.n - smaller_of(p->failed.n, FAILED_LINES_MAX);
}

bool import_progress_knows_failures(const struct import_progress *p, uint64_t failed_n) {
  return failed_n > 0 && failed_n <= FAILED_LINES_MAX && p->failed.n == failed_n;
}

static void write_summary(const struct import_progress *p, struct import_summary counts, struct bytes *out) {
  assert(p->read.lines_n >= p->earlier.lines_n);
  put_u64(out, p->read.lines_n);
  put_u64(out, p->read.hash);
  put_u64(out, counts.failed_n);
  put_u64(out, counts.unchanged_n);
  if (p->has_prune) {
    put_u32(out, (uint32_t)counts.prune.n);
    bytes_append_slice(out, counts.prune);
  }
  if (p->failed.n == 0 || !(p->keeps_last_failures || import_progress_knows_failures(p, counts.failed_n)))
    return;

  struct list_writer list = {.out = out};
  for (size_t i = first_listed_failure(p); i < p->failed.n; i++)
    add_run(&list, (struct run){.first = p->failed.at[i], .n = 1});
  end_list(&list);
}

/* Stops early once the place is too long to be stored. */
static void write_place(const struct import_progress *p, const struct import_entry *entry,
                        struct bytes *out) {
  const struct bulk_writer *w = entry->writer;
  struct list_writer list = {.out = out};
  const size_t proposed_n = entry->deletes ? 0 : entry->end;
  for (size_t i = 0; i < proposed_n; i++)
    add_run(&list, (struct run){w->writes[i].line, 1, write_needs_base(&w->writes[i])});
  end_list(&list);

  uint64_t line;
  for (size_t at = 0; out->n <= PLACE_BYTES_MAX && postponed_next_kept(entry->postponed, &at, &line);)
    add_run(&list, (struct run){.first = line, .n = 1});
  for (size_t i = proposed_n; i < w->n; i++) add_run(&list, (struct run){.first = w->writes[i].line, .n = 1});
  for (size_t i = 0; i < p->kept.n; i++)
    add_run(&list, (struct run){.first = ((const struct kept_line *)queue_at(&p->kept, i))->number, .n = 1});
  end_list(&list);

  for (size_t i = 0; entry->numbers != NULL && i < entry->numbers->given.n && out->n <= PLACE_BYTES_MAX;
       i++) {
    const struct id_range range = entry->numbers->given.at[i];
    add_run(&list, (struct run){.first = range.first, .n = range.last - range.first + 1});
  }
  end_list(&list);
}

void import_progress_add(struct import_progress *p, const struct exchange *x,
                         const struct import_entry *entry, struct command *command) {
  struct bytes summary = {0}, place = {0};
  write_summary(p, entry->summary, &summary);
  write_place(p, entry, &place);
  x->call->units += entry->postponed->lines.n + p->kept.n + place.n;

  /* A write that was prepared again may have been postponed after the end of the body. */
  size_t position = 0;
  uint64_t line;
  const bool is_last = entry->is_last && !postponed_next_kept(entry->postponed, &position, &line);
  const struct command_progress step = {.batch_position = entry->start,
                                        .is_last = is_last,
                                        .counted_n = entry->end - entry->start,
                                        .summary = slice_of_bytes(&summary),
                                        .place = slice_of_bytes(&place)};
  keyed_change_add_progress(&p->key, x, step, entry->writer->names_index, command);
  bytes_close(&summary);
  bytes_close(&place);
}

enum end_status import_progress_propose_end(struct import_progress *p, struct exchange *x,
                                            struct import_summary counts, bool has_effect) {
  struct bytes summary = {0};
  write_summary(p, counts, &summary);
  const enum end_status status =
      keyed_change_propose_end(&p->key, x, slice_of_bytes(&summary), NULL, has_effect);
  bytes_close(&summary);
  return status;
}

/* ---- Continuing ---- */

static int compare_ranges(const void *a, const void *b) {
  const uint64_t x = ((const struct id_range *)a)->first, y = ((const struct id_range *)b)->first;
  return (x > y) - (x < y);
}

/* Reads the lines of the last batch. Those that have lost a race are unfinished. Returns how many others have
 * failed. */
static uint64_t read_batch(struct import_progress *p, struct reader *place, struct slice failures) {
  struct progress_failure failure;
  uint64_t failed_n = 0, position = 0;
  bool has_failure = progress_next_failure(&failures, &failure);
  for (struct run run = {0}; read_run(place, &run); position += run.n) {
    for (; has_failure && failure.position < position + run.n;
         has_failure = progress_next_failure(&failures, &failure)) {
      const uint64_t line = run.first + failure.position - position;
      if (run.may_lose_race && outcome_is_overtaken(failure.outcome)) {
        *ARRAY_PUSH(p->unfinished) = (struct id_range){line, line};
      } else {
        import_progress_note_failure(p, line);
        failed_n++;
      }
    }
  }
  return failed_n;
}

struct import_summary import_progress_restore(struct import_progress *p, const struct stored_progress *stored,
                                              struct import_numbers *numbers) {
  struct reader summary = reader_of(stored->summary.at, stored->summary.n);
  p->earlier.lines_n = get_u64(&summary);
  p->earlier.hash = get_u64(&summary);
  struct import_summary counts = {.failed_n = get_u64(&summary)};
  counts.unchanged_n = get_u64(&summary);
  if (p->has_prune) {
    counts.prune.n = get_u32(&summary);
    counts.prune.at = (const char *)get_raw(&summary, counts.prune.n);
  }
  for (struct run run = {0}; reader_left(&summary) > 0 && read_run(&summary, &run);)
    for (uint64_t i = 0; i < run.n && i < FAILED_LINES_MAX; i++)
      import_progress_note_failure(p, run.first + i);
  if (stored->state != PROGRESS_UNFINISHED) return counts;

  struct reader place = reader_of(stored->place.at, stored->place.n);
  counts.failed_n += read_batch(p, &place, stored->failures);
  for (struct run run = {0}; read_run(&place, &run);)
    *ARRAY_PUSH(p->unfinished) = (struct id_range){run.first, run.first + run.n - 1};
  if (p->unfinished.n > 0) qsort(p->unfinished.at, p->unfinished.n, sizeof *p->unfinished.at, compare_ranges);
  for (struct run run = {0}; read_run(&place, &run);)
    *ARRAY_PUSH(numbers->given) = (struct id_range){run.first, run.first + run.n - 1};
  return counts;
}

void import_progress_keep_if_unfinished(struct import_progress *p, uint64_t number, struct slice text) {
  while (p->passed_n < p->unfinished.n && p->unfinished.at[p->passed_n].last < number) p->passed_n++;
  if (p->passed_n == p->unfinished.n || p->unfinished.at[p->passed_n].first > number) return;
  struct kept_line *line = queue_push(&p->kept);
  *line = (struct kept_line){.number = number};
  bytes_append_slice(&line->text, text);
  p->kept_bytes += line->text.capacity;
}

const struct kept_line *import_progress_next_kept(const struct import_progress *p) {
  return p->kept.n > 0 ? queue_at(&p->kept, 0) : NULL;
}

void import_progress_drop_kept(struct import_progress *p) {
  struct kept_line *line = queue_at(&p->kept, 0);
  p->kept_bytes -= line->text.capacity;
  bytes_close(&line->text);
  queue_pop(&p->kept);
}

void import_progress_append_failed_lines(const struct import_progress *p, struct bytes *out) {
  field_open_nested(out, "failed_lines", "[");
  for (size_t i = first_listed_failure(p); i < p->failed.n; i++) {
    if (i > first_listed_failure(p)) bytes_append_string(out, ",");
    bytes_append_u64(out, p->failed.at[i]);
  }
  bytes_append_string(out, "]");
}
