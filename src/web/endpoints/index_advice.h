/* Decides when a list gets an advisor (query/advice.h), which takes about as long as examining 200,000
 * documents in a large collection.
 *
 * ?explain=true and a check that is too costly always get their own. The log and the table of request shapes
 * get the last advice for the list's shape. That is renewed whenever the shape has examined enough documents,
 * by the list that reaches this number. So if a shape has both narrow and wide ranges, the advice is mostly
 * for the lists that cause its work.
 *
 * An advisor counts as memory of its request. A list gets none if the node or the request lacks room for it.
 */
#ifndef CORACLE_ENDPOINTS_INDEX_ADVICE_H
#define CORACLE_ENDPOINTS_INDEX_ADVICE_H

#include "api/exchange.h"
#include "query/advice.h"

/* Makes the advice for just this scan. Returns false if the budget ran out; then call it again. */
bool index_advice_make(const struct exchange *, struct scan *, size_t *budget);
/* Returns what index_advice_make() has made. */
struct advice index_advice_of(const struct exchange *, const struct scan *);

/* Gives the request's list, which is that of the scan, the advice for its shape. If new advice is due, the
 * scan gets an advisor. One that has ended gets it only with `waits`, and the caller must then step it. */
void index_advice_follow(const struct exchange *, struct scan *, bool waits);

#endif
