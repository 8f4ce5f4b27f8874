/* Goal: the store applies the entries of a keyed change only in their order, and keeps its progress for as
 * long as a retry needs it. Method: real stores that apply commands, and are made anew from their images. */
#include "store/progress.h"
#include "store_images.h"

#include "unit.h"

enum { KEY = 7, REQUEST = 1 };

static struct store *new_store(void) {
  struct store *store = store_new(test_hash_key);
  outcome(store, 1, &(struct command){.type = COMMAND_RAISE_PROTOCOL, .protocol = PROTOCOL_KEYED_CHANGES});
  return store;
}

/* The entry has one creation for each letter of `ids`, or is only the progress. */
static enum store_outcome apply_entry(struct store *store, struct command_once once, enum command_type type,
                                      struct command_progress step, const char *ids) {
  struct command writes[8];
  struct bytes progress = {0};
  step.counted_n = strlen(ids);
  for (size_t i = 0; i < step.counted_n; i++) {
    writes[i] = put_command("c", "", "{}");
    writes[i].id = (struct slice){&ids[i], 1};
    writes[i].condition = COMMAND_CREATE;
  }
  command_progress_encode(&step, &progress);
  const enum store_outcome result =
      outcome(store, store_revision(store) + 1,
              &(struct command){.type = ids[0] != '\0' ? type : COMMAND_PROGRESS,
                                .operations = writes,
                                .operations_n = step.counted_n,
                                .once = &once,
                                .progress = slice_of_bytes(&progress)});
  bytes_close(&progress);
  return result;
}

#define BATCH(store, ids, ...)                                                                               \
  apply_entry(store, once_of(KEY, REQUEST), COMMAND_BATCH, (struct command_progress){__VA_ARGS__}, ids)

static struct stored_progress progress_of(const struct store *store, uint64_t key) {
  struct stored_progress progress;
  assert_true(store_find_progress(store, once_of(key, 0).key, &progress));
  return progress;
}

static struct store *restart(struct store *store) {
  struct bytes image = encode_store(store);
  struct store *loaded = decode_whole(&image);
  assert_int_equal(image.data[4], IMAGE_VERSION_PROGRESS);
  assert_same_stores(store, loaded);
  bytes_close(&image);
  store_free(store);
  return loaded;
}

static enum store_outcome keyed_put(struct store *store, uint64_t key) {
  const struct command_once once = once_of(key, REQUEST);
  struct command command = put_command("other", "a", "{}");
  command.once = &once;
  return outcome(store, store_revision(store) + 1, &command);
}

TEST(an_entry_applies_only_on_top_of_the_previous_one) {
  struct store *store = new_store();
  assert_int_equal(BATCH(store, "x", .previous = 1), STORE_OUT_OF_TURN);
  assert_int_equal(BATCH(store, "ab", .previous = 0), STORE_DONE);
  const uint64_t first = store_revision(store);
  assert_int_equal(BATCH(store, "x", .previous = 0), STORE_OUT_OF_TURN);

  store = restart(store);
  const struct command_progress next = {.previous = first};
  assert_int_equal(apply_entry(store, once_of(KEY, REQUEST + 1), COMMAND_BATCH, next, "x"),
                   STORE_OUT_OF_TURN);
  assert_int_equal(BATCH(store, "c", .previous = first), STORE_DONE);
  assert_int_equal(BATCH(store, "x", .previous = first), STORE_OUT_OF_TURN);
  assert_int_equal(store_client_documents(store), 3);
  assert_int_equal(progress_of(store, KEY).created_n, 3);
  assert_int_equal(progress_of(store, KEY).first_revision, first);
  store_free(store);
}

TEST(the_rest_of_a_refused_batch_is_refused_too) {
  struct store *store = new_store();
  assert_int_equal(BATCH(store, "ab", .previous = 0), STORE_DONE);
  /* A second attempt has a batch of the same shape. */
  assert_int_equal(BATCH(store, "xy", .previous = 0), STORE_OUT_OF_TURN);
  assert_int_equal(BATCH(store, "z", .batch_position = 2), STORE_OUT_OF_TURN);
  assert_int_equal(store_client_documents(store), 2);
  store_free(store);
}

