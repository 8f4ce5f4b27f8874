/* Goal: the history gives back exactly the committed entries, keeps to its bounds, and never harms the node.
 * Method: a node's disk on simulated files. An entry's bytes follow from its index and term, so everything
 * that the reader gives out is compared with the terms that were committed. */
#include "disk/internal.h"
#include "fake_files.h"

#include <errno.h>
#include <stdlib.h>

#include "unit.h"

enum {
  SEGMENT_BYTES = 8192,
  ENTRY_BYTES = 3000,                    /* two in a segment */
  ROUND = 6,                             /* entries between two snapshots */
  LARGE_IMAGE_BYTES = 4 * SEGMENT_BYTES, /* three rounds write twice as much log */
  INDEX_MAX = 400,
  HOUR_MS = 3600 * 1000,
};
#define DISK_BYTES (UINT64_C(100) << 30)

static struct scene {
  struct fake_files *fake;
  struct files files;
  struct disk_options options;
  struct disk *disk;
  struct disk_fault fault, warning;
  struct disk_commit commit;
  struct history_measures measures;
  uint64_t sequence, term, last, now_ms, wall_ms;
  size_t image_bytes;
  uint64_t tagged_n;         /* calls of tag_of() */
  struct bulk_range bulk;    /* of the next batch */
  uint64_t terms[INDEX_MAX]; /* of the entries as last written */
} s;

/* ---- The node ---- */

static int write_step(const struct coracle_raft_persist *persist, bool own_image) {
  struct batch *batch = batch_new();
  batch_add(batch, ++s.sequence, persist, own_image);
  batch_add_bulk(batch, s.bulk);
  s.bulk = (struct bulk_range){0};
  const int error = disk_write(s.disk, batch, &s.fault);
  batch_free(batch);
  return error;
}

static void next_term(void) {
  assert_int_equal(write_step(&(struct coracle_raft_persist){.vote_changed = true, .term = ++s.term}, false),
                   0);
}

static void start(void) {
  struct disk_found found;
  disk_free(s.disk);
  s.options.start_min = s.wall_ms;
  s.options.salt_seed++;
  assert_int_equal(disk_open(&s.files, &s.options, &s.disk, &found, &s.fault), 0);
  s.last = found.last_index;
  disk_found_close(&found);
}

static int begin(void **state) {
  (void)state;
  s = (struct scene){.fake = fake_files_new(1),
                     .options = {.fresh_id = 1,
                                 .segment_bytes = SEGMENT_BYTES,
                                 .trailing_bytes = SEGMENT_BYTES,
                                 .history_ms = HOUR_MS},
                     .commit.id = 1,
                     .image_bytes = ENTRY_BYTES,
                     .now_ms = 1,
                     .wall_ms = 1000ull * HOUR_MS};
  s.files = *fake_files_table(s.fake);
  start();
  next_term();
  return 0;
}

static int end(void **state) {
  (void)state;
  disk_free(s.disk);
  fake_files_free(s.fake);
  return 0;
}

static uint8_t filling(uint64_t index, uint64_t term) {
  return (uint8_t)(index * 7 + term);
}

static int append(void) {
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, ENTRY_BYTES);
  entry->index = s.last + 1;
  entry->term = s.terms[entry->index] = s.term;
  memset(entry->data, filling(entry->index, s.term), ENTRY_BYTES);
  const int error = write_step(&(struct coracle_raft_persist){.entries = &entry, .entries_n = 1}, false);
  coracle_raft_entry_unref(entry);
  s.last += error == 0;
  return error;
}

static void append_uncommitted(int n) {
  while (n-- > 0) assert_int_equal(append(), 0);
}

static int commit(void) {
  s.commit.index = s.last;
  s.commit.term = s.terms[s.last];
  disk_note_time(s.disk, &(struct disk_note){.commit = s.commit, .time_ms = s.wall_ms});
  return disk_note_commit(s.disk, &s.commit, &s.fault);
}

static int tidy(void) {
  int error = 0;
  for (bool is_done = false; error == 0 && !is_done;)
    error = disk_tidy_step(s.disk, 4096, &is_done, &s.fault);
  return error;
}

/* An own snapshot of the whole log, or the leader's of a later index. */
static int snapshot(uint64_t index) {
  static const uint8_t image[LARGE_IMAGE_BYTES];
  const bool is_own = index == s.last;
  const struct coracle_raft_snapshot of = {.index = index,
                                           .term = s.term,
                                           .bytes = s.image_bytes,
                                           .configuration_index = 1,
                                           .configuration = {1, {{.id = 1, .voter = true}}}};
  s.last = index;
  s.terms[index] = s.term;
  return write_step(&(struct coracle_raft_persist){.chunk = {.snapshot = &of,
                                                             .data = image,
                                                             .n = s.image_bytes,
                                                             .installs = true,
                                                             .keep_log = is_own}},
                    is_own);
}

