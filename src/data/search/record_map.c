#include "search/record_map.h"

#include "base/memory.h"

#include <stdlib.h>

enum { CAPACITY_MIN = 4 };

struct __attribute__((packed)) record_map_slot {
  const struct store_record *record; /* NULL: the slot is free */
  uint32_t number;
};

/* Records lie at equal distances, which one multiplication would not spread well. */
static uint64_t hash_of(const struct store_record *record) {
  const uint64_t golden_ratio = UINT64_C(0x9e3779b97f4a7c15), product = (uintptr_t)record * golden_ratio;
  return (product ^ product >> 32) * golden_ratio;
}

static struct record_map_part *part_of(struct record_map *map, const struct store_record *record) {
  return &map->parts[(hash_of(record) >> 24) % RECORD_MAP_PARTS];
}

static struct record_map_slot *next_slot(const struct record_map_part *part, struct record_map_slot *slot) {
  return slot + 1 == part->slots + part->capacity ? part->slots : slot + 1;
}

static struct record_map_slot *first_slot(const struct record_map_part *part,
                                          const struct store_record *record) {
  return &part->slots[(hash_of(record) >> 32) * part->capacity >> 32];
}

/* Returns the record's slot, or the free slot where it belongs. */
static struct record_map_slot *find_slot(const struct record_map_part *part,
                                         const struct store_record *record) {
  struct record_map_slot *slot = first_slot(part, record);
  while (slot->record != NULL && slot->record != record) slot = next_slot(part, slot);
  return slot;
}

static void resize(struct record_map_part *part) {
  const struct record_map_part old = *part;
  part->capacity = CAPACITY_MIN + 2 * part->n;
  part->slots = memory_zalloc(part->capacity * sizeof *part->slots);
  for (size_t i = 0; i < old.capacity; i++)
    if (old.slots[i].record != NULL) *find_slot(part, old.slots[i].record) = old.slots[i];
  free(old.slots);
}

void record_map_set(struct record_map *map, const struct store_record *record, uint32_t number) {
  struct record_map_part *part = part_of(map, record);
  if (4 * part->n >= 3 * part->capacity) resize(part);
  struct record_map_slot *slot = find_slot(part, record);
  part->n += slot->record == NULL;
  map->n += slot->record == NULL;
  *slot = (struct record_map_slot){record, number};
}

bool record_map_take(struct record_map *map, const struct store_record *record, uint32_t *number) {
  struct record_map_part *part = part_of(map, record);
  if (part->n == 0) return false;
  struct record_map_slot *hole = find_slot(part, record);
  if (hole->record == NULL) return false;
  *number = hole->number;

  /* A search ends at a free slot, so each record whose search passes the hole moves into it. The unsigned
   * differences keep the order of distances around the end of the array. */
  for (struct record_map_slot *at = next_slot(part, hole); at->record != NULL; at = next_slot(part, at)) {
    if ((size_t)(at - first_slot(part, at->record)) < (size_t)(at - hole)) continue;
    *hole = *at;
    hole = at;
  }
  hole->record = NULL;
  part->n--;
  map->n--;
  if (part->capacity > CAPACITY_MIN + 4 * part->n) resize(part);
  return true;
}

size_t record_map_bytes(const struct record_map *map) {
  return (CAPACITY_MIN * smaller_of(map->n, RECORD_MAP_PARTS) + 2 * map->n) * sizeof(struct record_map_slot);
}

bool record_map_free_step(struct record_map *map, size_t *budget) {
  for (; map->freed_parts_n < RECORD_MAP_PARTS; map->freed_parts_n++) {
    if (*budget == 0) return false;
    free(map->parts[map->freed_parts_n].slots);
    budget_spend(budget, map->n / RECORD_MAP_PARTS);
  }
  return true;
}
