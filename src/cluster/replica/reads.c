/* Reads that wait: for an index from the leader, for the store to have applied it, or for a revision. */
#include "replica/internal.h"

#include <assert.h>

static struct replica_read *read_of(struct list_link *link) {
  return CONTAINER_OF(link, struct replica_read, link);
}

void reads_init(struct replica *r) {
  struct reads *reads = &r->reads;
  *reads = (struct reads){.deadline_min_ms = UINT64_MAX};
  list_init(&reads->unasked);
  list_init(&reads->asked);
  list_init(&reads->index.list);
  list_init(&reads->revision.list);
  list_init(&reads->done);
  reads->index.index_min = reads->revision.index_min = UINT64_MAX;
}

/* ---- From one list to the next ---- */

static void finish(struct reads *reads, struct replica_read *read, enum replica_verdict verdict) {
  if (list_is_linked(&read->link)) list_remove(&read->link);
  read->verdict = verdict;
  read->is_done = true;
  reads->waiting--;
  list_append(&reads->done, &read->link);
}

static void wait_until(struct reads_until *until, struct replica_read *read, uint64_t index) {
  read->index = index;
  if (index < until->index_min) until->index_min = index;
  list_append(&until->list, &read->link);
}

/* The read needs no more from the leader. It may still lack its min_revision, or a store: an emptied store
 * applies nothing, so the next index comes with the snapshot. */
static void wait_for_revision(struct replica *r, struct replica_read *read) {
  if (read->min_revision > r->applied)
    wait_until(&r->reads.revision, read, read->min_revision);
  else if (r->is_emptied)
    wait_until(&r->reads.revision, read, r->applied + 1);
  else
    finish(&r->reads, read, REPLICA_READABLE);
}

void reads_store_emptied(struct replica *r) {
  struct reads *reads = &r->reads;
  struct list_link *next;
  assert(r->is_emptied);
  for (struct list_link *at = list_first(&reads->done); at != NULL; at = next) {
    struct replica_read *read = read_of(at);
    next = list_next(&reads->done, at);
    if (read->verdict != REPLICA_READABLE) continue;
    list_remove(at);
    read->is_done = false;
    reads->waiting++;
    if (read->deadline_ms < reads->deadline_min_ms) reads->deadline_min_ms = read->deadline_ms;
    wait_for_revision(r, read);
  }
}

void replica_read(struct replica *r, struct replica_read *read) {
  struct reads *reads = &r->reads;
  assert(!list_is_linked(&read->link) && !read->is_done);
  reads->waiting++;
  if (reads->waiting > REPLICA_READS_MAX) {
    finish(reads, read, REPLICA_BUSY);
    return;
  }
  if (read->deadline_ms < reads->deadline_min_ms) reads->deadline_min_ms = read->deadline_ms;
  if (read->linearizable)
    list_append(&reads->unasked, &read->link);
  else
    wait_for_revision(r, read);
}

void replica_cancel_read(struct replica *r, struct replica_read *read) {
  assert(list_is_linked(&read->link));
  list_remove(&read->link);
  if (!read->is_done) r->reads.waiting--;
}

/* ---- Asking for the index ---- */

bool replica_has_reads(const struct replica *r, uint64_t now_ms) {
  return !list_is_empty(&r->reads.unasked) && now_ms >= r->reads.retry_ms;
}

void replica_flush_reads(struct replica *r, uint64_t now_ms, const struct coracle_raft_effects **effects) {
  *effects = NULL;
  if (!replica_has_reads(r, now_ms)) return;
  const uint64_t number = r->reads.number + 1;
  const struct coracle_raft_event event = {.type = CORACLE_RAFT_READ, .now_ms = now_ms, .read = number};
  if (replica_core_step(r, &event) != 0) {
    reads_refused(r, now_ms);
    return;
  }
  reads_asked(r, number);
  replica_carry_out(r);
  *effects = &r->effects;
}

void reads_asked(struct replica *r, uint64_t number) {
  struct reads *reads = &r->reads;
  assert(number == reads->number + 1);
  reads->number = number;
  for (struct list_link *link; (link = list_first(&reads->unasked)) != NULL;) {
    list_remove(link);
    read_of(link)->number = number;
    list_append(&reads->asked, link);
  }
}

void reads_refused(struct replica *r, uint64_t now_ms) {
  enum { RETRY_MS = 10 }; /* until a leader is known again */
  r->reads.retry_ms = now_ms + RETRY_MS;
}

void reads_outcome(struct replica *r, const struct coracle_raft_read *outcome) {
  struct reads *reads = &r->reads;
  struct list_link *next;
  for (struct list_link *at = list_first(&reads->asked); at != NULL; at = next) {
    struct replica_read *read = read_of(at);
    next = list_next(&reads->asked, at);
    if (read->number > outcome->read) break;
    if (read->number < outcome->read) continue;
    list_remove(at);
    if (outcome->failed)
      list_append(&reads->unasked, at);
    else if (outcome->index > r->applied)
      wait_until(&reads->index, read, outcome->index);
    else
      wait_for_revision(r, read);
  }
}

