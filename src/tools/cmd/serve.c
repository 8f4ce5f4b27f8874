/* `coracle serve`: its options and their validation, which `coracle doctor` also uses. */
#include "cmd/commands.h"
#include "cmd/help/texts.h"
#include "net/net.h"
#include "terminal/clock.h"
#include "terminal/options.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

/* Returns an error message for an address that can be bound but not used by other hosts, or else NULL. */
static const char *validate_bind_address(const void *field) {
  if (address_is_link_local6(field))
    return "is a link-local address, which other hosts cannot use: give another address";
  if (address_is_mapped4(field)) return "is an IPv4-mapped IPv6 address: write it as a plain IPv4 address";
  return NULL;
}

static const char *validate_reachable_address(const void *field) {
  if (address_is_wildcard(field))
    return "is a wildcard address, which others cannot connect to: give a specific address";
  return validate_bind_address(field);
}

/* Returns an error message if the --peers addresses cannot all reach each other, or else NULL. Each node has
 * one UDP socket, so they must be of one kind. Host names are not resolved yet and are skipped. */
static const char *validate_peer_addresses(const void *field) {
  const struct address_list *peers = field;
  const struct address *first = NULL;
  bool any_name = false;
  for (size_t i = 0; i < peers->n; i++) any_name = any_name || address_is_name(&peers->at[i]);
  for (size_t i = 0; i < peers->n; i++) {
    const struct address *peer = &peers->at[i];
    if (address_is_name(peer)) continue;
    if (first == NULL) first = peer;
    if (address_is_wildcard(peer)) return "contains a wildcard address, which other nodes cannot connect to";
    if (validate_bind_address(peer) != NULL)
      return "contains a link-local or IPv4-mapped IPv6 address, which other nodes cannot use";
    if (peer->family != first->family) return "mixes IPv4 and IPv6 addresses: use only one kind";
    if (address_is_loopback(peer) && any_name)
      return "mixes a loopback address with host names: use only names";
    if (address_is_loopback(peer) != address_is_loopback(first))
      return "mixes loopback addresses with addresses of other hosts, which cannot reach them";
  }
  return NULL;
}

static const char *validate_cors_origins(const void *field) {
  return api_origins_validate(*(const char *const *)field);
}

static const char *validate_allowed_hosts(const void *field) {
  return api_hosts_validate(*(const char *const *)field);
}

/* Reads a duration such as "24h". Both "off" and "0" give 0. */
static bool read_duration_or_off(const char *text, uint64_t *ms) {
  *ms = 0;
  if (strcmp(text, "off") == 0 || strcmp(text, "0") == 0) return true;
  /* As seconds, a bare "24" would delete nearly all of the history. */
  const bool has_unit = text[strspn(text, "0123456789")] != '\0';
  return has_unit && duration_parse(text, ms) && *ms <= 3650 * DAY_MS;
}

#define DURATION_OR_OFF "a duration with a unit, such as 90s, 30m, 24h or 7d, up to 3650d; or off"

static const char *validate_duration_or_off(const void *field) {
  uint64_t ms;
  return read_duration_or_off(*(const char *const *)field, &ms) ? NULL : "is not " DURATION_OR_OFF;
}

#define FIELD(name) offsetof(struct serve_options, name)

