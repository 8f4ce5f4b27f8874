#include "search/record_map.h"

enum { PARTS = 256, WHOLE_RECORDS_MAX = 4096 };

struct __attribute__((packed)) entry {
  uint64_t hash;
  uint32_t number;
};
#define ENTRY HASH_LAYOUT(struct entry)

/* Each step can be reversed, so different addresses have different hashes, and an entry needs no address.
 * Records lie at equal distances, which one multiplication would not spread well. */
static uint64_t hash_of(const struct store_record *record) {
  const uint64_t golden_ratio = UINT64_C(0x9e3779b97f4a7c15), product = (uintptr_t)record * golden_ratio;
  return (product ^ product >> 32) * golden_ratio;
}

#define PART_OF(map, hash) ((map)->parts != NULL ? &(map)->parts[((hash) >> 24) % PARTS] : &(map)->whole)

static void split(struct record_map *map) {
  map->parts = memory_zalloc(PARTS * sizeof *map->parts);
  for (size_t i = 0; i < PARTS; i++)
    hash_table_resize(&map->parts[i], hash_table_capacity_for(map->n / PARTS), ENTRY);
  for (size_t i = 0; i < map->whole.capacity; i++) {
    const struct entry *old = hash_table_at(&map->whole, i, ENTRY);
    if (old != NULL) *(struct entry *)hash_table_add(PART_OF(map, old->hash), old->hash, ENTRY) = *old;
  }
  hash_table_close(&map->whole);
}

bool record_map_set(struct record_map *map, const struct store_record *record, uint32_t number) {
  if (map->whole.n == WHOLE_RECORDS_MAX) split(map);
  const uint64_t hash = hash_of(record);
  struct hash_table *part = PART_OF(map, hash);
  struct entry *entry = hash_table_find(part, hash, ENTRY);
  const bool is_new = entry == NULL;
  if (is_new) entry = hash_table_add(part, hash, ENTRY);
  entry->number = number;
  map->n += is_new;
  return is_new;
}

bool record_map_has(const struct record_map *map, const struct store_record *record) {
  const uint64_t hash = hash_of(record);
  return hash_table_find(PART_OF(map, hash), hash, ENTRY) != NULL;
}

bool record_map_take(struct record_map *map, const struct store_record *record, uint32_t *number) {
  const uint64_t hash = hash_of(record);
  struct hash_table *part = PART_OF(map, hash);
  struct entry *entry = hash_table_find(part, hash, ENTRY);
  if (entry == NULL) return false;
  *number = entry->number;
  hash_table_remove(part, entry, ENTRY);
  map->n--;
  if (part->capacity > hash_table_capacity_for(2 * (size_t)part->n))
    hash_table_resize(part, hash_table_capacity_for(part->n), ENTRY);
  return true;
}

size_t record_map_bytes(const struct record_map *map) {
  const size_t part_bytes = sizeof *map->parts + HASH_TABLE_SLOTS_MIN * sizeof(struct entry);
  return (map->parts != NULL ? PARTS * part_bytes : 0) + 2 * map->n * sizeof(struct entry);
}

bool record_map_free_step(struct record_map *map, size_t *budget) {
  for (; map->parts != NULL && map->freed_parts_n < PARTS; map->freed_parts_n++) {
    if (*budget == 0) return false;
    hash_table_close(&map->parts[map->freed_parts_n]);
    budget_spend(budget, map->n / PARTS);
  }
  hash_table_close(&map->whole);
  free(map->parts);
  *map = (struct record_map){0};
  return true;
}

void record_map_clear(struct record_map *map) {
  record_map_free_step(map, &(size_t){SIZE_MAX});
}
