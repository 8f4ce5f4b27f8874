/* Goal: steps 4 to 7, both sides. Everything is answered at once, resent every heartbeat while it is not, may
 * come twice, and runs again with every new leader; a step is logged once. */
#include "join_scene.h"
#include "unit.h"

/* ---- The follower's side ---- */

static const struct voice leader = {
    .node = 'b', .cluster = 'x', .term = 3, .established = true, .leader = true};

static void open_fresh_follower(struct scene *s) {
  scene_open(s);
  s->address = ADDRESS_TAKEN;
  scene_run(s, 0);
  scene_mark(s);
}

TEST(the_handshake_of_a_fresh_follower) {
  struct scene s;
  scene_open(&s);
  s.address = ADDRESS_TAKEN;
  scene_run(&s, 0);
  assert_logged(&s, "step 1: trying to bind the election address 127.0.0.1:8000");
  assert_logged(&s, "step 3: the election address 127.0.0.1:8000 is taken by another node, so this node "
                    "becomes a follower");
  assert_logged(&s, "step 4: sent ACCEPT to 127.0.0.1:8000");
  assert_script(&s, "0 bind: taken\n"
                    "0 ACCEPT to election\n");
  assert_null(join_leader_token(s.join, scene_id('b')));
  scene_hear(&s, JOIN_CREDENTIALS, leader);
  assert_logged(&s, "step 5: received CREDENTIALS from leader b: its HTTP address 127.0.0.1:8002 and its token for writes, term 3");
  assert_logged(&s, "step 6: sent CREDENTIALS to leader b: this node's HTTP address 127.0.0.1:8001 and its token for writes");
  assert_script(&s, "0 adopt x\n"
                    "0 CREDENTIALS to b\n");
  assert_true(s.sent.has_token);
  assert_int_equal(s.sent.token[0], 1);
  assert_non_null(join_leader_token(s.join, scene_id('b')));
  assert_int_equal(join_leader_token(s.join, scene_id('b'))[0], 2);
  assert_null(join_leader_token(s.join, scene_id('c')));
  scene_hear(&s, JOIN_SAVED, leader);
  assert_logged(&s, "step 7: leader b saved this node's HTTP address and token");
  assert_logged(&s, "step 8: HTTP open on 127.0.0.1:8001");
  assert_script(&s, "0 open http\n");
  scene_close(&s);
}

TEST(accept_is_resent_until_credentials_come) {
  struct scene s;
  open_fresh_follower(&s);
  scene_run(&s, 20 * HEARTBEAT_MS);
  unsigned accepts = 0;
  bytes_append(&s.script, "", 1);
  for (const char *at = (const char *)s.script.data; (at = strstr(at, "ACCEPT")) != NULL; at++) accepts++;
  assert_int_equal(accepts, 20);
  assert_not_logged(&s, "step 4"); /* it was said the first time */
  scene_close(&s);
}

TEST(credentials_are_resent_until_saved) {
  struct scene s;
  open_fresh_follower(&s);
  scene_hear(&s, JOIN_CREDENTIALS, leader);
  scene_follow(&s, 'b', 3); /* its heartbeats arrive */
  scene_mark(&s);
  scene_run(&s, 110);
  assert_not_logged(&s, "step");
  assert_script(&s, "50 CREDENTIALS to b\n"
                    "100 CREDENTIALS to b\n");
  scene_hear(&s, JOIN_SAVED, leader);
  scene_run(&s, 2000);
  assert_script(&s, "0 open http\n");
  scene_close(&s);
}

/* Before it is a member it hears no heartbeats, so it asks on, in case the leader has forgotten it. */
TEST(who_is_saved_but_hears_no_leader_asks_on) {
  struct scene s;
  open_fresh_follower(&s);
  scene_hear(&s, JOIN_CREDENTIALS, leader);
  scene_hear(&s, JOIN_SAVED, leader);
  scene_mark(&s);
  scene_run(&s, 60);
  assert_script(&s, "50 ACCEPT to election\n");
  scene_hear(&s, JOIN_CREDENTIALS, leader);
  assert_not_logged(&s, "step"); /* nothing new */
  assert_script(&s, "0 CREDENTIALS to b\n");
  scene_close(&s);
}

/* Twice the same, as datagrams may. */
TEST(duplicates_do_no_harm) {
  struct scene s;
  open_fresh_follower(&s);
  scene_hear(&s, JOIN_CREDENTIALS, leader);
  scene_hear(&s, JOIN_CREDENTIALS, leader);
  scene_hear(&s, JOIN_SAVED, leader);
  scene_hear(&s, JOIN_SAVED, leader);
  assert_script(&s, "0 adopt x\n"
                    "0 CREDENTIALS to b\n"
                    "0 CREDENTIALS to b\n"
                    "0 open http\n");
  scene_close(&s);
}

