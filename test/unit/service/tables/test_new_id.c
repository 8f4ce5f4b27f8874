/* Goal: the ids that POST makes sort in the order in which they were made, and behind those that are there,
 * though the clock was set back over a restart or was another node's; but no client draws them into the
 * future. Method: the ULIDs alone, and then a server that is made anew over the same documents. */
#include <stdio.h>

#include "api_client.h"
#include "base/ulid.h"
#include "unit.h"

enum { SECOND_MS = 1000, HOUR_MS = 3600 * SECOND_MS };

struct id {
  char at[ULID_CHARACTERS + 1];
};

static void assert_greater(struct id later, struct id earlier) {
  if (strcmp(later.at, earlier.at) <= 0) fail_msg("%s comes after %s", later.at, earlier.at);
}

/* ---- ULIDs ---- */

static struct id next(struct ulids *ulids, uint64_t wall_ms) {
  struct id text = {{0}};
  ulids_next(ulids, wall_ms, text.at);
  assert_int_equal(strlen(text.at), ULID_CHARACTERS);
  return text;
}

/* The first ten digits are the milliseconds. These are those of 2016-07-30T23:54:10.259Z in the ULID
 * specification. */
TEST(time_comes_first) {
  struct ulids ulids;
  ulids_init(&ulids, 1);
  struct id text = next(&ulids, UINT64_C(1469922850259));
  assert_memory_equal(text.at, "01ARZ3NDEK", 10);
}

TEST(greater_in_one_millisecond) {
  struct ulids ulids;
  ulids_init(&ulids, 2);
  struct id last = next(&ulids, 5000);
  for (int i = 0; i < 10000; i++) {
    struct id text = next(&ulids, 5000);
    assert_greater(text, last);
    assert_memory_equal(text.at, last.at, 10);
    last = text;
  }
}

TEST(greater_when_the_clock_goes_back) {
  struct ulids ulids;
  ulids_init(&ulids, 3);
  struct id first = next(&ulids, 9000), second = next(&ulids, 10), third = next(&ulids, 8999);
  assert_greater(second, first);
  assert_greater(third, second);
  assert_greater(next(&ulids, 9001), third);
}

/* The 80 random bits carry into the milliseconds rather than wrap. */
TEST(greater_when_the_random_bits_are_used_up) {
  struct ulids ulids;
  ulids_init(&ulids, 4);
  next(&ulids, 7000);
  ulids.high |= 0xffff;
  ulids.low = UINT64_MAX - 1;
  struct id last = next(&ulids, 7000);
  assert_string_equal(last.at + 10, "ZZZZZZZZZZZZZZZZ");
  struct id text = next(&ulids, 7000);
  assert_greater(text, last);
  assert_string_equal(text.at + 10, "0000000000000000");
  assert_greater(next(&ulids, 7002), text);
}

TEST(seeds_differ) {
  struct ulids one, other;
  ulids_init(&one, 5);
  ulids_init(&other, 6);
  assert_string_not_equal(next(&one, 100).at, next(&other, 100).at);
}

/* In 16 bytes, most significant first: "01ARZ3NDEKTSV4RRFFQ69G5FAV" is the example of the ULID specification.
 */
TEST(packed_into_16_bytes_and_back) {
  static const struct {
    const char *text;
    uint8_t bytes[ULID_BYTES];
  } rows[] = {
      {"00000000000000000000000000", {0}},
      {"00000000000000000000000001", {[15] = 1}},
      {"00000000000080000000000000", {[7] = 0x10}},
      {"01ARZ3NDEKTSV4RRFFQ69G5FAV",
       {0x01, 0x56, 0x3e, 0x3a, 0xb5, 0xd3, 0xd6, 0x76, 0x4c, 0x61, 0xef, 0xb9, 0x93, 0x02, 0xbd, 0x5b}},
      {"7ZZZZZZZZZZZZZZZZZZZZZZZZZ",
       {255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255}},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    uint8_t bytes[ULID_BYTES];
    struct id text = {""};
    ulid_pack(rows[i].text, bytes);
    assert_memory_equal(bytes, rows[i].bytes, ULID_BYTES);
    ulid_unpack(bytes, text.at);
    assert_string_equal(text.at, rows[i].text);
  }
}

