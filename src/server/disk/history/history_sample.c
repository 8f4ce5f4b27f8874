/* Decides when a note of time is due; history.h says what a note means. This part runs on the loop, so that a
 * slow disk delays no sample.
 *
 * A quiet node writes nothing. It only remembers until when it was quiet, and notes that when the next entry
 * comes, or a gap.
 *
 * The node samples the commit index every 100 ms, and notes a new index at most every 900 ms. It syncs new
 * notes after about five seconds, and when their file is full. */
#include "disk/disk.h"

enum {
  NOTES_APART_MS = 1000 - HISTORY_SAMPLE_MS,
  PAUSE_MS = 2000,     /* between two samples: the process was not running */
  CLOCK_STEP_MS = 500, /* by which the wall clock leaves the monotonic one: it was set */
  CATCH_UP_MS = 1200, /* after a pause a node takes old heartbeats for new ones, until it has read them all */
};

static bool is_same_node(const struct disk_commit *a, const struct disk_commit *b) {
  return a->id == b->id && memcmp(a->cluster, b->cluster, CLUSTER_ID_BYTES) == 0;
}

/* Adds the note that ends a quiet time, if there was one. */
static size_t end_quiet_time(const struct history_sampler *s, struct disk_note *notes) {
  if (s->quiet_until_ms <= s->noted.time_ms) return 0;
  *notes = (struct disk_note){.commit = s->noted.commit, .time_ms = s->quiet_until_ms};
  return 1;
}

size_t history_sample(struct history_sampler *s, const struct history_sample *now,
                      struct disk_note notes[HISTORY_SAMPLE_NOTES_MAX]) {
  const uint64_t passed_ms = now->now_ms - s->last.now_ms, expected_ms = s->last.wall_ms + passed_ms;
  const bool is_first = s->last.now_ms == 0, is_ahead = now->wall_ms > expected_ms + CLOCK_STEP_MS;
  const bool was_set = !is_first && (is_ahead || now->wall_ms + CLOCK_STEP_MS < expected_ms);
  /* To a machine that was suspended, the wall clock seems to have been set forward. */
  if (!is_first && (passed_ms > PAUSE_MS || is_ahead)) s->caught_up_ms = now->now_ms + CATCH_UP_MS;
  const bool is_current = now->fresh_ms > 0 && now->commit.index > 0 && now->now_ms >= s->caught_up_ms;
  size_t n = 0;
  s->last = *now;

  /* A gap is noted on the last note before it. Within a gap, only a clock that was set needs another note. */
  bool notes_gap;
  if (s->is_open)
    notes_gap = was_set || !is_current || !is_same_node(&now->commit, &s->noted.commit);
  else
    notes_gap = was_set && s->noted.commit.index > 0;
  if (notes_gap) {
    n = end_quiet_time(s, notes);
    if (s->seen.commit.index != s->noted.commit.index)
      notes[n++] = s->seen;
    else if (n == 0)
      notes[n++] = s->noted;
    notes[n - 1].has_gap = true;
    notes[n - 1].clock_was_set = was_set;
    s->noted = notes[n - 1];
    s->is_open = false;
  }
  if (!is_current) return n;

  /* Between two gaps, the times of the notes never go back. */
  if (!s->is_open || now->wall_ms > s->seen.time_ms) s->seen.time_ms = now->wall_ms;
  s->seen.commit = now->commit;
  if (s->is_open && now->commit.index == s->noted.commit.index) {
    /* Later writes may be on their way to this node. */
    s->quiet_until_ms = s->seen.time_ms - smaller_of(s->seen.time_ms, now->now_ms - now->fresh_ms);
    return n;
  }
  if (s->is_open && now->now_ms < s->noted_ms + NOTES_APART_MS) return n;
  if (s->is_open) n = end_quiet_time(s, notes);
  s->noted = s->seen;
  notes[n++] = s->noted;
  s->noted_ms = now->now_ms;
  s->quiet_until_ms = 0;
  s->is_open = true;
  return n;
}
