/* Goal: the growth that is predicted for a command covers what the unique tables take, and a transaction
 * that replaces values has the same outcome without any memory. */
#include <stdio.h>
#include <stdlib.h>

#include "store/account.h"
#include "store/unique.h"
#include "store_images.h"
#include "unit.h"

enum { DOCUMENTS = 200, JOURNAL_BYTES = 128, WORK = 16 };

static struct store *store_with_index(const char *name) {
  struct store *store = store_new(test_hash_key);
  const struct command declare = {.type = COMMAND_DECLARE_UNIQUE,
                                  .collection = slice_of("c"),
                                  .id = slice_of(name),
                                  .unique = UNIQUE_ASCII};
  assert_int_equal(outcome(store, 1, &declare), STORE_CREATED);
  return store;
}

TEST(the_count_equals_the_growth) {
  static const char *const bodies[] = {"{\"a\":null,\"b\":[{\"c\":1}]}",
                                       "{\"a\":1,\"b\":[{\"c\":1},{\"d\":2}]}",
                                       "{\"\\u0061\":[1,null,[2,3]],\"b\":[{\"c\":\"x\"}]}",
                                       "{\"a\":[7,8],\"b\":[{\"c\":\"y\"}]}",
                                       "{\"b\":[{\"c\":[1,{\"e\":[2]}]},{\"c\":3}],\"a\":[1,2,3]}",
                                       "{\"a\":1,\"b\":[{\"c\":1}]}"};
  struct store *store = store_with_index("a,b.*.c");
  for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++) {
    const struct command put = put_command("c", "x", bodies[i]);
    const uint64_t counted = store_unique_growth_bytes(store, &put, UNIQUE_COUNTED);
    const uint64_t before = store_unique_memory_bytes(store);
    assert_true(counted < store_unique_growth_bytes(store, &put, UNIQUE_BOUND));
    assert_int_equal(outcome(store, 2 + i, &put), i == 0 ? STORE_CREATED : STORE_REPLACED);
    const uint64_t after = store_unique_memory_bytes(store);
    assert_int_equal(counted, after > before ? after - before + JOURNAL_BYTES : 0);
  }
  store_free(store);
}

static uint64_t measured_bytes = UINT64_MAX; /* left for builds after each step; UINT64_MAX: not measured */

/* Gives document i the value i + shift. With `clashes`, the last one repeats the value of the first. */
static enum store_outcome shift_values(struct store *store, int shift, bool clashes, bool *had_lookups) {
  static char ids[DOCUMENTS][16], bodies[DOCUMENTS][32];
  static struct command writes[DOCUMENTS];
  for (int i = 0; i < DOCUMENTS; i++) {
    snprintf(ids[i], sizeof ids[i], "%d", i);
    snprintf(bodies[i], sizeof bodies[i], "{\"v\":%d}", clashes && i == DOCUMENTS - 1 ? shift : i + shift);
    writes[i] = put_command("c", ids[i], bodies[i]);
  }
  const struct command all = {.type = COMMAND_TRANSACTION, .operations = writes, .operations_n = DOCUMENTS};
  const uint64_t index = store_revision(store) + 1;
  uint8_t *entry = malloc(command_size(&all));
  struct store_result result;
  command_encode(&all, entry);
  *had_lookups = true;
  while (store_apply_in_steps(store, index, entry, command_size(&all), WORK, &result) == CORACLE_EBUSY) {
    struct store_view *view = store_view_take_documents(store);
    struct caseless_index unique;
    if (!store_next_caseless_index(store, view, slice_of("c"), &(size_t){0}, &unique)) *had_lookups = false;
    store_view_free(view);
    store_take_index_work_count(store);
    if (measured_bytes < UINT64_MAX)
      store_set_account(store, memory_account_of(measured_bytes, UINT64_MAX, UINT64_MAX));
  }
  const enum store_outcome found = result.outcome;
  store_result_close(&result);
  free(entry);
  return found;
}

TEST(without_memory_old_values_are_freed_at_once_and_come_back) {
  struct store *store = store_with_index("v");
  bool had_lookups;
  assert_int_equal(shift_values(store, 0, false, &had_lookups), STORE_DONE);
  const uint64_t bytes = store_unique_memory_bytes(store);
  store_set_account(store, memory_account_of(1000, UINT64_MAX, UINT64_MAX));
  assert_int_equal(shift_values(store, 1000, true, &had_lookups), STORE_REFUSED);
  assert_false(had_lookups);
  assert_int_equal(store_unique_memory_bytes(store), bytes);
  const struct command twin = put_command("c", "twin", "{\"v\":150}");
  assert_int_equal(outcome(store, store_revision(store) + 1, &twin), STORE_NOT_UNIQUE);
  assert_int_equal(shift_values(store, 1, false, &had_lookups), STORE_DONE);
  store_free(store);
}

/* Keeping an old value allocates next to nothing. The memory is missed only when the new values follow. */
TEST(a_measurement_does_not_forget_the_old_values_that_are_kept) {
  struct store *store = store_with_index("v");
  bool had_lookups;
  assert_int_equal(shift_values(store, 0, false, &had_lookups), STORE_DONE);
  measured_bytes = store_unique_memory_bytes(store) / 2;
  assert_int_equal(shift_values(store, 1000, false, &had_lookups), STORE_DONE);
  assert_false(had_lookups);
  measured_bytes = store_unique_memory_bytes(store) * 2;
  assert_int_equal(shift_values(store, 2000, false, &had_lookups), STORE_DONE);
  assert_true(had_lookups);
  measured_bytes = UINT64_MAX;
  store_set_account(store,
                    (struct memory_account){{UINT64_MAX, UINT64_MAX, UINT64_MAX}, .is_rebuilding = true});
  assert_int_equal(shift_values(store, 3000, false, &had_lookups), STORE_DONE);
  assert_false(had_lookups);
  store_free(store);
}
