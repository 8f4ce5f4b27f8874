/* Goal: the file `commit` is believed when what it says is true for certain, and else says nothing: a torn
 * one, one of another identity, one that is newer than the log. It never keeps a node from starting or
 * writing. An entry that it names and that the log lacks is remembered as lost, unless the node is the only
 * voter, and waits for no others. */
#include "base/member_data.h"
#include "disk/disk.h"

#include "fake_files.h"

#include <errno.h>
#include <stdlib.h>

#include "unit.h"

enum { ID = 7, ENTRIES_N = 5, COMMIT_FILE_BYTES = 64 };
static const uint8_t cluster[CLUSTER_ID_BYTES] = "a cluster of us", other_cluster[CLUSTER_ID_BYTES] = "x";

struct scene {
  struct fake_files *files;
  struct disk *disk;
  uint64_t sequence;
  struct coracle_raft_position lost; /* as the last start has found these */
  uint64_t term;
  bool warns;
};

static uint64_t open_disk(struct scene *s) {
  const struct disk_options options = {.fresh_id = ID, .salt_seed = 1, .segment_bytes = 4096};
  struct disk_found found;
  struct disk_fault fault;
  assert_int_equal(disk_open(fake_files_table(s->files), &options, &s->disk, &found, &fault), 0);
  const uint64_t commit_index = found.commit_index;
  assert_int_equal(found.raft.commit_index, commit_index);
  s->lost = found.raft.acknowledged;
  s->term = found.raft.term;
  s->warns = found.loss[0] != '\0';
  disk_found_close(&found);
  return commit_index;
}

/* The process ends, or the machine, and another starts: what it knows of the commit index. */
static uint64_t restart(struct scene *s, bool power) {
  disk_free(s->disk);
  assert_int_equal(fake_files_handles(s->files), 0);
  if (power)
    fake_files_cut_power(s->files, FAKE_LOSE_ALL);
  else
    fake_files_kill(s->files);
  return open_disk(s);
}

static void write_entries(struct scene *s, uint64_t first, uint64_t term, uint64_t truncate_from) {
  struct coracle_raft_entry *entries[ENTRIES_N];
  struct disk_fault fault;
  struct batch *batch = batch_new();
  for (size_t i = 0; i < ENTRIES_N; i++) {
    entries[i] = coracle_raft_entry_new(CORACLE_RAFT_NOOP, 0);
    entries[i]->index = first + i;
    entries[i]->term = term;
  }
  const struct coracle_raft_persist raft = {.vote_changed = true,
                                            .term = term,
                                            .truncate_from = truncate_from,
                                            .entries = entries,
                                            .entries_n = ENTRIES_N};
  if (s->sequence == 0) batch_add_identity(batch, ID, cluster);
  batch_add(batch, ++s->sequence, &raft, false);
  assert_int_equal(disk_write(s->disk, batch, &fault), 0);
  batch_free(batch);
  for (size_t i = 0; i < ENTRIES_N; i++) coracle_raft_entry_unref(entries[i]);
}

static int note(struct scene *s, uint64_t index, uint64_t term) {
  struct disk_commit commit = {.id = ID, .index = index, .term = term};
  struct disk_fault fault;
  memcpy(commit.cluster, cluster, sizeof cluster);
  return disk_note_commit(s->disk, &commit, &fault);
}

/* Entries 1 to 5 of term 2. */
static struct scene scene_new(void) {
  struct scene s = {.files = fake_files_new(1)};
  assert_int_equal(open_disk(&s), 0);
  write_entries(&s, 1, 2, 0);
  return s;
}

static void scene_end(struct scene *s) {
  disk_free(s->disk);
  fake_files_free(s->files);
}

TEST(what_was_noted_is_known_again) {
  struct scene s = scene_new();
  assert_int_equal(restart(&s, false), 0);
  assert_int_equal(note(&s, 3, 2), 0);
  assert_int_equal(restart(&s, false), 3);
  assert_int_equal(note(&s, 4, 2), 0);
  assert_int_equal(note(&s, 5, 2), 0);
  assert_int_equal(restart(&s, false), 5);
  assert_true(restart(&s, true) <= 5); /* it was never synced */
  scene_end(&s);
}

