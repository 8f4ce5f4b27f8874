/* A start: what the data directory holds, whether that can be believed, and the mends that it then needs.
 *
 * disk_read() reads and checks, and changes nothing. disk_mend() makes durable what was found and removes
 * leftovers, when all of it was checked. A mend may be cut short, and done again: the directory then reads as
 * it did before. */
#include "disk/internal.h"

#include "base/member_data.h"
#include "base/memory.h"
#include "base/recovery.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static const char *const folders[] = {LOG_FOLDER, SNAPSHOT_FOLDER};

/* ---- The meta files ---- */

static int found_entry(void *name_of_first, const char *name) {
  if (files_is_system_name(name)) return 0;
  snprintf(name_of_first, FILES_NAME_BYTES_MAX, "%s", name);
  return 1;
}

static int read_meta(struct disk *disk, struct disk_found *found, struct disk_fault *fault) {
  int error = meta_read(disk->files, &disk->meta, &found->damaged_n, fault);
  if (error != CORACLE_ENOTFOUND) return error;

  /* Data without meta files is not a new node's: its term and vote are lost. */
  found->made = true;
  disk->is_new = true;
  disk->meta = (struct meta){.stamp = {.id = disk->options.fresh_id, .generation = 1}};
  for (int i = 0; i < 2; i++) {
    char name[FILES_NAME_BYTES_MAX];
    error = disk->files->list(disk->files->context, folders[i], found_entry, name);
    if (error == 0 || error == -ENOENT) continue;
    if (error < 0) return disk_fault_system(fault, error, "list", folders[i]);
    disk_fault_set(fault, "the metadata files meta-1 and meta-2 are missing, but %s/%s exists: " IO_REMEDY,
                   folders[i], name);
    return CORACLE_EDAMAGED;
  }
  return 0;
}

/* ---- The snapshot ---- */

/* A snapshot of the generation after the one in force. */
struct unborn {
  uint64_t index; /* 0: there is none */
  struct stamp stamp;
};

static int refuse_foreign(uint64_t index, const struct stamp *stamp, struct disk_fault *fault) {
  char name[FILES_NAME_BYTES_MAX];
  snapshot_name(index, name);
  disk_fault_set(fault,
                 "%s belongs to node %016" PRIx64 " (data directory generation %" PRIu64
                 "), not to the node named in the metadata files meta-1 and meta-2: the data directory mixes "
                 "files of two nodes; restore the right files. If the other nodes are running, you can "
                 "instead empty the directory so that this node joins as a new member",
                 name, stamp->id, stamp->generation);
  return CORACLE_EDAMAGED;
}

/* Finds the newest snapshot of the generation in force, and checks all of it: later readers of the image can
 * rely on it. */
static int read_snapshot(struct disk *disk, struct disk_found *found, struct unborn *unborn,
                         struct disk_fault *fault) {
  const struct stamp *ours = &disk->meta.stamp;
  char name[FILES_NAME_BYTES_MAX];
  uint64_t *indexes;
  size_t n;
  /* The folder may also hold the file "incoming", an incomplete snapshot, which is not listed. */
  int error = numbered_list(disk->files, SNAPSHOT_FOLDER, "incoming",
                            "not a snapshot: move it out of the data directory", &indexes, &n, fault);
  /* Only `coracle recover` names a damaged snapshot. It needs no image, since it uses the history instead. */
  if (disk->options.damaged_snapshot != NULL) found->snapshot = *disk->options.damaged_snapshot;
  while (error == 0 && n > 0 && found->image == NULL) {
    const uint64_t index = indexes[--n];
    struct snapshot_reader *reader;
    if (index <= found->snapshot.index && found->snapshot.index > 0) break;
    snapshot_name(index, name);
    error = snapshot_reader_open(disk->files, name, &reader, fault);
    if (error != 0) break;
    const struct stamp stamp = *snapshot_reader_stamp(reader);
    if (stamp_equal(&stamp, ours)) {
      found->image = reader;
      break;
    }
    snapshot_reader_free(reader);
    if (stamp.generation < ours->generation) continue; /* left over */
    /* An interrupted disk_replace() leaves one snapshot of the next generation. read_log() checks its
     * index. */
    if (stamp.generation == ours->generation + 1 && unborn->index == 0)
      *unborn = (struct unborn){index, stamp};
    else
      error = refuse_foreign(index, &stamp, fault);
  }
  free(indexes);
  if (error == 0 && found->image != NULL) {
    struct slice block;
    found->snapshot = *snapshot_reader_of(found->image);
    do error = snapshot_reader_next(found->image, &block, fault);
    while (error == 0 && block.n > 0);
    snapshot_reader_rewind(found->image);
    disk->scrub.snapshot_index = found->snapshot.index;
    disk->scrub.snapshot_bytes = snapshot_reader_file_bytes(found->image);
  }
  disk->snapshot = found->snapshot.index;
  /* The snapshot must be at least as new as the one that the meta files name. */
  if (error != 0 || disk->snapshot >= disk->meta.snapshot) return error;
  snapshot_name(disk->meta.snapshot, name);
  disk_fault_set(fault, "%s is missing: " IO_REMEDY, name);
  return CORACLE_EDAMAGED;
}

