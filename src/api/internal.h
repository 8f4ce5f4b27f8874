/* The endpoints of the API share this header. Private to api/.
 *
 * A request passes through these files, with a struct exchange that they fill in step by step:
 *
 *     api.c          begins it: finds the route in routes.c, and whether this node may answer
 *     access.c       finds out with which rights it comes, and whether they are enough
 *     request.c      checks the request's head, and its body as JSON
 *     parameters.c   reads the query parameters
 *     (an endpoint)  in one of the other files: api_routes[] names them
 *     reads.c        has a read wait until the store is new enough
 *     writes.c       turns conditions and keys into a command, proposes it, and explains its result
 *     leadership.c   refuses, redirects or forwards a request that only the leader can answer
 *     answer.c       writes the answer
 *
 * A check that returns false, and a step that returns API_RESPONDED, has written an answer, unless its
 * comment says otherwise. */
#ifndef CORACLE_API_INTERNAL_H
#define CORACLE_API_INTERNAL_H

#include <time.h>

#include "api/api.h"
#include "api/problem.h"
#include "base/ulid.h"
#include "json/order.h"
#include "json/text.h"

struct exchange;

/* ---- New ids: new_id.c ---- */

/* All zero but for the ULIDs before the first id. */
struct new_ids {
  struct ulids ulids;
  uint64_t term;                        /* the term that the following fields are about */
  uint64_t commit;                      /* the commit index when that term began here */
  bool is_done;                         /* all collections were looked at */
  char looked_at[COLLECTION_BYTES_MAX]; /* the last collection that was, in the order of their names */
  size_t looked_at_n;
};

/* Makes the id of a new document in that collection. This node leads. */
void new_id_make(struct exchange *, struct slice collection, char text[ULID_CHARACTERS]);

/* ---- The state of the API ---- */

enum {
  TOKEN_DIGITS = 2 * WRITE_TOKEN_BYTES,
  API_SECRET_BYTES = 16,
  IN_FLIGHT_BUCKETS = 1024,
  PROPOSED_BUCKETS = 256,
  WARNING_BYTES_MAX = 480,
  WARNINGS_PER_HOUR = 16,
};

/* The origins of --cors-origin. */
struct origins {
  struct bytes text; /* each origin as browsers spell it, with a NUL behind; owned */
  bool any;          /* "*" */
};

/* The lines that requests have caused in the node's log. All zero: there was none. */
struct warnings {
  uint64_t told[WARNINGS_PER_HOUR]; /* hashes of their texts */
  size_t told_n;
  uint64_t since_ms;            /* time of the first; a full table is emptied when the hour is over */
  char text[WARNING_BYTES_MAX]; /* the last line */
};

/* The text of the Date header, made anew each second. */
struct date {
  time_t s;
  char text[sizeof "Sun, 06 Nov 1994 08:49:37 GMT" + 8]; /* empty: none was written yet */
};

enum slot_kind { SLOT_EXPORT, SLOT_IMPORT, SLOT_FILTERED_LIST, SLOT_INDEX, SLOT_KINDS };

struct api {
  char *name; /* owned */
  size_t document_bytes_max;
  uint64_t data_bytes_max;
  enum api_follower_writes follower_writes;
  struct address http;
  char http_text[ADDRESS_TEXT_MAX]; /* the same, as HOST:PORT */
  const char *host; /* the name by which clients reach the node, or NULL; not owned */
  bool loopback;
  bool has_tls;
  uint64_t level;
  struct origins origins;
  char token[TOKEN_DIGITS + 1]; /* lower-case hexadecimal, as in Authorization */
  struct new_ids new_ids;
  uint8_t proof_keys[2][HTTP_PROOF_KEY_BYTES]; /* of either secret */
  uint8_t token_key[HTTP_PROOF_KEY_BYTES];     /* new tokens are made with it */
  uint64_t tokens_created;
  struct grants grants;
  bool has_logged_open;   /* the log has said that the cluster is open: api_look_at_openness() */
  uint64_t rejected_n[3]; /* requests answered with TOKEN_NEEDED, NOT_ALLOWED and TOO_MANY_REQUESTS */
  struct nonces nonces;
  struct warnings warnings;
  char notice[WARNING_BYTES_MAX]; /* the last one */
  struct date date;
  uint64_t leader_seen_ms;     /* when there last was a leader, or this node began; 0: it did not begin */
  size_t feeds_n;              /* requests that follow changes, under way */
  struct watchers *watchers;   /* those of them that sleep (watch/watchers.h); owned */
  size_t patched_n;            /* patches that are being calculated */
  bool has_large_patch;        /* one of them is large */
  uint8_t secret[API_SECRET_BYTES]; /* of this process: keys the hashes of texts that clients choose */
  struct list in_flight[IN_FLIGHT_BUCKETS];       /* of api_call.in_flight: writes.c */
  struct list slots[SLOT_KINDS];                  /* of struct slot, oldest first: slots.c */
  struct list displaced;                          /* of struct slot: their requests are to end */
  struct list proposed_tokens;                    /* of token_change.proposed: tokens.c */
  struct list proposed_patches[PROPOSED_BUCKETS]; /* of operation.proposed, by document */
};