static int try_rounds(int n) {
  int error = 0;
  for (int i = 1; error == 0 && i <= n * ROUND; i++) {
    error = append();
    if (error == 0) error = commit();
    if (error == 0 && i % ROUND == 0) error = snapshot(s.last);
    if (error == 0) error = tidy();
  }
  return error;
}

static void rounds(int n) {
  assert_int_equal(try_rounds(n), 0);
}

static void maintain(uint64_t passed_ms, uint64_t free_bytes) {
  const struct disk_sample now = {s.now_ms += passed_ms, s.wall_ms += passed_ms, DISK_BYTES, free_bytes,
                                  false};
  if (disk_maintain_history(s.disk, &now, &s.measures, &s.warning)) assert_int_equal(tidy(), 0);
}

static void wait_for(uint64_t ms) {
  maintain(ms, DISK_BYTES);
}

/* ---- The reader ---- */

static void check_entries(struct history *history, uint64_t after, uint64_t last) {
  struct log_record entry;
  for (uint64_t index = after + 1; index <= last; index++) {
    assert_int_equal(history_next(history, &entry, &s.fault), 0);
    assert_int_equal(entry.index, index);
    assert_int_equal(entry.term, s.terms[index]);
    assert_int_equal((uint8_t)entry.data.at[ENTRY_BYTES - 1], filling(index, entry.term));
  }
}

/* Rebuilds every revision, and returns the ranges as "0-12 20-26". */
static const char *ranges(void) {
  static char text[256];
  struct history *history;
  assert_int_equal(history_open(&s.files, 0, &history, &s.fault), 0);
  const struct history_contents *contents = history_contents(history);
  int n = 0;
  text[0] = '\0';
  for (const struct history_range *range = contents->ranges; range < contents->ranges + contents->ranges_n;
       range++) {
    n += snprintf(text + n, sizeof text - (size_t)n, "%s%d-%d", n > 0 ? " " : "", (int)range->first,
                  (int)range->last);
    for (uint64_t revision = range->first; revision <= range->last; revision++) {
      struct snapshot_reader *image;
      assert_int_equal(history_seek(history, revision, &image, &s.fault), 0);
      const uint64_t base = image != NULL ? snapshot_reader_of(image)->index : 0;
      assert_true(base >= range->first && base <= revision);
      snapshot_reader_free(image);
      check_entries(history, base, revision == range->first ? range->last : revision);
      assert_int_equal(history_seek_entries(history, revision, &s.fault), 0);
      check_entries(history, revision, smaller_of(revision + 1, range->last));
    }
  }
  history_free(history);
  return text;
}

static struct history_contents contents(void) {
  struct history *history;
  assert_int_equal(history_open(&s.files, 0, &history, &s.fault), 0);
  const struct history_contents found = *history_contents(history);
  history_free(history);
  return found;
}

/* Every third entry has no tag, and the others have one that follows from their bytes. */
static uint32_t tag_of(const uint8_t *command, size_t bytes, uint64_t index) {
  s.tagged_n++;
  return index % 3 == 0 ? 0 : command[bytes - 1] + 1u;
}

/* Checks the tag of each entry that can be read. Returns how many entries the reader has had to look at. */
static uint64_t check_tags(void) {
  history_tagged_runs runs = {0};
  struct history *history;
  s.tagged_n = 0;
  assert_int_equal(history_read_tags(&s.files, tag_of, &runs, &s.fault), 0);
  assert_int_equal(history_open(&s.files, 0, &history, &s.fault), 0);
  const struct history_contents *contents = history_contents(history);
  for (size_t i = 0; i < contents->ranges_n; i++) {
    for (uint64_t index = contents->ranges[i].first + 1; index <= contents->ranges[i].last; index++) {
      bool is_found = index % 3 == 0;
      for (const struct history_tagged *run = runs.at; run < runs.at + runs.n; run++)
        is_found |=
            run->first <= index && index <= run->last && run->tag == filling(index, s.terms[index]) + 1u;
      assert_true(is_found);
    }
  }
  history_free(history);
  ARRAY_CLOSE(runs);
  return s.tagged_n;
}

