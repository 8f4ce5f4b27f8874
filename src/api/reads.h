/* Delays a read until the store is as current as the request demands (docs/consistency.md). */
#ifndef CORACLE_API_READS_H
#define CORACLE_API_READS_H

#include "api/exchange.h"

/* Runs the endpoint now if the store is current enough. Otherwise the request waits. */
enum api_action read_begin(struct exchange *, endpoint *);
/* reads_wait() delays the endpoint until the store is current. If that fails, this handler responds. */
typedef enum api_action read_failure_handler(const struct exchange *, enum replica_verdict);
enum api_action reads_wait(struct exchange *, endpoint *, read_failure_handler *);
/* Continues a read after its wait: runs the endpoint, or the failure handler if the wait failed. */
enum api_action read_on_confirmed(struct exchange *, enum replica_verdict);

/* Returns the highest commit index that this node knows of. */
uint64_t known_commit_index(const struct api_view *);
/* Responds with an error to a read whose wait for a current store has failed. */
enum api_action respond_read_failed(const struct exchange *, enum replica_verdict);
/* Rejects a stale read because this node has not finished loading its store after a join or a restart. */
enum api_action respond_store_incomplete(const struct exchange *);
/* Responds with 503 not_ready, the given detail, and this node's applied and commit indexes. */
enum api_action respond_not_ready(const struct response *, const char *detail);
/* Responds with 503 not_ready, and reports how far this node has caught up with log index `until`. */
enum api_action respond_catching_up(const struct response *, uint64_t until);

#endif
