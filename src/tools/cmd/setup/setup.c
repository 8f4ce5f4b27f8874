/* `coracle setup`: the options, the plan, and the order of the steps. */
#include "cmd/setup/setup.h"

#include "base/memory.h"
#include "cmd/commands.h"
#include "cmd/doctor/doctor.h"
#include "cmd/help/texts.h"
#include "disk/secret.h"

#include <errno.h>
#include <libgen.h>
#include <pwd.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* ---- Options ---- */

static bool check_options(const void *values, struct bytes *why) {
  const struct setup_options *options = values;
  if ((options->hosts.n > 0) + (options->join != NULL) + options->invite != 1)
    bytes_append_string(why, "give either the hosts of a new cluster, as in 'coracle setup db1 db2 db3', or "
                             "--invite, or --join FILE");
  else if (options->standby && options->join == NULL)
    bytes_append_string(why, "--standby needs --join FILE: a standby copies a cluster that exists");
  else if (options->set_aside && options->join == NULL)
    bytes_append_string(why, "--set-aside needs --join FILE: the node gets its data from that cluster");
  else if (options->keep_data && options->hosts.n == 0)
    bytes_append_string(why, "--keep-data applies only to the first host of a new cluster");
  else if (options->invite && (options->host != NULL || options->dry_run))
    bytes_append_string(
        why, "--invite changes nothing, and its file fits any host: leave out --host and --dry-run");
  else
    return true;
  return false;
}

#define FIELD(name) offsetof(struct setup_options, name)

static const struct option OPTIONS[] = {
    {
        FLAG_OPTION("invite", FIELD(invite)),
        .has_no_variable = true,
        .help = "Print the join file of this host's cluster. It holds the cluster's secret and the key of "
                "its certificate authority, so keep it private.",
    },
    {
        PATH_OPTION("join", "FILE", FIELD(join)),
        .has_no_variable = true,
        .initial_help = "none",
        .help = "Join the cluster of this join file, or with - of standard input. The host may be one of the "
                "first, a replacement or an addition.",
    },
    {
        FLAG_OPTION("standby", FIELD(standby)),
        .has_no_variable = true,
        .help = "With --join, become a standby: a copy at another site that never votes.",
    },
    {
        TEXT_OPTION("host", "HOST", FIELD(host)),
        .has_no_variable = true,
        .max = HOST_NAME_BYTES_MAX,
        .initial_help = "the cluster's host that has this host's name or address, or else this host's name",
        .allowed = "a name or an IP address",
        .help = "The name by which clients and other nodes reach this host.",
    },
    {
        FLAG_OPTION("keep-data", FIELD(keep_data)),
        .has_no_variable = true,
        .help = "Begin the new cluster with the documents of this host's single node. Its clients then need "
                "tokens.",
    },
    {
        FLAG_OPTION("replaces-lost-cluster", FIELD(replaces_lost_cluster)),
        .has_no_variable = true,
        .help = "Begin the new cluster's revisions beyond those of any earlier cluster, before you restore a "
                "lost cluster's backup. With --join it does nothing.",
    },
    {
        FLAG_OPTION("set-aside", FIELD(set_aside)),
        .has_no_variable = true,
        .help = "With --join, rename the data directory if the node cannot join with it, and join as a new "
                "member. That is the case if the directory belongs to another cluster or to a removed "
                "member, or is a copy of a member's. A stopped member's directory counts as a copy if --host "
                "gives another name. Nothing is deleted.",
    },
    {
        FLAG_OPTION("dry-run", FIELD(dry_run)),
        .has_no_variable = true,
        .help = "Make all checks, and show which files would change, but change nothing.",
    },
    {
        DURATION_OPTION("timeout", FIELD(timeout_ms)),
        .initial = "60s",
        .min = SECOND_MS,
        .max = DAY_MS,
        .help = "How long to wait until the node is ready.",
    },
};