static void start_with_summaries(void) {
  s.options.tag_of = tag_of;
  start();
}

/* ---- What comes back ---- */

TEST_WITH(all_revisions_come_back_after_snapshots_and_restarts, begin, end) {
  assert_string_equal(ranges(), "");
  rounds(3);
  start(); /* with a trailing segment */
  append_uncommitted(ROUND);
  assert_int_equal(snapshot(s.last), 0);
  start(); /* before the old files were moved */
  rounds(2);
  assert_string_equal(ranges(), "0-36");
  assert_true(fake_files_exists(s.fake, "history/0000000000000001.log"));
  assert_false(fake_files_exists(s.fake, "log/0000000000000001"));
  assert_true(fake_files_exists(s.fake, "history/0000000000000012.snapshot"));
}

TEST_WITH(entries_that_were_not_committed_never_come_back, begin, end) {
  rounds(1);
  append_uncommitted(5);
  assert_string_equal(ranges(), "0-6");
  next_term();
  assert_int_equal(write_step(&(struct coracle_raft_persist){.truncate_from = 8}, false), 0);
  s.last = 7;
  rounds(2);
  append_uncommitted(1);
  assert_string_equal(ranges(), "0-19");
}

TEST_WITH(a_snapshot_from_the_leader_leaves_a_gap, begin, end) {
  rounds(1);
  append_uncommitted(2);
  assert_int_equal(commit(), 0); /* only the note will tell of this */
  append_uncommitted(4);
  next_term();
  assert_int_equal(snapshot(10), 0); /* the old log has another entry 10 */
  rounds(2);
  assert_string_equal(ranges(), "0-8 10-22");

  struct history *history;
  struct snapshot_reader *image;
  struct log_record entry;
  assert_int_equal(history_open(&s.files, 0, &history, &s.fault), 0);
  assert_int_equal(history_seek(history, 9, &image, &s.fault), CORACLE_ENOTFOUND);
  assert_int_equal(history_seek(history, 23, &image, &s.fault), CORACLE_ENOTFOUND);
  assert_int_equal(history_seek(history, 8, &image, &s.fault), 0);
  check_entries(history, 6, 8);
  assert_int_equal(history_next(history, &entry, &s.fault), 0);
  assert_int_equal(entry.index, 0);
  snapshot_reader_free(image);
  history_free(history);
}

TEST_WITH(a_reader_follows_files_that_move_and_reports_those_that_go, begin, end) {
  struct history *history;
  struct snapshot_reader *image;
  struct log_record entry;
  rounds(2);
  append_uncommitted(4);
  assert_int_equal(commit(), 0);
  assert_int_equal(history_open(&s.files, 13, &history, &s.fault), 0);
  assert_int_equal(history_contents(history)->ranges[0].first, 12); /* nothing older was read */
  rounds(2);
  assert_int_equal(history_seek(history, 13, &image, &s.fault), 0);
  check_entries(history, 12, 13);
  snapshot_reader_free(image);
  wait_for(0);
  wait_for(HOUR_MS);
  int error;
  while ((error = history_next(history, &entry, &s.fault)) == 0) assert_int_not_equal(entry.index, 0);
  assert_int_equal(error, CORACLE_EDAMAGED);
  assert_non_null(strstr(s.fault.text, "may have deleted"));
  history_free(history);
}

TEST_WITH(notes_have_gaps_only_where_some_are_missing, begin, end) {
  enum { NOTES = 5000 }; /* more than a file holds */
  struct history_note *notes;
  size_t n;
  append_uncommitted(1);
  for (int i = 0; i < NOTES; i++, s.wall_ms++) assert_int_equal(commit(), 0);
  fake_files_flip(s.fake, "history/0000000000000001.times", 64 + 10 * 32, 1);
  assert_int_equal(history_read_notes(&s.files, &notes, &n, &s.fault), 0);
  assert_int_equal(n, NOTES);
  for (size_t i = 0; i + 1 < n; i++)
    assert_int_equal(notes[i].has_gap, notes[i + 1].time_ms != notes[i].time_ms + 1);
  assert_true(notes[9].has_gap && !notes[n - 1].has_gap);
  free(notes);

  start();
  assert_int_equal(history_read_notes(&s.files, &notes, &n, &s.fault), 0);
  assert_true(notes[n - 1].has_gap);
  free(notes);
}

