/* Goal: files that a snapshot has made needless are released in bounded steps, so that no batch waits for all
 * of them; and a backup that has linked or opened one keeps all its bytes. Method: a real directory. */
#include "disk/disk.h"

#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "unit.h"

enum { SEGMENT_BYTES = 64 * 1024, ENTRY_BYTES = 40 * 1024, STEP_BYTES = 16 * 1024, ENTRIES = 5 };

static char path[256];
static int folder;
static struct files files;
static struct disk *disk;
static struct disk_fault fault;
static uint64_t sequence;

static void write_step(const struct coracle_raft_persist *persist) {
  struct batch *batch = batch_new();
  batch_add(batch, ++sequence, persist, true);
  assert_int_equal(disk_write(disk, batch, &fault), 0);
  batch_free(batch);
}

static void write_snapshot(uint64_t index) {
  static const uint8_t image[ENTRY_BYTES];
  const struct coracle_raft_snapshot of = {.index = index,
                                           .term = 1,
                                           .bytes = sizeof image,
                                           .configuration_index = 1,
                                           .configuration = {1, {{.id = 1, .voter = true}}}};
  write_step(&(struct coracle_raft_persist){
      .chunk = {.snapshot = &of, .data = image, .n = sizeof image, .installs = true, .keep_log = true}});
}

/* Each entry has a segment. The snapshot of the first and all segments but the last are needless. */
static int make_disk(void **state) {
  (void)state;
  const struct disk_options options = {.fresh_id = 1, .segment_bytes = SEGMENT_BYTES};
  struct disk_found found;
  snprintf(path, sizeof path, "%s/coracle-tidy-XXXXXX", getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp");
  assert_non_null(mkdtemp(path));
  folder = open(path, O_RDONLY | O_DIRECTORY);
  assert_int_equal(files_open(path, &files), 0);
  assert_int_equal(disk_open(&files, &options, &disk, &found, &fault), 0);
  disk_found_close(&found);
  write_step(&(struct coracle_raft_persist){.vote_changed = true, .term = 1});
  for (uint64_t index = 1; index <= ENTRIES; index++) {
    struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, ENTRY_BYTES);
    entry->index = index;
    entry->term = 1;
    memset(entry->data, 'x', ENTRY_BYTES);
    write_step(&(struct coracle_raft_persist){.entries = &entry, .entries_n = 1});
    coracle_raft_entry_unref(entry);
  }
  write_snapshot(1);
  write_snapshot(ENTRIES);
  return 0;
}

static int remove_name(const char *name, const struct stat *status, int type, struct FTW *walk) {
  (void)status;
  (void)type;
  (void)walk;
  return remove(name);
}

static int free_disk(void **state) {
  (void)state;
  disk_free(disk);
  files_close(&files);
  close(folder);
  return nftw(path, remove_name, 4, FTW_DEPTH | FTW_PHYS);
}

/* Returns the number of steps that have released something. */
static int tidy_in_steps(void) {
  int steps = -1;
  for (bool is_done = false; !is_done; steps++)
    assert_int_equal(disk_tidy_step(disk, STEP_BYTES, &is_done, &fault), 0);
  return steps;
}

static bool exists(const char *name) {
  return faccessat(folder, name, F_OK, 0) == 0;
}

TEST_WITH(files_are_released_in_steps, make_disk, free_disk) {
  assert_int_equal(tidy_in_steps(), 3 + (ENTRIES - 1) * SEGMENT_BYTES / STEP_BYTES);
  assert_false(exists("snapshot/0000000000000001") || exists("log/0000000000000004"));
  assert_true(exists("snapshot/0000000000000005") && exists("log/0000000000000005") && exists("log/spare"));
  assert_int_equal(tidy_in_steps(), 0);
}

TEST_WITH(the_rest_can_be_released_at_once, make_disk, free_disk) {
  bool is_done;
  assert_int_equal(disk_tidy_step(disk, STEP_BYTES, &is_done, &fault), 0);
  assert_true(exists("log/0000000000000001"));
  assert_int_equal(disk_tidy(disk, &fault), 0);
  assert_false(exists("log/0000000000000004"));
  assert_int_equal(tidy_in_steps(), 0);
}

TEST_WITH(a_backup_keeps_its_files, make_disk, free_disk) {
  struct stat status;
  const int reader = openat(folder, "log/0000000000000001", O_RDONLY);
  assert_int_equal(linkat(folder, "log/0000000000000002", folder, "linked", 0), 0);
  tidy_in_steps();
  assert_false(exists("log/0000000000000001") || exists("log/0000000000000002"));
  assert_int_equal(fstat(reader, &status), 0);
  assert_int_equal(status.st_size, SEGMENT_BYTES);
  assert_int_equal(fstatat(folder, "linked", &status, 0), 0);
  assert_int_equal(status.st_size, SEGMENT_BYTES);
  close(reader);
}
