/* Goal: no document goes before its time, whoever led meanwhile: a node's count of milliseconds never runs
 * ahead of those that wrote. And the leader deletes what is due, all of it and nothing else, and lets the log
 * carry the count while anything expires. One replica is driven by hand, with the clock of its machine;
 * another leader's entries come as messages. */
#include "replica/replica.h"

#include "store_images.h"

#include <stdio.h>

#include "unit.h"

enum { SELF = 1, OTHER = 2, NOW_MS = 1000, PER_TURN = 4, LOCK_MS = 10000 };

struct scene {
  struct replica *replica;
  uint64_t now_ms, unpersisted;
  uint64_t last, last_term; /* of the log, where another leader has written it */
  size_t results;
};

static const struct coracle_raft_configuration alone = {.members_n = 1,
                                                        .members = {{.id = SELF, .voter = true}}};

static struct scene scene_new(size_t operations_per_turn) {
  struct replica_options options = {.raft = {.id = SELF, .heartbeat_ms = 50, .election_timeout_ms = 500},
                                    .operations_per_turn = operations_per_turn};
  memcpy(options.store_key, test_hash_key, sizeof options.store_key);
  return (struct scene){.replica = replica_new(&options), .now_ms = NOW_MS};
}

static void note(struct scene *s, const struct coracle_raft_effects *effects) {
  if (effects != NULL && effects->persist.sequence != 0) s->unpersisted = effects->persist.sequence;
}

static void step(struct scene *s, struct coracle_raft_event event) {
  const struct coracle_raft_effects *effects;
  event.now_ms = s->now_ms;
  assert_int_equal(replica_step(s->replica, &event, &effects), 0);
  note(s, effects);
}

static void persist(struct scene *s) {
  while (s->unpersisted != 0) {
    const uint64_t sequence = s->unpersisted;
    s->unpersisted = 0;
    step(s, (struct coracle_raft_event){.type = CORACLE_RAFT_PERSISTED, .persisted = sequence});
  }
}

static void turn(struct scene *s, bool takes_writes) {
  const struct coracle_raft_effects *effects;
  struct replica_result result;
  replica_begin_turn(s->replica);
  replica_expire(s->replica, s->now_ms, takes_writes);
  replica_flush(s->replica, s->now_ms, &effects);
  note(s, effects);
  persist(s);
  for (; replica_next_result(s->replica, &result); s->results++) store_result_close(&result.store);
}

/* As a node would: a turn whenever there is something to do. */
static void pass_time(struct scene *s, uint64_t ms) {
  const uint64_t end_ms = s->now_ms + ms;
  for (uint64_t at_ms; (at_ms = replica_expiry_wakeup_ms(s->replica)) <= end_ms;) {
    if (at_ms > s->now_ms) s->now_ms = at_ms;
    turn(s, true);
  }
  s->now_ms = end_ms;
}

/* It leads a cluster of itself. */
static struct scene founder(void) {
  struct scene s = scene_new(0);
  step(&s, (struct coracle_raft_event){.type = CORACLE_RAFT_START, .start = {.founding = &alone}});
  persist(&s);
  return s;
}

static struct coracle_raft_entry *entry_of(const struct command *command) {
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(command));
  command_encode(command, entry->data);
  return entry;
}

static struct command lasting(const char *id, uint64_t lasts_ms, uint64_t clock_ms) {
  struct command command = put_command("c", id, "{}");
  command.lasts_ms = lasts_ms;
  command.clock_ms = clock_ms;
  return command;
}

static uint64_t clock_of(const struct scene *s) {
  return replica_clock_ms(s->replica, s->now_ms);
}

static void write_lasting(struct scene *s, const char *id, uint64_t lasts_ms) {
  const struct command command = lasting(id, lasts_ms, clock_of(s));
  assert_true(replica_knows_clock(s->replica));
  replica_propose(s->replica, entry_of(&command), 0, s);
  turn(s, true);
}

