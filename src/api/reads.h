/* Delays a read until the store is as current as the request demands (docs/consistency.md). */
#ifndef CORACLE_API_READS_H
#define CORACLE_API_READS_H

#include "api/exchange.h"

/* Runs the endpoint now if the store is current enough. Otherwise the request waits. */
enum api_action reads_begin(struct exchange *, endpoint *);
/* Makes the request wait for the store. The handler responds if the wait fails. */
typedef enum api_action read_failure_handler(const struct exchange *, enum replica_verdict);
enum api_action reads_wait(struct exchange *, endpoint *, read_failure_handler *);
/* Restores the exchange of a read that has waited, and runs its endpoint or its failure handler. */
enum api_action reads_complete(struct exchange *, enum replica_verdict);

/* Returns the highest commit index that this node knows of. */
uint64_t known_commit_index(const struct api_view *);
/* Responds to a read whose verdict is not REPLICA_READABLE. */
enum api_action respond_read_failed(const struct exchange *, enum replica_verdict);
/* Responds to a stale read on a node whose store may lack even old documents. */
enum api_action respond_store_incomplete(const struct exchange *);
/* Responds with 503 not_ready, the given detail, and this node's applied and commit indexes. */
enum api_action respond_not_ready(const struct response *, const char *detail);
/* Responds with 503 not_ready, and reports the progress towards the index `until`, or of a snapshot. */
enum api_action respond_catching_up(const struct response *, uint64_t until);

#endif
