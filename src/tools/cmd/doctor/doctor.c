#include "cmd/doctor/doctor.h"

#include "base/calendar.h"
#include "base/memory.h"
#include "client/client.h"
#include "cmd/commands.h"
#include "cmd/help/texts.h"
#include "disk/files.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>

enum {
  CHECK_COLUMNS = 14,
  FILES_WANTED = 4096 + 176 + 64, /* --max-connections, a node's files and streams, and some */
  CLOCK_LEAST_S = 1735689600,     /* 2025: before Coracle */
};

/* ---- Findings ---- */

static const char *const verdict_names[] = {
    [VERDICT_OK] = "ok", [VERDICT_LOOK] = "look", [VERDICT_WRONG] = "wrong"};

static json_t *json_printable(const char *text) {
  if (text == NULL) return json_null();
  char *printable = printable_copy(text);
  json_t *value = json_string(printable);
  free(printable);
  return value;
}

void findings_add(struct findings *findings, enum verdict verdict, const char *check, const char *remedy,
                  const char *format, ...) {
  static const char *const colours[] = {
      [VERDICT_OK] = SCREEN_GREEN, [VERDICT_LOOK] = SCREEN_YELLOW, [VERDICT_WRONG] = SCREEN_RED};
  const char *name = verdict_names[verdict];
  char text[TEXT_BYTES_MAX];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(text, sizeof text, format, arguments);
  va_end(arguments);
  findings->counts[verdict]++;
  if (findings->checks != NULL) {
    json_array_append_new(findings->checks,
                          json_pack("{s:s,s:s,s:o,s:o}", "check", check, "verdict", name, "finding",
                                    json_printable(text), "remedy", json_printable(remedy)));
    return;
  }
  struct screen_text line = {.marked_n = strlen(name), .colour = colours[verdict]};
  bytes_printf(&line.lines, "%-5s  %-*s  ", name, CHECK_COLUMNS, check);
  printable_append(&line.lines, text);
  if (remedy != NULL) {
    bytes_printf(&line.lines, "\n%*s", (int)sizeof "wrong  " - 1 + CHECK_COLUMNS + 2, "");
    printable_append(&line.lines, remedy);
  }
  bytes_append_string(&line.lines, "\n");
  screen_print(&line);
  bytes_close(&line.lines);
}

/* Prints the sum, or the object. Returns the exit status: 0 when nothing is wrong. */
static int findings_close(struct findings *findings) {
  const size_t wrong = findings->counts[VERDICT_WRONG], look = findings->counts[VERDICT_LOOK];
  if (findings->checks != NULL) {
    json_t *object = json_pack("{s:I,s:I,s:o}", "wrong", (json_int_t)wrong, "look", (json_int_t)look,
                               "checks", findings->checks);
    json_dumpf(object, stdout, JSON_COMPACT | JSON_ENSURE_ASCII);
    json_decref(object);
    printf("\n");
  } else if (wrong == 0 && look == 0) {
    printf("\nNothing is wrong.\n");
  } else if (wrong == 0) {
    printf("\nNothing is wrong; %zu to look at.\n", look);
  } else {
    printf("\n%zu wrong, %zu to look at.\n", wrong, look);
  }
  if (fflush(stdout) == 0 && !ferror(stdout)) return wrong == 0 ? 0 : 1;
  fprintf(stderr, "coracle doctor: cannot write the report to standard output\n");
  return 1;
}

/* ---- The host and the cluster ---- */

/* Checks the limit of open files, and the clock. */
static void check_host(struct examination *e) {
  struct rlimit limit;
  if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
    const uint64_t max = service_files_max(e, limit.rlim_max);
    if (max >= FILES_WANTED)
      findings_add(&e->findings, VERDICT_OK, "open files", NULL, "a process may open %" PRIu64 " files", max);
    else
      findings_add(&e->findings, VERDICT_LOOK, "open files",
                   "Raise the limit with ulimit -n, or LimitNOFILE= in the systemd unit: 4400 is enough for "
                   "4096 connections.",
                   "a process may open only %" PRIu64 " files, which limits the node's client connections",
                   max);
  }

  /* Each start of a node gets a number that is no lower than the clock. So a directory that was restored from
   * a copy is known to be newer than its original. Everything else goes by the monotonic clock. */
  const time_t now = time(NULL);
  const char *text = UTC_TEXT(now * 1000, "YYYY-MM-DD hh:mm:ss");
  if (now >= CLOCK_LEAST_S)
    findings_add(&e->findings, VERDICT_OK, "clock", NULL, "%s UTC", text);
  else
    findings_add(&e->findings, VERDICT_LOOK, "clock",
                 "Set the clock, or start the node after NTP has set the clock.",
                 "the clock says %s UTC, which is in the past. If this node is restored from a copy of its "
                 "data directory, the other nodes may ignore its messages as outdated",
                 text);
}

