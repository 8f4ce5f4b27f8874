/* Goal: what a node lacks, since its data directory is an old copy, is known again after every start, until
 * its log is as new; a crash leaves what there was, or what was written. */
#include "disk/disk.h"

#include "base/codec.h"
#include "fake_files.h"

#include <errno.h>
#include <stdlib.h>
#include <xxhash.h>

#include "unit.h"

enum { ID = 7, ENTRIES_N = 5, FILE_BYTES = 64, CHANGES_MAX = 30 };
static const uint8_t cluster[CLUSTER_ID_BYTES] = "a cluster of us";

struct scene {
  struct fake_files *files;
  struct disk *disk;
  uint64_t sequence;
};

static int try_to_open(struct scene *s, struct coracle_raft_position *acknowledged) {
  const struct disk_options options = {.fresh_id = ID, .salt_seed = 1, .segment_bytes = 4096};
  struct disk_found found;
  struct disk_fault fault;
  s->disk = NULL;
  int error = disk_open(fake_files_table(s->files), &options, &s->disk, &found, &fault);
  if (error != 0) return error;
  assert_int_equal(found.raft.acknowledged.index, found.acknowledged.index);
  *acknowledged = found.acknowledged;
  disk_found_close(&found);
  return 0;
}

/* The machine loses its power, and another process starts: what it knows to be missing. */
static struct coracle_raft_position restart(struct scene *s) {
  struct coracle_raft_position acknowledged;
  disk_free(s->disk);
  fake_files_cut_power(s->files, FAKE_LOSE_ALL);
  assert_int_equal(try_to_open(s, &acknowledged), 0);
  return acknowledged;
}

static int write_raft(struct scene *s, const struct coracle_raft_persist *raft) {
  struct disk_fault fault;
  struct batch *batch = batch_new();
  if (s->sequence == 0) batch_add_identity(batch, ID, cluster);
  batch_add(batch, ++s->sequence, raft, false);
  int error = disk_write(s->disk, batch, &fault);
  if (error == CORACLE_EFULL) { /* there is room now */
    fake_files_set_room(s->files, UINT64_MAX);
    assert_int_equal(disk_write(s->disk, batch, &fault), 0);
  }
  batch_free(batch);
  return error;
}

static int lack(struct scene *s, uint64_t term, uint64_t index) {
  return write_raft(s, &(struct coracle_raft_persist){.vote_changed = true,
                                                      .term = 3,
                                                      .voted_for = 9,
                                                      .acknowledged_changed = true,
                                                      .acknowledged = {term, index}});
}

static void append(struct scene *s, uint64_t first, uint64_t term) {
  struct coracle_raft_entry *entries[ENTRIES_N];
  for (size_t i = 0; i < ENTRIES_N; i++) {
    entries[i] = coracle_raft_entry_new(CORACLE_RAFT_NOOP, 0);
    entries[i]->index = first + i;
    entries[i]->term = term;
  }
  const struct coracle_raft_persist raft = {
      .vote_changed = s->sequence == 0, .term = 3, .entries = entries, .entries_n = ENTRIES_N};
  assert_int_equal(write_raft(s, &raft), 0);
  for (size_t i = 0; i < ENTRIES_N; i++) coracle_raft_entry_unref(entries[i]);
}

/* Entries 1 to 5 of term 2. */
static struct scene scene_new(void) {
  struct scene s = {.files = fake_files_new(1)};
  struct coracle_raft_position acknowledged;
  assert_int_equal(try_to_open(&s, &acknowledged), 0);
  append(&s, 1, 2);
  return s;
}

static void scene_end(struct scene *s) {
  disk_free(s->disk);
  fake_files_free(s->files);
}

TEST(what_is_lacking_is_known_until_the_log_is_as_new) {
  struct scene s = scene_new();
  assert_int_equal(restart(&s).index, 0);
  assert_int_equal(lack(&s, 2, 11), 0);
  for (int i = 0; i < 2; i++) {
    const struct coracle_raft_position lacking = restart(&s);
    assert_true(lacking.term == 2 && lacking.index == 11);
  }
  append(&s, 6, 2);
  assert_int_equal(restart(&s).index, 11);
  append(&s, 11, 2);
  assert_true(fake_files_exists(s.files, "acknowledged"));
  assert_int_equal(restart(&s).index, 0);
  assert_false(fake_files_exists(s.files, "acknowledged"));
  scene_end(&s);
}

