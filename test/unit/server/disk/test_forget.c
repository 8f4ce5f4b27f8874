/* Goal: once a forget is durable, no file holds anything that was written before it, and later entries are
 * intact. Method: a fake disk whose process is killed, or loses power, at each change in turn. The next
 * process finishes the forget as a node would. */
#include "disk/disk.h"

#include "fake_files.h"

#include <stdlib.h>

#include "unit.h"

enum { SEGMENT_BYTES = 1024, OLD_ENTRIES = 19, FORGET = 17, OWN_SNAPSHOT = 18, LEADERS_SNAPSHOT = 30 };
enum { DAY_MS = 24 * 3600 * 1000 };
static const char ERASED[] = "ada@example.org";

struct process {
  struct fake_files *files;
  uint64_t history_ms;
  struct disk *disk;
  struct disk_found found;
  struct disk_fault fault;
};

static void start(struct process *p) {
  const struct disk_options options = {.fresh_id = 1,
                                       .segment_bytes = SEGMENT_BYTES,
                                       .trailing_bytes = 100 * SEGMENT_BYTES,
                                       .history_ms = p->history_ms};
  assert_int_equal(disk_open(fake_files_table(p->files), &options, &p->disk, &p->found, &p->fault), 0);
}

static void end(struct process *p) {
  disk_found_close(&p->found);
  disk_free(p->disk);
}

static bool write_step(struct process *p, struct coracle_raft_persist persist) {
  struct batch *batch = batch_new();
  batch_add(batch, 1, &persist, persist.chunk.keep_log);
  const bool is_done = disk_write(p->disk, batch, &p->fault) == 0 && disk_tidy(p->disk, &p->fault) == 0;
  batch_free(batch);
  return is_done;
}

/* Asks after each step of tidying, as a node may. No request deletes a file while tidying has some left. */
static bool delete_the_past(struct process *p) {
  struct batch *batch = batch_new();
  enum forget_remainder remainder = FORGET_REMAINDER_TIDYING;
  bool is_tidy = false;
  int error = 0;
  batch_add_forget(batch, FORGET);
  while (error == 0 && remainder == FORGET_REMAINDER_TIDYING) {
    const uint64_t removed = fake_files_count(p->files, FAKE_BIT(FAKE_REMOVE));
    error = disk_write(p->disk, batch, &p->fault);
    remainder = disk_forget_remainder(p->disk);
    assert_true(is_tidy || fake_files_count(p->files, FAKE_BIT(FAKE_REMOVE)) <= removed + 2); /* of spares */
    if (error == 0) error = disk_tidy_step(p->disk, SEGMENT_BYTES, &is_tidy, &p->fault);
    if (error == CORACLE_EFULL && is_tidy) error = 0; /* no space for the spare */
  }
  batch_free(batch);
  return error == 0 && remainder == FORGET_REMAINDER_NONE;
}

static struct coracle_raft_entry *entry_of(uint64_t index, uint64_t term, const char *text) {
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, strlen(text));
  entry->index = index;
  entry->term = term;
  memcpy(entry->data, text, entry->bytes);
  return entry;
}

static bool write_snapshot(struct process *p, uint64_t index, uint64_t term, const char *image, bool is_own) {
  const struct coracle_raft_snapshot of = {.index = index,
                                           .term = term,
                                           .bytes = strlen(image),
                                           .configuration_index = 1,
                                           .configuration = {1, {{.id = 1, .voter = true}}}};
  const struct coracle_raft_persist persist = {.chunk = {.snapshot = &of,
                                                         .data = (const uint8_t *)image,
                                                         .n = strlen(image),
                                                         .installs = true,
                                                         .keep_log = is_own}};
  return write_step(p, persist);
}

/* The address is in the history, in a snapshot, in several segments, and in entries that will be truncated.
 */
static struct fake_files *directory_with_a_past(void) {
  struct process p = {.files = fake_files_new(1), .history_ms = DAY_MS};
  start(&p);
  assert_true(write_step(&p, (struct coracle_raft_persist){.vote_changed = true, .term = 2}));
  for (uint64_t index = 1; index <= OLD_ENTRIES; index++) {
    struct coracle_raft_entry *entry = entry_of(index, 1, ERASED);
    assert_true(write_step(&p, (struct coracle_raft_persist){.entries = &entry, .entries_n = 1}));
    coracle_raft_entry_unref(entry);
    if (index % 8 == 0) assert_true(write_snapshot(&p, index - 1, 1, ERASED, true));
  }
  end(&p);
  return p.files;
}

/* A new leader replaces the end of the log. The forget comes in one batch with entries before and after it.
 */