TEST_WITH(notes_survive_a_power_cut_after_a_few_seconds, begin, end) {
  enum { NOTES = 5000 }; /* more than a file holds */
  struct history_note *notes;
  size_t n;
  wait_for(0);
  append_uncommitted(1);
  for (int i = 0; i < NOTES; i++, s.wall_ms++) assert_int_equal(commit(), 0);
  wait_for(5000);
  assert_int_equal(commit(), 0); /* this note is too young for a sync */
  wait_for(1000);
  disk_free(s.disk);
  s.disk = NULL;
  fake_files_cut_power(s.fake, FAKE_LOSE_ALL);
  assert_int_equal(history_read_notes(&s.files, &notes, &n, &s.fault), 0);
  assert_int_equal(n, NOTES + 1); /* the second file repeats one */
  free(notes);
}

TEST_WITH(a_part_ends_at_the_next_snapshot, begin, end) {
  struct history *history;
  rounds(6);
  assert_int_equal(history_open_part(&s.files, 8, 10, &history, &s.fault), 0);
  const struct history_contents *contents = history_contents(history);
  assert_int_equal(contents->ranges_n, 1);
  assert_int_equal(contents->ranges[0].first, 6);
  assert_in_range(contents->ranges[0].last, 10, 14);
  assert_int_equal(history_seek_entries(history, 8, &s.fault), 0);
  check_entries(history, 8, 10);
  history_free(history);
}

/* ---- Summaries ---- */

#define FIRST_SUMMARY "history/summary-0000000000000001"

TEST_WITH(summaries_save_reading_the_history, begin, end) {
  start_with_summaries();
  rounds(2);
  const uint64_t in_log_n = check_tags();
  append_uncommitted(5);
  next_term();
  assert_int_equal(write_step(&(struct coracle_raft_persist){.truncate_from = 14}, false), 0);
  s.last = 13;
  rounds(10);
  assert_in_range(check_tags(), 1, in_log_n + 1);
  wait_for(0);
  assert_int_equal(s.measures.bytes, contents().bytes);
}

TEST_WITH(a_summary_has_the_entries_from_before_a_restart, begin, end) {
  start_with_summaries();
  append_uncommitted(3);
  start();
  rounds(3);
  assert_true(fake_files_exists(s.fake, FIRST_SUMMARY));
  assert_in_range(check_tags(), 1, ROUND);
}

TEST_WITH(a_damaged_summary_is_not_believed, begin, end) {
  struct bytes sound = {0};
  start_with_summaries();
  rounds(3);
  const uint64_t usual_n = check_tags();
  assert_true(fake_files_content(s.fake, FIRST_SUMMARY, &sound));
  for (size_t at = 0; at < sound.n; at++) {
    fake_files_flip(s.fake, FIRST_SUMMARY, at, 1);
    assert_int_equal(check_tags(), usual_n + 2);
    fake_files_truncate(s.fake, FIRST_SUMMARY, at);
    assert_int_equal(check_tags(), usual_n + 2);
    fake_files_put(s.fake, FIRST_SUMMARY, sound.data, sound.n);
  }
  assert_int_equal(check_tags(), usual_n);
  fake_files_put(s.fake, "history/summary-0000000000000002", sound.data, sound.n);
  assert_int_equal(check_tags(), usual_n + 2);
  bytes_close(&sound);
}

/* An old copy of the directory continues the same segment with other entries, under a release that leaves
 * summaries alone. */
TEST_WITH(a_summary_of_another_future_is_not_believed, begin, end) {
  struct bytes stale = {0};
  start_with_summaries();
  append_uncommitted(1);
  struct fake_files *copy = fake_files_copy(s.fake, 2);
  rounds(3);
  assert_true(fake_files_content(s.fake, FIRST_SUMMARY, &stale));
  end(state);
  s.disk = NULL;
  s.fake = copy;
  s.files = *fake_files_table(copy);
  s.options.tag_of = NULL;
  start();
  next_term();
  rounds(3);
  fake_files_put(s.fake, FIRST_SUMMARY, stale.data, stale.n);
  assert_int_equal(check_tags(), s.last);
  bytes_close(&stale);
}

TEST_WITH(a_quiet_node_makes_missing_and_damaged_summaries, begin, end) {
  rounds(4);
  fake_files_put(s.fake, FIRST_SUMMARY, "damage", 6);
  start_with_summaries();
  for (int i = 0; i < ROUND; i++) {
    append_uncommitted(1);
    wait_for(1000);
  }
  assert_int_equal(check_tags(), s.last);

  for (int i = 0; i < 4 * ROUND; i++) wait_for(1000);
  assert_in_range(check_tags(), ROUND, ROUND + 2);
  assert_int_equal(s.measures.bytes, contents().bytes);
}

