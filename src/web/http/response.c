#include "http/response.h"

#include "base/memory.h"
#include "base/utf8.h"
#include "http/internal.h"

#include <stdlib.h>

/* RFC 9110, chapter 15, and the later ones that servers use (RFC 6585, 8297, 4918). */
#define REASONS(X)                                                                                           \
  X(100, "Continue")                                                                                         \
  X(101, "Switching Protocols")                                                                              \
  X(103, "Early Hints")                                                                                      \
  X(200, "OK")                                                                                               \
  X(201, "Created")                                                                                          \
  X(202, "Accepted")                                                                                         \
  X(203, "Non-Authoritative Information")                                                                    \
  X(204, "No Content")                                                                                       \
  X(205, "Reset Content")                                                                                    \
  X(206, "Partial Content")                                                                                  \
  X(300, "Multiple Choices")                                                                                 \
  X(301, "Moved Permanently")                                                                                \
  X(302, "Found")                                                                                            \
  X(303, "See Other")                                                                                        \
  X(304, "Not Modified")                                                                                     \
  X(305, "Use Proxy")                                                                                        \
  X(307, "Temporary Redirect")                                                                               \
  X(308, "Permanent Redirect")                                                                               \
  X(400, "Bad Request")                                                                                      \
  X(401, "Unauthorized")                                                                                     \
  X(402, "Payment Required")                                                                                 \
  X(403, "Forbidden")                                                                                        \
  X(404, "Not Found")                                                                                        \
  X(405, "Method Not Allowed")                                                                               \
  X(406, "Not Acceptable")                                                                                   \
  X(407, "Proxy Authentication Required")                                                                    \
  X(408, "Request Timeout")                                                                                  \
  X(409, "Conflict")                                                                                         \
  X(410, "Gone")                                                                                             \
  X(411, "Length Required")                                                                                  \
  X(412, "Precondition Failed")                                                                              \
  X(413, "Content Too Large")                                                                                \
  X(414, "URI Too Long")                                                                                     \
  X(415, "Unsupported Media Type")                                                                           \
  X(416, "Range Not Satisfiable")                                                                            \
  X(417, "Expectation Failed")                                                                               \
  X(421, "Misdirected Request")                                                                              \
  X(422, "Unprocessable Content")                                                                            \
  X(426, "Upgrade Required")                                                                                 \
  X(428, "Precondition Required")                                                                            \
  X(429, "Too Many Requests")                                                                                \
  X(431, "Request Header Fields Too Large")                                                                  \
  X(500, "Internal Server Error")                                                                            \
  X(501, "Not Implemented")                                                                                  \
  X(502, "Bad Gateway")                                                                                      \
  X(503, "Service Unavailable")                                                                              \
  X(504, "Gateway Timeout")                                                                                  \
  X(505, "HTTP Version Not Supported")                                                                       \
  X(507, "Insufficient Storage")

const char *http_reason(int status) {
  switch (status) {
#define X(number, reason)                                                                                    \
  case number:                                                                                               \
    return reason;
    REASONS(X)
#undef X
  default:
    return "Unknown";
  }
}

/* ---- Responses to bytes ---- */

void http_response_begin(struct bytes *out, int status) {
  assert(status >= 100 && status <= 599);
  bytes_append_string(out, "HTTP/1.1 ");
  bytes_append_u64(out, (uint64_t)status);
  bytes_append_string(out, " ");
  bytes_append_string(out, http_reason(status));
  bytes_append_string(out, "\r\n");
}

/* Returns the status of the response that `out` ends in the middle of. No header line can be taken for a
 * status line: a header's name holds no '/'. */
