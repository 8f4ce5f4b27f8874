/* Goal: what a follower does with writes: it names the leader, refuses, or sends them on; what it sends on is
 * answered once, in order, with the leader's own answer, and when the leader vanishes, with what is known:
 * 504 and an unknown outcome if it was sent; if it was not, or has a key, it is sent to the next leader. */
#include "world.h"

#include "node/internal.h"
#include "node_look.h"

#include <stdio.h>

#include "unit.h"

static struct world *formed_of(struct world_options options) {
  options.nodes = 3;
  return world_new_formed(&options);
}

static struct world *formed_with(uint64_t seed, enum api_follower_writes writes) {
  return formed_of((struct world_options){.seed = seed, .follower_writes = writes});
}

static int a_follower(struct world *w) {
  return (world_leader(w) + 1) % 3;
}

/* Looks at the follower's connection to the leader; false: it has none. */
static bool look_at_connection(struct world *w, int follower, struct stream_look *connection) {
  return node_find_stream(world_node(w, follower), STREAM_FORWARD, connection);
}

static void ask_put(struct client *client, int key) {
  char target[64], body[64];
  snprintf(target, sizeof target, "/v1/collections/c/k%d", key);
  snprintf(body, sizeof body, "{\"id\":\"k%d\"}", key);
  client_ask(client, "PUT", target, body);
}

static void assert_unknown(const struct answer_seen *answer) {
  assert_int_equal(answer->status, 504);
  assert_non_null(strstr((const char *)answer->body.data, "\"outcome\":\"unknown\""));
}

/* ---- The three ways ---- */

TEST(it_names_the_leader) {
  struct world *w = formed_with(1, API_REDIRECT);
  char location[64];
  struct answer_seen answer = world_ask(w, a_follower(w), "PUT", "/v1/collections/c/x?y=1", "{}", 100);
  assert_int_equal(answer.status, 400); /* what is wrong with it is said at once */
  answer_close(&answer);
  answer = world_ask(w, a_follower(w), "PUT", "/v1/collections/c/x", "{}", 100);
  snprintf(location, sizeof location, "http://127.0.0.1:%d/v1/collections/c/x", 8001 + world_leader(w));
  assert_int_equal(answer.status, 307);
  assert_string_equal(answer_header(&answer, "Location"), location);
  answer_close(&answer);
  world_free(w);
}

TEST(it_refuses) {
  struct world *w = formed_with(1, API_REJECT);
  char leader[64];
  snprintf(leader, sizeof leader, "http://127.0.0.1:%d", 8001 + world_leader(w));
  assert_answer(w, a_follower(w), "PUT", "/v1/collections/c/x", "{}", 403, leader);
  world_free(w);
}

TEST(it_sends_on) {
  for (uint64_t seed = 1; seed <= 20; seed++) {
    struct world *w = formed_with(seed, API_FORWARD_WRITES);
    struct client client;
    char expected[64];
    client_open(&client, w, a_follower(w));
    for (int key = 0; key < 60; key++) ask_put(&client, key);
    client_ask(&client, "PUT", "/v1/collections/c/bad", "{");
    client_ask(&client, "DELETE", "/v1/collections/c/k0", NULL);
    client_ask(&client, "DELETE", "/v1/collections/c/k0", NULL);
    WORLD_UNTIL(w, client_answers(&client) == 63, 500);
    for (int key = 0; key < 60; key++) {
      const struct answer_seen *answer = client_answer(&client, (size_t)key);
      snprintf(expected, sizeof expected, "{\"id\":\"k%d\"}", key);
      assert_int_equal(answer->status, 201);
      assert_string_equal((const char *)answer->body.data, expected);
    }
    assert_int_equal(client_answer(&client, 60)->status, 400);
    assert_int_equal(client_answer(&client, 61)->status, 204);
    assert_int_equal(client_answer(&client, 62)->status, 404);
    WORLD_UNTIL(w, world_is_formed(w), 200);
    client_close(&client);
    world_free(w);
  }
}

/* A client of two followers, with reads between: a read waits for the writes before it on its connection. */
TEST(it_answers_in_order) {
  struct world *w = formed_with(1, API_FORWARD_WRITES);
  struct client client;
  client_open(&client, w, a_follower(w));
  for (int i = 0; i < 20; i++) {
    ask_put(&client, i);
    client_ask(&client, "GET", "/livez", NULL);
  }
  WORLD_UNTIL(w, client_answers(&client) == 40, 1000);
  for (size_t i = 0; i < 40; i++) assert_int_equal(client_answer(&client, i)->status, i % 2 == 0 ? 201 : 200);
  client_close(&client);
  world_free(w);
}