TEST(saved_by_somebody_else_is_not_saved) {
  struct scene s;
  open_fresh_follower(&s);
  scene_hear(&s, JOIN_SAVED, leader); /* before any credentials */
  scene_hear(&s, JOIN_CREDENTIALS, leader);
  scene_hear(&s, JOIN_SAVED, (struct voice){.node = 'c', .cluster = 'x', .term = 3});
  scene_hear(&s, JOIN_SAVED, (struct voice){.node = 'b', .cluster = 'y', .term = 3});
  assert_not_logged(&s, "step 7");
  scene_hear(&s, JOIN_SAVED, leader);
  assert_logged(&s, "step 7");
  scene_close(&s);
}

/* It was started again with its disk, under its old id, while the answers to its former self were still on
 * their way: they are no answers to what it says now, with another token. Found by a storm in
 * test_node_peers.c. */
TEST(what_was_saved_of_an_earlier_start_is_not_saved) {
  struct scene s;
  struct voice late = leader;
  open_fresh_follower(&s);
  scene_hear(&s, JOIN_CREDENTIALS, leader);
  late.round = 2;
  scene_hear(&s, JOIN_SAVED, late);
  assert_not_logged(&s, "step 7");
  scene_follow(&s, 'b', 3);
  scene_mark(&s);
  scene_run(&s, HEARTBEAT_MS);
  assert_script(&s, "50 CREDENTIALS to b\n");
  scene_hear(&s, JOIN_SAVED, leader);
  assert_logged(&s, "step 7");
  scene_close(&s);
}

static void open_member(struct scene *s) {
  open_fresh_follower(s);
  scene_hear(s, JOIN_CREDENTIALS, leader);
  scene_configure(s, "abc", "");
  scene_follow(s, 'b', 3);
  scene_hear(s, JOIN_SAVED, leader);
  scene_mark(s);
}

TEST(it_runs_again_with_every_new_leader) {
  static const struct voice new_leader = {
      .node = 'c', .cluster = 'x', .term = 4, .established = true, .leader = true};
  struct scene s;
  open_member(&s);
  scene_lose_leader(&s);
  join_stream_ended(s.join, &s.situation, s.now_ms);
  scene_tick(&s);
  scene_follow(&s, 'c', 4);
  scene_mark(&s);
  scene_tick(&s);
  assert_script(&s, "0 ACCEPT to c\n"); /* straight there: its heartbeat has told where it is */
  assert_null(join_leader_token(s.join, scene_id('b')));
  scene_run(&s, 50);
  assert_script(&s, "50 ACCEPT to c\n");
  scene_hear(&s, JOIN_CREDENTIALS, new_leader);
  scene_hear(&s, JOIN_SAVED, new_leader);
  assert_logged(&s, "step 7: leader c saved this node's HTTP address and token");
  assert_script(&s, "0 CREDENTIALS to c\n");
  assert_int_equal(join_leader_token(s.join, scene_id('c'))[0], 3);
  scene_close(&s);
}

/* The same leader, elected again. */
TEST(it_runs_again_with_a_new_term) {
  struct scene s;
  open_member(&s);
  scene_follow(&s, 'b', 5);
  scene_tick(&s);
  assert_script(&s, "0 ACCEPT to b\n");
  scene_close(&s);
}

/* A stream that was cut, and a leader that lives on: it may have lost the token with the stream. */
TEST(it_runs_again_after_the_stream_ended) {
  struct scene s;
  open_member(&s);
  join_stream_ended(s.join, &s.situation, s.now_ms); /* and a heartbeat came right after */
  scene_tick(&s);
  assert_script(&s, "0 ACCEPT to b\n");
  scene_close(&s);
}

TEST(leaders_of_the_past_and_of_other_clusters_are_no_leaders) {
  struct scene s;
  open_member(&s);
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'c', .cluster = 'x', .term = 2, .leader = true});
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'c', .cluster = 'x', .term = 3, .leader = true});
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'c', .cluster = 'y', .term = 9, .leader = true});
  assert_script(&s, "");
  assert_null(join_leader_token(s.join, scene_id('c')));
  assert_int_equal(join_leader_token(s.join, scene_id('b'))[0], 2);
  scene_close(&s);
}

