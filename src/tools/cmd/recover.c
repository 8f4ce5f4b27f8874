/* `coracle recover`: reads a data directory, shows what will be lost, asks for confirmation, and creates a
 * new single-voter cluster in the same or another directory. */
#include "cmd/recover.h"

#include "base/memory.h"
#include "base/shell_word.h"
#include "client/client.h"
#include "cmd/commands.h"
#include "cmd/help/texts.h"
#include "cmd/local_node.h"
#include "disk/fence_file.h"
#include "disk/history.h"
#include "join/join.h"
#include "offline/past.h"
#include "store/image.h"
#include "terminal/clock.h"
#include "terminal/options.h"
#include "terminal/terminal.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <linux/securebits.h>
#include <sodium.h>
#include <stdlib.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* JavaScript's numbers are exact up to 2^53. This leaves room for the jump, and for 10^15 writes after it. */
#define RECOVERABLE_INDEX_MAX (UINT64_C(7) << 50)

/* ---- Reading the old data ---- */

static bool lacks_image(const struct disk_found *found) {
  return found->snapshot.index > 0 && found->image == NULL;
}

/* Fails if there is nothing to recover, or if the requested revision is not available. An empty configuration
 * without a snapshot means that the node never received data from its cluster. */
static int check_recoverable(const struct disk_found *found, const struct recovery_request *request,
                             const struct recovery *recovery, struct disk_fault *fault) {
  const struct coracle_raft_configuration *configuration = &recovery->configuration;
  const struct coracle_raft_member *self = coracle_raft_configuration_find(configuration, found->id);
  /* A node that has lost entries does not lead, even if the rest of its log shows it as the only voter. */
  const bool is_alone = self != NULL && self->voter &&
                        coracle_raft_configuration_voters(configuration) == 1 &&
                        found->acknowledged.index == 0;
  const uint64_t until = request->until;
  if (cluster_id_is_none(found->cluster)) {
    disk_fault_set(fault,
                   "this node belongs to no cluster, so there is nothing to recover: start it normally");
  } else if (configuration->members_n == 0 && found->snapshot.index == 0) {
    disk_fault_set(fault, "this node has not yet received any data from the cluster that it joined, so there "
                          "is nothing to recover");
  } else if (lacks_image(found) && !request->uses_new_directory) {
    /* A recovery in place deletes the history before the new snapshot is durable. */
    disk_fault_set(fault,
                   "the newest snapshot is damaged, but the history can replace it. That needs another "
                   "directory: pass --into DIR --fence, and then move DIR to the place of this one");
  } else if (found->last_index > RECOVERABLE_INDEX_MAX) {
    disk_fault_set(fault,
                   "the revisions of this cluster are too high for another recovery: restore a backup");
  } else if (is_alone && until == UINT64_MAX && !request->uses_new_directory &&
             !fence_is_copy(&recovery->fence)) {
    disk_fault_set(
        fault, "this node is already the only voter of its cluster and needs no recovery: start it normally");
  } else if (until != UINT64_MAX && until > found->last_index) {
    disk_fault_set(fault, "there is no revision %" PRIu64 " yet: the newest in this directory is %" PRIu64,
                   until, found->last_index);
  } else {
    return 0;
  }
  return CORACLE_ENOTFOUND;
}

struct loaded_data {
  struct disk *disk;
  struct store *store;
  struct store_view *view; /* the documents at the requested revision */
};

static void free_loaded_data(struct loaded_data *loaded_data) {
  store_view_free(loaded_data->view);
  store_free(loaded_data->store);
  disk_free(loaded_data->disk);
}

static int open_past(const struct files *files, struct past_options options,
                     const uint8_t key[STORE_HASH_KEY_BYTES], struct past **past, struct disk_fault *fault) {
  options.memory_bytes = UINT64_MAX;
  memcpy(options.key, key, sizeof options.key);
  return past_open(files, &options, past, fault);
}

/* Builds the documents at a revision that is older than the node's snapshot. */
static int build_from_history(const struct files *files, const struct disk_found *found, uint64_t until,
                              const uint8_t key[STORE_HASH_KEY_BYTES], struct store **store,
                              struct disk_fault *fault) {
  const uint64_t first = state_first_revision(found);
  struct past *past;
  int error = open_past(files, (struct past_options){0}, key, &past, fault);
  if (error != 0) return error;
  error = past_build_store(past, until, store, fault);
  if (error == CORACLE_ENOTFOUND && !lacks_image(found) && past_oldest(past) >= first)
    disk_fault_set(fault,
                   "revision %" PRIu64
                   " has been compacted into a snapshot; this directory has revisions %" PRIu64 " to %" PRIu64
                   ". Each node compacts at its own time, so another node may have older revisions",
                   until, first, found->last_index);
  past_free(past);
  return error;
}

static int build_store(const struct files *files, const struct disk_found *found, uint64_t until,
                       const uint8_t key[STORE_HASH_KEY_BYTES], struct store **store,
                       struct disk_fault *fault) {
  if (!lacks_image(found) && until >= state_first_revision(found))
    return state_build(found, until, key, store, fault);
  const uint64_t base = smaller_of(until, found->snapshot.index);
  const int error = build_from_history(files, found, base, key, store, fault);
  return error != 0 ? error : state_replay(found, *store, base, until, fault);
}

