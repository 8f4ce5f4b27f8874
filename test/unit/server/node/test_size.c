/* Goal: whoever comes and goes, writes go on. A cluster has as many voters as it is to have; a person can
 * change that, and take out who is gone. */
#include "world_core.h"

#include <stdio.h>

#include "unit.h"

#define SIZE "/v1/cluster/size"
#define MEMBERS "/v1/cluster/members/"

enum { SEEDS = SEEDS_TO_RUN(8), FORM_MS = 3000, LONG_ALONE_MS = 601000 };

static struct world *new_world(uint64_t seed, int nodes) {
  return world_new(&(struct world_options){
      .seed = seed, .nodes = nodes, .durable = true, .one_cluster = true, .untold = true});
}

static void put(struct world *w) {
  const int status = world_status(w, world_leader(w), "PUT", "/v1/collections/c/x", "{}");
  WORLD_CHECK(w, status == 200 || status == 201);
}

static uint32_t voters(struct world *w) {
  struct join_situation s;
  if (world_leader(w) < 0) return 0;
  node_situation(world_node(w, world_leader(w)), &s);
  return coracle_raft_configuration_voters(s.configuration);
}

static bool votes(struct world *w, int node) {
  struct join_situation s;
  node_situation(world_node(w, node), &s);
  return s.member && s.raft.voter;
}

static struct world *three_of(uint64_t seed, int nodes) {
  struct world *w = new_world(seed, nodes);
  for (int i = 0; i < 3; i++) world_start(w, i);
  WORLD_UNTIL(w, voters(w) == 3 && world_is_formed(w), FORM_MS);
  put(w);
  return w;
}

/* Three terminals, with writes in between. */
TEST(three_that_come_one_by_one_vote) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = new_world(seed, 3);
    for (int i = 0; i < 3; i++) {
      world_start(w, i);
      WORLD_UNTIL(w, world_leader(w) >= 0 && world_is_formed(w), FORM_MS);
      put(w);
      world_run(w, 1000 + world_dice(w, 20000));
      assert_int_equal(voters(w), i < 2 ? 1 : 3); /* of two none could be lost */
    }
    world_free(w);
  }
}

static void restart_alone(struct world *w) {
  world_kill(w, 0);
  world_run(w, 100);
  world_start(w, 0);
  WORLD_UNTIL(w, world_leader(w) == 0, FORM_MS);
}

/* The power failed while a cluster was set up, say. */
TEST(a_founder_that_is_started_again_still_waits) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = new_world(seed, 3);
    world_start(w, 0);
    WORLD_UNTIL(w, world_leader(w) == 0, FORM_MS);
    put(w);
    if (seed % 2 == 0) world_start(w, 1);
    world_run(w, world_dice(w, 10000));
    restart_alone(w);
    world_start_all(w);
    WORLD_UNTIL(w, voters(w) == 3 && world_is_formed(w), FORM_MS);
    world_free(w);
  }
}

TEST(visitors_cost_three_voters_nothing) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = three_of(seed, 5);
    for (int i = 3; i < 5; i++) world_start(w, i);
    world_run(w, world_dice(w, 3000));
    for (int i = 3; i < 5; i++) world_kill(w, i);
    world_kill(w, (int)world_dice(w, 3));
    WORLD_UNTIL(w, world_leader(w) >= 0 && world_http_is_open(w, world_leader(w)), FORM_MS);
    put(w);
    world_free(w);
  }
}

TEST(one_node_yesterday_and_three_today_fail_over) {
  struct world *w = new_world(1, 3);
  world_start(w, 0);
  WORLD_UNTIL(w, world_leader(w) == 0, FORM_MS);
  put(w);
  world_kill(w, 0);
  world_run(w, LONG_ALONE_MS);
  world_start(w, 0);
  WORLD_UNTIL(w, world_leader(w) == 0, FORM_MS);
  world_start_all(w);
  WORLD_UNTIL(w, voters(w) == 3 && world_is_formed(w), FORM_MS);
  world_kill(w, 0);
  WORLD_UNTIL(w, world_leader(w) > 0, FORM_MS);
  put(w);
  world_free(w);
}

static bool warns_of_one_vote(struct world *w) {
  struct answer_seen answer = world_ask(w, 0, "GET", "/v1/cluster", NULL, FORM_MS);
  const bool warns =
      strstr((const char *)answer.body.data, "too_few_voters\",\"severity\":\"warning") != NULL;
  answer_close(&answer);
  return warns;
}

