#include "cmd/demo/demo.h"

#include "base/memory.h"
#include "base/shell_word.h"
#include "cmd/commands.h"
#include "cmd/help/texts.h"
#include "cmd/local_node.h"
#include "terminal/clock.h"
#include "terminal/options.h"

#include <assert.h>
#include <errno.h>
#include <ftw.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
  EXIT_BY_SIGNAL = 128,  /* plus the signal's number, as shells have it */
  START_RETRIES_MAX = 2, /* when a node finds its port taken */
  STOP_GRACE_MS = 5000,  /* from SIGTERM to SIGKILL */
  REAP_POLL_MS = 10,     /* a process closes its pipe a little before it can be reaped */
  TRANSFER_POLL_MS = 100,
  ELECTION_TIMEOUT_MS = 500, /* as a node's default; the tour fails if the leader changes by itself */
  READ_BYTES = 16384,
  WATCHED_MAX = DEMO_NODES_MAX + 1,
  REMOVE_DESCRIPTORS = 16, /* that nftw(3) may hold open */
};

bool demo_cluster_is_stopped(const struct demo_cluster *cluster) {
  return cluster->stop_signal != 0 || cluster->narrator->gone;
}

/* ---- Starting nodes ---- */

bool demo_cluster_start(struct demo_cluster *cluster, struct demo_node *node) {
  const char *http = node->url + strlen("http://");
  char expect[24], election_timeout[24];
  const char *argv[] = {cluster->program,
                        "serve",
                        "--log-format=json",
                        "--election",
                        cluster->election,
                        "--election-timeout-ms",
                        election_timeout,
                        "--http",
                        http,
                        "--name",
                        node->name,
                        "--data-dir",
                        node->data_dir,
                        "--follower-writes",
                        node->rejects_writes ? "reject" : "auto",
                        cluster->nodes_n != 3 ? "--expect" : NULL, /* three are the default */
                        expect,
                        NULL};
  snprintf(node->url, sizeof node->url, "http://127.0.0.1:%u", node->port);
  snprintf(expect, sizeof expect, "%zu", cluster->nodes_n);
  snprintf(election_timeout, sizeof election_timeout, "%d", clock_stretch_ms(ELECTION_TIMEOUT_MS));
  process_close(&node->process);
  node->answered = false;
  node->wanted = process_start(&node->process, argv, cluster->environment) == 0;
  if (!node->wanted)
    narrator_print(cluster->narrator, NARRATOR_PROBLEM, "cannot start %s: %s", node->name, strerror(errno));
  return node->wanted;
}

static void node_ended(struct demo_cluster *cluster, struct demo_node *node) {
  char how[PROCESS_END_TEXT_MAX];
  uint16_t port;
  /* The signal that stops the demo may have reached the node too. end_nodes() looks at how it has ended. */
  if (!node->wanted || cluster->stop_signal != 0) return;
  /* Another program can take a port after it was found free and before the node binds it. A node that has
   * answered at its port has to keep it. */
  const bool is_taken =
      !node->answered && WIFEXITED(node->process.status) && !free_port_is_free(FREE_PORT_TCP, node->port);
  if (is_taken && node->retries < START_RETRIES_MAX && free_ports_pick(FREE_PORT_TCP, &port, 1) == 0) {
    node->retries++;
    narrator_print(cluster->narrator, NARRATOR_TEXT,
                   "node %s found its port %u taken by another program; restarting the node on port %u",
                   node->name, node->port, port);
    node->port = port;
    if (demo_cluster_start(cluster, node)) return;
  }
  node->wanted = false;
  cluster->surprises++;
  process_describe_end(&node->process, how, sizeof how);
  narrator_print(cluster->narrator, NARRATOR_PROBLEM, "%s (pid %d) ended unexpectedly: %s", node->name,
                 (int)node->process.pid, how);
}

/* ---- Waiting ---- */

