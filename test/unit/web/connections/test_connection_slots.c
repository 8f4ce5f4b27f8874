/* Goal: when all slots are taken, the client that has been idle for longest makes room for a new one, and
 * nobody else is closed: no request that has come is lost. Other nodes and probes need no slot. In a cluster
 * that needs tokens, an address from which too much comes without one is held back, and nobody who shows one
 * is; and no line of the log has a token. Method: one node, to which no other node ever speaks, and a host
 * (one_node.h) that carries out what it wants done with its connections. The node leads only where a test has
 * founded its cluster. */
#include "one_node.h"

/* ---- Who goes ---- */

TEST(who_has_been_idle_for_longest_makes_room) {
  struct connection *c[PLACES], *newcomer;
  start(PLACES);
  for (int i = 0; i < PLACES; i++) ask(c[i] = come(), LIVEZ);
  now_ms += 1000;
  tell(NODE_RECEIVED, c[0]->stream, LIVEZ);
  end_turn();
  for (int gone = 1; gone <= PLACES; gone++) {
    now_ms += 1000;
    newcomer = come();
    end_turn();
    assert_true(is_open(newcomer) && count_open() == PLACES);
    assert_false(is_open(c[gone % PLACES]));
    assert_int_equal(ask(newcomer, LIVEZ), 200);
  }
  node_free(node);
}

/* They come slowly or all at once, to an open cluster, or from the served client's address to a closed one.
 */
TEST(clients_that_never_asked_go_first) {
  enum { MANY = 100 };
  for (int round = 0; round < 4; round++) {
    if (round < 2)
      start(MANY);
    else
      start_closed(MANY);
    struct connection *served = come_from(1);
    assert_int_equal(ask(served, LIVEZ), 200);
    now_ms += 1000;
    for (int i = 0; i < 3 * MANY; i++, now_ms += round % 2 == 0 ? 0 : 10) assert_true(is_open(come_from(1)));
    assert_true(is_open(served));
    node_free(node);
  }
}

/* Part of a head, part of a body, a request without an answer, and an answer that its client does not read.
 */
TEST(who_is_busy_stays) {
  struct connection *c[PLACES];
  start(PLACES);
  for (int i = 0; i < PLACES; i++) c[i] = come();
  c[3]->reads = false;
  tell(NODE_RECEIVED, c[0]->stream, "GET /li");
  tell(NODE_RECEIVED, c[1]->stream,
       "PUT /v1/collections/c/x HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n{");
  tell(NODE_RECEIVED, c[2]->stream, WAITS_FOR_A_LEADER);
  tell(NODE_RECEIVED, c[3]->stream, LIVEZ);
  end_turn();
  for (int i = 0; i < 3; i++) expect_refusal();
  for (int i = 0; i < PLACES; i++) assert_true(is_open(c[i]));

  c[3]->reads = true;
  end_turn();
  tell(NODE_RECEIVED, c[0]->stream, "vez HTTP/1.1\r\nHost: localhost\r\n\r\n");
  end_turn();
  assert_int_equal(c[0]->answers_n, 1);
  now_ms += 1000;
  assert_true(is_open(come()));
  end_turn();
  assert_true(is_open(c[0]) && !is_open(c[3]) && count_open() == PLACES);
  node_free(node);
}

/* It may be about to ask again: where more clients are at work than there are slots, those who are in go on.
 */
TEST(who_was_answered_a_moment_ago_stays) {
  start(1);
  const struct connection *old = come();
  tell(NODE_RECEIVED, old->stream, LIVEZ);
  end_turn();
  now_ms += ASKS_AGAIN_MS - 1;
  expect_refusal();
  assert_true(is_open(old));
  now_ms += 1;
  const struct connection *newcomer = come();
  end_turn();
  assert_true(!is_open(old) && is_open(newcomer));
  node_free(node);
}

/* Sockets are read in any order, so it may come behind the newcomer. */
TEST(a_request_of_the_same_turn_is_answered) {
  start(1);
  struct connection *old = come();
  end_turn();
  (void)come();
  tell(NODE_RECEIVED, old->stream, LIVEZ);
  end_turn();
  assert_true(is_open(old));
  assert_int_equal(old->answers_n, 1);
  node_free(node);
}