/* Checks that each member answers here, is heard by the leader, and hears it. */
static void check_reach(struct examination *e, const struct cluster_view *view) {
  const struct cluster_member *leader = cluster_view_member(view, view->leader);
  struct bytes names = {0};
  size_t n = 0;
  if (leader == NULL) return;
  for (size_t i = 0; i < view->members_n; i++) {
    const struct cluster_member *member = &view->members[i];
    const struct survey_node *node = survey_find(&e->survey, member->id);
    if (node == NULL) continue;
    if (strcmp(node->view.leader, view->leader) != 0)
      findings_add(&e->findings, VERDICT_LOOK, "reach",
                   "Look in the node's log for failed connections to the other nodes.",
                   "%s is reachable from this host, but does not follow the leader %s", member->name,
                   leader->name);
    else if (member->contact != CLUSTER_CONTACT_SILENT)
      bytes_printf(&names, "%s%s", n++ > 0 ? ", " : "", member->name);
  }
  if (n > 0)
    findings_add(&e->findings, VERDICT_OK, "reach", NULL,
                 "%s respond%s to this host, and %s in contact with the leader %s", bytes_text(&names),
                 n == 1 ? "s" : "", n == 1 ? "is" : "are", leader->name);
  bytes_close(&names);
}

/* Checks the health of the cluster, and whether its nodes agree. Does nothing where no node runs. */
static void check_cluster(struct examination *e) {
  static const enum verdict verdicts[] = {
      [HEALTH_WELL] = VERDICT_OK, [HEALTH_ATTENTION] = VERDICT_LOOK, [HEALTH_NO_WRITES] = VERDICT_WRONG};
  struct health health;
  if (e->survey.n == 0 || e->survey.nodes[0].fault != NULL) return;
  health_merge(&e->survey, &health);
  const struct cluster_view *view = health.view;
  findings_add(&e->findings, verdicts[health.verdict], "cluster", NULL, "%s: %.*s",
               health_verdict_text(health.verdict), (int)health.summary.n, (const char *)health.summary.data);
  check_reach(e, view);
  check_nat(e, view);
  for (size_t i = 0; i < view->members_n; i++) {
    const struct survey_node *node = survey_find(&e->survey, view->members[i].id);
    if (node == NULL || !node->view.size.known || node->view.size.n == view->size.n) continue;
    findings_add(&e->findings, VERDICT_LOOK, "size", "Check again in a moment: the node may be catching up.",
                 "%s reports a cluster size of %d voters, but the leader reports %d", view->members[i].name,
                 (int)node->view.size.n, (int)view->size.n);
  }
  for (size_t at = 0; at < health.notes.n;) {
    const char *line = (const char *)health.notes.data + at;
    const size_t n = (size_t)((const char *)memchr(line, '\n', health.notes.n - at) - line);
    findings_add(&e->findings, VERDICT_LOOK, "cluster", NULL, "%.*s", (int)n, line);
    at += n + 1;
  }
  health_close(&health);
}

/* ---- Options ---- */

struct doctor_options {
  const char *election, *peers, *http, *advertise, *secret_file, *tls_cert, *tls_key, *ca, *data_dir;
  const char *tls_authority;
  bool standby;
  enum client_output output;
};

#define FIELD(name) offsetof(struct doctor_options, name)
#define ADDRESS "a name or an IP address, and a port, such as 127.0.0.1:8000 or [::1]:8000"

static const char *refuse_address(const void *field) {
  struct place place;
  const char *text = *(const char *const *)field;
  return place_read(&place, "", text, strlen(text), true) ? NULL : "is not " ADDRESS;
}

static const char *refuse_host(const void *field) {
  struct place place;
  const char *text = *(const char *const *)field;
  return place_read(&place, "", text, strlen(text), false)
             ? NULL
             : "is not a name or an IP address with an optional port";
}