static bool exists(const struct scene *s, const char *id) {
  return store_get(replica_store(s->replica), slice_of("c"), slice_of(id)) != NULL;
}

TEST(documents_with_many_indexes_expire_in_short_batches) {
  struct scene s = founder();
  const struct store *store = replica_store(s.replica);
  char name[8];
  for (int i = 0; i < STORE_INDEXES_OF_ONE_MAX; i++) {
    sprintf(name, "f%d", i);
    const struct command index = {
        .type = COMMAND_DECLARE_CASELESS_ORDER, .collection = slice_of("c"), .id = slice_of(name)};
    replica_propose(s.replica, entry_of(&index), 0, &s);
    turn(&s, true);
  }
  for (int i = 0; i < COMMAND_BATCH_MAX; i++) {
    sprintf(name, "%d", i);
    write_lasting(&s, name, LOCK_MS);
  }
  s.now_ms += LOCK_MS + 1000;
  turn(&s, true);
  assert_int_equal(store_documents(store), COMMAND_BATCH_MAX - 64);
  pass_time(&s, 1);
  assert_int_equal(store_documents(store), 0);
  replica_free(s.replica);
}

/* OTHER leads that term, and commits one command. Then it is gone. */
static void other_writes(struct scene *s, uint64_t term, const struct command *command) {
  struct coracle_raft_entry *entry = entry_of(command);
  struct coracle_raft_message append = {.type = CORACLE_RAFT_APPEND, .from = OTHER, .to = SELF, .term = term};
  append.append.previous_index = replica_committed(s->replica, &append.append.previous_term);
  entry->index = append.append.commit = append.append.previous_index + 1;
  entry->term = term;
  append.append.entries = &entry;
  append.append.entries_n = 1;
  step(s, (struct coracle_raft_event){.type = CORACLE_RAFT_RECEIVE, .message = &append});
  coracle_raft_entry_unref(entry);
  step(s, (struct coracle_raft_event){.type = CORACLE_RAFT_LINK_DOWN, .peer = OTHER});
  persist(s);
  assert_false(replica_knows_clock(s->replica));
  assert_true(replica_expiry_wakeup_ms(s->replica) == UINT64_MAX);
}

static void lead_again(struct scene *s) {
  step(s, (struct coracle_raft_event){.type = CORACLE_RAFT_CAMPAIGN}); /* the sole voter wins at once */
  persist(s);
  assert_true(replica_knows_clock(s->replica));
}

/* ---- Never early ---- */

/* Goal: a leader that was cut off for 100 s, in which the others' counts stood still, comes back and leads:
 * what they have written has its full time before it. */
TEST(an_old_leader_is_not_ahead) {
  struct scene s = founder();
  write_lasting(&s, "a", 500000);
  const uint64_t clock_ms = clock_of(&s);
  s.now_ms += 100000;
  const struct command lock = lasting("lock", LOCK_MS, clock_ms + 500);
  other_writes(&s, 5, &lock);
  assert_in_range(clock_of(&s), clock_ms + 400, clock_ms + 500);
  lead_again(&s);
  pass_time(&s, LOCK_MS);
  assert_true(exists(&s, "lock"));
  pass_time(&s, 100);
  assert_false(exists(&s, "lock"));
  assert_true(exists(&s, "a"));
  replica_free(s.replica);
}

/* The same where the count that comes is not higher than what the store has already. */
TEST(nor_by_a_count_that_changes_nothing) {
  struct scene s = founder();
  write_lasting(&s, "a", 500000);
  const uint64_t clock_ms = clock_of(&s);
  s.now_ms += 100000;
  const struct command lock = lasting("lock", LOCK_MS, clock_ms - 100);
  other_writes(&s, 5, &lock);
  lead_again(&s);
  pass_time(&s, LOCK_MS);
  assert_true(exists(&s, "lock"));
  replica_free(s.replica);
}

/* Goal: its own writes of this term do not set a leader's count back, or under load time would stand still.
 */
