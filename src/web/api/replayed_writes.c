#include "api/replayed_writes.h"

#include <assert.h>
#include <stdlib.h>

#include "base/memory.h"
#include "store/creations.h"
#include "watch/watchers.h"

enum {
  LOOKUP_UNITS = 128,  /* the cost of finding one document */
  LOAD_CHECK_MS = 250, /* a replay looks this often whether the disk hangs */
};

struct replay_search {
  struct store_result first;
  uint64_t give_up_ms;       /* the replay waits no longer for its entry */
  struct watchers *watchers; /* not owned */
  struct watcher watcher;
};

struct replay_search *replay_search_new(const struct exchange *x, const struct store_result *first) {
  assert(first == NULL || (first->replayed && first->record == NULL && first->operations == NULL));
  struct replay_search *search = memory_alloc(sizeof *search);
  *search = (struct replay_search){.first = first != NULL ? *first : (struct store_result){0},
                                   .give_up_ms = x->view->now_ms + WAIT_DEFAULT_MS,
                                   .watchers = x->api->watchers,
                                   .watcher.owner = x->waiter};
  return search;
}

void replay_search_free(struct replay_search *search) {
  if (search == NULL) return;
  if (watcher_is_queued(&search->watcher)) watchers_cancel_wait(search->watchers, &search->watcher);
  watchers_unregister(search->watchers, &search->watcher);
  free(search);
}

const struct store_result *replay_search_outcome(const struct replay_search *search) {
  return &search->first;
}

struct store_record *replayed_write_to_record(const struct replayed_write *write) {
  assert(write->body.n > 0);
  /* The record is constant, apart from its count of references. */
  if (write->record != NULL) return store_record_ref((struct store_record *)(uintptr_t)write->record);
  return store_record_of_version(write->collection, write->id, write->body, write->revision,
                                 write->expires_ms);
}

/* ---- The outcome of a put ---- */

/* Sets write->outcome, or returns false if it is unknown. `logged` is NULL without the log entry. */
static bool find_outcome(const struct store_result *first, size_t number, const struct command *logged,
                         struct replayed_write *write) {
  if (write->revision < first->revision) {
    write->outcome = STORE_UNCHANGED;
    return true;
  }
  /* The key of a single write has the outcome itself. */
  if (first->outcome != STORE_DONE) {
    write->outcome = first->outcome;
    return true;
  }
  if (creations_read_note(first->note, number, logged, &write->outcome)) return true;

  /* An older cluster writes no such note. But any condition that has held tells the outcome. */
  if (logged != NULL && logged->condition != COMMAND_ALWAYS) {
    const bool was_absent = logged->condition == COMMAND_CREATE || logged->condition == COMMAND_IF_ABSENT;
    write->outcome = was_absent ? STORE_CREATED : STORE_REPLACED;
    return true;
  }

  /* An unchanged document tells its status too, unless it has come from a snapshot. */
  const struct store_record *record = write->record;
  if (record == NULL || !(record->is_new || record->is_replacement)) return false;
  write->outcome = record->is_new ? STORE_CREATED : STORE_REPLACED;
  return true;
}

/* ---- Expiry ---- */

static bool has_passed(const struct exchange *x, uint64_t deadline_ms) {
  return deadline_ms <= replica_clock_ms(x->replica, x->view->now_ms);
}

static bool is_expired(const struct exchange *x, const struct store_record *record) {
  return record != NULL && record->expires && has_passed(x, store_record_expires_ms(record));
}

/* Sets write->expires_ms for a version that was replaced or deleted since. Returns false if its time to live
 * may be over. `current` may be NULL. */
static bool find_deadline(const struct exchange *x, const struct command *entry, const struct command *put,
                          const struct store_record *current, struct replayed_write *write) {
  if (put->lasts_ms == 0) return true;
  if (put->lasts_ms & COMMAND_LASTS_IF_NEW) {
    /* The put may have kept an earlier deadline, which only the document's current version can still have. */
    if (current == NULL || !current->expires) return false;
    write->expires_ms = store_record_expires_ms(current);
  } else {
    write->expires_ms = entry->clock_ms + put->lasts_ms;
  }
  return !has_passed(x, write->expires_ms);
}

/* ---- The store and the log ---- */

static bool find_in_store(const struct exchange *x, const struct store_result *first,
                          struct replayed_write *writes, size_t n) {
  for (size_t i = 0; i < n; i++) {
    struct replayed_write *write = &writes[i];
    write->outcome = STORE_DELETED;
    if (write->needs_entry) return false;
    if (write->is_delete) continue;
    if (write->id.n == 0) return false;

    write->record = store_get(replica_store(x->replica), write->collection, write->id);
    if (write->record == NULL) return false;
    write->revision = write->record->revision;
    const bool is_kept = write->may_keep && write->revision < first->revision;
    if (write->revision != first->revision && !is_kept) return false;
    if (is_expired(x, write->record) || !find_outcome(first, i, NULL, write)) return false;
    write->body = store_record_body(write->record);
    write->expires_ms = store_record_expires_ms(write->record);
  }
  return true;
}

