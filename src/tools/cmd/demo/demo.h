/* The parts of `coracle demo`.
 *
 *     demo.c      the command, and its cluster: `coracle serve` processes on free ports
 *     tour.c      the tour: a user sees what a cluster does, and each step is checked
 *     shop.c      its last part: a join, a wrong delete and an undo on the sample shop
 *     narrator.c  the text on the screen, and the nodes' log lines in it
 *     process.c   child processes, and free ports for them */
#ifndef CORACLE_CMD_DEMO_DEMO_H
#define CORACLE_CMD_DEMO_DEMO_H

#include "base/address.h"
#include "base/error.h"
#include "base/event.h"
#include "client/cluster_view.h"
#include "client/http_client.h"

#include <sys/types.h>

enum {
  DEMO_NODES_MIN = 3,
  DEMO_NODES_MAX = 7,
};

/* ---- Processes (process.c) ---- */

/* A child process that dies with its parent, and whose output can be read.
 *
 *     process_start(&child, argv, environment);
 *     ... poll child.output and process_read() it; process_signal(&child, SIGTERM) ...
 *     if (process_reap(&child)) process_describe_end(&child, text, sizeof text);
 *     process_close(&child);
 *
 * The kernel kills the child when the parent ends, also by SIGKILL (PR_SET_PDEATHSIG). The child is in a
 * process group of its own, so that Ctrl-C reaches the parent alone, which ends it in order. */
struct process {
  pid_t pid;    /* 0: never started */
  int output;   /* read end of its standard output and error, non-blocking; -1 after their end */
  bool running; /* started and not yet reaped */
  int status;   /* once reaped: as waitpid(2) gives it */
};

enum { PROCESS_END_TEXT_MAX = 80 }; /* bytes, with the NUL */

/* Starts argv[0] (a path) with nothing but standard input (empty), output and error open. CORACLE_EIO when
 * the system has no room for another process or pipe. A program that cannot be run says so on its output and
 * exits with 127. */
MUST_CHECK int process_start(struct process *, const char *const argv[], char *const environment[]);

/* Reads the child's output. Returns the number of bytes, 0 when there is nothing now or ever again. */
size_t process_read(struct process *, char *into, size_t n);

/* Does nothing once the child was reaped, so the signal never reaches a new process with its number. */
void process_signal(const struct process *, int signal);

/* True once the child has ended. Does not wait. */
bool process_reap(struct process *);

/* Kills the child if it runs, waits for its end, and closes the pipe. */
void process_close(struct process *);

/* Writes how the child ended: "exited with status 1", "killed by signal 9 (Killed)". Returns `text`. */
const char *process_describe_end(const struct process *, char *text, size_t n);

enum free_port_protocol { FREE_PORT_TCP, FREE_PORT_UDP };

enum { FREE_PORTS_MAX = 16 }; /* picked at once */

/* Picks `n` different ports of 127.0.0.1 that are free at this moment. CORACLE_EIO when there are not enough.
 *
 * They are below the range that Linux gives to outgoing connections (ip_local_port_range, from 32768). So no
 * client's connection can take the port of a server that is down for a moment. */
MUST_CHECK int free_ports_pick(enum free_port_protocol, uint16_t *ports, size_t n);

bool free_port_is_free(enum free_port_protocol, uint16_t port);

/* ---- The nodes' log lines (narrator.c) ---- */

enum {
  DEMO_STEPS = 8,             /* from the race for the election address to the open HTTP port */
  DEMO_LINE_BYTES_MAX = 2048, /* longer lines are cut */
  DEMO_NEWS_MAX = 1024,       /* lines waiting to be shown; beyond, the oldest are dropped */
  DEMO_NEWS_HOLD_MS = 20,     /* how long a line waits for an earlier one */
  DEMO_TAIL_LINES = 10,       /* last lines of each node, shown when something goes wrong */
};

struct demo_line {
  size_t node;           /* index of the node that wrote it */
  enum event_kind event; /* EVENT_NONE for an ordinary log line */
  bool is_warning;       /* logged as a warning or an error */
  uint64_t received_ms;  /* monotonic */
  char time[25];         /* "2026-11-23T06:10:39.123Z", or empty */
  char *text;            /* the log message; owned */
};