TEST(a_leader_loses_no_time_by_writing) {
  struct scene s = founder();
  write_lasting(&s, "a", 500000);
  const uint64_t clock_ms = clock_of(&s), since_ms = s.now_ms;
  for (int i = 0; i < 1000; i++) {
    const struct command command = lasting("b", 1000, clock_of(&s));
    replica_propose(s.replica, entry_of(&command), 0, &s);
    s.now_ms += 3; /* until it is committed */
    turn(&s, true);
  }
  assert_int_equal(clock_of(&s) - clock_ms, s.now_ms - since_ms);
  replica_free(s.replica);
}

/* ---- After a restart ---- */

/* A log with the configuration and documents that last, one a second, of term 1. Then it leads. */
static struct scene restarted(size_t documents) {
  struct coracle_raft_entry *entries[64];
  struct scene s = scene_new(PER_TURN);
  const struct coracle_raft_effects *effects;
  entries[0] = coracle_raft_configuration_entry(&alone);
  for (size_t i = 0; i <= documents; i++) {
    char id[24];
    sprintf(id, "%zu", i);
    const struct command command = lasting(id, LOCK_MS, 500000 + 1000 * i);
    if (i > 0) entries[i] = entry_of(&command);
    entries[i]->index = i + 1;
    entries[i]->term = 1;
  }
  const struct coracle_raft_restored restored = {
      .term = 1, .voted_for = SELF, .entries = entries, .entries_n = documents + 1};
  assert_int_equal(replica_restore(s.replica, &restored, NULL, s.now_ms, &effects), 0);
  note(&s, effects);
  for (size_t i = 0; i <= documents; i++) coracle_raft_entry_unref(entries[i]);
  step(&s, (struct coracle_raft_event){.type = CORACLE_RAFT_CAMPAIGN});
  persist(&s);
  return s;
}

/* Goal: a new leader writes and deletes nothing by its count while entries of former terms are not applied,
 * and has theirs afterwards, whatever its machine's clock says. */
TEST(a_new_leader_applies_first_what_there_is) {
  enum { DOCUMENTS = 40 };
  struct scene s = restarted(DOCUMENTS);
  struct coracle_raft_status status;
  coracle_raft_status(replica_raft(s.replica), s.now_ms, &status);
  assert_true(status.role == CORACLE_RAFT_LEADER && status.committed_own_term);
  size_t turns = 0;
  for (; replica_applied(s.replica) < status.last_index; turns++) {
    assert_false(replica_knows_clock(s.replica));
    assert_true(replica_expiry_wakeup_ms(s.replica) == UINT64_MAX);
    turn(&s, true);
  }
  assert_in_range(turns, DOCUMENTS / PER_TURN - 1, DOCUMENTS);
  assert_true(replica_knows_clock(s.replica));
  assert_in_range(clock_of(&s), 500000 + 1000 * DOCUMENTS - 1, 500000 + 1000 * DOCUMENTS);
  for (int i = 0; i < 100; i++) turn(&s, true);
  assert_false(exists(&s, "1"));
  assert_true(exists(&s, "30")); /* whose time is up ten seconds after it was written */
  assert_true(exists(&s, "40"));
  pass_time(&s, LOCK_MS);
  assert_true(exists(&s, "40"));
  pass_time(&s, 100);
  assert_int_equal(store_documents(replica_store(s.replica)), 0);
  replica_free(s.replica);
}

struct piece {
  struct bytes *image;
  bool was_read;
};

static bool next_piece(void *context, struct slice *slice) {
  struct piece *piece = context;
  *slice = piece->was_read ? (struct slice){0} : slice_of_bytes(piece->image);
  piece->was_read = true;
  return true;
}

