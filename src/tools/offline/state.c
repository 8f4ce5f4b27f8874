/* The documents that a data directory holds, put together as a starting node does it, and the differences
 * between two states of them. */
#include "offline/internal.h"

#include "auth/grants.h"
#include "store/unique.h"
#include "json/text.h"

#include <assert.h>
#include <inttypes.h>

/* ---- Images ---- */

uint64_t state_memory_bytes(const struct store *store) {
  /* The overhead of each in records, tables and trees, beside its own bytes. The allocator adds a sixteenth.
   */
  enum { DOCUMENT_BYTES = 56, EXPIRING_BYTES = 96, IDEMPOTENCY_KEY_BYTES = 72 };
  return store_bytes(store) + store_bytes(store) / 16 + store_documents(store) * DOCUMENT_BYTES +
         store_expiring(store) * EXPIRING_BYTES + store_idempotency_key_count(store) * IDEMPOTENCY_KEY_BYTES +
         store_unique_memory_bytes(store) + store_partial_memory_bytes(store);
}

int state_decode_image(struct snapshot_reader *reader, const char *name, struct image_decoder *decoder,
                       uint64_t memory_bytes, struct store **store, struct disk_fault *fault) {
  struct slice block = {0};
  int error;
  snapshot_reader_rewind(reader);
  do {
    error = snapshot_reader_next(reader, &block, fault);
    if (error == 0 && block.n > 0 && image_decoder_feed(decoder, block.at, block.n) != 0) {
      disk_fault_set(fault, "%s has valid checksums, but this version cannot read its snapshot format", name);
      error = CORACLE_EDAMAGED;
    }
    if (error == 0 && state_memory_bytes(image_decoder_store(decoder)) > memory_bytes) error = CORACLE_EFULL;
  } while (error == 0 && block.n > 0);
  if (error == 0 && image_decoder_finish(decoder, store) != 0) {
    disk_fault_set(fault, "%s has valid checksums, but its documents do not match its state hash", name);
    error = CORACLE_EDAMAGED;
  }
  return error;
}

int state_read_image(struct snapshot_reader *reader, const char *name,
                     const uint8_t key[STORE_HASH_KEY_BYTES], struct store **store,
                     struct disk_fault *fault) {
  struct image_decoder *decoder = image_decoder_new(key);
  const int error = state_decode_image(reader, name, decoder, UINT64_MAX, store, fault);
  image_decoder_free(decoder);
  return error;
}

uint64_t state_count_corrupt(const struct store_view *view, const uint8_t key[STORE_HASH_KEY_BYTES],
                             char first[STATE_NAME_BYTES_MAX]) {
  struct store_record *const *records;
  const struct store_record *last = NULL;
  uint64_t corrupt = 0;
  first[0] = '\0';
  for (size_t n; (n = store_view_records(view, last, &records)) > 0; last = records[n - 1]) {
    for (size_t i = 0; i < n; i++) {
      struct json_error error;
      if (json_check(store_record_body(records[i]), key, &error) || corrupt++ > 0) continue;
      const struct slice collection = store_record_collection(records[i]), id = store_record_id(records[i]);
      snprintf(first, STATE_NAME_BYTES_MAX, "%.*s/%.*s", (int)collection.n, collection.at, (int)id.n, id.at);
    }
  }
  return corrupt;
}

/* ---- Entries ---- */

bool state_index_is_unique(const struct store *store, struct slice collection, struct slice index) {
  const struct store_unique unique = store_find_unique(store, collection, index);
  return unique.enforced != UNIQUE_NONE || unique.checking != UNIQUE_NONE;
}

const char *state_entry_error(uint8_t entry_type, const void *data, size_t n) {
  struct coracle_raft_configuration configuration;
  struct command command;
  struct command_once once;
  bool has_once;
  switch (entry_type) {
  case CORACLE_RAFT_NOOP:
    return NULL;
  case CORACLE_RAFT_CONFIGURATION:
    if (coracle_raft_configuration_decode(data, n, &configuration) == 0) return NULL;
    return "holds a cluster configuration that this version of Coracle cannot read";
  case CORACLE_RAFT_COMMAND:
    if (command_decode(data, n, &command, &once, &has_once) == 0) return NULL;
    return "holds a command that this version of Coracle cannot apply";
  default:
    return "has an entry type that this version of Coracle does not know";
  }
}

int state_apply(struct store *store, const struct log_record *entry, struct store_result *result,
                struct disk_fault *fault) {
  enum { DROPPED_AT_ONCE = 4096 }; /* documents: nobody waits in between */
  const bool is_command = entry->entry_type == CORACLE_RAFT_COMMAND;
  *result = (struct store_result){0};
  const bool is_applied =
      is_command && store_apply(store, entry->index, entry->data.at, entry->data.n, result) == 0;
  const char *refused =
      is_applied ? NULL : state_entry_error(entry->entry_type, entry->data.at, entry->data.n);
  if (refused == NULL && is_command && !is_applied) refused = "cannot be applied";
  while (store_is_busy(store)) store_step(store, DROPPED_AT_ONCE);
  if (refused == NULL) return 0;
  disk_fault_set(fault, "entry %" PRIu64 " of the log %s: a newer version may have written the entry",
                 entry->index, refused);
  return CORACLE_ELIMIT;
}