/* What the leader takes several turns for is sent on like any other write. */
TEST(it_sends_on_what_takes_long) {
  struct world *w = formed_with(1, API_FORWARD_WRITES);
  const int node = a_follower(w);
  assert_answer(w, node, "PUT", "/v1/collections/c/x", "{\"a\":1,\"b\":0.10}", 201, NULL);
  assert_answer(w, node, "PATCH", "/v1/collections/c/x", "{\"a\":null,\"c\":2}", 200, "\"b\":0.10");
  assert_answer(w, node, "POST", "/v1/transactions",
                "{\"operations\":[{\"method\":\"patch\",\"path\":\"c/x\",\"body\":{\"c\":3}},"
                "{\"method\":\"put\",\"path\":\"c/y\",\"body\":{}}]}",
                200, "results");
  assert_answer(w, node, "GET", "/v1/collections/c/x", NULL, 200, "\"c\":3");
  assert_answer(w, node, "GET", "/v1/collections/c/y", NULL, 200, NULL);
  world_free(w);
}

/* The leader has opened it, and keeps it. */
TEST(an_idle_connection_to_the_leader_stays) {
  struct world *w = formed_with(1, API_FORWARD_WRITES);
  const int follower = a_follower(w);
  struct stream_look before, after;
  assert_answer(w, follower, "PUT", "/v1/collections/c/x", "{}", 201, NULL);
  assert_true(look_at_connection(w, follower, &before));
  world_run(w, IDLE_DEADLINE_MS + 5000);
  assert_answer(w, follower, "PUT", "/v1/collections/c/x", "{}", 200, NULL);
  assert_true(look_at_connection(w, follower, &after));
  assert_ptr_equal(before.stream, after.stream);
  world_free(w);
}

/* Right after an election the follower has no token of the new leader; a moment later it has. */
TEST(it_sends_on_to_every_new_leader) {
  for (uint64_t seed = 1; seed <= 10; seed++) {
    struct world *w = formed_with(seed, API_FORWARD_WRITES);
    const int killed = world_leader(w);
    assert_answer(w, a_follower(w), "PUT", "/v1/collections/c/x", "{}", 201, NULL);
    world_kill(w, killed);
    WORLD_UNTIL(w, world_leader(w) >= 0, 100);
    const int follower = 3 - killed - world_leader(w);
    const uint64_t end_ms = world_now_ms(w) + 3 * HEARTBEAT_MS;
    while (world_status(w, follower, "PUT", "/v1/collections/c/x", "{}") != 200)
      WORLD_CHECK(w, world_now_ms(w) < end_ms);
    world_free(w);
  }
}

/* The former leader hears late of its successor, and opens another stream for writes to it meanwhile. */
TEST(a_former_leader_sends_on_to_its_successor) {
  for (uint64_t seed = 1; seed <= 10; seed++) {
    struct world *w = formed_with(seed, API_FORWARD_WRITES);
    const int former = world_leader(w), successor = a_follower(w);
    assert_answer(w, former, "PUT", "/v1/collections/c/x", "{}", 201, NULL);
    world_run(w, HEARTBEAT_MS);
    for (int other = 1; other < 3; other++) world_block(w, (former + other) % 3, former, true, false);
    WORLD_CHECK(w, world_transfer(w, former, successor));
    world_run(w, 2 * HEARTBEAT_MS);
    world_unblock_all(w);
    WORLD_UNTIL(w, world_is_formed(w) && world_leader(w) == successor, 1000);
    assert_answer(w, former, "PUT", "/v1/collections/c/x", "{}", 200, NULL);
    world_free(w);
  }
}

/* The leader loses the replication stream before it hears of the restart, and nothing ends the spare one. */
TEST(it_sends_on_after_a_power_cut) {
  for (uint64_t seed = 1; seed <= 10; seed++) {
    struct world *w = formed_of(
        (struct world_options){.seed = seed, .durable = true, .follower_writes = API_FORWARD_WRITES});
    const int leader = world_leader(w), follower = a_follower(w);
    world_run(w, HEARTBEAT_MS);
    world_cut_power(w, follower);
    world_block(w, follower, leader, true, false);
    world_start(w, follower);
    assert_answer(w, leader, "PUT", "/v1/collections/c/x", "{}", 201, NULL);
    world_run(w, 2 * HEARTBEAT_MS);
    world_unblock_all(w);
    WORLD_UNTIL(w, world_is_formed(w), 1000);
    assert_answer(w, follower, "PUT", "/v1/collections/c/x", "{}", 200, NULL);
    world_free(w);
  }
}

/* The follower misses the election, so it never lacks a leader. Nothing tells it that its idle connections
 * for writes have died. */