/* Takes the next address of a list with commas; false at its end. */
static bool next_peer(const char **at, struct slice *peer) {
  if (*at == NULL) return false;
  *peer = (struct slice){*at, strcspn(*at, ",")};
  *at = (*at)[peer->n] == ',' ? *at + peer->n + 1 : NULL;
  return true;
}

static const char *refuse_peers(const void *field) {
  struct place place;
  struct slice peer;
  size_t n = 0;
  for (const char *at = *(const char *const *)field; next_peer(&at, &peer); n++)
    if (!place_read(&place, "", peer.at, peer.n, true))
      return "contains an entry that is not a name or IP address with a port: write HOST:PORT,HOST:PORT";
  return n <= PEERS_MAX ? NULL : "has more than 16 addresses";
}

static const struct option OPTIONS[] = {
    {
        TEXT_OPTION("election", "HOST:PORT", FIELD(election)),
        .initial = "127.0.0.1:8000",
        .max = HTTP_URL_AUTHORITY_MAX - 1,
        .allowed = ADDRESS,
        .refuse = refuse_address,
        .help = "The node's UDP address for leader elections, as given to 'coracle serve'.",
    },
    {
        TEXT_OPTION("peers", "HOST:PORT,...", FIELD(peers)),
        .initial_help = "no list, which means that all nodes run on one host",
        .max = (PEERS_MAX + 1) * HTTP_URL_AUTHORITY_MAX,
        .allowed = "up to 16 addresses, separated by commas",
        .refuse = refuse_peers,
        .help = "The UDP addresses of all nodes, as given to 'coracle serve'. The list is checked for "
                "mistakes, but the nodes are not contacted.",
    },
    {
        FLAG_OPTION("standby", FIELD(standby)),
        .help = "The node is a standby, so --peers need not list it.",
    },
    {
        TEXT_OPTION("http", "HOST:PORT", FIELD(http)),
        .initial_help = "127.0.0.1:8001",
        .max = HTTP_URL_AUTHORITY_MAX - 1,
        .allowed = ADDRESS,
        .refuse = refuse_address,
        .help = "The node's HTTP address. If a node is running at this address, its cluster is checked too.",
    },
    {
        TEXT_OPTION("advertise", "HOST[:PORT]", FIELD(advertise)),
        .initial_help = "the address of --http",
        .max = HTTP_URL_AUTHORITY_MAX - 1,
        .allowed = "a name or an IP address, with an optional port",
        .refuse = refuse_host,
        .help = "The address at which clients and other nodes reach the HTTP port.",
    },
    {
        PATH_OPTION("secret-file", "PATH", FIELD(secret_file)),
        .initial_help = "$XDG_CONFIG_HOME/coracle/secret, or ~/.config/coracle/secret",
        .help = "The file with the cluster's secret.",
    },
    {
        PATH_OPTION("tls-cert", "PATH", FIELD(tls_cert)),
        .initial_help = "no certificate, so the node does not use TLS",
        .help = "The file with the node's TLS certificate, as given to 'coracle serve'.",
    },
    {
        PATH_OPTION("tls-key", "PATH", FIELD(tls_key)),
        .initial_help = "the private key is read from the --tls-cert file",
        .help = "The certificate's key.",
    },
    {
        PATH_OPTION("tls-authority", "PATH", FIELD(tls_authority)),
        .initial_help = "none",
        .help = "The file from which the node issues its own certificate, as given to 'coracle serve'.",
    },
    CLIENT_OPTION_CA(struct doctor_options, ca),
    {
        PATH_OPTION("data-dir", "PATH", FIELD(data_dir)),
        .initial_help = "$XDG_DATA_HOME/coracle, or ~/.local/share/coracle",
        .help = "The node's data directory. A small test file is written there and removed again.",
    },
    CLIENT_OPTION_OUTPUT(struct doctor_options, output),
};

static const struct option_command COMMAND = {
    .name = "doctor",
    .help = &DOCTOR_HELP,
    .summary = "Checks for problems that would stop a node, and suggests fixes. It checks names, ports, the "
               "secret, the certificate, the data directory, the disk, and the cluster if it is running. "
               "Give it the options or environment of 'coracle serve', and run it as the node's user or as "
               "root; the node may be running or not. The exit status is 0 if nothing is wrong.",
    OPTION_TABLE(OPTIONS),
};

/* ---- The command ---- */