TEST(a_change_ends_only_if_its_whole_last_batch_has_succeeded) {
  struct store *store = new_store();
  put(store, 2, "c", "b", "{}");
  assert_int_equal(BATCH(store, "ab", .place = slice_of("first")), STORE_DONE);
  assert_int_equal(BATCH(store, "ca", .batch_position = 2, .is_last = true, .place = slice_of("second")),
                   STORE_DONE);
  const uint64_t last = store_revision(store);

  store = restart(store);
  struct stored_progress progress = progress_of(store, KEY);
  struct progress_failure failure;
  assert_true(store_has_unfinished_change(store, once_of(KEY, 0).key) && slice_is(progress.place, "second"));
  assert_true(progress_next_failure(&progress.failures, &failure) && failure.position == 1);
  assert_true(slice_is(failure.id, "b") && failure.outcome == STORE_EXISTS);
  assert_true(progress_next_failure(&progress.failures, &failure) && failure.position == 3);
  assert_false(progress_next_failure(&progress.failures, &failure));
  assert_int_equal(store_idempotency_key_count(store), 0);
  assert_int_equal(keyed_put(store, KEY), STORE_KEY_REUSED);

  assert_int_equal(BATCH(store, "", .previous = last, .is_last = true, .summary = slice_of("sum"),
                         .place = slice_of("id")),
                   STORE_DONE);
  const uint64_t end = store_revision(store);
  store = restart(store);
  progress = progress_of(store, KEY);
  assert_true(progress.state == PROGRESS_ENDED && slice_is(progress.summary, "sum") && progress.place.n == 0);
  assert_int_equal(progress.created_n, 2);
  assert_int_equal(store_idempotency_key_count(store), 1);
  assert_int_equal(BATCH(store, "x", .previous = end), STORE_OUT_OF_TURN);
  assert_int_equal(keyed_put(store, KEY), STORE_KEY_REUSED);
  store_free(store);
}

TEST(a_failed_transaction_stores_no_progress) {
  struct store *store = new_store();
  const struct command_progress last = {.is_last = true};
  put(store, 2, "c", "b", "{}");
  assert_int_equal(apply_entry(store, once_of(KEY, REQUEST), COMMAND_TRANSACTION, last, "ab"), STORE_REFUSED);
  assert_int_equal(store_progress_bytes(store), 0);
  assert_int_equal(apply_entry(store, once_of(KEY, REQUEST), COMMAND_TRANSACTION, last, "a"), STORE_DONE);
  assert_int_equal(progress_of(store, KEY).state, PROGRESS_ENDED);
  assert_int_equal(store_data_bytes(store), store_collection_bytes(store, slice_of("c")));
  store_free(store);
}

TEST(the_key_of_a_single_write_begins_no_change) {
  struct store *store = new_store();
  assert_int_equal(keyed_put(store, KEY), STORE_CREATED);
  assert_int_equal(BATCH(store, "a", .previous = 0), STORE_OUT_OF_TURN);
  store_free(store);
}

TEST(a_forget_erases_the_ids_but_lets_a_running_change_go_on) {
  struct store *store = new_store();
  assert_int_equal(BATCH(store, "aa", .place = slice_of("a deleted id")), STORE_DONE);
  const uint64_t first = store_revision(store);
  outcome(store, first + 1, &(struct command){.type = COMMAND_FORGET});
  store = restart(store);
  assert_true(progress_of(store, KEY).place.n == 0 && progress_of(store, KEY).failures.n == 0);
  assert_int_equal(BATCH(store, "b", .previous = first), STORE_DONE);
  store_free(store);
}

TEST(the_change_that_has_rested_longest_makes_room_and_keeps_its_key) {
  struct store *store = new_store();
  const struct command_progress first = {.place = slice_of("place")};
  for (uint64_t key = 1; key <= UNFINISHED_CHANGES_MAX; key++)
    assert_int_equal(apply_entry(store, once_of(key, REQUEST), COMMAND_BATCH, first, ""), STORE_DONE);
  const struct command_progress second = {.previous = progress_of(store, 1).revision};
  assert_int_equal(apply_entry(store, once_of(1, REQUEST), COMMAND_BATCH, second, ""), STORE_DONE);
  assert_int_equal(apply_entry(store, once_of(UINT32_MAX, REQUEST), COMMAND_BATCH, first, ""), STORE_DONE);

  store = restart(store);
  assert_int_equal(progress_of(store, 1).state, PROGRESS_UNFINISHED);
  assert_int_equal(progress_of(store, 2).state, PROGRESS_ABANDONED);
  assert_int_equal(apply_entry(store, once_of(2, REQUEST), COMMAND_BATCH, first, "x"), STORE_OUT_OF_TURN);
  store_free(store);
}

TEST(newer_keys_push_out_an_ended_change_but_no_unfinished_one) {
  struct store *store = new_store();
  struct stored_progress progress;
  assert_int_equal(BATCH(store, "a", .previous = 0), STORE_DONE);
  apply_entry(store, once_of(KEY + 1, REQUEST), COMMAND_BATCH, (struct command_progress){.is_last = true},
              "b");
  for (uint64_t n = 0; n < STORE_KEYS_KEPT; n++) keyed_put(store, KEY + 2 + n);
  assert_false(store_find_progress(store, once_of(KEY + 1, 0).key, &progress));
  assert_int_equal(progress_of(store, KEY).state, PROGRESS_UNFINISHED);
  store_free(store);
}
