/* Goal: each rule of replica/memory.c holds: which entries, frames, chunks and proposals fit into the
 * account, and what is freed for those that do not. Method: replicas get their accounts from the test. */
#include "replica_scene.h"

#include "store/search.h"
#include "store/unique.h"
#include "unit.h"

#define KIB UINT64_C(1024)
#define MIB (1024 * KIB)
#define AMPLE (1024 * MIB)
#define LARGE (700 * KIB)  /* an entry whose copies count */
#define MEDIUM (600 * KIB) /* an entry that is only too large for the overdraft */
#define FOUR_VALUES "{\"v\":[1,2,3,4]}"

/* Indexes keep their memory, so that they are evicted only for an entry. */
static void leave(struct replica *r, uint64_t bytes) {
  replica_set_account(r, memory_account_of(1, AMPLE, bytes));
}

static void run_command(struct scene *s, struct command command) {
  propose_command(s, &command);
  for (int i = 0; i < 4; i++) settle(s);
}

static void put_bytes(struct scene *s, const char *id, uint64_t bytes) {
  struct bytes body = {0};
  bytes_printf(&body, "{\"t\":\"%*s\"}", (int)bytes - 8, "");
  run_command(s, put_command("c", id, bytes_text(&body)));
  bytes_close(&body);
}

static struct command declaration(enum command_type type, const char *field) {
  return (struct command){.type = type,
                          .collection = slice_of("c"),
                          .id = slice_of(field),
                          .unique = type == COMMAND_DECLARE_UNIQUE ? UNIQUE_EXACT : 0};
}

static size_t ready_indexes(const struct replica *r) {
  struct store_index index;
  size_t n = 0;
  for (size_t i = 0; store_index_at(replica_store(r), i, &index); i++) n += index.is_ready;
  return n;
}

/* Takes all results, and returns how many have an unknown outcome. */
static size_t take_results(struct scene *s) {
  size_t n = 0;
  for (struct replica_result result; replica_next_result(s->replicas[1], &result);) {
    n += result.verdict == REPLICA_UNKNOWN;
    store_result_close(&result.store);
  }
  return n;
}

static void end(struct scene *s) {
  take_results(s);
  scene_free(s);
}

static struct scene *with_indexes(int n) {
  struct scene *s = scene_new();
  put_bytes(s, "first", 10);
  for (char name[] = "a"; name[0] < 'a' + n; name[0]++)
    run_command(s, declaration(COMMAND_DECLARE_INDEX, name));
  assert_int_equal(ready_indexes(s->replicas[1]), n);
  return s;
}

static struct scene *with_unique_index(void) {
  struct scene *s = scene_new();
  run_command(s, declaration(COMMAND_DECLARE_UNIQUE, "v"));
  return s;
}

/* ---- Committed entries ---- */

TEST(documents_and_keys_count_until_the_next_measurement) {
  struct scene *s = scene_new();
  struct replica *r = s->replicas[1];
  const struct command_once once = once_of(1, 1);
  struct command keyed = delete_command("c", "x");
  keyed.once = &once;
  leave(r, MIB);
  put_bytes(s, "x", 1598);
  assert_int_equal(replica_memory_left(r, MEMORY_FOR_ENTRIES), MIB - 1700 - 56);
  run_command(s, keyed);
  assert_int_equal(replica_memory_left(r, MEMORY_FOR_ENTRIES), MIB - 68);
  leave(r, MIB);
  assert_int_equal(replica_memory_left(r, MEMORY_FOR_ENTRIES), MIB);
  end(s);
}

TEST(small_entries_share_one_overdraft_until_memory_is_free_again) {
  struct scene *s = scene_new();
  struct replica *r = s->replicas[1];
  leave(r, 0);
  put_bytes(s, "a", 300 * KIB);
  put_bytes(s, "a", 300 * KIB); /* a replacement adds nothing */
  assert_false(replica_lacks_memory(r));
  leave(r, 100 * KIB);
  put_bytes(s, "b", 300 * KIB);
  assert_true(replica_lacks_memory(r));
  leave(r, MIB);
  settle(s);
  leave(r, 0);
  put_bytes(s, "c", 512 * KIB - 58);
  run_command(s, delete_command("c", "missing"));
  assert_false(replica_lacks_memory(r));
  put_bytes(s, "d", 10);
  assert_true(replica_lacks_memory(r));
  end(s);
}

