/* What a process has on its disk, and on the way there. Whatever it wants made durable goes there in order,
 * some of it together; when that is done the process is told. A process that ends loses all that was under
 * way but some first part, of which it may never have been told.
 *
 * This is the model, which all that is checked of disks is checked against. The files themselves are
 * world_directory.c's; when a process starts, both must agree. */
#include "base/memory.h"
#include "disk/scrub.h"
#include "world_core.h"

#include <inttypes.h>
#include <stdlib.h>

enum { SLOW_FACTOR = 20, SLOW_ONE_IN = 50, RETRY_US = 200000 };

void world_disk_init(struct world_disk *disk) {
  *disk = (struct world_disk){.writes = QUEUE_OF(struct world_write)};
  directory_init(&disk->directory);
}

/* ---- What is there ---- */

uint64_t world_disk_last_index(const struct world_disk *disk) {
  return disk->entries_n > 0 ? disk->entries[disk->entries_n - 1]->index : disk->snapshot.index;
}

static struct coracle_raft_entry *entry_at(const struct world_disk *disk, uint64_t index) {
  if (disk->entries_n == 0 || index < disk->entries[0]->index || index > world_disk_last_index(disk))
    return NULL;
  return disk->entries[index - disk->entries[0]->index];
}

uint64_t world_disk_term_at(const struct world_disk *disk, uint64_t index) {
  const struct coracle_raft_entry *entry = entry_at(disk, index);
  if (entry != NULL) return entry->term;
  return index == disk->snapshot.index ? disk->snapshot.term : 0;
}

struct coracle_raft_entry *world_entry(const struct world *w, int node, uint64_t index) {
  const struct coracle_raft *raft = replica_raft(node_replica(w->processes[node].node));
  struct coracle_raft_entry *entry = coracle_raft_entry_at(raft, index);
  if (entry != NULL) return entry;
  entry = entry_at(&w->processes[node].disk, index);
  return entry != NULL && entry->term == coracle_raft_term_at(raft, index) ? entry : NULL;
}

struct coracle_raft_entry *world_copy_entry(const struct coracle_raft_entry *entry) {
  struct coracle_raft_entry *copy = coracle_raft_entry_new(entry->type, entry->bytes);
  if (copy == NULL) memory_exhausted();
  copy->index = entry->index;
  copy->term = entry->term;
  memcpy(copy->data, entry->data, entry->bytes);
  return copy;
}

static void cut_from(struct world_disk *disk, uint64_t index) {
  while (disk->entries_n > 0 && world_disk_last_index(disk) >= index)
    coracle_raft_entry_unref(disk->entries[--disk->entries_n]);
}

static void drop_until(struct world_disk *disk, uint64_t index) {
  size_t n = 0;
  while (n < disk->entries_n && disk->entries[n]->index <= index)
    coracle_raft_entry_unref(disk->entries[n++]);
  disk->entries_n -= n;
  if (n > 0) memmove(disk->entries, disk->entries + n, disk->entries_n * sizeof disk->entries[0]);
}

static void clear(struct world_disk *disk) {
  cut_from(disk, 0);
  disk->term = disk->voted_for = 0;
  disk->acknowledged = (struct coracle_raft_position){0};
  disk->snapshot.index = disk->arriving.index = 0;
  disk->image.n = disk->arrived.n = 0;
  memset(disk->cluster, 0, sizeof disk->cluster);
}

static void forget_writes(struct world_disk *disk) {
  for (struct world_write *write; (write = queue_at(&disk->writes, 0)) != NULL; queue_pop(&disk->writes))
    persist_copy_free(write->copy);
  disk->arriving.index = 0;
  disk->arrived.n = 0;
}

void world_disk_wipe(struct world_disk *disk) {
  forget_writes(disk);
  clear(disk);
  disk->id = 0;
  directory_free(&disk->directory);
  directory_init(&disk->directory);
}

/* ---- Writing ---- */

static void append(struct world *w, struct world_disk *disk, struct coracle_raft_entry *entry) {
  WORLD_CHECK(w, entry->index == world_disk_last_index(disk) + 1);
  if (disk->entries_n == disk->entries_capacity) {
    disk->entries_capacity = disk->entries_capacity > 0 ? 2 * disk->entries_capacity : 64;
    disk->entries = memory_realloc(disk->entries, disk->entries_capacity * sizeof disk->entries[0]);
  }
  disk->entries[disk->entries_n++] = world_copy_entry(entry);
}

