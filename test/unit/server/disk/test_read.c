/* Goal: reading a data directory changes nothing, whatever comes of it, and a disk that cannot be read is
 * told from one that is damaged. What was read is there after the mends, and after any part of them. Method:
 * a directory of a node, with all that ends of processes leave in one. */
#include "disk/internal.h"

#include "fake_snapshot.h"
#include "offline_scene.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "unit.h"

static void find_newest_segment(const struct fake_files *files, char newest[FILES_NAME_BYTES_MAX]) {
  size_t n;
  char **names = fake_files_names(files, &n);
  for (size_t i = 0; i < n; i++) {
    if (strncmp(names[i], "log/0", 5) == 0) snprintf(newest, FILES_NAME_BYTES_MAX, "%s", names[i]);
    free(names[i]);
  }
  free(names);
}

/* What is written there was never finished. */
static void tear_last_segment(struct fake_files *files) {
  char newest[FILES_NAME_BYTES_MAX];
  struct bytes content = {0};
  find_newest_segment(files, newest);
  assert_true(fake_files_content(files, newest, &content));
  size_t end = content.n;
  while (content.data[end - 1] == 0) end--;
  fake_files_flip(files, newest, (end / FILES_SECTOR_BYTES + 1) * FILES_SECTOR_BYTES + 9, 'x');
  bytes_close(&content);
}

static struct scene scene_with_leftovers(void) {
  struct scene scene = scene_new(SCENE_BOTH, 1);
  fake_files_put(scene.files, "meta-new", "x", 1);
  fake_files_put(scene.files, "log/spare", "x", 1);
  fake_files_put(scene.files, "snapshot/incoming", "x", 1);
  fake_files_put(scene.files, "snapshot/0000000000000001", "x", 1);
  tear_last_segment(scene.files);
  return scene;
}

static int read_it(struct fake_files *files, struct disk_found *found, struct disk_fault *fault) {
  const struct disk_options options = scene_options();
  const uint64_t changes = fake_files_count(files, FAKE_CHANGES);
  struct disk *disk;
  const int error = disk_read(fake_files_table(files), &options, &disk, found, fault);
  assert_int_equal(fake_files_count(files, FAKE_CHANGES), changes);
  if (error == 0) disk_free(disk);
  return error;
}

static void assert_same(const struct disk_found *a, const struct disk_found *b) {
  assert_int_equal(a->id, b->id);
  assert_memory_equal(a->cluster, b->cluster, CLUSTER_ID_BYTES);
  assert_int_equal(a->raft.term, b->raft.term);
  assert_int_equal(a->raft.voted_for, b->raft.voted_for);
  assert_int_equal(a->snapshot.index, b->snapshot.index);
  assert_int_equal(a->snapshot.tag, b->snapshot.tag);
  assert_int_equal(a->last_index, b->last_index);
  for (uint64_t i = 1; i <= a->last_index - a->snapshot.index; i++) {
    const struct coracle_raft_entry *one = a->entries[a->entries_n - i],
                                    *other = b->entries[b->entries_n - i];
    assert_int_equal(one->index, other->index);
    assert_int_equal(one->term, other->term);
    assert_int_equal(one->bytes, other->bytes);
    assert_memory_equal(one->data, other->data, one->bytes);
  }
}

/* False when all of the mends were done before. */
static bool cut_mends_short(const struct scene *scene, const struct disk_found *before, uint64_t changes,
                            enum fake_loss *loss) {
  const struct disk_options options = scene_options();
  struct fake_files *files = fake_files_copy(scene->files, changes);
  struct disk_found found;
  struct disk_fault fault;
  struct disk *disk;
  fake_files_crash_after(files, changes);
  const int error = disk_open(fake_files_table(files), &options, &disk, &found, &fault);
  const bool crashed = fake_files_has_crashed(files);
  assert_int_equal(error != 0, crashed);
  if (error == 0) {
    disk_found_close(&found);
    disk_free(disk);
  }
  if (loss == NULL)
    fake_files_kill(files);
  else
    fake_files_cut_power(files, *loss);
  if (read_it(files, &found, &fault) != 0) fail_msg("%s", fault.text);
  assert_same(&found, before);
  disk_found_close(&found);
  fake_files_free(files);
  return crashed;
}

TEST(test_mends_may_be_cut_short) {
  enum fake_loss losses[] = {FAKE_LOSE_ALL, FAKE_LOSE_NONE, FAKE_RANDOM};
  struct scene scene = scene_with_leftovers();
  struct disk_found before;
  struct disk_fault fault;
  if (read_it(scene.files, &before, &fault) != 0) fail_msg("%s", fault.text);
  assert_int_equal(before.last_index, scene.last_index);
  assert_true(before.cut[0] != '\0');
  for (int ending = 0; ending < 4; ending++) {
    uint64_t changes = 0;
    while (cut_mends_short(&scene, &before, changes, ending == 0 ? NULL : &losses[ending - 1])) changes++;
    assert_true(changes > 10);
  }
  disk_found_close(&before);
  scene_close(&scene);
}

