/* Chooses the node's data directory, and reads it at the start.
 *
 * A node that was not told its directory chooses among those that nodes have left in one place, each named
 * after its node:
 *
 * 1. The folder of its own name, HOSTNAME-PORT.
 * 2. If that has no data, or is in use: a folder with data of the same cluster. The hostname may differ. The
 *    port may differ too, if the user gave none and the node took a free one, and the former node did the
 *    same.
 * 3. Otherwise a new one.
 *
 * Nodes with one election address are one cluster: the cluster of the nodes that run there, or that ran there
 * last. In a cluster a member that returns is known by its id, whatever its name and port, so two nodes may
 * come back in each other's place. Nodes that start together choose one after the other. */
#include "net/internal.h"

#include "base/array.h"
#include "disk/files.h"
#include "disk/scrub.h"
#include "node/bulk_change.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/utsname.h>
#include <unistd.h>

enum {
  NAMES_TOLD_MAX = 3, /* of folders, in one line */
  TRIES_MAX = 500,    /* to get a folder that another process took a moment ago, or is about to release */
  TRY_AGAIN_MS = 10,
  PROGRESS_MS = 1000,      /* between two lines about a long recovery */
  START_SECONDS_MORE = 60, /* asked of the service manager with each of them */
  PROGRESS_TEXT_BYTES = 80,
  SNAPSHOT_TEXT_BYTES = 80,
};

void home_default_name(uint16_t http_port, char name[NODE_NAME_BYTES_MAX + 1]) {
  enum { HOST_BYTES_MAX = NODE_NAME_BYTES_MAX - (int)(sizeof "-65535" - 1) };
  struct utsname system;
  const char *host = uname(&system) == 0 && system.nodename[0] != '\0' ? system.nodename : "node";
  snprintf(name, NODE_NAME_BYTES_MAX + 1, "%.*s-%u", HOST_BYTES_MAX, host, (unsigned)http_port);
  for (char *at = name; *at != '\0'; at++)
    if (!isalnum((unsigned char)*at) && strchr("-_.", *at) == NULL) *at = '-';
}

/* ---- Choosing a folder ---- */

static bool has_same_cluster(const struct folder *a, const struct folder *b) {
  return memcmp(a->cluster, b->cluster, sizeof a->cluster) == 0;
}

static const struct folder *find_folder(const struct folder *all, size_t n, const char *name) {
  for (size_t i = 0; i < n; i++)
    if (strcmp(all[i].name, name) == 0) return &all[i];
  return NULL;
}

/* Returns the port in HOSTNAME-PORT, as home_default_name() writes it; 0 for any other name. */
static uint64_t port_of(const char *name) {
  const char *dash = strrchr(name, '-');
  uint64_t port;
  if (dash == NULL || dash == name || dash[1] == '0' || !slice_to_u64(slice_of(dash + 1), &port)) return 0;
  return port <= UINT16_MAX ? port : 0;
}

/* Whether the folder is of the cluster that runs at the node's election address or, if none runs there, of
 * the cluster that ran there last. */
static bool fits(const struct folder *all, size_t n, const struct folders_wish *wish,
                 const struct folder *folder) {
  bool is_alone = !wish->election_is_held;
  for (size_t i = 0; i < n; i++) {
    if (!all[i].in_use || !address_equal(&all[i].election, &wish->election)) continue;
    if (has_same_cluster(&all[i], folder)) return true;
    is_alone = false;
  }
  return is_alone && address_equal(&folder->election, &wish->election);
}

/* Chooses among the folders of other names: one with the same port if possible, then one with the same
 * hostname. */