static int status_begun(const struct bytes *out) {
  static const char version[] = "HTTP/1.1 ";
  const size_t version_n = sizeof version - 1;
  enum { SLASH_AT = 4 };
  for (size_t end = out->n;;) {
    const uint8_t *slash = memrchr(out->data, '/', end);    /* a head has fewer slashes than lines */
    assert(slash != NULL && slash - out->data >= SLASH_AT); /* http_response_begin() came first */
    end = (size_t)(slash - out->data);
    const uint8_t *line = slash - SLASH_AT;
    const bool begins_line = line == out->data || line[-1] == '\n';
    if (begins_line && out->n - (end - SLASH_AT) > version_n + 3 && memcmp(line, version, version_n) == 0)
      return (line[version_n] - '0') * 100 + (line[version_n + 1] - '0') * 10 + (line[version_n + 2] - '0');
  }
}

void http_response_end(struct bytes *out, const char *content_type, struct slice body, bool keep_alive,
                       bool head_only) {
  int status = status_begun(out);
  bool has_body = status >= 200 && status != 204 && status != 304; /* RFC 9110, 8.6 and 6.4.1 */
  assert(has_body || body.n == 0);
  if (content_type != NULL) http_response_header(out, "Content-Type", slice_of(content_type));
  if (has_body) http_response_header_u64(out, "Content-Length", body.n);
  if (!keep_alive) http_response_header(out, "Connection", slice_of("close"));
  bytes_append_string(out, "\r\n");
  if (!head_only) bytes_append_slice(out, body);
}

void http_response_stream(struct bytes *out, const char *content_type, bool keep_alive, bool http_1_0) {
  int status = status_begun(out);
  assert(status >= 200 && status != 204 && status != 304);
  assert(!http_1_0 || !keep_alive); /* only the end of the connection tells of the end of the body */
  if (content_type != NULL) http_response_header(out, "Content-Type", slice_of(content_type));
  if (!http_1_0) http_response_header(out, "Transfer-Encoding", slice_of("chunked"));
  if (!keep_alive) http_response_header(out, "Connection", slice_of("close"));
  bytes_append_string(out, "\r\n");
}

void http_response_chunk(struct bytes *out, struct slice piece, bool http_1_0) {
  if (piece.n == 0) return; /* an empty chunk would be the last one */
  if (!http_1_0) bytes_printf(out, "%zx\r\n", piece.n);
  bytes_append_slice(out, piece);
  if (!http_1_0) bytes_append_string(out, "\r\n");
}

void http_response_last_chunk(struct bytes *out, bool http_1_0) {
  if (!http_1_0) bytes_append_string(out, "0\r\n\r\n");
}

/* ---- Texts within JSON strings and paths ---- */

static const char hex_digits[] = "0123456789ABCDEF";

void json_append_string(struct bytes *out, struct slice text) {
  /* RFC 8259, 7. The other bytes below 0x80 that cannot stay are the control characters. */
  static const char short_forms['\\' + 1] = {
      ['"'] = '"', ['\\'] = '\\', ['\b'] = 'b', ['\f'] = 'f', ['\n'] = 'n', ['\r'] = 'r', ['\t'] = 't'};
  bytes_append_string(out, "\"");
  while (text.n > 0) {
    size_t n = 0;
    unsigned char c = 0;
    for (; n < text.n; n++) {
      c = (unsigned char)text.at[n];
      if (c < 0x20 || c >= 0x80 || c == '"' || c == '\\') break;
    }
    if (n > 0) {
      bytes_append(out, text.at, n);
    } else if (c >= 0x80) {
      bool valid;
      n = utf8_take(text.at, text.n, &valid);
      if (valid)
        bytes_append(out, text.at, n);
      else
        bytes_append_string(out, "\xef\xbf\xbd");
    } else {
      n = 1;
      if (short_forms[c] != 0)
        bytes_append(out, (char[]){'\\', short_forms[c]}, 2);
      else
        bytes_append(out, (char[]){'\\', 'u', '0', '0', hex_digits[c >> 4], hex_digits[c & 15]}, 6);
    }
    text.at += n;
    text.n -= n;
  }
  bytes_append_string(out, "\"");
}

