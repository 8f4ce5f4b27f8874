/* The files of net/ share this header.
 *
 *   serve.c        starts one node and ends it: secret, port, data directory, loop
 *   home.c         chooses the data directory, and reads what the node has left in it
 *   shell.c        runs the loop's turns: tells the node what happened, and carries out its effects
 *   ready.c        tells the user where the node is, once it serves clients
 *   temporary.c    stops a temporary node that was left behind
 *   listener.c     the HTTP port
 *   stream.c       the TCP connections, and their TLS
 *   certificate.c  the certificate that clients see, and its renewal
 *   udp.c          the node's UDP socket and the election socket
 *   resolver.c     finds the addresses of host names
 *   zones.c        reads the files of time zones
 *   job.c          runs what may block on a thread of its own
 *   disk_thread.c  writes to the disk on a thread of its own
 *   machine.c      memory, open files, processor time, and the service manager
 *   log.c          lines on stderr
 *
 * A write comes in through stream.c, goes to the node and from it to the disk through shell.c, and is made
 * durable by disk_thread.c. */
#ifndef CORACLE_NET_INTERNAL_H
#define CORACLE_NET_INTERNAL_H

#include "base/bytes.h"
#include "base/error.h"
#include "base/list.h"
#include "base/measures.h"
#include "disk/disk.h"
#include "net/net.h"
#include "tls/tls.h"

#include <sys/socket.h>
#include <time.h>
#include <uv.h>

struct shell;

/* The monotonic clock, read anew: uv_now() is the time at which the loop's turn began. */
static inline uint64_t shell_now_ms(void) {
  return uv_hrtime() / 1000000;
}

/* Milliseconds since 1970, UTC. */
static inline uint64_t shell_wall_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* ---- log.c: lines on stderr ---- */

/* A log must never hold up the loop. A line that stderr does not take at once (a stopped terminal, a pipe
 * that nobody reads) is dropped and counted, and the count is logged before the next line that gets
 * through. */
struct log {
  int fd;
  bool owned; /* log_close() closes fd */
  bool is_socket;
  bool is_journal;           /* systemd's: each line begins with its priority */
  enum node_log_level level; /* lines above it are not printed */
  enum log_format format;    /* log_init() leaves it LOG_TEXT, for the caller to set */
  const char *name;          /* of the node; the caller's */
  uint64_t dropped;          /* lines since the last that got through */
};

enum {
  LOG_LINE_BYTES_MAX =
      1024, /* with the newline; within PIPE_BUF, so a pipe takes a line whole or not at all */
  LOG_LINE_BYTES_MIN = 512, /* log_line_put() needs as much room */
};

void log_init(struct log *, enum node_log_level, const char *name);
void log_close(struct log *);
__attribute__((format(printf, 3, 4))) void log_printf(struct log *, enum node_log_level, const char *, ...);
/* The same with the fields of a struct node_effect; NULL: none. */
void log_print(struct log *, enum node_log_level, const char *text, const char *fields);

struct log_line {
  uint64_t wall_ms; /* since 1970 */
  enum node_log_level level;
  const char *node;   /* its name; "": it has none yet */
  const char *text;   /* one sentence */
  const char *fields; /* as in struct node_effect; NULL: none */
};
/* Writes a line of at most n bytes, with the newline at its end, and returns its length. */
size_t log_line_put(const struct log_line *, enum log_format, char *out, size_t n);

/* ---- machine.c: memory, open files, processor time, the service manager ---- */

/* The control groups of a process, and those above them. */
struct memory_groups {
  uint64_t limit; /* the lowest limit; UINT64_MAX: there is none */
  uint64_t left;  /* the least that a group has left; UINT64_MAX: none has a limit */
};
/* `membership` is the file that names the process's groups, as /proc/self/cgroup does; `root` is the folder
 * in which their file systems are mounted. */
struct memory_groups memory_groups_read(const char *membership, const char *root);

