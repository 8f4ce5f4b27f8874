/* Goal: each command keeps its own limits on indexes, and the declarations of protocol version 12 go through
 * images. */
#include <stdio.h>

#include "store/field_index.h"
#include "store/unique.h"
#include "store_images.h"
#include "unit.h"

static const struct command OLD_PLAIN = {.type = COMMAND_DECLARE_INDEX};
static const struct command OLD_UNIQUE = {.type = COMMAND_DECLARE_UNIQUE, .unique = UNIQUE_EXACT};
static const struct command PLAIN = {.type = COMMAND_DECLARE_INDEX, .has_high_limits = true};
static const struct command UNIQUE = {
    .type = COMMAND_DECLARE_UNIQUE, .unique = UNIQUE_EXACT, .has_high_limits = true};
static const struct command CASELESS = {.type = COMMAND_DECLARE_CASELESS_ORDER};
static const struct command REMOVAL = {.type = COMMAND_REMOVE_INDEX};

static enum store_outcome run(struct store *store, struct command command) {
  return outcome(store, store_revision(store) + 1, &command);
}

/* Runs the command for the field "fN" of the collection "cN". */
static enum store_outcome run_on(struct store *store, struct command command, int collection, int field) {
  char names[2][16];
  sprintf(names[0], "c%d", collection);
  sprintf(names[1], "f%d", field);
  command.collection = slice_of(names[0]);
  command.id = slice_of(names[1]);
  return run(store, command);
}

/* Frees the store, and returns the one that its image gives. */
static struct store *reload(struct store *store, int version) {
  struct bytes image = encode_store(store);
  struct store *loaded = decode_whole(&image);
  assert_int_equal(image.data[4], version);
  assert_non_null(loaded);
  assert_same_stores(store, loaded);
  bytes_close(&image);
  store_free(store);
  return loaded;
}

static bool has_caseless_order(const struct store *store) {
  struct store_index index;
  assert_true(store_find_index(store, slice_of("c0"), slice_of("f0"), &index));
  return index.has_caseless_order;
}

TEST(an_old_command_keeps_the_old_limits) {
  struct store *store = store_new(test_hash_key);
  for (int i = 0; i < 8; i++) assert_int_equal(run_on(store, OLD_UNIQUE, 0, i), STORE_CREATED);
  assert_int_equal(run_on(store, OLD_UNIQUE, 0, 8), STORE_FULL);
  assert_int_equal(run(store, put_command("c0", "a", "{\"f8\":1}")), STORE_CREATED);
  assert_int_equal(run(store, put_command("c0", "b", "{\"f8\":1}")), STORE_CREATED);
  store = reload(store, IMAGE_VERSION_UNIQUE);

  assert_int_equal(run_on(store, PLAIN, 0, 8), STORE_CREATED);
  assert_int_equal(run_on(store, OLD_PLAIN, 0, 9), STORE_FULL);
  for (int i = 1; i <= 56; i++) assert_int_equal(run_on(store, PLAIN, i, 0), STORE_CREATED);
  assert_int_equal(run_on(store, OLD_PLAIN, 99, 0), STORE_FULL);
  store_free(reload(store, IMAGE_VERSION_MORE_INDEXES));
}

TEST(new_commands_allow_16_and_1024) {
  const struct command kinds[] = {UNIQUE, PLAIN, CASELESS};
  struct store *store = store_new(test_hash_key);
  for (int i = 0; i < 1024; i++) {
    assert_int_equal(run_on(store, kinds[i % 3], i / 16, i % 16), STORE_CREATED);
    if (i % 16 == 15) assert_int_equal(run_on(store, kinds[i % 3], i / 16, 16), STORE_FULL);
  }
  store = reload(store, IMAGE_VERSION_MORE_INDEXES);
  for (int i = 0; i < 3; i++) assert_int_equal(run_on(store, kinds[i], 64, 0), STORE_FULL);
  assert_int_equal(run_on(store, CASELESS, 0, 0), STORE_CREATED); /* an order is not counted */
  for (int i = 0; i < 1024; i++) {
    char collection[16], body[24];
    sprintf(collection, "c%d", i / 16);
    sprintf(body, "{\"f%d\":1}", i % 16);
    run(store, put_command(collection, "a", body));
    assert_int_equal(run(store, put_command(collection, "b", body)) == STORE_NOT_UNIQUE, i % 3 == 0);
  }
  store_free(store);
}

