/* Replays a node's history into a partial store, to rebuild documents and to report their changes. */
#include "offline/internal.h"

#include "base/memory.h"
#include "store/account.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct replay {
  struct past *past;
  const struct past_subject *subject; /* NULL for a whole store */
  uint64_t bodies_after;              /* without a visitor, versions up to this revision are stubs */
  uint64_t other_bytes;               /* memory that the caller holds, which counts towards the limit */
  struct change_reporter reporter;    /* it has no visitor if nobody wants the changes */

  struct store *store;     /* owned */
  struct partial *partial; /* of that store; owned, or NULL */
  uint64_t unreadable;     /* the entry at which reading ahead has failed, or 0 */
  int unreadable_error;    /* the reason */
  struct disk_fault unreadable_fault;
  bool checks_documents; /* an entry up to the replay's end checks a unique index */
  uint64_t applied;      /* the index of the last entry in the store */
  uint64_t reported;     /* the visitor knows the changes up to this revision */
};

static void free_store(struct replay *replay) {
  store_free(replay->store);
  partial_free(replay->partial);
  replay->store = NULL;
  replay->partial = NULL;
  replay->unreadable = 0;
}

static void replay_close(struct replay *replay) {
  free_store(replay);
}

/* ---- What the store holds ---- */

static enum partial_hold wants(void *argument, struct slice collection, struct slice id, uint64_t revision) {
  const struct replay *replay = argument;
  const struct command write = {.type = COMMAND_PUT, .collection = collection, .id = id};
  const struct past_visitor *visitor = replay->reporter.visitor;
  /* A declaration's id is the name of its collection. */
  if (collection_is_hidden(collection) && !collection_is_tokens(collection))
    return past_subject_covers(replay->subject, id) ? HOLD_BODY : HOLD_NOTHING;
  if (!subject_is_target(replay->subject, &write)) return HOLD_NOTHING;
  if (visitor == NULL) return revision > replay->bodies_after ? HOLD_BODY : HOLD_STUB;
  if (replay->subject->id.n > 0) return HOLD_BODY;
  if (!visitor->wants_versions) return HOLD_NOTHING;
  return visitor->selection == NULL || selection_has(visitor->selection, collection, id) ? HOLD_BODY
                                                                                         : HOLD_NOTHING;
}

static uint64_t memory_for_store(const struct replay *replay) {
  const uint64_t limit = replay->past->options.memory_bytes;
  const struct past_visitor *visitor = replay->reporter.visitor;
  return limit - smaller_of(limit, replay->other_bytes + (visitor != NULL ? visitor->held_bytes : 0));
}

static int fail_for_memory(const struct replay *replay, struct disk_fault *fault) {
  disk_fault_set(fault,
                 "rebuilding the documents needs more than %" PRIu64
                 " MiB of memory. Raise --replay-mib if this host can "
                 "spare more, or copy the data directory to a host that can",
                 replay->past->options.memory_bytes >> 20);
  return CORACLE_EFULL;
}

/* ---- Replaying ---- */

static bool wants_only_settings(const struct replay *replay) {
  return replay->reporter.visitor != NULL && replay->reporter.visitor->wants_only_settings;
}

/* Documents decide whether an index becomes unique. No other setting depends on them. */
static bool is_check_of_documents(const struct log_record *entry) {
  const enum command_type type = entry_writes_of(entry).command.type;
  return type == COMMAND_DECLARE_UNIQUE || type == COMMAND_CHECK_UNIQUE;
}

static bool may_skip(const struct replay *replay, const struct log_record *entry) {
  if (!wants_only_settings(replay) || replay->checks_documents) return false;
  assert(replay->subject != NULL); /* so read_ahead() has seen all entries */
  struct entry_writes writes = entry_writes_of(entry);
  struct command write;
  return entry_writes_next(&writes, &write);
}

/* Makes replay->partial for the entries from the snapshot up to `until`, and goes back to the first of them.
 */
static int read_ahead(struct replay *replay, struct snapshot_reader *image, const char *name, uint64_t until,
                      struct disk_fault *fault) {
  struct history *history = replay->past->history;
  struct image_decoder *decoder = image_decoder_new(replay->past->options.key);
  struct store *empty = NULL;
  /* With no memory, the decoder stops at the first documents. It has the unique indexes by then. */
  int error = image != NULL ? state_decode_image(image, name, decoder, 0, &empty, fault) : 0;
  if (error == CORACLE_EFULL) error = 0;
  if (error == 0)
    replay->partial = partial_new(&(struct partial_options){wants, replay, memory_for_store(replay) / 2},
                                  empty != NULL ? empty : image_decoder_store(decoder));
  store_free(empty);
  image_decoder_free(decoder);
  if (error != 0) return error;

  struct log_record entry;
  for (uint64_t index = replay->applied + 1; index <= until; index++) {
    replay->unreadable_error = history_next(history, &entry, &replay->unreadable_fault);
    if (replay->unreadable_error != 0) replay->unreadable = index;
    if (replay->unreadable_error != 0 || entry.index == 0) break;
    if (entry.entry_type == CORACLE_RAFT_COMMAND)
      partial_foresee(replay->partial, index, entry.data.at, entry.data.n);
    if (wants_only_settings(replay) && is_check_of_documents(&entry)) replay->checks_documents = true;
  }
  struct snapshot_reader *same_image;
  error = history_seek(history, replay->applied, &same_image, fault);
  snapshot_reader_free(same_image);
  return error;
}

