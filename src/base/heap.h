/* A binary heap in an array that the caller owns. No item belongs above the item at position 0.
 *
 *     heap_add(heap, n++, &item);          // the array must have space for it
 *     heap_replace(heap, n, 0, &item);     // replaces the top
 *     heap_remove(heap, n--, position);
 *
 * The caller fills in a struct heap for each call. The functions are inlined, so its callbacks and its item
 * size are constants to the compiler. */
#ifndef CORACLE_BASE_HEAP_H
#define CORACLE_BASE_HEAP_H

#include <stdbool.h>
#include <stddef.h>
#include <string.h>

struct heap {
  void *items;
  size_t item_bytes;
  /* Returns false for equal items. It gets `context` and `budget`, which may be NULL, as they are here. */
  bool (*is_above)(const void *context, const void *a, const void *b, size_t *budget);
  const void *context;
  size_t *budget;
  void (*moved)(const void *item, size_t position); /* optional: tells an item its new position */
};

#define HEAP_INLINE static inline __attribute__((always_inline))

HEAP_INLINE void *heap_at(struct heap h, size_t position) {
  return (char *)h.items + position * h.item_bytes;
}

HEAP_INLINE void heap_put(struct heap h, size_t position, const void *item) {
  memcpy(heap_at(h, position), item, h.item_bytes);
  if (h.moved != NULL) h.moved(item, position);
}

/* Adds an item to a heap of n. `item` must not point into the first n + 1 positions. */
HEAP_INLINE void heap_add(struct heap h, size_t n, const void *item) {
  for (; n > 0 && h.is_above(h.context, item, heap_at(h, (n - 1) / 2), h.budget); n = (n - 1) / 2)
    heap_put(h, n, heap_at(h, (n - 1) / 2));
  heap_put(h, n, item);
}

/* Replaces the item at a position in a heap of n. `item` must not point into the first n positions.
 *
 * Most items belong near the bottom. So the free position sinks all the way first, with one comparison for
 * each level instead of two, and the item rises from there. */
HEAP_INLINE void heap_replace(struct heap h, size_t n, size_t position, const void *item) {
  for (size_t child; (child = 2 * position + 1) < n; position = child) {
    if (child + 1 < n && h.is_above(h.context, heap_at(h, child + 1), heap_at(h, child), h.budget)) child++;
    heap_put(h, position, heap_at(h, child));
  }
  heap_add(h, position, item);
}

/* Removes the item at a position in a heap of n. */
HEAP_INLINE void heap_remove(struct heap h, size_t n, size_t position) {
  if (position < n - 1) heap_replace(h, n - 1, position, heap_at(h, n - 1));
}

#endif
