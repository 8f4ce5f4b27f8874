/* The replica drives the core: it proposes commands, applies the committed log to the store, and gives each
 * waiting request its result. */
#include "replica/internal.h"

#include "base/array.h"
#include "base/memory.h"
#include "base/node.h"
#include "store/loans.h"
#include "store/search.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { APPLIED_BYTES_PER_TURN = 4 * 1024 * 1024 };

struct replica *replica_new(const struct replica_options *options) {
  enum {
    OPERATIONS_PER_TURN = 512, /* unless an option says otherwise; an entry has up to COMMAND_BATCH_MAX */
  };
  struct replica *r = memory_zalloc(sizeof *r);
  struct coracle_raft_options raft = options->raft;
  r->id = raft.id;
  r->marks.random.state = ~raft.seed; /* another sequence than the core's */
  snapshots_init(r, options);
  evicted_init(r, options);
  const uint64_t trailing_bytes = trailing_bytes_of(r->snapshots.compact_bytes);
  if (raft.trailing_bytes == 0 && trailing_bytes < UINT32_MAX)
    raft.trailing_bytes = (uint32_t)trailing_bytes + 1; /* 0 is no choice */
  r->snapshots.trailing_bytes = raft.trailing_bytes;
  int error = coracle_raft_new(&raft, &r->raft);
  if (error == CORACLE_RAFT_ENOMEM) memory_exhausted();
  if (error != 0) {
    fprintf(stderr, "coracle: cannot initialize Raft: %s\n", coracle_raft_strerror(error));
    abort();
  }
  r->deletions_max = options->deletions_max;
  r->on_applied = options->on_applied;
  r->on_applied_argument = options->on_applied_argument;
  r->limits.log_bytes = r->limits.image_bytes = r->memory.unique_bytes_max = UINT64_MAX;
  r->store = store_new(options->store_key);
  store_limit_deletions(r->store, r->deletions_max);
  r->operations_per_turn =
      options->operations_per_turn != 0 ? options->operations_per_turn : OPERATIONS_PER_TURN;
  r->work_left = r->operations_per_turn;
  r->bytes_left = APPLIED_BYTES_PER_TURN;
  r->queued = QUEUE_OF(struct waiter);
  r->waiting = QUEUE_OF(struct waiter);
  r->pending_growth.entries = QUEUE_OF(uint64_t);
  r->results = QUEUE_OF(struct replica_result);
  r->schemas.logged = r->schemas.queued = QUEUE_OF(struct coracle_raft_entry *);
  pending_init(&r->pending, options->store_key);
  reads_init(r);
  return r;
}

void replica_free(struct replica *r) {
  struct replica_result result;
  if (r == NULL) return;
  reads_abandon(r);
  while (replica_next_result(r, &result)) store_result_close(&result.store);
  for (struct waiter *waiter; (waiter = queue_at(&r->queued, 0)) != NULL; queue_pop(&r->queued))
    coracle_raft_entry_unref(waiter->entry);
  pending_clear(&r->pending);
  schemas_drop_entries(&r->schemas.logged, UINT64_MAX);
  schemas_drop_entries(&r->schemas.queued, UINT64_MAX);
  newest_references_drop(r);
  coracle_raft_free(r->raft);
  snapshots_close(r);
  evicted_close(r);
  store_free(r->store);
  queue_close(&r->queued);
  queue_close(&r->waiting);
  queue_close(&r->pending_growth.entries);
  queue_close(&r->results);
  queue_close(&r->schemas.logged);
  queue_close(&r->schemas.queued);
  bytes_close(&r->marks.saved_list);
  free(r->batch);
  free(r);
}

/* ---- Results ---- */