/* Its memory storage was given up for lost while it was cut off, with others who voted in a newer term. */
TEST(who_hears_no_leader_for_long_answers_one_of_an_older_term) {
  const struct voice older = {.node = 'b', .cluster = 'x', .term = 4, .leader = true};
  const struct voice newer = {.node = 'c', .cluster = 'x', .term = 6, .leader = true};
  struct scene s;
  open_member(&s);
  scene_lose_leader(&s);
  s.situation.raft.term = 5;
  scene_tick(&s);
  scene_mark(&s);
  scene_hear(&s, JOIN_CREDENTIALS, older); /* it may be about to lead itself */
  assert_script(&s, "");
  scene_run(&s, ELECTION_TIMEOUT_MS);
  scene_mark(&s);
  scene_hear(&s, JOIN_CREDENTIALS, older);
  assert_script(&s, "0 CREDENTIALS to b\n");
  scene_hear(&s, JOIN_CREDENTIALS, newer);
  assert_script(&s, "0 CREDENTIALS to c\n");
  scene_hear(&s, JOIN_CREDENTIALS, older);
  assert_script(&s, "");
  assert_int_equal(join_leader_token(s.join, scene_id('c'))[0], 3);
  scene_close(&s);
}

TEST(a_refusal_is_logged_once_and_asked_again) {
  struct scene s;
  open_fresh_follower(&s);
  scene_hear(&s, JOIN_REFUSED, leader);
  assert_logged(&s, "the leader refuses this node: name_taken");
  scene_mark(&s);
  scene_run(&s, 50);
  scene_hear(&s, JOIN_REFUSED, leader);
  assert_not_logged(&s, "refuses");
  assert_script(&s, "50 bind: taken\n"
                    "50 ACCEPT to election\n");
  scene_hear(&s, JOIN_CREDENTIALS, leader);
  assert_script(&s, "0 adopt x\n"
                    "0 CREDENTIALS to b\n");
  scene_close(&s);
}

/* ---- The leader's side ---- */

static const struct voice newcomer = {.node = 'd', .memory_storage = true};
static const struct voice follower = {.node = 'd', .cluster = '=', .term = 1, .memory_storage = true};

static void open_leader(struct scene *s) {
  scene_open(s);
  scene_run(s, 200);
  scene_configure(s, "abc", "");
  scene_lead(s, 3);
  scene_tick(s);
  scene_mark(s);
}

TEST(the_handshake_of_a_leader) {
  struct scene s;
  open_leader(&s);
  scene_hear(&s, JOIN_ACCEPT, newcomer);
  assert_logged(
      &s, "step 4: received ACCEPT from follower d (0000000000000004), which offers to follow this leader");
  assert_logged(
      &s, "step 5: sent CREDENTIALS to follower d: this leader's HTTP address 127.0.0.1:8001 and its token for writes, term 3");
  assert_script(&s, "0 CREDENTIALS to d\n");
  assert_true(s.sent.card.leader);
  assert_int_equal(s.sent.token[0], 1);
  scene_hear(&s, JOIN_CREDENTIALS, follower);
  assert_logged(&s, "step 6: received CREDENTIALS from follower d: its HTTP address 127.0.0.1:8004 and its token for writes");
  assert_logged(&s, "step 7: saved the HTTP address and token of follower d");
  assert_script(&s, "0 SAVED to d\n"
                    "0 change +d\n");
  assert_int_equal(s.sent.round, 3); /* of which start */
  scene_close(&s);
}

/* What was lost is sent again: the leader answers each time, and logs it once. */
TEST(every_copy_is_answered) {
  struct scene s;
  open_leader(&s);
  s.situation.raft.configuration_committed = false; /* no change meanwhile */
  for (int i = 0; i < 3; i++) {
    scene_hear(&s, JOIN_ACCEPT, newcomer);
    assert_script(&s, "0 CREDENTIALS to d\n");
  }
  for (int i = 0; i < 3; i++) {
    scene_hear(&s, JOIN_CREDENTIALS, follower);
    if (i > 0) assert_not_logged(&s, "step");
    assert_script(&s, "0 SAVED to d\n");
  }
  scene_close(&s);
}

/* Step 7: the token that a member gave opens the stream to it, and only one stream. */
TEST(a_members_token_opens_its_stream) {
  struct scene s;
  open_leader(&s);
  scene_link(&s, 'c', false);
  scene_tick(&s);
  assert_script(&s, ""); /* without its token there is nothing to show */
  scene_hear(&s, JOIN_ACCEPT, (struct voice){.node = 'c', .cluster = '='});
  assert_script(&s, "0 CREDENTIALS to c\n");
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'c', .cluster = '='});
  assert_script(&s, "0 SAVED to c\n"
                    "0 link c at 8003\n");
  scene_link(&s, 'c', true);
  scene_run(&s, 200);
  assert_script(&s, "");
  scene_link(&s, 'c', false);
  scene_tick(&s);
  assert_script(&s, "0 link c at 8003\n");
  scene_close(&s);
}

TEST(a_refused_token_is_not_shown_again) {
  struct scene s;
  open_leader(&s);
  scene_link(&s, 'c', false);
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'c', .cluster = '='});
  scene_mark(&s);
  uint8_t token[WRITE_TOKEN_BYTES];
  memset(token, (int)scene_id('c'), sizeof token);
  join_token_refused(s.join, scene_id('c'), token);
  scene_run(&s, 200);
  assert_script(&s, "");
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'c', .cluster = '='});
  assert_script(&s, "0 SAVED to c\n"
                    "0 link c at 8003\n");
  scene_close(&s);
}

