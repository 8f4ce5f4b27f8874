/* Goal: an import at a follower is as good as one at the leader, though the follower gathers nothing of it:
 * it is answered while it is sent, in bounded memory, and when either side goes away the other hears of it.
 */
#include "node_talk.h"

#include "node_look.h"

#include <stdio.h>

#include "unit.h"

#define EMPTY_OBJECT "Content-Type: application/json\r\nContent-Length: 2\r\n\r\n{}"

static struct world *formed_by_default(uint64_t seed, int *follower) {
  struct world *w =
      world_new_formed(&(struct world_options){.seed = seed, .nodes = 3, .follower_writes = API_AUTO});
  *follower = (world_leader(w) + 1) % 3;
  return w;
}

static bool is_relaying(struct world *w, int node) {
  struct stream_look stream;
  return node_find_stream(world_node(w, node), STREAM_FORWARD, &stream);
}

/* The next request of the connection is answered, too. */
TEST(it_is_answered_while_it_is_sent) {
  for (uint64_t seed = 1; seed <= 10; seed++) {
    int follower;
    struct world *w = formed_by_default(seed, &follower);
    struct talk t;
    talk_open(&t, w, follower);
    say(&t, IMPORT("Expect: 100-continue\r\n" CODING));
    WORLD_UNTIL(w, wire_has(t.wire, "HTTP/1.1 100 Continue\r\n\r\n"), 100);
    for (int i = 0; i < 20; i++) {
      const size_t received = t.wire->received.n;
      char line[64];
      snprintf(line, sizeof line, "{\"id\":\"k%d\"}\n", i);
      say_chunk(&t, line, strlen(line));
      WORLD_UNTIL(w, t.wire->received.n > received + sizeof "{'line':1,'status':201}", 200);
      assert_int_equal(heard(&t), 0);
    }
    say(&t, LAST_CHUNK "GET /v1/collections/c/k19 HTTP/1.1\r\nHost: x\r\n\r\n");
    WORLD_UNTIL(w, heard(&t) == 2, 300);
    assert_int_equal(t.last.status, 200);
    assert_true(slice_is(slice_of_bytes(&t.last.body), "{\"id\":\"k19\"}"));
    assert_false(is_relaying(w, follower));
    talk_close(&t);
    world_free(w);
  }
}

/* The import has a connection of its own to the leader. The write before it waits there behind a patch, whose
 * refusal is recorded on a slow disk. */
TEST(it_does_not_overtake_an_earlier_write) {
  static const char line[] = "{\"id\":\"k\",\"by\":\"import\"}\n";
  struct world *w = world_new_formed(&(struct world_options){
      .seed = 1, .nodes = 3, .follower_writes = API_FORWARD_WRITES, .durable = true, .disk_us = 20000});
  struct talk t;
  talk_open(&t, w, (world_leader(w) + 1) % 3);
  world_run(w, 500); /* the leader opens the connections for writes */
  say(&t, "PATCH /v1/collections/c/missing HTTP/1.1\r\nHost: x\r\nIdempotency-Key: once\r\n" EMPTY_OBJECT
          "PUT /v1/collections/c/k HTTP/1.1\r\nHost: x\r\n" EMPTY_OBJECT
          "POST /v1/collections/c?existing=replace HTTP/1.1\r\nHost: x\r\nContent-Type: " NDJSON "\r\n" CODING
          "\r\n");
  say_chunk(&t, line, strlen(line));
  say(&t, LAST_CHUNK "GET /v1/collections/c/k HTTP/1.1\r\nHost: x\r\n\r\n");
  WORLD_UNTIL(w, heard(&t) == 4, 2000);
  assert_true(wire_has(t.wire, "HTTP/1.1 404") && wire_has(t.wire, "HTTP/1.1 201"));
  assert_true(slice_is(slice_of_bytes(&t.last.body), "{\"id\":\"k\",\"by\":\"import\"}"));
  talk_close(&t);
  world_free(w);
}

/* What the leader refuses at its head: the rest of the body is no request. */
TEST(a_refusal_ends_it) {
  int follower;
  struct world *w = formed_by_default(1, &follower);
  struct talk t;
  talk_open(&t, w, follower);
  say(&t, IMPORT("If-Match: \"1\"\r\n" CODING));
  say_chunk(&t, "{}\n", 3);
  WORLD_UNTIL(w, t.wire->ended, 1000);
  assert_int_equal(heard(&t), 1);
  assert_int_equal(t.last.status, 400);
  assert_false(t.last.keep_alive);
  talk_close(&t);
  world_free(w);
}

