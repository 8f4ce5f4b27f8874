#include "cmd/demo/demo.h"

#include "base/random.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
  EXIT_CANNOT_RUN = 127, /* a shell's answer, too */
  PORT_LOWEST = 10000,
  PORT_HIGHEST = 32767,
  ATTEMPTS_MAX = 1000, /* random ports tried before giving up */
};

#ifndef __GLIBC__
#define strerrordesc_np strerror /* musl's takes no lock, so a child may call it */
#endif

/* ---- Processes ---- */

static _Noreturn void child_main(const char *const argv[], char *const environment[], int output,
                                 pid_t parent) {
  sigset_t none;
  /* The parent may have died before prctl() was called: then nobody would ever send the signal. */
  if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent) _exit(EXIT_CANNOT_RUN);
  setpgid(0, 0);

  const int null = open("/dev/null", O_RDONLY);
  if (null < 0 || dup2(null, STDIN_FILENO) < 0 || dup2(output, STDOUT_FILENO) < 0 ||
      dup2(output, STDERR_FILENO) < 0)
    _exit(EXIT_CANNOT_RUN);
  /* Closes sockets of libraries, and descriptors that the parent itself inherited. A kernel before 5.9
   * cannot, and leaks them. */
  syscall(SYS_close_range, STDERR_FILENO + 1, ~0u, 0);

  for (int number = 1; number < NSIG; number++) signal(number, SIG_DFL); /* fails for SIGKILL and SIGSTOP */
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, NULL);

  execve(argv[0], (char *const *)(const void *)argv, environment);
  /* Between fork and exec only async-signal-safe calls are allowed, so no printf(3). */
  const char *parts[] = {"cannot run ", argv[0], ": ", strerrordesc_np(errno), "\n"};
  for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++)
    if (write(STDERR_FILENO, parts[i], strlen(parts[i])) < 0) break;
  _exit(EXIT_CANNOT_RUN);
}

int process_start(struct process *process, const char *const argv[], char *const environment[]) {
  int ends[2];
  pid_t parent = getpid();

  *process = (struct process){.output = -1};
  if (pipe2(ends, O_CLOEXEC) != 0) return CORACLE_EIO;
  /* Only the reading end does not block: a child with such a standard error would lose lines. */
  if (fcntl(ends[0], F_SETFL, O_NONBLOCK) != 0) goto failed;

  pid_t pid = fork();
  if (pid < 0) goto failed;
  if (pid == 0) child_main(argv, environment, ends[1], parent);

  close(ends[1]);
  *process = (struct process){.pid = pid, .output = ends[0], .running = true};
  return 0;

failed:
  close(ends[0]);
  close(ends[1]);
  return CORACLE_EIO;
}

size_t process_read(struct process *process, char *into, size_t n) {
  if (process->output < 0) return 0;
  const ssize_t got = read(process->output, into, n);
  if (got > 0) return (size_t)got;
  if (got == 0 || (errno != EAGAIN && errno != EINTR)) {
    close(process->output);
    process->output = -1;
  }
  return 0;
}

void process_signal(const struct process *process, int signal) {
  if (process->running) kill(process->pid, signal);
}

static bool reap(struct process *process, int options) {
  pid_t got;
  if (!process->running) return process->pid != 0;
  do got = waitpid(process->pid, &process->status, options);
  while (got < 0 && errno == EINTR);
  if (got == process->pid) process->running = false;
  return !process->running;
}

bool process_reap(struct process *process) {
  return reap(process, WNOHANG);
}

void process_close(struct process *process) {
  process_signal(process, SIGKILL);
  if (process->running) (void)reap(process, 0);
  if (process->output >= 0) close(process->output);
  process->output = -1;
}

const char *process_describe_end(const struct process *process, char *text, size_t n) {
  if (WIFSIGNALED(process->status))
    snprintf(text, n, "killed by signal %d (%s)", WTERMSIG(process->status),
             strsignal(WTERMSIG(process->status)));
  else
    snprintf(text, n, "exited with status %d", WEXITSTATUS(process->status));
  return text;
}

/* ---- Ports ---- */

/* Returns a socket that holds the port, or -1. */
static int hold(enum free_port_protocol protocol, uint16_t port) {
  struct sockaddr_in address = {
      .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  int yes = 1, type = protocol == FREE_PORT_TCP ? SOCK_STREAM : SOCK_DGRAM;
  int fd = socket(AF_INET, type | SOCK_CLOEXEC, 0);
  if (fd < 0) return -1;

  /* TCP servers bind with address reuse, past old connections that linger in TIME_WAIT; then only listen(2)
   * tells whether the port is another's. */
  bool held = protocol == FREE_PORT_UDP || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) == 0;
  held = held && bind(fd, (const struct sockaddr *)&address, sizeof address) == 0;
  held = held && (protocol == FREE_PORT_UDP || listen(fd, 1) == 0);
  if (held) return fd;
  close(fd);
  return -1;
}

int free_ports_pick(enum free_port_protocol protocol, uint16_t *ports, size_t n) {
  struct random random;
  int held[FREE_PORTS_MAX];
  size_t held_n = 0;

  assert(n <= FREE_PORTS_MAX);
  if (getrandom(&random.state, sizeof random.state, 0) != sizeof random.state) return CORACLE_EIO;
  for (int attempt = 0; attempt < ATTEMPTS_MAX && held_n < n; attempt++) {
    uint16_t port = (uint16_t)(PORT_LOWEST + random_below(&random, PORT_HIGHEST - PORT_LOWEST + 1));
    int fd = hold(protocol, port);
    if (fd < 0) continue;
    ports[held_n] = port;
    held[held_n++] = fd;
  }
  for (size_t i = 0; i < held_n; i++) close(held[i]);
  return held_n == n ? 0 : CORACLE_EIO;
}

bool free_port_is_free(enum free_port_protocol protocol, uint16_t port) {
  int fd = hold(protocol, port);
  if (fd >= 0) close(fd);
  return fd >= 0;
}