/* Returns the default of --max-data-bytes under that limit. */
uint64_t memory_default_data_bytes(uint64_t limit_bytes);
/* The part of its cache that ZFS gives up when memory is needed, by a file like /proc/spl/kstat/zfs/arcstats;
 * 0 if there is no such file. The kernel does not count it as available. */
uint64_t memory_zfs_cache_bytes(const char *arcstats);

/* Watches how much memory the process has left. All zero: nothing was read yet. */
struct memory_watch {
  uint64_t checked_ms;                    /* when the size of the process was last read */
  uint64_t looked_ms;                     /* when the memory that is left was last read */
  uint64_t own_bytes;                     /* of the process at looked_ms, without memory shared with files */
  uint64_t mapped_bytes;                  /* virtual_bytes at looked_ms */
  uint64_t resident_bytes, virtual_bytes; /* of the process at checked_ms, with memory shared with files */
  uint64_t heap_free;                     /* bytes that malloc has and nobody uses */
  uint64_t heap_next_ms;                  /* not counted again before this time, since it may take long */
  uint64_t routine_trim_ms;               /* when they next go back to the system, though memory is not low */
  uint64_t limit_bytes;                   /* memory_limit_bytes() at looked_ms */
  uint64_t max_bytes;                     /* the process may use so much */
  uint64_t left_bytes;                    /* so much of max_bytes is left */
};
/* To be called in every turn. True when max_bytes and left_bytes are new, for NODE_MEMORY. */
bool memory_watch_look(struct memory_watch *, uint64_t now_ms);
/* Returns how much memory counts as left: what the system has, and a part of what the process has released
 * but still holds. */
uint64_t memory_usable_bytes(uint64_t max_bytes, uint64_t left_bytes, uint64_t released_bytes);

/* When to measure the process next, for GET /metrics. All zero: it was never measured. */
struct process_watch {
  uint64_t next_us;
  uint64_t files_next_us; /* the open files, which take long to count if there are many */
};
/* To be called in every turn. Measures processor time and open files about once a second, by
 * measures->now_us, and returns true then. */
bool process_watch_look(struct process_watch *, struct measures *);

/* Returns how many connections of clients there may be: `connections_max`, or fewer if the limit of open
 * files does not allow so many. Descriptors for the disk and for the streams between nodes are kept back.
 * Raises the limit as far as the system permits, and warns if that is too little. */
uint64_t descriptors_provide(struct log *, uint64_t connections_max);

/* The service manager is told how the node does, as sd_notify(3) describes it: by datagrams to the socket
 * that NOTIFY_SOCKET names. `systemctl start` returns when the HTTP port is open, `systemctl status` shows
 * the node's role and its leader, and a node whose loop has stood still for WATCHDOG_USEC is restarted.
 *
 * Sends fields, with a line end between two. False when there is no manager, as on a terminal. */
bool service_notify(const char *fields);
/* Says that the HTTP port is open. From now on the loop sends news once a second. */
void service_ready(struct shell *);
void service_close(struct shell *);

/* ---- ready.c: the end of the start ---- */

struct ready_notice {
  const struct serve_options *options;         /* the caller's */
  char url[sizeof "https://" + HOST_TEXT_MAX]; /* at which a user reaches the node; it has no path */
  uint16_t container_port;   /* the HTTP port, if a container may publish it at another address; else 0 */
  uint64_t learner_since_ms; /* when the node was first ready without a vote; 0: never */
  bool is_given;
};

/* `bound` is the HTTP port's address, and `advertised` the address or name that clients use. */
void ready_notice_init(struct ready_notice *, const struct serve_options *, const struct address *bound,
                       const struct address *advertised);
/* To be called between turns. True when the node serves clients, and the notice was not given yet. */
bool ready_notice_is_due(struct shell *);
/* Logs the URL. A temporary node also prints it on stdout. */
void ready_notice_give(struct shell *);

/* ---- temporary.c: a temporary node that was left behind ---- */

enum { TEMPORARY_IDLE_MS = 600000 };

