/* Without a sort order, the pages of a serial table are sorted by id. So are its CSV exports, and changes by
 * filter that have a limit. The store's own order is that of text, in which 10 comes before 2. */
#ifndef CORACLE_READS_SERIAL_ORDER_H
#define CORACLE_READS_SERIAL_ORDER_H

#include "reads/list_parameters.h"

/* Returns true if this node's store has the collection as a serial table. */
bool serial_order_applies(const struct exchange *, struct slice collection);
/* Gives a parsed page sort=id, unless it has an order already, or is grouped. Call it before the page is
 * bound. The cursor may also be a plain id, as in other collections. */
bool serial_order_set(struct selection *, struct error *);

#endif