/* Splits the nodes' output into lines and sorts them. A zeroed struct is an empty log.
 *
 * The lines that the demo shows (`news`) are held back for a moment, because the pipes of different nodes
 * deliver in any order. They are sorted by time, and within a millisecond by step, so that a cause is shown
 * before its effect. */
struct demo_log {
  struct demo_line *news[DEMO_NEWS_MAX];        /* owned; in the order in which they are to be shown */
  size_t news_n;                                /* entries in use */
  uint64_t dropped;                             /* news that found no room; set to 0 when that was reported */
  char *tails[DEMO_NODES_MAX][DEMO_TAIL_LINES]; /* owned, rings; NULL where there is no line yet */
  size_t tails_next[DEMO_NODES_MAX];            /* ring slot of the next line, below DEMO_TAIL_LINES */
  struct bytes partial[DEMO_NODES_MAX];         /* a line whose end has not come yet */
  bool cutting[DEMO_NODES_MAX];                 /* the rest of an over-long line is being skipped */
};

void demo_log_close(struct demo_log *);

/* Takes in bytes that a node wrote. */
void demo_log_feed(struct demo_log *, size_t node, const char *data, size_t n, uint64_t now_ms);

/* The next line to be shown, NULL when none has waited long enough. Owned by the caller: demo_line_free(). */
struct demo_line *demo_log_next(struct demo_log *, uint64_t now_ms);
/* How long until demo_log_next() will have a line; -1 when none is waiting. */
int demo_log_wait_ms(const struct demo_log *, uint64_t now_ms);
/* The next line of this step, however short it waited; 0 takes lines of no step. NULL when there is none. */
struct demo_line *demo_log_take_step(struct demo_log *, int step);
void demo_line_free(struct demo_line *); /* NULL is fine */

/* The i-th of a node's last lines, oldest first; NULL beyond them. */
const char *demo_log_tail(const struct demo_log *, size_t node, size_t i);

/* ---- The text on the screen (narrator.c) ---- */

enum { NARRATOR_BODY_BYTES_MAX = 400 /* of a JSON body shown in an exchange */ };

enum narrator_style {
  NARRATOR_TEXT,    /* lines of prose, indented */
  NARRATOR_HEADING, /* a part of the tour begins */
  NARRATOR_STEP,    /* a step of the election and the handshake begins */
  NARRATOR_CHECK,   /* a check has succeeded */
  NARRATOR_PROBLEM, /* something went wrong */
};

/* The narrator uses colours on a terminal only, and never with NO_COLOR set (no-color.org). A reader that
 * does not read holds up the demo until the user asks it to stop. */
struct narrator {
  int fd;       /* written to; not owned */
  int stop_fd;  /* readable when the user wants the demo to stop, which ends waiting for the reader; -1: none
                 */
  bool hurried; /* output that the reader does not take at once is dropped */
  bool colour;  /* with ANSI escape sequences */
  bool gone;    /* the reader has gone, so nothing is written any more */
};

void narrator_init(struct narrator *, int fd, int stop_fd);

/* Prints one or more whole lines. */
__attribute__((format(printf, 3, 4))) void narrator_print(struct narrator *, enum narrator_style,
                                                          const char *format, ...);
/* Prints a log line of the node `name`. */
void narrator_node_line(struct narrator *, const char *name, const struct demo_line *);
/* Prints the call as a line for the shell, and the reply on one line. Of a problem it prints the code. */
void narrator_exchange(struct narrator *, const struct http_client_call *, const struct http_client_reply *);
/* Prints a line for the shell, and that command's output. */
void narrator_command(struct narrator *, struct slice command, struct slice output);

/* ---- The cluster (demo.c) ---- */

enum { DEMO_PATH_MAX = 1024 }; /* bytes, with the NUL */

