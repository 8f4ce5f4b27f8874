/* Goal: a node that vanishes without a word (no power, no network) is noticed on every stream, and taken back
 * as soon as it is there again; one that is merely slow is not taken for one that is gone. */
#include "node_impostor.h"

#include "node_look.h"
#include "world_core.h"

#include <stdio.h>

#include "unit.h"

enum { SEEDS = SEEDS_TO_RUN(10), SILENCE_MS = 2 * ELECTION_TIMEOUT_MS };

static struct world *formed_with(const struct world_options *options) {
  struct world *w = world_new_formed(options);
  WORLD_UNTIL(w, world_status(w, world_leader(w), "PUT", "/v1/collections/c/x", "{}") / 100 == 2, 1000);
  return w;
}

static struct world *three(uint64_t seed) {
  return formed_with(
      &(struct world_options){.seed = seed, .nodes = 3, .durable = true, .peers = seed % 2 == 0});
}

static bool has_link(struct world *w, int leader, uint64_t id) {
  struct join_situation s;
  node_situation(world_node(w, leader), &s);
  for (size_t i = 0; i < s.raft.peers_n; i++)
    if (s.raft.peers[i].id == id) return s.raft.peers[i].link;
  return false;
}

static int follower_of(struct world *w, uint64_t seed) {
  return (world_leader(w) + 1 + (int)(seed % 2)) % 3;
}

static bool reads(struct world *w, int node) {
  return world_is_running(w, node) && world_status(w, node, "GET", "/v1/collections/c/x", NULL) == 200;
}

/* ---- No power ---- */

/* Nothing is written meanwhile, so TCP alone would never notice. */
TEST(a_follower_without_power_is_missed) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = three(seed);
    const int leader = world_leader(w), follower = follower_of(w, seed);
    const uint64_t id = world_id(w, follower);
    world_cut_power(w, follower);
    world_run(w, SILENCE_MS / 2);
    WORLD_CHECK(w, has_link(w, leader, id));
    WORLD_UNTIL(w, !has_link(w, leader, id), SILENCE_MS);
    world_run(w, 8000);
    world_start(w, follower);
    WORLD_UNTIL(w, reads(w, follower), 1000);
    WORLD_CHECK(w, world_leader(w) == leader);
    world_free(w);
  }
}

/* Back before anybody has noticed: the credentials tell. (Its host says nothing of the old connections, as
 * many firewalls want it.) */
TEST(new_credentials_end_the_stream_of_before) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = three(seed);
    const int leader = world_leader(w), follower = follower_of(w, seed);
    world_cut_power(w, follower);
    world_drop_resets(w, true);
    world_run(w, 50);
    world_start(w, follower);
    WORLD_UNTIL(w, world_has_event(w, leader, EVENT_FOLLOWER_BACK), SILENCE_MS / 2);
    WORLD_UNTIL(w, reads(w, follower), 1000);
    WORLD_CHECK(w, world_leader(w) == leader);
    world_free(w);
  }
}

TEST(an_empty_replacement_is_taken_in) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = three(seed);
    const int follower = follower_of(w, seed);
    world_cut_power(w, follower);
    world_wipe(w, follower);
    world_start(w, follower);
    WORLD_UNTIL(w, world_is_formed(w), 5000);
    WORLD_CHECK(w, reads(w, follower));
    world_free(w);
  }
}

/* ---- No network ---- */

static void cut_off(struct world *w, int node, bool udp) {
  for (int i = 0; i < w->options.nodes; i++) {
    if (i == node) continue;
    world_block(w, i, node, udp, true);
    world_block(w, node, i, udp, true);
  }
}

/* TCP by itself would go on after another half minute or so. */
TEST(reads_return_with_the_network) {
  static const uint64_t lengths_ms[] = {700, 10000, 60000, 110000};
  for (uint64_t seed = 1; seed <= 2 * SEEDS; seed++) {
    struct world *w = three(seed);
    const int leader = world_leader(w), follower = follower_of(w, seed);
    cut_off(w, follower, seed % 5 != 0);
    world_run(w, lengths_ms[seed % 4]);
    world_unblock_all(w);
    WORLD_UNTIL(w, reads(w, follower), 1000);
    WORLD_CHECK(w, world_leader(w) == leader);
    world_free(w);
  }
}

