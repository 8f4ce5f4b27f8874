/* Finds the ids that begin with a prefix, ignoring ASCII case. Each spelling ("ORDER-1", "Order-1",
 * "order-1") has its own range among the sorted ids, so a search jumps from one range to the next. */
#ifndef CORACLE_QUERY_ID_PREFIX_H
#define CORACLE_QUERY_ID_PREFIX_H

#include "base/bytes.h"

/* Sets *next to the smallest string that is >= `from` and begins with some spelling of `prefix`. Returns
 * false if there is none. `prefix` must be in lower case. */
bool id_prefix_next_candidate(struct slice prefix, struct slice from, struct bytes *next);

#endif