struct temporary_use {
  bool has_parent;  /* the process that started the node still runs */
  bool lost_reader; /* stdout is a pipe or a socket whose other end is closed */
  uint64_t idle_ms; /* since the node last had a connection */
};
/* Returns why the node should stop, or NULL. */
const char *temporary_stop_reason(const struct temporary_use *);
/* Stops the node as soon as there is such a reason. `parent` is the process that started it. */
void temporary_watch(struct shell *, pid_t parent);

/* ---- job.c: blocking calls ---- */

typedef void job_function(void *argument);
/* Calls `work` on a new thread, and afterwards `done` on the loop, which runs until then. Returns 0, or a
 * libuv error: then neither is called. */
MUST_CHECK int job_start(uv_loop_t *, job_function *work, job_function *done, void *argument);

/* ---- disk_thread.c: writes and syncs, on a thread of their own ---- */

struct disk_thread;

/* The state of the disk. Any of it may have changed since the last news. */
struct disk_news {
  uint64_t persisted;                     /* everything up to this sequence is durable; 0: nothing yet */
  bool image_refused;                     /* it contained an image of this node that had no room; told once */
  enum forget_remainder forget_remainder; /* of a forget in it; told once */
  bool full;                              /* there is no room for more than what is under way */
  const char *why;                        /* full: the file that had no room; valid during the call */
  const struct histogram *writes;         /* how long each batch took, with its sync; valid during the call */
  uint64_t disk_bytes, disk_free_bytes;   /* of the file system, found by disk_thread_look(); 0: not known */
  struct history_measures history;        /* found by disk_thread_look() too */
  struct disk_space space;                /* as of the last batch, or later */
  struct scrub_measures scrub;            /* as of its last step */
  struct repair_state repair;             /* as of the same moment as `space` */
  bool has_looked_for_stop;               /* disk_thread_look_for_stop() is done */
  bool is_rebuilding;                     /* a deleted folder or lock delays that look */
  bool has_loaded;                        /* disk_thread_load() is done; told once */
  struct slice loaded;                    /* then: for disk_loaded_entries(); valid during the call */
  bool gone;  /* the path that disk_thread_look() was given leads elsewhere now, or nowhere */
  bool ended; /* after disk_thread_end(); these are the last news */
};
typedef void disk_news_cb(void *argument, const struct disk_news *);

/* Starts the thread, which alone uses the disk until it has ended. The callback is called on the loop. NULL
 * when the system has no thread to give. The log's name must live as long as the thread. */
struct disk_thread *disk_thread_start(uv_loop_t *, struct disk *, const struct log *, disk_news_cb *,
                                      void *argument);
/* Tells the history that the entry of that index, which is added next, is a drop or a bulk change. */
void disk_thread_mark_bulk(struct disk_thread *, uint64_t index);
/* Adds something that is to be durable after everything that was added before. It is copied. */
void disk_thread_add(struct disk_thread *, const struct node_persist *);
/* Lets the thread begin: everything of this turn was added. */
void disk_thread_hand_over(struct disk_thread *);
/* Has the thread read entries back, as disk_load() does. One at a time: the news tell when it is done. */
void disk_thread_load(struct disk_thread *, struct coracle_raft_position first, size_t bytes_max);
/* Says how far the log is committed, of the entries that were handed over. The thread notes that on the disk
 * when they are durable. */
void disk_thread_note_commit(struct disk_thread *, const struct disk_commit *);
/* Lets the thread note the time of that commit, if a note is due. To be called every HISTORY_SAMPLE_MS, with
 * node_fresh_ms(). */
void disk_thread_sample(struct disk_thread *, uint64_t fresh_ms);
/* Asks how much room the file system of that directory has, and whether the path still leads to the directory
 * that it led to at the first call: on this thread it may take long. The path and `dir` must live as long as
 * the thread, which may change `dir`. Without `dir`, it repairs no lock or folder. */
void disk_thread_look(struct disk_thread *, const char *data_dir, struct data_dir *dir);
/* Has the thread look for deleted files at once, after at least one disk_thread_look(). */
void disk_thread_look_for_stop(struct disk_thread *, const char *data_dir);
/* Ends the thread when everything that was added is durable; writes that a full disk has no room for are
 * given up. The last news say that it has ended. */
