/* Goal: a replica gives back the memory of deleted documents and of their index entries, and its state stays
 * the same. Steady lists do not prevent that, and a view that stays costs no more than the reserve.
 *
 * Method: nine in ten documents are deleted, so every slab is left sparse. */
#include "replica_scene.h"

#include "replica/internal.h"
#include "store/unique.h"
#include "unit.h"

enum { DOCUMENTS = 40000, KEPT_EVERY = 10, TURNS_MAX = 5000 };
static const uint64_t MIB = 1 << 20;

static enum store_outcome execute(struct scene *s, struct command command) {
  struct replica_result result;
  propose_command(s, &command);
  while (!replica_next_result(s->replicas[1], &result)) settle(s);
  const enum store_outcome outcome = result.store.outcome;
  store_result_close(&result.store);
  return outcome;
}

static enum store_outcome write_note(struct scene *s, int number, int mail) {
  char id[16], body[1024];
  snprintf(id, sizeof id, "%d", number);
  snprintf(body, sizeof body, "{\"mail\":\"%d@example.org\",\"tags\":[%d,7]%*s}", mail, number, number % 701,
           "");
  struct command put = put_command("notes", id, body);
  put.clock_ms = s->now_ms;
  put.lasts_ms = 100000000;
  return execute(s, put);
}

static enum store_outcome delete_note(struct scene *s, int number) {
  char id[16];
  snprintf(id, sizeof id, "%d", number);
  return execute(s, delete_command("notes", id));
}

static void declare(struct scene *s, enum command_type type, const char *name, enum uniqueness unique) {
  const struct command command = {
      .type = type, .collection = slice_of("notes"), .id = slice_of(name), .unique = unique};
  assert_int_equal(execute(s, command), STORE_CREATED);
}

/* The clock stands still here, so no pass begins yet. The newest snapshot is of the last entry. */
static struct scene *thinned_scene(void) {
  struct scene *s = scene_new();
  write_note(s, 0, 0);
  if (slab_used_bytes() == 0) {
    scene_free(s);
    SKIP("sanitizers switch the allocator off");
  }
  slab_allow_draining();
  delete_note(s, 0);
  declare(s, COMMAND_DECLARE_UNIQUE, "mail", UNIQUE_EXACT);
  declare(s, COMMAND_DECLARE_INDEX, "tags", UNIQUE_NONE);
  declare(s, COMMAND_DECLARE_INDEX, "*", UNIQUE_NONE);
  for (int i = 0; i < DOCUMENTS; i++) assert_int_equal(write_note(s, i, i), STORE_CREATED);
  for (int i = 0; i < DOCUMENTS; i++)
    if (i % KEPT_EVERY != 0) assert_int_equal(delete_note(s, i), STORE_DELETED);
  replica_discard_log(s->replicas[1]);
  for (int i = 0; i < 100; i++) settle(s);
  assert_int_equal(snapshot_index(s, 1), replica_applied(s->replicas[1]));
  assert_true(slab_resident_free_bytes() > 15 * MIB);
  replica_set_account(s->replicas[1],
                      memory_account_of(1, UINT64_MAX, UINT64_MAX)); /* gives the smallest reserve */
  return s;
}

static bool is_given_back(void) {
  return slab_resident_free_bytes() < 3 * MIB;
}

/* A deletion must find the document in every index, at its new address. */
static void assert_indexes_are_right(struct scene *s) {
  for (int i = 0; i < DOCUMENTS; i += KEPT_EVERY) {
    assert_int_equal(write_note(s, DOCUMENTS, i), STORE_NOT_UNIQUE);
    assert_int_equal(delete_note(s, i), STORE_DELETED);
  }
  assert_int_equal(store_unique_memory_bytes(replica_store(s->replicas[1])), 0);
  assert_true(store_next_expiry_ms(replica_store(s->replicas[1])) == UINT64_MAX);
}

TEST(a_replica_that_is_short_of_memory_keeps_no_outdated_image) {
  struct scene *s = scene_new();
  struct replica *r = s->replicas[1];
  write_note(s, 0, 0);
  replica_discard_log(r);
  replica_limit_memory(r, (struct replica_limits){UINT64_MAX, UINT64_MAX, 0, true, UINT64_MAX, MIB / 128});
  for (int i = 0; i < 10; i++) settle(s);
  assert_int_equal(r->snapshots.images_n, 1);
  delete_note(s, 0);
  for (int i = 0; i < 10; i++) settle(s);
  assert_int_equal(r->snapshots.images_n, 0);
  scene_free(s);
}

TEST(memory_goes_back_although_some_list_is_always_running) {
  enum { LISTS = 3 };
  struct scene *s = thinned_scene();
  const struct store *store = replica_store(s->replicas[1]);
  const struct state_hash hash = store_state_hash(store);
  struct store_view *views[LISTS] = {0};
  for (int turns = 0; !is_given_back(); turns++) {
    assert_true(turns < TURNS_MAX);
    store_view_free(views[turns % LISTS]);
    views[turns % LISTS] = store_view_take_documents(store);
    pass_time(s, 1);
  }
  for (int i = 0; i < LISTS; i++) store_view_free(views[i]);
  assert_true(state_hash_equal(store_state_hash(store), hash));
  assert_indexes_are_right(s);
  scene_free(s);
}