/* Takes the oldest waiter out of the queue, and queues its result. */
static void answer(struct replica *r, struct queue *waiters, struct replica_result *result) {
  const struct waiter *waiter = queue_at(waiters, 0);
  result->waiter = waiter->tag;
  r->pending_bytes -= waiter->growth_bytes;
  queue_pop(waiters);
  if (result->verdict == REPLICA_APPLIED)
    pending_remove_applied(&r->pending, &result->store);
  else
    pending_clear(&r->pending);
  if (result->waiter == &r->expiry) expiry_answered(r, result->verdict);
  if (result->waiter == &r->expiry || result->waiter == NULL) /* nobody wants the result */
    store_result_close(&result->store);
  else
    *(struct replica_result *)queue_push(&r->results) = *result;
}

void replica_lose_waiting(struct replica *r) {
  while (r->waiting.n > 0) answer(r, &r->waiting, &(struct replica_result){.verdict = REPLICA_UNKNOWN});
}

static void refuse_queued(struct replica *r, enum replica_verdict verdict) {
  r->proposal_order += r->queued.n > 0;
  r->queued_bytes = 0;
  r->protocol.queued = 0;
  r->marks.is_queued = false;
  schemas_drop_entries(&r->schemas.queued, UINT64_MAX);
  for (struct waiter *waiter; (waiter = queue_at(&r->queued, 0)) != NULL;) {
    newest_references_note_entry(r, waiter->entry);
    coracle_raft_entry_unref(waiter->entry);
    answer(r, &r->queued, &(struct replica_result){.verdict = verdict});
  }
}

void replica_refuse(struct replica *r) {
  refuse_queued(r, REPLICA_BUSY);
}

void replica_abandon(struct replica *r) {
  reads_abandon(r);
  replica_lose_waiting(r);
  refuse_queued(r, REPLICA_NOT_LEADER);
}

bool replica_next_result(struct replica *r, struct replica_result *result) {
  const struct replica_result *first = queue_at(&r->results, 0);
  if (first != NULL) {
    *result = *first;
    queue_pop(&r->results);
    return true;
  }
  const struct replica_read *read = reads_take(r);
  if (read == NULL) return false;
  *result = (struct replica_result){.waiter = read->waiter, .verdict = read->verdict};
  return true;
}

/* ---- Proposals ---- */

static void enqueue(struct replica *r, struct coracle_raft_entry *entry, uint64_t growth_bytes, void *tag) {
  entry->index = r->last_index + r->queued.n + 1;
  *(struct waiter *)queue_push(&r->queued) =
      (struct waiter){.tag = tag, .entry = entry, .growth_bytes = growth_bytes};
  r->queued_bytes += entry->bytes;
  r->pending_bytes += growth_bytes;
  schemas_note_entry(&r->schemas.queued, entry);
  newest_references_note_entry(r, entry);
  pending_growth_note_proposal(r, entry);
}

void replica_propose(struct replica *r, struct coracle_raft_entry *entry, uint64_t growth_bytes, void *tag) {
  struct coracle_raft_entry *mark = term_marks_make_due(r);
  if (mark != NULL) enqueue(r, mark, 0, NULL);
  enqueue(r, entry, growth_bytes, tag);
}

struct document_version replica_newest_version(struct replica *r, struct slice collection, struct slice id) {
  for (size_t i = r->pending.commands.n; i < r->waiting.n + r->queued.n; i++) {
    const struct waiter *waiter =
        i < r->waiting.n ? queue_at(&r->waiting, i) : queue_at(&r->queued, i - r->waiting.n);
    pending_add(&r->pending, r->store, waiter->entry);
  }
  return pending_find(&r->pending, r->store, collection, id);
}

/* The log now ends at `last_index`. If the core has appended entries of its own, such as a configuration,
 * they have taken indexes that queued commands expected, and that later ones name as their bases. */
static void follow_end_of_log(struct replica *r, uint64_t last_index) {
  for (size_t i = 0; i < r->queued.n; i++) {
    const struct waiter *waiter = queue_at(&r->queued, i);
    pending_move_entry(waiter->entry, r->last_index + 1, last_index - r->last_index);
  }
  if (r->queued.n > 0) pending_clear(&r->pending);
  r->proposal_order += r->queued.n > 0;
  r->last_index = last_index;
}

