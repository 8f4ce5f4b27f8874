/* The hash table that finds a record; internal.h says why it has parts.
 *
 * A part is an array with linear probing (Knuth, TAOCP 3, section 6.4). The hash of an entry gives its home.
 * The entry lies there or behind it, with no free place between; the first place follows the last. */
#include "store/internal.h"

#include "base/memory.h"

#include <assert.h>
#include <sodium.h>
#include <stdlib.h>

/* A part is resized when it leaves these bounds. Small steps keep it well filled. */
enum {
  FILLED_PERCENT_MIN = 50,
  FILLED_PERCENT_RESIZED = 70,
  FILLED_PERCENT_MAX = 87,
  PLACES_MIN = 8,
};

_Static_assert((int)STORE_HASH_KEY_BYTES == (int)crypto_shorthash_KEYBYTES, "the key of SipHash-2-4");
_Static_assert(COLLECTION_BYTES_MAX <= UINT8_MAX, "table_hash() writes the length in one byte");

void table_init(struct table *t, const uint8_t hash_key[STORE_HASH_KEY_BYTES]) {
  *t = (struct table){0};
  memcpy(t->hash_key, hash_key, STORE_HASH_KEY_BYTES);
}

void table_close(struct table *t) {
  for (size_t i = 0; i < TABLE_PARTS; i++) free(t->parts[i].entries);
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

/* ---- Places ---- */

static size_t part_of(uint64_t hash) {
  return (hash >> 16) % TABLE_PARTS;
}

/* Scales the hash down to the places, which need not be a power of two. */
static uint32_t home_of(const struct table_part *part, uint16_t hash) {
  return (uint32_t)((uint64_t)hash * part->places >> 16);
}

static uint32_t next_place(const struct table_part *part, uint32_t at) {
  return at + 1 < part->places ? at + 1 : 0;
}

static uint32_t steps_between(const struct table_part *part, uint32_t from, uint32_t to) {
  return from <= to ? to - from : part->places - from + to;
}

/* The place of an item that is in the part. It may be there under other hashes too. */
static uint32_t place_of(const struct table_part *part, uint16_t hash, const void *item) {
  uint32_t at = home_of(part, hash);
  for (; part->entries[at].item != item || part->entries[at].hash != hash; at = next_place(part, at))
    assert(part->entries[at].item != NULL);
  return at;
}

static void put(struct table_part *part, struct table_entry entry) {
  uint32_t at = home_of(part, entry.hash);
  while (part->entries[at].item != NULL) at = next_place(part, at);
  part->entries[at] = entry;
}

/* Moves the entries to a new array that suits part->records. */
static void resize(struct table_part *part) {
  const struct table_part old = *part;
  const uint64_t places = (uint64_t)part->records * 100 / FILLED_PERCENT_RESIZED;
  assert(places <= UINT32_MAX);
  part->places = places > PLACES_MIN ? (uint32_t)places : PLACES_MIN;
  part->entries = memory_zalloc(part->places * sizeof *part->entries);
  for (uint32_t at = 0; at < old.places; at++)
    if (old.entries[at].item != NULL) put(part, old.entries[at]);
  free(old.entries);
}

/* ---- Records ---- */

void table_prefetch(const struct table *t, uint64_t hash) {
  const struct table_part *part = &t->parts[part_of(hash)];
  if (part->records > 0) __builtin_prefetch(&part->entries[home_of(part, (uint16_t)hash)]);
}

void table_prefetch_items(const struct table *t, const uint64_t hashes[], size_t n) {
  for (size_t i = 0; i < n; i++) table_prefetch(t, hashes[i]);
  for (size_t i = 0; i < n; i++) {
    const struct table_part *part = &t->parts[part_of(hashes[i])];
    if (part->records == 0) continue;
    uint32_t at = home_of(part, (uint16_t)hashes[i]);
    while (part->entries[at].item != NULL && part->entries[at].hash != (uint16_t)hashes[i])
      at = next_place(part, at);
    __builtin_prefetch(part->entries[at].item);
  }
}

static inline void *search(const struct table *t, uint64_t hash, bool (*matches)(const void *, const void *),
                           const void *wanted) {
  const struct table_part *part = &t->parts[part_of(hash)];
  if (part->records == 0) return NULL;
  for (uint32_t at = home_of(part, (uint16_t)hash);; at = next_place(part, at)) {
    void *item = part->entries[at].item;
    if (item == NULL || (part->entries[at].hash == (uint16_t)hash && matches(item, wanted))) return item;
  }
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
  struct table_part *part = &t->parts[part_of(hash)];
  t->records++;
  part->records++;
  if ((uint64_t)part->records * 100 > (uint64_t)part->places * FILLED_PERCENT_MAX) resize(part);
  put(part, (struct table_entry){(uint16_t)hash, item});
}

void table_replace(struct table *t, uint64_t hash, const void *old, void *item) {
  struct table_part *part = &t->parts[part_of(hash)];
  part->entries[place_of(part, (uint16_t)hash, old)].item = item;
}

void table_remove(struct table *t, uint64_t hash, const void *item) {
  struct table_part *part = &t->parts[part_of(hash)];
  uint32_t gap = place_of(part, (uint16_t)hash, item);

  /* A search would end at the gap. So each entry that was pushed past it moves into it, and leaves the next
   * gap. */
  for (uint32_t at = next_place(part, gap); part->entries[at].item != NULL; at = next_place(part, at)) {
    const uint32_t home = home_of(part, part->entries[at].hash);
    if (steps_between(part, home, at) < steps_between(part, gap, at)) continue;
    part->entries[gap] = part->entries[at];
    gap = at;
  }
  part->entries[gap].item = NULL;

  t->records--;
  part->records--;
  if (part->places > PLACES_MIN &&
      (uint64_t)part->records * 100 < (uint64_t)part->places * FILLED_PERCENT_MIN)
    resize(part);
}

void *table_take_any(struct table *t) {
  for (; t->emptied < TABLE_PARTS; t->emptied++) {
    struct table_part *part = &t->parts[t->emptied];
    while (part->places > 0)
      if (part->entries[--part->places].item != NULL) return part->entries[part->places].item;
    free(part->entries);
    part->entries = NULL;
  }
  return NULL;
}