/* Looks for the members of a snapshot that has lost its own (snapshot.c): the same configuration, by its
 * index, may be in the log, or in an older snapshot, which is still there when the process ended soon after
 * it wrote the newest. If it is in neither, a leader has to send it. */
static int find_members(const struct disk *disk, struct disk_found *found, struct disk_fault *fault) {
  struct coracle_raft_snapshot *newest = &found->snapshot;
  uint64_t *indexes;
  size_t n;
  found->members_lost = newest->index > 0 && newest->configuration.members_n == 0;
  if (!found->members_lost) return 0;
  for (size_t i = 0; i < found->entries_n; i++) {
    const struct coracle_raft_entry *entry = found->entries[i];
    if (entry->index != newest->configuration_index || entry->type != CORACLE_RAFT_CONFIGURATION) continue;
    if (coracle_raft_configuration_decode(entry->data, entry->bytes, &newest->configuration) == 0) return 0;
    break;
  }
  /* The log lacks the configuration, so the snapshots are tried, newest first. Unreadable ones are
   * skipped. */
  const int error = snapshot_list(disk->files, &indexes, &n, fault);
  for (bool is_found = false; error == 0 && n > 0 && !is_found; n--) {
    char name[FILES_NAME_BYTES_MAX];
    struct snapshot_reader *reader;
    struct disk_fault ignored;
    snapshot_name(indexes[n - 1], name);
    if (snapshot_reader_open(disk->files, name, &reader, &ignored) != 0) continue;
    const struct coracle_raft_snapshot *older = snapshot_reader_of(reader);
    is_found = older->configuration.members_n > 0 &&
               older->configuration_index == newest->configuration_index &&
               stamp_equal(snapshot_reader_stamp(reader), &disk->meta.stamp);
    if (is_found) newest->configuration = older->configuration;
    snapshot_reader_free(reader);
  }
  free(indexes);
  return error;
}

/* ---- The log ---- */