uint64_t replica_last_proposal(const struct replica *r) {
  return r->last_index + r->queued.n;
}

struct coracle_raft_entry *replica_entry_or_proposal(const struct replica *r, uint64_t index) {
  if (index <= r->last_index) return coracle_raft_entry_at(r->raft, index);
  const struct waiter *waiter = queue_at(&r->queued, (size_t)(index - r->last_index - 1));
  return waiter != NULL ? waiter->entry : NULL;
}

uint64_t replica_proposal_order(const struct replica *r) {
  return r->proposal_order;
}

uint64_t replica_pending_bytes(const struct replica *r) {
  return r->pending_bytes;
}

uint64_t replica_flush_due_ms(const struct replica *r) {
  enum {
    GATHER_MS = 3,         /* at most, so that several batches are under way where a commit takes long */
    GATHER_BEHIND_MIN = 4, /* requests in the log; fewer cost little, and are answered sooner if none waits */
    GATHER_BYTES_MAX = 64 * 1024, /* a larger batch costs more by its bytes than by its messages */
  };
  if (r->queued.n == 0) return UINT64_MAX;
  const bool gathers = r->flushed_index > r->committed && r->waiting.n >= GATHER_BEHIND_MIN &&
                       r->queued_bytes < GATHER_BYTES_MAX && !r->transfers;
  return gathers ? r->flushed_ms + GATHER_MS : 0;
}

void replica_flush(struct replica *r, uint64_t now_ms, const struct coracle_raft_effects **effects) {
  const size_t n = r->queued.n;
  *effects = NULL;
  if (n == 0) return;
  const bool is_refused = r->transfers && !r->has_last_batch;
  r->has_last_batch = false;
  if (is_refused) {
    refuse_queued(r, REPLICA_BUSY);
    return;
  }
  ARRAY_GROW(r->batch, r->batch_capacity, n);
  for (size_t i = 0; i < n; i++) r->batch[i] = ((struct waiter *)queue_at(&r->queued, i))->entry;

  const struct coracle_raft_event event = {
      .type = CORACLE_RAFT_PROPOSE, .now_ms = now_ms, .propose = {r->batch, n}};
  int error = replica_core_step(r, &event);
  if (error != 0) {
    refuse_queued(r, error == CORACLE_RAFT_ENOTLEADER ? REPLICA_NOT_LEADER : REPLICA_BUSY);
    return;
  }
  r->queued_bytes = 0;
  r->protocol.queued = 0;
  term_marks_on_flushed(r);
  schemas_drop_entries(&r->schemas.queued, UINT64_MAX);
  r->flushed_index = r->batch[n - 1]->index;
  assert(r->flushed_index == r->last_index + n); /* queued commands have named these indexes as bases */
  r->flushed_ms = now_ms;
  for (struct waiter *waiter; (waiter = queue_at(&r->queued, 0)) != NULL; queue_pop(&r->queued)) {
    struct waiter *waits = queue_push(&r->waiting);
    *waits = (struct waiter){.tag = waiter->tag,
                             .entry = waiter->entry,
                             .growth_bytes = waiter->growth_bytes,
                             .index = waiter->entry->index,
                             .term = waiter->entry->term};
  }
  replica_carry_out(r);
  *effects = &r->effects;
}

/* ---- Tokens ---- */

static void note_tokens(struct replica *r) {
  const struct state_hash none = {0};
  if (!state_hash_equal(store_tokens_hash(r->store), none)) r->has_tokens = true;
}

static bool changes_tokens(const struct coracle_raft_entry *entry) {
  struct command command, operation;
  struct command_once once;
  bool has_once;
  if (entry->type != CORACLE_RAFT_COMMAND) return false;
  if (command_decode(entry->data, entry->bytes, &command, &once, &has_once) != 0) return false;
  struct slice left = command.encoded_operations;
  while (command_next(&left, &operation))
    if (collection_is_tokens(operation.collection)) return true;
  return collection_is_tokens(command.collection);
}

bool replica_has_tokens(const struct replica *r) {
  return r->has_tokens;
}

