/* Goal: the log is compacted when it has outgrown both its limit and the image of the store; a replica that
 * comes late gets that image, as of one index whatever is written meanwhile, and ends with the same
 * documents; and what waited, or was established, is what it should be afterwards. */
#include "replica_scene.h"

#include "replica/internal.h"
#include "replica_look.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "unit.h"

/* ---- Compaction ---- */

TEST(a_log_of_overwritten_documents_stays_small) {
  struct scene *s = scene_new();
  uint64_t most = 0;
  for (int i = 0; i < 500; i++) {
    write_many(s, 1, 3);
    const uint64_t log_bytes = status_of(s, 1).log_bytes;
    if (log_bytes > most) most = log_bytes;
  }
  assert_true(most > COMPACT_BYTES / 2 && most <= COMPACT_BYTES + 200);
  assert_true(snapshot_index(s, 1) > 400);
  assert_true(status_of(s, 1).log_bytes >= COMPACT_BYTES / 4 - 200); /* something is kept for laggards */
  scene_free(s);
}

/* Of a reader's own view; what it kept from being released goes over several turns. */
TEST(a_view_that_is_given_back_is_released_a_little_at_a_time) {
  enum { DOCUMENTS = 6000 };
  struct scene *s = scene_new();
  struct store_record *const *records, *kept[DOCUMENTS];
  size_t kept_n = 0, held = DOCUMENTS, turns = 0;
  write_many(s, DOCUMENTS, DOCUMENTS);
  struct store_view *view = store_view_take(replica_store(s->replicas[1]));
  for (size_t n; (n = store_view_records(view, kept_n > 0 ? kept[kept_n - 1] : NULL, &records)) > 0;)
    for (size_t i = 0; i < n; i++) kept[kept_n++] = store_record_ref(records[i]);
  assert_int_equal(kept_n, DOCUMENTS);
  write_many(s, 3 * DOCUMENTS, DOCUMENTS); /* until no image has the old ones either */
  for (int i = 0; i < 10; i++) turn(s, 1);
  for (size_t i = 0; i < DOCUMENTS; i++) assert_int_equal(kept[i]->references, 2);
  for (replica_retire_view(s->replicas[1], view); held > 0; turns++) {
    const size_t before = held;
    turn(s, 1);
    for (size_t i = held = 0; i < DOCUMENTS; i++) held += kept[i]->references > 1;
    assert_true(before - held <= 4096 + 64);
    assert_true(turns < 10);
  }
  assert_true(turns > 1);
  for (size_t i = 0; i < DOCUMENTS; i++) store_record_unref(kept[i]);
  scene_free(s);
}

/* To send the log is cheaper then. */
TEST(a_log_that_is_smaller_than_the_image_is_kept) {
  struct scene *s = scene_new();
  write_many(s, 200, UINT64_MAX);
  assert_true(status_of(s, 1).log_bytes > 4 * COMPACT_BYTES);
  assert_int_equal(snapshot_index(s, 1), 0);
  write_many(s, 20, 20); /* some of them again */
  assert_true(snapshot_index(s, 1) > 200);
  scene_free(s);
}

/* Or a snapshot would not say that anybody counts on the cluster. */
TEST(a_log_that_establishes_nothing_is_kept) {
  struct scene *s = scene_new();
  struct coracle_raft_configuration next = *coracle_raft_latest_configuration(replica_raft(s->replicas[1]));
  next.members_n = 2;
  for (uint8_t i = 0; i < 40; i++) { /* a learner, known under ever other addresses */
    next.members[1] = (struct coracle_raft_member){.id = 9, .data_bytes = 300, .data = {i}};
    step(s, 1, (struct coracle_raft_event){.type = CORACLE_RAFT_CONF_CHANGE, .configuration = &next});
    settle(s);
  }
  assert_true(status_of(s, 1).log_bytes > 2 * COMPACT_BYTES);
  assert_int_equal(snapshot_index(s, 1), 0);
  assert_false(replica_is_established(s->replicas[1]));
  write_many(s, 1, 1);
  settle(s);
  assert_int_equal(snapshot_index(s, 1), replica_applied(s->replicas[1]));
  scene_free(s);
}

