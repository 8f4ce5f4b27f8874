/* Goal: a large transaction that is applied in steps shows nothing until its last step, and ends as if it was
 * applied at once. Method: it passes each unique value on to the next document. */
#include <stdio.h>

#include "index/field_tree.h"
#include "store/account.h"
#include "store/defragment.h"
#include "store/field_index.h"
#include "store/unique.h"
#include "store_images.h"
#include "unit.h"

enum { N = COMMAND_TRANSACTION_MAX, FILLED = 2, SHIFTED = 3, WORK = 200 };

static struct command writes[N];
static char ids[N][8], bodies[N][160];
static size_t hidden_steps; /* in which readers got no plain index */
static bool is_short_of_memory;

static struct command shift_values(size_t by) {
  static const struct command_once keys[] = {{.key = "fill"}, {.key = "shift"}};
  for (size_t i = 0; i < N; i++) {
    snprintf(ids[i], sizeof ids[i], "%zu", i);
    snprintf(bodies[i], sizeof bodies[i], "{\"v\":\"V%zu\"}", i + by);
    writes[i] = put_command("c", ids[i], bodies[i]);
  }
  return (struct command){
      .type = COMMAND_TRANSACTION, .operations = writes, .operations_n = N, .once = &keys[by]};
}

static struct store *filled_store(void) {
  struct store *store = store_new(test_hash_key);
  const struct command fill = shift_values(0);
  const struct command declare = {.type = COMMAND_DECLARE_UNIQUE,
                                  .collection = slice_of("c"),
                                  .id = slice_of("v"),
                                  .unique = UNIQUE_ASCII};
  assert_int_equal(outcome(store, 1, &declare), STORE_CREATED);
  assert_int_equal(outcome(store, FILLED, &fill), STORE_DONE);
  while (!store_index_work_is_done(store)) store_build_indexes_step(store, WORK);
  store_take_index_work_count(store);
  return store;
}

static void limit_memory(struct store *store, uint64_t left_bytes) {
  store_set_account(store, memory_account_of(left_bytes, left_bytes, UINT64_MAX));
  is_short_of_memory = left_bytes < UINT64_MAX;
}

/* Both kinds of index must have exactly the stored documents. */
static void assert_readers_see(const struct store *store, size_t shift, bool may_lack_lookups) {
  struct store_view *view = store_view_take_documents(store);
  struct field_index plain[2 * STORE_INDEXES_OF_ONE_MAX];
  struct caseless_index unique;
  const bool is_hidden = store_hides_indexes(store);
  hidden_steps += is_hidden;
  assert_int_equal(store_view_field_indexes(view, slice_of("c"), plain), !is_hidden);
  assert_true(is_hidden || field_tree_entry_count(plain->values) == N);
  struct field_cursor cursor = {.tree = is_hidden ? NULL : plain->values};
  for (size_t i = 0; !is_hidden && i < N; i++) {
    const struct store_record *record = field_cursor_document(&cursor, i);
    assert_ptr_equal(record, store_get(store, slice_of("c"), store_record_id(record)));
  }
  /* Without the memory to keep the old values, a staged transaction leaves lookups to a scan. */
  const bool has_lookups = store_next_caseless_index(store, view, slice_of("c"), &(size_t){0}, &unique);
  assert_true(has_lookups || may_lack_lookups);
  for (size_t i = 0; has_lookups && i <= N; i++) {
    char text[16];
    const struct slice value = {text, (size_t)snprintf(text, sizeof text, "\"v%zu\"", i)};
    const struct store_record *found;
    store_find_by_unique_values(store, &unique, &value, 1, &found);
    assert_ptr_equal(found, i - shift < N ? store_get(store, slice_of("c"), slice_of(ids[i - shift])) : NULL);
  }
  store_view_free(view);
}

/* Returns false if the steps were too few. */
static bool apply_in_steps(struct store *store, const struct command *command, size_t steps,
                           struct store_result *result) {
  const size_t bytes = command_size(command);
  uint8_t *entry = malloc(bytes);
  int error = CORACLE_EBUSY;
  command_encode(command, entry);
  for (size_t i = 0; i < steps && error == CORACLE_EBUSY; i++) {
    store_defragment_step(store, &(struct slab_mover){.moves_all = true}, WORK, UINT32_MAX);
    assert_readers_see(store, 0, is_short_of_memory && i > 0);
    error = store_apply_in_steps(store, SHIFTED, entry, bytes, WORK, result);
    assert_in_range(store_take_index_work_count(store), 0, i == 0 ? N : 2 * WORK);
  }
  free(entry);
  return error == 0;
}

static void check_all_or_nothing(uint64_t left_bytes) {
  hidden_steps = 0;
  for (int is_rejected = 0; is_rejected <= 1; is_rejected++) {
    struct store *store = filled_store(), *at_once = filled_store();
    const struct command shift = shift_values(1);
    struct store_result result;
    if (is_rejected) writes[N - 1].body = writes[0].body;
    limit_memory(store, left_bytes);
    assert_true(apply_in_steps(store, &shift, N, &result));
    assert_int_equal(result.outcome, is_rejected ? STORE_REFUSED : STORE_DONE);
    assert_int_equal(result.failed, is_rejected ? N - 1 : 0);
    assert_false(store_hides_indexes(store));
    assert_readers_see(store, is_rejected ? 0 : 1, false);

    assert_int_equal(outcome(at_once, SHIFTED, &shift), result.outcome);
    struct bytes image = encode_store(store);
    struct store *loaded = decode_whole(&image);
    assert_same_stores(loaded, at_once);
    store_result_close(&result);
    bytes_close(&image);
    store_free(loaded);
    store_free(at_once);
    store_free(store);
  }
}

