/* Looks at the cluster's nodes and at this host's data, creates a cluster, and waits for this host's node. */
#include "cmd/setup/setup.h"

#include "cmd/commands.h"
#include "cmd/doctor/doctor.h"
#include "cmd/recover.h"
#include "disk/disk.h"
#include "terminal/clock.h"

#include <errno.h>
#include <glob.h>
#include <grp.h>
#include <inttypes.h>
#include <jansson.h>
#include <sodium.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define OPEN_PORTS "UDP 8000 and TCP 8001 must be open between all hosts, in both directions"
#define NEW_MEMBER "'coracle setup --join FILE --set-aside --host NAME', with the copy's own name"

enum {
  FD_PATH_MAX = 32,
  ID_TEXT_BYTES = 17,
  NOTICE_MS = 5000, /* for a cluster to notice that a node has stopped, or that another one leads */
};

static const struct client_options own_node = {.node = "127.0.0.1" HTTP_PORT, .secret_file = SETUP_SECRET};

/* ---- The other hosts ---- */

/* Gives a planned file a path without writing it to a disk. Returns its descriptor, or -1. */
static int open_planned(const struct setup_file *file, char path[FD_PATH_MAX]) {
  const int fd = memfd_create("coracle", MFD_CLOEXEC);
  snprintf(path, FD_PATH_MAX, "/proc/self/fd/%d", fd);
  if (fd >= 0 && fchmod(fd, 0600) == 0 && files_write_all(fd, file->planned.data, file->planned.n) == 0 &&
      access(path, R_OK) == 0)
    return fd;
  setup_fail("cannot keep a file in memory (%s): check that /proc is mounted", strerror(errno));
  if (fd >= 0) close(fd);
  return -1;
}

/* Fetches a node's own view. The caller closes it. */
static bool ask_node(const struct client_options *options, struct cluster_view *view) {
  const struct http_client_call call = {
      .method = "GET", .url = "/v1/cluster", .timeout_ms = clock_stretch_ms(SETUP_PROBE_MS)};
  struct client client;
  client_open(&client, "setup", options);
  cluster_view_close(view);
  const bool is_answered =
      client_send(&client, call) && cluster_view_parse(view, slice_of_bytes(&client.reply.body)) == 0;
  client_close(&client);
  return is_answered;
}

/* Fetches the view of the node at that host, with the keys that this host has now. The caller closes it. */
static bool ask_node_at(const char *host, struct cluster_view *view) {
  char node[HTTP_NODE_MAX];
  snprintf(node, sizeof node, "https://%s" HTTP_PORT, host);
  return ask_node(&(struct client_options){.node = node, .secret_file = SETUP_SECRET}, view);
}

/* Fetches the view of the node at that host, unless that is this host's node. The caller closes the view.
 *
 * Behind NAT, a foreign address may lead back to this host, and a copy has the ids of its original. So the
 * uptime tells the two processes apart. */
static bool ask_other_node(const struct setup *setup, const char *host, struct cluster_view *view) {
  struct cluster_view before = {0}, after = {0};
  /* A copy has the keys of its original, so the files of this host will do. */
  if (host_is_local(host) || !ask_node_at(host, view)) return false;
  if (!setup->is_running) return true;
  const bool has_before = ask_node(&own_node, &before), is_answered = ask_node_at(host, view);
  const bool is_own = has_before && ask_node(&own_node, &after) && strcmp(before.self, view->self) == 0 &&
                      before.uptime_ms.n <= view->uptime_ms.n && view->uptime_ms.n <= after.uptime_ms.n;
  cluster_view_close(&before);
  cluster_view_close(&after);
  return is_answered && !is_own;
}

static bool runs_node_of_id(const struct setup *setup, const char *host, const char *id) {
  struct cluster_view view = {0};
  const bool runs = ask_other_node(setup, host, &view) && strcmp(view.self, id) == 0;
  cluster_view_close(&view);
  return runs;
}

