/* Writes HTTP responses. A respond_*() function writes a whole response, and returns API_RESPONDED for the
 * endpoint to pass on. The response_*() functions write one in parts:
 *
 *     response_begin(r, 200, CACHE_NO_STORE);
 *     http_response_header(r->out, "Link", link);
 *     response_end_json(r, &body);
 *
 * Every function that takes a `body` or `text` buffer releases it. */
#ifndef CORACLE_API_RESPONSE_H
#define CORACLE_API_RESPONSE_H

#include "api/api.h"
#include "api/problem.h"
#include "http/response.h"

struct exchange;

struct response {
  struct api *api;
  const struct api_view *view;
  struct bytes *out; /* the response is appended to this buffer */
  bool keep_alive;
  bool head_only;           /* the request is HEAD, so the body is left out */
  bool http_1_0;            /* the client does not understand chunked encoding */
  bool is_for_follower;     /* a follower has forwarded the request */
  bool stale;               /* the read has ?consistency=stale, so the response reports the data's age */
  bool hides_node_details;  /* the client has no access rights, so it gets no Coracle-* headers */
  bool offers_basic;        /* a 401 also offers Basic authentication */
  const char *origin;       /* value of Access-Control-Allow-Origin, or NULL */
  struct slice prefix;      /* a reverse proxy's path prefix, which goes before every path in the response */
  uint64_t clock_ms;        /* the cluster's replicated clock, by which documents expire */
  uint64_t revision_before; /* the revision that undoes a drop or a change by filter; 0 for other requests */
  uint64_t change_revision; /* the value of Coracle-Change for a success, or 0 */
  bool is_half_done;        /* the error leaves a part of the change, so it has that header too */
  uint64_t actions_n;       /* the value of Coracle-Actions for a success, or 0 */
};

struct response response_new(struct api *, const struct api_view *, const struct api_call *,
                             struct bytes *out);

/* Writes the WWW-Authenticate headers of a 401, with a new nonce of this node. */
void response_write_challenges(struct api *, uint64_t now_ms, bool offers_basic, struct bytes *out);

/* ---- Whole responses ---- */

enum api_action respond_json(const struct response *, int status, struct bytes *body);
enum api_action respond_empty(const struct response *, int status);
__attribute__((format(printf, 3, 4))) enum api_action respond_problem(const struct response *, enum problem,
                                                                      const char *detail, ...);
/* Sends the error in `body`, which the caller began with problem_begin_body() and may have extended. */
enum api_action respond_problem_body(const struct response *, enum problem, struct bytes *body);
enum api_action respond_error(const struct response *, const struct error *);
/* Responds like respond_problem(), but returns false so that a validating function can return the result. */
__attribute__((format(printf, 3, 4))) bool reject_request(const struct exchange *, enum problem,
                                                          const char *detail, ...);

/* ---- Responses in parts ---- */

enum cache_policy { CACHE_NO_CACHE, CACHE_NO_STORE }; /* the value of Cache-Control */

/* Writes the status line, Server, Date, Cache-Control, and the Coracle-* and CORS headers. */
void response_begin(const struct response *, int status, enum cache_policy);
void response_end_json(const struct response *, struct bytes *body);
void response_end_empty(const struct response *);
/* Begins an error response. Adds Retry-After to 503 and 429, but not to 507, which may last indefinitely. */
void response_begin_problem(const struct response *, enum problem);
/* Closes the JSON object in `body`, and ends the error response with it. */
void response_end_problem(const struct response *, struct bytes *body);
/* Ends the headers of a response whose body follows in chunks. */
void response_begin_stream(const struct response *, const char *media_type);
void response_write_chunk(const struct response *, struct bytes *text);
enum api_action response_end_stream(const struct response *);

/* Writes the ETag header. The tag is the revision in quotes, so it is the same on every node. */
void response_write_etag(const struct response *, uint64_t revision);
/* Writes a document's ETag, and Coracle-Expires-In if the document expires. */
void response_write_document_headers(const struct response *, const struct store_record *);
/* Appends a document's URL path, percent-encoded and with the proxy's prefix. */
void response_append_document_path(const struct response *, struct slice collection, struct slice id,
                                   struct bytes *);

/* Returns a document's remaining time to live in seconds, rounded up, or 0 if it does not expire. */
uint64_t seconds_until_expiry(const struct store_record *, uint64_t clock_ms);
uint64_t seconds_until_deadline(uint64_t expires_ms, uint64_t clock_ms);

/* ---- JSON fields ----
 *
 *     bytes_append_string(out, "{");
 *     field_text(out, "name", "coracle");
 *     field_u64(out, "term", 7);
 *     bytes_append_string(out, "}");
 *
 * Each function first writes a comma, unless the buffer ends with the object's opening brace. */

/* Writes the name and the colon. The caller appends the value. */
void field_name(struct bytes *, const char *name);
void field_string(struct bytes *, const char *name, struct slice value);
/* Writes a C string, or null if `value` is NULL. */
void field_text(struct bytes *, const char *name, const char *value);
/* Writes the name and `bracket`, "{" or "[". The caller writes the content and the closing bracket. */
void field_open_nested(struct bytes *, const char *name, const char *bracket);
/* Removes the closing brace of the object that was just written, so that more fields can follow. */
void object_reopen(struct bytes *);
void array_begin_object(struct bytes *);
void field_u64(struct bytes *, const char *name, uint64_t value);
void field_bool(struct bytes *, const char *name, bool value);
void field_null(struct bytes *, const char *name);
/* Writes the field "etag", whose value includes the quotes of the ETag header. */
void field_etag(struct bytes *, uint64_t revision);
/* Writes a node id as a string of 16 hex digits, because many JSON parsers cannot hold 64-bit integers. */
void field_node_id(struct bytes *, const char *name, uint64_t id);
/* Writes a Unix time in milliseconds as an RFC 3339 timestamp in UTC. */
void field_time(struct bytes *, const char *name, uint64_t wall_ms);
/* Writes a member's base URL, such as "https://HOST:PORT". */
void field_url(struct bytes *, const char *name, const struct api_member *);
void field_role(struct bytes *, const struct api_view *);
/* Writes the field "leader": an object with "id", "name" and "http", or null. */
void field_leader(struct bytes *, const struct api_view *);

#endif
