#include "cmd/local_node.h"

#include "base/memory.h"
#include "base/shell_word.h"
#include "client/default_node.h"
#include "csv/csv.h"
#include "join/join.h"
#include "net/net.h"
#include "terminal/clock.h"
#include "terminal/terminal.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

/* ---- Finding the data directory ---- */

#define SERVICE_FOLDER "/var/lib/coracle" /* where the package's services keep their data directories */

enum { ASK_MS = 2000 };

struct search {
  const uint8_t *cluster; /* the wanted one, or NULL */
  const char *folder;     /* that is being listed */
  struct local_node *best;
  bool is_unclear;         /* a directory of another cluster is as good as the best */
  struct bytes paths;      /* of all that were found, for a message */
  struct bytes unreadable; /* a directory that a node has named, and that this user may not read */
  bool knows_members;
};

static void consider_directory(struct search *search, const char *path) {
  struct local_node *best = search->best;
  struct data_dir_owner owner;
  if (data_dir_owner(path, &owner) != 0 || cluster_id_is_none(owner.cluster) ||
      (search->cluster != NULL && memcmp(owner.cluster, search->cluster, CLUSTER_ID_BYTES) != 0))
    return;
  bytes_append_string(&search->paths, search->paths.n > 0 ? ", " : "");
  printable_append(&search->paths, path);

  /* The directory of a running node has the newest history, so it wins. Among equals the least path wins, so
   * that the order of a folder does not matter. Equals of different clusters leave the choice to the user. */
  const bool is_better = best->path == NULL || owner.in_use > best->owner.in_use;
  const bool is_as_good = !is_better && owner.in_use == best->owner.in_use;
  if (is_better) search->is_unclear = false;
  if (is_as_good && memcmp(owner.cluster, best->owner.cluster, CLUSTER_ID_BYTES) != 0)
    search->is_unclear = true;
  if (is_better || (is_as_good && strcmp(path, best->path) < 0)) {
    free(best->path);
    best->path = memory_strndup(path, strlen(path));
    best->owner = owner;
  }
}

static int consider_entry(void *argument, const char *name) {
  struct search *search = argument;
  struct bytes path = {0};
  bytes_printf(&path, "%s/%s", search->folder, name);
  consider_directory(search, bytes_text(&path));
  bytes_close(&path);
  return 0;
}

/* Returns 0 or a negative errno value. */
static int search_folder(struct search *search, const char *folder) {
  struct files files;
  int error = files_open(folder, &files);
  if (error != 0) return error;
  search->folder = folder;
  error = files.list(files.context, "", consider_entry, search);
  files_close(&files);
  return error;
}

static bool has_running_node(const struct search *search) {
  return search->best->path != NULL && search->best->owner.in_use;
}

static bool read_view(struct client *client, struct cluster_view *view) {
  const struct http_client_call call = {
      .method = "GET", .url = "/v1/cluster", .timeout_ms = clock_stretch_ms(ASK_MS)};
  cluster_view_close(view);
  return client_send(client, call) && cluster_view_parse(view, slice_of_bytes(&client->reply.body)) == 0;
}

/* Asks one node for its data directory. The path counts only if this host has a directory of the cluster
 * there. */
static enum node_attempt ask_node(struct client *client, void *argument) {
  struct search *search = argument;
  struct cluster_view view = {0};
  bool has_view = read_view(client, &view);

  /* Where anyone may only read, the node answers without asking for the secret, and hides the path. */
  if (has_view && view.data_dir[0] == '\0' && client->credentials.keys_n > 0) {
    client->credentials.is_needed = true;
    has_view = read_view(client, &view);
  }

  if (has_view) {
    consider_directory(search, view.data_dir);
    if (search->unreadable.n == 0 && access(view.data_dir, R_OK | X_OK) != 0 && errno == EACCES)
      printable_append(&search->unreadable, view.data_dir);
    /* The first node may be on another host, so the others come next. */
    if (!search->knows_members) client_use_members(client, &view);
    search->knows_members = true;
  }
  cluster_view_close(&view);
  return has_running_node(search) ? NODE_DONE : NODE_UNAVAILABLE;
}

/* The search has a client of its own, so that the caller's stays at its node. */
static void ask_nodes(struct search *search, const struct client *callers) {
  struct client client;
  client_open(&client, callers->command, callers->options);
  client_try_each_node(&client, ask_node, search);
  client_close(&client);
}

