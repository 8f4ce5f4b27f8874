/* Goal: what comes while nobody leads waits for the next leader, and is answered as if there had always been
 * one. It waits no longer than it says, and where there has been no leader for long, not at all. A client
 * that goes away is forgotten, and a node that stops answers all. */
#include "world.h"

#include "node_look.h"

#include <stdio.h>

#include "unit.h"

enum { DEFAULT_MS = 5000 }; /* of wait_ms */

#define DOCUMENT "/v1/collections/c/x"

static struct world *formed_with(uint64_t seed, enum api_follower_writes writes) {
  struct world *w =
      world_new_formed(&(struct world_options){.seed = seed, .nodes = 3, .follower_writes = writes});
  assert_answer(w, world_leader(w), "PUT", DOCUMENT, "{}", 201, NULL);
  return w;
}

/* The only one of three that is left; it has lost its leader by then. */
static int a_survivor(struct world *w) {
  const int leader = world_leader(w), survivor = (leader + 1) % 3;
  world_kill(w, leader);
  world_kill(w, (leader + 2) % 3);
  world_run(w, 20);
  return survivor;
}

/* ---- Between two leaders ---- */

/* One client a millisecond, at both nodes that are left, while they elect. */
static void ask_during_an_election(struct world *w, int killed, const char *method, const char *body) {
  enum { CLIENTS = 60 };
  struct client clients[CLIENTS];
  for (int i = 0; i < CLIENTS; i++) {
    client_open(&clients[i], w, (killed + 1 + i % 2) % 3);
    client_ask(&clients[i], method, DOCUMENT, body);
    world_run(w, 1);
  }
  for (int i = 0; i < CLIENTS; i++) {
    WORLD_UNTIL(w, client_answers(&clients[i]) == 1, 1000);
    const int status = client_answer(&clients[i], 0)->status;
    WORLD_CHECK(w, status == 200 || status == 307);
    client_close(&clients[i]);
  }
}

TEST(it_waits_for_the_next_leader) {
  for (uint64_t seed = 1; seed <= 20; seed++) {
    const bool forwards = seed % 2 == 0;
    struct world *w = formed_with(seed, forwards ? API_FORWARD_WRITES : API_REDIRECT);
    const int leader = world_leader(w);
    if (forwards || seed % 4 == 1) {
      world_kill(w, leader);
      world_run(w, 1); /* what is sent to it before that is known has an unknown outcome */
    } else {
      world_pause(w, leader); /* the others wait for its heartbeats first */
      world_run(w, ELECTION_TIMEOUT_MS / 2);
    }
    ask_during_an_election(w, leader, seed % 3 == 0 ? "GET" : "PUT", seed % 3 == 0 ? NULL : "{}");
    world_free(w);
  }
}

/* An import waits with its body unread. */
TEST(an_import_waits) {
  struct world *w = formed_with(1, API_REDIRECT);
  const int leader = world_leader(w);
  struct wire *wires[2];
  world_kill(w, leader);
  world_run(w, 1);
  for (int i = 0; i < 2; i++) {
    wires[i] = world_connect(w, (leader + 1 + i) % 3);
    wire_send_text(w, wires[i],
                   "POST /v1/collections/c HTTP/1.1\r\nHost: x\r\nContent-Type: application/x-ndjson\r\n"
                   "Content-Length: 22\r\n\r\n{\"id\":\"1\"}\n{\"id\":\"2\"}\n");
  }
  WORLD_UNTIL(w, world_leader(w) >= 0, 1000);
  for (int i = 0; i < 2; i++) {
    const bool leads = world_leader(w) == (leader + 1 + i) % 3;
    WORLD_UNTIL(w, wire_has(wires[i], leads ? "\"line\":2,\"status\":201" : "HTTP/1.1 307"), 1000);
  }
  world_free(w);
}

