/* `coracle setup` makes this host a node of a closed cluster with TLS. It writes the files that an operator
 * could write by hand, and starts the service.
 *
 * The command first plans the files in memory, and checks the host, its data and the cluster. Only then does
 * it change anything. It writes the settings last, so a run that was interrupted can be repeated.
 *
 *   setup.c      the options, the plan, and the order of the steps
 *   hosts.c      the list of hosts, and this host's name
 *   settings.c   the files, and the variables in them
 *   join_file.c  the file that carries a cluster's settings and keys to another host
 *   nodes.c      this host's data directory, and the requests to nodes
 *   claim.c      the choice of one host, when several are told to create the cluster
 *   systemd.c    the service and the timer
 *
 * A function that returns false has printed the reason, unless it only answers a question. */
#ifndef CORACLE_CMD_SETUP_SETUP_H
#define CORACLE_CMD_SETUP_SETUP_H

#include "base/address.h"
#include "base/cluster_id.h"
#include "client/client.h"

#define SETUP_FOLDER "/etc/coracle"
#define SETUP_SECRET SETUP_FOLDER "/secret"
#define SETUP_AUTHORITY SETUP_FOLDER "/authority.key"
#define ELECTION_PORT ":8000"
#define HTTP_PORT ":8001"

enum {
  SETUP_VALUE_MAX = 4400, /* bytes of a variable's value or of a path, with the NUL */
  SETUP_POLL_MS = 100,    /* between two looks at a node */
  SETUP_PROBE_MS = 2000,  /* for the response of a host that may be down */
};

struct setup_options {
  struct option_arguments hosts;
  const char *join, *host;
  bool invite, standby, keep_data, replaces_lost_cluster, set_aside, dry_run;
  uint64_t timeout_ms;
};

/* The files are written in this order. */
enum setup_file_kind { FILE_SECRET, FILE_AUTHORITY, FILE_CA, FILE_BACKUP, FILE_SETTINGS, SETUP_FILES_N };

struct setup_file {
  char path[SETUP_VALUE_MAX];
  struct bytes found, planned; /* the contents; empty if there is no such file */
};

struct setup {
  struct setup_options options;
  struct setup_file files[SETUP_FILES_N];
  char hosts[ADDRESS_LIST_MAX][HOST_TEXT_MAX]; /* of the voters: names, or IP addresses as a URL has them */
  size_t hosts_n;
  char host[HOST_TEXT_MAX]; /* this one */
  char data_dir[SETUP_VALUE_MAX];
  uid_t user; /* of the service */
  gid_t group;
  bool has_systemd;
  bool is_repeated;            /* this command has configured the host before */
  bool is_running;             /* a node uses the data directory */
  bool has_unused_cluster;     /* the directory has a cluster of one node, which never got a write */
  bool has_unfit_data;         /* the node cannot join with the directory, and --set-aside moves it */
  struct cluster_view cluster; /* of the cluster to join; without --join, empty until the node is ready */
  const char *contact;         /* the one of `hosts` through which that cluster was found */
  struct cluster_view contact_view; /* that host's own */
  struct claim *claim;              /* owned; NULL unless this host is creating a cluster */
};

/* ---- settings.c ---- */

/* Prints an error, and returns false. */
__attribute__((format(printf, 1, 2))) bool setup_fail(const char *format, ...);
/* Appends the rest of an open file, which must be small. Returns 0 or an errno value. */
int setup_read_all(int fd, struct bytes *out);
/* Reads the files, and plans to leave them as they are. The units read their variables from `folder`. */
bool setup_files_read(struct setup *, const char *folder);
bool setup_files_differ(const struct setup *);
void setup_files_show(struct setup *);
/* Deletes the temporary files of a run that was killed. They may hold keys. */
void setup_files_remove_unfinished(const struct setup *);
/* Copies the keys that the plan replaces into the data directory, which is about to be set aside. */
bool setup_files_keep_keys(const struct setup *);
bool setup_files_write(struct setup *, enum setup_file_kind first, enum setup_file_kind last);
void setup_files_close(struct setup *);

/* Returns a variable's value in the text of an environment file, or "". It lives until the block's end. */
#define SETTING(text, name) setting_get(text, name, (char[SETUP_VALUE_MAX]){0})
const char *setting_get(struct bytes *text, const char *name, char value[SETUP_VALUE_MAX]);
bool setting_is_on(struct bytes *text, const char *name);
/* Replaces the variable's lines. An empty value removes them. The value must have no apostrophe. */
void setting_set(struct bytes *text, const char *name, const char *value);

/* ---- hosts.c ---- */

bool hosts_add(struct setup *, const char *host);
/* Adds the hosts of a value of --peers. */
bool hosts_add_peers(struct setup *, const char *peers);
bool hosts_have(const struct setup *, const char *host);
/* Appends the hosts with commas between them, each between a prefix and a port. */
void hosts_format(const struct setup *, const char *prefix, const char *port, struct bytes *out);
/* Returns the host that the settings named before this run, or "" if this command has not written them. */
const char *hosts_previous(struct setup *, char host[SETUP_VALUE_MAX]);
/* Sets setup->host. */
bool hosts_find_own(struct setup *);
/* Tells whether one of this host's interfaces, other than loopback, has an address of that host. */
bool host_is_local(const char *host);
/* Tells whether the host has no address here, apart from loopback. */
bool host_is_only_loopback(const char *host);
/* Tells whether one of the hosts has no IPv4 address, but an IPv6 address. */
bool hosts_need_ip6(const struct setup *);
/* Appends the name that a node on that host gets. */
void host_node_name(const char *host, struct bytes *out);

/* ---- join_file.c ---- */

bool join_file_print(struct setup *);
/* Reads the file of --join into the list of hosts and the planned files. */
bool join_file_read(struct setup *);

/* ---- nodes.c ---- */

/* Checks that the join file fits a running cluster, and sets setup->cluster. */
bool nodes_find_cluster(struct setup *);
/* Checks this host's name and role against the members of that cluster. */
bool nodes_check_name(struct setup *);
/* Checks that the set-up would neither hide nor lose what the data directory holds, and that no other host
 * runs the same node. */
bool nodes_check_data(struct setup *);
/* Checks that --replaces-lost-cluster gets its jump of the revisions. Call it after nodes_check_data(). */
bool nodes_check_jump(const struct setup *);
/* Checks that no second node on this host, such as coracle@b, would lose its secret. */
bool nodes_check_instances(const struct setup *);
/* Creates the cluster on loopback, closes it, and prints its first token. */
bool nodes_create_cluster(const struct setup *);
/* Waits until this host's node answers reads, and has its vote if one is vacant. Without --join, it
 * sets setup->cluster. */
bool nodes_await_own(struct setup *);
/* Checks that this host's node has the leader of the cluster that it joins. Otherwise it stops the node. */
bool nodes_check_leader(const struct setup *);

/* ---- claim.c ---- */

/* Checks that no other host runs a node or creates a cluster, and keeps them from it until claim_end(). */
bool claim_creation(struct setup *);
/* Frees the HTTP port for the node. Without a claim it does nothing. */
void claim_end(struct setup *);

/* ---- systemd.c ---- */

/* Asks systemd where the service has its settings and its data. Sets has_systemd, and data_dir. */
void systemd_read_unit(struct setup *, char folder[SETUP_VALUE_MAX]);
/* Tells whether the timer of the nightly backup is enabled. */
bool systemd_has_timer(void);
/* Runs systemctl with constant arguments. Without systemd it does nothing. */
bool systemd_run(const struct setup *, const char *arguments);

#endif
