/* Goal: what a whole node does with its HTTP connections: requests are answered in order and once each, a
 * pipeline is bounded, deadlines hold whatever trickles in, a slow reader costs nobody anything, and a node
 * that stops answers what waits. */
#include "world.h"

#include "node_look.h"

#include <stdio.h>
#include <stdlib.h>

#include "unit.h"

static struct world *formed(uint64_t seed, int nodes) {
  return world_new_formed(&(struct world_options){.seed = seed, .nodes = nodes});
}

static void ask_put(struct client *client, int key) {
  char target[64], body[64];
  snprintf(target, sizeof target, "/v1/collections/c/k%d", key);
  snprintf(body, sizeof body, "{\"id\":\"k%d\"}", key);
  client_ask(client, "PUT", target, body);
}

static void ask_get(struct client *client, int key) {
  char target[64];
  snprintf(target, sizeof target, "/v1/collections/c/k%d", key);
  client_ask(client, "GET", target, NULL);
}

static int status_of(struct client *client, size_t i) {
  return client_answer(client, i)->status;
}

/* ---- In order ---- */

/* Writes go into the log together, a read waits for the writes before it. */
TEST(a_pipeline_is_answered_in_order) {
  for (uint64_t seed = 1; seed <= 20; seed++) {
    struct world *w = formed(seed, 3);
    struct client client;
    char expected[64];
    client_open(&client, w, world_leader(w));
    for (int key = 0; key < 40; key++) {
      ask_put(&client, key);
      if (key % 3 == 0) ask_get(&client, key);
      if (key % 7 == 0) client_ask(&client, "GET", "/livez", NULL);
    }
    WORLD_UNTIL(w, client_answers(&client) == 40 + 14 + 6, 200);
    size_t i = 0;
    for (int key = 0; key < 40; key++) {
      snprintf(expected, sizeof expected, "{\"id\":\"k%d\"}", key);
      assert_int_equal(status_of(&client, i), 201);
      assert_string_equal((const char *)client_answer(&client, i++)->body.data, expected);
      if (key % 3 == 0) assert_string_equal((const char *)client_answer(&client, i++)->body.data, expected);
      if (key % 7 == 0) assert_int_equal(status_of(&client, i++), 200);
    }
    client_close(&client);
    world_free(w);
  }
}

/* What is committed at once is applied in several turns, of which many may fall into one millisecond: what
 * answers say of the node goes along, or they would show more than the revision they say they are of. */
TEST(what_is_said_keeps_up_with_what_is_applied) {
  struct world *w = world_new(&(struct world_options){.seed = 1, .nodes = 3, .operations_per_turn = 1});
  struct client client;
  world_start_all(w);
  WORLD_UNTIL(w, world_is_formed(w), 3000);
  struct node *node = world_node(w, (world_leader(w) + 1) % 3);
  client_open(&client, w, world_leader(w));
  for (int key = 0; key < 40; key++) ask_put(&client, key);
  WORLD_UNTIL(w, replica_is_behind(node_replica(node)), 200);
  const uint64_t applied = node_applied_shown(node);
  node_step(node, &(struct node_event){.type = NODE_TICK, .now_ms = node_now_ms(node)});
  assert_true(replica_applied(node_replica(node)) > applied);
  assert_int_equal(node_applied_shown(node), replica_applied(node_replica(node)));
  client_close(&client);
  world_free(w);
}

/* The most requests of one connection that a node ever had to answer at a time. */
static size_t calls_of(struct world *w, int node) {
  struct stream_look stream = {0};
  size_t most = 0;
  while (node_next_stream(world_node(w, node), &stream))
    if (stream.calls_n > most) most = stream.calls_n;
  return most;
}

TEST(a_pipeline_is_bounded) {
  struct world *w = formed(1, 3);
  const int leader = world_leader(w);
  struct client client;
  size_t most = 0;
  for (int i = 0; i < 3; i++)
    if (i != leader) world_pause(w, i); /* so that nothing is committed */
  client_open(&client, w, leader);
  for (int key = 0; key < 1000; key++) ask_put(&client, key);
  for (int ms = 0; ms < 200; ms++) {
    world_run(w, 1);
    if (calls_of(w, leader) > most) most = calls_of(w, leader);
  }
  assert_int_equal(most, PIPELINE_MAX);
  assert_int_equal(client_answers(&client), 0);
  for (int i = 0; i < 3; i++)
    if (i != leader) world_resume(w, i);
  WORLD_UNTIL(w, client_answers(&client) == 1000, 1000);
  for (size_t i = 0; i < 1000; i++) assert_int_equal(status_of(&client, i), 201);
  client_close(&client);
  world_free(w);
}

