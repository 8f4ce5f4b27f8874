/* Goal: each rule of raft/invariants.c notices a server that breaks it.
 * Method: a real server takes a correct step. The test spoils one part of the result, and checks it again. */
#include "raft/core.h"
#include "raft_cluster.h"

#include <string.h>

enum { LEADER = 1, FOLLOWER = 2, OTHER = 3 };

static struct cluster *cluster;
static struct coracle_raft *raft;       /* the server that took the step */
static struct coracle_raft_event event; /* of that step */
static struct coracle_raft_message message;
static const char *expected_rule;
static bool is_reported;

static int set_up(void **state) {
  (void)state;
  cluster = cluster_of(3, 1);
  return 0;
}

static int tear_down(void **state) {
  (void)state;
  cluster_free(cluster);
  return 0;
}

static void take_step(uint64_t id, struct coracle_raft_event next) {
  raft = cluster_server(cluster, id)->raft;
  event = next;
  const struct raft_summary before = raft->before;
  struct coracle_raft_effects effects;
  assert_int_equal(coracle_raft_step(raft, &event, &effects), 0);
  raft->before = before;
}

static void idle(uint64_t id) {
  take_step(id, (struct coracle_raft_event){.type = CORACLE_RAFT_TIMEOUT});
}

/* The step is the arrival of a message that is under way. */
static void receive(uint64_t from, uint64_t to, enum coracle_raft_message_type type) {
  message = *cluster_find(cluster, from, to, type);
  take_step(to, (struct coracle_raft_event){.type = CORACLE_RAFT_RECEIVE, .message = &message});
}

static void note_violation(uint64_t server, const char *rule) {
  if (server == raft->options.id && strstr(rule, expected_rule) != NULL) is_reported = true;
}

static bool reports(const char *rule) {
  const struct raft_summary before = raft->before;
  expected_rule = rule;
  is_reported = false;
  raft_violation_handler *usual = raft_enable_invariants(note_violation);
  raft_check_invariants(raft, &event);
  raft_enable_invariants(usual);
  raft->before = before;
  return is_reported;
}

/* The rule with these words holds now, but not if the field has the wrong value. */
#define ASSERT_BREAKS(field, wrong, rule)                                                                    \
  do {                                                                                                       \
    const __typeof__(field) right = (field);                                                                 \
    assert_false(reports(rule));                                                                             \
    (field) = (wrong);                                                                                       \
    const bool is_broken = reports(rule);                                                                    \
    (field) = right;                                                                                         \
    assert_true(is_broken);                                                                                  \
  } while (0)

static struct coracle_raft_entry *last_entry(void) {
  return raft_log_at(&raft->log, raft_log_last_index(&raft->log));
}

static void make_other_campaign(void) {
  assert_int_equal(cluster_transfer(cluster, LEADER, OTHER), 0);
  cluster_deliver(cluster, LEADER, OTHER, CORACLE_RAFT_TIMEOUT_NOW);
  cluster_sync(cluster, OTHER);
}

TEST_WITH(tests_check_every_step, set_up, tear_down) {
  raft = cluster_server(cluster, FOLLOWER)->raft;
  raft->commit_index--;
  expected_rule = "commit index never decreases";
  is_reported = false;
  raft_violation_handler *usual = raft_enable_invariants(note_violation);
  idle(FOLLOWER);
  raft_enable_invariants(usual);
  assert_true(usual != NULL && is_reported);
}

TEST_WITH(an_idle_follower, set_up, tear_down) {
  idle(FOLLOWER);
  ASSERT_BREAKS(raft->term, raft->term - 1, "current term never decreases");
  ASSERT_BREAKS(raft->term, raft->term + 1, "goes to stable storage");
  ASSERT_BREAKS(raft->leader, OTHER, "replaced only in a later term");
  ASSERT_BREAKS(raft->role, CORACLE_RAFT_CANDIDATE, "votes for itself");
  ASSERT_BREAKS(raft->commit_index, raft->commit_index + 1, "commit index lies within the log");
  ASSERT_BREAKS(last_entry()->term, raft->term + 1, "committed entry is never replaced");
  ASSERT_BREAKS(last_entry()->term, raft->term + 1, "No entry has a later term");
  ASSERT_BREAKS(raft->log.first_index, 2, "discards only entries");
}