int state_replay(const struct disk_found *found, struct store *store, uint64_t after, uint64_t until,
                 struct disk_fault *fault) {
  for (size_t i = 0; i < found->entries_n; i++) {
    const struct coracle_raft_entry *entry = found->entries[i];
    const struct log_record record = {
        .index = entry->index, .entry_type = entry->type, .data = {(const char *)entry->data, entry->bytes}};
    struct store_result result;
    if (entry->index <= after || entry->index > until) continue;
    const int error = state_apply(store, &record, &result, fault);
    if (error != 0) return error;
    store_result_close(&result);
  }
  return 0;
}

/* The log may reach further back than the snapshot. That is of use only if it reaches to its very
 * beginning. */
uint64_t state_first_revision(const struct disk_found *found) {
  const bool has_whole_log = found->entries_n > 0 && found->entries[0]->index == 1;
  return found->image == NULL || has_whole_log ? 1 : found->snapshot.index;
}

uint64_t state_last_term(const struct disk_found *found) {
  if (found->last_index <= found->snapshot.index) return found->snapshot.term;
  return found->entries[found->entries_n - 1]->term;
}

int state_build(const struct disk_found *found, uint64_t until, const uint8_t key[STORE_HASH_KEY_BYTES],
                struct store **built, struct disk_fault *fault) {
  uint64_t after = 0; /* this entry the store has all */
  struct store *store;
  int error = 0;
  assert(until >= state_first_revision(found));
  if (found->image != NULL && until >= found->snapshot.index) {
    char name[FILES_NAME_BYTES_MAX];
    after = found->snapshot.index;
    snapshot_name(after, name);
    error = state_read_image(found->image, name, key, &store, fault);
    if (error != 0) return error;
  } else {
    store = store_new(key);
  }
  error = state_replay(found, store, after, until, fault);
  if (error == 0)
    *built = store;
  else
    store_free(store);
  return error;
}

/* ---- Rights ---- */

struct store_rights state_rights(const struct store *store) {
  struct grants grants;
  if (store_count(store, slice_of(TOKENS_COLLECTION)) == 0) return (struct store_rights){0};
  grants_init(&grants);
  grants_refresh(&grants, store);
  const struct store_rights rights = {.tokens_n = grants.n - grants_store_anyone(&grants),
                                      .anyone = right_name(grants.anyone->may),
                                      .is_default = !grants_store_anyone(&grants)};
  grants_close(&grants);
  return rights;
}

void state_rights_text(const struct store_rights *rights, struct bytes *out) {
  const bool is_closed = strcmp(rights->anyone, "nothing") == 0;
  bytes_printf(out, "%" PRIu64 "; requests without a token may %s", rights->tokens_n,
               is_closed ? "do nothing, so every request needs a token" : rights->anyone);
  if (rights->is_default) bytes_append_string(out, " at an open node");
}

/* ---- Differences ---- */

/* A walk over a view, document by document. */
struct cursor {
  const struct store_view *view;
  struct store_record *const *records; /* the part of the view that it is in */
  size_t n, i;
};

/* NULL: the view is at its end. */
static const struct store_record *at(const struct cursor *cursor) {
  return cursor->i < cursor->n ? cursor->records[cursor->i] : NULL;
}

static void advance(struct cursor *cursor) {
  const struct store_record *last = at(cursor); /* NULL at first */
  if (++cursor->i < cursor->n) return;
  cursor->n = store_view_records(cursor->view, last, &cursor->records);
  cursor->i = 0;
}

/* A view that is at its end comes after all others. */
static int compare(const struct store_record *a, const struct store_record *b) {
  if (a == NULL || b == NULL) return (a == NULL) - (b == NULL);
  const int by_collection = slice_compare(store_record_collection(a), store_record_collection(b));
  return by_collection != 0 ? by_collection : slice_compare(store_record_id(a), store_record_id(b));
}

void differences_find(const struct store_view *older, const struct store_view *newer,
                      struct differences *found) {
  struct cursor then = {.view = older}, now = {.view = newer};
  struct slice last = {0}; /* collection */
  *found = (struct differences){0};
  advance(&then);
  advance(&now);
  while (at(&then) != NULL || at(&now) != NULL) {
    const struct store_record *was = at(&then), *is = at(&now);
    const int order = compare(was, is);
    if (order != 0 || was->revision != is->revision) {
      const struct slice collection = store_record_collection(order <= 0 ? was : is);
      if (!slice_equal(last, collection)) {
        if (found->n == DIFFERENCES_MAX)
          found->others_n++;
        else
          memcpy(found->all[found->n++].collection, collection.at, collection.n);
        last = collection;
      }
      if (found->others_n == 0) {
        struct difference *entry = &found->all[found->n - 1];
        entry->deleted += order < 0;
        entry->changed += order == 0;
        entry->created += order > 0;
      }
    }
    if (order <= 0) advance(&then);
    if (order >= 0) advance(&now);
  }
}