static void write_chunk(struct world *w, struct world_disk *disk, const struct coracle_raft_persist *raft) {
  if (raft->chunk.offset == 0) {
    disk->arriving = *raft->chunk.snapshot;
    disk->arrived.n = 0;
  }
  WORLD_CHECK(w, raft->chunk.snapshot->index == disk->arriving.index);
  WORLD_CHECK(w, raft->chunk.offset == disk->arrived.n);
  bytes_append(&disk->arrived, raft->chunk.data, raft->chunk.n);
  if (!raft->chunk.installs) return;
  WORLD_CHECK(w, disk->arrived.n == disk->arriving.bytes);
  disk->directory.compacted = true;
  const struct bytes image = disk->image;
  disk->snapshot = disk->arriving;
  disk->image = disk->arrived;
  disk->arrived = image;
  disk->arrived.n = 0;
  disk->arriving.index = 0;
  if (raft->chunk.keep_log)
    drop_until(disk, disk->snapshot.index);
  else
    cut_from(disk, 0);
}

/* Of an image for which there was no room nothing is there. */
static bool is_refused(const struct world_disk *disk, const struct world_write *write) {
  return write->copy->persist.own_image &&
         write->copy->raft.chunk.snapshot->index == disk->directory.refused_image;
}

static void write_identity(struct world_disk *disk, const struct node_persist *persist) {
  clear(disk);
  disk->id = persist->id;
  memcpy(disk->cluster, persist->cluster, sizeof disk->cluster);
}

static void write_vote(struct world *w, int node, const struct coracle_raft_persist *raft) {
  struct world_disk *disk = &w->processes[node].disk;
  durable_vote(w, node, raft->term, raft->voted_for);
  disk->term = raft->term;
  disk->voted_for = raft->voted_for;
}

static bool is_forget(const struct coracle_raft_entry *entry) {
  return entry->type == CORACLE_RAFT_COMMAND && entry->bytes == 1 && entry->data[0] == COMMAND_FORGET;
}

/* Appends the entries of one frame. A forget begins a frame, since it begins a segment. */
static void write_frame(struct world *w, struct world_disk *disk, struct world_write *write, bool is_begun) {
  const struct coracle_raft_persist *raft = &write->copy->raft;
  for (; write->entries_done < raft->entries_n; is_begun = true) {
    if (is_begun && is_forget(raft->entries[write->entries_done])) return;
    append(w, disk, raft->entries[write->entries_done++]);
  }
}

static void write_log(struct world *w, struct world_disk *disk, struct world_write *write) {
  const struct coracle_raft_persist *raft = &write->copy->raft;
  if (raft->truncate_from != 0) cut_from(disk, raft->truncate_from);
  if (raft->chunk.snapshot == NULL) write_frame(w, disk, write, true);
}

/* The parts of a write: identity, term and vote; what the log lacks; entries, which go and come together, and
 * come with an identity; a piece of an image, in between those that go and those that come. */
bool world_disk_write_part(struct world *w, int node) {
  enum { IDENTITY, ACKNOWLEDGED, LOG, IMAGE, ENTRIES };
  struct world_disk *disk = &w->processes[node].disk;
  struct world_write *write = queue_at(&disk->writes, 0);
  if (write == NULL) return false;
  const struct node_persist *persist = &write->copy->persist;
  const struct coracle_raft_persist *raft = &write->copy->raft; /* zero: there is none */
  const bool has_image = raft->chunk.snapshot != NULL;
  switch (write->parts_done++) {
  case IDENTITY:
    if (persist->identity) write_identity(disk, persist);
    if (raft->vote_changed) write_vote(w, node, raft);
    if (persist->identity) write_log(w, disk, write);
    return true;
  case ACKNOWLEDGED:
    if (raft->acknowledged_changed) disk->acknowledged = raft->acknowledged;
    return true;
  case LOG:
    if (!persist->identity) write_log(w, disk, write);
    return true;
  case IMAGE:
    if (has_image && !is_refused(disk, write)) write_chunk(w, disk, raft);
    return true;
  default:
    write_frame(w, disk, write, false);
    if (write->entries_done < raft->entries_n) return true;
    disk->done = persist->sequence;
    persist_copy_free(write->copy);
    queue_pop(&disk->writes);
    return true;
  }
}

void world_disk_forget(struct world *w, int node) {
  struct world_disk *disk = &w->processes[node].disk;
  forget_writes(disk);
  disk->done = 0;
}

static void finish_after(struct world *w, int node, uint64_t us) {
  struct world_event *event = world_schedule(w, EVENT_DISK, us);
  event->node = node;
  event->incarnation = w->processes[node].incarnation;
  event->upto = w->processes[node].disk.batch;
}

