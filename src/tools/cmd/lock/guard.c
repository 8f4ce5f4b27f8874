#include "cmd/lock/guard.h"

#include "base/bytes.h"
#include "cmd/lock/family.h"
#include "cmd/lock/relay.h"
#include "terminal/clock.h"
#include "terminal/options.h"
#include "terminal/signals.h"

#include <errno.h>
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
  KILLED_WAIT_MS = 1000,  /* for killed processes to disappear */
  FORWARD_DELAY_MS = 100, /* a sender that signals every process has reached the guard within this time */
  STATUS_CANNOT_RUN = 126,
  STATUS_NOT_FOUND = 127,
};

static const int FORWARDED[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
enum { FORWARDED_N = sizeof FORWARDED / sizeof *FORWARDED };

/* Memory that the processes share. */
static struct shared {
  _Atomic uint64_t deadline_ms;
  _Atomic pid_t group; /* of the command; 0 before it runs */
  _Atomic pid_t relay; /* 0 if there is none */
  _Atomic int result;  /* for guard_finish() */
} * shared;

uint64_t guard_now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_BOOTTIME, &now);
  return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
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

struct supervisor {
  struct family family;
  struct relay relay;
  int socket, signals;
  bool is_abandoned; /* `coracle lock` has died */
  bool has_exited;   /* the command's first process has exited, with `status` */
  int status;
  bool group_has_sigterm, strays_have_sigterm;
  struct pending {
    uint64_t due_ms; /* 0: the signal is not pending */
    bool has_reached_parent, has_reached_guard;
  } pending[FORWARDED_N];
};

static void note_signal(struct supervisor *s, int number, bool has_reached_guard) {
  for (size_t i = 0; i < FORWARDED_N; i++) {
    struct pending *pending = &s->pending[i];
    if (FORWARDED[i] != number) continue;
    if (pending->due_ms == 0) pending->due_ms = guard_now_ms() + FORWARD_DELAY_MS;
    *(has_reached_guard ? &pending->has_reached_guard : &pending->has_reached_parent) = true;
  }
}

/* Many servers take a second SIGTERM as the order to quit at once. A signal that reaches both `coracle lock`
 * and the guard was sent to every process, as systemd does, so the command has it already. If such a SIGTERM
 * is repeated, it is forwarded after all, in case the sender has picked these two processes. */
static void forward_signals(struct supervisor *s) {
  const uint64_t now_ms = guard_now_ms();
  uint8_t number;
  ssize_t n;
  for (struct signalfd_siginfo signal; read(s->signals, &signal, sizeof signal) == sizeof signal;)
    note_signal(s, (int)signal.ssi_signo, true);
  while ((n = recv(s->socket, &number, 1, MSG_DONTWAIT)) == 1) note_signal(s, number, false);
  if (n == 0) s->is_abandoned = true;

  for (size_t i = 0; i < FORWARDED_N; i++) {
    const struct pending pending = s->pending[i];
    if (pending.due_ms == 0 || now_ms < pending.due_ms) continue;
    const bool is_sigterm = FORWARDED[i] == SIGTERM,
               has_reached_all = pending.has_reached_parent && pending.has_reached_guard;
    if (!has_reached_all || (is_sigterm && s->group_has_sigterm)) {
      family_signal_group(&s->family, FORWARDED[i]);
      family_signal_group(&s->family, SIGCONT); /* a stopped process would not see it */
    }
    s->group_has_sigterm |= is_sigterm;
    s->strays_have_sigterm |= is_sigterm && has_reached_all;
    s->pending[i] = (struct pending){0};
  }
}

static bool has_pending_signal(const struct supervisor *s) {
  for (size_t i = 0; i < FORWARDED_N; i++)
    if (s->pending[i].due_ms != 0) return true;
  return false;
}

static void reap(struct supervisor *s) {
  int status;
  for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0;) {
    if (pid == s->relay.pid && !WIFSTOPPED(status)) relay_stop(&s->relay);
    if (pid != s->family.group) continue;
    if (!WIFSTOPPED(status)) {
      s->has_exited = true;
      s->status = WIFEXITED(status) ? WEXITSTATUS(status) : SIGNALS_STATUS + WTERMSIG(status);
      relay_stop(&s->relay);
    } else if (WSTOPSIG(status) != SIGSTOP && s->relay.pid != 0) {
      kill(s->relay.pid, WSTOPSIG(status)); /* the process may have stopped only itself */
    }
  }
}

