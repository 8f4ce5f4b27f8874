/* Goal: a node that comes after the log was compacted gets all documents all the same, whatever becomes of
 * the stream, the leader or the documents on the way; and the log of a cluster that overwrites its documents
 * stays as small as it was told to. That all nodes have the same documents at the same index, however they
 * came to them, the world checks at every turn. */
#include "world_core.h"

#include <stdio.h>

#include "unit.h"

enum { FORM_MS = 3000, RESTART_MS = 6000, COMPACT_BYTES = 20000, CHUNK_BYTES = 500 };

static const struct world_options small_logs = {
    .nodes = 3, .one_cluster = true, .compact_bytes = COMPACT_BYTES, .chunk_bytes_max = CHUNK_BYTES};

static struct world *world_of(uint64_t seed, int nodes) {
  struct world_options options = small_logs;
  options.seed = seed;
  options.nodes = nodes;
  options.untold = true; /* nodes come one after the other */
  return world_new(&options);
}

static const struct coracle_raft *raft_of(struct world *w, int node) {
  return replica_raft(node_replica(world_node(w, node)));
}

static struct coracle_raft_status status_of(struct world *w, int node) {
  struct coracle_raft_status status;
  coracle_raft_status(raft_of(w, node), 0, &status);
  return status;
}

static uint64_t snapshot_index(struct world *w, int node) {
  return coracle_raft_snapshot(raft_of(w, node))->index;
}

/* Writes round after round to these documents, all requests of a round at once. */
static void write_rounds(struct world *w, int documents, int rounds, int *number) {
  struct client client;
  const int leader = world_leader(w);
  client_open(&client, w, leader);
  for (int i = 0; i < rounds * documents; i++) {
    char target[60], body[400];
    snprintf(target, sizeof target, "/v1/collections/c/d%d", i % documents);
    snprintf(body, sizeof body, "{\"n\":%d,\"padding\":\"%0*d\"}", ++*number, 200, 0);
    client_ask(&client, "PUT", target, body);
    if (i % documents == documents - 1) WORLD_UNTIL(w, client_answers(&client) == (size_t)i + 1, 2000);
  }
  for (int i = 0; i < rounds * documents; i++) {
    const int status = client_answer(&client, (size_t)i)->status;
    WORLD_CHECK(w, status == 200 || status == 201);
  }
  client_close(&client);
}

static void assert_has_newest(struct world *w, int node, int documents, int number) {
  for (int i = 0; i < documents; i++) {
    char target[60], has[60];
    snprintf(target, sizeof target, "/v1/collections/c/d%d?consistency=stale", i);
    snprintf(has, sizeof has, "\"n\":%d,\"padding", number - documents + 1 + i);
    assert_answer(w, node, "GET", target, NULL, 200, has);
  }
}

/* Nodes 0 and 1 have formed a cluster and compacted their logs; node 2 has not been started. */
static struct world *compacted(uint64_t seed, int documents, int *number) {
  struct world *w = world_of(seed, 3);
  world_start(w, 0);
  world_start(w, 1);
  WORLD_UNTIL(w, world_leader(w) >= 0 && world_is_formed(w), FORM_MS);
  write_rounds(w, documents, 4 * COMPACT_BYTES / 250 / documents + 2, number);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS); /* the learner has got its image */
  WORLD_CHECK(w, snapshot_index(w, 0) > 100 && snapshot_index(w, 1) > 100);
  WORLD_CHECK(w, status_of(w, world_leader(w)).first_index > 100);
  return w;
}

TEST(a_late_node_gets_all_documents) {
  int number = 0;
  struct world *w = compacted(1, 10, &number);
  world_start(w, 2);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  WORLD_CHECK(w, world_has_logged(w, 2, "installed the leader's snapshot of index "));
  WORLD_CHECK(w, snapshot_index(w, 2) > 100);
  assert_has_newest(w, 2, 10, number);
  assert_answer(w, 2, "GET", "/v1/collections", NULL, 200, "\"c\"");
  write_rounds(w, 10, 20, &number); /* it goes on like the others, and compacts its own log */
  WORLD_UNTIL(w, world_is_formed(w), 1000);
  assert_has_newest(w, 2, 10, number);
  WORLD_CHECK(w, status_of(w, 2).log_bytes <= COMPACT_BYTES + 400);
  world_free(w);
}