static const struct option serve_table[] = {
    {
        FLAG_OPTION("temporary", FIELD(settings.is_temporary)),
        .has_no_variable = true,
        .help =
            "Run a node for an application's tests. It takes a free port unless --http names one, and "
            "prints its URL on stdout once it accepts writes. It keeps nothing on disk, never meets another "
            "node, ignores all CORACLE_ variables, and logs only warnings and errors by default. It stops "
            "by itself if it is left behind.",
    },
    {
        ADDRESS_OPTION("election", "HOST:PORT", FIELD(settings.election)),
        .names = FIELD(settings.names),
        .initial = "127.0.0.1:8000",
        .min = 1,
        .refuse = validate_reachable_address,
        .help = "The UDP address that nodes use to find each other and to elect a leader. Without --peers, "
                "give all nodes the same address: the node that binds it may stand for election. With "
                "--peers, give this node's own address from that list.",
    },
    {
        ADDRESSES_OPTION("peers", "HOST:PORT,...", FIELD(settings.peers)),
        .names = FIELD(settings.names),
        .initial_help = "no list, which means that all nodes run on one host",
        .min = 1,
        .refuse = validate_peer_addresses,
        .help =
            "The --election addresses of all nodes, including this node. Needed when the nodes run on "
            "different hosts. A new cluster forms only if all nodes have the same list. Later the lists may "
            "differ, and a new node needs only its own address and one member's. Host names are resolved "
            "repeatedly, so a host may appear later or change its IP address.",
    },
    {
        NUMBER_OPTION("expect", "N", FIELD(settings.expect)),
        .initial_help = "the number of addresses in --peers, or 1 without --peers",
        .min = 1,
        .max = CORACLE_RAFT_MEMBERS_MAX,
        .help = "A new cluster accepts no writes until this many voters have joined. Must be the same on all "
                "nodes.",
    },
    {
        FLAG_OPTION("standby", FIELD(settings.is_standby)),
        .help = "Run as a standby: a copy of an existing cluster that never votes or leads, and that writes "
                "never wait for. Give it the voters' --peers, which does not list the standby. If the voters "
                "are lost, 'coracle recover' makes it the cluster.",
    },
    {
        FLAG_OPTION("replaces-lost-cluster", FIELD(settings.replaces_lost_cluster)),
        .help =
            "If this node creates a cluster, begin its revisions beyond those of any earlier cluster. Then "
            "no old ETag matches, and fencing tokens keep growing. Give it to all new nodes before you "
            "restore a lost cluster's backup. It does nothing on a node that restarts or joins.",
    },
    {
        ADDRESS_OPTION("http", "HOST:PORT", FIELD(http)),
        .names = FIELD(settings.names),
        .initial_help = "127.0.0.1 and the first free port from 8001",
        .refuse = validate_bind_address,
        .help = "The TCP address on which the node listens for HTTP clients and for replication from the "
                "leader. Port 0 picks any free port. A wildcard address (0.0.0.0, or [::] for IPv4 and IPv6) "
                "needs --advertise. Beyond loopback, requests need a token: see --open.",
    },
    {
        HOST_OPTION("advertise", "HOST[:PORT]", FIELD(advertise)),
        .names = FIELD(settings.names),
        .initial_help = "the address of --http",
        .refuse = validate_reachable_address,
        .help = "The address at which clients and other nodes reach this node's HTTP port.",
    },
    {
        NAME_OPTION("name", "NAME", FIELD(name)),
        .initial_help = "HOSTNAME-PORT, with the HTTP port",
        .max = NODE_NAME_BYTES_MAX,
        .help = "The node's name in responses and in the log. It must be unique in the cluster.",
    },
    {
        PATH_OPTION("data-dir", "PATH", FIELD(data_dir)),
        .initial_help = "$XDG_DATA_HOME/coracle/NAME, or ~/.local/share/coracle/NAME",
        .help = "The node's data directory, created if it is missing. Only one process can use it at a time. "
                "If neither this option nor --name is given, the node finds its previous default directory "
                "even if its hostname or port has changed.",
    },
    {
        CHOICE_OPTION("storage", FIELD(storage)),
        .choices = "disk|memory", /* in the order of enum serve_storage */
        .initial = "disk",
        .help =
            "Whether the node stores its data on disk or only in memory. With memory, every start "
            "creates a new, empty member, and data is lost if a majority of the nodes stops at once. Such a "
            "node still joins the cluster at its --election address: for tests, use --temporary.",
    },
    {
        PATH_OPTION("secret-file", "PATH", FIELD(secret_file)),
        .initial_help =
            "$XDG_CONFIG_HOME/coracle/secret, or ~/.config/coracle/secret, created if it is missing",
        .help =
            "The file with the cluster secret, which encrypts and authenticates the traffic between nodes. "
            "It must be the same on all nodes. Only its owner may write it, and only its owner and group may "
            "read it, unless a container mounts it as a secret. 'coracle secret generate PATH' creates one. "
            "Required unless --election is a loopback address.",
    },
    {
        FLAG_OPTION("closed", FIELD(settings.is_closed)),
        .help = "Reject requests without a token, also if --http is a loopback address. Permissions "
                "that were given with 'coracle token set anyone' still apply. Give it to all nodes.",
    },
    {
        FLAG_OPTION("open", FIELD(settings.is_open)),
        .help = "Let requests without a token do everything, also if --http is not a loopback address, or a "
                "proxy passes them on from other hosts. Use it only if all who can reach the node are "
                "trusted. Limits that were set with 'coracle token set anyone' still apply. Give it to all "
                "nodes.",
    },
    {
        PATH_OPTION("tls-authority", "PATH", FIELD(tls_authority)),
        .initial_help = "none",
        .help = "A certificate authority with its private key, in PEM, as 'coracle setup' creates it. The "
                "node issues its own certificate from it, for its --advertise host, and renews it. This "
                "takes the place of --tls-cert. The file is reloaded every minute and on SIGHUP.",
    },
    {
        PATH_OPTION("tls-cert", "PATH", FIELD(tls_cert)),
        .initial_help = "no certificate, so the HTTP port does not use TLS",
        .help = "The node's certificate in PEM, followed by any intermediate certificates. The HTTP port "
                "then also accepts HTTPS, and requires HTTPS for requests from other hosts. The file is "
                "reloaded every minute and on SIGHUP, so a renewed certificate needs no restart.",
    },
    {
        PATH_OPTION("tls-key", "PATH", FIELD(tls_key)),
        .initial_help = "the private key is read from the --tls-cert file",
        .help = "The file with the private key for --tls-cert, in PEM and without a passphrase. Other users "
                "must not be able to read the file.",
    },
    {
        NUMBER_OPTION("heartbeat-ms", "MS", FIELD(settings.heartbeat_ms)),
        .initial = "50",
        .min = 1,
        .max = 10000,
        .help =
            "The interval between the leader's heartbeats, in milliseconds. Must be the same on all nodes.",
    },
    {
        NUMBER_OPTION("election-timeout-ms", "MS", FIELD(settings.election_timeout_ms)),
        .initial = "500",
        .min = 10,
        .max = 600000,
        .help = "How long a follower waits for a heartbeat before it starts an election, in milliseconds. "
                "Must be the same on all nodes, and greater than --heartbeat-ms. Each wait is a random time "
                "between this value and twice this value.",
    },
    {
        SIZE_OPTION("max-document-bytes", FIELD(settings.document_bytes_max)),
        .initial = "1048576",
        .min = 1024,
        .max = 4000000, /* a document and its metadata must fit in CORACLE_RAFT_ENTRY_BYTES_MAX */
        .help = "The maximum size of a document. Must be the same on all nodes.",
    },
    {
        SIZE_OPTION("max-data-bytes", FIELD(settings.data_bytes_max)),
        .initial_help = "0, which sets the limit to three quarters of the memory that the process may use",
        .max = 1ull << 50,
        .help = "The maximum total size of all documents, including their collection names and ids. At this "
                "limit the leader rejects writes that would increase the size.",
    },
    {
        SIZE_OPTION("compact-bytes", FIELD(settings.compact_bytes)),
        .initial = "67108864",
        .min = 4096,
        .max = 1ull << 40,
        .help = "The log size that triggers compaction into a snapshot. If the previous snapshot is larger "
                "than this value, compaction waits until the log exceeds the snapshot's size. A node "
                "uses at most a quarter of its memory limit as this value.",
    },
    {
        TEXT_OPTION("history", "DURATION", FIELD(history)),
        .initial = "24h",
        .max = 20,
        .allowed = DURATION_OR_OFF,
        .refuse = validate_duration_or_off,
        .help = "How far back 'coracle undo' can go on this node. The node keeps its old log and snapshots "
                "for at least this long, unless they exceed --history-bytes or disk space is low. With off, "
                "it deletes them.",
    },
    {
        SIZE_OPTION("history-bytes", FIELD(history_bytes)),
        .initial_help = "a tenth of the disk, up to 4 GiB",
        .min = 1 << 20,
        .max = 1ull << 50,
        .help = "The most disk space that the history may take. Beyond it, the oldest part is deleted, but "
                "not the moment before a drop or bulk change within --history.",
    },
    {
        TEXT_OPTION("scrub-interval", "DURATION", FIELD(scrub_interval)),
        .initial = "24h",
        .max = 20,
        .allowed = DURATION_OR_OFF,
        .refuse = validate_duration_or_off,
        .help = "How often the node reads all its files again, slowly, and repairs damaged ones from memory. "
                "The first scrub begins at most ten minutes after the start. With off, damage shows only at "
                "the next start, and may prevent it.",
    },
    {
        NUMBER_OPTION("max-connections", "N", FIELD(settings.connections_max)),
        .initial = "4096",
        .min = 1,
        .max = 100000,
        .help = "The maximum number of client connections, if the limit on open files allows that many. At "
                "the maximum, a new connection replaces an idle or stalled one, or one of a client that has "
                "more than its share. If there is none, the new client gets 503.",
    },
    {
        CHOICE_OPTION("follower-writes", FIELD(settings.follower_writes)),
        .choices = "redirect|reject|forward|auto", /* in the order of enum api_follower_writes */
        .initial = "auto",
        .help = "How a follower handles a write: redirect responds 307 with the leader's address, reject "
                "responds 403, and forward passes the write to the leader. auto redirects, but forwards when "
                "the client may be unable to follow a redirect: for requests with a token, from web pages, "
                "through proxies or published container ports, or in HTTP/1.0.",
    },
    {
        TEXT_OPTION("cors-origin", "ORIGIN,...", FIELD(settings.cors_origins)),
        .initial_help = "none",
        .max = 4000,
        .allowed = "origins such as https://app.example or http://localhost:3000, or * for any origin",
        .refuse = validate_cors_origins,
        .help = "The origins of web pages that may call this node from a browser (CORS). Must be the same on "
                "all nodes.",
    },
    {
        TEXT_OPTION("allowed-hosts", "NAME,...", FIELD(settings.allowed_hosts)),
        .initial_help = "none",
        .max = 4000,
        .allowed = "host names such as db.example.org, or .example.org for a domain with all its subdomains",
        .refuse = validate_allowed_hosts,
        .help = "Further names by which clients without a token may reach this node over plain HTTP. A node "
                "refuses unknown names, since a foreign web page can point its own name at the node.",
    },
    {
        CHOICE_OPTION("log-level", FIELD(log_level)),
        .choices = "error|warn|info|debug", /* in the order of enum node_log_level */
        .initial = "info",
        .help = "The least severe level that is logged to stderr.",
    },
    {
        CHOICE_OPTION("log-format", FIELD(log_format)),
        .choices = "text|logfmt|json", /* in the order of enum log_format */
        .initial = "text",
        .help = "The format of log lines: text for people, KEY=VALUE pairs, or JSON objects.",
    },
    {
        FLAG_OPTION("log-requests", FIELD(settings.logs_requests)),
        .help = "Log each request, and on a follower each replicated write. The lines have ids, but no "
                "documents and no values of filters. It implies --log-level info.",
    },
};

