/* Goal: a follower's request confirms its reads without a round if it and the leader are a majority, and in
 * no other case. Method: count the messages of a read, and let a successor commit a write while the old
 * leader keeps a follower. raft_history.h fails any step that answers a read with too old an index. */
#include "raft_cluster.h"
#include "unit.h"

enum { ROUND_REPEAT_MS = 5 };

static uint64_t begin_read(struct cluster *c, uint64_t id) {
  uint64_t read;
  assert_int_equal(cluster_read(c, id, &read), 0);
  return read;
}

static enum read_outcome outcome(const struct cluster *c, uint64_t read) {
  uint64_t index;
  return cluster_read_outcome(c, read, &index);
}

static void count_messages(void *count, const struct cluster *c, const struct server *server,
                           const struct coracle_raft_event *event, const struct coracle_raft_status *before,
                           const struct coracle_raft_effects *effects) {
  (void)c, (void)server, (void)event, (void)before;
  *(size_t *)count += effects->messages_n;
}

/* Returns how many messages all servers send for one read. No time passes. */
static size_t messages_of_read(struct cluster *c, uint64_t id) {
  size_t count = 0;
  c->watch = count_messages;
  c->watcher = &count;
  const uint64_t read = begin_read(c, id);
  cluster_settle(c);
  c->watch = NULL;
  assert_int_equal(outcome(c, read), READ_READY);
  return count;
}

static void commit_write(struct cluster *c, uint64_t leader) {
  assert_int_equal(cluster_propose(c, leader, 1), 0);
  cluster_settle(c);
  assert_int_equal(status_of(c, leader)->commit_index, status_of(c, leader)->last_index);
}

/* Returns a new member of server 1 that stays a learner. */
static uint64_t add_standby(struct cluster *c) {
  const uint64_t id = cluster_add(c);
  coracle_raft_set_standbys(cluster_server(c, 1)->raft, &id, 1);
  assert_int_equal(cluster_add_member(c, 1, id), 0);
  cluster_run(c, 2 * HEARTBEAT_MS);
  assert_false(cluster_is_voter(c, 1, id));
  return id;
}

/* Server 1 and this follower reach only each other. */
static void cut_off_with_leader(struct cluster *c, uint64_t follower) {
  const uint64_t pair[] = {1, follower};
  for (uint64_t other = 2; other <= c->servers_n; other++) {
    for (size_t i = 0; i < 2 && other != follower; i++) {
      cluster_block(c, pair[i], other, true);
      cluster_block(c, other, pair[i], true);
    }
  }
  cluster_settle(c);
}

/* Server 3 succeeds server 1 and commits a write. A read at the follower that stays with server 1 must wait,
 * and fails when that leader steps down. Frees the cluster. */
static void check_read_behind_successor(struct cluster *c, uint64_t follower) {
  cut_off_with_leader(c, follower);
  assert_int_equal(cluster_campaign(c, 3), 0);
  cluster_settle(c);
  assert_true(leads(c, 3) && leads(c, 1));
  commit_write(c, 3);
  const uint64_t read = begin_read(c, follower);
  cluster_run(c, 2 * HEARTBEAT_MS);
  assert_int_equal(outcome(c, read), READ_WAITING);
  cluster_run(c, 3 * ELECTION_TIMEOUT_MS);
  assert_int_equal(outcome(c, read), READ_FAILED);
  cluster_free(c);
}

/* ---- The messages of a read ---- */

/* A round adds a heartbeat and its answer for each other voter of a majority. */
TEST(a_read_takes_one_round_trip_up_to_three_voters) {
  for (size_t voters = 2; voters <= 5; voters++) {
    struct cluster *c = cluster_of(voters, 1);
    assert_int_equal(messages_of_read(c, 2), voters <= 3 ? 2 : 2 + 2 * (voters / 2));
    cluster_free(c);
  }
}

TEST(a_standby_takes_a_round_unless_the_leader_is_the_sole_voter) {
  for (size_t voters = 1; voters <= 3; voters++) {
    struct cluster *c = cluster_of(voters, 1);
    const uint64_t standby = add_standby(c);
    assert_int_equal(messages_of_read(c, standby), 2 + 2 * (voters / 2));
    if (voters > 1) assert_int_equal(messages_of_read(c, 2), 2);
    cluster_free(c);
  }
}