/* Hashes bytes that clients choose, with the secret of this process, so that they cannot choose the hash. */
uint64_t secret_hash(const struct api *, const void *data, size_t n);

/* Other hosts reach the HTTP port, and may do everything there without a token. */
static inline bool api_is_open(const struct api *api) {
  return !api->loopback && api->grants.anyone->may == RIGHT_MANAGE;
}

/* ---- Routes: routes.c ---- */

/* Query parameters, as bits: a route lists those that it takes. */
enum parameter {
  PARAMETER_CONSISTENCY = 1,
  PARAMETER_LIMIT = 2,
  PARAMETER_AFTER = 4,
  PARAMETER_MAX_STALE = 8,
  PARAMETER_MIN_REVISION = 16,
  PARAMETER_WAIT = 32,
  PARAMETER_EXISTING = 64,
  PARAMETER_SUMMARY = 128,
  PARAMETER_SORT = 256, /* allows conditions on members too, whose names the client chooses */
  PARAMETER_OFFSET = 512,
  PARAMETER_FIELDS = 1024,
  PARAMETER_SEARCH = 2048,
  PARAMETER_COUNT = 4096,
  PARAMETER_WITH = 8192,
  PARAMETER_PLAIN_SORT = 16384, /* the PLAIN ones are those of json-server 0.17 */
  PARAMETER_PLAIN_ORDER = 32768,
  PARAMETER_PLAIN_START = 65536,
  PARAMETER_PLAIN_END = 131072,
  PARAMETER_SINCE = 262144,
  PARAMETER_EXPIRES_IN = 524288,
  PARAMETER_COLLECTION = 1048576,
  PARAMETER_PLAIN_PAGE = 2097152,
  PARAMETER_PLAIN_LIMIT = 4194304,
  PARAMETER_CREATE = 8388608,
  PARAMETER_TOKENS = 16777216,
  PARAMETER_DRY_RUN = 33554432,
  PARAMETER_ROWS = 67108864,
  PARAMETER_TABLE = 134217728, /* all options of csv/csv.h */
};

/* Media types of answers, as bits: a route lists those that it produces. */
enum media {
  MEDIA_JSON = 1,
  MEDIA_NDJSON = 2,
  MEDIA_TEXT = 4,
  MEDIA_EVENTS = 8,
  MEDIA_PAGE = 16,
  MEDIA_CSV = 32,
};
enum { MEDIA_EXPORTS = MEDIA_NDJSON | MEDIA_CSV }; /* a list in these has all documents, not a page */

/* The nodes that may answer. */
enum responder {
  BY_ANY,    /* every node, always */
  BY_READER, /* a node that can read documents */
  BY_WRITER, /* a leader that takes writes */
  BY_LEADER, /* a leader, whether or not it takes writes */
};

/* An endpoint answers the request, or says what happens next. */
typedef enum api_action endpoint(struct exchange *);

struct route {
  const char *pattern; /* of the path; {collection}, {id} and {member} stand for one segment each */
  enum http_method method;
  enum responder responder;
  enum need need;
  unsigned parameters;    /* enum parameter bits */
  unsigned produces;      /* enum media bits; 0: the answer does not depend on Accept */
  const char *body_types; /* media types that it takes, with commas; NULL: it ignores the body */
  endpoint *endpoint;
};

extern const struct route api_routes[];
extern const size_t api_routes_n;

/* documents.c, transactions.c */
endpoint document_get;
endpoint document_post;
endpoint document_put;
endpoint document_patch;
endpoint document_delete;
endpoint collection_drop;
endpoint transaction_post;

/* lists.c, indexes.c */
endpoint collections_get;
endpoint collection_get;
endpoint index_put;
endpoint index_get;
endpoint index_delete;
endpoint indexes_get;

/* export.c, import.c, restore.c: NDJSON */
endpoint backup_get; /* collections_get() in NDJSON */
endpoint backup_post;
endpoint collection_export; /* collection_get() in NDJSON */
endpoint collection_import; /* document_post() in NDJSON or CSV */
/* Checks the head of a table's import, at any node. False: it is too large, or a node is too old for it. */
bool import_table_admits(struct exchange *);

/* feed.c */
endpoint changes_get;

/* tokens.c */
endpoint tokens_get;
endpoint token_add;
endpoint token_set;
endpoint token_renew;
endpoint token_remove;
endpoint token_remove_former;
endpoint token_remove_latter;
/* A name that a token can have; and a collection that one can be for: "items", or "carts-*". */
bool token_name_is_valid(struct slice);
bool token_pattern_is_valid(struct slice);

/* cluster.c, membership.c, metrics.c */
endpoint root_get;
endpoint livez_get;
endpoint readyz_get;
endpoint metrics_get;
endpoint cluster_get;
endpoint events_get;
endpoint leader_post;
endpoint member_delete;
endpoint size_put;
endpoint replication_get;

/* page_file.c */
endpoint openapi_get;
endpoint page_get; /* root_get() for browsers */
endpoint page_file_get;

/* ---- The exchange ---- */

