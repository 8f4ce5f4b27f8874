/* A route connects a method and a path to an endpoint, and declares what is checked before the endpoint runs.
 *
 * To add an endpoint, write its function and its table of query parameters in a module of service/, declare
 * them in a header there, and add a row to endpoints/routes.c. Before it calls the endpoint,
 * dispatch.c:
 *
 * 1. checks the origin of a web page (source_checks.c), and finds the route (router.c);
 * 2. chooses the response's media type (content.c), and checks the client's rights (access.c);
 * 3. validates the query parameters (parameters.c) and the path, and calls the route's `check`;
 * 4. lets a read wait until the store is current (reads.c), or sends a write to the leader (forwarding.c);
 * 5. lets a retry wait for its first attempt (idempotency.c);
 * 6. refuses a write that its client may have abandoned (attempts.c).
 *
 * The endpoint then responds (response.h), proposes a write (proposals.h), or starts a job (job.h). */
#ifndef CORACLE_API_ROUTE_H
#define CORACLE_API_ROUTE_H

#include "api/api.h"

struct error;
struct exchange;

/* An endpoint is a request handler. It returns API_RESPONDED, or a value that says what it is waiting for. */
typedef enum api_action endpoint(struct exchange *);

/* ---- Query parameters ----
 *
 * A request is rejected if a parameter is unknown, repeated or invalid: a node that ignored min_revision, for
 * example, would silently return the wrong data. Endpoints read the validated values with api/parameters.h.
 */

enum parameter_kind {
  PARAMETER_TEXT,    /* any text */
  PARAMETER_LIST,    /* comma-separated values; parameter.allowed holds an example */
  PARAMETER_NUMBER,  /* an integer from `min` to `max` */
  PARAMETER_BOOLEAN, /* "true" or "false" */
  PARAMETER_CHOICE,  /* one of `choices` */
};

/* One row of a parameter table. A row without a name ends the table. */
struct parameter {
  const char *name; /* "*" matches all names that no earlier row has, and allows them to be repeated */
  enum parameter_kind kind;
  uint64_t min, max;      /* inclusive limits of a number */
  const char *choices;    /* comma-separated valid values */
  const char *allowed;    /* describes the valid values; follows "it can be" in the error message */
  const char *body_types; /* Content-Types with which the parameter may be used; NULL means all */
  const char *wrong_type; /* follows "The parameter NAME" in the error for any other Content-Type */
  bool may_repeat;
  /* Optionally validates or parses the value further. Returns false if it has rejected the request. */
  bool (*read)(struct exchange *, struct slice name, struct slice value);
};

/* ---- Routes ---- */

/* The media types of responses, as bits. */
enum media {
  MEDIA_JSON = 1,
  MEDIA_NDJSON = 2,
  MEDIA_TEXT = 4,
  MEDIA_EVENTS = 8,
  MEDIA_PAGE = 16,
  MEDIA_CSV = 32,
};

/* Says which nodes may serve a route's requests. */
enum serving_node {
  BY_ANY,    /* any node may serve it, even without a leader or current data */
  BY_READER, /* any node may serve it, once its store is as current as the request demands */
  BY_WRITER, /* only the leader may serve it, and only while it accepts writes */
  BY_LEADER, /* only the leader may serve it, even while it rejects writes */
};

enum route_flag {
  ROUTE_ENDLESS = 1 << 0,         /* the response is a stream that may never end */
  ROUTE_PLAIN_HTTP = 1 << 1,      /* other hosts may use plain HTTP even if the node has a certificate */
  ROUTE_FOR_BROWSERS = 1 << 2,    /* a request in plain HTTP is redirected to HTTPS instead of rejected */
  ROUTE_ALL_COLLECTIONS = 1 << 3, /* the response depends on which collections the token may read */
  ROUTE_ALWAYS_AUDITED = 1 << 4,  /* requests go to the audit log even if the cluster has no tokens */
  ROUTE_OPTIONAL_BODY = 1 << 5,   /* a write with an empty body needs no Content-Type */
  ROUTE_IGNORES_BODY = 1 << 6,    /* an unexpected body is ignored, as it is for GET, instead of rejected */
  ROUTE_ANY_ID = 1 << 7,          /* the path's {id} need not be a valid document id */
  ROUTE_READS_FIRST = 1 << 8,     /* the write reads the store, and may get a 4xx before it is proposed */
  ROUTE_MAY_DELETE = 1 << 9,      /* the write may be only deletes, so a full disk does not stop it unread */
  ROUTE_DECLARES = 1 << 10,       /* the write makes or removes a declaration */
  ROUTE_TAKES_KEY = 1 << 11,      /* the write may have an idempotency key (idempotency.h) */
  ROUTE_MAY_FIND = 1 << 12,       /* with the parameter `find`, the request only reads */
};

struct route {
  const char *pattern; /* the URL path; a {placeholder} matches any one segment */
  enum http_method method;
  enum serving_node responder;
  enum required_right need;
  endpoint *run;
  const struct parameter *const *parameters; /* NULL-terminated list of parameter tables; may be NULL */
  unsigned produces;      /* enum media bits; 0 if the response does not depend on Accept */
  const char *body_types; /* comma-separated media types of the request body; NULL if it takes no body */
  unsigned flags;
  /* Optionally validates the request on the node that receives it, before the request waits or is forwarded.
   * Returns false if it has rejected the request. */
  bool (*check)(struct exchange *);
};

struct api_routes {
  const struct route *all;
  size_t n;
  endpoint *not_found; /* responds to a path that matches no route */
  /* Appends advice, after a space, to the error of a request whose path has a route but is probably not
   * meant. Returns false if it has none. */
  bool (*advise_path)(const struct exchange *, struct bytes *message);
  /* Sees every command just before it is proposed, and returns false to refuse it. */
  bool (*admit)(const struct exchange *, const struct command *, struct error *);
};

const char *route_method_name(const struct route *, bool head_only);
/* Returns the request's route, and sets the exchange's collection and id. HEAD uses the route of GET. Returns
 * NULL if it has responded instead, as it does to OPTIONS and to an unknown path or method. */
const struct route *route_find(struct exchange *);

/* ---- Counting requests by route, method and status, with their durations ---- */

/* The HTTP statuses that have their own counter. Any other status counts as STATUS_OTHER. */
/* clang-format off */
#define STATUSES(X) \
  X(101) \
  X(200) X(201) X(202) X(204) X(206) \
  X(304) X(307) X(308) \
  X(400) X(401) X(403) X(404) X(405) X(406) X(408) X(409) X(410) X(411) X(412) X(413) X(414) X(415) X(416) \
  X(417) X(421) X(422) X(426) X(428) X(429) X(431) \
  X(500) X(501) X(502) X(503) X(504) X(505) X(507)
#define STATUS_INDEX(status) STATUS_##status,
enum status_index { STATUS_OTHER, STATUSES(STATUS_INDEX) STATUSES_N };
/* clang-format on */

struct route_counters {
  uint64_t responses[STATUSES_N];
  struct histogram durations;
};

struct api_request_counters {
  const struct api_routes *routes;
  uint64_t without_token; /* number of requests that were allowed without a token, although tokens exist */
  size_t rows_n;
  /* Row 0 counts requests that match no route. Two rows per route follow: for its method, and for HEAD. */
  struct route_counters rows[];
};

#endif