/* Takes in everything that has happened: signals, the nodes' output, and the end of nodes. */
static void collect(struct demo_cluster *cluster) {
  struct signalfd_siginfo info;
  char data[READ_BYTES];
  bool has_ended[DEMO_NODES_MAX] = {false};
  /* Reaping comes first: then a dead node's last lines are all there, and so is a signal to the whole group.
   */
  for (size_t i = 0; i < cluster->nodes_n; i++)
    has_ended[i] = cluster->nodes[i].process.running && process_reap(&cluster->nodes[i].process);
  while (read(cluster->stop_fd, &info, sizeof info) == sizeof info) {
    cluster->stop_signal = (int)info.ssi_signo;
    cluster->stop_requests++;
    cluster->narrator->hurried = true;
  }
  for (size_t i = 0; i < cluster->nodes_n; i++) {
    struct demo_node *node = &cluster->nodes[i];
    for (size_t n; (n = process_read(&node->process, data, sizeof data)) > 0;)
      demo_log_feed(&cluster->log, i, data, n, clock_now_ms());
    if (has_ended[i]) node_ended(cluster, node);
  }
}

static size_t watched(const struct demo_cluster *cluster, int fds[WATCHED_MAX]) {
  size_t n = 0;
  fds[n++] = cluster->stop_fd;
  for (size_t i = 0; i < cluster->nodes_n; i++)
    if (cluster->nodes[i].process.output >= 0) fds[n++] = cluster->nodes[i].process.output;
  return n;
}

/* Waits for anything to happen, at most `wait_ms` (-1: for ever). */
static void wait_for_news(struct demo_cluster *cluster, int wait_ms) {
  int fds[WATCHED_MAX];
  struct pollfd polled[WATCHED_MAX + 1];
  const size_t n = watched(cluster, fds);
  for (size_t i = 0; i < n; i++) polled[i] = (struct pollfd){.fd = fds[i], .events = POLLIN};
  /* Without any events poll(2) still reports that the reader has gone. */
  polled[n] = (struct pollfd){.fd = cluster->narrator->gone ? -1 : cluster->narrator->fd};
  for (size_t i = 0; i < cluster->nodes_n; i++) {
    const struct process *process = &cluster->nodes[i].process;
    const bool awaits_reaping = process->running && process->output < 0;
    if (awaits_reaping && (wait_ms < 0 || wait_ms > REAP_POLL_MS)) wait_ms = REAP_POLL_MS;
  }
  if (poll(polled, n + 1, wait_ms) > 0 && polled[n].revents != 0) cluster->narrator->gone = true;
  collect(cluster);
}

void demo_cluster_pause(struct demo_cluster *cluster, int pause_ms) {
  uint64_t end_ms = clock_now_ms() + (uint64_t)pause_ms;
  for (uint64_t now = clock_now_ms(); now < end_ms && !demo_cluster_is_stopped(cluster); now = clock_now_ms())
    wait_for_news(cluster, (int)(end_ms - now));
}

bool demo_cluster_request(struct demo_cluster *cluster, size_t i, const struct http_client_call *call,
                          struct http_client_reply *reply) {
  int fds[WATCHED_MAX];
  bool done = false;

  http_client_start(cluster->http, call, reply);
  while (!done) {
    if (demo_cluster_is_stopped(cluster)) return false;
    size_t n = watched(cluster, fds);
    done = http_client_turn(cluster->http, fds, n, TRANSFER_POLL_MS);
    collect(cluster);
  }
  if (reply->status != 0) cluster->nodes[i].answered = true;
  return true;
}

/* ---- The nodes' news ---- */

static void show(struct demo_cluster *cluster, struct demo_line *line) {
  narrator_node_line(cluster->narrator, cluster->nodes[line->node].name, line);
  demo_line_free(line);
}

static void show_due(struct demo_cluster *cluster, uint64_t now) {
  for (struct demo_line *line; (line = demo_log_next(&cluster->log, now)) != NULL;) show(cluster, line);
  if (cluster->log.dropped > 0)
    narrator_print(cluster->narrator, NARRATOR_TEXT, "... %" PRIu64 " earlier log lines were skipped",
                   cluster->log.dropped);
  cluster->log.dropped = 0;
}

void demo_cluster_relay(struct demo_cluster *cluster, enum event_kind also) {
  demo_cluster_pause(cluster, DEMO_NEWS_HOLD_MS);
  for (struct demo_line *line; (line = demo_log_next(&cluster->log, clock_now_ms())) != NULL;) {
    if (line->is_warning || line->event == also)
      show(cluster, line);
    else
      demo_line_free(line);
  }
}

