/* Finds the schema that a new proposal would stand behind.
 *
 * A change of a schema has no condition, so it takes effect wherever it is committed, and an entry is
 * committed only behind the entries that its leader had before it. The newest change in the queue or the log
 * is therefore the one that counts, even if an earlier leader appended it. Without one, the store's schema
 * counts. */
#include "replica/internal.h"

/* This runs for every entry, so it reads only the type. */
void schemas_note_entry(struct queue *changes, struct coracle_raft_entry *entry) {
  if (entry->type != CORACLE_RAFT_COMMAND ||
      !command_changes_schema(command_declaration_type(entry->data, entry->bytes)))
    return;
  coracle_raft_entry_ref(entry);
  *(struct coracle_raft_entry **)queue_push(changes) = entry;
}

void schemas_drop_entries(struct queue *changes, uint64_t last_index) {
  for (struct coracle_raft_entry **oldest;
       (oldest = queue_at(changes, 0)) != NULL && (*oldest)->index <= last_index; queue_pop(changes))
    coracle_raft_entry_unref(*oldest);
}

void schemas_rescan_log(struct replica *r) {
  struct coracle_raft_entry *entry;
  schemas_drop_entries(&r->schemas.logged, UINT64_MAX);
  for (uint64_t index = r->applied + 1; (entry = coracle_raft_entry_at(r->raft, index)) != NULL; index++)
    schemas_note_entry(&r->schemas.logged, entry);
}

static bool find_newest_change(const struct queue *changes, struct slice collection,
                               struct document_version *version) {
  for (size_t i = changes->n; i-- > 0;) {
    struct coracle_raft_entry *entry = *(struct coracle_raft_entry **)queue_at(changes, i);
    struct command change;
    struct command_once once;
    bool has_once;
    if (command_decode(entry->data, entry->bytes, &change, &once, &has_once) != 0 ||
        !slice_equal(change.collection, collection))
      continue;
    *version = (struct document_version){.revision = change.body.n > 0 ? entry->index : 0,
                                         .body = change.body,
                                         .is_pending = true,
                                         .entry = entry};
    return true;
  }
  return false;
}

struct document_version replica_newest_schema(const struct replica *r, struct slice collection) {
  struct document_version version;
  if (find_newest_change(&r->schemas.queued, collection, &version) ||
      find_newest_change(&r->schemas.logged, collection, &version))
    return version;
  return document_version_of_record(store_schema(r->store, collection));
}

size_t replica_pending_schemas(const struct replica *r) {
  return r->schemas.queued.n + r->schemas.logged.n;
}
