/* A sweep removes the entries of many documents from the tree of a field index, in one pass over its leaves.
 * It knows the documents by their numbers, so it reads no document and makes no key. */
#ifndef CORACLE_INDEX_FIELD_SWEEP_H
#define CORACLE_INDEX_FIELD_SWEEP_H

#include "index/field_tree.h"

/* The numbers of the documents to remove, as a bitmap. */
struct swept_numbers {
  uint32_t first, span; /* they are in [first, first + span) */
  uint64_t *bits;       /* owned; one more bit follows them, which is always 0 */
};

/* Begins an empty set for the numbers from `first` to `last`. */
void swept_numbers_init(struct swept_numbers *, uint32_t first, uint32_t last);
void swept_numbers_add(struct swept_numbers *, uint32_t number);
void swept_numbers_close(struct swept_numbers *);

/* Sweeps the last few thousand entries before the rank *end, which is not 0, and lowers *end to the first of
 * them. A pass begins with the number of entries, and is over at 0. The tree is valid after each step, and
 * nodes without such an entry stay shared. Returns the cost in store operations. */
size_t field_sweep_step(struct field_tree *, const struct swept_numbers *, uint64_t *end);

#endif
