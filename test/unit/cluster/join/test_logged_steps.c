/* Goal: the numbered steps in a node's log agree with the role that it gets, and end with step 8.
 * Method: one node in a scripted scene. */
#include "join_scene.h"
#include "unit.h"

/* The leader b has closed its stream, and the election address is still taken. */
static void open_election(struct scene *s) {
  scene_open(s);
  scene_adopt(s, 'x', 'b', 3);
  scene_configure(s, "abc", "");
  scene_follow(s, 'b', 3);
  scene_run(s, 0);
  scene_hear(s, JOIN_SAVED, (struct voice){.node = 'b', .cluster = 'x', .term = 3});
  scene_mark(s);
  s->address = ADDRESS_TAKEN;
  scene_lose_leader(s);
  join_stream_ended(s->join, &s->situation, s->now_ms);
  scene_run(s, 3);
  assert_logged(s, "step 1");
}

TEST(a_voter_that_binds_late_was_no_follower) {
  struct scene s;
  open_election(&s);
  s.address = ADDRESS_FREE;
  scene_run(&s, 1);
  assert_logged(&s, "step 2: bound");
  assert_not_logged(&s, "follow");
  scene_close(&s);
}

TEST(a_voter_that_wins_beside_a_hung_holder_was_no_follower) {
  struct scene s;
  open_election(&s);
  scene_run(&s, ELECTION_TIMEOUT_MS);
  scene_ask(&s, 4);
  scene_run(&s, HEARTBEAT_MS);
  scene_lead(&s, 4);
  scene_run(&s, HEARTBEAT_MS);
  assert_not_logged(&s, "follow");
  assert_logged(&s, "step 2: won the vote");
  scene_mark(&s);
  s.address = ADDRESS_FREE;
  scene_run(&s, HEARTBEAT_MS);
  assert_logged(&s, "bound the election address");
  assert_not_logged(&s, "step");
  scene_close(&s);
}

TEST(a_holder_that_loses_the_vote_says_so) {
  struct scene s;
  open_election(&s);
  s.address = ADDRESS_FREE;
  scene_run(&s, 1);
  scene_follow(&s, 'c', 4);
  scene_tick(&s);
  assert_logged(&s, "step 3: another node has won the vote");
  scene_close(&s);
}

TEST(a_holder_that_votes_for_another_node_says_so) {
  struct scene s;
  open_election(&s);
  s.address = ADDRESS_FREE;
  scene_run(&s, 1);
  scene_lose_leader(&s);
  s.situation.raft.term = 4;
  s.situation.raft.voted_for = scene_id('c');
  scene_tick(&s);
  assert_logged(&s, "step 3: another node got this node's vote");
  scene_close(&s);
}

TEST(a_vote_for_another_node_makes_a_follower) {
  struct scene s;
  open_election(&s);
  s.situation.raft.term = 4;
  s.situation.raft.voted_for = scene_id('c');
  scene_run(&s, 1);
  assert_logged(&s, "step 3");
  assert_logged(&s, "step 4");
  scene_mark(&s);
  scene_follow(&s, 'c', 4);
  scene_run(&s, 1);
  assert_not_logged(&s, "step");
  scene_close(&s);
}

TEST(the_answer_of_a_leader_makes_a_follower) {
  struct scene s;
  open_election(&s);
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'c', .cluster = 'x', .term = 4, .leader = true});
  assert_logged(&s, "step 3");
  assert_logged(&s, "step 4");
  assert_logged(&s, "step 5");
  scene_close(&s);
}

TEST(the_leader_ends_the_steps_when_all_serve) {
  struct scene s;
  scene_open(&s);
  scene_run(&s, 200);
  assert_false(join_knows_followers(s.join));
  scene_hear(&s, JOIN_ACCEPT, (struct voice){.node = 'b'});
  assert_true(join_knows_followers(s.join));
  scene_configure(&s, "a", "bc");
  scene_link(&s, 'b', false);
  scene_link(&s, 'c', false);
  scene_mark(&s);
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'b', .cluster = '='});
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'c', .cluster = '='});
  scene_link(&s, 'b', true);
  scene_tick(&s);
  assert_not_logged(&s, "step 8");
  scene_link(&s, 'c', true);
  scene_tick(&s);
  assert_logged(&s, "step 8: 3 nodes serve HTTP; this leader sends every write to its followers b, c");
  scene_mark(&s);
  scene_run(&s, 1000);
  assert_not_logged(&s, "step 8");
  scene_close(&s);
}