TEST(who_goes_by_itself_leaves_its_place) {
  start(2);
  const struct connection *idle = come(), *goes = come();
  end_turn();
  const struct connection *newcomer = come();
  tell(NODE_ENDED, goes->stream, NULL);
  end_turn();
  assert_true(is_open(idle) && is_open(newcomer) && !is_open(goes));
  node_free(node);
}

/* Where nobody is idle. It has as much time as a guest, and a trickle does not renew that. */
TEST(who_takes_long_to_ask_makes_room) {
  start(3);
  struct connection *waits = come(), *body = come(), *head = come();
  end_turn();
  ask(waits, WAITS_FOR_A_LEADER);
  ask(body, HALF_A_WRITE);
  now_ms += 10;
  ask(head, "GET /li");
  for (int i = 0; i < 9; i++) {
    now_ms += GUEST_MS / 10;
    ask(head, "v");
    ask(body, " ");
  }
  expect_refusal();
  now_ms += GUEST_MS / 10;
  assert_true(is_open(ask_anew(WAITS_FOR_A_LEADER)));
  assert_true(!is_open(body) && is_open(head));
  assert_true(is_open(ask_anew(WAITS_FOR_A_LEADER)));
  assert_true(!is_open(head) && is_open(waits));
  expect_refusal();
  node_free(node);
}

/* Else they would have all slots for half a minute. */
TEST(who_reads_nothing_makes_room) {
  start(PLACES);
  for (int i = 0; i < PLACES; i++) {
    struct connection *c = come();
    end_turn();
    c->reads = false;
    c->is_cut = true;
    ask(c, LARGE_ANSWER LARGE_ANSWER LARGE_ANSWER);
  }
  tick(3);
  assert_int_equal(count_open(), PLACES); /* nobody else has come */
  expect_refusal();
  tick(1);
  assert_int_equal(count_open(), 0);
  node_free(node);
}

/* ---- Addresses, where tokens are needed ---- */

/* Clients without a token make room, whether they send nothing, half a request, or one that is refused, or
 * read no answer. */
TEST(who_has_no_token_makes_room_first) {
  enum { MANY = 60, KNOWN = 20 };
  static const char *const requests[] = {NULL, HALF_A_WRITE, "GET /", READ_WITH(GUESS),
                                         LARGE_ANSWER LARGE_ANSWER LARGE_ANSWER};
  struct connection *known[KNOWN];
  start_closed(MANY);
  for (int i = 0; i < KNOWN; i++) assert_int_equal(ask(known[i] = come_from(1), READ_WITH(TOKEN)), 200);
  struct connection *other = come_from(2); /* has no token either, but is alone */
  now_ms += 5000;
  for (int i = 0; i < 1000; i++, now_ms += 10) {
    struct connection *c = come_from(i % 3 == 0 ? 1 : 3);
    assert_true(is_open(c));
    c->reads = i % 5 != 4;
    c->is_cut = !c->reads;
    if (requests[i % 5] != NULL) ask(c, requests[i % 5]);
    assert_true(count_open() <= MANY + 1);
  }
  for (int i = 0; i < KNOWN; i++) assert_true(is_open(known[i]));
  assert_int_equal(ask(other, READ_WITH(TOKEN)), 200);
  node_free(node);
}

/* All ask in one turn, for more than many turns can answer. */
TEST(who_has_a_token_is_answered_first) {
  enum { MANY = 300 };
  start_closed(2 * MANY);
  struct connection *strangers = &connections[connections_n];
  for (int i = 0; i < MANY; i++) come_from(3);
  struct connection *known = come_from(1), *probe = come_from(2);
  for (int i = 0; i < MANY; i++) tell(NODE_RECEIVED, strangers[i].stream, LARGE_ANSWER);
  tell(NODE_RECEIVED, known->stream, READ_WITH(TOKEN));
  tell(NODE_RECEIVED, probe->stream, LIVEZ);
  for (int i = 0; i < MANY; i++) tick(1);
  int before_known = 0, before_probe = 0;
  for (int i = 0; i < MANY; i++) {
    assert_int_equal(strangers[i].answers_n, 1);
    before_known += strangers[i].order < known->order;
    before_probe += strangers[i].order < probe->order;
  }
  assert_true(known->status == 200 && probe->status == 200);
  assert_in_range(before_known, 0, 10);
  assert_in_range(before_probe, 0, 10);
  node_free(node);
}

