#include "cmd/lock/guard.h"

#include "base/bytes.h"
#include "cli/options.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum {
  /* The timeout of poll() does not count the time that the host sleeps, so no wait is longer than this. */
  TICK_MS = 50,
  KILLED_WAIT_MS = 1000, /* for killed processes to disappear */
  STATUS_CANNOT_RUN = 126,
  STATUS_NOT_FOUND = 127,
  STATUS_SIGNAL = 128,
};

static const int FORWARDED[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};

/* Memory that the three processes share. */
static struct shared {
  _Atomic uint64_t deadline_ms;
  _Atomic pid_t group; /* of the command; 0 before it runs */
  _Atomic int result;  /* for guard_finish() */
} * shared;

static volatile sig_atomic_t forward_to; /* the guard's process id, or 0 */

uint64_t guard_now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_BOOTTIME, &now);
  return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* Tells whether the process at the other end has exited. Nothing is ever sent through the socket. */
static bool has_closed(int socket, int wait_ms) {
  return poll(&(struct pollfd){.fd = socket, .events = POLLIN}, 1, wait_ms) > 0;
}

/* Makes `to` the terminal's foreground process group, if `from` is that now. */
static bool pass_terminal(pid_t from, pid_t to) {
  const int terminal = open("/dev/tty", O_RDWR | O_CLOEXEC);
  if (terminal < 0) return false;
  const bool is_passed = tcgetpgrp(terminal) == from && tcsetpgrp(terminal, to) == 0;
  close(terminal);
  return is_passed;
}

/* ---- The command's process ---- */

static _Noreturn void run_command(char **command, pid_t guard, const sigset_t *mask) {
  struct bytes name = {0};
  setpgid(0, 0);
  shared->group = getpid();
  prctl(PR_SET_PDEATHSIG, SIGKILL); /* in case the guard and its parent are killed together */
  if (getppid() != guard) _exit(STATUS_CANNOT_RUN);
  sigprocmask(SIG_SETMASK, mask, NULL);
  execvp(command[0], command);
  const int error = errno;
  options_show(command[0], &name);
  fprintf(stderr, "coracle lock: cannot run %s: %s\n", bytes_text(&name), strerror(error));
  _exit(error == ENOENT ? STATUS_NOT_FOUND : STATUS_CANNOT_RUN);
}

/* ---- The guard's process ---- */

/* Supervises the command until its process group is empty, and returns the result for guard_finish(). */
static int supervise(pid_t group, pid_t parent_group, int socket, int signals, uint64_t grace_ms) {
  uint64_t kill_ms = 0; /* when SIGKILL is due; 0 until SIGTERM is sent */
  int result = GUARD_EXPIRED;
  bool has_exited = false, is_expired = false, wants_terminal = false;
  for (;;) {
    struct signalfd_siginfo signal;
    while (read(signals, &signal, sizeof signal) == sizeof signal) {
      if (signal.ssi_signo == SIGCHLD) continue;
      kill(-group, (int)signal.ssi_signo);
      kill(-group, SIGCONT); /* a stopped process would not see it */
    }
    int status;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0;) {
      if (pid != group) continue;
      if (!WIFSTOPPED(status)) {
        has_exited = true;
        result = WIFEXITED(status) ? WEXITSTATUS(status) : STATUS_SIGNAL + WTERMSIG(status);
      } else if (WSTOPSIG(status) == SIGTSTP) {
        kill(-group, SIGCONT); /* after Ctrl-Z it would hold the lock and the terminal for ever */
      } else if (WSTOPSIG(status) != SIGSTOP) {
        wants_terminal = true;
      }
    }
    /* The command gets the terminal only when it needs it, since a pager in the same pipeline may need it. */
    if (wants_terminal && pass_terminal(parent_group, group)) {
      wants_terminal = false;
      kill(-group, SIGCONT);
    }

    const uint64_t deadline_ms = shared->deadline_ms, now_ms = guard_now_ms();
    if (kill_ms == 0 && now_ms >= deadline_ms) is_expired = true;
    if (has_exited && kill(-group, 0) != 0 && errno == ESRCH) break;
    if (kill_ms == 0 && (is_expired || has_exited || has_closed(socket, 0))) {
      kill_ms = smaller_of(now_ms, deadline_ms) + grace_ms;
      kill(-group, SIGTERM);
      kill(-group, SIGCONT);
    }
    const uint64_t next_ms = kill_ms != 0 ? kill_ms : deadline_ms;
    if (now_ms >= next_ms) kill(-group, SIGKILL);
    if (now_ms >= next_ms + KILLED_WAIT_MS && has_exited) break;
    struct pollfd polled[] = {{.fd = signals, .events = POLLIN}, {.fd = socket, .events = POLLIN}};
    poll(polled, kill_ms == 0 ? 2 : 1,
         (int)(now_ms < next_ms ? smaller_of(next_ms - now_ms, TICK_MS) : TICK_MS));
  }
  pass_terminal(group, parent_group);
  return is_expired ? GUARD_EXPIRED : result;
}

