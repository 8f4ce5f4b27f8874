/* Goal: the log holds only what every member can read. A new cluster starts at the newest version, and one of
 * the last release rises when an operator asks for it. An older cluster rises by itself. A node that is too
 * old neither gets the log nor gives it, and its votes do not count. */
#include "node_impostor.h"

#include "node/internal.h"
#include "world_core.h"

#include <stdio.h>

#include "unit.h"

#define LOCK "/v1/collections/locks/a?expires_in=5"
#define UPGRADE "/v1/cluster/upgrade"
#define INDEX "/v1/collections/locks/indexes/holder"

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

/* The write comes at some moment of the founding. It must not settle for a lower version. */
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
    struct world *w =
        world_new(&(struct world_options){.seed = seed, .nodes = 3, .durable = true, .peers = seed > 3});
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
    world_run(w, 1000);
    assert_int_equal(logged_protocol(w, 0), PROTOCOL_OLDEST_PEER);
    for (int i = 0; i < 2; i++) assert_answer(w, 0, "POST", UPGRADE, NULL, 200, "{\"protocol_version\":18}");
    WORLD_UNTIL(w, world_has_logged(w, 2, "protocol version was raised to 18"), 1000);
    world_free(w);
  }
}

/* Any command would make it a cluster of its own, and it may yet meet others. */
TEST(a_cluster_of_one_may_join_another) {
  struct world *w = world_new(&(struct world_options){.seed = 1, .nodes = 1});
  world_start_all(w);
  world_run(w, 5000);
  assert_int_equal(world_leader(w), 0);
  assert_answer(w, 0, "GET", "/v1/cluster", NULL, 200, "\"protocol_version\":18,\"members\"");
  assert_false(replica_is_established(node_replica(world_node(w, 0))));
  world_free(w);
}

/* ---- An older follower ---- */

/* It goes through the handshake as a fresh node, and answers the leader, which is alone yet, by that level.
 */
static struct wire *connect(struct impostor *b, int level) {
  struct wire *wire;
  impostor_say(b, world_election(), 0, JOIN_ACCEPT);
  WORLD_UNTIL(b->world, impostor_heard(b, b->tap, JOIN_CREDENTIALS), 50);
  memcpy(b->cluster, join_cluster(node_join(world_node(b->world, 0))), sizeof b->cluster);
  impostor_say(b, b->tap->from, b->heard_from, JOIN_CREDENTIALS);
  WORLD_UNTIL(b->world, (wire = world_accept(b->world, b->http)) != NULL, 50);
  WORLD_UNTIL(b->world, wire_has(wire, "\r\n\r\n"), 50);
  wire->received.n = 0;
  b->level = level;
  impostor_grant_stream(b, wire);
  return wire;
}

