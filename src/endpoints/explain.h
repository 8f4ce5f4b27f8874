/* Says how a page of a list was found: in Server-Timing, for ?explain=true, and in the log.
 *
 * All of it is about one collection. A client that may read the collection may also list its indexes and
 * count its documents, so it learns nothing here that its token hides. */
#ifndef CORACLE_ENDPOINTS_EXPLAIN_H
#define CORACLE_ENDPOINTS_EXPLAIN_H

#include "api/exchange.h"
#include "query/scan.h"

/* Writes the Server-Timing header for a page that needed no scan. */
void explain_plain_timing(struct bytes *out, uint64_t examined);

/* These take a scan that has ended. */
void explain_timing(struct bytes *out, const struct scan *);
/* Writes the body of the response to ?explain=true. */
void explain_plan(const struct exchange *, const struct scan *, size_t returned, struct bytes *body);
/* Sets the call's advice, if the scan was long. */
void explain_for_log(const struct exchange *, const struct scan *);

#endif
