/* Defines the state that api/ shares with the endpoints. struct api holds the state of the whole node, and
 * struct exchange holds that of one request.
 *
 * By convention, a function that takes an exchange and returns false or API_RESPONDED has already written the
 * response. A function that takes a struct error only fills that in, and its caller responds. */
#ifndef CORACLE_API_EXCHANGE_H
#define CORACLE_API_EXCHANGE_H

#include <time.h>

#include "api/response.h"
#include "api/route.h"
#include "http/authorization.h"
#include "json/text.h"

enum {
  TOKEN_DIGITS = 2 * WRITE_TOKEN_BYTES,
  API_SECRET_BYTES = 16,
  IN_FLIGHT_BUCKETS = 1024, /* lists, since a call must leave its own without knowing the api */
  WARNING_BYTES_MAX = 480,
  WARNINGS_PER_HOUR = 16,
  WAIT_DEFAULT_MS = 5000, /* the default of ?wait_ms=, the time limit for waiting for a leader or a read */
};

struct cors_origin_list {
  struct bytes text; /* the allowed CORS origins, as browsers send them, each ending in NUL; owned */
  bool any;          /* --cors-origin is "*", which allows every origin */
};

/* Limits the rate of the log warnings that requests cause. */
struct logged_warnings {
  uint64_t logged[WARNINGS_PER_HOUR]; /* hashes of the warnings that were already logged */
  size_t logged_n;
  uint64_t since_ms;            /* time of the first warning; `logged` is reset an hour later */
  char text[WARNING_BYTES_MAX]; /* the most recent warning */
};

struct date_cache {
  time_t s;
  char text[sizeof "Sun, 06 Nov 1994 08:49:37 GMT" + 8]; /* empty before the first response */
};

enum { API_CURSOR_KEY_BYTES = 32 };

/* The states of access that get a warning in the log. */
enum openness {
  OPENNESS_USUAL,
  OPENNESS_OPEN,     /* other hosts may do everything without a token */
  OPENNESS_NO_TOKEN, /* the node is closed because of its address, and the cluster has no token yet */
};

/* The node-wide state of the HTTP API. The fields up to `origins` are copied from struct api_options. */
struct api {
  const struct api_routes *routes;
  char *name; /* this node's name; owned */
  uint64_t seed;
  size_t document_bytes_max;
  uint64_t data_bytes_max;
  enum api_follower_writes follower_writes;
  struct address http;
  char http_text[ADDRESS_TEXT_MAX]; /* the HTTP address as HOST:PORT */
  const char *host;
  bool loopback;
  bool is_open_by_address;
  const char *first_token_command;
  const char *data_dir;
  bool has_tls;
  uint64_t level;
  struct cors_origin_list origins;
  struct bytes allowed_hosts; /* the value of --allowed-hosts; owned */

  char token[TOKEN_DIGITS + 1];                 /* the hex token that other nodes must send to this node */
  uint8_t proof_keys[2][HTTP_PROOF_KEY_BYTES];  /* keys to verify that a client knows a cluster secret */
  uint8_t cursor_keys[2][API_CURSOR_KEY_BYTES]; /* from those secrets; the first encrypts cursors */
  uint8_t token_key[HTTP_PROOF_KEY_BYTES];      /* the key from which new access tokens are derived */
  uint8_t secret[API_SECRET_BYTES];             /* this process's random key for hash tables */
  struct grants grants;
  struct nonces nonces;
  enum openness logged_openness; /* as api_look_at_openness() has last found it */
  uint64_t rejected_n[3];        /* numbers of TOKEN_NEEDED, NOT_ALLOWED and TOO_MANY_REQUESTS responses */
  struct logged_warnings warnings;
  char notice[WARNING_BYTES_MAX]; /* the most recent audit log message */
  struct date_cache date;
  uint64_t leader_seen_ms;                  /* the last time a leader was known; initially the start time */
  struct watchers *watchers;                /* the requests that wait for documents to change; owned */
  struct lock_table *locks;                 /* the document locks of transactions; owned */
  struct list in_flight[IN_FLIGHT_BUCKETS]; /* running requests, hashed by their idempotency key */
  struct list woken;                        /* jobs that job_wake() has woken, oldest first */
  struct list loans;                        /* the views of requests (store/loans.h) */
  struct activity *activity;                /* the table of request shapes (api/activity.h); owned */
  struct state *states;                     /* the objects that api_endpoint_state() created; owned */
  /* NULL, or a step of work for which no request waits. It returns true after the last. */
  bool (*background)(struct api *, const struct store *, size_t *budget);
  unsigned disabled_plans; /* see api_disable_plans() */
};

/* Describes state that an endpoint keeps between requests. Its address identifies that state. */
struct endpoint_state_type {
  size_t bytes;
  void (*init)(const struct api *, void *state); /* optional; the state starts as all zero */
  void (*close)(void *state);                    /* optional; releases what the state owns */
};
/* Returns an endpoint's node-wide state, which is created on first use and freed with the struct api. */
void *api_endpoint_state(struct api *, const struct endpoint_state_type *);

/* Hashes client input with a random key, so that clients cannot provoke hash collisions. */
uint64_t api_keyed_hash(const struct api *, const void *data, size_t n);

/* Updates the grants from the store's tokens. An emptied store would revoke the token of each running
 * request, and give "anyone" its default rights, so the last known grants stay until the snapshot is
 * installed. */
static inline void api_refresh_grants(struct api *api, const struct replica *replica) {
  if (!replica_is_emptied(replica)) grants_refresh(&api->grants, replica_store(replica));
}

/* Returns true if other hosts can reach the HTTP port, and have full access without a token. */
static inline bool api_is_open_without_token(const struct api *api) {
  return !api->loopback && api->grants.anyone->may == RIGHT_MANAGE;
}

/* How current the store must be for a read, according to the query parameters. */
struct read_consistency {
  bool stale;            /* ?consistency=stale: read local data without asking the leader */
  bool bounded;          /* ?max_stale_ms= was given */
  uint64_t stale_ms_max; /* the value of ?max_stale_ms= */
  uint64_t min_revision; /* the value of ?min_revision=, or 0 */
  uint64_t wait_ms;      /* the value of ?wait_ms=, or WAIT_DEFAULT_MS */
  bool has_wait_ms;      /* ?wait_ms= was given, so the request waits even if the leader is long gone */
};

/* One HTTP request and its response, as an endpoint sees them. A request that runs in several steps (job.h)
 * gets a new exchange for each step. In such an exchange, only the fields up to `waiter` are set. */
struct exchange {
  struct response response;
  struct api *api;
  const struct api_view *view;
  struct replica *replica;
  struct api_call *call;
  const struct route *route;
  void *waiter; /* identifies the request to the replica, which returns it with each result */
  const struct http_request *request;
  const struct api_arrival *arrival; /* when and how the request arrived; zeroed when it is resumed */
  struct slice collection;           /* the collection in the path; .at is NULL if the route has none */
  struct slice id;                   /* the id in the path; .at is NULL if the route has none */
  struct slice body;                 /* the request body without a byte order mark */
  const struct json_error *checked;  /* a large body's JSON validation result; NULL for a small body */
  struct slice body_id;              /* the body's "id" field; set by body_require_json() */
  struct read_consistency consistency;
  enum media media;
  struct error *rejection; /* if not NULL, reject_request() fills this in instead of responding */
};

/* Returns an exchange in which only the fields up to `waiter` are set. Its `request` is NULL. */
struct exchange exchange_new(struct api *, const struct api_view *, struct replica *, struct api_call *,
                             void *waiter, struct bytes *out);

#endif
