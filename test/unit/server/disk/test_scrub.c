/* Goal: the scrub finds any damage and nothing else, and its repairs lose nothing, whenever they are cut
 * short. Method: a node's disk on simulated files, with one of each kind. The test plays the node's part. */
#include "disk/internal.h"
#include "fake_files.h"

#include <errno.h>
#include <stdlib.h>

#include "unit.h"

enum {
  SEGMENT_BYTES = 8192,
  ENTRY_BYTES = 3000, /* two in a segment */
  INTERVAL_MS = 3600 * 1000,
  STEP_MS = 100,
  STEPS_MAX = 2000,
};

static struct scene {
  struct fake_files *fake;
  struct disk_options options;
  struct disk *disk;
  struct disk_fault fault;
  struct scrub_measures measures;
  struct bytes log; /* the scrub's lines */
  uint64_t sequence, last, committed, now_ms;
  size_t image_bytes;
} s;

/* ---- The node ---- */

static int write_batch(const struct coracle_raft_persist *persist, bool begins_segment) {
  struct batch *batch = batch_new();
  batch_add(batch, ++s.sequence, persist, true);
  if (begins_segment) batch_begin_segment(batch);
  int error = disk_write(s.disk, batch, &s.fault);
  batch_free(batch);
  return error;
}

static int append(size_t bytes) {
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, bytes);
  entry->index = ++s.last;
  entry->term = 1;
  memset(entry->data, 'x', bytes);
  const int error = write_batch(&(struct coracle_raft_persist){.entries = &entry, .entries_n = 1}, false);
  coracle_raft_entry_unref(entry);
  return error;
}

static void commit(void) {
  const struct disk_commit commit = {.id = 1, .index = s.committed = s.last, .term = 1};
  disk_note_time(s.disk, &(struct disk_note){.commit = commit, .time_ms = s.now_ms});
  assert_int_equal(disk_note_commit(s.disk, &commit, &s.fault), 0);
}

static int snapshot(void) {
  static const uint8_t image[3 * SNAPSHOT_BLOCK_BYTES] = {1};
  const struct coracle_raft_snapshot of = {.index = s.committed,
                                           .term = 1,
                                           .bytes = s.image_bytes,
                                           .configuration_index = 1,
                                           .configuration = {1, {{.id = 1, .voter = true}}}};
  const struct coracle_raft_persist persist = {
      .chunk = {.snapshot = &of, .data = image, .n = s.image_bytes, .installs = true, .keep_log = true}};
  return write_batch(&persist, false);
}

static void write_entries(int n) {
  for (int i = 0; i < n; i++) {
    assert_int_equal(append(ENTRY_BYTES), 0);
    commit();
    assert_int_equal(disk_tidy(s.disk, &s.fault), 0);
  }
}

static void compact(void) {
  assert_int_equal(snapshot(), 0);
  assert_int_equal(disk_tidy(s.disk, &s.fault), 0);
}

/* Returns the log's last index, or 0 if the directory is refused. */
static uint64_t start(void) {
  struct disk_found found;
  s.options.salt_seed++;
  s.measures = (struct scrub_measures){0};
  s.disk = NULL;
  if (disk_open(fake_files_table(s.fake), &s.options, &s.disk, &found, &s.fault) != 0) return 0;
  const uint64_t last = found.last_index;
  disk_found_close(&found);
  return last;
}

static uint64_t cut_power_and_start(enum fake_loss loss) {
  disk_free(s.disk);
  fake_files_cut_power(s.fake, loss);
  return start();
}

static void begin_empty(uint64_t seed, uint64_t segment_bytes) {
  s = (struct scene){.fake = fake_files_new(seed),
                     .options = {.fresh_id = 1,
                                 .segment_bytes = segment_bytes,
                                 .trailing_bytes = segment_bytes,
                                 .history_ms = INTERVAL_MS,
                                 .scrub_interval_ms = INTERVAL_MS},
                     .image_bytes = ENTRY_BYTES,
                     .now_ms = 1};
  fake_files_put(s.fake, "lock", "", 0);
  start();
  assert_int_equal(write_batch(&(struct coracle_raft_persist){.vote_changed = true, .term = 1}, false), 0);
}