bool replica_knows_tokens(const struct replica *r) {
  if (r->is_emptied) return !r->has_tokens;
  /* Without a leader nobody knows whether the end of the log was committed, and somebody told so. */
  return r->applied >= r->tokens_until || r->fresh.ms != 0;
}

/* ---- Applying the log ---- */

static void spend_work(struct replica *r, size_t operations) {
  r->work_done += operations;
  budget_spend(&r->work_left, operations);
}

/* The entries of a bulk write are committed together, but each is made to fill a turn. Only a node that falls
 * behind applies more than one of them. */
static bool fills_turn(const struct replica *r, size_t entry_work) {
  enum { BACKLOG_ENTRIES_MAX = 32 };
  return entry_work >= COMMAND_BATCH_MAX / 2 && r->committed - r->applied <= BACKLOG_ENTRIES_MAX;
}

/* When all nodes were restarted, a log of a million entries may become committed at once. Applied in one go,
 * it would keep this node from answering for seconds. So a turn applies only a part. */
static void apply_committed(struct replica *r) {
  while (replica_is_behind(r) && r->work_left > 0 && r->bytes_left > 0 && !store_writes_must_wait(r->store)) {
    const struct coracle_raft_entry *entry = coracle_raft_entry_at(r->raft, r->applied + 1);
    const struct waiter *waiter = queue_at(&r->waiting, 0);
    assert(entry != NULL && entry->index == r->applied + 1);
    if (waiter != NULL && waiter->index != entry->index) waiter = NULL;
    assert(waiter == NULL || (waiter->term == entry->term && entry->type == CORACLE_RAFT_COMMAND));
    if (!entry_memory_admit(r, entry)) break;
    spend_work(r, 1);
    budget_spend(&r->bytes_left, entry->bytes);
    if (entry->type == CORACLE_RAFT_COMMAND) {
      struct replica_result result = {.verdict = REPLICA_APPLIED, .index = entry->index};
      const int error = store_apply_in_steps(r->store, entry->index, entry->data, entry->bytes, r->work_left,
                                             &result.store);
      if (error == CORACLE_EBUSY) {
        spend_work(r, store_take_index_work_count(r->store));
        break;
      }
      if (error != 0) {
        /* Another version wrote it. If this node continued without it, it would differ from the others for
         * good. */
        fprintf(stderr,
                "coracle: log entry %llu holds a command that this version of Coracle cannot read. Upgrade "
                "this node.\n",
                (unsigned long long)entry->index);
        _exit(1);
      }
      const size_t more = result.store.operations_n > 1 ? result.store.operations_n - 1 : 0;
      const size_t work = more + store_take_index_work_count(r->store);
      spend_work(r, work);
      if (more > 0 && fills_turn(r, work)) r->bytes_left = 0;
      if (result.store.clock_ms != 0) expiry_follow(r, entry->index, entry->term);
      note_tokens(r);
      if (r->on_applied != NULL) r->on_applied(r->on_applied_argument, entry, &result.store);
      if (waiter != NULL)
        answer(r, &r->waiting, &result);
      else
        store_result_close(&result.store);
    }
    evicted_note_applied(r, entry);
    r->applied++;
    r->expiry.applied_term = entry->term;
    states_note(&r->states, r->applied, r->store);
  }
  schemas_drop_entries(&r->schemas.logged, r->applied);
  reads_applied(r);
}

/* ---- Steps of the core ---- */

int replica_core_step(struct replica *r, const struct coracle_raft_event *event) {
  if (event->now_ms > r->now_ms) r->now_ms = event->now_ms;
  return coracle_raft_step(r->raft, event, &r->effects);
}

/* Whether an entry makes the cluster established: a client's command does, or a configuration of two voters
 * or more. From then on somebody may rely on the cluster, whatever its configuration becomes later. */
