/* Goal: a data directory that was recovered holds all that it held, as the sole voter of a cluster that
 * nobody knows; and whatever goes wrong on the way, it holds that or what it held before.
 *
 * Recovery is cut short at every change it makes of the directory, by a kill or a power cut, and every
 * operation it makes fails once. What is there then is opened as a start would open it. */
#include "cmd/recover.h"

#include "base/random.h"
#include "coracle/raft.h"
#include "disk/internal.h"
#include "fake_snapshot.h"
#include "offline_scene.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "unit.h"

static const struct recovered_node_identity identity = {
    .id = 0x7777, .cluster = {0xee, 0xff}, .start_min = 1000, .salt_seed = 3};

static const struct recovery_request newest = {.until = UINT64_MAX, .fences = true};

enum outcome { OLD, NEW };

/* ---- What is there ---- */

static void assert_new(const struct scene *scene, const struct disk_found *found) {
  assert_int_equal(found->id, identity.id);
  assert_memory_equal(found->cluster, identity.cluster, CLUSTER_ID_BYTES);
  assert_int_equal(found->entries_n, 0);
  assert_int_equal(found->snapshot.index, recovery_first_revision(scene->last_index, identity.start_min));
  assert_int_equal(found->snapshot.configuration_index,
                   recovery_first_revision(scene->last_index, identity.start_min));
  assert_int_equal(found->snapshot.configuration.members_n, 1);
  const struct coracle_raft_member *self = &found->snapshot.configuration.members[0];
  assert_int_equal(self->id, identity.id);
  assert_true(self->voter);
  assert_int_equal(self->data_bytes, 1); /* what it said of itself before: "a" */
  assert_int_equal(self->data[0], 'a');
  assert_true(found->raft.term > scene->term && found->snapshot.term <= found->raft.term);
  assert_true(found->start > 1000);
}

static void assert_old(const struct scene *scene, const struct disk_found *found) {
  assert_int_equal(found->id, scene_id);
  assert_memory_equal(found->cluster, scene_cluster, CLUSTER_ID_BYTES);
  assert_int_equal(found->raft.term, scene->term);
  assert_int_equal(found->raft.voted_for, 0x2222);
  const uint64_t last =
      found->entries_n > 0 ? found->entries[found->entries_n - 1]->index : found->snapshot.index;
  assert_int_equal(last, scene->last_index);
}

/* Opens it as a start does: one or the other, with every document and its revision. */
static enum outcome look(const struct scene *scene, const struct files *files) {
  const struct disk_options options = scene_options();
  struct disk *disk;
  struct disk_found found;
  struct disk_fault fault = {0};
  struct store *store;
  if (disk_open(files, &options, &disk, &found, &fault) != 0) fail_msg("%s", fault.text);
  if (found.image != NULL) snapshot_reader_rewind(found.image);
  if (state_build(&found, UINT64_MAX, scene_key, &store, &fault) != 0) fail_msg("%s", fault.text);
  assert_true(state_hash_equal(store_state_hash(store), store_state_hash(scene->store)));
  assert_int_equal(store_revision(store), store_revision(scene->store));
  store_free(store);
  const enum outcome outcome = found.id == identity.id ? NEW : OLD;
  if (outcome == NEW)
    assert_new(scene, &found);
  else
    assert_old(scene, &found);
  disk_found_close(&found);
  disk_free(disk);
  return outcome;
}

static int carry_out(struct fake_files *files) {
  struct disk_fault fault = {0};
  const uint64_t changes = fake_files_count(files, FAKE_CHANGES);
  const int error = recovery_execute(fake_files_table(files), &newest, &identity, scene_key, &fault);
  assert_true(error == 0 || *fault.text != '\0');
  if (error == CORACLE_EDAMAGED || error == CORACLE_ENOTFOUND)
    assert_int_equal(fake_files_count(files, FAKE_CHANGES), changes);
  return error;
}

/* Nothing of the old life is left. */
static void assert_tidy(const struct scene *scene, const struct fake_files *files) {
  char expected[FILES_NAME_BYTES_MAX];
  size_t n;
  char **names = fake_files_names(files, &n);
  snapshot_name(recovery_first_revision(scene->last_index, identity.start_min), expected);
  for (size_t i = 0; i < n; i++) {
    assert_true(strncmp(names[i], "log/", 4) != 0);
    assert_true(strncmp(names[i], "snapshot/", 9) != 0 || strcmp(names[i], expected) == 0);
    free(names[i]);
  }
  free(names);
}