/* Of an index beyond the log in a later term, or of another term there: this log may hold anything else. */
TEST(what_the_log_does_not_have_is_not_believed) {
  struct scene s = scene_new();
  assert_int_equal(note(&s, 6, 3), 0);
  assert_int_equal(restart(&s, false), 0);
  assert_int_equal(note(&s, 4, 2), 0);
  write_entries(&s, 4, 3, 4);
  assert_int_equal(restart(&s, false), 0);
  assert_int_equal(note(&s, 3, 2), 0);
  assert_int_equal(restart(&s, false), 3);
  scene_end(&s);
}

/* An identity begins another log, whose entries may have the same numbers. */
TEST(another_identity_begins_anew) {
  struct scene s = scene_new();
  struct disk_fault fault;
  struct disk_commit foreign = {.id = ID, .index = 2, .term = 2};
  memcpy(foreign.cluster, other_cluster, sizeof other_cluster);
  assert_int_equal(disk_note_commit(s.disk, &foreign, &fault), 0);
  assert_false(fake_files_exists(s.files, "commit"));
  assert_int_equal(note(&s, 5, 2), 0);
  s.sequence = 0; /* it takes its identity once more: what there was is gone */
  write_entries(&s, 1, 2, 0);
  assert_int_equal(restart(&s, false), 0);
  scene_end(&s);
}

TEST(damage_does_no_harm) {
  struct scene s = scene_new();
  assert_int_equal(note(&s, 5, 2), 0);
  for (uint64_t i = 0; i < COMMIT_FILE_BYTES; i++) {
    fake_files_flip(s.files, "commit", i, 0x10);
    assert_int_equal(restart(&s, false), 0);
    fake_files_flip(s.files, "commit", i, 0x10);
  }
  assert_int_equal(restart(&s, false), 5);
  fake_files_put(s.files, "commit", "short", 5);
  assert_int_equal(restart(&s, false), 0);
  assert_int_equal(note(&s, 5, 2), 0); /* it is written over */
  assert_int_equal(restart(&s, false), 5);
  fake_files_take(s.files, "commit");
  assert_int_equal(restart(&s, false), 0);
  scene_end(&s);
}

TEST(a_full_disk_notes_nothing) {
  struct scene s = scene_new();
  fake_files_set_room(s.files, fake_files_used(s.files));
  assert_int_equal(note(&s, 5, 2), 0);
  fake_files_set_room(s.files, UINT64_MAX);
  assert_int_equal(restart(&s, false), 0);
  assert_int_equal(note(&s, 5, 2), 0);
  assert_int_equal(restart(&s, false), 5);
  scene_end(&s);
}

/* Where one operation fails others may have: the process ends, as for any file. */
TEST(a_sick_disk_is_told) {
  struct scene s = scene_new();
  assert_int_equal(note(&s, 4, 2), 0);
  fake_files_fail(s.files, FAKE_BIT(FAKE_WRITE), 0, -EIO);
  assert_int_equal(note(&s, 5, 2), CORACLE_EIO);
  scene_end(&s);
}

/* ---- Lost entries ---- */

/* Appends the configuration as entry 6 of term 2. */
static void write_members(struct scene *s, const struct coracle_raft_configuration *members) {
  struct disk_fault fault;
  struct coracle_raft_entry *entry = coracle_raft_configuration_entry(members);
  entry->index = ENTRIES_N + 1;
  entry->term = 2;
  struct batch *batch = batch_new();
  batch_add(batch, ++s->sequence, &(struct coracle_raft_persist){.entries = &entry, .entries_n = 1}, false);
  assert_int_equal(disk_write(s->disk, batch, &fault), 0);
  batch_free(batch);
  coracle_raft_entry_unref(entry);
}

/* This node is the first of the voters. */
static void write_voters(struct scene *s, uint32_t n) {
  struct coracle_raft_configuration voters = {.members_n = n};
  for (uint32_t i = 0; i < n; i++)
    voters.members[i] = (struct coracle_raft_member){.id = ID + i, .voter = true};
  write_members(s, &voters);
}