static enum folders_verdict choose_another(const struct folder *all, size_t n,
                                           const struct folders_wish *wish, const struct folder **taken) {
  const size_t host_n = (size_t)(strrchr(wish->name, '-') - wish->name) + 1; /* with the dash */
  const struct folder *best = NULL;
  int best_distance = 4; /* more than any */
  bool is_clear = true;
  for (size_t i = 0; i < n; i++) {
    const struct folder *folder = &all[i];
    const uint64_t port = port_of(folder->name);
    const bool has_port = port == port_of(wish->name);
    const bool had_free_port = port >= LISTENER_FREE_PORT_FIRST && port <= LISTENER_FREE_PORT_LAST;
    if (folder->in_use || cluster_id_is_none(folder->cluster) || port == 0) continue;
    if (!has_port && (wish->port_is_given || !had_free_port)) continue;
    if (!fits(all, n, wish, folder)) continue;
    bool is_copy = false; /* of a folder that a running node uses */
    for (size_t j = 0; j < n; j++)
      if (all[j].in_use && all[j].id == folder->id) is_copy = true;
    if (is_copy) continue;

    /* A hostname may have dashes: "den-8001" is not of the same host as "den-2-8001". */
    const bool has_host =
        strncmp(wish->name, folder->name, host_n) == 0 && strchr(folder->name + host_n, '-') == NULL;
    const int distance = (has_port ? 0 : 2) + (has_host ? 0 : 1);
    if (distance > best_distance) continue;
    if (distance < best_distance) {
      best = folder;
      best_distance = distance;
      is_clear = true;
    } else {
      /* Among equally near folders the first name wins, but only the user can choose between clusters. */
      if (!has_same_cluster(folder, best)) is_clear = false;
      if (strcmp(folder->name, best->name) < 0) best = folder;
    }
  }
  *taken = best;
  if (best == NULL) return FOLDERS_MAKE;
  return is_clear ? FOLDERS_TAKE : FOLDERS_UNCLEAR;
}

enum folders_verdict folders_choose(const struct folder *all, size_t n, const struct folders_wish *wish,
                                    const struct folder **taken) {
  const struct folder *own = find_folder(all, n, wish->name);
  *taken = own;
  if (wish->name_is_given) return own != NULL ? FOLDERS_TAKE : FOLDERS_MAKE;
  assert(port_of(wish->name) != 0);
  for (size_t i = 0; i < n; i++) {
    /* This node has the port, so another process under the same name is about to release its folder. */
    if (!all[i].in_use || strcmp(all[i].user, wish->name) != 0) continue;
    *taken = &all[i];
    return FOLDERS_ENDING;
  }
  if (own != NULL && own->in_use) own = NULL;

  /* The own name is reason enough, unless the folder is known to be of another cluster. */
  const bool is_home = own != NULL && !cluster_id_is_none(own->cluster) &&
                       (!own->election_is_known || fits(all, n, wish, own));
  if (wish->keeps_data && !is_home) {
    const enum folders_verdict verdict = choose_another(all, n, wish, taken);
    const bool is_own_cluster = own != NULL && *taken != NULL && has_same_cluster(own, *taken);
    if (verdict != FOLDERS_MAKE && !is_own_cluster) return verdict;
  }
  *taken = own; /* it may have no data, or be of a cluster that has moved to another election address */
  return own != NULL ? FOLDERS_TAKE : FOLDERS_MAKE;
}

void folders_new_name(const struct folder *all, size_t n, const struct folders_wish *wish,
                      char name[NODE_NAME_BYTES_MAX + 1]) {
  snprintf(name, NODE_NAME_BYTES_MAX + 1, "%s", wish->name);
  if (wish->name_is_given) return;
  const int host_bytes = (int)(strrchr(wish->name, '-') - wish->name);
  for (uint64_t port = port_of(wish->name) + 1; find_folder(all, n, name) != NULL; port++)
    snprintf(name, NODE_NAME_BYTES_MAX + 1, "%.*s-%u", host_bytes, wish->name, (unsigned)port);
}

/* ---- Opening the directory ---- */

struct search {
  const struct folders_wish *wish; /* the caller's */
  const char *place;               /* where all folders are; the caller's */
  struct folder *folders;          /* owned */
  size_t n, capacity;
};

