/* Starts one node and runs it. serve() takes the secret, the HTTP port, the data directory and its content,
 * and then the loop with its sockets and the node. It releases them in reverse order. */
#include "net/internal.h"

#include "base/address.h"
#include "base/memory.h"
#include "base/shell_word.h"
#include "base/slab.h"
#include "base/utf8.h"
#include "coracle/version.h"
#include "disk/secret.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
  STATUS_FAILED = 1,
  STATUS_REFUSED = 2,   /* as for a bad option */
  WHY_BYTES = 8 * 1024, /* a sentence with two paths */
};

struct start {
  const struct serve_options
      *options;              /* serve()'s; names that are to be bound have become addresses in there */
  bool is_durable;           /* storage is disk */
  bool hangup_is_ignored;    /* SIGHUP is, since before this process began */
  pid_t parent;              /* the process that started this one */
  bool has_abandoned_repair; /* the node has ended while a file that a start needs was damaged */
  char name[NODE_NAME_BYTES_MAX + 1];
  struct home home; /* the data directory */
  char *secret_file;
  bool secret_made; /* by this process, just now */
  uint8_t secret[NODE_SECRET_BYTES];
  uint8_t other_secret[NODE_SECRET_BYTES]; /* all zero: there is none */
  struct address http;                     /* as bound */
  struct address advertised;          /* where other nodes reach it; family NONE: the resolver finds out */
  struct address http_name;           /* the name by which clients reach it; family NONE: they use no name */
  char host[HOST_NAME_BYTES_MAX + 1]; /* the same without the port; empty: there is only this host */
  struct bytes first_token_command;   /* of a node that is closed because of its address */
  char data_dir[PATH_MAX];            /* the absolute path */
  struct log log;                     /* until the shell has its own */
  struct recovery recovery;           /* disk storage */
  uint64_t connections_max;           /* as many as there are descriptors for */
  char why[WHY_BYTES];                /* one sentence, when something failed */
};

/* ---- Secret, port and data directory ---- */

/* Reads the secret, or makes the default file if it is missing. Of several processes that start at once, one
 * makes it. Returns 0 or the status to exit with. */
static int find_secret(struct start *start) {
  uint8_t fresh[SECRET_FILE_BYTES];
  const char *given = start->options->secret_file;
  int error = 0;
  if (start->options->settings.is_temporary) {
    randombytes_buf(start->secret, sizeof start->secret);
    return 0;
  }
  start->secret_file = given != NULL ? memory_strndup(given, strlen(given))
                                     : files_default_path("XDG_CONFIG_HOME", "/.config", "/secret");
  const char *file = start->secret_file;
  if (file == NULL) {
    snprintf(start->why, sizeof start->why, "neither XDG_CONFIG_HOME nor HOME is set: pass --secret-file");
    return STATUS_REFUSED;
  }
  if (given == NULL) {
    randombytes_buf(fresh, sizeof fresh);
    error =
        secret_read_or_make(file, fresh, start->secret, &start->secret_made, start->why, sizeof start->why);
    sodium_memzero(fresh, sizeof fresh);
  }
  if (error == 0)
    error = secret_read_both(file, start->secret, start->other_secret, start->why, sizeof start->why);
  if (error != 0) return error == CORACLE_EIO ? STATUS_FAILED : STATUS_REFUSED;
  start->why[0] = '\0'; /* why there was none before */
  return 0;
}

/* Replaces a name by its address, and waits until there is one: the address is to be bound. */
static void await_address(struct start *start, struct address *wanted) {
  const struct serve_options *options = start->options;
  if (!address_is_name(wanted)) return;
  home_default_name(options->http.port, start->name);
  log_init(&start->log, options->log_level, options->name != NULL ? options->name : start->name);
  start->log.format = options->log_format;
  *wanted = resolver_wait(&start->log, &options->settings.names, wanted);
  log_close(&start->log);
}

/* Returns the address at which this host's programs reach a socket that is bound to `bound`. */
static struct address address_on_this_host(struct address bound) {
  if (!address_is_wildcard(&bound)) return bound;
  const bool is_ip4 = bound.family == ADDRESS_IP4;
  if (is_ip4) bound.ip[0] = 127;
  bound.ip[is_ip4 ? 3 : 15] = 1;
  return bound;
}