/* ---- Without a fault ---- */

TEST(test_the_description_has_the_term_of_the_last_entry) {
  struct scene scene = scene_new(SCENE_BOTH, 1);
  struct recovery recovery;
  struct disk_fault fault;
  struct bytes text = {0};
  char line[64];
  snprintf(line, sizeof line, "up to entry %d, term %d\n", (int)scene.last_index, (int)scene.term);
  scene_vote(&scene);
  assert_int_equal(recovery_plan(scene.table, &newest, scene_key, &recovery, &fault), 0);
  recovery_append_description(&(struct recover_options){.path = "DATA"}, &recovery, &text);
  assert_non_null(strstr(bytes_text(&text), line));
  bytes_close(&text);
  scene_close(&scene);
}

TEST(test_it_holds_all_that_it_held) {
  for (int shape = 0; shape < SCENE_SHAPES_N; shape++) {
    struct scene scene = scene_new((enum scene_shape)shape, 1);
    assert_int_equal(look(&scene, scene.table), OLD);
    assert_int_equal(carry_out(scene.files), 0);
    assert_tidy(&scene, scene.files);
    fake_files_cut_power(scene.files, FAKE_LOSE_ALL);
    assert_int_equal(look(&scene, scene.table), NEW);
    assert_int_equal(carry_out(scene.files), CORACLE_ENOTFOUND); /* it is the only voter now */
    assert_int_equal(look(&scene, scene.table), NEW);
    scene_close(&scene);
  }
}

/* The list of members is lost, and with it what the node said of itself. The documents are not. */
TEST(test_members_are_not_needed) {
  struct scene scene = scene_new(SCENE_SNAPSHOT, 1);
  const struct disk_options options = scene_options();
  struct disk *disk;
  struct disk_found found;
  struct disk_fault fault;
  struct store *store;
  char name[FILES_NAME_BYTES_MAX];
  snapshot_name(scene.last_index, name);
  assert_true(fake_snapshot_lose_members(scene.files, name, slice_of("")));
  assert_int_equal(carry_out(scene.files), 0);
  assert_int_equal(disk_open(scene.table, &options, &disk, &found, &fault), 0);
  snapshot_reader_rewind(found.image);
  assert_int_equal(state_build(&found, UINT64_MAX, scene_key, &store, &fault), 0);
  assert_true(state_hash_equal(store_state_hash(store), store_state_hash(scene.store)));
  const struct coracle_raft_configuration *members = &found.snapshot.configuration;
  assert_true(members->members_n == 1 && members->members[0].id == identity.id && members->members[0].voter);
  assert_int_equal(members->members[0].data_bytes, 0);
  store_free(store);
  disk_found_close(&found);
  disk_free(disk);
  scene_close(&scene);
}

TEST(test_looking_tells_all_and_changes_nothing) {
  struct scene scene = scene_new(SCENE_BOTH, 2);
  struct recovery recovery;
  struct disk_fault fault;
  const uint64_t changes = fake_files_count(scene.files, FAKE_CHANGES);
  assert_int_equal(recovery_plan(scene.table, &newest, scene_key, &recovery, &fault), 0);
  assert_int_equal(fake_files_count(scene.files, FAKE_CHANGES), changes);
  assert_int_equal(recovery.id, scene_id);
  assert_memory_equal(recovery.cluster, scene_cluster, CLUSTER_ID_BYTES);
  assert_int_equal(recovery.term, scene.term);
  assert_int_equal(recovery.last_index, scene.last_index);
  assert_int_equal(recovery.documents, store_documents(scene.store));
  assert_int_equal(recovery.document_bytes, store_bytes(scene.store));
  assert_int_equal(recovery.keys, store_idempotency_key_count(scene.store));
  assert_true(recovery.keys > 0);
  assert_int_equal(recovery.revision, store_revision(scene.store));
  assert_int_equal(recovery.configuration.members_n, 3);
  assert_int_equal(fake_files_handles(scene.files), 0);
  scene_close(&scene);
}

