/* Ends a long request whose fields were renamed or removed after it began. Binding it again (binding.h) does
 * not always show that: the name may be valid again, the schema may be gone, and a feed over several
 * collections accepts a name that only one of them has.
 *
 * `since` is the log index at which the request began, or at which it last passed the same check. Each
 * function returns false, and sets *error, if the request uses such a field. */
#ifndef CORACLE_TABLES_STALE_NAMES_H
#define CORACLE_TABLES_STALE_NAMES_H

#include "api/exchange.h"
#include "filter/query.h"
#include "json/patch.h"

/* Returns `since` for a request that has arrived at this log index. A client whose work takes several
 * requests names an earlier one, with Prefer: fields-since=REVISION. */
uint64_t names_index_of(const struct exchange *, uint64_t arrival_index);
/* Leaves out the time before the node's snapshot, for which it cannot vouch. This is for the requests of
 * feeds and live lists, which may go on for months, and must outlive a restart. */
uint64_t known_names_index(const struct exchange *, uint64_t since);
/* Makes the request's fields-since leave out the time for which the node cannot vouch in x->collection. This
 * is for claims: a worker must take its next job after a restart. */
void names_skip_unknown_time(struct exchange *);

/* Checks the filter, the order, the searched fields and the selected ones. */
bool query_keeps_its_names(const struct exchange *, struct slice collection, const struct query *,
                           uint64_t since, struct error *);
/* The patch is valid JSON, and is trimmed. */
bool patch_keeps_its_names(const struct exchange *, struct slice collection, enum json_patch_kind,
                           struct slice patch, uint64_t since, struct error *);
/* `stored` is the document as its table has completed it. A field that the table has moved to its new name
 * passes. */
bool document_keeps_its_names(const struct exchange *, struct slice collection, struct slice sent,
                              struct slice stored, uint64_t since, struct error *);

#endif
