/* Applied entries leave the memory, and come back from the disk.
 *
 * The store has the result of an applied entry. Only followers and readers of changes that are behind still
 * need the entry itself, and they are seldom far behind. So the core keeps the newest, and evicts the others.
 *
 * Requests for evicted entries wait in one queue. Storage loads a run of entries for the oldest request, one
 * load at a time. The last few loads are kept for a moment: a follower takes each in several appends, and
 * readers that lost their node together come back at about the same place.
 *
 * Entries that cannot be loaded cost time, and nothing else. A follower gets a snapshot in their place, and a
 * reader walks over the documents (watch/tail.h).
 *
 * The replay of a write may ask for an entry that a snapshot has replaced. Storage then looks in the history.
 * That may also hold an uncommitted entry of the same index, so the marks of terms say which is meant. */
#include "replica/internal.h"

#include "base/memory.h"

#include <stdlib.h>

enum {
  RESIDENT_BYTES = 2 * 1024 * 1024,
  LOAD_BYTES_MAX = 512 * 1024, /* as much as may be on its way to a follower */
  LOAD_KEPT_MS = 1000,         /* after the last load, until all are released */
  KEEP_PERIOD_MS = 1000,       /* replica_keep_entries_after() holds for one to two such periods */
  LOAD_HANGS_MS = 1000,        /* readers wait no longer for the disk */
};

void evicted_init(struct replica *r, const struct replica_options *options) {
  const uint64_t resident_bytes = options->resident_bytes != 0 ? options->resident_bytes : RESIDENT_BYTES;
  r->evicted = (struct evicted){.resident_bytes = options->durable ? resident_bytes : UINT64_MAX,
                                .requests = QUEUE_OF(struct coracle_raft_entry_request),
                                .keep_after = UINT64_MAX,
                                .kept_after = UINT64_MAX};
}

static void loaded_close(struct loaded *loaded) {
  for (size_t i = 0; i < loaded->n; i++) coracle_raft_entry_unref(loaded->entries[i]);
  free(loaded->entries);
  *loaded = (struct loaded){0};
}

void evicted_close(struct replica *r) {
  for (size_t i = 0; i < LOADS_KEPT; i++) loaded_close(&r->evicted.loads[i]);
  queue_close(&r->evicted.requests);
}

void replica_keep_entries_after(struct replica *r, uint64_t index) {
  r->evicted.keep_after = smaller_of(r->evicted.keep_after, index);
}

/* The entries of the last turn stay until now, so everything in that turn has found them in memory. */
void evicted_begin_turn(struct replica *r) {
  struct evicted *e = &r->evicted;
  if (r->now_ms >= e->keep_since_ms + KEEP_PERIOD_MS) {
    e->kept_after = e->keep_after;
    e->keep_after = UINT64_MAX;
    e->keep_since_ms = r->now_ms;
  }
  const uint64_t needed_after = smaller_of(e->keep_after, e->kept_after);
  coracle_raft_evict(r->raft, smaller_of(r->applied, needed_after), e->resident_bytes);
  if (e->requests.n > 0 || r->now_ms < e->moved_ms + LOAD_KEPT_MS) return;
  for (size_t i = 0; i < LOADS_KEPT; i++) {
    if (e->loads[i].n == 0) continue;
    loaded_close(&e->loads[i]);
    return; /* one in a turn */
  }
}

uint64_t log_memory_bytes(const struct coracle_raft_status *status, uint64_t bytes) {
  enum {
    AROUND_BYTES = 64, /* of an entry: its head, and the pointers to it. That doubles a small one */
    SLOT_SHARE = 16,   /* a slot is up to this part larger than its content */
  };
  return bytes + bytes / SLOT_SHARE + AROUND_BYTES * (status->last_index + 1 - status->first_index);
}

uint64_t evicted_bytes(const struct replica *r) {
  struct coracle_raft_status status;
  const uint64_t bytes = coracle_raft_evicted_bytes(r->raft);
  if (bytes == 0) return 0;
  coracle_raft_status(r->raft, 0, &status);
  return log_memory_bytes(&status, bytes);
}

/* ---- Entries that were loaded ---- */

/* The loaded entries from that index on, and their number; NULL: it is in no load. */
static struct coracle_raft_entry **run_from(const struct evicted *e, uint64_t index, size_t *n) {
  for (const struct loaded *loaded = e->loads; loaded < e->loads + LOADS_KEPT; loaded++) {
    if (loaded->n == 0 || index < loaded->entries[0]->index) continue;
    const uint64_t skipped = index - loaded->entries[0]->index;
    if (skipped >= loaded->n) continue;
    *n = loaded->n - (size_t)skipped;
    return loaded->entries + skipped;
  }
  *n = 0;
  return NULL;
}

const struct coracle_raft_entry *evicted_entry(const struct replica *r, uint64_t index) {
  size_t n;
  struct coracle_raft_entry **run = run_from(&r->evicted, index, &n);
  return run != NULL ? run[0] : NULL;
}

/* ---- Requests ---- */

/* Whether only a load can bring that entry, and is worth a try. */
static bool needs_load(const struct replica *r, uint64_t index) {
  return index > r->evicted.unreadable_index && coracle_raft_term_at(r->raft, index) != 0 &&
         evicted_entry(r, index) == NULL;
}

/* The same for an entry that a snapshot has replaced. Its size is unknown, so there must be memory for two
 * copies of the largest. */
