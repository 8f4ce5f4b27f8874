/* Goal: idempotency keys stay within their share of the memory, and none is forgotten before its leader has
 * held it for a minute. Method: whole nodes in the simulator's world, whose minutes take no time. */
#include "world_core.h"

#include "node/internal.h"

#include <stdio.h>

#include "unit.h"

enum { KEYS_MAX = 128, KEPT_KEYS = 96, UNPACED_KEYS = 112, MINUTE_MS = 60000, STEP_MS = 10000 };

static struct world *form(struct world_options options) {
  options.seed = 1;
  options.durable = options.peers = true;
  options.key_bytes_max = KEYS_MAX * STORE_KEY_MEMORY_BYTES;
  options.follower_writes = API_FORWARD_WRITES;
  struct world *w = world_new_formed(&options);
  world_run(w, ELECTION_TIMEOUT_MS);
  assert_int_equal(world_leader(w), 0);
  return w;
}

static const struct store *store_of(struct world *w, int node) {
  return replica_store(node_replica(world_node(w, node)));
}

static uint64_t count_keys(struct world *w) {
  return store_idempotency_key_count(store_of(w, world_leader(w)));
}

enum outcome { STORED, REPLAYED, REJECTED };

static enum outcome post_with(struct world *w, int node, int key, const char *query) {
  struct client client;
  char header[64], target[64];
  snprintf(header, sizeof header, "Idempotency-Key: %d\r\n", key);
  snprintf(target, sizeof target, "/v1/collections/c%s", query);
  client_open(&client, w, node);
  client_ask_if(&client, "POST", target, "{}", header);
  WORLD_UNTIL(w, client_answers(&client) == 1, STEP_MS);

  const struct answer_seen *answer = client_answer(&client, 0);
  enum outcome outcome = answer_header(answer, "Idempotency-Replayed") != NULL ? REPLAYED : STORED;
  if (answer->status != 201) {
    assert_true(answer_is(answer, "busy") && answer_header(answer, "Retry-After") != NULL);
    assert_non_null(strstr((const char *)answer->body.data, "keys of the last minute"));
    outcome = REJECTED;
  }
  client_close(&client);
  return outcome;
}

static enum outcome post(struct world *w, int key) {
  return post_with(w, world_leader(w), key, "?wait_ms=0");
}

/* Takes all the room that is given out at once. */
static void fill(struct world *w) {
  for (int key = 0; key < UNPACED_KEYS; key++) assert_int_equal(post(w, key), STORED);
}

static void assert_nothing_forgotten_for(struct world *w, uint64_t ms) {
  world_run(w, ms);
  assert_int_equal(count_keys(w), UNPACED_KEYS);
  assert_int_equal(post(w, 0), REPLAYED);
}

static void assert_oldest_forgotten_soon(struct world *w) {
  WORLD_UNTIL(w, count_keys(w) < UNPACED_KEYS, STEP_MS);
  world_run(w, STEP_MS);
  assert_in_range(count_keys(w), KEPT_KEYS - 1, KEPT_KEYS + 4);
  assert_int_equal(post(w, UNPACED_KEYS - KEPT_KEYS + 1), REPLAYED);
  assert_int_equal(post(w, 0), STORED);
}

TEST(the_oldest_keys_are_forgotten_after_a_minute) {
  struct world *w = form((struct world_options){.nodes = 3});
  world_run(w, 2 * MINUTE_MS); /* the leader is old enough, but the keys will not be */
  fill(w);
  assert_nothing_forgotten_for(w, MINUTE_MS - 2000);
  assert_oldest_forgotten_soon(w);
  world_run(w, ELECTION_TIMEOUT_MS);
  assert_int_equal(store_idempotency_key_count(store_of(w, 2)), count_keys(w));
  world_free(w);
}

TEST(old_keys_stay_while_there_is_room) {
  struct world *w = form((struct world_options){.nodes = 1});
  for (int key = 0; key < KEPT_KEYS; key++) assert_int_equal(post(w, key), STORED);
  world_run(w, 3 * MINUTE_MS);
  assert_int_equal(count_keys(w), KEPT_KEYS);
  world_free(w);
}

