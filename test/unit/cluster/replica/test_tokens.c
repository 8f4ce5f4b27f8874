/* Goal: a restarted node does not take an older state of the tokens for the one of now: it may have told
 * somebody that the cluster is closed, and remember only that the entry is in its log. Method: a log with a
 * token, of which more or less is known to be committed. The same goes for a raise of the protocol version.
 */
#include "replica/internal.h"

#include "store_commands.h"

#include "unit.h"

enum { SELF = 1, TOKEN_INDEX = 3, LAST_INDEX = 4, NOW_MS = 1000 };

static struct coracle_raft_entry *entry_of(const struct command *command) {
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(command));
  command_encode(command, entry->data);
  return entry;
}

/* A node whose log has a document, the given command, and another document behind that. */
static struct replica *restarted(uint64_t commit_index, struct command command) {
  const struct coracle_raft_configuration alone = {.members_n = 1, .members = {{.id = SELF, .voter = true}}};
  const struct command commands[] = {put_command("c", "a", "{}"), command, put_command("c", "b", "{}")};
  struct replica_options options = {.raft = {.id = SELF, .heartbeat_ms = 50, .election_timeout_ms = 500}};
  struct coracle_raft_entry *entries[LAST_INDEX] = {coracle_raft_configuration_entry(&alone)};
  const struct coracle_raft_effects *effects;
  memcpy(options.store_key, test_hash_key, sizeof options.store_key);
  for (size_t i = 0; i < LAST_INDEX; i++) {
    if (i > 0) entries[i] = entry_of(&commands[i - 1]);
    entries[i]->index = i + 1;
    entries[i]->term = 1;
  }
  const struct coracle_raft_restored restored = {
      .term = 1, .entries = entries, .entries_n = LAST_INDEX, .commit_index = commit_index};
  struct replica *r = replica_new(&options);
  assert_int_equal(replica_restore(r, &restored, NULL, NOW_MS, &effects), 0);
  for (size_t i = 0; i < LAST_INDEX; i++) coracle_raft_entry_unref(entries[i]);
  replica_begin_turn(r);
  assert_int_equal(replica_applied(r), commit_index);
  return r;
}

TEST(the_end_of_the_log_may_have_been_committed) {
  for (uint64_t commit = 0; commit <= LAST_INDEX; commit++) {
    struct replica *r = restarted(commit, put_command(TOKENS_COLLECTION, "anyone", "x"));
    assert_true(replica_has_tokens(r));
    assert_int_equal(replica_knows_tokens(r), commit >= TOKEN_INDEX);
    r->fresh.ms = NOW_MS; /* it has all that a leader had, who may not have had that entry */
    assert_true(replica_knows_tokens(r));
    replica_free(r);

    r = restarted(commit, put_command("others", "anyone", "x")); /* where there are no tokens */
    assert_false(replica_has_tokens(r));
    assert_true(replica_knows_tokens(r));
    replica_free(r);
  }
}

TEST(a_raise_counts_while_it_is_in_the_log) {
  const struct coracle_raft_effects *effects;
  struct replica *r =
      restarted(2, (struct command){.type = COMMAND_RAISE_PROTOCOL, .protocol = PROTOCOL_RAISE});
  assert_int_equal(replica_protocol_version(r), PROTOCOL_RAISE);

  /* The leader of a later term replaces the raise, and then appends one of its own. */
  for (uint64_t index = TOKEN_INDEX; index <= LAST_INDEX; index++) {
    const struct command command =
        index == TOKEN_INDEX ? put_command("c", "a", "{}")
                             : (struct command){.type = COMMAND_RAISE_PROTOCOL, .protocol = PROTOCOL_RAISE};
    struct coracle_raft_entry *entry = entry_of(&command);
    entry->index = index;
    entry->term = 2;
    const struct coracle_raft_message append = {
        .type = CORACLE_RAFT_APPEND,
        .from = 2,
        .to = SELF,
        .term = 2,
        .append = {
            .previous_index = index - 1, .previous_term = index - 2, .entries = &entry, .entries_n = 1}};
    const struct coracle_raft_event event = {
        .type = CORACLE_RAFT_RECEIVE, .now_ms = NOW_MS, .message = &append};
    assert_int_equal(replica_step(r, &event, &effects), 0);
    assert_int_equal(replica_protocol_version(r), index == TOKEN_INDEX ? PROTOCOL_FIRST : PROTOCOL_RAISE);
    coracle_raft_entry_unref(entry);
  }
  replica_free(r);

  r = restarted(2, put_command("c", "a", "{}"));
  replica_raise_protocol_version(r, PROTOCOL_OLDEST_PEER);
  assert_int_equal(replica_protocol_version(r), PROTOCOL_OLDEST_PEER);
  replica_refuse(r);
  assert_int_equal(replica_protocol_version(r), PROTOCOL_FIRST);
  replica_free(r);
}
