#include "cmd/lock/relay.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <unistd.h>

/* The command is continued only after this pause, since programs such as ssh first catch the signal, and then
 * stop themselves. */
enum { PAUSE_MS = 50 };

/* In a container the caller's group may have the id 1, and kill(-1) would signal every process. So the relay
 * joins that group for a moment. */
static void signal_caller(const struct relay *relay, int number) {
  if (setpgid(0, relay->caller_group) == 0) kill(0, number);
  setpgid(0, relay->group);
}

static void run_relay(const struct relay *relay, int lifeline) {
  sigset_t all;
  sigfillset(&all);
  const int signals = signalfd(-1, &all, SFD_NONBLOCK);
  struct pollfd polled[] = {{.fd = lifeline, .events = POLLIN}, {.fd = signals, .events = POLLIN}};
  bool is_suspended = false, wants_terminal = false;
  while (polled[0].revents == 0) {
    const bool has_paused = poll(polled, 2, is_suspended || wants_terminal ? PAUSE_MS : -1) == 0;
    for (struct signalfd_siginfo signal; read(signals, &signal, sizeof signal) == sizeof signal;) {
      const int number = (int)signal.ssi_signo;
      if (number == SIGTSTP) is_suspended = true;
      if (number == SIGTTIN || number == SIGTTOU) wants_terminal = true;
      if ((number == SIGINT || number == SIGQUIT) && signal.ssi_code == SI_KERNEL)
        signal_caller(relay, number);
    }
    if (!has_paused) continue;
    if (wants_terminal && tcgetpgrp(relay->terminal) == relay->caller_group)
      tcsetpgrp(relay->terminal, relay->group);
    if (!is_suspended && tcgetpgrp(relay->terminal) != relay->group) continue;
    is_suspended = wants_terminal = false;
    kill(-relay->group, SIGCONT);
  }
}

void relay_start(struct relay *relay, pid_t group, pid_t caller_group, int unneeded) {
  int ends[2];
  *relay = (struct relay){.group = group, .caller_group = caller_group, .terminal = -1, .lifeline = -1};
  /* A group outside this PID namespace has the id 0, and could not get the terminal back. */
  if (caller_group != 0) relay->terminal = open("/dev/tty", O_RDWR);
  if (relay->terminal < 0 || pipe(ends) != 0) return;
  const pid_t pid = fork();
  if (pid == 0) {
    close(unneeded);
    close(ends[1]);
    prctl(PR_SET_NAME, "lock-relay");
    run_relay(relay, ends[0]);
    _exit(0);
  }
  close(ends[0]);
  relay->lifeline = ends[1];
  if (pid < 0) return;
  relay->pid = pid;
  setpgid(pid, group);
  kill(-group, SIGCONT); /* a command that has asked for the terminal already asks again */
}

void relay_stop(struct relay *relay) {
  if (relay->lifeline >= 0) close(relay->lifeline);
  relay->lifeline = -1;
  relay->pid = 0;
}

void relay_close(struct relay *relay) {
  relay_stop(relay);
  if (relay->terminal < 0) return;
  /* An interactive shell that was killed leaves the terminal with the group of one of its jobs. */
  const pid_t owner = tcgetpgrp(relay->terminal);
  if (owner == relay->group || (owner > 1 && kill(-owner, 0) != 0 && errno == ESRCH))
    tcsetpgrp(relay->terminal, relay->caller_group);
  close(relay->terminal);
}
