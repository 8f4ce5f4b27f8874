/* A disk that has lost the end of its log, and whose commit file shows that. Either the last frames of its
 * newest segment are zeros, or all other files are those of an earlier moment, as in a copy of a running
 * node.
 *
 * The result takes the disk's place as an old copy does (world_copy.c). Its model says what each start must
 * know from then on: the lost entry, and that entry's term. */
#include "disk/format.h"
#include "join/join.h"
#include "world_core.h"

#include <inttypes.h>
#include <stdlib.h>

bool world_commit_covers_log(const struct world *w, int node) {
  const struct world_disk *disk = &w->processes[node].disk;
  const uint64_t last = world_disk_last_index(disk);
  /* A commit file is not written on a full disk. */
  return disk->writes.n == 0 && !disk->directory.limited && last > 0 && disk->directory.noted_commit == last;
}

/* ---- Lost frames ---- */

enum { FRAMES_MAX = 8 };

/* The last frames of a segment, as far back as they hold only entries that no snapshot has. */
struct tail {
  uint64_t snapshot_index;
  uint64_t kept_offset; /* of the last frame that holds anything else */
  struct {
    uint64_t offset, first_index;
  } frames[FRAMES_MAX];
  size_t n;
};

static int note_record(void *argument, const struct log_record *record, uint64_t offset) {
  struct tail *tail = argument;
  if (record->type != LOG_ENTRY || record->index <= tail->snapshot_index) {
    tail->kept_offset = offset;
    tail->n = 0;
  }
  if (offset == tail->kept_offset || (tail->n > 0 && tail->frames[tail->n - 1].offset == offset)) return 0;
  if (tail->n == FRAMES_MAX) memmove(tail->frames, tail->frames + 1, --tail->n * sizeof tail->frames[0]);
  tail->frames[tail->n].offset = offset;
  tail->frames[tail->n++].first_index = record->index;
  return 0;
}

static void find_newest_segment(const struct fake_files *files, char name[FILES_NAME_BYTES_MAX]) {
  size_t n;
  char **names = fake_files_names(files, &n);
  for (size_t i = 0; i < n; i++) {
    if (strncmp(names[i], "log/0", 5) == 0) snprintf(name, FILES_NAME_BYTES_MAX, "%s", names[i]);
    free(names[i]);
  }
  free(names);
}

/* The zeros begin at a frame, or at a sector within it, which looks like a torn write. */
static void lose_frames(struct world *w, struct world_disk *disk) {
  struct fake_files *files = disk->directory.files;
  struct tail tail = {.snapshot_index = disk->snapshot.index};
  const struct segment_visitor visitor = {.record = note_record, .argument = &tail};
  char name[FILES_NAME_BYTES_MAX] = "";
  struct segment_scan scan;
  struct disk_fault fault;
  struct bytes content = {0};
  find_newest_segment(files, name);
  /* After a crash during the installation of a snapshot, the first segment comes with the next entry. */
  if (name[0] == '\0') return;
  WORLD_CHECK(w, segment_read(fake_files_table(files), name, &visitor, &scan, &fault) == 0);
  if (tail.n == 0) return;

  const size_t i = (size_t)world_dice(w, tail.n);
  const uint64_t offset = tail.frames[i].offset, end = i + 1 < tail.n ? tail.frames[i + 1].offset : scan.end;
  const uint64_t sector = (offset / FILES_SECTOR_BYTES + 1) * FILES_SECTOR_BYTES;
  const bool tears = sector < end && world_dice(w, 2) == 0;
  const uint64_t from = tears ? sector : offset;
  WORLD_CHECK(w, fake_files_content(files, name, &content));
  memset(content.data + from, 0, content.n - from);
  fake_files_put(files, name, content.data, content.n);
  bytes_close(&content);
  disk->directory.torn |= tears;
  while (world_disk_last_index(disk) >= tail.frames[i].first_index)
    coracle_raft_entry_unref(disk->entries[--disk->entries_n]);
}

/* ---- The disk with the loss ---- */

static struct coracle_raft_configuration members_of(const struct world_disk *disk) {
  struct coracle_raft_configuration members = {0};
  if (disk->snapshot.index > 0) members = disk->snapshot.configuration;
  for (size_t i = 0; i < disk->entries_n; i++)
    if (disk->entries[i]->type == CORACLE_RAFT_CONFIGURATION)
      (void)!coracle_raft_configuration_decode(disk->entries[i]->data, disk->entries[i]->bytes, &members);
  return members;
}

static bool is_sole_voter(const struct world_disk *disk) {
  const struct coracle_raft_configuration members = members_of(disk);
  const struct coracle_raft_member *self = coracle_raft_configuration_find(&members, disk->id);
  return self != NULL && self->voter && coracle_raft_configuration_voters(&members) == 1;
}

/* Returns true if the log shows a sole voter, and no sign that others are to come. */
static bool seems_alone(const struct world_disk *disk) {
  const struct coracle_raft_configuration members = members_of(disk);
  for (uint32_t i = 0; i < members.members_n; i++) {
    const struct coracle_raft_member *member = &members.members[i];
    const bool may_get_vote = member->id != disk->id && !join_member_is_standby(member);
    if (may_get_vote || join_member_waits(member) || join_member_size(member) > 1) return false;
  }
  return is_sole_voter(disk);
}

/* Gives the copy the disk's commit file, durably. False: that file does not name the entry. */
static bool keep_commit_file(const struct world_disk *disk, struct world_disk *copy, uint64_t index) {
  struct bytes content = {0};
  bool names_it = false;
  if (fake_files_content(disk->directory.files, "commit", &content) &&
      content.n >= STAMP_BYTES + sizeof index) {
    struct reader r = reader_of(content.data + STAMP_BYTES, sizeof index);
    names_it = get_u64(&r) == index;
  }
  if (names_it) fake_files_put(copy->directory.files, "commit", content.data, content.n);
  bytes_close(&content);
  return names_it;
}

struct world_disk *world_copy_with_loss(struct world *w, int node, struct world_disk *older) {
  const struct world_disk *disk = &w->processes[node].disk;
  const uint64_t last = world_disk_last_index(disk);
  const struct coracle_raft_position lost = {.term = world_disk_term_at(disk, last), .index = last};
  struct world_disk *copy = older != NULL ? older : world_copy_disk(w, node);
  if (copy == NULL) return NULL;
  if (older == NULL) lose_frames(w, copy);
  copy->acknowledged = lost;

  /* The guarantees exclude a vote in a later term that is lost too, and a node that seems to be alone. A
   * node that really is the only voter would wait for `coracle recover`. */
  const bool is_same_node = copy->id == disk->id && cluster_id_equal(copy->cluster, disk->cluster);
  const bool loses_later_vote = older != NULL && disk->term > lost.term;
  const bool is_alone = seems_alone(copy) || (is_sole_voter(copy) && is_sole_voter(disk));
  if (!is_same_node || loses_later_vote || is_alone || !world_lacks_acknowledged(copy) ||
      !keep_commit_file(disk, copy, last)) {
    world_free_copy(copy);
    return NULL;
  }
  if (copy->term < lost.term) {
    copy->term = lost.term;
    copy->voted_for = 0;
  }
  copy->directory.was_harmed = true;
  world_trace(w, node, "its disk loses entries up to %" PRIu64 ", and keeps its commit file", last);
  return copy;
}
