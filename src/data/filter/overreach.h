/* Finds filters that select more documents than their author can have meant. A list may have them, but a
 * change by filter must not: most come from a variable that was not set, as in containsAny=$a,$b. */
#ifndef CORACLE_FILTER_OVERREACH_H
#define CORACLE_FILTER_OVERREACH_H

#include "filter/query.h"

/* Returns true if the query has such a filter. It then appends the cause, which begins in lower case, and the
 * remedy to `message`. */
bool query_overreaches(const struct query *, struct bytes *message);
/* The same for the filter of a $has. `link` is its condition on `by`, or NULL. Under a negation, a filter
 * that matches too few documents selects too many. */
bool related_query_overreaches(const struct query *, const struct condition *link, bool is_negated,
                               struct bytes *message);
/* The same for only the mistaken values: a blank one, a list for ne, and an array or object in place of an
 * id. Here contains="" counts as blank, whatever the documents have. */
bool query_has_mistaken_value(const struct query *, struct bytes *message);

#endif
