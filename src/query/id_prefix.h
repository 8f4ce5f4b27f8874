/* Finds the ids that start with a prefix, ignoring the case of ASCII letters.
 *
 * In id order, each spelling of the prefix has its own range: "ORDER-1", "Order-1" and "order-1" are far
 * apart. So a scan seeks from one range to the next. */
#ifndef CORACLE_QUERY_ID_PREFIX_H
#define CORACLE_QUERY_ID_PREFIX_H

#include "base/bytes.h"

/* Returns true if the id starts with `prefix`, which must be in lower case. */
bool id_prefix_matches(struct slice prefix, struct slice id);
/* Sets *next to the smallest possible id with the prefix that is not less than `from`. Returns false if there
 * is none. */
bool id_prefix_next(struct slice prefix, struct slice from, struct bytes *next);

#endif
