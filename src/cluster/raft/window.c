/* The window of a peer: how many bytes of the log or of a snapshot may be sent and not acknowledged.
 *
 * The options give a base, which suits a short link. A long link holds its rate times its round trip, so the
 * window is wider by twice that product. While the window limits the rate, it therefore grows with each round
 * trip. When the link limits the rate, it stays.
 *
 * Heartbeats measure the round trip. They share the network's queues with the stream, and a time that
 * included those queues would widen the window and so lengthen them, until heartbeats came too late. So a
 * heartbeat behind a busy stream can only shorten the round trip, and a slow line keeps the base window. */
#include "raft/core.h"

#include "base/bytes.h"

enum { QUIET_PART = 8 }; /* of the base window: so little in flight delays no heartbeat much */

void coracle_raft_widen_window(struct coracle_raft *raft, uint64_t extra_bytes_max) {
  raft->extra_window_bytes_max = extra_bytes_max;
}

uint64_t raft_window_bytes(const struct coracle_raft *raft, const struct raft_peer *peer,
                           uint64_t base_bytes) {
  return base_bytes + smaller_of(peer->window.extra_bytes, raft->extra_window_bytes_max);
}

uint64_t raft_bytes_in_flight(const struct coracle_raft *raft, const struct raft_peer *peer) {
  if (!peer->link || peer->state == REPLICATION_PROBE) return 0;
  if (peer->state == REPLICATION_SNAPSHOT) return peer->sending.sent - peer->sending.acknowledged;
  return raft_log_bytes_between(&raft->log, peer->match, peer->next - 1);
}

void raft_window_restart(struct coracle_raft *raft, struct raft_peer *peer) {
  peer->window.extra_bytes = peer->window.acknowledged_bytes = 0;
  peer->window.counted_since_ms = raft->now_ms;
}

void raft_window_heartbeat_sent(struct coracle_raft *raft, struct raft_peer *peer) {
  struct raft_window *window = &peer->window;
  if (window->timed_round != 0) return;
  window->timed_round = raft->round;
  window->timed_since_ms = raft->now_ms;
  window->was_quiet = raft_bytes_in_flight(raft, peer) <= raft->options.inflight_bytes_max / QUIET_PART;
}

void raft_window_heartbeat_answered(struct coracle_raft *raft, struct raft_peer *peer, uint64_t round) {
  struct raft_window *window = &peer->window;
  const uint64_t took_ms = raft->now_ms - window->timed_since_ms;
  if (round == window->timed_round &&
      (window->was_quiet || !window->has_round_trip || took_ms < window->round_trip_ms)) {
    window->round_trip_ms = took_ms;
    window->has_round_trip = true;
  }
  if (round >= window->timed_round) window->timed_round = 0; /* after a later round, the timed one is lost */
}

void raft_window_acknowledged(struct coracle_raft *raft, struct raft_peer *peer, uint64_t bytes) {
  struct raft_window *window = &peer->window;
  const uint64_t counted_ms = raft->now_ms - window->counted_since_ms;
  window->acknowledged_bytes += bytes;
  if (counted_ms == 0 || counted_ms < window->round_trip_ms) return;
  const uint64_t wanted_bytes = 2 * window->acknowledged_bytes * window->round_trip_ms / counted_ms;
  /* It shrinks by half at most, so that one slow sync of the follower costs little. */
  window->extra_bytes = wanted_bytes > window->extra_bytes / 2 ? wanted_bytes : window->extra_bytes / 2;
  window->acknowledged_bytes = 0;
  window->counted_since_ms = raft->now_ms;
}