static bool establishes(const struct coracle_raft_entry *entry) {
  struct coracle_raft_configuration configuration;
  if (entry->type == CORACLE_RAFT_COMMAND) return true;
  return entry->type == CORACLE_RAFT_CONFIGURATION &&
         coracle_raft_configuration_decode(entry->data, entry->bytes, &configuration) == 0 &&
         coracle_raft_configuration_voters(&configuration) >= 2;
}

/* Follows the log: entries from `truncate_from` on are gone (0: none are), and these were appended. */
static void note_established(struct replica *r, uint64_t truncate_from,
                             struct coracle_raft_entry *const *entries, size_t n) {
  if (truncate_from != 0 && r->established_by >= truncate_from) {
    r->established_by = truncate_from - 1;
    const struct coracle_raft_entry *entry;
    while (r->established_by > coracle_raft_snapshot(r->raft)->index &&
           (entry = coracle_raft_entry_at(r->raft, r->established_by)) != NULL && !establishes(entry))
      r->established_by--;
  }
  for (size_t i = 0; i < n; i++)
    if (establishes(entries[i])) r->established_by = entries[i]->index;
}

bool replica_is_established(const struct replica *r) {
  return r->established_by > 0;
}

/* The node no longer leads. Entries of its term that are not committed may come back with another leader, or
 * not. Committed ones stay, and their requests get the result when they are applied. */
static void lose_uncommitted(struct replica *r) {
  struct queue kept = QUEUE_OF(struct waiter);
  for (struct waiter *waiter; (waiter = queue_at(&r->waiting, 0)) != NULL; queue_pop(&r->waiting)) {
    const struct coracle_raft_entry *entry = coracle_raft_entry_at(r->raft, waiter->index);
    if (waiter->index > r->committed || entry == NULL || entry->term != waiter->term) break;
    *(struct waiter *)queue_push(&kept) = *waiter;
  }
  replica_lose_waiting(r);
  queue_close(&r->waiting);
  r->waiting = kept;
}

/* A restart or a snapshot has changed the log, without appending entries that would show how. */
static void rescan_log(struct replica *r) {
  struct coracle_raft_status status;
  coracle_raft_status(r->raft, 0, &status);
  r->last_index = status.last_index;
  protocol_rescan_log(r);
  schemas_rescan_log(r);
  newest_references_drop(r);
}

/* The store of the core's newest snapshot takes the place of the one that serves. */
static void replace_store(struct replica *r, struct store *store) {
  const struct coracle_raft_snapshot *snapshot = coracle_raft_snapshot(r->raft);
  assert(snapshot->index > r->applied);
  snapshots_replace_store(r, store);
  store_limit_deletions(store, r->deletions_max);
  entry_memory_reset(r);
  r->is_emptied = false;
  r->applied = snapshot->index;
  r->established_by = snapshot->index; /* only an established cluster takes one */
  snapshots_keep(r, snapshot);
  states_note(&r->states, r->applied, store);
  note_tokens(r);
  rescan_log(r);
  r->expiry.applied_term = snapshot->term;
  if (store_clock_ms(store) != 0) expiry_follow(r, snapshot->index, snapshot->term);
}

