/* Goal: replica_newest_schema() gives the last change in the queue, the log or the store, whichever node has
 * proposed it. A schema is part of the state, and of images, only while it exists. References are alike. */
#include "replica_scene.h"
#include "store/references.h"
#include "unit.h"

static struct command change(const char *schema) {
  return (struct command){.type = *schema != '\0' ? COMMAND_DECLARE_SCHEMA : COMMAND_REMOVE_SCHEMA,
                          .collection = slice_of("notes"),
                          .body = slice_of(schema)};
}

static void propose_change(struct scene *s, const char *schema) {
  const struct command command = change(schema);
  propose_command(s, &command);
}

static void assert_newest(const struct replica *r, const char *schema, bool is_pending) {
  const struct document_version newest = replica_newest_schema(r, slice_of("notes"));
  assert_true(slice_is(newest.body, schema));
  assert_int_equal(newest.revision != 0, *schema != '\0');
  assert_int_equal(newest.is_pending, is_pending);
  assert_int_equal(replica_newest_schema(r, slice_of("others")).revision, 0);
}

static void drop_results(struct scene *s) {
  struct replica_result result;
  while (replica_next_result(s->replicas[1], &result)) store_result_close(&result.store);
}

TEST(the_newest_change_counts_wherever_it_is) {
  struct scene *s = scene_new();
  struct replica *r = s->replicas[1];
  const struct coracle_raft_effects *effects;
  assert_newest(r, "", false);
  propose_change(s, "true");
  propose_change(s, "{}");
  assert_newest(r, "{}", true);
  replica_flush(r, s->now_ms, &effects);
  carry_out(s, 1, effects);
  assert_newest(r, "{}", true);
  propose_change(s, "");
  assert_newest(r, "", true);
  replica_refuse(r);
  assert_newest(r, "{}", true);
  settle(s);
  assert_newest(r, "{}", false);
  assert_int_equal(replica_pending_schemas(r), 0);

  drop_results(s);
  write_many(s, 100, 3);
  join(s);
  pass_time(s, 200);
  assert_true(snapshot_index(s, 2) > 0);
  assert_newest(s->replicas[2], "{}", false);
  assert_same_state(s, 1, 2);
  scene_free(s);
}

static struct coracle_raft_entry *entry_of(struct command command, uint64_t index, uint64_t term) {
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(&command));
  command_encode(&command, entry->data);
  entry->index = index;
  entry->term = term;
  return entry;
}

/* Replica 2 gets an entry from the leader of that term, which does not commit it. */
static void append_uncommitted(struct scene *s, struct coracle_raft_position previous,
                               struct coracle_raft_entry *entry) {
  const struct coracle_raft_message append = {.type = CORACLE_RAFT_APPEND,
                                              .from = 1,
                                              .to = 2,
                                              .term = entry->term,
                                              .append = {.previous_index = previous.index,
                                                         .previous_term = previous.term,
                                                         .entries = &entry,
                                                         .entries_n = 1}};
  step(s, 2, (struct coracle_raft_event){.type = CORACLE_RAFT_RECEIVE, .message = &append});
  coracle_raft_entry_unref(entry);
}

TEST(a_change_of_another_leader_counts_until_it_is_truncated) {
  struct scene *s = scene_new();
  join(s);
  pass_time(s, 200);
  const struct coracle_raft_status status = status_of(s, 2);
  const struct coracle_raft_position end = {.index = status.last_index, .term = status.term};
  append_uncommitted(s, end, entry_of(change("{}"), end.index + 1, end.term));
  assert_newest(s->replicas[2], "{}", true);

  struct coracle_raft_entry *noop = coracle_raft_entry_new(CORACLE_RAFT_NOOP, 0);
  noop->index = end.index + 1;
  noop->term = end.term + 1;
  append_uncommitted(s, end, noop);
  assert_newest(s->replicas[2], "", false);
  scene_free(s);
}

static size_t count_references(struct replica *r) {
  return references_to(replica_newest_references(r), slice_of("users")).n;
}