TEST(guesses_are_turned_away) {
  start_closed(PLACES);
  struct connection *guesser = come_from(1), *other = come_from(2), *known = come_from(1);
  for (int i = 0; i < REFUSED_MAX; i++) assert_int_equal(ask(guesser, READ_WITH(GUESS)), 401);
  assert_false(guesser->is_ended);
  assert_int_equal(ask(guesser, READ_WITH(GUESS)), 429);
  assert_true(guesser->is_ended && !is_open(guesser));
  assert_int_equal(ask(come_from(1), READ), 429);

  /* Nobody else notices, nor anybody with a token behind the same address. */
  assert_int_equal(ask(other, READ_WITH(GUESS)), 401);
  assert_int_equal(ask(known, READ_WITH(TOKEN)), 200);
  assert_int_equal(ask(known, LIVEZ), 200);

  now_ms += REFUSED_SPAN_MS / REFUSED_MAX; /* one is forgotten */
  struct connection *again = come_from(1);
  assert_int_equal(ask(again, READ), 401);
  assert_int_equal(ask(again, READ), 429);
  now_ms += REFUSED_SPAN_MS;
  again = come_from(1);
  for (int i = 0; i < REFUSED_MAX; i++) assert_int_equal(ask(again, READ), 401);
  assert_int_equal(ask(again, READ), 429);
  node_free(node);
}

/* A command on the node's host is told a nonce with the 401, and proves with that what it may do. */
TEST(a_command_is_never_turned_away) {
  static const struct address loopback = {.family = ADDRESS_IP4, .ip = {127, 0, 0, 1}, .port = 1};
  static const char proof[] =
      "GET /v1/collections HTTP/1.1\r\nHost: localhost\r\nAuthorization: Coracle-Secret a:b\r\n\r\n";
  static const char proxied[] =
      "GET /v1/collections HTTP/1.1\r\nHost: localhost\r\nX-Forwarded-For: 192.0.2.1\r\n\r\n";
  start_closed(PLACES);
  struct connection *command = come(), *guesser = come();
  node_stream_set_client(command->stream, &loopback);
  node_stream_set_client(guesser->stream, &loopback);
  end_turn();
  for (int i = 0; i < 2 * REFUSED_MAX; i++) assert_int_equal(ask(command, READ), 401);
  for (int i = 0; i < REFUSED_MAX; i++) assert_int_equal(ask(guesser, READ_WITH(GUESS)), 401);
  for (int i = 0; i < 10; i++) assert_int_equal(ask(command, i % 2 == 0 ? READ : proof), 401);
  assert_int_equal(ask(guesser, READ_WITH(GUESS)), 429);
  assert_int_equal(ask(command, proxied), 429);
  node_free(node);
}

/* One customer has 2^64 of them. */
TEST(addresses_of_one_network_count_as_one) {
  struct address address = {.family = ADDRESS_IP6, .ip = {0x20, 1, 0xd, 0xb8, 0, 0, 0, 1}, .port = 1};
  start_closed(PLACES);
  for (int i = 0; i <= REFUSED_MAX + 1; i++) {
    if (i == REFUSED_MAX + 1) address.ip[7]++; /* another network */
    address.ip[15] = (uint8_t)i;
    struct connection *c = come();
    node_stream_set_client(c->stream, &address);
    end_turn();
    assert_int_equal(ask(c, READ), i == REFUSED_MAX ? 429 : 401);
    if (is_open(c)) tell(NODE_ENDED, c->stream, NULL);
    end_turn();
  }
  node_free(node);
}

/* ---- Guests ---- */