/* Adds a folder to the search. Entries that cannot be read, or have a name that no node has, are no data
 * directories. */
static int on_entry(void *argument, const char *name) {
  static const struct address usual = {.family = ADDRESS_IP4, .ip = {127, 0, 0, 1}, .port = 8000};
  struct search *search = argument;
  struct data_dir_owner owner;
  struct bytes path = {0};
  char election[ADDRESS_TEXT_MAX];
  if (strlen(name) > NODE_NAME_BYTES_MAX) return 0;
  bytes_printf(&path, "%s/%s", search->place, name);
  const int error = data_dir_owner(bytes_text(&path), &owner);
  bytes_close(&path);
  if (error != 0) return 0;

  struct folder *folder = ARRAY_APPEND(search->folders, search->n, search->capacity);
  *folder = (struct folder){.in_use = owner.in_use, .id = owner.id};
  snprintf(folder->name, sizeof folder->name, "%s", name);
  memcpy(folder->cluster, owner.cluster, sizeof folder->cluster);
  /* The note is "NAME ELECTION", as open_chosen() writes it. It is missing if the last node had an older
   * version, or was given its --data-dir. */
  static_assert(NODE_NAME_BYTES_MAX == 64 && ADDRESS_TEXT_MAX == 56, "the sscanf widths below must match");
  folder->election_is_known = sscanf(owner.note, "%64s %55s", folder->user, election) == 2 &&
                              address_parse(election, &folder->election) == 0;
  if (!folder->election_is_known) {
    snprintf(folder->user, sizeof folder->user, "%s", name);
    folder->election = usual;
  }
  return 0;
}