static uint64_t sent_to_newcomer(struct world *w) {
  const int leader = world_leader(w);
  if (leader < 0) return 0;
  const struct coracle_raft_status status = status_of(w, leader);
  for (size_t i = 0; i < status.peers_n; i++)
    if (status.peers[i].snapshot_index != 0) return status.peers[i].snapshot_bytes;
  return 0;
}

TEST(a_cut_stream_is_gone_on_with) {
  int number = 0;
  struct world *w = compacted(2, 30, &number);
  const int leader = world_leader(w);
  const uint64_t bytes = coracle_raft_snapshot(raft_of(w, leader))->bytes;
  world_start(w, 2);
  uint64_t before = 0;
  for (int cuts = 0; cuts < 3; cuts++) {
    WORLD_UNTIL(w, sent_to_newcomer(w) >= before + 2 * CHUNK_BYTES, FORM_MS);
    WORLD_CHECK(w, sent_to_newcomer(w) < bytes);
    before = sent_to_newcomer(w);
    world_cut(w, leader, 2);
    WORLD_UNTIL(w, sent_to_newcomer(w) == 0, 100);
    WORLD_UNTIL(w, sent_to_newcomer(w) > 0, FORM_MS);
    WORLD_CHECK(w, sent_to_newcomer(w) >= before); /* nothing of it twice */
  }
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  assert_has_newest(w, 2, 30, number);
  world_free(w);
}

TEST(another_leader_takes_over_in_mid_transfer) {
  int number = 0;
  struct world *w = world_of(3, 4);
  for (int i = 0; i < 3; i++) world_start(w, i);
  WORLD_UNTIL(w, world_leader(w) >= 0 && world_is_formed(w), FORM_MS);
  write_rounds(w, 30, 20, &number);
  world_start(w, 3);
  WORLD_UNTIL(w, sent_to_newcomer(w) > 0, FORM_MS);
  world_kill(w, world_leader(w));
  WORLD_UNTIL(w, world_leader(w) >= 0 && world_is_formed(w), RESTART_MS);
  WORLD_CHECK(w, world_has_logged(w, 3, "installed the leader's snapshot of index "));
  assert_has_newest(w, 3, 30, number);
  world_free(w);
}

/* A write to a document that is on its way changes neither the image nor the document there in the end. */
TEST(writes_go_on_meanwhile) {
  int number = 0;
  struct world *w = compacted(4, 30, &number);
  world_start(w, 2);
  WORLD_UNTIL(w, sent_to_newcomer(w) > 0, FORM_MS);
  write_rounds(w, 30, 30, &number);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  assert_has_newest(w, 2, 30, number);
  world_free(w);
}

/* A follower that was away too long is brought back by a snapshot, whatever it has. */
TEST(one_that_was_away_is_brought_back) {
  int number = 0;
  struct world *w = world_of(5, 3);
  world_start_all(w);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  write_rounds(w, 10, 2, &number);
  const int follower = (world_leader(w) + 1) % 3;
  for (int other = 0; other < 3; other++) {
    if (other == follower) continue;
    world_block(w, follower, other, true, true);
    world_block(w, other, follower, true, true);
    world_cut(w, follower, other);
  }
  write_rounds(w, 10, 40, &number);
  world_unblock_all(w);
  WORLD_UNTIL(w, world_is_formed(w), RESTART_MS);
  WORLD_CHECK(w, world_has_logged(w, follower, "installed the leader's snapshot of index "));
  assert_has_newest(w, follower, 10, number);
  world_free(w);
}

