#include "relation/id_map.h"

#include <sodium.h>

struct id_slot {
  uint32_t hash, position;
};

static uint64_t hash_of(const struct id_map *map, struct slice id) {
  uint64_t hash;
  crypto_shorthash((uint8_t *)&hash, (const uint8_t *)id.at, id.n, map->seed);
  return hash;
}

struct slice id_map_id_at(const struct id_map *map, size_t position) {
  const size_t begin = position > 0 ? map->ids.at[position - 1].text_end : 0;
  return (struct slice){(const char *)map->texts.data + begin, map->ids.at[position].text_end - begin};
}

static struct document_span *find(const struct id_map *map, struct slice id, uint64_t hash) {
  HASH_FOR_EACH (struct id_slot, slot, &map->table, hash)
    if (slice_equal(id_map_id_at(map, slot->position), id)) return &map->ids.at[slot->position].value;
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
