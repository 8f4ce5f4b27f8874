/* Runs a blocking function on a thread of its own, and reports its completion on the event loop.
 *
 * libuv's thread pool is not used: it allocates 32 MiB of stacks for its first job, and aborts the process if
 * a memory or thread limit prevents that. */
#include "net/internal.h"

#include "base/memory.h"

#include <signal.h>
#include <stdlib.h>

enum { STACK_BYTES = 1 << 20 };

struct job {
  uv_async_t ended;
  uv_thread_t thread;
  job_function *work, *done;
  void *argument;
};

static void run(void *argument) {
  struct job *job = argument;
  job->work(job->argument);
  uv_async_send(&job->ended);
}

static void on_closed(uv_handle_t *handle) {
  free(handle->data);
}

static void on_ended(uv_async_t *ended) {
  struct job *job = ended->data;
  uv_thread_join(&job->thread);
  uv_close((uv_handle_t *)ended, on_closed);
  job->done(job->argument);
}

int job_start(uv_loop_t *loop, job_function *work, job_function *done, void *argument) {
  const uv_thread_options_t options = {.flags = UV_THREAD_HAS_STACK_SIZE, .stack_size = STACK_BYTES};
  struct job *job = memory_alloc(sizeof *job);
  sigset_t all, before;
  *job = (struct job){.ended.data = job, .work = work, .done = done, .argument = argument};
  int error = uv_async_init(loop, &job->ended, on_ended);
  if (error != 0) {
    free(job);
    return error;
  }
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before); /* signals are for the loop's thread */
  error = uv_thread_create_ex(&job->thread, &options, run, job);
  pthread_sigmask(SIG_SETMASK, &before, NULL);
  if (error != 0) uv_close((uv_handle_t *)&job->ended, on_closed);
  return error;
}
