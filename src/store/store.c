/* The documents of a store, from one record to whole collections. */
#include "store/internal.h"

#include "base/codec.h"
#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

struct store *store_new(const uint8_t key[STORE_HASH_KEY_BYTES]) {
  struct store *store = memory_zalloc(sizeof *store);
  table_init(&store->table, key);
  memcpy(store->keys.hash_key, key, STORE_HASH_KEY_BYTES);
  return store;
}

bool store_free_some(struct store *store, size_t records) {
  if (!keys_free_some(&store->keys, records / RECORDS_PER_KEYS_CHUNK + 1)) return false;
  if (!member_indexes_free_some(&store->indexes, records)) return false;
  if (!index_free_some(&store->expiring.entries, records)) return false;
  if (!index_free_some(&store->index, records)) return false;
  table_close(&store->table);
  deletions_close(&store->deletions);
  free(store);
  return true;
}

void store_free(struct store *store) {
  if (store == NULL) return;
  bool done = store_free_some(store, SIZE_MAX);
  assert(done);
}

/* ---- Records ---- */

struct store_record *record_new(size_t collection_bytes, size_t id_bytes, size_t body_bytes, bool expires) {
  const size_t data_bytes = collection_bytes + id_bytes + body_bytes + (expires ? EXPIRY_BYTES : 0);
  struct store_record *r = slots_alloc(SLOTS_DOCUMENTS, offsetof(struct store_record, data) + data_bytes);
  assert(collection_bytes <= UINT8_MAX && id_bytes <= DOCUMENT_ID_BYTES_MAX);
  assert(body_bytes <= UINT32_MAX);
  /* Field by field: the padding at the end of the struct may lie behind a short record. */
  r->revision = 0;
  r->references = 1;
  r->body_bytes = (uint32_t)body_bytes;
  r->collection_bytes = (uint8_t)collection_bytes;
  r->expires = expires;
  r->id_bytes = (uint16_t)id_bytes;
  return r;
}

struct store_record *store_record_ref(struct store_record *r) {
  assert(r->references > 0 && r->references < UINT32_MAX);
  r->references++;
  return r;
}

