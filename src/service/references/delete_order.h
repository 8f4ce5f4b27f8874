/* Sorts the deleted targets of a cascade so that each comes after its parents, and the documents of a cycle
 * stand together. Deleting from the end of that order leaves no orphan (rule 16 of integrity.h).
 *
 * This is Tarjan's algorithm for strongly connected components, without recursion. It reads the edges from
 * the documents, so its memory depends only on their number. */
#ifndef CORACLE_REFERENCES_DELETE_ORDER_H
#define CORACLE_REFERENCES_DELETE_ORDER_H

#include "references/cascade.h"

struct sorted_target {
  uint32_t target : 31;
  uint32_t begins_group : 1; /* a group is a cycle, or a single document */
};

struct order_frame {
  uint32_t target;
  uint32_t references_at;
  uint32_t lowest; /* the lowest height that the target reaches */
};

/* An all-zero struct has not begun. */
struct delete_order {
  ARRAY_OF(struct sorted_target) sorted; /* the result */
  size_t largest_group_n;

  uint32_t next_start;
  ARRAY_OF(uint32_t) heights; /* by target: 1 + its position in `open`; 0 before, and UINT32_MAX afterwards */
  ARRAY_OF(uint32_t) open;    /* the targets whose group is not complete yet */
  ARRAY_OF(struct order_frame) path;
};

/* Returns false if the budget ran out. */
bool delete_order_step(struct delete_order *, struct cascade *, size_t *budget);
void delete_order_close(struct delete_order *);
size_t delete_order_memory_bytes(const struct delete_order *);

#endif