enum { SERVE_OPTIONS_N = sizeof serve_table / sizeof *serve_table };

#define NEVER_JOINS "cannot be used with --temporary: a temporary node never meets other nodes"

static const char *refuse_cluster_option(const void *field) {
  (void)field;
  return NEVER_JOINS;
}

static const char *refuse_disk_option(const void *field) {
  (void)field;
  return "cannot be used with --temporary: a temporary node keeps nothing on disk";
}

static const char *refuse_disk_storage(const void *field) {
  return *(const enum serve_storage *)field == SERVE_DISK ? refuse_disk_option(field) : NULL;
}

/* How options differ with --temporary. NULL leaves that part of the option as it is. */
static const struct {
  const char *name, *initial;
  const char *(*refuse)(const void *field);
} temporary_changes[] = {
    {"election", NULL, refuse_cluster_option},
    {"peers", NULL, refuse_cluster_option},
    {"expect", NULL, refuse_cluster_option},
    {"secret-file", NULL, refuse_cluster_option},
    {"data-dir", NULL, refuse_disk_option},
    {"history", NULL, refuse_disk_option},
    {"history-bytes", NULL, refuse_disk_option},
    {"scrub-interval", NULL, refuse_disk_option},
    {"storage", "memory", refuse_disk_storage},
    {"http", "127.0.0.1:0", NULL},
    {"name", "temporary", NULL},
    {"log-level", "warn", NULL},
};

