/* Stops a temporary node that was left behind, for example by a test runner that crashed.
 *
 * No single sign is enough. A script may start the node with & and exit, and the tests come later. A test
 * runner may close the pipe once it has read the URL. A container has no stdin to watch. So the node runs for
 * as long as its parent does. After that it stops at once if its output has lost its reader too, and
 * otherwise when no client has come for ten minutes. The parent of a container's first process never changes.
 */
#include "net/internal.h"

#include <poll.h>
#include <unistd.h>

enum { LOOK_MS = 200 };

const char *temporary_stop_reason(const struct temporary_use *use) {
  if (use->has_parent) return NULL;
  if (use->lost_reader) return "the process that started it has exited";
  if (use->idle_ms < TEMPORARY_IDLE_MS) return NULL;
  return "the process that started it has exited, and no client has come for ten minutes";
}

static void on_look(uv_timer_t *timer) {
  struct shell *shell = timer->data;
  struct pollfd output = {.fd = STDOUT_FILENO};
  const uint64_t now_ms = shell_now_ms();
  if (!list_is_empty(&shell->streams)) shell->used_ms = now_ms;
  const char *reason = temporary_stop_reason(&(struct temporary_use){
      .has_parent = getppid() == shell->parent,
      .lost_reader = poll(&output, 1, 0) == 1 && (output.revents & (POLLERR | POLLHUP)) != 0,
      .idle_ms = now_ms - shell->used_ms,
  });
  if (reason == NULL || shell->stopping) return;
  log_printf(&shell->log, NODE_LOG_WARN, "stopping this temporary node: %s", reason);
  shell->stopping = true;
  shell_step(shell, (struct node_event){.type = NODE_STOP});
}

void temporary_watch(struct shell *shell, pid_t parent) {
  shell->parent = parent;
  shell->used_ms = shell_now_ms();
  shell->abandoned.data = shell;
  uv_timer_start(&shell->abandoned, on_look, LOOK_MS, LOOK_MS);
}