TEST(test_a_disk_that_cannot_be_read) {
  struct scene scene = scene_with_leftovers();
  bool failed = true;
  for (uint64_t at = 0; failed; at++) {
    struct fake_files *files = fake_files_copy(scene.files, at);
    struct disk_found found;
    struct disk_fault fault = {0};
    fake_files_fail(files, FAKE_ALL, at, -EIO);
    const int error = read_it(files, &found, &fault);
    failed = fake_files_failed(files) > 0;
    assert_int_equal(error, failed ? CORACLE_EIO : 0);
    if (failed) assert_non_null(strstr(fault.text, strerror(EIO)));
    disk_found_close(&found);
    fake_files_free(files); /* asserts that nothing is open */
    assert_true(at < 200);
  }
  scene_close(&scene);
}

static struct disk *open_it(struct fake_files *files, struct disk_found *found) {
  const struct disk_options options = scene_options();
  struct disk_fault fault;
  struct disk *disk;
  if (disk_open(fake_files_table(files), &options, &disk, found, &fault) != 0) fail_msg("%s", fault.text);
  return disk;
}

/* Writes an entry that needs a segment of its own; false when the process ended on the way. */
static bool begin_a_segment(struct fake_files *files, uint64_t changes) {
  struct disk_found found;
  struct disk_fault fault;
  struct disk *disk = open_it(files, &found);
  struct batch *batch = batch_new();
  struct coracle_raft_entry *entry =
      coracle_raft_entry_new(CORACLE_RAFT_COMMAND, scene_options().segment_bytes);
  memset(entry->data, 'x', entry->bytes);
  entry->index = found.last_index + 1;
  entry->term = found.raft.term;
  batch_add(batch, 1, &(struct coracle_raft_persist){.entries = &entry, .entries_n = 1}, false);
  fake_files_crash_after(files, changes);
  const bool done = disk_write(disk, batch, &fault) == 0;
  assert_int_equal(done, !fake_files_has_crashed(files));
  batch_free(batch);
  coracle_raft_entry_unref(entry);
  disk_found_close(&found);
  disk_free(disk);
  fake_files_kill(files);
  return done;
}

/* A crash may keep the meta files from being told of a segment. The start that finds it tells them. */
TEST(test_what_was_found_is_missed) {
  struct scene scene = scene_new(SCENE_LOG, 1);
  bool done = false;
  for (uint64_t changes = 0; !done; changes++) {
    struct fake_files *files = fake_files_copy(scene.files, changes);
    char newest[FILES_NAME_BYTES_MAX];
    struct disk_found found;
    struct disk_fault fault;
    done = begin_a_segment(files, changes);
    disk_free(open_it(files, &found));
    disk_found_close(&found);
    find_newest_segment(files, newest);
    fake_files_take(files, newest);
    assert_int_equal(read_it(files, &found, &fault), CORACLE_EDAMAGED);
    assert_non_null(strstr(fault.text, newest));
    fake_files_free(files);
  }
  scene_close(&scene);
}

/* The same of a snapshot. The log still has all its entries, so only the meta files can miss it. */
TEST(test_a_snapshot_that_was_found_is_missed) {
  struct scene scene = scene_new(SCENE_LOG, 1);
  const struct coracle_raft_snapshot snapshot = {.index = scene.last_index,
                                                 .term = scene.term,
                                                 .bytes = 1,
                                                 .configuration_index = 1,
                                                 .configuration = {1, {{.id = 1, .voter = true}}}};
  struct disk_found found;
  struct disk_fault fault;
  struct snapshot_writer *writer;
  char name[FILES_NAME_BYTES_MAX];
  struct disk *disk = open_it(scene.files, &found);
  disk_found_close(&found);
  assert_int_equal(snapshot_writer_new(scene.table, &disk->meta.stamp, &snapshot, &writer, &fault), 0);
  assert_int_equal(snapshot_writer_append(writer, "x", 1, &fault), 0);
  assert_int_equal(snapshot_writer_finish(writer, &fault), 0);
  snapshot_writer_free(writer);
  disk_free(disk);

  disk_free(open_it(scene.files, &found));
  assert_int_equal(found.snapshot.index, snapshot.index);
  disk_found_close(&found);
  snapshot_name(snapshot.index, name);
  fake_files_take(scene.files, name);
  assert_int_equal(read_it(scene.files, &found, &fault), CORACLE_EDAMAGED);
  assert_non_null(strstr(fault.text, name));
  scene_close(&scene);
}

