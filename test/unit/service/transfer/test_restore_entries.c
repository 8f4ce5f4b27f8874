/* Goal: a restore into a collection with indexes proposes several log entries together, and stores and counts
 * each line once, whichever of them the log refuses. Method: seven indexes, and the test ends each proposal.
 */
#include <stdio.h>

#include "api_client.h"
#include "base/random.h"

enum { LINES = 1024, ENTRY_WRITES = 32, BATCH_ENTRIES = COMMAND_BATCH_MAX / ENTRY_WRITES };

static void declare_indexes(struct client *c) {
  for (const char *field = "abcdefg"; *field != '\0'; field++)
    fake_replica_write(
        c->replica,
        &(struct command){.type = COMMAND_DECLARE_INDEX, .collection = slice_of("items"), .id = {field, 1}});
}

/* With `repeats`, each batch begins with the same document. */
static void begin_restore(struct client *c, bool repeats) {
  struct bytes lines = {0};
  declare_indexes(c);
  bytes_append_string(&lines, "{\"coracle_backup\":5}\n");
  for (int i = 0; i < LINES; i++)
    bytes_printf(&lines, "{\"collection\":\"items\",\"document\":{\"id\":%d}}\n",
                 repeats && i % COMMAND_BATCH_MAX == 0 ? 0 : i);
  bytes_append_string(&lines, "{\"end\":true}\n");
  ask_begin(c, "POST", "/v1/collections?existing=replace&edited=true",
            "Content-Type: application/x-ndjson\r\n", slice_of_bytes(&lines));
  bytes_close(&lines);
}

static uint64_t count_items(const struct client *c) {
  return store_count(replica_store(c->replica), slice_of("items"));
}

static void assert_all_restored(struct client *c) {
  ask_end(c);
  assert_string_equal(c->body, "{\"documents\":1024,\"created\":1024,\"replaced\":0}");
  assert_int_equal(count_items(c), LINES);
}

TEST(entries_are_prepared_apart_and_proposed_together) {
  struct client c;
  size_t waiting = 0, ended_turns = 0;
  client_open(&c, LEADER, API_REDIRECT);
  begin_restore(&c, false);
  while (ask_on(&c)) {
    const size_t before = waiting;
    waiting = fake_replica_waiting(c.replica);
    if (waiting > before) assert_int_equal(waiting - before, BATCH_ENTRIES);
    assert_true(waiting < 2 * BATCH_ENTRIES);
    if (c.call.ends_turn) ended_turns++;
  }
  assert_true(ended_turns >= LINES / ENTRY_WRITES - LINES / COMMAND_BATCH_MAX);
  assert_all_restored(&c);
  client_close(&c);
}

/* Refuses random entries. The leader's memory also comes and goes, so the writer shortens some batches. */
static void run_with_refusals(struct client *c, uint64_t seed) {
  enum { LITTLE_BYTES = 8 * 1024 * 1024 };
  struct random r = {seed};
  c->view.unique_free_bytes = LITTLE_BYTES;
  do {
    c->verdict = random_below(&r, 4) == 0 ? REPLICA_BUSY : REPLICA_APPLIED;
    c->view.unique_limited_by = random_below(&r, 16) == 0 ? "a" : NULL;
  } while (ask_on(c));
}

TEST(only_refused_entries_are_repeated) {
  for (uint64_t seed = 1; seed <= 10; seed++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    begin_restore(&c, false);
    run_with_refusals(&c, seed);
    assert_all_restored(&c);
    client_close(&c);
  }
}

TEST(batches_may_begin_with_the_same_document) {
  for (uint64_t seed = 1; seed <= 30; seed++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    begin_restore(&c, true);
    run_with_refusals(&c, seed);
    ask_end(&c);
    assert_string_equal(c.body, "{\"documents\":1024,\"created\":1021,\"replaced\":3}");
    assert_int_equal(count_items(&c), 1021);
    client_close(&c);
  }
}

static void assert_stored_is_true(struct client *c) {
  char field[32];
  snprintf(field, sizeof field, "\"stored\":%d", (int)count_items(c));
  assert_non_null(strstr(c->body, field));
  assert_in_range(count_items(c), 1, LINES - 1);
}

TEST(the_count_is_true_when_the_leader_is_lost_within_a_batch) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  begin_restore(&c, false);
  while (ask_on(&c))
    if (count_items(&c) > ENTRY_WRITES) c.verdict = REPLICA_UNKNOWN;
  ask_end(&c);
  assert_int_equal(c.status, 504);
  assert_stored_is_true(&c);
  client_close(&c);
}

TEST(the_count_is_true_when_space_ends_within_a_batch) {
  for (uint64_t bytes = 5000; bytes <= 15000; bytes += 1000) {
    struct client c;
    client_open_limited(&c, bytes);
    begin_restore(&c, false);
    while (ask_on(&c)) continue;
    ask_end(&c);
    assert_int_equal(c.status, 507);
    assert_stored_is_true(&c);
    client_close(&c);
  }
}

/* Its own log entries may fill the memory of a nearly full node for a moment. */
TEST(a_replacing_restore_waits_for_memory_but_not_for_ever) {
  for (int is_lasting = 0; is_lasting < 2; is_lasting++) {
    struct client c;
    size_t steps = 0;
    client_open(&c, LEADER, API_REDIRECT);
    begin_restore(&c, false);
    while (ask_on(&c)) {}
    assert_all_restored(&c);
    begin_restore(&c, false);
    c.view.memory_short = "Memory is low.";
    do {
      steps++;
      c.view.memory_full = is_lasting || steps < 20;
      assert_true(fake_replica_waiting(c.replica) <= 1);
    } while (ask_on(&c));
    ask_end(&c);
    assert_int_equal(c.status, is_lasting ? 503 : 200);
    client_close(&c);
  }
}
