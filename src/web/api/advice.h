/* Writes the request that a client probably meant into an error or a warning. Such advice is a whole request,
 * because a part of one can succeed and mean something else: a DELETE without its last filter deletes more.
 */
#ifndef CORACLE_API_ADVICE_H
#define CORACLE_API_ADVICE_H

#include "api/exchange.h"

/* Appends the sentence " Send METHOD TARGET instead.", with the proxy's prefix before the target. Returns
 * false and appends nothing if the target is so long that a message might be cut off within it. */
bool advice_append_request(const struct exchange *, struct slice method, struct slice target,
                           struct bytes *out);
/* Appends a name or a value of a query. It encodes less than percent_encode(), so people can read it. */
void advice_append_encoded(struct bytes *out, struct slice text);
/* Appends the request's query with its question mark, if it has one. */
void advice_append_query(struct bytes *out, const struct http_request *);

#endif
