/* Goal: every entry of the log can be read back while the node runs, after truncations, snapshots and a
 * restart too; damage gives an error and no wrong entry; a load reads little beside its entries. */
#include "disk/disk.h"

#include "base/random.h"
#include "fake_files.h"

#include <stdlib.h>

#include "unit.h"

enum { SEGMENT_BYTES = 512 * 1024, ENTRY_BYTES = 1000, ENTRIES_MAX = 4000, TERM_LAST = 1000 };

static struct fake_files *files;
static struct disk *disk;
static struct disk_fault fault;
static uint64_t terms[ENTRIES_MAX + 1], last, sequence, history_ms;

static void open_disk(void) {
  const struct disk_options options = {.fresh_id = 1,
                                       .segment_bytes = SEGMENT_BYTES,
                                       .trailing_bytes = SEGMENT_BYTES,
                                       .history_ms = history_ms};
  struct disk_found found;
  assert_int_equal(disk_open(fake_files_table(files), &options, &disk, &found, &fault), 0);
  disk_found_close(&found);
}

static void write_step(const struct coracle_raft_persist *persist) {
  struct batch *batch = batch_new();
  batch_add(batch, ++sequence, persist, persist->chunk.keep_log);
  assert_int_equal(disk_write(disk, batch, &fault), 0);
  assert_int_equal(disk_tidy(disk, &fault), 0);
  batch_free(batch);
}

static int make_disk(void **state) {
  (void)state;
  files = fake_files_new(1);
  last = 0;
  open_disk();
  write_step(&(struct coracle_raft_persist){.vote_changed = true, .term = TERM_LAST});
  return 0;
}

static int make_disk_with_history(void **state) {
  history_ms = 60000;
  return make_disk(state);
}

static int free_disk(void **state) {
  (void)state;
  history_ms = 0;
  disk_free(disk);
  fake_files_free(files);
  return 0;
}

static uint8_t filling(uint64_t index, uint64_t term) {
  return (uint8_t)(index * 7 + term);
}

/* One frame: the log is cut before `from`, and gets so many entries of that term. */
static void append(uint64_t from, size_t n, uint64_t term) {
  struct coracle_raft_entry *entries[100];
  for (size_t i = 0; i < n; i++) {
    entries[i] = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, ENTRY_BYTES);
    entries[i]->index = from + i;
    entries[i]->term = terms[from + i] = term;
    memset(entries[i]->data, filling(from + i, term), ENTRY_BYTES);
  }
  write_step(&(struct coracle_raft_persist){
      .truncate_from = from <= last ? from : 0, .entries = entries, .entries_n = n});
  for (size_t i = 0; i < n; i++) coracle_raft_entry_unref(entries[i]);
  last = from + n - 1;
}

/* An own snapshot keeps the log; the leader's here drops it. */
static void snapshot(uint64_t index, bool is_own) {
  const struct coracle_raft_snapshot of = {.index = index,
                                           .term = index <= last ? terms[index] : 1,
                                           .bytes = 1,
                                           .configuration_index = 1,
                                           .configuration = {1, {{.id = 1, .voter = true}}}};
  write_step(&(struct coracle_raft_persist){
      .chunk = {
          .snapshot = &of, .data = (const uint8_t *)"x", .n = 1, .installs = true, .keep_log = is_own}});
}

/* Returns how many entries came, each of which is as it was written; or the error. */
static int load(uint64_t index, size_t bytes_max) {
  const struct coracle_raft_position first = {.term = terms[index], .index = index};
  struct bytes loaded = {0};
  size_t n;
  const int error = disk_load(disk, first, bytes_max, &loaded, &fault);
  struct coracle_raft_entry **entries = disk_loaded_entries(slice_of_bytes(&loaded), &n);
  assert_true(error == 0 || n == 0);
  for (size_t i = 0; i < n; i++) {
    assert_int_equal(entries[i]->index, index + i);
    assert_int_equal(entries[i]->term, first.term);
    assert_int_equal(entries[i]->bytes, ENTRY_BYTES);
    assert_int_equal(entries[i]->data[ENTRY_BYTES - 1], filling(index + i, first.term));
    coracle_raft_entry_unref(entries[i]);
  }
  free(entries);
  bytes_close(&loaded);
  return error != 0 ? error : (int)n;
}