/* Requirements of a read on the state that it is answered from. */
struct consistency {
  bool stale;            /* ?consistency=stale: this node's own state will do */
  bool bounded;          /* ?max_stale_ms= was given */
  uint64_t stale_ms_max; /* its value: the greatest age of that state */
  uint64_t min_revision; /* ?min_revision=; 0: any */
  uint64_t wait_ms;      /* ?wait_ms=, or its default */
  bool has_wait_ms;      /* ?wait_ms= was given: it counts however long there has been no leader */
};

/* The parts that all answers need. */
struct response {
  struct api *api;
  const struct api_view *view;
  bool keep_alive;
  bool head_only;      /* the request is HEAD: the answer has the body's length without the body */
  struct bytes *out;   /* the answer is appended here; not owned */
  bool stale;          /* the answer is to a stale read, and says how old the state is */
  const char *origin;  /* as in struct api_call */
  bool hides_node_details; /* the client may know nothing of this node: no Coracle headers */
  bool offers_basic;   /* as in struct api_call */
  struct slice prefix; /* goes before each path of this node that the answer names: as in struct api_call */
  uint64_t clock_ms;   /* replica_clock_ms(), by which documents expire */
};

/* One request on its way to its answer. It lives as long as one call from outside. A request that waits keeps
 * what it needs in its struct api_call; it then continues with a new exchange, which has no request, route,
 * collection or id. */
struct exchange {
  struct response response;
  struct api *api;
  const struct api_view *view;
  struct replica *replica;
  const struct http_request *request;
  struct api_call *call;
  const struct route *route;
  void *waiter;     /* the caller's, for replica_propose() */
  uint64_t arrival_ms; /* when the request came; 0: it does not wait for a leader */
  bool by_follower; /* struct api_arrival, as is the next one */
  bool is_proven;
  bool is_turned_away;
  struct slice body;                /* of the request, as body_text() returns it */
  const struct json_error *checked; /* the result of checking the body; NULL: it was not checked yet */
  struct slice body_id;             /* the body's own id, once it was checked (body_check()) */
  struct slice collection;          /* valid, from the path; .at NULL: the route has none */
  struct slice id;                  /* the same; or the member of an index */
  bool names_member;                /* `id` is such a member */
  struct consistency consistency;
  enum media media;      /* of the answer to GET or HEAD */
  uint64_t limit;        /* ?limit=, or its default */
  struct slice after;    /* ?after=, or empty */
  struct slice since;    /* ?since=; .at NULL: it was not given */
  struct slice followed; /* ?collection=; .at NULL: it was not given */
  bool replaces;         /* ?existing=replace */
  bool merges;           /* ?existing=merge */
  bool summarizes;       /* ?summary=true */
  uint64_t lasts_ms;     /* ?expires_in=; 0: it was not given */
  bool creates;          /* ?create=true */
  bool with_tokens;      /* ?tokens=true */
  bool is_dry_run;       /* ?dry_run=true */
  bool has_rows;         /* ?rows= was given */
  uint64_t rows;         /* its value */
};

/* ---- Answers: answer.c ----
 *
 *     response_begin(a, 200, CACHE_NO_STORE);
 *     http_response_header(a->out, "Link", link);
 *     response_end_json(a, &body);
 *
 *     respond_problem(a, PROBLEM_DOCUMENT_NOT_FOUND, "There is no ...");
 *
 * A problem with further members or headers is written in steps: problem_open() and the members into a body,
 * response_begin_problem(), the headers, response_end_problem(). */

struct response response_for(struct api *, const struct api_view *, const struct api_call *,
                             struct bytes *out);

/* A cache may keep documents if it asks each time whether they are current, and nothing else. */
enum cache { CACHE_NO_CACHE, CACHE_NO_STORE };

/* Writes the status line, Server, Date, Cache-Control, the Coracle-* headers, and those for browsers. */
void response_begin(const struct response *, int status, enum cache);
/* End the answer, with a JSON body, which is released, or without one. */
void response_end_json(const struct response *, struct bytes *body);
void response_end_empty(const struct response *);

/* Writes ETag: the revision in quotes, a strong validator that is the same on every node. */
void response_etag(const struct response *, uint64_t revision);
/* Writes the document's ETag, and Coracle-Expires-In if it expires. */
void response_document_headers(const struct response *, const struct store_record *);
/* Appends the document's path, percent-encoded, as the client reaches it. */
void response_document_path(const struct response *, struct slice collection, struct slice id,
                            struct bytes *);

/* Writes a whole answer. */
__attribute__((format(printf, 3, 4))) void respond_problem(const struct response *, enum problem,
                                                           const char *detail, ...);
/* Writes a whole answer, with the ETag of fault->current. */
void respond_error(const struct response *, const struct error *);
/* Writes the status line, the common headers, and Retry-After with a 503 or 429. A 507 has none, for nobody
 * knows when there will be room. */
void response_begin_problem(const struct response *, enum problem);
/* Closes the object in `body`, ends the answer with it, and releases it. */
void response_end_problem(const struct response *, struct bytes *body);

/* Details of PROBLEM_INVALID_ID and PROBLEM_INVALID_COLLECTION. */
extern const char invalid_id_detail[], invalid_collection_detail[];

/* Seconds until the document expires at `clock_ms` (replica_clock_ms()), rounded up, at least 1; 0: it stays.
 */
uint64_t expiry_left_s(const struct store_record *, uint64_t clock_ms);