TEST(the_parsed_references_follow_the_queue_the_log_and_snapshots) {
  const struct command declaration = {.type = COMMAND_DECLARE_REFERENCES,
                                      .collection = slice_of("notes"),
                                      .body = slice_of("{\"user\":{\"to\":\"users\"}}")};
  const struct command removal = {.type = COMMAND_REMOVE_REFERENCES, .collection = slice_of("notes")};
  struct scene *s = scene_new();
  struct replica *leader = s->replicas[1];
  assert_int_equal(count_references(leader), 0);
  propose_command(s, &declaration);
  assert_int_equal(count_references(leader), 1);
  assert_true(replica_has_pending_references(leader, slice_of("notes")));
  replica_refuse(leader);
  assert_int_equal(count_references(leader), 0);
  drop_results(s);
  propose_command(s, &declaration);
  const struct coracle_raft_effects *effects;
  replica_flush(leader, s->now_ms, &effects);
  carry_out(s, 1, effects);
  assert_int_equal(count_references(leader), 1);
  settle(s);
  assert_false(replica_has_pending_references(leader, slice_of("notes")));

  drop_results(s);
  write_many(s, 100, 3);
  join(s);
  pass_time(s, 200);
  assert_int_equal(count_references(s->replicas[2]), 1);
  const struct coracle_raft_status status = status_of(s, 2);
  const struct coracle_raft_position end = {.index = status.last_index, .term = status.term};
  append_uncommitted(s, end, entry_of(removal, end.index + 1, end.term));
  assert_int_equal(count_references(s->replicas[2]), 0);
  append_uncommitted(s, end, entry_of(change("{}"), end.index + 1, end.term + 1));
  assert_int_equal(count_references(s->replicas[2]), 1);
  scene_free(s);
}

TEST(a_restarted_node_has_the_references_of_its_log_before_it_applies_them) {
  const struct command declaration = {.type = COMMAND_DECLARE_REFERENCES,
                                      .collection = slice_of("notes"),
                                      .body = slice_of("{\"user\":{\"to\":\"users\"}}")};
  struct scene *s = scene_new();
  struct coracle_raft_entry *entries[] = {coracle_raft_entry_at(replica_raft(s->replicas[1]), 1),
                                          entry_of(declaration, 2, 1)};
  const struct coracle_raft_restored restored = {.term = 1, .entries = entries, .entries_n = 2};
  const struct coracle_raft_effects *effects;
  s->replicas[2] = new_replica(2);
  assert_int_equal(replica_restore(s->replicas[2], &restored, NULL, s->now_ms, &effects), 0);
  assert_int_equal(count_references(s->replicas[2]), 1);
  coracle_raft_entry_unref(entries[1]);
  scene_free(s);
}

TEST(a_schema_is_in_the_hash_only_while_it_exists_and_is_no_document) {
  struct store *store = store_new(test_hash_key);
  const struct command raise = {.type = COMMAND_RAISE_PROTOCOL, .protocol = PROTOCOL_SCHEMAS};
  const struct command declaration = change("{}"), removal = change(""), drop = drop_command("notes");
  struct slice name;
  uint64_t count;
  assert_int_equal(outcome(store, 1, &raise), STORE_DONE);
  const struct state_hash before = store_state_hash(store);
  assert_int_equal(outcome(store, 2, &declaration), STORE_CREATED);
  assert_int_equal(outcome(store, 3, &declaration), STORE_REPLACED);
  assert_int_equal(outcome(store, 4, &drop), STORE_DROPPED);
  assert_false(state_hash_equal(store_state_hash(store), before));
  assert_false(store_collection_after(store, slice_of(""), &name, &count));
  struct store_view *view = store_view_take(store);
  assert_int_equal(store_view_total(view), 0);
  store_view_free(view);

  assert_int_equal(outcome(store, 5, &removal), STORE_DELETED);
  assert_int_equal(outcome(store, 6, &removal), STORE_NOT_FOUND);
  assert_true(state_hash_equal(store_state_hash(store), before));
  assert_int_equal(store_deletions(store)->end, 0);
  store_free(store);
}

TEST(a_change_has_its_layout_and_no_prefix) {
  static const char *const malformed[] = {"\x10\x01n", "\x11\x01n{}", "\x10\x01~{}", "\x10\x09n{}",
                                          "\x06kkkkkkkkkkkkkkkkrrrrrrrrrrrrrrrrnnnnnnnnnnnnnnnn\x11\x01n"};
  struct command command = change("{}");
  struct command_once once;
  bool has_once;
  uint8_t bytes[9];
  assert_int_equal(command_size(&command), sizeof bytes);
  command_encode(&command, bytes);
  assert_memory_equal(bytes, "\x10\x05notes{}", sizeof bytes);
  for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++)
    assert_int_equal(command_decode(malformed[i], strlen(malformed[i]), &command, &once, &has_once),
                     CORACLE_EMALFORMED);
}