/* Makes the options of a temporary node. None has a variable, since the variables of a developer's shell
 * describe another node. */
static void make_temporary_table(struct option table[SERVE_OPTIONS_N]) {
  for (size_t i = 0; i < SERVE_OPTIONS_N; i++) {
    table[i] = serve_table[i];
    table[i].has_no_variable = true;
    for (size_t k = 0; k < sizeof temporary_changes / sizeof *temporary_changes; k++) {
      if (strcmp(table[i].name, temporary_changes[k].name) != 0) continue;
      if (temporary_changes[k].initial != NULL) table[i].initial = temporary_changes[k].initial;
      if (temporary_changes[k].refuse != NULL) table[i].refuse = temporary_changes[k].refuse;
    }
  }
}

static bool check_heartbeat_vs_timeout(const void *values, struct bytes *why) {
  const struct node_settings *settings = &((const struct serve_options *)values)->settings;
  if (settings->heartbeat_ms < settings->election_timeout_ms) return true;
  bytes_printf(why, "--heartbeat-ms %" PRIu64 " must be less than --election-timeout-ms %" PRIu64,
               settings->heartbeat_ms, settings->election_timeout_ms);
  return false;
}

/* A standby is given the voters' --peers, and every node needs its own address in its list. */
static struct address_list peers_with_standby(const struct node_settings *settings) {
  struct address_list peers = settings->peers;
  if (settings->is_standby && peers.n > 0 && peers.n < ADDRESS_LIST_MAX &&
      !address_list_has(&peers, &settings->election))
    peers.at[peers.n++] = settings->election;
  return peers;
}

