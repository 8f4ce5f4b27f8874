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

struct document_span *id_map_find(const struct id_map *map, struct slice id) {
  return map->ids.n > 0 ? find(map, id, hash_of(map, id)) : NULL;
}

struct document_span *id_map_add(struct id_map *map, struct slice id) {
  const uint64_t hash = hash_of(map, id);
  struct document_span *found = find(map, id, hash);
  if (found != NULL) return found;
  struct id_slot *slot = hash_table_add(&map->table, hash, HASH_LAYOUT(struct id_slot));
  slot->position = map->ids.n;
  slot->id_bytes = (uint32_t)id.n;
  bytes_append_slice(&map->texts, id);
  struct mapped_id *added = ARRAY_PUSH(map->ids);
  *added = (struct mapped_id){.text_end = map->texts.n};
  return &added->value;
}

size_t id_map_bytes(const struct id_map *map) {
  return map->table.capacity * sizeof(struct id_slot) + ARRAY_BYTES(map->ids) + map->texts.capacity;
}

void id_map_clear(struct id_map *map) {
  hash_table_close(&map->table);
  ARRAY_CLOSE(map->ids);
  bytes_close(&map->texts);
}
