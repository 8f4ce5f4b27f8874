/* A hash table in several parts. Each part grows by itself, which keeps the pauses short. */
#include "query/record_set.h"

#include <stdlib.h>

#include "base/memory.h"

enum { PART_BITS = 6, PARTS = 1 << PART_BITS, SLOTS_MIN = 8 };

struct record_set_part {
  uint64_t *slots;      /* the hashes of the records, or 0; owned */
  uint32_t n, capacity; /* the capacity is a power of two, and at least a quarter of it is free */
};

/* Each step can be reversed, so different addresses have different hashes, and only NULL has 0. */
static uint64_t hash_address(const struct store_record *record) {
  const uint64_t product = (uintptr_t)record * UINT64_C(0x9e3779b97f4a7c15);
  return product ^ product >> 32;
}

static uint64_t *find_slot(const struct record_set_part *part, uint64_t hash) {
  size_t at = hash & (part->capacity - 1);
  while (part->slots[at] != 0 && part->slots[at] != hash) at = (at + 1) & (part->capacity - 1);
  return &part->slots[at];
}

static void grow(struct record_set_part *part) {
  const struct record_set_part old = *part;
  part->capacity = old.capacity > 0 ? 2 * old.capacity : SLOTS_MIN;
  part->slots = memory_zalloc(part->capacity * sizeof *part->slots);
  for (size_t i = 0; i < old.capacity; i++)
    if (old.slots[i] != 0) *find_slot(part, old.slots[i]) = old.slots[i];
  free(old.slots);
}

bool record_set_add(struct record_set *set, const struct store_record *record) {
  const uint64_t hash = hash_address(record);
  if (set->parts == NULL) set->parts = memory_zalloc(PARTS * sizeof *set->parts);
  struct record_set_part *part = &set->parts[hash >> (64 - PART_BITS)];
  if (part->n == part->capacity / 4 * 3) grow(part);
  uint64_t *slot = find_slot(part, hash);
  if (*slot != 0) return false;
  *slot = hash;
  part->n++;
  set->n++;
  return true;
}

bool record_set_has(const struct record_set *set, const struct store_record *record) {
  if (set->parts == NULL) return false;
  const uint64_t hash = hash_address(record);
  const struct record_set_part *part = &set->parts[hash >> (64 - PART_BITS)];
  return part->n > 0 && *find_slot(part, hash) != 0;
}

size_t record_set_bytes(const struct record_set *set) {
  if (set->parts == NULL) return 0;
  return PARTS * (sizeof *set->parts + SLOTS_MIN * sizeof(uint64_t)) + 3 * set->n * sizeof(uint64_t);
}

void record_set_clear(struct record_set *set) {
  for (size_t i = 0; set->parts != NULL && i < PARTS; i++) free(set->parts[i].slots);
  free(set->parts);
  *set = (struct record_set){0};
}