/* While nothing is committed the log does not grow, and what waits for the image may be the majority. */
TEST(one_that_is_asked_for_is_tried_again_after_a_refusal) {
  struct scene *s = scene_new();
  write_many(s, 10, 10);
  struct replica replica = *s->replicas[1]; /* the same, but without images */
  snapshots_init(&replica, &(struct replica_options){.compact_bytes = COMPACT_BYTES});
  replica.snapshots.refused_log_bytes = status_of(s, 1).log_bytes; /* there was no room for the last one */
  assert_false(snapshots_are_due(&replica));
  replica.snapshots.wanted = true;
  assert_true(snapshots_are_due(&replica));
  snapshots_close(&replica);
  scene_free(s);
}

/* ---- Transfers ---- */

TEST(a_late_replica_gets_all_documents) {
  struct scene *s = scene_new();
  write_many(s, 300, 7);
  assert_true(status_of(s, 1).first_index > 100);
  join(s);
  settle(s);
  assert_true(s->chunks > 2);
  assert_int_equal(snapshot_index(s, 2), snapshot_index(s, 1));
  assert_true(replica_is_established(s->replicas[2]));
  assert_same_state(s, 1, 2);
  pass_time(s, 12 * HEARTBEAT_MS);
  assert_int_equal(
      coracle_raft_configuration_voters(coracle_raft_latest_configuration(replica_raft(s->replicas[2]))), 2);
  write_many(s, 100, 7); /* and both compact on their own */
  assert_true(snapshot_index(s, 2) > 300);
  pass_time(s, HEARTBEAT_MS);
  assert_same_state(s, 1, 2);
  scene_free(s);
}

/* The second replica leads, alone, and has nothing but what was installed there. */
TEST(what_was_installed_can_be_given_on) {
  struct scene *s = scene_new();
  write_many(s, 300, 7);
  join(s);
  pass_time(s, 12 * HEARTBEAT_MS); /* both are voters */
  step(s, 1, (struct coracle_raft_event){.type = CORACLE_RAFT_TRANSFER, .peer = 2});
  settle(s);
  assert_int_equal(status_of(s, 2).role, CORACLE_RAFT_LEADER);
  pass_time(s, HEARTBEAT_MS);
  link_up(s, 2, 1, true);
  settle(s);
  const uint64_t index = snapshot_index(s, 2);
  replica_free(s->replicas[1]);
  s->replicas[1] = NULL;

  const struct coracle_raft_configuration next = {.members_n = 2,
                                                  .members = {{.id = 2, .voter = true}, {.id = 3}}};
  s->replicas[3] = new_replica(3);
  s->wakeup_ms[3] = UINT64_MAX;
  step(s, 3, (struct coracle_raft_event){.type = CORACLE_RAFT_START});
  step(s, 2, (struct coracle_raft_event){.type = CORACLE_RAFT_CONF_CHANGE, .configuration = &next});
  s->chunks = 0;
  link_up(s, 2, 3, true);
  settle(s);
  assert_true(s->chunks > 2);
  assert_int_equal(snapshot_index(s, 3), index);
  assert_same_state(s, 2, 3);
  scene_free(s);
}

TEST(writes_do_not_change_an_image_on_its_way) {
  struct scene *s = scene_new();
  write_many(s, 300, 40);
  join(s);
  size_t turns = 0;
  while (replica_applied(s->replicas[2]) == 0) { /* a parcel, then a write: of documents in the image */
    assert_true(turns++ < 1000);
    propose(s, 40);
    run(s, 1);
  }
  assert_true(turns > 5);
  settle(s);
  assert_same_state(s, 1, 2);
  struct replica_result result;
  while (replica_next_result(s->replicas[1], &result)) store_result_close(&result.store);
  scene_free(s);
}

