/* Goal: a follower with a reader of changes gets each commit at once, from every leader that understands the
 * request, and only while it has such a reader. */
#include "node/internal.h"
#include "node_impostor.h"
#include "node_talk.h"
#include "world_core.h"

#include "base/protocol.h"

#include "unit.h"

#define FOLLOW "GET /v1/changes?collection=c HTTP/1.1\r\nHost: x\r\nAccept: " NDJSON "\r\n\r\n"

static bool is_waiting(struct world *w, int follower) {
  return peers_is_waiting(world_node(w, world_leader(w))->peers, world_id(w, follower));
}

static void follow(struct talk *reader, struct world *w, int node) {
  talk_open(reader, w, node);
  say(reader, FOLLOW);
  WORLD_UNTIL(w, wire_has(reader->wire, "position"), 1000);
  world_run(w, 10);
}

/* The leader's own notice would take 2 ms, of which the clock's granularity can save less than one. */
static void assert_change_comes_at_once(struct world *w, const struct talk *reader, const char *target) {
  const size_t before = reader->wire->received.n;
  assert_int_equal(world_status(w, world_leader(w), "PUT", target, "{}"), 201);
  const uint64_t answered_us = w->now_us;
  WORLD_UNTIL(w, reader->wire->received.n > before, 100);
  assert_in_range(w->now_us - answered_us, 0, 900);
}

TEST(a_reader_gets_changes_at_once) {
  struct world *w = formed(1, 3);
  const int follower = (world_leader(w) + 1) % 3, other = (follower + 1) % 3;
  struct talk reader;
  follow(&reader, w, follower);
  assert_true(is_waiting(w, follower));
  assert_false(is_waiting(w, other));
  assert_change_comes_at_once(w, &reader, "/v1/collections/c/a");
  assert_true(replica_applied(world_node(w, other)->replica) <
              replica_applied(world_node(w, follower)->replica));

  world_cut(w, world_leader(w), follower);
  world_run(w, 2000);
  assert_change_comes_at_once(w, &reader, "/v1/collections/c/b");

  assert_true(world_transfer(w, world_leader(w), other));
  WORLD_UNTIL(w, world_leader(w) == other && world_is_formed(w), 2000);
  world_run(w, 10);
  assert_change_comes_at_once(w, &reader, "/v1/collections/c/c");

  wire_close(w, reader.wire);
  world_run(w, 500);
  assert_true(is_waiting(w, follower)); /* a client that polls is soon back */
  WORLD_UNTIL(w, !is_waiting(w, follower), 1000);
  talk_close(&reader);
  world_free(w);
}