/* Method: a thousand keys stand in for the million. The leader forgets them an entry's worth at a time. */
TEST(the_keys_beyond_a_million_stay_for_their_minute) {
  enum { KEPT = 1000, ENTRY_KEYS = 2048, KEYS = KEPT + 2 * ENTRY_KEYS };
  struct world *w = world_new_formed(&(struct world_options){.seed = 1, .nodes = 1});
  world_node(w, 0)->options.keys_kept = KEPT;
  assert_int_equal(post(w, 0), STORED);
  for (uint32_t key = 1; key < KEYS; key++) {
    struct command_once once = {0};
    memcpy(once.key, &key, sizeof key);
    const struct command write = {
        .type = COMMAND_DELETE, .collection = slice_of("c"), .id = slice_of("missing"), .once = &once};
    assert_true(world_propose(w, 0, &write));
  }

  world_run(w, MINUTE_MS - 2000);
  assert_int_equal(count_keys(w), KEYS);
  assert_int_equal(post(w, 0), REPLAYED);
  WORLD_UNTIL(w, count_keys(w) < KEPT + ENTRY_KEYS, STEP_MS);
  world_run(w, 2 * MINUTE_MS);
  assert_in_range(count_keys(w), KEPT, KEPT + ENTRY_KEYS - 1);
  world_free(w);
}

TEST(each_term_has_its_own_minute) {
  struct world *w = form((struct world_options){.nodes = 3});
  fill(w);
  for (int leader = 0; leader < 2; leader++) {
    assert_nothing_forgotten_for(w, MINUTE_MS - STEP_MS);
    assert_true(world_transfer(w, leader, 1 - leader));
    WORLD_UNTIL(w, replica_knows_clock(node_replica(world_node(w, 1 - leader))), STEP_MS);
  }
  assert_nothing_forgotten_for(w, MINUTE_MS - 2000);
  assert_oldest_forgotten_soon(w);
  world_free(w);
}

TEST(a_pause_is_no_leading) {
  struct world *w = form((struct world_options){.nodes = 1});
  fill(w);
  world_run(w, 2000);
  world_pause(w, 0);
  world_run(w, 2 * MINUTE_MS);
  world_resume(w, 0);
  assert_nothing_forgotten_for(w, MINUTE_MS - 6000);
  assert_oldest_forgotten_soon(w);
  world_free(w);
}

TEST(only_a_new_key_waits_for_room) {
  struct world *w = form((struct world_options){.nodes = 3});
  fill(w);
  assert_int_equal(post(w, KEYS_MAX), REJECTED);
  assert_int_equal(post(w, 0), REPLAYED);
  assert_int_equal(world_status(w, 0, "POST", "/v1/collections/c", "{}"), 201);
  assert_true(world_has_logged(w, 0, "writes with an idempotency key may have to wait"));

  /* The rest of the room comes a key at a time, at the leader and through a follower. */
  for (int node = 0; node < 2; node++) {
    const uint64_t before_ms = world_now_ms(w);
    assert_int_equal(post_with(w, node, KEYS_MAX + node, ""), STORED);
    assert_in_range(world_now_ms(w) - before_ms, 3000, 4500);
  }
  world_free(w);
}

TEST(endless_writes_go_on_within_the_limit) {
  struct world *w = form((struct world_options){.nodes = 1});
  for (int key = 0; key < 4 * KEYS_MAX; key++) {
    while (post_with(w, 0, key, "") == REJECTED) assert_true(world_now_ms(w) < 6 * MINUTE_MS);
    assert_true(count_keys(w) <= KEYS_MAX);
  }
  world_free(w);
}

TEST(the_limit_is_an_eighth_of_the_smallest_voters_memory) {
  enum { MIB = 1024 * 1024 };
  struct world *w =
      world_new_formed(&(struct world_options){.seed = 1, .nodes = 3, .durable = true, .peers = true});
  const int leader = world_leader(w);
  for (int node = 0; node < 3; node++) {
    const uint64_t bytes = (node == (leader + 1) % 3 ? 64 : 128) * MIB;
    process_step(w, node, (struct node_event){.type = NODE_MEMORY, .max_bytes = bytes, .left_bytes = bytes});
  }
  world_cut(w, leader, (leader + 1) % 3); /* a follower names its limit when a stream begins */
  assert_int_equal(post(w, 0), STORED);
  world_run(w, STEP_MS);
  const uint64_t room_n =
      node_view(world_node(w, leader))->keys_index_max - store_revision(store_of(w, leader));
  assert_int_equal(room_n + 1, 64 * MIB / 8 * UNPACED_KEYS / KEYS_MAX / STORE_KEY_MEMORY_BYTES);
  world_free(w);
}
