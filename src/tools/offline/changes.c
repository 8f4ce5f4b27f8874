/* Applies a log entry, and tells what it has changed and whether it is part of a bulk change. */
#include "offline/internal.h"

#include "store/unique.h"

uint64_t subject_count_documents(const struct past_subject *subject, const struct store *store) {
  if (subject->collection.n == 0) return store_client_documents(store);
  if (subject->id.n == 0) return store_count(store, subject->collection);
  return store_get(store, subject->collection, subject->id) != NULL;
}

/* ---- The kind of an entry ---- */

/* The leader deletes expired documents in batches, on condition of their revisions. So does a deletion by
 * filter, and the entry does not say what time it is. But the log carries the clock every 20 s while
 * documents expire. */
static bool is_expiry(const struct store *store, const struct command *command, const struct command *write) {
  enum { CLOCK_AGE_MS_MAX = 21000 };
  if (command->type != COMMAND_BATCH || write->type != COMMAND_DELETE ||
      write->condition != COMMAND_IF_REVISION)
    return false;
  const struct store_record *record = store_get(store, write->collection, write->id);
  if (record == NULL || record->revision != write->revision) return true; /* it fails, and proves nothing */
  return record->expires && store_record_expires_ms(record) <= store_clock_ms(store) + CLOCK_AGE_MS_MAX;
}

static bool is_unique(const struct store *store, struct slice collection, struct slice index) {
  const struct store_unique unique = store_find_unique(store, collection, index);
  return unique.enforced != UNIQUE_NONE || unique.checking != UNIQUE_NONE;
}

/* Returns the number of writes in a full entry of a change by filter. */
static size_t count_full_entry(const struct store *store, const struct command *command,
                               struct slice collection) {
  struct store_index index;
  size_t cost = 1;
  for (size_t i = 0; store_index_at(store, i, &index); i++) cost += slice_equal(index.collection, collection);
  return smaller_of(COMMAND_BATCH_MAX / cost,
                    command->type == COMMAND_BATCH ? SIZE_MAX : COMMAND_TRANSACTION_MAX);
}

static bool is_full(const struct store *store, const struct log_record *entry, const struct command *command,
                    struct slice collection) {
  enum { FULL_BYTES_MIN = 128 * 1024 };
  return entry->data.n >= FULL_BYTES_MIN ||
         command->operations_n >= count_full_entry(store, command, collection);
}

static bool has_unique_index(const struct store *store, struct slice collection) {
  struct store_index index;
  for (size_t i = 0; store_index_at(store, i, &index); i++)
    if (slice_equal(index.collection, collection) && is_unique(store, collection, index.member)) return true;
  return false;
}

/* Returns the position of the id in reporter->retries, or SIZE_MAX. */
static size_t find_retry(const struct change_reporter *reporter, struct slice id) {
  const char *ids = (const char *)reporter->retries.data;
  for (size_t at = 0; at < reporter->retries.n; at += strlen(ids + at) + 1)
    if (slice_is(id, ids + at)) return at;
  return SIZE_MAX;
}

/* Returns true if the entry begins with documents that an earlier one has failed to write, in their order. */
static bool is_retry(const struct change_reporter *reporter, struct entry_writes writes) {
  struct command write;
  if (!entry_writes_next(&writes, &write)) return false;
  const size_t at = find_retry(reporter, write.id), next = at + write.id.n + 1;
  if (at == SIZE_MAX) return false;
  /* The first ones may be left out, if they match no more. But a transfer must not pass for a retry. */
  if (at > 0 && writes.command.type == COMMAND_TRANSACTION && writes.command.operations_n <= 2) return false;
  return next == reporter->retries.n || !entry_writes_next(&writes, &write) ||
         find_retry(reporter, write.id) == next;
}

/* Returns true if the entry begins behind a full one. A change by filter goes in the order of ids. */
static bool follows_full_entry(const struct change_reporter *reporter, enum past_form form,
                               struct entry_writes writes) {
  if (reporter->open_form != form || reporter->retries.n > 0) return false;
  const struct slice at = slice_of_bytes(&reporter->open_at), collection = slice_of(at.at);
  struct slice id = {at.at + collection.n + 1, at.n - collection.n - 1};
  for (struct command write; entry_writes_next(&writes, &write); id = write.id)
    if (!slice_equal(write.collection, collection) || slice_compare(write.id, id) <= 0) return false;
  return true;
}