static int read_log(struct disk *disk, struct disk_found *found, const struct unborn *unborn,
                    struct disk_fault *fault) {
  const struct log_options options = {.stamp = disk->meta.stamp,
                                      .segment_bytes = disk->options.segment_bytes,
                                      .salt_seed = disk->options.salt_seed,
                                      .number_min = disk->meta.segment,
                                      .progress = disk->options.progress,
                                      .progress_argument = disk->options.progress_argument,
                                      .tag_of = disk->options.history_ms > 0 ? disk->options.tag_of : NULL};
  struct log_found log;
  const int error =
      log_read(disk->files, &options, found->snapshot.index, found->snapshot.term, &disk->log, &log, fault);
  if (error != 0) return error;
  found->entries = log.entries; /* they are ours now */
  found->entries_n = log.entries_n;
  found->log_bytes = log.bytes;
  if (log.cut_bytes > 0)
    snprintf(found->cut, sizeof found->cut,
             "%s: a torn write of %" PRIu64 " bytes at offset %" PRIu64 " was cut off", log.cut_name,
             log.cut_bytes, log.cut_offset);
  found->last_index = log_last_index(disk->log);

  uint64_t newest = found->snapshot.term;
  if (found->entries_n > 0 && found->entries[found->entries_n - 1]->term > newest)
    newest = found->entries[found->entries_n - 1]->term;
  if (newest > disk->meta.term) {
    disk_fault_set(fault,
                   "the log or the snapshot has term %" PRIu64
                   ", but the metadata files meta-1 and meta-2 have only term %" PRIu64
                   ", so these two files are outdated copies: " IO_REMEDY,
                   newest, disk->meta.term);
    return CORACLE_EDAMAGED;
  }

  /* disk_replace() may have been cut short before its generation came into force: then the snapshot that it
   * made is far beyond the log, or right after it up to 0.3.0. The data that it was to replace is whole. */
  disk->has_unborn = unborn->index != 0;
  if (!disk->has_unborn || unborn->index == found->last_index + 1) return 0;
  if (unborn->index >= found->last_index + RECOVERY_MARGIN) return 0;
  return refuse_foreign(unborn->index, &unborn->stamp, fault);
}

/* ---- Positions in the log ---- */

/* Compares the ends of two logs, as a vote does (section 3.6.1 of the dissertation). */
static bool is_as_new(struct coracle_raft_position a, struct coracle_raft_position b) {
  return a.term > b.term || (a.term == b.term && a.index >= b.index);
}

static struct coracle_raft_position end_of_log(const struct disk_found *found) {
  const uint64_t entries_term = found->entries_n > 0 ? found->entries[found->entries_n - 1]->term : 0;
  const uint64_t term = entries_term > found->snapshot.term ? entries_term : found->snapshot.term;
  return (struct coracle_raft_position){.term = term, .index = found->last_index};
}

/* Finds the entry that the node had acknowledged and that its log lacks. */
static int read_acknowledged(struct disk *disk, struct disk_found *found, struct disk_fault *fault) {
  uint8_t content[POSITION_FILE_BYTES + 1] = {0}; /* one more, to find a file that is too long */
  struct coracle_raft_position last = {0};
  struct stamp stamp;
  size_t n;
  int error = io_read_file(disk->files, ACKNOWLEDGED_NAME, content, sizeof content, &n, fault);
  if (error == CORACLE_ENOTFOUND) return 0;
  if (error == 0)
    error = position_get(content, n, stamp_acknowledged, ACKNOWLEDGED_NAME, &stamp, &last, fault);
  if (error != 0) return error;

  /* Another identity has acknowledged nothing that this one would have to remember. */
  disk->acknowledged_is_former =
      !stamp_equal(&stamp, &disk->meta.stamp) || is_as_new(end_of_log(found), last);
  if (!disk->acknowledged_is_former) found->acknowledged = last;
  return 0;
}

/* Sets *noted if the commit file is good. It is read before the log, so that it is not ahead of the log even
 * while a node is writing both. */
static int read_commit(const struct disk *disk, struct disk_found *found, struct coracle_raft_position *noted,
                       struct disk_fault *fault) {
  uint8_t content[POSITION_FILE_BYTES];
  struct coracle_raft_position last;
  struct disk_fault ignored;
  struct stamp stamp;
  size_t n;
  const int error = io_read_file(disk->files, COMMIT_NAME, content, sizeof content, &n, fault);
  found->commit_is_damaged = error == CORACLE_EDAMAGED;
  if (error == CORACLE_ENOTFOUND || error == CORACLE_EDAMAGED) return 0;
  if (error != 0) return error;
  const int decoded = position_get(content, n, stamp_commit, COMMIT_NAME, &stamp, &last, &ignored);
  /* A power cut or a full disk may leave the file empty or zeroed. */
  found->commit_is_damaged = decoded == CORACLE_EDAMAGED && !is_all_zero(content, n);
  if (decoded == 0 && stamp_equal(&stamp, &disk->meta.stamp)) *noted = last;
  return 0;
}

