/* A survey asks all nodes of a cluster at once for their views, and merges the health that they
 * report.
 *
 *     struct survey survey = {.credentials = &credentials, .ca = options.ca};
 *     survey_take(&survey, addresses, addresses_n, -1);
 *     health_merge(&survey, &health);
 *     health_close(&health);
 *     survey_close(&survey);
 *
 * Each node is asked by a thread of its own, so a dead host costs no more than the time for one. First the
 * given addresses are asked, then the other members that the answers name. Only members of one cluster count:
 * the cluster of the first node that answers. If the first address speaks TLS, no other is asked without,
 * except with a proof of the secret. All texts are fit for a terminal (terminal/terminal.h). */
#ifndef CORACLE_CLIENT_SURVEY_H
#define CORACLE_CLIENT_SURVEY_H

#include "client/cluster_view.h"
#include "client/credentials.h"

enum { SURVEY_NODES_MAX = 32 }; /* more are not asked */
enum { SURVEY_PATH_BYTES = 512 };

struct survey_address {
  char text[HTTP_NODE_MAX]; /* as --node takes it */
};

/* The answers from one address. */
struct survey_node {
  struct survey_address address;
  char *fault;                     /* why there is no answer; NULL: there is one. Owned, as all texts here */
  bool is_unresolved;              /* there is none because its name has no address here */
  bool is_refused;                 /* there is none because it wants other credentials */
  bool says_remedy;                /* there is none, and `fault` says what to do */
  struct cluster_view view;        /* empty without an answer, as are the fields below */
  char *version;                   /* empty: it did not say */
  char *commit;                    /* of its program; NULL: it did not say */
  struct cluster_number protocol;  /* its protocol version */
  char *unready;                   /* why it would not answer a read now; NULL: it would */
  struct cluster_number documents; /* in all of its collections */
  bool tells_time;                 /* its response had a date */
  int64_t clock_ahead_ms;          /* of this host's clock, at least; negative: it is behind */
  long path_status;                /* of the response to survey->path; 0: there was none */
  char *path_text;                 /* with status 200 the body as it came, otherwise an error message */
};

struct survey {
  const struct credentials *credentials; /* set by the caller */
  const char *ca;                        /* likewise: of the option; NULL: not given */
  /* If the caller sets a path, nodes are asked for that instead of their version, readiness and documents. */
  const char *path;
  bool adds_path;      /* only the documents are left out for it */
  char cluster_id[40]; /* set by the caller, or found. Empty: none is known */
  struct survey_node nodes[SURVEY_NODES_MAX];
  size_t n;
};

/* False when `interrupt_fd` became readable meanwhile (-1: nothing interrupts it): the survey is then not
 * complete. To be closed either way. */
bool survey_take(struct survey *, const struct survey_address *, size_t n, int interrupt_fd);
void survey_close(struct survey *);

/* Returns the view of the node that knows most, the leader if possible; NULL: no node has answered. */
const struct cluster_view *survey_best_view(const struct survey *);
/* The answers of the member with that id; NULL: there are none. */
const struct survey_node *survey_find(const struct survey *, const char *id);
/* The answers from that address, perhaps of another node than expected; NULL: it was not asked. */
const struct survey_node *survey_at(const struct survey *, const char *address);

/* The member's protocol version: by its own answer, or else by a node that has a stream with it. */
struct cluster_number survey_protocol(const struct survey *, const char *id);

enum { SURVEY_VERSION_MAX = 128 };
/* Writes the version of a node that has answered, as far as it is known: "0.12.0 (commit 1a2b3c4d, protocol
 * 18)". Returns `text`. */
const char *survey_version(const struct survey *, const struct survey_node *, char text[SURVEY_VERSION_MAX]);

/* ---- Health ---- */

enum health_verdict {
  HEALTH_WELL,
  HEALTH_ATTENTION, /* writes are taken, and something is to be done */
  HEALTH_NO_WRITES,
};

struct health {
  enum health_verdict verdict;
  bool may_pass;         /* there are enough voters and no leader yet: look again in a moment */
  uint64_t may_fail;     /* the leader's number of voters, or fewer if links between them are broken */
  struct bytes summary;  /* one line, without its end */
  struct bytes notes;    /* lines with a problem or a remedy each */
  struct bytes warnings; /* those of the notes that need attention */
  /* The view of the node that knows most, the leader if possible; it belongs to the survey. NULL: nobody
   * answers. */
  const struct cluster_view *view;
};

/* Merges the findings of the nodes, and adds what only a client knows: which nodes it cannot reach, and how
 * the nodes differ. The survey must outlive the result, which is to be closed. */
void health_merge(const struct survey *, struct health *);
void health_close(struct health *);

/* "healthy", "attention", "no writes" */
const char *health_verdict_text(enum health_verdict);

#endif