/* Finds the term and the members of the newest snapshot in the history. Returns false if that snapshot is
 * intact, or if the history does not lead up to it. */
static bool describe_damaged_snapshot(const struct files *files, struct coracle_raft_snapshot *snapshot) {
  struct disk_fault ignored;
  struct history *history;
  struct snapshot_reader *base;
  struct log_record entry = {0};
  struct meta meta;
  int damaged_n;
  if (meta_read(files, &meta, &damaged_n, &ignored) != 0 || meta.snapshot == 0) return false;
  if (history_open(files, 0, &history, &ignored) != 0) return false;
  *snapshot = (struct coracle_raft_snapshot){0};
  int error = history_seek(history, meta.snapshot, &base, &ignored);
  if (error == 0 && base != NULL) {
    *snapshot = *snapshot_reader_of(base);
    snapshot_reader_free(base);
  }
  while (error == 0 && snapshot->index < meta.snapshot) {
    error = history_next(history, &entry, &ignored);
    if (error != 0 || entry.index == 0) break;
    snapshot->index = entry.index;
    snapshot->term = entry.term;
    if (entry.entry_type == CORACLE_RAFT_CONFIGURATION)
      error = coracle_raft_configuration_decode(entry.data.at, entry.data.n, &snapshot->configuration);
  }
  history_free(history);
  return error == 0 && entry.index == meta.snapshot;
}

/* Builds the documents at the requested revision. Then builds the newest ones, to find the changes that the
 * recovery will undo. */
static int replay_log_for_recovery(const struct files *files, const struct disk_found *found,
                                   const uint8_t key[STORE_HASH_KEY_BYTES], struct recovery *recovery,
                                   struct loaded_data *loaded_data, struct disk_fault *fault) {
  int error = build_store(files, found, recovery->until, key, &loaded_data->store, fault);
  if (error != 0) return error;
  loaded_data->view = store_view_take(loaded_data->store);
  const struct store_numbers *numbers = store_view_numbers(loaded_data->view);
  recovery->documents = store_view_total(loaded_data->view);
  recovery->document_bytes = numbers->bytes;
  recovery->keys = numbers->keys;
  recovery->has_serial_ids = store_count(loaded_data->store, slice_of(COUNTERS_COLLECTION)) > 0;
  recovery->revision = numbers->revision;
  recovery->corrupt = state_count_corrupt(loaded_data->view, key, recovery->first_corrupt);
  recovery->rights = state_rights(loaded_data->store);
  if (recovery->until == recovery->last_index) return 0;
  const struct state_hash tokens = store_tokens_hash(loaded_data->store);
  if (recovery->until >= found->snapshot.index) {
    error = state_replay(found, loaded_data->store, recovery->until, recovery->last_index, fault);
  } else {
    store_free(loaded_data->store);
    loaded_data->store = NULL;
    error = build_store(files, found, recovery->last_index, key, &loaded_data->store, fault);
  }
  if (error != 0) return error;
  recovery->reverts_rights = !state_hash_equal(tokens, store_tokens_hash(loaded_data->store));
  struct store_view *newest = store_view_take(loaded_data->store);
  differences_find(loaded_data->view, newest, &recovery->differences);
  store_view_free(newest);
  return 0;
}

/* Reads the directory and builds the store at the requested revision. On success, free *loaded_data after. */
static int try_load_data(const struct files *files, const struct recovery_request *request,
                         const struct disk_options *options, const uint8_t key[STORE_HASH_KEY_BYTES],
                         struct recovery *recovery, struct loaded_data *loaded_data,
                         struct disk_fault *fault) {
  struct disk_found found;
  struct coracle_raft_snapshot damaged;
  struct disk_fault ignored;
  *loaded_data = (struct loaded_data){0};
  int error = disk_read(files, options, &loaded_data->disk, &found, fault);
  if ((error == CORACLE_EDAMAGED || error == CORACLE_EIO) && describe_damaged_snapshot(files, &damaged)) {
    struct disk_options without_snapshot = *options;
    without_snapshot.damaged_snapshot = &damaged;
    error = disk_read(files, &without_snapshot, &loaded_data->disk, &found, fault);
  }
  if (error != 0) return error;
  *recovery = (struct recovery){.id = found.id,
                                .term = found.raft.term,
                                .last_index = found.last_index,
                                .snapshot_index = found.snapshot.index,
                                .last_term = state_last_term(&found),
                                .lost_index = found.acknowledged.index,
                                .has_damaged_snapshot = lacks_image(&found),
                                .until = request->until == UINT64_MAX ? found.last_index : request->until,
                                .configuration = found.snapshot.configuration};
  memcpy(recovery->cluster, found.cluster, sizeof recovery->cluster);
  memcpy(recovery->cut, found.cut, sizeof recovery->cut);
  memcpy(recovery->loss, found.loss, sizeof recovery->loss);
  memcpy(recovery->fence.cluster, found.cluster, CLUSTER_ID_BYTES);
  (void)!fence_file_read(files, &recovery->fence, &ignored); /* the documents do not depend on it */
  for (size_t i = found.entries_n; i-- > 0 && found.entries[i]->index > found.snapshot.index;) {
    const struct coracle_raft_entry *entry = found.entries[i];
    if (entry->type == CORACLE_RAFT_CONFIGURATION &&
        coracle_raft_configuration_decode(entry->data, entry->bytes, &recovery->configuration) == 0)
      break;
  }
  error = check_recoverable(&found, request, recovery, fault);
  if (error == 0) error = replay_log_for_recovery(files, &found, key, recovery, loaded_data, fault);
  disk_found_close(&found);
  if (error != 0) free_loaded_data(loaded_data);
  return error;
}