TEST_WITH(an_idle_leader, set_up, tear_down) {
  idle(LEADER);
  struct raft_peer *follower = raft_peer_find(raft, FOLLOWER);
  ASSERT_BREAKS(raft->voted_for, OTHER, "at most one candidate");
  ASSERT_BREAKS(raft->log.n, raft->log.n - 1, "never overwrites or deletes");
  ASSERT_BREAKS(raft->effects.persist.truncate_from, 2, "never overwrites or deletes");
  ASSERT_BREAKS(last_entry()->term, raft->term - 1, "log ends with an entry of its own term");
  ASSERT_BREAKS(follower->next, follower->match, "next index");
  ASSERT_BREAKS(follower->next, follower->next + 1, "next index");
  ASSERT_BREAKS(raft->persisted_index, raft->persisted_index - 1, "counts itself only");
}

TEST_WITH(a_vote, set_up, tear_down) {
  make_other_campaign();
  receive(OTHER, FOLLOWER, CORACLE_RAFT_VOTE_REQUEST);
  ASSERT_BREAKS(raft->voted_for, 0, "remembers the vote");
  ASSERT_BREAKS(raft->messages[0].after_sequence, raft->persisted_sequence, "stored before it is sent");
  ASSERT_BREAKS(message.vote_request.last_index, last_entry()->index - 1, "up-to-date");
  ASSERT_BREAKS(message.vote_request.last_term, last_entry()->term - 1, "up-to-date");
}

TEST_WITH(a_victory, set_up, tear_down) {
  make_other_campaign();
  cluster_deliver(cluster, OTHER, FOLLOWER, CORACLE_RAFT_VOTE_REQUEST);
  cluster_sync(cluster, FOLLOWER);
  receive(FOLLOWER, OTHER, CORACLE_RAFT_VOTE_REPLY);
  ASSERT_BREAKS(raft_peer_find(raft, FOLLOWER)->vote, VOTE_REFUSED, "votes of a majority");
  ASSERT_BREAKS(raft->before.role, CORACLE_RAFT_PRE_CANDIDATE, "votes of a majority");
}

TEST_WITH(an_append, set_up, tear_down) {
  assert_int_equal(cluster_remove_member(cluster, LEADER, OTHER), 0);
  receive(LEADER, FOLLOWER, CORACLE_RAFT_APPEND);
  ASSERT_BREAKS(message.append.previous_term, raft->term + 1, "entry that precedes them");
  ASSERT_BREAKS(last_entry()->term, raft->term - 1, "never decrease along the log");
  ASSERT_BREAKS(raft->log.n, raft->log.n - 1, "replace those that conflict");
  ASSERT_BREAKS(raft->messages[0].after_sequence, raft->persisted_sequence, "before it acknowledges");
  ASSERT_BREAKS(raft->latest.index, raft->committed.index, "uses the latest configuration");
  ASSERT_BREAKS(last_entry()->type, CORACLE_RAFT_COMMAND, "falls back");
}

TEST_WITH(a_commit, set_up, tear_down) {
  assert_int_equal(cluster_propose(cluster, LEADER, 16), 0);
  cluster_sync(cluster, LEADER);
  cluster_deliver(cluster, LEADER, FOLLOWER, CORACLE_RAFT_APPEND);
  cluster_sync(cluster, FOLLOWER);
  receive(FOLLOWER, LEADER, CORACLE_RAFT_APPEND_REPLY);
  ASSERT_BREAKS(raft_peer_find(raft, FOLLOWER)->match, raft->commit_index - 1, "a majority has stored it");
  ASSERT_BREAKS(last_entry()->term, raft->term - 1, "by counting replicas");
}

