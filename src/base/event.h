/* The kinds of cluster events. An event is a log line about an election or about the members.
 *
 * The call that logs the line names its kind, so the text can change freely. Programs find the kind's name in
 * GET /v1/cluster/events, and in the `event` field of the JSON and logfmt logs. The names are a public
 * interface: never change one, and describe a new one in the OpenAPI document. */
#ifndef CORACLE_BASE_EVENT_H
#define CORACLE_BASE_EVENT_H

/* The eight startup steps (docs/election.md) come first, so the value of EVENT_STEP_n is n. */
#define EVENT_KINDS(X)                                                                                       \
  X(EVENT_STEP_1, "step_1")             /* startup: the node tries to bind the shared election port */       \
  X(EVENT_STEP_2, "step_2")             /* startup: the node has bound the election port */                  \
  X(EVENT_STEP_3, "step_3")             /* startup: the port is taken, so the node becomes a follower */     \
  X(EVENT_STEP_4, "step_4")             /* startup: a follower sends ACCEPT to accept the leader */          \
  X(EVENT_STEP_5, "step_5")             /* startup: the leader sends its HTTP address and token */           \
  X(EVENT_STEP_6, "step_6")             /* startup: the follower sends its HTTP address and token */         \
  X(EVENT_STEP_7, "step_7")             /* startup: the leader saves the follower's address and token */     \
  X(EVENT_STEP_8, "step_8")             /* startup: the node opens its HTTP port */                          \
  X(EVENT_PRE_VOTE, "pre_vote")         /* the node starts a pre-vote */                                     \
  X(EVENT_CANDIDATE, "candidate")       /* the node requests votes */                                        \
  X(EVENT_VOTED, "voted")               /* the node granted its vote to a candidate */                       \
  X(EVENT_REFUSED_VOTE, "refused_vote") /* the node denied its vote to a candidate */                        \
  X(EVENT_GOT_VOTE, "got_vote")         /* the node received a vote */                                       \
  X(EVENT_LEADING, "leading")           /* the node became the leader */                                     \
  X(EVENT_FOLLOWING, "following")       /* the node follows a new leader, or its leader in a new term */     \
  X(EVENT_STEPPED_DOWN, "stepped_down") /* the node is no longer the leader */                               \
  X(EVENT_HANDS_OVER, "hands_over")     /* a leader that cannot serve writes transfers leadership */         \
  X(EVENT_LEADERLESS, "leaderless")     /* the node has had no leader for ten election timeouts */           \
  X(EVENT_MEMBERS, "members")           /* the membership changes, or a learner cannot become a voter */     \
  X(EVENT_FOLLOWER_LOST, "lost")        /* the leader lost contact with a follower */                        \
  X(EVENT_FOLLOWER_BACK, "back")        /* the leader is in contact with a lost follower again */            \
  X(EVENT_LEFT_CLUSTER, "afresh")       /* the node left a cluster that had not finished forming */          \
  X(EVENT_STOPPING, "stopping")         /* the node begins to shut down */

#define EVENT_ENUMERATOR(kind, name) kind,
#define EVENT_NAME(kind, name) name,

/* EVENT_NONE marks an ordinary log line. */
enum event_kind { EVENT_NONE, EVENT_KINDS(EVENT_ENUMERATOR) EVENT_KINDS_COUNT };

/* Returns the public name of the kind, or "" for EVENT_NONE. */
static inline const char *event_name(enum event_kind kind) {
  static const char *const names[] = {"", EVENT_KINDS(EVENT_NAME)};
  return names[kind];
}

#endif