/* By its last term first: a newer leader has said what counts. */
TEST(a_newer_term_is_as_new) {
  struct scene s = scene_new();
  assert_int_equal(lack(&s, 2, 100), 0);
  append(&s, 6, 3);
  assert_int_equal(restart(&s).index, 0);
  scene_end(&s);
}

TEST(it_is_forgotten_when_the_core_says_so) {
  struct scene s = scene_new();
  assert_int_equal(lack(&s, 2, 11), 0);
  assert_int_equal(lack(&s, 3, 12), 0);
  assert_int_equal(restart(&s).index, 12);
  assert_int_equal(lack(&s, 0, 0), 0);
  assert_false(fake_files_exists(s.files, "acknowledged"));
  assert_int_equal(restart(&s).index, 0);
  assert_int_equal(lack(&s, 0, 0), 0); /* there is none */
  scene_end(&s);
}

TEST(another_identity_has_acknowledged_nothing) {
  struct scene s = scene_new();
  assert_int_equal(lack(&s, 2, 11), 0);
  s.sequence = 0; /* it takes its identity once more: what there was is gone */
  append(&s, 1, 2);
  assert_int_equal(restart(&s).index, 0);
  assert_false(fake_files_exists(s.files, "acknowledged"));
  scene_end(&s);
}

TEST(it_has_these_bytes) {
  struct scene s = scene_new();
  struct bytes content = {0}, expected = {0};
  assert_int_equal(lack(&s, 2, 11), 0);
  assert_true(fake_files_content(s.files, "acknowledged", &content));
  bytes_append(&expected, "CRCA\1\0\0\0", 8);
  put_u64(&expected, ID);
  bytes_append(&expected, cluster, sizeof cluster);
  put_u64(&expected, 2); /* generation */
  put_u64(&expected, 11);
  put_u64(&expected, 2);
  put_u64(&expected, XXH3_64bits(expected.data, expected.n));
  assert_int_equal(content.n, FILE_BYTES);
  assert_int_equal(expected.n, FILE_BYTES);
  assert_memory_equal(content.data, expected.data, FILE_BYTES);
  bytes_close(&content);
  bytes_close(&expected);
  scene_end(&s);
}

/* Without it the node might give a vote that it must not give. */
TEST(a_damaged_one_is_refused) {
  struct scene s = scene_new();
  struct coracle_raft_position acknowledged;
  assert_int_equal(lack(&s, 2, 11), 0);
  disk_free(s.disk);
  for (uint64_t i = 0; i < FILE_BYTES; i++) {
    fake_files_flip(s.files, "acknowledged", i, 0x10);
    assert_int_equal(try_to_open(&s, &acknowledged), CORACLE_EDAMAGED);
    fake_files_flip(s.files, "acknowledged", i, 0x10);
  }
  assert_int_equal(try_to_open(&s, &acknowledged), 0);
  assert_int_equal(acknowledged.index, 11);
  disk_free(s.disk);
  fake_files_put(s.files, "acknowledged", "short", 5);
  assert_int_equal(try_to_open(&s, &acknowledged), CORACLE_EDAMAGED);
  scene_end(&s);
}

TEST(a_crash_leaves_the_old_one_or_the_new_one) {
  unsigned before = 0, after = 0;
  for (uint64_t changes = 0; changes < CHANGES_MAX; changes++) {
    struct scene s = scene_new();
    struct coracle_raft_position acknowledged;
    assert_int_equal(lack(&s, 2, 11), 0);
    fake_files_crash_after(s.files, changes);
    const bool written = lack(&s, 2, 12) == 0;
    disk_free(s.disk);
    fake_files_cut_power(s.files, changes % 2 == 0 ? FAKE_LOSE_ALL : FAKE_RANDOM);
    assert_int_equal(try_to_open(&s, &acknowledged), 0);
    assert_true(acknowledged.index == 12 || (acknowledged.index == 11 && !written));
    before += acknowledged.index == 11;
    after += acknowledged.index == 12;
    scene_end(&s);
  }
  assert_true(before > 2 && after > 2);
}

TEST(a_full_disk_is_waited_for) {
  struct scene s = scene_new();
  fake_files_set_room(s.files, fake_files_used(s.files));
  assert_int_equal(lack(&s, 2, 11), CORACLE_EFULL);
  assert_int_equal(restart(&s).index, 11);
  scene_end(&s);
}