/* Waits for a signal or for news from `coracle lock`, but not beyond `until_ms` if that is still ahead. */
static void wait_for_news(struct supervisor *s, uint64_t until_ms) {
  const uint64_t now_ms = guard_now_ms();
  struct pollfd polled[] = {{.fd = s->signals, .events = POLLIN}, {.fd = s->socket, .events = POLLIN}};
  poll(polled, s->is_abandoned ? 1 : 2,
       (int)(now_ms < until_ms ? smaller_of(until_ms - now_ms, TICK_MS) : TICK_MS));
  forward_signals(s);
  reap(s);
}

/* Supervises the command until all its processes have ended, and returns the result for guard_finish(). */
static int supervise(struct supervisor *s, uint64_t grace_ms) {
  struct family *family = &s->family;
  uint64_t deadline_ms;
  bool is_expired;
  for (;;) {
    deadline_ms = shared->deadline_ms;
    is_expired = guard_now_ms() >= deadline_ms;
    /* A pending signal decides whether the remaining processes still need a SIGTERM. */
    const bool is_over = s->has_exited && !(has_pending_signal(s) && family_signal(family, 0));
    if (is_expired || is_over || s->is_abandoned) break;
    wait_for_news(s, deadline_ms);
  }

  const uint64_t kill_ms = smaller_of(guard_now_ms(), deadline_ms) + grace_ms;
  /* The strays come first, while their parents live: otherwise some would pass for daemons. */
  if (!s->has_exited || !s->strays_have_sigterm) family_signal_strays(family, SIGTERM);
  if (!s->has_exited || !s->group_has_sigterm) family_signal_group(family, SIGTERM);
  family_signal(family, SIGCONT);
  for (;;) {
    const uint64_t now_ms = guard_now_ms();
    if (now_ms >= kill_ms) family_signal_group(family, SIGKILL); /* at once, since /proc may be slow */
    const bool has_processes = family_signal(family, now_ms >= kill_ms ? SIGKILL : 0);
    if (s->has_exited && (!has_processes || now_ms >= kill_ms + (uint64_t)clock_stretch_ms(KILLED_WAIT_MS)))
      break;
    wait_for_news(s, kill_ms);
  }
  return is_expired ? GUARD_EXPIRED : s->status;
}

/* Replaces the process's name and command line, of which `command` is the end. A signal for all processes
 * that look like `coracle lock`, as from pkill(1), then misses the guard. */
static void rename_guard(char **command) {
  static const char name[] = "lock-guard";
  while (command[1] != NULL) command++;
  const size_t n = (size_t)(*command + strlen(*command) - program_invocation_name);
  memset(program_invocation_name, 0, n);
  snprintf(program_invocation_name, n, "%s", name);
  prctl(PR_SET_NAME, name);
}

/* All signals are blocked. `mask` is the signal mask that the command gets. */
static int run_guard(char **command, int socket, uint64_t grace_ms, const sigset_t *mask) {
  const pid_t self = getpid(), caller_group = getpgrp();
  sigset_t caught;
  sigemptyset(&caught);
  sigaddset(&caught, SIGCHLD);
  for (size_t i = 0; i < FORWARDED_N; i++) sigaddset(&caught, FORWARDED[i]);
  setpgid(0, 0); /* to survive a SIGKILL for the caller's group */
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  if (guard_now_ms() >= shared->deadline_ms) return GUARD_EXPIRED;

  struct supervisor s = {.socket = socket, .signals = signalfd(-1, &caught, SFD_NONBLOCK | SFD_CLOEXEC)};
  const pid_t pid = s.signals >= 0 ? fork() : -1;
  if (pid == 0) run_command(command, self, mask);
  if (pid < 0) {
    perror("coracle lock: cannot start the command");
    return STATUS_CANNOT_RUN;
  }
  setpgid(pid, pid); /* the command does the same: either may be first */
  s.family.group = pid;
  rename_guard(command);
  relay_start(&s.relay, pid, caller_group, socket);
  shared->relay = s.relay.pid;
  const int result = supervise(&s, grace_ms);
  relay_close(&s.relay);
  family_close(&s.family);
  return result;
}