struct demo_node {
  char name[2];                                  /* a, b, c, ... */
  uint16_t port;                                 /* TCP; kept when the node is restarted */
  char url[sizeof "http://" + ADDRESS_TEXT_MAX]; /* with that port */
  char data_dir[DEMO_PATH_MAX + 4];
  struct process process;
  bool rejects_writes; /* as a follower, from its next start on */
  bool wanted;         /* to run: its end would be a surprise */
  bool answered;       /* a request since its last start */
  unsigned retries;    /* new starts because the port was taken */
};

/* The nodes of the demo have their data under one temporary directory. Every function that waits also reads
 * the nodes' log lines, notices nodes that die, and listens for the user's wish to stop (stop_fd). It then
 * returns at once, and demo_cluster_is_stopped() is true from then on. */
struct demo_cluster {
  char program[DEMO_PATH_MAX];   /* this binary */
  char directory[DEMO_PATH_MAX]; /* of the nodes' data; empty until it is made */
  char secret_file[DEMO_PATH_MAX + sizeof "/coracle/secret"];
  char config_home[DEMO_PATH_MAX + sizeof "XDG_CONFIG_HOME="]; /* in `environment` */
  char election[ADDRESS_TEXT_MAX];                             /* UDP */
  struct demo_node nodes[DEMO_NODES_MAX];
  size_t nodes_n;
  char **environment; /* of the nodes; owned, the strings are not */
  struct demo_log log;
  struct http_client *http;  /* owned */
  struct narrator *narrator; /* not owned */
  int stop_fd;               /* a signalfd, not owned */
  int stop_signal;           /* the last signal that came through it, or 0 */
  unsigned stop_requests;    /* how many came */
  uint64_t opened_us;        /* when the first node was started, clock_now_us() */
  unsigned surprises;        /* nodes that ended and should not have */
};

/* Whether the user has asked to stop, or the reader of the output has gone. */
bool demo_cluster_is_stopped(const struct demo_cluster *);

/* Starts a node (again), on its port and data. False when that fails; the reason was printed. */
bool demo_cluster_start(struct demo_cluster *, struct demo_node *);

/* Sends the request to a node and waits for the reply. False only when stopped meanwhile. */
bool demo_cluster_request(struct demo_cluster *, size_t node, const struct http_client_call *,
                          struct http_client_reply *);

/* Lets time pass. */
void demo_cluster_pause(struct demo_cluster *, int pause_ms);
/* Shows the nodes' warnings up to now, and their lines of the kind `also`. Drops their other news. */
void demo_cluster_relay(struct demo_cluster *, enum event_kind also);
/* Shows one line about a step: the last one of `node`, or else another node's. Drops the step's other lines,
 * except warnings. False if no node has logged the step. */
bool demo_cluster_show_step(struct demo_cluster *, int step, size_t node);

/* ---- The sample shop (shop.c) ---- */

struct demo_failure {
  const char *expected; /* a constant */
  struct bytes seen;    /* owned by the caller */
};

/* Loads the shop through the node `leader`, and shows a join, a wrong delete and its undo, `pause_ms` apart.
 * True if the shop is then as it was loaded. Otherwise the failure, which the caller has zeroed, says why. */
bool demo_shop_show(struct demo_cluster *, size_t leader, int pause_ms, struct demo_failure *);

/* ---- The tour (tour.c) ---- */

/* Shows and checks each part of the tour. A part that fails prints the expected and the seen result, and the
 * nodes' last lines. The later parts are tried all the same, unless there is no cluster at all.
 *
 * True when every part went as it should; then, if the cluster `goes_on`, the tour ends with the nodes'
 * addresses and lines to try on them. Ends early, false, when the user stops the demo.
 *
 * The tour shows each step once, at one node, but checks it at every node. It waits `pause_ms` between its
 * parts, so that a part does not scroll away unread. */
bool demo_tour(struct demo_cluster *, bool goes_on, int pause_ms);

/* Tells whether all n views name the same cluster and leader, and exactly these n nodes as voters. A node
 * that did not respond has an empty view. */
bool demo_views_agree(const struct cluster_view *views, size_t n);

#endif
