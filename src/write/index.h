/* Checks a new index before its declaration is proposed, for PUT and for restores. */
#ifndef CORACLE_WRITE_INDEX_H
#define CORACLE_WRITE_INDEX_H

#include "api/exchange.h"

/* Returns true if the index exists or may be declared: all nodes support indexes, and the client's access
 * token has not used up its quota. For a limited token, it also counts the new index as pending. */
bool index_admit_declaration(const struct exchange *, struct slice collection, struct slice field,
                             struct error *);

#endif
