/* Goal: what a follower passes on goes over the stream that its leader has opened for that, and over no
 * other; bytes that come cut anywhere are the same, and bytes that nobody has sealed end it. The leader is an
 * impostor. */
#include "node_impostor.h"

#include "node_look.h"

#include <stdio.h>

#include "unit.h"

/* Nothing that the world could check. */
#define ANSWER "HTTP/1.1 409 Conflict\r\nContent-Length: 2\r\n\r\n{}"

/* The only node follows, and has no stream for writes yet. */
static struct wire *open_led(struct impostor *b) {
  struct world *w = world_new(
      &(struct world_options){.seed = 1, .nodes = 1, .follower_writes = API_FORWARD_WRITES, .expect = 1});
  impostor_open(b, w, 1);
  impostor_lead(b);
  struct wire *wire = impostor_stream(b, 0);
  impostor_hello(b, wire, b->term);
  struct coracle_raft_entry *entries[] = {impostor_configuration(b, 1, true), impostor_command(b, 2)};
  impostor_append(b, wire, 0, 0, 2, entries, 2);
  world_run(w, 5);
  return wire;
}

static struct wire *open_for_writes(struct impostor *b, uint64_t term) {
  b->for_writes = true;
  struct wire *wire = impostor_stream(b, 0);
  impostor_hello(b, wire, term);
  world_run(b->world, 5);
  return wire;
}

static void ask(struct impostor *b, struct client *client) {
  client_open(client, b->world, 0);
  client_ask(client, "PUT", "/v1/collections/c/y", "{\"a\":1}");
  world_run(b->world, 5);
}

/* Bytes of HTTP that leave at once, as a plain frame. */
static struct bytes data_frame(const char *text) {
  struct bytes out = {0};
  const size_t frame_offset = frame_begin(&out, FRAME_DATA);
  bytes_append_string(&out, text);
  frame_end(&out, frame_offset);
  return out;
}

static void expect_write(struct wire *wire) {
  struct frame frame;
  struct bytes storage = {0};
  assert_true(impostor_frame(wire, &frame, &storage));
  assert_int_equal(frame.type, FRAME_DATA);
  assert_true(frame.payload.n > 30);
  assert_memory_equal(frame.payload.at, "PUT /v1/collections/c/y HTTP/1.1\r\n", 34);
  assert_non_null(memmem(frame.payload.at, frame.payload.n, "Coracle-Forwarded-By: a\r\n", 25));
  assert_null(memmem(frame.payload.at, frame.payload.n, "Authorization", 13));
  bytes_close(&storage);
}

TEST(a_write_waits_for_the_stream_and_is_answered) {
  for (size_t cut = 1; cut < 120; cut++) {
    struct impostor b;
    struct client client;
    open_led(&b);
    ask(&b, &client);
    assert_int_equal(client_answers(&client), 0); /* there is no way to the leader yet */
    struct wire *wire = open_for_writes(&b, b.term);
    expect_write(wire);
    struct bytes answer = data_frame(ANSWER);
    impostor_seal_frames(wire, &answer);
    const size_t first = cut < answer.n ? cut : answer.n;
    wire_send(b.world, wire, answer.data, first);
    world_run(b.world, 5);
    wire_send(b.world, wire, answer.data + first, answer.n - first);
    WORLD_UNTIL(b.world, client_answers(&client) == 1, 50);
    assert_int_equal(client_answer(&client, 0)->status, 409);
    bytes_close(&answer);
    client_close(&client);
    world_free(b.world);
  }
}

TEST(only_the_leader_gets_writes) {
  for (int i = 0; i < 2; i++) {
    struct impostor b;
    struct client client;
    open_led(&b);
    b.for_writes = true;
    struct wire *wire = impostor_stream(&b, 0);
    if (i == 0) b.id++; /* it is not the one whose log this node takes ... */
    impostor_hello(&b, wire, i == 0 ? b.term : b.term + 1); /* ... or not in that term */
    WORLD_UNTIL(b.world, wire->ended, 50);
    ask(&b, &client);
    assert_int_equal(client_answers(&client), 0);
    client_close(&client);
    world_free(b.world);
  }
}

TEST(what_nobody_has_sealed_ends_it) {
  struct impostor b;
  struct client client;
  open_led(&b);
  struct wire *wire = open_for_writes(&b, b.term);
  ask(&b, &client);
  expect_write(wire);
  struct bytes answer = data_frame(ANSWER);
  impostor_seal_frames(wire, &answer);
  answer.data[answer.n - 1] ^= 1;
  wire_send(b.world, wire, answer.data, answer.n);
  WORLD_UNTIL(b.world, client_answers(&client) == 1, 50);
  assert_int_equal(client_answer(&client, 0)->status, 504);
  WORLD_UNTIL(b.world, wire->ended, 50);
  bytes_close(&answer);
  client_close(&client);
  world_free(b.world);
}

/* With whole nodes. The follower closes its spare stream during a partition, and the leader does not hear
 * that. */
TEST(a_leader_that_returns_offers_a_new_stream) {
  struct world *w = world_new_formed(&(struct world_options){.seed = 1, .nodes = 3, .durable = true});
  const int first = world_leader(w), second = (first + 1) % 3, follower = (first + 2) % 3;
  WORLD_UNTIL(w, node_can_forward(world_node(w, follower)), 1000);
  world_block(w, first, follower, false, true);
  world_block(w, follower, first, false, true);
  assert_true(world_transfer(w, first, second));
  world_run(w, 50000);
  world_unblock_all(w);
  assert_true(world_transfer(w, second, first));
  WORLD_UNTIL(w, world_leader(w) == first && world_is_formed(w), 2000);
  WORLD_UNTIL(w, node_can_forward(world_node(w, follower)), 1000);
  world_free(w);
}

/* The leader opens a stream for writes while the follower is stopped. The follower rejects that stream when
 * it runs again, perhaps after its new replication stream has opened. */
TEST(a_stream_from_before_a_return_delays_no_write) {
  for (uint64_t seed = 1; seed <= 10; seed++) {
    struct world *w = world_new_formed(&(struct world_options){
        .seed = seed, .nodes = 2, .expect = 2, .follower_writes = API_FORWARD_WRITES});
    const int leader = world_leader(w), follower = 1 - leader;
    world_pause(w, leader);
    world_run(w, 10000);
    world_pause(w, follower);
    world_resume(w, leader);
    world_run(w, 400);
    world_resume(w, follower);
    WORLD_UNTIL(w, world_is_formed(w), 5000);
    const uint64_t formed_ms = world_now_ms(w);
    assert_int_equal(world_status(w, follower, "PUT", "/v1/collections/c/y", "{}"), 201);
    if (world_leader(w) == leader) { /* a change by filter needs a second stream */
      assert_int_equal(world_status(w, follower, "DELETE", "/v1/collections/c?id:eq=y&limit=all", NULL), 200);
      assert_true(world_now_ms(w) - formed_ms < 100);
    }
    world_free(w);
  }
}
