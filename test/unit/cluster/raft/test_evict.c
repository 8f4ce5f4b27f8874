/* Goal: evicted entries stay part of the log, and a peer gets them from the application as it would from
 * memory; entries that cannot be loaded are replaced by a snapshot.
 *
 * Method: one leader, the only voter, and a learner whose answers the test makes up. The test is the leader's
 * disk: it has a reference to every entry. */
#include "coracle/raft.h"

#include "unit.h"

enum { LEADER = 1, PEER = 2, ENTRY_BYTES = 100, APPEND_ENTRIES = 5, FIRST = 4, LAST = 103 };

static struct coracle_raft *raft;
static struct coracle_raft_effects effects;
static struct coracle_raft_entry *disk[LAST + 2];
static uint64_t sequence;
static const struct coracle_raft_entry_request *requests;
static size_t requests_n;

static void step(struct coracle_raft_event event) {
  assert_int_equal(coracle_raft_step(raft, &event, &effects), 0);
  requests_n = coracle_raft_entry_requests(raft, &requests);
  if (effects.persist.sequence != 0) sequence = effects.persist.sequence;
  for (size_t i = 0; i < effects.persist.entries_n; i++)
    disk[effects.persist.entries[i]->index] = coracle_raft_entry_ref(effects.persist.entries[i]);
}

static void sync_disk(void) {
  step((struct coracle_raft_event){.type = CORACLE_RAFT_PERSISTED, .persisted = sequence});
}

static void propose(void) {
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, ENTRY_BYTES);
  step((struct coracle_raft_event){.type = CORACLE_RAFT_PROPOSE, .propose = {&entry, 1}});
}

static struct coracle_raft_status status(void) {
  struct coracle_raft_status now;
  coracle_raft_status(raft, 0, &now);
  return now;
}

/* Entries 1 and 3 are configurations, 2 is the no-op, FIRST to LAST are commands; all are committed. */
static int make_leader(void **state) {
  (void)state;
  const struct coracle_raft_options options = {.id = LEADER,
                                               .heartbeat_ms = 50,
                                               .election_timeout_ms = 500,
                                               .append_bytes_max = APPEND_ENTRIES * ENTRY_BYTES,
                                               .trailing_bytes = 32 * ENTRY_BYTES};
  struct coracle_raft_configuration members = {.members_n = 1, .members = {{.id = LEADER, .voter = true}}};
  assert_int_equal(coracle_raft_new(&options, &raft), 0);
  coracle_raft_want_voters(raft, 1);
  step((struct coracle_raft_event){.type = CORACLE_RAFT_START, .start = {.founding = &members}});
  sync_disk();
  members.members[members.members_n++].id = PEER;
  step((struct coracle_raft_event){.type = CORACLE_RAFT_CONF_CHANGE, .configuration = &members});
  while (status().last_index < LAST) propose();
  sync_disk();
  assert_int_equal(status().commit_index, LAST);
  return 0;
}

static int free_leader(void **state) {
  (void)state;
  coracle_raft_free(raft);
  for (size_t i = 0; i < LAST + 2; i++) {
    if (disk[i] == NULL) continue;
    assert_int_equal(disk[i]->references, 1);
    coracle_raft_entry_unref(disk[i]);
    disk[i] = NULL;
  }
  return 0;
}

static void reply(bool success, uint64_t last) {
  struct coracle_raft_message message = {
      .type = CORACLE_RAFT_APPEND_REPLY, .from = PEER, .to = LEADER, .term = 1};
  message.append_reply.success = success;
  message.append_reply.match = success ? last : 0;
  message.append_reply.previous_index = success ? 0 : LAST;
  message.append_reply.conflict_index = success ? 0 : last + 1;
  step((struct coracle_raft_event){.type = CORACLE_RAFT_RECEIVE, .message = &message});
}

/* The peer comes with a log that ends there, and the leader finds that out. */
static void connect_peer(uint64_t last) {
  step((struct coracle_raft_event){.type = CORACLE_RAFT_LINK_UP, .peer = PEER});
  reply(false, last);
  reply(true, last);
}

static struct coracle_raft_event loaded(uint64_t index, size_t n) {
  return (struct coracle_raft_event){.type = CORACLE_RAFT_LOADED, .loaded = {PEER, index, disk + index, n}};
}

static size_t sent(enum coracle_raft_message_type type) {
  size_t n = 0;
  for (size_t i = 0; i < effects.messages_n; i++) n += effects.messages[i].type == type;
  return n;
}