static int find_directory(struct local_node *node, const struct client *client, const uint8_t *cluster,
                          struct disk_fault *fault) {
  /* The default folders come first. A node with its own --data-dir is not there, so the nodes are asked next.
   */
  struct search search = {.cluster = cluster, .best = node};
  char *own_folder = files_default_path("XDG_DATA_HOME", "/.local/share", "");
  if (own_folder != NULL) search_folder(&search, own_folder);
  const bool needs_root = search_folder(&search, SERVICE_FOLDER) == -EACCES;
  if (!has_running_node(&search)) ask_nodes(&search, client);

  /* The wrong user is a likely cause of a failure: sudo has another home, and a service's folder needs root.
   */
  const char *remedy = "run this on a node's host";
  if (getenv("SUDO_USER") != NULL)
    remedy = "if you started the nodes yourself, run this without sudo. Otherwise run it on a node's host";
  else if (needs_root)
    remedy = "run this on a node's host with sudo";
  if (node->path == NULL && search.unreadable.n > 0)
    disk_fault_set(fault, "this user may not read the node's data directory %s: run this with sudo",
                   bytes_text(&search.unreadable));
  else if (node->path == NULL)
    disk_fault_set(fault,
                   "found no data directory%s in %s%s" SERVICE_FOLDER "%s, and no node has named one on this "
                   "host: %s, or pass --data-dir",
                   cluster != NULL ? " of this cluster" : "", own_folder != NULL ? own_folder : "",
                   own_folder != NULL ? " or " : "", needs_root ? ", which this user may not read" : "",
                   remedy);
  else if (search.is_unclear)
    disk_fault_set(fault,
                   "this host has data directories of several clusters: pass --data-dir with one of %s",
                   bytes_text(&search.paths));
  free(own_folder);
  bytes_close(&search.paths);
  bytes_close(&search.unreadable);
  return node->path == NULL || search.is_unclear ? CORACLE_ENOTFOUND : 0;
}

bool local_node_ask_cluster(struct client *client, uint8_t cluster[CLUSTER_ID_BYTES]) {
  struct cluster_view view = {0};
  size_t n = 0;
  if (client_ask_briefly(client, "/v1/cluster", clock_stretch_ms(ASK_MS)) &&
      cluster_view_parse(&view, slice_of_bytes(&client->reply.body)) == 0 &&
      sodium_hex2bin(cluster, CLUSTER_ID_BYTES, view.cluster_id, strlen(view.cluster_id), NULL, &n, NULL) !=
          0)
    n = 0;
  cluster_view_close(&view);
  return n == CLUSTER_ID_BYTES;
}

static int check_directory(struct local_node *node, const uint8_t *cluster, struct disk_fault *fault) {
  char found[CLUSTER_ID_TEXT_BYTES], wanted[CLUSTER_ID_TEXT_BYTES];
  if (data_dir_look(node->path, &node->owner.in_use, fault->text, sizeof fault->text) != 0)
    return CORACLE_EIO;
  if (data_dir_owner(node->path, &node->owner) != 0 || node->owner.id == 0)
    disk_fault_set(
        fault,
        "%s is not a data directory that this user can read. A node with --storage memory keeps no history",
        node->path);
  else if (cluster_id_is_none(node->owner.cluster))
    disk_fault_set(fault, "the node of %s belongs to no cluster, so it has no documents", node->path);
  else if (cluster != NULL && memcmp(node->owner.cluster, cluster, CLUSTER_ID_BYTES) != 0)
    disk_fault_set(fault,
                   "%s belongs to cluster %s, but the node that was asked belongs to cluster %s: check "
                   "--data-dir and --node",
                   node->path, cluster_id_to_hex(node->owner.cluster, found),
                   cluster_id_to_hex(cluster, wanted));
  else
    return 0;
  return CORACLE_ENOTFOUND;
}

/* ---- Opening it ---- */

/* Lets a node on this host go first for the processor and the disk. If memory runs out after all, the kernel
 * ends this process and not the node. A sandbox may forbid each of these calls, and the command works without
 * them. */
static void lower_priority(void) {
  enum { NICENESS = 10, IOPRIO_OF_PROCESS = 1, IOPRIO_LOWEST_BEST_EFFORT = 2 << 13 | 7 }; /* ioprio_set(2) */
  if (getpriority(PRIO_PROCESS, 0) < NICENESS) setpriority(PRIO_PROCESS, 0, NICENESS);
  syscall(SYS_ioprio_set, IOPRIO_OF_PROCESS, 0, IOPRIO_LOWEST_BEST_EFFORT);
  const int score = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
  if (score < 0) return;
  files_write_all(score, "1000", strlen("1000"));
  close(score);
}

uint64_t local_node_cluster_created_ms(const char *path) {
  struct data_dir_owner owner;
  if (data_dir_owner(path, &owner) != 0) return 0;
  /* The first release made random ids, whose times nearly all lie in the future. */
  const uint64_t created_ms = cluster_id_created_ms(owner.cluster);
  return created_ms <= clock_wall_ms() ? created_ms : 0;
}