TEST(a_lost_entry_is_known_until_the_log_has_it_again) {
  struct scene s = scene_new();
  write_voters(&s, 3);
  assert_int_equal(note(&s, 9, 2), 0);
  assert_int_equal(restart(&s, false), 6); /* all that is left was committed too */
  assert_true(s.warns && s.lost.term == 2 && s.lost.index == 9);
  assert_int_equal(note(&s, 7, 2), 0); /* an earlier loss does not replace it */
  restart(&s, false);
  assert_int_equal(s.lost.index, 9);
  assert_int_equal(note(&s, 6, 2), 0);
  restart(&s, true);
  assert_int_equal(s.lost.index, 9);
  write_entries(&s, 7, 2, 0);
  restart(&s, true);
  assert_true(!s.warns && s.lost.index == 0 && !fake_files_exists(s.files, "acknowledged"));
  scene_end(&s);
}

/* The lost write had replaced the end of the log, and the term was lost with it. */
TEST(a_lost_entry_may_have_a_lower_index_and_a_higher_term) {
  struct scene s = scene_new();
  assert_int_equal(note(&s, 4, 3), 0);
  assert_int_equal(restart(&s, false), 0);
  assert_true(s.warns && s.lost.term == 3 && s.lost.index == 4 && s.term == 3);
  fake_files_take(s.files, "commit");
  fake_files_take(s.files, "acknowledged");
  restart(&s, true);
  assert_int_equal(s.term, 3); /* the meta files have it */
  scene_end(&s);
}

TEST(a_sole_voter_only_warns) {
  struct scene s = scene_new();
  write_voters(&s, 1);
  assert_int_equal(note(&s, 9, 2), 0);
  restart(&s, false);
  assert_true(s.warns && s.lost.index == 0 && !fake_files_exists(s.files, "acknowledged"));
  scene_end(&s);
}

TEST(a_sole_voter_waits_if_the_lost_entries_may_have_added_voters) {
  static const struct {
    uint8_t flags, size, other_flags;
    bool has_other, expects_other_voters, waits;
  } cases[] = {
      {.flags = MEMBER_FLAG_WAITING, .waits = true},
      {.has_other = true, .waits = true},
      {.has_other = true, .other_flags = MEMBER_FLAG_STANDBY, .waits = false},
      {.size = 3, .waits = true},
      {.expects_other_voters = true, .waits = true},
      {.expects_other_voters = true, .size = 1, .waits = false},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    const struct disk_options options = {.fresh_id = ID,
                                         .expects_other_voters = cases[i].expects_other_voters};
    const struct coracle_raft_configuration members = {
        .members_n = cases[i].has_other ? 2 : 1,
        .members = {{ID, true, 3, {MEMBER_VERSION_WITH_SIZE, cases[i].flags, cases[i].size}},
                    {ID + 1, false, 2, {MEMBER_VERSION, cases[i].other_flags}}}};
    struct scene s = scene_new();
    struct disk_found found;
    struct disk_fault fault;
    write_members(&s, &members);
    assert_int_equal(note(&s, 9, 2), 0);
    disk_free(s.disk);
    assert_int_equal(disk_open(fake_files_table(s.files), &options, &s.disk, &found, &fault), 0);
    assert_int_equal(found.acknowledged.index, cases[i].waits ? 9 : 0);
    disk_found_close(&found);
    scene_end(&s);
  }
}

TEST(a_start_that_is_killed_forgets_no_lost_entry) {
  const struct disk_options options = {.fresh_id = ID, .salt_seed = 1, .segment_bytes = 4096};
  struct disk_found found;
  struct disk_fault fault;
  uint64_t changes = 0;
  for (int error = CORACLE_EIO; error != 0; changes++) {
    struct scene s = scene_new();
    assert_int_equal(note(&s, 9, 3), 0);
    disk_free(s.disk);
    fake_files_crash_after(s.files, changes);
    error = disk_open(fake_files_table(s.files), &options, &s.disk, &found, &fault);
    if (error == 0) disk_found_close(&found);
    restart(&s, error == 0); /* only a finished start may lose the commit file */
    assert_true(s.lost.index == 9 && s.term == 3);
    scene_end(&s);
  }
  assert_true(changes > 5);
}

TEST(a_lost_entry_takes_the_room_of_the_spare_segment) {
  struct scene s = scene_new();
  struct disk_fault fault;
  assert_int_equal(disk_tidy(s.disk, &fault), 0);
  assert_int_equal(note(&s, 9, 2), 0);
  fake_files_set_room(s.files, fake_files_used(s.files));
  restart(&s, false);
  assert_true(fake_files_is_durable(s.files, "acknowledged"));
  scene_end(&s);
}
