/* Goal: commands proposed in one turn enter the log as one batch, what is committed is applied in log order,
 * and every waiter gets exactly one result: applied, in the order of the proposals; unknown where leadership
 * was lost in between; or at once, not proposed and why. A leak is found by the sanitizer: of entries,
 * records, and waiters at the end. */
#include "replica/replica.h"

#include "replica_look.h"
#include "store_commands.h"

#include <stdio.h>
#include <stdlib.h>

#include "unit.h"

enum { SELF = 1, OTHER = 2, NOW_MS = 1000, UNCOMMITTED_BYTES_MAX = 4000 };

/* ---- One replica, driven ---- */

static uint64_t unpersisted; /* the newest sequence that storage was asked for; 0: it has everything */

static struct replica *new_replica_of(uint32_t uncommitted_bytes_max) {
  unpersisted = 0;
  struct replica_options options = {.raft = {.id = SELF,
                                             .heartbeat_ms = 50,
                                             .election_timeout_ms = 500,
                                             .uncommitted_bytes_max = uncommitted_bytes_max}};
  memcpy(options.store_key, test_hash_key, sizeof options.store_key);
  return replica_new(&options);
}

static struct replica *new_replica(void) {
  return new_replica_of(UNCOMMITTED_BYTES_MAX);
}

static void note_persist(const struct coracle_raft_effects *effects) {
  if (effects != NULL && effects->persist.sequence != 0) unpersisted = effects->persist.sequence;
}

static void step(struct replica *r, struct coracle_raft_event event) {
  const struct coracle_raft_effects *effects = NULL;
  event.now_ms = NOW_MS;
  assert_int_equal(replica_step(r, &event, &effects), 0);
  assert_non_null(effects);
  note_persist(effects);
}

static void persist(struct replica *r) {
  while (unpersisted != 0) {
    const struct coracle_raft_event event = {.type = CORACLE_RAFT_PERSISTED, .persisted = unpersisted};
    unpersisted = 0;
    step(r, event);
  }
}

static void start(struct replica *r, const struct coracle_raft_configuration *founding) {
  step(r, (struct coracle_raft_event){.type = CORACLE_RAFT_START, .start = {.founding = founding}});
  persist(r);
}

/* It leads a cluster of itself. */
static struct replica *lead_alone(struct replica *r) {
  const struct coracle_raft_configuration founding = {.members_n = 1,
                                                      .members = {{.id = SELF, .voter = true}}};
  start(r, &founding);
  return r;
}

static struct replica *founder(void) {
  return lead_alone(new_replica());
}

/* The core's own limits are none. */
static struct replica *roomy_founder(void) {
  return lead_alone(new_replica_of(UINT32_MAX));
}

static struct replica *follower(void) {
  struct replica *r = new_replica();
  start(r, NULL);
  return r;
}

static void receive(struct replica *r, const struct coracle_raft_message *message) {
  step(r, (struct coracle_raft_event){.type = CORACLE_RAFT_RECEIVE, .message = message});
}

/* The leader of a newer term is heard, and its stream ends at once. */
static void depose(struct replica *r, uint64_t term) {
  const struct coracle_raft_message append = {
      .type = CORACLE_RAFT_APPEND, .from = OTHER, .to = SELF, .term = term};
  receive(r, &append);
  step(r, (struct coracle_raft_event){.type = CORACLE_RAFT_LINK_DOWN, .peer = OTHER});
}

static struct coracle_raft_entry *entry_of(const struct command *command) {
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(command));
  command_encode(command, entry->data);
  return entry;
}

static struct coracle_raft_entry *put_entry(const char *id, const char *body) {
  struct command command = put_command("notes", id, body);
  return entry_of(&command);
}

/* An append of OTHER that brings these entries (their references stay with the caller) and commits all of
 * them. */
static void append(struct replica *r, uint64_t term, uint64_t previous_index, uint64_t previous_term,
                   struct coracle_raft_entry **entries, size_t n) {
  struct coracle_raft_message message = {
      .type = CORACLE_RAFT_APPEND, .from = OTHER, .to = SELF, .term = term};
  for (size_t i = 0; i < n; i++) {
    entries[i]->index = previous_index + 1 + i;
    entries[i]->term = term;
  }
  message.append.previous_index = previous_index;
  message.append.previous_term = previous_term;
  message.append.commit = previous_index + n;
  message.append.entries = entries;
  message.append.entries_n = n;
  receive(r, &message);
}

