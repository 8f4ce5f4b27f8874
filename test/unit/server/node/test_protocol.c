/* Goal: the log holds only what every member can read. A new cluster starts at the newest version. An
 * older cluster is raised when a feature or an operator asks for it and all members have the version. A node
 * that is too old gets no log, and is told why. */
#include "node_impostor.h"

#include "base/protocol.h"
#include "world_core.h"

#include <stdio.h>

#include "unit.h"

#define LOCK "/v1/collections/locks/a?expires_in=5"
#define UPGRADE "/v1/cluster/upgrade"
#define INDEX "/v1/collections/locks/indexes/holder"

static uint64_t clock_of(struct world *w, int node) {
  return store_clock_ms(replica_store(node_replica(world_node(w, node))));
}

static uint64_t logged_protocol(struct world *w, int node) {
  return store_protocol(replica_store(node_replica(world_node(w, node))));
}

TEST(a_new_cluster_needs_a_majority_for_a_lock) {
  for (uint64_t seed = 1; seed <= 10; seed++) {
    struct world *w = world_new(
        &(struct world_options){.seed = seed, .nodes = 3, .durable = seed % 2 == 0, .peers = seed % 4 < 2});
    world_start_all(w);
    WORLD_UNTIL(w, world_is_formed(w), 3000);
    world_run(w, 2 * HEARTBEAT_MS);
    world_kill(w, (world_leader(w) + 1) % 3);
    assert_answer(w, world_leader(w), "PUT", LOCK, "{}", 201, NULL);
    assert_answer(w, world_leader(w), "PUT", INDEX, NULL, 201, NULL);
    assert_int_equal(logged_protocol(w, world_leader(w)), PROTOCOL_VERSION);
    world_free(w);
  }
}

/* The write comes at some moment of the founding. It needs a lower version, which must not be logged. */
TEST(a_new_cluster_rises_before_its_first_write) {
  for (uint64_t seed = 1; seed <= 24; seed++) {
    struct world *w = world_new(&(struct world_options){
        .seed = seed, .nodes = seed < 3 ? 1 : 3, .durable = true, .peers = seed > 12});
    world_start_all(w);
    WORLD_UNTIL(w, world_leader(w) >= 0, 3000);
    world_run(w, seed % 12);
    if (w->options.peers) {
      struct replica *replica = node_replica(world_node(w, world_leader(w)));
      WORLD_UNTIL(w, replica_is_established(replica), 3000);
    }
    assert_answer(w, world_leader(w), "PUT", INDEX "?unique=true", NULL, 201, NULL);
    assert_int_equal(logged_protocol(w, world_leader(w)), PROTOCOL_VERSION);
    world_free(w);
  }
}

TEST(an_older_first_voter_keeps_the_way_back_until_the_upgrade_is_finished) {
  for (uint64_t seed = 1; seed <= 6; seed++) {
    struct world *w = world_new(&(struct world_options){
        .seed = seed, .nodes = 3, .durable = true, .peers = seed > 3, .older_protocol = 10 + seed % 3});
    w->options.older = 1u << 2;
    world_start(w, 0);
    world_run(w, 500);
    for (int i = 1; i < 3; i++) world_start(w, i);
    WORLD_UNTIL(w, world_is_formed(w) && logged_protocol(w, 2) != 0, 3000);
    assert_answer(w, 0, "POST", UPGRADE, NULL, 409, "c (older version)");
    world_kill(w, 2);
    world_run(w, 1000);
    assert_answer(w, 0, "POST", UPGRADE, NULL, 409, "c (out of contact)");

    w->options.older = 0;
    world_start(w, 2);
    WORLD_UNTIL(w, world_is_formed(w), 5000);
    assert_answer(w, 0, "PUT", LOCK, "{}", 201, NULL);
    assert_int_equal(logged_protocol(w, 0), w->options.older_protocol == 12 ? 12 : PROTOCOL_OF_NEW_CLUSTERS);
    for (int i = 0; i < 2; i++) assert_answer(w, 0, "POST", UPGRADE, NULL, 200, "{\"protocol_version\":16}");
    WORLD_UNTIL(w, world_has_logged(w, 2, "protocol version was raised to 16"), 1000);
    world_free(w);
  }
}

/* Any command would make it a cluster of its own, and it may yet meet others. */
TEST(a_cluster_of_one_may_join_another) {
  struct world *w = world_new(&(struct world_options){.seed = 1, .nodes = 1});
  world_start_all(w);
  world_run(w, 5000);
  assert_int_equal(world_leader(w), 0);
  assert_answer(w, 0, "GET", "/v1/cluster", NULL, 200, "\"protocol_version\":16,\"members\"");
  assert_false(replica_is_established(node_replica(world_node(w, 0))));
  world_free(w);
}