/* The core takes it, and leads at once: there is nobody else to ask. */
TEST(test_the_node_leads_alone) {
  struct scene scene = scene_new(SCENE_BOTH, 3);
  const struct disk_options options = scene_options();
  const struct coracle_raft_options raft_options = {.id = identity.id,
                                                    .seed = 1,
                                                    .heartbeat_ms = 50,
                                                    .election_timeout_ms = 500,
                                                    .uncommitted_bytes_max = 1 << 20};
  struct coracle_raft_effects effects;
  struct coracle_raft_status status;
  struct coracle_raft *raft;
  struct disk *disk;
  struct disk_found found;
  struct disk_fault fault;
  assert_int_equal(carry_out(scene.files), 0);
  assert_int_equal(disk_open(scene.table, &options, &disk, &found, &fault), 0);
  assert_int_equal(coracle_raft_new(&raft_options, &raft), 0);
  struct coracle_raft_event event = {.type = CORACLE_RAFT_START, .start = {.restored = &found.raft}};
  assert_int_equal(coracle_raft_step(raft, &event, &effects), 0);
  event = (struct coracle_raft_event){.type = CORACLE_RAFT_CAMPAIGN, .now_ms = 1};
  assert_int_equal(coracle_raft_step(raft, &event, &effects), 0);
  event = (struct coracle_raft_event){
      .type = CORACLE_RAFT_PERSISTED, .now_ms = 2, .persisted = effects.persist.sequence};
  assert_int_equal(coracle_raft_step(raft, &event, &effects), 0);
  coracle_raft_status(raft, 2, &status);
  assert_int_equal(status.role, CORACLE_RAFT_LEADER);
  assert_int_equal(status.last_index, found.snapshot.index + 1); /* its no-op */
  coracle_raft_free(raft);
  disk_found_close(&found);
  disk_free(disk);
  scene_close(&scene);
}

TEST(test_revisions_jump_ahead_by_any_clock) {
  static const uint64_t clocks_ms[] = {0, 1795000000000, 99999999999999}, logs[] = {7, 1795000000000000};
  for (size_t i = 0; i < sizeof clocks_ms / sizeof *clocks_ms; i++) {
    for (size_t k = 0; k < sizeof logs / sizeof *logs; k++) {
      const uint64_t first = recovery_first_revision(logs[k], clocks_ms[i]);
      assert_in_range(first, logs[k] + 4000000000, UINT64_C(1) << 52);
      assert_true(recovery_first_revision(logs[k], clocks_ms[i] + 1000) >= first + 1000000);
    }
  }
}

TEST(test_there_may_be_nothing_to_recover) {
  struct fake_files *files = fake_files_new(4);
  const struct disk_options options = scene_options();
  struct disk *disk;
  struct disk_found found;
  struct disk_fault fault;
  assert_int_equal(disk_open(fake_files_table(files), &options, &disk, &found, &fault), 0);
  disk_found_close(&found);
  disk_free(disk);
  assert_int_equal(carry_out(files), CORACLE_ENOTFOUND); /* fresh */
  fake_files_free(files);
}

TEST(test_what_is_damaged_is_left_alone) {
  struct scene scene = scene_new(SCENE_BOTH, 5);
  char name[FILES_NAME_BYTES_MAX];
  size_t n;
  char **names = fake_files_names(scene.files, &n);
  for (size_t i = 0; i < n; i++) {
    if (strncmp(names[i], "snapshot/", 9) == 0) strcpy(name, names[i]);
    free(names[i]);
  }
  free(names);
  fake_files_flip(scene.files, name, 600, 1);
  assert_int_equal(carry_out(scene.files), CORACLE_EDAMAGED);
  fake_files_flip(scene.files, name, 600, 1);
  assert_int_equal(look(&scene, scene.table), OLD);
  scene_close(&scene);
}

