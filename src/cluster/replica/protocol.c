/* The cluster's protocol version: the oldest version that can read this replica's log and snapshots.
 *
 * From version PROTOCOL_RAISE on, the leader logs a COMMAND_RAISE_PROTOCOL before the first command that
 * needs a newer version, and snapshots record the version. Older versions are not logged, because their nodes
 * could not read that command. They are derived from the features that are in use.
 *
 * A raise takes effect once it is queued or appended, before it commits. A new leader commits all entries in
 * its log, so it must reject older nodes even before it applies those entries. If the raise is refused or
 * truncated from the log, so are all later commands, and the previous version applies again.
 *
 * The cluster's version is the first of these that applies:
 *
 *   - the highest raise in its log or snapshot;
 *   - the first version (see below), if it has one voter that accepts writes, and a founder of version 10
 *     or later;
 *   - 8 with tokens, 6 with an index or the clock for expiry, and otherwise 1.
 *
 * A command may need a higher version than the cluster has. The leader proposes such a command only while
 * it has a stream to every member, learners included, and all of them have the needed version. The leader
 * does not wait for an absent standby, except in `coracle upgrade --finish`.
 *
 * A cluster's founder writes its protocol version into the cluster id. (A founder of version 11 writes
 * 10.) Before the first command, the leader chooses the cluster's first version:
 *
 *   - If the leader has a stream to every expected voter, and no connected node is older than the version
 *     in the id, it chooses that version.
 *   - If the oldest of these nodes has version 12 or more, and the id has a later one, the leader chooses
 *     that node's version.
 *   - Otherwise the leader chooses 10, as soon as all members have version 10 or later.
 *
 * The leader logs the first version when the cluster gets its second voter or its first write. Until then,
 * nodes of version 10 can join. A cluster that `coracle recover` has made has no version in its id, and
 * keeps the version of its data.
 *
 * If a follower's protocol version is below the cluster's, the leader closes its stream right after the
 * `101` response, and answers each of its ACCEPTs with REFUSED until the follower restarts. */
#include "replica/internal.h"

#include "base/memory.h"

static uint64_t higher(uint64_t a, uint64_t b) {
  return a > b ? a : b;
}

uint64_t protocol_version_from_log(const struct replica *r) {
  return higher(r->protocol.logged, r->protocol.queued);
}

static uint64_t version_from_features(const struct replica *r) {
  struct store_index index;
  if (r->has_tokens) return PROTOCOL_TOKENS;
  if (store_clock_ms(r->store) != 0 || r->expiry.is_proposed) return PROTOCOL_EXPIRY;
  return store_index_at(r->store, 0, &index) ? PROTOCOL_INDEXES : PROTOCOL_FIRST;
}

uint64_t replica_protocol_version(const struct replica *r) {
  const uint64_t version = higher(protocol_version_from_log(r), r->protocol.assumed);
  return version != 0 ? version : version_from_features(r);
}

uint64_t replica_version_to_join(const struct replica *r) {
  if (r->protocol.assumed == 0) return replica_protocol_version(r);
  return higher(protocol_version_from_log(r), PROTOCOL_OF_NEW_CLUSTERS);
}

bool replica_has_any_command(const struct replica *r) {
  if (store_revision(r->store) > 0) return true;
  for (uint64_t index = r->applied + 1; index <= replica_last_proposal(r); index++) {
    const struct coracle_raft_entry *entry = replica_entry_or_proposal(r, index);
    if (entry == NULL || entry->type == CORACLE_RAFT_COMMAND) return true;
  }
  return false;
}

void replica_assume_protocol_version(struct replica *r, uint64_t version) {
  r->protocol.assumed = version;
}

void replica_raise_protocol_version(struct replica *r, uint64_t version) {
  version = higher(version, r->protocol.assumed);
  if (version < PROTOCOL_RAISE || version <= protocol_version_from_log(r)) return;
  const struct command raise = {.type = COMMAND_RAISE_PROTOCOL, .protocol = version};
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(&raise));
  if (entry == NULL) memory_exhausted();
  command_encode(&raise, entry->data);
  replica_propose(r, entry, 0, NULL);
  r->protocol.queued = version;
}

bool replica_has_queued_version_raise(const struct replica *r) {
  return r->protocol.queued != 0;
}

void protocol_note_raise_in_entry(struct replica *r, const struct coracle_raft_entry *entry) {
  struct command command;
  struct command_once once;
  bool has_once;
  /* This runs for every appended entry, so check the command's type byte before decoding anything. */
  if (entry->type != CORACLE_RAFT_COMMAND || entry->bytes == 0 || entry->data[0] != COMMAND_RAISE_PROTOCOL)
    return;
  if (command_decode(entry->data, entry->bytes, &command, &once, &has_once) == 0)
    r->protocol.logged = higher(r->protocol.logged, command.protocol);
}

void protocol_rescan_log(struct replica *r) {
  const struct coracle_raft_entry *entry;
  r->protocol.logged = store_protocol(r->store);
  for (uint64_t index = r->applied + 1; (entry = coracle_raft_entry_at(r->raft, index)) != NULL; index++)
    protocol_note_raise_in_entry(r, entry);
}
