#include "relation/id_map.h"

#include <sodium.h>

struct id_slot {
  uint64_t hash;
  uint32_t position, id_bytes;
};

/* An id that fits into a word gets a keyed permutation of it. So its slot identifies it, without the two
 * cache misses for its text. Most integer ids are that short. */
static bool is_short(struct slice id) {
  return id.n <= sizeof(uint64_t);
}

static uint64_t hash_of_short(const struct id_map *map, struct slice id) {
  uint64_t word = 0, keys[2];
  memcpy(keys, map->seed, sizeof keys);
  for (size_t i = 0; i < id.n; i++) word = word << 8 | (uint8_t)id.at[i];
  for (size_t i = 0; i < 2; i++) word = ((word ^ word >> 32) + keys[i]) * UINT64_C(0x9e3779b97f4a7c15);
  return word;
}

static uint64_t hash_of(const struct id_map *map, struct slice id) {
  uint64_t hash;
  if (is_short(id)) return hash_of_short(map, id);
  crypto_shorthash((uint8_t *)&hash, (const uint8_t *)id.at, id.n, map->seed);
  return hash;
}

struct slice id_map_id_at(const struct id_map *map, size_t position) {
  const size_t begin = position > 0 ? map->ids.at[position - 1].text_end : 0;
  return (struct slice){(const char *)map->texts.data + begin, map->ids.at[position].text_end - begin};
}

static struct document_span *find(const struct id_map *map, struct slice id, uint64_t hash) {
  HASH_FOR_EACH (struct id_slot, slot, &map->table, hash)
    if (slot->id_bytes == id.n && (is_short(id) || slice_equal(id_map_id_at(map, slot->position), id)))
      return &map->ids.at[slot->position].value;
  return NULL;
}

/* Returns the value of an id that is the one spelling of a small integer, or else UINT32_MAX. */
static inline uint32_t integer_of(struct slice id) {
  enum { DIGITS_MAX = 9 };
  uint32_t integer = 0;
  if (id.n > DIGITS_MAX || (id.n != 1 && (id.n == 0 || id.at[0] == '0'))) return UINT32_MAX;
  for (size_t i = 0; i < id.n; i++) {
    const uint32_t digit = (uint32_t)(uint8_t)id.at[i] - '0';
    if (digit > 9) return UINT32_MAX;
    integer = 10 * integer + digit;
  }
  return integer;
}

struct document_span *id_map_find(const struct id_map *map, struct slice id) {
  const uint32_t integer = map->by_integer.n > 0 ? integer_of(id) : UINT32_MAX;
  if (integer < map->by_integer.n)
    return map->by_integer.at[integer] > 0 ? &map->ids.at[map->by_integer.at[integer] - 1].value : NULL;
  return map->table.n > 0 ? find(map, id, hash_of(map, id)) : NULL;
}

void id_map_find_several(const struct id_map *map, const struct slice ids[], size_t n,
                         const struct document_span *found[]) {
  enum { IDS_MAX = 64, CACHED_IDS_MAX = 1024 }; /* a small table is in the cache anyway */
  assert(n <= IDS_MAX);
  if (map->by_integer.n > 0 || map->table.n <= CACHED_IDS_MAX) {
    for (size_t i = 0; i < n; i++) found[i] = id_map_find(map, ids[i]);
    return;
  }

  /* A search reads a slot, then its entry, and then that entry's text. */
  uint64_t hashes[IDS_MAX];
  const struct id_slot *slots[IDS_MAX];
  for (size_t i = 0; i < n; i++) {
    hashes[i] = hash_of(map, ids[i]);
    hash_table_prefetch(&map->table, hashes[i], HASH_LAYOUT(struct id_slot));
  }
  for (size_t i = 0; i < n; i++) {
    slots[i] = hash_table_find(&map->table, hashes[i], HASH_LAYOUT(struct id_slot));
    if (slots[i] != NULL) __builtin_prefetch(&map->ids.at[slots[i]->position]);
  }
  for (size_t i = 0; i < n; i++)
    if (slots[i] != NULL && !is_short(ids[i])) __builtin_prefetch(id_map_id_at(map, slots[i]->position).at);
  for (size_t i = 0; i < n; i++) found[i] = slots[i] != NULL ? find(map, ids[i], hashes[i]) : NULL;
}

/* Moves all ids into the array if that is not much larger than their table would be. */
static void try_array(struct id_map *map) {
  enum { IDS_MIN = 96, SLOTS_PER_ID = 16 };
  const uint32_t integer_max = map->integer_max;
  if (map->ids.n < IDS_MIN || integer_max == UINT32_MAX || integer_max / SLOTS_PER_ID > map->ids.n) return;
  const size_t old_n = map->by_integer.n, n = (size_t)integer_max + integer_max / 2 + 1;
  ARRAY_RESERVE(map->by_integer, n);
  memset(map->by_integer.at + old_n, 0, (n - old_n) * sizeof *map->by_integer.at);
  map->by_integer.n = (uint32_t)n;
  for (size_t i = 0; i < map->table.capacity; i++) {
    const struct id_slot *slot = hash_table_at(&map->table, i, HASH_LAYOUT(struct id_slot));
    if (slot != NULL) map->by_integer.at[integer_of(id_map_id_at(map, slot->position))] = slot->position + 1;
  }
  hash_table_close(&map->table);
}

static struct document_span *append(struct id_map *map, struct slice id) {
  bytes_append_slice(&map->texts, id);
  struct mapped_id *added = ARRAY_PUSH(map->ids);
  *added = (struct mapped_id){.text_end = map->texts.n};
  return &added->value;
}

struct document_span *id_map_add(struct id_map *map, struct slice id) {
  const uint32_t integer = integer_of(id);
  if (integer > map->integer_max) map->integer_max = integer;
  if (integer >= map->by_integer.n && hash_table_is_full(&map->table)) try_array(map);
  if (integer < map->by_integer.n) {
    uint32_t *position = &map->by_integer.at[integer];
    if (*position > 0) return &map->ids.at[*position - 1].value;
    *position = map->ids.n + 1;
    return append(map, id);
  }

  const uint64_t hash = hash_of(map, id);
  struct document_span *found = find(map, id, hash);
  if (found != NULL) return found;
  struct id_slot *slot = hash_table_add(&map->table, hash, HASH_LAYOUT(struct id_slot));
  slot->position = map->ids.n;
  slot->id_bytes = (uint32_t)id.n;
  return append(map, id);
}

size_t id_map_bytes(const struct id_map *map) {
  return map->table.capacity * sizeof(struct id_slot) + ARRAY_BYTES(map->ids) + map->texts.capacity +
         ARRAY_BYTES(map->by_integer);
}

void id_map_clear(struct id_map *map) {
  hash_table_close(&map->table);
  ARRAY_CLOSE(map->ids);
  ARRAY_CLOSE(map->by_integer);
  bytes_close(&map->texts);
  map->integer_max = 0;
}
