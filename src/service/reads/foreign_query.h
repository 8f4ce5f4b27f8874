/* Advice for a list request whose filters, paging or order are written as for another system, such as
 * PostgREST, PocketBase, Django, OData or json-server 1. The advice is the whole request in Coracle's form.
 *
 * Such a request usually gets 400. But some are valid, and mean something else: in _page=1&perPage=20,
 * perPage filters by a field. Since a field may have any name, these requests keep their results, and get a
 * warning. */
#ifndef CORACLE_READS_FOREIGN_QUERY_H
#define CORACLE_READS_FOREIGN_QUERY_H

#include "api/exchange.h"

/* Rejects the request for a parameter that a list does not have. Returns false. */
bool foreign_query_reject(const struct exchange *, struct slice name, struct slice value);
/* Appends the request in Coracle's form to an error's message. Returns false if its meaning is not certain.
 */
bool foreign_query_advise(const struct exchange *, struct bytes *message);
/* Warns if a filter of the form FIELD=VALUE is probably meant as something else. */
void foreign_query_warn_of_filter(const struct exchange *, struct slice name, struct slice value);
/* Warns if the value of sort or _sort has a direction that Coracle takes for the name of a field. */
void foreign_query_warn_of_order(const struct exchange *, struct slice name, struct slice value);

#endif
