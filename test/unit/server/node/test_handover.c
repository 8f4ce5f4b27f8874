/* Goal: a leader that cannot serve hands over by itself, to one that can, while requests wait: its disk is
 * full, its memory is short, or nobody gets in at its HTTP port. And it does so seldom, and in vain no more
 * than twice. Method: whole nodes, to which the shell tells what has happened, or between which a firewall
 * stands. */
#include "world_core.h"

#include <stdio.h>

#include "unit.h"

#define TARGET "/v1/collections/c/x"

enum {
  FORM_MS = 3000,
  NEWS_MS = 200,
  AT_ONCE_MS = 100,
  APART_MS = 10 * ELECTION_TIMEOUT_MS, /* between two hand-overs */
  PORT_MS = 2000,                      /* between two checks of a port */
};

static struct world *formed(uint64_t seed, int nodes) {
  struct world *w = world_new_formed(&(struct world_options){.seed = seed,
                                                             .nodes = nodes,
                                                             .durable = true,
                                                             .one_cluster = true,
                                                             .follower_writes = API_FORWARD_WRITES});
  assert_answer(w, world_leader(w), "PUT", TARGET, "{}", 201, NULL);
  world_run(w, NEWS_MS);
  return w;
}

static void tell_full(struct world *w, int node, bool full) {
  process_step(w, node, (struct node_event){.type = NODE_STORAGE, .full = full});
  process_poke(w, node);
}

static void tell_memory(struct world *w, int node, uint64_t left) {
  process_step(w, node, (struct node_event){.type = NODE_MEMORY, .max_bytes = 32000, .left_bytes = left});
  process_poke(w, node);
}

static bool another_leads(struct world *w, int than) {
  return world_leader(w) >= 0 && world_leader(w) != than;
}

static void assert_leads_on(struct world *w, int leader, uint64_t ms) {
  world_run(w, ms);
  assert_int_equal(world_leader(w), leader);
}

/* It is asked at the very moment when it has no room any more: it tells another leader, and not its client.
 */
static void assert_hands_over_quietly(struct world *w, int leader, const char *why) {
  struct client client;
  char line[200];
  client_open(&client, w, leader);
  client_ask(&client, "PUT", "/v1/collections/c/new", "{}");
  WORLD_UNTIL(w, client_answers(&client) == 1, 2 * AT_ONCE_MS);
  assert_int_equal(client_answer(&client, 0)->status, 201);
  client_close(&client);
  WORLD_CHECK(w, another_leads(w, leader));
  snprintf(line, sizeof line, "transferring leadership to %c: %s", 'a' + world_leader(w), why);
  WORLD_CHECK(w, world_has_logged(w, leader, line));
  snprintf(line, sizeof line, "no longer leading: transferred leadership to %c, because %s",
           'a' + world_leader(w), why);
  WORLD_CHECK(w, world_has_logged(w, leader, line));
  assert_answer(w, leader, "GET", "/v1/cluster/events", NULL, 200, "\"name\":\"hands_over\"");
}

/* ---- No room ---- */

TEST(a_full_disk_is_a_reason) {
  for (uint64_t seed = 1; seed <= 5; seed++) {
    struct world *w = formed(seed, 3);
    const int leader = world_leader(w);
    tell_full(w, leader, true);
    assert_hands_over_quietly(w, leader, "this node's disk is full");
    world_free(w);
  }
}

TEST(short_memory_is_a_reason) {
  struct world *w = formed(1, 3);
  const int leader = world_leader(w);
  tell_memory(w, leader, 5000);
  assert_hands_over_quietly(w, leader, "this node's memory is too low for writes");
  world_free(w);
}

/* The others are four, and one of them has no room either. */
TEST(it_goes_to_one_that_has_room) {
  for (uint64_t seed = 1; seed <= 4; seed++) {
    struct world *w = formed(seed, 5);
    const int leader = world_leader(w), full = leader == 0 ? 1 : 0; /* the first that comes into question */
    tell_full(w, full, true);
    world_run(w, NEWS_MS);
    tell_full(w, leader, true);
    WORLD_UNTIL(w, another_leads(w, leader), AT_ONCE_MS);
    assert_int_not_equal(world_leader(w), full);
    assert_leads_on(w, world_leader(w), 2 * APART_MS);
    world_free(w);
  }
}

