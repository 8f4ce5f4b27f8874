/* Goal: a setting raises the store's protocol version to the first one that can hold it, and never lowers it.
 * The version is in the state hash, so replicas of an old log agree only while these numbers stay. */
#include "store/stored_schema.h"
#include "store_images.h"

#include "unit.h"

static const struct {
  enum command_type type;
  const char *body;
  uint64_t version;
} settings[] = {
    {COMMAND_DECLARE_SCHEMA, "{}", 11},
    {COMMAND_REMOVE_SCHEMA, "", 11},
    {COMMAND_DECLARE_SEARCH, "{}", 12},
    {COMMAND_REMOVE_SEARCH, "", 12},
    {COMMAND_DECLARE_SCHEMA, STRICT_MARK "{}", 13},
    {COMMAND_DECLARE_SCHEMA, TABLE_MARK "{}", 14},
    {COMMAND_DECLARE_SCHEMA, FILLING_MARK "[]\n{}", 14},
    {COMMAND_DECLARE_SCHEMA, EXTENDED_MARK TABLE_MARK "{}", 15},
    {COMMAND_DECLARE_SCHEMA, SERIAL_MARK TABLE_MARK "{}", 15},
    {COMMAND_DECLARE_SCHEMA, SERIAL_MARK FILLING_MARK "[]\n{}", 15},
    {COMMAND_DECLARE_REFERENCES, "[]", 15},
    {COMMAND_REMOVE_REFERENCES, "", 15},
};

/* Returns the store's version after the setting. `before` is 0 for a store without a raise. */
static uint64_t version_after(size_t setting, uint64_t before) {
  const struct command raise = {.type = COMMAND_RAISE_PROTOCOL, .protocol = before};
  const struct command command = {
      .type = settings[setting].type, .collection = slice_of("c"), .body = slice_of(settings[setting].body)};
  struct store *store = store_new(test_hash_key);
  if (before != 0) assert_int_equal(outcome(store, 1, &raise), STORE_DONE);
  outcome(store, store_revision(store) + 1, &command);
  const uint64_t version = store_protocol(store);
  store_free(store);
  return version;
}

TEST(each_setting_has_its_version) {
  for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
    assert_int_equal(version_after(i, 0), settings[i].version);
    assert_int_equal(version_after(i, PROTOCOL_RAISE), settings[i].version);
    assert_int_equal(version_after(i, PROTOCOL_VERSION), PROTOCOL_VERSION);
  }
}