static const struct option_command COMMAND = {
    .name = "setup",
    .help = &SETUP_HELP,
    .summary =
        "Makes this host a node of a cluster with tokens, TLS and nightly backups. On the first host, name "
        "all hosts: 'sudo coracle setup db1 db2 db3' prints the first token. Then add each other host: 'sudo "
        "coracle setup --invite | ssh root@db2 coracle setup --join -'. The command writes files "
        "in " SETUP_FOLDER " and starts the service. It can be repeated, and never deletes documents.",
    OPTION_TABLE(OPTIONS),
    .argument = "[HOST...]",
    .argument_offset = FIELD(hosts),
    .arguments_max = OPTION_ARGUMENTS_MAX,
    .check = check_options,
};

/* ---- The plan ---- */

static bool creates_cluster(const struct setup *setup) {
  return setup->options.join == NULL && !setup->is_repeated;
}

static bool changes_host(const struct setup *setup) {
  return setup->has_unfit_data || setup_files_differ(setup);
}

/* A replacement of the first host has its name, and so takes over the backups. */
static bool makes_backups(const struct setup *setup) {
  return setup->options.standby || strcmp(setup->host, setup->hosts[0]) == 0;
}

/* Tells whether an earlier run has enabled the timer. The operator may have disabled it since. */
static bool made_backups(struct setup *setup) {
  struct bytes *settings = &setup->files[FILE_SETTINGS].found;
  const char *peers = SETTING(settings, "CORACLE_PEERS");
  const struct slice first = {peers, strcspn(peers, ",")};
  return setup->is_repeated && (setting_is_on(settings, "CORACLE_STANDBY") ||
                                slice_equal(first, slice_of(SETTING(settings, "CORACLE_ELECTION"))));
}

static bool read_host_state(struct setup *setup) {
  char folder[SETUP_VALUE_MAX];
  if (geteuid() != 0) return setup_fail("this command needs root for " SETUP_FOLDER ": run it with sudo");
  const struct passwd *user = getpwnam("coracle");
  if (user == NULL)
    return setup_fail("there is no user coracle to run the node: create it with 'sudo useradd --system "
                      "--user-group coracle'");
  setup->user = user->pw_uid;
  setup->group = user->pw_gid;
  systemd_read_unit(setup, folder);
  if (!setup_files_read(setup, folder)) return false;

  struct bytes *settings = &setup->files[FILE_SETTINGS].found;
  const char *path = setup->files[FILE_SETTINGS].path, *secret = SETTING(settings, "CORACLE_SECRET_FILE");
  setup->is_repeated = strcmp(SETTING(settings, "CORACLE_TLS_AUTHORITY"), SETUP_AUTHORITY) == 0;
  if (*SETTING(settings, "CORACLE_DATA_DIR") != '\0')
    setting_get(settings, "CORACLE_DATA_DIR", setup->data_dir);
  if (*SETTING(settings, "CORACLE_TLS_CERT") != '\0' ||
      (*secret != '\0' && strcmp(secret, SETUP_SECRET) != 0))
    return setup_fail(
        "%s names a certificate or a secret file of your own: continue by hand, or remove those lines", path);
  if (strcmp(SETTING(settings, "CORACLE_STORAGE"), "memory") == 0)
    return setup_fail("a restart would lose this node's documents, which are only in memory: back them up, "
                      "and remove CORACLE_STORAGE from %s",
                      path);
  return true;
}

/* An authority that is already there stays, so that a rebuilt cluster keeps the trust of its clients. The
 * secret is new: the package's may be the same on all machines that were made from one image. */
static bool plan_keys(struct setup *setup) {
  struct bytes *authority = &setup->files[FILE_AUTHORITY].planned;
  char why[TLS_WHY_BYTES];
  if (creates_cluster(setup)) {
    uint8_t secret[SECRET_FILE_BYTES];
    char text[SECRET_TEXT_BYTES];
    randombytes_buf(secret, sizeof secret);
    secret_format(secret, text);
    setup->files[FILE_SECRET].planned.n = setup->files[FILE_CA].planned.n = 0;
    bytes_append(&setup->files[FILE_SECRET].planned, text, sizeof text);
    if (authority->n == 0 && !tls_authority_create(time(NULL), authority, why)) return setup_fail("%s", why);
    tls_copy_certificates(slice_of_bytes(authority), &setup->files[FILE_CA].planned);
  }
  const struct tls_text text = {SETUP_AUTHORITY, slice_of_bytes(authority)};
  struct tls_identity *identity = tls_identity_issue(&text, NULL, time(NULL), why);
  if (identity == NULL) return setup_fail("%s", why);
  tls_identity_free(identity);
  return true;
}

