/* Goal: a node that gets SIGTERM leaves nothing unanswered and nobody waiting: a leader hands leadership on,
 * and each connection hears that it closes. Method: whole nodes in one process, and clients that go on
 * asking. */
#include "world.h"

#include "connections/connections.h"
#include "node_look.h"

#include <stdio.h>
#include <stdlib.h>

#include "unit.h"

static struct world *formed(uint64_t seed, int nodes) {
  return world_new_formed(&(struct world_options){.seed = seed, .nodes = nodes, .durable = true});
}

static void put(struct client *client, int key) {
  char target[64];
  snprintf(target, sizeof target, "/v1/collections/c/k%d", key);
  client_ask(client, "PUT", target, "{}");
}

/* The next leader is one of the others, within a few milliseconds, and the third node, which finds the
 * election address free, lets it lead. */
TEST(a_leader_hands_on) {
  for (uint64_t seed = 1; seed <= 100; seed++) {
    struct world *w = formed(seed, 3);
    const int leader = world_leader(w);
    world_run(w, seed % HEARTBEAT_MS);
    world_terminate(w, leader);
    WORLD_UNTIL(w, world_leader(w) >= 0 && world_leader(w) != leader, HEARTBEAT_MS);
    WORLD_UNTIL(w, !world_is_running(w, leader), 100);
    world_run(w, 10);
    assert_true(world_leader(w) >= 0);
    assert_int_equal(world_status(w, world_leader(w), "PUT", "/v1/collections/c/a", "{}"), 201);
    world_free(w);
  }
}

/* What was under way is stored and said to be, whatever the moment. */
TEST(what_is_under_way_is_answered) {
  for (uint64_t seed = 1; seed <= 20; seed++) {
    struct world *w = formed(seed, 3);
    const int leader = world_leader(w);
    struct client client;
    client_open(&client, w, leader);
    world_run(w, 5);
    for (int key = 0; key < 20; key++) put(&client, key);
    world_run(w, world_dice(w, 3));
    world_terminate(w, leader);
    WORLD_UNTIL(w, !world_is_running(w, leader), STOP_MS + 10);
    world_run(w, 10);
    const size_t answers_n = client_answers(&client);
    for (size_t i = 0; i < answers_n; i++) {
      const int status = client_answer(&client, i)->status;
      assert_true(status == 201 || status == 307 || status == 503); /* never 504: nobody knows */
    }
    assert_true(client.wire->ended);
    client_close(&client);
    world_free(w);
  }
}

/* Who asks again over the same connection is told where to go, and that it closes. */
TEST(each_connection_gets_a_last_answer) {
  struct world *w = formed(3, 3);
  const int leader = world_leader(w);
  struct client client;
  client_open(&client, w, leader);
  put(&client, 1);
  WORLD_UNTIL(w, client_answers(&client) == 1, 100);
  world_terminate(w, leader);
  world_run(w, DRAINED_IDLE_MS / 2);
  assert_true(world_is_running(w, leader) && !client.wire->ended);
  put(&client, 2);
  WORLD_UNTIL(w, client_answers(&client) == 2, 50);
  assert_int_equal(client_answer(&client, 1)->status, 307);
  assert_true(wire_has(client.wire, "Connection: close"));
  WORLD_UNTIL(w, !world_is_running(w, leader), 50);
  client_close(&client);
  world_free(w);
}

/* With a connection for each request, of which some are always under way: clients do not keep the node, and
 * whom it lets in it answers. */
TEST(who_connects_is_answered_or_refused) {
  enum { CLIENTS = 200, BEFORE = 10, UNDER_WAY = 3 };
  for (uint64_t seed = 1; seed <= 12; seed++) {
    struct world *w = formed(seed, 3);
    const int node = (int)(seed % 3);
    struct wire *wires[CLIENTS];
    int n = 0;
    while (world_is_running(w, node) && n < CLIENTS) {
      wires[n] = world_connect(w, node);
      wire_send_text(w, wires[n], "GET / HTTP/1.1\r\nConnection: close\r\nHost: ");
      if (n >= UNDER_WAY) wire_send_text(w, wires[n - UNDER_WAY], "a\r\n\r\n");
      if (++n == BEFORE) world_terminate(w, node);
      world_run(w, 1);
    }
    assert_true(n < CLIENTS);
    for (int i = 0; i < n; i++) {
      assert_true(wires[i]->ended);
      assert_int_equal(wire_has(wires[i], "HTTP/1.1 "), wires[i]->connected);
      wire_close(w, wires[i]);
    }
    world_free(w);
  }
}

TEST(who_asks_nothing_does_not_keep_it) {
  struct world *w = formed(4, 1);
  struct client idle;
  client_open(&idle, w, 0);
  world_run(w, 10);
  world_terminate(w, 0);
  WORLD_UNTIL(w, !world_is_running(w, 0), DRAINED_IDLE_MS + 100);
  assert_true(idle.wire->ended);
  client_close(&idle);
  world_free(w);
}

TEST(alone_it_ends_at_once) {
  for (int nodes = 1; nodes <= 2; nodes++) {
    struct world *w = formed(5, nodes);
    const int leader = world_leader(w);
    if (nodes == 2) world_kill(w, 1 - leader);
    world_run(w, ELECTION_TIMEOUT_MS / 2);
    world_terminate(w, leader);
    WORLD_UNTIL(w, !world_is_running(w, leader), 10);
    world_free(w);
  }
}

/* Until it has stopped, it is asked for nothing new: whoever goes by /readyz takes another node. */
TEST(it_is_not_ready_any_more) {
  struct world *w = formed(6, 3);
  struct client client;
  client_open(&client, w, 0);
  world_run(w, 10);
  world_terminate(w, 0);
  client_ask(&client, "GET", "/readyz", NULL);
  WORLD_UNTIL(w, client_answers(&client) == 1, 50);
  assert_int_equal(client_answer(&client, 0)->status, 503);
  assert_non_null(strstr((const char *)client_answer(&client, 0)->body.data, "stopping"));
  client_close(&client);
  world_free(w);
}