static const struct coracle_raft_effects *flush(struct replica *r) {
  const struct coracle_raft_effects *effects;
  replica_flush(r, NOW_MS, &effects);
  note_persist(effects);
  assert_int_equal(replica_flush_due_ms(r), UINT64_MAX);
  return effects;
}

/* The next result is this waiter's, with this verdict. Its record is released. */
static struct replica_result take(struct replica *r, const void *waiter, enum replica_verdict verdict) {
  struct replica_result result;
  assert_true(replica_next_result(r, &result));
  assert_ptr_equal(result.waiter, waiter);
  assert_int_equal(result.verdict, verdict);
  store_record_unref(result.store.record);
  return result;
}

static void assert_no_result(struct replica *r) {
  struct replica_result result;
  assert_false(replica_next_result(r, &result));
}

static void assert_body(const struct replica *r, const char *id, const char *body) {
  const struct store_record *record = store_get(replica_store(r), slice_of("notes"), slice_of(id));
  assert_non_null(record);
  assert_int_equal(record->body_bytes, strlen(body));
  assert_memory_equal(store_record_body(record).at, body, strlen(body));
}

static char waiters[200];

static void *waiter(size_t i) {
  return &waiters[i];
}

/* ---- Tests ---- */

/* One batch, one persist sequence; nothing is applied before it is durable; results in order, revision =
 * index. */
TEST(a_turn_is_one_batch) {
  struct replica *r = founder();
  const uint64_t applied = replica_applied(r);
  assert_null(flush(r));
  replica_propose(r, put_entry("a", "{}"), 0, waiter(0));
  replica_propose(r, put_entry("b", "{\"n\":1}"), 0, waiter(1));
  replica_propose(r, put_entry("a", "[2]"), 0, waiter(2));
  assert_int_equal(replica_flush_due_ms(r), 0);
  assert_int_equal(replica_waiting(r), 3);
  const struct coracle_raft_effects *effects = flush(r);
  assert_non_null(effects);
  assert_int_equal(effects->persist.entries_n, 3);
  assert_int_equal(replica_waiting(r), 3);
  assert_no_result(r);
  assert_int_equal(store_documents(replica_store(r)), 0);

  persist(r);
  assert_int_equal(replica_applied(r), applied + 3);
  assert_body(r, "a", "[2]");
  assert_int_equal(store_documents(replica_store(r)), 2);
  assert_int_equal(take(r, waiter(0), REPLICA_APPLIED).index, applied + 1);
  assert_int_equal(take(r, waiter(1), REPLICA_APPLIED).store.outcome, STORE_CREATED);
  assert_int_equal(take(r, waiter(2), REPLICA_APPLIED).store.outcome, STORE_REPLACED);
  assert_no_result(r);
  assert_int_equal(replica_waiting(r), 0);
  replica_free(r);
}

/* Several batches underway, and what is decided at apply: each its own outcome, all in order. */
TEST(results_come_in_the_order_of_the_proposals) {
  struct replica *r = founder();
  struct command create = put_command("notes", "once", "{}");
  create.condition = COMMAND_CREATE;
  struct command remove = delete_command("notes", "none");
  for (size_t i = 0; i < 200; i++) {
    replica_propose(r,
                    i % 3 == 0   ? entry_of(&create)
                    : i % 3 == 1 ? entry_of(&remove)
                                 : put_entry("x", "{}"),
                    0, waiter(i));
    if (i % 7 == 0) assert_non_null(flush(r));
    if (i % 31 == 0) persist(r);
  }
  assert_non_null(flush(r));
  persist(r);
  for (size_t i = 0, previous = 0; i < 200; i++) {
    struct replica_result result = take(r, waiter(i), REPLICA_APPLIED);
    assert_true(result.index > previous);
    previous = result.index;
    if (i % 3 == 0) assert_int_equal(result.store.outcome, i == 0 ? STORE_CREATED : STORE_EXISTS);
    if (i % 3 == 1) assert_int_equal(result.store.outcome, STORE_NOT_FOUND);
  }
  assert_no_result(r);
  replica_free(r);
}

