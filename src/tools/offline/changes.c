/* Applies a log entry, and tells what it has changed and whether it is part of a bulk change. */
#include "offline/internal.h"

#include "store/notes.h"
#include "store/unique.h"

uint64_t subject_count_documents(const struct past_subject *subject, const struct store *store) {
  const struct slice collection = subject->collection;
  if (subject->id.n > 0) return store_get(store, collection, subject->id) != NULL;
  return store_count_omitted(store, collection) +
         (collection.n > 0 ? store_count(store, collection) : store_client_documents(store));
}

/* For an entry without an origin, which clusters below protocol 12 have written. The leader deletes expired
 * documents in batches, on condition of their revisions. So does a deletion by filter, and the entry does not
 * say what time it is. But the log carries the clock every 20 s while documents expire. */
static bool is_expiry(const struct store *store, const struct command *command, const struct command *write) {
  enum { CLOCK_AGE_MS_MAX = 21000 };
  if (command->type != COMMAND_BATCH || write->type != COMMAND_DELETE ||
      write->condition != COMMAND_IF_REVISION)
    return false;
  const struct store_record *record = store_get(store, write->collection, write->id);
  if (record == NULL || record->revision != write->revision) return true; /* it fails, and proves nothing */
  return record->expires && store_record_expires_ms(record) <= store_clock_ms(store) + CLOCK_AGE_MS_MAX;
}

static bool is_bulk(const struct command *command) {
  const enum origin_kind kind = command->origin.kind;
  /* A declaration has a change id too. */
  if (!command_writes_documents(command)) return false;
  if (command->type == COMMAND_DROP || command->origin.change != 0) return true;
  return (kind == ORIGIN_TRANSACTION || kind == ORIGIN_NONE) && command->operations_n >= BULK_DOCUMENTS_MIN;
}

static void report(const struct change_reporter *reporter, const struct past_change *change) {
  reporter->visitor->change(reporter->visitor->argument, change);
}

/* Reports the deletion of each of the subject's documents that a drop has removed from the view. */
static void report_deletions(const struct change_reporter *reporter, const struct store_view *before,
                             struct past_change deletion) {
  const struct slice wanted_id = reporter->subject->id;
  struct store_record *const *records;
  deletion.kind = PAST_DELETED;
  for (size_t n; (n = store_view_records_after(before, deletion.collection, deletion.id, &records)) > 0;) {
    for (size_t i = 0; i < n; i++) {
      if (!slice_equal(store_record_collection(records[i]), deletion.collection)) return;
      deletion.previous = records[i];
      deletion.id = store_record_id(records[i]);
      if (wanted_id.n == 0 || slice_equal(wanted_id, deletion.id)) report(reporter, &deletion);
    }
  }
}

static int apply_drop(const struct change_reporter *reporter, struct store *store,
                      const struct log_record *entry, struct past_change change, struct disk_fault *fault) {
  const struct past_subject dropped = {.collection = change.collection, .id = reporter->subject->id};
  const uint64_t documents = subject_count_documents(&dropped, store);
  struct store_view *before = reporter->visitor->wants_versions ? store_view_take_documents(store) : NULL;
  struct store_result result;
  const int error = state_apply(store, entry, &result, fault);
  if (error == 0 && !result.replayed && result.outcome == STORE_DROPPED && documents > 0) {
    if (before != NULL) report_deletions(reporter, before, change);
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
  case COMMAND_CHECK_UNIQUE:
    return "found duplicates for the index";
  case COMMAND_REMOVE_INDEX:
    return state_index_is_unique(store, command->collection, command->id) ? "removed the unique index"
                                                                          : "removed the index";
  case COMMAND_DECLARE_SCHEMA:
    if (stored_schema_parse(command->body).filling.n > 0) return "began to fill a table";
    return stored_schema_is_table(command->body) ? "declared a table" : "declared a schema";
  case COMMAND_REMOVE_SCHEMA:
    return "removed the schema";
  case COMMAND_DECLARE_CASELESS_ORDER:
    return "declared a caseless order for the index";
  case COMMAND_DECLARE_SEARCH:
    return "declared the search fields";
  case COMMAND_REMOVE_SEARCH:
    return "removed the search fields";
  case COMMAND_DECLARE_REFERENCES:
    return "set the references";
  case COMMAND_REMOVE_REFERENCES:
    return "removed the references";
  default:
    return NULL;
  }
}

/* Returns the hidden document of the schema, search or references that the command changes, or NULL. */
static struct store_record *find_setting(const struct store *store, const struct command *command) {
  const enum command_type type = command->type;
  if (command_changes_schema(type)) return store_schema(store, command->collection);
  if (type == COMMAND_DECLARE_SEARCH || type == COMMAND_REMOVE_SEARCH)
    return store_search_declaration(store, command->collection);
  if (type == COMMAND_DECLARE_REFERENCES || type == COMMAND_REMOVE_REFERENCES)
    return store_get(store, slice_of(REFERENCES_COLLECTION), command->collection);
  return NULL;
}