void reads_applied(struct replica *r) {
  struct reads_until *both[] = {&r->reads.index, &r->reads.revision};
  for (size_t i = 0; i < 2; i++) {
    struct reads_until *until = both[i];
    struct list_link *next;
    if (r->applied < until->index_min) continue;
    until->index_min = UINT64_MAX;
    for (struct list_link *at = list_first(&until->list); at != NULL; at = next) {
      struct replica_read *read = read_of(at);
      next = list_next(&until->list, at);
      if (read->index <= r->applied) {
        list_remove(at);
        wait_for_revision(r, read);
      } else if (read->index < until->index_min) {
        until->index_min = read->index;
      }
    }
  }
}

/* ---- The end ---- */

void replica_expire_reads(struct replica *r, uint64_t now_ms) {
  struct reads *reads = &r->reads;
  struct list *waiting[] = {&reads->unasked, &reads->asked, &reads->index.list, &reads->revision.list};
  if (now_ms <= reads->deadline_min_ms) return;
  reads->deadline_min_ms = UINT64_MAX;
  for (size_t i = 0; i < sizeof waiting / sizeof waiting[0]; i++) {
    struct list_link *next;
    for (struct list_link *at = list_first(waiting[i]); at != NULL; at = next) {
      struct replica_read *read = read_of(at);
      next = list_next(waiting[i], at);
      if (read->deadline_ms < now_ms)
        finish(reads, read, REPLICA_TOO_LATE);
      else if (read->deadline_ms < reads->deadline_min_ms)
        reads->deadline_min_ms = read->deadline_ms;
    }
  }
}

void reads_abandon(struct replica *r) {
  struct reads *reads = &r->reads;
  struct list *waiting[] = {&reads->unasked, &reads->asked, &reads->index.list, &reads->revision.list};
  for (size_t i = 0; i < sizeof waiting / sizeof waiting[0]; i++)
    for (struct list_link *link; (link = list_first(waiting[i])) != NULL;)
      finish(reads, read_of(link), REPLICA_NOT_LEADER);
  assert(reads->waiting == 0);
}

uint64_t replica_reads_wakeup_ms(const struct replica *r) {
  const struct reads *reads = &r->reads;
  if (reads->waiting == 0) return UINT64_MAX;
  uint64_t at_ms = reads->deadline_min_ms < UINT64_MAX ? reads->deadline_min_ms + 1 : UINT64_MAX;
  if (!list_is_empty(&reads->unasked) && reads->retry_ms < at_ms) at_ms = reads->retry_ms;
  return at_ms;
}

struct replica_read *reads_take(struct replica *r) {
  struct list_link *link = list_first(&r->reads.done);
  if (link == NULL) return NULL;
  list_remove(link);
  return read_of(link);
}

/* ---- The age of the store ---- */

static void remove_times(struct fresh *f, size_t i, size_t n) {
  f->times_n -= n;
  memmove(f->times + i, f->times + i + n, (f->times_n - i) * sizeof *f->times);
}

void fresh_note(struct fresh *f, uint64_t applied, uint64_t ms, uint64_t commit_index) {
  size_t passed = 0;
  while (passed < f->times_n && f->times[passed].commit_index <= applied) f->ms = f->times[passed++].ms;
  remove_times(f, 0, passed);
  if (ms == 0) return;

  /* A leader counts on answers that are not late yet. When they do not come, the core takes some time back.
   */
  while (f->times_n > 0 && f->times[f->times_n - 1].ms > ms) f->times_n--;
  if (f->ms > ms || commit_index <= applied) f->ms = ms;

  struct fresh_time *last = f->times_n > 0 ? &f->times[f->times_n - 1] : NULL;
  if (ms == f->ms || (last != NULL && ms == last->ms)) return;
  if (last != NULL && commit_index == last->commit_index) {
    last->ms = ms;
    return;
  }
  if (f->times_n == FRESH_TIMES_MAX) {
    /* The time whose neighbours are closest makes room, but never the first, which is applied next. So a
     * store that is ten seconds behind knows its age to about a second. */
    size_t closest = 1;
    uint64_t closest_ms = UINT64_MAX;
    for (size_t i = 1; i + 1 < f->times_n; i++) {
      const uint64_t between_ms = f->times[i + 1].ms - f->times[i - 1].ms;
      if (between_ms >= closest_ms) continue;
      closest = i;
      closest_ms = between_ms;
    }
    remove_times(f, closest, 1);
  }
  f->times[f->times_n++] = (struct fresh_time){ms, commit_index};
}

uint64_t replica_fresh_ms(struct replica *r, const struct coracle_raft_status *status) {
  fresh_note(&r->fresh, r->applied, status->fresh_ms, status->commit_index);
  return r->fresh.ms;
}

bool replica_is_incomplete(const struct replica *r, const struct coracle_raft_status *status,
                           uint64_t *until) {
  *until = r->is_emptied ? r->snapshots.incoming_index : r->restored_index;
  if (r->is_emptied) return true;
  /* Everything that was committed at some time since the start is more than was applied before it. */
  if (r->fresh.ms != 0) return false;
  if (r->restored_index == 0) { /* the node has just joined; but a leader has everything */
    *until = status->leader_commit > r->committed ? status->leader_commit : r->committed;
    return status->role != CORACLE_RAFT_LEADER && (r->applied == 0 || r->applied < *until);
  }
  if (r->restored_to_end) *until = r->committed > r->applied ? r->committed : 0;
  return r->applied < r->restored_index;
}
