/* `coracle doctor` looks for everything that keeps a node from working. Each check adds its findings, and
 * changes nothing on the host.
 *
 *   doctor.c       the command, the findings, and the checks of the host and the cluster
 *   addresses.c    names and ports
 *   service.c      the user that runs the node, and its systemd unit
 *   secret.c       the secret file, and whether the other nodes have the same
 *   certificate.c  the certificate that clients see
 *   disk.c         the data directory, and its disk */
#ifndef CORACLE_CMD_DOCTOR_DOCTOR_H
#define CORACLE_CMD_DOCTOR_DOCTOR_H

#include "base/address.h"
#include "client/survey.h"

#include <jansson.h>
#include <netdb.h>

/* ---- Findings ---- */

enum { TEXT_BYTES_MAX = 2048, USER_TEXT_MAX = 80 };

enum verdict {
  VERDICT_OK,
  VERDICT_LOOK,  /* a node works, and the user should know this */
  VERDICT_WRONG, /* a node would not start, not find the others, or be refused by its clients */
  VERDICTS_N,
};

struct findings {
  json_t *checks; /* for programs, one object at the end; NULL: each finding is printed at once */
  size_t counts[VERDICTS_N];
};

/* `check` is a word or two for the thing that was checked, `remedy` a sentence, or NULL. Text from elsewhere
 * may have any bytes. */
__attribute__((format(printf, 5, 6))) void findings_add(struct findings *, enum verdict, const char *check,
                                                        const char *remedy, const char *format, ...);

/* ---- Addresses ---- */

enum { PEERS_MAX = 16, PLACES_MAX = PEERS_MAX + 3 };

/* An address that a node is given, as written, and its meaning on this host. */
struct place {
  const char *option; /* "--http" */
  char text[HTTP_URL_AUTHORITY_MAX];
  char host[HTTP_URL_AUTHORITY_MAX]; /* without brackets */
  char port[6];                      /* empty: none was given. "0": any free one */
  struct addrinfo *found;            /* owned; NULL: nothing */
  struct address address;            /* the first one found; its family is NONE if there is none */
  int error;                         /* of getaddrinfo(3) */
};

/* False when it is no HOST:PORT, or has no port and needs one. */
bool place_read(struct place *, const char *option, const char *text, size_t n, bool needs_port);
/* Others may ask for the host by this text: it is a name, or an address of the host. */
bool place_is_for_others(const struct place *);
/* Looks up all names at once, so that they take no longer than the slowest one. */
void places_resolve(struct place *, size_t n);

/* ---- Checks ---- */

/* The options of a node, and the findings on it so far. */
struct examination {
  struct findings findings;
  struct place places[PLACES_MAX]; /* all that were given, and the defaults of the first two */
  size_t places_n;
  const struct place *election;  /* one of them, as the next three fields */
  const struct place *http;      /* its port may be "0" */
  const struct place *advertise; /* NULL: not given */
  const struct place *peers;     /* the first of them */
  size_t peers_n;
  bool is_standby; /* its --peers need not list it */
  bool http_is_given;
  const char *secret_file;             /* NULL: not given */
  const char *tls_cert, *tls_key, *ca; /* likewise */
  bool is_authority;                   /* tls_cert is the file of --tls-authority */
  const char *data_dir;                /* NULL: not given */
  struct credentials credentials;
  char *data_path;      /* the same, or the default; owned. NULL: the environment does not say it */
  struct survey survey; /* of the node at the HTTP address, if one runs there, and of its cluster */
  char unit_name[80];   /* "coracle.service" */
  json_t *unit;         /* its properties, if it is the unit of this node; owned */
};

void check_names(struct examination *);
/* Checks the rules between the addresses. */
void check_addresses(struct examination *);
void check_election_port(struct examination *);
/* Asks the program that has the port, and so fills the survey. */
void check_http_port(struct examination *);
/* Names NAT as a possible cause if the leader has no contact with this host's node. `view` is the best one of
 * the cluster. */
void check_nat(struct examination *, const struct cluster_view *view);
/* Finds out who runs the node. If that is another user, and this process is root's, it becomes that user. */
void check_user(struct examination *);
/* Checks whether the unit lets the node use its files. */
void check_service(struct examination *);
void check_secret(struct examination *);
void check_certificate(struct examination *);
/* Checks the data directory: its files, its room, and how long a sync takes there. */
void check_data(struct examination *);

/* Whether the election address is for other hosts too, as 'coracle serve' judges it by its text. */
bool is_remote(const struct examination *);
/* The limit of open files that the unit sets, or `own`. */
uint64_t service_files_max(const struct examination *, uint64_t own);
/* The memory that the unit lets the node use, or `own` without a unit. */
uint64_t service_memory_max(const struct examination *, uint64_t own);
/* "coracle", or "user 997" without a name */
void user_name(unsigned long uid, char text[USER_TEXT_MAX]);

/* A node whose own name resolves to loopback, or not at all, tells the others the address of its interface.
 */
#define NAT_REMEDY                                                                                           \
  "If this host is behind NAT, map its own name to its public address in its /etc/hosts, in place of "       \
  "127.0.1.1."

/* For `coracle setup`: checks the names and ports of a node that is to get these options. Appends a line to
 * `problems` for each finding that would stop the node. `peers` must be valid, and may omit the node. */
void doctor_check_network(const char *host, const char *election, const char *peers, const char *http,
                          struct bytes *problems);

/* ---- Paths ---- */

/* Returns the path itself, or the nearest folder above it that exists. The caller frees it. */
char *existing_folder(const char *path);

#endif