/* All that waits goes to the disk together. */
static void begin(struct world *w, int node) {
  struct world_disk *disk = &w->processes[node].disk;
  if (disk->writing_n > 0 || disk->writes.n == 0) return;
  disk->writing_n = disk->writes.n;
  disk->batch++;
  directory_begin_batch(w, node, disk->writing_n);
  uint64_t us = w->options.disk_us / 2 + world_dice(w, w->options.disk_us);
  if (world_dice(w, SLOW_ONE_IN) == 0) us *= SLOW_FACTOR;
  if (disk->hangs_until_us > w->now_us) us += disk->hangs_until_us - w->now_us;
  finish_after(w, node, us);
}

static void set_full(struct world *w, int node, bool full) {
  struct world_disk *disk = &w->processes[node].disk;
  if (disk->full != full) world_trace(w, node, full ? "its disk is full" : "its disk has room");
  disk->full = full;
  if (full) finish_after(w, node, RETRY_US);
}

/* False: not yet, or never. */
static bool write_batch(struct world *w, int node) {
  const enum directory_result result = directory_write(w, node);
  if (result == DIRECTORY_FAILED) process_disk_failed(w, node);
  if (result != DIRECTORY_FULL) return result == DIRECTORY_DONE;
  /* What is not needed any more may be in the way. */
  if (directory_tidy(w, node) == DIRECTORY_FAILED)
    process_disk_failed(w, node);
  else
    set_full(w, node, true);
  return false;
}

void world_disk_tidy(struct world *w, int node) {
  const enum directory_result result = directory_tidy(w, node);
  if (result == DIRECTORY_FAILED)
    process_disk_failed(w, node);
  else
    set_full(w, node, result == DIRECTORY_FULL);
}

void world_disk_is_done(struct world *w, int node, uint64_t batch) {
  struct world_disk *disk = &w->processes[node].disk;
  if (disk->batch != batch) return;
  process_poke(w, node);
  if (disk->writing_n == 0) {
    if (disk->full) world_disk_tidy(w, node);
    return;
  }
  if (disk->ends != ENDS_NOT) {
    (disk->ends == ENDS_KILLED ? world_kill : world_cut_power)(w, node);
    return;
  }
  if (!write_batch(w, node)) return;
  const uint64_t last =
      ((const struct world_write *)queue_at(&disk->writes, disk->writing_n - 1))->copy->persist.sequence;
  trial_begin(w, node);
  while (disk->done < last) {
    WORLD_CHECK(w, world_disk_write_part(w, node));
    trial_compare(w, node);
  }
  trial_end(w, node);
  disk->writing_n = 0;
  world_disk_tidy(w, node);
  if (world_is_running(w, node)) begin(w, node);
}

static void load_after(struct world *w, int node, uint64_t us) {
  struct world_event *event = world_schedule(w, EVENT_LOAD, us);
  event->node = node;
  event->incarnation = w->processes[node].incarnation;
}

void world_heal_disks(struct world *w) {
  for (int i = 0; i < w->options.nodes; i++) {
    w->processes[i].disk.hangs_until_us = 0;
    w->processes[i].disk.ends = ENDS_NOT;
    directory_heal(&w->processes[i].disk.directory);
    if (w->processes[i].disk.writing_n > 0) finish_after(w, i, w->options.disk_us);
    if (w->processes[i].disk.load.first.index != 0) load_after(w, i, w->options.disk_us);

    /* A real node measures its free space regularly, also while it writes nothing. */
    if (w->options.durable && world_is_running(w, i)) {
      w->processes[i].disk.has_news = true;
      process_poke(w, i);
    }
  }
}

void world_disk_persist(struct world *w, int node, const struct node_persist *persist) {
  struct world_disk *disk = &w->processes[node].disk;
  struct world_write *write = queue_push(&disk->writes);
  WORLD_CHECK(w, persist->sequence > disk->done);
  AS_NODE(w, node, write->copy = persist_copy_new(persist->raft)); /* as the batch of a real disk is */
  const struct coracle_raft_persist *raft = write->copy->persist.raft;
  write->copy->persist = *persist;
  write->copy->persist.raft = raft;
  durable_write(w, node, persist);
  begin(w, node);
}

/* ---- Reading back ---- */

void world_disk_load(struct world *w, int node, struct coracle_raft_position first, size_t bytes_max) {
  enum { SHORT_BYTES_MAX = 2000 }; /* real loads are so long that one would bring all of a log here */
  struct world_disk *disk = &w->processes[node].disk;
  WORLD_CHECK(w, disk->load.first.index == 0 && first.index != 0);
  disk->load = (struct world_load){first, smaller_of(bytes_max, 1 + world_dice(w, SHORT_BYTES_MAX)), false};
  uint64_t us = world_dice(w, w->options.disk_us);
  if (disk->hangs_until_us > w->now_us) us += disk->hangs_until_us - w->now_us;
  load_after(w, node, us);
}