static void put_snapshot(const struct scene *scene, uint64_t index, uint64_t generation) {
  const struct stamp stamp = {.id = identity.id, .generation = generation};
  struct coracle_raft_snapshot snapshot = {.index = index, .term = scene->term};
  struct snapshot_writer *writer;
  struct disk_fault fault;
  snapshot.configuration.members[snapshot.configuration.members_n++] =
      (struct coracle_raft_member){.id = identity.id, .voter = true};
  assert_int_equal(snapshot_writer_new(scene->table, &stamp, &snapshot, &writer, &fault), 0);
  assert_int_equal(snapshot_writer_finish(writer, &fault), 0);
  snapshot_writer_free(writer);
}

/* What a recovery that was cut short leaves is removed; a snapshot of a later life that came here in another
 * way is somebody's, and stays. */
TEST(test_only_what_was_cut_short_is_removed) {
  static const struct {
    int64_t after_last;
    uint64_t generation;
    bool is_removed;
  } cases[] = {{1, 3, true}, {RECOVERY_MARGIN, 3, true}, {1, 4, false}, {2, 3, false}, {0, 3, false}};
  for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
    struct scene scene = scene_new(SCENE_LOG, 9);
    const struct disk_options options = scene_options();
    const uint64_t index = scene.last_index + (uint64_t)cases[i].after_last;
    struct disk *disk;
    struct disk_found found;
    struct disk_fault fault;
    char name[FILES_NAME_BYTES_MAX];
    snapshot_name(index, name);
    put_snapshot(&scene, index, cases[i].generation);
    if (cases[i].is_removed) { /* for good: when the log has grown, it would look like the others */
      scene_go_on(&scene);
      fake_files_cut_power(scene.files, FAKE_LOSE_ALL);
      assert_int_equal(look(&scene, scene.table), OLD);
    } else {
      assert_int_equal(disk_open(scene.table, &options, &disk, &found, &fault), CORACLE_EDAMAGED);
      assert_non_null(strstr(fault.text, name));
      assert_int_equal(carry_out(scene.files), CORACLE_EDAMAGED);
    }
    assert_int_equal(fake_files_exists(scene.files, name), !cases[i].is_removed);
    scene_close(&scene);
  }
}

/* ---- Going back ---- */

static struct state_hash hash_in(const struct files *files) {
  const struct disk_options options = scene_options();
  struct disk *disk;
  struct disk_found found;
  struct disk_fault fault;
  struct store *store;
  assert_int_equal(disk_read(files, &options, &disk, &found, &fault), 0);
  assert_int_equal(found.id, identity.id);
  assert_int_equal(state_build(&found, UINT64_MAX, scene_key, &store, &fault), 0);
  const struct state_hash hash = store_state_hash(store);
  store_free(store);
  disk_found_close(&found);
  disk_free(disk);
  return hash;
}

/* A collection is dropped and written to again. What there was before comes back, in place and apart. */
TEST(test_it_goes_back_to_before_a_drop) {
  for (int shape = 0; shape < SCENE_SHAPES_N; shape++)
    for (int uses_new_directory = 0; uses_new_directory < 2; uses_new_directory++) {
      struct scene scene = scene_new((enum scene_shape)shape, 11);
      const struct command put = {.type = COMMAND_PUT,
                                  .collection = slice_of("items"),
                                  .id = slice_of("late"),
                                  .body = slice_of("{}")};
      struct fake_files *into = fake_files_new(12);
      struct recovery recovery;
      struct disk_fault fault;
      scene_write(&scene, &put);
      const struct state_hash before = store_state_hash(scene.store);
      const uint64_t documents = store_count(scene.store, slice_of("items"));
      const struct recovery_request request = {.until = scene.last_index,
                                               .uses_new_directory = uses_new_directory == 1,
                                               .into = fake_files_table(into)};
      scene_write(&scene, &(struct command){.type = COMMAND_DROP, .collection = slice_of("items")});
      scene_write(&scene, &put);
      const uint64_t changes = fake_files_count(scene.files, FAKE_CHANGES);
      assert_int_equal(recovery_plan(scene.table, &request, scene_key, &recovery, &fault), 0);
      assert_int_equal(recovery.differences.n, 1);
      assert_string_equal(recovery.differences.all[0].collection, "items");
      assert_int_equal(recovery.differences.all[0].deleted, documents - 1);
      assert_int_equal(recovery.differences.all[0].changed, 1);
      assert_int_equal(recovery.differences.all[0].created, 0);
      if (recovery_execute(scene.table, &request, &identity, scene_key, &fault) != 0)
        fail_msg("%s", fault.text);
      assert_true(
          state_hash_equal(hash_in(uses_new_directory == 1 ? fake_files_table(into) : scene.table), before));
      assert_int_equal(fake_files_count(scene.files, FAKE_CHANGES) == changes, uses_new_directory == 1);
      fake_files_free(into);
      scene_close(&scene);
    }
}