/* ---- The process of `coracle lock` ---- */

static const struct guard *volatile running; /* for the signal handlers; NULL after the guard's end */
static volatile sig_atomic_t has_sigint;

static void forward(int number, siginfo_t *signal, void *context) {
  const int error = errno;
  (void)context;
  if (number == SIGINT) has_sigint = true;
  const bool is_from_relay = shared->relay != 0 && signal->si_pid == shared->relay;
  if (running != NULL && !is_from_relay)
    send(running->socket, &(uint8_t){(uint8_t)number}, 1, MSG_DONTWAIT | MSG_NOSIGNAL);
  errno = error;
}

/* Continues a guard that was stopped, and kills the command's group if the guard has died. A handler does so,
 * since this process may be waiting for a node. */
static void watch_guard(int number) {
  const int error = errno;
  siginfo_t ended = {0};
  (void)number;
  if (running == NULL) return;
  kill(running->pid, SIGCONT);
  waitid(P_PID, (id_t)running->pid, &ended, WEXITED | WNOHANG | WNOWAIT);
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
  sigfillset(&all);
  sigprocmask(SIG_BLOCK, &all, &mask);
  sigaction(SIGCHLD, &(struct sigaction){.sa_handler = watch_guard, .sa_flags = SA_RESTART}, NULL);
  /* Children that this process has inherited could not be told from those of a dead guard. */
  const bool adopts = waitid(P_ALL, 0, &(siginfo_t){0}, WEXITED | WNOHANG | WNOWAIT) != 0 &&
                      prctl(PR_SET_CHILD_SUBREAPER, 1) == 0;
  *guard = (struct guard){.pid = fork(), .socket = sockets[0], .adopts = adopts};
  if (guard->pid == 0) {
    close(sockets[0]);
    shared->result = run_guard(command, sockets[1], grace_ms, &mask);
    _exit(0);
  }
  const int error = errno;
  close(sockets[1]);
  if (guard->pid > 0) {
    struct sigaction action = {.sa_sigaction = forward, .sa_mask = all, .sa_flags = SA_RESTART | SA_SIGINFO},
                     before;
    running = guard;
    for (size_t i = 0; i < FORWARDED_N; i++)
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

/* Tells whether the guard has exited. It never sends anything through the socket. */
static bool has_closed(int socket, int wait_ms) {
  return poll(&(struct pollfd){.fd = socket, .events = POLLIN}, 1, wait_ms) > 0;
}

bool guard_wait(const struct guard *guard, uint64_t until_ms) {
  while (!has_closed(guard->socket, 0)) {
    const uint64_t now_ms = guard_now_ms();
    if (now_ms >= until_ms) return false;
    (void)has_closed(guard->socket, (int)smaller_of(until_ms - now_ms, TICK_MS));
  }
  return true;
}

/* Kills the processes that a dead guard has left. No daemon is spared: the command's first process has died
 * with the guard, so its children would pass for daemons. */
static void kill_family(const struct guard *guard) {
  struct family family = {.group = shared->group, .knows_daemons = true};
  const uint64_t until_ms = guard_now_ms() + (uint64_t)clock_stretch_ms(KILLED_WAIT_MS);
  family_signal_group(&family, SIGKILL);
  while (guard->adopts && family_signal(&family, SIGKILL) && guard_now_ms() < until_ms) {
    clock_pause_ms(TICK_MS);
    while (waitpid(-1, NULL, WNOHANG) > 0) continue;
  }
  family_close(&family);
}

int guard_finish(struct guard *guard) {
  (void)guard_wait(guard, UINT64_MAX);
  running = NULL;
  waitpid(guard->pid, NULL, 0);
  if (shared->result == GUARD_KILLED && shared->group != 0) kill_family(guard);
  close(guard->socket);
  guard->is_interrupted = has_sigint && shared->result == SIGNALS_STATUS + SIGINT;
  signal(SIGHUP, SIG_IGN);    /* a terminal that closes must not prevent the release */
  signals_reset_interrupts(); /* the user need not wait for it */
  return shared->result;
}
