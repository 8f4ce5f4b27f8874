/* The API answers HTTP requests: it takes a parsed request, and writes the bytes of the answer.
 *
 * api_request() says with an enum api_action what the caller does next. Most reads and all errors are
 * answered at once. A write waits until its log entry is applied; api_complete() then writes the answer. Long
 * requests, such as exports, are worked at in slices with api_work().
 *
 * openapi.json describes every endpoint, and who answers it. api/internal.h is for the files of this
 * room. */
#ifndef CORACLE_API_API_H
#define CORACLE_API_API_H

#include "auth/grants.h"
#include "base/address.h"
#include "base/bytes.h"
#include "base/cluster_id.h"
#include "base/measures.h"
#include "base/node.h"
#include "http/request.h"
#include "replica/replica.h"

struct api;

/* ---- Options ---- */

/* An entry of the log holds a document and its names. */
enum { API_DOCUMENT_BYTES_LIMIT = CORACLE_RAFT_ENTRY_BYTES_MAX - 1024 };

/* A follower redirects the client of a write to the leader, refuses the write, or forwards it. With AUTO it
 * forwards the writes of clients that cannot follow a redirect, and redirects the others (api/forwarding.c).
 */
enum api_follower_writes { API_REDIRECT, API_REJECT, API_FORWARD_WRITES, API_AUTO };

struct api_options {
  const char *name;          /* of this node; copied */
  uint64_t seed;             /* of the ids that POST makes */
  size_t document_bytes_max; /* at most API_DOCUMENT_BYTES_LIMIT */
  uint64_t data_bytes_max;   /* of all documents; 0: no limit */
  enum api_follower_writes follower_writes;
  uint8_t token[WRITE_TOKEN_BYTES]; /* the write token: a client that sends it may write to this node */
  struct address http;              /* where others reach the HTTP port; family NONE: unknown */
  const char *host;                 /* the name by which clients reach the node, or NULL; outlives the api */
  bool loopback;                    /* the HTTP port is reached from this host only */
  bool has_tls;                     /* the HTTP port speaks TLS, too */
  uint64_t level;                   /* of this node: base/protocol.h */
  const char *cors_origins; /* "http://a.example,https://b.example:8443" or "*"; NULL or "": none; copied */
};

/* Checks a list of origins. Returns NULL, or the rest of a sentence about the mistake: "is not ...". */
const char *api_origins_fault(const char *list);

/* The caller frees the api with api_free(), which takes NULL too. */
struct api *api_new(const struct api_options *);
void api_free(struct api *);
/* Sets the cluster's secrets, of HTTP_SECRET_BYTES each: a command on a node's host may prove that it can
 * read either. `other` is all zero if there is one only. To be called before the first request, and when they
 * have changed. */
void api_set_secrets(struct api *, const uint8_t *secret, const uint8_t *other);

/* ---- The node, as the endpoints show it ---- */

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

struct api_requests; /* their counts: see api_requests_new() */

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
  const char *older_members; /* on a leader whose members may not all know indexes and documents that expire:
                                the rest of a sentence that begins with one of these; else NULL */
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
  const char *tokens_too_old;  /* as older_members, for tokens */
  bool leader_closed;          /* follower only: it did not reach the leader's HTTP port the last time */
  bool leader_takes;           /* follower only: it has a way to forward writes to the leader */
  const uint8_t *leader_token; /* WRITE_TOKEN_BYTES of an older leader, which takes writes by HTTP; or NULL */
  bool has_older_follower;     /* leader only: a follower forwards writes in that way */

  uint64_t election_timeout_ms; /* the setting */
  uint64_t unopened;            /* dropped datagrams that another secret has sealed */
};

/* ---- A request ---- */

/* The types of imports. Clients that use another name for one are told this one. */
#define API_STREAMED_TYPE "application/x-ndjson"
#define API_TABLE_TYPE "text/csv"
/* Bodies of these types are streamed, whatever their length: tell http_parser_new(). */
#define API_STREAMED_TYPES API_STREAMED_TYPE ", " API_TABLE_TYPE

enum { API_TABLE_BYTES_MAX = 16 * 1024 * 1024 }; /* the console knows it too: table_file.js */

/* An answer that is streamed pauses (API_WORKING) when so much of it waits to be sent. */
enum { API_STREAM_BYTES = 64 * 1024 };