/* ---- Two that are no majority ---- */

TEST(a_learner_confirms_nothing) {
  struct cluster *c = cluster_of(3, 1);
  check_read_behind_successor(c, add_standby(c));
}

TEST(one_of_five_voters_confirms_nothing) {
  check_read_behind_successor(cluster_of(5, 1), 2);
}

/* The other three have not heard of the removal, and elect by the configuration of five. */
TEST(half_of_four_voters_confirm_nothing) {
  struct cluster *c = cluster_of(5, 1);
  assert_int_equal(cluster_remove_member(c, 1, 5), 0);
  check_read_behind_successor(c, 2);
}

/* The other two have heard of the removal, and are a majority of the three that stay. */
TEST(a_leader_that_removes_itself_does_not_count) {
  struct cluster *c = cluster_of(4, 1);
  assert_int_equal(cluster_remove_member(c, 1, 1), 0);
  cluster_deliver(c, 1, 3, CORACLE_RAFT_APPEND);
  cluster_deliver(c, 1, 4, CORACLE_RAFT_APPEND);
  check_read_behind_successor(c, 2);
}

/* ---- Changes of members ---- */

/* The other two are no majority of the four, and only one of them is among the three. */
TEST(three_voters_count_before_the_removal_of_the_fourth_is_committed) {
  struct cluster *c = cluster_of(4, 1);
  cut_off_with_leader(c, 2);
  cluster_hold_disk(c, 2, true);
  assert_int_equal(cluster_remove_member(c, 1, 4), 0);
  assert_int_equal(cluster_campaign(c, 3), 0);
  cluster_settle(c);
  assert_false(leads(c, 3) || status_of(c, 1)->configuration_committed);
  assert_int_equal(messages_of_read(c, 2), 2);
  cluster_free(c);
}

TEST(four_voters_count_before_the_promotion_of_the_fourth_is_committed) {
  struct cluster *c = cluster_of(3, 1);
  const uint64_t fourth = add_standby(c);
  for (uint64_t id = 2; id <= fourth; id++) cluster_hold_disk(c, id, true);
  coracle_raft_set_standbys(cluster_server(c, 1)->raft, NULL, 0);
  cluster_run(c, 2 * HEARTBEAT_MS);
  assert_true(cluster_is_voter(c, 1, fourth) && !status_of(c, 1)->configuration_committed);
  assert_int_equal(messages_of_read(c, 2), 2 + 2 * 2);
  cluster_free(c);
}

/* The round that the request waited for is not repeated after that. */
TEST(a_removal_confirms_a_request_that_waits) {
  struct cluster *c = cluster_of(4, 1);
  cut_off_with_leader(c, 2);
  const uint64_t read = begin_read(c, 2);
  cluster_settle(c);
  assert_int_equal(outcome(c, read), READ_WAITING);
  cluster_hold_disk(c, 2, true);
  assert_int_equal(cluster_remove_member(c, 1, 4), 0);
  cluster_settle(c);
  assert_int_equal(outcome(c, read), READ_READY);
  assert_true(cluster_server(c, 1)->wakeup_ms > c->now_ms + ROUND_REPEAT_MS);
  cluster_free(c);
}

/* ---- Changes of the leader ---- */

TEST(a_new_leader_answers_after_it_has_committed_an_entry) {
  struct cluster *c = cluster_of(3, 1);
  commit_write(c, 1); /* the followers have not heard of the commit */
  cluster_crash(c, 1);
  c->links_by_hand = true;
  cluster_settle(c);
  assert_int_equal(cluster_campaign(c, 2), 0);
  cluster_settle(c);
  cluster_hold_disk(c, 3, true);
  cluster_open(c, 2, 3);
  const uint64_t read = begin_read(c, 3);
  cluster_run(c, 2 * HEARTBEAT_MS);
  assert_int_equal(outcome(c, read), READ_WAITING);
  c->no_datagrams = true; /* it needs no round even then */
  cluster_hold_disk(c, 3, false);
  cluster_settle(c);
  assert_int_equal(outcome(c, read), READ_READY);
  cluster_free(c);
}