/* The follower passes a table on in pieces too, though the leader answers only when it has all. */
TEST(a_table_goes_through) {
  int follower;
  struct world *w = formed_by_default(1, &follower);
  struct talk t;
  talk_open(&t, w, follower);
  say(&t, "POST /v1/collections/c?id=sku HTTP/1.1\r\nHost: x\r\nContent-Type: text/csv\r\n" CODING "\r\n");
  say_chunk(&t, "sku;n\nk", 7);
  WORLD_UNTIL(w, is_relaying(w, follower), 100);
  say_chunk(&t, ";2\n", 3);
  say(&t, LAST_CHUNK "GET /v1/collections/c/k HTTP/1.1\r\nHost: x\r\n\r\n");
  WORLD_UNTIL(w, heard(&t) == 2, 300);
  assert_true(slice_is(slice_of_bytes(&t.last.body), "{\"id\":\"k\",\"n\":2}"));
  talk_close(&t);
  world_free(w);
}

/* Megabytes go through; the follower holds some hundred kilobytes at the most, also while the leader does not
 * read, or the client. */
TEST(it_is_not_gathered) {
  enum { LINE = 1000, LINES = 8000 };
  static char text[LINE];
  int follower;
  struct world *w = formed_by_default(1, &follower);
  struct talk t;
  struct costs most = {0};
  memset(text, ' ', sizeof text);
  text[0] = '{';
  text[1] = '}';
  text[LINE - 1] = '\n';
  talk_open(&t, w, follower);
  wire_read(w, t.wire, false);
  say(&t, IMPORT(CODING));
  for (int i = 0; i < LINES; i++) {
    if (i == 100) world_pause(w, world_leader(w));
    if (i == 200) world_run(w, 100);
    if (i == 200) world_resume(w, (follower + 2) % 3);
    say_chunk(&t, text, sizeof text);
    if (i % 10 == 0) note_costs(w, follower, &most);
    if (i % 10 == 0) world_run(w, 1);
  }
  say(&t, LAST_CHUNK);
  wire_read(w, t.wire, true);
  WORLD_UNTIL(w, heard(&t) == 1, 20000);
  assert_int_equal(lines_of(&t.last.body), LINES);
  assert_true(most.in <= 2 * RELAYED_BYTES_MAX + 128 * 1024);
  assert_true(most.out <= 2 * RELAYED_BYTES_MAX + 128 * 1024);
  talk_close(&t);
  world_free(w);
}

/* Before anything was answered the client is told; later its answer ends without the last chunk. */
TEST(a_leader_that_dies_cuts_it_off) {
  for (uint64_t seed = 1; seed <= 20; seed++) {
    int follower;
    struct world *w = formed_by_default(seed, &follower);
    const bool answered = seed % 2 == 0;
    struct talk t;
    talk_open(&t, w, follower);
    say(&t, IMPORT(CODING));
    if (answered) say_chunk(&t, "{}\n", 3);
    if (answered) WORLD_UNTIL(w, wire_has(t.wire, "chunked\r\n\r\n"), 100);
    world_run(w, 10);
    world_kill(w, world_leader(w));
    WORLD_UNTIL(w, t.wire->ended, 2000);
    assert_int_equal(heard(&t), answered ? 0 : 1);
    if (!answered) assert_int_equal(t.last.status, 504);
    assert_false(wire_has(t.wire, LAST_CHUNK));
    assert_false(is_relaying(w, follower));
    talk_close(&t);
    world_free(w);
  }
}

/* It closes its side in the middle, or has gone altogether: the leader waits for no more. */
TEST(a_client_that_goes_ends_it) {
  for (uint64_t seed = 1; seed <= 40; seed++) {
    int follower;
    struct world *w = formed_by_default(seed, &follower);
    const int leader = world_leader(w);
    struct talk t;
    talk_open(&t, w, follower);
    say(&t, IMPORT(CODING));
    for (int i = 0; i < 200; i++) say_chunk(&t, "{\"a\":1}\n", 8);
    for (uint64_t steps = world_dice(w, 100); steps > 0; steps--) world_step(w, world_now_ms(w) + 5);
    if (seed % 2 == 0)
      wire_end(w, t.wire);
    else
      wire_close(w, t.wire);
    WORLD_UNTIL(w, node_clients(world_node(w, follower)) == 0 && node_clients(world_node(w, leader)) == 0,
                2000);
    assert_false(is_relaying(w, follower));
    talk_close(&t);
    world_free(w);
  }
}

TEST(a_follower_that_stops_ends_it) {
  int follower;
  struct world *w = formed_by_default(1, &follower);
  struct talk t;
  talk_open(&t, w, follower);
  say(&t, IMPORT(CODING));
  say_chunk(&t, "{}\n", 3);
  WORLD_UNTIL(w, wire_has(t.wire, "chunked\r\n\r\n"), 100);
  world_terminate(w, follower);
  WORLD_UNTIL(w, t.wire->ended, 2000);
  assert_false(wire_has(t.wire, LAST_CHUNK));
  talk_close(&t);
  world_free(w);
}