/* Makes a directory with every kind of file. An idle one has no entry after its snapshot. */
static void begin(uint64_t seed, bool is_idle) {
  const struct coracle_raft_persist lacking = {.acknowledged_changed = true,
                                               .acknowledged = {.index = 99, .term = 1}};
  begin_empty(seed, SEGMENT_BYTES);
  for (int round = 0; round < 2; round++) {
    write_entries(5);
    compact();
  }
  if (!is_idle) write_entries(3);
  assert_int_equal(write_batch(&lacking, false), 0);
}

static void end(void) {
  disk_free(s.disk);
  fake_files_free(s.fake);
  bytes_close(&s.log);
}

/* One step of the scrub, and then what node/repair.c and the disk's thread do. */
static int step(void) {
  s.measures = disk_scrub_step(s.disk, s.now_ms += STEP_MS);
  for (struct disk_fault line; disk_scrub_next_line(s.disk, &line);) bytes_printf(&s.log, "%s\n", line.text);
  const struct disk_space space = disk_get_space(s.disk);
  int error = 0;
  if (space.repair_needs_segment && space.repair_index == 0)
    error = write_batch(NULL, true);
  else if (space.repair_index != 0 && space.repair_index <= s.committed)
    error = snapshot();
  bool is_done = false;
  while (error == 0 && !is_done) error = disk_tidy_step(s.disk, SEGMENT_BYTES, &is_done, &s.fault);
  return error == CORACLE_EFULL ? 0 : error;
}

/* Runs a whole pass, and a few more steps for its repairs. It ends early at a crash. */
static void scrub(void) {
  const uint64_t passes = s.measures.passes;
  int error = step();
  s.now_ms += INTERVAL_MS;
  for (int i = 0, after = 0; error == 0 && after < 5 && !fake_files_has_crashed(s.fake); i++) {
    assert_true(i < STEPS_MAX);
    error = step();
    after += s.measures.passes > passes;
  }
  assert_true(error == 0 || fake_files_has_crashed(s.fake));
}

/* ---- Damage ---- */

static const char *const names[] = {"meta-1",
                                    "meta-2",
                                    "commit",
                                    "acknowledged",
                                    "log/spare",
                                    "log/0000000000000004", /* a trailing one */
                                    "log/0000000000000005",
                                    "log/0000000000000007", /* the newest, unless the node is idle */
                                    "snapshot/000000000000000a",
                                    "history/0000000000000001.log",
                                    "history/0000000000000003.log",
                                    "history/0000000000000005.snapshot",
                                    "history/0000000000000001.times"};
enum { NAMES_N = sizeof names / sizeof *names };
#define NEWEST "log/0000000000000007"
#define SNAPSHOT "snapshot/000000000000000a"

enum harm { FLIP, ZERO, CUT, DELETE, HARMS_N };

/* Returns false if that changes nothing. */
static bool harm(const char *name, enum harm kind) {
  struct bytes content = {0};
  if (!fake_files_content(s.fake, name, &content)) return false;
  const bool changes = kind != ZERO || !is_all_zero(content.data, content.n);
  if (kind == FLIP) fake_files_flip(s.fake, name, content.n / 2, 4);
  for (size_t i = 0; kind == ZERO && i < content.n; i++)
    if (content.data[i] != 0) fake_files_flip(s.fake, name, i, content.data[i]);
  if (kind == CUT) fake_files_put(s.fake, name, content.data, content.n / 2);
  if (kind == DELETE) fake_files_take(s.fake, name);
  bytes_close(&content);
  return changes;
}

/* Returns the number of ranges. */
static size_t assert_history_is_sound(void) {
  struct history *history;
  assert_int_equal(history_open(fake_files_table(s.fake), 0, &history, &s.fault), 0);
  const struct history_contents contents = *history_contents(history);
  assert_int_equal(contents.damaged_n, 0);
  assert_int_equal(contents.ranges[contents.ranges_n - 1].last, s.committed);
  history_free(history);
  return contents.ranges_n;
}