enum api_action {
  API_RESPONDED,  /* `out` has the whole response, or the rest of it */
  API_WAITING,    /* the replica will have a result for `waiter`: pass it to api_complete() */
  API_WORKING,    /* call api_work(), in this turn or a later one, when `out` has room */
  API_STARVED,    /* call api_work() when more of the body has come, or its end */
  API_SLEEPING,   /* call api_work() when api_next_awake() has returned `waiter` */
  API_FORWARD,    /* send the request to the leader, as api_forward_request() writes it */
  API_UPGRADE,    /* `out` has 101; from the next byte on the connection carries frames from a leader */
  API_LEADERLESS, /* no leader takes the request now, and nothing was done: close the call, and begin the
                     request again when the view has changed */
};

/* A request that is not answered yet. The caller owns the struct, does not move it until the request was
 * completed or cancelled, and then calls api_call_close(). The first part is private to api/. */
struct api_call {
  uint8_t kind;                /* of a document's write */
  const struct route *route;   /* NULL: none was found */
  struct kept_read *kept;      /* of a read that waits; owned */
  struct selection *selection; /* of a list with conditions or the like; owned, or NULL */
  struct job *job;             /* of a request that takes several turns or results; owned, or NULL */
  struct replica_read read;    /* of a read or a work that waits */
  struct command_once once;    /* of a write with an Idempotency-Key */
  struct list_link in_flight;  /* linked: the write has a key, and no answer yet */
  struct slot *slot;           /* of an export, import or filtered list; owned, or NULL */
  struct bytes location;       /* path of the document that a POST with a key makes; owned */
  const char *origin;  /* scripts of this origin may read the answer, or NULL; the api's, or member_origin */
  char *member_origin; /* the origin of a page that another node of the cluster has served; owned, or NULL */
  struct bytes prefix; /* the path at which a proxy shows this node, such as "/db"; empty: none; owned */
  bool by_https;       /* its client reaches this node by https, so URLs for it begin with that */

  struct grant *grant; /* what its client may do; owned */
  bool has_token;      /* its client has brought a token, which may be new, or none of this cluster's */
  uint8_t token[TOKEN_HASH_BYTES]; /* the hash of that, or of the key of its proof */
  bool needs_token_check;          /* the leader has to be asked what that may do */
  bool is_proven;                  /* its client has read the cluster's secret */
  bool needs_own_rights;           /* it gets 401 rather than the smaller answer that anyone would get */
  bool offers_basic;               /* a 401 also asks for a password: its client is no browser */
  struct address client;           /* for the log; family NONE: not known */
  bool lacks_token;                /* there are tokens, and it came without one, as anyone still may */
  const char *notice;  /* the same as `warning`, for a change of the cluster that somebody asks for */
  const char *warning; /* one line for the node's log, or NULL; belongs to the api until the next request */
  bool is_shared; /* a follower forwards it over the connection that all its clients share, which must stay */
  bool keep_alive;
  bool head_only;
  bool http_1_0;
  bool minimal;        /* Prefer: return=minimal */
  bool streams;        /* the answer may leave in parts: `out` has one */
  bool has_no_effect;  /* a write has stored nothing so far, so it may still be refused with 503 */
  bool follows;        /* the request waits for changes, and may never end by itself */
  bool hurries;        /* set by the caller: a request that follows changes ends with what there is */
  size_t units;        /* work, in units of api_work(), done without a budget; the caller subtracts it */
  uint64_t give_up_ms; /* LEADERLESS and FORWARD: the end of its wait for a leader; 0: it does not wait */

  struct replica_result result; /* the caller may keep one here until it calls api_complete(); owned */

  /* Of a request whose body is streamed. The caller appends to `body` as long as it has less than
   * body_bytes_max; api/ takes bytes from the front. */
  struct bytes body;     /* owned */
  size_t body_bytes_max; /* 0: the rest of the body is not wanted, and need not be read */
  bool body_ended;       /* set by the caller: the whole body has come */
};

/* How a request has come. */
struct api_arrival {
  uint64_t ms;         /* when it came. From then on it may wait for a leader, for ?wait_ms= or by default for
                          WAIT_DEFAULT_MS since there last was one. 0: it does not wait */
  bool is_proven;      /* struct api_call: the request is begun again */
  bool is_turned_away; /* its address has had so many 401 that this request gets 429 instead */
  bool by_follower; /* over a stream that only members of the cluster have: a follower forwards the request */
  bool is_encrypted; /* its client speaks TLS */
  bool is_local;     /* its client is on this host, and came over loopback */