TEST_WITH(a_change_of_members, set_up, tear_down) {
  static struct coracle_raft_configuration next;
  next = cluster_server(cluster, LEADER)->raft->latest.value;
  coracle_raft_configuration_find(&next, OTHER)->voter = false;
  take_step(LEADER, (struct coracle_raft_event){.type = CORACLE_RAFT_CONF_CHANGE, .configuration = &next});
  ASSERT_BREAKS(raft_peer_find(raft, FOLLOWER)->voter, false, "one voter at a time");
  ASSERT_BREAKS(raft_log_at(&raft->log, raft->commit_index)->term, raft->term - 1,
                "only after it has committed");
}

TEST_WITH(a_snapshot, set_up, tear_down) {
  assert_int_equal(cluster_snapshot(cluster, FOLLOWER), 0);
  idle(FOLLOWER);
  ASSERT_BREAKS(raft->snapshot->value.index, raft->commit_index + 1, "covers only committed entries");
}

TEST_WITH(a_read, set_up, tear_down) {
  uint64_t read;
  assert_int_equal(cluster_read(cluster, LEADER, &read), 0);
  cluster_deliver(cluster, LEADER, FOLLOWER, CORACLE_RAFT_HEARTBEAT);
  receive(FOLLOWER, LEADER, CORACLE_RAFT_HEARTBEAT_REPLY);
  ASSERT_BREAKS(raft->outcomes[0].index, raft->term_start_index - 1, "read index");
  ASSERT_BREAKS(raft->outcomes[0].index, raft->commit_index + 1, "read index");
}

/* ---- Messages that no correct leader sends break no rule either ---- */

static void receive_from_leader(struct coracle_raft_message sent, uint64_t term) {
  struct coracle_raft_effects effects;
  sent.from = LEADER;
  sent.to = FOLLOWER;
  sent.term = term;
  event = (struct coracle_raft_event){.type = CORACLE_RAFT_RECEIVE, .message = &message};
  message = sent;
  assert_int_equal(coracle_raft_step(raft, &event, &effects), 0);
}

/* The leader of term 3 sends one entry. */
static void receive_entry(uint64_t previous_index, uint64_t previous_term, uint64_t term) {
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_NOOP, 0);
  entry->index = previous_index + 1;
  entry->term = term;
  receive_from_leader((struct coracle_raft_message){.type = CORACLE_RAFT_APPEND,
                                                    .append = {.previous_index = previous_index,
                                                               .previous_term = previous_term,
                                                               .entries = &entry,
                                                               .entries_n = 1}},
                      3);
  coracle_raft_entry_unref(entry);
}

/* The leader of term 2 sends an empty snapshot of that term. */
static void receive_snapshot(uint64_t index) {
  static struct coracle_raft_snapshot snapshot;
  raft = cluster_server(cluster, FOLLOWER)->raft;
  snapshot = (struct coracle_raft_snapshot){
      .index = index, .term = 2, .configuration_index = index, .configuration = raft->latest.value};
  receive_from_leader(
      (struct coracle_raft_message){.type = CORACLE_RAFT_SNAPSHOT, .snapshot = {.snapshot = &snapshot}}, 2);
}

TEST_WITH(a_snapshot_at_the_greatest_index_is_dropped, set_up, tear_down) {
  receive_snapshot(UINT64_MAX);
  assert_int_equal(raft->counters.dropped_invalid, 1);
}

TEST_WITH(an_append_that_contradicts_the_snapshot_is_dropped, set_up, tear_down) {
  receive_snapshot(100);
  receive_entry(100, 1, 1);
  assert_int_equal(raft->counters.dropped_invalid, 1);
}

TEST_WITH(a_heartbeat_commits_no_entry_that_its_leader_has_taken_back, set_up, tear_down) {
  receive_snapshot(100);
  receive_entry(100, 2, 2);
  receive_entry(101, 2, 2);
  receive_entry(100, 2, 3);
  receive_from_leader(
      (struct coracle_raft_message){.type = CORACLE_RAFT_HEARTBEAT, .heartbeat = {.commit = 102}}, 3);
  assert_int_equal(raft->commit_index, 101);
}
