/* The state of the node as requests see it. node/view.c fills it in, and the API only reads it. */
#ifndef CORACLE_API_VIEW_H
#define CORACLE_API_VIEW_H

#include "base/address.h"
#include "base/cluster_id.h"
#include "base/measures.h"
#include "base/node.h"
#include "replica/replica.h"

/* Whether a voter counts towards the number of nodes that may fail, or why not. node/voters.c decides. */
enum api_voter_state {
  API_VOTER_UNKNOWN, /* this node is not the leader, or the member is a learner */
  API_VOTER_COUNTS,
  API_VOTER_OUT_OF_CONTACT,
  API_VOTER_DISK_FULL,
  API_VOTER_DISK_HANGS,
  API_VOTER_MEMORY_SHORT,
  API_VOTER_STANDS_STILL, /* the voter is behind, and its replication has stalled */
  API_VOTER_CATCHING_UP,  /* the voter is receiving a snapshot, or is an election timeout behind */
};

/* A member of the cluster, as this node sees it. */
struct api_member {
  uint64_t id;
  const char *name;
  const char *http;       /* the HOST:PORT that clients should use */
  bool has_tls;           /* clients should use HTTPS */
  struct address address; /* the IP address of the HTTP port, since HOST may be a name */
  bool voter;
  bool self;
  bool match_known; /* true only on the leader */
  uint64_t match;   /* the member's Raft match index */
  bool contact_known;
  uint64_t last_contact_ms; /* time since the last message from the member */
  bool up_known;
  bool up;
  enum storage_condition storage;
  enum api_voter_state voter_state;
  uint64_t level; /* the protocol version used with the member (base/protocol.h); 0 if unknown */
};

static inline const char *api_scheme(bool has_tls) {
  return has_tls ? "https://" : "http://";
}

/* Statistics of the log. They last as long as the process, even if the node joins another cluster. */
struct api_progress {
  uint64_t leaders_seen;     /* number of changes of the leader or its term */
  uint64_t committed_before; /* number of entries committed in earlier clusters */
  uint64_t pending;          /* number of entries that this leader has proposed but not committed */
  struct histogram commits;  /* durations from an entry's proposal to its commit */
  uint64_t commit_us;        /* that duration for the most recently committed entries */
  uint64_t commit_stored_us; /* time until those entries were on this node's own disk; 0 if not yet */
};

enum { API_EVENTS_MAX = 64 };

/* An event in the cluster, such as an election or a change of members, for GET /v1/cluster/events. */
struct api_event {
  /* The Unix time in milliseconds, raised if necessary to exceed the previous event's number. Numbers thus
   * keep growing across restarts, and a client can resume after the last one that it has seen. */
  uint64_t number;
  uint64_t wall_ms;
  const char *name; /* a static string; openapi.json lists all names */
  uint64_t term;    /* the term that the event concerns, or 0 */
  char *peer;       /* the name of the other node involved, or NULL; owned */
  char *text;       /* a description for people; owned */
};

/* The most recent events. */
struct api_events {
  struct api_event ring[API_EVENTS_MAX];
  uint64_t n; /* total number of events so far; the next goes into ring[n % API_EVENTS_MAX] */
};

/* The part of the view that is only reported, by status endpoints, metrics and the log. No read or write
 * depends on it. Every pointer may be NULL. */
struct api_report {
  uint64_t uptime_ms;
  uint64_t founded_wall_ms;     /* Unix time at which the cluster was founded; 0 if unknown */
  uint32_t size;                /* the configured number of voters */
  bool may_fail_known;          /* true only on the leader */
  uint32_t may_fail;            /* number of voters that can fail without losing the majority */
  const char *no_vote_reason;   /* why some learners are not promoted */
  const char *writes_stalled;   /* why this leader's writes do not reach a majority */
  const char *handover_failure; /* why this leader could not transfer its leadership */
  const struct api_progress *progress;
  const struct api_requests *requests; /* see api/counters.h */
  const struct api_events *events;
  const uint64_t *drops; /* numbers of dropped datagrams, one for each of `drop_reasons` */
  const char *const *drop_reasons;
  size_t drops_n;
  uint64_t undecrypted_n; /* number of datagrams that were encrypted with a different secret */
  size_t connections;     /* number of open client connections */
};

/* The node rebuilds the view before each call into the API, which must not keep pointers into it. */
struct api_view {
  /* This node. */
  uint64_t now_ms;  /* monotonic time */
  uint64_t wall_ms; /* Unix time */
  uint64_t id;      /* changes when the node starts with an empty data directory */
  const char *name;
  uint64_t heartbeat_ms, election_timeout_ms; /* the node's settings */
  size_t connections_max;
  bool is_stopping; /* the node got SIGTERM, and only finishes running requests */
  enum storage_condition storage;
  const struct measures *measures; /* memory, disk and timing figures of the process; may be NULL */

  /* The cluster. */
  bool has_cluster;
  uint8_t cluster[CLUSTER_ID_BYTES];
  enum coracle_raft_role role;
  uint64_t term;
  const struct api_member *members;
  size_t members_n;
  const struct api_member *leader; /* points into `members`; NULL if no leader is in contact */
  const char *no_leader_reason;    /* set if there is no leader, or no connection from it */

  /* How current the store is. */
  uint64_t commit, applied;                   /* log indexes */
  uint64_t leader_commit;                     /* on a follower, the leader's last known commit index */
  uint64_t snapshot_bytes, snapshot_received; /* size and progress of an incoming snapshot, or 0 */
  bool incomplete;             /* after joining or a restart, the store may lack even old documents */
  uint64_t complete_at;        /* the index at which the store will be complete; 0 if unknown */
  bool freshness_known;        /* the node has learned the commit index at least once */
  uint64_t staleness_ms;       /* upper bound for the age of the store, if `freshness_known` */
  bool lacks_tokens;           /* the cluster has tokens that the store lacks */
  uint64_t tokens_known_by_ms; /* a new node waits until then to hear whether tokens exist; or 0 */

  /* On the leader: whether it accepts writes. Each text is a message for clients, or NULL if all is well. */
  bool committed_own_term;    /* the leader has committed an entry of its term, so it may serve */
  bool is_transferring;       /* leadership is being transferred, so writes wait */
  const char *writes_stopped; /* why the leader must not accept any write */
  bool writes_resume_soon;    /* `writes_stopped` will clear in a moment */
  const char *disk_full;      /* the leader's disk, or too many voters' disks, are full */
  bool has_reserve;           /* only the full disk stops writes, and token changes may use its reserve */
  const char *memory_short;   /* documents must not grow */
  bool memory_full;           /* documents cannot be replaced either, until the next snapshot */
  bool has_older_follower;    /* an old follower forwards writes over HTTP, with the write token */

  /* On a follower: how it reaches the leader. */
  bool leader_linked;           /* the leader's replication stream is open */
  bool leader_http_unreachable; /* the last attempt to reach the leader's HTTP port failed */
  bool can_forward;             /* there is a way to forward writes to the leader */
  const uint8_t
      *leader_token; /* the write token of an old leader that takes forwarded writes over HTTP; or NULL */

  struct api_report report;
};

/* Returns true if the store lacks nothing that it once had. */
static inline bool store_is_whole(const struct api_view *view) {
  return view->has_cluster && !view->incomplete;
}

#endif