TEST(an_image_brings_the_clock) {
  struct store *store = store_new(test_hash_key);
  const struct command lock = lasting("lock", LOCK_MS, 700000);
  assert_int_equal(outcome(store, 3, &lock), STORE_CREATED);
  struct store_view *view = store_view_take(store);
  struct image_encoder *encoder = image_encoder_new(view);
  struct bytes image = encode_view(view);
  const struct coracle_raft_snapshot snapshot = {.index = 3,
                                                 .term = 1,
                                                 .configuration_index = 1,
                                                 .configuration = alone,
                                                 .bytes = image.n,
                                                 .tag = image_encoder_tag(encoder)};
  const struct coracle_raft_restored restored = {.term = 1, .snapshot = &snapshot};
  struct scene s = scene_new(0);
  const struct coracle_raft_effects *effects;
  struct piece piece = {.image = &image};
  const struct replica_image source = {.next = next_piece, .context = &piece};
  s.now_ms = 900000000; /* the machine has been up for longer than the one before */
  assert_int_equal(replica_restore(s.replica, &restored, &source, s.now_ms, &effects), 0);
  note(&s, effects);
  assert_int_equal(clock_of(&s), 700000);
  lead_again(&s);
  pass_time(&s, LOCK_MS);
  assert_true(exists(&s, "lock"));
  pass_time(&s, 100);
  assert_false(exists(&s, "lock"));
  bytes_close(&image);
  image_encoder_free(encoder);
  store_view_free(view);
  store_free(store);
  replica_free(s.replica);
}

/* ---- What the leader does ---- */

TEST(all_that_is_due_goes) {
  enum { DOCUMENTS = 1000 };
  struct scene s = founder();
  char id[24];
  for (int i = 0; i < DOCUMENTS; i++) {
    sprintf(id, "%d", i);
    write_lasting(&s, id, i % 2 == 0 ? 1000 : 2000);
  }
  const struct command stays = put_command("c", "0", "{}");
  replica_propose(s.replica, entry_of(&stays), 0, &s);
  write_lasting(&s, "2", 5000); /* renewed */
  const uint64_t before = replica_applied(s.replica);
  pass_time(&s, 1500);
  assert_int_equal(store_documents(replica_store(s.replica)), DOCUMENTS / 2 + 2);
  assert_int_equal(replica_applied(s.replica) - before, 2); /* batches */
  pass_time(&s, 1000);
  assert_int_equal(store_documents(replica_store(s.replica)), 2);
  pass_time(&s, 5000);
  assert_true(exists(&s, "0"));
  assert_int_equal(store_documents(replica_store(s.replica)), 1);
  assert_int_equal(s.results, DOCUMENTS + 2); /* nobody hears of the others */
  replica_free(s.replica);
}

/* Goal: where nothing expires there is nothing to do. Where anything does, a restart of all nodes loses at
 * most the time since the last count. */
TEST(the_log_carries_the_count) {
  struct scene s = founder();
  pass_time(&s, 1000000);
  const uint64_t before = replica_applied(s.replica);
  assert_true(replica_expiry_wakeup_ms(s.replica) == UINT64_MAX);
  write_lasting(&s, "a", 100000);
  pass_time(&s, 99000);
  assert_int_equal(replica_applied(s.replica) - before, 1 + 4);
  assert_in_range(store_clock_ms(replica_store(s.replica)), clock_of(&s) - 20000, clock_of(&s));
  pass_time(&s, 2000);
  assert_false(exists(&s, "a"));
  const uint64_t after = replica_applied(s.replica);
  pass_time(&s, 1000000);
  assert_int_equal(replica_applied(s.replica), after);
  replica_free(s.replica);
}

/* A leader, one learner, and a document that stays. */
static struct scene leader_of_one(void) {
  static const struct coracle_raft_configuration two = {
      .members_n = 2, .members = {{.id = SELF, .voter = true}, {.id = OTHER}}};
  struct scene s = scene_new(0);
  step(&s, (struct coracle_raft_event){.type = CORACLE_RAFT_START, .start = {.founding = &two}});
  persist(&s);
  coracle_raft_want_voters(replica_raft(s.replica), 1);
  write_lasting(&s, "a", 1000000);
  pass_time(&s, 1000);
  return s;
}