TEST(the_oldest_check_comes_first_in_any_collection) {
  struct store *store = store_new(test_hash_key);
  struct command step;
  run(store, put_command("c0", "a", "{}"));
  run(store, put_command("c1", "a", "{}"));
  run_on(store, OLD_UNIQUE, 1, 0);
  run_on(store, OLD_UNIQUE, 0, 0);
  store = reload(store, IMAGE_VERSION_UNIQUE);
  for (int i = 1; i >= 0; i--) {
    assert_true(store_next_unique_step(store, &step));
    assert_int_equal(step.collection.at[1], '0' + i);
    step.work = 1;
    run(store, step);
  }
  assert_false(store_next_unique_step(store, &step));
  store_free(store);
}

TEST(a_caseless_order_stays_until_its_index_is_removed) {
  struct store *store = store_new(test_hash_key);
  run_on(store, PLAIN, 0, 0);
  const struct state_hash without = store_state_hash(store);
  assert_int_equal(run_on(store, CASELESS, 0, 0), STORE_CREATED);
  assert_false(state_hash_equal(store_state_hash(store), without));
  assert_int_equal(run_on(store, CASELESS, 0, 0), STORE_EXISTS);
  assert_int_equal(run_on(store, PLAIN, 0, 0), STORE_EXISTS);
  assert_int_equal(run_on(store, UNIQUE, 0, 0), STORE_CREATED);
  assert_int_equal(run(store, put_command("c0", "a", "{\"f0\":\"a\"}")), STORE_CREATED);
  assert_int_equal(run(store, put_command("c0", "b", "{\"f0\":\"A\"}")), STORE_CREATED);
  run(store, drop_command("c0"));
  store = reload(store, IMAGE_VERSION_MORE_INDEXES);
  assert_true(has_caseless_order(store));

  run_on(store, REMOVAL, 0, 0);
  run_on(store, PLAIN, 0, 0);
  assert_false(has_caseless_order(store));
  assert_true(state_hash_equal(store_state_hash(store), without));
  store_free(store);
}

TEST(a_failed_check_leaves_an_order_that_came_meanwhile) {
  struct store *store = store_new(test_hash_key);
  run(store, put_command("c0", "a", "{\"f0\":1}"));
  run(store, put_command("c0", "b", "{\"f0\":1}"));
  run_on(store, UNIQUE, 0, 0);
  run_on(store, CASELESS, 0, 0);
  run_on(store, (struct command){.type = COMMAND_CHECK_UNIQUE, .unique = UNIQUE_EXACT, .work = 9}, 0, 0);
  assert_false(store_has_unique_index(store, slice_of("c0")));
  assert_true(has_caseless_order(store));
  store_free(store);
}

TEST(a_search_in_an_unknown_language_is_stored) {
  static const char text[] = "{\"fields\":{\"a\":1},\"language\":\"of a later build\"}";
  const struct slice name = slice_of("c0");
  const struct command search = {.type = COMMAND_DECLARE_SEARCH, .collection = name, .body = slice_of(text)};
  const struct command removal = {.type = COMMAND_REMOVE_SEARCH, .collection = name};
  struct store *store = store_new(test_hash_key);
  assert_int_equal(run(store, search), STORE_CREATED);
  assert_int_equal(run(store, search), STORE_REPLACED);
  assert_int_equal(run(store, put_command("c0", "a", "{\"a\":\"word\"}")), STORE_CREATED);
  run(store, drop_command("c0"));
  store = reload(store, IMAGE_VERSION_MORE_INDEXES);
  assert_int_equal(store_client_documents(store), 0);
  assert_true(slice_is(store_record_body(store_search_declaration(store, name)), text));
  assert_int_equal(run(store, removal), STORE_DELETED);
  assert_int_equal(run(store, removal), STORE_NOT_FOUND);
  store_free(store);
}

/* Method: each view shares the store's array of indexes until one kind of change comes. */
TEST(a_view_keeps_its_indexes_through_any_change) {
  enum { WRITE, DROP, REMOVE, DECLARE, FREE };
  for (int change = WRITE; change <= FREE; change++) {
    struct store *store = store_new(test_hash_key);
    struct field_index indexes[2 * STORE_INDEXES_OF_ONE_MAX];
    run_on(store, PLAIN, 0, 1);
    run(store, put_command("c0", "a", "{}"));
    while (!store_index_work_is_done(store)) store_build_indexes_step(store, 100);
    struct store_view *view = store_view_take_documents(store);
    assert_int_equal(store_view_field_indexes(view, slice_of("c0"), indexes), 1);
    if (change == WRITE) run(store, put_command("c0", "b", "{}"));
    if (change == DROP) run(store, drop_command("c0"));
    if (change == REMOVE) run_on(store, REMOVAL, 0, 1);
    if (change == DECLARE) run_on(store, PLAIN, 0, 0);
    store_free(store);
    assert_int_equal(field_tree_entry_count(indexes[0].values), 1);
    store_view_free(view);
  }
}