/* With disks: the image goes there first, in chunks, and a crash may come between any two of them. */
TEST(a_restart_begins_with_an_image) {
  struct world_options options = small_logs;
  options.durable = true;
  for (options.seed = 7; options.seed < 17; options.seed++) {
    int number = 0;
    struct world *w = world_new_formed(&options);
    for (int crashes = 0; crashes < 3; crashes++) {
      write_rounds(w, 10, 10 + (int)world_dice(w, 30), &number);
      for (int i = 0; i < 3; i++) world_cut_power(w, i);
      world_run(w, 10);
      world_start_all(w);
      WORLD_UNTIL(w, world_is_formed(w), RESTART_MS);
    }
    for (int i = 0; i < 3; i++) {
      WORLD_CHECK(w, w->processes[i].disk.snapshot.index > 100);
      /* It may have yet to hear that the image is there. */
      WORLD_UNTIL(w, snapshot_index(w, i) == w->processes[i].disk.snapshot.index, 100);
      assert_has_newest(w, i, 10, number);
    }
    world_free(w);
  }
}

TEST(one_that_was_wiped_gets_an_image_to_its_disk) {
  struct world_options options = small_logs;
  options.durable = true;
  options.seed = 8;
  int number = 0;
  struct world *w = world_new_formed(&options);
  write_rounds(w, 10, 30, &number);
  const int follower = (world_leader(w) + 1) % 3;
  world_kill(w, follower);
  world_wipe(w, follower);
  world_start(w, follower);
  WORLD_UNTIL(w, world_is_formed(w), RESTART_MS);
  WORLD_CHECK(w, world_has_logged(w, follower, "installed the leader's snapshot of index "));
  world_cut_power(w, follower);
  world_start(w, follower);
  WORLD_UNTIL(w, world_is_formed(w), RESTART_MS);
  assert_has_newest(w, follower, 10, number);
  world_free(w);
}

static bool knows_members(struct world *w, int node) {
  return coracle_raft_latest_configuration(raft_of(w, node))->members_n == 3;
}

/* Across hosts, where a node comes back at its old address and nothing else changes the members. It gives
 * another name, has them with the log, and writes another snapshot: so it can lead again. Alone it says what
 * to do. */
TEST(lost_members_are_asked_for) {
  int number = 0;
  struct world *w = world_new_formed(&(struct world_options){
      .seed = 3, .nodes = 3, .peers = true, .durable = true, .compact_bytes = 4000, .segment_bytes = 4096});
  write_rounds(w, 5, 20, &number);
  const int leader = world_leader(w), follower = (leader + 1) % 3, other = (leader + 2) % 3;
  WORLD_UNTIL(w, status_of(w, follower).first_index > 20, 2000);
  world_run(w, HEARTBEAT_MS); /* for the snapshot to reach the disk */
  world_kill(w, follower);
  WORLD_CHECK(w, world_lose_members(w, follower));
  world_start(w, follower);
  WORLD_UNTIL(w, knows_members(w, follower), 3000);
  WORLD_CHECK(w, world_has_logged(w, leader, "?, http"));
  WORLD_UNTIL(w, !world_lacks_members(w, follower), 3000);
  WORLD_UNTIL(w, world_is_formed(w), 3000);
  assert_has_newest(w, follower, 5, number);
  WORLD_CHECK(w, world_transfer(w, leader, follower));
  WORLD_UNTIL(w, world_leader(w) == follower, 3000);
  WORLD_UNTIL(w, world_is_formed(w), 3000);
  world_run(w, 2 * HEARTBEAT_MS); /* so that its name comes into the log before the next snapshot */

  write_rounds(w, 5, 20, &number);
  for (int i = 0; i < 3; i++) world_kill(w, i);
  WORLD_CHECK(w, world_lose_members(w, follower));
  world_start(w, follower);
  world_run(w, 3000);
  assert_answer(w, follower, "GET", "/readyz", NULL, 503, "has lost the list of members");
  world_start(w, leader);
  world_start(w, other);
  WORLD_UNTIL(w, world_is_formed(w), 6000);
  assert_has_newest(w, follower, 5, number);
  world_free(w);
}

TEST(the_same_seed_is_the_same_run) {
  uint64_t hashes[2];
  for (int i = 0; i < 2; i++) {
    int number = 0;
    struct world *w = compacted(6, 10, &number);
    world_start(w, 2);
    WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
    hashes[i] = world_trace_hash(w);
    world_free(w);
  }
  assert_true(hashes[0] == hashes[1]);
}
