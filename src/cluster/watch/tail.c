#include "watch/tail.h"

#include <stdlib.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "store/store.h"

/* The cost of each step, in units of the budget. */
enum {
  ENTRY_UNITS = 48,
  OPERATION_UNITS = 64,
  DELETION_UNITS = 64,
  SEARCH_UNITS = 128, /* to find the next run of documents */
  CHANGE_UNITS = 4,
};

void tail_open(struct tail *t, struct slice collections, uint64_t index, bool resets) {
  *t = (struct tail){.collections = collections, .index = index, .resets = resets};
}

/* Returns the first watched collection starting at `name`; .at is NULL if there is none. */
static struct slice followed_from(const struct tail *t, struct slice name) {
  struct slice rest = t->collections, followed;
  if (rest.at == NULL) return t->grant != NULL ? grant_seek_allowed_collection(t->grant, name) : name;
  while (collection_list_next(&rest, &followed))
    if (slice_compare(followed, name) >= 0) return followed;
  return (struct slice){0};
}

static bool follows(const struct tail *t, struct slice name) {
  return !collection_is_tokens(name) && slice_equal(followed_from(t, name), name);
}

/* Returns true if a deletion needs no report, since the write that created the document again replaces it. */
static bool skip_deletion(struct tail *t, const struct store *store, struct slice collection,
                          struct slice id) {
  const bool exists_again = store_get(store, collection, id) != NULL;
  t->has_skipped_deletion |= exists_again;
  return exists_again;
}

static bool is_new_to_reader(const struct tail *t, const struct store_record *record) {
  return record->is_new && !t->has_skipped_deletion;
}

/* ---- Walking over the store ---- */

struct walk {
  uint64_t since, end;             /* reports revisions after `since`; the log then continues after `end` */
  uint64_t deletion;               /* sequence number of the next deletion to report */
  bool resets, has_reset;          /* whether a reset is needed, and whether it was already reported */
  struct store_record *const *run; /* the next documents; valid until tail_drop_pointers() */
  size_t run_n;                    /* number of documents in `run` */
  uint8_t collection_bytes;        /* length of the saved collection name in `names`; 0 at the start */
  uint16_t id_bytes;               /* length of the saved id after it; 0 at the start of a collection */
  char names[COLLECTION_BYTES_MAX + DOCUMENT_ID_BYTES_MAX + 1];
};

void tail_close(struct tail *t) {
  free(t->walk);
  t->walk = NULL;
}

void tail_reset(struct tail *t) {
  tail_close(t);
  t->resets = true;
}

void tail_drop_pointers(struct tail *t) {
  t->entry = NULL;
  if (t->walk != NULL) t->walk->run_n = 0;
}

static void begin_walk(struct tail *t, const struct replica *replica) {
  const struct deletions *deletions = store_deletions(replica_store(replica));
  struct walk *walk = memory_zalloc(sizeof *walk);
  walk->resets = t->resets || t->index < deletions->since;
  walk->since = walk->resets ? 0 : t->index;
  walk->end = replica_applied(replica);
  walk->deletion = walk->resets ? deletions->end : deletions_find_first_after(deletions, t->index);
  t->walk = walk;
  t->resets = false;
  t->step = 0;
  t->entry = NULL;
}

/* Saves the position after which the walk resumes. With an empty id it resumes at the collection's start. */
static void save_position(struct walk *walk, struct slice collection, struct slice id) {
  walk->collection_bytes = (uint8_t)collection.n;
  walk->id_bytes = (uint16_t)id.n;
  memcpy(walk->names, collection.at, collection.n);
  memcpy(walk->names + collection.n, id.at, id.n);
}

/* The walk continues behind a place, so this makes one just before the id. Ids are UTF-8 without control
 * characters, so none has a byte 0 or 0xff. */
void tail_skip_to_id(struct tail *t, struct slice id) {
  struct walk *walk = t->walk;
  uint8_t *place = (uint8_t *)walk->names + walk->collection_bytes;
  if (id.n > 0) {
    memcpy(place, id.at, id.n);
    place[id.n - 1]--;
  }
  place[id.n] = UINT8_MAX;
  walk->id_bytes = (uint16_t)(id.n + 1);
  walk->run_n = 0;
}