/* Like try_load_data(), but retries if a node is running, because that node may delete segments and snapshots
 * while they are read. */
static int load_data(const struct files *files, const struct recovery_request *request,
                     const struct disk_options *options, const uint8_t key[STORE_HASH_KEY_BYTES],
                     struct recovery *recovery, struct loaded_data *loaded_data, struct disk_fault *fault) {
  enum { TRIES = 5 };
  int error = CORACLE_EIO;
  for (int i = 0; i < (request->in_use ? TRIES : 1); i++) {
    error = try_load_data(files, request, options, key, recovery, loaded_data, fault);
    if (error != CORACLE_EIO && error != CORACLE_EDAMAGED) break;
  }
  return error;
}

int recovery_plan(const struct files *files, const struct recovery_request *request,
                  const uint8_t key[STORE_HASH_KEY_BYTES], struct recovery *recovery,
                  struct disk_fault *fault) {
  const struct disk_options options = {.fresh_id = 1};
  struct loaded_data loaded_data;
  const int error = load_data(files, request, &options, key, recovery, &loaded_data, fault);
  if (error == 0) free_loaded_data(&loaded_data);
  return error;
}

/* ---- The new cluster ---- */

struct snapshot_source {
  struct image_encoder *encoder;
  uint64_t offset;
};

static size_t read_snapshot_bytes(void *argument, uint8_t *out, size_t n) {
  struct snapshot_source *image = argument;
  const size_t got = image_encoder_read(image->encoder, image->offset, out, n);
  image->offset += got;
  return got;
}

/* Returns the metadata of the new cluster's snapshot, as if the node had led the next term and made itself
 * the only voter. */
static struct coracle_raft_snapshot make_snapshot_metadata(const struct recovery *recovery,
                                                           const struct recovered_node_identity *identity,
                                                           const struct snapshot_source *image) {
  const uint64_t index = recovery_first_revision(recovery->last_index, identity->start_min);
  const struct coracle_raft_configuration *configuration = &recovery->configuration;
  struct coracle_raft_snapshot snapshot = {.index = index,
                                           .term = recovery->term + 1,
                                           .bytes = image_encoder_bytes(image->encoder),
                                           .tag = image_encoder_tag(image->encoder),
                                           .configuration_index = index};
  /* A node that is missing from the configuration takes the first member's name and addresses, or zeros if
   * there is none. That is harmless, because the node corrects them when it becomes leader. */
  const struct coracle_raft_member *self = coracle_raft_configuration_find(configuration, recovery->id);
  struct coracle_raft_member *member = &snapshot.configuration.members[0];
  snapshot.configuration.members_n = 1;
  *member = self != NULL ? *self : configuration->members[0];
  member->id = identity->id;
  member->voter = true;
  struct join_member info;
  if (join_member_decode(member, &info) == 0 && info.is_standby) {
    info.is_standby = false;
    join_member_encode(&info, member);
  }
  return snapshot;
}

static bool is_of_standby(const struct recovery *recovery) {
  const struct coracle_raft_member *self =
      coracle_raft_configuration_find(&recovery->configuration, recovery->id);
  return self != NULL && join_member_is_standby(self);
}

/* Writes the new cluster to an empty directory, the same way a follower installs a received snapshot. */
static int create_in_new_directory(const struct files *into, const struct disk_options *options,
                                   const struct coracle_raft_snapshot *snapshot,
                                   const struct recovered_node_identity *identity,
                                   struct snapshot_source *image, struct disk_fault *fault) {
  enum { PIECE_BYTES = 256 * 1024 }; /* bytes of the snapshot per write */
  struct coracle_raft_persist persist = {
      .vote_changed = true, .term = snapshot->term, .voted_for = identity->id};
  struct disk_found found;
  struct disk *disk;
  int error = disk_open(into, options, &disk, &found, fault);
  if (error != 0) return error;
  assert(found.made);
  disk_found_close(&found);

  struct batch *batch = batch_new();
  uint8_t *piece = memory_alloc(PIECE_BYTES);
  uint64_t sequence = 1;
  batch_add_identity(batch, identity->id, identity->cluster);
  batch_add(batch, sequence, &persist, false);
  error = disk_write(disk, batch, fault);
  persist = (struct coracle_raft_persist){.chunk = {.snapshot = snapshot, .data = piece}};
  while (error == 0 && !persist.chunk.installs) {
    batch_clear(batch);
    persist.chunk.offset = image->offset;
    persist.chunk.n = read_snapshot_bytes(image, piece, PIECE_BYTES);
    persist.chunk.installs = image->offset == snapshot->bytes;
    batch_add(batch, ++sequence, &persist, false);
    error = disk_write(disk, batch, fault);
  }
  free(piece);
  batch_free(batch);
  disk_free(disk);
  return error;
}