TEST(a_newer_snapshot_leaves_the_one_on_its_way_alone) {
  struct scene *s = scene_new();
  write_many(s, 300, 30);
  const uint64_t older = snapshot_index(s, 1);
  join(s);
  for (int i = 0; i < 6; i++) run(s, 1);
  assert_int_equal(status_of(s, 1).peers[1].snapshot_index, older);
  for (int i = 0; i < 120; i++) { /* without its acknowledgements nothing more is sent to it */
    propose(s, 30);
    turn(s, 1);
  }
  assert_true(snapshot_index(s, 1) > older);
  assert_int_equal(status_of(s, 1).peers[1].snapshot_index, older);
  while (snapshot_index(s, 2) == 0) run(s, 1);
  assert_int_equal(snapshot_index(s, 2), older);
  settle(s);
  assert_same_state(s, 1, 2);
  struct replica_result result;
  while (replica_next_result(s->replicas[1], &result)) store_result_close(&result.store);
  scene_free(s);
}

TEST(a_broken_stream_is_gone_on_with) {
  struct scene *s = scene_new();
  write_many(s, 300, 40);
  const uint64_t bytes = coracle_raft_snapshot(replica_raft(s->replicas[1]))->bytes;
  join(s);
  while (status_of(s, 1).peers[1].snapshot_bytes < bytes / 2) run(s, 1);
  const uint64_t acknowledged = status_of(s, 1).peers[1].snapshot_bytes;
  link_up(s, 1, 2, false);
  s->chunks = 0;
  link_up(s, 1, 2, true);
  settle(s);
  assert_same_state(s, 1, 2);
  assert_true(s->chunks <= (bytes - acknowledged) / CHUNK_BYTES + 1);
  assert_true(s->chunks > 0);
  scene_free(s);
}

/* ---- What else depends on it ---- */

/* A leader that was deposed, with proposals that it never hears of again. */
TEST(waiters_are_not_passed_over) {
  struct scene *s = scene_new();
  write_many(s, 300, 7);
  join(s);
  pass_time(s, 12 * HEARTBEAT_MS);
  link_up(s, 1, 2, false);
  for (int i = 0; i < 3; i++) propose(s, 7);
  turn(s, 1); /* in the log, and nowhere else */
  assert_int_equal(replica_waiting(s->replicas[1]), 3);

  struct coracle_raft_snapshot snapshot = *coracle_raft_snapshot(replica_raft(s->replicas[2]));
  struct store_view *view = store_view_take(replica_store(s->replicas[2]));
  struct image_encoder *encoder = image_encoder_new(view);
  uint8_t image[8000];
  snapshot.index = status_of(s, 1).last_index + 5;
  snapshot.term = status_of(s, 1).term + 1;
  snapshot.configuration_index = status_of(s, 1).configuration_index;
  snapshot.configuration = *coracle_raft_latest_configuration(replica_raft(s->replicas[1]));
  snapshot.bytes = image_encoder_read(encoder, 0, image, sizeof image);
  snapshot.tag = image_encoder_tag(encoder);
  struct coracle_raft_message message = {.type = CORACLE_RAFT_SNAPSHOT,
                                         .from = 2,
                                         .to = 1,
                                         .term = snapshot.term,
                                         .snapshot = {.snapshot = &snapshot}};
  for (int i = 0; i < 2; i++) { /* the offer, and all of it in one chunk */
    step(s, 1, (struct coracle_raft_event){.type = CORACLE_RAFT_RECEIVE, .message = &message});
    message.snapshot.data = image;
    message.snapshot.n = snapshot.bytes;
  }
  assert_int_equal(replica_applied(s->replicas[1]), snapshot.index);
  for (int i = 0; i < 3; i++) {
    struct replica_result result;
    assert_true(replica_next_result(s->replicas[1], &result));
    assert_int_equal(result.verdict, REPLICA_UNKNOWN);
  }
  assert_int_equal(replica_waiting(s->replicas[1]), 0);
  image_encoder_free(encoder);
  store_view_free(view);
  scene_free(s);
}