TEST(only_a_leader_overdraws_for_unique_values) {
  struct scene *s = with_unique_index();
  join(s);
  settle(s);
  for (int id = 1; id <= 2; id++) leave(s->replicas[id], 0);
  run_command(s, put_command("other", "x", FOUR_VALUES));
  pass_time(s, 12 * HEARTBEAT_MS);
  assert_same_state(s, 1, 2);
  run_command(s, put_command("c", "x", FOUR_VALUES));
  pass_time(s, 12 * HEARTBEAT_MS);
  assert_false(replica_lacks_memory(s->replicas[1]));
  assert_true(replica_lacks_memory(s->replicas[2]));
  end(s);
}

TEST(a_large_replacement_needs_memory_for_its_new_records) {
  struct scene *s = scene_new();
  struct replica *r = s->replicas[1];
  put_bytes(s, "x", LARGE);
  leave(r, MEDIUM);
  put_bytes(s, "x", LARGE);
  leave(r, MEDIUM);
  assert_in_range(replica_missing_bytes(r), LARGE - MEDIUM, LARGE - MEDIUM + 100);
  end(s);
}

TEST(each_measurement_evicts_twice_as_many_indexes_and_then_the_entry_waits) {
  static const size_t ready[] = {6, 4, 0};
  struct scene *s = with_indexes(7);
  struct replica *r = s->replicas[1];
  leave(r, KIB);
  assert_false(replica_wants_measurement(r));
  put_bytes(s, "x", MEDIUM);
  for (size_t i = 0; i < 3; i++) {
    leave(r, KIB);
    assert_int_equal(ready_indexes(r), ready[i]);
    assert_true(replica_announce_frame(r, 100, 0)); /* it does not restart the doubling */
    assert_true(replica_wants_measurement(r));
    assert_int_equal(replica_missing_bytes(r) + take_results(s), 0);
  }
  leave(r, KIB);
  assert_int_equal(replica_missing_bytes(r), MEDIUM + 58 - KIB);
  assert_int_equal(take_results(s), 1);
  assert_false(replica_wants_measurement(r));
  replica_set_account(r, memory_account_of(MIB, MIB, MIB));
  assert_false(replica_lacks_memory(r));
  assert_int_equal(store_account_left_bytes(replica_store(r), MEMORY_FOR_BUILDS), MIB - MEDIUM - 58);
  settle(s);
  replica_set_account(r, memory_account_of(MIB, MIB, MIB));
  assert_int_equal(store_account_left_bytes(replica_store(r), MEMORY_FOR_BUILDS), MIB);
  end(s);
}

enum demand { NEW_DOCUMENT, REPLACEMENT, FRAME };
enum relief { NO_RELIEF, RETIRED_VIEW, DUE_SNAPSHOT, RUNNING_SNAPSHOT };

static bool evicts_index(enum demand demand, enum relief relief) {
  struct scene *s = with_indexes(1);
  struct replica *r = s->replicas[1];
  put_bytes(s, "x", LARGE);
  leave(r, KIB);
  while (snapshot_index(s, 1) == replica_applied(r)) put_bytes(s, "first", 10);
  if (demand == FRAME) {
    assert_false(replica_announce_frame(r, LARGE, 0));
  } else {
    struct bytes body = {0};
    bytes_printf(&body, "{\"t\":\"%*s\"}", (int)LARGE - 8, "");
    const struct command put = put_command("c", demand == REPLACEMENT ? "x" : "y", bytes_text(&body));
    propose_command(s, &put);
    turn(s, 1);
    bytes_close(&body);
  }
  if (relief >= DUE_SNAPSHOT) replica_discard_log(r);
  if (relief == RUNNING_SNAPSHOT) replica_begin_turn(r);
  for (int i = 0; relief < DUE_SNAPSHOT && i < 4; i++) settle(s);
  if (relief == RETIRED_VIEW) replica_retire_view(r, store_view_take(replica_store(r)));
  assert_true(replica_lacks_memory(r));
  leave(r, KIB);
  const bool is_evicted = ready_indexes(r) == 0;
  end(s);
  return is_evicted;
}

