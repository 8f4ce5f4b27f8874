/* `coracle serve`: the table of its options, and the rules between them. `coracle doctor` judges the
 * environment by the same table. */
#include "cmd/serve.h"

#include "cli/options.h"
#include "cmd/commands.h"
#include "net/net.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

/* Refuses an address that other hosts cannot use, though a process may bind it. */
static const char *refuse_odd(const void *field) {
  if (address_is_link_local6(field))
    return "is a link-local address, which means nothing on another host: give another one";
  if (address_is_mapped4(field)) return "is an IPv4 address spelled as IPv6: write the IPv4 address";
  return NULL;
}

static const char *refuse_unreachable(const void *field) {
  if (address_is_wildcard(field)) return "is a wildcard, which nobody can be sent to: give one address";
  return refuse_odd(field);
}

/* Refuses a list with an address that the others cannot reach: each node has one UDP socket. The addresses of
 * names are not known yet. */
static const char *refuse_peers(const void *field) {
  const struct address_list *peers = field;
  const struct address *first = NULL;
  bool any_name = false;
  for (size_t i = 0; i < peers->n; i++) any_name = any_name || address_is_name(&peers->at[i]);
  for (size_t i = 0; i < peers->n; i++) {
    const struct address *peer = &peers->at[i];
    if (address_is_name(peer)) continue;
    if (first == NULL) first = peer;
    if (address_is_wildcard(peer)) return "has a wildcard in it, which nobody can be sent to";
    if (refuse_odd(peer) != NULL) return "has a link-local or IPv4-mapped IPv6 address in it: give others";
    if (peer->family != first->family) return "has IPv4 and IPv6 addresses: give one kind";
    if (address_is_loopback(peer) && any_name) return "has a loopback address beside names: give names only";
    if (address_is_loopback(peer) != address_is_loopback(first))
      return "has loopback addresses beside others, which they cannot reach";
  }
  return NULL;
}

static const char *refuse_origins(const void *field) {
  return api_origins_fault(*(const char *const *)field);
}

#define FIELD(name) offsetof(struct serve_options, name)