/* Checks that the options are consistent with each other. */
static bool check_option_combinations(const void *values, struct bytes *why) {
  const struct serve_options *options = values;
  const struct node_settings *settings = &options->settings;
  const struct address *http = &options->http, *advertised = &options->advertise;
  const struct address *reached = advertised->family != ADDRESS_NONE ? advertised : http;
  const bool is_remote = !address_is_loopback(&settings->election);
  const bool is_reachable = reached->family != ADDRESS_NONE && !address_is_loopback(reached);
  const struct address_list peers = peers_with_standby(settings);
  const char *fault = NULL;
  if (is_remote && options->secret_file == NULL)
    fault = "--election is not a loopback address, so the nodes need a shared secret: pass --secret-file, "
            "with the same file on each host (see 'coracle secret generate')";
  else if (settings->is_standby && settings->is_temporary)
    fault = "--standby " NEVER_JOINS;
  else if (settings->is_standby && options->storage == SERVE_MEMORY)
    fault = "--standby keeps a copy on disk for 'coracle recover', so it cannot have --storage=memory";
  else if (peers.n > 0 && !address_list_has(&peers, &settings->election))
    fault = "--peers must include this node's own --election address. If this node is a standby, pass "
            "--standby instead";
  else if (validate_peer_addresses(&peers) != NULL)
    fault = "--election cannot reach the addresses of --peers: give an address of the same kind";
  else if (http->family != ADDRESS_NONE && address_is_wildcard(http) && advertised->family == ADDRESS_NONE &&
           !settings->is_temporary)
    fault = "--http is a wildcard address, which clients and other nodes cannot connect to: pass --advertise "
            "HOST too";
  else if (is_remote && peers.n > 1 && !is_reachable)
    fault = "--http is a loopback address, which the other hosts of --peers cannot reach: give another "
            "address, or pass --advertise";
  if (options->tls_key != NULL && options->tls_cert == NULL)
    fault = "--tls-key needs a certificate: pass --tls-cert too";
  if (options->tls_authority != NULL && options->tls_cert != NULL)
    fault = "--tls-authority and --tls-cert exclude each other: remove one of them";
  if (settings->is_closed && settings->is_open)
    fault = "--open and --closed exclude each other: remove one of them";
  if (settings->is_closed && settings->is_temporary)
    fault = "--closed cannot be used with --temporary: nobody could create the first token";
  if (fault != NULL) {
    bytes_append_string(why, fault);
    return false;
  }
  return check_heartbeat_vs_timeout(values, why);
}

static void report_startup_error(int argc, char **argv, const char *why);