TEST(a_read_waits_for_what_an_image_brings) {
  struct scene *s = scene_new();
  write_many(s, 300, 7);
  struct replica_read read = {.waiter = &read, .min_revision = 250, .deadline_ms = UINT64_MAX};
  struct replica_result result;
  join(s);
  replica_read(s->replicas[2], &read);
  assert_false(replica_next_result(s->replicas[2], &result));
  settle(s);
  assert_true(replica_next_result(s->replicas[2], &result));
  assert_ptr_equal(result.waiter, &read);
  assert_int_equal(result.verdict, REPLICA_READABLE);
  scene_free(s);
}

enum { PIECE_BYTES = 100 };

static bool next_image(void *context, struct slice *piece) {
  struct slice *unread = context;
  if (unread->at == NULL) return false; /* it cannot be read */
  *piece = *unread;
  if (piece->n > PIECE_BYTES) piece->n = PIECE_BYTES;
  unread->at += piece->n;
  unread->n -= piece->n;
  return true;
}

TEST(a_restart_begins_with_the_image) {
  struct scene *s = scene_new();
  write_many(s, 300, 7);
  while (snapshot_index(s, 1) != replica_applied(s->replicas[1])) {
    write_many(s, 1, 7);
    settle(s); /* it is taken when a turn begins */
  }
  const struct coracle_raft_snapshot *snapshot = coracle_raft_snapshot(replica_raft(s->replicas[1]));
  struct store_view *view = store_view_take(replica_store(s->replicas[1]));
  struct image_encoder *encoder = image_encoder_new(view);
  struct bytes image = {0};
  bytes_reserve(&image, snapshot->bytes);
  image.n = image_encoder_read(encoder, 0, image.data, snapshot->bytes);

  const struct coracle_raft_effects *effects;
  const struct coracle_raft_restored restored = {.term = 3, .voted_for = 1, .snapshot = snapshot};
  struct slice unread = slice_of_bytes(&image);
  const struct replica_image source = {.next = next_image, .context = &unread};
  s->replicas[2] = new_replica(1);
  assert_int_equal(replica_restore(s->replicas[2], &restored, &source, s->now_ms, &effects), 0);
  assert_true(replica_is_established(s->replicas[2]));
  assert_same_state(s, 1, 2);
  bytes_close(&image);
  image_encoder_free(encoder);
  store_view_free(view);
  scene_free(s);
}

static void assert_ends_the_process(struct slice unread) {
  const struct coracle_raft_snapshot snapshot = {
      .index = 7,
      .term = 1,
      .bytes = 100,
      .configuration_index = 1,
      .configuration = {.members_n = 1, .members = {{.id = 1, .voter = true}}}};
  const struct coracle_raft_restored restored = {.term = 1, .snapshot = &snapshot};
  int status;
  pid_t child = fork();
  assert_true(child >= 0);
  if (child == 0) {
    const struct coracle_raft_effects *effects;
    dup2(open("/dev/null", O_WRONLY), STDERR_FILENO);
    const struct replica_image source = {.next = next_image, .context = &unread};
    int error = replica_restore(new_replica(1), &restored, &source, 1, &effects);
    _exit(error == 0 ? 0 : 2);
  }
  assert_int_equal(waitpid(child, &status, 0), child);
  assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 1);
}

TEST(an_unknown_image_ends_the_process) {
  static const char unknown[100] = "CRCI\x02";
  assert_ends_the_process((struct slice){unknown, sizeof unknown});
}

TEST(an_image_that_cannot_be_read_ends_the_process) {
  assert_ends_the_process((struct slice){NULL, 100});
  assert_ends_the_process(slice_of("")); /* it ends at once */
}