TEST(their_time_is_read) {
  static const char *const none[] = {"01ARZ3NDEKTSV4RRFFQ69G5FA",  "01ARZ3NDEKTSV4RRFFQ69G5FAVV",
                                     "81ARZ3NDEKTSV4RRFFQ69G5FAV", "01arz3ndektsv4rrffq69g5fav",
                                     "01ARZ3NDEKTSV4RRFFQ69G5FAU", ""};
  char text[ULID_CHARACTERS];
  uint64_t ms;
  assert_true(ulid_read_ms("01ARZ3NDEKTSV4RRFFQ69G5FAV", ULID_CHARACTERS, &ms));
  assert_int_equal(ms, UINT64_C(1469922850259));
  ulid_first(ms, text);
  assert_memory_equal(text, "01ARZ3NDEK0000000000000000", sizeof text);
  for (size_t i = 0; i < sizeof none / sizeof *none; i++)
    assert_false(ulid_read_ms(none[i], strlen(none[i]), &ms));
}

TEST(greater_than_a_millisecond_that_was_passed) {
  struct ulids ulids;
  struct id last = {{0}};
  ulids_init(&ulids, 7);
  ulids_go_beyond(&ulids, 9000);
  ulids_go_beyond(&ulids, 8000);
  ulid_first(9001, last.at);
  for (int i = 0; i < 3; i++) {
    struct id text = next(&ulids, 5000);
    assert_greater(text, last);
    assert_memory_equal(text.at, last.at, 10);
    last = text;
  }
  ulid_first(9002, last.at);
  assert_greater(next(&ulids, 9002), last);
}

/* ---- The ids of new documents ---- */

static struct id post(struct client *c, const char *collection) {
  struct id id;
  char target[64];
  snprintf(target, sizeof target, "/v1/collections/%s", collection);
  ask(c, "POST", target, JSON, "{}");
  assert_int_equal(c->status, 201);
  const char *location = header(c, "Location");
  snprintf(id.at, sizeof id.at, "%s", strrchr(location, '/') + 1);
  return id;
}

/* As a client would, who has ids of his own. */
static struct id put_ahead(struct client *c, const char *collection, int64_t ahead_ms) {
  struct id id = {""};
  char target[128];
  ulid_first(c->view.wall_ms + (uint64_t)ahead_ms, id.at);
  memcpy(id.at + 10, "ABCDEFGHJKMNPQRS", 16);
  snprintf(target, sizeof target, "/v1/collections/%s/%s", collection, id.at);
  ask(c, "PUT", target, JSON, "{}");
  assert_int_equal(c->status, 201);
  return id;
}

static void restart(struct client *c, int64_t clock_ms) {
  struct api_options options = {
      .routes = &endpoint_routes, .name = "a", .seed = 2, .document_bytes_max = CLIENT_DOCUMENT_BYTES_MAX};
  api_free(c->api);
  c->api = api_new(&options);
  c->view.wall_ms += (uint64_t)clock_ms;
  c->view.term++;
  c->view.commit = c->view.applied;
}

/* Of the clock's own time, to a second. */
static void assert_by_the_clock(const struct client *c, struct id id) {
  struct id from = {""}, to = {""};
  ulid_first(c->view.wall_ms, from.at);
  ulid_first(c->view.wall_ms + SECOND_MS, to.at);
  assert_greater(id, from);
  assert_greater(to, id);
}

TEST(the_clock_is_set_back_over_a_restart) {
  static const char *const collections[] = {"items", "another", "new"};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  put_ahead(&c, "another", -5 * HOUR_MS);
  post(&c, "items");
  c.view.wall_ms += HOUR_MS / 2;
  struct id last = post(&c, "items");
  for (int restarts = 0; restarts < 3; restarts++) {
    restart(&c, restarts < 2 ? -HOUR_MS : 0);
    for (size_t i = 0; i < 3; i++) {
      const struct id id = post(&c, collections[i]);
      assert_greater(id, last);
      last = id;
    }
  }
  c.view.wall_ms += 3 * HOUR_MS; /* and by its clock again when that has caught up */
  assert_by_the_clock(&c, post(&c, "items"));
  client_close(&c);
}

TEST(an_ordinary_restart_changes_nothing) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  const struct id last = post(&c, "items");
  restart(&c, 1);
  const struct id id = post(&c, "items");
  assert_greater(id, last);
  assert_by_the_clock(&c, id);
  client_close(&c);
}