/* After what is no request nothing more is one, but what came before is answered. */
TEST(a_malformed_request_ends_the_connection) {
  struct world *w = formed(1, 3);
  struct client client;
  client_open(&client, w, world_leader(w));
  ask_put(&client, 1);
  client_ask(&client, "BAD METHOD", "/x", NULL); /* counts as asked */
  wire_send_text(w, client.wire, "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n");
  WORLD_UNTIL(w, client.wire->ended, 100);
  assert_int_equal(client_answers(&client), 2);
  assert_int_equal(status_of(&client, 0), 201);
  assert_int_equal(status_of(&client, 1), 400);
  client_close(&client);
  world_free(w);
}

TEST(the_client_asks_for_the_end) {
  struct world *w = formed(1, 3);
  struct client client;
  client_open(&client, w, world_leader(w));
  ask_put(&client, 1);
  client_ask(&client, "GET", "/livez HTTP/1.1\r\nConnection: close\r\nX: y", NULL);
  wire_send_text(w, client.wire, "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n");
  WORLD_UNTIL(w, client.wire->ended, 100);
  assert_int_equal(client_answers(&client), 2);
  assert_true(wire_has(client.wire, "Connection: close\r\n"));
  client_close(&client);
  world_free(w);
}

/* It closes its side behind the last request, as `nc -N` does: it is owed the answers all the same. */
TEST(a_client_that_sends_no_more_gets_its_answers) {
  for (uint64_t seed = 1; seed <= 10; seed++) {
    struct world *w = formed(seed, 3);
    struct client client;
    client_open(&client, w, world_leader(w));
    for (int key = 0; key < 300; key++) ask_put(&client, key);
    ask_get(&client, 0);
    wire_end(w, client.wire);
    WORLD_UNTIL(w, client.wire->ended, 200);
    assert_int_equal(client_answers(&client), 301);
    world_run(w, 5);
    assert_int_equal(node_clients(world_node(w, client.node)), 0);
    client_close(&client);
    /* Half a request is none. */
    client_open(&client, w, world_leader(w));
    wire_send_text(w, client.wire, "GET /livez HTTP/1.1\r\nHost: ");
    wire_end(w, client.wire);
    WORLD_UNTIL(w, client.wire->ended, 100);
    assert_int_equal(client.wire->received.n, 0);
    client_close(&client);
    world_free(w);
  }
}

TEST(a_body_that_waits_to_be_asked_for) {
  struct world *w = formed(1, 1);
  struct client client;
  client_open(&client, w, 0);
  wire_send_text(w, client.wire,
                 "PUT /v1/collections/c/x HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\n"
                 "Content-Type: application/json\r\nContent-Length: 2\r\n\r\n");
  world_run(w, 100);
  assert_int_equal(client.wire->received.n, 25);
  assert_memory_equal(client.wire->received.data, "HTTP/1.1 100 Continue\r\n\r\n", 25);
  wire_send_text(w, client.wire, "{}");
  world_run(w, 100);
  assert_true(wire_has(client.wire, "HTTP/1.1 201 "));
  client_close(&client);
  world_free(w);
}

/* Its write is on its way when it leaves: nobody is there to be answered, and the write counts all the same.
 */
TEST(a_client_that_has_gone) {
  struct world *w = formed(1, 3);
  const int leader = world_leader(w);
  struct client client;
  world_pause(w, (leader + 1) % 3);
  world_pause(w, (leader + 2) % 3);
  client_open(&client, w, leader);
  for (int key = 0; key < 10; key++) ask_put(&client, key);
  world_run(w, 20);
  client_close(&client);
  world_run(w, 20);
  world_resume(w, (leader + 1) % 3);
  world_resume(w, (leader + 2) % 3);
  WORLD_UNTIL(w, world_is_formed(w), 1000);
  assert_answer(w, leader, "GET", "/v1/collections/c/k9", NULL, 200, "k9");
  world_free(w);
}

/* ---- Deadlines ---- */

/* A byte each second renews nothing. Returns when the connection ended, in ms since it was made. */
static uint64_t trickle(struct world *w, struct client *client, const char *head, const char *bytes) {
  const uint64_t start_ms = world_now_ms(w);
  client_open(client, w, 0);
  client_ask(client, "GET", "/livez", NULL); /* in time */
  queue_push(&client->asked);                /* and one that is not */
  world_run(w, 1000);
  wire_send_text(w, client->wire, head);
  for (; !client->wire->ended && world_now_ms(w) - start_ms < 200000; world_run(w, 1000))
    if (*bytes != '\0') wire_send(w, client->wire, bytes++, 1);
  return world_now_ms(w) - start_ms;
}