/* Without them a full node would have no leader, and a full leader no writes of its followers. */
TEST(other_nodes_need_no_place) {
  start(1);
  struct connection *client = come();
  tell(NODE_RECEIVED, client->stream, WAITS_FOR_A_LEADER);
  end_turn();
  struct connection *follower = come();
  end_turn();
  for (int i = 1; i <= 3; i++) {
    tell(NODE_RECEIVED, follower->stream,
         "DELETE /v1/collections/c/x HTTP/1.1\r\nHost: localhost\r\nCoracle-Forwarded-By: b\r\n"
         "Authorization: Bearer 0000000000000000000000000000000000000000000000000000000000000000\r\n\r\n");
    end_turn();
    assert_int_equal(follower->answers_n, i);
  }
  const struct connection *stranger =
      ask_anew("DELETE /v1/collections/c/x HTTP/1.1\r\nHost: localhost\r\nCoracle-Forwarded-By: b\r\n\r\n");
  assert_true(!is_open(stranger) && stranger->status == 403);
  expect_refusal();
  assert_true(is_open(client) && is_open(follower));
  node_free(node);
}

/* An orchestrator restarts a node that does not answer them. Each gets one answer, so nobody can stay that
 * way.
 */
TEST(probes_need_no_place) {
  static const struct {
    const char *request;
    int status;
  } requests[] = {
      {"GET /livez", 200},  {"HEAD /livez", 200},         {"GET /readyz", 503},     {"GET /metrics", 200},
      {"GET /", 200},       {"GET /v1/cluster", 200},     {"GET /v1/changes", 503}, {"GET /nothing", 503},
      {"POST /livez", 503}, {"GET /v1/collections", 503}, {"OPTIONS /livez", 503},  {"GET /v1/indexes", 503},
  };
  start(1);
  const struct connection *client = ask_anew(WAITS_FOR_A_LEADER);
  for (int round = 0; round < 20; round++) {
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
      char text[200];
      snprintf(text, sizeof text, "%s HTTP/1.1\r\nHost: localhost\r\n\r\n" READ, requests[i].request);
      const struct connection *c = ask_anew(text);
      if (c->status != requests[i].status) fail_msg("%s: %d", requests[i].request, c->status);
      assert_true(!is_open(c) && c->answers_n == 1);
    }
  }
  /* EventSource never comes back after a 503. */
  const struct connection *stream =
      ask_anew("GET /v1/changes HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n");
  assert_true(!is_open(stream) && stream->answers_n == 0 && is_open(client));
  node_free(node);
}

/* Method: all slots have half a request. In each turn as many others come as the shell lets in, one of them
 * a probe, and the rest send nothing, or half a request. */
TEST(half_a_request_keeps_no_probe_out) {
  static const char half[] = "GET /livez HTTP/1.1\r\nHost";
  start(PLACES);
  for (int i = 0; i < PLACES; i++) tell(NODE_RECEIVED, come()->stream, half);
  end_turn();
  while (connections_n + NODE_TURN_ACCEPTS_MAX < CONNECTIONS_MAX) {
    const int first = connections_n;
    for (int i = 0; i < NODE_TURN_ACCEPTS_MAX; i++) assert_true(is_open(come()));
    end_turn();
    for (int i = 0; i < NODE_TURN_ACCEPTS_MAX; i++) {
      const struct connection *c = &connections[first + i];
      assert_true(is_open(c));
      if (i % 3 != 0) tell(NODE_RECEIVED, c->stream, i == 1 + first / 7 % 2 ? LIVEZ : half);
    }
    end_turn();
    const struct connection *probe = &connections[first + 1 + first / 7 % 2];
    assert_true(probe->status == 200 && !is_open(probe));
    assert_true(count_open() <= PLACES + GUESTS_MAX);
  }
  for (int i = 0; i < PLACES; i++) assert_true(is_open(&connections[i]));
  node_free(node);
}

TEST(a_slow_guest_is_closed_after_a_while) {
  start(1);
  struct connection *client = come();
  tell(NODE_RECEIVED, client->stream, WAITS_FOR_A_LEADER);
  end_turn();
  const struct connection *silent = come(), *slow = come();
  end_turn();
  assert_true(is_open(silent) && is_open(slow));
  for (int i = 0; i < 2 * GUEST_MS / 50; i++) {
    now_ms += 50;
    if (is_open(slow)) tell(NODE_RECEIVED, slow->stream, i == 0 ? "GET /" : "x");
    tell(NODE_TICK, NULL, NULL);
    end_turn();
  }
  assert_true(!is_open(silent) && !is_open(slow) && is_open(client));
  node_free(node);
}