/* JSON objects are written member by member, straight into the bytes of an answer.
 *
 *     bytes_append_string(out, "{");
 *     field_string(out, "name", slice_of("coracle"));
 *     field_u64(out, "term", 7);
 *     bytes_append_string(out, "}");
 *
 * Each member writes the comma before it, unless the last byte so far is the object's brace. Names are not
 * escaped. field_name() writes the name and the colon; the caller appends the value. */
void field_name(struct bytes *, const char *name);
void field_string(struct bytes *, const char *name, struct slice value);
void field_u64(struct bytes *, const char *name, uint64_t value);
void field_bool(struct bytes *, const char *name, bool value);
void field_null(struct bytes *, const char *name);
/* The member "etag": a revision with the quotes that an ETag has. */
void field_etag(struct bytes *, uint64_t revision);
/* A node's id: 16 hexadecimal digits in quotes, since the numbers of many clients do not hold 64 bits. */
void field_node_id(struct bytes *, const char *name, uint64_t id);
/* A time since 1970, in RFC 3339: UTC, with milliseconds. */
void field_time(struct bytes *, const char *name, uint64_t wall_ms);
/* A node's HTTP port as a URL: "http://HOST:PORT", or "https://HOST:PORT". */
void field_url(struct bytes *, const char *name, const struct api_member *);
/* The member "role", of this node. */
void field_role(struct bytes *, const struct api_view *);
/* The member "leader": {"id", "name", "http"}, or null. */
void field_leader(struct bytes *, const struct api_view *);

/* ---- Checks of a request: request.c ---- */

/* Takes the part before the first `separator`, or all, off the front of *rest, without the spaces around it.
 * Quoted strings (RFC 9110, 5.6.4) are not split; an open quote reaches to the end. */
struct slice header_take(struct slice *rest, char separator);
/* Takes the next member off the front of a list with commas; false at its end. Skips empty members. */
bool header_next_item(struct slice *list, struct slice *member);

/* A list with commas, without quoted strings, has that member, in upper or lower case. */
bool header_has_item(struct slice list, struct slice name);

/* `list` has passed api_origins_fault(); NULL and "": none. */
void origins_init(struct origins *, const char *list);
/* Returns the value for api_call.origin: the origin of the web page that has sent the request, if its scripts
 * may read the answer. --cors-origin allows that, or another node of the cluster has served the page;
 * *member_origin is then a copy for the caller to free(), else NULL. Needs only the headers of the request.
 */
const char *cors_allowed_origin(const struct api *, const struct api_view *, const struct http_request *,
                                char **member_origin);
/* False: the request comes from a web page that may not use this node. */
bool origin_check(struct exchange *);
/* The request's Host has this node's own port, and its own address or, on loopback, any name of its host. A
 * client that sends it reaches the node directly. */
bool origin_host_is_own(const struct exchange *);
/* Write the headers that let a page read the answer, and those of the answer to a browser's OPTIONS.
 * `granted` is api_call.origin; `methods` is the value of Allow. */
void cors_headers(const struct origins *, const char *granted, struct bytes *out);
void cors_preflight_headers(const struct exchange *, struct slice methods);

/* False: the request came from another host in plain HTTP, though this node has a certificate. */
bool https_check(struct exchange *, const struct api_arrival *);

/* Sets the call's warning, for the node's log. Clients cause these lines, so each is written once, and few in
 * an hour. A line may have text from a client only where that was found to be harmless. */
__attribute__((format(printf, 2, 3))) void api_warn(struct exchange *, const char *format, ...);

/* Appends the path at which a proxy shows this node to the client: the value of X-Forwarded-Prefix, without a
 * slash at its end. Where several proxies have added one each, they are joined. Appends nothing if that is no
 * plain path: a Location or Link must not lead to another host. */
void proxy_prefix_append(const struct http_request *, struct bytes *);

/* The write token in "Authorization: Bearer TOKEN" (RFC 6750). */
enum authorization {
  AUTHORIZATION_MISSING, /* there is no bearer token */
  AUTHORIZATION_WRONG,
  AUTHORIZATION_RIGHT, /* it is this node's own */
};
enum authorization authorization_of(const struct api *, const struct http_request *);
/* Another member of the cluster sends the request, for itself or for a client. */
bool is_from_member(const struct exchange *);

/* Returns the name of a media type, such as "application/json"; static. */
const char *media_name(enum media);
/* Sets x->media to the type among `produced` (enum media bits; 0: there is no choice) that Accept prefers.
 * False: Accept allows none of them. */
bool accept_choose(struct exchange *, unsigned produced);

/* False: the body is compressed, or encoded in another way. */
bool content_check_encoding(struct exchange *);
/* The request's Content-Type is that one, whatever its parameters. */
bool content_is(const struct http_request *, const char *type);
/* False: the route does not take the body's type. */
bool content_check_type(struct exchange *);
/* Writes the header that lists the types of bodies that the route takes, if any: Accept-Patch, Accept-Post,
 * or Accept for PUT. */
void content_types_header(const struct route *, struct bytes *out);

/* The client prefers answers to writes without a body (RFC 7240: return=minimal). */
bool prefers_minimal(const struct http_request *);

