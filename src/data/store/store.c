/* The documents of a store, from one record to whole collections. */
#include "store/internal.h"

#include "base/codec.h"
#include "base/memory.h"
#include "base/slab.h"
#include "store/column_cache.h"
#include "store/order_cache.h"
#include "store/progress.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

struct store *store_new(const uint8_t key[STORE_HASH_KEY_BYTES]) {
  struct store *store = memory_zalloc(sizeof *store);
  table_init(&store->table, key);
  memcpy(store->keys.hash_key, key, STORE_HASH_KEY_BYTES);
  store->memory.account = memory_account_of(UINT64_MAX, UINT64_MAX, UINT64_MAX);
  store->indexes.references = reference_count_new();
  store->indexes.scans = QUEUE_OF(struct document_scan);
  store->dropped = QUEUE_OF(struct record_tree);
  store->unique.discarded = QUEUE_OF(struct table *);
  store->searches.discarded = QUEUE_OF(struct search_queue *);
  store->column_cache = column_cache_new(key);
  store->order_cache = order_cache_new();
  store->new_views = view_generation_new();
  store->marked_views = view_generation_new();
  store->recent = memory_zalloc(sizeof *store->recent);
  store->loans = memory_alloc(sizeof *store->loans);
  list_init(store->loans);
  return store;
}

bool store_free_step(struct store *store, size_t records) {
  loans_outlive_store(store);
  if (!column_cache_close_step(store->column_cache, records)) return false;
  if (!keys_free_step(&store->keys, records / RECORDS_PER_KEYS_CHUNK + 1)) return false;
  if (!staged_free_step(store, records)) return false;
  if (!unique_indexes_free_step(store, records)) return false;
  declared_indexes_end_scans(&store->indexes);
  if (!declared_indexes_free_step(&store->indexes, records)) return false;
  if (!searches_free_step(store, records)) return false;
  if (!record_tree_free_step(&store->expiring.entries, records)) return false;
  if (!record_tree_free_step(&store->index, records)) return false;
  if (!record_tree_free_step(&store->collections, records)) return false;
  for (struct record_tree *dropped; (dropped = queue_at(&store->dropped, 0)) != NULL;
       queue_pop(&store->dropped))
    if (!record_tree_free_step(dropped, records)) return false;
  queue_close(&store->dropped);
  table_close(&store->table);
  deletions_close(&store->deletions);
  old_names_forget(&store->old_names, store->revision);
  bytes_close(&store->marks);
  bytes_close(&store->defragmented.collection);
  bytes_close(&store->defragmented.id);
  view_generation_unref(store->new_views);
  view_generation_unref(store->marked_views);
  column_cache_unref(store->column_cache);
  order_cache_unref(store->order_cache);
  free(store->recent);
  free(store->loans);
  free(store);
  return true;
}

void store_free(struct store *store) {
  if (store == NULL) return;
  bool done = store_free_step(store, SIZE_MAX);
  assert(done);
}

/* ---- Records ---- */

/* One log entry may remove hundreds of documents, and must not read all their bytes again. So a long record
 * keeps its part of the state hash behind its data. */
static size_t kept_hash_bytes(uint64_t data_bytes) {
  enum { LONG_BYTES = 512 };
  return data_bytes >= LONG_BYTES ? sizeof(struct state_hash) : 0;
}

static size_t allocated_bytes(uint64_t data_bytes) {
  return offsetof(struct store_record, data) + data_bytes + kept_hash_bytes(data_bytes);
}

struct store_record *record_new(size_t collection_bytes, size_t id_bytes, size_t body_bytes, bool expires) {
  const size_t data_bytes = collection_bytes + id_bytes + body_bytes + (expires ? EXPIRY_BYTES : 0);
  struct store_record *r = slab_alloc(SLAB_DOCUMENTS, allocated_bytes(data_bytes));
  assert(collection_bytes <= UINT8_MAX && id_bytes <= DOCUMENT_ID_BYTES_MAX);
  assert(body_bytes <= UINT32_MAX);
  /* Field by field: the padding at the end of the struct may lie behind a short record. */
  r->revision = 0;
  r->references = 1;
  r->body_bytes = (uint32_t)body_bytes;
  r->number = 0;
  r->collection_bytes = (uint8_t)collection_bytes;
  r->expires = expires;
  r->is_new = false;
  r->is_replacement = false;
  r->id_bytes = (uint16_t)id_bytes;
  return r;
}

uint64_t record_memory_bytes(const struct store_record *r) {
  return slab_slot_bytes(allocated_bytes(record_bytes(r)));
}