/* Finds how far the log is committed. The file was never synced, so after a crash it may be older than the
 * log, newer, or torn. It can be believed all the same, under two conditions: its stamp is that of the
 * generation in force, and the log or the snapshot has an entry of this very index and term. For only
 * committed entries of this cluster are ever noted; an entry is the same wherever index and term are (log
 * matching, section 3.5 of the dissertation), and so are all before it; and a committed entry stays
 * committed, whatever is lost afterwards. A log that ends before that entry, but in its term, has only
 * entries that came before it. Any other file, or none, proves no entry committed. */
static void find_commit(struct disk_found *found, struct coracle_raft_position last) {
  if (last.index > found->last_index && last.term == end_of_log(found).term) last.index = found->last_index;
  uint64_t term = 0;
  if (last.index == found->snapshot.index) {
    term = found->snapshot.term;
  } else if (found->entries_n > 0 && last.index >= found->entries[0]->index) {
    const uint64_t i = last.index - found->entries[0]->index;
    if (i >= found->entries_n) return;
    term = found->entries[i]->term;
  } else {
    return;
  }
  if (term == last.term) found->commit_index = last.index;
}

/* Returns true if the node is the only voter, and waits for no others. It judges by the newest configuration
 * in the log or the snapshot, as the consensus core will. */
static bool is_alone(const struct disk *disk, const struct disk_found *found) {
  struct coracle_raft_configuration members = found->snapshot.configuration;
  for (size_t i = found->entries_n; i-- > 0 && found->entries[i]->index > found->snapshot.index;) {
    const struct coracle_raft_entry *entry = found->entries[i];
    if (entry->type != CORACLE_RAFT_CONFIGURATION) continue;
    if (coracle_raft_configuration_decode(entry->data, entry->bytes, &members) != 0) return false;
    break;
  }
  const struct coracle_raft_member *self = coracle_raft_configuration_find(&members, disk->meta.stamp.id);
  if (self == NULL || !self->voter) return false;

  /* A lost entry may have given any other member a vote. Only a standby never gets one. */
  for (uint32_t i = 0; i < members.members_n; i++) {
    const struct coracle_raft_member *other = &members.members[i];
    const bool is_standby = member_data_has_flag(other->data, other->data_bytes, MEMBER_FLAG_STANDBY);
    if (other != self && !is_standby) return false;
  }

  /* The voters that the node was waiting for may have joined in the lost entries. A size in the log overrides
   * the options. */
  if (member_data_has_flag(self->data, self->data_bytes, MEMBER_FLAG_WAITING)) return false;
  const uint8_t logged_size = member_data_cluster_size(self->data, self->data_bytes);
  return logged_size != 0 ? logged_size == 1 : !disk->options.expects_other_voters;
}

/* Only durable entries are noted as committed, so a log that is older than the commit file has lost its end.
 * A copy of a running node's directory can look the same. The node starts, but the entry counts as one that
 * it has acknowledged: it votes as if it had the entry, and does not lead. raft/lost.c has the argument.
 *
 * A sole voter that waits for no others is exempt, since no other node can be elected and send it the entry.
 * The exemption is made here, and not in the core, so that an older release finds no file `acknowledged`
 * either. */
static void find_loss(struct disk *disk, struct disk_found *found, struct coracle_raft_position committed) {
  const struct coracle_raft_position end = end_of_log(found);
  if (is_as_new(end, committed)) return;
  const bool is_exempt = is_alone(disk, found);
  snprintf(found->loss, sizeof found->loss,
           "the log ends at entry %" PRIu64 "%s, but entries up to %" PRIu64
           " were committed. The disk has lost the last writes, or this directory was copied while in use%s",
           end.index, end.term < committed.term ? " of an older term" : "", committed.index,
           is_exempt ? ". If no other node has those writes, repeat them" : "");
  if (is_exempt || is_as_new(found->acknowledged, committed)) return;
  found->acknowledged = disk->acknowledged_to_install = committed;
  disk->acknowledged_is_former = false;
}

