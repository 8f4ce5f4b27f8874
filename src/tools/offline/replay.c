/* Replays a node's history into a store that keeps few bodies, to rebuild documents and to report their
 * changes. */
#include "offline/internal.h"

#include "base/memory.h"
#include "store/account.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct replay {
  struct past *past;
  const struct past_subject *subject; /* NULL keeps all bodies */
  uint64_t bodies_after;              /* the subject's bodies are kept from the next revision on */
  uint64_t other_bytes;               /* memory that the caller holds, which counts towards the limit */
  struct change_reporter reporter;    /* it has no visitor if nobody wants the changes */

  struct bytes unique_collections; /* sorted names of NAME_BYTES each: unique indexes read their bodies */
  struct image_decoder *decoder;   /* borrowed while the snapshot's unique indexes are yet to be noted */
  struct store *store;             /* owned */
  uint64_t origin;                 /* the revision at which the replay was started */
  uint64_t applied;                /* the index of the last entry in the store */
  uint64_t reported;               /* the visitor knows the changes up to this revision */
};

static void replay_close(struct replay *replay) {
  store_free(replay->store);
  bytes_close(&replay->unique_collections);
  shapes_close(&replay->reporter.shapes);
}

/* ---- The bodies that are kept ---- */

enum { NAME_BYTES = COLLECTION_BYTES_MAX + 1 };

static int compare_with_name(const void *collection, const void *name) {
  return slice_compare(*(const struct slice *)collection, slice_of(name));
}

static bool has_unique_index(const struct replay *replay, struct slice collection) {
  const struct bytes *names = &replay->unique_collections;
  return names->n > 0 &&
         bsearch(&collection, names->data, names->n / NAME_BYTES, NAME_BYTES, compare_with_name) != NULL;
}

/* Returns false if that was known already. */
static bool note_unique_index(struct replay *replay, struct slice collection) {
  struct bytes *names = &replay->unique_collections;
  if (has_unique_index(replay, collection)) return false;
  uint8_t *at = bytes_reserve(names, NAME_BYTES);
  names->n += NAME_BYTES;
  for (; at > names->data && compare_with_name(&collection, at - NAME_BYTES) < 0; at -= NAME_BYTES)
    memcpy(at, at - NAME_BYTES, NAME_BYTES);
  snprintf((char *)at, NAME_BYTES, "%.*s", (int)collection.n, collection.at);
  return true;
}

static void note_unique_indexes_of(struct replay *replay, const struct store *store) {
  struct store_index index;
  for (size_t i = 0; store_index_at(store, i, &index); i++)
    if (state_index_is_unique(store, index.collection, index.member))
      note_unique_index(replay, index.collection);
}

static bool keeps_body(void *argument, struct slice collection, struct slice id, uint64_t revision) {
  struct replay *replay = argument;
  if (replay->decoder != NULL) note_unique_indexes_of(replay, image_decoder_store(replay->decoder));
  replay->decoder = NULL;
  const struct command write = {.type = COMMAND_PUT, .collection = collection, .id = id};
  const struct past_visitor *visitor = replay->reporter.visitor;
  const bool is_wanted =
      visitor == NULL || visitor->bodies == NULL || collections_have(visitor->bodies, collection);
  return (is_wanted && revision > replay->bodies_after && subject_is_target(replay->subject, &write)) ||
         has_unique_index(replay, collection);
}

