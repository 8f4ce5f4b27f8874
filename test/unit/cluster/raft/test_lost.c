/* Goal: a follower whose disk was replaced by an older copy harms nothing once the leader that has its
 * acknowledgements has reached it, and has everything again soon.
 * Method: a disk is copied, the cluster goes on, the copy is put back; then messages are delivered one by
 * one, and others try to win elections with its help. */
#include "raft_cluster.h"
#include "unit.h"

/* Of so many servers, which 1 leads. What was proposed after the copy was made is on the disks of 1 and 2
 * only, and then 2 has the copy again. */
static struct cluster *begin(size_t servers, uint64_t proposals) {
  struct cluster *c = cluster_with(servers, &(struct cluster_options){.seed = 1, .checked = 1});
  cluster_copy_disk(c, 2);
  for (uint64_t id = 3; id <= servers; id++) cluster_isolate(c, id);
  while (proposals-- > 0) assert_int_equal(cluster_propose(c, 1, 10), 0);
  cluster_settle(c);
  cluster_crash(c, 2);
  cluster_settle(c);
  cluster_put_copy_back(c, 2);
  return c;
}

static uint64_t match_of(const struct cluster *c, uint64_t leader, uint64_t id) {
  const struct coracle_raft_status *status = status_of(c, leader);
  for (size_t i = 0; i < status->peers_n; i++)
    if (status->peers[i].id == id) return status->peers[i].match;
  return 0;
}

/* The leader asks, and what the follower says to that is on its way. */
static void ask(struct cluster *c) {
  c->links_by_hand = true;
  cluster_restart(c, 2);
  cluster_open(c, 1, 2);
  cluster_deliver(c, 1, 2, CORACLE_RAFT_ACKNOWLEDGED);
  cluster_sync(c, 2);
}

static struct coracle_raft_message request(const struct cluster *c, uint64_t from, uint64_t term,
                                           struct coracle_raft_position last) {
  (void)c;
  return (struct coracle_raft_message){.type = CORACLE_RAFT_VOTE_REQUEST,
                                       .from = from,
                                       .to = 2,
                                       .term = term,
                                       .round = 1,
                                       .vote_request = {.last_index = last.index, .last_term = last.term}};
}

TEST(it_has_everything_again_from_the_same_leader) {
  struct cluster *c = begin(3, 5);
  const uint64_t last = status_of(c, 1)->last_index, term = status_of(c, 1)->term;
  cluster_restart(c, 2);
  assert_int_equal(status_of(c, 2)->last_index, last - 5);
  cluster_settle(c);
  assert_int_equal(status_of(c, 2)->last_index, last);
  assert_int_equal(status_of(c, 2)->acknowledged.index, 0);
  assert_int_equal(cluster_server(c, 2)->durable_acknowledged.index, 0);
  assert_int_equal(match_of(c, 1, 2), last);
  assert_true(leads(c, 1));
  assert_int_equal(status_of(c, 1)->term, term);
  cluster_free(c);
}

TEST(a_leader_that_does_not_ask_goes_on_without_it) {
  struct cluster *c = cluster_of(3, 1);
  cluster_copy_disk(c, 2);
  assert_int_equal(cluster_propose(c, 1, 10), 0);
  cluster_settle(c);
  const uint64_t last = status_of(c, 1)->last_index;
  cluster_crash(c, 2);
  cluster_settle(c);
  cluster_put_copy_back(c, 2);
  cluster_restart(c, 2);
  cluster_settle(c);
  assert_int_equal(status_of(c, 2)->last_index, last - 1);
  assert_int_equal(match_of(c, 1, 2), last);
  cluster_free(c);
}

TEST(a_follower_that_has_everything_is_asked_and_nothing_changes) {
  struct cluster *c = cluster_with(3, &(struct cluster_options){.seed = 1, .checked = 1});
  const uint64_t last = status_of(c, 1)->last_index;
  c->links_by_hand = true;
  cluster_cut(c, 1, 2);
  cluster_settle(c);
  cluster_open(c, 1, 2);
  const struct coracle_raft_message *asked = cluster_find(c, 1, 2, CORACLE_RAFT_ACKNOWLEDGED);
  assert_non_null(asked);
  assert_int_equal(asked->append.previous_index, last);
  assert_null(cluster_find(c, 1, 2, CORACLE_RAFT_APPEND));
  cluster_deliver(c, 1, 2, CORACLE_RAFT_ACKNOWLEDGED);
  assert_int_equal(cluster_server(c, 2)->writes.n, 0);
  cluster_deliver(c, 2, 1, CORACLE_RAFT_APPEND_REPLY);
  assert_int_equal(match_of(c, 1, 2), last);
  cluster_free(c);
}

