/* Goal: where memory is short the log gives way to a snapshot earlier, nothing stays in memory because of an
 * image that nobody needs, and a replica that has room for one set of documents gets the leader's all the
 * same. */
#include "replica_scene.h"

#include "store/column_cache.h"
#include "unit.h"

/* ---- The log, and images ---- */

/* Else it is kept until it is larger than the image. */
TEST(little_memory_makes_an_early_snapshot) {
  struct scene *s = scene_new();
  replica_limit_memory(s->replicas[1], (struct replica_limits){.log_bytes = 2000, .image_bytes = UINT64_MAX});
  write_many(s, 200, UINT64_MAX);
  assert_true(status_of(s, 1).log_bytes < COMPACT_BYTES / 4 + 2000 + 400);
  assert_true(snapshot_index(s, 1) > 180);
  scene_free(s);
}

/* The image has them as long as it is there. */
TEST(deleted_documents_do_not_stay_for_ever) {
  enum { DOCUMENTS = 60 };
  struct scene *s = scene_new();
  struct replica_result result;
  write_many(s, 5 * DOCUMENTS, DOCUMENTS);
  struct store_record *old =
      store_record_ref(store_get(replica_store(s->replicas[1]), slice_of("notes"), slice_of("document-7")));
  while (snapshot_index(s, 1) < old->revision) write_many(s, 1, 1);
  const uint64_t index = snapshot_index(s, 1);
  const struct command drop = drop_command("notes");
  propose_command(s, &drop);
  for (int i = 0; i < 5; i++) settle(s);
  assert_true(replica_next_result(s->replicas[1], &result));
  store_result_close(&result.store);
  assert_int_equal(snapshot_index(s, 1), index); /* no other is taken for that */
  assert_int_equal(old->references, 1);
  store_record_unref(old);
  join(s); /* who needs an image now gets another */
  pass_time(s, 12 * HEARTBEAT_MS);
  assert_true(snapshot_index(s, 1) > index);
  assert_true(s->chunks > 0);
  assert_same_state(s, 1, 2);
  scene_free(s);
}

/* The peer stops acknowledging in the middle of an image, whose documents are then all replaced. Returns
 * whether the leader still has the old ones. */
static bool stalled_peer_holds_image(bool is_standby, uint64_t spare_bytes) {
  enum { DOCUMENTS = 30 };
  const uint64_t peer = 2;
  struct scene *s = scene_new();
  struct replica *leader = s->replicas[1];
  coracle_raft_set_standbys(replica_raft(leader), &peer, is_standby);
  replica_set_account(leader, memory_account_of(spare_bytes, UINT64_MAX, UINT64_MAX));
  write_many(s, 10 * DOCUMENTS, DOCUMENTS);
  struct store_record *old =
      store_record_ref(store_get(replica_store(leader), slice_of("notes"), slice_of("document-7")));
  for (; snapshot_index(s, 1) < old->revision; s->writes += DOCUMENTS - 1) write_many(s, 1, DOCUMENTS);
  join(s);
  for (int i = 0; i < 6; i++) run(s, 1);
  assert_int_equal(status_of(s, 1).peers[1].snapshot_index, snapshot_index(s, 1));
  for (int i = 0; i < 4 * DOCUMENTS; i++) {
    propose(s, DOCUMENTS);
    turn(s, 1);
  }
  const bool is_held = old->references > 1;
  store_record_unref(old);
  pass_time(s, 12 * HEARTBEAT_MS);
  assert_same_state(s, 1, 2);
  for (struct replica_result result; replica_next_result(leader, &result);) store_result_close(&result.store);
  scene_free(s);
  return is_held;
}

TEST(a_standby_holds_an_image_only_in_spare_memory) {
  assert_true(stalled_peer_holds_image(false, 1000));
  assert_true(stalled_peer_holds_image(true, 100000));
  assert_false(stalled_peer_holds_image(true, 1000));
}

/* ---- An image that comes in ---- */

/* A replica that has documents, and needs an image. */
static void fall_behind(struct scene *s) {
  write_many(s, 300, 40);
  join(s);
  settle(s); /* it is no voter yet: the other goes on alone */
  link_up(s, 1, 2, false);
  const uint64_t had = replica_applied(s->replicas[2]);
  while (status_of(s, 1).first_index <= had + 1) write_many(s, 1, 40);
}

/* Its memory holds one of the two. Nobody is told meanwhile that there are no documents. */
TEST(old_documents_make_room_for_an_image) {
  struct scene *s = scene_new();
  struct coracle_raft_status status;
  uint64_t until;
  fall_behind(s);
  assert_int_equal(store_documents(replica_store(s->replicas[2])), 40);
  replica_limit_memory(s->replicas[2], (struct replica_limits){.log_bytes = 2000, .image_bytes = 1000});
  s->chunks = 0;
  link_up(s, 1, 2, true);
  while (s->chunks < 5) run(s, 1);
  assert_int_equal(store_documents(replica_store(s->replicas[2])), 0);
  status = status_of(s, 2);
  assert_true(replica_is_incomplete(s->replicas[2], &status, &until));
  assert_int_equal(until, snapshot_index(s, 1));
  assert_false(replica_is_lost(s->replicas[2]));
  settle(s);
  status = status_of(s, 2);
  assert_false(replica_is_lost(s->replicas[2]));
  assert_same_state(s, 1, 2);
  scene_free(s);
}