/* ---- Reading all of it ---- */

int disk_read(const struct files *files, const struct disk_options *options, struct disk **read,
              struct disk_found *found, struct disk_fault *fault) {
  struct disk *disk = memory_zalloc(sizeof *disk);
  struct unborn unborn = {0};
  struct coracle_raft_position commit = {0};
  disk->files = files;
  disk->options = *options;
  history_init(disk);
  scrub_init(disk);
  *found = (struct disk_found){0};
  int error = read_meta(disk, found, fault);
  if (error == 0) error = read_commit(disk, found, &commit, fault);
  if (error == 0) error = read_snapshot(disk, found, &unborn, fault);
  if (error == 0) error = read_log(disk, found, &unborn, fault);
  if (error == 0) error = find_members(disk, found, fault);
  if (error == 0) error = read_acknowledged(disk, found, fault);
  if (error != 0) {
    disk_found_close(found);
    disk_free(disk);
    return error;
  }
  find_commit(found, commit);
  find_loss(disk, found, commit);

  /* Other nodes take messages with a greater start number for newer ones. The clock helps where the directory
   * is a restored copy: its numbers were used already. */
  const struct meta *meta = &disk->meta;
  disk->start = meta->start + 1;
  if (disk->start < options->start_min) disk->start = options->start_min;
  found->start = disk->start;
  found->id = meta->stamp.id;
  memcpy(found->cluster, meta->stamp.cluster, sizeof found->cluster);
  /* The meta files may have been lost with the entry. Then the node must still refuse the leaders of earlier
   * terms. It needs no vote in the entry's term, since no candidate of that term has the entry. */
  disk->start_term = found->acknowledged.term > meta->term ? found->acknowledged.term : meta->term;
  found->raft =
      (struct coracle_raft_restored){.term = disk->start_term,
                                     .voted_for = disk->start_term == meta->term ? meta->voted_for : 0,
                                     .snapshot = found->snapshot.index > 0 ? &found->snapshot : NULL,
                                     .entries = found->entries,
                                     .entries_n = found->entries_n,
                                     .commit_index = found->commit_index,
                                     .acknowledged = found->acknowledged};
  disk->scrub.acknowledged = found->acknowledged;
  *read = disk;
  return 0;
}

void disk_found_close(struct disk_found *found) {
  for (size_t i = 0; i < found->entries_n; i++) coracle_raft_entry_unref(found->entries[i]);
  free(found->entries);
  snapshot_reader_free(found->image);
  *found = (struct disk_found){0};
}

/* ---- Memory for a start ---- */

struct disk_sizes disk_measure(const struct files *files) {
  struct disk_sizes sizes = {0};
  struct disk_fault ignored;
  struct snapshot_reader *reader;
  char name[FILES_NAME_BYTES_MAX];
  uint64_t *numbers, snapshot_index = 0;
  size_t n;
  if (snapshot_list(files, &numbers, &n, &ignored) != 0) return sizes;
  if (n > 0) snapshot_name(numbers[n - 1], name);
  free(numbers);
  if (n > 0 && snapshot_reader_open(files, name, &reader, &ignored) == 0) {
    snapshot_index = snapshot_reader_of(reader)->index;
    sizes.snapshot_bytes = snapshot_reader_of(reader)->bytes;
    snapshot_reader_free(reader);
  }

  if (suffixed_list(files, LOG_FOLDER, "", &numbers, &n, &ignored) != 0) return sizes;
  while (n > 0) {
    struct segment_header header;
    bool is_good;
    log_name(numbers[--n], name);
    if (segment_read_header(files, name, &header, &is_good, &ignored) != 0 || !is_good) break;
    sizes.log_bytes += header.bytes;
    if (log_can_begin(header.last_index, header.last_term, snapshot_index)) break;
  }
  free(numbers);
  return sizes;
}