TEST(it_sends_on_when_the_leader_returns_from_a_power_cut) {
  unsigned returns = 0;
  for (uint64_t seed = 1; seed <= 20; seed++) {
    struct world *w = formed_of(
        (struct world_options){.seed = seed, .durable = true, .follower_writes = API_FORWARD_WRITES});
    const int leader = world_leader(w), follower = a_follower(w), third = (follower + 1) % 3;
    assert_answer(w, follower, "PUT", "/v1/collections/c/x", "{}", 201, NULL);
    world_run(w, HEARTBEAT_MS);
    world_cut_power(w, leader);
    world_cut_power(w, third);
    if (seed % 2 == 0) peers_close_leader(world_node(w, follower)->peers); /* as for a new memory limit */
    world_start(w, leader);
    world_start(w, third);
    WORLD_UNTIL(w, world_is_formed(w), 5000);
    returns += world_leader(w) == leader;
    assert_answer(w, follower, "PUT", "/v1/collections/c/x", "{}", 200, NULL);
    world_free(w);
  }
  assert_true(returns > 0);
}

/* ---- The leader vanishes ---- */

static void ask_post(struct client *client, int key) {
  char headers[64];
  snprintf(headers, sizeof headers, "Idempotency-Key: k%d\r\n", key);
  client_ask_if(client, "POST", "/v1/collections/posts", "{}", headers);
}

/* The leader is killed at any moment: before it has the requests, when it has decided them, or after that.
 * Each has made one document, whichever leader answers, and the client hears of nothing. */
TEST(a_write_with_a_key_is_sent_again) {
  enum { POSTS = 30 };
  unsigned replayed = 0;
  for (uint64_t seed = 1; seed <= 40; seed++) {
    struct world *w = formed_with(seed, seed % 2 == 0 ? API_FORWARD_WRITES : API_AUTO);
    const int leader = world_leader(w), follower = a_follower(w);
    struct client client;
    client_open(&client, w, follower);
    ask_put(&client, 1);
    WORLD_UNTIL(w, client_answers(&client) == 1, 100); /* the connection is there */
    for (int key = 0; key < POSTS; key++) ask_post(&client, key);
    for (uint64_t steps = world_dice(w, 60); steps > 0; steps--) world_step(w, world_now_ms(w) + 10);
    world_kill(w, leader);
    WORLD_UNTIL(w, client_answers(&client) == 1 + POSTS, 2000);
    for (size_t i = 1; i <= POSTS; i++) {
      WORLD_CHECK(w, client_answer(&client, i)->status == 201);
      replayed += answer_header(client_answer(&client, i), "Idempotency-Replayed") != NULL;
    }
    struct answer_seen list = world_ask(w, follower, "GET", "/v1/collections/posts", NULL, 1000);
    assert_string_equal(answer_header(&list, "X-Total-Count"), "30");
    answer_close(&list);
    client_close(&client);
    world_free(w);
  }
  assert_true(replayed > 0);
}

TEST(what_was_sent_has_an_unknown_outcome) {
  for (uint64_t seed = 1; seed <= 20; seed++) {
    struct world *w = formed_with(seed, API_FORWARD_WRITES);
    const int leader = world_leader(w), follower = a_follower(w);
    struct client client;
    assert_answer(w, follower, "PUT", "/v1/collections/c/x", "{}", 201, NULL); /* the connection is there */
    world_pause(w, leader);
    client_open(&client, w, follower);
    for (int key = 0; key < 10; key++) ask_put(&client, key);
    world_run(w, 20);
    assert_int_equal(client_answers(&client), 0);
    world_kill(w, leader);
    WORLD_UNTIL(w, client_answers(&client) == 10, 10); /* at once, not when the next leader is there */
    for (size_t i = 0; i < 10; i++) assert_unknown(client_answer(&client, i));
    client_close(&client);
    world_free(w);
  }
}

/* It hangs, and is replaced: no reason to wait for it any longer. */
TEST(a_hanging_leader_is_not_waited_for) {
  for (uint64_t seed = 1; seed <= 10; seed++) {
    struct world *w = formed_with(seed, API_FORWARD_WRITES);
    const int leader = world_leader(w), follower = a_follower(w);
    struct client client;
    assert_answer(w, follower, "PUT", "/v1/collections/c/x", "{}", 201, NULL);
    world_pause(w, leader);
    client_open(&client, w, follower);
    ask_put(&client, 1);
    ask_put(&client, 2);
    WORLD_UNTIL(w, client_answers(&client) == 2, 4 * ELECTION_TIMEOUT_MS);
    assert_unknown(client_answer(&client, 0));
    assert_unknown(client_answer(&client, 1));
    WORLD_UNTIL(w, world_leader(w) >= 0, 4 * ELECTION_TIMEOUT_MS);
    world_resume(w, leader);
    WORLD_UNTIL(w, world_is_formed(w), 3000);
    client_close(&client);
    world_free(w);
  }
}

