/* What must be true of each node after every turn of it.
 *
 *   - A node that does not lead has no streams to followers; what waits is within its limits.
 *   - Terms, commit and applied indexes never go back; applied <= commit <= last; a leader's knowledge of its
 *     peers' logs never goes back in its term, unless an older copy took the place of such a log.
 *   - A node that has finished a forget holds no older entry or snapshot, even after a power cut.
 *   - A standby only follows, and is a voter in nobody's log.
 *   - What it has done to the log of its cluster fits everything that was done there (world_record.c,
 *     world_durable.c). */
#include "base/protocol.h"
#include "world_core.h"

#include "disk/format.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
  HELD_BYTES_MAX = 96 * 1024 * 1024, /* the node's own limit, and what one more of everything may take */
};

/* Streams run from the leader to its followers, and what waits to be answered is bounded. */
static void check_streams(struct world *w, const struct node *node, bool leads) {
  struct stream_look stream = {0};
  while (node_next_stream(node, &stream)) {
    if (stream.kind == STREAM_FOLLOWER && !stream.closing) WORLD_CHECK(w, leads);
    WORLD_CHECK(w, stream.calls_n <= PIPELINE_MAX && stream.forwarded_n <= FORWARDED_MAX);
  }
  WORLD_CHECK(w, node_unstored_bytes(node) <= HELD_BYTES_MAX);
}

/* A batch is applied in one turn, with all index entries of its short arrays. Its size does not allow for
 * those, so with several indexes on arrays only the rest of that turn is bounded. */
static void check_turn(struct world *w, struct process *p) {
  const struct replica *replica = node_replica(p->node);
  const size_t units = node_turn_units(p->node), replica_units = replica_turn_units(replica);
  if (replica_applied(replica) > p->checked.applied) p->checked.applying_units = replica_units;
  const bool is_exempt = w->options.has_array_indexes && replica_units == p->checked.applying_units;
  if (units > NODE_TURN_UNITS_MAX + (is_exempt ? replica_units : 0))
    world_fail(w, "%c has a turn of %zu units, %zu of them in its replica", 'a' + (int)(p - w->processes),
               units, replica_units);
}

/* Finds the peer by its id, since a change of the members may reorder them. Returns 0 for a new one. */
static uint64_t checked_match(const struct checked *seen, uint64_t term, uint64_t id) {
  if (seen->match_term != term) return 0;
  for (size_t i = 0; i < CORACLE_RAFT_MEMBERS_MAX; i++)
    if (seen->match_id[i] == id) return seen->match[i];
  return 0;
}

static void check_peers(struct world *w, int node, const struct coracle_raft_status *status) {
  struct checked *seen = &w->processes[node].checked;
  for (size_t i = 0; i < status->peers_n; i++) {
    const struct coracle_raft_peer_status *peer = &status->peers[i];
    const uint64_t before = checked_match(seen, status->term, peer->id);
    if (peer->match == before) continue;
    WORLD_CHECK(w, peer->match >= before || copy_may_take_back(w, peer->id, status->term));
    if (peer->match > 0) durable_match(w, node, peer->id, peer->match);
  }
  for (size_t i = 0; i < status->peers_n; i++) {
    seen->match_id[i] = status->peers[i].id;
    seen->match[i] = status->peers[i].match;
  }
  for (size_t i = status->peers_n; i < CORACLE_RAFT_MEMBERS_MAX; i++) seen->match_id[i] = 0;
  seen->match_term = status->term;
}

static int note_lowest_entry(void *lowest, const struct log_record *record, uint64_t offset) {
  (void)offset;
  if (record->type == LOG_ENTRY) *(uint64_t *)lowest = smaller_of(*(uint64_t *)lowest, record->index);
  return 0;
}

/* Returns the index of a snapshot, or the lowest one in a segment, whatever the file's name. */
static uint64_t lowest_index_in(struct world *w, struct fake_files *files, const char *name) {
  struct bytes content = {0};
  uint64_t lowest = UINT64_MAX;
  WORLD_CHECK(w, fake_files_content(files, name, &content));
  if (content.n >= STAMP_BYTES + sizeof lowest && memcmp(content.data, "CRCS", 4) == 0) {
    struct reader r = reader_of(content.data + STAMP_BYTES, sizeof lowest);
    lowest = get_u64(&r);
  } else if (content.n >= STAMP_BYTES && memcmp(content.data, "CRCL", 4) == 0) {
    const struct segment_visitor visitor = {.record = note_lowest_entry, .argument = &lowest};
    struct segment_scan scan;
    struct disk_fault fault;
    WORLD_CHECK(w, segment_read(fake_files_table(files), name, &visitor, &scan, &fault) == 0);
  }
  bytes_close(&content);
  return lowest;
}