void replica_carry_out(struct replica *r) {
  const struct coracle_raft_effects *effects = &r->effects;
  const struct coracle_raft_persist *persist = &effects->persist;
  note_established(r, persist->truncate_from, persist->entries, persist->entries_n);
  if (persist->truncate_from != 0) protocol_rescan_log(r);
  for (size_t i = 0; i < persist->entries_n; i++) protocol_note_raise_in_entry(r, persist->entries[i]);
  if (persist->truncate_from != 0)
    schemas_rescan_log(r);
  else
    for (size_t i = 0; i < persist->entries_n; i++)
      schemas_note_entry(&r->schemas.logged, persist->entries[i]);
  if (persist->truncate_from != 0) newest_references_drop(r);
  for (size_t i = 0; i < persist->entries_n; i++) newest_references_note_entry(r, persist->entries[i]);
  r->committed = effects->commit_index;
  if (effects->role_changed) {
    struct coracle_raft_status status;
    coracle_raft_status(r->raft, 0, &status);
    r->flushed_index = 0;
    r->proposal_order++;
    r->expiry.leads_term = status.role == CORACLE_RAFT_LEADER ? status.term : 0;
    if (status.role != CORACLE_RAFT_LEADER) lose_uncommitted(r);
    /* A queued command may name an entry as its base whose index another leader gives to another write. */
    refuse_queued(r, REPLICA_NOT_LEADER);
  }
  if (persist->entries_n > 0) follow_end_of_log(r, persist->entries[persist->entries_n - 1]->index);

  /* The image comes before all that is committed after it. Entries that it passes over were committed when
   * this node led, and it does not say with which outcome. */
  struct store *store = persist->chunk.snapshot != NULL ? snapshots_receive(r, persist) : NULL;
  if (store != NULL) {
    replica_lose_waiting(r);
    replace_store(r, store);
  }
  for (size_t i = 0; i < effects->chunk_requests_n; i++)
    *(struct coracle_raft_chunk_request *)queue_push(&r->snapshots.requests) = effects->chunk_requests[i];
  evicted_take_requests(r);
  apply_committed(r);
  for (size_t i = 0; i < effects->reads_n; i++) reads_outcome(r, &effects->reads[i]);
  expiry_watch(r);
}

int replica_step(struct replica *r, const struct coracle_raft_event *event,
                 const struct coracle_raft_effects **effects) {
  int error = replica_core_step(r, event);
  if (error != 0) return error;
  if (event->type == CORACLE_RAFT_LINK_UP || event->type == CORACLE_RAFT_LINK_UP_CHECKED)
    replica_want_count(r); /* only a leader acts on it */
  replica_carry_out(r);
  if (event->type == CORACLE_RAFT_RECEIVE && event->message->type == CORACLE_RAFT_SNAPSHOT &&
      event->message->snapshot.n == 0)
    snapshots_heed_offer(r, event->message);
  *effects = &r->effects;
  return 0;
}

int replica_restore(struct replica *r, const struct coracle_raft_restored *restored,
                    const struct replica_image *image, uint64_t now_ms,
                    const struct coracle_raft_effects **effects) {
  const struct coracle_raft_event event = {
      .type = CORACLE_RAFT_START, .now_ms = now_ms, .start = {.restored = restored}};
  struct coracle_raft_entry *const *entries = restored->entries;
  const size_t n = restored->entries_n;
  int error = replica_core_step(r, &event);
  if (error != 0) return error;

  if (restored->snapshot != NULL) {
    const uint64_t end = restored->snapshot->index;
    replace_store(r, snapshots_restore(r, restored->snapshot, image));
    /* The store learns what was deleted before the image, as far as the log goes back. If the entries end
     * before the snapshot, there is a gap, and the core keeps none of them. */
    if (n > 0 && entries[0]->index <= end && entries[n - 1]->index >= end) {
      store_restart_deletion_history(r->store, entries[0]->index - 1);
      for (size_t i = 0; i < n && entries[i]->index <= end; i++)
        if (entries[i]->type == CORACLE_RAFT_COMMAND)
          store_record_past_deletions(r->store, entries[i]->index, entries[i]->data, entries[i]->bytes);
    }
  }
  note_established(r, 0, entries, n);
  if (restored->snapshot == NULL) rescan_log(r); /* otherwise replace_store() has done it */

  const uint64_t last = n > 0 ? entries[n - 1]->index : r->applied;
  r->restored_to_end = restored->commit_index == 0 && last > r->applied;
  r->restored_index = r->restored_to_end ? last : r->applied;
  if (restored->commit_index > r->restored_index) r->restored_index = restored->commit_index;
  for (size_t i = 0; i < n; i++) {
    if (!changes_tokens(entries[i])) continue;
    r->has_tokens = true; /* also where they were removed since: followers may get these entries */
    if (entries[i]->index > r->applied) r->tokens_until = entries[i]->index;
  }
  replica_carry_out(r);
  *effects = &r->effects;
  return 0;
}

/* ---- Turns ---- */

/* Only applied entries count here, so that a node with a snapshot knows without the log that its cluster is
 * established. */