/* The stream was asked for with the token of the process before; this one's has come meanwhile. */
TEST(a_new_token_is_not_refused_with_the_old_one) {
  struct scene s;
  const uint8_t old[WRITE_TOKEN_BYTES] = {7};
  open_leader(&s);
  scene_link(&s, 'c', false);
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'c', .cluster = '='});
  scene_mark(&s);
  join_token_refused(s.join, scene_id('c'), old);
  scene_tick(&s);
  assert_script(&s, "0 link c at 8003\n");
  scene_close(&s);
}

/* Tokens belong to the term whose handshake brought them. */
TEST(a_new_term_begins_with_no_tokens) {
  struct scene s;
  open_leader(&s);
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'c', .cluster = '='});
  scene_run(&s, 2 * HEARTBEAT_MS);
  scene_lead(&s, 4);
  scene_link(&s, 'c', false);
  scene_mark(&s);
  scene_run(&s, 100);
  assert_script(&s, "");
  scene_close(&s);
}

/* Who was told "not yet" need not ask again: all who wait for a founder join it at the same moment. */
TEST(who_asked_before_there_was_a_leader_is_answered_now) {
  struct scene s;
  scene_open(&s);
  scene_run(&s, 100);
  scene_hear(&s, JOIN_ACCEPT, (struct voice){.node = 'c'}); /* and not again: it has gone */
  scene_run(&s, 95);
  scene_hear(&s, JOIN_ACCEPT, (struct voice){.node = 'b'});
  scene_hear(&s, JOIN_ACCEPT, /* another cluster's */
             (struct voice){.node = 'd', .cluster = 'x', .memory_storage = true});
  scene_mark(&s);
  scene_run(&s, 5);
  assert_logged(&s, "step 4: received ACCEPT from follower b");
  assert_script(&s, "5 found\n"
                    "5 open http\n"
                    "5 CREDENTIALS to b\n");
  /* The same for one that had to win votes first. */
  scene_configure(&s, "abc", "");
  scene_ask(&s, 1);
  scene_tick(&s);
  scene_hear(&s, JOIN_ACCEPT, (struct voice){.node = 'e'});
  assert_int_equal(s.sent.type, JOIN_NOT_YET);
  scene_mark(&s);
  scene_lead(&s, 2);
  scene_tick(&s);
  assert_script(&s, "0 CREDENTIALS to b\n"
                    "0 CREDENTIALS to e\n");
  scene_close(&s);
}

/* A node of another cluster gets no token, but hears that this one exists. */
TEST(an_accept_from_another_cluster_is_told_of_this_one) {
  struct scene s;
  open_leader(&s);
  scene_hear(&s, JOIN_ACCEPT, (struct voice){.node = 'd', .cluster = 'x'});
  assert_false(s.sent.has_token);
  assert_script(&s, "0 CREDENTIALS without token to d\n");
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'd', .cluster = 'x'});
  scene_hear(&s, JOIN_CREDENTIALS, newcomer);
  assert_script(&s, "");
  scene_close(&s);
}

TEST(who_does_not_lead_saves_nothing) {
  struct scene s;
  open_member(&s);
  scene_hear(&s, JOIN_ACCEPT, newcomer);
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'd', .cluster = 'x'});
  assert_script(&s, "");
  scene_close(&s);
}

/* A flood of strangers' ACCEPTs must not push out the members' tokens: they do not send them again. */
TEST(a_flood_of_strangers_costs_no_member_its_token) {
  struct scene s;
  open_leader(&s);
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'b', .cluster = '='});
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'c', .cluster = '='});
  scene_run(&s, 100);
  for (int node = 'd'; node < 'd' + 100; node++) scene_hear(&s, JOIN_ACCEPT, (struct voice){.node = node});
  scene_link(&s, 'b', false);
  scene_link(&s, 'c', false);
  scene_mark(&s);
  scene_tick(&s);
  assert_script(&s, "0 link b at 8002\n"
                    "0 link c at 8003\n");
  scene_close(&s);
}

/* A standby that waits for a raise of the protocol version asks with every heartbeat. The node proposes that
 * raise at a tick, and in an idle cluster nothing else causes one. */
TEST(datagrams_do_not_postpone_the_tick) {
  struct scene s;
  open_leader(&s);
  const uint64_t due_ms = join_wakeup_ms(s.join);
  scene_run(&s, HEARTBEAT_MS - 1);
  scene_hear(&s, JOIN_ACCEPT, newcomer);
  assert_int_equal(join_wakeup_ms(s.join), due_ms);
  scene_close(&s);
}
