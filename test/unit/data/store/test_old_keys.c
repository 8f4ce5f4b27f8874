/* Goal: a FORGET KEYS takes exactly the keys up to its revision out of the state, with the progress of their
 * changes, and leaves unfinished changes alone. */
#include "store/old_keys.h"

#include "store/account.h"
#include "store/progress.h"
#include "store_images.h"

#include "unit.h"

static struct store_result apply_keyed(struct store *store, uint64_t revision, uint64_t key) {
  const struct command_once once = once_of(key, 1);
  struct command command = delete_command("c", "missing");
  command.once = &once;
  return apply(store, revision, &command);
}

/* Each key is its own revision. */
static void add_keys(struct store *store, uint64_t first, uint64_t last) {
  for (uint64_t key = first; key <= last; key++) assert_false(apply_keyed(store, key, key).replayed);
}

static void forget(struct store *store, uint64_t up_to) {
  const struct command command = {.type = COMMAND_FORGET_KEYS, .revision = up_to};
  assert_int_equal(apply(store, store_revision(store) + 1, &command).outcome, STORE_DONE);
}

static void begin_change(struct store *store, uint64_t key, bool is_last) {
  const struct command_once once = once_of(key, 1);
  struct bytes progress = {0};
  command_progress_encode(&(struct command_progress){.is_last = is_last}, &progress);
  const struct command command = {
      .type = COMMAND_PROGRESS, .once = &once, .progress = slice_of_bytes(&progress)};
  assert_int_equal(apply(store, store_revision(store) + 1, &command).outcome, STORE_DONE);
  bytes_close(&progress);
}

/* The cuts lie around the ends of chunks, and the last takes all keys. */
TEST(the_rest_is_a_store_that_never_had_the_forgotten_keys) {
  enum { KEYS = 3072 };
  static const uint64_t cuts[] = {0, 1, 1023, 1024, 1024, 2049, KEYS};
  struct store *store = store_new(test_hash_key);
  add_keys(store, 1, KEYS);
  for (size_t i = 0; i < sizeof cuts / sizeof *cuts; i++) {
    struct store *expected = store_new(test_hash_key);
    add_keys(expected, cuts[i] + 1, KEYS);
    forget(store, cuts[i]);
    assert_int_equal(store_idempotency_key_count(store), KEYS - cuts[i]);
    assert_true(state_hash_equal(store_state_hash(store), store_state_hash(expected)));
    store_free(expected);
  }
  assert_false(apply_keyed(store, 2 * KEYS, 1).replayed);
  assert_true(apply_keyed(store, 2 * KEYS + 1, 1).replayed);
  store_free(store);
}

TEST(the_leader_can_bound_the_number_and_the_revision) {
  struct store *store = store_new(test_hash_key);
  assert_int_equal(store_old_keys_revision(store, 5, UINT64_MAX), 0);
  add_keys(store, 11, 20);
  assert_int_equal(store_old_keys_revision(store, 5, UINT64_MAX), 15);
  assert_int_equal(store_old_keys_revision(store, 50, UINT64_MAX), 20);
  assert_int_equal(store_old_keys_revision(store, 5, 13), 13);
  assert_int_equal(store_old_keys_revision(store, 5, 10), 0);
  store_free(store);
}

TEST(an_ended_change_goes_with_its_key_and_an_unfinished_one_stays) {
  struct store *store = store_new(test_hash_key);
  struct stored_progress progress;
  begin_change(store, 1, false);
  assert_int_equal(store_forgettable_key_bytes(store), 0);
  begin_change(store, 2, true);
  assert_true(store_forgettable_key_bytes(store) > 2 * STORE_KEY_MEMORY_BYTES);

  forget(store, UINT64_MAX);
  assert_true(store_find_progress(store, once_of(1, 1).key, &progress));
  assert_false(store_find_progress(store, once_of(2, 1).key, &progress));
  assert_int_equal(store_forgettable_key_bytes(store), 0);
  store_free(store);
}

static enum progress_state state_after_abandoning(struct store *store, uint64_t up_to, uint64_t key) {
  const struct command command = {.type = COMMAND_ABANDON_CHANGE, .revision = up_to};
  struct stored_progress progress;
  assert_int_equal(apply(store, store_revision(store) + 1, &command).outcome, STORE_DONE);
  assert_true(store_find_progress(store, once_of(key, 1).key, &progress));
  return progress.state;
}

/* A leader may log the command twice. Its revision spares a change that has moved on since. */
TEST(an_abandoned_change_keeps_its_key_until_that_is_forgotten) {
  struct store *store = store_new(test_hash_key);
  begin_change(store, 1, false);
  begin_change(store, 2, false);
  assert_int_equal(store_oldest_progress_revision(store), 1);
  assert_int_equal(state_after_abandoning(store, 0, 1), PROGRESS_UNFINISHED);
  assert_int_equal(state_after_abandoning(store, 1, 1), PROGRESS_ABANDONED);
  assert_int_equal(state_after_abandoning(store, 1, 2), PROGRESS_UNFINISHED);
  assert_int_equal(state_after_abandoning(store, 2, 2), PROGRESS_ABANDONED);
  assert_int_equal(state_after_abandoning(store, UINT64_MAX, 2), PROGRESS_ABANDONED);
  assert_int_equal(store_oldest_progress_revision(store), 0);
  assert_int_equal(store_idempotency_key_count(store), 2);

  forget(store, UINT64_MAX);
  assert_int_equal(store_progress_bytes(store), 0);
  store_free(store);
}