void percent_encode(struct bytes *out, struct slice raw) {
  for (size_t i = 0; i < raw.n; i++) {
    unsigned char c = (unsigned char)raw.at[i];
    const bool unreserved = (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') ||
                            c == '-' || c == '.' || c == '_' || c == '~'; /* RFC 3986, 2.3 */
    if (unreserved)
      bytes_append(out, &c, 1);
    else
      bytes_append(out, (char[]){'%', hex_digits[c >> 4], hex_digits[c & 15]}, 3);
  }
}

/* ---- Responses from bytes ---- */

struct http_response_parser {
  struct message message;
  bool head; /* the next response answers a HEAD request */
  int status;
  int minor; /* of HTTP/1.minor */
  bool keep_alive;
};

void http_response_close(struct http_response *r) {
  bytes_close(&r->head);
  bytes_close(&r->body);
}

struct http_response_parser *http_response_parser_new(size_t body_bytes_max) {
  struct http_response_parser *p = memory_zalloc(sizeof *p);
  message_init(&p->message, HTTP_RESPONSE, body_bytes_max);
  return p;
}

void http_response_parser_free(struct http_response_parser *p) {
  if (p == NULL) return;
  message_close(&p->message);
  free(p);
}

void http_response_parser_expect_head(struct http_response_parser *p, bool head) {
  p->head = head;
}

/* "HTTP/1.1 200 OK" (RFC 9112, 4). The reason, and the space before it if there is none, may be missing. */
static bool read_status_line(struct http_response_parser *p) {
  struct slice line = message_slice(&p->message, p->message.start_line);
  if (line.n < 12 || memcmp(line.at, "HTTP/1.", 7) != 0 || line.at[8] != ' ') return false;
  if (line.n > 12 && line.at[12] != ' ') return false;
  p->minor = line.at[7] - '0';
  uint64_t status;
  if (!slice_to_u64((struct slice){line.at + 9, 3}, &status) || status < 100 || status > 599) return false;
  p->status = (int)status;
  return p->minor == 0 || p->minor == 1;
}

/* Finds out which body follows (RFC 9112, 6.3). One that ends with the connection is not accepted: it cannot
 * be told from one that was cut off. */
static enum http_fault read_head(struct http_response_parser *p, bool streams) {
  struct message_framing framing;
  enum http_fault fault = message_framing(&p->message, p->minor, &framing);
  if (fault != HTTP_FAULT_NONE) return fault;
  if (p->status == 101) return HTTP_FAULT_FRAMING; /* nobody asked for another protocol */
  p->keep_alive = p->minor > 0 && !framing.close;
  if (p->head || p->status < 200 || p->status == 204 || p->status == 304)
    return message_expect(&p->message, MESSAGE_BODY_SKIPPED, 0, false);
  if (framing.body == MESSAGE_BODY_NONE) return HTTP_FAULT_FRAMING;
  return message_expect(&p->message, framing.body, framing.length,
                        streams && framing.body == MESSAGE_BODY_CHUNKED);
}

/* True for headers that are for this connection only (RFC 9110, 7.6.1), and for Content-Length, which is set
 * anew from the body when the response is passed on. */
static bool is_hop_by_hop(struct slice name) {
  static const char *const names[] = {"Connection", "Content-Length", "Keep-Alive",       "TE",
                                      "Trailer",    "Upgrade",        "Transfer-Encoding"};
  static const char proxy[] = "Proxy-";
  for (size_t i = 0; i < sizeof names / sizeof *names; i++)
    if (slice_is_caseless(name, names[i])) return true;
  return name.n >= sizeof proxy - 1 && slice_is_caseless((struct slice){name.at, sizeof proxy - 1}, proxy);
}

/* A Connection header lists further headers that are for this connection only. */
static bool is_connection_option(const struct message *m, struct slice name) {
  for (size_t i = 0; i < m->fields_n; i++) {
    if (!slice_is_caseless(message_slice(m, m->fields[i].name), "Connection")) continue;
    struct slice options = message_slice(m, m->fields[i].value), option;
    while (http_list_next(&options, &option))
      if (slice_equal_caseless(option, name)) return true;
  }
  return false;
}

static void fill_response(struct http_response_parser *p, struct http_response *r) {
  struct message *m = &p->message;
  *r = (struct http_response){.status = p->status, .keep_alive = p->keep_alive};
  bool has_options = false;
  size_t head_bytes = 0;
  for (size_t i = 0; i < m->fields_n; i++) {
    const struct slice name = message_slice(m, m->fields[i].name);
    has_options = has_options || slice_is_caseless(name, "Connection");
    head_bytes += name.n + message_slice(m, m->fields[i].value).n + strlen(": \r\n");
  }
  if (head_bytes > 0) bytes_reserve(&r->head, head_bytes);
  for (size_t i = 0; i < m->fields_n; i++) {
    struct slice name = message_slice(m, m->fields[i].name);
    if (is_hop_by_hop(name) || (has_options && is_connection_option(m, name))) continue;
    bytes_append_slice(&r->head, name);
    bytes_append_string(&r->head, ": ");
    bytes_append_slice(&r->head, message_slice(m, m->fields[i].value));
    bytes_append_string(&r->head, "\r\n");
  }
  r->body = m->body; /* handed over */
  m->body = (struct bytes){0};
  p->head = false;
}

/* Chunked bodies are given out in pieces if `streams`. The fault of a response that FAILED is in
 * p->message. */
static enum http_response_part read_part(struct http_response_parser *p, bool streams, struct slice *in,
                                         struct http_response *response, struct slice *piece) {
  for (;;) {
    enum http_fault fault = HTTP_FAULT_NONE;
    switch (message_execute(&p->message, in)) {
    case MESSAGE_START_LINE:
      if (!read_status_line(p)) fault = HTTP_FAULT_START_LINE;
      break;
    case MESSAGE_HEAD:
      fault = read_head(p, streams);
      if (fault != HTTP_FAULT_NONE || !p->message.streams) break;
      fill_response(p, response);
      return HTTP_RESPONSE_HEAD;
    case MESSAGE_WHOLE:
      if (p->status < 200) break; /* another response follows this one */
      if (p->message.streams) return HTTP_RESPONSE_END;
      fill_response(p, response);
      return HTTP_RESPONSE_WHOLE;
    case MESSAGE_PIECE:
      *piece = p->message.piece;
      return HTTP_RESPONSE_PIECE;
    case MESSAGE_FAILED:
      return HTTP_RESPONSE_FAILED;
    case MESSAGE_NEED_MORE:
    case MESSAGE_GO_ON:
      return HTTP_RESPONSE_MORE;
    }
    if (fault != HTTP_FAULT_NONE) {
      p->message.fault = fault; /* so that a further call is caught */
      return HTTP_RESPONSE_FAILED;
    }
  }
}

int http_response_parser_execute(struct http_response_parser *p, const void *data, size_t n, size_t *consumed,
                                 struct http_response *response) {
  struct slice in = {data, n}, piece;
  const enum http_response_part part = read_part(p, false, &in, response, &piece);
  *consumed = n - in.n;
  if (part != HTTP_RESPONSE_FAILED) return part == HTTP_RESPONSE_WHOLE;
  switch (p->message.fault) {
  case HTTP_FAULT_HEAD_TOO_LARGE:
  case HTTP_FAULT_HEADERS_TOO_MANY:
  case HTTP_FAULT_TRAILERS_TOO_LARGE:
  case HTTP_FAULT_URI_TOO_LONG: /* the start line, here the status line */
  case HTTP_FAULT_BODY_TOO_LARGE:
    return CORACLE_ELIMIT;
  default:
    return CORACLE_EMALFORMED;
  }
}

enum http_response_part http_response_parser_next(struct http_response_parser *p, const void *data, size_t n,
                                                  size_t *consumed, struct http_response *response,
                                                  struct slice *piece) {
  struct slice in = {data, n};
  const enum http_response_part part = read_part(p, true, &in, response, piece);
  *consumed = n - in.n;
  return part;
}