bool demo_cluster_show_step(struct demo_cluster *cluster, int step, size_t node) {
  struct demo_line *chosen = NULL;
  for (struct demo_line *line; (line = demo_log_take_step(&cluster->log, step)) != NULL;) {
    if (line->is_warning) {
      show(cluster, line);
    } else if (chosen == NULL || line->node == node) {
      demo_line_free(chosen);
      chosen = line;
    } else {
      demo_line_free(line);
    }
  }

  if (chosen == NULL) return false;
  show(cluster, chosen);
  return true;
}

/* ---- Setting up ---- */

static bool cannot(struct demo_cluster *cluster, const char *what) {
  narrator_print(cluster->narrator, NARRATOR_PROBLEM, "cannot %s: %s", what, strerror(errno));
  return false;
}

static bool starts_with(const char *text, const char *prefix) {
  return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* The user's CORACLE_... options and cluster secret are for other servers. The demo's nodes get neither,
 * and make themselves a secret in the demo's directory, as nodes do in the user's by default. */
static void set_environment(struct demo_cluster *cluster) {
  size_t n = 0, kept = 0;
  while (environ[n] != NULL) n++;
  char **copy = memory_alloc((n + 2) * sizeof *copy);
  for (size_t i = 0; i < n; i++)
    if (starts_with(environ[i], CLOCK_FACTOR_VARIABLE "=") ||
        (!starts_with(environ[i], "CORACLE_") && !starts_with(environ[i], "XDG_CONFIG_HOME=")))
      copy[kept++] = environ[i];
  snprintf(cluster->config_home, sizeof cluster->config_home, "XDG_CONFIG_HOME=%s", cluster->directory);
  snprintf(cluster->secret_file, sizeof cluster->secret_file, "%s/coracle/secret", cluster->directory);
  copy[kept++] = cluster->config_home;
  copy[kept] = NULL;
  cluster->environment = copy;
}

/* Makes the directory and starts all nodes at once. False when that fails; the reason was printed. To be
 * closed either way. */
static bool open_cluster(struct demo_cluster *cluster, size_t nodes_n, struct narrator *narrator,
                         int stop_fd) {
  assert(nodes_n >= DEMO_NODES_MIN && nodes_n <= DEMO_NODES_MAX);
  *cluster = (struct demo_cluster){.nodes_n = nodes_n, .narrator = narrator, .stop_fd = stop_fd};
  for (size_t i = 0; i < nodes_n; i++) cluster->nodes[i].process.output = -1;
  cluster->http = http_client_new(NULL);

  const ssize_t program_n = readlink("/proc/self/exe", cluster->program, sizeof cluster->program - 1);
  if (program_n < 0 || (size_t)program_n == sizeof cluster->program - 1)
    return cannot(cluster, "find the path of this program in /proc, which must be mounted");

  uint16_t election, ports[DEMO_NODES_MAX];
  if (free_ports_pick(FREE_PORT_UDP, &election, 1) != 0 ||
      free_ports_pick(FREE_PORT_TCP, ports, cluster->nodes_n) != 0)
    return cannot(cluster, "find free ports on 127.0.0.1");
  snprintf(cluster->election, sizeof cluster->election, "127.0.0.1:%u", election);

  /* A relative path would not do for XDG_CONFIG_HOME. */
  const char *base = getenv("TMPDIR");
  char path[DEMO_PATH_MAX];
  const int path_n =
      snprintf(path, sizeof path, "%s/coracle-demo-XXXXXX", base != NULL && *base == '/' ? base : "/tmp");
  if ((size_t)path_n >= sizeof path) errno = ENAMETOOLONG;
  if ((size_t)path_n >= sizeof path || mkdtemp(path) == NULL)
    return cannot(cluster, "create a directory for the nodes' data");
  memcpy(cluster->directory, path, (size_t)path_n + 1);

  set_environment(cluster);
  cluster->opened_us = clock_now_us();
  for (size_t i = 0; i < cluster->nodes_n; i++) {
    struct demo_node *node = &cluster->nodes[i];
    node->port = ports[i];
    node->name[0] = (char)('a' + i);
    snprintf(node->data_dir, sizeof node->data_dir, "%s/%c", path, node->name[0]);
    if (!demo_cluster_start(cluster, node)) return false;
  }
  return true;
}

/* ---- Clearing away ---- */

/* A node dies of an interrupt that comes while it starts. It exits with that signal's status at a second one,
 * which it gets if a service manager signals every process. */
static bool has_ended_well(int status) {
  const int number = WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status) - EXIT_BY_SIGNAL;
  return status == 0 || number == SIGTERM || number == SIGINT || number == SIGHUP;
}