/* A proposal may stand behind entries that nobody waits for. */
TEST(a_waiter_waits_for_its_own_entry) {
  struct replica *r = new_replica();
  const struct coracle_raft_configuration founding = {.members_n = 1,
                                                      .members = {{.id = SELF, .voter = true}}};
  step(r, (struct coracle_raft_event){.type = CORACLE_RAFT_START, .start = {.founding = &founding}});
  replica_propose(r, put_entry("a", "1"), 0, waiter(0));
  assert_non_null(flush(r));
  persist(r); /* the configuration, the no-op and the command */
  assert_int_equal(take(r, waiter(0), REPLICA_APPLIED).index, 3);
  assert_no_result(r);
  replica_free(r);
}

/* A follower applies what its leader committed, and has nobody to tell. */
TEST(a_follower_applies_what_is_committed) {
  struct replica *r = follower();
  struct coracle_raft_entry *entries[] = {put_entry("a", "1"), put_entry("b", "2")};
  append(r, 1, 0, 0, entries, 2);
  assert_int_equal(replica_applied(r), 2);
  assert_body(r, "b", "2");
  assert_no_result(r);
  for (size_t i = 0; i < 2; i++) {
    assert_int_equal(entries[i]->references, 2); /* the log's and ours */
    coracle_raft_entry_unref(entries[i]);
  }
  replica_free(r);
}

TEST(a_follower_takes_no_proposals) {
  struct replica *r = follower();
  replica_propose(r, put_entry("a", "1"), 0, waiter(0));
  replica_propose(r, put_entry("a", "2"), 0, waiter(1));
  assert_null(flush(r));
  take(r, waiter(0), REPLICA_NOT_LEADER);
  take(r, waiter(1), REPLICA_NOT_LEADER);
  assert_no_result(r);
  assert_int_equal(replica_waiting(r), 0);
  replica_free(r);
}

/* Too much is uncommitted: the batch is refused as a whole, what was taken before goes on, and later there is
 * room. */
TEST(too_much_is_busy) {
  struct replica *r = founder();
  char body[UNCOMMITTED_BYTES_MAX / 2 + 1];
  memset(body, '1', sizeof body);
  body[sizeof body - 1] = '\0';
  replica_propose(r, put_entry("a", body), 0, waiter(0));
  assert_non_null(flush(r));
  replica_propose(r, put_entry("b", "1"), 0, waiter(1));
  replica_propose(r, put_entry("c", body), 0, waiter(2));
  assert_null(flush(r));
  take(r, waiter(1), REPLICA_BUSY);
  take(r, waiter(2), REPLICA_BUSY);
  assert_no_result(r);
  persist(r);
  take(r, waiter(0), REPLICA_APPLIED);
  replica_propose(r, put_entry("c", body), 0, waiter(3));
  assert_non_null(flush(r));
  persist(r);
  take(r, waiter(3), REPLICA_APPLIED);
  assert_int_equal(store_documents(replica_store(r)), 2);
  replica_free(r);
}

/* What was in the log when leadership ended may take effect or not: unknown. What was still queued was not
 * proposed. */
TEST(lost_leadership_leaves_the_outcome_unknown) {
  struct replica *r = founder();
  const uint64_t base = replica_applied(r);
  replica_propose(r, put_entry("a", "1"), 0, waiter(0));
  replica_propose(r, put_entry("b", "1"), 0, waiter(1));
  assert_non_null(flush(r));
  replica_propose(r, put_entry("c", "1"), 0, waiter(2));
  depose(r, 5);
  take(r, waiter(0), REPLICA_UNKNOWN);
  take(r, waiter(1), REPLICA_UNKNOWN);
  take(r, waiter(2), REPLICA_NOT_LEADER); /* at once: it might have built on the lost ones */
  assert_null(flush(r));
  assert_int_equal(replica_waiting(r), 0);

  /* The next leader kept the first and replaced the second: nobody is told again. */
  struct coracle_raft_entry *other = put_entry("z", "2");
  append(r, 6, base + 1, 1, &other, 1);
  coracle_raft_entry_unref(other);
  assert_int_equal(replica_applied(r), base + 2);
  assert_body(r, "a", "1");
  assert_body(r, "z", "2");
  assert_null(store_get(replica_store(r), slice_of("notes"), slice_of("b")));
  assert_no_result(r);
  replica_free(r);
}