/* ---- Slow is not gone ---- */

TEST(a_disk_that_hangs_ends_no_stream) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = three(seed);
    const int leader = world_leader(w), slow = seed % 3 == 0 ? leader : follower_of(w, seed);
    struct client client;
    client_open(&client, w, leader);
    world_hang_disk(w, slow, 1500);
    client_ask(&client, "PUT", "/v1/collections/c/x", "{\"n\":1}");
    world_run(w, 2500);
    for (int i = 0; i < 3; i++) WORLD_CHECK(w, !world_has_logged(w, i, "the node stopped responding"));
    WORLD_CHECK(w, world_leader(w) == leader && client_answers(&client) == 1);
    client_close(&client);
    world_free(w);
  }
}

/* It takes four seconds to arrive, and until then it is no whole frame. */
TEST(a_large_document_over_a_slow_link_ends_no_stream) {
  enum { DOCUMENT_BYTES = 60000, BYTES_PER_S = 15000 };
  char document[DOCUMENT_BYTES + 16];
  snprintf(document, sizeof document, "{\"x\":\"%0*d\"}", DOCUMENT_BYTES, 0);
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = three(seed);
    const int leader = world_leader(w);
    for (int i = 0; i < 3; i++)
      if (i != leader) world_limit_link(w, leader, i, BYTES_PER_S);
    struct answer_seen answer = world_ask(w, leader, "PUT", "/v1/collections/c/x", document, 6000);
    WORLD_CHECK(w, answer.status == 200 && world_leader(w) == leader);
    answer_close(&answer);
    for (int i = 0; i < 3; i++) WORLD_CHECK(w, !world_has_logged(w, i, "the node stopped responding"));
    world_free(w);
  }
}

/* It finds its timers due and its sockets full. */
TEST(who_was_stopped_blames_nobody) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = three(seed);
    const int follower = follower_of(w, seed);
    world_pause(w, follower);
    world_run(w, SILENCE_MS * 3 / 4);
    world_resume(w, follower);
    world_run(w, 2000);
    for (int i = 0; i < 3; i++) WORLD_CHECK(w, !world_has_logged(w, i, "the node stopped responding"));
    world_free(w);
  }
}

/* ---- What people are told ---- */

/* Goal: one line when it is lost and one when it is back; no warning of one that was stopped. */
TEST(a_follower_that_is_lost_and_returns_is_two_lines) {
  static const struct {
    void (*end)(struct world *, int node);
    const char *level, *why;
  } ways[] = {
      {world_cut_power, "WARN", "the node stopped responding"},
      {world_kill, "WARN", "the node refuses connections"},
      {world_terminate, "INFO", "the node was shut down"},
  };
  for (uint64_t seed = 0; seed < 6; seed++) {
    struct world *w = three(seed + 1);
    const int leader = world_leader(w), follower = follower_of(w, seed);
    char line[64];
    world_run(w, ELECTION_TIMEOUT_MS); /* a stream that never lasted is not lost */
    ways[seed % 3].end(w, follower);
    snprintf(line, sizeof line, "%s  lost follower %c: %s", ways[seed % 3].level, 'a' + follower,
             ways[seed % 3].why);
    WORLD_UNTIL(w, world_has_logged(w, leader, line), 2 * SILENCE_MS);
    world_run(w, 1000);
    world_start(w, follower);
    snprintf(line, sizeof line, "INFO  follower %c is back after ", 'a' + follower);
    WORLD_UNTIL(w, world_has_logged(w, leader, line), 1000);
    WORLD_CHECK(w, !world_has_logged(w, leader, "WARN  no "));
    WORLD_CHECK(w, seed % 3 != 2 || !world_has_warned(w, leader));
    world_free(w);
  }
}