/* Reports the next document with a revision after walk->since. It visits at least one document, so it makes
 * progress with any budget. */
static enum tail_result walk_documents(struct tail *t, const struct store *store, size_t *budget,
                                       struct change *change) {
  struct walk *walk = t->walk;
  struct store_record *record;
  struct slice collection, id;
  for (;;) {
    if (walk->run_n == 0) {
      collection = (struct slice){walk->names, walk->collection_bytes};
      id = (struct slice){walk->names + walk->collection_bytes, walk->id_bytes};
      walk->run_n = store_records_after(store, collection, id, &walk->run);
      if (walk->run_n == 0) return TAIL_END;
      budget_spend(budget, SEARCH_UNITS);
    }
    record = *walk->run;
    collection = store_record_collection(record);
    id = store_record_id(record);
    const struct slice followed = followed_from(t, collection);
    if (followed.at == NULL) return TAIL_END;
    if (!slice_equal(followed, collection)) { /* skip ahead to the next watched collection */
      save_position(walk, followed, slice_of(""));
      walk->run_n = 0;
      continue;
    }
    walk->run++;
    walk->run_n--;
    if (walk->run_n == 0) save_position(walk, collection, id);
    budget_spend(budget, CHANGE_UNITS);
    if (record->revision > walk->since || *budget == 0) break;
  }
  save_position(walk, collection, id);
  if (record->revision <= walk->since) return TAIL_MORE;
  *change = (struct change){.type = CHANGE_WRITTEN,
                            .revision = record->revision,
                            .collection = collection,
                            .id = id,
                            .record = record,
                            .is_first = walk->resets,
                            .is_new = walk->resets || is_new_to_reader(t, record)};
  return TAIL_CHANGE;
}

/* Reports the reset, the deletions, and then the documents. */
static enum tail_result walk_next(struct tail *t, const struct replica *replica, size_t *budget,
                                  struct change *change) {
  const struct store *store = replica_store(replica);
  const struct deletions *deletions = store_deletions(store);
  struct deletion d;
  if (!t->walk->resets && t->walk->deletion < deletions->first) { /* needed deletions were forgotten */
    tail_reset(t);
    begin_walk(t, replica);
  }
  struct walk *walk = t->walk;
  if (walk->resets && !walk->has_reset) {
    walk->has_reset = true;
    *change = (struct change){.type = CHANGE_RESET};
    return TAIL_CHANGE;
  }
  while (!walk->resets && *budget > 0 && deletions_get(deletions, walk->deletion, &d) &&
         d.revision <= walk->end) {
    walk->deletion++;
    budget_spend(budget, DELETION_UNITS);
    if (!follows(t, d.collection)) continue;
    if (d.id.n > 0 && skip_deletion(t, store, d.collection, d.id)) continue;
    *change = (struct change){.type = d.id.n > 0 ? CHANGE_DELETED : CHANGE_DROPPED,
                              .revision = d.revision,
                              .collection = d.collection,
                              .id = d.id};
    return TAIL_CHANGE;
  }
  return *budget > 0 ? walk_documents(t, store, budget, change) : TAIL_MORE;
}

/* ---- Reading the log ---- */

/* Decodes the entry, and skips the operations that are already processed. */
static void begin_entry(struct tail *t, const struct coracle_raft_entry *entry) {
  struct command skipped;
  struct command_once once;
  bool has_once;
  t->entry = entry;
  t->command = (struct command){0};
  if (entry->type != CORACLE_RAFT_COMMAND) return;
  if (command_decode(entry->data, entry->bytes, &t->command, &once, &has_once) != 0) return;
  t->operations = t->command.encoded_operations;
  for (size_t i = 0; i < t->step; i++)
    if (!command_next(&t->operations, &skipped)) t->command = (struct command){0}; /* no operation is left */
}