/* Leadership is handed on, and whoever writes at the old leader meanwhile is sent to the next. */
TEST(it_waits_while_leadership_is_handed_on) {
  for (uint64_t seed = 1; seed <= 10; seed++) {
    struct world *w = formed_with(seed, API_REDIRECT);
    const int old = world_leader(w);
    struct client clients[20];
    WORLD_CHECK(w, world_transfer(w, old, (old + 1) % 3));
    for (int i = 0; i < 20; i++) {
      client_open(&clients[i], w, old);
      client_ask(&clients[i], "PUT", DOCUMENT, "{}");
      world_step(w, world_now_ms(w) + 1);
    }
    for (int i = 0; i < 20; i++) {
      WORLD_UNTIL(w, client_answers(&clients[i]) == 1, 1000);
      const int status = client_answer(&clients[i], 0)->status;
      WORLD_CHECK(w, status == 200 || status == 307);
      client_close(&clients[i]);
    }
    world_free(w);
  }
}

/* The patch proposes its refusal after a read. A hand-over that has begun meanwhile refuses that proposal,
 * while the next request of the connection waits for the new leader. */
TEST(a_refused_write_does_not_get_the_response_of_the_next) {
  for (uint64_t steps = 0; steps < 12; steps++) {
    struct world *w = formed_with(1, API_FORWARD_WRITES);
    const int old = world_leader(w), next = (old + 1) % 3;
    struct client client;
    world_pause(w, next); /* so the hand-over lasts */
    client_open(&client, w, old);
    world_run(w, 1);
    client_ask_if(&client, "PATCH", "/v1/collections/c/missing", "{}",
                  "Prefer: order=any\r\nIdempotency-Key: k\r\n");
    for (uint64_t i = 0; i < steps; i++) world_step(w, world_now_ms(w) + 1);
    client_ask_if(&client, "PUT", "/v1/collections/c/y", "{}", "Prefer: order=any\r\n");
    WORLD_CHECK(w, world_transfer(w, old, next));
    WORLD_UNTIL(w, client_answers(&client) == 2, 3000);
    WORLD_CHECK(w, client_answer(&client, 0)->status >= 400);
    client_close(&client);
    world_free(w);
  }
}

/* All that a new cluster begins with are there, and have no votes yet. */
static bool begins(struct world *w) {
  struct join_situation situation;
  if (world_leader(w) < 0) return false;
  struct node *leader = world_node(w, world_leader(w));
  node_situation(leader, &situation);
  return join_begins(node_join(leader), &situation);
}

TEST(it_waits_while_a_cluster_begins) {
  for (uint64_t seed = 1; seed <= 10; seed++) {
    struct world *w =
        world_new(&(struct world_options){.seed = seed, .nodes = 3, .expect = 3, .peers = seed % 2 == 0});
    struct client hasty, patient;
    world_start_all(w);
    WORLD_UNTIL(w, begins(w), 3000);
    client_open(&hasty, w, world_leader(w));
    client_ask(&hasty, "PUT", DOCUMENT "?wait_ms=0", "{}");
    client_open(&patient, w, world_leader(w));
    client_ask(&patient, "PUT", "/v1/collections/c/y", "{}");
    WORLD_UNTIL(w, client_answers(&hasty) == 1 && client_answers(&patient) == 1, 500);
    const struct answer_seen *refused = client_answer(&hasty, 0);
    WORLD_CHECK(w, refused->status == 201 || strstr((const char *)refused->body.data, "in a moment") != NULL);
    WORLD_CHECK(w, client_answer(&patient, 0)->status == 201);
    client_close(&hasty);
    client_close(&patient);
    world_free(w);
  }
}

/* It was taken in by a leader that ceases to be one before it has proposed it. */
TEST(what_was_not_proposed_is_begun_anew) {
  static const char *const bodies[] = {
      "{\"id\":\"x\"}", "{\"operations\":[{\"method\":\"put\",\"path\":\"c/y\",\"body\":{}}]}"};
  for (uint64_t seed = 1; seed <= 60; seed++) {
    struct world *w = formed_with(seed, API_REDIRECT);
    const int old = world_leader(w);
    struct client clients[20];
    for (int i = 0; i < 20; i++) {
      client_open(&clients[i], w, old);
      if (i % 2 == 0)
        client_ask(&clients[i], i % 4 == 0 ? "PUT" : "PATCH", DOCUMENT, bodies[0]);
      else
        client_ask(&clients[i], "POST", "/v1/transactions", bodies[1]);
    }
    for (uint64_t steps = world_dice(w, 40); steps > 0; steps--) world_step(w, world_now_ms(w) + 1);
    WORLD_CHECK(w, world_transfer(w, old, (old + 1) % 3));
    for (int i = 0; i < 20; i++) {
      WORLD_UNTIL(w, client_answers(&clients[i]) == 1, 1000);
      const int status = client_answer(&clients[i], 0)->status;
      WORLD_CHECK(w, status == 200 || status == 307);
      client_close(&clients[i]);
    }
    world_free(w);
  }
}