TEST(no_index_is_evicted_for_memory_that_is_about_to_be_freed) {
  for (enum demand demand = NEW_DOCUMENT; demand <= FRAME; demand++) {
    assert_true(evicts_index(demand, NO_RELIEF));
    assert_false(evicts_index(demand, RETIRED_VIEW));
    assert_int_equal(evicts_index(demand, DUE_SNAPSHOT), demand == NEW_DOCUMENT);
    assert_int_equal(evicts_index(demand, RUNNING_SNAPSHOT), demand == NEW_DOCUMENT);
  }
}

/* ---- The copies of large entries ---- */

TEST(a_large_frame_needs_three_copies_of_which_its_buffer_is_one) {
  struct scene *s = with_indexes(3);
  struct replica *r = s->replicas[1];
  leave(r, 2 * LARGE);
  assert_true(replica_announce_frame(r, LARGE, AMPLE));
  replica_charge_frame(r, LARGE);
  assert_true(replica_wants_measurement(r));
  assert_true(replica_announce_frame(r, MEDIUM, 0));
  assert_false(replica_announce_frame(r, LARGE, AMPLE));
  leave(r, 2 * LARGE);
  assert_false(replica_lacks_memory(r));
  assert_int_equal(ready_indexes(r), 3);
  for (int i = 0; i < 2; i++) { /* the second announcement does not restart the doubling */
    assert_false(replica_announce_frame(r, LARGE, 0));
    leave(r, 2 * LARGE);
  }
  assert_int_equal(ready_indexes(r), 0);
  end(s);
}

TEST(a_leader_needs_one_copy_for_each_member_but_at_least_three) {
  struct scene *s = scene_new();
  struct replica *r = s->replicas[1];
  for (uint32_t members = 1; members <= 5; members++) {
    leave(r, (1 + (members > 3 ? members : 3)) * LARGE);
    assert_false(replica_draw_copies(r, LARGE + 1));
    for (int i = 0; i < 2; i++) assert_true(replica_draw_copies(r, LARGE)); /* nothing is pending */
    struct coracle_raft_configuration next = *coracle_raft_latest_configuration(replica_raft(r));
    next.members[next.members_n++] = (struct coracle_raft_member){.id = members + 1};
    step(s, 1, (struct coracle_raft_event){.type = CORACLE_RAFT_CONF_CHANGE, .configuration = &next});
    settle(s);
  }
  end(s);
}

/* ---- Chunks of a snapshot ---- */

/* Replica 2 has some documents. With `is_behind`, it has not applied all its log. */
static struct scene *needing_a_snapshot(bool is_behind) {
  struct scene *s = with_unique_index();
  char id[16], body[32];
  join(s);
  put_bytes(s, "first", 10);
  if (is_behind) leave(s->replicas[2], 0);
  run_command(s, put_command("c", "x", FOUR_VALUES));
  put_bytes(s, "first", 10); /* brings the commit index */
  link_up(s, 1, 2, false);
  for (int i = 10; i < 300; i++) {
    snprintf(id, sizeof id, "%d", i);
    snprintf(body, sizeof body, "{\"v\":%d}", i);
    run_command(s, put_command("c", id, body));
  }
  replica_discard_log(s->replicas[1]);
  put_bytes(s, "first", 10);
  link_up(s, 1, 2, true);
  return s;
}

static void advance(struct scene *s) {
  assert_true(s->parcels.n > 0);
  run(s, 1);
}

/* Delivers parcels up to the next chunk, and announces that. Returns whether it may be delivered. */
static bool next_chunk_fits(struct scene *s) {
  for (;; advance(s)) {
    const struct parcel *parcel = queue_at(&s->parcels, 0);
    struct coracle_raft_message message;
    struct frame frame;
    if (parcel == NULL || parcel->frame.n == 0) continue;
    assert_int_equal(frame_next(parcel->frame.data, parcel->frame.n, &(size_t){0}, &(size_t){0}, &frame), 1);
    if (frame.type != FRAME_SNAPSHOT || !raft_frame_has_data(&frame)) continue;
    assert_int_equal(raft_message_from_frame(&frame, 1, 2, &message), 0);
    replica_announce_chunk(s->replicas[2], &message);
    raft_message_close(&message);
    return !replica_lacks_memory(s->replicas[2]);
  }
}

