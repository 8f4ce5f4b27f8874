/* Guesses from its shape which kind of request wrote an entry. This is only for entries without an origin,
 * which clusters below protocol 12 have written. */
#include "offline/internal.h"

#include "store/unique.h"

/* The leader deletes expired documents in batches, on condition of their revisions. So does a deletion by
 * filter, and the entry does not say what time it is. But the log carries the clock every 20 s while
 * documents expire. */
bool shapes_is_expiry(const struct store *store, const struct command *command, const struct command *write) {
  enum { CLOCK_AGE_MS_MAX = 21000 };
  if (command->type != COMMAND_BATCH || write->type != COMMAND_DELETE ||
      write->condition != COMMAND_IF_REVISION)
    return false;
  const struct store_record *record = store_get(store, write->collection, write->id);
  if (record == NULL || record->revision != write->revision) return true; /* it fails, and proves nothing */
  return record->expires && store_record_expires_ms(record) <= store_clock_ms(store) + CLOCK_AGE_MS_MAX;
}

/* Returns the number of writes in a full entry of a change by filter. */
static size_t count_full_entry(const struct store *store, const struct command *command,
                               struct slice collection) {
  const size_t cost = 1 + store_count_collection_indexes(store, collection);
  return smaller_of(COMMAND_BATCH_MAX / cost,
                    command->type == COMMAND_BATCH ? SIZE_MAX : COMMAND_SMALL_TRANSACTION_MAX);
}

static bool is_full(const struct store *store, const struct log_record *entry, const struct command *command,
                    struct slice collection) {
  enum { FULL_BYTES_MIN = 128 * 1024 };
  return entry->data.n >= FULL_BYTES_MIN ||
         command->operations_n >= count_full_entry(store, command, collection);
}

/* Returns the position of the id in shapes->retries, or SIZE_MAX. */
static size_t find_retry(const struct shapes *shapes, struct slice id) {
  const char *ids = (const char *)shapes->retries.data;
  for (size_t at = 0; at < shapes->retries.n; at += strlen(ids + at) + 1)
    if (slice_is(id, ids + at)) return at;
  return SIZE_MAX;
}

/* Returns true if the entry begins with documents that an earlier one has failed to write, in their order. */
static bool is_retry(const struct shapes *shapes, struct entry_writes writes) {
  struct command write;
  if (!entry_writes_next(&writes, &write)) return false;
  const size_t at = find_retry(shapes, write.id), next = at + write.id.n + 1;
  if (at == SIZE_MAX) return false;
  /* The first ones may be left out, if they match no more. But a transfer must not pass for a retry. */
  if (at > 0 && writes.command.type == COMMAND_TRANSACTION && writes.command.operations_n <= 2) return false;
  return next == shapes->retries.n || !entry_writes_next(&writes, &write) ||
         find_retry(shapes, write.id) == next;
}

/* Returns true if the entry begins behind a full one. A change by filter goes in the order of ids. */
static bool follows_full_entry(const struct shapes *shapes, enum past_form form, struct entry_writes writes) {
  if (shapes->open_form != form || shapes->retries.n > 0) return false;
  const struct slice at = slice_of_bytes(&shapes->open_at), collection = slice_of(at.at);
  struct slice id = {at.at + collection.n + 1, at.n - collection.n - 1};
  for (struct command write; entry_writes_next(&writes, &write); id = write.id)
    if (!slice_equal(write.collection, collection) || slice_compare(write.id, id) <= 0) return false;
  return true;
}

/* Imports and changes by filter write batches. Under a unique index a patch by filter writes transactions,
 * and so does an undo. A claim is a batch of one. */
void shapes_classify(const struct shapes *shapes, const struct log_record *entry,
                     const struct entry_writes *writes, struct past_change *change) {
  enum { BULK_TRANSACTION_MIN = 32 };
  const struct command *command = &writes->command;
  const bool is_batch = command->type == COMMAND_BATCH;
  const struct store *store = change->store;
  struct entry_writes rest = *writes;
  struct command write = {0};
  bool patches = true, deletes = true;
  if (command->type == COMMAND_DROP) change->form = PAST_DROP, change->is_bulk = true;
  if (command->operations_n == 0) return;

  while (entry_writes_next(&rest, &write)) {
    patches = patches && write.condition == COMMAND_IF_BASE;
    deletes = deletes && write.type == COMMAND_DELETE;
  }
  change->is_bulk = command->operations_n >= (is_batch ? 2 : BULK_TRANSACTION_MIN);
  if (is_batch)
    change->form = patches ? PAST_PATCH_BY_FILTER : deletes ? PAST_DELETE_BY_FILTER : PAST_IMPORT;
  else if (patches && store_has_unique_index(store, write.collection))
    change->form = PAST_PATCH_BY_FILTER;
  else if (change->is_bulk)
    change->form = PAST_TRANSACTIONS;
  if (change->form == PAST_ORDINARY) return;
  change->is_bulk = change->is_bulk || is_full(store, entry, command, write.collection);
  change->continues_bulk = !change->is_bulk && (change->form == PAST_IMPORT || is_retry(shapes, *writes));
  /* Transactions of two writes are common, so a batch of one ranks above them. */
  if (!change->is_bulk && follows_full_entry(shapes, change->form, *writes))
    change->end_score = is_batch ? 5 : 2 * command->operations_n;
}

/* Notes how a change by filter may continue. It first tries the documents again that it has failed to write.
 */
void shapes_note_result(struct shapes *shapes, const struct past_change *change,
                        const struct log_record *entry, const struct store_result *result) {
  if (change->form != PAST_PATCH_BY_FILTER && change->form != PAST_DELETE_BY_FILTER) return;
  /* A claim or a transfer may look like an end too, and its second attempt must not pass for a retry. */
  if (!change->is_bulk && !change->continues_bulk && (change->end_score == 0 || change->operations_n <= 2))
    return;
  struct entry_writes writes = entry_writes_of(entry);
  struct bytes ids = {0};
  struct command write = {0};
  for (size_t i = 0; entry_writes_next(&writes, &write); i++) {
    if (result->outcome == STORE_DONE && outcome_is_written(result->operations[i].outcome)) continue;
    bytes_append_slice(&ids, write.id);
    bytes_append(&ids, "", 1);
  }
  const bool is_whole = is_full(change->store, entry, &writes.command, write.collection);
  const size_t last = find_retry(shapes, write.id), rest = last + write.id.n + 1;
  if (last != SIZE_MAX) bytes_append(&ids, shapes->retries.data + rest, shapes->retries.n - rest);
  bytes_close(&shapes->retries);
  shapes->retries = ids;
  if (last != SIZE_MAX && !is_whole) return; /* it was a part of an earlier entry */
  shapes->open_form = is_whole ? change->form : PAST_ORDINARY;
  shapes->open_at.n = 0;
  bytes_append_slice(&shapes->open_at, write.collection);
  bytes_append(&shapes->open_at, "", 1);
  bytes_append_slice(&shapes->open_at, write.id);
}

void shapes_close(struct shapes *shapes) {
  bytes_close(&shapes->retries);
  bytes_close(&shapes->open_at);
}