uint64_t disk_start_memory_bytes(struct disk_sizes sizes) {
  /* The buffer for one segment is freed before the snapshot is loaded. */
  const uint64_t buffer_bytes = smaller_of(sizes.log_bytes, LOG_SEGMENT_BYTES);
  const uint64_t store_bytes = sizes.snapshot_bytes + sizes.snapshot_bytes / 8;
  return sizes.log_bytes + (store_bytes > buffer_bytes ? store_bytes : buffer_bytes);
}

/* ---- Mending ---- */

/* The running node overwrites the commit file before it has caught up. So a loss that only this file shows
 * must first be durable in the file `acknowledged`, or the next start would not know of it. */
static int mend_acknowledged(struct disk *disk, struct disk_fault *fault) {
  if (disk->acknowledged_is_former) return acknowledged_write(disk, (struct coracle_raft_position){0}, fault);
  if (disk->acknowledged_to_install.index == 0) return 0;
  int error;
  do error = acknowledged_write(disk, disk->acknowledged_to_install, fault);
  while (error == CORACLE_EFULL && (disk_shrink_history(disk) || log_give_up_spare(disk->log)));
  return error;
}

int disk_mend(struct disk *disk, struct disk_fault *fault) {
  const struct files *files = disk->files;
  struct meta *meta = &disk->meta;
  int error = 0;
  for (int i = 0; i < 2; i++) {
    error = files->make_directory(files->context, folders[i]);
    if (error != 0 && error != -EEXIST) return disk_fault_system(fault, error, "create", folders[i]);
  }
  /* The process before this one may have ended between a rename and the sync of its folder: the files found
   * are relied on, so they must stay. */
  error = io_sync_directory(files, "", fault);
  if (error == 0) error = io_sync_directory(files, LOG_FOLDER, fault);
  if (error == 0) error = io_sync_directory(files, SNAPSHOT_FOLDER, fault);
  if (error != 0) return error;

  if (disk->is_new) {
    error = meta_make(files, meta, fault);
  } else {
    error = meta_mend(files, meta, fault);
    /* The spare is left over. It, or the history, may hold the space that a file system which copies on write
     * (btrfs) needs. */
    if (error == CORACLE_EFULL && log_give_up_spare(disk->log)) error = meta_mend(files, meta, fault);
    if (error == CORACLE_EFULL) history_load(disk); /* it can shrink only once its files are known */
    while (error == CORACLE_EFULL && disk_shrink_history(disk)) error = meta_mend(files, meta, fault);
  }

  /* The snapshot is there for good before segments go that it has made needless. */
  if (error == 0) error = io_sync_directory(files, SNAPSHOT_FOLDER, fault);
  if (error != 0) return error;
  history_start(disk); /* it takes the leftovers that are of use to it */
  do error = log_mend(disk->log, fault);
  while (error == CORACLE_EFULL && disk_shrink_history(disk));
  if (error == 0) error = mend_acknowledged(disk, fault);

  /* A snapshot of a generation that never came into force must be gone for good before the log grows, or it
   * would look like another node's. */
  if (error == 0) error = snapshot_remove_others(files, disk->snapshot, true, fault);
  if (error == 0 && disk->has_unborn) error = io_sync_directory(files, SNAPSHOT_FOLDER, fault);
  if (error != 0) return error;

  /* The files found are relied on from now on, so they must not go missing unnoticed: a crash may have come
   * before the meta files knew of them. */
  meta->start = disk->start;
  if (meta->term < disk->start_term) {
    meta->term = disk->start_term;
    meta->voted_for = 0;
  }
  if (meta->snapshot < disk->snapshot) meta->snapshot = disk->snapshot;
  if (meta->segment < log_number(disk->log)) meta->segment = log_number(disk->log);
  do error = meta_write(files, meta, fault);
  while (error == CORACLE_EFULL && disk_shrink_history(disk));
  return error;
}

int disk_open(const struct files *files, const struct disk_options *options, struct disk **opened,
              struct disk_found *found, struct disk_fault *fault) {
  int error = disk_read(files, options, opened, found, fault);
  if (error != 0) return error;
  error = disk_mend(*opened, fault);
  if (error == 0) return 0;
  disk_found_close(found);
  disk_free(*opened);
  *opened = NULL;
  return error;
}