/* Deposed and elected again, it has only the waiters of its new term. */
TEST(a_waiter_does_not_outlive_its_term) {
  struct replica *r = founder();
  replica_propose(r, put_entry("a", "1"), 0, waiter(0));
  assert_non_null(flush(r));
  depose(r, 5);
  persist(r);
  step(r, (struct coracle_raft_event){.type = CORACLE_RAFT_CAMPAIGN}); /* the sole voter wins at once */
  persist(r);
  replica_propose(r, put_entry("b", "1"), 0, waiter(1));
  assert_non_null(flush(r));
  persist(r);
  take(r, waiter(0), REPLICA_UNKNOWN);
  assert_int_equal(take(r, waiter(1), REPLICA_APPLIED).index, replica_applied(r));
  assert_no_result(r);
  assert_body(r, "a", "1"); /* it took effect after all */
  replica_free(r);
}

/* The node stops: whoever waits is told now, and only once. */
TEST(abandoned_waiters_get_their_results) {
  struct replica *r = founder();
  replica_propose(r, put_entry("a", "1"), 0, waiter(0));
  assert_non_null(flush(r));
  persist(r);
  replica_propose(r, put_entry("b", "1"), 0, waiter(1));
  assert_non_null(flush(r));
  replica_propose(r, put_entry("c", "1"), 0, waiter(2));
  assert_int_equal(replica_waiting(r), 3);
  replica_abandon(r);
  assert_int_equal(replica_flush_due_ms(r), UINT64_MAX);
  take(r, waiter(0), REPLICA_APPLIED);
  take(r, waiter(1), REPLICA_UNKNOWN);
  take(r, waiter(2), REPLICA_NOT_LEADER);
  assert_no_result(r);
  persist(r); /* it is applied all the same */
  assert_body(r, "b", "1");
  assert_no_result(r);
  replica_free(r);
}

/* Released with proposals queued, in the log, and with results nobody took. */
TEST(it_can_be_released_at_any_time) {
  struct replica *r = founder();
  replica_propose(r, put_entry("a", "1"), 0, waiter(0));
  assert_non_null(flush(r));
  persist(r);
  replica_propose(r, put_entry("b", "1"), 0, waiter(1));
  assert_non_null(flush(r));
  replica_propose(r, put_entry("c", "1"), 0, waiter(2));
  replica_free(r);
  replica_free(new_replica());
  replica_free(NULL);
}

/* A record handed out outlives its document. */
TEST(a_results_record_is_the_receivers) {
  struct replica *r = founder();
  struct command remove = delete_command("notes", "a");
  struct replica_result result;
  replica_propose(r, put_entry("a", "[1]"), 0, waiter(0));
  replica_propose(r, entry_of(&remove), 0, waiter(1));
  assert_non_null(flush(r));
  persist(r);
  assert_true(replica_next_result(r, &result));
  take(r, waiter(1), REPLICA_APPLIED);
  replica_free(r);
  assert_memory_equal(store_record_body(result.store.record).at, "[1]", 3);
  store_result_close(&result.store);
}

TEST(a_refused_step_is_told) {
  struct replica *r = founder();
  const struct coracle_raft_effects *effects = NULL;
  const struct coracle_raft_event again = {.type = CORACLE_RAFT_START, .now_ms = NOW_MS};
  assert_int_equal(replica_step(r, &again, &effects), CORACLE_RAFT_EINVALID);
  assert_int_equal(replica_applied(r), 2);
  replica_free(r);
}

/* ---- Established ---- */

