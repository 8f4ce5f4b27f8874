/* Typed arrays that grow. All zero is an empty one, and free(array.at) releases it. */
#ifndef CORACLE_SCHEMA_ARRAY_H
#define CORACLE_SCHEMA_ARRAY_H

#include "base/memory.h"

#include <stdlib.h>

#define ARRAY_OF(type)                                                                                       \
  struct {                                                                                                   \
    __typeof__(type) *at;                                                                                    \
    uint32_t n, capacity;                                                                                    \
  }

static inline void *array_grow(void *items, uint32_t *capacity, size_t wanted, size_t item_bytes) {
  enum { CAPACITY_MIN = 16 };
  const size_t grown = CAPACITY_MIN + (size_t)*capacity * 3 / 2;
  *capacity = (uint32_t)(wanted > grown ? wanted : grown);
  return memory_realloc(items, *capacity * item_bytes);
}

/* Makes space for `count` items in all. New items are uninitialised, and old ones may move. */
#define ARRAY_RESERVE(array, count)                                                                          \
  ((count) > (array).capacity                                                                                \
       ? (void)((array).at = array_grow((array).at, &(array).capacity, (count), sizeof *(array).at))         \
       : (void)0)
/* Adds an uninitialised item, and returns its address. */
#define ARRAY_PUSH(array) (ARRAY_RESERVE(array, (array).n + 1), &(array).at[(array).n++])
#define ARRAY_CLOSE(array) (free((array).at), (array).at = NULL, (array).n = (array).capacity = 0)
#define ARRAY_BYTES(array) ((size_t)(array).capacity * sizeof *(array).at)

#endif
