/* Goal: a counter follows the stored ids, never goes back, and survives in images. Only a store that needs
 * them has the newer formats. Method: real stores that apply commands. */
#include "store/counters.h"
#include "store_images.h"

#include "unit.h"

static enum store_outcome apply_next(struct store *store, struct command command) {
  return outcome(store, store_revision(store) + 1, &command);
}

static void raise_counter(struct store *store, uint64_t value) {
  const struct command raise = {.type = COMMAND_RAISE_COUNTER, .collection = slice_of("c"), .counter = value};
  assert_int_equal(apply_next(store, raise), STORE_DONE);
}

static void assert_image_version(const struct store *store, int version) {
  struct bytes image = encode_store(store);
  struct store *loaded = decode_whole(&image);
  assert_int_equal(image.data[4], version);
  assert_same_stores(store, loaded);
  store_free(loaded);
  bytes_close(&image);
}

TEST(only_a_plain_positive_integer_is_a_number) {
  static const char *const others[] = {"", "0", "07", "-7", "+7", "7.0", "7e0", "x", "9007199254740992"};
  for (size_t i = 0; i < sizeof others / sizeof *others; i++)
    assert_int_equal(serial_number(slice_of(others[i])), 0);
  assert_int_equal(serial_number(slice_of("9007199254740991")), COUNTER_MAX);
}

TEST(a_counter_follows_only_what_is_stored) {
  struct store *store = store_new(test_hash_key);
  const struct command writes[] = {put_command("c", "30", "{}"), put_command("c", "4", "{}"),
                                   put_command("d", "50", "{}"), delete_command("c", "60")};
  raise_counter(store, 0);
  apply_next(store, (struct command){.type = COMMAND_TRANSACTION, .operations = writes, .operations_n = 4});
  assert_int_equal(store_counter(store, slice_of("c")), 0);
  apply_next(store, (struct command){.type = COMMAND_BATCH, .operations = writes, .operations_n = 4});
  apply_next(store, drop_command("c"));
  raise_counter(store, 9);
  assert_int_equal(store_counter(store, slice_of("c")), 30);
  assert_int_equal(store_counter(store, slice_of("d")), 0);
  assert_int_equal(store_client_documents(store), 1);

  struct bytes image = encode_store(store);
  struct store *loaded = decode_whole(&image);
  apply_next(loaded, put_command("c", "100", "{}"));
  assert_int_equal(store_counter(loaded, slice_of("c")), 100);
  bytes_close(&image);
  store_free(loaded);
  store_free(store);
}

TEST(an_image_has_the_newer_version_only_if_it_needs_it) {
  struct store *store = store_new(test_hash_key);
  const struct slice name = slice_of("c"), table = slice_of(SERIAL_MARK TABLE_MARK "{}");
  apply_next(store, (struct command){.type = COMMAND_DECLARE_SCHEMA, .collection = name, .body = table});
  assert_image_version(store, IMAGE_VERSION_RELATIONS);
  apply_next(store, (struct command){.type = COMMAND_REMOVE_SCHEMA, .collection = name});
  apply_next(store, (struct command){.type = COMMAND_MARK, .mark = {.term = 1, .id = 1}});
  assert_image_version(store, IMAGE_VERSION_MARKS);
  raise_counter(store, COUNTER_MAX);
  assert_image_version(store, IMAGE_VERSION_RELATIONS);
  store_free(store);
}

TEST(the_largest_transaction_raises_the_counter) {
  static struct command writes[COMMAND_CASCADE_MAX];
  static char digits[COMMAND_CASCADE_MAX][U64_DIGITS_MAX];
  struct store *store = store_new(test_hash_key);
  for (size_t i = 0; i < COMMAND_CASCADE_MAX; i++) {
    writes[i] = put_command("c", "", "{}");
    writes[i].id = slice_of_u64(i + 1, digits[i]);
  }
  const struct command all = {
      .type = COMMAND_TRANSACTION, .operations = writes, .operations_n = COMMAND_CASCADE_MAX};
  raise_counter(store, 0);
  assert_int_equal(apply_next(store, all), STORE_DONE);
  assert_int_equal(store_counter(store, slice_of("c")), COMMAND_CASCADE_MAX);
  store_free(store);
}