/* Returns another host whose node has that id, or NULL. A copy's settings name the host of its original.
 * Without --join only that host counts, so that a running copy does not keep the original from changing its
 * list. */
static const char *find_twin(struct setup *setup, const char *id, char previous[SETUP_VALUE_MAX]) {
  if (*hosts_previous(setup, previous) != '\0' && runs_node_of_id(setup, previous, id)) return previous;
  for (size_t i = 0; i < setup->hosts_n && setup->options.join != NULL; i++)
    if (strcmp(setup->hosts[i], previous) != 0 && runs_node_of_id(setup, setup->hosts[i], id))
      return setup->hosts[i];
  return NULL;
}

/* Fetches the leader's view through one host. Otherwise it appends a line to `problems`. */
static bool ask_host(const char *host, const struct client_options *options, struct cluster_view *view,
                     struct bytes *problems) {
  struct client client;
  client_open(&client, "setup", options);
  cluster_view_close(view);
  const bool is_answered = client_find_leader(&client, view);
  if (is_answered)
    bytes_printf(problems, "\n  %s knows no leader: see 'sudo coracle status' there", host);
  else if (strstr(client.error, options->ca) != NULL)
    bytes_printf(
        problems,
        "\n  %s has another certificate authority: the join file is from another cluster, or out of date",
        host);
  else if (client.reply.status == 401)
    bytes_printf(problems, "\n  %s has another secret: the join file is out of date, so make a new one",
                 host);
  else
    bytes_printf(problems, "\n  %s", client.error);
  client_close(&client);
  return is_answered && view->leader[0] != '\0';
}

/* Tells whether another host runs that member. After an earlier set-up, this host's own node may be it. */
static bool runs_elsewhere(const struct setup *setup, const struct cluster_member *member) {
  if (!setup->is_repeated) return member->contact == CLUSTER_CONTACT_UP;
  return runs_node_of_id(setup, setup->host, member->id);
}

static bool check_role(const struct setup *setup, const struct cluster_member *member) {
  return member->standby == setup->options.standby ||
         setup_fail("the cluster knows %s as a %s: %s --standby, or first type 'sudo coracle remove %s' "
                    "on another host",
                    member->name, cluster_text_role(member), member->standby ? "pass" : "leave out",
                    member->name);
}

bool nodes_check_name(struct setup *setup) {
  const struct cluster_view *view = &setup->cluster;
  const char *name = SETTING(&setup->files[FILE_SETTINGS].planned, "CORACLE_NAME");
  for (size_t i = 0; i < view->members_n; i++) {
    const struct cluster_member *member = &view->members[i];
    if (strcmp(member->name, name) != 0) continue;
    if (runs_elsewhere(setup, member))
      return setup_fail("the cluster already has a running node %s: stop that node to replace it, or give "
                        "this host's own name with --host",
                        name);
    return check_role(setup, member);
  }
  if (setup->options.standby || setup->options.host != NULL || hosts_have(setup, setup->host) ||
      view->members_n >= view->size.n || view->members_n >= setup->hosts_n)
    return true;
  return setup_fail("this host is called %s, but the cluster still waits for hosts of other names. Say which "
                    "of them this is with --host NAME, or add it anyway with --host %s",
                    setup->host, setup->host);
}

/* Fetches the leader's view through a host, and that host's own view, with the keys of the join file. The
 * two differ on a running copy of the leader, where the leader's name may lead to the copy. */
static bool ask_cluster(struct setup *setup, const char *host, struct bytes *problems) {
  char node[HTTP_NODE_MAX], ca[FD_PATH_MAX], secret[FD_PATH_MAX];
  snprintf(node, sizeof node, "https://%s" HTTP_PORT, host);
  const struct client_options options = {.node = node, .ca = ca, .secret_file = secret};
  const int ca_fd = open_planned(&setup->files[FILE_CA], ca);
  if (ca_fd < 0) return false;
  const int secret_fd = open_planned(&setup->files[FILE_SECRET], secret);
  const bool is_found = secret_fd >= 0 && ask_host(host, &options, &setup->cluster, problems) &&
                        ask_node(&options, &setup->contact_view);
  close(ca_fd);
  if (secret_fd >= 0) close(secret_fd);
  return is_found;
}