static const struct option serve_table[] = {
    {
        .name = "election",
        .kind = OPTION_ADDRESS,
        .offset = FIELD(settings.election),
        .names = FIELD(settings.names),
        .value = "HOST:PORT",
        .initial = "127.0.0.1:8000",
        .min = 1,
        .max = UINT16_MAX,
        .refuse = refuse_unreachable,
        .help =
            "The UDP address that every node of the cluster tries to bind: whoever has it may ask to lead. "
            "The same on all nodes, unless --peers is given: then this node's own, as it is in that list.",
    },
    {
        .name = "peers",
        .kind = OPTION_ADDRESSES,
        .offset = FIELD(settings.peers),
        .names = FIELD(settings.names),
        .value = "HOST:PORT,...",
        .initial_help = "none, and all nodes run on one host",
        .min = 1,
        .max = UINT16_MAX,
        .refuse = refuse_peers,
        .help =
            "The election addresses of all nodes, this one's --election among them: each node has its own "
            "then, and they may run on different hosts. The same on all nodes, and spelled the same. A name "
            "is looked up again and again, so its host may come later, and come back with another address.",
    },
    {
        .name = "expect",
        .kind = OPTION_NUMBER,
        .offset = FIELD(settings.expect),
        .value = "N",
        .initial_help = "as many as --peers has addresses, or 1",
        .min = 1,
        .max = CORACLE_RAFT_MEMBERS_MAX,
        .help = "A new cluster takes no writes before so many voters are in. The same on all nodes.",
    },
    {
        .name = "http",
        .kind = OPTION_ADDRESS,
        .offset = FIELD(http),
        .names = FIELD(settings.names),
        .value = "HOST:PORT",
        .initial_help = "127.0.0.1 and the first free port from 8001",
        .max = UINT16_MAX,
        .refuse = refuse_odd,
        .help = "The TCP address for clients and for the leader's replication stream. Port 0: any free port. "
                "A wildcard (0.0.0.0, or [::] for both kinds) needs --advertise.",
    },
    {
        .name = "advertise",
        .kind = OPTION_HOST,
        .offset = FIELD(advertise),
        .names = FIELD(settings.names),
        .value = "HOST[:PORT]",
        .initial_help = "that of --http",
        .max = UINT16_MAX,
        .refuse = refuse_unreachable,
        .help = "Where clients and other nodes reach this node's HTTP port.",
    },
    {
        .name = "name",
        .kind = OPTION_NAME,
        .offset = FIELD(name),
        .value = "NAME",
        .initial_help = "HOSTNAME-PORT, of the HTTP port",
        .min = 1,
        .max = NODE_NAME_BYTES_MAX,
        .help =
            "What this node is called in answers and in the log. No two nodes of a cluster have the same.",
    },
    {
        .name = "data-dir",
        .kind = OPTION_PATH,
        .offset = FIELD(data_dir),
        .value = "PATH",
        .initial_help = "$XDG_DATA_HOME/coracle/NAME, or ~/.local/share/coracle/NAME",
        .help = "The node's folder, made if it is missing. One process at a time can use it. Without this "
                "and --name a node finds its data again under another hostname and on another free port.",
    },
    {
        .name = "storage",
        .kind = OPTION_CHOICE,
        .offset = FIELD(storage),
        .choices = "disk|memory", /* as enum serve_storage counts */
        .initial = "disk",
        .help = "Where the node keeps what it has acknowledged. With memory it begins anew at every start, "
                "as another member, and what a majority of the nodes forgets at once is lost.",
    },
    {
        .name = "secret-file",
        .kind = OPTION_PATH,
        .offset = FIELD(secret_file),
        .value = "PATH",
        .initial_help = "$XDG_CONFIG_HOME/coracle/secret, or ~/.config/coracle/secret, made if it is missing",
        .help = "The file with the cluster's secret, which seals elections, joining and the log between "
                "nodes: the same on all of them, mode 0600. 'coracle secret generate PATH' makes one.",
    },
    {
        .name = "tls-cert",
        .kind = OPTION_PATH,
        .offset = FIELD(tls_cert),
        .value = "PATH",
        .initial_help = "none, and the HTTP port speaks no TLS",
        .help =
            "A certificate in PEM, with those of the authorities between it and a root. The HTTP port then "
            "speaks HTTPS, too, and other hosts have to. The file is read again every minute and at SIGHUP, "
            "so a renewed certificate needs no restart.",
    },
    {
        .name = "tls-key",
        .kind = OPTION_PATH,
        .offset = FIELD(tls_key),
        .value = "PATH",
        .initial_help = "the key is in the file of --tls-cert",
        .help = "The private key of --tls-cert in PEM, without a passphrase, which others cannot read.",
    },
    {
        .name = "heartbeat-ms",
        .kind = OPTION_NUMBER,
        .offset = FIELD(settings.heartbeat_ms),
        .value = "MS",
        .initial = "50",
        .min = 1,
        .max = 10000,
        .help = "How often the leader tells the others that it lives, in milliseconds.",
    },
    {
        .name = "election-timeout-ms",
        .kind = OPTION_NUMBER,
        .offset = FIELD(settings.election_timeout_ms),
        .value = "MS",
        .initial = "500",
        .min = 10,
        .max = 600000,
        .help = "How long a silent leader is waited for, in milliseconds; above --heartbeat-ms. Each wait is "
                "drawn anew from this to twice this.",
    },
    {
        .name = "max-document-bytes",
        .kind = OPTION_NUMBER,
        .offset = FIELD(settings.document_bytes_max),
        .value = "BYTES",
        .initial = "1048576",
        .min = 1024,
        .max = 4000000, /* with its collection, id and conditions it must fit CORACLE_RAFT_ENTRY_BYTES_MAX */
        .help = "The largest document that is taken. The same on all nodes.",
    },
    {
        .name = "max-data-bytes",
        .kind = OPTION_NUMBER,
        .offset = FIELD(settings.data_bytes_max),
        .value = "BYTES",
        .initial_help = "0, which means three quarters of the memory that the process may use",
        .max = 1ull << 50,
        .help = "How large all documents together may get, with their collections and ids, before the leader "
                "takes only what makes them smaller.",
    },
    {
        .name = "compact-bytes",
        .kind = OPTION_NUMBER,
        .offset = FIELD(settings.compact_bytes),
        .value = "BYTES",
        .initial = "67108864",
        .min = 4096,
        .max = 1ull << 40,
        .help = "A snapshot takes the place of the log when the log has this many bytes, and more than the "
                "snapshot would have.",
    },
    {
        .name = "max-connections",
        .kind = OPTION_NUMBER,
        .offset = FIELD(settings.connections_max),
        .value = "N",
        .initial = "4096",
        .min = 1,
        .max = 100000,
        .help = "How many connections of clients the HTTP port holds at a time, if the limit of open files "
                "allows so many. One beyond them takes the place of the one that has been idle for longest; "
                "if none is idle, it is refused.",
    },
    {
        .name = "follower-writes",
        .kind = OPTION_CHOICE,
        .offset = FIELD(settings.follower_writes),
        .choices = "redirect|reject|forward|auto", /* as enum api_follower_writes counts */
        .initial = "auto",
        .help = "What a follower does with a write: answers 307 with the leader's address, answers 403, or "
                "sends it on to the leader. With auto it sends on what could not follow a 307: writes of web "
                "pages, through proxies and published ports, and by HTTP/1.0.",
    },
    {
        .name = "cors-origin",
        .kind = OPTION_TEXT,
        .offset = FIELD(settings.cors_origins),
        .value = "ORIGIN,...",
        .initial_help = "none",
        .min = 1,
        .max = 4000,
        .allowed = "origins such as https://app.example or http://localhost:3000, or * for every page",
        .refuse = refuse_origins,
        .help = "The web pages that may use this node from a browser, by where they come from. The same on "
                "all nodes.",
    },
    {
        .name = "log-level",
        .kind = OPTION_CHOICE,
        .offset = FIELD(log_level),
        .choices = "error|warn|info|debug", /* as enum node_log_level counts */
        .initial = "info",
        .help = "How much is written to stderr.",
    },
    {
        .name = "log-format",
        .kind = OPTION_CHOICE,
        .offset = FIELD(log_format),
        .choices = "text|logfmt|json", /* as enum log_format counts */
        .initial = "text",
        .help = "How a line on stderr is written: for people, as KEY=VALUE pairs, or as a JSON object.",
    },
};

