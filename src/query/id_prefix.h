/* Finds the ids that begin with a text, whatever the case of its ASCII letters.
 *
 * In the order of ids they are in one place for each way to write the text: "ORDER-1", "Order-1" and
 * "order-1" are far apart, with others between them. So a list jumps from one place to the next. */
#ifndef CORACLE_QUERY_ID_PREFIX_H
#define CORACLE_QUERY_ID_PREFIX_H

#include "base/bytes.h"

/* Sets *next to the first such id that could be at `from` or behind it. False: there is none. `prefix` is in
 * lower case. */
bool id_prefix_next(struct slice prefix, struct slice from, struct bytes *next);

#endif