bool nodes_find_cluster(struct setup *setup) {
  struct bytes problems = {0};
  /* Names that may lead to this host come last, since a copy's node would answer for the cluster. */
  for (int round = 0; round < 2; round++)
    for (size_t i = 0; i < setup->hosts_n && setup->contact == NULL; i++) {
      const char *host = setup->hosts[i];
      const bool is_own = strcmp(host, setup->host) == 0;
      if (is_own && !setup->is_repeated) continue;
      const bool is_late =
          setup->is_repeated && (is_own || host_is_local(host) || host_is_only_loopback(host));
      if (is_late == (round == 1) && ask_cluster(setup, host, &problems)) setup->contact = host;
    }
  if (setup->contact == NULL)
    setup_fail("found no cluster that fits the join file:%s\nThe cluster must be running on another host, "
               "and " OPEN_PORTS ".",
               bytes_text(&problems));
  bytes_close(&problems);
  return setup->contact != NULL;
}

/* ---- This host's data ---- */

static bool summarize_data(const struct setup *setup, struct recovery *data) {
  const struct recovery_request request = {
      .until = UINT64_MAX, .in_use = setup->is_running, .uses_new_directory = true};
  uint8_t key[STORE_HASH_KEY_BYTES];
  struct disk_fault fault = {0};
  struct files files;
  randombytes_buf(key, sizeof key);
  int error = files_open(setup->data_dir, &files);
  if (error != 0) return setup_fail("cannot open %s: %s", setup->data_dir, strerror(-error));
  error = recovery_plan(&files, &request, key, data, &fault);
  files_close(&files);
  if (error == CORACLE_ENOTFOUND) *data = (struct recovery){0};
  return error == 0 || error == CORACLE_ENOTFOUND ||
         setup_fail("cannot tell whether %s has documents: %s", setup->data_dir, fault.text);
}

/* Lets --set-aside move a data directory with which the node cannot join. Returns false without that option.
 */
static bool sets_aside(struct setup *setup) {
  setup->has_unfit_data = setup->options.set_aside;
  return setup->has_unfit_data;
}

static bool keeps_member_name(struct setup *setup, const char *id) {
  const struct cluster_member *member = cluster_view_member(&setup->cluster, id);
  return member != NULL &&
         strcmp(member->name, SETTING(&setup->files[FILE_SETTINGS].planned, "CORACLE_NAME")) == 0;
}

/* Tells whether the node would elect itself, although the cluster has other voters. A sole voter logs each
 * promotion itself, so only an earlier copy of its directory can lack one. */
static bool would_lead_alone(const struct setup *setup, const struct recovery *data, const char *id) {
  const struct coracle_raft_member *own = coracle_raft_configuration_find(&data->configuration, data->id);
  const struct cluster_member *member = cluster_view_member(&setup->contact_view, id);
  size_t voters_n = 0;
  for (size_t i = 0; i < data->configuration.members_n; i++) voters_n += data->configuration.members[i].voter;
  return own != NULL && own->voter && voters_n == 1 &&
         setup->contact_view.voters_n > (member != NULL && member->votes ? 1 : 0);
}

static bool is_in_contact(const struct cluster_view *view, const char *id) {
  const struct cluster_member *member = cluster_view_member(view, id);
  return strcmp(view->leader, id) == 0 || (member != NULL && member->contact == CLUSTER_CONTACT_UP);
}