struct store_record *store_record_with_body(const struct store_record *r, struct slice body) {
  const size_t name_bytes = (size_t)r->collection_bytes + r->id_bytes;
  struct store_record *copy = record_new(r->collection_bytes, r->id_bytes, body.n, r->expires);
  copy->revision = r->revision;
  memcpy(copy->data, r->data, name_bytes);
  if (body.n > 0) memcpy(copy->data + name_bytes, body.at, body.n);
  if (r->expires)
    memcpy(copy->data + name_bytes + body.n, r->data + name_bytes + r->body_bytes, EXPIRY_BYTES);
  return copy;
}

struct store_record *store_record_of_version(struct slice collection, struct slice id, struct slice body,
                                             uint64_t revision, uint64_t expires_ms) {
  struct store_record *r = record_new(collection.n, id.n, body.n, expires_ms != 0);
  r->revision = revision;
  memcpy(r->data, collection.at, collection.n);
  memcpy(r->data + collection.n, id.at, id.n);
  memcpy(r->data + collection.n + id.n, body.at, body.n);
  if (expires_ms != 0)
    write_uint((uint8_t *)r->data + record_bytes(r) - EXPIRY_BYTES, expires_ms, EXPIRY_BYTES);
  return r;
}

struct store_record *record_copy_to_move(const struct store_record *r, struct slab_mover *mover) {
  const size_t bytes = allocated_bytes(record_bytes(r));
  if (!slab_should_move(mover, r, bytes)) return NULL;
  struct store_record *copy = slab_copy(mover, r, bytes);
  copy->references = 1;
  return copy;
}

struct store_record *store_record_ref(struct store_record *r) {
  assert(r->references > 0 && r->references < UINT32_MAX);
  r->references++;
  return r;
}

void store_record_unref(struct store_record *r) {
  if (r == NULL) return;
  assert(r->references > 0);
  if (--r->references == 0) slab_free(SLAB_DOCUMENTS, r, allocated_bytes(record_bytes(r)));
}

uint64_t record_bytes(const struct store_record *r) {
  return (uint64_t)r->collection_bytes + r->id_bytes + r->body_bytes + (r->expires ? EXPIRY_BYTES : 0);
}

uint64_t store_record_expires_ms(const struct store_record *r) {
  if (!r->expires) return 0;
  struct reader reader = reader_of(r->data + record_bytes(r) - EXPIRY_BYTES, EXPIRY_BYTES);
  return get_u64(&reader);
}

void record_encode_head(const struct store_record *r, uint8_t head[RECORD_HEAD_BYTES]) {
  uint8_t *at = write_uint(head, r->revision, 8);
  at = write_uint(at, r->body_bytes, 4);
  at = write_uint(at, r->id_bytes | (r->expires ? RECORD_EXPIRES : 0), 2);
  write_uint(at, r->collection_bytes, 1);
}

/* ---- The hash of the state ---- */

struct state_hash record_state_hash(const struct store_record *r) {
  uint8_t head[RECORD_HEAD_BYTES];
  record_encode_head(r, head);
  XXH128_hash_t hash = XXH3_128bits_withSeed(r->data, record_bytes(r), XXH3_64bits(head, sizeof head));
  return (struct state_hash){.low = hash.low64, .high = hash.high64};
}

struct state_hash state_hash_of(const void *data, size_t n) {
  XXH128_hash_t hash = XXH3_128bits(data, n);
  return (struct state_hash){.low = hash.low64, .high = hash.high64};
}

void state_hash_add(struct state_hash *sum, struct state_hash part) {
  sum->low += part.low;
  sum->high += part.high + (sum->low < part.low); /* the carry */
}

void state_hash_subtract(struct state_hash *sum, struct state_hash part) {
  sum->high -= part.high + (sum->low < part.low); /* the borrow */
  sum->low -= part.low;
}

/* ---- The cluster's protocol version ---- */

void raised_protocol_encode(const struct raised_protocol *protocol, uint8_t bytes[RAISED_PROTOCOL_BYTES]) {
  write_uint(write_uint(bytes, protocol->version, 8), protocol->first_raise_revision, 8);
}

static struct state_hash protocol_state_hash(const struct raised_protocol *protocol) {
  uint8_t bytes[RAISED_PROTOCOL_BYTES];
  raised_protocol_encode(protocol, bytes);
  return state_hash_of(bytes, sizeof bytes);
}

