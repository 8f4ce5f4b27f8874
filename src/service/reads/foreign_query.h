/* Advice for a list request whose filters, paging or order are written as for another system, such as
 * PostgREST, PocketBase, Django, OData or json-server 1. The advice is the whole request in Coracle's form.
 *
 * Such a request gets 400, even if it could be read in another way: in _page=1&perPage=20, perPage could be a
 * field. The error then also shows how to name such a field. */
#ifndef CORACLE_READS_FOREIGN_QUERY_H
#define CORACLE_READS_FOREIGN_QUERY_H

#include "api/exchange.h"

/* Rejects the request for a parameter that a list does not have. Returns false. */
bool foreign_query_reject(const struct exchange *, struct slice name, struct slice value);
/* Appends the request in Coracle's form to an error's message. Returns false if its meaning is not certain.
 */
bool foreign_query_advise(const struct exchange *, struct bytes *message);
/* Rejects the request if a filter of the form FIELD=VALUE is probably meant as something else. */
bool foreign_query_check_filter(const struct exchange *, struct slice name, struct slice value);
/* Rejects the request if the value of sort or _sort has a direction that would count as a field's name. */
bool foreign_query_check_order(const struct exchange *, struct slice name, struct slice value);

#endif