/* Imports and changes by filter write batches. Under a unique index a patch by filter writes transactions,
 * and so does an undo. A claim is a batch of one. */
static struct past_change classify(const struct change_reporter *reporter, const struct store *store,
                                   const struct log_record *entry, const struct entry_writes *writes) {
  enum { BULK_TRANSACTION_MIN = 32 };
  const struct command *command = &writes->command;
  const bool is_batch = command->type == COMMAND_BATCH;
  struct past_change change = {.revision = entry->index, .documents = 1, .store = store};
  struct entry_writes rest = *writes;
  struct command write = {0};
  bool patches = true, deletes = true;
  if (command->type == COMMAND_DROP) change.form = PAST_DROP, change.is_bulk = true;
  if (command->operations_n == 0) return change;

  while (entry_writes_next(&rest, &write)) {
    patches = patches && write.condition == COMMAND_IF_BASE;
    deletes = deletes && write.type == COMMAND_DELETE;
  }
  change.is_bulk = command->operations_n >= (is_batch ? 2 : BULK_TRANSACTION_MIN);
  if (is_batch)
    change.form = patches ? PAST_PATCH_BY_FILTER : deletes ? PAST_DELETE_BY_FILTER : PAST_IMPORT;
  else if (patches && has_unique_index(store, write.collection))
    change.form = PAST_PATCH_BY_FILTER;
  else if (change.is_bulk)
    change.form = PAST_TRANSACTIONS;
  if (change.form == PAST_ORDINARY) return change;
  change.is_bulk = change.is_bulk || is_full(store, entry, command, write.collection);
  change.continues_bulk = !change.is_bulk && (change.form == PAST_IMPORT || is_retry(reporter, *writes));
  /* Transactions of two writes are common, so a batch of one ranks above them. */
  if (!change.is_bulk && follows_full_entry(reporter, change.form, *writes))
    change.end_score = is_batch ? 5 : 2 * command->operations_n;
  return change;
}

static bool is_written(enum store_outcome outcome) {
  return outcome == STORE_CREATED || outcome == STORE_REPLACED || outcome == STORE_DELETED;
}

/* Notes how a change by filter may continue. It first tries the documents again that it has failed to write.
 */
static void note_progress(struct change_reporter *reporter, const struct past_change *change,
                          const struct log_record *entry, const struct store_result *result) {
  struct entry_writes writes = entry_writes_of(entry);
  struct bytes ids = {0};
  struct command write = {0};
  for (size_t i = 0; entry_writes_next(&writes, &write); i++) {
    if (result->outcome == STORE_DONE && is_written(result->operations[i].outcome)) continue;
    bytes_append_slice(&ids, write.id);
    bytes_append(&ids, "", 1);
  }
  const bool is_whole = is_full(change->store, entry, &writes.command, write.collection);
  const size_t last = find_retry(reporter, write.id), rest = last + write.id.n + 1;
  if (last != SIZE_MAX) bytes_append(&ids, reporter->retries.data + rest, reporter->retries.n - rest);
  bytes_close(&reporter->retries);
  reporter->retries = ids;
  if (last != SIZE_MAX && !is_whole) return; /* it was a part of an earlier entry */
  reporter->open_form = is_whole ? change->form : PAST_ORDINARY;
  reporter->open_at.n = 0;
  bytes_append_slice(&reporter->open_at, write.collection);
  bytes_append(&reporter->open_at, "", 1);
  bytes_append_slice(&reporter->open_at, write.id);
}

void change_reporter_close(struct change_reporter *reporter) {
  bytes_close(&reporter->retries);
  bytes_close(&reporter->open_at);
}

/* ---- Reports ---- */

static void report(const struct change_reporter *reporter, const struct past_change *change) {
  reporter->visitor->change(reporter->visitor->argument, change);
}

static int apply_drop(const struct change_reporter *reporter, struct store *store,
                      const struct log_record *entry, struct past_change change, struct disk_fault *fault) {
  const struct past_subject dropped = {change.collection, reporter->subject->id};
  const uint64_t documents = subject_count_documents(&dropped, store);
  struct store_view *before = reporter->visitor->wants_versions ? store_view_take_documents(store) : NULL;
  struct store_result result;
  const int error = state_apply(store, entry, &result, fault);
  if (error == 0 && !result.replayed && result.outcome == STORE_DROPPED && documents > 0) {
    struct past_change deletion = change;
    deletion.kind = PAST_DELETED;
    while (before != NULL &&
           (deletion.previous = store_view_after(before, change.collection, deletion.id)) != NULL) {
      deletion.id = store_record_id(deletion.previous);
      if (dropped.id.n == 0 || slice_equal(dropped.id, deletion.id)) report(reporter, &deletion);
    }
    change.kind = PAST_DROPPED;
    change.documents = documents;
    report(reporter, &change);
  }
  if (before != NULL) store_view_free(before);
  store_result_close(&result);
  return error;
}