/* Makes a new store from the newest snapshot at or before the revision. It can be replayed up to `until`. */
static int load_snapshot(struct replay *replay, uint64_t revision, uint64_t until, struct disk_fault *fault) {
  char name[FILES_NAME_BYTES_MAX];
  struct snapshot_reader *image;
  free_store(replay);
  int error = past_seek(replay->past, revision, &image, fault);
  if (error == CORACLE_ENOTFOUND)
    return past_refuse(replay->past, fault, "revision %" PRIu64 " is not in this node's history", revision);
  if (error != 0) return error;
  replay->applied = image != NULL ? snapshot_reader_of(image)->index : 0;
  snprintf(name, sizeof name, "the snapshot of revision %" PRIu64, replay->applied);
  if (replay->subject != NULL) error = read_ahead(replay, image, name, until, fault);

  struct image_decoder *decoder = image != NULL ? image_decoder_new(replay->past->options.key) : NULL;
  if (image == NULL) replay->store = store_new(replay->past->options.key);
  struct store *store = image != NULL ? image_decoder_store(decoder) : replay->store;
  store_set_account(store, memory_account_of(0, 0, UINT64_MAX));
  store_limit_deletions(store, 1);
  if (replay->partial != NULL) store_make_partial(store, replay->partial);
  if (error == 0 && image != NULL)
    error = state_decode_image(image, name, decoder, memory_for_store(replay), &replay->store, fault);
  image_decoder_free(decoder);
  snapshot_reader_free(image);
  return error == CORACLE_EFULL ? fail_for_memory(replay, fault) : error;
}

static int replay_until(struct replay *replay, uint64_t until, struct disk_fault *fault) {
  int error = 0;
  while (replay->applied < until) {
    struct log_record entry;
    struct store_result result;
    if (replay->applied + 1 ==
        replay->unreadable) { /* it may be readable now, but the store is not prepared */
      *fault = replay->unreadable_fault;
      return replay->unreadable_error;
    }
    error = history_next(replay->past->history, &entry, fault);
    if (error != 0) return error;
    if (entry.index == 0)
      return past_refuse(replay->past, fault, "this node's history lacks the entries after revision %" PRIu64,
                         replay->applied);
    const bool is_needed = !may_skip(replay, &entry);
    if (is_needed && replay->reporter.visitor != NULL && entry.index > replay->reported) {
      error = changes_apply(&replay->reporter, replay->store, &entry, fault);
    } else if (is_needed) {
      error = state_apply(replay->store, &entry, &result, fault);
      store_result_close(&result);
    }
    if (error != 0) return error;
    replay->applied = entry.index;
    if (entry.index > replay->reported) replay->reported = entry.index;
    if (state_memory_bytes(replay->store) > memory_for_store(replay)) return fail_for_memory(replay, fault);
  }
  return error;
}

/* Builds the store as of a revision, from which it can be replayed up to `until`. */
static int replay_start(struct replay *replay, uint64_t revision, uint64_t until, struct disk_fault *fault) {
  replay->reported = revision;
  int error = load_snapshot(replay, revision, until, fault);
  /* The node may have replaced its snapshot meanwhile. An older one in the history then serves. */
  if (error == CORACLE_EDAMAGED || error == CORACLE_EIO) {
    past_close_files(replay->past);
    error = load_snapshot(replay, revision, until, fault);
  }
  return error != 0 ? error : replay_until(replay, revision, fault);
}

/* ---- What a replay gives ---- */

int past_build_store(struct past *past, uint64_t revision, struct store **store, struct disk_fault *fault) {
  struct replay replay = {.past = past};
  const int error = replay_start(&replay, revision, revision, fault);
  if (error == 0) {
    *store = replay.store;
    replay.store = NULL;
  }
  replay_close(&replay);
  return error;
}

void past_documents_close(struct past_documents *documents) {
  for (size_t i = 0; i < documents->n; i++) store_record_unref(documents->records[i]);
  free(documents->records);
  store_record_unref(documents->schema);
  *documents = (struct past_documents){0};
}