static bool needs_history(const struct replica *r, uint64_t index) {
  const bool is_durable = r->evicted.resident_bytes != UINT64_MAX;
  return is_durable && index != r->evicted.missing_index && coracle_raft_term_at(r->raft, index) == 0 &&
         evicted_entry(r, index) == NULL && marks_term_at(store_marks(r->store), index) != 0 &&
         replica_memory_left(r, MEMORY_FOR_ENTRIES) >= UINT64_C(2) * CORACLE_RAFT_ENTRY_BYTES_MAX;
}

/* A follower gets a snapshot in place of an entry that the log no longer has. */
static bool needs_storage(const struct replica *r, const struct coracle_raft_entry_request *request) {
  return needs_load(r, request->index) || (request->peer == 0 && needs_history(r, request->index));
}

/* Returns the term of an applied command, or 0 if it is not known. */
static uint64_t term_of(const struct replica *r, uint64_t index) {
  const uint64_t term = coracle_raft_term_at(r->raft, index);
  return term != 0 ? term : marks_term_at(store_marks(r->store), index);
}

static bool load_hangs(const struct replica *r) {
  return r->evicted.loading_index != 0 && r->now_ms >= r->evicted.moved_ms + LOAD_HANGS_MS;
}

bool replica_can_load(const struct replica *r, uint64_t index) {
  return !load_hangs(r) && index <= r->applied && needs_load(r, index);
}

bool replica_can_load_from_history(const struct replica *r, uint64_t index) {
  return !load_hangs(r) && index <= r->applied && needs_history(r, index);
}

void evicted_take_requests(struct replica *r) {
  const struct coracle_raft_entry_request *requests;
  const size_t n = coracle_raft_entry_requests(r->raft, &requests);
  for (size_t i = 0; i < n; i++)
    *(struct coracle_raft_entry_request *)queue_push(&r->evicted.requests) = requests[i];
}

void replica_want_entry(struct replica *r, uint64_t index) {
  struct evicted *e = &r->evicted;
  if (e->has_reader) return;
  e->has_reader = true;
  *(struct coracle_raft_entry_request *)queue_push(&e->requests) =
      (struct coracle_raft_entry_request){.index = index};
}

bool replica_loads_for_reader(const struct replica *r) {
  return r->evicted.has_reader;
}

/* A load has three copies of an entry for a moment, and the account has paid for one. If the others do not
 * fit, the entries up to the last large one count as unreadable. */
static void skip_large_entries(struct replica *r) {
  struct evicted *e = &r->evicted;
  const struct coracle_raft_entry_request *first = queue_at(&e->requests, 0);
  if (first != NULL && e->loading_index == 0 && first->index <= e->large_index &&
      needs_load(r, first->index) && 2 * e->large_bytes > replica_memory_left(r, MEMORY_FOR_ENTRIES))
    e->unreadable_index = e->large_index;
}

void evicted_note_applied(struct replica *r, const struct coracle_raft_entry *entry) {
  struct evicted *e = &r->evicted;
  if (entry->bytes <= LARGE_ENTRY_BYTES) return;
  if (entry->bytes > e->large_bytes || coracle_raft_term_at(r->raft, e->large_index) == 0)
    e->large_bytes = entry->bytes;
  e->large_index = entry->index;
}

bool evicted_answer(struct replica *r, struct coracle_raft_event *event) {
  struct evicted *e = &r->evicted;
  skip_large_entries(r);
  for (const struct coracle_raft_entry_request *first;
       (first = queue_at(&e->requests, 0)) != NULL && !needs_storage(r, first);) {
    const struct coracle_raft_entry_request request = *first;
    queue_pop(&e->requests);
    if (request.peer == 0) {
      e->has_reader = false;
      continue;
    }
    event->type = CORACLE_RAFT_LOADED;
    event->loaded.peer = request.peer;
    event->loaded.index = request.index;
    event->loaded.entries = run_from(e, request.index, &event->loaded.entries_n);
    return true;
  }
  return false;
}

/* ---- Storage ---- */

bool replica_next_load(struct replica *r, uint64_t now_ms, struct replica_load *load) {
  struct evicted *e = &r->evicted;
  const struct coracle_raft_entry_request *first = queue_at(&e->requests, 0);
  if (first == NULL || e->loading_index != 0 || !needs_storage(r, first)) return false;
  e->loading_index = first->index;
  e->moved_ms = now_ms;
  *load = (struct replica_load){.first = {.term = term_of(r, first->index), .index = first->index},
                                .bytes_max = LOAD_BYTES_MAX};
  return true;
}

void replica_loaded(struct replica *r, struct coracle_raft_entry *const *entries, size_t n, uint64_t now_ms) {
  struct evicted *e = &r->evicted;
  const uint64_t index = e->loading_index;
  if (index == 0) return;
  e->loading_index = 0;
  e->moved_ms = now_ms;
  e->turn_loaded += n;

  /* The disk also has entries that were truncated, or may yet be. */
  while (n > 0 &&
         (entries[n - 1]->index > r->applied || entries[n - 1]->term != term_of(r, entries[n - 1]->index)))
    n--;
  if (n == 0) {
    /* The history may have gaps, so one missing entry says nothing about those before it. */
    if (coracle_raft_term_at(r->raft, index) == 0)
      e->missing_index = index;
    else
      e->unreadable_index = index;
    return;
  }
  struct loaded *loaded = &e->loads[e->oldest];
  e->oldest = (e->oldest + 1) % LOADS_KEPT;
  loaded_close(loaded);
  loaded->entries = memory_alloc(n * sizeof(struct coracle_raft_entry *));
  for (; loaded->n < n; loaded->n++) loaded->entries[loaded->n] = coracle_raft_entry_ref(entries[loaded->n]);
}