/* Whether a process has bound the election address. */
static bool is_held(const struct address *address) {
  struct sockaddr_storage sockaddr;
  const socklen_t n = sockaddr_from_address(address, &sockaddr);
  const int fd = socket(sockaddr.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const bool held = fd >= 0 && bind(fd, (const struct sockaddr *)&sockaddr, n) != 0 && errno == EADDRINUSE;
  if (fd >= 0) close(fd);
  return held;
}

/* Appends "a, b, c and 4 more": the folders with data that no process uses. If one was `taken`, only those of
 * other clusters that the user may have meant by this election address. False when there is none. */
static bool tell_unused(const struct search *search, const struct folder *taken, struct bytes *told) {
  size_t n = 0;
  for (size_t i = 0; i < search->n; i++) {
    const struct folder *folder = &search->folders[i];
    if (folder->in_use || cluster_id_is_none(folder->cluster)) continue;
    if (taken != NULL &&
        (has_same_cluster(folder, taken) || !address_equal(&folder->election, &search->wish->election)))
      continue;
    if (n++ < NAMES_TOLD_MAX) bytes_printf(told, "%s%s", n == 1 ? "" : ", ", folder->name);
  }
  if (n > NAMES_TOLD_MAX) bytes_printf(told, " and %zu more", n - NAMES_TOLD_MAX);
  return n > 0;
}

/* Writes why it is this directory, and whether the user may have meant another. `taken` is NULL if the
 * directory is new. */
static void explain_choice(const struct search *search, const struct folder *taken, struct home *home) {
  const struct folders_wish *wish = search->wish;
  char election[ADDRESS_TEXT_MAX];
  struct bytes unused = {0};
  if (taken == NULL || cluster_id_is_none(taken->cluster)) {
    home->is_warning = false;
    if (wish->keeps_data) home->is_warning = tell_unused(search, NULL, &unused);
    if (home->is_warning)
      bytes_printf(&home->told,
                   " is new; these existing data directories next to it are not used: %s. To use one of "
                   "them, pass --data-dir",
                   bytes_text(&unused));
    bytes_close(&unused);
    return;
  }

  const struct folder *own = find_folder(search->folders, search->n, wish->name);
  if (taken != own) {
    const char *reason = "belongs to another cluster";
    if (own == NULL || cluster_id_is_none(own->cluster))
      reason = "has no data";
    else if (own->in_use)
      reason = "is in use";
    bytes_printf(&home->told, " was chosen because directory %s %s", wish->name, reason);
  }
  if (wish->name_is_given || wish->port_is_given) return; /* the user has chosen */
  home->is_warning = true;
  if (taken == own && taken->election_is_known && !address_equal(&taken->election, &wish->election))
    bytes_printf(&home->told,
                 " was last used at election address %s. If the data belongs to a different cluster, choose "
                 "another directory with --data-dir",
                 address_is_name(&taken->election) ? "(a name)" : address_format(&taken->election, election));
  else if (tell_unused(search, taken, &unused))
    bytes_printf(&home->told,
                 "; these data directories of other clusters are not used: %s. To use one, pass --data-dir",
                 bytes_text(&unused));
  else
    home->is_warning = false;
  bytes_close(&unused);
}

/* Chooses a folder, makes it if there is none, and locks it. CORACLE_EBUSY: another process was faster. */
static int open_chosen(struct search *search, struct home *home, char *why, size_t why_bytes) {
  struct folders_wish wish = *search->wish;
  char name[NODE_NAME_BYTES_MAX + 1], note[DATA_DIR_NOTE_BYTES_MAX + 1], election[ADDRESS_TEXT_MAX];
  const struct folder *taken;
  struct files files;
  search->n = 0;
  /* An error means that there is no folder yet, or comes up again when one is made. */
  if (files_open(search->place, &files) == 0) {
    (void)!files.list(files.context, "", on_entry, search);
    files_close(&files);
  }

  enum folders_verdict verdict = folders_choose(search->folders, search->n, &wish, &taken);
  /* Asked only if it matters: for a moment the address is taken from nodes that want it. */
  if (taken != NULL && strcmp(taken->name, wish.name) != 0 && is_held(&wish.election)) {
    wish.election_is_held = true;
    verdict = folders_choose(search->folders, search->n, &wish, &taken);
  }
  if (verdict == FOLDERS_UNCLEAR) {
    struct bytes unused = {0};
    (void)!tell_unused(search, NULL, &unused);
    snprintf(why, why_bytes,
             "%s holds data directories of several clusters, and none is named %s. To use existing data, "
             "pass --data-dir with one of %s. To start a new, empty node, pass --name",
             search->place, wish.name, bytes_text(&unused));
    bytes_close(&unused);
    return CORACLE_ENOTFOUND;
  }

  if (taken != NULL)
    snprintf(name, sizeof name, "%s", taken->name);
  else
    folders_new_name(search->folders, search->n, &wish, name);
  bytes_printf(&home->path, "%s/%s", search->place, name);
  bytes_append(&home->path, "", 1);
  const int error = data_dir_open((const char *)home->path.data, &home->lock, why, why_bytes);
  if (error != 0) return error;
  snprintf(note, sizeof note, "%s %s", wish.name, address_format(&wish.election, election));
  data_dir_note(&home->lock, note);
  explain_choice(search, taken, home);
  bytes_append(&home->told, "", 1);
  return 0;
}

/* Does the same while no other node chooses. The probe of another node, or its start after the folders were
 * listed, would look like a foreign cluster at the election address, and this node would leave its data
 * unused. A place that does not exist yet has no data to choose from. */
static int open_chosen_in_turn(struct search *search, struct home *home, char *why, size_t why_bytes) {
  const int place = open(search->place, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (place >= 0) flock(place, LOCK_EX);
  const int error = open_chosen(search, home, why, why_bytes);
  if (place >= 0) close(place);
  return error;
}

int home_open(struct home *home, const char *given, const struct folders_wish *wish, char *why,
              size_t why_bytes) {
  if (given != NULL) {
    bytes_append(&home->path, given, strlen(given) + 1);
    return data_dir_open(given, &home->lock, why, why_bytes);
  }
  char *place = files_default_path("XDG_DATA_HOME", "/.local/share", "");
  if (place == NULL) {
    snprintf(why, why_bytes, "neither XDG_DATA_HOME nor HOME is set: pass --data-dir");
    return CORACLE_ENOTFOUND;
  }
  struct search search = {.wish = wish, .place = place};
  int error = open_chosen_in_turn(&search, home, why, why_bytes);
  for (int tries = 1; error == CORACLE_EBUSY && !wish->name_is_given && tries < TRIES_MAX; tries++) {
    usleep(TRY_AGAIN_MS * 1000);
    home->path.n = 0;
    error = open_chosen_in_turn(&search, home, why, why_bytes);
  }
  if (error == 0) why[0] = '\0'; /* of the tries before */
  free(search.folders);
  free(place);
  return error;
}

void home_close(struct home *home) {
  data_dir_close(&home->lock);
  bytes_close(&home->path);
  bytes_close(&home->told);
}

/* ---- Reading the directory ---- */

/* The kernel may kill a process that exceeds its limit, which then cannot say why it ended. */
static void warn_of_memory(struct recovery *recovery, uint64_t log_bytes) {
  const uint64_t bytes =
      disk_start_memory_bytes((struct disk_sizes){recovery->found.snapshot.bytes, log_bytes});
  const uint64_t left_bytes = memory_left_bytes();
  if (bytes <= left_bytes) return;
  log_printf(recovery->log, NODE_LOG_WARN,
             "the data may not fit into memory: loading it takes about %" PRIu64 " MiB, and %" PRIu64
             " MiB are left, with a limit of %" PRIu64
             " MiB. If this process ends or is killed now, add memory or raise its limit",
             (bytes >> 20) + 1, left_bytes >> 20, memory_limit_bytes() >> 20);
}

/* Logs the progress of a long recovery once a second, and tells the service manager, which would give up
 * otherwise. */
static void on_progress(void *argument, uint64_t done_bytes, uint64_t all_bytes) {
  struct recovery *recovery = argument;
  const char *what = recovery->loaded_bytes > 0 ? "loading the snapshot" : "reading the log";
  char text[PROGRESS_TEXT_BYTES], notice[PROGRESS_TEXT_BYTES + 64];
  const uint64_t now_ms = shell_now_ms();
  if (done_bytes == 0 && recovery->loaded_bytes == 0) warn_of_memory(recovery, all_bytes);
  if (now_ms - recovery->told_ms < PROGRESS_MS || done_bytes == 0 || all_bytes == 0) return;
  recovery->told_ms = now_ms;
  snprintf(text, sizeof text, "%s: %" PRIu64 " %% of %.1f MB", what,
           (uint64_t)((double)done_bytes * 100 / (double)all_bytes), (double)all_bytes / 1e6);
  log_printf(recovery->log, NODE_LOG_INFO, "%s", text);
  snprintf(notice, sizeof notice, "EXTEND_TIMEOUT_USEC=%d000000\nSTATUS=%s", START_SECONDS_MORE, text);
  service_notify(notice);
}

/* Returns how many bytes of the snapshot are sure to fit into memory. Waits while next to none do. */
static uint64_t await_memory(struct recovery *recovery) {
  enum {
    MIB = 1024 * 1024,
    LEFT_BYTES_MIN = 2 * MIB,
    GROWTH_FACTOR_MAX = 1024, /* of a document's bytes, in the tables of unique indexes */
    POLL_MS = 200,
  };
  uint64_t left_bytes = memory_left_bytes();
  if (recovery->loaded_bytes == 0) recovery->left_bytes = left_bytes;
  if (left_bytes >= LEFT_BYTES_MIN) return left_bytes / GROWTH_FACTOR_MAX;

  /* The rest is assumed to be like the loaded part. A node needs an eighth more to work. */
  const double loaded_bytes = (double)recovery->loaded_bytes + 1;
  const double used_bytes = (double)(recovery->left_bytes - smaller_of(recovery->left_bytes, left_bytes));
  const double all_bytes = used_bytes / loaded_bytes * (double)recovery->found.snapshot.bytes;
  const uint64_t missing_mib = (uint64_t)((all_bytes * 9 / 8 - used_bytes + LEFT_BYTES_MIN) / MIB) + 1;
  log_printf(
      recovery->log, NODE_LOG_ERROR,
      "waiting for memory: this node needs about %" PRIu64
      " MiB more memory to load its snapshot. Give the process more memory; it then continues by itself",
      missing_mib);
  while ((left_bytes = memory_left_bytes()) < 2 * LEFT_BYTES_MIN) {
    service_notify("EXTEND_TIMEOUT_USEC=60000000\nSTATUS=waiting for memory to load the snapshot");
    uv_sleep(POLL_MS);
  }
  recovery->left_bytes = left_bytes + (uint64_t)used_bytes;
  return left_bytes / GROWTH_FACTOR_MAX;
}

/* Reads the snapshot for the node. All of it was verified a moment ago, so an error now is the disk's
 * failure, and ends the process. */
static bool next_image(void *argument, struct slice *piece) {
  struct recovery *recovery = argument;
  struct disk_fault fault = {0};
  struct slice *unloaded = &recovery->unloaded;
  if (unloaded->n == 0 && snapshot_reader_next(recovery->found.image, unloaded, &fault) != 0) {
    log_printf(recovery->log, NODE_LOG_ERROR, "exiting: %s", fault.text);
    _exit(1);
  }
  *piece = *unloaded;
  if (piece->n == 0) return true;
  piece->n = (size_t)smaller_of(piece->n, await_memory(recovery));
  *unloaded = (struct slice){piece->at + piece->n, unloaded->n - piece->n};
  recovery->loaded_bytes += piece->n;
  on_progress(recovery, recovery->loaded_bytes, recovery->found.snapshot.bytes);
  return true;
}

/* A start reads whole segments, with entries that the snapshot has replaced. The node does not count those as
 * used memory, so they must be a small part of it. */
static uint64_t choose_segment_bytes(void) {
  enum { MEMORY_SHARE = 64, BYTES_MIN = 1024 * 1024 };
  const uint64_t share_bytes = memory_limit_bytes() / MEMORY_SHARE;
  uint64_t bytes = LOG_SEGMENT_BYTES;
  while (bytes > share_bytes && bytes > BYTES_MIN) bytes /= 2;
  return bytes;
}

int recovery_open(struct recovery *recovery, const char *data_dir, const struct serve_options *given,
                  struct log *log, char *why, size_t why_bytes) {
  const uint64_t expected_voters =
      given->settings.expect != 0 ? given->settings.expect : given->settings.peers.n;
  struct disk_options options = {.segment_bytes = choose_segment_bytes(),
                                 .trailing_bytes = trailing_bytes_of(given->settings.compact_bytes),
                                 .history_ms = given->history_ms,
                                 .history_bytes = given->history_bytes,
                                 .tag_of = node_command_tag,
                                 .scrub_interval_ms = given->scrub_interval_ms,
                                 .expects_other_voters = expected_voters > 1,
                                 .start_min = shell_wall_ms(),
                                 .progress = on_progress,
                                 .progress_argument = recovery};
  struct disk_fault fault = {0};
  recovery->log = log;
  recovery->data_dir = data_dir;
  recovery->told_ms = shell_now_ms();
  recovery->started_ms = recovery->told_ms;
  do randombytes_buf(&options.fresh_id, sizeof options.fresh_id);
  while (options.fresh_id == 0);
  randombytes_buf(&options.salt_seed, sizeof options.salt_seed);

  int error = files_open(data_dir, &recovery->files);
  if (error != 0) {
    snprintf(why, why_bytes, "data directory %s: %s", data_dir, strerror(-error));
    return CORACLE_EIO;
  }
  error = disk_read(&recovery->files, &options, &recovery->disk, &recovery->found, &fault);
  if (error != 0) {
    snprintf(why, why_bytes, "data directory %s: %s", data_dir, fault.text);
    files_close(&recovery->files);
    return CORACLE_EIO;
  }

  const struct disk_found *found = &recovery->found;
  memcpy(recovery->restored.cluster, found->cluster, CLUSTER_ID_BYTES);
  recovery->restored.raft = found->raft;
  if (found->image != NULL) {
    snapshot_reader_rewind(found->image);
    recovery->restored.next_image = next_image;
    recovery->restored.image = recovery;
    recovery->restored.image_lacks_members = found->members_lost;
  }
  recovery->took_ms = shell_now_ms() - recovery->started_ms;
  return 0;
}

void recovery_log(const struct recovery *recovery, struct log *log) {
  const struct disk_found *found = &recovery->found;
  char cluster[CLUSTER_ID_TEXT_BYTES], snapshot[SNAPSHOT_TEXT_BYTES] = "no snapshot";
  if (found->members_lost)
    log_printf(log, NODE_LOG_WARN,
               "the snapshot has lost the list of members because of a bug in version 0.1.0. %s, and then a "
               "new snapshot is written",
               found->snapshot.configuration.members_n > 0
                   ? "The list of members is restored from other files in the data directory"
                   : "The list of members is requested from the leader");
  if (found->cut[0] != '\0') log_printf(log, NODE_LOG_WARN, "%s", found->cut);
  if (found->loss[0] != '\0') log_printf(log, NODE_LOG_WARN, "%s", found->loss);
  if (found->damaged_n > 0)
    log_printf(log, NODE_LOG_WARN,
               "found %d damaged %s of the node's metadata and used an intact copy instead: check the disk",
               found->damaged_n, found->damaged_n == 1 ? "copy" : "copies");

  if (found->made) {
    log_printf(log, NODE_LOG_INFO, "the data directory is new: this is node %016" PRIx64, found->id);
    return;
  }
  if (cluster_id_is_none(found->cluster)) {
    log_printf(log, NODE_LOG_INFO, "restarting as node %016" PRIx64 ", which has not joined a cluster yet",
               found->id);
    return;
  }
  log_printf(log, NODE_LOG_INFO, "restarting as node %016" PRIx64 " of cluster %s, in term %" PRIu64,
             found->id, cluster_id_to_hex(found->cluster, cluster), found->raft.term);
  if (found->snapshot.index > 0)
    snprintf(snapshot, sizeof snapshot, "a snapshot up to index %" PRIu64 " (%.1f MB)", found->snapshot.index,
             (double)found->snapshot.bytes / 1e6);
  log_printf(log, NODE_LOG_INFO, "recovered in %" PRIu64 " ms: %s, and %zu entries in %.1f MB of log",
             recovery->took_ms, snapshot, found->entries_n, (double)found->log_bytes / 1e6);
}

bool recovery_check_next_start(const struct recovery *recovery, struct log *log) {
  struct disk_fault fault = {0};
  service_notify("EXTEND_TIMEOUT_USEC=600000000\nSTATUS=checking whether the damaged files allow a start");
  switch (disk_try_start(recovery->disk, &fault)) {
  case DISK_START_SUCCEEDS:
    log_printf(log, NODE_LOG_WARN, "the repair is unfinished, but this node can start again");
    return true;
  case DISK_START_LOSES_ENTRIES:
    log_printf(
        log, NODE_LOG_ERROR,
        "the repair is unfinished. This node can start again, but its log has lost the newest entries. "
        "Unless other nodes have them, restore a backup");
    return false;
  case DISK_START_FAILS:
    break;
  }
  log_printf(log, NODE_LOG_ERROR,
             "exiting: the repair is unfinished, so this node will not start again. Data directory %s: %s",
             recovery->data_dir, fault.text);
  return false;
}

void recovery_close(struct recovery *recovery) {
  disk_found_close(&recovery->found);
  disk_free(recovery->disk);
  files_close(&recovery->files);
}
