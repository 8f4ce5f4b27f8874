/* Goal: a node whose memory is short because of its log takes a snapshot, and causes no 507 meanwhile. A node
 * that is full anyway takes no extra snapshots. Method: a slow disk, and the event that the shell sends. */
#include "world_core.h"

#include "node/internal.h"
#include "node_talk.h"
#include "unit.h"

#define COLLECTION "/v1/collections/c"

/* The limit is 32 MiB, so documents may not grow below 6 MiB. The log takes about 3 MiB. */
enum { MAX_KIB = 32 * 1024, DOCUMENTS = 50, LONG_MS = 20000 };
enum left { FULL_KIB = 2500, BEYOND_MARGIN_KIB = 3600, IN_MARGIN_KIB = 5000, FREED_KIB = 6500 };

static struct world *with_long_log(int nodes, bool replaces) {
  struct world *w = world_new_formed(&(struct world_options){.seed = 1,
                                                             .nodes = nodes,
                                                             .durable = true,
                                                             .one_cluster = true,
                                                             .disk_us = 20000,
                                                             .segment_bytes = 1 << 20,
                                                             .resident_bytes = 1 << 30});
  struct bytes document = {0};
  bytes_printf(&document, "{\"text\":\"%60000s\"}", "");
  assert_answer(w, world_leader(w), "PUT", COLLECTION "/x", bytes_text(&document), 201, NULL);
  for (int i = 1; i < (replaces ? DOCUMENTS / 5 : DOCUMENTS); i++)
    assert_answer(w, world_leader(w), replaces ? "PUT" : "POST", replaces ? COLLECTION "/x" : COLLECTION,
                  bytes_text(&document), replaces ? 200 : 201, NULL);
  bytes_close(&document);
  world_run(w, ELECTION_TIMEOUT_MS);
  return w;
}

static void set_left(struct world *w, int node, uint64_t kib) {
  process_step(w, node,
               (struct node_event){.type = NODE_MEMORY, .max_bytes = MAX_KIB << 10, .left_bytes = kib << 10});
  process_poke(w, node);
}

static uint64_t log_bytes(struct world *w, int node) {
  struct coracle_raft_status status;
  node_status(world_node(w, node), &status);
  return status.log_bytes;
}

static void await_drop(struct world *w, int node) {
  WORLD_UNTIL(w, log_bytes(w, node) < 1000, LONG_MS);
  set_left(w, node, FREED_KIB);
}

TEST(writes_continue_within_a_margin) {
  struct world *w = with_long_log(1, false);
  set_left(w, 0, IN_MARGIN_KIB);
  assert_answer(w, 0, "POST", COLLECTION, "{}", 201, NULL);
  await_drop(w, 0);
  assert_answer(w, 0, "POST", COLLECTION, "{}", 201, NULL);
  world_free(w);
}

TEST(beyond_it_a_leader_answers_503_and_stays) {
  struct world *w = with_long_log(3, false);
  const int leader = world_leader(w);
  set_left(w, leader, BEYOND_MARGIN_KIB);
  assert_answer(w, leader, "POST", COLLECTION, "{}", 503, "until a snapshot has replaced the log");
  assert_answer(w, leader, "PUT", COLLECTION "/indexes/n", NULL, 503,
                "until a snapshot has replaced the log");
  await_drop(w, leader);
  assert_answer(w, leader, "POST", COLLECTION, "{}", 201, NULL);
  assert_int_equal(world_leader(w), leader);
  world_free(w);
}

TEST(beyond_it_followers_make_writes_wait) {
  struct world *w = with_long_log(3, false);
  const int leader = world_leader(w);
  for (int i = 1; i < 3; i++) set_left(w, (leader + i) % 3, BEYOND_MARGIN_KIB);
  world_run(w, 50);
  struct wire *wire = world_connect(w, leader);
  wire_send_text(w, wire,
                 "POST " COLLECTION " HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n"
                 "Content-Length: 2\r\n\r\n{}");
  world_run(w, 200);
  assert_false(wire_has(wire, "HTTP/1.1"));
  for (int i = 1; i < 3; i++) await_drop(w, (leader + i) % 3);
  WORLD_UNTIL(w, wire_has(wire, "HTTP/1.1 201"), LONG_MS);
  world_free(w);
}

TEST(a_connected_follower_keeps_the_entries_that_it_lacks) {
  struct world *w = with_long_log(3, false);
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  set_left(w, follower, 0);
  for (int i = 0; i < 3; i++) assert_answer(w, leader, "POST", COLLECTION, "{}", 201, NULL);
  set_left(w, leader, IN_MARGIN_KIB);
  await_drop(w, leader);
  set_left(w, follower, MAX_KIB);
  assert_answer(w, follower, "GET", COLLECTION "/x", NULL, 200, NULL);
  assert_false(world_has_logged(w, follower, "installed the leader's snapshot"));
  world_free(w);
}

TEST(a_node_that_is_full_anyway_answers_507) {
  struct world *w = with_long_log(1, false);
  set_left(w, 0, FULL_KIB);
  assert_answer(w, 0, "POST", COLLECTION, "{}", 507, NULL);
  world_free(w);
}

/* The same few bytes would have to be freed again and again. */
TEST(replacements_cause_no_snapshot_for_a_small_gain) {
  struct world *w = with_long_log(1, true);
  const uint64_t before = log_bytes(w, 0);
  set_left(w, 0, 6 * 1024 - 100);
  world_run(w, LONG_MS);
  assert_true(log_bytes(w, 0) >= before);
  assert_answer(w, 0, "POST", COLLECTION, "{}", 507, NULL);
  world_free(w);
}
