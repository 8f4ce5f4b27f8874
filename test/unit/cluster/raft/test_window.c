/* Goal: the window fills a long link, stays small on a short or slow one, and keeps to its limit.
 *
 * Method: a leader with much to send and one follower exchange their messages in round trips. A trip takes
 * the link's own time, or longer if the link needs longer for the bytes; heartbeats wait in the same queue.
 */
#include "raft_cluster.h"

#include "unit.h"

enum {
  ENTRY = 1000,
  BASE = 4 * ENTRY,
  EXTRA_MAX = 200 * ENTRY,
  TRIP_MS = HEARTBEAT_MS, /* of the long link */
  FAST = 1000000,         /* bytes in a millisecond */
};

static struct cluster *pair(uint32_t extra_bytes_max) {
  return cluster_with(2, &(struct cluster_options){.seed = 1,
                                                   .append_bytes_max = ENTRY,
                                                   .inflight_bytes_max = BASE,
                                                   .extra_window_bytes_max = extra_bytes_max});
}

static uint64_t bytes_underway(const struct cluster *c) {
  const struct letters *letters = &c->streams[0]->to[AT_FOLLOWER];
  uint64_t bytes = 0;
  for (size_t i = 0; i < letters->n; i++) {
    const struct coracle_raft_message *message = &letters->at[i]->message;
    bytes += message->type == CORACLE_RAFT_SNAPSHOT ? message->snapshot.n : message->append.entries_n * ENTRY;
  }
  return bytes;
}

/* Returns the bytes that the trip has carried to the follower. */
static uint64_t trip(struct cluster *c, uint64_t own_ms, uint64_t bytes_per_ms) {
  struct stream *stream = c->streams[0];
  while (cluster_answer_chunk(c, 1)) continue;
  assert_int_equal(cluster_timeout(c, 1), 0);
  const uint64_t bytes = bytes_underway(c);
  const uint64_t begin_ms = c->now_ms,
                 trip_ms = bytes / bytes_per_ms > own_ms ? bytes / bytes_per_ms : own_ms;
  while (stream->to[AT_FOLLOWER].n > 0) cluster_deliver_stream(c, stream, AT_FOLLOWER);
  cluster_sync(c, 2);
  for (size_t i = 1, n = stream->to[AT_LEADER].n; i <= n; i++) {
    c->now_ms = begin_ms + trip_ms * i / n;
    cluster_deliver_stream(c, stream, AT_LEADER);
  }
  c->now_ms = begin_ms + trip_ms;
  while (c->datagrams.n > 0) cluster_deliver_datagram(c, 0, false);
  assert_true(leads(c, 1));
  return bytes;
}

static void idle(struct cluster *c, uint64_t own_ms) {
  const uint64_t end_ms = c->now_ms + 3 * HEARTBEAT_MS;
  while (trip(c, own_ms, FAST) > 0 || c->now_ms < end_ms) continue;
}

/* Returns the bytes in flight after so many trips under full load. */
static uint64_t load(struct cluster *c, int trips, uint64_t own_ms, uint64_t bytes_per_ms) {
  for (int i = 0; i < trips; i++) {
    while (status_of(c, 1)->uncommitted_bytes < 3 * bytes_underway(c) + 2 * BASE)
      assert_int_equal(cluster_propose(c, 1, ENTRY), 0);
    cluster_sync(c, 1);
    trip(c, own_ms, bytes_per_ms);
  }
  return bytes_underway(c);
}

TEST(it_grows_to_its_limit_on_a_long_fast_link) {
  struct cluster *c = pair(EXTRA_MAX);
  idle(c, TRIP_MS);
  assert_int_equal(load(c, 10, TRIP_MS, FAST), BASE + EXTRA_MAX);
  coracle_raft_widen_window(cluster_server(c, 1)->raft, 10 * ENTRY); /* memory has run short */
  assert_int_equal(load(c, 1, TRIP_MS, FAST), BASE + 10 * ENTRY);
  cluster_free(c);
}

TEST(it_is_fixed_unless_the_application_allows_more) {
  struct cluster *c = pair(0);
  idle(c, TRIP_MS);
  assert_int_equal(load(c, 10, TRIP_MS, FAST), BASE);
  cluster_free(c);
}