static void plan_settings(struct setup *setup) {
  struct bytes *settings = &setup->files[FILE_SETTINGS].planned, *backup = &setup->files[FILE_BACKUP].planned;
  struct bytes name = {0}, election = {0}, peers = {0}, nodes = {0};
  host_node_name(setup->host, &name);
  bytes_printf(&election, "%s" ELECTION_PORT, setup->host);
  hosts_format(setup, "", ELECTION_PORT, &peers);
  if (!setup->options.standby && !hosts_have(setup, setup->host))
    bytes_printf(&peers, ",%s", bytes_text(&election));
  bytes_append_string(&nodes, "127.0.0.1" HTTP_PORT ",");
  hosts_format(setup, "https://", HTTP_PORT, &nodes);

  /* A repeated run keeps what the operator has made of these settings. */
  if (!setup->is_repeated || strcmp(SETTING(settings, "CORACLE_ELECTION"), bytes_text(&election)) != 0) {
    setting_set(settings, "CORACLE_NAME", bytes_text(&name));
    setting_set(settings, "CORACLE_ELECTION", bytes_text(&election));
    setting_set(settings, "CORACLE_HTTP", hosts_need_ip6(setup) ? "[::]" HTTP_PORT : "0.0.0.0" HTTP_PORT);
    setting_set(settings, "CORACLE_ADVERTISE", setup->host);
    setting_set(settings, "CORACLE_DATA_DIR", setup->data_dir);
    setting_set(settings, "CORACLE_SECRET_FILE", SETUP_SECRET);
    setting_set(settings, "CORACLE_TLS_AUTHORITY", SETUP_AUTHORITY);
    setting_set(settings, "CORACLE_CLOSED", "1");
    setting_set(settings, "CORACLE_OPEN", "");
  }
  if (!setup->is_repeated || strcmp(SETTING(settings, "CORACLE_PEERS"), bytes_text(&peers)) != 0) {
    setting_set(settings, "CORACLE_PEERS", bytes_text(&peers));
    setting_set(backup, "CORACLE_NODE", bytes_text(&nodes));
    setting_set(backup, "CORACLE_SECRET_FILE", SETUP_SECRET);
  }
  setting_set(settings, "CORACLE_STANDBY", setup->options.standby ? "1" : "");
  bytes_close(&name);
  bytes_close(&election);
  bytes_close(&peers);
  bytes_close(&nodes);
}

static bool check_network(struct setup *setup) {
  struct bytes *settings = &setup->files[FILE_SETTINGS].planned, problems = {0};
  const char *election = SETTING(settings, "CORACLE_ELECTION"), *peers = SETTING(settings, "CORACLE_PEERS");
  /* A lost host may have left the DNS, and that must not keep another host from joining. */
  if (setup->options.join != NULL) peers = election;
  doctor_check_network(setup->host, election, peers, SETTING(settings, "CORACLE_HTTP"), &problems);
  const bool is_fine = problems.n == 0 || setup_fail("the node would not work:%s", bytes_text(&problems));
  bytes_close(&problems);
  return is_fine;
}

static bool plan(struct setup *setup) {
  const struct setup_options *options = &setup->options;
  if (options->join != NULL && !join_file_read(setup)) return false;
  for (size_t i = 0; i < options->hosts.n; i++)
    if (!hosts_add(setup, options->hosts.at[i])) return false;
  if (!hosts_find_own(setup)) return false;
  if (options->join == NULL && !hosts_have(setup, setup->host))
    return setup_fail("this host, %s, is not among the hosts that you named: add it, or say which of them it "
                      "is with --host NAME",
                      setup->host);
  if (options->standby && hosts_have(setup, setup->host))
    return setup_fail("the cluster expects a voter on %s: leave out --standby, or first run 'coracle setup' "
                      "on each voter with a list that lacks this host",
                      setup->host);

  plan_settings(setup);
  if (!plan_keys(setup) || !check_network(setup)) return false;
  if (options->join != NULL && !nodes_find_cluster(setup)) return false;
  if (!nodes_check_data(setup) || !nodes_check_instances(setup)) return false;
  if (options->join != NULL && !nodes_check_name(setup)) return false;
  if (options->join == NULL && options->replaces_lost_cluster && !nodes_check_jump(setup)) return false;
  if (creates_cluster(setup) && !claim_creation(setup)) return false;
  if (setup->is_running && !setup->has_systemd && changes_host(setup))
    return setup_fail("a node is using %s, and systemd does not run it: stop that node first",
                      setup->data_dir);
  return true;
}

