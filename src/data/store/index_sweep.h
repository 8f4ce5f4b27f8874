/* A transaction that deletes many documents of a collection passes each index once, and does not search it
 * for each document. Each node decides that for itself, and no result depends on it. */
#ifndef CORACLE_STORE_INDEX_SWEEP_H
#define CORACLE_STORE_INDEX_SWEEP_H

#include "store/store.h"

/* Returns true if one transaction that deletes so many documents would sweep an index of the collection, and
 * would have little else to do for each document. All later entries wait for that work. */
bool store_sweeps_quickly(const struct store *, struct slice collection, size_t deleted_n);

#endif