/* Runs the replay up to the revision, takes the subject's records, and closes the replay. */
static int rebuild_documents(struct replay *replay, uint64_t revision, struct past_documents *documents,
                             struct disk_fault *fault) {
  const struct past_subject *subject = replay->subject;
  const int error = replay_start(replay, revision, revision, fault);
  if (error == 0) {
    const size_t n = (size_t)subject_count_documents(subject, replay->store);
    struct slice after = {0};
    *documents = (struct past_documents){memory_alloc(n * sizeof(struct store_record *)), n, revision,
                                         store_clock_ms(replay->store),
                                         store_schema(replay->store, subject->collection)};
    if (documents->schema != NULL) store_record_ref(documents->schema);
    for (size_t i = 0; i < n; i++) {
      struct store_record *record = subject->id.n > 0
                                        ? store_get(replay->store, subject->collection, subject->id)
                                        : store_after(replay->store, subject->collection, after);
      documents->records[i] = store_record_ref(record);
      after = store_record_id(record);
    }
  }
  replay_close(replay);
  return error;
}

/* Replaces each record of `now` that is no newer than `then`, and so may lack its body, by the one in `then`.
 */
static int share_unchanged_records(const struct past_documents *then, struct past_documents *now,
                                   struct disk_fault *fault) {
  for (size_t i = 0, j = 0; i < now->n; i++) {
    struct store_record *record = now->records[i];
    if (record->revision > then->revision) continue;
    while (j < then->n && !slice_equal(store_record_id(then->records[j]), store_record_id(record))) j++;
    if (j == then->n || then->records[j]->revision != record->revision) {
      disk_fault_set(fault, "this node's history does not agree with its snapshot: run this on another node");
      return CORACLE_EDAMAGED;
    }
    now->records[i] = store_record_ref(then->records[j]);
    store_record_unref(record);
  }
  return 0;
}

int past_compare(struct past *past, const struct past_subject *subject, uint64_t revision,
                 struct past_documents *then, struct past_documents *now, struct disk_fault *fault) {
  enum { RECORD_BYTES = 48 }; /* its head, its deadline and its place in the array */
  struct replay older = {.past = past, .subject = subject};
  struct replay newer = {.past = past, .subject = subject, .bodies_after = revision};
  *then = *now = (struct past_documents){0};
  int error = rebuild_documents(&older, revision, then, fault);
  for (size_t i = 0; i < then->n; i++) {
    const struct store_record *record = then->records[i];
    newer.other_bytes += RECORD_BYTES + subject->collection.n + record->id_bytes + record->body_bytes +
                         record->body_bytes / 16;
  }
  if (error == 0) error = rebuild_documents(&newer, past->newest, now, fault);
  if (error == 0) error = share_unchanged_records(then, now, fault);
  if (error == 0) return 0;
  past_documents_close(then);
  past_documents_close(now);
  return error;
}

int past_visit_changes(struct past *past, const struct past_subject *subject, uint64_t since, uint64_t until,
                       const struct past_visitor *visitor, struct disk_fault *fault) {
  struct replay replay = {.past = past, .subject = subject, .reporter = {subject, visitor}};
  struct disk_fault damage = {0};
  int error = 0;
  for (bool is_lost = false, continues = false; since <= until;) {
    error = replay_start(&replay, since, until, fault);
    if (error == 0 && !continues) {
      struct past_change start = {.kind = PAST_EXISTED,
                                  .revision = since,
                                  .documents = subject_count_documents(subject, replay.store),
                                  .collection = subject->collection,
                                  .store = replay.store};
      if (subject->id.n > 0) start.record = store_get(replay.store, subject->collection, subject->id);
      visitor->change(visitor->argument, &start);
      is_lost = false;
    }
    if (error == 0) error = replay_until(&replay, until, fault);
    if (error != CORACLE_ENOTFOUND && error != CORACLE_EDAMAGED && error != CORACLE_EIO) break;
    if (error != CORACLE_ENOTFOUND && *damage.text == '\0') damage = *fault;
    error = 0;

    /* Nothing is lost if a snapshot begins just where the entries end. */
    since = past_next_range(past, replay.reported > since ? replay.reported - 1 : since);
    continues = since == replay.reported;
    if (continues || is_lost) continue;
    visitor->change(visitor->argument,
                    &(struct past_change){.kind = PAST_UNKNOWN, .revision = replay.reported + 1});
    is_lost = true;
  }
  replay_close(&replay);
  if (error != 0) return error;
  if (*damage.text == '\0' && past->history != NULL && history_contents(past->history)->damaged_n > 0)
    damage = history_contents(past->history)->damage;
  *fault = damage;
  return 0;
}
