/* HTTP/1.1 requests from bytes (RFC 9112), with llhttp, pulled one at a time.
 *
 * The connection's bytes go in, in any pieces; each call gives out at most one request. All that a request
 * points to belongs to the parser, and lives until the next http_parser_execute(). The parser refuses
 * everything that RFC 9112 lets a server refuse and that has been used for request smuggling (see
 * http_parser_execute). */
#ifndef CORACLE_HTTP_REQUEST_H
#define CORACLE_HTTP_REQUEST_H

#include "base/bytes.h"
#include "base/error.h"

/* The headers that requests are asked for. The parser names each header once, so that a look-up compares
 * numbers and no text. */
#define HTTP_HEADERS(X)                                                                                      \
  X(ACCEPT, "Accept")                                                                                        \
  X(ACCESS_CONTROL_REQUEST_HEADERS, "Access-Control-Request-Headers")                                        \
  X(ACCESS_CONTROL_REQUEST_METHOD, "Access-Control-Request-Method")                                          \
  X(AUTHORIZATION, "Authorization")                                                                          \
  X(CONNECTION, "Connection")                                                                                \
  X(CONTENT_ENCODING, "Content-Encoding")                                                                    \
  X(CONTENT_LENGTH, "Content-Length")                                                                        \
  X(CONTENT_TYPE, "Content-Type")                                                                            \
  X(CORACLE_FORWARDED_BY, "Coracle-Forwarded-By")                                                            \
  X(CORACLE_FORWARDED_CLOSED, "Coracle-Forwarded-Closed")                                                    \
  X(CORACLE_FORWARDED_TOKEN, "Coracle-Forwarded-Token")                                                      \
  X(CORACLE_HAS_TOKENS, "Coracle-Has-Tokens")                                                                \
  X(CORACLE_LEVEL, "Coracle-Level")                                                                          \
  X(CORACLE_PIPELINED, "Coracle-Pipelined")                                                                  \
  X(CORACLE_PREDECESSOR, "Coracle-Predecessor")                                                              \
  X(EXPECT, "Expect")                                                                                        \
  X(HOST, "Host")                                                                                            \
  X(IDEMPOTENCY_KEY, "Idempotency-Key")                                                                      \
  X(IF_MATCH, "If-Match")                                                                                    \
  X(IF_NONE_MATCH, "If-None-Match")                                                                          \
  X(LAST_EVENT_ID, "Last-Event-ID")                                                                          \
  X(ORIGIN, "Origin")                                                                                        \
  X(PREFER, "Prefer")                                                                                        \
  X(SEC_FETCH_SITE, "Sec-Fetch-Site")                                                                        \
  X(TRANSFER_ENCODING, "Transfer-Encoding")                                                                  \
  X(UPGRADE, "Upgrade")                                                                                      \
  X(USER_AGENT, "User-Agent")                                                                                \
  X(X_FORWARDED_FOR, "X-Forwarded-For")                                                                      \
  X(X_FORWARDED_PREFIX, "X-Forwarded-Prefix")

enum http_header {
  HTTP_OTHER_HEADER, /* none of the list */
#define X(symbol, name) HTTP_##symbol,
  HTTP_HEADERS(X)
#undef X
};

/* Returns the header of that name (ASCII case-insensitive). */
enum http_header http_header_of(struct slice name);
/* Static; empty for HTTP_OTHER_HEADER. */
const char *http_header_name(enum http_header);

enum {
  HTTP_HEAD_BYTES_MAX = 16 * 1024,        /* request line and headers, with the empty line after them */
  HTTP_REQUEST_LINE_BYTES_MAX = 8 * 1024, /* without its CR LF */
  HTTP_HEADERS_MAX = 100,
  HTTP_FORWARDED_HEAD_BYTES_MAX = HTTP_HEAD_BYTES_MAX + 1024, /* with what a node adds when it forwards */
  HTTP_FORWARDED_HEADERS_MAX = HTTP_HEADERS_MAX + 8,
  HTTP_SMALL_BODY_BYTES = 16 * 1024, /* see http_parser_body_wanted() */
  HTTP_TRAILER_BYTES_MAX = 4 * 1024, /* with the empty line after them */
  HTTP_SEGMENTS_MAX = 8,
  HTTP_PARAMETERS_MAX = 256,
};