/* Binds the HTTP port, and decides where others reach it. Returns the listening socket or -1. */
static int open_http(struct start *start, struct serve_options *options) {
  const struct node_settings *settings = &options->settings;
  char text[ADDRESS_TEXT_MAX];
  if (address_is_name(&options->http)) start->http_name = options->http;
  await_address(start, &options->http);
  if (settings->peers.n == 0) await_address(start, &options->settings.election);

  /* Debian has a host's own name at 127.0.1.1. */
  const bool is_on_one_host = settings->peers.n < 2 || address_is_loopback(&settings->election);
  if (start->http_name.family != ADDRESS_NONE && !is_on_one_host && address_is_loopback(&options->http)) {
    const char *name = host_name_find(&settings->names, &start->http_name);
    snprintf(start->why, sizeof start->why,
             "--http: the name %s resolves to %s on this host, which other hosts cannot reach: pass --http "
             "0.0.0.0:%u --advertise %s",
             name, address_format(&options->http, text), (unsigned)options->http.port, name);
    return -1;
  }
  const int listener = listener_bind(&options->http, &start->http, start->why, sizeof start->why);
  if (listener < 0) return -1;

  struct address reached = options->advertise;
  if (reached.port == 0) reached.port = start->http.port;
  if (start->http_name.family != ADDRESS_NONE) start->http_name.port = start->http.port;
  if (address_is_name(&reached)) {
    start->http_name = reached;
    if (settings->peers.n > 0) return listener;
  } else if (reached.family != ADDRESS_NONE) {
    start->advertised = reached;
    return listener;
  }
  /* Nodes that share a host reach each other there, whatever name clients use. */
  start->advertised = address_on_this_host(start->http);
  return listener;
}

/* ---- The node ---- */

/* A temporary node stays open, because it has no secret file with which to make a first token. */
static bool is_closed_by_address(const struct start *start) {
  const struct node_settings *settings = &start->options->settings;
  return !address_is_loopback(&start->http) && !settings->is_open && !settings->is_closed &&
         !settings->is_temporary;
}

/* Returns a command that works when it is pasted on this host, in any folder. */
static const char *make_first_token_command(struct start *start, const struct shell *shell, bool has_tls) {
  const struct address local = address_on_this_host(start->http);
  struct bytes *command = &start->first_token_command, path = {0};
  char address[ADDRESS_TEXT_MAX], folder[PATH_MAX];
  command->n = 0;
  bytes_append_string(command, "coracle token add admin --may manage --node");

  /* Only loopback needs no TLS, and elsewhere the certificate has to fit the name. */
  const bool needs_tls = has_tls && !address_is_loopback(&local);
  shell_argument_append(command, slice_of(needs_tls ? shell->ready.url : address_format(&local, address)));

  /* Commands find the default file and the service's file by themselves. */
  const char *file = start->options->secret_file;
  if (file != NULL && strcmp(file, "/etc/coracle/secret") != 0) {
    if (file[0] != '/' && getcwd(folder, sizeof folder) != NULL) bytes_printf(&path, "%s/", folder);
    bytes_append_string(&path, file);
    bytes_append_string(command, " --secret-file");
    shell_argument_append(command, slice_of_bytes(&path));
  }
  bytes_close(&path);
  return bytes_text(command);
}