void disk_thread_end(struct disk_thread *);
/* Waits for the thread, and releases it in a later turn of the loop. The disk is the caller's again. */
void disk_thread_close(struct disk_thread *);

/* ---- shell.c: the loop ---- */

enum {
  READ_BUFFER_BYTES = 64 * 1024, /* one for the whole loop: the node takes bytes before node_step() returns */
  REASON_BYTES = 64,             /* for uv_strerror_r(); uv_strerror() leaks for an error it does not know */
};

enum bind_report { BIND_NOTHING, BIND_BOUND, BIND_TAKEN };

/* One node and everything around it that its loop needs. */
struct shell {
  uv_loop_t loop;
  struct node *node; /* owned */
  struct log log;

  uv_prepare_t before_sleep;
  uv_check_t after_sleep;
  uv_idle_t again;  /* keeps the loop from sleeping while a turn is not done */
  uv_timer_t wake;  /* NODE_WAKE */
  uint64_t wake_ms; /* its time */
  uv_signal_t sigterm, sigint, sighup;
  bool had_terminal;                      /* when it began */
  const char *secret_file;                /* the caller's; NULL: the node is temporary */
  uint8_t secrets[2 * NODE_SECRET_BYTES]; /* both, as the node has them */
  bool stepped;                           /* the node was told something since its effects were carried out */
  uint64_t steps;                         /* of the node */
  uint64_t turns;                         /* of the node, that are over */
  bool stopping;                          /* a signal came */
  bool exiting;                           /* NODE_EXIT came: the node is told nothing more */
  int exit_status;
  struct memory_watch memory;
  bool has_default_data_limit; /* so it follows the memory limit, which may change at run time */
  struct process_watch process;
  struct measures measures; /* the node reads them for GET /metrics */
  uint64_t turn_began_us;   /* of the loop; 0: nothing has happened since it last looked at its sockets */
  struct service *service;  /* owned by machine.c; NULL: no service manager listens, or not yet */
  struct ready_notice ready;

  /* temporary.c */
  uv_timer_t abandoned; /* runs only in a temporary node */
  pid_t parent;         /* the process that started the node */
  uint64_t used_ms;     /* when the node last had a connection */

  /* The disk. */
  struct disk_thread *disk_thread; /* owned; NULL: storage is memory */
  const char *data_dir;            /* the caller's, as is its lock */
  struct data_dir *data_lock;
  uint64_t persist_asked;   /* the newest sequence that was given to it */
  uint64_t persisted;       /* the newest that the node was told of */
  bool disk_full;           /* as the node was told */
  bool folder_gone;         /* likewise */
  bool is_rebuilding;       /* as in the last struct disk_news */
  bool needs_repair;        /* likewise: memory may be its only sound copy */
  uv_timer_t stop_look;     /* runs while a stop waits for the disk's look at its files */
  uv_timer_t sample;        /* for the history's notes of time */
  uv_timer_t disk_deadline; /* runs while the process waits for nothing but the disk */
  int disk_end_ms;          /* its length */

  /* udp.c */
  uv_udp_t udp;                 /* the node's own socket; across hosts there is no other */
  uint64_t udp_turn;            /* `turns` when a datagram last came ... */
  size_t udp_taken;             /* ... and how many have come in that turn, on both sockets */
  bool udp_is_dual;             /* it is an IPv6 socket that sends to IPv4 addresses too */
  struct address election;      /* the well-known address */
  uv_udp_t *election_socket;    /* NULL: none is open; owned, freed in its close callback */
  bool election_held;           /* it is bound */
  enum bind_report bind_report; /* to be told */
  bool bind_error_logged;

  struct resolver *resolver; /* owned by resolver.c */

  /* listener.c: the HTTP port */
  int listener;              /* the listening socket; -1: closed */
  uv_poll_t acceptable;      /* active while connections are accepted */
  bool acceptable_inited;    /* NODE_OPEN_HTTP came */
  uv_timer_t accept_again;   /* runs while accepting is paused for want of descriptors */
  uint64_t accept_logged_ms; /* when that was last logged; 0: never */