TEST(it_follows_the_rate_of_the_link) {
  struct cluster *c = pair(EXTRA_MAX);
  idle(c, TRIP_MS);
  for (uint64_t rate = 800; rate >= 200; rate /= 2) {
    const uint64_t wanted = BASE + 2 * rate * TRIP_MS;
    assert_in_range(load(c, 12, TRIP_MS, rate), wanted - 2 * ENTRY, wanted + 2 * ENTRY);
  }
  cluster_free(c);
}

/* The base window alone makes heartbeats wait 200 ms on this line. */
TEST(a_queue_is_not_taken_for_a_long_link) {
  struct cluster *c = pair(EXTRA_MAX);
  idle(c, 1);
  assert_in_range(load(c, 30, 1, BASE / 200), BASE, BASE + ENTRY);
  cluster_free(c);
}

TEST(it_notices_a_changed_route) {
  struct cluster *c = pair(EXTRA_MAX);
  idle(c, 1);
  idle(c, TRIP_MS);
  assert_int_equal(load(c, 10, TRIP_MS, FAST), BASE + EXTRA_MAX);
  idle(c, 1);
  assert_in_range(load(c, 20, 1, BASE / 200), BASE, BASE + ENTRY);
  cluster_free(c);
}

TEST(a_lost_heartbeat_does_not_end_the_timing) {
  struct cluster *c = pair(EXTRA_MAX);
  idle(c, 1);
  c->now_ms += HEARTBEAT_MS;
  assert_int_equal(cluster_timeout(c, 1), 0);
  cluster_drop(c, 1, 2, CORACLE_RAFT_HEARTBEAT);
  idle(c, TRIP_MS);
  assert_int_equal(load(c, 10, TRIP_MS, FAST), BASE + EXTRA_MAX);
  cluster_free(c);
}

TEST(it_grows_for_a_snapshot_too) {
  enum { CHUNK = 10 };
  struct cluster *c = cluster_with(3, &(struct cluster_options){.seed = 1,
                                                                .trailing_bytes = 1,
                                                                .chunk_bytes_max = CHUNK,
                                                                .image_bytes_max = 100000,
                                                                .extra_window_bytes_max = 50 * CHUNK});
  uint64_t most = 0;
  cluster_block(c, 1, 2, true);
  for (int i = 0; i < 3; i++) assert_int_equal(cluster_propose(c, 1, ENTRY), 0);
  cluster_run(c, HEARTBEAT_MS);
  assert_int_equal(cluster_snapshot(c, 1), 0);
  cluster_isolate(c, 3);
  cluster_settle(c);
  cluster_block(c, 1, 2, false);
  cluster_sweep_streams(c);
  cluster_open(c, 1, 2);
  while (c->installations == 0) {
    const uint64_t bytes = trip(c, TRIP_MS, FAST);
    if (bytes > most) most = bytes;
  }
  assert_int_equal(most, (4 + 50) * CHUNK);
  cluster_free(c);
}

/* Follower 2 reads nothing, and has clients that wait. */
TEST(nothing_piles_up_behind_a_closed_window) {
  struct cluster *c = cluster_with(3, &(struct cluster_options){.seed = 1, .inflight_bytes_max = BASE});
  const struct stream *stalled = c->streams[c->streams[0]->follower == 2 ? 0 : 1];
  coracle_raft_announce_at_once(cluster_server(c, 1)->raft, 2, true);
  for (int i = 0; i < 50; i++) {
    assert_int_equal(cluster_propose(c, 1, ENTRY), 0);
    cluster_sync(c, 1);
    while (cluster_find(c, 1, 3, CORACLE_RAFT_APPEND) != NULL) cluster_deliver(c, 1, 3, CORACLE_RAFT_APPEND);
    cluster_sync(c, 3);
    while (cluster_find(c, 3, 1, CORACLE_RAFT_APPEND_REPLY) != NULL)
      cluster_deliver(c, 3, 1, CORACLE_RAFT_APPEND_REPLY);
    assert_int_equal(status_of(c, 1)->commit_index, status_of(c, 1)->last_index);
  }
  assert_int_equal(stalled->to[AT_FOLLOWER].n,
                   2 * BASE / ENTRY); /* each entry, and the notice of its commit */
  cluster_free(c);
}