static struct node *make_node(struct start *start, const struct shell *shell) {
  const struct serve_options *options = start->options;
  const bool is_found = start->advertised.family != ADDRESS_NONE;
  /* Each member has a UDP address in the log. That of a temporary node is never used. */
  const struct address udp = options->settings.is_temporary      ? start->advertised
                             : address_is_name(&shell->election) ? resolver_own(shell, shell->election.port)
                                                                 : udp_address(shell);
  struct node_options node = {
      .name = start->name,
      .settings = options->settings,
      .udp = udp,
      .http = is_found ? start->advertised : resolver_own(shell, start->http.port),
      .advertised = start->http_name,
      .loopback = address_is_loopback(&start->http),
      .wall_ms = shell_wall_ms(),
      .measures = &shell->measures,
  };
  if (shell->has_default_data_limit)
    node.settings.data_bytes_max = memory_default_data_bytes(memory_limit_bytes());
  node.settings.connections_max = start->connections_max;
  node.settings.has_tls = options->tls_cert != NULL || options->tls_authority != NULL;
  if (is_closed_by_address(start)) {
    node.settings.is_closed = true;
    node.first_token_command = make_first_token_command(start, shell, node.settings.has_tls);
  }
  if (start->is_durable) {
    /* Responses name the directory, and JSON cannot hold every path. */
    if (realpath(start->recovery.data_dir, start->data_dir) != NULL &&
        utf8_is_valid(start->data_dir, strlen(start->data_dir)))
      node.data_dir = start->data_dir;
    node.durable = true;
    node.id = start->recovery.found.id;
    node.start = start->recovery.found.start;
    node.restored = &start->recovery.restored;
  } else { /* a new node at every start */
    node.start = shell_wall_ms();
    do randombytes_buf(&node.id, sizeof node.id);
    while (node.id == 0);
  }
  randombytes_buf(&node.seed, sizeof node.seed);
  randombytes_buf(node.token, sizeof node.token);
  randombytes_buf(node.store_key, sizeof node.store_key);
  randombytes_buf(node.entropy, sizeof node.entropy);
  memcpy(node.secret, start->secret, sizeof node.secret);
  memcpy(node.other_secret, start->other_secret, sizeof node.other_secret);
  struct node *made = node_new(&node, shell_now_ms());
  sodium_memzero(&node, sizeof node); /* the token gives write access, the secret everything */
  return made;
}

static const struct address *address_for_clients(const struct start *start) {
  return start->http_name.family != ADDRESS_NONE ? &start->http_name : &start->advertised;
}

static void log_start(struct shell *shell, const struct start *start) {
  char http[ADDRESS_TEXT_MAX], election[HOST_TEXT_MAX], udp[ADDRESS_TEXT_MAX], reached[HOST_TEXT_MAX];
  const struct host_names *names = &start->options->settings.names;
  const struct address own = udp_address(shell);
  log_printf(&shell->log, NODE_LOG_INFO, "coracle %s: HTTP address %s, election address %s, UDP address %s",
             CORACLE_VERSION, address_format(&start->http, http),
             host_name_format(names, &shell->election, election), address_format(&own, udp));
  const struct address *advertised = address_for_clients(start);
  if (!address_equal(&start->http, advertised))
    log_printf(&shell->log, NODE_LOG_INFO, "this node's advertised HTTP address is %s",
               host_name_format(names, advertised, reached));
  const char *told = start->home.told.n > 0 ? (const char *)start->home.told.data : "";
  log_printf(&shell->log, start->home.is_warning ? NODE_LOG_WARN : NODE_LOG_INFO, "data directory %s%s",
             (const char *)start->home.path.data,
             start->is_durable
                 ? told
                 : " is not used: with --storage=memory, all data is lost when the process exits");
  log_printf(&shell->log, NODE_LOG_INFO, "secret file %s%s", start->secret_file,
             start->secret_made ? " (newly created)" : "");
  for (const char *warning = start->options->warnings; warning != NULL && *warning != '\0';
       warning += strlen(warning) + 1)
    log_printf(&shell->log, NODE_LOG_WARN, "%s", warning);
  if (start->is_durable) recovery_log(&start->recovery, &shell->log);
}

static void explain_udp_failure(struct start *start, int error) {
  const struct node_settings *settings = &start->options->settings;
  char text[HOST_TEXT_MAX], reason[REASON_BYTES];
  host_name_format(&settings->names, &settings->election, text);
  if (error == UV_EADDRINUSE && settings->peers.n > 0)
    snprintf(start->why, sizeof start->why,
             "election address %s (udp) is taken by another process: with --peers, each node needs its own "
             "--election address",
             text);
  else if (error == UV_EADDRNOTAVAIL && settings->peers.n == 0)
    snprintf(start->why, sizeof start->why,
             "election address %s is not an address of this host: nodes on several hosts need --peers", text);
  else if (error == UV_EADDRNOTAVAIL)
    snprintf(start->why, sizeof start->why, "election address %s is not an address of this host", text);
  else
    snprintf(start->why, sizeof start->why, "cannot open a UDP socket on the host of %s: %s", text,
             uv_strerror_r(error, reason, sizeof reason));
}

/* Finds the name or the address that a certificate has to have, for clients on other hosts. */
static void find_host(struct start *start) {
  const struct address *address = &start->advertised;
  if (start->http_name.family != ADDRESS_NONE)
    snprintf(start->host, sizeof start->host, "%s",
             host_name_find(&start->options->settings.names, &start->http_name));
  else if (!address_is_loopback(address))
    inet_ntop(address->family == ADDRESS_IP4 ? AF_INET : AF_INET6, address->ip, start->host,
              sizeof start->host);
}