  /* stream.c: the connections */
  struct bytes opened, sealed; /* of the connection that is read or written just now; empty between */
  struct list streams;         /* struct stream, open or connecting */
  struct list closing;         /* struct stream, after NODE_CLOSE: its deadlines run */
  struct list drained;         /* struct stream, NODE_DRAINED to be told */
  uv_timer_t sweep;            /* runs while `closing` is not empty */

  /* stream.c: connections that shake hands */
  struct certificate *certificate; /* owned by certificate.c; NULL: the port speaks plain HTTP alone */
  struct list handshakes;          /* struct stream, of which bytes wait to be worked at */
  uv_idle_t handshake;             /* runs once a turn while that is not empty */
  int64_t handshake_us;            /* so long they may take, though there is something else to do */
  uint64_t handshake_looked_us;    /* when that was last raised */
  uint64_t handshake_steps;        /* shell->steps, when they were last worked at */
  uint64_t strangers_logged_ms;    /* when the log last told of one who did not get in; 0: never */

  /* fence.c */
  struct fence_saver {
    const struct files *files;
    struct fence_record record; /* as it was last read from the file, or given to the thread */
    bool is_saving;             /* the thread is writing it, and owns the other fields */
    int error;
    struct disk_fault fault;
    bool is_rewritten;             /* the thread has found the file damaged, and has written it again */
    uint64_t repairs, repaired_ms; /* the loop's: how often that was so, and when last */
  } fence;

  /* last_backup.c */
  struct last_backup saved_backup; /* as last read from the file, or given to the thread */
  bool is_saving_backup;           /* the thread is writing it */

  /* zones.c */
  bool is_reading_zone;

  char read_buffer[READ_BUFFER_BYTES];
};

/* Opens the loop and its timers. The shell is all zero before. `hangup_is_ignored`: the process was started
 * by nohup(1), say, and outlives its terminal. 0, or libuv's error: then nothing is open. */
MUST_CHECK int shell_open(struct shell *, enum node_log_level, const char *name, bool hangup_is_ignored);
/* Lets the disk's thread start. The path and the lock of data_dir_open() must live as long as the shell. 0,
 * or CORACLE_EIO when the system has no thread to give. */
MUST_CHECK int shell_start_disk(struct shell *, struct disk *, const char *data_dir, struct data_dir *lock);
/* Runs the node until NODE_EXIT. Returns the exit status. */
int shell_run(struct shell *);
/* Closes every socket and handle, and releases the node and the shell's parts. If a look-up of a host name
 * hangs, the loop cannot be closed: then the process ends here, with that status. */
void shell_close(struct shell *, int status);

/* Tells the node what happened, and fills in the event's times. Never called while effects are carried out:
 * an effect that has consequences notes them, and the turn tells them afterwards. */
void shell_step(struct shell *, struct node_event);

/* ---- certificate.c: what clients see of this node ---- */

/* Reads or issues the certificate, as the options say, and looks at the files every minute. `host`: by
 * which others reach this node; NULL: not known. The texts are the caller's. 0, or CORACLE_EMALFORMED with
 * one sentence in `why`. */
MUST_CHECK int certificate_open(struct shell *, const struct serve_options *, const char *host, char *why,
                                size_t why_bytes);
/* NULL: there is none. */
const struct tls_identity *certificate_identity(const struct shell *);
/* Reads the files again. `is_asked`: the log says what was found in any case. */
void certificate_look(struct shell *, bool is_asked);
/* The loop has yet to close the handles; then certificate_free(). */
void certificate_end(struct shell *);
void certificate_free(struct shell *);

/* ---- fence.c: the file with the node's record of recoveries ---- */

void fence_load(struct shell *, const struct disk *);
/* Begins to write the file if the record has changed; to be called after every turn. */
void fence_save(struct shell *);
/* Begins to read the file again, and to repair it. The disk's thread cannot: it does not have the record. */
void fence_scrub(struct shell *);

/* ---- last_backup.c: the file with the time of the last backup ---- */

