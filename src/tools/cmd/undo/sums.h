/* The fields of one document that later writes have only incremented. The undo takes a mistake out of such a
 * sum with an increment of its own, so other clients may go on adding to it. Numbers are exact decimals. */
#ifndef CORACLE_CMD_UNDO_SUMS_H
#define CORACLE_CMD_UNDO_SUMS_H

#include "base/array.h"
#include "base/bytes.h"

struct undo_sum {
  struct bytes pointer;  /* to the field; owned */
  struct bytes min, max; /* the narrowest limits of those increments, or empty; owned */
};

struct undo_sums {
  ARRAY_OF(struct undo_sum) all; /* sorted by their pointers */
  uint64_t bytes;                /* an estimate of the memory, and of the operations that write them */
};

/* Adds a field, or narrows its limits. A limit may be empty. *sums is NULL at first. */
void undo_sums_add(struct undo_sums **sums, struct slice pointer, struct slice min, struct slice max);
/* Returns NULL if the field is no sum. This function and the next accept NULL. */
const struct undo_sum *undo_sums_find(const struct undo_sums *, struct slice pointer);
void undo_sums_free(struct undo_sums *);

bool undo_sum_allows(const struct undo_sum *, struct slice number);

/* Returns false for a missing value too. */
bool sum_is_number(struct slice value);
/* Appends `to` minus `from`. Returns false unless both are numbers that an increment accepts. */
bool sum_append_difference(struct slice from, struct slice to, struct bytes *out);

#endif
