/* The state of the node as requests see it. node/view.c fills it in, and the API only reads it. */
#ifndef CORACLE_API_VIEW_H
#define CORACLE_API_VIEW_H

#include "base/address.h"
#include "base/cluster_id.h"
#include "base/measures.h"
#include "base/node.h"
#include "replica/replica.h"

/* Whether a voter counts for the number of nodes that may fail, or why not. node/voters.c has the rule. */
enum api_voter_state {
  API_VOTER_UNKNOWN, /* only the leader knows; a learner has no vote */
  API_VOTER_COUNTS,
  API_VOTER_OUT_OF_CONTACT,
  API_VOTER_DISK_FULL,
  API_VOTER_DISK_HANGS,
  API_VOTER_MEMORY_SHORT,
  API_VOTER_STANDS_STILL, /* its log lacks entries, and gets none */
  API_VOTER_CATCHING_UP,  /* it gets a snapshot, or is an election timeout behind */
};

struct api_member {
  uint64_t id;
  const char *name;
  const char *http;       /* "HOST:PORT", as clients should use it ... */
  bool has_tls;           /* ... by https, as far as the log says so */
  struct address address; /* the same port, as this node reaches it: HOST may be a name */
  bool voter;
  bool self;
  bool match_known; /* leader only */
  uint64_t match;
  bool contact_known;
  uint64_t last_contact_ms; /* ago */
  bool up_known;
  bool up;
  enum storage_condition storage;
  enum api_voter_state voter_state;
  uint64_t level; /* the protocol version that this node speaks with it (base/protocol.h); 0: unknown */
};

/* The beginning of that member's URL. */
static inline const char *api_scheme(bool has_tls) {
  return has_tls ? "https://" : "http://";
}

/* Counters of the log. The node keeps them as long as its process lives, also when it changes clusters. */
struct api_progress {
  uint64_t leaders_seen;     /* changes of the leader, or of its term */
  uint64_t committed_before; /* entries of earlier logs */
  uint64_t pending;          /* entries that this leader has proposed, and that are not committed */
  struct histogram commits;  /* times from the proposal of an entry until a majority had it */
  uint64_t commit_us;        /* the same time of the entries that were committed last */
  uint64_t commit_stored_us; /* time until this node's own storage had them; 0: it does not have them yet */
};

/* The last events of a cluster that this node has seen: elections, votes, members. node/news.c keeps them,
 * and GET /v1/cluster/events shows them. */
enum { API_EVENTS_MAX = 64 };

struct api_event {
  /* The time in milliseconds since 1970, or one more than the number before, whichever is greater. So numbers
   * grow over restarts too, and a client can continue from the last one that it has. */
  uint64_t number;
  uint64_t wall_ms;
  const char *name; /* static; openapi.json lists them */
  uint64_t term;    /* 0: the text names none */
  char *peer;       /* the name of the other node that it is about, or NULL; owned */
  char *text;       /* one sentence; owned */
};

struct api_events {
  struct api_event ring[API_EVENTS_MAX];
  uint64_t n; /* of all events so far: the next one is ring[n % API_EVENTS_MAX] */
};

struct api_requests; /* see api/counters.h */

/* The node makes a view anew for each call of the functions below, which borrow it. */
struct api_view {
  uint64_t now_ms;  /* monotonic */
  uint64_t wall_ms; /* since 1970, UTC */
  uint64_t uptime_ms;
  uint64_t heartbeat_ms;    /* the setting: longer where nodes are far from each other */
  uint64_t founded_wall_ms; /* 0: not known here */
  uint64_t id;              /* of this node; changes when it starts afresh */
  const char *name;
  bool has_cluster;
  uint8_t cluster[CLUSTER_ID_BYTES];
  enum coracle_raft_role role;
  uint64_t term;
  uint64_t commit;
  uint64_t applied;
  uint64_t leader_commit;  /* follower: the leader's commit index, as last heard */
  uint64_t image_bytes;    /* size of the snapshot that a leader is sending to this node; 0: there is none */
  uint64_t image_received; /* bytes of it that are here */
  const struct api_member *members;
  size_t members_n;
  uint32_t size;                   /* number of members that are to vote */
  bool may_fail_known;             /* leader only */
  uint32_t may_fail;               /* voters that may fail while the others still are a majority */
  const char *voteless;            /* one sentence: why some learners get no vote; NULL: there are none */
  const struct api_member *leader; /* points into members; NULL: none is known, or it is no longer heard */
  const char *no_leader_reason; /* one sentence, without a leader or its stream: "need 2 of 3 voters, ..." */
  const char *writes_stopped;   /* one sentence, on a leader that must not take writes; else NULL */
  bool writes_begin;            /* the leader will take writes in a moment; only with writes_stopped */
  const char *writes_in_vain;   /* one sentence, on a leader whose voters get no more entries; else NULL */
  bool hands_on;             /* a leader that is transferring leadership: it takes no writes meanwhile */
  bool stops;                /* this node got SIGTERM, and only finishes requests that have begun */
  const char *disk_full;    /* one sentence, on a leader without room on its disk or its voters'; else NULL */
  bool has_reserve;         /* only disk_full stops writes, and tokens may use the disk's reserve */
  const char *memory_short; /* one sentence, on a leader that must not let documents grow; else NULL */
  bool memory_full;         /* documents cannot be replaced either, until a snapshot was taken */
  const char *stays;        /* one sentence, on a leader that hands over in vain; else NULL */
  enum storage_condition storage;  /* of this node */
  bool committed_own_term;         /* leader only: it has committed an entry of its term, so it may serve */
  bool leader_linked;              /* follower only: the leader's stream is open, so it can be asked */
  bool incomplete;                 /* joined or restarted: the store may lack even old documents */
  uint64_t complete_at;            /* it does so until this index is applied; 0: not known yet */
  bool freshness_known;            /* this node has heard at least once how far the log is committed */
  uint64_t staleness_ms;           /* the greatest age that its state may have, if freshness_known */
  const struct measures *measures; /* of the shell; NULL: there are none */
  const struct api_progress *progress; /* live; NULL: not counted */
  const struct api_requests *requests; /* live; NULL: not counted */
  const struct api_events *events;     /* live; NULL: not kept */
  const uint64_t *drops;               /* numbers of dropped datagrams, by reason */
  const char *const *drop_reasons;
  size_t drops_n; /* reasons */
  size_t connections, connections_max;
  bool lacks_tokens;           /* the store is older than the tokens that there are */
  uint64_t tokens_told_ms;     /* until then the leader will say whether there are tokens; 0: it has */
  bool leader_closed;          /* follower only: it did not reach the leader's HTTP port the last time */
  bool leader_takes;           /* follower only: it has a way to forward writes to the leader */
  const uint8_t *leader_token; /* WRITE_TOKEN_BYTES of an older leader, which takes writes by HTTP; or NULL */
  bool has_older_follower;     /* leader only: a follower forwards writes in that way */

  uint64_t election_timeout_ms; /* the setting */
  uint64_t unopened;            /* dropped datagrams that another secret has sealed */
};

/* Returns true if the store lacks nothing that it once had. */
static inline bool store_is_whole(const struct api_view *view) {
  return view->has_cluster && !view->incomplete;
}

#endif