static void open_founder(struct impostor *b, uint32_t expect) {
  struct world *w = world_new(&(struct world_options){.seed = 1, .nodes = 1, .expect = expect});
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

static void assert_turned_away(struct impostor *b, int level) {
  struct wire *wire = connect(b, level);
  WORLD_UNTIL(b->world, wire->ended, 50);
  assert_int_equal(wire->received.n, 0);
  WORLD_UNTIL(b->world, world_has_logged(b->world, 0, "upgrade it"), 2 * HEARTBEAT_MS);
  impostor_say(b, b->tap->from, b->heard_from, JOIN_ACCEPT);
  WORLD_UNTIL(b->world, impostor_heard(b, b->tap, JOIN_REFUSED), 50);
  assert_non_null(strstr(b->heard.text, "upgrade it"));
  world_run(b->world, 1000);
  assert_null(world_accept(b->world, b->http)); /* it is not asked again and again */
}

static void restart(struct impostor *b) {
  b->start++;
  b->counter = 0;
  b->token[0]++;
}

static void assert_let_in(struct impostor *b, int level) {
  struct wire *wire = connect(b, level);
  impostor_greet(b, wire, false);
  impostor_answer_hello(b, wire);
  follow(b, wire, 100);
  assert_false(wire->ended);
}

TEST(a_follower_before_the_last_release_gets_nothing_until_it_is_upgraded) {
  struct impostor b;
  open_founder(&b, 1);
  assert_turned_away(&b, PROTOCOL_OLDEST_PEER - 1);
  assert_answer(b.world, 0, "GET", "/readyz", NULL, 200, NULL); /* the leader does not need it */
  restart(&b);
  assert_let_in(&b, PROTOCOL_OLDEST_PEER);
  world_free(b.world);
}

TEST(a_finished_cluster_turns_the_last_release_away) {
  struct impostor b;
  open_founder(&b, 1);
  assert_answer(b.world, 0, "PUT", INDEX, NULL, 201, NULL);
  assert_turned_away(&b, PROTOCOL_OLDEST_PEER);
  restart(&b);
  assert_let_in(&b, PROTOCOL_VERSION);
  world_free(b.world);
}

/* ---- An older leader ---- */

#define OLD_RELEASE "runs a release before " OLDEST_PEER_RELEASE

static struct coracle_raft_status status_of(struct world *w) {
  struct coracle_raft_status status;
  coracle_raft_status(replica_raft(node_replica(world_node(w, 0))), world_now_ms(w), &status);
  return status;
}

static void send_heartbeat(struct impostor *b) {
  const struct coracle_raft_message heartbeat = {.type = CORACLE_RAFT_HEARTBEAT, .term = b->term};
  impostor_send_raft(b, world_udp(b->world, 0), world_id(b->world, 0), &heartbeat);
  world_run(b->world, HEARTBEAT_MS);
}

static struct wire *open_stream(struct impostor *b, int level) {
  b->level = level;
  struct wire *wire = impostor_stream(b, 0);
  impostor_hello(b, wire, b->term);
  world_run(b->world, 5);
  return wire;
}

/* The impostor's log has a command and no raise, like that of the first release. */
static struct wire *lead_old_cluster(struct impostor *b, int level) {
  impostor_open(b, world_new(&(struct world_options){.seed = 1, .nodes = 1}), 1);
  impostor_lead(b);
  struct wire *wire = open_stream(b, level);
  struct coracle_raft_entry *entries[] = {impostor_configuration(b, 1, true), impostor_command(b, 2)};
  impostor_append(b, wire, 0, 0, 2, entries, 2);
  send_heartbeat(b);
  return wire;
}

TEST(a_leader_before_the_last_release_is_refused_until_it_is_upgraded) {
  struct impostor b;
  struct wire *wire = lead_old_cluster(&b, PROTOCOL_VERSION);
  struct world *w = b.world;
  wire_close(w, wire);
  assert_true(open_stream(&b, PROTOCOL_OLDEST_PEER - 1)->ended);

  const uint64_t term = status_of(w).term;
  b.term += 5;
  for (int i = 0; i < 3; i++) send_heartbeat(&b);
  assert_int_equal(status_of(w).term, term);
  assert_true(world_has_logged(w, 0, OLD_RELEASE));
  assert_answer(w, 0, "GET", "/readyz", NULL, 503, OLD_RELEASE);
  assert_answer(w, 0, "GET", "/readyz?consistency=stale", NULL, 503, OLD_RELEASE);

  restart(&b);
  send_heartbeat(&b);
  assert_int_equal(status_of(w).term, b.term);
  assert_false(open_stream(&b, PROTOCOL_VERSION)->ended);
  assert_null(node_view(world_node(w, 0))->needs_upgrade);
  world_free(w);
}

TEST(a_follower_of_the_last_release_waits_for_the_end_of_that_upgrade) {
  struct impostor b;
  struct wire *wire = lead_old_cluster(&b, PROTOCOL_OLDEST_PEER);
  assert_true(world_has_logged(b.world, 0, "'coracle upgrade --finish'"));
  assert_answer(b.world, 0, "GET", "/readyz?consistency=stale", NULL, 503, "'coracle upgrade --finish'");

  const struct command raise = {.type = COMMAND_RAISE_PROTOCOL, .protocol = PROTOCOL_OLDEST_PEER};
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(&raise));
  command_encode(&raise, entry->data);
  entry->index = 3;
  entry->term = b.term;
  impostor_append(&b, wire, 2, b.term, 3, &entry, 1);
  send_heartbeat(&b);
  assert_int_equal(logged_protocol(b.world, 0), PROTOCOL_OLDEST_PEER);
  assert_null(node_view(world_node(b.world, 0))->needs_upgrade);
  world_free(b.world);
}

TEST(a_follower_leaves_the_raise_to_a_leader_of_this_release) {
  struct impostor b;
  lead_old_cluster(&b, PROTOCOL_VERSION);
  assert_null(node_view(world_node(b.world, 0))->needs_upgrade);
  world_free(b.world);
}

/* Answers the node's last datagram, if that asks for a vote. */
static void grant_vote(struct impostor *b) {
  uint8_t plain[DATAGRAM_BYTES_MAX];
  struct datagram datagram;
  struct coracle_raft_message request;
  if (datagram_open(b->tap->last.data, b->tap->last.n, b->keys.datagrams, plain, &datagram) !=
          DATAGRAM_NONE ||
      datagram.type < DATAGRAM_TYPE_RAFT || raft_message_from_datagram(&datagram, &request) != 0 ||
      request.type != CORACLE_RAFT_VOTE_REQUEST)
    return;
  const struct coracle_raft_message reply = {
      .type = CORACLE_RAFT_VOTE_REPLY,
      .term = request.term,
      .round = request.round,
      .vote_reply = {.pre = request.vote_request.pre, .granted = true}};
  impostor_send_raft(b, world_udp(b->world, 0), world_id(b->world, 0), &reply);
}

/* The node wins the old one's vote before a stream shows that node's version. A raise in its log could reach
 * the old node later, and would end it. */
TEST(a_leader_without_a_majority_of_its_release_raises_nothing) {
  struct impostor b;
  struct wire *wire = lead_old_cluster(&b, PROTOCOL_VERSION);
  struct world *w = b.world;
  wire_close(w, wire);
  for (int i = 0; i < 5000 && status_of(w).role != CORACLE_RAFT_LEADER; i++) {
    world_run(w, 1);
    grant_vote(&b);
  }
  assert_int_equal(status_of(w).role, CORACLE_RAFT_LEADER);
  world_run(w, HEARTBEAT_MS);
  assert_int_equal(replica_protocol_version(node_replica(world_node(w, 0))), PROTOCOL_FIRST);
  world_free(w);
}
