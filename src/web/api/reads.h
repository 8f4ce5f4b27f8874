/* Delays a read until the store is as current as the request demands (docs/concepts.md). */
#ifndef CORACLE_API_READS_H
#define CORACLE_API_READS_H

#include "api/exchange.h"

/* Runs the endpoint at once if the store is as current as the request demands, and otherwise when it is. */
enum api_action read_run_or_wait(struct exchange *, endpoint *);
/* read_wait_until_current() runs the endpoint once the store is current, or calls this handler if the wait
 * fails. */
typedef enum api_action read_failure_handler(const struct exchange *, enum replica_verdict);
enum api_action read_wait_until_current(struct exchange *, endpoint *, read_failure_handler *);
/* Continues a read after its wait: runs the endpoint, or the failure handler if the wait failed. If the store
 * was emptied meanwhile, the read waits again until its first deadline. */
enum api_action read_resume_after_wait(struct exchange *, enum replica_verdict);
/* Runs the endpoint of a read again, after its job was closed. The read first waits as a new one does. */
enum api_action read_run_again(struct exchange *);
/* Runs a read's endpoint again after the next entry. Call this while store_hides_indexes() is true. */
enum api_action read_await_indexes(struct exchange *);

/* Makes the end of the call release the document locks with this ticket, and returns the name of their owner.
 * Each token has its own owners, so it cannot release the locks of another. */
uint64_t call_release_locks_at_end(const struct exchange *, uint64_t ticket);

uint64_t known_commit_index(const struct api_view *);
enum api_action respond_read_failed(const struct exchange *, enum replica_verdict);
/* Rejects a read because the store is still being loaded: after a join or a restart, or from a snapshot. */
enum api_action respond_store_still_loading(const struct exchange *);
/* Responds with 503 not_ready, the given detail, and this node's applied and commit indexes. */
enum api_action respond_not_ready(const struct response *, const char *detail);
/* Responds with 503 not_ready, and reports this node's progress in applying the log up to index `until`. */
enum api_action respond_catching_up(const struct response *, uint64_t until);

#endif
