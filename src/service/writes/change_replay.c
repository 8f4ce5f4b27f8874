/* Finds the documents that earlier attempts of a change by filter (change.h) have written, for a response
 * that lists them. A worker that takes ten jobs off a queue would otherwise lose them with its response.
 *
 * The progress in each log entry names the entry before it, so this walks back from the last one. The rules
 * of api/replayed_writes.h apply. The log does not say which writes of a batch have lost a race. If any has,
 * the store must vouch for all the others. */
#include "writes/change.h"

#include <assert.h>

struct logged_document {
  struct store_record *record; /* a reference */
  bool is_confirmed;           /* the store shows that its write has taken effect */
};

static bool store_confirms(const struct exchange *x, uint64_t revision, const struct replayed_write *write) {
  if (!write->is_delete) return write->record != NULL;
  return deletions_contain(store_deletions(replica_store(x->replica)), revision, write->collection,
                           write->id);
}

/* Adds the entry's documents, the last one first. Returns false if one of them cannot be shown. */
static bool take_entry(const struct exchange *x, struct change_job *c, const struct command *entry,
                       size_t *budget) {
  enum { OPERATION_UNITS = 512, COPIED_PER_UNIT = 16 };
  const size_t counted_n = command_progress_of(entry).counted_n;
  const size_t before_n = c->logged.n;
  struct slice left = entry->encoded_operations;

  for (struct command operation; c->logged.n - before_n < counted_n && command_next(&left, &operation);) {
    struct replayed_write write;
    if (!slice_equal(operation.collection, slice_of_bytes(&c->collection))) return false;
    if (!replayed_write_read(x, c->logged_revision, entry, &operation, &write)) return false;

    /* A version that the store no longer has takes new memory. */
    if (write.record == NULL) c->documents_bytes += write.body.n;
    if (c->documents_bytes > job_bytes_max(x) / 2) return false;
    *(struct logged_document *)queue_push(&c->logged) = (struct logged_document){
        replayed_write_to_record(&write), store_confirms(x, c->logged_revision, &write)};
    budget_spend(budget, OPERATION_UNITS + write.body.n / COPIED_PER_UNIT);
  }

  for (size_t low = before_n, high = c->logged.n; low + 1 < high; low++, high--) {
    struct logged_document *a = queue_at(&c->logged, low), *b = queue_at(&c->logged, high - 1);
    const struct logged_document swapped = *a;
    *a = *b;
    *b = swapped;
  }
  return true;
}

/* Lists the documents in the order of the log, if it is certain which writes have taken effect. */
static void list_documents(const struct exchange *x, struct change_job *c) {
  const bool has_lost_races = c->logged.n != c->progress->changed_n;
  size_t confirmed_n = 0;
  for (size_t i = 0; i < c->logged.n; i++)
    confirmed_n += ((const struct logged_document *)queue_at(&c->logged, i))->is_confirmed;

  /* After a restart, the deletions include those that have failed. The count shows that, unless it also lacks
   * others. */
  const bool knows_deletions =
      store_deletions(replica_store(x->replica))->since <= c->progress->revision_before;
  if (has_lost_races && (confirmed_n != c->progress->changed_n || (change_is_delete(c) && !knows_deletions)))
    return;

  for (size_t i = c->logged.n; i-- > 0;) {
    const struct logged_document *logged = queue_at(&c->logged, i);
    if (has_lost_races && !logged->is_confirmed) continue;
    assert(c->documents_n < c->limit);
    c->documents[c->documents_n++] = store_record_ref(logged->record);
  }
}

void change_discard_logged_documents(struct change_job *c) {
  for (struct logged_document *logged; (logged = queue_at(&c->logged, 0)) != NULL; queue_pop(&c->logged))
    store_record_unref(logged->record);
  queue_close(&c->logged);
}

enum api_action change_complete(struct exchange *x, struct change_job *c) {
  const bool lacks_documents = c->documents != NULL && c->documents_n < c->progress->changed_n;
  if (!lacks_documents || !c->key.has_key) return change_begin_response(x, c);

  /* The log has the documents of this attempt too. */
  while (c->documents_n > 0) store_record_unref(c->documents[--c->documents_n]);
  change_close_scan(x->replica, c);
  c->search = replay_search_new(x, NULL);
  c->logged = QUEUE_OF(struct logged_document);
  c->logged_revision = c->key.previous;
  c->phase = PHASE_REPLAYING;
  return API_WORKING;
}

enum api_action change_replay_step(struct exchange *x, struct change_job *c, size_t *budget) {
  struct command entry;
  assert(!c->is_claim && c->logged_revision != 0);
  const enum replay_finding finding = replay_search_entry(c->search, x, c->logged_revision, &entry);
  if (finding == REPLAY_AWAITS_ENTRY) return API_SLEEPING;

  if (finding == REPLAY_HAS_WRITES && entry.progress.n > 0 && take_entry(x, c, &entry, budget)) {
    /* The entries of one batch are neighbours in the log. */
    const struct command_progress step = command_progress_of(&entry);
    c->logged_revision = step.batch_position > 0 ? c->logged_revision - 1 : step.previous;
    if (c->logged_revision != 0) return API_WORKING;
    list_documents(x, c);
  }

  change_discard_logged_documents(c);
  c->documents_bytes = 0; /* the response counts its documents itself */
  return change_begin_response(x, c);
}