static void open_stream(struct scene *s) {
  step(s, (struct coracle_raft_event){.type = CORACLE_RAFT_LINK_UP, .peer = OTHER});
}

/* It has all that there is. */
static void acknowledge(struct scene *s) {
  struct coracle_raft_message reply = {
      .type = CORACLE_RAFT_APPEND_REPLY, .from = OTHER, .to = SELF, .term = 1};
  reply.append_reply.success = true;
  reply.append_reply.match = replica_applied(s->replica);
  step(s, (struct coracle_raft_event){.type = CORACLE_RAFT_RECEIVE, .message = &reply});
}

/* Goal: a node that was restarted lacks the time since the last count in its log, and has the newest a moment
 * after its stream opens, however often that happens. */
TEST(who_comes_gets_the_count) {
  struct scene s = leader_of_one();
  uint64_t before = replica_applied(s.replica);
  open_stream(&s);
  pass_time(&s, 0);
  assert_int_equal(replica_applied(s.replica) - before, 1);
  assert_int_equal(store_clock_ms(replica_store(s.replica)), clock_of(&s));
  acknowledge(&s);
  for (int i = 0; i < 10; i++) { /* it is restarted again and again */
    s.now_ms += 10;
    open_stream(&s);
    pass_time(&s, 0);
  }
  assert_int_equal(replica_applied(s.replica) - before, 1);
  const uint64_t opened_ms = clock_of(&s);
  pass_time(&s, 200);
  assert_int_equal(replica_applied(s.replica) - before, 2);
  assert_in_range(store_clock_ms(replica_store(s.replica)), opened_ms, opened_ms + 200);
  acknowledge(&s);
  before = replica_applied(s.replica);
  pass_time(&s, 15000);
  assert_int_equal(replica_applied(s.replica), before);
  replica_free(s.replica);
}

/* Goal: nor is it left out where the leader could not write it at first. */
TEST(who_comes_at_a_bad_time_gets_it_later) {
  struct scene s = leader_of_one();
  const uint64_t before = replica_applied(s.replica);
  open_stream(&s);
  replica_expire(s.replica, s.now_ms, true);
  replica_refuse(s.replica); /* the disk is behind */
  pass_time(&s, 1000);
  assert_int_equal(replica_applied(s.replica) - before, 1);
  replica_free(s.replica);
}

/* Goal: one that needs long for the log, or an image, has an old count when it has it, and gets another. */
TEST(who_needs_long_gets_another) {
  struct scene s = leader_of_one();
  open_stream(&s);
  pass_time(&s, 5000);
  const uint64_t before = replica_applied(s.replica);
  acknowledge(&s);
  pass_time(&s, 0);
  assert_int_equal(replica_applied(s.replica) - before, 1);
  assert_int_equal(store_clock_ms(replica_store(s.replica)), clock_of(&s));
  s.now_ms += 100;
  acknowledge(&s);
  pass_time(&s, 15000);
  assert_int_equal(replica_applied(s.replica) - before, 1);
  replica_free(s.replica);
}

TEST(a_leader_that_takes_no_writes_tries_again) {
  struct scene s = founder();
  write_lasting(&s, "a", 1000);
  const uint64_t before = replica_applied(s.replica);
  s.now_ms += 2000;
  turn(&s, false);
  assert_int_equal(replica_applied(s.replica), before);
  const uint64_t again_ms = replica_expiry_wakeup_ms(s.replica);
  assert_in_range(again_ms, s.now_ms + 1, s.now_ms + 1000);
  s.now_ms = again_ms;
  replica_expire(s.replica, s.now_ms, true);
  replica_refuse(s.replica); /* the disk is behind */
  assert_in_range(replica_expiry_wakeup_ms(s.replica), s.now_ms + 1, s.now_ms + 1000);
  pass_time(&s, 1000);
  assert_false(exists(&s, "a"));
  replica_free(s.replica);
}