  struct address client; /* family NONE: not known */
};

/* Begins a request. It never fails: a mistake in the request gets an answer that says so. `call` is filled in
 * every case. A request whose body is streamed is given with its head alone. If it is answered at once, the
 * response closes the connection, and the caller drops the body. */
enum api_action api_request(struct api *, const struct api_view *, struct replica *,
                            const struct http_request *, const struct api_arrival *, struct api_call *call,
                            void *waiter, struct bytes *out);
/* Checks a request as far as its rights, and does nothing else. RESPONDED: `out` has the refusal, or nothing
 * if there is none. WAITING, only if the body is still to come: the leader is asked for the newest tokens,
 * and api_complete() responds likewise. The call is good for api_sender_of(), and is then closed. A request
 * that was not refused is begun with api_request(), and with the `is_proven` of this call. */
enum api_action api_request_head(struct api *, const struct api_view *, struct replica *,
                                 const struct http_request *, const struct api_arrival *, bool lacks_body,
                                 struct api_call *call, void *waiter, struct bytes *out);
/* Notes whether there is a leader now. To be called once in a turn. */
void api_look_for_leader(struct api *, const struct api_view *);
/* Appends a sentence for the log when it becomes so that other hosts may do everything here without a token;
 * else nothing. To be called once in a turn. */
void api_look_at_openness(struct api *, const struct api_view *, const struct replica *, struct bytes *out);

/* Continues a request with the result that it waited for. Closes the result. Returns RESPONDED, WAITING,
 * WORKING or STARVED. */
enum api_action api_complete(struct api *, const struct api_view *, struct replica *, struct api_call *,
                             void *waiter, struct replica_result *, struct bytes *out);
/* Continues a request that is WORKING or STARVED. *budget is in units of about one byte of text looked at; a
 * mebibyte takes 3 to 5 ms. The work done is subtracted; it may exceed the budget a little, which then is 0.
 * Returns as api_complete() does. */
enum api_action api_work(struct api *, const struct api_view *, struct replica *, struct api_call *,
                         void *waiter, size_t *budget, struct bytes *out);
/* Cancels a request whose client has gone. True: the request is over. False: it is in the log, and its result
 * is still to come; api_complete() takes that, and answers RESPONDED at once. */
bool api_cancel(struct replica *, struct api_call *);
/* Answers a request that this node had to cancel because it has given up its state; the client is still
 * there. */
void api_abandoned(struct api *, const struct api_view *, const struct api_call *, struct bytes *out);
void api_call_close(struct api_call *);
/* The cluster takes tokens, and there is something that needs one. */
bool api_is_closed(const struct api *);
bool api_has_tls(const struct api *); /* as in struct api_options */

/* Answers bytes that are no request (HTTP_FAILED), or a connection that is too slow (408), and closes the
 * connection. `head` has the headers that were read (http_parser_headers()). */
void api_malformed(struct api *, const struct api_view *, const struct http_request *head,
                   const struct http_error *, struct bytes *out);

/* ---- Sharing a node between tokens ---- */

struct api_sender {
  const char *name; /* of its token, or GRANT_ANYONE; empty: a command that has read the secret; borrowed */
  bool manages;     /* it has shown the right to manage */
};
struct api_sender api_sender_of(const struct api_call *);
/* Decides whether `holder` gives up one of its slots when all are taken. Each has so many of them. The right
 * to manage comes first; equals share evenly. */
bool api_gives_way(struct api_sender holder, size_t holder_n, struct api_sender asker, size_t asker_n);
/* Returns the waiter of the next request that has lost its slot to another token, or NULL. The caller ends
 * it. */
void *api_next_displaced(struct api *);
/* Returns about how much memory the request holds beside its call and its answer. */
size_t api_call_bytes(const struct api_call *);
/* Answers with 503 a request that is ended to make room for others, and closes the connection. `head` has the
 * headers that were read (http_parser_headers()). */
void api_refuse_busy(struct api *, const struct api_view *, const struct http_request *head,
                     const char *detail, struct bytes *out);

/* ---- Requests over connections beyond --max-connections ---- */