TEST(a_command_establishes) {
  struct replica *r = founder();
  assert_false(replica_is_established(r));
  replica_propose(r, put_entry("a", "1"), 0, waiter(0));
  assert_false(replica_is_established(r)); /* it may yet be refused */
  assert_non_null(flush(r));
  assert_true(replica_is_established(r)); /* from the moment it is in the log */
  replica_free(r);

  r = follower();
  struct coracle_raft_entry *entry = put_entry("a", "1");
  append(r, 1, 0, 0, &entry, 1);
  coracle_raft_entry_unref(entry);
  assert_true(replica_is_established(r));
  replica_free(r);
}

static struct coracle_raft_entry *configuration_entry(bool second_votes) {
  const struct coracle_raft_configuration configuration = {
      .members_n = 2, .members = {{.id = OTHER, .voter = true}, {.id = SELF, .voter = second_votes}}};
  return coracle_raft_configuration_entry(&configuration);
}

TEST(two_voters_establish_and_a_learner_does_not) {
  struct replica *r = follower();
  assert_false(replica_is_established(r));
  for (uint64_t previous = 0; previous < 2; previous++) {
    struct coracle_raft_entry *entry = configuration_entry(previous == 1);
    append(r, 1, previous, previous, &entry, 1);
    coracle_raft_entry_unref(entry);
    assert_int_equal(replica_is_established(r), previous == 1);
  }
  /* A leader that goes on alone leads no new cluster: somebody may still count on the old one. */
  struct coracle_raft_entry *alone = configuration_entry(false);
  append(r, 1, 2, 1, &alone, 1);
  coracle_raft_entry_unref(alone);
  assert_true(replica_is_established(r));
  replica_free(r);
}

/* A command that another leader's log truncated away was never there; one before it still is. */
TEST(a_truncated_command_establishes_no_more) {
  for (int kept = 0; kept <= 1; kept++) {
    struct replica *r = follower();
    struct coracle_raft_entry *entries[] = {kept ? put_entry("k", "1") : configuration_entry(false),
                                            configuration_entry(false), put_entry("a", "1")};
    struct coracle_raft_message lost = {.type = CORACLE_RAFT_APPEND, .from = OTHER, .to = SELF, .term = 1};
    for (size_t i = 0; i < 3; i++) {
      entries[i]->index = i + 1;
      entries[i]->term = 1;
    }
    lost.append.entries = entries;
    lost.append.entries_n = 3;
    receive(r, &lost);
    assert_true(replica_is_established(r));
    struct coracle_raft_entry *other = configuration_entry(false);
    append(r, 2, 2, 1, &other, 1);
    assert_int_equal(replica_is_established(r), kept);
    coracle_raft_entry_unref(other);
    for (size_t i = 0; i < 3; i++) coracle_raft_entry_unref(entries[i]);
    replica_free(r);
  }
}

/* ---- Much at once ---- */

/* What is committed in one step is applied over several turns: in order, each once, each with its result. */
TEST(a_turn_applies_no_more_than_it_may) {
  enum { COMMANDS = 3000, TURNS_MAX = 100 };
  struct replica *r = roomy_founder();
  struct replica_result result;
  const uint64_t before = replica_applied(r);
  for (size_t i = 0; i < COMMANDS; i++) {
    char id[20], body[20];
    snprintf(id, sizeof id, "d%zu", i % 7);
    snprintf(body, sizeof body, "{\"n\":%zu}", i);
    replica_propose(r, put_entry(id, body), 2, waiter(i % 200));
  }
  assert_int_equal(replica_pending_bytes(r), 2 * COMMANDS);
  assert_non_null(flush(r));
  replica_begin_turn(r);
  persist(r);
  size_t turns = 0, results = 0;
  uint64_t applied = replica_applied(r);
  assert_true(replica_is_behind(r));
  for (; replica_is_behind(r); turns++) {
    assert_in_range(turns, 0, TURNS_MAX);
    replica_begin_turn(r);
    assert_in_range(replica_applied(r) - applied, 1, 600);
    applied = replica_applied(r);
    while (replica_next_result(r, &result)) {
      assert_ptr_equal(result.waiter, waiter(results++ % 200));
      assert_int_equal(result.verdict, REPLICA_APPLIED);
      store_result_close(&result.store);
    }
    assert_int_equal(replica_pending_bytes(r), 2 * (COMMANDS - results));
  }
  assert_int_equal(results, COMMANDS);
  assert_in_range(turns, 4, 10);
  assert_int_equal(applied, before + COMMANDS);
  assert_body(r, "d3", "{\"n\":2999}");
  replica_free(r);
}

