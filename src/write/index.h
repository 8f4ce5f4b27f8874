/* Checks a new index before its declaration is proposed, for PUT and for restores. */
#ifndef CORACLE_WRITE_INDEX_H
#define CORACLE_WRITE_INDEX_H

#include "api/exchange.h"

/* Returns true if the index exists, or may be declared: all members support indexes, and the client's token
 * has not used up its share of them. */
bool index_may_be_declared(const struct exchange *, struct slice collection, struct slice field,
                           struct error *);

#endif