/* ---- Documents in bodies: request.c ----
 *
 * A document is checked once: it must be a JSON object that the store takes. The store gets the client's own
 * bytes, without white space around the object. An id that is missing is put in front, or in the place of a
 * null. */

enum { BODY_SMALL_BYTES = 16 * 1024 }; /* a longer text is checked in slices */

/* Returns the text without the byte order mark that some programs put in front (RFC 8259, 8.1). */
struct slice body_text(struct slice sent);
/* Checks a text that may be a document, and returns its own id: the value of its member "id", as it stands in
 * the text; at == NULL: it has none. */
struct slice body_check(const struct api *, struct slice text, struct json_error *);
/* Begins the same check in slices. json_checker_found() gives the own id. */
struct json_checker *body_checker_new(const struct api *, struct slice text);
/* Walks to the own id of a value that was not checked by itself: a part of a text, or a patch's result. */
struct slice body_find_id(struct slice value);
/* Fills in the fault of a text that json_check() has refused. */
void body_syntax_error(const struct json_error *, struct error *);
/* Sets x->body_id. False: the request's body is not JSON. */
bool body_require_json(struct exchange *);
/* Answers with the fault; where the body may be many documents, with the way to import them. */
void body_reject(struct exchange *, struct error *);
/* For a route that reads no body (ignored_bodies.c). False: the request's body asks for something. */
bool body_may_be_ignored(struct exchange *);

struct body {
  struct slice object; /* not owned: within the text */
  bool has_id;         /* there is a member "id" that is not null */
  struct slice null;   /* the value of "id" if that is null; not owned; else .at == NULL */
  struct bytes id;     /* the string, or the digits of the integer; empty, so not valid, for others; owned */
};

/* Reads a document from a value, without white space around it, of a text that was checked. False: fills in
 * the fault, and there is nothing to close. Else body->id is to be closed. */
bool body_take(struct slice value, struct slice own_id, struct body *, struct error *);
/* Returns the document's bytes: the object itself, or (in `storage`) with that id put in. An id that is an
 * integer in `current`, the document that is replaced (n == 0: there is none), stays one: 17 does not become
 * "17". */
struct slice body_document(const struct body *, struct slice id, struct slice current, struct bytes *storage);

/* ---- Query parameters: parameters.c ---- */

enum {
  LIST_LIMIT_DEFAULT = 100,
  LIST_LIMIT_MAX = 1000,
  LIST_PAGE_BYTES_MAX = 2 * 1024 * 1024, /* a page that has so much ends early */
  SELECTION_SORTED_MAX = 100000,         /* documents of an order, up to the end of the page */
  EXPIRES_IN_MAX_S = 315360000,
};
#define EXPIRES_IN_ALLOWED "a whole number of seconds from 1 to 315360000 (ten years)"

/* Reads the parameters into the exchange; x->media is known. `known` has the route's enum parameter bits.
 * False: a parameter is unknown, given twice, or out of its range. A node that ignored one, such as
 * min_revision, would answer another question than was asked. */
bool parameters_read(struct exchange *, unsigned known);
/* Returns the name as a static string if it is that of a table's option, else NULL. */
const char *parameters_table_option(struct slice name);
/* Reads an expires_in, of a request or a backup. False: it is not EXPIRES_IN_ALLOWED; nothing is answered. */
bool expiry_read(struct slice text, uint64_t *lasts_ms);

/* A selection has the parameters of a list beside limit and after: conditions, an order, a page by its
 * number, or some members only. Lists and exports without any of these have none. */
struct selection {
  struct query query;
  uint64_t offset;
  bool is_uncounted;  /* ?count=false */
  bool with_revision; /* ?with=revision */

  /* The list begins behind a document. */
  struct bytes after;       /* ?after= as it was given */
  struct bytes after_id;    /* the id in it, if it is a place in an order */
  struct place after_place; /* points into these two */

  struct bytes link; /* of the next page: the path, and the parameters that do not say which page it is */
  struct bytes link_after; /* the parameter `after`, as it was sent */
  bool has_plain_page;     /* the page is given by _start and _end, or the like */
};
void selection_free(struct selection *);

/* Answers a list with a selection, when the store may be read: with a page, or an export. Both look through a
 * view of the store in slices. */
enum api_action selection_get(struct exchange *);
enum api_action selection_page(struct exchange *);   /* lists.c */
enum api_action selection_export(struct exchange *); /* export.c */
enum api_action csv_export(struct exchange *);       /* csv_export.c */

/* ---- Conditions: writes.c ----
 *
 * If-Match and If-None-Match (RFC 9110, 13) compare with a document's ETag, its revision in quotes. The
 * conditions of a read are judged at once. Those of a write become the condition of its command: they are
 * judged when the command is applied, on the document of that moment. Documents have no date, so
 * If-Modified-Since and If-Unmodified-Since are ignored, as 13.1.3 and 13.1.4 say. */

enum preconditions {
  PRECONDITIONS_HOLD,
  PRECONDITIONS_NOT_MODIFIED, /* 304: If-None-Match names the document's revision */
  PRECONDITIONS_FAILED,       /* 412: If-Match does not */
  PRECONDITIONS_INVALID,      /* they are malformed, which was answered */
};