/* Its clock was ahead. In its own term a node follows nobody. */
TEST(another_node_has_led) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  c.view.commit = c.view.applied;
  assert_by_the_clock(&c, post(&c, "items"));
  const struct id ahead = put_ahead(&c, "items", 5 * SECOND_MS);
  assert_by_the_clock(&c, post(&c, "items"));
  c.view.term += 2;
  assert_greater(post(&c, "items"), ahead);
  client_close(&c);
}

TEST(a_client_draws_no_id_into_the_future) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  put_ahead(&c, "items", (int64_t)25 * HOUR_MS);
  ask(&c, "PUT", ITEMS "/7ZZZZZZZZZZZZZZZZZZZZZZZZZ", JSON, "{}");
  ask(&c, "PUT", ITEMS "/zebra", JSON, "{}");
  ask(&c, "PUT", ITEMS "/0", JSON, "{}");
  restart(&c, 0);
  assert_by_the_clock(&c, post(&c, "items"));
  const struct id near = put_ahead(&c, "items", HOUR_MS);
  restart(&c, 0);
  assert_greater(post(&c, "items"), near);
  client_close(&c);
}

/* A few collections are looked at for each id, its own first. */
TEST(there_are_many_collections) {
  enum { COLLECTIONS = 300 };
  struct client c;
  char name[16];
  client_open(&c, LEADER, API_REDIRECT);
  for (int i = 0; i < COLLECTIONS; i++) {
    snprintf(name, sizeof name, "%03d", i);
    put_ahead(&c, name, -HOUR_MS);
  }
  const struct id middle = put_ahead(&c, "150", HOUR_MS), newest = put_ahead(&c, "299", 2 * HOUR_MS);
  restart(&c, 0);
  assert_greater(post(&c, "150"), middle);
  for (int i = 0; i < 5; i++) post(&c, "000");
  assert_greater(post(&c, "000"), newest);
  client_close(&c);
}

/* After a restart the log may take some turns to be applied. */
TEST(what_is_still_to_be_applied_is_looked_at_later) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  restart(&c, 0);
  c.view.commit = c.view.applied + 2;
  post(&c, "items");
  const struct id applied = put_ahead(&c, "items", HOUR_MS);
  assert_greater(post(&c, "items"), applied);
  put_ahead(&c, "items", 2 * HOUR_MS); /* a client's */
  const struct id id = post(&c, "items");
  assert_greater(id, applied);
  struct id limit = {""};
  ulid_first(c.view.wall_ms + 2 * HOUR_MS, limit.at);
  assert_greater(limit, id);
  client_close(&c);
}

/* As a large log is, for some turns after a restart. */
static void propose_ahead(struct client *c, bool is_batch, int64_t ahead_ms, struct id *id) {
  ulid_first(c->view.wall_ms + (uint64_t)ahead_ms, id->at);
  const struct command put = {.type = COMMAND_PUT,
                              .condition = COMMAND_CREATE,
                              .collection = slice_of("items"),
                              .id = slice_of(id->at),
                              .body = slice_of("{}")};
  const struct command batch = {.type = COMMAND_BATCH, .operations = &put, .operations_n = 1};
  const struct command *command = is_batch ? &batch : &put;
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(command));
  command_encode(command, entry->data);
  replica_propose(c->replica, entry, 0, id);
}

TEST(what_is_in_the_log_counts_already) {
  for (int is_batch = 0; is_batch <= 1; is_batch++) {
    struct client c;
    struct replica_result result;
    struct id ahead = {""};
    client_open(&c, LEADER, API_REDIRECT);
    propose_ahead(&c, is_batch, HOUR_MS, &ahead);
    c.view.commit = c.view.applied + 1;
    ask_begin(&c, "POST", ITEMS, JSON, slice_of("{}"));
    assert_true(fake_replica_finish(c.replica, REPLICA_APPLIED, &result));
    store_result_close(&result.store);
    while (ask_on(&c)) continue;
    ask_end(&c);
    assert_int_equal(c.status, 201);
    assert_true(strcmp(strrchr(header(&c, "Location"), '/') + 1, ahead.at) > 0);
    client_close(&c);
  }
}