bool replayed_write_read(const struct exchange *x, uint64_t revision, const struct command *entry,
                         const struct command *logged, struct replayed_write *write) {
  const struct store *store = replica_store(x->replica);
  const bool is_erased = store_forget_revision(store) > revision; /* rule 3 */
  *write = (struct replayed_write){.collection = logged->collection,
                                   .id = logged->id,
                                   .is_delete = logged->type == COMMAND_DELETE,
                                   .revision = revision};

  if (write->is_delete) {
    const uint64_t expires_ms = logged->deleted.expires_ms;
    write->outcome = STORE_DELETED;
    if (logged->deleted.body.n == 0 || is_erased) return false;
    if (expires_ms != 0 && has_passed(x, expires_ms)) return false; /* rule 4 */
    write->body = logged->deleted.body;
    write->revision = logged->revision;
    write->expires_ms = expires_ms;
    return true;
  }

  const struct store_record *current = store_get(store, logged->collection, logged->id);
  write->body = logged->body;
  if (logged->condition == COMMAND_UNCHANGED) write->revision = logged->revision;
  if (current == NULL || current->revision != write->revision)
    return !is_erased && find_deadline(x, entry, logged, current, write); /* rule 4 */
  write->record = current;
  write->expires_ms = store_record_expires_ms(current);
  return !is_expired(x, current); /* rule 4 */
}

static bool find_in_entry(const struct exchange *x, const struct store_result *first,
                          const struct command *entry, struct replayed_write *writes, size_t n) {
  struct slice left = entry->encoded_operations;
  for (size_t i = 0; i < n; i++) { /* rule 2 */
    struct replayed_write *write = &writes[i];
    struct command logged = *entry;
    if (entry->type == COMMAND_TRANSACTION && !command_next(&left, &logged)) return false;

    /* The retry's rights were checked for its own collections. A cascade may have turned the transaction's
     * own put of a child into a delete (references/integrity.h). */
    const bool is_same_write =
        logged.type == COMMAND_DELETE || (logged.type == COMMAND_PUT && !write->is_delete);
    if (!is_same_write || !slice_equal(logged.collection, write->collection)) return false;

    /* The status and the counts of a delete hold without its document. */
    const bool has_version = replayed_write_read(x, first->revision, entry, &logged, write);
    write->actions = left;
    if (!write->is_delete && !(has_version && find_outcome(first, i, &logged, write))) return false;
  }
  return true;
}

enum replay_finding replay_search_entry(struct replay_search *search, const struct exchange *x,
                                        uint64_t revision, struct command *command) {
  const uint64_t now_ms = x->view->now_ms;
  assert(!watcher_is_queued(&search->watcher));

  const struct coracle_raft_entry *entry = replica_applied_entry(x->replica, revision);
  if (entry != NULL) {
    struct command_once once;
    bool has_once;
    const bool is_own = command_decode(entry->data, entry->bytes, command, &once, &has_once) == 0 &&
                        command->origin.kind != ORIGIN_NONE &&
                        slice_is(command->origin.token, x->call->grant->name); /* rule 1 */
    return is_own ? REPLAY_HAS_WRITES : REPLAY_LACKS_WRITES;
  }

  /* Readers get one load at a time, so this replay may have to ask several times. */
  const bool can_load =
      replica_can_load(x->replica, revision) || replica_can_load_from_history(x->replica, revision);
  if (!can_load || now_ms >= search->give_up_ms) return REPLAY_LACKS_WRITES;
  replica_want_entry(x->replica, revision);
  watchers_await_log_load(search->watchers, &search->watcher, now_ms + LOAD_CHECK_MS);
  return REPLAY_AWAITS_ENTRY;
}

enum replay_finding replay_search_step(struct replay_search *search, const struct exchange *x,
                                       struct replayed_write *writes, size_t n) {
  const struct store_result *first = &search->first;
  struct command entry;
  assert(first->replayed);
  x->call->units += n * LOOKUP_UNITS;
  if (find_in_store(x, first, writes, n)) return REPLAY_HAS_WRITES;

  const enum replay_finding finding = replay_search_entry(search, x, first->revision, &entry);
  if (finding != REPLAY_HAS_WRITES) return finding;
  return find_in_entry(x, first, &entry, writes, n) ? REPLAY_HAS_WRITES : REPLAY_LACKS_WRITES;
}
