/* A hash table from ids to two numbers. It copies the ids, and keeps them in the order of their arrival.
 *
 * Serial ids lie close together. Once a map has enough of them, it finds them in an array, which is much
 * smaller than the table, and keeps neighbours in one line of the cache. */
#ifndef CORACLE_RELATION_ID_MAP_H
#define CORACLE_RELATION_ID_MAP_H

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash_table.h"

/* Some documents: where the first is in an array of the caller's, and their number. */
struct document_span {
  uint32_t first, n;
};

struct mapped_id {
  size_t text_end; /* in the map's `texts` */
  struct document_span value;
};

/* Empty if all but `seed` is zero. */
struct id_map {
  const uint8_t *seed; /* JSON_SEED_BYTES that are secret and random; not owned */
  struct hash_table table;
  ARRAY_OF(struct mapped_id) ids;
  struct bytes texts;
  ARRAY_OF(uint32_t) by_integer; /* the position of each such id plus 1, or 0; `table` has none below its n */
  uint32_t integer_max;          /* of all ids, or UINT32_MAX if one is no such integer */
};

/* These results are valid until the next id is added. A missing id gives NULL, or is added with zeros. */
struct document_span *id_map_find(const struct id_map *, struct slice id);
struct document_span *id_map_add(struct id_map *, struct slice id);
/* Finds up to 64 ids, whose waits for memory then overlap. */
void id_map_find_several(const struct id_map *, const struct slice ids[], size_t n,
                         const struct document_span *found[]);
struct slice id_map_id_at(const struct id_map *, size_t position);
/* Takes a result of id_map_find() or id_map_add(). */
static inline size_t id_map_position(const struct id_map *map, const struct document_span *value) {
  return (size_t)((const char *)value - (const char *)map->ids.at) / sizeof *map->ids.at;
}
size_t id_map_bytes(const struct id_map *);
void id_map_clear(struct id_map *);

#endif