/* Asks all nodes to end and waits for them. False when some took too long or ended badly; they were named.
 * Another signal kills the nodes at once. That is no fault of theirs: timeout(1) and make(1) repeat signals.
 */
static bool end_nodes(struct demo_cluster *cluster) {
  const unsigned requests = cluster->stop_requests;
  const uint64_t end_ms = clock_now_ms() + (uint64_t)clock_stretch_ms(STOP_GRACE_MS);
  char how[PROCESS_END_TEXT_MAX];
  bool asked[DEMO_NODES_MAX] = {false}, is_fine = true;
  for (size_t i = 0; i < cluster->nodes_n; i++) {
    struct demo_node *node = &cluster->nodes[i];
    asked[i] = node->wanted;
    node->wanted = false;
    process_signal(&node->process, SIGTERM);
  }
  while (cluster->stop_requests == requests) {
    const uint64_t now = clock_now_ms();
    bool any_runs = false;
    for (size_t i = 0; i < cluster->nodes_n; i++) any_runs = any_runs || cluster->nodes[i].process.running;
    if (!any_runs || now >= end_ms) break;
    wait_for_news(cluster, (int)(end_ms - now));
  }
  const bool is_hurried = cluster->stop_requests != requests;
  for (size_t i = 0; i < cluster->nodes_n; i++) {
    struct process *process = &cluster->nodes[i].process;
    const bool is_killed = process->running;
    process_close(process);
    if (!asked[i] || (is_killed && is_hurried) || has_ended_well(process->status)) continue;
    process_describe_end(process, how, sizeof how);
    narrator_print(cluster->narrator, NARRATOR_PROBLEM, "node %s did not exit cleanly after SIGTERM%s: %s",
                   cluster->nodes[i].name, is_killed ? " (timed out)" : "", how);
    is_fine = false;
  }
  /* The news may have a sanitizer's report. When all went well, they only say that the others are leaving. */
  if (!is_fine) show_due(cluster, UINT64_MAX);
  return is_fine;
}

/* Removes one file or folder for nftw(3). A file that has gone already is fine. */
static int remove_one(const char *path, const struct stat *about, int type, struct FTW *where) {
  (void)about;
  (void)type;
  (void)where;
  return remove(path) == 0 || errno == ENOENT ? 0 : -1;
}

/* ---- The command ---- */

struct demo_options {
  uint64_t nodes, pause_ms;
  bool once, once_without_terminal;
};

static const struct option OPTIONS[] = {
    {
        NUMBER_OPTION("nodes", "N", offsetof(struct demo_options, nodes)),
        .initial = "3",
        .min = DEMO_NODES_MIN,
        .max = DEMO_NODES_MAX,
        .help = "How many nodes to start.",
    },
    {
        DURATION_OPTION("pause", offsetof(struct demo_options, pause_ms)),
        .initial = "2s",
        .max = DAY_MS,
        .help = "How long to wait between the parts of the demonstration, so that you can read them. The "
                "demo waits only if its output is a terminal.",
    },
    {
        FLAG_OPTION("once", offsetof(struct demo_options, once)),
        .help = "Exit after the demonstration instead of keeping the cluster running. The exit status is 1 "
                "if a step failed, otherwise 0.",
    },
    {
        FLAG_OPTION("once-without-terminal", offsetof(struct demo_options, once_without_terminal)),
        .has_no_variable = true,
        .help = "Act as with --once if standard input is not a terminal, except under nohup. 'make demo' "
                "uses this option, so that a script does not wait for Ctrl-C.",
    },
};