static size_t count_summaries(void) {
  uint64_t *numbers;
  size_t n;
  assert_int_equal(history_list_kept(&s.files, HISTORY_SUMMARY, &numbers, &n, &s.fault), 0);
  free(numbers);
  return n;
}

TEST_WITH(a_summary_goes_with_its_segment, begin, end) {
  start_with_summaries();
  wait_for(0);
  rounds(3);
  fake_files_take(s.fake, "history/0000000000000002.log");
  start();
  assert_int_equal(tidy(), 0);
  assert_false(fake_files_exists(s.fake, "history/summary-0000000000000002"));

  assert_true(count_summaries() > 0);
  assert_int_equal(history_forget(s.disk, s.last, &s.fault), 0);
  assert_int_equal(count_summaries(), 0);

  rounds(3);
  assert_true(count_summaries() > 0);
  wait_for(0);
  wait_for(HOUR_MS);
  assert_int_equal(count_summaries(), 0);
  wait_for(0);
  assert_int_equal(s.measures.bytes, contents().bytes);
}

/* ---- Bounds ---- */

TEST_WITH(a_base_stays_until_its_successor_is_old_enough, begin, end) {
  wait_for(0);
  rounds(2);
  const uint64_t first_ms = s.wall_ms;
  wait_for(100ull * HOUR_MS);
  rounds(1);
  wait_for(HOUR_MS - 1);
  assert_string_equal(ranges(), "12-18");
  assert_int_equal(s.measures.since_ms, first_ms);
  assert_int_equal(commit(), 0); /* a node that stops notes the end of its quiet time */
  start();
  wait_for(0);
  assert_string_equal(ranges(), "12-18");
  assert_int_equal(s.measures.since_ms, first_ms);
  wait_for(1);
  assert_string_equal(ranges(), "18-18");
  assert_int_equal(s.measures.limit, HISTORY_NOT_LIMITED);
  assert_true(contents().bytes < 1024);
}

TEST_WITH(setting_the_clock_deletes_nothing, begin, end) {
  wait_for(0);
  rounds(2);
  s.wall_ms += 1000ull * HOUR_MS;
  wait_for(1000);
  assert_string_equal(ranges(), "0-12");
}

TEST_WITH(a_start_with_a_wrong_clock_deletes_nothing, begin, end) {
  wait_for(0);
  rounds(2);
  wait_for(HOUR_MS / 2);
  assert_int_equal(commit(), 0);
  for (int i = 0; i < 2; i++) { /* the second start finds notes with the wrong time */
    s.wall_ms += i == 0 ? 48ull * HOUR_MS : -48ull * HOUR_MS;
    start();
    assert_int_equal(commit(), 0);
    wait_for(0);
    assert_string_equal(ranges(), "0-12");
  }
  wait_for(HOUR_MS / 2);
  assert_string_equal(ranges(), "12-12");
}

/* The bound has room for two rounds. The bulk change is entry 13, and four rounds begin with it. */
static void exceed_the_bound_after_a_bulk_change(void) {
  s.options.history_bytes = 8 * SEGMENT_BYTES;
  start();
  wait_for(0);
  rounds(2);
  s.bulk = (struct bulk_range){13, 13};
  rounds(4);
  wait_for(0);
  assert_string_equal(ranges(), "12-36");
}

TEST_WITH(the_moment_before_a_bulk_change_stays_until_it_is_old, begin, end) {
  exceed_the_bound_after_a_bulk_change();
  start();
  wait_for(0);
  wait_for(HOUR_MS - 1);
  assert_string_equal(ranges(), "12-36");
  wait_for(1);
  assert_string_equal(ranges(), "36-36");
  assert_int_equal(s.measures.lost_revision, 0);
}

TEST_WITH(the_loss_of_that_moment_is_reported, begin, end) {
  exceed_the_bound_after_a_bulk_change();
  const uint64_t tenth = (s.measures.bytes - s.measures.bytes_max) / 2; /* less than the excess */
  for (uint64_t lack = 0; lack <= 1; lack++) {
    const struct disk_sample small_disk = {s.now_ms, s.wall_ms, 10 * tenth, tenth - lack, false};
    disk_maintain_history(s.disk, &small_disk, &s.measures, &s.warning);
    assert_int_equal(tidy(), 0);
    assert_string_equal(ranges(), lack == 0 ? "12-36" : "24-36");
    assert_int_equal(s.measures.lost_revision, lack == 0 ? 0 : 12);
  }
  wait_for(HOUR_MS);
  assert_int_equal(s.measures.lost_revision, 0);
}

