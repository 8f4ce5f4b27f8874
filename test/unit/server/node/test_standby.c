/* Goal: a standby gets everything and never a vote, no write depends on it, and a cluster that cannot have
 * one says why. The world checks after every turn that it does not vote or lead. */
#include "world_core.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/internal.h"
#include "node_look.h"
#include "peers/internal.h"
#include "unit.h"

enum { SEEDS = SEEDS_TO_RUN(2), FORM_MS = 5000, STANDBY = 3 };

/* Three voters, on one host for odd seeds. The standby is not started. */
static struct world *voters_of(struct world_options options) {
  options.nodes = STANDBY + 1;
  options.durable = options.has_standby = options.one_cluster = true;
  options.peers = options.seed % 2 == 0;
  if (options.compact_bytes == 0) options.compact_bytes = 4000;
  struct world *w = world_new(&options);
  for (int i = 0; i < STANDBY; i++) world_start(w, i);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  return w;
}

static void add_standby(struct world *w) {
  world_start(w, STANDBY);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
}

static struct join_situation situation_of(struct world *w, int node) {
  struct join_situation s;
  node_situation(world_node(w, node), &s);
  return s;
}

static uint32_t voters(struct world *w) {
  const int leader = world_leader(w);
  return leader < 0 ? 0 : coracle_raft_configuration_voters(situation_of(w, leader).configuration);
}

/* Returns how long the writes took. */
static uint64_t write_some(struct world *w, int n) {
  char body[256];
  const uint64_t begin_ms = world_now_ms(w);
  for (int i = 0; i < n; i++) {
    snprintf(body, sizeof body, "{\"text\":\"%0200d\"}", i);
    WORLD_CHECK(w, world_status(w, world_leader(w), "PUT", "/v1/collections/c/x", body) / 100 == 2);
  }
  return world_now_ms(w) - begin_ms;
}

static uint64_t lag_ms(struct world *w, int node) {
  struct answer_seen answer = world_ask(w, node, "GET", "/v1/cluster", NULL, 1000);
  const char *field = strstr((const char *)answer.body.data, "\"lag_ms\":");
  WORLD_CHECK(w, field != NULL && strncmp(field, "\"lag_ms\":null", 13) != 0);
  const uint64_t ms = strtoull(strchr(field, ':') + 1, NULL, 10);
  answer_close(&answer);
  return ms;
}

static void assert_cluster_says(struct world *w, const char *text) {
  assert_answer(w, world_leader(w), "GET", "/v1/cluster", NULL, 200, text);
}

/* ---- Votes ---- */

TEST(it_fills_no_vacancy) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = voters_of((struct world_options){.seed = seed});
    add_standby(w);
    assert_answer(w, world_leader(w), "PUT", "/v1/cluster/size", "{\"size\":5}", 200, "Start 2 more nodes");
    world_run(w, 2000);

    write_some(w, 60); /* after this restart, only snapshots say who is a standby */
    world_run(w, 100); /* for the snapshots to reach the disks */
    for (int i = 0; i <= STANDBY; i++) world_kill(w, i);
    world_start_all(w);
    WORLD_UNTIL(w, world_leader(w) >= 0, FORM_MS);
    assert_true(situation_of(w, world_leader(w)).raft.first_index >
                situation_of(w, world_leader(w)).raft.configuration_index);
    WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
    assert_true(world_remove(w, world_leader(w), world_leader(w)));
    world_run(w, 3000);
    assert_int_equal(voters(w), 2);

    assert_answer(w, world_leader(w), "PUT", "/v1/cluster/size", "{\"size\":1}", 200, NULL);
    WORLD_UNTIL(w, voters(w) == 1, FORM_MS);
    assert_answer(w, world_leader(w), "PUT", "/v1/cluster/size", "{\"size\":3}", 200, NULL);
    world_run(w, 3000);
    assert_int_equal(voters(w), 1); /* a sole voter waits for two learners, and the standby is not one */
    assert_cluster_says(w, "as soon as 1 more node is running");
    world_free(w);
  }
}

TEST(alone_it_creates_no_cluster) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = world_new(&(struct world_options){
        .seed = seed, .nodes = 1, .durable = true, .has_standby = true, .peers = seed % 2 == 0});
    world_start(w, 0);
    world_run(w, 5000);
    assert_false(node_is_member(world_node(w, 0)));
    assert_answer(w, 0, "GET", "/readyz", NULL, 503, "a standby, which never creates a cluster");
    world_free(w);
  }
}

/* ---- Trouble ---- */

enum trouble { FROZEN, DISK_FULL, DISK_HANGS, NO_MEMORY, SLOW_LINK, TROUBLES_N };