static void assert_repaired(uint64_t n) {
  scrub();
  scrub();
  if (s.measures.repaired_n != n || s.measures.damaged_n != 0)
    fail_msg("%d repairs were expected, but the log is:\n%s", (int)n, bytes_text(&s.log));
  assert_history_is_sound();
  assert_int_equal(cut_power_and_start(FAKE_LOSE_NONE), s.last);
}

/* ---- Tests ---- */

TEST(each_harm_to_each_file_is_repaired) {
  for (int is_idle = 0; is_idle < 2; is_idle++)
    for (size_t i = 0; i < NAMES_N; i++)
      for (enum harm kind = FLIP; kind < HARMS_N; kind++) {
        const bool deletes_history = kind == DELETE && strstr(names[i], ".times") != NULL;
        begin(1, is_idle);
        assert_true(is_idle || fake_files_exists(s.fake, names[i]));
        if (!deletes_history && harm(names[i], kind)) {
          assert_repaired(1);
          assert_non_null(strstr(bytes_text(&s.log), names[i]));
        }
        end();
      }
}

TEST(all_files_at_once_are_repaired) {
  begin(1, false);
  for (size_t i = 0; i < NAMES_N; i++) harm(names[i], FLIP);
  assert_repaired(NAMES_N);
  end();
}

TEST(a_flip_anywhere_in_a_segment_is_found) {
  for (uint64_t offset = 0; offset < SEGMENT_BYTES; offset += offset / 8 == 446 ? 1 : 53) {
    begin_empty(1, SEGMENT_BYTES);
    write_entries(1); /* its frame ends with the bytes 3,574 to 3,583 */
    fake_files_flip(s.fake, "log/0000000000000001", offset, 1);
    assert_repaired(1);
    end();
  }
}

TEST(a_flip_in_unused_space_costs_no_history) {
  static const char *const segments[] = {NEWEST, "log/0000000000000005", "history/0000000000000002.log"};
  for (size_t i = 0; i < sizeof segments / sizeof *segments; i++) {
    struct segment_scan scan;
    for (int place = 0; place < 3; place++) {
      begin(1, false);
      assert_int_equal(segment_read(fake_files_table(s.fake), segments[i], NULL, &scan, &s.fault), 0);
      const uint64_t offsets[] = {SEGMENT_FRAMES_OFFSET - 1, scan.end, SEGMENT_BYTES - 1};
      assert_true(scan.end < SEGMENT_BYTES);
      fake_files_flip(s.fake, segments[i], offsets[place], 1);
      scrub();
      assert_true(fake_files_exists(s.fake, segments[i]));
      write_entries(5);
      compact();
      scrub();
      assert_int_equal(assert_history_is_sound(), 1);
      assert_int_equal(cut_power_and_start(FAKE_LOSE_ALL), s.last);
      end();
    }
  }
}

TEST(unused_space_that_cannot_be_cleared_gets_the_ordinary_repair) {
  begin(1, false);
  fake_files_flip(s.fake, NEWEST, SEGMENT_BYTES - 1, 1);
  fake_files_fail(s.fake, FAKE_BIT(FAKE_WRITE), 0, -EIO);
  assert_repaired(1);
  assert_non_null(strstr(bytes_text(&s.log), "a new snapshot has replaced it"));
  end();
}

static void zero_last_frames(void) {
  struct bytes content = {0};
  fake_files_content(s.fake, NEWEST, &content);
  for (size_t i = SEGMENT_FRAMES_OFFSET; i < content.n; i++)
    if (content.data[i] != 0) fake_files_flip(s.fake, NEWEST, i, content.data[i]);
  bytes_close(&content);
}

/* A start would take that for a torn write, and lose the entry. */
TEST(a_zeroed_last_frame_is_damage) {
  begin(1, false);
  zero_last_frames();
  assert_repaired(1);
  end();
}