static const struct option_command COMMAND = {
    .name = "demo",
    .help = &DEMO_HELP,
    .summary = "Starts a cluster on free ports of this machine, and shows how it elects a leader, replicates "
               "documents and survives the loss of its leader. It ends with a join and an undo in the sample "
               "shop. The cluster then keeps running for you to try. Ctrl-C stops it and removes its data. A "
               "second Ctrl-C kills the nodes at once.",
    OPTION_TABLE(OPTIONS),
};

static void tell_how_to_keep_nodes(struct demo_cluster *cluster) {
  struct bytes line = {0};
  shell_argument_append(&line, slice_of(cluster->program));
  bytes_append_string(&line, " demo");
  if (cluster->nodes_n != 3) bytes_printf(&line, " --nodes %zu", cluster->nodes_n);
  narrator_print(cluster->narrator, NARRATOR_TEXT,
                 "The demo has ended because its input is not a terminal. "
                 "To keep the nodes until Ctrl-C or SIGTERM, run:\n %s",
                 bytes_text(&line));
  bytes_close(&line);
}

int demo_command(int argc, char **argv) {
  struct demo_options options = {0};
  struct narrator narrator;
  struct demo_cluster cluster;
  struct sigaction hangup;
  sigset_t set;
  int stop_fd = -1;
  int status = options_read(&COMMAND, argc, argv, &options);
  if (status != OPTIONS_GO_ON) return status;

  /* Signals to stop are read from a descriptor, so that nothing is interrupted half-way. */
  sigemptyset(&set);
  sigaddset(&set, SIGINT);
  sigaddset(&set, SIGTERM);
  /* nohup(1) makes its command ignore the hangup, and so it stays. */
  const bool is_under_nohup = sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler == SIG_IGN;
  if (!is_under_nohup) sigaddset(&set, SIGHUP);
  if (sigprocmask(SIG_BLOCK, &set, NULL) == 0) {
    signal(SIGPIPE, SIG_IGN); /* nodes and data are removed also when the reader has gone */
    signal(SIGCHLD, SIG_DFL); /* the parent may have left it ignored, and waitpid(2) would fail then */
    stop_fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
  }
  if (stop_fd < 0) {
    perror("coracle demo: cannot catch signals");
    return 1;
  }

  /* The input decides, since a user who pipes the output into tee(1) can still type Ctrl-C. */
  const bool is_unattended = options.once_without_terminal && !is_under_nohup && !isatty(STDIN_FILENO);
  const bool goes_on = !options.once && !is_unattended;
  const int pause_ms = isatty(STDOUT_FILENO) ? (int)options.pause_ms : 0;
  narrator_init(&narrator, STDOUT_FILENO, stop_fd);
  const bool is_fine =
      open_cluster(&cluster, options.nodes, &narrator, stop_fd) && demo_tour(&cluster, goes_on, pause_ms);
  while (is_fine && goes_on && !demo_cluster_is_stopped(&cluster)) {
    wait_for_news(&cluster, demo_log_wait_ms(&cluster.log, clock_now_ms()));
    show_due(&cluster, clock_now_ms());
  }
  status = is_fine ? 0 : cluster.stop_signal != 0 ? EXIT_BY_SIGNAL + cluster.stop_signal : 1;

  if (cluster.stop_signal != 0) narrator_print(&narrator, NARRATOR_TEXT, "Stopping ...");
  const bool has_ended = end_nodes(&cluster);
  const bool is_removed =
      cluster.directory[0] == '\0' ||
      nftw(cluster.directory, remove_one, REMOVE_DESCRIPTORS, FTW_DEPTH | FTW_PHYS) == 0 ||
      cannot(&cluster, "remove the nodes' data");
  if (!has_ended || !is_removed)
    status = 1;
  else if (cluster.directory[0] != '\0')
    narrator_print(&narrator, NARRATOR_TEXT, "All nodes have stopped, and %s was removed.",
                   cluster.directory);
  if (status == 0 && is_unattended) tell_how_to_keep_nodes(&cluster);
  http_client_free(cluster.http);
  demo_log_close(&cluster.log);
  free(cluster.environment);
  close(stop_fd);
  return status;
}