/* Judges the conditions of GET and HEAD on a document of that revision. */
enum preconditions preconditions_of_read(struct exchange *, uint64_t revision);
/* Sets the condition of a command on one document, which has the default before. */
bool preconditions_of_write(struct exchange *, struct command *);
/* The same for an operation in a transaction, which has its conditions as strings (at == NULL: not given).
 * Returns NULL, or a sentence about the mistake. */
const char *preconditions_of_operation(struct slice if_match, struct slice if_none_match, struct command *);
/* A DELETE that finds no document gets 404 whatever its If-Match says, since conditions count only where the
 * request would succeed without them (RFC 9110, 13.2.1). But the store judges the condition first. So this
 * replaces the condition of a DELETE by an equivalent one that lets the store find that there is no document.
 * It leaves other commands alone. preconditions_of_write() calls it. */
void preconditions_adjust_delete(const struct exchange *, struct command *);
/* For resources without an ETag. False: there is one of the headers; answered with 400 and the detail. */
bool preconditions_forbid(struct exchange *, const char *detail);

/* ---- Idempotency keys: writes.c ----
 *
 * A write with an Idempotency-Key (draft-ietf-httpapi-idempotency-key-header) takes effect once, however
 * often and at whichever node it is sent, also across a change of leader. The store remembers keys when it
 * applies their commands, in the order of the log, and recognises a retry there. The API looks a key up
 * before only because a retry could be refused for the changes that the first request has made, such as a
 * PATCH whose test does not hold any more.
 *
 *     idempotency_begin(x)     once the request is known to be well formed
 *     replay_if_known(x)          when the store may be read
 *     writes_propose()         puts the key into the command */

/* Reads the key, if there is one, and hashes the parts of the request that its effect depends on. False: the
 * key is malformed (400), or a request with it is under way on this node (409): its client should learn that
 * its timeout is too short. Requests under way on other nodes are unknown here; the log decides about them.
 */
bool idempotency_begin(struct exchange *);
/* Keeps the path of the document that a POST makes, for the Location of a replay. `is_made`: this server made
 * the id, which has ULID_CHARACTERS. It then goes into the key's note, since a retry makes another one. */
void idempotency_set_location(struct exchange *, struct slice id, bool is_made);
/* For a PATCH that creates, when the store may be read. Its key may be remembered for an attempt that came
 * too late to create the document, and so has decided nothing. The request then takes a further key, made
 * from that one. Its retries do the same on every node, so that one of them takes effect. */
void idempotency_skip_lost_create(struct exchange *);
/* Returns the key for the command, or NULL. */
const struct command_once *idempotency_once(const struct api_call *);
/* For requests that take no key. False: there is one; answered with 400 and the detail. */
bool idempotency_forbid(struct exchange *, const char *detail);
/* The request is over. */
void idempotency_end(struct api_call *);

/* True: the key is remembered, and the request is answered as the first one was, or with 422. */
bool replay_if_known(struct exchange *);
/* The same for the result of a command: true if the store has found a retry, or a key used for another
 * request. */
bool replay_result(const struct response *, const struct api_call *, const struct store_result *);

/* ---- Writes: writes.c ---- */

/* False: the command would have a document expire, and some members of the cluster may not know how; *fault
 * says which to upgrade, and nothing is answered. `lasts_ms` is that of struct command. */
bool expiry_is_known(const struct exchange *, uint64_t lasts_ms, struct error *);

/* Returns by how much the documents grow if a PUT or DELETE is applied to the store of now. While memory is
 * short every PUT counts as growth of at least one byte, since the document before stays in memory for a
 * while. */
uint64_t writes_growth(const struct exchange *, const struct command *);
/* False: the documents would exceed --max-data-bytes or the memory. Answered with 507, or with 503 if there
 * will soon be room. writes_fit() answers nothing; writes_space_error() then fills in the fault. */
bool writes_check_space(const struct exchange *, uint64_t growth_bytes);
bool writes_fit(const struct exchange *, uint64_t growth_bytes);
void writes_space_error(const struct exchange *, uint64_t growth_bytes, struct error *);
/* Gives the command to the replica, with the call's key if it has one. False: there is no memory for it.
 * writes_try_propose() does the same without answering. */
bool writes_propose(struct exchange *, const struct command *, uint64_t growth_bytes);
bool writes_try_propose(struct exchange *, const struct command *, uint64_t growth_bytes);

/* Answers with 201 or 200, ETag and the document; without the document for Prefer: return=minimal; with
 * Location if `located`. */
void respond_stored(const struct response *, const struct api_call *, int status, const struct store_record *,
                    bool located);
/* Returns the outcome of a DELETE as its client should see it. The document may have gone after the condition
 * was settled here (preconditions_adjust_delete()): that is NOT_FOUND. With a key it stays
 * PRECONDITION_FAILED, which is all that a replay will know. */
enum store_outcome outcome_of_delete(const struct api_call *, enum store_outcome,
                                     const struct store_record *current);
/* Fills in the fault of EXISTS, NOT_FOUND or PRECONDITION_FAILED; `current` is the document of now, or NULL.
 */
