/* Goal: the nodes tell an election as it happened, whatever level their logs have: who asked, who voted for
 * whom, who leads, who is lost. Whole nodes in the world of test/sim/world.h. */
#include "world_core.h"

#include <stdio.h>

#include <jansson.h>

#include "unit.h"

enum { FORM_MS = 3000 };

static json_t *names_seen; /* the names of all events that the tests have read, as keys */

static json_t *events_of(struct world *w, int node, json_int_t after) {
  char target[64];
  snprintf(target, sizeof target, "/v1/cluster/events?after=%lld", (long long)after);
  struct answer_seen answer = world_ask(w, node, "GET", target, NULL, 1000);
  WORLD_CHECK(w, answer.status == 200);
  json_t *root = json_loadb((const char *)answer.body.data, answer.body.n, 0, NULL);
  json_t *events = json_incref(json_object_get(root, "events"));
  if (names_seen == NULL) names_seen = json_object();
  for (size_t i = 0; i < json_array_size(events); i++)
    json_object_set(names_seen, json_string_value(json_object_get(json_array_get(events, i), "name")),
                    json_true());
  json_decref(root);
  answer_close(&answer);
  return events;
}

static json_int_t last_number(const json_t *events) {
  return json_integer_value(json_object_get(json_array_get(events, json_array_size(events) - 1), "number"));
}

/* Where the event stands, -1: nowhere. `peer` and `term`: 0 for any. */
static int find(const json_t *events, const char *name, char peer, json_int_t term) {
  size_t i;
  const json_t *event;
  json_array_foreach(events, i, event) {
    const char *its_peer = json_string_value(json_object_get(event, "peer"));
    if (strcmp(json_string_value(json_object_get(event, "name")), name) != 0) continue;
    if (peer != 0 && (its_peer == NULL || its_peer[0] != peer)) continue;
    if (term == 0 || json_integer_value(json_object_get(event, "term")) == term) return (int)i;
  }
  return -1;
}

TEST(the_eight_steps) {
  struct world *w = world_new_formed(&(struct world_options){.seed = 1, .nodes = 3});
  const int leader = world_leader(w);
  json_t *founder = events_of(w, leader, 0), *follower = events_of(w, (leader + 1) % 3, 0);
  for (int step = 1, before = -1; step <= 8; step++) {
    char name[16];
    snprintf(name, sizeof name, "step_%d", step);
    const int at = find(follower, name, step >= 5 && step <= 7 ? (char)('a' + leader) : 0, 0);
    if (step == 2) continue; /* the founder's */
    WORLD_CHECK(w, at > before);
    before = at;
  }
  WORLD_CHECK(w, find(founder, "step_2", 0, 0) >= 0 && find(founder, "leading", 0, 1) >= 0);
  WORLD_CHECK(w, find(follower, "following", (char)('a' + leader), 1) >= 0);
  for (int i = 0; i < 3; i++) WORLD_CHECK(w, !world_has_warned(w, i));
  json_decref(founder);
  json_decref(follower);
  world_free(w);
}

TEST(the_leader_dies) {
  struct world *w = world_new(&(struct world_options){.seed = 2, .nodes = 3, .durable = true});
  json_int_t seen[3];
  world_start_all(w);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  const int before = world_leader(w);
  for (int i = 0; i < 3; i++) {
    json_t *events = events_of(w, i, 0);
    seen[i] = last_number(events);
    json_decref(events);
  }
  world_kill(w, before);
  WORLD_UNTIL(w, world_leader(w) >= 0 && world_leader(w) != before, FORM_MS);
  world_run(w, 1000);
  const int leader = world_leader(w), other = 3 - before - leader;
  json_t *of_leader = events_of(w, leader, seen[leader]), *of_other = events_of(w, other, seen[other]);
  WORLD_CHECK(w, find(of_leader, "members", 0, 0) < 0); /* which were before */
  const int asked = find(of_leader, "candidate", 0, 2),
            vote = find(of_leader, "got_vote", (char)('a' + other), 2);
  WORLD_CHECK(w, find(of_leader, "pre_vote", 0, 2) >= 0 && find(of_leader, "pre_vote", 0, 2) < asked);
  WORLD_CHECK(w, asked < vote && vote < find(of_leader, "leading", 0, 2));
  WORLD_CHECK(w, find(of_other, "voted", (char)('a' + leader), 2) >= 0);
  WORLD_CHECK(w, find(of_other, "following", (char)('a' + leader), 2) >= 0);
  json_decref(of_leader);
  json_decref(of_other);
  world_start(w, before);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  world_run(w, 1000);
  of_leader = events_of(w, leader, seen[leader]);
  WORLD_CHECK(w, find(of_leader, "back", (char)('a' + before), 0) >= 0);
  json_decref(of_leader);
  world_free(w);
}

