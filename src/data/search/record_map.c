#include "search/record_map.h"

enum { PARTS = 256, WHOLE_RECORDS_MAX = 8192, SLOTS_MIN = 4 };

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

static void resize_for(struct hash_table *part, size_t records) {
  hash_table_resize(part, SLOTS_MIN + 2 * records, ENTRY);
}

static void split(struct record_map *map) {
  map->parts = memory_zalloc(PARTS * sizeof *map->parts);
  for (size_t i = 0; i < PARTS; i++) resize_for(&map->parts[i], map->n / PARTS);
  for (size_t i = 0; i < map->whole.capacity; i++) {
    const struct entry *old = hash_table_at(&map->whole, i, ENTRY);
    if (old != NULL) *(struct entry *)hash_table_add(PART_OF(map, old->hash), old->hash, ENTRY) = *old;
  }
  hash_table_close(&map->whole);
}

static struct entry *find_or_add(struct record_map *map, const struct store_record *record) {
  if (map->whole.n == WHOLE_RECORDS_MAX) split(map);
  const uint64_t hash = hash_of(record);
  struct hash_table *part = PART_OF(map, hash);
  if (hash_table_is_full(part)) resize_for(part, map->is_set ? part->capacity : part->n);
  map->n -= part->n;
  struct entry *entry = hash_table_find_or_add(part, hash, ENTRY);
  map->n += part->n;
  return entry;
}

void record_map_set(struct record_map *map, const struct store_record *record, uint32_t number) {
  find_or_add(map, record)->number = number;
}

bool record_map_add(struct record_map *map, const struct store_record *record) {
  const size_t before_n = map->n;
  map->is_set = true;
  find_or_add(map, record);
  return map->n > before_n;
}

bool record_map_has(const struct record_map *map, const struct store_record *record) {
  return record_map_get(map, record, &(uint32_t){0});
}

bool record_map_get(const struct record_map *map, const struct store_record *record, uint32_t *number) {
  const uint64_t hash = hash_of(record);
  const struct entry *entry = hash_table_find(PART_OF(map, hash), hash, ENTRY);
  if (entry != NULL) *number = entry->number;
  return entry != NULL;
}

void record_map_prefetch(const struct record_map *map, const struct store_record *record) {
  const uint64_t hash = hash_of(record);
  hash_table_prefetch(PART_OF(map, hash), hash, ENTRY);
}

bool record_map_take(struct record_map *map, const struct store_record *record, uint32_t *number) {
  const uint64_t hash = hash_of(record);
  struct hash_table *part = PART_OF(map, hash);
  struct entry *entry = hash_table_find(part, hash, ENTRY);
  if (entry == NULL) return false;
  *number = entry->number;
  hash_table_remove(part, entry, ENTRY);
  map->n--;
  if (part->capacity > SLOTS_MIN + 4 * part->n) resize_for(part, part->n);
  return true;
}

size_t record_map_bytes(const struct record_map *map) {
  const size_t part_bytes = sizeof *map->parts + SLOTS_MIN * sizeof(struct entry);
  return (map->parts != NULL ? PARTS * part_bytes : 0) +
         (map->is_set ? 3 : 2) * map->n * sizeof(struct entry);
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