/* Gives the node the time in the file, before the loop runs. */
void last_backup_load(struct shell *);
/* Begins to write the file if the node knows of another backup; to be called after every turn. */
void last_backup_save(struct shell *);

/* ---- zones.c: the files of time zones ---- */

/* Begins to read a zone's file if a request waits for one; to be called after every turn. */
void zones_read_wanted(struct shell *);

/* ---- listener.c: the HTTP port ---- */

/* A node without --http tries these ports, in this order. */
enum { LISTENER_FREE_PORT_FIRST = 8001, LISTENER_FREE_PORT_LAST = 8999 };

/* Binds the HTTP port and listens, so that no other process gets it. Connections wait in the kernel until
 * listener_accept(). Family NONE is the first free port of 127.0.0.1 from 8001, port 0 any free one. Returns
 * the socket and its address, or -1 with one sentence in `why`. */
MUST_CHECK int listener_bind(const struct address *, struct address *actual, char *why, size_t why_bytes);
/* NODE_OPEN_HTTP: accepts connections from now on. */
void listener_accept(struct shell *);
/* Gives up the port. If it `accepts_waiting`, the connections that have waited until now are accepted first.
 * Does nothing if the port is closed. */
void listener_close(struct shell *, bool accepts_waiting);

/* ---- stream.c: TCP ---- */

/* A client has connected. */
void stream_accepted(struct shell *, struct node_stream *, int fd);
/* The effects of these names. They do nothing to a stream that is closing already. */
void stream_connect(struct shell *, struct node_stream *, const struct address *to);
void stream_write(struct node_stream *, const void *data, size_t n);
void stream_set_paused(struct node_stream *, bool); /* NODE_PAUSE, NODE_RESUME */
void stream_close(struct node_stream *);
/* Tells NODE_DRAINED for every stream whose writes have all left since the last time. */
void streams_tell_drained(struct shell *);
/* Closes all streams at once. */
void streams_close(struct shell *);

/* ---- udp.c: datagrams ---- */

/* Binds the node's own socket and starts to receive. It is bound to the election address if that is this
 * node's alone, and otherwise to a port of the election address's host: to `former_port` if that is free (0:
 * there was none). An own address that is a name is bound on all addresses of this host, since the name may
 * have another address elsewhere, or later. 0 or libuv's error. */
MUST_CHECK int udp_open(struct shell *, const struct address *election, bool election_is_own,
                        uint16_t former_port);
/* Returns the own socket's address: a wildcard if the election address is a name. */
struct address udp_address(const struct shell *);
/* Sends a datagram, or drops it, as the network may. */
void udp_send(struct shell *, const struct address *to, const void *data, size_t n);
/* NODE_BIND: tries to bind the election socket, and notes the result in shell->bind_report. */
void udp_bind_election(struct shell *);
/* NODE_RELEASE: the port is free when this returns. */
void udp_release_election(struct shell *);

/* ---- resolver.c: the addresses of host names ---- */

struct resolver_options {
  const struct node_settings *settings; /* the caller's; outlives the resolver */
  struct address http_name;             /* the name whose address other nodes are to use; family NONE: none */
  struct address http;                  /* where this node listens */
};
/* Begins to look up. Results are told once the loop runs. */
void resolver_open(struct shell *, const struct resolver_options *);
/* Returns this node's address as others see it, as far as it can be known before anything is resolved. */
struct address resolver_own(const struct shell *, uint16_t port);
/* A datagram came from that address. A node that falls silent is looked up soon. */
void resolver_heard(struct shell *, const struct address *from);
/* Stops looking up, before the shell is closed; the node is told nothing more. False when a look-up hangs:
 * then the loop cannot be closed, and only _exit() ends the process. */
MUST_CHECK bool resolver_end(struct shell *);
/* Waits at the start until a name that is to be bound has an address. Logs that if it takes longer than one
 * look-up. The port is the one of `name`. */
struct address resolver_wait(struct log *, const struct host_names *, const struct address *name);

/* ---- home.c: the data directory ---- */

