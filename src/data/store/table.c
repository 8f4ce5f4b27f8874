/* The hash table that finds a record; internal.h says why it has parts. */
#include "store/internal.h"

#include <assert.h>
#include <sodium.h>

/* A part is resized when it leaves these bounds. Small steps keep it well filled. */
enum {
  FILLED_PERCENT_MIN = 50,
  FILLED_PERCENT_RESIZED = 70,
  FILLED_PERCENT_MAX = 87,
  SLOTS_MIN = 8,
};

#define ENTRY HASH_LAYOUT(struct table_entry)

_Static_assert((int)STORE_HASH_KEY_BYTES == (int)crypto_shorthash_KEYBYTES, "the key of SipHash-2-4");
_Static_assert(COLLECTION_BYTES_MAX <= UINT8_MAX, "table_hash() writes the length in one byte");

void table_init(struct table *t, const uint8_t hash_key[STORE_HASH_KEY_BYTES]) {
  *t = (struct table){0};
  memcpy(t->hash_key, hash_key, STORE_HASH_KEY_BYTES);
}

void table_close(struct table *t) {
  for (size_t i = 0; i < TABLE_PARTS; i++) hash_table_close(&t->parts[i]);
  *t = (struct table){0};
}

uint64_t table_hash(const struct table *t, struct slice collection, struct slice id) {
  /* The length in front tells ("ab", "c") from ("a", "bc"). */
  uint8_t input[1 + COLLECTION_BYTES_MAX + DOCUMENT_ID_BYTES_MAX], output[crypto_shorthash_BYTES];
  uint64_t hash;

  assert(collection.n <= COLLECTION_BYTES_MAX && id.n <= DOCUMENT_ID_BYTES_MAX);
  input[0] = (uint8_t)collection.n;
  if (collection.n > 0) memcpy(input + 1, collection.at, collection.n);
  if (id.n > 0) memcpy(input + 1 + collection.n, id.at, id.n);
  crypto_shorthash(output, input, 1 + collection.n + id.n, t->hash_key);
  memcpy(&hash, output, sizeof hash);
  return hash;
}

static size_t part_of(uint64_t hash) {
  return (hash >> 16) % TABLE_PARTS;
}

/* The item must be in the part under this hash. It may be there under other hashes too. */
static struct table_entry *entry_of(const struct hash_table *part, uint64_t hash, const void *item) {
  HASH_FOR_EACH (struct table_entry, entry, part, hash)
    if (entry->item == item) return entry;
  assert(false);
  return NULL;
}

static void resize(struct hash_table *part, uint64_t records) {
  const size_t slots = (size_t)(records * 100 / FILLED_PERCENT_RESIZED);
  hash_table_resize(part, slots > SLOTS_MIN ? slots : SLOTS_MIN, ENTRY);
}

void table_prefetch(const struct table *t, uint64_t hash) {
  hash_table_prefetch(&t->parts[part_of(hash)], hash, ENTRY);
}

void table_prefetch_items(const struct table *t, const uint64_t hashes[], size_t n) {
  for (size_t i = 0; i < n; i++) table_prefetch(t, hashes[i]);
  for (size_t i = 0; i < n; i++) {
    const struct table_entry *entry = hash_table_find(&t->parts[part_of(hashes[i])], hashes[i], ENTRY);
    if (entry != NULL) __builtin_prefetch(entry->item);
  }
}

static inline void *search(const struct table *t, uint64_t hash, bool (*matches)(const void *, const void *),
                           const void *wanted) {
  HASH_FOR_EACH (struct table_entry, entry, &t->parts[part_of(hash)], hash)
    if (matches(entry->item, wanted)) return entry->item;
  return NULL;
}

void *table_search(const struct table *t, uint64_t hash, bool (*matches)(const void *, const void *),
                   const void *wanted) {
  return search(t, hash, matches, wanted);
}

static bool record_has_key(const void *record, const void *wanted) {
  const struct record_key *key = wanted;
  return slice_equal(store_record_id(record), key->id) &&
         slice_equal(store_record_collection(record), key->collection);
}

struct store_record *table_find(const struct table *t, uint64_t hash, struct slice collection,
                                struct slice id) {
  return search(t, hash, record_has_key, &(struct record_key){.collection = collection, .id = id});
}

void table_insert(struct table *t, uint64_t hash, void *item) {
  struct hash_table *part = &t->parts[part_of(hash)];
  const uint64_t records = part->n + 1;
  if (records * 100 > (uint64_t)part->capacity * FILLED_PERCENT_MAX) resize(part, records);
  ((struct table_entry *)hash_table_put(part, hash, ENTRY))->item = item;
  t->records++;
}

void table_replace(struct table *t, uint64_t hash, const void *old, void *item) {
  entry_of(&t->parts[part_of(hash)], hash, old)->item = item;
}

void table_remove(struct table *t, uint64_t hash, const void *item) {
  struct hash_table *part = &t->parts[part_of(hash)];
  hash_table_remove(part, entry_of(part, hash, item), ENTRY);
  t->records--;
  if (part->capacity > SLOTS_MIN && (uint64_t)part->n * 100 < (uint64_t)part->capacity * FILLED_PERCENT_MIN)
    resize(part, part->n);
}

void *table_take_any(struct table *t) {
  for (; t->emptied < TABLE_PARTS; t->emptied++) {
    struct hash_table *part = &t->parts[t->emptied];
    while (part->capacity > 0) {
      const struct table_entry *entry = hash_table_at(part, --part->capacity, ENTRY);
      if (entry != NULL) return entry->item;
    }
    hash_table_close(part);
  }
  return NULL;
}