/* The store has an entry's deletions in the order of its operations, so it rarely takes a search. */
static bool has_deleted(struct tail *t, const struct command *operation, const struct store *store) {
  const struct deletions *deletions = store_deletions(store);
  const uint64_t revision = t->entry->index;
  struct deletion next;
  if (!deletions_get(deletions, t->next_deletion, &next) || next.revision != revision)
    t->next_deletion = deletions_find_first_after(deletions, revision - 1);
  while (deletions_get(deletions, t->next_deletion++, &next) && next.revision == revision)
    if (slice_equal(next.id, operation->id) && slice_equal(next.collection, operation->collection))
      return true;
  return deletions_contain(deletions, revision, operation->collection, operation->id);
}

/* Returns true if the operation's effect is still current, and fills in *change. Deletions are confirmed with
 * the store, because the command may have found nothing to delete. */
static bool find_change(struct tail *t, const struct command *operation, const struct store *store,
                        struct change *change) {
  const uint64_t revision = t->entry->index;
  if (!follows(t, operation->collection)) return false;
  *change = (struct change){.revision = revision, .collection = operation->collection, .id = operation->id};
  switch (operation->type) {
  case COMMAND_PUT:
    change->type = CHANGE_WRITTEN;
    change->record = store_get(store, operation->collection, operation->id);
    if (change->record == NULL || change->record->revision != revision) return false;
    change->is_new = is_new_to_reader(t, change->record);
    return true;
  case COMMAND_DELETE:
    change->type = CHANGE_DELETED;
    return has_deleted(t, operation, store) && !skip_deletion(t, store, operation->collection, operation->id);
  case COMMAND_DROP:
    change->type = CHANGE_DROPPED;
    change->id = (struct slice){0};
    return deletions_contain(store_deletions(store), revision, operation->collection, change->id);
  default:
    return false;
  }
}

/* Reports the next change in t->entry. Returns TAIL_END when the entry has no more. */
static enum tail_result entry_next(struct tail *t, const struct store *store, size_t *budget,
                                   struct change *change) {
  do { /* runs at least once, to make progress with any budget */
    struct command operation;
    bool is_there;
    if (t->command.operations_n > 0) {
      is_there = command_next(&t->operations, &operation);
    } else {
      operation = t->command;
      is_there = t->step == 0 && operation.collection.n > 0;
    }
    if (!is_there) {
      t->index++;
      t->step = 0;
      t->entry = NULL;
      return TAIL_END;
    }
    t->step++;
    budget_spend(budget, OPERATION_UNITS);
    if (find_change(t, &operation, store, change)) return TAIL_CHANGE;
  } while (*budget > 0);
  return TAIL_MORE;
}

enum tail_result tail_next(struct tail *t, const struct replica *replica, size_t *budget,
                           struct change *change) {
  const struct store *store = replica_store(replica);
  enum tail_result result;
  if (t->resets) begin_walk(t, replica);
  for (;;) {
    if (t->walk != NULL) {
      result = walk_next(t, replica, budget, change);
      if (result != TAIL_END) return result;
      t->index = t->walk->end;
      tail_close(t);
    }
    if (t->entry == NULL) {
      if (t->step == 0 && t->watcher != NULL)
        t->index = watchers_skippable_index(t->watchers, t->watcher, t->index);
      if (t->index == replica_applied(replica)) {
        t->has_skipped_deletion = false;
        return TAIL_END;
      }
      if (*budget == 0) return TAIL_MORE;
      const struct coracle_raft_entry *entry = replica_applied_entry(replica, t->index + 1);
      const bool knows_deletions = t->index >= store_deletions(store)->since;
      if (entry == NULL && knows_deletions && replica_can_load(replica, t->index + 1)) return TAIL_WAITS;
      if (entry == NULL || !knows_deletions) {
        begin_walk(t, replica);
        continue;
      }
      begin_entry(t, entry);
      budget_spend(budget, ENTRY_UNITS);
    }
    result = entry_next(t, store, budget, change);
    if (result != TAIL_END) return result;
  }
}