static bool may_have_snapshot(const struct replica *r) {
  return store_revision(r->store) > 0 || (r->established_by > 0 && r->established_by <= r->applied);
}

/* Dropped documents get half of the turn before anything is applied, so that they go as fast as new ones can
 * come. They get all of it when no memory is left. */
static void free_dropped(struct replica *r) {
  if (!store_is_busy(r->store)) return;
  const size_t documents = r->limits.image_bytes == 0 ? r->work_left : (r->work_left + 1) / 2;
  store_step(r->store, documents);
  spend_work(r, documents);
}

void replica_begin_turn(struct replica *r) {
  r->work_done = 0;
  r->work_left = r->operations_per_turn;
  r->bytes_left = APPLIED_BYTES_PER_TURN;
  r->snapshots.turn_received = r->evicted.turn_loaded = 0;
  if (may_have_snapshot(r)) evicted_begin_turn(r); /* it may have to replace entries that cannot be loaded */
  free_dropped(r);
  spend_work(r, defragment_step(r, r->work_left / 2));
  apply_committed(r);
  snapshots_make_room(r);
  /* A start applies its own log first. An index that came early would get those documents one by one. */
  if (r->applied >= r->restored_index || !replica_is_behind(r) || store_writes_must_wait(r->store)) {
    /* Adding long arrays under a view copies leaves faster than those of ended views are freed. */
    if (r->snapshots.retired_views.n == 0 || !store_limits_copies(r->store))
      spend_work(r, store_build_indexes_step(r->store, (r->work_left + 1) / 2));
    spend_work(r, store_search_step(r->store, (r->work_left + 1) / 2));
  }
  snapshots_tidy(r);
  if (r->is_emptied) return; /* there is no image of that */
  if (may_have_snapshot(r) && snapshots_are_due(r)) snapshots_take(r);
}

size_t replica_turn_units(const struct replica *r) {
  enum {
    OPERATION_UNITS = 192, /* to apply one, to release a document of a dropped collection, or to index one */
    IMAGE_BYTE_UNITS = 2,  /* of an image that came in, and became documents */
    LOADED_UNITS = 16,     /* for an entry that came back from the disk */
  };
  return OPERATION_UNITS * r->work_done + IMAGE_BYTE_UNITS * r->snapshots.turn_received +
         LOADED_UNITS * r->evicted.turn_loaded;
}

bool replica_is_behind(const struct replica *r) {
  return !r->is_emptied && r->applied < r->committed && r->memory.shortage == SHORTAGE_NONE;
}

/* ---- Handing leadership on ---- */

void replica_transfer(struct replica *r, uint64_t peer) {
  r->has_last_batch = r->queued.n > 0 && (r->has_last_batch || !r->transfers);
  r->transfers = true;
  r->transfer_to = peer;
}

bool replica_begins_transfer(const struct replica *r) {
  return r->transfers;
}

bool replica_hands_on(const struct replica *r, const struct coracle_raft_status *status) {
  return r->transfers || status->transferring_to != 0;
}

void replica_give_up_transfer(struct replica *r) {
  r->transfers = false;
}

bool replica_has_transfer(const struct replica *r) {
  return r->transfers && r->waiting.n == 0;
}

void replica_flush_transfer(struct replica *r, uint64_t successor, uint64_t now_ms,
                            const struct coracle_raft_effects **effects) {
  *effects = NULL;
  if (!replica_has_transfer(r)) return;
  r->transfers = false;
  const struct coracle_raft_event event = {.type = CORACLE_RAFT_TRANSFER,
                                           .now_ms = now_ms,
                                           .peer = r->transfer_to != 0 ? r->transfer_to : successor};
  if (replica_core_step(r, &event) != 0) return;
  replica_carry_out(r);
  *effects = &r->effects;
}

/* ---- States, compared ---- */

static struct replica_state *place_of(struct replica_state *states, uint64_t index) {
  return &states[index / REPLICA_STATE_EVERY % STATES_KEPT];
}

