/* Builds the tree of a field index from many entries at once, in slices. That is several times as fast as
 * inserting them one by one, where nearly every step of a search waits for memory.
 *
 *     for (each document, in the order of the ids) {
 *       while (!field_sorter_make_room(sorter, &budget)) ...      // next turn
 *       field_sorter_add(sorter, key, number);                    // once for each of its entries
 *     }
 *     while (!field_sorter_finish(sorter, &tree, &budget)) ...    // next turn
 *
 * The sorted entries take about as much memory as the tree, and are freed while the tree grows. Budgets are
 * in units (base/node.h). Any budget but 0 makes progress. */
#ifndef CORACLE_INDEX_FIELD_SORTER_H
#define CORACLE_INDEX_FIELD_SORTER_H

#include "index/field_tree.h"

enum {
  SORTER_RUN_ENTRIES = 2048, /* so many are sorted in one go, within the processor's cache */
  SORTER_FAN_IN = 128,       /* so many runs of one size are merged into a longer one */
  SORTER_DOCUMENT_ENTRIES_MAX = 1024,
};

struct field_sorter;

/* Tests pass smaller numbers than the two above. `fan_in` is at least 2. Never returns NULL. */
struct field_sorter *field_sorter_new(size_t run_entries, size_t fan_in);
/* Frees the sorter in steps, like field_tree_free_step(). NULL is fine. */
MUST_CHECK bool field_sorter_free_step(struct field_sorter *, size_t records);
/* Returns the memory of the sorted entries. The buffers of a sorter take up to half a megabyte more. */
uint64_t field_sorter_bytes(const struct field_sorter *);

/* Returns true when there is room for SORTER_DOCUMENT_ENTRIES_MAX more entries. */
MUST_CHECK bool field_sorter_make_room(struct field_sorter *, size_t *budget);
void field_sorter_add(struct field_sorter *, struct slice key, uint32_t number);
/* Moves the entries into a tree that was empty at the first call. Returns true when all are there. */
MUST_CHECK bool field_sorter_finish(struct field_sorter *, struct field_tree *, size_t *budget);

#endif