static bool check_times(const void *values, struct bytes *why) {
  const struct node_settings *settings = &((const struct serve_options *)values)->settings;
  if (settings->heartbeat_ms < settings->election_timeout_ms) return true;
  bytes_printf(why, "--heartbeat-ms %" PRIu64 " is not below --election-timeout-ms %" PRIu64,
               settings->heartbeat_ms, settings->election_timeout_ms);
  return false;
}

/* Checks the rules between options. */
static bool check_serve(const void *values, struct bytes *why) {
  const struct serve_options *options = values;
  const struct node_settings *settings = &options->settings;
  const struct address *http = &options->http, *advertised = &options->advertise;
  const struct address *reached = advertised->family != ADDRESS_NONE ? advertised : http;
  const bool is_remote = !address_is_loopback(&settings->election);
  const bool is_reachable = reached->family != ADDRESS_NONE && !address_is_loopback(reached);
  const char *fault = NULL;
  if (is_remote && options->secret_file == NULL)
    fault = "--election is not a loopback address, so hosts are to share a secret: pass --secret-file, the "
            "same file on each (see 'coracle secret generate')";
  else if (settings->peers.n > 0 && !address_list_has(&settings->peers, &settings->election))
    fault = "--peers lacks this node's own --election";
  else if (http->family != ADDRESS_NONE && address_is_wildcard(http) && advertised->family == ADDRESS_NONE)
    fault = "--http is a wildcard, which nobody can be sent to: pass --advertise HOST too";
  else if (is_remote && settings->peers.n > 1 && !is_reachable)
    fault = "--http is a loopback address, which the other hosts of --peers cannot reach: give another, or "
            "pass --advertise";
  if (options->tls_key != NULL && options->tls_cert == NULL)
    fault = "--tls-key is the key of a certificate: pass --tls-cert too";
  if (fault != NULL) {
    bytes_append_string(why, fault);
    return false;
  }
  return check_times(values, why);
}