/* Prints why the node ends, if something failed and that was not printed yet. */
static void tell_failure(struct start *start) {
  if (start->why[0] != '\0') log_failure(start->options->log_format, start->name, start->why);
  start->why[0] = '\0';
}

/* Runs the node, with its port, its directory and the content of that. Returns the status to exit with. */
static int run(struct start *start, int listener) {
  const struct node_settings *settings = &start->options->settings;
  struct recovery *recovery = &start->recovery;
  struct shell *shell = memory_zalloc(sizeof *shell);
  struct disk_fault fault = {0};
  char reason[REASON_BYTES];
  int status = STATUS_FAILED;
  int error = shell_open(shell, start->options->log_level, start->name, start->hangup_is_ignored);
  if (error != 0) {
    snprintf(start->why, sizeof start->why, "cannot start the event loop: %s",
             uv_strerror_r(error, reason, sizeof reason));
    close(listener);
    goto free_shell;
  }
  shell->log.format = start->options->log_format;
  shell->disk_end_ms = start->options->disk_end_ms;
  shell->has_default_data_limit = settings->data_bytes_max == 0;
  shell->listener = listener;
  const uint16_t former_port =
      start->is_durable ? node_restored_udp(&recovery->restored, recovery->found.id).port : 0;
  /* A temporary node opens no UDP socket, so no other node can find it. */
  error = settings->is_temporary ? uv_udp_init(&shell->loop, &shell->udp)
                                 : udp_open(shell, &settings->election, settings->peers.n > 0, former_port);
  if (error != 0) {
    explain_udp_failure(start, error);
    goto close_shell;
  }
  start->connections_max = descriptors_provide(&shell->log, settings->connections_max);
  ready_notice_init(&shell->ready, start->options, &start->http, address_for_clients(start));
  if (settings->is_temporary)
    temporary_watch(shell, start->parent);
  else
    log_start(shell, start);
  if (access("/proc/self/statm", R_OK) != 0)
    log_printf(
        &shell->log, NODE_LOG_WARN,
        "/proc is not mounted, so this node cannot see how much memory is left, and may be killed when "
        "memory runs out. Mount /proc, or set --max-data-bytes");
  if (start->options->tls_cert != NULL || start->options->tls_authority != NULL) {
    find_host(start);
    error = certificate_open(shell, start->options, start->host[0] != '\0' ? start->host : NULL, start->why,
                             sizeof start->why);
    if (error != 0) goto close_shell;
  }
  const bool is_found = start->advertised.family != ADDRESS_NONE;
  resolver_open(shell, &(struct resolver_options){
                           .settings = settings,
                           .http_name = is_found ? (struct address){0} : start->http_name,
                           .http = start->http,
                       });
  shell->secret_file = start->secret_file;
  memcpy(shell->secrets, start->secret, NODE_SECRET_BYTES);
  memcpy(shell->secrets + NODE_SECRET_BYTES, start->other_secret, NODE_SECRET_BYTES);
  shell->measures.compact_bytes = start->options->settings.compact_bytes;
  shell->node = make_node(start, shell);
  if (start->is_durable) {
    /* The node could be made of it. From now on the directory belongs to this start. */
    if (disk_mend(recovery->disk, &fault) != 0) {
      snprintf(start->why, sizeof start->why, "data directory %s: %s", recovery->data_dir, fault.text);
      goto close_shell;
    }
    disk_found_close(&recovery->found); /* the node has it */
    if (shell_start_disk(shell, recovery->disk, recovery->data_dir, &start->home.lock) != 0) {
      snprintf(start->why, sizeof start->why,
               "cannot start the disk thread, with %" PRIu64 " of %" PRIu64
               " MiB of memory left: raise the process's memory or task limit",
               memory_left_bytes() >> 20, memory_limit_bytes() >> 20);
      goto close_shell;
    }
  }
  status = shell_run(shell);
  if (status == 0 && shell->folder_gone) status = STATUS_FAILED; /* acknowledged writes have no file */
  start->has_abandoned_repair = shell->needs_repair && !shell->folder_gone;
close_shell:
  tell_failure(start); /* now, since shell_close() may end the process */
  shell_close(shell, status == 0 && start->has_abandoned_repair ? STATUS_FAILED : status);
free_shell:
  free(shell);
  return status;
}