/* Pipelines wait when much is at the leader, so that they keep no other client out. */
TEST(what_is_sent_on_is_bounded) {
  enum { CLIENTS = ALL_PIPELINES_MAX / PIPELINE_MAX + 2 };
  struct world *w = formed_with(1, API_FORWARD_WRITES);
  const int leader = world_leader(w), follower = a_follower(w);
  struct stream_look connection;
  struct client clients[CLIENTS];
  assert_answer(w, follower, "PUT", "/v1/collections/c/x", "{}", 201, NULL);
  world_pause(w, leader);
  for (int i = 0; i < CLIENTS; i++) {
    client_open(&clients[i], w, follower);
    for (int key = 0; key < PIPELINE_MAX; key++) ask_put(&clients[i], key);
  }
  world_run(w, 200);
  assert_true(look_at_connection(w, follower, &connection));
  assert_in_range(connection.forwarded_n, ALL_PIPELINES_MAX, ALL_PIPELINES_MAX + CLIENTS);
  world_resume(w, leader);
  for (int i = 0; i < CLIENTS; i++) {
    WORLD_UNTIL(w, client_answers(&clients[i]) == PIPELINE_MAX, 1000);
    for (size_t j = 0; j < PIPELINE_MAX; j++)
      assert_in_range(client_answer(&clients[i], j)->status, 200, 201);
    client_close(&clients[i]);
  }
  world_free(w);
}

/* Asks the follower, between the writes of another client, and returns the status. */
static int ask_among_others(struct world *w, const char *method, const char *target, const char *body,
                            const char *headers) {
  struct client odd, other;
  client_open(&odd, w, a_follower(w));
  client_open(&other, w, a_follower(w));
  odd.is_guest = true; /* it may be refused */
  client_ask_if(&odd, method, target, body, headers);
  for (size_t n = 1; client_answers(&odd) == 0; n++) {
    ask_put(&other, 1);
    WORLD_UNTIL(w, client_answers(&other) == n, 1000);
    assert_in_range(client_answer(&other, n - 1)->status, 200, 201);
  }
  const int status = client_answer(&odd, 0)->status;
  client_close(&odd);
  client_close(&other);
  return status;
}

/* The follower adds headers to a head at the limit. */
TEST(a_large_head_touches_no_other_write) {
  struct bytes many = {0}, long_one = {0};
  for (int i = 1; i < HTTP_HEADERS_MAX; i++) bytes_printf(&many, "X-%d:1\r\n", i);
  bytes_printf(&long_one, "X-Long: %0*d\r\n", HTTP_HEAD_BYTES_MAX - 90, 0);
  struct world *w = formed_with(1, API_FORWARD_WRITES);
  assert_int_equal(ask_among_others(w, "DELETE", "/v1/collections/c/x", NULL, (char *)many.data), 404);
  assert_int_equal(ask_among_others(w, "DELETE", "/v1/collections/c/x", NULL, (char *)long_one.data), 404);
  world_free(w);
  bytes_close(&many);
  bytes_close(&long_one);
}

/* The client has gone; the answer that comes back is nobody's. */
TEST(a_client_that_has_gone) {
  struct world *w = formed_with(1, API_FORWARD_WRITES);
  const int leader = world_leader(w), follower = a_follower(w);
  struct client client;
  assert_answer(w, follower, "PUT", "/v1/collections/c/x", "{}", 201, NULL);
  world_pause(w, leader);
  client_open(&client, w, follower);
  for (int key = 0; key < 10; key++) ask_put(&client, key);
  world_run(w, 20);
  client_close(&client);
  world_run(w, 20);
  world_resume(w, leader);
  world_run(w, 100);
  assert_answer(w, follower, "PUT", "/v1/collections/c/y", "{}", 201, NULL);
  assert_answer(w, leader, "GET", "/v1/collections/c/k9", NULL, 200, NULL);
  world_free(w);
}

TEST(a_follower_that_stops_answers_what_it_sent_on) {
  struct world *w = formed_with(1, API_FORWARD_WRITES);
  const int follower = a_follower(w);
  struct client client;
  assert_answer(w, follower, "PUT", "/v1/collections/c/x", "{}", 201, NULL);
  world_pause(w, world_leader(w));
  client_open(&client, w, follower);
  for (int key = 0; key < 10; key++) ask_put(&client, key);
  world_run(w, 20);
  world_terminate(w, follower);
  WORLD_UNTIL(w, client.wire->ended, 1000);
  assert_int_equal(client_answers(&client), 10);
  for (size_t i = 0; i < 10; i++) assert_unknown(client_answer(&client, i));
  client_close(&client);
  world_free(w);
}