static void set_trouble(struct world *w, enum trouble trouble, bool is_on) {
  if (trouble == FROZEN) (is_on ? world_pause : world_resume)(w, STANDBY);
  if (trouble == DISK_FULL) world_limit_disk(w, STANDBY, is_on ? 0 : UINT64_MAX);
  if (trouble == DISK_HANGS && is_on) world_hang_disk(w, STANDBY, 60000);
  if (trouble == DISK_HANGS && !is_on) world_heal_disks(w);
  if (trouble == NO_MEMORY) world_limit_memory(w, STANDBY, is_on ? 1 : 32);
  if (trouble == SLOW_LINK) world_limit_link(w, world_leader(w), STANDBY, is_on ? 2000 : 0);
}

/* A voter is down too, so the leader would notice if it counted on the standby. The times of the disks vary.
 */
TEST(no_write_waits_for_it) {
  enum { WRITES = 150 };
  for (enum trouble trouble = 0; trouble < TROUBLES_N; trouble++) {
    struct world *w = voters_of((struct world_options){.seed = 1 + trouble});
    const int leader = world_leader(w), down = (leader + 1) % STANDBY;
    add_standby(w);
    world_kill(w, down);
    world_run(w, 2 * ELECTION_TIMEOUT_MS);
    const uint64_t usual_ms = write_some(w, WRITES);
    set_trouble(w, trouble, true);
    assert_in_range(write_some(w, WRITES), 0, 2 * usual_ms);
    world_run(w, 6000);
    assert_in_range(write_some(w, WRITES), 0, 2 * usual_ms);
    assert_int_equal(world_leader(w), leader);

    set_trouble(w, trouble, false);
    world_start(w, down);
    WORLD_UNTIL(w, world_is_formed(w), 60000);
    if (trouble == FROZEN) assert_true(world_has_logged(w, STANDBY, "installed the leader's snapshot"));
    world_free(w);
  }
}

/* For another follower without memory, the leader would replace its log as soon as the data shrinks. */
TEST(it_causes_no_extra_snapshot) {
  struct world *w = voters_of((struct world_options){.seed = 1});
  const int leader = world_leader(w);
  const struct replica *replica = node_replica(world_node(w, leader));
  add_standby(w);
  write_some(w, 1);
  world_run(w, HEARTBEAT_MS);
  process_step(w, STANDBY, (struct node_event){.type = NODE_MEMORY, .max_bytes = 32000, .left_bytes = 0});
  process_poke(w, STANDBY);
  assert_answer(w, leader, "DELETE", "/v1/collections/c/x", NULL, 204, NULL);
  world_run(w, 12000);
  assert_int_equal(replica_discarded_index(replica), 0);
  assert_cluster_says(w, "Standby d is short of memory. Give the process more memory.");
  assert_answer(w, STANDBY, "GET", "/v1/collections/c/x?consistency=stale", NULL, 200, NULL);

  write_some(w, 40);
  WORLD_UNTIL(w, world_has_logged(w, leader, "the standby ran out of memory"), FORM_MS);
  world_limit_memory(w, STANDBY, 31);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  world_free(w);
}

static size_t unread_bytes(struct world *w) {
  struct peers *peers = world_node(w, world_leader(w))->peers;
  const struct link *link = link_find(peers, w->processes[STANDBY].id, STREAM_FOLLOWER);
  WORLD_CHECK(w, link != NULL);
  return link->stream->undrained_bytes;
}

/* After each of these writes the cluster is idle, so the leader sends the hash of its store. */
TEST(nothing_piles_up_for_it_while_it_is_full) {
  static char body[60000];
  snprintf(body, sizeof body, "{\"text\":\"%0*d\"}", (int)sizeof body - 20, 0);
  struct world *w = voters_of((struct world_options){.seed = 1, .compact_bytes = 1 << 26});
  add_standby(w);
  process_step(w, STANDBY, (struct node_event){.type = NODE_MEMORY, .max_bytes = 32000, .left_bytes = 0});
  process_poke(w, STANDBY);
  for (int i = 0; i < 200; i++) {
    WORLD_CHECK(w, world_status(w, world_leader(w), "PUT", "/v1/collections/c/x", body) / 100 == 2);
    if (unread_bytes(w) > 2 * sizeof body) break;
  }
  world_run(w, 3000);
  const size_t before = unread_bytes(w);
  assert_true(before > 2 * sizeof body);
  for (int i = 0; i < 10; i++) {
    write_some(w, 1);
    world_run(w, 1500);
  }
  assert_int_equal(unread_bytes(w), before);
  world_free(w);
}