/* A cluster that was closed stays closed. Where it goes back to before that, this is told. */
TEST(test_tokens_stay) {
  const struct recover_options options = {.path = "DATA"};
  for (int shape = 0; shape < SCENE_SHAPES_N; shape++) {
    struct scene scene = scene_new((enum scene_shape)shape, 15);
    scene_write_token(&scene, "shop", RIGHT_WRITE);
    const uint64_t open = scene.last_index;
    scene_write_token(&scene, "anyone", RIGHT_NOTHING);
    for (int goes_back = 0; goes_back < 2; goes_back++) {
      const struct recovery_request request = {.until = goes_back == 1 ? open : UINT64_MAX};
      struct recovery recovery;
      struct disk_fault fault;
      struct bytes text = {0};
      assert_int_equal(recovery_plan(scene.table, &request, scene_key, &recovery, &fault), 0);
      recovery_append_description(&options, &recovery, &text);
      bytes_append(&text, "", 1);
      const char *told = (const char *)text.data;
      assert_non_null(strstr(
          told, goes_back == 1 ? "\n  tokens     1; requests without a token may manage at an open node\n"
                               : "\n  tokens     1; requests without a token may do "
                                 "nothing, so every request needs a token\n"));
      assert_int_equal(strstr(told, "a revoked\ntoken becomes valid again") != NULL, goes_back);
      bytes_close(&text);
    }
    assert_int_equal(carry_out(scene.files), 0);
    assert_int_equal(look(&scene, scene.table), NEW);
    scene_close(&scene);
  }
}

/* The directory that was to be made may hold a part then; the other one is as it was. */
TEST(test_no_room_elsewhere) {
  struct scene scene = scene_new(SCENE_BOTH, 14);
  const uint64_t changes = fake_files_count(scene.files, FAKE_CHANGES);
  int error = CORACLE_EFULL;
  for (uint64_t room = 0; error != 0; room += 4 * FAKE_BLOCK_BYTES) {
    struct fake_files *into = fake_files_new(room);
    const struct recovery_request request = {
        .until = UINT64_MAX, .uses_new_directory = true, .into = fake_files_table(into)};
    struct disk_fault fault = {0};
    fake_files_set_room(into, room);
    error = recovery_execute(scene.table, &request, &identity, scene_key, &fault);
    assert_true(error == 0 || (error == CORACLE_EFULL && *fault.text != '\0'));
    fake_files_free(into);
  }
  assert_int_equal(fake_files_count(scene.files, FAKE_CHANGES), changes);
  assert_int_equal(look(&scene, scene.table), OLD);
  scene_close(&scene);
}

TEST(test_what_is_not_there_is_told) {
  struct scene scene = scene_new(SCENE_SNAPSHOT, 13);
  struct recovery recovery;
  struct disk_fault fault;
  char range[64];
  struct recovery_request request = {.until = scene.last_index + 1};
  assert_int_equal(recovery_plan(scene.table, &request, scene_key, &recovery, &fault), CORACLE_ENOTFOUND);
  snprintf(range, sizeof range, "the newest in this directory is %d", (int)scene.last_index);
  assert_non_null(strstr(fault.text, range));
  request.until = 1;
  assert_int_equal(recovery_plan(scene.table, &request, scene_key, &recovery, &fault), CORACLE_ENOTFOUND);
  snprintf(range, sizeof range, "has revisions %d to %d", (int)scene.last_index, (int)scene.last_index);
  if (strstr(fault.text, range) == NULL) fail_msg("%s", fault.text);
  scene_close(&scene);
}

/* ---- Faults ---- */

static uint64_t changes_of_recovery(const struct scene *scene) {
  struct fake_files *files = fake_files_copy(scene->files, 1);
  const uint64_t before = fake_files_count(files, FAKE_CHANGES);
  assert_int_equal(carry_out(files), 0);
  const uint64_t changes = fake_files_count(files, FAKE_CHANGES) - before;
  fake_files_free(files);
  return changes;
}