/* Returns what the command does to the settings of its collection if it takes effect, or NULL. */
static const char *describe_setting(const struct store *store, const struct command *command) {
  switch (command->type) {
  case COMMAND_DECLARE_INDEX:
    return "declared the index";
  case COMMAND_DECLARE_UNIQUE:
    return "asked for the unique index"; /* its check of the documents may still fail */
  case COMMAND_REMOVE_INDEX:
    return is_unique(store, command->collection, command->id) ? "removed the unique index"
                                                              : "removed the index";
  case COMMAND_DECLARE_SCHEMA:
    return "declared a schema";
  case COMMAND_REMOVE_SCHEMA:
    return "removed the schema";
  default:
    return NULL;
  }
}

int changes_apply(struct change_reporter *reporter, struct store *store, const struct log_record *entry,
                  bool reports, struct disk_fault *fault) {
  const struct past_subject *subject = reporter->subject;
  const struct entry_writes all = entry_writes_of(entry);
  const struct command *command = &all.command;
  const bool has_versions = subject->id.n > 0 || reporter->visitor->wants_versions;
  struct past_change change = classify(reporter, store, entry, &all);
  change.collection = command->collection;
  if (reports && command->type == COMMAND_DROP && subject_is_target(subject, command))
    return apply_drop(reporter, store, entry, change, fault);

  struct store_record *previous[COMMAND_BATCH_MAX];
  struct entry_writes writes = all;
  struct command write;
  struct store_result result;
  size_t n = 0;
  bool expires = true, has_target = false;
  for (; entry_writes_next(&writes, &write); n++) {
    const bool is_target = subject_is_target(subject, &write);
    previous[n] = reports && is_target && has_versions ? store_get(store, write.collection, write.id) : NULL;
    if (previous[n] != NULL) store_record_ref(previous[n]);
    expires = expires && (!is_target || is_expiry(store, command, &write));
    has_target = has_target || is_target;
  }
  change.setting = describe_setting(store, command);
  const int error = state_apply(store, entry, &result, fault);
  const bool is_new = error == 0 && !result.replayed, has_operations = command->operations_n > 0;
  /* A claim or a transfer may look like an end too, and its second attempt must not pass for a retry. */
  const bool is_by_filter = change.form == PAST_PATCH_BY_FILTER || change.form == PAST_DELETE_BY_FILTER;
  if (is_new && has_target && is_by_filter && !(expires && change.form == PAST_DELETE_BY_FILTER) &&
      (change.is_bulk || change.continues_bulk || (change.end_score > 0 && n > 2)))
    note_progress(reporter, &change, entry, &result);

  const bool took_effect = reports && is_new && (!has_operations || result.outcome == STORE_DONE);
  if (took_effect && change.setting != NULL && is_written(result.outcome) && subject->collection.n == 0) {
    change.kind = PAST_SETTING;
    change.documents = 0;
    change.id = command->id;
    report(reporter, &change);
  }
  writes = all;
  for (size_t i = 0; took_effect && i < n && entry_writes_next(&writes, &write); i++) {
    const struct store_operation done =
        has_operations ? result.operations[i] : (struct store_operation){result.outcome, result.record};
    if (!is_written(done.outcome) || !subject_is_target(subject, &write)) continue;
    change.kind = done.outcome == STORE_CREATED    ? PAST_CREATED
                  : done.outcome == STORE_REPLACED ? PAST_REPLACED
                  : expires                        ? PAST_EXPIRED
                                                   : PAST_DELETED;
    if (change.kind == PAST_EXPIRED)
      change = (struct past_change){
          .kind = PAST_EXPIRED, .revision = entry->index, .documents = 1, .store = store};
    change.collection = write.collection;
    change.id = write.id;
    change.record = has_versions ? done.record : NULL;
    change.previous = previous[i];
    report(reporter, &change);
  }
  while (n > 0) store_record_unref(previous[--n]);
  store_result_close(&result);
  return error;
}