static const struct place *add_place(struct examination *e, const char *option, struct slice text,
                                     bool needs_port) {
  struct place *place = &e->places[e->places_n++];
  (void)place_read(place, option, text.at, text.n, needs_port); /* succeeds, as when the options were read */
  return place;
}

static void examination_open(struct examination *e, const struct doctor_options *options) {
  struct slice peer;
  const char *http = options->http != NULL ? options->http : "127.0.0.1:8001";
  e->survey.credentials = &e->credentials;
  credentials_open(&e->credentials, options->secret_file);
  e->election = add_place(e, "--election", slice_of(options->election), true);
  e->http = add_place(e, "--http", slice_of(http), true);
  if (options->advertise != NULL)
    e->advertise = add_place(e, "--advertise", slice_of(options->advertise), false);
  e->peers = &e->places[e->places_n];
  for (const char *at = options->peers; next_peer(&at, &peer); e->peers_n++)
    add_place(e, "--peers", peer, true);
  places_resolve(e->places, e->places_n);
}

static void examination_close(struct examination *e) {
  for (size_t i = 0; i < e->places_n; i++)
    if (e->places[i].found != NULL) freeaddrinfo(e->places[i].found);
  survey_close(&e->survey);
  free(e->data_path);
  json_decref(e->unit);
}

void doctor_check_network(const char *host, const char *election, const char *peers, const char *http,
                          struct bytes *problems) {
  const struct doctor_options options = {
      .election = election, .peers = peers, .http = http, .advertise = host};
  struct examination e = {.findings.checks = json_array(), .is_standby = true, .http_is_given = true};
  examination_open(&e, &options);
  check_names(&e);
  check_addresses(&e);
  check_election_port(&e);
  check_http_port(&e);
  for (size_t i = 0; i < json_array_size(e.findings.checks); i++) {
    const json_t *check = json_array_get(e.findings.checks, i);
    if (strcmp(string_field(check, "verdict"), verdict_names[VERDICT_WRONG]) == 0)
      bytes_printf(problems, "\n  %s. %s", string_field(check, "finding"), string_field(check, "remedy"));
  }
  examination_close(&e);
  json_decref(e.findings.checks);
}

static void check_variables(struct examination *e) {
  struct bytes refusal = {0}, warnings = {0};
  serve_check_environment(&refusal, &warnings);
  if (refusal.n > 0)
    findings_add(&e->findings, VERDICT_WRONG, "settings",
                 "Correct the setting, or the node will not start; see 'man coracle-serve'.", "%s",
                 (const char *)refusal.data);
  for (size_t at = 0; at < warnings.n; at += strlen((const char *)warnings.data + at) + 1)
    findings_add(&e->findings, VERDICT_LOOK, "settings", NULL, "%s", (const char *)warnings.data + at);
  bytes_close(&refusal);
  bytes_close(&warnings);
}

int doctor_command(int argc, char **argv) {
  static void (*const checks[])(struct examination *) = {
      check_names,  check_addresses,   check_election_port, check_http_port, check_user,    check_service,
      check_secret, check_certificate, check_data,          check_host,      check_cluster,
  };
  struct doctor_options options = {0};
  const int status = options_read(&COMMAND, argc, argv, &options);
  if (status != OPTIONS_GO_ON) return status;

  struct examination e = {
      .findings.checks = options.output == CLIENT_JSON ? json_array() : NULL,
      .is_standby = options.standby,
      .http_is_given = options.http != NULL,
      .secret_file = options.secret_file,
      .tls_cert = options.tls_authority != NULL ? options.tls_authority : options.tls_cert,
      .is_authority = options.tls_authority != NULL,
      .tls_key = options.tls_key,
      .ca = options.ca,
      .survey.ca = options.ca,
      .data_dir = options.data_dir,
      .data_path = options.data_dir != NULL ? memory_strndup(options.data_dir, strlen(options.data_dir))
                                            : files_default_path("XDG_DATA_HOME", "/.local/share", ""),
  };
  examination_open(&e, &options);

  check_variables(&e);
  if (e.is_authority && options.tls_cert != NULL)
    findings_add(&e.findings, VERDICT_WRONG, "settings", "Remove one of them.",
                 "--tls-authority and --tls-cert exclude each other");
  for (size_t i = 0; i < sizeof checks / sizeof *checks; i++) checks[i](&e);
  examination_close(&e);
  return findings_close(&e.findings);
}