TEST_WITH(the_undo_of_a_bulk_change_needs_only_the_snapshot_before_it, begin, end) {
  s.image_bytes = LARGE_IMAGE_BYTES; /* such a snapshot is otherwise kept every third round */
  wait_for(0);
  rounds(1);
  s.bulk = (struct bulk_range){8, 8};
  rounds(2);
  const struct disk_sample tight = {s.now_ms, s.wall_ms, DISK_BYTES, (UINT64_C(1) << 30) - 1, false};
  disk_maintain_history(s.disk, &tight, &s.measures, &s.warning);
  assert_int_equal(tidy(), 0);
  assert_string_equal(ranges(), "6-18");
  assert_int_equal(s.measures.lost_revision, 0);
}

TEST_WITH(the_bytes_are_bounded, begin, end) {
  s.options.history_bytes = 8 * SEGMENT_BYTES;
  start();
  for (int i = 0; i < 8; i++) {
    rounds(1);
    assert_true(contents().bytes <= s.options.history_bytes);
  }
  wait_for(0);
  assert_string_equal(ranges(), "36-48");
  assert_int_equal(s.measures.limit, HISTORY_LIMITED_BY_BYTES);
  assert_int_equal(s.measures.bytes, contents().bytes);
}

TEST_WITH(snapshots_within_one_segment_are_not_kept, begin, end) {
  disk_free(s.disk);
  s.disk = NULL;
  s.options.segment_bytes = 64 * SEGMENT_BYTES;
  start();
  rounds(5);
  assert_string_equal(ranges(), "0-30");
  assert_true(contents().bytes < ENTRY_BYTES);
}

/* Returns the indexes of the snapshots in the history, each with a space before it. */
static const char *kept_snapshots(void) {
  static char text[256];
  char name[FILES_NAME_BYTES_MAX];
  text[0] = '\0';
  for (int index = 1, n = 0; index <= (int)s.last; index++) {
    history_name(HISTORY_SNAPSHOT, (uint64_t)index, name);
    if (fake_files_exists(s.fake, name)) n += snprintf(text + n, sizeof text - (size_t)n, " %d", index);
  }
  return text;
}

TEST_WITH(a_snapshot_is_kept_after_twice_its_size_in_log, begin, end) {
  s.image_bytes = LARGE_IMAGE_BYTES;
  rounds(9);
  assert_string_equal(kept_snapshots(), " 18 36");
  assert_string_equal(ranges(), "0-54");
}

TEST_WITH(a_snapshot_is_kept_after_a_quarter_of_the_period, begin, end) {
  s.image_bytes = LARGE_IMAGE_BYTES;
  wait_for(0);
  for (int i = 0; i < 13; i++) {
    wait_for(HOUR_MS / 8);
    rounds(1);
  }
  assert_string_equal(kept_snapshots(), " 24 36 48 60 72");
  assert_string_equal(ranges(), "24-78");
}

TEST_WITH(a_snapshot_is_kept_after_a_gap, begin, end) {
  for (int restarts = 0; restarts <= 1; restarts++) {
    end(state);
    begin(state);
    s.image_bytes = LARGE_IMAGE_BYTES;
    append_uncommitted(1); /* so the gap is within the first segment */
    assert_int_equal(commit(), 0);
    assert_int_equal(snapshot(10), 0);
    if (restarts) start();
    rounds(3);
    assert_string_equal(kept_snapshots(), " 10");
    assert_string_equal(ranges(), "0-1 10-28");
  }
}

TEST_WITH(a_small_bound_leaves_the_last_snapshot_and_its_log, begin, end) {
  s.image_bytes = LARGE_IMAGE_BYTES;
  s.options.history_bytes = 9 * SEGMENT_BYTES;
  start();
  for (int i = 0; i < 10; i++) {
    rounds(1);
    assert_true(strtoull(ranges(), NULL, 10) <= s.last - ROUND);
  }
}

TEST_WITH(a_margin_of_the_disk_stays_free, begin, end) {
  const uint64_t margin = UINT64_C(1) << 30;
  rounds(4);
  maintain(0, margin);
  assert_string_equal(ranges(), "0-24");
  maintain(1000, margin - 4 * SEGMENT_BYTES);
  assert_string_equal(ranges(), "12-24");
  assert_int_equal(s.measures.limit, HISTORY_LIMITED_BY_DISK);
  assert_int_equal(s.measures.bytes_max, UINT64_C(4) << 30);
}