/* The file has the new cluster's name, so it has no effect before that cluster exists. */
static int write_predecessor(const struct files *files, const struct recovery *recovery,
                             const struct recovered_node_identity *identity, struct disk_fault *fault) {
  struct fence_record record = {
      .predecessor = {.member = recovery->id, .term = recovery->last_term, .wall_ms = identity->start_min}};
  if (fence_is_copy(&recovery->fence)) return 0; /* a copy never stops its original */
  memcpy(record.cluster, identity->cluster, CLUSTER_ID_BYTES);
  memcpy(record.predecessor.cluster, recovery->cluster, CLUSTER_ID_BYTES);
  /* If a recovered node is recovered again while it is alone, only the first cluster has nodes to return. */
  if (recovery->configuration.members_n == 1 && !cluster_id_is_none(recovery->fence.predecessor.cluster))
    record.predecessor = recovery->fence.predecessor;
  return fence_file_write(files, &record, fault);
}

int recovery_execute(const struct files *files, const struct recovery_request *request,
                     const struct recovered_node_identity *identity, const uint8_t key[STORE_HASH_KEY_BYTES],
                     struct disk_fault *fault) {
  const struct disk_options options = {
      .fresh_id = identity->id, .salt_seed = identity->salt_seed, .start_min = identity->start_min};
  struct recovery recovery;
  struct loaded_data loaded_data;
  int error = load_data(files, request, &options, key, &recovery, &loaded_data, fault);
  if (error != 0) return error;
  struct snapshot_source image = {.encoder = image_encoder_new(loaded_data.view)};
  const struct coracle_raft_snapshot snapshot = make_snapshot_metadata(&recovery, identity, &image);
  if (request->uses_new_directory) {
    error = create_in_new_directory(request->into, &options, &snapshot, identity, &image, fault);
    if (error == 0 && request->fences) error = write_predecessor(request->into, &recovery, identity, fault);
  } else {
    struct disk_replacement replacement = {.id = identity->id,
                                           .term = snapshot.term,
                                           .voted_for = identity->id,
                                           .snapshot = &snapshot,
                                           .read_image = read_snapshot_bytes,
                                           .image = &image};
    memcpy(replacement.cluster, identity->cluster, sizeof replacement.cluster);
    error = disk_mend(loaded_data.disk, fault);
    if (error == 0 && request->fences) error = write_predecessor(files, &recovery, identity, fault);
    if (error == 0) error = disk_replace(loaded_data.disk, &replacement, fault);
  }
  image_encoder_free(image.encoder);
  free_loaded_data(&loaded_data);
  if (error != 0) return error;

  /* Open the result once, as a starting node would: that removes leftovers and verifies the files. */
  struct disk *disk;
  struct disk_found found;
  error = disk_open(request->uses_new_directory ? request->into : files, &options, &disk, &found, fault);
  if (error != 0) return error;
  assert(found.id == identity->id && found.image != NULL && found.entries_n == 0);
  disk_found_close(&found);
  disk_free(disk);
  return 0;
}

/* ---- The description for the user ---- */

