/* A hash table from the addresses of records to numbers. It never reads a record. Its parts grow and shrink
 * separately, so that no change takes long. */
#ifndef CORACLE_SEARCH_RECORD_MAP_H
#define CORACLE_SEARCH_RECORD_MAP_H

#include "index/record.h"

enum { RECORD_MAP_PARTS = 256 };

/* All zero: empty. */
struct record_map {
  struct record_map_part {
    struct record_map_slot *slots; /* owned */
    uint32_t n, capacity;          /* n < capacity, unless both are 0 */
  } parts[RECORD_MAP_PARTS];
  size_t n, freed_parts_n;
};

/* Adds the record, or changes its number. */
void record_map_set(struct record_map *, const struct store_record *, uint32_t number);
/* Removes the record, and gives its number. Returns false if it is not there. */
bool record_map_take(struct record_map *, const struct store_record *, uint32_t *number);
/* Estimates the memory of the slots. The result does not depend on the addresses. */
size_t record_map_bytes(const struct record_map *);
/* Returns true when the map is freed. It must not be used for anything else afterwards. */
bool record_map_free_step(struct record_map *, size_t *budget);

#endif