/* ---- Idempotency keys of limited tokens ---- */

/* Posts an order with the key "k" as the token of that name, and returns the status; 0 for a replay. */
static int post_order(struct world *w, const char *name, const char *body) {
  char headers[128];
  struct client client;
  snprintf(headers, sizeof headers, "Idempotency-Key: k\r\nAuthorization: Bearer %s-%032d\r\n", name, 0);
  client_open(&client, w, world_leader(w));
  client_ask_if(&client, "POST", "/v1/collections/orders", body, headers);
  WORLD_UNTIL(w, client_answers(&client) == 1, 1000);
  const struct answer_seen *answer = client_answer(&client, 0);
  const int status = answer_header(answer, "Idempotency-Replayed") != NULL ? 0 : answer->status;
  client_close(&client);
  return status;
}

/* Node c has version 9 at first. A small log limit makes the restart at the end load a snapshot. */
TEST(limited_tokens_get_their_own_keys_with_the_raise) {
  static const char *const names[] = {"shop", "blog", "news"};
  struct world *w = world_new(&(struct world_options){.seed = 1,
                                                      .nodes = 3,
                                                      .durable = true,
                                                      .peers = true,
                                                      .compact_bytes = 1,
                                                      .older = 4,
                                                      .older_protocol = PROTOCOL_SCOPED_KEYS - 1});
  world_start_all(w);
  WORLD_UNTIL(w, world_is_formed(w), 3000);
  world_run(w, 2 * HEARTBEAT_MS);
  for (size_t i = 0; i < 3; i++) {
    char token[160];
    snprintf(token, sizeof token,
             "{\"name\":\"%s\",\"may\":\"write\",\"collections\":[\"orders\"],\"token\":\"%s-%032d\"}",
             names[i], names[i], 0);
    assert_answer(w, world_leader(w), "POST", "/v1/tokens", token, 201, NULL);
  }
  assert_int_equal(post_order(w, "shop", "{}"), 201);
  assert_int_equal(post_order(w, "blog", "{\"n\":2}"), 422);
  world_kill(w, 2);
  world_run(w, 3000);
  assert_int_equal(post_order(w, "blog", "{\"n\":2}"), 422); /* c may come back with any version */

  w->options.older = 0;
  world_start(w, 2);
  WORLD_UNTIL(w, world_is_formed(w), 3000);
  world_run(w, 1000);
  assert_int_equal(logged_protocol(w, world_leader(w)), 0); /* nothing has needed the version yet */
  assert_int_equal(post_order(w, "blog", "{\"n\":2}"), 201);
  assert_int_equal(post_order(w, "shop", "{}"), 0);

  for (int i = 0; i < 3; i++) world_kill(w, i);
  for (int i = 0; i < 2; i++) world_start(w, i);
  world_run(w, 5000);
  assert_int_equal(post_order(w, "news", "{\"n\":2}"), 201);
  assert_int_equal(post_order(w, "blog", "{\"n\":2}"), 0);
  assert_int_equal(post_order(w, "blog", "{\"n\":3}"), 422);
  assert_int_equal(post_order(w, "shop", "{}"), 0);
  world_free(w);
}

/* ---- An older node ---- */

/* It goes through the handshake as a fresh node, and answers the leader, which is alone yet, by that level.
 */
static struct wire *connect(struct impostor *b, const char *level) {
  struct wire *wire;
  impostor_say(b, world_election(), 0, JOIN_ACCEPT);
  WORLD_UNTIL(b->world, impostor_heard(b, b->tap, JOIN_CREDENTIALS), 50);
  memcpy(b->cluster, join_cluster(node_join(world_node(b->world, 0))), sizeof b->cluster);
  impostor_say(b, b->tap->from, b->heard_from, JOIN_CREDENTIALS);
  WORLD_UNTIL(b->world, (wire = world_accept(b->world, b->http)) != NULL, 50);
  WORLD_UNTIL(b->world, wire_has(wire, "\r\n\r\n"), 50);
  wire->received.n = 0;
  wire_send_text(b->world, wire, "HTTP/1.1 101 Switching Protocols\r\n");
  wire_send_text(b->world, wire, level);
  wire_send_text(b->world, wire, "\r\n");
  return wire;
}

static void open_founder(struct impostor *b, uint32_t expect, unsigned tls) {
  struct world *w = world_new(&(struct world_options){.seed = 1, .nodes = 1, .expect = expect, .tls = tls});
  impostor_open(b, w, 1);
  world_listen(w, b->http);
  world_start_all(w);
  WORLD_UNTIL(w, world_leader(w) == 0, 300);
}