/* Also where the copy has the vote already, and that is not to be written. */
TEST(it_answers_when_that_is_durable_and_counts_as_having_voted) {
  for (uint64_t vote = 0; vote <= 1; vote++) {
    struct cluster *c = begin(3, 5);
    const uint64_t last = status_of(c, 1)->last_index;
    cluster_server(c, 2)->durable_vote = vote;
    c->links_by_hand = true;
    cluster_restart(c, 2);
    cluster_open(c, 1, 2);
    cluster_deliver(c, 1, 2, CORACLE_RAFT_ACKNOWLEDGED);
    assert_int_equal(status_of(c, 2)->acknowledged.index, last);
    assert_int_equal(status_of(c, 2)->voted_for, 1);
    assert_null(cluster_find(c, 2, 1, CORACLE_RAFT_APPEND_REPLY));
    cluster_sync(c, 2);
    assert_int_equal(cluster_server(c, 2)->durable_acknowledged.index, last);
    assert_int_equal(cluster_server(c, 2)->durable_vote, 1);
    assert_non_null(cluster_find(c, 2, 1, CORACLE_RAFT_APPEND_REPLY));
    cluster_free(c);
  }
}

TEST(it_does_not_vote_again_in_this_term) {
  struct cluster *c = begin(3, 5);
  cluster_server(c, 2)->durable_vote = 0;
  ask(c);
  cluster_crash(c, 1);
  cluster_tell(c, 1, 2, AT_FOLLOWER);
  const struct coracle_raft_status *status = status_of(c, 2);
  const struct coracle_raft_message vote =
      request(c, 3, status->term, (struct coracle_raft_position){status->term, UINT32_MAX});
  assert_int_equal(cluster_receive(c, 2, &vote), 0);
  assert_int_equal(status_of(c, 2)->voted_for, 1);
  cluster_free(c);
}

TEST(a_late_pre_vote_does_not_make_it_a_candidate) {
  struct cluster *c = begin(3, 5);
  c->links_by_hand = true;
  cluster_restart(c, 2);
  assert_int_equal(cluster_campaign(c, 2), 0);
  struct coracle_raft_message reply = {.type = CORACLE_RAFT_VOTE_REPLY,
                                       .from = 1,
                                       .to = 2,
                                       .term = status_of(c, 2)->term,
                                       .round = cluster_find(c, 2, 1, CORACLE_RAFT_VOTE_REQUEST)->round,
                                       .vote_reply = {.pre = true}};
  assert_int_equal(cluster_receive(c, 2, &reply), 0);
  cluster_open(c, 1, 2);
  cluster_deliver(c, 1, 2, CORACLE_RAFT_ACKNOWLEDGED);
  cluster_crash(c, 1);
  cluster_run(c, 3 * ELECTION_TIMEOUT_MS);
  assert_true(status_of(c, 2)->acknowledged.index != 0 && status_of(c, 2)->leader == 0);

  reply.term++;
  reply.vote_reply.granted = true;
  assert_int_equal(cluster_receive(c, 2, &reply), 0);
  assert_int_equal(status_of(c, 2)->role, CORACLE_RAFT_FOLLOWER);
  cluster_free(c);
}

/* The leader alone and this follower had it: that was a majority. */
TEST(nobody_is_elected_without_what_it_had_acknowledged) {
  struct cluster *c = begin(3, 5);
  const struct coracle_raft_position lost = {status_of(c, 1)->term, status_of(c, 1)->last_index};
  assert_int_equal(status_of(c, 1)->commit_index, lost.index);
  ask(c);
  cluster_crash(c, 1);
  cluster_heal(c);
  c->links_by_hand = false;
  cluster_run(c, 10 * ELECTION_TIMEOUT_MS);
  assert_int_equal(cluster_leader(c), 0);
  cluster_crash(c, 2); /* a restart forgets nothing */
  cluster_restart(c, 2);
  assert_int_equal(status_of(c, 2)->acknowledged.index, lost.index);
  cluster_run(c, 10 * ELECTION_TIMEOUT_MS);
  assert_int_equal(cluster_leader(c), 0);
  cluster_restart(c, 1);
  assert_int_equal(cluster_converge(c, 10), 1); /* it has the only whole log */
  assert_int_equal(status_of(c, 2)->acknowledged.index, 0);
  cluster_free(c);
}

