/* Points out a path that leads through an array without a *, and so finds nothing there. Indexes and
 * searches have this as their field "warning". They also get it for a misspelt field. Only
 * the first documents of the collection are examined. */
#ifndef CORACLE_READS_MISSING_STARS_H
#define CORACLE_READS_MISSING_STARS_H

#include "api/exchange.h"

/* These append the field to an open object, if there is a warning. */
void warn_of_index(const struct exchange *, struct slice collection, struct slice name, struct bytes *out);
void warn_of_search(const struct exchange *, struct slice collection, struct slice declaration,
                    struct bytes *out);

/* A search with such a path would miss words, so a new one is refused. Returns false and sets the error. */
bool search_reaches_elements(const struct exchange *, struct slice collection, struct slice declaration,
                             struct error *);

#endif