static void append_data_summary(const struct recover_options *options, const struct recovery *recovery,
                                struct bytes *out) {
  const struct coracle_raft_configuration *configuration = &recovery->configuration;
  const struct coracle_raft_member *self = coracle_raft_configuration_find(configuration, recovery->id);
  char cluster[CLUSTER_ID_TEXT_BYTES];
  printable_append(out, options->path);
  bytes_printf(out, " contains\n  node       %016" PRIx64 " of cluster %s\n", recovery->id,
               cluster_id_to_hex(recovery->cluster, cluster));
  for (uint32_t i = 0; i < configuration->members_n; i++) {
    const struct coracle_raft_member *member = &configuration->members[i];
    bytes_append_string(out, i == 0 ? "  members    " : "             ");
    struct join_member info;
    if (join_member_decode(member, &info) == 0) bytes_printf(out, "%s ", info.name);
    bytes_printf(out, "(%016" PRIx64 ")%s%s\n", member->id,
                 member->voter                    ? ""
                 : join_member_is_standby(member) ? ", standby"
                                                  : ", learner",
                 member->id == recovery->id ? ", this node" : "");
  }
  bytes_printf(out, "  log        up to entry %" PRIu64 ", term %" PRIu64 "\n", recovery->last_index,
               recovery->last_term);
  if (recovery->until < recovery->last_index)
    bytes_printf(out, "and as of revision %" PRIu64 "\n", recovery->until);
  bytes_printf(out,
               "  documents  %" PRIu64 " (%" PRIu64 " bytes in total), last changed at revision %" PRIu64 "\n"
               "  keys       %" PRIu64 " idempotency keys\n",
               recovery->documents, recovery->document_bytes, recovery->revision, recovery->keys);
  if (recovery->rights.anyone != NULL) {
    bytes_append_string(out, "  tokens     ");
    state_rights_text(&recovery->rights, out);
    bytes_append_string(out, "\n");
  }
  if (recovery->corrupt > 0)
    bytes_printf(out,
                 "  %" PRIu64 " documents are corrupt (not valid JSON), because of a bug in version 0.1.0; "
                 "the first is %s. Write them again, or recover from another node.\n",
                 recovery->corrupt, recovery->first_corrupt);
  if (*recovery->cut != '\0') bytes_printf(out, "  %s\n", recovery->cut);
  if (*recovery->loss != '\0') bytes_printf(out, "  %s\n", recovery->loss);
  if (recovery->lost_index != 0)
    bytes_printf(out,
                 "  This node has lost entries up to %" PRIu64
                 ". If another voter has them, start that voter instead.\n",
                 recovery->lost_index);
  if (recovery->has_damaged_snapshot)
    bytes_append_string(
        out, "  The newest snapshot is damaged. The history replaces it, and nothing is missing.\n");
  if (fence_is_copy(&recovery->fence))
    bytes_append_string(out, "  This node is a copy: its original has answered at the address in its log.\n");
  else if (!cluster_id_is_none(recovery->fence.fenced_by))
    bytes_printf(out, "  This node is fenced: cluster %s has already replaced its cluster.\n",
                 cluster_id_to_hex(recovery->fence.fenced_by, cluster));
  if (configuration->members_n == 0)
    bytes_append_string(out, "  The list of members is lost. Recovery does not need it.\n");
  else if (self == NULL)
    bytes_append_string(out, "  This node is not a member: it was removed, or was still being added. Its "
                             "data may be out of date.\n");
  else if (is_of_standby(recovery))
    bytes_append_string(out, "  This node is a standby: it lacks the writes that had not reached it.\n");
  else if (!self->voter)
    bytes_append_string(out, "  This node is a learner: it may not have caught up with the voters.\n");
}

static void append_rolled_back_changes(const struct recovery *recovery, struct bytes *out) {
  const struct differences *differences = &recovery->differences;
  if (recovery->until == recovery->last_index) return;
  if (recovery->reverts_rights)
    bytes_append_string(
        out, "\n"
             "Tokens or their rights have changed since the chosen revision.\n"
             "These changes will be reverted too, so a revoked\n"
             "token becomes valid again. Afterwards, check the tokens with 'coracle token list'.\n");
  if (differences->n == 0) {
    bytes_printf(out, "\nNo document has changed since revision %" PRIu64 ".\n", recovery->until);
    return;
  }
  bytes_printf(out, "\nDocuments changed since revision %" PRIu64 ":\n", recovery->until);
  for (size_t i = 0; i < differences->n; i++) {
    const struct difference *difference = &differences->all[i];
    bytes_printf(out, "  %-24s %" PRIu64 " deleted, %" PRIu64 " changed, %" PRIu64 " created\n",
                 difference->collection, difference->deleted, difference->changed, difference->created);
  }
  if (differences->others_n > 0)
    bytes_printf(out, "  and more in %" PRIu64 " other collections\n", differences->others_n);
  bytes_append_string(out, "Deleted and changed documents will be restored to the chosen revision; documents "
                           "created later will be absent.\n");
}

static void append_recovery_consequences(const struct recovery *recovery, struct bytes *out) {
  bytes_append_string(out,
                      "\n"
                      "This node will become the only voter of a new cluster, with the data listed above.");
  if (coracle_raft_configuration_voters(&recovery->configuration) != 1 && !fence_is_copy(&recovery->fence))
    bytes_append_string(
        out, " Do this only if a\n"
             "majority of the voters is permanently lost, and on one node only: the one with the most "
             "up-to-date log.\n"
             "  - Acknowledged writes that never reached this node are lost, and cannot be identified.\n"
             "  - Writes at the end of the log that were never acknowledged to a client may be kept.\n"
             "  - Other nodes of the old cluster cannot join the new one as they are. Their --peers must "
             "name this\n    "
             "node, and their data directories must be empty: 'coracle setup --join FILE --set-aside' does "
             "both.\n");
  else
    bytes_append_string(out, "\n");
  if (recovery->until < recovery->last_index)
    bytes_printf(out, "  - All writes after revision %" PRIu64 " will be removed from this directory.\n",
                 recovery->until);
  bytes_append_string(
      out,
      "  - This cannot be undone, except from a copy of this directory. With --into DIR the directory stays\n"
      "    unchanged, and the new cluster is created in DIR.\n");
}