TEST(it_votes_for_a_candidate_with_a_log_as_new) {
  struct cluster *c = begin(3, 5);
  const struct coracle_raft_position lost = {status_of(c, 1)->term, status_of(c, 1)->last_index};
  ask(c);
  cluster_crash(c, 1);
  cluster_tell(c, 1, 2, AT_FOLLOWER);
  struct coracle_raft_message vote =
      request(c, 3, lost.term + 1, (struct coracle_raft_position){lost.term, lost.index - 1});
  assert_int_equal(cluster_receive(c, 2, &vote), 0);
  assert_int_equal(status_of(c, 2)->voted_for, 0);
  vote = request(c, 3, lost.term + 1, lost);
  assert_int_equal(cluster_receive(c, 2, &vote), 0);
  assert_int_equal(status_of(c, 2)->voted_for, 3);
  cluster_free(c);
}

TEST(it_asks_for_no_votes_whoever_tells_it_to) {
  struct cluster *c = begin(3, 5);
  ask(c);
  const struct coracle_raft_message timeout_now = {
      .type = CORACLE_RAFT_TIMEOUT_NOW, .from = 1, .to = 2, .term = status_of(c, 1)->term};
  assert_int_equal(cluster_receive(c, 2, &timeout_now), 0);
  assert_int_equal(status_of(c, 2)->role, CORACLE_RAFT_FOLLOWER);
  cluster_crash(c, 1);
  cluster_tell(c, 1, 2, AT_FOLLOWER);
  assert_int_equal(cluster_campaign(c, 2), 0);
  assert_int_equal(status_of(c, 2)->role, CORACLE_RAFT_FOLLOWER);
  c->now_ms += 3 * ELECTION_TIMEOUT_MS;
  assert_int_equal(cluster_timeout(c, 2), 0);
  assert_int_equal(status_of(c, 2)->role, CORACLE_RAFT_FOLLOWER);
  cluster_free(c);
}

/* Of five voters two had it. One more would be a majority with the copy's former disk, and is none. */
TEST(what_it_had_acknowledged_counts_no_longer) {
  struct cluster *c = begin(5, 5);
  const uint64_t last = status_of(c, 1)->last_index, committed = status_of(c, 1)->commit_index;
  assert_int_equal(committed, last - 5);
  ask(c);
  cluster_deliver(c, 2, 1, CORACLE_RAFT_APPEND_REPLY);
  assert_int_equal(match_of(c, 1, 2), 0);
  cluster_heal(c);
  cluster_open(c, 1, 3);
  while (match_of(c, 1, 3) < last) {
    const bool is_asked = cluster_find(c, 1, 3, CORACLE_RAFT_ACKNOWLEDGED) != NULL;
    cluster_deliver(c, 1, 3, is_asked ? CORACLE_RAFT_ACKNOWLEDGED : CORACLE_RAFT_APPEND);
    cluster_sync(c, 3);
    cluster_deliver(c, 3, 1, CORACLE_RAFT_APPEND_REPLY);
  }
  assert_int_equal(status_of(c, 1)->commit_index, committed);
  c->links_by_hand = false;
  cluster_converge(c, 4);
  assert_int_equal(status_of(c, 2)->commit_index, last);
  cluster_free(c);
}

/* The stream ends before it has all, and the copy is put back once more. */
TEST(it_is_asked_for_all_of_it_again) {
  struct cluster *c = begin(3, 5);
  const uint64_t last = status_of(c, 1)->last_index;
  ask(c);
  cluster_deliver(c, 2, 1, CORACLE_RAFT_APPEND_REPLY);
  cluster_crash(c, 2);
  cluster_put_copy_back(c, 2);
  cluster_tell(c, 1, 2, AT_LEADER);
  cluster_sweep_streams(c);
  ask(c);
  assert_int_equal(status_of(c, 2)->acknowledged.index, last);
  c->links_by_hand = false;
  cluster_settle(c);
  assert_int_equal(status_of(c, 2)->last_index, last);
  assert_int_equal(status_of(c, 2)->acknowledged.index, 0);
  cluster_free(c);
}