TEST(readers_see_all_of_it_or_nothing) {
  check_all_or_nothing(UINT64_MAX);
  assert_int_equal(hidden_steps, 0);
}

TEST(a_copy_that_does_not_fit_is_given_up) {
  struct store *store = filled_store();
  const bool has_slabs = slab_used_bytes() > 0; /* a sanitized build counts no copies */
  store_free(store);
  check_all_or_nothing(10000);
  assert_true(hidden_steps > 0 || !has_slabs);
}

TEST(deletions_need_no_memory_for_a_copy) {
  struct store *store = filled_store();
  struct store_result result;
  struct store_index index;
  for (size_t i = 0; i < N; i++)
    writes[i] = (struct command){.type = COMMAND_DELETE, .collection = slice_of("c"), .id = slice_of(ids[i])};
  const struct command deletions = {.type = COMMAND_TRANSACTION, .operations = writes, .operations_n = N};
  limit_memory(store, 0);
  hidden_steps = 0;
  assert_true(apply_in_steps(store, &deletions, N, &result));
  assert_true(hidden_steps > 0 && result.outcome == STORE_DONE);
  assert_true(store_find_index(store, slice_of("c"), slice_of("v"), &index) && index.is_ready);
  store_result_close(&result);
  store_free(store);
}

/* The entry deletes every fifth document, so it changes all leaves, and the index does not grow. */
static bool index_survives_deletes(enum command_type type, bool has_view, uint64_t left_bytes) {
  struct store *store = filled_store();
  struct command command = shift_values(1);
  for (size_t i = 0; i < N; i++)
    writes[i].body.n = (size_t)snprintf(bodies[i], sizeof bodies[i], "{\"v\":\"%-120zu\"}", i);
  assert_int_equal(outcome(store, SHIFTED, &command), STORE_DONE);
  command = (struct command){.type = type, .operations = writes, .operations_n = N / 5};
  for (size_t i = 0; i < N / 5; i++)
    writes[i] =
        (struct command){.type = COMMAND_DELETE, .collection = slice_of("c"), .id = slice_of(ids[5 * i])};

  struct store_view *view = has_view ? store_view_take_documents(store) : NULL;
  uint8_t *entry = malloc(command_size(&command));
  struct store_result result;
  struct store_index index;
  command_encode(&command, entry);
  limit_memory(store, left_bytes);
  while (store_apply_in_steps(store, SHIFTED + 1, entry, command_size(&command), WORK, &result) != 0)
    store_take_index_work_count(store);
  assert_int_equal(store_count(store, slice_of("c")), N - N / 5);
  assert_true(store_find_index(store, slice_of("c"), slice_of("v"), &index));

  free(entry);
  store_result_close(&result);
  store_view_free(view);
  store_free(store);
  return index.is_ready;
}

/* The transaction is staged, and the batch is applied in one step. */
TEST(an_index_is_evicted_if_a_view_keeps_more_leaves_than_fit) {
  struct store *store = filled_store();
  const bool has_slabs = slab_used_bytes() > 0; /* a sanitized build counts no copies */
  store_free(store);
  const enum command_type types[] = {COMMAND_TRANSACTION, COMMAND_BATCH};
  for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
    assert_true(index_survives_deletes(types[i], false, 0));
    assert_true(index_survives_deletes(types[i], true, 16 * 1024 * 1024));
    assert_int_equal(index_survives_deletes(types[i], true, 0), !has_slabs);
  }
}

TEST(a_snapshot_can_be_taken_or_replace_the_store_in_between) {
  for (size_t steps = 1; steps <= 16; steps += 3) {
    struct store *store = filled_store();
    struct bytes before = encode_store(store);
    const struct command shift = shift_values(1);
    if (steps % 2 == 0) writes[N - 1].body = writes[0].body;
    limit_memory(store, steps % 4 < 2 ? 0 : UINT64_MAX);
    assert_false(apply_in_steps(store, &shift, steps, &(struct store_result){0}));
    struct bytes image = encode_store(store);
    assert_true(slice_equal(slice_of_bytes(&image), slice_of_bytes(&before)));
    bytes_close(&before);
    bytes_close(&image);
    store_free(store);
  }
}

TEST(the_copy_is_evicted_first_and_freed_while_the_transaction_waits) {
  struct store *store = filled_store();
  const struct command shift = shift_values(1);
  const size_t bytes = command_size(&shift);
  struct bytes entry = {0};
  struct store_result result;
  command_encode(&shift, bytes_reserve(&entry, bytes));
  for (int i = 0; i < 8; i++, store_take_index_work_count(store))
    assert_int_equal(store_apply_in_steps(store, SHIFTED, entry.data, bytes, WORK, &result), CORACLE_EBUSY);
  assert_false(store_has_index_work(store));
  assert_true(store_give_way(store) && store_hides_indexes(store));
  assert_true(store_has_index_work(store));
  bytes_close(&entry);
  store_free(store);
}
