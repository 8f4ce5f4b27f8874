/* Advice for a request whose path is probably not the one that the client meant.
 *
 * An *unknown path* has no route, such as /health or /api/items. A *mistaken id* is a word that stands where
 * a document's id belongs, such as "schema" in /v1/collections/items/schema. A document may have that id, so
 * such a request works as it is written, and its errors give advice. Only a misplaced declaration is refused.
 */
#ifndef CORACLE_ENDPOINTS_WRONG_PATHS_H
#define CORACLE_ENDPOINTS_WRONG_PATHS_H

#include "api/exchange.h"

/* Responds with 404 to an unknown path. */
enum api_action wrong_path_respond(struct exchange *);
/* Appends advice, after a space, to the message of a failing request whose path has a route. Returns false
 * and appends nothing if the path is probably right. */
bool wrong_path_advise(const struct exchange *, struct bytes *message);
/* The same for the path of a document. It also works after a read has waited for the store. */
bool wrong_path_advise_for_document(const struct exchange *, struct slice collection, struct slice id,
                                    struct bytes *message);
/* Rejects a PUT that would create what looks like a declaration under a mistaken id. The body is valid JSON.
 */
bool wrong_path_check_put(const struct exchange *);

#endif
