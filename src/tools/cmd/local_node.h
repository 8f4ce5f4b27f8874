/* Code that `coracle history` and `coracle undo` share: they find the data directory of a node on this host,
 * and read its past without slowing the node. */
#ifndef CORACLE_CMD_LOCAL_NODE_H
#define CORACLE_CMD_LOCAL_NODE_H

#include "client/client.h"
#include "disk/disk.h"
#include "offline/past.h"
#include "terminal/options.h"

struct local_node_options {
  const char *data_dir; /* NULL: look for it */
  uint64_t memory_mib;  /* 0: half of the free memory */
};

/* Rows for the option table of a command whose `type` has a struct local_node_options named `local`. */
#define LOCAL_NODE_OPTIONS(type)                                                                             \
  {                                                                                                          \
      PATH_OPTION("data-dir", "PATH", offsetof(type, local.data_dir)),                                       \
      .initial_help = "that of a node on this host",                                                         \
      .help = "The data directory of a node on this host. It is only read, and the node may be running.",    \
  },                                                                                                         \
  {                                                                                                          \
    NUMBER_OPTION("replay-mib", "MIB", offsetof(type, local.memory_mib)),                                    \
        .initial_help = "half of the free memory", .min = 1, .max = UINT32_MAX,                              \
        .help = "The most memory for rebuilding earlier documents. The command stops if it needs more.",     \
  }

/* Begins the row of an option whose text is for moment_parse(). */
#define MOMENT_OPTION(name, offset)                                                                          \
  TEXT_OPTION(name, "WHEN", offset), .max = 300, .allowed = MOMENT_FORMS, .refuse = local_node_refuse_moment
const char *local_node_refuse_moment(const void *field);

/* Begins the row of --token. It has no variable, since CORACLE_TOKEN holds the user's own token. */
#define TOKEN_NAME_OPTION(offset)                                                                            \
  TEXT_OPTION("token", "NAME", offset),                                                                      \
      .max = ORIGIN_TOKEN_BYTES_MAX, .has_no_variable = true,                                                \
      .allowed =                                                                                             \
          "a token's name, 'anyone' for clients without one, or '" PAST_HOST "' for the cluster's secret"

struct local_node {
  char *path;                  /* of the data directory; owned */
  struct data_dir_owner owner; /* its node and cluster */
  struct files files;
  struct past *past;
};

/* Asks the client's node for the id of its cluster. Returns false if it does not tell. */
bool local_node_ask_cluster(struct client *, uint8_t cluster[CLUSTER_ID_BYTES]);

/* Finds and opens the data directory. It looks into the default folders, and if no node runs there, it asks
 * the nodes of the client's cluster for theirs. If the host has several, this takes one of `cluster`, and
 * prefers one that is in use. `cluster` has CLUSTER_ID_BYTES, and a directory of another cluster is an error.
 * If it is NULL, the choice must be clear without it. This also lowers the process's priority for processor,
 * disk and memory. After an error there is nothing to close. */
MUST_CHECK int local_node_open(struct local_node *, const struct local_node_options *, const struct client *,
                               const uint8_t *cluster, struct disk_fault *);
void local_node_close(struct local_node *);

/* Appends the options with which a printed command finds the directory and its cluster. --node is left out if
 * the default does that, or the address is not known. */
void local_node_append_place(const struct local_node *, const struct local_node_options *,
                             const struct client_options *, struct bytes *out);

/* Does past_find_revision(), and waits a moment if the node has yet to note the
 * time of its newest writes. */
MUST_CHECK int local_node_find_revision(struct past *, const struct moment *, const struct past_subject *,
                                        uint64_t *revision, struct disk_fault *);

/* Checks the arguments COLLECTION [ID]. Returns false, and appends the reason, if they are not valid. */
bool local_node_read_subject(const struct option_arguments *, struct past_subject *, struct bytes *why);

/* Returns when the cluster of a data directory was created, or 0 if that is not known. */
uint64_t local_node_cluster_created_ms(const char *path);

#endif