/* The disk is just large enough for a node without a history, and for the newest notes. */
TEST_WITH(the_history_shrinks_on_a_full_disk, begin, end) {
  for (int copies_on_write = 0; copies_on_write < 2; copies_on_write++) {
    uint64_t room = 0;
    for (bool fits = false; !fits; room += FAKE_BLOCK_BYTES) {
      end(state);
      begin(state);
      s.options.history_ms = 0;
      start();
      assert_int_equal(tidy(), 0);
      if (copies_on_write) fake_files_copy_on_write(s.fake);
      fake_files_set_room(s.fake, room);
      fits = try_rounds(3) == 0 && !disk_image_refused(s.disk);
    }
    for (uint64_t more = 0; more < 12 * SEGMENT_BYTES; more += FAKE_BLOCK_BYTES) {
      end(state);
      begin(state);
      if (copies_on_write) fake_files_copy_on_write(s.fake);
      rounds(6);
      fake_files_set_room(s.fake, room + more);
      rounds(6);
      assert_false(disk_image_refused(s.disk));
      fake_files_set_room(s.fake, fake_files_used(s.fake));
      start();
      ranges();
    }
  }
}

TEST_WITH(a_node_whose_disk_is_full_notes_a_gap, begin, end) {
  struct history_note *notes;
  size_t n;
  rounds(1);
  fake_files_set_room(s.fake, 0);
  while (append() == 0) continue;
  assert_int_equal(history_read_notes(&s.files, &notes, &n, &s.fault), 0);
  assert_true(notes[n - 1].has_gap);
  free(notes);
}

/* Under writes that never pause, steps come by the bytes written, and not by the number of files. */
TEST_WITH(one_step_of_tidying_takes_several_files, begin, end) {
  bool is_done;
  append_uncommitted(ROUND);
  assert_int_equal(snapshot(s.last), 0);
  assert_int_equal(disk_tidy_step(s.disk, 2 << 20, &is_done, &s.fault), 0);
  assert_true(is_done);
}

TEST_WITH(turning_it_off_deletes_it, begin, end) {
  rounds(3);
  s.options.history_ms = 0;
  start();
  rounds(1);
  wait_for(0);
  assert_int_equal(contents().files_n, 0);
  assert_int_equal(s.measures.seconds, 0);
  assert_string_equal(ranges(), "24-24");
}

TEST_WITH(erasing_keeps_later_bases_and_survives_a_power_cut, begin, end) {
  rounds(4);
  assert_int_equal(s.files.sync_directory(s.files.context, ""), 0);
  assert_int_equal(s.files.sync_directory(s.files.context, HISTORY_FOLDER), 0);
  fake_files_fail(s.fake, FAKE_BIT(FAKE_REMOVE), 0, -EIO);
  assert_int_equal(history_forget(s.disk, 11, &s.fault), CORACLE_EIO);
  assert_int_equal(history_forget(s.disk, 11, &s.fault), 0);
  assert_string_equal(ranges(), "12-24");
  disk_free(s.disk);
  s.disk = NULL;
  fake_files_cut_power(s.fake, FAKE_LOSE_ALL);
  assert_false(fake_files_exists(s.fake, "history/0000000000000001.log"));
  assert_false(fake_files_exists(s.fake, "history/0000000000000006.snapshot"));
}

/* ---- Faults ---- */

TEST_WITH(another_identity_has_another_history, begin, end) {
  struct batch *batch = batch_new();
  rounds(3);
  s.commit.id = 2;
  batch_add_identity(batch, s.commit.id, s.commit.cluster);
  assert_int_equal(disk_write(s.disk, batch, &s.fault), 0);
  batch_free(batch);
  assert_string_equal(ranges(), "");
  s.last = 0;
  next_term();
  rounds(2);
  assert_string_equal(ranges(), "0-12");
  assert_false(fake_files_exists(s.fake, "history/0000000000000001.log"));
}

TEST_WITH(a_restored_copy_drops_the_history_of_its_future, begin, end) {
  size_t n;
  rounds(1);
  struct fake_files *copy = fake_files_copy(s.fake, 2);
  rounds(3);
  char **names = fake_files_names(s.fake, &n);
  for (size_t i = 0; i < n; i++) {
    struct bytes content = {0};
    if (strncmp(names[i], "history/", 8) == 0 && fake_files_content(s.fake, names[i], &content))
      fake_files_put(copy, names[i], content.data, content.n);
    bytes_close(&content);
    free(names[i]);
  }
  free(names);
  end(state);
  s.disk = NULL;
  s.fake = copy;
  s.files = *fake_files_table(copy);
  start();
  assert_int_equal(tidy(), 0);
  assert_string_equal(ranges(), "0-6");
}

