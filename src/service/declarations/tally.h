/* A tally counts the requests under way that have proposed something which the store does not show yet, such
 * as an index. */
#ifndef CORACLE_DECLARATIONS_TALLY_H
#define CORACLE_DECLARATIONS_TALLY_H

#include "api/exchange.h"

enum tally { TALLY_OF_INDEXES, TALLY_OF_SEARCHES, TALLY_OF_FORGETS, TALLIES_N };

/* Counts the request until it ends. A request counts only once, and in one tally. */
void tally_add(const struct exchange *, enum tally);
/* Returns the number of requests with the token `name`, or of all requests if `name` is NULL. */
size_t tally_count(struct api *, enum tally, const char *name);

#endif