/* The node has run alone for long. A restart among its visitors does not let it wait for voters again. */
TEST(visitors_cost_a_single_node_nothing) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = new_world(seed, 3);
    world_start(w, 0);
    WORLD_UNTIL(w, world_leader(w) == 0, FORM_MS);
    put(w);
    world_run(w, LONG_ALONE_MS);
    world_start(w, 1);
    world_run(w, 2000);
    assert_false(warns_of_one_vote(w));
    if (seed % 2 == 0) restart_alone(w);
    world_start(w, 2);
    world_run(w, 5000);
    assert_true(warns_of_one_vote(w));
    assert_int_equal(voters(w), 1);
    assert_answer(w, 0, "GET", "/v1/cluster", NULL, 200, "coracle resize 3");
    for (int i = 0; i < 3; i++)
      assert_true(world_has_logged(w, i, "for ten minutes, so it has 1 voter; run 'coracle resize 3'"));
    if (seed % 3 == 0) {
      assert_answer(w, 0, "PUT", SIZE, "{\"size\":1}", 200, NULL);
      assert_false(warns_of_one_vote(w));
    }
    world_kill(w, 1);
    world_kill(w, 2);
    world_run(w, 2 * ELECTION_TIMEOUT_MS);
    put(w);
    world_free(w);
  }
}

/* A visitor is there and keeps up; but the vote is its successor's. */
TEST(a_successor_gets_its_predecessors_vote) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = three_of(seed, 4);
    world_start(w, 3);
    world_run(w, 1000);
    const int lost = (world_leader(w) + 1) % 3;
    world_kill(w, lost);
    world_wipe(w, lost);
    world_run(w, 2 * ELECTION_TIMEOUT_MS);
    world_start(w, lost);
    WORLD_UNTIL(w, voters(w) == 3 && votes(w, lost), 10000);
    assert_false(votes(w, 3));
    world_free(w);
  }
}

/* All processes may end: what a person has set stays. */
TEST(a_person_sets_the_size) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = three_of(seed, 5);
    world_start(w, 3);
    world_run(w, 1000);
    assert_answer(w, world_leader(w), "PUT", SIZE, "{\"size\":5}", 200, "\"size\":5");
    WORLD_UNTIL(w, voters(w) == 4, FORM_MS);
    for (int i = 0; i < 4; i++) world_kill(w, i);
    world_run(w, 10);
    world_start_all(w);
    WORLD_UNTIL(w, voters(w) == 5 && world_is_formed(w), 10000);
    assert_answer(w, world_leader(w), "PUT", SIZE, "{\"size\":1}", 200, "\"size\":1");
    WORLD_UNTIL(w, voters(w) == 1, FORM_MS);
    put(w);
    world_free(w);
  }
}

TEST(who_is_gone_is_taken_out) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = three_of(seed, 4);
    const int leader = world_leader(w), lost = (leader + 1) % 3, other = (leader + 2) % 3;
    char target[40], remedy[64];
    world_start(w, 3); /* its successor, under another name */
    world_run(w, 1000);
    world_kill(w, lost);
    world_run(w, 3 * ELECTION_TIMEOUT_MS);
    snprintf(target, sizeof target, MEMBERS "%c", 'a' + other);
    assert_answer(w, leader, "DELETE", target, NULL, 409, "no majority");
    snprintf(target, sizeof target, MEMBERS "%c", 'a' + leader);
    assert_answer(w, leader, "DELETE", target, NULL, 409, "to another node first");
    world_run(w, 61000);
    snprintf(remedy, sizeof remedy, "'coracle remove %c' so that a learner can replace it", 'a' + lost);
    assert_answer(w, leader, "GET", "/v1/cluster", NULL, 200, remedy);
    WORLD_CHECK(w, world_has_logged(w, leader, remedy));
    snprintf(target, sizeof target, MEMBERS "%c", 'a' + lost);
    assert_answer(w, leader, "DELETE", target, NULL, 200, "\"members\":");
    WORLD_UNTIL(w, voters(w) == 3 && votes(w, 3), FORM_MS);
    world_start(w, lost);
    WORLD_UNTIL(w, world_has_logged(w, lost, "this node was removed"), FORM_MS + 10 * ELECTION_TIMEOUT_MS);
    put(w);
    world_free(w);
  }
}

/* A program that hangs, say. Voters know each other from the log. */
TEST(a_majority_elects_whoever_has_the_address) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = three_of(seed, 3);
    const int away = (int)world_dice(w, 3);
    world_send_stranger(w);
    for (int i = 0; i < 3; i++) world_kill(w, i);
    world_run(w, 100);
    for (int i = 0; i < 3; i++)
      if (i != away) world_start(w, i);
    WORLD_UNTIL(w, world_leader(w) >= 0 && world_http_is_open(w, world_leader(w)), 5000);
    WORLD_CHECK(w, world_holder(w) < 0);
    put(w);
    world_free(w);
  }
}