TEST_WITH(damage_costs_only_a_part_of_the_history, begin, end) {
  static const struct {
    const char *name;
    uint64_t offset;
    const char *left;
  } cases[] = {
      {"history/0000000000000005.log", 20, "0-8 12-24"}, {"history/0000000000000005.log", 5000, "0-9 12-24"},
      {"history/0000000000000006.snapshot", 20, "0-24"}, {"history/0000000000000006.snapshot", 2000, "0-24"},
      {"history/0000000000000001.times", 20, "0-24"},    {"history/0000000000000001.times", 100, "0-24"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    end(state);
    begin(state);
    rounds(4);
    fake_files_flip(s.fake, cases[i].name, cases[i].offset, 0x10);
    assert_string_equal(ranges(), cases[i].left);
    assert_non_null(strstr(contents().damage.text, cases[i].name));
    start();
    rounds(1);
    assert_non_null(strstr(ranges(), "-30"));
  }
}

static int refusing_open(void *context, const char *name, enum files_mode mode) {
  return strstr(name, "history") != NULL ? -EIO : fake_files_table(s.fake)->open(context, name, mode);
}

static int refusing_rename(void *context, const char *from, const char *to) {
  return strstr(to, "history") != NULL ? -EIO : fake_files_table(s.fake)->rename(context, from, to);
}

static int refusing_remove(void *context, const char *name) {
  return strstr(name, "history") != NULL ? -EIO : fake_files_table(s.fake)->remove(context, name);
}

TEST_WITH(a_folder_that_takes_no_files_has_no_reach, begin, end) {
  s.files.rename = refusing_rename;
  rounds(1);
  s.wall_ms += 5000;
  rounds(1);
  wait_for(0);
  assert_int_equal(s.measures.since_ms, s.wall_ms);
}

TEST_WITH(a_snapshot_is_kept_after_a_lost_segment, begin, end) {
  s.image_bytes = LARGE_IMAGE_BYTES;
  rounds(1);
  s.files.rename = refusing_rename;
  rounds(1);
  s.files = *fake_files_table(s.fake);
  rounds(2);
  assert_non_null(strstr(ranges(), " 12-24"));
}

TEST_WITH(errors_in_the_folder_only_cause_a_warning, begin, end) {
  rounds(2);
  s.files.open = refusing_open;
  s.files.rename = refusing_rename;
  s.files.remove = refusing_remove;
  rounds(2);
  wait_for(0);
  assert_non_null(strstr(s.warning.text, "cannot rename a file to history/"));
  assert_false(fake_files_exists(s.fake, "log/0000000000000008"));
  wait_for(HOUR_MS);
  start();
  rounds(1);
}

/* The run moves files, trims them, and restarts. It ends at each of its changes to the disk in turn. */
TEST_WITH(no_crash_loses_an_entry, begin, end) {
  enum { KILL = FAKE_RANDOM + 1 };
  bool has_crashed = true;
  for (uint64_t changes = 0; has_crashed; changes++) {
    struct disk_found found;
    end(state);
    begin(state);
    s.options.history_bytes = 5 * SEGMENT_BYTES;
    start_with_summaries();
    fake_files_crash_after(s.fake, changes);
    for (int i = 0; i < 2 && s.disk != NULL && try_rounds(2) == 0; i++) {
      disk_free(s.disk);
      s.disk = NULL;
      if (disk_open(&s.files, &s.options, &s.disk, &found, &s.fault) == 0) disk_found_close(&found);
    }
    has_crashed = fake_files_has_crashed(s.fake);
    disk_free(s.disk);
    s.disk = NULL;
    const struct scene crashed = s;
    for (int loss = FAKE_LOSE_ALL; loss <= KILL; loss++) {
      s = crashed;
      s.fake = fake_files_copy(crashed.fake, changes);
      s.files = *fake_files_table(s.fake);
      if (loss != KILL) fake_files_cut_power(s.fake, (enum fake_loss)loss);
      ranges();
      check_tags();
      s.options.history_bytes = 0;
      start();
      assert_true(s.last >= crashed.last);
      rounds(1);
      assert_int_equal(strtoull(strrchr(ranges(), '-') + 1, NULL, 10), s.last);
      if (loss == KILL) assert_null(strchr(ranges(), ' '));
      end(state);
    }
    s = crashed;
  }
}