void store_record_unref(struct store_record *r) {
  if (r == NULL) return;
  assert(r->references > 0);
  if (--r->references == 0)
    slots_free(SLOTS_DOCUMENTS, r, offsetof(struct store_record, data) + record_bytes(r));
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

static struct state_hash record_state_hash(const struct store_record *r) {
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

/* ---- Changing documents ---- */

/* Adds the part of a record to the hash of the state, or takes it away. */
static void hash_record(struct store *store, const struct store_record *record,
                        void (*change)(struct state_hash *, struct state_hash)) {
  const struct state_hash part = record_state_hash(record);
  change(&store->state_hash, part);
  if (collection_is_tokens(store_record_collection(record))) change(&store->tokens_hash, part);
}

void store_insert(struct store *store, uint64_t hash, struct store_record *record) {
  table_insert(&store->table, hash, record);
  index_insert(&store->index, record);
  member_indexes_change(&store->indexes, NULL, record);
  expiring_change(&store->expiring, NULL, record);
  store->bytes += record_bytes(record);
  hash_record(store, record, state_hash_add);
}

void store_replace(struct store *store, uint64_t hash, struct store_record *old,
                   struct store_record *record) {
  store->bytes += record_bytes(record) - record_bytes(old);
  store->outdated_bytes += record_bytes(old);
  hash_record(store, old, state_hash_subtract);
  hash_record(store, record, state_hash_add);
  member_indexes_change(&store->indexes, old, record);
  expiring_change(&store->expiring, old, record);
  table_replace(&store->table, hash, old, record);
  index_replace(&store->index, old, record);
}

void store_remove(struct store *store, uint64_t hash, struct store_record *old) {
  store->bytes -= record_bytes(old);
  store->outdated_bytes += record_bytes(old);
  hash_record(store, old, state_hash_subtract);
  member_indexes_change(&store->indexes, old, NULL);
  expiring_change(&store->expiring, old, NULL);
  table_remove(&store->table, hash, old);
  index_remove(&store->index, old);
}

/* ---- Dropping a collection ---- */

void store_drop(struct store *store, struct slice collection) {
  assert(!store_is_busy(store));
  if (index_after_in(&store->index, collection, (struct slice){0}) == NULL) return;
  memcpy(store->dropping.name, collection.at, collection.n);
  store->dropping.n = collection.n;
  member_indexes_empty(&store->indexes, collection);
}

bool store_is_busy(const struct store *store) {
  return store->dropping.n > 0;
}

/* It takes long to remove every document from the table, the tree and the hash of the state, so each call
 * removes some of them. */
bool store_go_on(struct store *store, size_t documents) {
  enum { BYTES_LIKE_ONE_DOCUMENT = 4096 }; /* a long document takes longer, since it is hashed once more */
  struct dropping *dropping = &store->dropping;
  const struct slice collection = {dropping->name, dropping->n};
  size_t done = 0;
  if (dropping->n == 0) return true;
  do {
    struct store_record *record = index_after_in(&store->index, collection, (struct slice){0});
    if (record == NULL) {
      dropping->n = 0;
      return true;
    }
    done += 1 + record->expires + record_bytes(record) / BYTES_LIKE_ONE_DOCUMENT;
    store_remove(store, table_hash(&store->table, collection, store_record_id(record)), record);
  } while (done < documents);
  return false;
}

/* ---- Reading ---- */

struct store_record *store_get(const struct store *store, struct slice collection, struct slice id) {
  if (collection.n > COLLECTION_BYTES_MAX || id.n > DOCUMENT_ID_BYTES_MAX) return NULL;
  if (is_dropping(&store->dropping, collection)) return NULL;
  return table_find(&store->table, table_hash(&store->table, collection, id), collection, id);
}

struct store_record *store_after(const struct store *store, struct slice collection, struct slice after) {
  if (is_dropping(&store->dropping, collection)) return NULL;
  return index_after_in(&store->index, collection, after);
}

static size_t run_without_tokens(const struct index *index, const struct index_key *key,
                                 struct store_record *const **records) {
  size_t n = index_run_after(index, key, records);
  while (n > 0 && collection_is_tokens(store_record_collection((*records)[n - 1]))) n--;
  return n;
}

size_t documents_after(const struct index *index, const struct dropping *dropping, struct index_key key,
                       struct store_record *const **records) {
  size_t n = run_without_tokens(index, &key, records), kept = 0;
  if (n == 0 || dropping->n == 0) return n;
  if (is_dropping(dropping, store_record_collection((*records)[0]))) {
    key = (struct index_key){.collection = store_record_collection((*records)[0]), .past_collection = true};
    n = run_without_tokens(index, &key, records);
  }
  while (kept < n && !is_dropping(dropping, store_record_collection((*records)[kept]))) kept++;
  return kept;
}

size_t store_records_after(const struct store *store, struct slice collection, struct slice id,
                           struct store_record *const **records) {
  const struct index_key key = {.collection = collection, .id = id};
  return documents_after(&store->index, &store->dropping, key, records);
}

uint64_t store_count(const struct store *store, struct slice collection) {
  return is_dropping(&store->dropping, collection) ? 0 : index_count(&store->index, collection);
}

bool store_collection_after(const struct store *store, struct slice after, struct slice *name,
                            uint64_t *count) {
  const struct index_key key = {.collection = after, .past_collection = true};
  struct store_record *const *records;
  if (documents_after(&store->index, &store->dropping, key, &records) == 0) return false;
  *name = store_record_collection(records[0]);
  *count = index_count(&store->index, *name);
  return true;
}

uint64_t store_documents(const struct store *store) {
  return store->table.records;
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
