/* HTTP/1.1 responses to bytes, and from bytes.
 *
 *     http_response_begin(out, 200);
 *     http_response_header(out, "ETag", slice_of("\"17\""));
 *     http_response_end(out, "application/json", body, keep_alive, head_only);
 *
 * Everything is appended to `out` at once, so that a whole answer leaves in one write. */
#ifndef CORACLE_HTTP_RESPONSE_H
#define CORACLE_HTTP_RESPONSE_H

#include "base/bytes.h"
#include "base/error.h"

#include <assert.h>

/* Static; "Unknown" for a status that no server here would send. */
const char *http_reason(int status);

void http_response_begin(struct bytes *out, int status);

/* Appends a header without a look at its value, which no client may have a say in. This and the next two are
 * inline, since names and most values are constants: the compiler then measures, checks and copies them. */
static inline void http_response_line(struct bytes *out, struct slice name, struct slice value) {
  const size_t n = name.n + 2 + value.n + 2;
  uint8_t *at = bytes_reserve(out, n);
  out->n += n;
  memcpy(at, name.at, name.n);
  memcpy(at + name.n, ": ", 2);
  if (value.n > 0) memcpy(at + name.n + 2, value.at, value.n);
  memcpy(at + n - 2, "\r\n", 2);
}

/* `value` must hold no CR, LF or NUL (asserted). */
static inline void http_response_header(struct bytes *out, const char *name, struct slice value) {
  /* Else a client could be made to see headers, or a response, of an attacker's. */
  assert(value.n == 0 ||
         (memchr(value.at, '\r', value.n) == NULL && memchr(value.at, '\n', value.n) == NULL &&
          memchr(value.at, '\0', value.n) == NULL));
  http_response_line(out, slice_of(name), value);
}

static inline void http_response_header_u64(struct bytes *out, const char *name, uint64_t value) {
  char digits[U64_DIGITS_MAX];
  http_response_line(out, slice_of(name), slice_of_u64(value, digits));
}

/* Appends Content-Type (NULL: none), Content-Length (none for 1xx, 204 and 304, whose body must be empty),
 * "Connection: close" when not keep_alive, the blank line, and the body. A response to HEAD has the length
 * and not the body. */
void http_response_end(struct bytes *out, const char *content_type, struct slice body, bool keep_alive,
                       bool head_only);

/* Takes the place of http_response_end() for a body whose length is not known yet. Appends Content-Type,
 * "Transfer-Encoding: chunked" (RFC 9112, 7.1), "Connection: close" when not keep_alive, and the blank line.
 * For a client that speaks HTTP/1.0 there are no chunks: the body ends with the connection, which must then
 * not be kept alive. The body follows in any number of http_response_chunk(), and
 * http_response_last_chunk(). */
void http_response_stream(struct bytes *out, const char *content_type, bool keep_alive, bool http_1_0);
/* Appends some of the body; nothing for an empty piece. */
void http_response_chunk(struct bytes *out, struct slice piece, bool http_1_0);
void http_response_last_chunk(struct bytes *out, bool http_1_0);

/* Appends `text` as a JSON string with its quotes; bytes that are not UTF-8 become U+FFFD. */
void json_append_string(struct bytes *out, struct slice text);
/* Appends `raw` percent-encoded for one path segment (RFC 3986: unreserved characters stay). */
void percent_encode(struct bytes *out, struct slice raw);

/* ---- The parser, for a client: a follower that passes requests on, or the program's own commands ---- */

struct http_response {
  int status;
  struct bytes head; /* header lines ending in CRLF, without Content-Length and hop-by-hop ones; owned */
  struct bytes body; /* owned */
  bool keep_alive;
};
void http_response_close(struct http_response *);

struct http_response_parser;
struct http_response_parser *http_response_parser_new(size_t body_bytes_max);
void http_response_parser_free(struct http_response_parser *); /* NULL is fine */
/* Says whether the next response, of which no byte was given yet, answers a HEAD request: it then has no body
 * whatever its Content-Length. This holds for one response only. */
void http_response_parser_expect_head(struct http_response_parser *, bool head);
/* Returns 1 and a response that the caller closes, 0 when more bytes are needed, CORACLE_EMALFORMED or
 * CORACLE_ELIMIT, after which it must not be called again. 1xx responses are skipped, but for 101. A body
 * that would end with the connection is EMALFORMED. */
MUST_CHECK int http_response_parser_execute(struct http_response_parser *, const void *data, size_t n,
                                            size_t *consumed, struct http_response *response);

/* Does the same for a caller that passes chunked bodies on as they come: of such a response HEAD tells all
 * but the body, then its pieces follow (*piece is borrowed from the input), then END. Any other response is
 * WHOLE. */
enum http_response_part {
  HTTP_RESPONSE_MORE, /* bytes are needed */
  HTTP_RESPONSE_WHOLE,
  HTTP_RESPONSE_HEAD,
  HTTP_RESPONSE_PIECE,
  HTTP_RESPONSE_END,
  HTTP_RESPONSE_FAILED, /* it must not be called again */
};
enum http_response_part http_response_parser_next(struct http_response_parser *, const void *data, size_t n,
                                                  size_t *consumed, struct http_response *response,
                                                  struct slice *piece);

#endif