/* ---- For how long ---- */

/* The time that the answer, 503 with the reason, has taken. */
static uint64_t wait_of(struct world *w, int node, const char *method, const char *target) {
  const uint64_t began_ms = world_now_ms(w);
  struct answer_seen answer =
      world_ask(w, node, method, target, strcmp(method, "GET") == 0 ? NULL : "{}", 20000);
  assert_int_equal(answer.status, 503);
  assert_non_null(strstr((const char *)answer.body.data, "\"no_leader\""));
  assert_non_null(strstr((const char *)answer.body.data, "need 2 of 3 voters"));
  answer_close(&answer);
  return world_now_ms(w) - began_ms;
}

TEST(it_waits_as_long_as_it_says) {
  static const char *const methods[] = {"PUT", "GET"};
  for (size_t i = 0; i < 2; i++) {
    struct world *w = formed_with(1 + i, API_REDIRECT);
    const int node = a_survivor(w);
    world_run(w, 1000);
    assert_in_range(wait_of(w, node, methods[i], DOCUMENT "?wait_ms=0"), 0, 3);
    assert_in_range(wait_of(w, node, methods[i], DOCUMENT "?wait_ms=300"), 300, 305);
    /* The rest of the time since there was a leader. */
    assert_in_range(wait_of(w, node, methods[i], DOCUMENT), DEFAULT_MS - 1500, DEFAULT_MS - 1000);
    assert_in_range(wait_of(w, node, methods[i], DOCUMENT), 0, 3);
    assert_in_range(wait_of(w, node, methods[i], DOCUMENT "?wait_ms=7000"), 7000, 7005);
    world_free(w);
  }
}

TEST(wait_ms_is_checked_for_writes) {
  struct world *w = formed_with(1, API_REDIRECT);
  assert_answer(w, world_leader(w), "PUT", DOCUMENT "?wait_ms=60001", "{}", 400, "0 to 60000");
  assert_answer(w, world_leader(w), "DELETE", DOCUMENT "?wait_ms=60000", NULL, 204, NULL);
  world_free(w);
}

/* ---- Those that do not wait to the end ---- */

/* Its write would else take effect when nobody counts on it any more. */
TEST(a_client_that_goes_is_forgotten) {
  struct world *w = formed_with(1, API_REDIRECT);
  const int node = a_survivor(w);
  struct client client;
  client_open(&client, w, node);
  client_ask(&client, "PUT", "/v1/collections/c/gone?wait_ms=60000", "{}");
  world_run(w, 100);
  assert_int_equal(client_answers(&client), 0);
  client_close(&client);
  world_run(w, 100);
  assert_int_equal(node_clients(world_node(w, node)), 0);
  world_free(w);
}

TEST(a_node_that_stops_answers_what_waits_for_a_leader) {
  struct world *w = formed_with(1, API_REDIRECT);
  const int node = a_survivor(w);
  struct client clients[2];
  for (int i = 0; i < 2; i++) {
    client_open(&clients[i], w, node);
    client_ask(&clients[i], i == 0 ? "PUT" : "GET", DOCUMENT "?wait_ms=60000", i == 0 ? "{}" : NULL);
    if (i == 0) client_ask(&clients[i], "PUT", DOCUMENT "?wait_ms=60000", "{}");
  }
  world_run(w, 100);
  world_terminate(w, node);
  for (int i = 0; i < 2; i++) {
    WORLD_UNTIL(w, clients[i].wire->ended, 1000);
    assert_true(client_answers(&clients[i]) >= 1);
    for (size_t a = 0; a < client_answers(&clients[i]); a++)
      assert_int_equal(client_answer(&clients[i], a)->status, 503);
    client_close(&clients[i]);
  }
  world_free(w);
}
