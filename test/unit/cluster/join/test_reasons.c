/* Goal: a node without a leader says why in one sentence that tells people what to do, whatever state it is
 * in; and HTTP opens in time to say it. */
#include "join_scene.h"

#include <stdio.h>

#include "unit.h"

static const char *reason(struct scene *s) {
  return join_no_leader_reason(s->join, &s->situation, s->now_ms);
}

static void assert_reason(struct scene *s, const char *expected) {
  assert_string_equal(reason(s), expected);
}

static void assert_reason_has(struct scene *s, const char *expected) {
  if (strstr(reason(s), expected) == NULL) fail_msg("\"%s\" is not in \"%s\"", expected, reason(s));
}

/* ---- Fresh ---- */

TEST(the_holder_that_listens) {
  struct scene s;
  scene_open(&s);
  scene_run(&s, 100);
  assert_reason(&s, "this node has bound the election address 127.0.0.1:8000 and waits to see whether a "
                    "cluster already exists before it creates a new cluster");
  scene_close(&s);
}

TEST(the_address_is_held_but_silent) {
  struct scene s;
  scene_open(&s);
  s.address = ADDRESS_TAKEN;
  scene_run(&s, 2 * ELECTION_TIMEOUT_MS - 1);
  assert_reason(&s, "waiting for an answer from the election address 127.0.0.1:8000");
  scene_run(&s, 1);
  assert_reason(&s, "the process that has bound the election address 127.0.0.1:8000 does not answer: it may "
                    "hang, use a different secret, or be another program");
  scene_hear(&s, JOIN_NOT_YET, (struct voice){.node = 'b'});
  assert_reason(&s, "waiting for an answer from the election address 127.0.0.1:8000");
  scene_close(&s);
}

TEST(a_cluster_without_a_leader_is_waited_for) {
  struct scene s;
  scene_open(&s);
  s.address = ADDRESS_TAKEN;
  scene_run(&s, 100);
  scene_hear(&s, JOIN_NOT_YET, (struct voice){.node = 'b', .cluster = 'x', .established = true});
  assert_reason(&s, "waiting for the leader of the existing cluster 78787878787878787878787878787878, of "
                    "which b is a member. If this lasts, start that cluster's other nodes (if their disks "
                    "are lost, see 'coracle recover --help'). For a new, empty cluster instead, stop that "
                    "member, and move away the data directory that its log names");
  scene_close(&s);
}

TEST(the_refused) {
  struct scene s;
  scene_open(&s);
  s.address = ADDRESS_TAKEN;
  scene_run(&s, 100);
  scene_hear(&s, JOIN_REFUSED, (struct voice){.node = 'b', .cluster = 'x'});
  assert_reason(&s, "the leader refuses this node: name_taken: it is");
  scene_close(&s);
}

/* ---- Members ---- */

static void open_member(struct scene *s, const char *voters, const char *learners) {
  scene_open(s);
  scene_adopt(s, 'x', 'b', 3);
  scene_configure(s, voters, learners);
  scene_follow(s, 'b', 3);
  s->address = ADDRESS_TAKEN;
  scene_run(s, 10);
  scene_lose_leader(s);
}

TEST(a_voter_counts_whom_it_reaches) {
  struct scene s;
  open_member(&s, "abc", "");
  scene_run(&s, 100);
  assert_reason(&s, "need 2 of 3 voters, reached 3; an election is under way");
  scene_run(&s, 1000);
  scene_hear(&s, JOIN_ACCEPT, (struct voice){.node = 'c', .cluster = 'x'});
  assert_reason(&s, "need 2 of 3 voters, reached 2; no message from b for 1.1 s; an election is under way");
  scene_run(&s, 3100);
  assert_reason(&s, "need 2 of 3 voters, reached 1; no message from b for 4.2 s; no message from c for 3.1 "
                    "s. Nodes with --storage=memory lose their data when they stop. This node may have the "
                    "last copy: export its documents with ?consistency=stale, then restart the node, which "
                    "starts a new, empty cluster");
  scene_peer(&s, 'b')->last_contact_ms = s.now_ms - 100; /* the core has heard it */
  assert_reason_has(&s, "reached 2; no message from c for 3.1 s");
  scene_close(&s);
}