/* Large ones are fewer. */
TEST(a_turn_applies_at_least_one) {
  enum { BODY_BYTES = 3 * 1024 * 1024, COMMANDS = 6 };
  struct replica *r = roomy_founder();
  char *body = malloc(BODY_BYTES + 1);
  memset(body, 'x', BODY_BYTES);
  body[BODY_BYTES] = '\0';
  for (size_t i = 0; i < COMMANDS; i++) replica_propose(r, put_entry("a", body), BODY_BYTES, waiter(i));
  assert_non_null(flush(r));
  replica_begin_turn(r);
  persist(r);
  size_t turns = 0;
  for (; replica_is_behind(r); turns++) {
    const uint64_t applied = replica_applied(r);
    replica_begin_turn(r);
    assert_in_range(replica_applied(r) - applied, 1, 2);
  }
  assert_in_range(turns, 2, COMMANDS);
  free(body);
  replica_free(r);
}

/* A leader that loses its place has not applied all that is committed: whoever waits for that hears what is
 * true, that it is not known. */
TEST(what_is_not_applied_yet_is_unknown_to_who_leads_no_more) {
  enum { COMMANDS = 2000 };
  struct replica *r = roomy_founder();
  for (size_t i = 0; i < COMMANDS; i++) replica_propose(r, put_entry("a", "{}"), 0, waiter(i % 200));
  assert_non_null(flush(r));
  replica_begin_turn(r);
  persist(r);
  assert_true(replica_is_behind(r));
  replica_abandon(r);
  size_t applied = 0, unknown = 0;
  for (struct replica_result result; replica_next_result(r, &result);) {
    if (result.verdict == REPLICA_APPLIED) applied++;
    if (result.verdict == REPLICA_UNKNOWN) unknown++;
    store_result_close(&result.store);
  }
  assert_true(applied > 0 && unknown > 0);
  assert_int_equal(applied + unknown, COMMANDS);
  assert_int_equal(replica_pending_bytes(r), 0);
  while (replica_is_behind(r)) replica_begin_turn(r);
  assert_no_result(r);
  replica_free(r);
}

static void propose_some(struct replica *r, size_t n) {
  for (size_t i = 0; i < n; i++) replica_propose(r, put_entry("a", "{}"), 0, NULL);
}

TEST(a_small_batch_gathers_behind_a_busy_log) {
  struct replica *r = lead_alone(new_replica_of(0));
  propose_some(r, 3);
  flush(r);
  propose_some(r, 1);
  assert_int_equal(replica_flush_due_ms(r), 0); /* few are under way */
  flush(r);
  propose_some(r, 1);
  assert_int_equal(replica_flush_due_ms(r), NOW_MS + 3);
  persist(r);
  assert_int_equal(replica_flush_due_ms(r), 0); /* they are committed */

  propose_some(r, 3);
  flush(r);
  size_t gathered = 0;
  for (; replica_flush_due_ms(r) != 0; gathered++) propose_some(r, 1);
  assert_in_range(gathered, 1000, 64 * 1024); /* until it is large */
  replica_free(r);
}

TEST(a_batch_that_gathers_goes_before_a_transfer) {
  struct replica *r = founder();
  propose_some(r, 4);
  flush(r);
  replica_propose(r, put_entry("b", "{}"), 0, waiter(0));
  replica_transfer(r, 0);
  assert_int_equal(replica_flush_due_ms(r), 0);
  assert_non_null(flush(r));
  replica_propose(r, put_entry("c", "{}"), 0, waiter(1));
  replica_transfer(r, 0);
  assert_null(flush(r));
  take(r, waiter(1), REPLICA_BUSY);
  persist(r);
  take(r, waiter(0), REPLICA_APPLIED);
  replica_free(r);
}

/* ---- Commands that build on pending ones ---- */

static struct document_version newest(struct replica *r, const char *id) {
  return replica_newest_version(r, slice_of("notes"), slice_of(id));
}

