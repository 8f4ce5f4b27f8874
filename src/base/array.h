/* Arrays that grow, and a binary search. An array is a pointer to its items, their number and its capacity.
 * All zero is an empty one, and free() releases the items.
 *
 *     *ARRAY_APPEND(plan->tasks, plan->tasks_n, plan->tasks_capacity) = task;
 *
 * Growing may move the items, and ends the process when memory runs out (base/memory.h). The macros evaluate
 * their arguments more than once. */
#ifndef CORACLE_BASE_ARRAY_H
#define CORACLE_BASE_ARRAY_H

#include <stdlib.h>

#include "base/memory.h"

/* An array grows by half, and by a first step that spares small items some early moves. */
static inline size_t array_next_capacity(size_t capacity, size_t wanted, size_t item_bytes) {
  enum { STEP_BYTES = 128 };
  const size_t grown = capacity + capacity / 2 + (STEP_BYTES + item_bytes - 1) / item_bytes;
  return wanted > grown ? wanted : grown;
}

/* Makes space for `count` items in all. New items are uninitialised. */
#define ARRAY_GROW(items, capacity, count)                                                                   \
  ((count) > (capacity) ? (void)((capacity) = (__typeof__(capacity))array_next_capacity(                     \
                                     capacity, count, ARRAY_ITEM_BYTES(items)),                              \
                                 (items) = memory_realloc(items, (capacity)*ARRAY_ITEM_BYTES(items)))        \
                        : (void)0)
/* Adds an uninitialised item, and returns its address. */
#define ARRAY_APPEND(items, n, capacity) (ARRAY_GROW(items, capacity, (n) + 1), &(items)[(n)++])
#define ARRAY_ITEM_BYTES(items) sizeof(__typeof__(*(items)))

/* The same for an array whose three fields form a struct. */
#define ARRAY_OF(type)                                                                                       \
  struct {                                                                                                   \
    __typeof__(type) *at;                                                                                    \
    uint32_t n, capacity;                                                                                    \
  }
#define ARRAY_RESERVE(array, count) ARRAY_GROW((array).at, (array).capacity, count)
#define ARRAY_PUSH(array) ARRAY_APPEND((array).at, (array).n, (array).capacity)
#define ARRAY_CLOSE(array) (free((array).at), (array).at = NULL, (array).n = (array).capacity = 0)
#define ARRAY_BYTES(array) ((array).capacity * ARRAY_ITEM_BYTES((array).at))

/* A binary search. Returns the first number `i` from `begin` to before `end` at which the condition is true,
 * or else the greater of the two. The condition must stay true for all higher numbers. */
#define FIRST_WHERE(i, begin, end, condition)                                                                \
  __extension__({                                                                                            \
    uint64_t low_ = (begin);                                                                                 \
    for (uint64_t high_ = (end); low_ < high_;) {                                                            \
      const uint64_t i = low_ + (high_ - low_) / 2;                                                          \
      (condition) ? (high_ = (i)) : (low_ = (i) + 1);                                                        \
    }                                                                                                        \
    low_;                                                                                                    \
  })

#endif