/* 'coracle forget' asks each member that the leader lists. */
TEST(a_forget_is_not_done_until_it_has_forgotten) {
  struct world *w = voters_of((struct world_options){.seed = 1});
  const int leader = world_leader(w);
  add_standby(w);
  write_some(w, 1);
  world_kill(w, STANDBY);
  assert_answer(w, leader, "POST", "/v1/cluster/forget", NULL, 202, NULL);
  const uint64_t revision = store_forget_revision(replica_store(node_replica(world_node(w, leader))));
  WORLD_UNTIL(w, node_forgotten(world_node(w, leader)) == revision, FORM_MS);
  assert_cluster_says(w, "\"name\":\"d\"");

  set_trouble(w, DISK_FULL, true);
  world_start(w, STANDBY);
  world_run(w, FORM_MS);
  assert_true(node_forgotten(world_node(w, STANDBY)) < revision);
  set_trouble(w, DISK_FULL, false);
  WORLD_UNTIL(w, node_forgotten(world_node(w, STANDBY)) == revision, 60000);
  assert_answer(w, STANDBY, "GET", "/v1/cluster", NULL, 200, "\"done\":true");
  world_free(w);
}

TEST(its_lag_is_the_age_of_the_oldest_write_that_it_lacks) {
  struct world *w = voters_of((struct world_options){.seed = 1});
  const int leader = world_leader(w);
  add_standby(w);
  for (int i = 0; i < STANDBY; i++) world_block(w, i, STANDBY, true, true);
  world_run(w, 3000);
  assert_int_equal(lag_ms(w, leader), 0);
  assert_in_range(lag_ms(w, STANDBY), 3000, 3200); /* it cannot know that nothing was written */
  assert_cluster_says(w, "\"standby_behind\",\"severity\":\"info\"");

  for (int i = 0; i < 61; i++) {
    write_some(w, 1);
    world_run(w, 1000);
  }
  assert_in_range(lag_ms(w, leader), 60900, 61500);
  assert_cluster_says(w, "\"standby_behind\",\"severity\":\"warning\"");
  world_unblock_all(w);
  WORLD_UNTIL(w, world_is_formed(w), 60000);
  world_run(w, 2 * HEARTBEAT_MS);
  assert_int_equal(lag_ms(w, leader), 0);
  assert_in_range(lag_ms(w, STANDBY), 0, HEARTBEAT_MS + 1);
  world_free(w);
}

/* ---- Refusals ---- */

static void wait_refused(struct world *w, const char *why) {
  WORLD_UNTIL(w, world_has_logged(w, STANDBY, why), FORM_MS);
  world_run(w, 2 * ELECTION_TIMEOUT_MS);
  assert_int_equal(situation_of(w, STANDBY).raft.last_index, 0);
  assert_answer(w, STANDBY, "GET", "/readyz", NULL, 503, why);
}

TEST(it_is_not_one_of_the_first_voters) {
  struct world *w = world_new(
      &(struct world_options){.seed = 1, .nodes = 4, .durable = true, .has_standby = true, .expect = 3});
  world_start(w, 0);
  world_start(w, 1);
  world_start(w, STANDBY);
  wait_refused(w, "the cluster accepts no writes yet");
  world_start(w, 2);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  world_free(w);
}

/* Starts the last node of four with the other option. */
static void start_in_other_role(struct world *w) {
  w->options.has_standby = !w->options.has_standby;
  world_start(w, STANDBY);
}

TEST(it_does_not_replace_a_voter) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    const bool is_listed = seed % 2 == 0;
    struct world *w = world_new_formed(
        &(struct world_options){.seed = seed, .nodes = 4, .expect = 4, .durable = true, .peers = is_listed});
    world_kill(w, STANDBY);
    world_wipe(w, STANDBY);
    start_in_other_role(w);
    wait_refused(w, is_listed ? "--peers lists this standby" : "cannot replace the voter d");
    assert_int_equal(voters(w), 4);
    assert_answer(w, world_leader(w), "DELETE", "/v1/cluster/members/d", NULL, 200, NULL);
    WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
    world_free(w);
  }
}

/* The leader has added it, and the entry has not reached it. So its own log does not tell. */
TEST(the_leader_notices_a_forgotten_option) {
  struct world *w = voters_of((struct world_options){.seed = 1});
  world_close_port(w, STANDBY, true);
  world_start(w, STANDBY);
  WORLD_UNTIL(w, situation_of(w, world_leader(w)).configuration->members_n == 4, FORM_MS);
  world_kill(w, STANDBY);
  world_close_port(w, STANDBY, false);
  start_in_other_role(w);
  wait_refused(w, "belongs to a standby: start it with --standby");
  world_free(w);
}