static struct command patch_command(struct replica *r, const char *id, const char *body) {
  struct command command = put_command("notes", id, body);
  command.condition = COMMAND_IF_BASE;
  command.revision = newest(r, id).revision;
  return command;
}

static void propose(struct replica *r, struct command command) {
  replica_propose(r, entry_of(&command), 0, NULL);
}

static void commit(struct replica *r) {
  flush(r);
  persist(r);
}

TEST(the_newest_version_follows_the_proposals) {
  struct replica *r = roomy_founder();
  char id[16];
  propose(r, put_command("notes", "a", "1"));
  flush(r);
  propose(r, patch_command(r, "a", "22"));
  struct command stale = patch_command(r, "a", "stale");
  stale.revision--;
  const struct command writes[] = {put_command("notes", "b", "1"), stale};
  propose(r, stale);
  propose(r, (struct command){.type = COMMAND_TRANSACTION, .operations = writes, .operations_n = 2});
  for (int i = 0; i < 600; i++) { /* the table grows */
    snprintf(id, sizeof id, "%d", i);
    propose(r, put_command("notes", id, "1"));
  }
  assert_true(slice_is(newest(r, "a").body, "22") && newest(r, "a").patches_bytes == 2);
  assert_true(newest(r, "0").is_pending && !newest(r, "b").is_pending);
  persist(r);
  assert_true(newest(r, "a").is_pending);

  propose(r, drop_command("notes"));
  propose(r, put_command("notes", "b", "3"));
  assert_true(newest(r, "a").is_pending && newest(r, "a").revision == 0);
  assert_true(slice_is(newest(r, "b").body, "3"));
  commit(r);
  replica_begin_turn(r);
  assert_false(newest(r, "a").is_pending || newest(r, "b").is_pending);
  assert_int_equal(newest(r, "b").revision, replica_applied(r));
  replica_free(r);
}

/* A configuration takes the index that the first queued command was to get. */
TEST(bases_follow_the_indexes_that_entries_really_get) {
  struct replica *r = founder();
  propose(r, put_command("notes", "b", "1"));
  flush(r);
  propose(r, put_command("notes", "c", "1"));
  propose(r, patch_command(r, "c", "2"));
  propose(r, put_command("notes", "a", "1"));
  const struct command writes[] = {patch_command(r, "a", "3"), patch_command(r, "b", "2")};
  propose(r, (struct command){.type = COMMAND_TRANSACTION, .operations = writes, .operations_n = 2});
  struct coracle_raft_configuration next = *coracle_raft_latest_configuration(replica_raft(r));
  next.members[next.members_n++] = (struct coracle_raft_member){.id = OTHER};
  step(r, (struct coracle_raft_event){.type = CORACLE_RAFT_CONF_CHANGE, .configuration = &next});
  propose(r, patch_command(r, "a", "4"));
  commit(r);
  assert_body(r, "a", "4");
  assert_body(r, "c", "2");
  assert_body(r, "b", "2");
  replica_free(r);
}

TEST(refused_and_lost_proposals_are_no_bases) {
  struct replica *r = founder();
  propose(r, put_command("notes", "a", "1"));
  flush(r);
  propose(r, patch_command(r, "a", "2"));
  assert_true(slice_is(newest(r, "a").body, "2"));
  replica_refuse(r);
  assert_true(slice_is(newest(r, "a").body, "1"));
  depose(r, 5);
  assert_false(newest(r, "a").is_pending);
  replica_free(r);
}

/* The head of the chain has no effect, since its key is known. The rest is still pending, but bound to fail.
 */
TEST(a_broken_chain_is_no_base) {
  static const struct command_once once = {.key = {1}};
  struct replica *r = founder();
  struct command keyed = put_command("notes", "a", "1");
  keyed.once = &once;
  propose(r, keyed);
  commit(r);
  propose(r, keyed);
  flush(r);
  propose(r, patch_command(r, "a", "2"));
  assert_true(slice_is(newest(r, "a").body, "2"));
  persist(r);
  assert_false(newest(r, "a").is_pending);
  propose(r, patch_command(r, "a", "3"));
  commit(r);
  assert_body(r, "a", "3");
  replica_free(r);
}