TEST_WITH(only_the_data_of_old_commands_leaves, make_leader, free_leader) {
  const struct coracle_raft_status before = status();
  assert_int_equal(coracle_raft_evicted_bytes(raft), 0);
  coracle_raft_evict(raft, LAST - 10, 20 * ENTRY_BYTES);
  for (uint64_t i = 1; i <= LAST; i++) {
    const bool stays = i > LAST - 30 || disk[i]->type == CORACLE_RAFT_CONFIGURATION;
    assert_ptr_equal(coracle_raft_entry_at(raft, i), stays ? disk[i] : NULL);
    assert_int_equal(disk[i]->references, stays ? 2 : 1);
    assert_int_equal(coracle_raft_term_at(raft, i), 1);
  }
  assert_int_equal(coracle_raft_term_at(raft, LAST + 1), 0);
  assert_int_equal(status().first_index, 1);
  assert_int_equal(status().log_bytes, before.log_bytes);
  assert_int_equal(coracle_raft_evicted_bytes(raft), before.log_bytes - 30 * ENTRY_BYTES);
}

TEST_WITH(an_entry_that_is_not_durable_stays, make_leader, free_leader) {
  propose();
  coracle_raft_evict(raft, UINT64_MAX, 0);
  assert_null(coracle_raft_entry_at(raft, LAST));
  assert_non_null(coracle_raft_entry_at(raft, LAST + 1));
}

TEST_WITH(a_peer_gets_every_entry_once, make_leader, free_leader) {
  uint64_t next = 11, loads = 0;
  coracle_raft_evict(raft, LAST, 10 * ENTRY_BYTES);
  connect_peer(next - 1);
  for (;;) {
    for (size_t i = 0; i < effects.messages_n; i++) {
      const struct coracle_raft_message *append = &effects.messages[i];
      assert_int_equal(append->append.previous_index, next - 1);
      assert_int_equal(append->append.previous_term, 1);
      assert_true(append->append.entries_n <= APPEND_ENTRIES);
      for (size_t j = 0; j < append->append.entries_n; j++)
        assert_ptr_equal(append->append.entries[j], disk[next++]);
    }
    if (requests_n == 0) break;
    assert_int_equal(requests_n, 1);
    assert_int_equal(requests[0].index, next);
    step(loaded(next, 1 + loads++ % 8));
  }
  assert_int_equal(next, LAST + 1);
}

TEST_WITH(a_late_or_wrong_answer_sends_nothing, make_leader, free_leader) {
  coracle_raft_evict(raft, LAST, 0);
  connect_peer(10);
  struct coracle_raft_event wrong = loaded(11, 2);
  wrong.loaded.entries++;
  assert_int_equal(coracle_raft_step(raft, &wrong, &effects), CORACLE_RAFT_EINVALID);
  step(loaded(12, 2));
  assert_int_equal(effects.messages_n, 0);

  step((struct coracle_raft_event){.type = CORACLE_RAFT_LINK_DOWN, .peer = PEER});
  step(loaded(11, 2));
  assert_int_equal(effects.messages_n, 0);
  step((struct coracle_raft_event){.type = CORACLE_RAFT_LINK_UP, .peer = PEER});
  reply(true, 10);
  assert_int_equal(requests_n, 1);
}

static void take_snapshot(uint64_t index) {
  step((struct coracle_raft_event){.type = CORACLE_RAFT_SNAPSHOT_TAKEN,
                                   .snapshot_taken = {index, 1000, index}});
}

TEST_WITH(an_unreadable_entry_is_replaced_by_a_snapshot_that_has_it, make_leader, free_leader) {
  coracle_raft_evict(raft, LAST, 0);
  connect_peer(10);
  step(loaded(11, 0));
  assert_int_equal(effects.messages_n + requests_n, 0);
  take_snapshot(10);
  assert_int_equal(effects.messages_n + requests_n, 0);
  take_snapshot(11);
  assert_int_equal(sent(CORACLE_RAFT_SNAPSHOT), 1);
}

TEST_WITH(evicted_entries_are_compacted_like_others, make_leader, free_leader) {
  coracle_raft_evict(raft, LAST, 0);
  take_snapshot(LAST);
  assert_int_equal(coracle_raft_snapshot(raft)->configuration_index, FIRST - 1);
  assert_in_range(status().log_bytes, 30 * ENTRY_BYTES, 32 * ENTRY_BYTES);
  assert_int_equal(coracle_raft_evicted_bytes(raft), status().log_bytes);
  assert_int_equal(status().log_bytes, (LAST + 1 - status().first_index) * ENTRY_BYTES);
  assert_int_equal(coracle_raft_term_at(raft, status().first_index - 1), 0);
  assert_int_equal(disk[FIRST - 1]->references, 1);
  connect_peer(status().first_index - 1);
  assert_int_equal(requests_n, 1);
}