TEST(nothing_moves_until_a_large_delete_has_ended) {
  struct scene *s = thinned_scene();
  struct replica *r = s->replicas[1];
  for (int i = 0; i < DOCUMENTS; i++)
    if (i % KEPT_EVERY != 0) write_note(s, i, i);
  replica_discard_log(r);
  pass_time(s, 2000);

  const uint64_t moved = replica_moved_count(r);
  for (int i = 0; i < DOCUMENTS; i++) {
    if (i % KEPT_EVERY != 0) assert_int_equal(delete_note(s, i), STORE_DELETED);
    if (i % 20 == 0) pass_time(s, 1);
  }
  assert_int_equal(replica_moved_count(r), moved);
  for (int turns = 0; !is_given_back(); turns++) {
    assert_true(turns < TURNS_MAX);
    pass_time(s, 1);
  }
  assert_indexes_are_right(s);
  scene_free(s);
}

TEST(a_view_that_stays_costs_only_the_reserve) {
  struct scene *s = thinned_scene();
  struct store_view *view = store_view_take_documents(replica_store(s->replicas[1]));
  const uint64_t used = slab_used_bytes(), resident = used + slab_resident_free_bytes();
  pass_time(s, TURNS_MAX);
  assert_in_range(slab_used_bytes(), used + 1, used + MIB + MIB / 8);
  assert_false(replica_is_releasing(s->replicas[1])); /* the node sleeps meanwhile */

  /* New documents still use the free slots of the slabs that cannot drain. */
  for (int i = 1; i < DOCUMENTS; i += 2) assert_int_equal(write_note(s, i, i), STORE_CREATED);
  assert_in_range(slab_used_bytes() + slab_resident_free_bytes(), 0, resident + 4 * MIB);
  store_view_free(view);
  scene_free(s);
}

/* The deletions are too few to drop the image or to start a pass on a node that has memory. */
TEST(a_replica_that_is_short_of_memory_frees_what_a_restart_would) {
  struct scene *s = thinned_scene();
  struct replica *r = s->replicas[1];
  for (int i = 0; i < DOCUMENTS; i++)
    if (i % KEPT_EVERY != 0) write_note(s, i, i);
  replica_discard_log(r);
  pass_time(s, 200);
  for (int i = 0; i < DOCUMENTS; i += 15) delete_note(s, i);
  pass_time(s, 200);
  assert_int_equal(r->snapshots.images_n, 1);
  const uint64_t resident = slab_used_bytes() + slab_resident_free_bytes(), moved = replica_moved_count(r);

  replica_limit_memory(r, (struct replica_limits){UINT64_MAX, UINT64_MAX, 0, true, UINT64_MAX, MIB / 128});
  const struct deletions *deletions = store_deletions(replica_store(r));
  assert_in_range(deletions->end - deletions->first, 1, 1000);
  for (int turns = 0; slab_used_bytes() + slab_resident_free_bytes() > resident - MIB / 2; turns++) {
    assert_true(turns < TURNS_MAX);
    pass_time(s, 1);
  }
  assert_int_equal(r->snapshots.images_n, 0);
  assert_true(replica_moved_count(r) > moved);
  scene_free(s);
}

#ifdef __SANITIZE_ADDRESS__
TEST(a_sanitized_replica_moves_records_too) {
  enum { WRITES = 4000 };
  struct scene *s = scene_new();
  write_note(s, 0, 0);
  const struct store *store = replica_store(s->replicas[1]);
  struct store_record *first = store_record_ref(store_get(store, slice_of("notes"), slice_of("0")));
  slab_allow_draining();
  for (int i = 0; store_get(store, slice_of("notes"), slice_of("0")) == first; i++) {
    assert_true(i < WRITES);
    write_note(s, 700, 1);
    pass_time(s, 1);
  }
  store_record_unref(first);
  scene_free(s);
}
#endif

/* The pass has dropped the image, and no newer one can be taken, since nothing more is applied. */
TEST(a_peer_gets_the_snapshot_whose_image_was_dropped) {
  struct scene *s = thinned_scene();
  struct replica *leader = s->replicas[1];
  join(s);
  link_up(s, 1, 2, false);
  settle(s);
  replica_discard_log(leader);
  for (int turns = 0; !is_given_back(); turns++) {
    assert_true(turns < TURNS_MAX);
    pass_time(s, 1);
  }
  assert_int_equal(leader->snapshots.images_n, 0);
  assert_int_equal(snapshot_index(s, 1), replica_applied(leader));
  link_up(s, 1, 2, true);
  pass_time(s, 2 * HEARTBEAT_MS);
  assert_same_state(s, 1, 2);
  scene_free(s);
}
