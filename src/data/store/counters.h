/* The counters of serial ids. A collection's counter is the greatest number that was stored as an id, or was
 * reserved.
 *
 * COMMAND_RAISE_COUNTER creates a counter. From then on, each new document with a greater number raises it,
 * in the same log entry. Nothing lowers or removes it. The store gives out no numbers; the leader does
 * (writes/serial_ids.h).
 *
 * A counter is a document of COUNTERS_COLLECTION. Its id is the collection's name, and its body has the
 * decimal digits. */
#ifndef CORACLE_STORE_COUNTERS_H
#define CORACLE_STORE_COUNTERS_H

#include "store/store.h"

/* Returns the number that an id spells, or 0 if no counter can give that id. */
uint64_t serial_number(struct slice id);

bool store_has_counter(const struct store *, struct slice collection);
/* Returns 0 if the collection has no counter. */
uint64_t store_counter(const struct store *, struct slice collection);

/* ---- For apply.c ---- */

void counters_raise(struct store *, struct slice collection, uint64_t value, uint64_t revision);
/* Raises the existing counters to the ids of the documents that a command has created. */
void counters_follow_result(struct store *, const struct store_result *);

#endif