TEST(a_slow_head_is_408) {
  struct world *w = formed(1, 1);
  struct client client;
  const uint64_t ended_ms = trickle(w, &client, "G", "ET /livez HTTP/1.1\r\nHost: x\r\nX-Slow: yes\r\n");
  assert_in_range(ended_ms, 1000 + HEAD_DEADLINE_MS, 1000 + HEAD_DEADLINE_MS + 2000);
  assert_int_equal(client_answers(&client), 2);
  assert_int_equal(status_of(&client, 1), 408);
  client_close(&client);
  world_free(w);
}

TEST(a_slow_body_is_408) {
  struct world *w = formed(1, 1);
  struct client client;
  const uint64_t ended_ms = trickle(w, &client,
                                    "PUT /v1/collections/c/x HTTP/1.1\r\nHost: x\r\n"
                                    "Content-Type: application/json\r\nContent-Length: 100\r\n\r\n",
                                    "{\"a\":\"bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb");
  assert_in_range(ended_ms, 1000 + BODY_DEADLINE_MS, 1000 + BODY_DEADLINE_MS + 2000);
  assert_int_equal(client_answers(&client), 2);
  assert_int_equal(status_of(&client, 1), 408);
  assert_int_equal(world_status(w, 0, "GET", "/v1/collections/c/x", NULL), 404);
  client_close(&client);
  world_free(w);
}

/* Who asks for nothing more is not told anything either. */
TEST(an_idle_connection_is_closed) {
  struct world *w = formed(1, 1);
  struct client client;
  const uint64_t ended_ms = trickle(w, &client, "", "");
  assert_in_range(ended_ms, IDLE_DEADLINE_MS, IDLE_DEADLINE_MS + 2000);
  assert_int_equal(client_answers(&client), 1);
  client_close(&client);
  world_free(w);
}

/* One that never sends anything, and one that asks now and then. */
TEST(a_used_connection_stays) {
  struct world *w = formed(1, 1);
  struct client client;
  struct wire *silent = world_connect(w, 0);
  client_open(&client, w, 0);
  for (int i = 0; i < 5; i++) {
    client_ask(&client, "GET", "/livez", NULL);
    world_run(w, IDLE_DEADLINE_MS - 2000);
  }
  assert_true(silent->ended);
  assert_false(client.wire->ended);
  assert_int_equal(client_answers(&client), 5);
  client_close(&client);
  world_free(w);
}

/* Fills the collection, so that a listing is some megabytes. */
static void fill(struct world *w, int documents) {
  struct bytes body = {0};
  struct client client;
  bytes_append_string(&body, "{\"x\":\"");
  for (int i = 0; i < 60000; i++) bytes_append_string(&body, "y");
  bytes_append(&body, "\"}", 3);
  client_open(&client, w, world_leader(w));
  for (int i = 0; i < documents; i++)
    client_ask(&client, "POST", "/v1/collections/big", (const char *)body.data);
  WORLD_UNTIL(w, client_answers(&client) == (size_t)documents, 5000);
  client_close(&client);
  bytes_close(&body);
}

TEST(who_reads_nothing_is_cut_off) {
  struct world *w = formed(1, 1);
  struct client client;
  fill(w, 20);
  client_open(&client, w, 0);
  world_run(w, 10);
  wire_read(w, client.wire, false);
  client_ask(&client, "GET", "/v1/collections/big?limit=20", NULL);
  world_run(w, DRAIN_DEADLINE_MS - 1000);
  assert_int_equal(node_clients(world_node(w, 0)), 1);
  world_run(w, 2000 + 5000); /* and what a closing connection is given to send the rest */
  assert_int_equal(node_clients(world_node(w, 0)), 0);
  client_close(&client);
  world_free(w);
}

/* A client that pipelines requests for a lot and does not read makes the node keep a bounded number of
 * answers. */
TEST(a_slow_reader_costs_bounded_memory) {
  enum { ASKED = PIPELINE_MAX + 50 };
  struct world *w = formed(1, 1);
  struct client client;
  fill(w, 4);
  client_open(&client, w, 0);
  world_run(w, 10);
  wire_read(w, client.wire, false);
  for (int i = 0; i < ASKED; i++) client_ask(&client, "GET", "/v1/collections/big?limit=4", NULL);
  world_run(w, 1000);
  struct stream_look stream;
  assert_true(node_find_stream(world_node(w, 0), STREAM_CLIENT, &stream));
  assert_true(stream.paused);
  assert_true(stream.out_bytes < UNDRAINED_BYTES_MAX + 300000); /* and one answer */
  assert_true(stream.in_bytes < UNDRAINED_BYTES_MAX);
  /* Meanwhile others are served, and when it reads, it gets all of it. */
  assert_int_equal(world_status(w, 0, "GET", "/livez", NULL), 200);
  wire_read(w, client.wire, true);
  WORLD_UNTIL(w, client_answers(&client) == ASKED, 15000);
  for (size_t i = 0; i < ASKED; i++) assert_int_equal(status_of(&client, i), 200);
  client_close(&client);
  world_free(w);
}