/* ---- The changes ---- */

static bool make_service_directory(const struct setup *setup, const char *path) {
  if (mkdir(path, 0700) == 0 ? chown(path, setup->user, setup->group) == 0 : errno == EEXIST) return true;
  return setup_fail("cannot create %s for the user coracle: %s", path, strerror(errno));
}

/* The package's node has made a cluster of its own. With that, a standby would not start, and an added node
 * might lead it and never meet the others. Nor would its revisions jump. One level down, commands that look
 * for data directories do not see it. */
static bool set_unused_cluster_aside(const struct setup *setup) {
  struct bytes path = {0};
  bytes_printf(&path, "%s.unused-XXXXXX", setup->data_dir);
  bool is_moved = mkdtemp(bytes_text(&path)) != NULL && chmod(bytes_text(&path), 0755) == 0;
  bytes_append_string(&path, "/data");
  is_moved = is_moved && rename(setup->data_dir, bytes_text(&path)) == 0;
  if (is_moved)
    fprintf(stderr, "Moved the unused data directory into %s. You may delete that.\n",
            dirname(bytes_text(&path)));
  else
    setup_fail("cannot move %s away (%s): it has no documents, so empty it, and repeat this command",
               setup->data_dir, strerror(errno));
  bytes_close(&path);
  return is_moved;
}

/* The directory stays beside the new one, where `coracle forget` finds its documents. */
static bool set_unfit_data_aside(const struct setup *setup) {
  struct bytes path = {0};
  bytes_printf(&path, "%s.old-XXXXXX", setup->data_dir);
  const bool has_name = mkdtemp(bytes_text(&path)) != NULL;
  const bool is_moved = has_name && rename(setup->data_dir, bytes_text(&path)) == 0;
  if (is_moved)
    fprintf(stderr,
            "Moved the data directory to %s. It may have writes that the cluster lacks. Delete it once you "
            "no longer need it.\n",
            bytes_text(&path));
  else
    setup_fail("cannot move %s away (%s): move its contents yourself, and repeat this command",
               setup->data_dir, strerror(errno));
  if (has_name && !is_moved) rmdir(bytes_text(&path));
  bytes_close(&path);
  return is_moved;
}

static bool prepare_data_directory(const struct setup *setup) {
  char path[SETUP_VALUE_MAX];
  const bool needs_new_node = setup->options.join != NULL || setup->options.replaces_lost_cluster;
  if (needs_new_node && setup->has_unused_cluster && !set_unused_cluster_aside(setup)) return false;
  if (setup->has_unfit_data && !(setup_files_keep_keys(setup) && set_unfit_data_aside(setup))) return false;
  memcpy(path, setup->data_dir, sizeof path);
  return make_service_directory(setup, dirname(path)) && make_service_directory(setup, setup->data_dir);
}

static bool apply(struct setup *setup) {
  if (!changes_host(setup)) return true;
  if (!systemd_run(setup, "stop coracle") || !prepare_data_directory(setup)) return false;
  if (!setup_files_write(setup, FILE_SECRET, FILE_BACKUP)) return false;
  if (creates_cluster(setup) && !nodes_create_cluster(setup)) return false;
  if (makes_backups(setup) && !made_backups(setup) && setup->has_systemd) {
    if (!systemd_run(setup, "enable --now coracle-backup.timer")) return false;
    fputs("This host makes a backup every night, by default in /var/lib/coracle-backup.\n", stderr);
    if (*SETTING(&setup->files[FILE_BACKUP].planned, "CORACLE_THEN") == '\0')
      fprintf(
          stderr, "The backups stay on this host until you set CORACLE_THEN in %s.%s\n",
          setup->files[FILE_BACKUP].path,
          creates_cluster(setup)
              ? ""
              : " If another host has copied them elsewhere so far, set it again here: it is not passed on.");
  }
  return setup_files_write(setup, FILE_SETTINGS, FILE_SETTINGS);
}