/* Acknowledges all that comes. */
static void follow(struct impostor *b, struct wire *wire, uint64_t ms) {
  struct coracle_raft_message append,
      reply = {.type = CORACLE_RAFT_APPEND_REPLY, .append_reply.success = true};
  struct bytes storage = {0}, out = {0};
  struct frame frame;
  for (uint64_t end_ms = world_now_ms(b->world) + ms; world_now_ms(b->world) < end_ms; world_run(b->world, 5))
    while (impostor_frame(wire, &frame, &storage)) {
      if (raft_message_from_frame(&frame, 1, 2, &append) != 0) continue;
      if (append.type == CORACLE_RAFT_APPEND) {
        reply.term = append.term;
        reply.append_reply.match = append.append.previous_index + append.append.entries_n;
        raft_message_put_frame(&out, &reply);
        impostor_send_frames(b, wire, &out);
        bytes_close(&out);
      }
      raft_message_close(&append);
    }
  bytes_close(&storage);
}

TEST(the_log_waits_for_an_older_member) {
  static const char *const levels[] = {"", "Coracle-Level: 6\r\n"};
  for (size_t i = 0; i < sizeof levels / sizeof *levels; i++) {
    struct impostor b;
    struct join_situation situation;
    open_founder(&b, 2, 0);
    struct wire *wire = connect(&b, levels[i]);
    impostor_greet(&b, wire, false);
    impostor_answer_hello(&b, wire);
    follow(&b, wire, 400);
    node_situation(world_node(b.world, 0), &situation);
    assert_int_equal(coracle_raft_configuration_voters(situation.configuration), 2);
    assert_int_equal(clock_of(b.world, 0) != 0, i == 1);
    if (i == 0) assert_answer(b.world, 0, "PUT", LOCK, "{}", 409, "impostor-b001 (older version)");
    world_free(b.world);
  }
}

/* The founder has a certificate. Its log says so as soon as there is somebody to tell, but never to a node
 * that could not read the founder's data then. */
TEST(the_log_names_no_certificate_to_an_older_member) {
  for (uint64_t level = PROTOCOL_HTTPS - 1; level <= PROTOCOL_HTTPS; level++) {
    char line[32];
    struct impostor b;
    struct join_situation situation;
    struct join_member founder;
    open_founder(&b, 2, 1);
    snprintf(line, sizeof line, PROTOCOL_HEADER ": %d\r\n", (int)level);
    struct wire *wire = connect(&b, line);
    impostor_greet(&b, wire, false);
    impostor_answer_hello(&b, wire);
    follow(&b, wire, 400);
    node_situation(world_node(b.world, 0), &situation);
    assert_int_equal(coracle_raft_configuration_voters(situation.configuration), 2);
    assert_int_equal(join_member_decode(&situation.configuration->members[0], &founder), 0);
    assert_int_equal(founder.host.has_tls, level == PROTOCOL_HTTPS);
    assert_int_equal(world_has_logged(b.world, 0, "clients reach a at https://"), level == PROTOCOL_HTTPS);
    world_free(b.world);
  }
}

TEST(who_is_too_old_gets_nothing) {
  struct impostor b;
  struct world *w = world_new(&(struct world_options){.seed = 1, .nodes = 1, .expect = 1});
  impostor_open(&b, w, 1);
  w->options.founded_by_older = false;
  world_listen(w, b.http);
  world_start_all(w);
  world_run(w, 300);
  struct wire *wire = connect(&b, "Coracle-Level: 9\r\n");
  WORLD_UNTIL(b.world, wire->ended, 50);
  assert_int_equal(wire->received.n, 0);
  WORLD_UNTIL(w, world_has_logged(w, 0, "upgrade it"), 2 * HEARTBEAT_MS);
  impostor_say(&b, b.tap->from, b.heard_from, JOIN_ACCEPT);
  WORLD_UNTIL(b.world, impostor_heard(&b, b.tap, JOIN_REFUSED), 50);
  assert_non_null(strstr(b.heard.text, "upgrade it"));
  world_run(b.world, 1000);
  assert_null(world_accept(b.world, b.http)); /* it is not asked again and again */
  world_free(b.world);
}

/* It is started anew, with another program. */
TEST(who_was_upgraded_is_let_in) {
  struct impostor b;
  open_founder(&b, 1, 0);
  assert_answer(b.world, 0, "PUT", INDEX, NULL, 201, NULL);
  struct wire *wire = connect(&b, "");
  WORLD_UNTIL(b.world, wire->ended, 50);
  world_run(b.world, HEARTBEAT_MS);
  b.start++;
  b.counter = 0;
  b.token[0]++;
  wire = connect(&b, "Coracle-Level: 6\r\n");
  impostor_greet(&b, wire, false);
  impostor_answer_hello(&b, wire);
  follow(&b, wire, 100);
  assert_false(wire->ended);
  world_free(b.world);
}