static void report(int argc, char **argv, const char *why);

static const struct option_command command = {
    .name = "serve",
    .summary = "Runs one node until SIGTERM or SIGINT. Nodes with the same election address are one cluster: "
               "started three times on one host, without options, they are three nodes that agree. Nodes on "
               "several hosts are one cluster by the same --peers and the same --secret-file.",
    OPTION_TABLE(serve_table),
    .check = check_serve,
    .report = report,
};

/* A bad option is told in the format that the log would have. */
static void report(int argc, char **argv, const char *why) {
  struct serve_options options = {.log_format = LOG_TEXT};
  options_read_choice(&command, "log-format", argc, argv, &options);
  log_failure(options.log_format, "", why);
}

static const char *const others[] = {"log", "node", "token", "token-file", NULL}; /* of other commands */

/* A process may be started without stderr. A file of the data directory would then get its number, and the
 * lines of the log. */
static void fill_standard_descriptors(void) {
  int fd;
  do fd = open("/dev/null", O_RDWR);
  while (fd >= 0 && fd <= STDERR_FILENO);
  if (fd >= 0) close(fd);
}

/* libuv aborts without a word if it cannot open its first descriptors. */
static bool has_too_few_descriptors(void) {
  enum { DESCRIPTORS_MIN = 20 };
  struct rlimit limit;
  return getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < DESCRIPTORS_MIN;
}

int serve_command(int argc, char **argv) {
  struct serve_options options = {0};
  struct bytes warnings = {0};
  int status = options_read(&command, argc, argv, &options);
  if (status != OPTIONS_GO_ON) return status;
  options_find_misspelled(&command, others, &warnings);
  options.warnings = bytes_text(&warnings);
  /* Scripts that rotate logs send these, and by default they end a process. */
  signal(SIGUSR1, SIG_IGN);
  signal(SIGUSR2, SIG_IGN);
  signal(SIGXFSZ, SIG_IGN); /* the log on stderr may reach the limit on the size of files */
  fill_standard_descriptors();
  if (has_too_few_descriptors()) {
    report(argc, argv,
           "the limit on open files is too low to start: raise it with ulimit -n, or LimitNOFILE=");
    status = 1;
  } else {
    status = serve(&options);
  }
  bytes_close(&warnings);
  return status;
}

/* The rules between addresses and files are left to the doctor, who may have them from its command line. */
void serve_check_environment(struct bytes *refusal, struct bytes *warnings) {
  struct option_command variables = command;
  struct serve_options options = {0};
  struct bytes error = {0};
  const size_t prefix_n = strlen("coracle : ") + strlen(command.name);
  variables.check = check_times;
  if (options_parse(&variables, 1, (char *[]){NULL}, &options, &error) == OPTIONS_BAD) {
    bytes_append(refusal, error.data + prefix_n, error.n - prefix_n);
    bytes_append(refusal, "", 1);
  }
  bytes_close(&error);
  options_find_misspelled(&command, others, warnings);
}