/* The next leader hears that the one before is being stopped, though a request keeps that for a while. */
TEST(a_leader_that_is_stopped_has_not_crashed) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = three(seed);
    const int leader = world_leader(w);
    struct wire *wire = world_connect(w, leader);
    wire_send_text(w, wire, "PUT /v1/collections/c/x HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n{");
    world_run(w, 10);
    world_terminate(w, leader);
    WORLD_UNTIL(w, !world_is_running(w, leader), 2000);
    world_run(w, 4000);
    for (int i = 0; i < 3; i++) WORLD_CHECK(w, i == leader || !world_has_warned(w, i));
    wire_close(w, wire);
    world_free(w);
  }
}

/* Datagrams come, and what the leader sends over its streams does not: as where large packets are lost. */
TEST(a_stream_that_stands_still_is_told_once) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = three(seed);
    const int leader = world_leader(w), follower = follower_of(w, seed);
    const char told[] = "is stalled, although UDP messages arrive";
    world_run(w, ELECTION_TIMEOUT_MS);
    for (int times = 0; times < 5; times++) {
      world_block(w, leader, follower, false, true);
      world_run(w, 2 * SILENCE_MS);
      world_unblock_all(w);
      world_run(w, 3 * ELECTION_TIMEOUT_MS);
    }
    WORLD_CHECK(w, world_has_logged(w, follower, told));
    WORLD_CHECK(w, !world_has_logged(w, leader, "crashed") &&
                       !world_has_logged(w, leader, "the node was restarted"));
    world_free(w);
  }
}

TEST(a_closed_tcp_port_is_named) {
  struct world *w = world_new(&(struct world_options){.seed = 1, .nodes = 3, .durable = true, .peers = true});
  for (int i = 0; i < 3; i++)
    for (int k = 0; k < 3; k++)
      if (i != k) world_block(w, i, k, false, true);
  world_start_all(w);
  WORLD_UNTIL(
      w, world_has_logged(w, 0, "cannot replicate to b: its HTTP address 127.0.0.1:8002 does not answer"),
      5000);
  world_run(w, 10000);
  const int leader = world_leader(w);
  WORLD_CHECK(w, leader == 0);
  assert_answer(w, 0, "PUT", "/v1/collections/c/x", "{}", 503,
                "is reachable over UDP, but its HTTP address 127.0.0.1:800");
  assert_answer(w, 1, "GET", "/readyz", NULL, 503,
                "the leader must be able to reach 127.0.0.1:8002 over TCP");
  world_unblock_all(w);
  WORLD_UNTIL(w, world_is_formed(w), 1000);
  world_free(w);
}

TEST(a_slow_first_snapshot_is_no_fault_of_the_network) {
  struct world *w = world_new(&(struct world_options){
      .seed = 1, .nodes = 2, .durable = true, .expect = 1, .compact_bytes = 4096, .chunk_bytes_max = 1024});
  world_start(w, 0);
  WORLD_UNTIL(w, world_is_formed(w), 5000);
  for (int i = 0; i < 3; i++) {
    char target[64], body[60020];
    snprintf(target, sizeof target, "/v1/collections/c/%d", i);
    snprintf(body, sizeof body, "{\"text\":\"%060000d\"}", i);
    assert_answer(w, 0, "PUT", target, body, 201, NULL);
    world_run(w, 1000);
  }
  world_limit_link(w, 0, 1, 5000);
  world_start(w, 1);
  world_run(w, 7000);
  assert_answer(w, 1, "GET", "/v1/cluster", NULL, 200, "still receiving the cluster's data");
  WORLD_CHECK(w, !world_has_logged(w, 1, "writes are unavailable"));
  WORLD_UNTIL(w, world_is_formed(w), 60000);
  world_free(w);
}

TEST(the_time_under_a_leader_is_no_silence_of_another_follower) {
  struct world *w = three(2);
  const int leader = world_leader(w), lost = follower_of(w, 0), left = follower_of(w, 1);
  char expected[32];
  world_run(w, 20000);
  world_kill(w, lost);
  world_kill(w, leader);
  world_run(w, 3200);
  snprintf(expected, sizeof expected, "no message from %c for 3.", 'a' + lost);
  assert_answer(w, left, "GET", "/readyz", NULL, 503, expected);
  world_free(w);
}