TEST(a_crash_in_the_repair_of_zeroed_last_frames_never_prevents_the_start) {
  begin(1, false);
  zero_last_frames();
  const uint64_t unrepaired = cut_power_and_start(FAKE_LOSE_NONE);
  assert_in_range(unrepaired, 1, s.last - 1);
  end();
  for (int cuts_power = 0; cuts_power < 2; cuts_power++)
    for (uint64_t changes = 0, has_crashed = true; has_crashed; changes++) {
      begin(changes + 1, false);
      zero_last_frames();
      fake_files_crash_after(s.fake, changes);
      scrub();
      has_crashed = fake_files_has_crashed(s.fake);
      const uint64_t last = cut_power_and_start(cuts_power ? FAKE_RANDOM : FAKE_LOSE_NONE);
      if (last != s.last && (last != unrepaired || !has_crashed))
        fail_msg("crash after %d changes: %s", (int)changes, s.fault.text);
      end();
    }
}

TEST(a_busy_log_leaves_its_damaged_segment_before_the_snapshot) {
  begin_empty(1, SEGMENT_BYTES);
  assert_int_equal(append(1), 0);
  fake_files_flip(s.fake, "log/0000000000000001", SEGMENT_FRAMES_OFFSET, 4);
  scrub();
  assert_int_equal(append(1), 0);
  const struct disk_space space = disk_get_space(s.disk);
  assert_true(space.repair_needs_segment && space.repair_index == 0);
  commit();
  assert_repaired(1);
  end();
}

TEST(a_crash_at_any_step_of_a_repair_makes_nothing_worse) {
  for (int is_idle = 0; is_idle < 2; is_idle++)
    for (size_t i = 0; i < NAMES_N; i++)
      for (uint64_t changes = 0, has_crashed = true; has_crashed; changes++) {
        struct disk_found found;
        struct disk *reader;
        begin(changes + 1, is_idle);
        harm(names[i], FLIP);
        const bool could_start =
            disk_read(fake_files_table(s.fake), &s.options, &reader, &found, &s.fault) == 0;
        if (could_start) disk_found_close(&found);
        if (could_start) disk_free(reader);
        fake_files_crash_after(s.fake, changes);
        scrub();
        has_crashed = fake_files_has_crashed(s.fake);
        const uint64_t last = cut_power_and_start(changes % 2 == 0 ? FAKE_RANDOM : FAKE_LOSE_NONE);
        if (last != s.last && (last != 0 || could_start || !has_crashed))
          fail_msg("%s, crash after %d changes: %s", names[i], (int)changes, s.fault.text);
        if (last != 0) {
          commit();
          scrub();
          assert_history_is_sound();
        }
        end();
      }
}

TEST(a_repair_is_followed_by_a_pass_over_the_files_that_it_has_retired) {
  begin(1, false);
  harm(SNAPSHOT, FLIP);
  harm(NEWEST, DELETE);
  assert_true(disk_scrub_missing_files(s.disk));
  for (int i = 0; i < STEPS_MAX; i++) assert_int_equal(step(), 0); /* less than any interval */
  assert_int_equal(s.measures.repaired_n, 2);
  assert_history_is_sound();
  end();
}

TEST(a_repair_waits_for_the_commit) {
  begin(1, false);
  assert_int_equal(append(1), 0);
  fake_files_flip(s.fake, NEWEST, SEGMENT_FRAMES_OFFSET, 4);
  scrub();
  assert_int_equal(s.measures.damaged_n, 1);
  assert_int_equal(disk_get_space(s.disk).repair_index, s.last);
  commit();
  assert_repaired(1);
  end();
}

TEST(a_full_disk_delays_only_the_repairs_that_need_space) {
  begin(1, false);
  s.image_bytes = SNAPSHOT_BLOCK_BYTES; /* more than the history can free */
  fake_files_set_room(s.fake, fake_files_used(s.fake));
  harm("meta-1", ZERO);
  harm(SNAPSHOT, FLIP);
  scrub();
  assert_int_equal(s.measures.repaired_n, 1);
  assert_int_equal(s.measures.damaged_n, 1);
  assert_true(fake_files_exists(s.fake, SNAPSHOT));
  fake_files_set_room(s.fake, UINT64_MAX);
  assert_repaired(2);
  end();
}

TEST(a_read_error_is_damage) {
  for (uint64_t reads = 0, has_failed = true; has_failed; reads++) {
    begin(1, false);
    fake_files_fail(s.fake, FAKE_BIT(FAKE_READ), reads, -EIO);
    scrub();
    has_failed = fake_files_failed(s.fake) > 0;
    if (has_failed) assert_repaired(1);
    end();
  }
}