/* One read is readable, but its result is not taken, when the documents go. The other comes afterwards. */
TEST(no_read_is_readable_while_the_store_is_emptied) {
  struct scene *s = scene_new();
  struct replica_read reads[2] = {{.waiter = &reads[0], .deadline_ms = UINT64_MAX},
                                  {.waiter = &reads[1], .deadline_ms = UINT64_MAX}};
  struct replica_result result;
  fall_behind(s);
  replica_limit_memory(s->replicas[2], (struct replica_limits){.log_bytes = 2000, .image_bytes = 1000});
  replica_read(s->replicas[2], &reads[0]);
  link_up(s, 1, 2, true);
  while (!replica_is_emptied(s->replicas[2])) run(s, 1);
  replica_read(s->replicas[2], &reads[1]);
  assert_false(replica_next_result(s->replicas[2], &result));
  settle(s);
  for (size_t i = 0; i < 2; i++) {
    assert_true(replica_next_result(s->replicas[2], &result));
    assert_ptr_equal(result.waiter, &reads[i]);
    assert_int_equal(result.verdict, REPLICA_READABLE);
  }
  scene_free(s);
}

/* Its disk still has that history, which another leader must not replace. */
TEST(an_emptied_replica_knows_its_marks) {
  struct scene *s = scene_new();
  struct bytes before = {0}, after = {0};
  replica_raise_protocol_version(s->replicas[1], PROTOCOL_VERSION);
  fall_behind(s);
  const uint64_t revision = replica_marks(s->replicas[2], MARKS_COMMITTED, &before).revision;
  assert_int_equal(before.n, TERM_MARK_BYTES);
  replica_limit_memory(s->replicas[2], (struct replica_limits){.log_bytes = 2000, .image_bytes = 1000});
  link_up(s, 1, 2, true);
  while (!replica_is_emptied(s->replicas[2])) run(s, 1);
  assert_int_equal(replica_marks(s->replicas[2], MARKS_COMMITTED, &after).revision, revision);
  assert_true(slice_equal(slice_of_bytes(&before), slice_of_bytes(&after)));
  bytes_close(&before);
  bytes_close(&after);
  scene_free(s);
}

/* Another leader has the log that goes on after them. */
TEST(documents_that_went_in_vain_are_missed) {
  struct scene *s = scene_new();
  fall_behind(s);
  replica_limit_memory(s->replicas[2], (struct replica_limits){.log_bytes = 2000, .image_bytes = 1000});
  s->chunks = 0;
  link_up(s, 1, 2, true);
  while (s->chunks < 5) run(s, 1);
  link_up(s, 1, 2, false);
  const struct coracle_raft_status status = status_of(s, 2);
  const uint64_t last = replica_applied(s->replicas[2]);
  const struct coracle_raft_entry *before = coracle_raft_entry_at(replica_raft(s->replicas[2]), last);
  assert_non_null(before);
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_NOOP, 0);
  entry->index = last + 1;
  entry->term = status.term + 1;
  const struct coracle_raft_message append = {.type = CORACLE_RAFT_APPEND,
                                              .from = 3,
                                              .to = 2,
                                              .term = status.term + 1,
                                              .append = {.previous_index = last,
                                                         .previous_term = before->term,
                                                         .commit = last + 1,
                                                         .entries = &entry,
                                                         .entries_n = 1}};
  step(s, 2, (struct coracle_raft_event){.type = CORACLE_RAFT_RECEIVE, .message = &append});
  turn(s, 2);
  assert_true(replica_is_lost(s->replicas[2]));
  assert_int_equal(replica_applied(s->replicas[2]), last);
  coracle_raft_entry_unref(entry);
  scene_free(s);
}

/* ---- The cache of scans ---- */

static void fill_cache(struct replica *r, uint64_t left_bytes) {
  replica_limit_memory(r, (struct replica_limits){
                              .log_bytes = UINT64_MAX, .image_bytes = UINT64_MAX, .cache_bytes = UINT64_MAX});
  replica_set_account(r, memory_account_of(0, 0, left_bytes));
  struct store_view *view = store_view_take_records(replica_store(r));
  const struct record_leaf leaf = record_tree_leaf_at(store_view_documents(view), 0);
  assert_non_null(column_cache_open(store_view_column_cache(view), &leaf, false, &(size_t){0}));
  store_view_free(view);
}

TEST(a_need_that_reaches_into_the_cache_evicts_it) {
  static const uint64_t MIB = 1 << 20;
  struct scene *s = scene_new();
  struct replica *r = s->replicas[1];
  write_many(s, 1, 1);
  for (uint64_t spare = 0; spare <= MIB; spare += MIB) {
    fill_cache(r, 3 * MIB + spare);
    assert_true(replica_announce_frame(r, MIB, 0));
    assert_int_equal(store_column_cache_bytes(replica_store(r)) > 0, spare > 0);
    fill_cache(r, 4 * MIB + spare);
    assert_true(replica_draw_copies(r, MIB));
    assert_int_equal(store_column_cache_bytes(replica_store(r)) > 0, spare > 0);
    fill_cache(r, 10000 + spare);
    write_many(s, 1, UINT64_MAX);
    assert_int_equal(store_column_cache_bytes(replica_store(r)) > 0, spare > 0);
  }
  scene_free(s);
}