/* All signals are blocked. `mask` is the signal mask that the command gets. */
static int run_guard(char **command, int socket, uint64_t grace_ms, const sigset_t *mask) {
  const pid_t self = getpid(), parent_group = getpgrp();
  sigset_t caught;
  sigemptyset(&caught);
  sigaddset(&caught, SIGCHLD);
  for (size_t i = 0; i < sizeof FORWARDED / sizeof *FORWARDED; i++) sigaddset(&caught, FORWARDED[i]);
  setpgid(0, 0);                    /* to survive a SIGKILL for the parent's group */
  prctl(PR_SET_NAME, "lock-guard"); /* and one for all processes with the parent's name */
  prctl(PR_SET_CHILD_SUBREAPER, 1); /* orphans that nobody reaps would stay in the command's group */
  if (guard_now_ms() >= shared->deadline_ms) return GUARD_EXPIRED;

  const int signals = signalfd(-1, &caught, SFD_NONBLOCK | SFD_CLOEXEC);
  const pid_t pid = signals >= 0 ? fork() : -1;
  if (pid == 0) run_command(command, self, mask);
  if (pid < 0) {
    perror("coracle lock: cannot start the command");
    return STATUS_CANNOT_RUN;
  }
  setpgid(pid, pid); /* the command does the same: either may be first */
  return supervise(pid, parent_group, socket, signals, grace_ms);
}

/* ---- The process of `coracle lock` ---- */

static void forward(int number) {
  const int error = errno;
  if (forward_to != 0) kill(forward_to, number);
  errno = error;
}

/* Kills the command if the guard has died. A handler does so, since this process may be waiting for a node.
 */
static void replace_guard(int number) {
  const int error = errno;
  siginfo_t ended = {0};
  (void)number;
  /* This process may have inherited other children. */
  if (forward_to != 0) waitid(P_PID, (id_t)forward_to, &ended, WEXITED | WNOHANG | WNOWAIT);
  if (ended.si_pid != 0 && shared->result == GUARD_KILLED && shared->group != 0)
    kill(-shared->group, SIGKILL);
  errno = error;
}

bool guard_start(struct guard *guard, char **command, uint64_t deadline_ms, uint64_t grace_ms) {
  int sockets[2];
  sigset_t all, mask;
  shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (shared == MAP_FAILED || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, sockets) != 0) return false;
  shared->deadline_ms = deadline_ms;
  shared->result = GUARD_KILLED;
  sigaction(SIGCHLD, &(struct sigaction){.sa_handler = replace_guard, .sa_flags = SA_RESTART | SA_NOCLDSTOP},
            NULL);
  sigfillset(&all);
  sigprocmask(SIG_BLOCK, &all, &mask);
  *guard = (struct guard){.pid = fork(), .socket = sockets[0]};
  if (guard->pid == 0) {
    close(sockets[0]);
    shared->result = run_guard(command, sockets[1], grace_ms, &mask);
    _exit(0);
  }
  const int error = errno;
  close(sockets[1]);
  if (guard->pid > 0) {
    struct sigaction action = {.sa_handler = forward, .sa_flags = SA_RESTART}, before;
    forward_to = guard->pid;
    for (size_t i = 0; i < sizeof FORWARDED / sizeof *FORWARDED; i++)
      if (sigaction(FORWARDED[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN) /* as under nohup(1) */
        sigaction(FORWARDED[i], &action, NULL);
    /* Nothing from the terminal, and no closed pipe, may stop the renewals. */
    static const int ignored[] = {SIGTSTP, SIGTTIN, SIGTTOU, SIGPIPE};
    for (size_t i = 0; i < sizeof ignored / sizeof *ignored; i++) signal(ignored[i], SIG_IGN);
  }
  sigprocmask(SIG_SETMASK, &mask, NULL);
  errno = error;
  return guard->pid > 0;
}

void guard_set_deadline(uint64_t deadline_ms) {
  if (guard_now_ms() < shared->deadline_ms) shared->deadline_ms = deadline_ms;
}

bool guard_wait(const struct guard *guard, uint64_t until_ms) {
  while (!has_closed(guard->socket, 0)) {
    const uint64_t now_ms = guard_now_ms();
    if (now_ms >= until_ms) return false;
    (void)has_closed(guard->socket, (int)smaller_of(until_ms - now_ms, TICK_MS));
  }
  return true;
}

int guard_finish(struct guard *guard) {
  (void)guard_wait(guard, UINT64_MAX);
  forward_to = 0;
  signal(SIGINT, SIG_DFL); /* the user need not wait for the release */
  signal(SIGTERM, SIG_DFL);
  waitpid(guard->pid, NULL, 0);
  if (shared->result == GUARD_KILLED && shared->group != 0) kill(-shared->group, SIGKILL);
  close(guard->socket);
  return shared->result;
}