/* Tells whether the cluster keeps hearing from that id. This host's node may have stopped a moment ago. */
static bool stays_in_contact(struct setup *setup, const char *id) {
  const uint64_t deadline_ms =
      clock_now_ms() + smaller_of(setup->options.timeout_ms, (uint64_t)clock_stretch_ms(NOTICE_MS));
  struct bytes problems = {0};
  while (is_in_contact(&setup->cluster, id) && clock_now_ms() < deadline_ms) {
    clock_pause_ms(SETUP_POLL_MS);
    ask_cluster(setup, setup->contact, &problems);
  }
  bytes_close(&problems);
  return is_in_contact(&setup->cluster, id);
}

/* Checks a data directory of the cluster that this host joins, if no other host has answered with its id. */
static bool check_membership(struct setup *setup, const char *id) {
  const bool is_member = cluster_view_member(&setup->cluster, id) != NULL;
  const bool wants_new_member = is_member && setup->options.set_aside && !keeps_member_name(setup, id);
  struct recovery data = {0};
  if (!setup->is_running && wants_new_member) return sets_aside(setup);
  if (!setup->is_running && stays_in_contact(setup, id))
    return setup_fail("this host's node is stopped, but the cluster hears from a node with its id, so this "
                      "host is a copy. Correct its /etc/hosts, and make it a new member: " NEW_MEMBER);
  if (setup->cluster.leader == NULL)
    return setup_fail("%s no longer answers: repeat this command", setup->contact);
  if (!summarize_data(setup, &data)) return false;
  if (would_lead_alone(setup, &data, id))
    return sets_aside(setup) ||
           setup_fail("%s is a copy from the time when the cluster had one voter, and its node would lead a "
                      "second cluster. Stop the node now. Then make it a new member: " NEW_MEMBER,
                      setup->data_dir);

  const struct cluster_member *member = cluster_view_member(&setup->cluster, id);
  if (member != NULL)
    return check_role(setup, member) &&
           (!wants_new_member || /* the cluster may need the running node for its majority */
            setup_fail("this host runs the member %s. To make it a new member, stop the node first. To "
                       "rename the member, leave out --set-aside",
                       member->name));
  if (!cluster_view_is_leaders(&setup->cluster)) return true; /* a follower's list may be out of date */
  /* A node that its own log does not name yet is still joining. */
  return coracle_raft_configuration_find(&data.configuration, data.id) == NULL || sets_aside(setup) ||
         setup_fail("%s belongs to a member that the cluster has removed. Pass --set-aside, which moves that "
                    "directory away and joins as a new member",
                    setup->data_dir);
}