static void check_forgotten(struct world *w, int node, const struct coracle_raft_status *status) {
  const uint64_t revision = node_forgotten(w->processes[node].node);
  WORLD_CHECK(w, status->first_index >= revision);
  if (!w->options.durable) return;
  struct fake_files *files = fake_files_copy(w->processes[node].disk.directory.files, revision);
  size_t n;
  fake_files_cut_power(files, FAKE_LOSE_ALL);
  char **names = fake_files_names(files, &n);
  for (size_t i = 0; i < n; i++) {
    if (lowest_index_in(w, files, names[i]) < revision)
      world_fail(w, "%c keeps %s after the forget at %" PRIu64, 'a' + node, names[i], revision);
    free(names[i]);
  }
  free(names);
  fake_files_free(files);
}

static void check_standby(struct world *w, int node, const struct coracle_raft_status *status) {
  const struct coracle_raft_member *standby = coracle_raft_configuration_find(
      coracle_raft_latest_configuration(replica_raft(node_replica(w->processes[node].node))),
      w->processes[w->options.nodes - 1].disk.id);
  if (world_is_standby(w, node)) WORLD_CHECK(w, status->role == CORACLE_RAFT_FOLLOWER);
  if (standby == NULL) return;
  if (standby->voter) world_fail(w, "%c has the standby as a voter", 'a' + node);
}

void check_process(struct world *w, int node) {
  struct process *p = &w->processes[node];
  struct checked *seen = &p->checked;
  struct coracle_raft_status status;
  const struct coracle_raft *raft = replica_raft(node_replica(p->node));
  coracle_raft_status(raft, process_ms(w, node), &status);
  const bool leads = status.role == CORACLE_RAFT_LEADER;
  check_streams(w, p->node, leads);
  check_turn(w, p);
  copy_watch(w, node);
  if (!node_is_member(p->node)) return;
  if (seen->id != join_id(node_join(p->node))) *seen = (struct checked){.id = join_id(node_join(p->node))};
  const uint64_t applied = replica_applied(node_replica(p->node));
  durable_configuration(w, node, &status);
  if (w->options.has_standby) check_standby(w, node, &status);
  if ((w->options.older >> node & 1) != 0) /* a real node of that version would exit */
    WORLD_CHECK(w, store_protocol(replica_store(node_replica(p->node))) <= PROTOCOL_OLDEST_PEER);
  WORLD_CHECK(w, status.term >= seen->term);
  WORLD_CHECK(w, status.commit_index >= seen->commit);
  WORLD_CHECK(w, applied >= seen->applied);
  WORLD_CHECK(w, applied <= status.commit_index && status.commit_index <= status.last_index);
  /* Any request may make the replica cache the declarations of its log, so it must know the log's end. */
  WORLD_CHECK(w, replica_last_proposal(node_replica(p->node)) >= status.last_index);
  if (w->check_turn != NULL) w->check_turn(w->check_argument, node);
  if (w->forgets_history) return;

  struct cluster_record *cluster = record_of(w, join_cluster(node_join(p->node)));
  const bool led = leads && seen->leading_term == status.term;
  for (uint64_t index = seen->applied + 1; index <= applied; index++) record_applied(w, node, cluster, index);
  if (applied > seen->applied) record_documents(w, node, cluster, applied);
  if (leads && !led) record_leader(w, node, cluster, &status);
  /* In this order: in one turn it may commit with the help of another, and then hear that the other has lost
   * that. */
  if (led && status.commit_index > seen->commit) durable_commit(w, node, &status);
  if (leads) check_peers(w, node, &status);
  if (replica_is_established(node_replica(p->node))) record_established(w, node, cluster);
  seen->established |= coracle_raft_configuration_voters(coracle_raft_latest_configuration(raft)) > 1;
  if (node_forgotten(p->node) != seen->forgotten) check_forgotten(w, node, &status);
  seen->forgotten = node_forgotten(p->node);
  seen->leading_term = leads ? status.term : 0;
  seen->term = status.term;
  seen->commit = status.commit_index;
  seen->applied = applied;
}