/* The follower's vote elects the successor while its request is on the way. The old leader has not heard of
 * the election, and answers. */
TEST(an_answer_after_a_transfer_serves_no_read) {
  struct cluster *c = cluster_of(3, 1);
  const uint64_t before = begin_read(c, 2);
  assert_int_equal(cluster_transfer(c, 1, 3), 0);
  cluster_deliver(c, 1, 3, CORACLE_RAFT_TIMEOUT_NOW);
  cluster_deliver(c, 2, 1, CORACLE_RAFT_READ_REQUEST);
  const struct coracle_raft_message late = *cluster_find(c, 1, 2, CORACLE_RAFT_READ_REPLY);
  cluster_isolate(c, 1);
  cluster_settle(c);
  assert_true(leads(c, 3) && leads(c, 1));
  assert_int_equal(outcome(c, before), READ_FAILED);

  commit_write(c, 3);
  const uint64_t after = begin_read(c, 2);
  assert_int_equal(cluster_receive(c, 2, &late), 0);
  assert_int_equal(outcome(c, after), READ_WAITING);
  cluster_settle(c);
  assert_int_equal(outcome(c, after), READ_READY);
  cluster_free(c);
}

/* ---- Late answers ---- */

/* Returns the leader's answer to a read at server 2. It has not arrived, and a write was committed since. */
static struct coracle_raft_message overtaken_answer(struct cluster *c) {
  begin_read(c, 2);
  cluster_deliver(c, 2, 1, CORACLE_RAFT_READ_REQUEST);
  const struct coracle_raft_message answer = *cluster_find(c, 1, 2, CORACLE_RAFT_READ_REPLY);
  cluster_drop(c, 1, 2, CORACLE_RAFT_READ_REPLY);
  commit_write(c, 1);
  return answer;
}

TEST(an_answer_serves_no_read_that_came_after_its_request) {
  struct cluster *c = cluster_of(3, 1);
  const struct coracle_raft_message late = overtaken_answer(c);
  const uint64_t read = begin_read(c, 2);
  for (int copy = 0; copy < 2; copy++) assert_int_equal(cluster_receive(c, 2, &late), 0);
  assert_int_equal(cluster_reads_waiting(c), 1);
  cluster_settle(c);
  assert_int_equal(outcome(c, read), READ_READY);
  cluster_free(c);
}

TEST(an_answer_serves_no_read_of_a_later_start) {
  struct cluster *c = cluster_of(3, 1);
  const struct coracle_raft_message late = overtaken_answer(c);
  cluster_crash(c, 2);
  cluster_restart(c, 2);
  cluster_settle(c);
  const uint64_t read = begin_read(c, 2);
  assert_int_equal(cluster_receive(c, 2, &late), 0);
  assert_int_equal(outcome(c, read), READ_WAITING);
  cluster_settle(c);
  assert_int_equal(outcome(c, read), READ_READY);
  cluster_free(c);
}

/* ---- Lost entries ---- */

TEST(a_follower_is_told_to_wait_for_the_entries_that_it_has_lost) {
  struct cluster *c = cluster_with(3, &(struct cluster_options){.seed = 1, .checked = 1});
  uint64_t index;
  cluster_copy_disk(c, 2);
  commit_write(c, 1);
  cluster_crash(c, 2);
  cluster_settle(c);
  cluster_put_copy_back(c, 2);
  cluster_restart(c, 2);
  cluster_open(c, 1, 2);
  cluster_deliver(c, 1, 2, CORACLE_RAFT_ACKNOWLEDGED);
  assert_int_equal(status_of(c, 2)->acknowledged.index, status_of(c, 1)->commit_index);
  const uint64_t read = begin_read(c, 2);
  cluster_settle(c);
  assert_int_equal(cluster_read_outcome(c, read, &index), READ_READY);
  assert_int_equal(index, status_of(c, 1)->commit_index);
  cluster_free(c);
}
