#include "api/replayed_writes.h"

#include <assert.h>
#include <stdlib.h>

#include "base/hash_table.h"
#include "base/memory.h"
#include "store/creations.h"
#include "watch/watchers.h"

enum {
  LOOKUP_UNITS = 128,  /* the cost of finding one document */
  DELETION_UNITS = 4,  /* the cost of looking at one recent deletion */
  LOAD_CHECK_MS = 250, /* a replay looks this often whether the disk hangs */
};

struct replay_search {
  struct store_result first;
  uint64_t give_up_ms;       /* the replay waits no longer for its entry */
  struct watchers *watchers; /* not owned */
  struct watcher watcher;
};

struct replay_search *replay_search_new(const struct exchange *x, const struct store_result *first) {
  assert(first->replayed && first->record == NULL && first->operations == NULL);
  struct replay_search *search = memory_alloc(sizeof *search);
  *search = (struct replay_search){.first = *first,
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

/* Returns true if the time to live of a replaced or deleted version may be over. `current` may be NULL. */
static bool may_be_outlived(const struct exchange *x, const struct command *entry, const struct command *put,
                            const struct store_record *current) {
  if (put->lasts_ms == 0) return false;
  /* The put may have kept an earlier deadline, which only the document's current version can still have. */
  if (put->lasts_ms & COMMAND_LASTS_IF_NEW) return current == NULL || !current->expires;
  return has_passed(x, entry->clock_ms + put->lasts_ms);
}

static uint64_t hash_of_document(const struct exchange *x, struct slice collection, struct slice id) {
  return (3 * api_keyed_hash(x->api, collection.at, collection.n) + api_keyed_hash(x->api, id.at, id.n)) | 1;
}

/* A later write may have given a document a time to live. Its expiry is then among the recent deletions. */
static bool may_have_expired_later(const struct exchange *x, uint64_t revision,
                                   const struct replayed_write *writes, size_t n) {
  const struct deletions *deletions = store_deletions(replica_store(x->replica));
  struct hash_table changed = {0}; /* the hashes of the documents that come from the log */
  for (size_t i = 0; i < n; i++) {
    if (writes[i].is_delete || writes[i].record != NULL) continue;
    const uint64_t hash = hash_of_document(x, writes[i].collection, writes[i].id);
    hash_table_find_or_add(&changed, hash, HASH_LAYOUT(struct hash_link));
  }
  if (changed.n == 0) return false;

  bool may_have_expired = deletions->since > revision; /* some deletions are forgotten */
  struct deletion deletion;
  for (uint64_t number = deletions_find_first_after(deletions, revision);
       !may_have_expired && deletions_get(deletions, number, &deletion); number++) {
    x->call->units += DELETION_UNITS;
    if (!deletion.may_be_expiry) continue;
    const uint64_t hash = hash_of_document(x, deletion.collection, deletion.id);
    may_have_expired = hash_table_find(&changed, hash, HASH_LAYOUT(struct hash_link)) != NULL;
  }
  hash_table_close(&changed);
  return may_have_expired;
}

/* ---- The store and the log ---- */

static bool find_in_store(const struct exchange *x, const struct store_result *first,
                          struct replayed_write *writes, size_t n) {
  for (size_t i = 0; i < n; i++) {
    struct replayed_write *write = &writes[i];
    write->outcome = STORE_DELETED;
    if (write->is_delete) continue;
    if (write->id.n == 0) return false;

    write->record = store_get(replica_store(x->replica), write->collection, write->id);
    if (write->record == NULL) return false;
    write->revision = write->record->revision;
    const bool is_kept = write->may_keep && write->revision < first->revision;
    if (write->revision != first->revision && !is_kept) return false;
    if (is_expired(x, write->record) || !find_outcome(first, i, NULL, write)) return false;
    write->body = store_record_body(write->record);
  }
  return true;
}

static bool find_in_entry(const struct exchange *x, const struct store_result *first,
                          const struct coracle_raft_entry *entry, struct replayed_write *writes, size_t n) {
  struct command command;
  struct command_once once;
  bool has_once;
  if (command_decode(entry->data, entry->bytes, &command, &once, &has_once) != 0) return false;
  if (command.origin.kind == ORIGIN_NONE || !slice_is(command.origin.token, x->call->grant->name))
    return false; /* rule 1 */

  struct slice left = command.encoded_operations;
  for (size_t i = 0; i < n; i++) { /* rule 2 */
    struct replayed_write *write = &writes[i];
    struct command logged = command;
    if (command.type == COMMAND_TRANSACTION && !command_next(&left, &logged)) return false;
    /* The retry's rights were checked for its own collections. */
    const bool is_same_write = slice_equal(logged.collection, write->collection) &&
                               logged.type == (write->is_delete ? COMMAND_DELETE : COMMAND_PUT);
    if (!is_same_write) return false;
    write->id = logged.id;
    write->body = logged.body;
    write->revision = logged.condition == COMMAND_UNCHANGED ? logged.revision : first->revision;
    write->outcome = STORE_DELETED;
    if (write->is_delete) continue;

    const struct store_record *current = store_get(replica_store(x->replica), logged.collection, logged.id);
    const bool is_unchanged = current != NULL && current->revision == write->revision;
    write->record = is_unchanged ? current : NULL;
    if (!is_unchanged && store_forget_revision(replica_store(x->replica)) > first->revision)
      return false; /* rule 3 */
    if (is_expired(x, current) || (!is_unchanged && may_be_outlived(x, &command, &logged, current)))
      return false; /* rule 4 */
    if (!find_outcome(first, i, &logged, write)) return false;
  }
  return !may_have_expired_later(x, first->revision, writes, n);
}

enum replay_finding replay_search_step(struct replay_search *search, const struct exchange *x,
                                       struct replayed_write *writes, size_t n) {
  const struct store_result *first = &search->first;
  const uint64_t now_ms = x->view->now_ms;
  assert(!watcher_is_queued(&search->watcher));
  x->call->units += n * LOOKUP_UNITS;
  if (find_in_store(x, first, writes, n)) return REPLAY_HAS_WRITES;

  const struct coracle_raft_entry *entry = replica_applied_entry(x->replica, first->revision);
  if (entry != NULL)
    return find_in_entry(x, first, entry, writes, n) ? REPLAY_HAS_WRITES : REPLAY_LACKS_WRITES;

  /* Readers get one load at a time, so this replay may have to ask several times. */
  if (!replica_can_load(x->replica, first->revision) || now_ms >= search->give_up_ms)
    return REPLAY_LACKS_WRITES;
  replica_want_entry(x->replica, first->revision);
  watchers_await_log_load(search->watchers, &search->watcher, now_ms + LOAD_CHECK_MS);
  return REPLAY_AWAITS_ENTRY;
}
