/* Goal: from protocol version 16 on, a store that was made from an image knows which fields were renamed or
 * removed, and never claims to know more than it does. Method: real stores that apply commands. */
#include "store/old_names.h"
#include "store/renames.h"
#include "store_images.h"

#include <stdio.h>

#include "unit.h"

#define TABLE(rest) EXTENDED_MARK TABLE_MARK "{" rest "}"
#define REMOVES(name) TABLE("\"x-removed\":[\"" name "\"]")

static uint64_t apply_next(struct store *store, struct command command) {
  outcome(store, store_revision(store) + 1, &command);
  return store_revision(store);
}

/* An empty text removes the schema. Returns the revision. */
static uint64_t declare(struct store *store, const char *text) {
  return apply_next(store,
                    (struct command){.type = text[0] != '\0' ? COMMAND_DECLARE_SCHEMA : COMMAND_REMOVE_SCHEMA,
                                     .collection = slice_of("c"),
                                     .body = slice_of(text)});
}

static struct store *store_of_protocol(uint64_t version) {
  struct store *store = store_new(test_hash_key);
  apply_next(store, (struct command){.type = COMMAND_RAISE_PROTOCOL, .protocol = version});
  return store;
}

static struct store *restart(struct store *store, int image_version) {
  struct bytes image = encode_store(store);
  struct store *loaded = decode_whole(&image);
  assert_int_equal(image.data[4], image_version);
  assert_same_stores(store, loaded);
  bytes_close(&image);
  store_free(store);
  return loaded;
}

static bool knows_after(const struct store *store, uint64_t revision) {
  return store_knows_old_names_after(store, slice_of("c"), revision);
}

static bool is_old_after(const struct store *store, const char *name, uint64_t revision) {
  return store_has_old_name_after(store, slice_of("c"), slice_of(name), revision);
}

TEST(an_image_tells_when_a_name_became_old) {
  struct store *store = store_of_protocol(PROTOCOL_OLD_NAMES);
  const uint64_t first = declare(store, TABLE(""));
  const uint64_t removal = declare(store, REMOVES("\\u0061"));
  declare(store, REMOVES("a"));
  declare(store, "");
  declare(store, TABLE("\"properties\":{\"a\":true}"));

  store = restart(store, IMAGE_VERSION_RENAMES);
  assert_true(knows_after(store, 1));
  assert_true(is_old_after(store, "a", first));
  assert_false(is_old_after(store, "a", removal));
  assert_false(is_old_after(store, "b", first));
  assert_int_equal(store_client_documents(store), 0);
  store_free(store);
}

TEST(the_time_before_the_upgrade_stays_unknown) {
  struct store *store = store_of_protocol(PROTOCOL_OLD_NAMES - 1);
  const uint64_t first = declare(store, REMOVES("a")), second = declare(store, TABLE(""));
  store = restart(store, IMAGE_VERSION_RELATIONS);
  assert_false(knows_after(store, first));

  apply_next(store, (struct command){.type = COMMAND_RAISE_PROTOCOL, .protocol = PROTOCOL_OLD_NAMES});
  declare(store, TABLE("\"properties\":{\"b\":true}"));
  store = restart(store, IMAGE_VERSION_RENAMES);
  assert_false(knows_after(store, first));
  assert_true(knows_after(store, second));
  assert_int_equal(store_old_names_of_collection_since(store, slice_of("c")), second);
  store_free(store);
}

TEST(a_full_list_admits_what_it_has_dropped) {
  struct store *store = store_of_protocol(PROTOCOL_OLD_NAMES);
  const uint64_t dropped = declare(store, REMOVES("first"));
  for (int i = 0; i < RENAMES_MAX; i++) {
    char text[64];
    snprintf(text, sizeof text, REMOVES("f%d"), i);
    declare(store, text);
  }

  store = restart(store, IMAGE_VERSION_RENAMES);
  assert_false(knows_after(store, dropped - 1));
  assert_true(knows_after(store, dropped));
  assert_true(is_old_after(store, "f0", dropped));
  store_free(store);
}

TEST(a_schema_that_comes_and_goes_leaves_nothing) {
  struct store *store = store_of_protocol(PROTOCOL_OLD_NAMES);
  declare(store, TABLE(""));
  declare(store, "");
  assert_int_equal(store_documents(store), 0);
  store_free(store);
}