/* One that is cut off asks again and again: that is told once, and leaves what was before in its place. */
TEST(no_majority_for_long) {
  struct world *w = world_new_formed(&(struct world_options){.seed = 3, .nodes = 3, .durable = true});
  const int leader = world_leader(w), left = (leader + 1) % 3;
  world_kill(w, leader);
  world_kill(w, (leader + 2) % 3);
  world_run(w, 60 * 1000);
  json_t *events = events_of(w, left, 0);
  size_t asked = 0, i;
  const json_t *event;
  json_array_foreach(events, i, event) {
    asked += strcmp(json_string_value(json_object_get(event, "name")), "pre_vote") == 0;
  }
  WORLD_CHECK(w, asked == 1 && json_array_size(events) <= 64);
  WORLD_CHECK(w, find(events, "leaderless", 0, 0) >= 0 && find(events, "following", 0, 1) >= 0);
  json_decref(events);
  world_free(w);
}

static void wait_for_event(struct world *w, int node, enum event_kind kind) {
  WORLD_UNTIL(w, world_has_event(w, node, kind), FORM_MS);
  json_decref(events_of(w, node, 0));
}

/* Provokes the kinds that the tests above do not, and compares all that were seen with the released names. */
TEST(every_kind_is_produced) {
  static const char *const released[] = {
      "step_1",   "step_2",  "step_3",    "step_4",       "step_5",     "step_6",
      "step_7",   "step_8",  "pre_vote",  "candidate",    "voted",      "refused_vote",
      "got_vote", "leading", "following", "stepped_down", "hands_over", "leaderless",
      "members",  "lost",    "back",      "afresh",       "stopping"};
  struct world *w = world_new_formed(&(struct world_options){.seed = 4, .nodes = 3, .durable = true});
  world_run(w, 1000);
  const int first = world_leader(w);
  world_limit_memory(w, first, 5);
  wait_for_event(w, first, EVENT_STEPPED_DOWN);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  world_run(w, 1000);
  const int second = world_leader(w);
  world_kill(w, first);
  wait_for_event(w, second, EVENT_FOLLOWER_LOST);
  world_terminate(w, second);
  wait_for_event(w, second, EVENT_STOPPING);
  world_free(w);

  /* Two nodes found a cluster each, and the first abandons its own. */
  w = world_new(&(struct world_options){.seed = 29, .nodes = 2, .durable = true, .untold = true});
  for (int node = 0; node < 2; node++) {
    world_start(w, node);
    wait_for_event(w, node, EVENT_LEADING);
    world_run(w, 100);
    if (node == 0) world_kill(w, 0);
    world_run(w, 10);
  }
  world_start(w, 0);
  wait_for_event(w, 0, EVENT_LEFT_CLUSTER);
  world_free(w);

  /* After a restart of all nodes, two campaign at once in some seed, and each denies its vote to the other.
   */
  for (uint64_t seed = 1; seed <= 200 && json_object_get(names_seen, "refused_vote") == NULL; seed++) {
    w = world_new_formed(&(struct world_options){.seed = seed, .nodes = 5, .durable = true, .peers = true});
    for (int i = 0; i < 5; i++) world_kill(w, i);
    world_start_all(w);
    world_run(w, 1000);
    for (int i = 0; i < 5; i++) json_decref(events_of(w, i, 0));
    world_free(w);
  }
  assert_int_equal(sizeof released / sizeof *released, EVENT_KINDS_COUNT - 1);
  for (size_t i = 0; i < EVENT_KINDS_COUNT - 1; i++)
    if (json_object_get(names_seen, released[i]) == NULL) fail_msg("no event is named %s", released[i]);
}