TEST(connections_are_bounded) {
  enum { CONNECTIONS_MAX = 5 };
  struct world *w =
      world_new(&(struct world_options){.seed = 1, .nodes = 1, .connections_max = CONNECTIONS_MAX});
  struct wire *wires[CONNECTIONS_MAX];
  world_start_all(w);
  WORLD_UNTIL(w, world_is_formed(w), 1000);
  for (int i = 0; i < CONNECTIONS_MAX; i++) wire_send_text(w, wires[i] = world_connect(w, 0), "GET /");
  world_run(w, 10); /* none of them is idle now, and would make room */
  struct wire *further = world_connect(w, 0);
  wire_send_text(w, further, "GET /v1/collections HTTP/1.1\r\nHost: localhost\r\n\r\n");
  WORLD_UNTIL(w, further->ended, 10);
  assert_non_null(memmem(further->received.data, further->received.n, "too_many_connections", 20));
  assert_int_equal(world_status(w, 0, "GET", "/livez", NULL), 200);
  wire_close(w, wires[2]);
  world_run(w, 10);
  assert_int_equal(world_status(w, 0, "GET", "/v1/collections", NULL), 200);
  for (int i = 0; i < CONNECTIONS_MAX; i++) assert_false(wires[i]->ended);
  world_free(w);
}

/* ---- Losing the leader, and stopping ---- */

/* What was proposed by a leader that lost its place may take effect or not. */
TEST(the_outcome_is_unknown_when_the_leader_steps_down) {
  struct world *w = formed(1, 3);
  const int leader = world_leader(w);
  struct client client;
  world_pause(w, (leader + 1) % 3);
  world_pause(w, (leader + 2) % 3);
  client_open(&client, w, leader);
  ask_put(&client, 1);
  ask_put(&client, 2);
  client_ask(&client, "GET", "/v1/collections/c/k1?wait_ms=0", NULL);
  WORLD_UNTIL(w, client_answers(&client) == 3, 4 * ELECTION_TIMEOUT_MS);
  for (size_t i = 0; i < 2; i++) {
    assert_int_equal(status_of(&client, i), 504);
    assert_non_null(strstr((const char *)client_answer(&client, i)->body.data, "\"outcome\":\"unknown\""));
  }
  assert_int_equal(status_of(&client, 2), 503);
  client_close(&client);
  world_free(w);
}

TEST(a_node_that_stops_answers_what_waits) {
  for (uint64_t seed = 1; seed <= 10; seed++) {
    struct world *w = formed(seed, 3);
    const int leader = world_leader(w);
    struct client client, idle;
    world_pause(w, (leader + 1) % 3);
    world_pause(w, (leader + 2) % 3);
    client_open(&client, w, leader);
    client_open(&idle, w, leader);
    ask_put(&client, 1);
    ask_put(&client, 2);
    ask_get(&client, 1);
    ask_put(&client, 3);
    world_run(w, 20);
    assert_int_equal(client_answers(&client), 0);
    world_terminate(w, leader);
    WORLD_UNTIL(w, !world_is_running(w, leader), 1000 + 1);
    world_run(w, 10);
    assert_true(client.wire->ended && idle.wire->ended);
    /* The last is not answered: the answer before it says that the connection closes. */
    assert_int_equal(client_answers(&client), 3);
    assert_true(wire_has(client.wire, "Connection: close"));
    assert_int_equal(status_of(&client, 0), 504);
    assert_int_equal(status_of(&client, 1), 504);
    assert_int_equal(status_of(&client, 2), 503); /* a read that nobody can confirm any more */
    assert_non_null(strstr((const char *)client_answer(&client, 2)->body.data, "is shutting down"));
    client_close(&client);
    client_close(&idle);
    world_free(w);
  }
}

/* It does not wait for ever for somebody to read its last words. */
TEST(a_node_that_stops_does_so_in_time) {
  struct world *w = formed(1, 1);
  struct client client;
  fill(w, 20);
  client_open(&client, w, 0);
  world_run(w, 10);
  wire_read(w, client.wire, false);
  client_ask(&client, "GET", "/v1/collections/big?limit=20", NULL);
  world_run(w, 100);
  world_terminate(w, 0);
  WORLD_UNTIL(w, !world_is_running(w, 0), STOP_MS + 10);
  client_close(&client);
  world_free(w);
}