enum api_place {
  API_PLACE_NEEDED, /* the request is about documents, or unknown */
  API_PLACE_STREAM, /* it follows changes, and may keep its place for ever */
  API_PLACE_MANAGE, /* it is about tokens */
  API_PLACE_SPARED, /* it is about the node or its cluster, as those of probes: it may be answered without a
                       place, if the connection then ends */
  API_PLACE_MEMBER, /* another node sends it, which needs no place */
};
enum api_place api_place_of(const struct api *, const struct http_request *);

/* Answers a request for which there is no place, and closes the connection. False: nothing was written. The
 * request is of a browser's EventSource, which comes back after a connection that has ended, and never after
 * a 503. */
bool api_refuse_connection(struct api *, const struct api_view *, const struct http_request *,
                           struct bytes *out);

/* ---- Requests that follow changes: GET /v1/changes is API_SLEEPING while there are none ---- */

/* There is something to do for api_look_for_changes(). */
bool api_changes_are_due(const struct api *, const struct replica *, uint64_t now_ms);
/* Wakes the requests that have news, or whose time has come. To be called once in a turn, if it is due. */
void api_look_for_changes(struct api *, const struct api_view *, const struct replica *);
/* Returns the waiter of the next request that is awake again, or NULL. */
void *api_next_awake(struct api *);
/* Returns the time at which api_look_for_changes() is due at the latest. */
uint64_t api_wakeup_ms(const struct api *);

/* ---- Forwarding a write to the leader ---- */

/* A forwarded write has this header, with the name of the follower. */
#define FORWARDED_BY "Coracle-Forwarded-By"

/* ... and this one with the hash of the token that it came with, in hexadecimal digits. */
#define FORWARDED_TOKEN "Coracle-Forwarded-Token"
#define FORWARDED_TOKEN_HOST "host" /* a command on the follower's host, which has read the secret */

static inline bool request_is_forwarded(const struct http_request *request) {
  return http_request_header(request, HTTP_CORACLE_FORWARDED_BY).at != NULL;
}

/* Writes the request as it goes to the leader: with the same method, target, end-to-end headers and body,
 * with FORWARDED_BY, and with the token of an older leader. A body that is streamed is left out: it follows
 * in chunks (http_response_chunk()). */
void api_forward_request(struct api *, const struct api_view *, const struct api_call *,
                         const struct http_request *, struct bytes *out);
/* Writes the leader's answer for the client. `head` has the header lines as received, each with its CRLF. */
void api_forward_response(struct api *, const struct api_call *, int status, struct slice head,
                          struct slice body, struct bytes *out);
/* Writes the answer up to its body, which follows in chunks. */
void api_forward_stream(struct api *, const struct api_call *, int status, struct slice head,
                        struct bytes *out);
/* The leader's answer says that the leader has done nothing, so the request can be sent again: the node does
 * not lead any more, or was restarted and has a new token. After an earlier attempt (`sent_before`) the
 * answer may also say that the leader is still working at that one. */
bool api_forward_is_refused(int status, struct slice body, bool sent_before);
/* A request was sent to two leaders, and the second has answered (`answer` has all bytes). True: the answer
 * holds for the first attempt too, which may still be on its way. */
bool api_forward_is_decided(const struct http_request *, struct slice answer);
/* The request has an Idempotency-Key, valid or not: sent twice, it takes effect once. */
bool idempotency_is_asked(const struct http_request *);
/* Answers a request that got no answer from the leader: 504 with an unknown outcome if it was sent, else 503.
 */
void api_forward_failed(struct api *, const struct api_view *, const struct api_call *, bool sent,
                        struct bytes *out);

/* ---- Counts of answered requests, for GET /metrics ----
 *
 * They are counted by route, method and status, with the time that each took. Counting one is a few
 * additions. */

/* The caller releases them with free(). */
struct api_requests *api_requests_new(void);

/* An answer of that status was given out, so long after the request had come. */
void api_requests_count(struct api_requests *, const struct api_call *, int status, uint64_t us);

/* The request has a token that this node knows, whatever that may do. */
bool api_knows_token(const struct api *, const struct http_request *);
/* The client has shown a token that is good, or that it can read the cluster's secret. */
bool api_call_has_token(const struct api_call *);

/* For the log: "PUT" and "/v1/collections/{collection}/{id}". False: the request has no route. */
bool api_call_route(const struct api_call *, const char **method, const char **pattern);
/* The request reads or writes documents, and has no reason of its own to take long: it neither streams nor
 * waits for a revision that may be yet to come. */
bool api_call_is_prompt(const struct api_call *);

#endif