bool nodes_check_data(struct setup *setup) {
  const bool joins = setup->options.join != NULL;
  const char *path = setup->data_dir;
  struct data_dir_owner owner = {0};
  struct recovery data = {0};
  char cluster[CLUSTER_ID_TEXT_BYTES], id[ID_TEXT_BYTES], previous[SETUP_VALUE_MAX];
  const bool exists = access(path, F_OK) == 0;
  if (exists && data_dir_owner(path, &owner) != 0)
    return setup_fail("cannot read the data directory %s", path);
  setup->is_running = owner.in_use;
  snprintf(id, sizeof id, "%016" PRIx64, owner.id);
  const bool is_of_cluster =
      joins && strcmp(cluster_id_to_hex(owner.cluster, cluster), setup->cluster.cluster_id) == 0;
  const char *twin =
      is_of_cluster || (setup->is_repeated && owner.id != 0) ? find_twin(setup, id, previous) : NULL;
  /* The host that keeps the member's name may be the original, so its data is never moved. */
  if (twin != NULL)
    return (!keeps_member_name(setup, id) && sets_aside(setup)) ||
           setup_fail("%s answers with the id of this host's node, so one of the two hosts is a copy of the "
                      "other. On the copy, stop the node now. Then make it a new member: " NEW_MEMBER,
                      twin);
  if (is_of_cluster) return check_membership(setup, id);

  if (!joins && setup->is_repeated) {
    if (cluster_id_is_none(owner.cluster))
      return setup_fail("this host was set up before, but %s has no data. Use --join to return to its "
                        "cluster. To create a new cluster, first delete %s",
                        path, setup->files[FILE_SETTINGS].path);
    if (!setting_is_on(&setup->files[FILE_SETTINGS].found, "CORACLE_STANDBY")) return true;
    if (!summarize_data(setup, &data)) return false;
    return data.configuration.members_n == 1 ||
           setup_fail("this host is a standby. If its voters are lost, first make it the cluster with "
                      "'coracle recover'");
  }

  if (exists && !summarize_data(setup, &data)) return false;
  /* A recovered node needs its old secret to fence the old cluster. */
  struct setup_file *secret = &setup->files[FILE_SECRET];
  if (!joins && !cluster_id_is_none(data.fence.predecessor.cluster) && secret->found.n > 0) {
    secret->planned.n = 0;
    bytes_append_slice(&secret->planned, slice_of_bytes(&secret->found));
  }
  const bool is_alone = data.configuration.members_n <= 1;
  if (is_alone && data.revision == 0 && data.documents == 0 && data.rights.anyone == NULL) {
    setup->has_unused_cluster = !cluster_id_is_none(owner.cluster);
    return true;
  }
  if (joins)
    return sets_aside(setup) ||
           setup_fail("%s holds the data of another cluster (documents: %s). Check that this is the right "
                      "join file. If it "
                      "is, pass --set-aside, which moves that directory away and deletes nothing",
                      path, GROUPED(data.documents));
  if (!is_alone)
    return setup_fail("%s belongs to a cluster of %u nodes that was set up by hand, and that needs no "
                      "'coracle setup'. For a new cluster, stop the node and move that directory away",
                      path, (unsigned)data.configuration.members_n);
  if (data.documents == 0 || setup->options.keep_data) return true;
  return setup_fail("this host's node has data (documents: %s). Pass --keep-data to begin the cluster with "
                    "it; its clients then need tokens. Or stop the node, and move %s away",
                    GROUPED(data.documents), path);
}

bool nodes_check_jump(const struct setup *setup) {
  struct recovery data = {0};
  if (setup->has_unused_cluster || access(setup->data_dir, F_OK) != 0) return true;
  if (!summarize_data(setup, &data)) return false;

  /* The directory has no cluster, or an earlier run has made the jump. */
  if (data.last_index == 0 || data.last_index >= RECOVERY_MARGIN) return true;
  return setup_fail(
      "--replaces-lost-cluster needs a new cluster, but %s has one that is in use. To begin again, "
      "stop all its nodes, and move that directory and %s away on each host",
      setup->data_dir, setup->files[FILE_SETTINGS].path);
}

bool nodes_check_instances(const struct setup *setup) {
  glob_t found;
  if (setup->is_repeated || glob("/var/lib/coracle/*", 0, NULL, &found) != 0) return true;
  struct stat own = {0}, other;
  bool is_alone = true;
  stat(setup->data_dir, &own);
  for (size_t i = 0; i < found.gl_pathc && is_alone; i++) {
    const char *path = found.gl_pathv[i];
    struct data_dir_owner owner;
    if (stat(path, &other) != 0 || (other.st_dev == own.st_dev && other.st_ino == own.st_ino)) continue;
    if (data_dir_owner(path, &owner) == 0 && owner.in_use)
      is_alone = setup_fail("a second node runs on this host, in %s, and may need the present " SETUP_SECRET
                            ": stop that node, or set this host up by hand",
                            path);
  }
  globfree(&found);
  return is_alone;
}

/* ---- A new cluster ---- */

