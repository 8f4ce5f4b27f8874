/* Goal: the log names requests that took far too long, with what they waited for, a few a minute; a healthy
 * node names none, however slow its disk is. What GET /metrics counts never goes down while the process
 * lives, whatever becomes of the node. */
#include "world.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/internal.h"
#include "unit.h"

#define DOCUMENT "/v1/collections/c/x"
#define PUT_TOOK "PUT /v1/collections/{collection}/{id} took "

enum { FORM_MS = 3000 };

static struct world *formed(struct world_options options) {
  struct world *w = world_new(&options);
  world_start_all(w);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  assert_answer(w, world_leader(w), "PUT", DOCUMENT, "{}", 201, NULL);
  return w;
}

/* The value in the line that begins with the name and its labels. */
static uint64_t metric(struct world *w, int node, const char *name) {
  char begin[128];
  struct answer_seen answer = world_ask(w, node, "GET", "/metrics", NULL, 1000);
  const int n = snprintf(begin, sizeof begin, "\n%s ", name);
  const char *line = strstr((const char *)answer.body.data, begin);
  if (line == NULL) world_fail(w, "there is no metric %s", name);
  const uint64_t value = strtoull(line + n, NULL, 10);
  answer_close(&answer);
  return value;
}

/* ---- The log ---- */

TEST(a_slow_disk_is_healthy) {
  struct world *w = formed((struct world_options){.seed = 1, .nodes = 3, .durable = true, .disk_us = 200000});
  for (int i = 0; i < 10; i++) assert_answer(w, world_leader(w), "PUT", DOCUMENT, "{}", 200, NULL);
  for (int i = 0; i < 3; i++) WORLD_CHECK(w, !world_has_logged(w, i, " took "));
  world_free(w);
}

TEST(who_waits_for_disks_is_named) {
  enum { CLIENTS = 8, HANG_MS = 2500 };
  struct world *w = formed((struct world_options){.seed = 2, .nodes = 3, .durable = true});
  const int leader = world_leader(w);
  struct client clients[CLIENTS];
  for (int i = 0; i < 3; i++)
    if (i != leader) world_hang_disk(w, i, HANG_MS);
  for (int i = 0; i < CLIENTS; i++) {
    client_open(&clients[i], w, leader);
    client_ask(&clients[i], "PUT", DOCUMENT, "{}");
  }
  for (int i = 0; i < CLIENTS; i++) WORLD_UNTIL(w, client_answers(&clients[i]) == 1, 2 * HANG_MS);
  WORLD_UNTIL(w, world_has_logged(w, leader, PUT_TOOK "2"), 10);
  WORLD_CHECK(w,
              world_has_logged(w, leader,
                               "ms, with status 200: a majority of the voters had stored the write after 2"));
  WORLD_CHECK(w, world_has_logged(w, leader, "and this node's own disk had stored it after "));
  WORLD_CHECK(w, !world_has_logged(w, leader, "more requests"));
  world_run(w, 61000);
  WORLD_CHECK(w, world_has_logged(w, leader, "3 more requests took longer than 2000 ms within a minute"));
  for (int i = 0; i < CLIENTS; i++) client_close(&clients[i]);
  world_free(w);
}

TEST(who_waits_for_a_leader_is_named) {
  struct world *w = formed((struct world_options){.seed = 3, .nodes = 3});
  const int leader = world_leader(w), survivor = (leader + 1) % 3;
  world_kill(w, leader);
  world_kill(w, (leader + 2) % 3);
  world_run(w, 20); /* it has lost its leader by then */
  struct answer_seen answer = world_ask(w, survivor, "PUT", DOCUMENT "?wait_ms=3000", "{}", 4000);
  assert_int_equal(answer.status, 503);
  answer_close(&answer);
  WORLD_UNTIL(w, world_has_logged(w, survivor, PUT_TOOK "3"), 10);
  WORLD_CHECK(w, world_has_logged(w, survivor, "ms, with status 503: it waited 3"));
  WORLD_CHECK(w, world_has_logged(w, survivor, " ms for a leader"));
  assert_int_equal(metric(w, survivor, "coracle_proposals_failed_total"), 1);
  assert_int_equal(metric(w, survivor, "coracle_has_leader"), 0);
  world_free(w);
}

/* ---- GET /metrics ---- */

TEST(the_log_is_counted) {
  struct world *w = formed((struct world_options){.seed = 4, .nodes = 3, .durable = true});
  const int leader = world_leader(w);
  struct client client;
  const uint64_t committed = metric(w, leader, "coracle_proposals_committed_total"),
                 timed = metric(w, leader, "coracle_commit_duration_seconds_count");
  for (int i = 0; i < 3; i++)
    if (i != leader) world_hang_disk(w, i, 300);
  client_open(&client, w, leader);
  client_ask(&client, "PUT", DOCUMENT, "{}");
  world_run(w, 100);
  assert_int_equal(metric(w, leader, "coracle_proposals_pending"), 1);
  WORLD_UNTIL(w, client_answers(&client) == 1, 1000);
  assert_int_equal(metric(w, leader, "coracle_proposals_pending"), 0);
  assert_int_equal(metric(w, leader, "coracle_proposals_committed_total"), committed + 1);
  assert_int_equal(metric(w, leader, "coracle_proposals_applied_total"), committed + 1);
  assert_int_equal(metric(w, leader, "coracle_commit_duration_seconds_count"), timed + 1);
  assert_int_equal(metric(w, leader, "coracle_commit_duration_seconds_bucket{le=\"0.064\"}"), timed);
  client_close(&client);
  world_free(w);
}

/* Two nodes that did not know of each other have founded a cluster each: one of them starts afresh. */
TEST(counters_outlive_an_identity) {
  static const char *const counters[] = {
      "coracle_proposals_committed_total", "coracle_proposals_applied_total",
      "coracle_leader_changes_seen_total", "coracle_commit_duration_seconds_count"};
  enum { COUNTERS = sizeof counters / sizeof *counters };
  uint64_t before[COUNTERS];
  struct world *w =
      world_new(&(struct world_options){.seed = 29, .nodes = 2, .durable = true, .untold = true});
  world_start(w, 0);
  WORLD_UNTIL(w, world_leader(w) == 0, 1000);
  world_run(w, 100);
  world_kill(w, 0);
  world_run(w, 10);
  world_start(w, 1);
  WORLD_UNTIL(w, world_leader(w) == 1, 1000);
  world_run(w, 100);
  world_start(w, 0);
  for (size_t i = 0; i < COUNTERS; i++) before[i] = metric(w, 0, counters[i]);
  assert_true(before[0] > 0);
  WORLD_UNTIL(w, world_has_event(w, 0, EVENT_LEFT_CLUSTER), 1000);
  for (int round = 0; round < 50; round++) {
    for (size_t i = 0; i < COUNTERS; i++) {
      const uint64_t now = metric(w, 0, counters[i]);
      WORLD_CHECK(w, now >= before[i]);
      before[i] = now;
    }
    world_run(w, 20);
  }
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  world_free(w);
}

TEST(the_connection_limit_falls_and_rises_with_the_free_memory) {
  enum { MIB = 1024 * 1024, GIB = 1024 * MIB };
  struct world *w = formed((struct world_options){.seed = 1, .nodes = 1, .connections_max = 2000});
  connections_limit_memory(world_node(w, 0)->connections, GIB, MIB);
  assert_int_equal(metric(w, 0, "coracle_connections_limit"), 128);
  connections_limit_memory(world_node(w, 0)->connections, GIB, GIB);
  assert_int_equal(metric(w, 0, "coracle_connections_limit"), 2000);
  world_free(w);
}