static void configure_store(struct replay *replay, struct store *store) {
  store_set_account(store, memory_account_of(0, 0, UINT64_MAX));
  store_limit_deletions(store, 1);
  if (replay->subject != NULL) store_filter_bodies(store, (struct store_body_filter){keeps_body, replay});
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

/* Makes a new store from the newest snapshot at or before the origin. */
static int load_snapshot(struct replay *replay, struct disk_fault *fault) {
  char name[FILES_NAME_BYTES_MAX];
  struct snapshot_reader *image;
  store_free(replay->store);
  replay->store = NULL;
  int error = past_seek(replay->past, replay->origin, &image, fault);
  if (error == CORACLE_ENOTFOUND)
    return past_refuse(replay->past, fault, "revision %" PRIu64 " is not in this node's history",
                       replay->origin);
  if (error != 0) return error;
  replay->applied = image != NULL ? snapshot_reader_of(image)->index : 0;
  if (image == NULL) {
    replay->store = store_new(replay->past->options.key);
    configure_store(replay, replay->store);
    return 0;
  }

  snprintf(name, sizeof name, "the snapshot of revision %" PRIu64, replay->applied);
  struct image_decoder *decoder = replay->decoder = image_decoder_new(replay->past->options.key);
  configure_store(replay, image_decoder_store(decoder));
  error = state_decode_image(image, name, decoder, memory_for_store(replay), &replay->store, fault);
  replay->decoder = NULL;
  image_decoder_free(decoder);
  snapshot_reader_free(image);
  if (error == 0) note_unique_indexes_of(replay, replay->store); /* the snapshot may have had no document */
  return error == CORACLE_EFULL ? fail_for_memory(replay, fault) : error;
}

/* A unique index is declared on documents whose bodies were left out, so the replay must start again. This
 * first looks for more declarations, so that once is enough. */
static int restart_with_more_bodies(struct replay *replay, uint64_t until, struct disk_fault *fault) {
  struct log_record entry;
  while (history_next(replay->past->history, &entry, fault) == 0 && entry.index != 0 &&
         entry.index <= until) {
    const struct command command = entry_writes_of(&entry).command;
    if (command.type == COMMAND_DECLARE_UNIQUE) note_unique_index(replay, command.collection);
  }
  return load_snapshot(replay, fault);
}

static int replay_until(struct replay *replay, uint64_t until, struct disk_fault *fault) {
  int error = 0;
  while (error == 0 && replay->applied < until) {
    struct log_record entry;
    struct store_result result;
    error = history_next(replay->past->history, &entry, fault);
    if (error != 0) return error;
    if (entry.index == 0)
      return past_refuse(replay->past, fault, "this node's history lacks the entries after revision %" PRIu64,
                         replay->applied);
    const struct entry_writes writes = entry_writes_of(&entry);
    const struct command *command = &writes.command;
    if (command->type == COMMAND_DECLARE_UNIQUE && replay->subject != NULL &&
        note_unique_index(replay, command->collection) &&
        store_count(replay->store, command->collection) > 0) {
      error = restart_with_more_bodies(replay, until, fault);
      continue;
    }
    if (replay->reporter.visitor != NULL) {
      error = changes_apply(&replay->reporter, replay->store, &entry, entry.index > replay->reported, fault);
    } else {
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

/* Builds the store as of a revision. */
static int replay_start(struct replay *replay, uint64_t revision, struct disk_fault *fault) {
  replay->origin = replay->reported = revision;
  const int error = load_snapshot(replay, fault);
  return error != 0 ? error : replay_until(replay, revision, fault);
}

/* ---- What a replay gives ---- */

int past_build_store(struct past *past, uint64_t revision, struct store **store, struct disk_fault *fault) {
  struct replay replay = {.past = past};
  const int error = replay_start(&replay, revision, fault);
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
  *documents = (struct past_documents){0};
}

/* Runs the replay up to the revision, takes the subject's records, and closes the replay. */
static int rebuild_documents(struct replay *replay, uint64_t revision, struct past_documents *documents,
                             struct disk_fault *fault) {
  const struct past_subject *subject = replay->subject;
  const int error = replay_start(replay, revision, fault);
  if (error == 0) {
    const size_t n = (size_t)subject_count_documents(subject, replay->store);
    struct slice after = {0};
    *documents = (struct past_documents){memory_alloc(n * sizeof(struct store_record *)), n, revision,
                                         store_clock_ms(replay->store)};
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
  struct replay replay = {.past = past,
                          .subject = subject,
                          .reporter = {subject, visitor},
                          .bodies_after = subject->id.n > 0 || visitor->wants_versions ? 0 : UINT64_MAX};
  struct disk_fault damage = {0};
  int error = 0;
  for (bool is_lost = false, continues = false; since <= until;) {
    error = replay_start(&replay, since, fault);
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