/* An entry that the disk has must come back, unless reading fails, and as it was written. */
static void feed_load(struct world *w, int node) {
  struct world_disk *disk = &w->processes[node].disk;
  const struct world_load load = disk->load;
  struct bytes loaded = {0};
  size_t n;
  disk->load = (struct world_load){0};
  const bool has_failed = !directory_load(w, node, load.first, load.bytes_max, &loaded);
  struct coracle_raft_entry **entries;
  AS_NODE(w, node, entries = disk_loaded_entries(slice_of_bytes(&loaded), &n));
  world_trace(w, node, "has loaded %zu entries from %" PRIu64 " on", n, load.first.index);
  const struct coracle_raft_entry *first = entry_at(disk, load.first.index);
  WORLD_CHECK(w, n > 0 || has_failed || first == NULL || first->term != load.first.term);
  for (size_t i = 0; i < n; i++) {
    const struct coracle_raft_entry *entry = entries[i], *written = entry_at(disk, entry->index);
    WORLD_CHECK(w, entry->index == load.first.index + i && entry->term == load.first.term);
    if (written == NULL || written->term != entry->term) continue;
    WORLD_CHECK(w, entry->type == written->type && entry->bytes == written->bytes &&
                       memcmp(entry->data, written->data, entry->bytes) == 0);
  }
  process_step(w, node, (struct node_event){.type = NODE_LOADED, .entries = entries, .n = n});
  for (size_t i = 0; i < n; i++) coracle_raft_entry_unref(entries[i]);
  free(entries);
  bytes_close(&loaded);
}

/* ---- A process begins and ends ---- */

bool world_disk_start(struct world *w, int node) {
  const struct disk_found *found = &w->processes[node].disk.directory.found;
  if (!directory_start(w, node)) return false;
  for (size_t i = 0; i < found->entries_n; i++) { /* the log that it has read is the node's memory */
    struct coracle_raft_entry *entry = found->entries[i];
    AS_NODE(w, node, found->entries[i] = world_copy_entry(entry));
    coracle_raft_entry_unref(entry);
  }
  return true;
}

static void keep_first(struct world_disk *disk, size_t kept) {
  for (size_t i = 0, n = disk->writes.n; i < n; i++) {
    struct world_write write = *(struct world_write *)queue_at(&disk->writes, 0);
    queue_pop(&disk->writes);
    if (i < kept)
      *(struct world_write *)queue_push(&disk->writes) = write;
    else
      persist_copy_free(write.copy);
  }
}

void world_disk_crash(struct world *w, int node, bool power) {
  struct world_disk *disk = &w->processes[node].disk;
  if (!w->options.durable) {
    world_disk_wipe(disk);
    return;
  }
  directory_crash(w, node, power);
  keep_first(disk, disk->writing_n); /* how much of that is there the next start will tell */
  disk->writing_n = 0;
  disk->done = disk->told = 0;
  disk->load = (struct world_load){0};
  disk->full = disk->full_told = disk->has_news = false;
  disk->ends = ENDS_NOT;
}

bool world_disk_is_ready(const struct world_disk *disk) {
  return disk->told < disk->done || disk->full != disk->full_told || disk->load.is_done || disk->has_news;
}

void world_disk_tell_space(struct world *w, int node) {
  struct world_disk *disk = &w->processes[node].disk;
  struct disk_space space = disk_get_space(disk->directory.writer);
  space.free_bytes = fake_files_left(disk->directory.files);
  space.volume_bytes = space.free_bytes + fake_files_used(disk->directory.files);
  node_set_disk_space(w->processes[node].node, &space);
  const struct repair_state repair = disk_repair_state(disk->directory.writer);
  node_set_repair_state(w->processes[node].node, &repair);
  disk->has_news = false;
}

void world_disk_feed(struct world *w, int node) {
  struct world_disk *disk = &w->processes[node].disk;
  if (disk->load.is_done) {
    feed_load(w, node);
    return;
  }
  world_disk_tell_space(w, node);
  if (disk->full != disk->full_told) {
    disk->full_told = disk->full;
    process_step(w, node, (struct node_event){.type = NODE_STORAGE, .full = disk->full});
    return;
  }
  disk->told = disk->done;
  const struct node_event persisted = {.type = NODE_PERSISTED,
                                       .sequence = disk->told,
                                       .image_refused = disk->directory.image_refused,
                                       .forget_remainder = disk->directory.forget_remainder};
  disk->directory.image_refused = false;
  disk->directory.forget_remainder = FORGET_REMAINDER_NONE;
  process_step(w, node, persisted);
}

void world_disk_free(struct world_disk *disk) {
  forget_writes(disk);
  queue_close(&disk->writes);
  clear(disk);
  directory_free(&disk->directory);
  free(disk->entries);
  bytes_close(&disk->image);
  bytes_close(&disk->arrived);
  free(disk->asked.terms);
}