void recovery_append_description(const struct recover_options *options, const struct recovery *recovery,
                                 struct bytes *out) {
  append_data_summary(options, recovery, out);
  append_rolled_back_changes(recovery, out);
  if (options->into == NULL) {
    append_recovery_consequences(recovery, out);
  } else {
    bytes_append_string(out, "\n");
    printable_append(out, options->path);
    bytes_append_string(out, " stays unchanged. The data listed above will be written to ");
    printable_append(out, options->into);
    bytes_append_string(out, ".\n");
  }
  if (recovery->has_serial_ids)
    bytes_append_string(
        out,
        "The serial ids of lost or removed writes may be given out again. To skip a table's ids up to N,\n"
        "send POST /v1/collections/NAME/ids/next?after=N&count=0 before clients write.\n");
  if (fence_is_copy(&recovery->fence)) {
    bytes_append_string(out, "The new cluster will never stop the original's cluster.\n");
    return;
  }
  if (recovery->configuration.members_n == 1) return;
  if (options->into != NULL && !options->fence) {
    bytes_append_string(out,
                        "The new cluster will not stop the old one. If it is to replace it, pass --fence.\n");
    return;
  }
  bytes_append_string(
      out, "\nThe old cluster will stop if it comes back and reaches this node, so keep the node's secret\n"
           "and election address. For a drill, use --into without --fence.\n");
  for (uint32_t i = 0; i < recovery->configuration.members_n; i++) {
    const struct coracle_raft_member *member = &recovery->configuration.members[i];
    struct join_member info;
    if (member->id != recovery->id && join_member_is_standby(member))
      bytes_printf(out, "The standby %s copies nothing until it joins again with an empty data directory.\n",
                   join_member_name(member, &info));
  }
}

/* ---- The command ---- */

enum { MESSAGE_BYTES_MAX = 8 * 1024 };

static bool ask_confirmation(const struct recover_options *options) {
  char answer[16];
  if (options->yes || options->into != NULL) return true; /* --into overwrites nothing, so do not ask */
  if (!isatty(STDIN_FILENO)) {
    fputs("coracle recover: cannot ask for confirmation, because standard input is not a terminal: pass "
          "--yes. Nothing was changed\n",
          stderr);
    return false;
  }
  fputs("\nType yes to continue: ", stdout);
  fflush(stdout);
  if (fgets(answer, sizeof answer, stdin) == NULL) {
    fputs("\n", stdout);
  } else if (strcmp(answer, "yes\n") == 0) {
    return true;
  }
  fputs("Nothing was changed.\n", stdout);
  return false;
}

static struct recovered_node_identity generate_recovery_identity(const struct recovery *recovery) {
  struct recovered_node_identity identity;
  do randombytes_buf(&identity.id, sizeof identity.id);
  while (identity.id == 0);
  randombytes_buf(identity.cluster, sizeof identity.cluster);
  /* A current timestamp in the cluster id makes the node treat the cluster as new and wait for others. */
  cluster_id_set_created_ms(identity.cluster, (uint64_t)time(NULL) * 1000);
  cluster_id_set_recovered_from(identity.cluster, recovery->cluster);
  randombytes_buf(&identity.salt_seed, sizeof identity.salt_seed);
  identity.start_min = clock_wall_ms();
  return identity;
}

/* Creates the new cluster in options->into. After a failure that directory may be incomplete. */
static int recover_into_directory(const struct files *files, struct recovery_request *request,
                                  const struct recover_options *options,
                                  const struct recovered_node_identity *identity,
                                  const uint8_t key[STORE_HASH_KEY_BYTES], struct disk_fault *fault) {
  char message[MESSAGE_BYTES_MAX];
  struct files into;
  struct data_dir lock;
  int error = data_dir_open(options->into, &lock, message, sizeof message);
  if (error != 0) {
    disk_fault_set(fault, "%s", message);
    return error;
  }
  error = files_open(options->into, &into);
  if (error == 0) {
    request->into = &into;
    error = recovery_execute(files, request, identity, key, fault);
    files_close(&into);
  } else {
    disk_fault_set(fault, "cannot open %s: %s", options->into, strerror(-error));
  }
  data_dir_close(&lock);
  if (error != 0) {
    const struct disk_fault cause = *fault;
    disk_fault_set(fault, "%s. The directory %s is not complete: remove it", cause.text, options->into);
  }
  return error;
}

/* Sets request->until from the option. For a time, this appends to `out` which revision it means. */
static int find_revision(const struct files *files, const struct recover_options *options,
                         const uint8_t key[STORE_HASH_KEY_BYTES], struct recovery_request *request,
                         struct bytes *out, struct disk_fault *fault) {
  struct moment moment;
  struct past *past;
  int error = moment_parse(options->until, clock_wall_ms(), &moment, fault);
  request->until = moment.revision;
  if (error != 0 || !moment.is_time) return error;
  const struct past_options past_options = {.in_use = request->in_use,
                                            .created_ms = local_node_cluster_created_ms(options->path)};
  error = open_past(files, past_options, key, &past, fault);
  if (error != 0) return error;
  error = local_node_find_revision(past, &moment, NULL, &request->until, fault);
  bytes_printf(out, "%s is revision %" PRIu64 ".\n", TIME_TEXT(moment.wall_ms), request->until);
  /* A hung node has the same files as an idle one, and this command does not ask the cluster. */
  const uint64_t noted_ms = past_time_of(past, request->until, NULL);
  if (request->in_use && request->until == past_newest(past))
    bytes_printf(
        out, "This node has stored no write since %s. Check with 'coracle status' that it is up to date.\n",
        TIME_TEXT(noted_ms));
  bytes_append_string(out, "\n");
  past_free(past);
  return error;
}