/* ---- The process ---- */

/* Until the loop handles signals, there is nothing to end in order. A start that is cut off leaves the same
 * as a crash, and the next start copes with that. */
static void end_start(int number) {
  (void)number;
  _exit(0);
}

/* Returns whether SIGHUP was ignored before. */
static bool set_signals_for_start(void) {
  signal(SIGTERM, end_start);
  signal(SIGINT, end_start);
  signal(SIGPIPE, SIG_IGN);
  return signal(SIGHUP, SIG_IGN) == SIG_IGN;
}

/* Reads the data directory, and runs the node. Takes over the listening socket. */
static int load_and_run(struct start *start, int listener) {
  int status = STATUS_FAILED;
  if (!start->is_durable) return run(start, listener);
  log_init(&start->log, start->options->log_level, start->name);
  start->log.format = start->options->log_format;
  start->recovery = (struct recovery){0};
  memory_return_released(SLAB_SLOT_BYTES_MAX);
  if (recovery_open(&start->recovery, (const char *)start->home.path.data, start->options, &start->log,
                    start->why, sizeof start->why) == 0) {
    memory_keep_released();
    status = run(start, listener);
    /* The check reads the whole log, so it comes when the node has released its memory. */
    const bool is_lost =
        start->has_abandoned_repair && !recovery_check_next_start(&start->recovery, &start->log);
    if (is_lost && status == 0) status = STATUS_FAILED;
    recovery_close(&start->recovery);
  } else {
    close(listener);
  }
  log_close(&start->log);
  return status;
}

/* Runs the node once more, with the same port and directory. The secret may have been replaced meanwhile. */
static int restart(struct start *start) {
  const struct address http = start->http;
  set_signals_for_start();
  free(start->secret_file);
  const int refused = find_secret(start);
  if (refused != 0) return refused;
  const int listener = listener_bind(&http, &start->http, start->why, sizeof start->why);
  return listener >= 0 ? load_and_run(start, listener) : STATUS_FAILED;
}

static void *allocate_entry(size_t bytes) {
  return slab_alloc(SLAB_LOG, bytes);
}

static void release_entry(void *entry, size_t bytes) {
  slab_free(SLAB_LOG, entry, bytes);
}

int serve(const struct serve_options *given) {
  struct serve_options options = *given;
  struct start start = {.options = &options,
                        .is_durable = options.storage == SERVE_DISK,
                        .parent = getppid(),
                        .home = {.lock = DATA_DIR_CLOSED}};
  int status = STATUS_FAILED;
  start.hangup_is_ignored = set_signals_for_start();
  memory_detect_limits();
  slab_allow_draining();
  /* No snapshot frees the trailing part of the log, which counts as memory. So it must fit a small limit. */
  options.settings.compact_bytes = smaller_of(options.settings.compact_bytes, memory_limit_bytes() / 4);
  memory_keep_released();
  coracle_raft_entry_memory(allocate_entry, release_entry);

  if (sodium_init() < 0) {
    snprintf(start.why, sizeof start.why, "cannot initialise libsodium");
    goto done;
  }
  const int refused = find_secret(&start);
  if (refused != 0) {
    status = refused;
    goto done;
  }
  /* The port comes before the directory: the default name has it, and the default directory has that name. */
  const int listener = open_http(&start, &options);
  if (listener < 0) goto done;
  if (options.name != NULL)
    snprintf(start.name, sizeof start.name, "%s", options.name);
  else
    home_default_name(start.http.port, start.name);
  const struct folders_wish wish = {
      .name = start.name,
      .name_is_given = options.name != NULL,
      .port_is_given = options.http.family != ADDRESS_NONE,
      .keeps_data = start.is_durable,
      .election = options.settings.election,
  };
  if (!options.settings.is_temporary &&
      home_open(&start.home, options.data_dir, &wish, start.why, sizeof start.why) != 0) {
    close(listener);
    goto done;
  }
  status = load_and_run(&start, listener);
  while (status == NODE_STATUS_RESTART) status = restart(&start);
done:
  tell_failure(&start);
  sodium_memzero(start.secret, sizeof start.secret);
  sodium_memzero(start.other_secret, sizeof start.other_secret);
  free(start.secret_file);
  bytes_close(&start.first_token_command);
  home_close(&start.home);
  return status;
}