/* A node that has just been started has not heard for that long, whatever the clock says. */
TEST(nobody_is_silent_for_longer_than_this_node_lives) {
  struct scene s;
  open_member(&s, "abc", "");
  scene_peer(&s, 'b')->last_contact_ms = scene_peer(&s, 'c')->last_contact_ms = 0;
  scene_run(&s, 1990);
  assert_reason_has(&s, "no message from c for 2.0 s");
  scene_close(&s);
}

/* The others run, so 'coracle recover' would split the cluster. */
TEST(another_secret_is_named) {
  static const struct address from = {.family = ADDRESS_IP4, .ip = {10, 0, 0, 2}, .port = 8000};
  for (int votes = 0; votes < 2; votes++) {
    struct scene s;
    open_member(&s, votes ? "abc" : "bc", votes ? "" : "a");
    scene_run(&s, 1100);
    join_heard_other_secret(s.join, &from, s.now_ms);
    scene_run(&s, 1000);
    assert_reason_has(&s, "The node at 10.0.0.2:8000 has a different secret");
    assert_null(strstr(join_no_leader_reason(s.join, &s.situation, s.now_ms), "recover"));
    scene_close(&s);
  }
}

/* Learners do not count. */
TEST(a_learner_says_it_is_one) {
  struct scene s;
  open_member(&s, "bc", "a");
  scene_run(&s, 100);
  assert_reason(&s, "joining cluster 78787878787878787878787878787878, whose leader is b");
  scene_run(&s, 1000);
  assert_reason(&s, "this node is a learner (non-voting member) and has lost contact with the leader");
  scene_configure(&s, "ab", "cdef");
  assert_reason_has(&s, "need 2 of 2 voters");
  scene_close(&s);
}

TEST(a_learner_names_the_voters_to_start) {
  static const char *const rows[][2] = {{"b", "If the only voter, b, is down, start it again"},
                                        {"bcd", "Start any of the voters b, c, d that are down"}};
  for (size_t row = 0; row < sizeof rows / sizeof *rows; row++) {
    struct scene s;
    open_member(&s, rows[row][0], "a");
    s.situation.established = true;
    for (uint32_t i = 0; i < s.configuration.members_n; i++) {
      struct join_member info;
      assert_int_equal(join_member_decode(&s.configuration.members[i], &info), 0);
      info.memory_storage = false;
      join_member_encode(&info, &s.configuration.members[i]);
    }
    scene_run(&s, 1100);
    assert_reason_has(&s, rows[row][1]);
    scene_close(&s);
  }
}

/* Long names do not push out the remedy. */
TEST(the_remedy_is_there_with_long_names_too) {
  struct scene s;
  open_member(&s, "abcdefghijklmnop", "");
  for (uint32_t i = 0; i < s.configuration.members_n; i++) {
    struct join_member info = {.memory_storage = true, .http = scene_http('b'), .udp = scene_udp('b')};
    memset(info.name, 'n', NODE_NAME_BYTES_MAX);
    join_member_encode(&info, &s.configuration.members[i]);
  }
  scene_run(&s, 100000);
  assert_reason_has(&s, "need 9 of 16 voters, reached 1; no message from nnnn");
  assert_reason_has(&s, " starts a new, empty cluster");
  /* Nor does it fit in one datagram: what does is sent. */
  s.address = ADDRESS_FREE;
  scene_run(&s, 2000);
  assert_true(s.holding);
  scene_hear(&s, JOIN_ACCEPT, (struct voice){.node = 'z'});
  assert_int_equal(s.sent.type, JOIN_NOT_YET);
  assert_memory_equal(s.sent.text, "need 9 of 16 voters", 19);
  scene_close(&s);
}

/* ---- Step 8 ---- */

TEST(http_opens_after_two_election_timeouts) {
  struct scene s;
  scene_open(&s);
  s.address = ADDRESS_TAKEN;
  scene_run(&s, 2 * ELECTION_TIMEOUT_MS - 1);
  assert_null(memmem(s.script.data, s.script.n, "open http", 9));
  scene_run(&s, HEARTBEAT_MS);
  assert_logged(&s, "step 8: HTTP open on 127.0.0.1:8001: no leader yet");
  scene_mark(&s);
  scene_run(&s, 5000); /* once */
  assert_null(memmem(s.script.data, s.script.n, "open http", 9));
  scene_close(&s);
}