/* Appends when the node stored its last write, if its history says so. */
static void append_last_write_time(const struct files *files, bool in_use,
                                   const uint8_t key[STORE_HASH_KEY_BYTES], struct bytes *out) {
  struct disk_fault ignored;
  struct past *past;
  if (open_past(files, (struct past_options){.in_use = in_use}, key, &past, &ignored) != 0) return;
  const uint64_t noted_ms = past_time_of(past, past_newest(past), NULL);
  if (noted_ms != 0)
    bytes_printf(out, "This standby received its last write at %s.\n\n", TIME_TEXT(noted_ms));
  past_free(past);
}

/* Describes the recovery, asks for confirmation, and performs it. Returns the exit status. */
static int confirm_and_run_recovery(const struct files *files, const struct recover_options *options) {
  struct recovery_request request = {.until = UINT64_MAX,
                                     .uses_new_directory = options->into != NULL,
                                     .fences = options->into == NULL || options->fence};
  uint8_t key[STORE_HASH_KEY_BYTES];
  char cluster[CLUSTER_ID_TEXT_BYTES], message[MESSAGE_BYTES_MAX];
  struct disk_fault fault = {0};
  struct bytes text = {0};
  struct recovery recovery;
  int status = 1;
  randombytes_buf(key, sizeof key);
  if (request.uses_new_directory &&
      data_dir_look(options->path, &request.in_use, message, sizeof message) != 0)
    request.in_use = false;
  int error = options->until != NULL ? find_revision(files, options, key, &request, &text, &fault) : 0;
  if (error == 0) error = recovery_plan(files, &request, key, &recovery, &fault);
  if (error != 0) goto done;
  if (is_of_standby(&recovery)) append_last_write_time(files, request.in_use, key, &text);
  recovery_append_description(options, &recovery, &text);
  client_print(&text);
  text.n = 0;
  if (!ask_confirmation(options)) goto done; /* ask_confirmation() has printed the reason */

  const struct recovered_node_identity identity = generate_recovery_identity(&recovery);
  error = request.uses_new_directory
              ? recover_into_directory(files, &request, options, &identity, key, &fault)
              : recovery_execute(files, &request, &identity, key, &fault);
  if (error != 0) goto done;
  bytes_printf(&text, "\nNode %016" PRIx64 " is the only voter of cluster %s.\n", identity.id,
               cluster_id_to_hex(identity.cluster, cluster));
  char *directory = shell_word_copy(request.uses_new_directory ? options->into : options->path);
  if (fence_is_copy(&recovery.fence))
    bytes_append_string(
        &text, "Give the node another secret, other peers and another backup target before you start it.\n"
               "\"A copy for staging\" in reference/hosts.md has the commands.\n");
  else if (request.fences)
    bytes_printf(&text, "Start the node with its previous options%s: coracle serve --data-dir %s\n",
                 is_of_standby(&recovery) ? ", but without --standby and the lost nodes in --peers" : "",
                 directory);
  else
    bytes_printf(&text,
                 "To run the new cluster next to the old cluster, start the node with different addresses:\n"
                 "  coracle serve --data-dir %s --election 127.0.0.1:9000 --http 127.0.0.1:9001\n",
                 directory);
  free(directory);
  client_print(&text);
  status = 0;
done:
  if (error != 0 && *fault.text != '\0') fprintf(stderr, "coracle recover: %s\n", fault.text);
  bytes_close(&text);
  return status;
}

/* --unfence. Returns the exit status. */
static int unfence(const struct files *files, const char *path) {
  struct fence_record record = {0};
  struct disk_fault fault;
  struct meta meta = {0};
  char successor[CLUSTER_ID_TEXT_BYTES];
  int damaged_n;
  int error = meta_read(files, &meta, &damaged_n, &fault);
  memcpy(record.cluster, meta.stamp.cluster, CLUSTER_ID_BYTES);
  if (error == 0) error = fence_file_read(files, &record, &fault);
  if (error == 0 && cluster_id_is_none(record.fenced_by)) {
    printf("%s is not fenced. Nothing was changed.\n", path);
    return 0;
  }
  cluster_id_to_hex(record.fenced_by, successor);
  const bool is_copy = fence_is_copy(&record);
  if (!is_copy) fence_overrule(&record, record.fenced_by);
  memset(record.fenced_by, 0, sizeof record.fenced_by);
  if (error != 0 || fence_file_write(files, &record, &fault) != 0) {
    fprintf(stderr, "coracle recover: %s\n", fault.text);
    return 1;
  }
  if (is_copy)
    puts("This node no longer counts as a copy. Turn its original off for good before you start it.");
  else
    printf("Cluster %s no longer fences this node. Stop that cluster before you start\n"
           "the node, or both will take writes. Restart the clients that have used it.\n",
           successor);
  return 0;
}

static int is_unexpected_file(void *argument, const char *name) {
  (void)argument;
  return !files_is_system_name(name);
}