void store_raise_protocol(struct store *store, uint64_t version, uint64_t revision) {
  struct raised_protocol *protocol = &store->protocol;
  if (version <= protocol->version) return;
  if (protocol->version == 0)
    protocol->first_raise_revision = revision;
  else
    state_hash_subtract(&store->state_hash, protocol_state_hash(protocol));
  protocol->version = version;
  state_hash_add(&store->state_hash, protocol_state_hash(protocol));
}

uint64_t store_protocol(const struct store *store) {
  return store->protocol.version;
}

/* ---- The last forget ---- */

static struct state_hash forget_state_hash(uint64_t revision) {
  uint8_t bytes[1 + 8] = {COMMAND_FORGET}; /* the clock's hash is that of 8 bytes */
  write_uint(bytes + 1, revision, 8);
  return revision != 0 ? state_hash_of(bytes, sizeof bytes) : (struct state_hash){0};
}

void store_set_forget_revision(struct store *store, uint64_t revision) {
  state_hash_subtract(&store->state_hash, forget_state_hash(store->forget_revision));
  store->forget_revision = revision;
  order_cache_clear(store->order_cache); /* its keys are digests of filters */
  state_hash_add(&store->state_hash, forget_state_hash(revision));
}

uint64_t store_forget_revision(const struct store *store) {
  return store->forget_revision;
}

/* ---- Changing documents ---- */

/* The sums over the documents of one collection. A drop subtracts them from those of the store. */
struct totals {
  struct state_hash hash;
  uint64_t bytes, expiring;
};

/* The body of a record is not aligned, so the totals are copied. */
static struct totals totals_of(const struct store_record *entry) {
  struct totals totals;
  memcpy(&totals, store_record_body(entry).at, sizeof totals);
  return totals;
}

static struct state_hash hash_of_new_record(struct store_record *r) {
  const struct state_hash hash = record_state_hash(r);
  if (kept_hash_bytes(record_bytes(r)) > 0) memcpy(r->data + record_bytes(r), &hash, sizeof hash);
  return hash;
}

static struct state_hash hash_of_stored_record(const struct store_record *r) {
  struct state_hash hash;
  if (kept_hash_bytes(record_bytes(r)) == 0) return record_state_hash(r);
  memcpy(&hash, r->data + record_bytes(r), sizeof hash);
  return hash;
}

/* Updates all sums: `record` takes the place of `old`. Either may be NULL. */
static void count_change(struct store *store, const struct store_record *old, struct store_record *record) {
  enum { FREED_BYTES_PER_OPERATION = 128 * 1024 };
  const struct slice collection = store_record_collection(old != NULL ? old : record);
  struct totals change = {0}; /* negative numbers wrap around */
  if (record != NULL)
    change = (struct totals){hash_of_new_record(record), record_bytes(record), record->expires};
  if (old != NULL) {
    state_hash_subtract(&change.hash, hash_of_stored_record(old));
    store->indexes.work += old->body_bytes / FREED_BYTES_PER_OPERATION;
    change.bytes -= record_bytes(old);
    change.expiring -= old->expires;
    store->outdated_bytes += record_bytes(old);
    loans_count_outdated(store, old);
  }
  state_hash_add(&store->state_hash, change.hash);
  if (collection_is_tokens(collection)) state_hash_add(&store->tokens_hash, change.hash);
  if (slice_is(collection, SCHEMAS_COLLECTION)) store->has_had_schema = true;
  if (slice_is(collection, COUNTERS_COLLECTION)) store->has_counters = true;
  if (collection_is_hidden(collection) && collection_holds_progress(collection)) {
    const uint64_t added_n = (uint64_t)(record != NULL) - (old != NULL);
    store->progress_bytes += change.bytes;
    if (slice_is(collection, UNFINISHED_COLLECTION)) {
      store->unfinished_changes_n += added_n;
    } else {
      store->ended_changes_n += added_n;
      store->ended_changes_bytes += change.bytes;
    }
  }
  store->bytes += change.bytes;
  store->expiring.n += change.expiring;

  struct store_record *entry = record_tree_find_collection(&store->collections, collection);
  struct totals totals = {0};
  if (entry != NULL) {
    totals = totals_of(entry);
  } else {
    entry = record_new(collection.n, 0, sizeof totals, false);
    memcpy(entry->data, collection.at, collection.n);
    record_tree_insert(&store->collections, entry);
  }
  state_hash_add(&totals.hash, change.hash);
  totals.bytes += change.bytes;
  totals.expiring += change.expiring;
  memcpy(entry->data + collection.n, &totals, sizeof totals); /* no view shares this tree */
  entry->revision = ++store->changes_n;
  if (totals.bytes == 0) record_tree_remove(&store->collections, entry);
}

