/* An older copy of a disk takes the disk's place: what was written since is lost, votes and acknowledgements
 * among it.
 *
 * What was there is kept beside it until the copy holds as much again. So the checks know what others may
 * still count on, and the newer directory can be put back instead. */
#include "base/memory.h"
#include "world_core.h"

#include <inttypes.h>
#include <stdlib.h>

struct world_disk *world_copy_disk(struct world *w, int node) {
  const struct world_disk *disk = &w->processes[node].disk;
  if (disk->writes.n > 0 || disk->directory.files == NULL || disk->directory.harmed) return NULL;
  struct world_disk *copy = memory_alloc(sizeof *copy);
  world_disk_init(copy);
  copy->id = disk->id;
  memcpy(copy->cluster, disk->cluster, sizeof copy->cluster);
  copy->term = disk->term;
  copy->voted_for = disk->voted_for;
  copy->acknowledged = disk->acknowledged;
  copy->entries = memory_alloc((disk->entries_n + 1) * sizeof copy->entries[0]);
  copy->entries_capacity = disk->entries_n + 1;
  for (size_t i = 0; i < disk->entries_n; i++)
    copy->entries[copy->entries_n++] = coracle_raft_entry_ref(disk->entries[i]);
  copy->snapshot = disk->snapshot;
  bytes_append(&copy->image, disk->image.data, disk->image.n);
  copy->directory.files = fake_files_copy(disk->directory.files, random_next(&w->random));
  copy->directory.torn = disk->directory.torn;
  copy->directory.was_harmed = disk->directory.was_harmed;
  copy->directory.started = disk->directory.started;
  copy->directory.lost_members = disk->directory.lost_members;
  world_trace(w, node, "its disk is copied, in term %" PRIu64 " with a log to %" PRIu64, copy->term,
              world_disk_last_index(copy));
  return copy;
}

void world_free_copy(struct world_disk *copy) {
  if (copy != NULL) world_disk_free(copy);
  free(copy);
}

/* Its process is not running, and begins with that. */
static void take(struct world *w, int node, struct world_disk *disk) {
  struct process *p = &w->processes[node];
  const uint64_t batch = p->disk.batch, started = p->disk.directory.started;
  WORLD_CHECK(w, !world_is_running(w, node));
  p->disk = *disk;
  free(disk);
  p->disk.batch = batch + 1; /* what the disk before was about to do is no news any more */
  p->disk.hangs_until_us = 0;
  directory_heal(&p->disk.directory);
  p->disk.directory.replaced = true;
  if (p->disk.directory.started < started) p->disk.directory.started = started;
  durable_begin(w, node);
}

void world_put_copy_back(struct world *w, int node, struct world_disk *copy) {
  struct process *p = &w->processes[node];
  struct world_disk *former = memory_alloc(sizeof *former);
  WORLD_CHECK(w, p->former == NULL && copy->id == p->disk.id);
  *former = p->disk;
  world_trace(w, node, "an older copy takes the place of its disk: term %" PRIu64 ", log to %" PRIu64,
              copy->term, world_disk_last_index(copy));
  take(w, node, copy);
  p->former = former;
  p->former_counts = true;
  p->former_term = former->term;
  p->copy_knew = p->disk.acknowledged;
}

void world_put_former_back(struct world *w, int node) {
  struct process *p = &w->processes[node];
  struct world_disk *former = p->former, *copy = memory_alloc(sizeof *copy);
  WORLD_CHECK(w, former != NULL);
  world_trace(w, node, "gets the disk again that it had before the copy");
  *copy = p->disk;
  take(w, node, former);
  world_free_copy(copy);
  p->former = NULL;
  world_confine(w, node, -1);
}

void world_install_disk(struct world *w, int node, struct world_disk *copy) {
  struct world_disk former = w->processes[node].disk;
  world_trace(w, node, "gets a copy of a disk: term %" PRIu64 ", log to %" PRIu64, copy->term,
              world_disk_last_index(copy));
  take(w, node, copy);
  world_disk_free(&former);
}

void world_forget_former(struct world *w, int node) {
  world_free_copy(w->processes[node].former);
  w->processes[node].former = NULL;
  world_confine(w, node, -1);
}

void world_confine(struct world *w, int node, int other) {
  w->processes[node].reaches_only = other;
  stream_go_on(w);
}

static struct coracle_raft_position last_of(const struct world_disk *disk) {
  const uint64_t index = world_disk_last_index(disk);
  return (struct coracle_raft_position){world_disk_term_at(disk, index), index};
}

static bool is_as_new(struct coracle_raft_position a, struct coracle_raft_position b) {
  return a.term > b.term || (a.term == b.term && a.index >= b.index);
}

bool world_lacks_acknowledged(const struct world_disk *disk) {
  return !is_as_new(last_of(disk), disk->acknowledged);
}

bool world_is_old_copy(const struct world *w, int node) {
  return w->processes[node].former != NULL;
}

bool world_knows_of_copy(const struct world *w, int node) {
  const struct process *p = &w->processes[node];
  const struct coracle_raft_position *told = &p->disk.acknowledged, *before = &p->copy_knew;
  return p->former == NULL || told->index != before->index || told->term != before->term;
}

void copy_watch(struct world *w, int node) {
  const struct process *p = &w->processes[node];
  if (p->former == NULL || !is_as_new(last_of(&p->disk), last_of(p->former))) return;
  world_trace(w, node, "has on its disk again what the copy lacked");
  world_forget_former(w, node);
}

/* ---- For the checks ---- */

/* The node cannot tell this from an ordinary restart, and the guarantees exclude it
 * (reference/consistency.md, "Copies of machines"). The workload "machines" lets such a second history go on.
 */
bool copy_forks_unknowingly(struct world *w, int node, const struct node_persist *persist) {
  const struct process *p = &w->processes[node];
  if (p->former == NULL || persist->raft == NULL) return false;
  const struct coracle_raft *raft = replica_raft(node_replica(p->node));
  const bool elects_itself = persist->raft->vote_changed && persist->raft->voted_for == p->disk.id &&
                             coracle_raft_configuration_voters(coracle_raft_latest_configuration(raft)) == 1;
  const bool has_heard_leader = world_has_event(w, node, EVENT_STEP_5);
  return elects_itself && !has_heard_leader;
}

static struct process *process_of(struct world *w, uint64_t id) {
  for (int i = 0; i < w->options.nodes; i++)
    if (w->processes[i].disk.id == id) return &w->processes[i];
  return NULL;
}

bool copy_may_take_back(struct world *w, uint64_t id, uint64_t leader_term) {
  struct process *p = process_of(w, id);
  if (p == NULL) return false;
  /* A paused leader may hear of the copy only after its successor has sent the missing entries. */
  if (p->former == NULL) return leader_term <= p->former_term && leader_term < p->disk.term;
  p->former_counts = false;
  return true;
}

const struct world_disk *copy_counted(const struct world *w, const struct world_disk *disk) {
  for (int i = 0; i < w->options.nodes; i++) {
    const struct process *p = &w->processes[i];
    if (&p->disk == disk && p->former != NULL && p->former_counts) return p->former;
  }
  return disk;
}
