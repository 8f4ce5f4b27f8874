/* A node's view of its cluster: its answer to GET /v1/cluster, and to requests that change the members; and
 * the words for it that commands print.
 *
 * A value that the answer lacks is unknown here, or an empty text: nodes of other versions say less or more.
 * All texts are fit for a terminal (terminal/terminal.h). */
#ifndef CORACLE_CLIENT_CLUSTER_VIEW_H
#define CORACLE_CLIENT_CLUSTER_VIEW_H

#include "base/bytes.h"
#include "base/error.h"
#include "terminal/terminal.h"

struct cluster_number {
  bool known;
  uint64_t n; /* 0 unless it is known */
};

enum cluster_contact {
  CLUSTER_CONTACT_UNKNOWN,
  CLUSTER_CONTACT_UP,
  CLUSTER_CONTACT_SILENT,
};

enum cluster_writes {
  CLUSTER_WRITES_UNKNOWN,
  CLUSTER_WRITES_TAKEN,
  CLUSTER_WRITES_REFUSED,
};

struct cluster_member {
  char *id;   /* owned, as all texts here */
  char *name; /* the id, if the member has no name */
  char *http; /* as --node takes it: HOST:PORT or https://HOST:PORT */
  bool leads;
  bool votes;
  bool standby;                 /* it never gets a vote */
  struct cluster_number lag_ms; /* of a standby */
  enum cluster_contact contact;
  struct cluster_number silent_ms; /* since it was last heard */
  struct cluster_number match;     /* the last log entry known to be in its log */
  char *storage;                   /* "ok", "full", "hangs" or "memory" */
  char *files;                     /* "damaged" or "gone"; empty if they are usable */
  char *waits_for;                 /* why it gets no vote, a sentence */
  struct cluster_number protocol;  /* the version that the node speaks with it */
  bool counts;                     /* as a working voter, for `may_fail` */
  char *why_not;                   /* "memory_short" and the like; empty: it counts, or is a learner */
};

/* An option that has to be the same on all nodes. */
struct cluster_option {
  char *name;  /* as 'coracle serve' has it, without the dashes */
  char *value; /* "none" for an empty list */
};

/* A problem that the node reports. */
struct cluster_finding {
  char *code;      /* "disk_full" */
  char *node;      /* the name of the node that it is about; empty for the whole cluster */
  char *text;      /* what is wrong, and what to do */
  bool is_warning; /* the cluster needs attention */
  char *peer_id;   /* the other end of a broken link; NULL for other findings */
};

/* A position in the log. */
struct cluster_entry {
  bool known;
  uint64_t term, index; /* 0 unless it is known */
};

struct cluster_view {
  char *cluster_id; /* empty: the node is in no cluster yet */
  char *self;       /* id of the node that answered */
  char *leader;     /* id; empty: it knows none */
  char *leader_url;
  struct cluster_number size;    /* how many members are to vote */
  struct cluster_number commit;  /* the last log entry that the node knows to be committed */
  struct cluster_number applied; /* the last log entry that is in its documents */
  struct cluster_number term;
  struct cluster_entry last_entry; /* of its log; a node tells it while it has no leader */
  struct cluster_entry lost_entry; /* the last one that it had stored, while its log lacks that */
  struct cluster_number protocol;  /* the cluster's version */
  struct cluster_number uptime_ms; /* of the node's process */
  struct cluster_number clock_ms;  /* the cluster clock, by which documents expire */
  struct cluster_number data_bytes;
  bool has_history_off;                  /* the node says that it keeps none */
  struct cluster_number history_reach_s; /* how far back the node's history reaches */
  struct cluster_number history_bytes;
  char *data_dir; /* the absolute path that has the history; empty if the node does not tell it */
  struct cluster_number backup_age_s; /* of the last whole backup */
  char *backup_time;                  /* empty: the node knows of none */
  struct cluster_number unopened;     /* datagrams that another secret has sealed, since the node's start */
  char *anyone;                       /* what requests without a token may do at the node that answered */
  struct cluster_option *options;     /* owned; of the node that answered */
  size_t options_n;
  enum cluster_writes writes;       /* only the leader knows */
  char *writes_refused;             /* why it takes none, a sentence */
  char *summary;                    /* of the voters, as in "size 3, 3 voters; 1 may fail" */
  struct cluster_finding *findings; /* owned; without the critical ones, which say why writes fail */
  size_t findings_n;
  struct cluster_member *members; /* owned; by their names */
  size_t members_n, voters_n;
  uint64_t may_fail; /* so many of the voters that count can fail, and the others still are a majority */
  struct bytes body; /* the answer as it came */
};

/* CORACLE_EMALFORMED when the body is no such answer; the view is then empty. To be closed either way. */
MUST_CHECK int cluster_view_parse(struct cluster_view *, struct slice body);
/* Makes it empty. A view that is all zero is empty. */
void cluster_view_close(struct cluster_view *);

/* The member of that id, or NULL. */
const struct cluster_member *cluster_view_member(const struct cluster_view *, const char *id);

bool cluster_view_has_full_disk(const struct cluster_view *);

/* The first finding with that code, or NULL. */
const struct cluster_finding *cluster_view_finding(const struct cluster_view *, const char *code);

/* How many of the voters that count can fail once the member is out of the cluster. NULL: now. */
uint64_t cluster_view_may_fail(const struct cluster_view *, const struct cluster_member *removed);

/* Whether the node that answered leads: of the others it knows more than any follower. */
bool cluster_view_is_leaders(const struct cluster_view *);

/* ---- In words: whole lines, each with its newline ---- */

/* The members as a table, the summary, and a line for each member that needs attention. */
void cluster_text_members(const struct cluster_view *, struct bytes *out);

/* A line for each change: the size, new and removed members, votes. */
void cluster_text_changes(const struct cluster_view *before, const struct cluster_view *after,
                          struct bytes *out);

/* How many voters the cluster still has to gain or lose to have its size. Nothing when it has its size, or
 * when the node does not tell the size. */
void cluster_text_awaited(const struct cluster_view *, struct bytes *out);

/* Whether the cluster can reach its size with the nodes that are there. */
bool cluster_text_is_under_way(const struct cluster_view *);

/* ---- Cells of tables ---- */

enum { CLUSTER_TEXT_SPAN_MAX = 24 };

/* "0.4s", "59m": in the largest unit of which there are at least two. */
void cluster_text_span(uint64_t ms, char text[CLUSTER_TEXT_SPAN_MAX]);
/* "leader", "voter", "learner" or "standby" */
const char *cluster_text_role(const struct cluster_member *);
/* Whether the node that was asked hears the member: "up", "silent 59m" or "?". */
void cluster_text_contact(const struct cluster_member *, struct table *);
/* '?' for an unknown number */
void cluster_text_number(struct cluster_number, struct table *);

/* Returns a string field of a JSON object, or "" if there is no such field. */
struct json_t;
const char *string_field(const struct json_t *object, const char *name);

#endif