TEST(it_gets_a_snapshot_where_the_log_is_gone) {
  struct cluster *c =
      cluster_with(3, &(struct cluster_options){.seed = 1, .checked = 1, .trailing_bytes = 1});
  cluster_copy_disk(c, 2);
  for (int i = 0; i < 5; i++) assert_int_equal(cluster_propose(c, 1, 10), 0);
  cluster_run(c, 2 * HEARTBEAT_MS);
  cluster_crash(c, 2);
  cluster_settle(c);
  assert_int_equal(cluster_propose(c, 1, 10), 0);
  cluster_run(c, 2 * HEARTBEAT_MS);
  assert_int_equal(cluster_snapshot(c, 1), 0);
  const uint64_t last = status_of(c, 1)->last_index;
  assert_true(status_of(c, 1)->first_index > last);
  cluster_put_copy_back(c, 2);
  ask(c);
  assert_int_equal(status_of(c, 2)->acknowledged.index, last - 1);
  c->links_by_hand = false;
  cluster_settle(c);
  assert_int_equal(c->installations, 1);
  assert_int_equal(status_of(c, 2)->last_index, last);
  assert_int_equal(status_of(c, 2)->acknowledged.index, 0);
  cluster_free(c);
}

/* It follows a leader of a later term now, whose log says what counts. */
TEST(a_newer_leaders_entry_makes_its_log_as_new) {
  struct cluster *c = begin(5, 5);
  const struct coracle_raft_position lost = {status_of(c, 1)->term, status_of(c, 1)->last_index};
  ask(c);
  cluster_crash(c, 1);
  cluster_heal(c);
  c->links_by_hand = false;
  const uint64_t leader = cluster_converge(c, 20); /* 3, 4 and 5 are a majority without it */
  assert_true(leader > 2);
  assert_true(status_of(c, 2)->last_index < lost.index);
  assert_int_equal(status_of(c, 2)->acknowledged.index, 0);
  cluster_free(c);
}

/* In the copy another entry stands where the leader's is, which was committed since. */
TEST(a_heartbeat_commits_nothing_before_the_logs_are_compared) {
  struct cluster *c = cluster_of(3, 1);
  const uint64_t last = status_of(c, 1)->last_index;
  cluster_crash(c, 2);
  cluster_restart(c, 2);
  const struct coracle_raft_message heartbeat = {.type = CORACLE_RAFT_HEARTBEAT,
                                                 .from = 1,
                                                 .to = 2,
                                                 .term = status_of(c, 1)->term,
                                                 .heartbeat = {.commit = last, .leader_commit = last}};
  assert_int_equal(cluster_receive(c, 2, &heartbeat), 0);
  assert_int_equal(status_of(c, 2)->commit_index, 0);
  cluster_settle(c);
  assert_int_equal(status_of(c, 2)->commit_index, last);
  cluster_free(c);
}

TEST(what_is_restored_counts_where_the_log_lacks_it) {
  const struct coracle_raft_options options = {
      .id = 1, .seed = 1, .heartbeat_ms = HEARTBEAT_MS, .election_timeout_ms = ELECTION_TIMEOUT_MS};
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_NOOP, 0);
  entry->index = 1;
  entry->term = 2;
  const struct {
    struct coracle_raft_position acknowledged;
    uint64_t expected;
  } rows[] = {{{0, 0}, 0}, {{2, 1}, 0}, {{1, 9}, 0}, {{2, 2}, 2}, {{3, 1}, 1}};
  for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
    const struct coracle_raft_restored restored = {
        .term = 3, .entries = &entry, .entries_n = 1, .acknowledged = rows[i].acknowledged};
    const struct coracle_raft_event event = {.type = CORACLE_RAFT_START, .start = {.restored = &restored}};
    struct coracle_raft_effects effects;
    struct coracle_raft_status status;
    struct coracle_raft *raft;
    assert_int_equal(coracle_raft_new(&options, &raft), 0);
    assert_int_equal(coracle_raft_step(raft, &event, &effects), 0);
    coracle_raft_status(raft, 0, &status);
    assert_int_equal(status.acknowledged.index, rows[i].expected);
    coracle_raft_free(raft);
  }
  coracle_raft_entry_unref(entry);
}