static const struct option_command command = {
    .name = "serve",
    .help = &SERVE_HELP,
    .summary = "Runs one node until SIGTERM or SIGINT. Nodes with the same --election address form one "
               "cluster, so running this command three times on one host, without options, gives a "
               "three-node cluster. Nodes on several hosts need the same --peers and the same --secret-file.",
    OPTION_TABLE(serve_table),
    .check = check_option_combinations,
    .report = report_startup_error,
};

/* Prints a startup error in the format that --log-format selects. */
static void report_startup_error(int argc, char **argv, const char *why) {
  struct serve_options options = {.log_format = LOG_TEXT};
  options_read_choice(&command, "log-format", argc, argv, &options);
  log_failure(options.log_format, "", why);
}

static const char *const others[] = {"log", "node", "token", "token-file", NULL}; /* not typos: CLI options */

/* Opens /dev/null on any closed standard descriptor. Otherwise a data file could become descriptor 2, and log
 * lines would be written into it. */
static void open_missing_stdio_as_null(void) {
  int fd;
  do fd = open("/dev/null", O_RDWR);
  while (fd >= 0 && fd <= STDERR_FILENO);
  if (fd >= 0) close(fd);
}

/* The limit is checked early because libuv aborts silently if it cannot open its first descriptors. */
static bool is_open_file_limit_too_low(void) {
  enum { DESCRIPTORS_MIN = 20 };
  struct rlimit limit;
  return getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < DESCRIPTORS_MIN;
}

/* The flag is looked for first, because it decides how the other options are read. It cannot be another
 * option's value: such a value needs the form --NAME=VALUE. */
static int read_options(int argc, char **argv, struct serve_options *options) {
  struct option table[SERVE_OPTIONS_N];
  struct option_command chosen = command;
  for (int i = 1; i < argc; i++) {
    if (strcmp(argv[i], "--temporary") != 0) continue;
    make_temporary_table(table);
    chosen.options = table;
  }
  return options_read(&chosen, argc, argv, options);
}

int serve_command(int argc, char **argv) {
  enum { DISK_END_MS = 5000 };
  struct serve_options options = {.disk_end_ms = clock_stretch_ms(DISK_END_MS)};
  struct bytes warnings = {0};
  int status = read_options(argc, argv, &options);
  if (status != OPTIONS_GO_ON) return status;
  read_duration_or_off(options.history, &options.history_ms);
  read_duration_or_off(options.scrub_interval, &options.scrub_interval_ms);
  options.settings.peers = peers_with_standby(&options.settings);
  if (options.settings.logs_requests && options.log_level < NODE_LOG_INFO) options.log_level = NODE_LOG_INFO;
  options_find_misspelled(&command, others, &warnings);
  options.warnings = bytes_text(&warnings);
  /* A service manager that listens belongs to the test runner. */
  if (options.settings.is_temporary) unsetenv("NOTIFY_SOCKET");
  /* Log rotation scripts send SIGUSR1 and SIGUSR2, which would otherwise kill the node. */
  signal(SIGUSR1, SIG_IGN);
  signal(SIGUSR2, SIG_IGN);
  signal(SIGXFSZ, SIG_IGN); /* survive if stderr is a file that reaches the file size limit */
  open_missing_stdio_as_null();
  if (is_open_file_limit_too_low()) {
    report_startup_error(
        argc, argv, "the limit on open files is too low to start: raise it with ulimit -n, or LimitNOFILE=");
    status = 1;
  } else {
    status = serve(&options);
  }
  bytes_close(&warnings);
  return status;
}

/* Skips the checks that combine addresses and files: `coracle doctor` may get those as its own options. */
void serve_check_environment(struct bytes *refusal, struct bytes *warnings) {
  struct option_command variables = command;
  struct serve_options options = {0};
  struct bytes error = {0};
  const size_t prefix_n = strlen("coracle : ") + strlen(command.name);
  variables.check = check_heartbeat_vs_timeout;
  if (options_parse(&variables, 1, (char *[]){NULL}, &options, &error) == OPTIONS_BAD) {
    bytes_append(refusal, error.data + prefix_n, error.n - prefix_n);
    bytes_append(refusal, "", 1);
  }
  bytes_close(&error);
  options_find_misspelled(&command, others, warnings);
}