enum http_method {
  HTTP_GET_,
  HTTP_HEAD_,
  HTTP_POST_,
  HTTP_PUT_,
  HTTP_PATCH_,
  HTTP_DELETE_,
  HTTP_OPTIONS_,
  HTTP_OTHER_, /* known to llhttp, not to us */
};

struct http_field {
  struct slice name;  /* as sent; compare without case */
  struct slice value; /* without white space around it */
};

struct http_request {
  enum http_method method;
  struct slice method_name; /* "GET" */
  /* Path and query as sent. Of a target http://HOST/PATH the part from the path on; its HOST then takes the
   * place of the Host header's value in `headers` (RFC 9112, 3.2.2). */
  struct slice target;
  struct slice path; /* as sent, without the query; "*" for OPTIONS * */
  /* The path's segments, percent-decoded: /v1/a%20b is {"v1", "a b"}; "/" has none. A trailing slash adds
   * none. */
  struct slice segments[HTTP_SEGMENTS_MAX];
  size_t segments_n;
  struct http_field *parameters; /* of the query, decoded; '+' is a space there */
  size_t parameters_n;
  struct http_field headers[HTTP_FORWARDED_HEADERS_MAX];
  uint8_t known[HTTP_FORWARDED_HEADERS_MAX]; /* the enum http_header of each */
  size_t headers_n;
  struct slice body;
  bool streams;    /* the body comes after the request, piece by piece: `body` is empty at HTTP_HEAD_READY */
  bool http_1_0;   /* the client knows no chunks: a body of unknown length ends with the connection */
  bool keep_alive; /* the client would go on using the connection; false for HTTP/1.0 */
  bool upgrade; /* asks for Connection: upgrade; if that is granted, the next bytes are of another protocol */
};

/* Gives the value of each line of a header in turn. *next is 0 at first. False: there is no more. */
static inline bool http_request_next_header(const struct http_request *r, enum http_header header,
                                            size_t *next, struct slice *value) {
  while (*next < r->headers_n && r->known[*next] != header) ++*next;
  if (*next == r->headers_n) return false;
  *value = r->headers[(*next)++].value;
  return true;
}

/* Returns the value of the header's first line, or a slice with at == NULL. */
struct slice http_request_header(const struct http_request *, enum http_header);
/* Counts the header's lines. */
size_t http_request_header_count(const struct http_request *, enum http_header);
/* Adds a line to a request that no parser has made. The text stays the caller's. */
void http_request_add_header(struct http_request *, struct http_field);
/* A proxy has passed the request on: it has a header that proxies add, or is of HTTP/1.0, which nginx speaks
 * unless it is told otherwise. */
bool http_request_is_of_proxy(const struct http_request *);
/* Returns the query parameter of that name, or a slice with at == NULL. */
struct slice http_request_parameter(const struct http_request *, const char *name);

/* Copies a request that has to outlive its parser's next one. The copy points to nothing but itself. Released
 * with free(). */
struct http_request *http_request_copy(const struct http_request *);

/* ---- The parser ---- */

/* Says why a request cannot be served. The strings are static or the parser's. */
struct http_error {
  int status;         /* 400, 408, 413, 414, 417, 431, 501, 505 */
  const char *code;   /* stable: "malformed_request", "document_too_large", ... */
  const char *detail; /* one sentence */
};

enum http_progress {
  HTTP_NEED_MORE, /* all bytes were taken; no request is whole */
  HTTP_REQUEST_READY,
  HTTP_HEAD_READY, /* of a request whose body is streamed; HTTP_BODY_PIECE and HTTP_BODY_END follow */
  HTTP_BODY_PIECE, /* the next bytes of the body are request->body, until the next call; not empty */
  HTTP_BODY_END,   /* the body is complete; the next call continues with the next request */
  HTTP_CONTINUE,   /* the client waits for 100 Continue (RFC 9110, 10.1.1) and may have it; then call again */
  HTTP_FAILED,     /* answer with the error and close: the connection's framing is lost */
};

struct http_parser;

/* `body_bytes_max` bounds one request's body. Released with http_parser_free().
 *
 * Requests whose Content-Type is one of `streamed_types` (a list with commas; without case, whatever its
 * parameters; static; NULL: none) and which have a body are streamed, unless a follower forwards them with a
 * Content-Length. The body may then have any length, and the parser keeps nothing of it. The caller gets
 * HTTP_HEAD_READY, then HTTP_CONTINUE if the client waits for that (to refuse the request, just stop
 * calling), then the body in pieces as they come. *request, but for its `body`, holds until the call after
 * HTTP_BODY_END. From HTTP_HEAD_READY on call until the result is HTTP_NEED_MORE, also with no bytes left:
 * HTTP_CONTINUE and HTTP_BODY_END take none. A streamed request is never an upgrade. */
