/* A hash table from the addresses of records to numbers, which also serves as a set of records. It never
 * reads a record, and takes no references. A large one has parts that grow and shrink separately, so that no
 * change takes long. */
#ifndef CORACLE_SEARCH_RECORD_MAP_H
#define CORACLE_SEARCH_RECORD_MAP_H

#include "base/hash_table.h"
#include "index/record.h"

/* All zero: empty. */
struct record_map {
  struct hash_table whole;  /* has the records until there are parts */
  struct hash_table *parts; /* owned, or NULL */
  size_t n, freed_parts_n;
  bool is_set; /* record_map_add() was called */
};

/* Adds the record, or changes its number. */
void record_map_set(struct record_map *, const struct store_record *, uint32_t number);
/* Adds the record to a short-lived set, which trades memory for speed. Returns false if it is there already.
 */
bool record_map_add(struct record_map *, const struct store_record *);
bool record_map_has(const struct record_map *, const struct store_record *);
/* Gives the record's number. Returns false if it is not there. */
bool record_map_get(const struct record_map *, const struct store_record *, uint32_t *number);
/* Begins to load the memory that a search for the record reads first. */
void record_map_prefetch(const struct record_map *, const struct store_record *);
/* Removes the record, and gives its number. Returns false if it is not there. */
bool record_map_take(struct record_map *, const struct store_record *, uint32_t *number);
/* Estimates the map's memory. The result does not depend on the addresses. */
size_t record_map_bytes(const struct record_map *);
/* Returns true when the map is freed and empty. Until then, it must not be used for anything else. */
bool record_map_free_step(struct record_map *, size_t *budget);
void record_map_clear(struct record_map *); /* the same at once */

#endif