static bool is_member(const struct setup *setup, const char *host) {
  struct bytes name = {0};
  bool is_found = false;
  host_node_name(host, &name);
  for (size_t i = 0; i < setup->cluster.members_n; i++)
    is_found = is_found || strcmp(setup->cluster.members[i].name, bytes_text(&name)) == 0;
  bytes_close(&name);
  return is_found;
}

static void print_next_steps(const struct setup *setup) {
  if (!setup->has_systemd && !setup->is_running) {
    fprintf(stderr,
            "\nThis host has no coracle.service under systemd. Start the node with:\n"
            "  sudo -u coracle sh -ac '. %s; exec coracle serve'\n",
            setup->files[FILE_SETTINGS].path);
    if (makes_backups(setup))
      fputs("For backups, let cron run as root: coracle backup --tokens --keep 7 DIRECTORY\n", stderr);
  }
  if (setup->has_systemd && makes_backups(setup) && !systemd_has_timer())
    fputs("This host makes no nightly backups, since their timer is disabled. Unless another host makes "
          "them, type: sudo systemctl enable --now coracle-backup.timer\n",
          stderr);
  if (setup->options.join != NULL) return;
  fputs("\nClients need a token, and a copy of " TRANSPORT_CA ".\n", stderr);
  const char *heading = "Add each host that has not joined yet:\n";
  for (size_t i = 0; i < setup->hosts_n; i++) {
    const char *host = setup->hosts[i] + strspn(setup->hosts[i], "[");
    if (strcmp(setup->hosts[i], setup->host) == 0 || is_member(setup, setup->hosts[i])) continue;
    fprintf(stderr, "%s  sudo coracle setup --invite | ssh root@%.*s coracle setup --join -\n", heading,
            (int)strcspn(host, "]"), host);
    heading = "";
  }
}

static bool run(struct setup *setup) {
  if (sodium_init() < 0) return setup_fail("cannot initialize libsodium");
  if (!read_host_state(setup)) return false;
  if (setup->options.invite) return join_file_print(setup);
  if (!plan(setup)) {
    fputs("Nothing was changed.\n", stderr);
    return false;
  }
  if (setup->options.dry_run) {
    if (setup->has_unfit_data) printf("Would move %s aside\n", setup->data_dir);
    setup_files_show(setup);
    return true;
  }
  setup_files_remove_unfinished(setup);
  if (!apply(setup)) return false;
  claim_end(setup);
  if (!systemd_run(setup, "enable --now coracle")) return false;
  if (setup->has_systemd) {
    const bool is_ready = nodes_await_own(setup);
    if ((setup->options.join != NULL && !nodes_check_leader(setup)) || !is_ready) return false;
  }
  print_next_steps(setup);
  return true;
}

int setup_command(int argc, char **argv) {
  struct setup_options options = {0};
  const int status = options_read(&COMMAND, argc, argv, &options);
  if (status != OPTIONS_GO_ON) return status;
  /* Requests must prove the secret. A token in the environment may be for another cluster. */
  unsetenv("CORACLE_TOKEN");
  unsetenv("CORACLE_TOKEN_FILE");
  umask(022); /* the service must be able to enter a new SETUP_FOLDER */
  struct setup *setup = memory_zalloc(sizeof *setup);
  setup->options = options;
  bool is_done = run(setup);
  if (fflush(stdout) != 0 || ferror(stdout)) is_done = setup_fail("cannot write to standard output");
  claim_end(setup);
  setup_files_close(setup);
  cluster_view_close(&setup->cluster);
  cluster_view_close(&setup->contact_view);
  free(setup);
  return is_done ? 0 : 1;
}