struct http_parser *http_parser_new(size_t body_bytes_max, const char *streamed_types);
void http_parser_free(struct http_parser *); /* NULL is fine */
/* Raises the limits to those of forwarded requests, and that of bodies to `body_bytes_max`. */
void http_parser_take_forwarded(struct http_parser *, size_t body_bytes_max);

/* Takes bytes from the front of data[0..n) and says in *consumed how many; `data` may be reused right after
 * the call. REQUEST_READY fills *request; a later call continues with the next one, from the first byte not
 * consumed. FAILED fills *error and must not be followed by another call. The caller decides whether an
 * upgrade is granted: if not, the next call continues with HTTP/1.1. A call with n == 0 is fine; after a
 * request it gives a large body's memory back, which otherwise waits for the next byte.
 *
 * Refused:
 * - 400 malformed_request for framing: both Transfer-Encoding and Content-Length; a repeated, signed or
 *   overflowing Content-Length; a Transfer-Encoding that is repeated, does not end in chunked or comes with
 *   HTTP/1.0; bad chunks, endless chunk extensions or trailers;
 * - 400 malformed_request in the head: a bare CR or LF, control characters, white space before a colon,
 *   folded headers; a missing (HTTP/1.1), repeated or invalid Host; no HTTP version;
 * - 400 malformed_request for a target that is neither /PATH nor http://HOST/PATH nor, for OPTIONS, "*"; and
 *   in it "%00", bad escapes, bytes that must be escaped, '#'; in its path ".", ".." and "//"; more segments
 *   or parameters than above;
 * - 413 document_too_large as soon as the body's length is known, or passed in chunks;
 * - 414 uri_too_long; 431 headers_too_large for bytes or count;
 * - 417 expectation_failed for an Expect other than 100-continue;
 * - 501 not_implemented for an unknown method, CONNECT, and a transfer coding other than chunked;
 * - 505 http_version_not_supported for any but HTTP/1.1 and HTTP/1.0.
 *
 * HTTP_CONTINUE is given only when no body byte has come yet, and never for a body over the limit. */
enum http_progress http_parser_execute(struct http_parser *, const void *data, size_t n, size_t *consumed,
                                       struct http_request *request, struct http_error *error);

/* Sets the headers of *request, and nothing else of it, to those read so far of the current request. An
 * answer to a request that failed, or did not come to its end, may depend on them. */
void http_parser_headers(const struct http_parser *, struct http_request *request);

/* These three are for a parser that waits for a body that is not streamed. The first fills in *request, with
 * an empty body. The second returns the memory that the body needs: its length, or the limit for one in
 * chunks that has outgrown HTTP_SMALL_BODY_BYTES. The third allocates that at once, which saves copies. */
void http_parser_head(const struct http_parser *, struct http_request *request);
size_t http_parser_body_wanted(const struct http_parser *);
void http_parser_reserve_body(struct http_parser *);

/* Returns the size of the parser's buffers. */
size_t http_parser_bytes(const struct http_parser *);
/* Releases the buffers, and with them the last request. In the middle of a request nothing more may be
 * parsed afterwards. */
void http_parser_trim(struct http_parser *);

/* The part of a request that the connection waits for, which decides on its deadline. */
enum http_waiting { HTTP_WAITING_IDLE, HTTP_WAITING_HEAD, HTTP_WAITING_BODY };
enum http_waiting http_parser_waiting(const struct http_parser *);

/* ---- Pieces of HTTP's grammar (RFC 9110, 5.6), for values of headers ---- */

/* True for a token, such as a method or a header's name; it is not empty. */
bool http_is_token(struct slice s);
/* Returns s without the spaces and tabs around it. */
struct slice http_trim(struct slice s);
/* Removes the text up to the first `separator` from *rest, and returns it trimmed. A separator inside a
 * quoted string (RFC 9110, 5.6.4) does not count. */
struct slice header_split_off(struct slice *rest, char separator);
/* Takes the next member off the front of a comma-separated list; false at its end. Empty members are
 * skipped. */
bool http_list_next(struct slice *list, struct slice *member);

#endif