/* Starts a node that only this host can reach, as the service's user. */
static pid_t start_private_node(const struct setup *setup) {
  const pid_t pid = fork();
  if (pid != 0) return pid;
  if (initgroups("coracle", setup->group) != 0 || setgid(setup->group) != 0 || setuid(setup->user) != 0) {
    setup_fail("cannot become the user coracle: %s", strerror(errno));
    _exit(1);
  }
  prctl(PR_SET_PDEATHSIG, SIGTERM);
  clearenv();
  /* With the default limits of the history, the node might delete a part of it. */
  static const char *const kept[] = {"CORACLE_NAME",          "CORACLE_DATA_DIR", "CORACLE_SECRET_FILE",
                                     "CORACLE_CLOSED",        "CORACLE_HISTORY",  "CORACLE_HISTORY_BYTES",
                                     "CORACLE_MAX_DATA_BYTES"};
  struct bytes settings = setup->files[FILE_SETTINGS].planned;
  for (size_t i = 0; i < sizeof kept / sizeof *kept; i++) {
    const char *value = SETTING(&settings, kept[i]);
    if (value[0] != '\0') setenv(kept[i], value, 1);
  }
  setenv("CORACLE_HTTP", own_node.node, 1);
  setenv("CORACLE_EXPECT", "1", 1);
  setenv("CORACLE_LOG_LEVEL", "error", 1);
  if (setup->options.replaces_lost_cluster) setenv("CORACLE_REPLACES_LOST_CLUSTER", "1", 1);
  _exit(serve_command(1, (char *[]){(char[]){"serve"}, NULL}));
}

static bool add_first_token(struct client *client) {
  if (!client_request(client, "POST", "/v1/tokens", "{\"name\":\"admin\",\"may\":\"manage\"}")) {
    if (!reply_has_error_code(&client->reply, "token_exists")) return false;
    fputs("The token admin exists already. If you have lost it, type: sudo coracle token renew admin\n",
          stderr);
    return true;
  }
  json_t *added = json_loadb((const char *)client->reply.body.data, client->reply.body.n, 0, NULL);
  const char *token = string_field(added, "token");
  const bool has_token = token[0] != '\0';
  if (has_token) {
    fputs("Created the token admin, which may do everything. It is printed only once.\n", stderr);
    puts(token);
  }
  json_decref(added);
  return has_token ? client_flush_stdout(client) : client_fail_on_response(client);
}

bool nodes_create_cluster(const struct setup *setup) {
  const pid_t node = start_private_node(setup);
  if (node < 0) return setup_fail("cannot start a node: %s", strerror(errno));
  const uint64_t deadline_ms = clock_now_ms() + setup->options.timeout_ms;
  struct client client;
  bool is_closed = false, has_ended = false;
  client_open(&client, "setup", &own_node);
  while (!is_closed && !has_ended && clock_now_ms() < deadline_ms) {
    clock_pause_ms(SETUP_POLL_MS);
    /* Another node may have the port. The new one locks its directory only after it has bound the port. */
    struct data_dir_owner owner;
    is_closed = data_dir_owner(setup->data_dir, &owner) == 0 && owner.in_use &&
                client_request(&client, "PUT", "/v1/tokens/anyone", "{\"may\":\"nothing\"}");
    has_ended = waitpid(node, NULL, WNOHANG) == node;
  }
  const bool is_created = is_closed && add_first_token(&client);
  if (!is_created)
    setup_fail(
        "cannot create the cluster: %s. The service is stopped; correct the cause, and repeat this command",
        has_ended ? "the node did not start" : client.error);
  client_close(&client);
  if (!has_ended && kill(node, SIGTERM) == 0) waitpid(node, NULL, 0);
  return is_created;
}

/* ---- The running node ---- */

/* Tells whether this host's node is ready, and has the vote that it can get. Otherwise client->error says
 * why. */