static void append_with_truncations(uint64_t until) {
  struct random random = {.state = 1};
  for (uint64_t term = 1; last < until;) {
    const bool truncates = last > 200 && random_below(&random, 10) == 0;
    term += truncates;
    append(last + 1 - (truncates ? random_below(&random, 200) : 0), 1 + random_below(&random, 60), term);
  }
}

TEST_WITH(every_entry_comes_back, make_disk, free_disk) {
  append_with_truncations(1500);
  for (int start = 0; start < 2; start++) {
    for (uint64_t index = 1; index <= last; index++) assert_in_range(load(index, 3 * ENTRY_BYTES), 1, 3);
    disk_free(disk);
    open_disk();
  }
}

TEST_WITH(a_load_begins_near_its_entry, make_disk, free_disk) {
  while (last < 400) append(last + 1, 1, 1);
  const uint64_t reads = fake_files_count(files, FAKE_BIT(FAKE_READ));
  assert_int_equal(load(400, SIZE_MAX), 1);
  assert_in_range(fake_files_count(files, FAKE_BIT(FAKE_READ)) - reads, 1, 2 * 66);
  assert_int_equal(load(1, SIZE_MAX), 400);
}

TEST_WITH(a_trailing_segment_stays_while_there_is_room, make_disk, free_disk) {
  while (last < 2000) append(last + 1, 50, 1); /* 500 in a segment */
  snapshot(1900, true);
  assert_int_equal(load(1000, 1), 0);
  assert_int_equal(load(1001, 1), 1);

  fake_files_set_room(files, fake_files_used(files));
  while (last < 2100) append(last + 1, 50, 1); /* the next spare finds none */
  assert_int_equal(load(1001, 1), 0);
  assert_int_equal(load(1501, 1), 1);
}

TEST_WITH(every_compacted_entry_comes_from_the_history, make_disk_with_history, free_disk) {
  append_with_truncations(1500);
  snapshot(last, true);
  for (int start = 0; start < 2; start++) {
    for (uint64_t index = 1; index <= last; index++) assert_int_equal(load(index, 1), 1);
    disk_free(disk);
    open_disk();
  }
}

TEST_WITH(a_load_from_the_history_reads_a_part_of_its_segment, make_disk_with_history, free_disk) {
  while (last < 1500) append(last + 1, 1, 1); /* nearly 500 frames in a segment, of two reads each */
  snapshot(last, true);
  const uint64_t reads = fake_files_count(files, FAKE_BIT(FAKE_READ));
  assert_int_equal(load(450, SIZE_MAX), 1);
  assert_in_range(fake_files_count(files, FAKE_BIT(FAKE_READ)) - reads, 1, 2 * 66 + 16);
}

TEST_WITH(the_history_gives_no_entry_of_another_term, make_disk_with_history, free_disk) {
  while (last < 1500) append(last + 1, 50, 1);
  snapshot(last, true);
  assert_int_equal(load(100, 1), 1);
  terms[100] = 2;
  assert_int_equal(load(100, 1), 0);
}

TEST_WITH(nothing_comes_of_a_log_that_was_dropped, make_disk, free_disk) {
  append(1, 50, 1);
  snapshot(80, false);
  last = 80;
  append(81, 10, 1);
  assert_int_equal(load(20, 1), 0);
  assert_int_equal(load(81, SIZE_MAX), 10);
}

TEST_WITH(damage_is_named_and_stops_no_write, make_disk, free_disk) {
  static const char segment[] = "log/0000000000000001";
  while (last < 600) append(last + 1, 100, 1);
  fake_files_flip(files, segment, 150 * ENTRY_BYTES, 1);
  assert_int_equal(load(1, SIZE_MAX), 100);
  assert_int_equal(load(101, SIZE_MAX), CORACLE_EDAMAGED);
  assert_non_null(strstr(fault.text, "log/0000000000000001 is damaged at offset "));
  assert_int_equal(load(201, SIZE_MAX), 300);
  fake_files_take(files, segment);
  assert_int_equal(load(201, SIZE_MAX), CORACLE_EDAMAGED);
  assert_string_equal(fault.text, "log/0000000000000001 is missing");
  append(last + 1, 1, 1);
  assert_int_equal(load(last, SIZE_MAX), 1);
}