/* One of the two others is away: the full leader is needed. */
TEST(not_without_a_majority_that_has_room) {
  struct world *w = formed(1, 3);
  const int leader = world_leader(w), away = (leader + 1) % 3;
  world_kill(w, away);
  world_run(w, NEWS_MS);
  tell_full(w, leader, true);
  assert_leads_on(w, leader, 2 * APART_MS);
  assert_answer(w, leader, "PUT", TARGET, "{}", 507, "\"disk_full\"");
  world_start(w, away);
  WORLD_UNTIL(w, another_leads(w, leader), FORM_MS);
  world_run(w, NEWS_MS);
  assert_answer(w, world_leader(w), "PUT", TARGET, "{}", 200, NULL);
  world_free(w);
}

/* One of the two others has room, and lacks what a majority has: with it, nobody could even read. */
TEST(not_before_a_majority_keeps_up) {
  enum { BYTES_PER_S = 20000, DOCUMENTS = 5 };
  struct world *w = formed(8, 3);
  const int leader = world_leader(w), slow = (leader + 1) % 3;
  struct bytes body = {0};
  bytes_printf(&body, "{\"filling\":\"%030000d\"}", 0);
  world_limit_link(w, leader, slow, BYTES_PER_S);
  for (int i = 0; i < DOCUMENTS; i++)
    assert_answer(w, leader, "PUT", TARGET, (const char *)body.data, 200, NULL);
  bytes_close(&body);
  world_run(w, NEWS_MS);
  tell_full(w, leader, true);
  assert_leads_on(w, leader, 1000);
  assert_answer(w, leader, "GET", TARGET, NULL, 200, NULL);
  world_limit_link(w, leader, slow, 0);
  WORLD_UNTIL(w, another_leads(w, leader), FORM_MS);
  world_free(w);
}

/* Who dies is followed by the one that has room, and at once. */
TEST(a_full_follower_leaves_leading_to_the_other) {
  for (uint64_t seed = 1; seed <= 10; seed++) {
    struct world *w = formed(seed, 3);
    const int leader = world_leader(w), full = (leader + 1) % 3;
    tell_full(w, full, true);
    world_run(w, NEWS_MS);
    world_kill(w, leader);
    WORLD_UNTIL(w, world_leader(w) >= 0, ELECTION_TIMEOUT_MS);
    assert_int_not_equal(world_leader(w), full);
    world_free(w);
  }
}

/* Nobody can commit the write that is in the log, so the hand-over has to end without it. */
TEST(writes_do_not_wait_for_one_that_is_never_committed) {
  enum { HANGS_MS = 3 * ELECTION_TIMEOUT_MS };
  for (int all_are_full = 0; all_are_full < 2; all_are_full++) {
    struct world *w = formed(9, 3);
    const int leader = world_leader(w);
    struct client client;
    for (int i = 0; i < 3; i++)
      if (i != leader) world_hang_disk(w, i, HANGS_MS);
    client_open(&client, w, leader);
    client_ask(&client, "PUT", "/v1/collections/c/pending", "{}");
    world_run(w, HEARTBEAT_MS);
    tell_full(w, leader, true);
    for (int i = 0; i < 3; i++)
      if (i != leader && all_are_full) tell_full(w, i, true);
    world_run(w, all_are_full ? 3 * HEARTBEAT_MS : ELECTION_TIMEOUT_MS + HEARTBEAT_MS);
    assert_int_equal(client_answers(&client), 0);
    assert_answer(w, leader, "PUT", TARGET, "{}", 507, "\"disk_full\"");
    assert_int_equal(client_answers(&client), 0); /* that one did not wait for the first */
    client_close(&client);
    world_free(w);
  }
}

/* ---- Seldom ---- */

TEST(there_is_a_while_between_two) {
  struct world *w = formed(2, 3);
  const int first = world_leader(w);
  tell_full(w, first, true);
  WORLD_UNTIL(w, another_leads(w, first), AT_ONCE_MS);
  const int second = world_leader(w);
  tell_full(w, first, false);
  world_run(w, NEWS_MS);
  tell_full(w, second, true);
  assert_leads_on(w, second, APART_MS - 3 * NEWS_MS); /* which has heard of the other */
  assert_answer(w, second, "PUT", TARGET, "{}", 507, NULL);
  WORLD_UNTIL(w, another_leads(w, second), 3 * NEWS_MS + AT_ONCE_MS);
  world_free(w);
}