static bool is_settled(struct setup *setup, struct client *client) {
  struct cluster_view own = {0}, view = {0};
  client_next_node(client);             /* back from the leader */
  client->credentials.is_needed = true; /* without credentials, /readyz gives no reason */
  bool is_ready = client_request(client, "GET", "/readyz", NULL) &&
                  client_request_cluster_view(client, "GET", "/v1/cluster", NULL, &own) &&
                  client_find_leader(client, &view); /* only the leader knows the cluster's size */
  if (!is_ready) goto done;

  const struct cluster_member *self = cluster_view_member(&view, own.self);
  size_t candidates = 0;
  for (size_t i = 0; i < view.members_n; i++) candidates += !view.members[i].standby;
  const bool has_vacancy = view.voters_n < view.size.n && candidates >= view.size.n;
  if (self == NULL ||
      (setup->options.join != NULL && strcmp(view.cluster_id, setup->cluster.cluster_id) != 0))
    is_ready = client_fail(client, "It has not met the cluster's leader.");
  else if (has_vacancy && !self->votes && !self->standby)
    is_ready = cluster_view_is_leaders(&view)
                   ? client_fail(client, "It has no vote yet; 'sudo coracle members' says why.")
                   : client_fail(client, "This host cannot reach the leader at %s; check /etc/hosts.",
                                 view.leader_url);
  else
    fprintf(stderr, "The node runs at https://%s" HTTP_PORT ", as %s. The cluster has %zu of %d voters.\n",
            setup->host, cluster_text_role(self), view.voters_n, (int)view.size.n);
  if (is_ready && setup->options.join == NULL) {
    setup->cluster = view;
    view = (struct cluster_view){0};
  }
done:
  cluster_view_close(&own);
  cluster_view_close(&view);
  return is_ready;
}

/* /readyz has no code for this reason. */
static bool is_removed(const struct client *client) {
  return strstr(client->error, "this node was removed") != NULL;
}

bool nodes_await_own(struct setup *setup) {
  const uint64_t deadline_ms = clock_now_ms() + setup->options.timeout_ms;
  struct client client;
  bool is_ready;
  client_open(&client, "setup", &own_node);
  while (!(is_ready = is_settled(setup, &client)) && !is_removed(&client) && clock_now_ms() < deadline_ms)
    clock_pause_ms(SETUP_POLL_MS);
  if (!is_ready && is_removed(&client))
    setup_fail("the cluster has removed this host's node. To join as a new member, use 'coracle setup --join "
               "FILE --set-aside'");
  else if (!is_ready)
    setup_fail(
        "the node is not ready yet: %s\n" OPEN_PORTS
        ". The node keeps trying: see 'journalctl -u coracle', or repeat this command to wait again.%s",
        client.error, host_is_only_loopback(setup->host) ? "\n" NAT_REMEDY : "");
  client_close(&client);
  return is_ready;
}

static bool has_other_leader(const struct setup *setup) {
  struct cluster_view own = {0}, other = {0};
  bool differs = ask_node(&own_node, &own) && own.leader[0] != '\0' && ask_node_at(setup->contact, &other);
  if (differs && other.leader[0] == '\0') /* a copy that leads alone can shut the real leader out */
    differs = own.voters_n == 1 && other.voters_n > 1;
  else if (differs) /* a copy of the leader has its id, so the term counts too */
    differs = strcmp(own.leader, other.leader) != 0 || own.term.n != other.term.n;
  cluster_view_close(&own);
  cluster_view_close(&other);
  return differs;
}

bool nodes_check_leader(const struct setup *setup) {
  const uint64_t deadline_ms = clock_now_ms() + (uint64_t)clock_stretch_ms(NOTICE_MS);
  while (has_other_leader(setup)) {
    if (clock_now_ms() >= deadline_ms)
      return systemd_run(setup, "disable --now coracle") &&
             setup_fail("this host's node had another leader than %s, so it was stopped. If this host is a "
                        "copy, make it a new member: " NEW_MEMBER,
                        setup->contact);
    clock_pause_ms(SETUP_POLL_MS);
  }
  return true;
}