/* Only the first difference is noted: that is the one to examine. */
static void compare(struct states *s, const struct replica_state *here, const struct replica_state *there) {
  if (here->index != there->index || here->index == 0 || s->differs_at != 0) return;
  if (!state_hash_equal(here->hash, there->hash))
    s->differs_at = here->index;
  else if (here->index > s->agrees_at)
    s->agrees_at = here->index;
}

void states_note(struct states *s, uint64_t index, const struct store *store) {
  s->latest = (struct replica_state){index, store_state_hash(store)};
  compare(s, &s->latest, &s->latest_expected);
  if (index == 0 || index % REPLICA_STATE_EVERY != 0) return;
  *place_of(s->noted, index) = s->latest;
  s->newest = index;
  compare(s, &s->latest, place_of(s->expected, index));
}

void states_expect(struct states *s, const struct replica_state *state) {
  if (state->index == 0 || state->index % REPLICA_STATE_EVERY != 0) {
    if (state->index <= s->latest_expected.index) return;
    s->latest_expected = *state;
    compare(s, &s->latest, state);
  } else if (place_of(s->expected, state->index)->index <= state->index) {
    *place_of(s->expected, state->index) = *state;
    compare(s, place_of(s->noted, state->index), state);
  }
}

bool states_after(const struct states *s, uint64_t index, struct replica_state *state) {
  const uint64_t kept = (uint64_t)REPLICA_STATE_EVERY * STATES_KEPT;
  uint64_t at = index / REPLICA_STATE_EVERY * REPLICA_STATE_EVERY + REPLICA_STATE_EVERY;
  if (s->newest >= kept && at <= s->newest - kept) at = s->newest - kept + REPLICA_STATE_EVERY;
  for (; at <= s->newest; at += REPLICA_STATE_EVERY) {
    *state = s->noted[at / REPLICA_STATE_EVERY % STATES_KEPT];
    if (state->index == at) return true; /* an image that was installed leaves some out */
  }
  return false;
}

const struct states *replica_states(const struct replica *r) {
  return &r->states;
}

void replica_expect_state(struct replica *r, const struct replica_state *state) {
  states_expect(&r->states, state);
}

void replica_forget_expected_states(struct replica *r) {
  memset(r->states.expected, 0, sizeof r->states.expected);
  r->states.latest_expected = (struct replica_state){0};
  r->states.differs_at = 0;
}

/* ---- For other modules ---- */

const struct store *replica_store(const struct replica *r) {
  return r->store;
}

struct coracle_raft *replica_raft(const struct replica *r) {
  return r->raft;
}

uint64_t replica_applied(const struct replica *r) {
  return r->applied;
}

uint64_t replica_committed(const struct replica *r, uint64_t *term) {
  const uint64_t in_log = coracle_raft_term_at(r->raft, r->committed);
  const struct coracle_raft_snapshot *snapshot = coracle_raft_snapshot(r->raft);
  *term = in_log != 0 ? in_log : snapshot->term;
  return in_log != 0 || snapshot->index == r->committed ? r->committed : 0;
}

const struct coracle_raft_entry *replica_entry(const struct replica *r, uint64_t index) {
  return index > r->applied ? coracle_raft_entry_at(r->raft, index) : NULL;
}

const struct coracle_raft_entry *replica_applied_entry(const struct replica *r, uint64_t index) {
  if (index > r->applied) return NULL;
  const struct coracle_raft_entry *entry = coracle_raft_entry_at(r->raft, index);
  return entry != NULL ? entry : evicted_entry(r, index);
}

bool replica_give_order(struct replica *r, struct replica_order *order) {
  if (r->order != NULL) return false;
  order->state = ORDER_PENDING;
  r->order = order;
  return true;
}

void replica_take_order_back(struct replica *r, const struct replica_order *order) {
  if (r->order == order) r->order = NULL;
}

struct replica_order *replica_order(const struct replica *r) {
  return r->order != NULL && r->order->state == ORDER_PENDING ? r->order : NULL;
}