/* Somebody wants it to lead, again and again. */
TEST(after_two_in_vain_it_stays) {
  struct world *w = formed(3, 3);
  const int leader = world_leader(w);
  tell_full(w, leader, true);
  for (int i = 0; i < 2; i++) {
    WORLD_UNTIL(w, another_leads(w, leader), APART_MS + AT_ONCE_MS);
    world_run(w, NEWS_MS);
    WORLD_CHECK(w, world_transfer(w, world_leader(w), leader));
    WORLD_UNTIL(w, world_leader(w) == leader, AT_ONCE_MS);
  }
  assert_leads_on(w, leader, 3 * APART_MS);
  assert_answer(w, leader, "GET", "/v1/cluster", NULL, 200,
                "remains the leader although its disk is full: 2 attempts");
  tell_full(w, leader, false);
  world_run(w, NEWS_MS);
  assert_answer(w, leader, "PUT", TARGET, "{}", 200, NULL);
  tell_full(w, leader, true); /* another reason, though the same */
  WORLD_UNTIL(w, another_leads(w, leader), AT_ONCE_MS);
  world_free(w);
}

/* A hand-over that a person has asked for is not undone at once. */
TEST(who_is_told_to_lead_does) {
  struct world *w = formed(4, 3);
  const int leader = world_leader(w), full = (leader + 1) % 3;
  char body[32];
  snprintf(body, sizeof body, "{\"name\":\"%c\"}", 'a' + full);
  assert_answer(w, leader, "POST", "/v1/cluster/leader", body, 200, NULL);
  tell_full(w, full, true);
  assert_leads_on(w, full, APART_MS - 2 * NEWS_MS);
  world_free(w);
}

/* ---- The port ---- */

TEST(a_closed_port_is_a_reason) {
  struct world *w = formed(5, 3);
  const int leader = world_leader(w);
  world_close_port(w, leader, true);
  WORLD_UNTIL(w, another_leads(w, leader), 4 * PORT_MS);
  WORLD_CHECK(w, world_has_logged(w, leader, "most voters cannot reach this node's HTTP port"));
  world_run(w, NEWS_MS);
  assert_answer(w, world_leader(w), "PUT", TARGET, "{}", 200, NULL);
  assert_leads_on(w, world_leader(w), 8 * PORT_MS);
  world_free(w);
}

/* Moments in which one check of each follower fails, now and then. */
TEST(one_failure_is_none) {
  enum { MOMENT_MS = 2000, MOMENTS = 30 };
  struct world *w = formed(6, 3);
  const int leader = world_leader(w);
  for (int i = 0; i < MOMENTS; i++) {
    world_close_port(w, leader, true);
    assert_leads_on(w, leader, MOMENT_MS);
    world_close_port(w, leader, false);
    assert_leads_on(w, leader, PORT_MS + NEWS_MS);
  }
  assert_int_equal(w->handovers, 0);
  world_free(w);
}

/* It takes connections, and closes them without a word: so do those that have too many. */
TEST(a_leader_with_too_many_connections_is_reached) {
  enum { CONNECTIONS_MAX = 8 };
  struct world *w = world_new_formed(&(struct world_options){
      .seed = 7, .nodes = 3, .durable = true, .one_cluster = true, .connections_max = CONNECTIONS_MAX});
  const int leader = world_leader(w);
  struct client clients[CONNECTIONS_MAX];
  for (int i = 0; i < CONNECTIONS_MAX; i++) {
    client_open(&clients[i], w, leader);
    client_ask(&clients[i], "GET", "/v1/changes", NULL); /* it is busy for as long as there is a client */
  }
  assert_leads_on(w, leader, 15 * PORT_MS);
  for (int i = 0; i < CONNECTIONS_MAX; i++) client_close(&clients[i]);
  assert_int_equal(w->handovers, 0);
  world_free(w);
}