/* Returns true if --into is empty or missing, so no other files get mixed in. Else prints an error. */
static bool check_directory_is_empty(const char *path) {
  struct files files;
  int error = files_open(path, &files);
  if (error == -ENOENT) return true;
  if (error == 0) {
    error = files.list(files.context, "", is_unexpected_file, NULL);
    files_close(&files);
  }
  if (error == 0) return true;
  if (error > 0)
    terminal_error("coracle recover: --into %s is not empty: give an empty or new directory", path);
  else
    terminal_error("coracle recover: cannot use --into %s: %s", path, strerror(-error));
  return false;
}

/* Locks the data directory and recovers it. With --into the directory is only read, so no lock is taken and
 * its node may keep running. */
static int lock_and_recover(const struct files *files, const struct recover_options *options) {
  char message[MESSAGE_BYTES_MAX];
  bool has_meta = false;
  for (int i = 0; i < 2 && !has_meta; i++) {
    const int file = files->open(files->context, meta_name(i), FILES_READ);
    if (file >= 0) files->close(files->context, file);
    has_meta = file != -ENOENT;
  }
  if (!has_meta) { /* check this first, so that no lock file is created in an unrelated directory */
    terminal_error("coracle recover: %s is not a data directory: it has neither meta-1 nor meta-2",
                   options->path);
    return 1;
  }
  if (options->into != NULL)
    return check_directory_is_empty(options->into) ? confirm_and_run_recovery(files, options) : 1;
  struct data_dir lock;
  const int error = data_dir_open(options->path, &lock, message, sizeof message);
  if (error != 0) {
    terminal_error("coracle recover: %s%s", message,
                   error == CORACLE_EBUSY && !options->unfence
                       ? ": stop the node, or pass --into DIR, which leaves this directory unchanged"
                       : "");
    return 1;
  }
  const int status =
      options->unfence ? unfence(files, options->path) : confirm_and_run_recovery(files, options);
  data_dir_close(&lock);
  return status;
}

/* When run as root, creates new files as the owner of the --into directory if it exists, or else of the data
 * directory, so that the node can read them. SECBIT_NO_SETUID_FIXUP keeps root's capabilities. */
static void switch_to_directory_owner(const struct recover_options *options) {
  struct stat about;
  const int bits = prctl(PR_GET_SECUREBITS);
  if (geteuid() != 0 || bits < 0) return;
  if ((options->into == NULL || stat(options->into, &about) != 0) && stat(options->path, &about) != 0) return;
  if (prctl(PR_SET_SECUREBITS, (unsigned long)bits | SECBIT_NO_SETUID_FIXUP) != 0) return;
  setfsgid(about.st_gid);
  setfsuid(about.st_uid);
}

static int recover(const struct recover_options *options) {
  struct files files;
  if (options->unfence && (options->into != NULL || options->until != NULL || options->fence)) {
    fputs("coracle recover: --unfence recovers nothing, so leave out --into, --until and --fence\n", stderr);
    return 2;
  }
  if (sodium_init() < 0) {
    fputs("coracle recover: cannot initialize libsodium\n", stderr);
    return 1;
  }
  const int error = files_open(options->path, &files);
  if (error != 0) {
    terminal_error("coracle recover: cannot open %s: %s", options->path, strerror(-error));
    return 1;
  }
  switch_to_directory_owner(options);
  const int status = lock_and_recover(&files, options);
  files_close(&files);
  return status;
}

int recover_command(int argc, char **argv) {
  static const struct option table[] = {
      {
          MOMENT_OPTION("until", offsetof(struct recover_options, until)),
          .initial_help = "the newest revision",
          .help =
              "Recover the documents as of this revision or time, for example from before a collection was "
              "dropped. 'coracle history COLLECTION' shows what has changed when.",
      },
      {
          PATH_OPTION("into", "DIR", offsetof(struct recover_options, into)),
          .initial_help = "the new cluster overwrites the given data directory",
          .help = "Create the new cluster in this directory, which must be empty or missing. The original "
                  "data directory (DATA) then stays unchanged, and its node may keep running.",
      },
      {
          FLAG_OPTION("fence", offsetof(struct recover_options, fence)),
          .has_no_variable = true,
          .help = "With --into, let the new cluster stop the old one if that comes back, as it always does "
                  "without --into. Leave this out for a drill.",
      },
      {
          FLAG_OPTION("unfence", offsetof(struct recover_options, unfence)),
          .has_no_variable = true,
          .help = "Recover nothing, but let a node start again that a recovered cluster has stopped, or that "
                  "has stopped as a copy of another node.",
      },
      {
          FLAG_OPTION("yes", offsetof(struct recover_options, yes)),
          .help = "Do not ask for confirmation.",
      },
  };
  static const struct option_command command = {
      .name = "recover",
      .help = &RECOVER_HELP,
      .summary =
          "Makes a node the only voter of a new cluster, after its cluster has permanently lost its "
          "majority. The new cluster has the node's documents, as they are now or at an earlier revision. "
          "The node must be stopped, unless --into is given. The command shows what will be kept and lost, "
          "and asks before it changes anything. Exit status: 0 recovered, 1 not recovered.",
      OPTION_TABLE(table),
      .argument = "DATA",
      .argument_offset = offsetof(struct recover_options, path),
  };
  struct recover_options options = {0};
  int status = options_read(&command, argc, argv, &options);
  return status == OPTIONS_GO_ON ? recover(&options) : status;
}