uint64_t store_view_collection_version(const struct store_view *view, const struct store *store,
                                       struct slice collection) {
  if (!store_view_is_current(view, store)) return 0;
  const struct store_record *entry = record_tree_find(&store->collections, collection, (struct slice){0});
  return entry != NULL ? entry->revision : 0;
}

void store_insert(struct store *store, uint64_t hash, struct store_record *record) {
  table_insert(&store->table, hash, record);
  record_tree_insert(&store->index, record);
  declared_indexes_apply_write(&store->indexes, NULL, record);
  searches_apply_write(store, NULL, record);
  expiring_change(&store->expiring, NULL, record);
  count_change(store, NULL, record);
  store->documents++;
  store_forget_lookups(store, store_record_collection(record));
}

void store_replace(struct store *store, uint64_t hash, struct store_record *old,
                   struct store_record *record) {
  count_change(store, old, record);
  declared_indexes_apply_write(&store->indexes, old, record);
  searches_apply_write(store, old, record);
  expiring_change(&store->expiring, old, record);
  table_replace(&store->table, hash, old, record);
  store_forget_lookups(store, store_record_collection(old));
  record_tree_replace(&store->index, old, record);
}

void store_remove(struct store *store, uint64_t hash, struct store_record *old) {
  store->documents--;
  count_change(store, old, NULL);
  declared_indexes_apply_write(&store->indexes, old, NULL);
  searches_apply_write(store, old, NULL);
  expiring_change(&store->expiring, old, NULL);
  table_remove(&store->table, hash, old);
  store_forget_lookups(store, store_record_collection(old));
  record_tree_remove(&store->index, old);
}

void store_put_hidden(struct store *store, struct slice collection, struct slice id, struct slice body,
                      uint64_t revision) {
  assert(collection_is_hidden(collection)); /* so no unique index has to accept it */
  struct store_record *record = record_new(collection.n, id.n, body.n, false);
  record->revision = revision;
  memcpy(record->data, collection.at, collection.n);
  memcpy(record->data + collection.n, id.at, id.n);
  memcpy(record->data + collection.n + id.n, body.at, body.n);

  const uint64_t hash = table_hash(&store->table, collection, id);
  struct store_record *old = store_find(store, hash, collection, id);
  if (old == NULL)
    store_insert(store, hash, record);
  else
    store_replace(store, hash, old, record);
}

uint64_t store_collection_bytes(const struct store *store, struct slice collection) {
  const struct store_record *entry = record_tree_find(&store->collections, collection, (struct slice){0});
  return entry != NULL ? totals_of(entry).bytes : 0;
}

uint64_t store_collection_expiring(const struct store *store, struct slice collection) {
  const struct store_record *entry = record_tree_find(&store->collections, collection, (struct slice){0});
  return entry != NULL ? totals_of(entry).expiring : 0;
}

/* ---- Dropping a collection ---- */

bool store_drop(struct store *store, struct slice collection) {
  struct store_record *entry = record_tree_find(&store->collections, collection, (struct slice){0});
  if (entry == NULL) return false;
  const struct totals totals = totals_of(entry);
  loans_count_drop(store, collection, totals.bytes);
  const struct record_tree documents = record_tree_cut(&store->index, collection);
  *(struct record_tree *)queue_push(&store->dropped) = documents;
  store->documents -= record_tree_records(&documents);
  store->bytes -= totals.bytes;
  store->outdated_bytes += totals.bytes;
  store->expiring.n -= totals.expiring;
  state_hash_subtract(&store->state_hash, totals.hash);
  declared_indexes_clear_entries(&store->indexes, collection);
  unique_indexes_clear(store, collection);
  searches_clear(store, collection);
  record_tree_remove(&store->collections, entry);
  return true;
}

bool store_is_busy(const struct store *store) {
  return store->dropped.n > 0 || store->unique.discarded.n > 0;
}

bool store_step(struct store *store, size_t documents) {
  enum { BYTES_LIKE_ONE_DOCUMENT = 4096 }; /* a long document takes longer: its pages go back to the system */
  size_t done = 0;
  for (struct record_tree *dropped; (dropped = queue_at(&store->dropped, 0)) != NULL;) {
    if (done > 0 && done >= documents) return false;
    struct store_record *record = record_tree_after(dropped, &(struct record_key){0});
    const uint64_t hash = table_hash(&store->table, store_record_collection(record), store_record_id(record));
    done += 1 + record->expires + record_bytes(record) / BYTES_LIKE_ONE_DOCUMENT;
    expiring_change(&store->expiring, record, NULL);
    table_remove(&store->table, hash, record);
    record_tree_remove(dropped, record);
    if (dropped->root == NULL) queue_pop(&store->dropped);
  }
  return unique_indexes_free_tables(&store->unique, documents > done ? documents - done : 0);
}