void outcome_error(enum store_outcome, const struct store_record *current, struct error *);
/* Answers a verdict other than APPLIED, with 503 or 504. */
void respond_not_applied(const struct response *, enum replica_verdict);

/* ---- Reads: reads.c ---- */

enum { WAIT_DEFAULT_MS = 5000, WAIT_MAX_MS = 60000 };

/* Answers with the endpoint now, or has the request wait until the store is new enough, also for its token.
 */
enum api_action reads_begin(struct exchange *, endpoint *);
/* The same for a read that has to wait. It answers with the last one if it waits in vain. */
typedef void read_failure_handler(const struct exchange *, enum replica_verdict);
enum api_action reads_wait(struct exchange *, endpoint *, read_failure_handler *);
/* Continues a read that waited. It fills in the exchange as it was. The endpoint may make a work of the
 * request. */
enum api_action reads_complete(struct exchange *, enum replica_verdict);
/* Answers a read that got a verdict other than READABLE. */
void respond_read_failed(const struct exchange *, enum replica_verdict);
/* Answers a stale read on a node that may lack even old documents (view->incomplete). */
void respond_store_incomplete(const struct exchange *);

/* Returns the index that the store has to apply to be up to date, as far as this node knows. */
uint64_t known_commit_index(const struct api_view *);
/* Answers with 503 not_ready, the sentence `why`, and the members "applied" and "commit". */
void respond_not_ready(const struct response *, const char *why);
/* The same with "This node has applied 12,345 of 400,000 entries.", or with the progress of a snapshot. */
void respond_catching_up(const struct response *, uint64_t until);

/* ---- Rights: access.c ---- */

enum access {
  ACCESS_GRANTED,
  ACCESS_DENIED,      /* answered */
  ACCESS_ASK_LEADER,  /* the token is not known here, and may be new: the leader has to be asked */
  ACCESS_RETRY_LATER, /* the request is to be begun again when the leader has said whether there are tokens */
};
/* The grant of a request whose head was not looked at. */
struct grant *access_default_grant(const struct api *, const struct api_view *);
/* Writes the headers that say how a client can prove what it may do. */
void access_challenge(const struct response *);
/* Finds the grant with which the request comes, and judges it by the route and its collection. */
enum access access_evaluate(struct exchange *);
/* The store has become new enough for the request. Judges it once more if the tokens have changed since, or
 * if it was unsettled. False: answered. */
bool access_recheck(struct exchange *);
/* The request that goes on may still do as much as when it began. */
bool access_is_still_valid(struct exchange *);
/* Ends a request whose rights have ended: with an answer, if none has begun. */
void access_end(struct exchange *);
/* The client may read, or write, in that collection, as far as it may do so at all. */
bool access_sees(const struct exchange *, struct slice collection);
/* Checks the rights for one part of a request; `collection` as in grant_allows(). False: the fault is filled
 * in, and the refusal is logged. */
bool access_check(const struct exchange *, enum need, struct slice collection, struct error *);
/* Tells the node's log who asks for a change: "the token shop drops the collection items". Without tokens
 * everybody may, and nothing is told. */
__attribute__((format(printf, 2, 3))) void access_audit(struct exchange *, const char *format, ...);
/* Logs that a token came unencrypted from another host. */
void access_warn_exposed(struct exchange *, struct grant *);
/* Writes the header FORWARDED_BY. */
void access_write_sender(const struct api *, const struct api_call *, struct bytes *out);
/* Writes the header FORWARDED_TOKEN. */
void access_write_token(const struct api_call *, struct bytes *out);

/* ---- Which node answers: api.c and leadership.c ---- */

/* This node leads and takes writes. Else returns false and fills in the fault; nothing is answered. */
bool leader_can_write(const struct api_view *, struct error *);

/* Returns until when the request waits for a leader; 0: it does not wait. Where there has been no leader for
 * long, only requests that say how long they wait do so. */
uint64_t leaderless_until_ms(const struct exchange *);
/* No leader takes the request now, and nothing was done. True: it waits for one, and *action is LEADERLESS.
 */
bool leaderless_waits(struct exchange *, enum api_action *action);
/* Answers with 503 and the leader's address, or with the reason why there is no leader. */
void respond_not_leader(const struct response *);
/* Answers a write on a follower that knows the leader, or returns FORWARD or LEADERLESS. */
enum api_action follower_write(struct exchange *);
/* Answers with 504: a write was proposed or sent to a leader, and nobody here knows whether it took or will
 * take effect. */
void respond_outcome_unknown(const struct response *);

/* ---- Slots for long requests: slots.c ---- */

/* Gives the request a slot, which it keeps until its work ends. False: there is none; answered with 503. */
bool slot_take(struct exchange *, enum slot_kind);
/* The request is about to declare a new index. False: its token has its share of the cluster's indexes;
 * *fault says so, and nothing is answered. */
bool slot_take_index(const struct exchange *, struct error *);
void slot_release(struct api_call *); /* fine if it has none */