int local_node_open(struct local_node *node, const struct local_node_options *options,
                    const struct client *client, const uint8_t *cluster, struct disk_fault *fault) {
  *node = (struct local_node){0};
  if (sodium_init() < 0) {
    disk_fault_set(fault, "cannot initialize libsodium");
    return CORACLE_EIO;
  }
  memory_detect_limits();
  lower_priority();

  if (options->data_dir != NULL) node->path = memory_strndup(options->data_dir, strlen(options->data_dir));
  int error = node->path != NULL ? check_directory(node, cluster, fault)
                                 : find_directory(node, client, cluster, fault);
  if (error != 0) goto free_path;
  error = files_open(node->path, &node->files);
  if (error != 0) {
    disk_fault_set(fault, "cannot open %s: %s", node->path, strerror(-error));
    error = CORACLE_EIO;
    goto free_path;
  }
  struct past_options past_options = {.memory_bytes = options->memory_mib != 0 ? options->memory_mib << 20
                                                                               : memory_left_bytes() / 2,
                                      .in_use = node->owner.in_use,
                                      .opened_ms = clock_wall_ms(),
                                      .created_ms = local_node_cluster_created_ms(node->path)};
  randombytes_buf(past_options.key, sizeof past_options.key);
  error = past_open(&node->files, &past_options, &node->past, fault);
  if (error == 0) return 0;
  files_close(&node->files);
free_path:
  free(node->path);
  *node = (struct local_node){0};
  return error;
}

void local_node_close(struct local_node *node) {
  if (node->path == NULL) return;
  past_free(node->past);
  files_close(&node->files);
  free(node->path);
  *node = (struct local_node){0};
}

int local_node_find_revision(struct past *past, const struct moment *moment,
                             const struct past_subject *subject, uint64_t *revision,
                             struct disk_fault *fault) {
  enum { WAIT_MS = 5000, PAUSE_MS = 100 };
  const uint64_t until_ms = clock_now_ms() + (uint64_t)clock_stretch_ms(WAIT_MS);
  for (;; clock_pause_ms(PAUSE_MS)) {
    const int error = past_find_revision(past, moment, subject, revision, fault);
    if (error != CORACLE_EBUSY || clock_now_ms() >= until_ms) return error;
  }
}

/* ---- The command line ---- */

/* A node takes plain HTTP over the loopback, also if it has a certificate. */
static void append_address(const struct join_member *member, struct bytes *out) {
  char text[ADDRESS_TEXT_MAX];
  const bool is_local = address_is_loopback(&member->http);
  bytes_printf(out, "%s%s", out->n > 0 ? "," : "", member->host.has_tls && !is_local ? "https://" : "");
  if (member->host.name[0] != '\0' && !is_local)
    bytes_printf(out, "%s:%u", member->host.name, (unsigned)member->host.port);
  else
    bytes_append_string(out, address_format(&member->http, text));
}

void local_node_append_place(const struct local_node *node, const struct local_node_options *options,
                             const struct client_options *client, struct bytes *out) {
  struct coracle_raft_configuration members;
  struct bytes nodes = {0};
  past_read_members(node->past, &members);
  /* If the directory's own node is not running, any voter may be. */
  for (uint32_t i = 0; i < members.members_n; i++) {
    const struct coracle_raft_member *member = &members.members[i];
    struct join_member info;
    if ((node->owner.in_use ? member->id == node->owner.id : member->voter) &&
        join_member_decode(member, &info) == 0)
      append_address(&info, &nodes);
  }
  if (nodes.n > 0 && !slice_is(slice_of_bytes(&nodes), DEFAULT_NODE))
    shell_option_append(out, "node", bytes_text(&nodes));
  bytes_close(&nodes);

  shell_option_append(out, "ca", client->ca);
  shell_option_append(out, "secret-file", client->secret_file);
  shell_option_append(out, "data-dir", options->data_dir);
}

const char *local_node_refuse_moment(const void *field) {
  static struct disk_fault fault;
  struct moment moment;
  return moment_parse(*(const char *const *)field, clock_wall_ms(), &moment, &fault) != 0 ? fault.text : NULL;
}

bool local_node_read_subject(const struct option_arguments *arguments, struct past_subject *subject,
                             struct bytes *why) {
  if (arguments->n == 0) {
    bytes_append_string(why, "name a collection, and optionally the id of a document");
    return false;
  }
  *subject = (struct past_subject){.collection = slice_of(arguments->at[0]),
                                   .id = slice_of(arguments->n > 1 ? arguments->at[1] : "")};
  const bool has_collection = collection_name_is_valid(subject->collection);
  if (has_collection && (arguments->n == 1 || document_id_is_valid(subject->id))) return true;
  options_show(arguments->at[has_collection], why);
  if (has_collection)
    bytes_printf(why, " is not an id: an id has up to %d bytes of UTF-8 without control characters",
                 DOCUMENT_ID_BYTES_MAX);
  else
    bytes_printf(why, " is not a collection's name: a name has up to %d letters, digits, '-', '_' and '.'",
                 COLLECTION_BYTES_MAX);
  return false;
}