/* ---- Reading ---- */

struct store_record *store_find(const struct store *store, uint64_t hash, struct slice collection,
                                struct slice id) {
  struct store_record *record = table_find(&store->table, hash, collection, id);
  /* The table has dropped documents until they are freed. The tree is slower, but has none of them. */
  return record != NULL && store->dropped.n > 0 ? record_tree_find(&store->index, collection, id) : record;
}

struct store_record *store_get(const struct store *store, struct slice collection, struct slice id) {
  if (collection.n > COLLECTION_BYTES_MAX || id.n > DOCUMENT_ID_BYTES_MAX) return NULL;
  return store_find(store, table_hash(&store->table, collection, id), collection, id);
}

/* As store_get(), for a hidden collection whose ids are names of collections. Each write asks several times
 * for the same name. */
static struct store_record *get_by_name(const struct store *store, struct recent_lookup *recent,
                                        struct slice hidden, struct slice name) {
  if (name.n == 0 || name.n > sizeof recent->name) return store_get(store, hidden, name);
  if (!slice_equal(name, (struct slice){recent->name, recent->name_bytes})) {
    recent->record = store_get(store, hidden, name);
    recent->name_bytes = name.n;
    memcpy(recent->name, name.at, name.n);
  }
  return recent->record;
}

void store_forget_lookups(struct store *store, struct slice collection) {
  struct recent_lookups *recent = store->recent;
  if (collection_is_hidden(collection))
    recent->schema.name_bytes = recent->counter.name_bytes = recent->references.name_bytes = 0;
}

struct store_record *store_references_record(const struct store *store, struct slice collection) {
  return get_by_name(store, &store->recent->references, slice_of(REFERENCES_COLLECTION), collection);
}

struct store_record *store_counter_record(const struct store *store, struct slice collection) {
  return get_by_name(store, &store->recent->counter, slice_of(COUNTERS_COLLECTION), collection);
}

struct store_record *store_schema(const struct store *store, struct slice collection) {
  if (!store->has_had_schema) return NULL;
  return get_by_name(store, &store->recent->schema, slice_of(SCHEMAS_COLLECTION), collection);
}

struct store_record *store_search_declaration(const struct store *store, struct slice collection) {
  return store_get(store, slice_of(SEARCHES_COLLECTION), collection);
}

struct store_record *store_after(const struct store *store, struct slice collection, struct slice after) {
  return record_tree_after_in(&store->index, collection, after);
}

size_t documents_after(const struct record_tree *index, const struct record_key *key,
                       struct store_record *const **records) {
  size_t n = record_tree_run_after(index, key, records);
  while (n > 0 && collection_is_hidden(store_record_collection((*records)[n - 1]))) n--;
  return n;
}

size_t store_records_after(const struct store *store, struct slice collection, struct slice id,
                           struct store_record *const **records) {
  const struct record_key key = {.collection = collection, .id = id};
  return documents_after(&store->index, &key, records);
}

uint64_t store_count(const struct store *store, struct slice collection) {
  return record_tree_count(&store->index, collection);
}

bool store_collection_after(const struct store *store, struct slice after, struct slice *name,
                            uint64_t *count) {
  const struct record_key key = {.collection = after, .past_collection = true};
  struct store_record *const *records;
  if (documents_after(&store->index, &key, &records) == 0) return false;
  *name = store_record_collection(records[0]);
  *count = record_tree_count(&store->index, *name);
  return true;
}

uint64_t store_documents(const struct store *store) {
  return store->documents;
}

uint64_t visible_documents(const struct record_tree *tree) {
  return record_tree_rank(tree, &(struct record_key){.collection = slice_of("~")});
}

uint64_t store_client_documents(const struct store *store) {
  return visible_documents(&store->index);
}

uint64_t store_data_bytes(const struct store *store) {
  return store->bytes - store->progress_bytes;
}

uint64_t store_bytes(const struct store *store) {
  return store->bytes;
}

uint64_t store_outdated_bytes(const struct store *store) {
  return store->outdated_bytes;
}

uint64_t store_revision(const struct store *store) {
  return store->revision;
}

struct state_hash store_state_hash(const struct store *store) {
  return store->state_hash;
}

struct state_hash store_tokens_hash(const struct store *store) {
  return store->tokens_hash;
}