/* ---- Works: api.c ----
 *
 * A work is a request that takes longer than a turn of the loop, or more than one result of the replica: an
 * export, import, patch or transaction. It has a state of its own, which begins with a struct job:
 *
 *     struct export { struct job work; ... };
 *     static const struct job_type type = {step, result, release};
 *     struct export *e = memory_zalloc(sizeof *e);
 *     return job_begin(x, &e->work, &type);        // API_WORKING
 *
 * Its functions get a new exchange each time, without request, collection and id; it keeps what it needs of
 * these. They return the next state of the request:
 *
 * - API_WORKING: step() is called again.
 * - API_STARVED: step() is called when there is more in call->body, or call->body_ended.
 * - API_SLEEPING: step() is called when the sleeper whose owner is x->waiter is awake (watch/watchers.h).
 * - API_WAITING: result() is called with the result of job_read() or job_propose().
 * - API_RESPONDED: the answer is complete. The work is released.
 *
 * A work may have several proposals under way, continue meanwhile, and get their results at any time. It
 * responds when there are none left. */

struct job;

struct job_type {
  /* Continues the work, and subtracts from *budget: see api_work(). */
  enum api_action (*step)(struct exchange *, struct job *, size_t *budget);
  /* Takes a result, which the caller closes. Not called when the client has gone. NULL: the work waits for
   * nothing. */
  enum api_action (*result)(struct exchange *, struct job *, struct replica_result *result);
  /* Releases the work. `replica` takes objects that take long to release (replica_retire_view()); NULL: the
   * node ends. */
  void (*release)(struct replica *replica, struct job *);
};

/* The functions below keep the fields, except the first. */
struct job {
  size_t bytes; /* the work's large buffers, which count against the memory for clients; set by the work */
  const struct job_type *type;
  bool reads;           /* it waits for a read, and for no proposal */
  unsigned proposals_n; /* proposals without a result */
  bool abandoned;       /* its client has gone */
  bool is_denied;       /* its client may not do this any more: it ends when all proposals have results */
};

/* Makes a work of the request. The call owns it from here on. Returns API_WORKING. */
enum api_action job_begin(struct exchange *, struct job *, const struct job_type *);
/* Waits until the store may be read for a request that came now, linearizably. The result's verdict is
 * READABLE, or job_reject_read() answers it. Returns API_WAITING. */
enum api_action job_read(struct exchange *, struct job *);
enum api_action job_reject_read(struct exchange *, enum replica_verdict);
/* Waits until the next entry is applied here (READABLE), at most so long (TOO_LATE). Returns API_WAITING. */
enum api_action job_wait(struct exchange *, struct job *, uint64_t wait_ms);
/* Proposes the command, for which there must be room (writes_check_space()). The result's verdict is APPLIED,
 * or respond_not_applied() answers it. Returns API_WAITING, or API_RESPONDED if there is no memory for the
 * command.
 */
enum api_action job_propose(struct exchange *, struct job *, const struct command *, uint64_t growth_bytes);
/* The same without an answer: false if there is no memory; else the work waits. */
bool job_try_propose(struct exchange *, struct job *, const struct command *, uint64_t growth_bytes);

/* ---- Documents on their way into the store: documents.c ----
 *
 * A document may come with a POST or PUT, in an operation of a transaction or in a line of an import. It is
 * made ready for the store in the same way each time. */

struct new_document {
  struct slice id;      /* not owned, or in `made`; n == 0: the document has no valid id */
  struct slice text;    /* to be stored; not owned, or in `storage` */
  bool has_made_id;     /* this node made the id, since the client sent none */
  uint64_t lasts_ms;    /* as in struct command; 0 until the caller sets it */
  struct bytes made;    /* owned; the id that was made here, or that had to be decoded */
  struct bytes storage; /* owned */
};

/* Takes `value`, a JSON text that was checked and has no white space around it, with its `own_id`
 * (body_check()). The document gets `id`. With id.at == NULL it keeps its own, or gets a new one. False: it
 * cannot be stored, and *fault says why. Close the document in either case. */
bool new_document_take(struct exchange *, struct slice value, struct slice own_id, struct slice collection,
                       struct slice id, struct new_document *, struct error *);
void new_document_close(struct new_document *);

/* Answers a write that document_post(), document_put(), document_delete() or collection_drop() proposed. */
void documents_complete(struct exchange *, struct replica_result *);

/* ---- Documents as lists and exports show them: lists.c ----
 *
 * A row is a document or some of its members, with its revision or without. It is written in slices, since
 * members are looked for in a text that may be long. */

/* As store_collection_after(), for the collections that the client may see. It passes over the others without
 * a look at each. */
bool next_collection(const struct exchange *, struct slice after, struct slice *name, uint64_t *count);

/* All zero before the first use. */
struct selected_row {
  bool has_begun;
  struct json_finder finder; /* of the members that are wanted */
};

/* Appends some of the document. False: there is more of it to come. */
bool selected_row_write(struct selected_row *, const struct selection *, const struct store_record *,
                        struct bytes *out, size_t *budget);

/* ---- Indexes on members: indexes.c ---- */

/* The member that the path names can have an index. False: answered with 400. */
bool index_member_is_right(struct exchange *);

/* All members of the cluster know what an index is, or have this one already. False: some may not, and *fault
 * says which nodes to upgrade. */
bool index_is_known(const struct exchange *, struct slice collection, struct slice member, struct error *);
/* The store can have no more indexes. Returns false. */
bool index_refuse_more(struct error *);

#endif