/* It has the time of any client then. */
TEST(a_slow_guest_gets_a_place_that_is_free) {
  start(1);
  const struct connection *client = ask_anew(WAITS_FOR_A_LEADER);
  const struct connection *slow = ask_anew("GET /li");
  tell(NODE_CLOSED, client->stream, NULL);
  connections[0].stream = NULL;
  tell(NODE_RECEIVED, slow->stream, "ve");
  end_turn();
  for (int i = 0; i < 2 * GUEST_MS / 50; i++) {
    now_ms += 50;
    tell(NODE_TICK, NULL, NULL);
    end_turn();
  }
  tell(NODE_RECEIVED, slow->stream, "z HTTP/1.1\r\nHost: localhost\r\n\r\n");
  end_turn();
  assert_true(is_open(slow) && slow->status == 200);
  node_free(node);
}

/* ---- Many ---- */

/* There may be some guests, and never more than that. */
TEST(any_number_of_idle_clients_keeps_nobody_out) {
  enum { MANY = 100 };
  start(MANY);
  for (int i = 0; i < MANY; i++) come();
  while (connections_n < CONNECTIONS_MAX - NODE_TURN_ACCEPTS_MAX) {
    for (int i = 0; i < NODE_TURN_ACCEPTS_MAX; i++) come();
    assert_true(count_open() <= MANY + GUESTS_MAX);
    end_turn();
    assert_in_range(count_open(), MANY, MANY + GUESTS_MAX - NODE_TURN_ACCEPTS_MAX);
    now_ms++;
  }
  struct connection *newcomer = come();
  end_turn();
  tell(NODE_RECEIVED, newcomer->stream, LIVEZ);
  end_turn();
  assert_int_equal(newcomer->answers_n, 1);
  node_free(node);
}

/* Whatever happens in whatever order: each request that comes is answered, of a client that was answered
 * before. */
TEST(no_request_is_lost) {
  for (unsigned seed = 1; seed <= 50; seed++) {
    int asked[CONNECTIONS_MAX] = {0};
    srand(seed);
    start(PLACES);
    while (connections_n < 300) {
      for (int events = rand() % 8; events > 0; events--) {
        const int i =
            connections_n > 0 ? connections_n - 1 - rand() % (connections_n < 8 ? connections_n : 8) : 0;
        if (connections_n == 0 || rand() % 3 == 0) {
          come();
        } else if (is_open(&connections[i])) {
          tell(NODE_RECEIVED, connections[i].stream, LIVEZ);
          asked[i]++;
        }
      }
      end_turn();
      assert_true(count_open() <= PLACES + GUESTS_MAX);
      now_ms += (uint64_t)(rand() % ASKS_AGAIN_MS);
      for (int i = 0; i < connections_n; i++)
        if (connections[i].answers_n > 0 && !connections[i].is_ended)
          assert_int_equal(connections[i].answers_n, asked[i]);
    }
    node_free(node);
  }
}

/* More work waits than a turn takes, and the clock moves on between any two effects. */
TEST(the_turn_of_a_slow_node_ends) {
  struct node_effect effect;
  int wakes_n = 0;
  start(CONNECTIONS_MAX);
  for (int i = 0; i < CONNECTIONS_MAX; i++) {
    come();
    end_turn();
  }
  for (int i = 0; i < CONNECTIONS_MAX; i++) tell(NODE_RECEIVED, connections[i].stream, LIVEZ);
  while (node_next_effect(node, now_ms, &effect) && effect.type != NODE_WAKE) carry_out(&effect);
  assert_true(effect.type == NODE_WAKE && effect.at_ms <= now_ms);
  while (node_next_effect(node, ++now_ms, &effect)) assert_true(effect.type != NODE_WAKE || ++wakes_n < 10);
  node_free(node);
}