/* Applies a declaration, or a step of a unique index's check. That is reported only if the check fails. */
static int apply_setting(const struct change_reporter *reporter, struct store *store,
                         const struct log_record *entry, const struct command *command,
                         struct past_change change, struct disk_fault *fault) {
  change.kind = PAST_SETTING;
  change.documents = 0;
  change.id = command->id;
  change.command = command->type;
  change.previous = find_setting(store, command);
  if (change.previous != NULL) store_record_ref(change.previous);
  struct store_result result;
  const int error = state_apply(store, entry, &result, fault);
  change.record = find_setting(store, command);
  const bool has_changed = command->type == COMMAND_CHECK_UNIQUE
                               ? store_unique_failure(store)->revision == entry->index
                               : !result.replayed && outcome_is_written(result.outcome);
  if (error == 0 && has_changed) report(reporter, &change);
  store_record_unref(change.previous);
  store_result_close(&result);
  return error;
}

static enum past_change_kind kind_of_write(enum store_outcome outcome, bool expires) {
  if (outcome == STORE_CREATED) return PAST_CREATED;
  if (outcome == STORE_REPLACED) return PAST_REPLACED;
  return expires ? PAST_EXPIRED : PAST_DELETED;
}

int changes_apply(const struct change_reporter *reporter, struct store *store, const struct log_record *entry,
                  struct disk_fault *fault) {
  const struct past_subject *subject = reporter->subject;
  const struct entry_writes all = entry_writes_of(entry);
  const struct command *command = &all.command;
  const bool has_versions = subject->id.n > 0 || reporter->visitor->wants_versions;
  const bool has_origin = command->origin.kind != ORIGIN_NONE;
  struct past_change change = {.revision = entry->index,
                               .documents = 1,
                               .origin = command->origin,
                               .operations_n = command->operations_n,
                               .is_partial = subject_splits_transaction(subject, all),
                               .is_bulk = is_bulk(command),
                               .is_drop = command->type == COMMAND_DROP,
                               .collection = command->collection,
                               .store = store};

  /* A drop and a setting name no documents, so each is reported in its own way. */
  if (command->type == COMMAND_DROP && subject_is_target(subject, command))
    return apply_drop(reporter, store, entry, change, fault);
  change.setting = describe_setting(store, command);
  if (change.setting != NULL && subject->id.n == 0 && past_subject_covers(subject, command->collection))
    return apply_setting(reporter, store, entry, command, change, fault);

  /* The entry replaces the previous versions, so they are kept before it is applied. Without an origin, only
   * those versions tell an expiry from a deletion. */
  _Static_assert(COMMAND_CASCADE_MAX >= COMMAND_BATCH_MAX, "no entry has more writes");
  struct store_record *previous[COMMAND_CASCADE_MAX];
  struct entry_writes writes = all;
  struct command write;
  struct store_result result;
  size_t n = 0;
  bool expires = !has_origin || command->origin.kind == ORIGIN_EXPIRY;
  for (; entry_writes_next(&writes, &write); n++) {
    const bool is_target = subject_is_target(subject, &write);
    previous[n] = is_target && has_versions ? store_get(store, write.collection, write.id) : NULL;
    if (previous[n] != NULL) store_record_ref(previous[n]);
    if (is_target && !has_origin) expires = expires && is_expiry(store, command, &write);
  }
  const int error = state_apply(store, entry, &result, fault);
  const bool is_new = error == 0 && !result.replayed, has_operations = command->operations_n > 0;

  /* A repeated request writes nothing, and neither does a transaction that has failed. */
  const bool took_effect = is_new && (!has_operations || result.outcome == STORE_DONE);
  struct slice notes = command->notes;
  writes = all;
  for (size_t i = 0; took_effect && i < n && entry_writes_next(&writes, &write); i++) {
    const struct store_operation done =
        has_operations ? result.operations[i] : (struct store_operation){result.outcome, result.record};
    if (!outcome_is_written(done.outcome) || !subject_is_target(subject, &write)) continue;
    change.kind = kind_of_write(done.outcome, expires);
    if (change.kind == PAST_EXPIRED && !has_origin)
      change = (struct past_change){
          .kind = PAST_EXPIRED, .revision = entry->index, .documents = 1, .store = store};
    change.collection = write.collection;
    change.id = write.id;
    change.record = has_versions ? done.record : NULL;
    change.previous = previous[i];
    change.notes = notes_of_operation(&notes, i);
    report(reporter, &change);
  }
  while (n > 0) store_record_unref(previous[--n]);
  store_result_close(&result);
  return error;
}
