/* Runs one node in the real world, with one libuv loop and a thread for the disk. serve() finds the cluster's
 * secret and the data directory, binds the HTTP port and the UDP socket, reads the disk, and then drives the
 * node (node/node.h) until a signal comes. This is the only room that includes <uv.h>. */
#ifndef CORACLE_NET_NET_H
#define CORACLE_NET_NET_H

#include "node/node.h"

enum serve_storage { SERVE_DISK, SERVE_MEMORY };

enum log_format { LOG_TEXT, LOG_LOGFMT, LOG_JSON };

/* All strings are the caller's, and outlive the call of serve(). */
struct serve_options {
  struct node_settings settings;
  struct address http;           /* TCP; family NONE: 127.0.0.1, the first free port from 8001; port 0: any */
  struct address advertise;      /* where others reach it; family NONE: at `http`, port 0: at that port. Both
                                    addresses may stand for a name of settings.names */
  const char *name;              /* NULL: HOSTNAME-PORT */
  const char *data_dir;          /* NULL: a folder in $XDG_DATA_HOME/coracle; home.c chooses it */
  enum serve_storage storage;    /* MEMORY: the directory is only locked */
  const char *history;           /* --history, as given */
  uint64_t history_ms;           /* the same as a number; 0: off */
  uint64_t history_bytes;        /* 0: chosen by the size of the disk */
  const char *scrub_interval;    /* --scrub-interval, as given */
  uint64_t scrub_interval_ms;    /* the same as a number; 0: off */
  const char *secret_file;       /* NULL: $XDG_CONFIG_HOME/coracle/secret, made if it is missing */
  const char *tls_cert;          /* NULL: the HTTP port speaks no TLS, unless there is a tls_authority */
  const char *tls_key;           /* NULL: the key is in tls_cert, too */
  const char *tls_authority;     /* the node issues its own certificate from this file; or NULL */
  enum node_log_level log_level; /* lines above it are not printed */
  enum log_format log_format;
  int disk_end_ms;      /* how long a node that stops waits for its disk */
  const char *warnings; /* for the log: sentences, each with a NUL, and another NUL. NULL: none */
};

/* Serves until SIGTERM or SIGINT. Returns the exit status: 0 after a signal, 2 when the secret file is
 * refused, 1 when the node could not start or continue; one line on stderr says why. */
int serve(const struct serve_options *);

/* Says why `coracle serve` ends or does not begin: in one piece, and waiting for stderr if it must. A line of
 * text begins with "coracle serve: ". `name` is "" while the node has none. */
void log_failure(enum log_format, const char *name, const char *why);

/* Returns how much more memory this process can use before the kernel ends a process for it: the host's
 * available memory, or less if a control group has less left. Other processes may take it as well. */
uint64_t memory_left_bytes(void);
/* How much memory this process may use: the host's, or less under a lower limit of its own or of a control
 * group. */
uint64_t memory_limit_bytes(void);

#endif