/* 0: a kill; 1 and 2: a power cut that loses all that it can, or nothing; from 3 on: any part. */
static void end(struct fake_files *files, uint64_t how) {
  if (how == 0)
    fake_files_kill(files);
  else
    fake_files_cut_power(files, how == 1 ? FAKE_LOSE_ALL : how == 2 ? FAKE_LOSE_NONE : FAKE_RANDOM);
}

/* A second crash while what the first left is opened. */
static void crash_again(struct fake_files *files, struct random *random) {
  const struct disk_options options = scene_options();
  struct disk *disk = NULL;
  struct disk_found found;
  struct disk_fault fault;
  fake_files_crash_after(files, random_below(random, 12));
  if (disk_open(fake_files_table(files), &options, &disk, &found, &fault) == 0) {
    disk_found_close(&found);
    disk_free(disk);
  }
  end(files, random_below(random, 5));
}

static void crash_at(const struct scene *scene, uint64_t change, uint64_t how, uint64_t *outcomes) {
  struct fake_files *files = fake_files_copy(scene->files, 1000 * change + how);
  struct random random = {1000 * change + how};
  fake_files_crash_after(files, change);
  assert_int_not_equal(carry_out(files), 0);
  assert_true(fake_files_has_crashed(files));
  end(files, how);
  if (how % 2 == 1) crash_again(files, &random);
  const enum outcome outcome = look(scene, fake_files_table(files));
  outcomes[outcome]++;
  assert_int_equal(carry_out(files), outcome == OLD ? 0 : CORACLE_ENOTFOUND);
  assert_int_equal(look(scene, fake_files_table(files)), NEW);
  assert_tidy(scene, files);
  fake_files_free(files);
}

TEST(test_a_crash_leaves_one_or_the_other) {
  enum { WAYS = 8 };
  for (int shape = 0; shape < SCENE_SHAPES_N; shape++) {
    struct scene scene = scene_new((enum scene_shape)shape, 6);
    const uint64_t changes = changes_of_recovery(&scene);
    uint64_t outcomes[2] = {0};
    for (uint64_t change = 0; change < changes; change++)
      for (uint64_t how = 0; how < WAYS; how++) crash_at(&scene, change, how, outcomes);
    assert_true(outcomes[OLD] > 0 && outcomes[NEW] > 0);
    scene_close(&scene);
  }
}

TEST(test_an_error_leaves_one_or_the_other) {
  struct scene scene = scene_new(SCENE_BOTH, 7);
  uint64_t failed = 0;
  for (uint64_t at = 0;; at++) {
    struct fake_files *files = fake_files_copy(scene.files, at);
    fake_files_fail(files, FAKE_ALL, at, -EIO);
    const int error = carry_out(files);
    const bool was_reached = fake_files_failed(files) > 0;
    fake_files_cut_power(files, FAKE_RANDOM);
    const enum outcome outcome = look(&scene, fake_files_table(files));
    if (error == 0) assert_int_equal(outcome, NEW);
    failed += error != 0;
    fake_files_free(files);
    if (!was_reached) break;
  }
  assert_true(failed > 20);
  scene_close(&scene);
}

TEST(test_a_full_disk_leaves_it_as_it_was) {
  struct scene scene = scene_new(SCENE_SNAPSHOT, 8);
  uint64_t full = 0;
  for (uint64_t room = 0, error = 1; error != 0; room += FAKE_BLOCK_BYTES) {
    struct fake_files *files = fake_files_copy(scene.files, room);
    fake_files_set_room(files, room);
    const int result = carry_out(files);
    assert_true(result == 0 || result == CORACLE_EFULL);
    error = result != 0;
    full += error;
    assert_false(fake_files_exists(files, "snapshot/incoming")); /* which would keep it full */
    fake_files_set_room(files, UINT64_MAX);
    assert_int_equal(look(&scene, fake_files_table(files)), error == 0 ? NEW : OLD);
    if (error != 0) assert_int_equal(carry_out(files), 0);
    fake_files_free(files);
  }
  assert_true(full > 5);
  scene_close(&scene);
}
