#include "cmd/backup_then.h"

#include "terminal/signals.h"

#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static volatile pid_t shell; /* for the signal handler; 0 while none runs */

static void pass_on_and_end(int number) {
  if (shell > 0) kill(shell, number);
  signals_die(number);
}

/* Returns 0 or an errno value. */
static int set_variables(const char *file) {
  char *path = realpath(file, NULL);
  const int error = path == NULL || setenv(BACKUP_FILE_VARIABLE, path, 1) != 0 ? errno : 0;
  free(path);
  unsetenv("CORACLE_THEN"); /* a command that makes another backup must not start itself again */
  return error;
}

/* Runs $1 so that a pipeline fails if any of its parts does. Debian 12's /bin/sh lacks that option. */
static const char with_pipefail[] =
    "for shell in /bin/sh bash; do"
    "  if $shell -o pipefail -c : 2>/dev/null; then exec $shell -o pipefail -c -- \"$1\" sh; fi;"
    "done;"
    "echo 'coracle backup: without bash, only the last part of a pipeline can fail --then' >&2;"
    "exec /bin/sh -c -- \"$1\" sh";

/* Sets `shell`. Signals wait until then, since their handler could not pass them on. Returns 0 or an errno
 * value. */
static int start_shell(const char *const *words) {
  sigset_t all, before;
  sigfillset(&all);
  sigprocmask(SIG_BLOCK, &all, &before);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setsigmask(&attributes, &before);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);

  pid_t pid = 0;
  int error = posix_spawn_file_actions_adddup2(&actions, STDERR_FILENO, STDOUT_FILENO);
  if (error == 0)
    error = posix_spawn(&pid, "/bin/sh", &actions, &attributes, (char *const *)(const void *)words, environ);
  if (error == 0) shell = pid;

  posix_spawn_file_actions_destroy(&actions);
  posix_spawnattr_destroy(&attributes);
  sigprocmask(SIG_SETMASK, &before, NULL);
  return error;
}

/* Returns 0 or an errno value. */
static int run_shell(const char *command, int *status) {
  const char *const plain[] = {"sh", "-c", "--", command, NULL};
  const char *const piped[] = {"sh", "-c", with_pipefail, "sh", command, NULL};
  const char *const *words = strchr(command, '|') != NULL ? piped : plain;
  /* The shell inherits ignored signals. systemd ignores SIGPIPE, and with SIGCHLD ignored no status is kept.
   */
  const sighandler_t on_broken_pipe = signal(SIGPIPE, SIG_DFL);
  signal(SIGCHLD, SIG_DFL);
  signals_catch_interrupt_once(pass_on_and_end);
  int error = start_shell(words);
  signal(SIGPIPE, on_broken_pipe);
  while (error == 0 && waitpid(shell, status, 0) < 0) error = errno == EINTR ? 0 : errno;
  shell = 0;
  return error;
}

bool backup_then_run(const char *command, const char *file, char why[BACKUP_THEN_WHY_MAX]) {
  int status = 0, error = set_variables(file);
  if (error == 0) error = run_shell(command, &status);
  if (error != 0)
    snprintf(why, BACKUP_THEN_WHY_MAX, "could not be run with /bin/sh (%s)", strerror(error));
  else if (WIFSIGNALED(status))
    snprintf(why, BACKUP_THEN_WHY_MAX, "was ended by signal %d", WTERMSIG(status));
  else
    snprintf(why, BACKUP_THEN_WHY_MAX, "exited with status %d", WEXITSTATUS(status));
  return error == 0 && status == 0;
}