TEST(a_chunk_waits_until_its_unique_values_fit) {
  struct scene *s = needing_a_snapshot(false);
  struct replica *r = s->replicas[2];
  leave(r, 4 * KIB);
  for (; next_chunk_fits(s); advance(s)) assert_int_equal(replica_demand(r).chunk_bytes, 0);
  assert_in_range(replica_memory_left(r, MEMORY_FOR_ENTRIES), 1, replica_demand(r).chunk_bytes - 1);
  leave(r, 0);
  assert_true(replica_lacks_memory(r));
  leave(r, 1); /* a measurement counts the waiting chunk as used */
  assert_true(next_chunk_fits(s));
  while (next_chunk_fits(s)) advance(s);
  leave(r, UINT64_MAX);
  assert_false(replica_lacks_memory(r) || replica_is_emptied(r));
  replica_announce_chunk(r, NULL);
  replica_set_account(r, memory_account_of(0, 0, 0));
  assert_false(replica_is_emptied(r) || next_chunk_fits(s));
  replica_set_account(r, memory_account_of(0, 0, 0));
  assert_true(replica_is_emptied(r));
  settle(s);
  assert_int_equal(store_account_left_bytes(replica_store(r), MEMORY_FOR_BUILDS), 0); /* of the new store */
  end(s);
}

static void leave_for_snapshot(struct replica *r, uint64_t bytes) {
  replica_limit_memory(r, (struct replica_limits){.log_bytes = UINT64_MAX, .image_bytes = bytes});
}

TEST(a_snapshot_that_does_not_fit_waits_until_the_log_is_applied) {
  struct scene *s = needing_a_snapshot(true);
  struct replica *r = s->replicas[2];
  while (replica_incoming_rest_bytes(r) == 0) advance(s);
  leave(r, AMPLE);
  assert_true(replica_is_behind(r) && !replica_lacks_memory(r));
  leave_for_snapshot(r, 1);
  assert_true(replica_lacks_memory(r));
  for (int i = 0; i < 2; i++) turn(s, 2);
  assert_true(replica_is_emptied(r) && !replica_lacks_memory(r));
  end(s);
}

TEST(a_snapshot_ends_the_wait_for_an_entry) {
  struct scene *s = needing_a_snapshot(true);
  struct replica *r = s->replicas[2];
  for (int i = 0; i < 3; i++) leave(r, 0);
  assert_true(replica_missing_bytes(r) > 0);
  leave_for_snapshot(r, 0);
  while (!replica_is_emptied(r)) advance(s);
  assert_true(replica_missing_bytes(r) == 0 && !replica_lacks_memory(r));
  end(s);
}

/* ---- Proposals ---- */

static enum unique_verdict verdict_of(struct scene *s, struct command command, uint64_t free_bytes) {
  return replica_admit_unique(s->replicas[1], &command, free_bytes, &(uint64_t){0});
}

TEST(pending_values_count_until_they_are_applied_or_refused) {
  struct scene *s = with_unique_index();
  const struct command put = put_command("c", "x", FOUR_VALUES), other = put_command("c", "y", FOUR_VALUES);
  const uint64_t bytes = store_unique_growth_bytes(replica_store(s->replicas[1]), &put, UNIQUE_COUNTED);
  for (int is_applied = 0; is_applied < 2; is_applied++) {
    propose_command(s, &put);
    assert_int_equal(verdict_of(s, other, 2 * bytes), UNIQUE_FITS);
    assert_int_equal(verdict_of(s, other, 2 * bytes - 1), UNIQUE_TOO_LARGE);
    assert_int_equal(verdict_of(s, put_command("c", "y", "{\"w\":1}"), 0), UNIQUE_FITS);
    if (!is_applied) replica_refuse(s->replicas[1]);
    settle(s);
    assert_int_equal(verdict_of(s, other, bytes), UNIQUE_FITS);
  }
  end(s);
}

TEST(behind_a_pending_declaration_only_an_upper_bound_is_known) {
  struct scene *s = scene_new();
  const struct command declare = declaration(COMMAND_DECLARE_UNIQUE, "v"),
                       put = put_command("c", "x", FOUR_VALUES);
  propose_command(s, &declare);
  propose_command(s, &put);
  assert_int_equal(verdict_of(s, put, AMPLE), UNIQUE_FITS);
  assert_int_equal(verdict_of(s, put, 0), UNIQUE_UNKNOWN);
  assert_int_equal(verdict_of(s, drop_command("c"), 0), UNIQUE_FITS);
  replica_refuse(s->replicas[1]);
  assert_int_equal(verdict_of(s, put, 0), UNIQUE_FITS);
  end(s);
}
