/* Runs a function that may block on a thread of its own, and reports its end on the loop.
 *
 * libuv's thread pool is not used: it takes 32 MiB of stacks at its first job, and aborts the process if a
 * limit on memory or threads refuses them. */
#ifndef CORACLE_NET_JOB_H
#define CORACLE_NET_JOB_H

#include "base/error.h"

#include <uv.h>

typedef void job_function(void *argument);

/* Calls `work` on a new thread, and afterwards `done` on the loop, which runs until then. Returns 0, or an
 * error of libuv: then neither is called. */
MUST_CHECK int job_start(uv_loop_t *, job_function *work, job_function *done, void *argument);

#endif