/* A first start makes one folder after the other. */
TEST(test_a_first_start) {
  static const char *const folders[] = {"log", "snapshot"};
  for (size_t made = 0; made <= 2; made++) {
    struct fake_files *files = fake_files_new(made);
    const struct files *table = fake_files_table(files);
    struct disk_found found;
    struct disk_fault fault;
    for (size_t i = 0; i < made; i++) assert_int_equal(table->make_directory(table->context, folders[i]), 0);
    assert_int_equal(read_it(files, &found, &fault), 0);
    assert_true(found.made);
    assert_int_equal(found.id, scene_options().fresh_id);
    assert_int_equal(found.last_index, 0);
    disk_found_close(&found);
    fake_files_free(files);
  }
}

/* ---- Members that a snapshot has lost ---- */

static const struct slice other_bytes = {"not a configuration", 19};

static uint64_t lose_members(struct scene *scene, struct bytes *members) {
  struct disk_found found;
  struct disk_fault fault;
  char name[FILES_NAME_BYTES_MAX];
  struct bytes snapshot = {0};
  assert_int_equal(read_it(scene->files, &found, &fault), 0);
  const uint64_t index = found.snapshot.index;
  assert_false(found.members_lost);
  disk_found_close(&found);
  snapshot_name(index, name);
  assert_true(fake_files_content(scene->files, name, &snapshot));
  struct reader r = reader_of(snapshot.data + 80, 4);
  members->n = 0;
  bytes_append(members, snapshot.data + 84, get_u32(&r));
  bytes_close(&snapshot);
  assert_true(fake_snapshot_lose_members(scene->files, name, other_bytes));
  return index;
}

static uint32_t find_members(struct scene *scene) {
  struct disk_found found;
  struct disk_fault fault = {0};
  if (read_it(scene->files, &found, &fault) != 0) fail_msg("%s", fault.text);
  assert_true(found.members_lost && found.image != NULL && found.snapshot.configuration_index == 1);
  const uint32_t n = found.snapshot.configuration.members_n;
  if (n > 0) assert_int_equal(found.snapshot.configuration.members[2].id, 0x3333);
  disk_found_close(&found);
  return n;
}

/* Version 0.1.0 could write anything there, of its own memory: that is no damage of what else is in the file.
 */
TEST(test_any_bytes_may_stand_for_members) {
  static const char bytes[32 * 1024 + 1];
  static const size_t lengths[] = {0, 1, 40, sizeof bytes - 1};
  struct scene scene = scene_new(SCENE_SNAPSHOT, 2);
  char name[FILES_NAME_BYTES_MAX];
  struct disk_found found;
  struct disk_fault fault;
  snapshot_name(scene.last_index, name);
  for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
    assert_true(fake_snapshot_lose_members(scene.files, name, (struct slice){bytes, lengths[i]}));
    assert_int_equal(find_members(&scene), 0);
  }
  assert_true(fake_snapshot_lose_members(scene.files, name, (struct slice){bytes, sizeof bytes}));
  assert_int_equal(read_it(scene.files, &found, &fault), CORACLE_EDAMAGED);
  assert_non_null(strstr(fault.text, "invalid length at offset 80"));
  scene_close(&scene);
}

/* The first entry has them, as long as its segment is needed. */
TEST(test_lost_members_are_in_the_log) {
  struct bytes members = {0};
  struct scene early = scene_new(SCENE_EARLY, 1), late = scene_new(SCENE_BOTH, 1);
  lose_members(&early, &members);
  assert_int_equal(find_members(&early), 3);
  lose_members(&late, &members);
  assert_int_equal(find_members(&late), 0);
  scene_close(&early);
  scene_close(&late);
  bytes_close(&members);
}

/* The process ended before it had removed the one before. */
TEST(test_lost_members_are_in_an_older_snapshot) {
  struct scene scene = scene_new(SCENE_SNAPSHOT, 1);
  struct bytes members = {0}, older = {0};
  char name[FILES_NAME_BYTES_MAX];
  const uint64_t index = lose_members(&scene, &members);
  assert_int_equal(find_members(&scene), 0);
  snapshot_name(index, name);
  assert_true(fake_files_content(scene.files, name, &older));
  snapshot_name(index - 1, name);
  for (size_t i = 0; i < 8; i++) older.data[40 + i] = (uint8_t)((index - 1) >> (8 * i));
  fake_files_put(scene.files, name, older.data, older.n);
  assert_true(fake_snapshot_lose_members(scene.files, name, other_bytes));
  assert_int_equal(find_members(&scene), 0);
  assert_true(fake_snapshot_lose_members(scene.files, name, slice_of_bytes(&members)));
  assert_int_equal(find_members(&scene), 3);
  bytes_close(&members);
  bytes_close(&older);
  scene_close(&scene);
}
