/* Finds the ids that begin with a prefix, ignoring case. Each spelling ("ORDER-1", "Order-1", "order-1") has
 * its own range among the sorted ids, so a search jumps from one range to the next. Prefixes are folded, and
 * a spelling may be longer or shorter than its prefix. */
#ifndef CORACLE_QUERY_ID_PREFIX_H
#define CORACLE_QUERY_ID_PREFIX_H

#include "base/bytes.h"

/* Sets *next to the spelling with which `from` begins, or else to the first one after `from`. Returns false
 * if there is none. */
bool id_prefix_next_spelling(struct slice prefix, struct slice from, struct bytes *next);
/* Sets *last to the spelling that sorts last. */
void id_prefix_last_spelling(struct slice prefix, struct bytes *last);

#endif
