/* A read with `match` needs its collection's search index. While that is being built, the read waits, and
 * holds neither a view nor a job slot. */
#ifndef CORACLE_READS_SEARCH_WAIT_H
#define CORACLE_READS_SEARCH_WAIT_H

#include "api/job.h"
#include "query/scan.h"

enum search_readiness { SEARCH_MAY_RUN, SEARCH_MUST_WAIT, SEARCH_IS_REFUSED };

/* Tells whether the collection can be searched now. A refusal sets *error. */
enum search_readiness search_check_index(const struct exchange *, struct slice collection,
                                         uint64_t deadline_ms, struct error *error);
/* Pauses a job for a moment. Its result() callback must be search_end_pause(). */
enum api_action search_pause(struct exchange *, struct job *);
enum api_action search_end_pause(struct exchange *, struct job *, struct replica_result *);

/* For a GET. Returns true if x->collection can be searched now. Otherwise the endpoint returns *action, and
 * runs again if the index is ready within ?wait_ms=. */
bool search_require_index(struct exchange *, enum api_action *action);

/* Each step of a scan that may have `match` needs one of these. They return false if its index is lost (see
 * search_pin_is_lost()). The first sets *error, and the second ends the response. */
bool search_check_scan(const struct scan *, struct error *error);
bool search_require_scan(struct exchange *, const struct scan *);

#endif