/* Writes HOSTNAME-PORT. Characters that a name may not have become '-'. */
void home_default_name(uint16_t http_port, char name[NODE_NAME_BYTES_MAX + 1]);

/* A data directory that a node has left beside others, named after the node. */
struct folder {
  char name[NODE_NAME_BYTES_MAX + 1];
  bool in_use;                        /* by a process */
  uint64_t id;                        /* of the node; 0: none */
  uint8_t cluster[CLUSTER_ID_BYTES];  /* zero: the folder has no data */
  char user[NODE_NAME_BYTES_MAX + 1]; /* the name of the node that uses it, or used it last */
  bool election_is_known;
  struct address election; /* of that node; the default if it is not known */
};

/* The node that looks for a folder. */
struct folders_wish {
  const char *name;        /* HOSTNAME-PORT, or the name that the user gave */
  bool name_is_given;      /* the user gave it: the node takes the folder of that name, or makes it */
  bool port_is_given;      /* the user gave a port, or said that any will do */
  bool keeps_data;         /* false: the node has no use for data that others have left */
  struct address election; /* the node's */
  bool election_is_held;   /* by a process: nodes run there */
};

enum folders_verdict {
  FOLDERS_TAKE,    /* *taken */
  FOLDERS_MAKE,    /* a new one, named by folders_new_name() */
  FOLDERS_ENDING,  /* the process that uses *taken had the same name and port: it is about to end */
  FOLDERS_UNCLEAR, /* there is data of several clusters, and none is more likely */
};
/* Decides which folder a node takes. Pure. */
enum folders_verdict folders_choose(const struct folder *all, size_t n, const struct folders_wish *,
                                    const struct folder **taken);
/* For FOLDERS_MAKE: the node's name. If the user did not give it and there is such a folder, it gets the next
 * port that has none. */
void folders_new_name(const struct folder *all, size_t n, const struct folders_wish *,
                      char name[NODE_NAME_BYTES_MAX + 1]);

/* The data directory of this process. */
struct home {
  struct bytes path;    /* with a NUL */
  struct data_dir lock; /* while it is open, no other process uses the directory */
  struct bytes told;    /* why it is this one: the log has it behind the path. Empty, or with a NUL */
  bool is_warning;      /* the user should read that: there is other data that may have been meant */
};
/* Takes the directory that was `given`, or else chooses a folder in ~/.local/share/coracle. 0, or an error
 * with one sentence in `why`: CORACLE_EBUSY; CORACLE_EIO; CORACLE_ENOTFOUND when the environment does not say
 * where the folders are, or when there is data of several clusters and the user has to choose. home_close()
 * in any case. */
MUST_CHECK int home_open(struct home *, const char *given, const struct folders_wish *, char *why,
                         size_t why_bytes);
void home_close(struct home *);

/* The content of the data directory, in the form that node_new() takes. */
struct recovery {
  struct log *log;      /* the caller's; gets the progress, if it takes long */
  const char *data_dir; /* the caller's */
  struct files files;
  struct disk *disk; /* owned */
  struct disk_found found;
  struct node_restored restored; /* for struct node_options; its parts belong to `found` */
  uint64_t started_ms, told_ms, took_ms;
  uint64_t loaded_bytes; /* of the snapshot, by the node */
  struct slice unloaded; /* the rest of the piece that was read last */
  uint64_t left_bytes;   /* of memory, before the snapshot was loaded */
};
/* Reads the directory, which no other process uses, and changes nothing. The struct is all zero before. 0, or
 * CORACLE_EIO with one sentence in `why`: then nothing is open. */
MUST_CHECK int recovery_open(struct recovery *, const char *data_dir, const struct serve_options *,
                             struct log *, char *why, size_t why_bytes);
/* Logs what was found. */
void recovery_log(const struct recovery *, struct log *);
/* For a node that has ended before its repair did. Logs what the next start will find, and returns false if
 * that start will fail, or will lack entries. */
bool recovery_check_next_start(const struct recovery *, struct log *);
/* At the very end. Writes nothing. */
void recovery_close(struct recovery *);

#endif