static bool forget_by_log(struct process *p) {
  static const char forget[] = {DISK_FORGET_COMMAND, '\0'};
  struct coracle_raft_entry *entries[] = {entry_of(FORGET - 1, 2, ERASED), entry_of(FORGET, 2, forget),
                                          entry_of(FORGET + 1, 2, "applied"),
                                          entry_of(FORGET + 2, 2, "later")};
  const struct coracle_raft_persist append = {
      .truncate_from = FORGET - 1, .entries = entries, .entries_n = 4};
  const bool has_snapshot = p->found.snapshot.index == OWN_SNAPSHOT ||
                            (write_step(p, append) && write_snapshot(p, OWN_SNAPSHOT, 2, "clean", true));
  for (size_t i = 0; i < 4; i++) coracle_raft_entry_unref(entries[i]);
  return has_snapshot && delete_the_past(p);
}

static bool forget_by_snapshot(struct process *p) {
  return (p->found.snapshot.index == LEADERS_SNAPSHOT ||
          write_snapshot(p, LEADERS_SNAPSHOT, 2, "clean", false)) &&
         delete_the_past(p);
}

static size_t files_with_the_address(const struct fake_files *files) {
  size_t n, found = 0;
  char **names = fake_files_names(files, &n);
  for (size_t i = 0; i < n; i++) {
    struct bytes content = {0};
    assert_true(fake_files_content(files, names[i], &content));
    found += content.n > 0 && memmem(content.data, content.n, ERASED, strlen(ERASED)) != NULL;
    bytes_close(&content);
    free(names[i]);
  }
  free(names);
  return found;
}

static void crash_at_each_change(bool (*forget)(struct process *), uint64_t last_index) {
  enum { ENDINGS = 8 }; /* a kill, a power cut that loses all, and random ones */
  struct fake_files *before = directory_with_a_past();
  assert_true(files_with_the_address(before) >= 4);
  bool has_crashed = true;
  uint64_t run = 0;
  for (; has_crashed; run++) {
    struct process p = {.files = fake_files_copy(before, run), .history_ms = run % 3 > 0 ? DAY_MS : 0};
    start(&p);
    fake_files_crash_after(p.files, run / ENDINGS);
    has_crashed = !forget(&p);
    end(&p);
    if (has_crashed) {
      assert_true(fake_files_has_crashed(p.files));
      if (run % ENDINGS == 0)
        fake_files_kill(p.files);
      else
        fake_files_cut_power(p.files, run % ENDINGS == 1 ? FAKE_LOSE_ALL : FAKE_RANDOM);
      start(&p);
      assert_true(forget(&p));
      end(&p);
    }
    fake_files_cut_power(p.files, FAKE_LOSE_ALL);
    assert_int_equal(files_with_the_address(p.files), 0);
    start(&p);
    assert_int_equal(p.found.last_index, last_index);
    end(&p);
    fake_files_free(p.files);
  }
  assert_true(run > 10 * ENDINGS);
  fake_files_free(before);
}

TEST(a_forget_in_the_log_leaves_nothing_older) {
  crash_at_each_change(forget_by_log, FORGET + 2);
}

TEST(a_forget_in_a_snapshot_leaves_nothing_older) {
  crash_at_each_change(forget_by_snapshot, LEADERS_SNAPSHOT);
}

/* Every start repeats the last forget, also on a disk that has filled up since. */
TEST(a_repeated_forget_needs_no_space) {
  struct process p = {.files = directory_with_a_past()};
  start(&p);
  assert_true(forget_by_snapshot(&p));
  end(&p);
  start(&p);
  fake_files_set_room(p.files, fake_files_used(p.files));
  assert_true(delete_the_past(&p));
  end(&p);
  fake_files_free(p.files);
}

TEST(a_repeated_forget_keeps_the_later_history) {
  struct process p = {.files = directory_with_a_past(), .history_ms = DAY_MS};
  start(&p);
  assert_true(forget_by_log(&p));
  for (uint64_t index = FORGET + 3; index < FORGET + 40; index++) {
    struct coracle_raft_entry *entry = entry_of(index, 2, ERASED);
    assert_true(write_step(&p, (struct coracle_raft_persist){.entries = &entry, .entries_n = 1}));
    coracle_raft_entry_unref(entry);
  }
  assert_true(write_snapshot(&p, FORGET + 39, 2, "clean", true));
  end(&p);
  const size_t before = files_with_the_address(p.files);
  start(&p);
  assert_true(delete_the_past(&p));
  end(&p);
  assert_true(before > 2 && files_with_the_address(p.files) == before);
  fake_files_free(p.files);
}

/* A node asks again every few seconds for as long as some file cannot be deleted. */
TEST(a_repeated_forget_makes_no_files) {
  struct process p = {.files = directory_with_a_past(), .history_ms = DAY_MS};
  start(&p);
  assert_true(forget_by_log(&p));
  disk_note_time(p.disk, &(struct disk_note){.time_ms = 1, .commit = {.id = 1, .index = FORGET, .term = 2}});
  const uint64_t created = fake_files_count(p.files, FAKE_BIT(FAKE_CREATE));
  assert_true(delete_the_past(&p));
  assert_int_equal(fake_files_count(p.files, FAKE_BIT(FAKE_CREATE)), created);
  end(&p);
  fake_files_free(p.files);
}