TEST(a_lack_of_descriptors_is_no_damage) {
  begin(1, false);
  fake_files_fail_randomly(s.fake, FAKE_BIT(FAKE_OPEN), 1, -EMFILE);
  scrub();
  fake_files_fail_randomly(s.fake, FAKE_BIT(FAKE_OPEN), 0, 0);
  assert_repaired(0);
  end();
}

TEST(a_damaged_segment_of_the_history_leaves_a_gap) {
  begin(1, false);
  harm("history/0000000000000002.log", FLIP);
  scrub();
  assert_false(fake_files_exists(s.fake, "history/0000000000000002.log"));
  assert_true(fake_files_exists(s.fake, "history/0000000000000001.log"));
  assert_true(assert_history_is_sound() > 1);
  end();
}

TEST(a_damaged_note_costs_no_other_note) {
  struct history_note *notes;
  size_t n;
  begin(1, false);
  harm("history/0000000000000001.times", FLIP);
  scrub();
  assert_int_equal(history_read_notes(fake_files_table(s.fake), &notes, &n, &s.fault), 0);
  assert_int_equal(n, s.last - 1);
  free(notes);
  end();
}

TEST(a_torn_frame_is_no_damage) {
  for (uint64_t seed = 1; seed <= 20; seed++) {
    begin(seed, false);
    fake_files_crash_after(s.fake, 1); /* at the frame's sync */
    assert_int_not_equal(append(ENTRY_BYTES), 0);
    s.last = cut_power_and_start(FAKE_RANDOM);
    scrub();
    write_entries(5);
    compact(); /* the segment is in the history now */
    assert_repaired(0);
    end();
  }
}

/* Frames and snapshots take several steps each, and the node changes its files between any two steps. */
TEST(writes_and_compaction_are_no_damage) {
  struct random dice = {.state = 7};
  begin_empty(1, 4 * SCRUB_STEP_BYTES);
  s.options.history_bytes = 16 * SCRUB_STEP_BYTES;
  s.image_bytes = 2 * SNAPSHOT_BLOCK_BYTES;
  cut_power_and_start(FAKE_LOSE_NONE);
  while (s.measures.passes < 12) {
    const uint64_t drawn = random_next(&dice) % 100;
    if (drawn < 50) assert_int_equal(append(1 + random_next(&dice) % (drawn < 5 ? 600000 : 9000)), 0);
    if (drawn < 50) commit();
    if (drawn < 3) compact();
    s.now_ms += INTERVAL_MS;
    assert_int_equal(step(), 0);
  }
  assert_repaired(0);
  end();
}

TEST(deleted_files_do_not_end_the_writer) {
  begin(1, false);
  harm("meta-1", DELETE);
  harm("meta-2", DELETE);
  harm("log/spare", DELETE);
  write_entries(4); /* two new segments, each with a write of a meta file */
  assert_int_equal(cut_power_and_start(FAKE_LOSE_ALL), s.last);
  end();
}

TEST(a_directory_that_is_being_emptied_is_left_alone) {
  begin(1, false);
  harm("lock", DELETE);
  harm("meta-1", DELETE);
  assert_false(disk_scrub_missing_files(s.disk));
  scrub();
  assert_false(fake_files_exists(s.fake, "meta-1"));
  end();
}

TEST(the_first_pass_comes_early_and_the_next_after_the_interval) {
  begin(1, false);
  assert_int_equal(step(), 0);
  assert_int_equal(disk_scrub_due_ms(s.disk), s.now_ms + SCRUB_FIRST_PASS_MS);
  const uint64_t begun_ms = (s.now_ms += SCRUB_FIRST_PASS_MS) + STEP_MS;
  while (s.measures.passes == 0) assert_int_equal(step(), 0);
  assert_int_equal(disk_scrub_due_ms(s.disk), begun_ms + INTERVAL_MS);
  s.options.scrub_interval_ms = 0;
  cut_power_and_start(FAKE_LOSE_NONE);
  assert_int_equal(disk_scrub_due_ms(s.disk), UINT64_MAX);
  end();
}
