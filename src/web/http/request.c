#include "http/request.h"

#include "base/array.h"
#include "base/memory.h"
#include "base/percent.h"
#include "base/utf8.h"
#include "http/internal.h"
#include "http/response.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

/* The target of a request (RFC 9112, 3.2). Fields of the same name are explained in struct http_request. */
struct target {
  struct slice whole;     /* path and query */
  struct slice authority; /* of http://HOST/PATH; at is NULL in the other forms */
  struct slice path;
  struct slice segments[HTTP_SEGMENTS_MAX];
  size_t segments_n;
  struct http_field *parameters; /* owned */
  size_t parameters_n, parameters_capacity;
  struct bytes
      decoded; /* owned; the slices point into it where a byte had to be decoded, else into the head */
};

struct http_parser {
  struct message message;
  enum http_method method;
  struct message_piece method_name;
  struct message_piece sent_target;
  int minor; /* of HTTP/1.minor */
  bool keep_alive;
  bool upgrade;
  const char *streamed_types; /* static; NULL: none */
  bool waits;                 /* the client waits for 100 Continue, and was not told yet */
  struct target target;
  char detail[80]; /* of the error for a body over the limit, which it names */
};

struct http_parser *http_parser_new(size_t body_bytes_max, const char *streamed_types) {
  struct http_parser *p = memory_zalloc(sizeof *p);
  p->streamed_types = streamed_types;
  message_init(&p->message, HTTP_REQUEST, body_bytes_max);
  return p;
}

void http_parser_take_forwarded(struct http_parser *p, size_t body_bytes_max) {
  p->message.head_bytes_max = HTTP_FORWARDED_HEAD_BYTES_MAX;
  p->message.fields_max = HTTP_FORWARDED_HEADERS_MAX;
  p->message.body_bytes_max = body_bytes_max;
}

void http_parser_trim(struct http_parser *p) {
  message_close(&p->message);
  p->message.fields_n = 0;
  bytes_close(&p->target.decoded);
  free(p->target.parameters);
  p->target = (struct target){0};
}

void http_parser_free(struct http_parser *p) {
  if (p == NULL) return;
  http_parser_trim(p);
  free(p);
}

/* ---- The request line (RFC 9112, 3) ---- */

/* curl sends the letters of a query as they were typed. They are percent-encoded here (RFC 3987, 3.1), so
 * llhttp, links and logs get only ASCII. */
static enum http_fault encode_non_ascii(struct http_parser *p) {
  struct message *m = &p->message;
  const struct slice line = slice_of_bytes(&m->head);
  uint8_t bits = 0;
  for (size_t i = 0; i < p->sent_target.n; i++) bits |= m->head.data[p->sent_target.at + i];
  if (bits < 0x80) return HTTP_FAULT_NONE;

  struct bytes encoded = {0};
  bool is_valid = true;
  for (size_t i = 0, n; i < line.n && is_valid; i += n) {
    n = utf8_take(line.at + i, line.n - i, &is_valid);
    (n > 1 ? percent_encode : bytes_append_slice)(&encoded, (struct slice){line.at + i, n});
  }
  bytes_close(&m->head);
  m->head = encoded;
  if (!is_valid) return HTTP_FAULT_TARGET_ENCODING;
  p->sent_target.n += (uint32_t)(encoded.n - line.n);
  m->start_line.n += (uint32_t)(encoded.n - line.n);
  return m->start_line.n > HTTP_REQUEST_LINE_BYTES_MAX ? HTTP_FAULT_URI_TOO_LONG : HTTP_FAULT_NONE;
}

/* Reads exactly "METHOD SP TARGET SP VERSION": a request without version, which is HTTP/0.9, and a space too
 * many are malformed, though llhttp takes them. */
static enum http_fault read_request_line(struct http_parser *p) {
  static const struct {
    const char *name;
    enum http_method method;
  } ours[] = {
      {"GET", HTTP_GET_},     {"PUT", HTTP_PUT_},   {"POST", HTTP_POST_},       {"DELETE", HTTP_DELETE_},
      {"PATCH", HTTP_PATCH_}, {"HEAD", HTTP_HEAD_}, {"OPTIONS", HTTP_OPTIONS_},
  };
  static const char *const known_to_llhttp[] = {
#define X(number, identifier, string) #string,
      HTTP_METHOD_MAP(X)
#undef X
  };
  const struct slice line = message_slice(&p->message, p->message.start_line);
  const char *first = memchr(line.at, ' ', line.n);
  if (first == NULL) return HTTP_FAULT_START_LINE;
  const struct slice method = {line.at, (size_t)(first - line.at)};
  const struct slice rest = {first + 1, line.n - method.n - 1};
  const char *second = rest.n > 0 ? memchr(rest.at, ' ', rest.n) : NULL;
  if (second == NULL || second == rest.at || !http_is_token(method)) return HTTP_FAULT_START_LINE;
  const struct slice target = {rest.at, (size_t)(second - rest.at)};
  const struct slice version = {second + 1, rest.n - target.n - 1};
  p->method_name = (struct message_piece){0, (uint32_t)method.n};
  p->sent_target = (struct message_piece){(uint32_t)(target.at - line.at), (uint32_t)target.n};

  if (version.n != 8 || memcmp(version.at, "HTTP/", 5) != 0 || version.at[6] != '.')
    return HTTP_FAULT_START_LINE;
  const char major = version.at[5], minor = version.at[7];
  if (major < '0' || major > '9' || minor < '0' || minor > '9') return HTTP_FAULT_START_LINE;
  if (major != '1' || minor > '1') return HTTP_FAULT_VERSION;
  p->minor = minor - '0';

  for (size_t i = 0; i < sizeof ours / sizeof *ours; i++) {
    if (!slice_is(method, ours[i].name)) continue;
    p->method = ours[i].method;
    return HTTP_FAULT_NONE;
  }
  p->method = HTTP_OTHER_;
  if (slice_is(method, "CONNECT")) return HTTP_FAULT_METHOD; /* this is no proxy */
  for (size_t i = 0; i < sizeof known_to_llhttp / sizeof *known_to_llhttp; i++)
    if (slice_is(method, known_to_llhttp[i])) return HTTP_FAULT_NONE;
  return HTTP_FAULT_METHOD;
}

/* ---- The target (RFC 9112, 3.2) ---- */

/* True for the host, or host and port, of a URI (RFC 3986, 3.2.2), without a user. This is a little wider
 * than the RFC's grammar, as a name need not exist, but allows nothing that could end a host or begin
 * something else. */
static bool is_host(struct slice host) {
  static const bool allowed[256] = {
      ['0' ... '9'] = true, ['A' ... 'Z'] = true, ['a' ... 'z'] = true, ['-'] = true, ['.'] = true,
      ['_'] = true,         ['~'] = true,         ['%'] = true,         ['!'] = true, ['$'] = true,
      ['&'] = true,         ['\''] = true,        ['('] = true,         [')'] = true, ['*'] = true,
      ['+'] = true,         [','] = true,         [';'] = true,         ['='] = true, [':'] = true,
      ['['] = true,         [']'] = true,
  };
  for (size_t i = 0; i < host.n; i++)
    if (!allowed[(unsigned char)host.at[i]]) return false;
  return host.n == 0 || host.at[0] != ':';
}

/* Takes the text before the next `separator` off the front of *rest, and the separator with it. */
static struct slice take_until(struct slice *rest, char separator) {
  const char *found = rest->n > 0 ? memchr(rest->at, separator, rest->n) : NULL;
  struct slice piece = {rest->at, found != NULL ? (size_t)(found - rest->at) : rest->n};
  size_t taken = found != NULL ? piece.n + 1 : piece.n;
  rest->at += taken;
  rest->n -= taken;
  return piece;
}

/* Percent-decodes into *decoded, which has room enough, so that it does not move. The meaning of a '+'
 * depends on its place. */
static enum http_fault decode(struct slice raw, enum percent_plus plus, struct bytes *decoded,
                              struct slice *out) {
  *out = raw;
  if (raw.n == 0) return HTTP_FAULT_NONE;
  if (memchr(raw.at, '%', raw.n) == NULL &&
      (plus == PLUS_IS_PLUS || memchr(raw.at, '+', raw.n) == NULL)) /* nothing is encoded */
    return HTTP_FAULT_NONE;
  assert(decoded->capacity - decoded->n >= raw.n);
  const size_t begin = decoded->n;
  const bool is_valid = percent_decode(raw, plus, decoded);
  *out = (struct slice){(const char *)decoded->data + begin, decoded->n - begin};
  return is_valid && memchr(out->at, '\0', out->n) == NULL ? HTTP_FAULT_NONE : HTTP_FAULT_TARGET_ESCAPE;
}

/* Nothing is normalised: an empty or dotted segment is refused, because a proxy that checked the path before
 * us may have understood another document by it. The check comes after decoding, for "%2e" is a dot, while
 * "%2F" is a '/' inside of a segment. */
static enum http_fault read_path(struct target *t) {
  struct slice rest = {t->path.at + 1, t->path.n - 1};
  while (rest.n > 0) {
    struct slice segment;
    enum http_fault fault = decode(take_until(&rest, '/'), PLUS_IS_PLUS, &t->decoded, &segment);
    if (fault != HTTP_FAULT_NONE) return fault;
    if (segment.n == 0 || slice_is(segment, ".") || slice_is(segment, "..")) return HTTP_FAULT_TARGET_SEGMENT;
    if (t->segments_n == HTTP_SEGMENTS_MAX) return HTTP_FAULT_TARGET_SEGMENTS;
    t->segments[t->segments_n++] = segment;
  }
  return HTTP_FAULT_NONE;
}

/* Reads the query as forms and the libraries of most languages write it: application/x-www-form-urlencoded
 * (the URL standard, 5.1), where a space is a '+', and a plus is "%2B". */
static enum http_fault read_query(struct slice query, struct target *t) {
  while (query.n > 0) {
    struct slice pair = take_until(&query, '&');
    if (pair.n == 0) continue;
    struct http_field parameter;
    struct slice name = take_until(&pair, '=');
    enum http_fault fault = decode(name, PLUS_IS_SPACE, &t->decoded, &parameter.name);
    if (fault == HTTP_FAULT_NONE) fault = decode(pair, PLUS_IS_SPACE, &t->decoded, &parameter.value);
    if (fault != HTTP_FAULT_NONE) return fault;
    if (t->parameters_n == HTTP_PARAMETERS_MAX) return HTTP_FAULT_TARGET_PARAMETERS;
    *ARRAY_APPEND(t->parameters, t->parameters_n, t->parameters_capacity) = parameter;
  }
  return HTTP_FAULT_NONE;
}

/* `sent` is not empty and holds no space. */
static enum http_fault read_target(struct slice sent, bool is_options, struct target *t) {
  t->authority = (struct slice){0};
  t->segments_n = 0;
  t->parameters_n = 0;
  t->whole = t->path = sent;
  if (is_options && slice_is(sent, "*")) return HTTP_FAULT_NONE; /* the server as a whole (RFC 9112, 3.2.4) */

  /* Printable ASCII without '#': a fragment is not sent (RFC 9112, 3.2), and all else must be
   * percent-encoded. Builds of llhttp differ here, so it is checked for all of them. */
  for (size_t i = 0; i < sent.n; i++)
    if (sent.at[i] <= ' ' || sent.at[i] > '~' || sent.at[i] == '#') return HTTP_FAULT_TARGET_BYTE;
  t->decoded.n = 0;
  bytes_reserve(&t->decoded,
                2 * sent.n + 1); /* for the path and query of http://HOST?QUERY, and to decode them */

  /* http://HOST/PATH, as for a proxy; a server has to take it too (RFC 9112, 3.2.2). */
  if (sent.at[0] != '/') {
    size_t at = 0;
    if (sent.n >= 7 && slice_is_caseless((struct slice){sent.at, 7}, "http://")) at = 7;
    if (sent.n >= 8 && slice_is_caseless((struct slice){sent.at, 8}, "https://")) at = 8;
    if (at == 0) return HTTP_FAULT_TARGET;
    size_t end = at;
    while (end < sent.n && sent.at[end] != '/' && sent.at[end] != '?') end++;
    t->authority = (struct slice){sent.at + at, end - at};
    if (t->authority.n == 0 || !is_host(t->authority)) return HTTP_FAULT_TARGET;
    t->whole = (struct slice){sent.at + end, sent.n - end};
    if (t->whole.n == 0 || t->whole.at[0] == '?') { /* an empty path means "/" (RFC 9110, 4.2.3) */
      bytes_append_string(&t->decoded, "/");
      bytes_append_slice(&t->decoded, t->whole);
      t->whole = slice_of_bytes(&t->decoded);
    }
  }
  struct slice query = t->whole;
  t->path = take_until(&query, '?');
  enum http_fault fault = read_path(t);
  return fault == HTTP_FAULT_NONE ? read_query(query, t) : fault;
}

/* ---- The head ---- */

static enum http_fault read_head(struct http_parser *p) {
  struct message *m = &p->message;
  struct message_framing framing;
  enum http_fault fault = message_framing(m, p->minor, &framing);
  if (fault != HTTP_FAULT_NONE) return fault;

  size_t hosts_n = 0;
  bool invalid_host = false, names_protocol = false, streamed_type = false, is_forwarded = false;
  bool continue_100 = false, other_expectation = false;
  for (size_t i = 0; i < m->fields_n; i++) {
    struct slice value = message_slice(m, m->fields[i].value);
    if (m->known[i] == HTTP_HOST) {
      hosts_n++;
      if (!is_host(value)) invalid_host = true;
    } else if (m->known[i] == HTTP_UPGRADE) {
      if (value.n > 0) names_protocol = true;
    } else if (m->known[i] == HTTP_CONTENT_TYPE) {
      const struct slice type = http_trim(take_until(&value, ';')); /* without parameters (RFC 9110, 8.3.1) */
      struct slice list = slice_of(p->streamed_types != NULL ? p->streamed_types : ""), listed;
      while (http_list_next(&list, &listed))
        if (listed.n == type.n && strncasecmp(listed.at, type.at, type.n) == 0) streamed_type = true;
    } else if (m->known[i] == HTTP_CORACLE_FORWARDED_BY) {
      is_forwarded = true;
    } else if (m->known[i] == HTTP_EXPECT) {
      if (slice_is_caseless(value, "100-continue"))
        continue_100 = true;
      else
        other_expectation = true;
    }
  }
  if (hosts_n > 1 || (hosts_n == 0 && p->minor > 0) || invalid_host) return HTTP_FAULT_HOST;
  fault = read_target(message_slice(m, p->sent_target), p->method == HTTP_OPTIONS_, &p->target);
  if (fault != HTTP_FAULT_NONE) return fault;
  if (other_expectation) return HTTP_FAULT_EXPECTATION;

  /* HTTP/1.0 knows neither upgrades nor 100-continue, which a server must then ignore (RFC 9110, 7.8 and
   * 10.1.1). Its keep-alive extension needs an answer of its own kind, so such a connection is closed
   * instead. */
  p->keep_alive = p->minor > 0 && !framing.close;
  bool has_body = framing.body == MESSAGE_BODY_CHUNKED || framing.length > 0;
  /* A follower streams in chunks. Other requests of its clients share one connection, which must not end. */
  bool streams = streamed_type && has_body && (!is_forwarded || framing.body == MESSAGE_BODY_CHUNKED);
  /* Bytes after the head are the body's. A server may ignore an upgrade (RFC 9110, 7.8). */
  p->upgrade = p->minor > 0 && framing.upgrade && names_protocol && !streams;
  p->waits = p->minor > 0 && continue_100 && has_body;
  return message_expect(m, framing.body, framing.length, streams);
}

/* ---- The request ---- */

void http_parser_headers(const struct http_parser *p, struct http_request *r) {
  const struct message *m = &p->message;
  for (size_t i = 0; i < m->fields_n; i++) {
    r->headers[i].name = message_slice(m, m->fields[i].name);
    r->headers[i].value = message_slice(m, m->fields[i].value);
    r->known[i] = m->known[i];
  }
  r->headers_n = m->fields_n;
}

static void fill_request(const struct http_parser *p, struct http_request *r) {
  const struct message *m = &p->message;
  const struct target *t = &p->target;
  r->method = p->method;
  r->method_name = message_slice(m, p->method_name);
  r->target = t->whole;
  r->path = t->path;
  memcpy(r->segments, t->segments, t->segments_n * sizeof *t->segments);
  r->segments_n = t->segments_n;
  r->parameters = t->parameters;
  r->parameters_n = t->parameters_n;
  http_parser_headers(p, r);
  for (size_t i = 0; i < r->headers_n; i++) {
    /* The host of an absolute target counts, whatever the header says (RFC 9112, 3.2.2). */
    if (t->authority.at != NULL && r->known[i] == HTTP_HOST) r->headers[i].value = t->authority;
  }
  r->body = slice_of_bytes(&m->body);
  r->streams = m->streams;
  r->http_1_0 = p->minor == 0;
  r->keep_alive = p->keep_alive;
  r->upgrade = p->upgrade;
}

static enum http_progress fail(struct http_parser *p, enum http_fault fault, struct http_error *error) {
  static const struct http_error errors[] = {
#define X(name, status, code, detail) [HTTP_FAULT_##name] = {status, code, detail},
      HTTP_FAULTS(X)
#undef X
  };
  _Static_assert(HTTP_REQUEST_LINE_BYTES_MAX == 8192 && HTTP_HEAD_BYTES_MAX == 16384 &&
                     HTTP_HEADERS_MAX == 100 && HTTP_TRAILER_BYTES_MAX == 4096 && HTTP_SEGMENTS_MAX == 8 &&
                     HTTP_PARAMETERS_MAX == 256,
                 "the details name the limits");
  p->message.fault = fault; /* so that a further call is caught */
  *error = errors[fault];
  if (fault == HTTP_FAULT_BODY_TOO_LARGE) {
    snprintf(p->detail, sizeof p->detail, "The body is over this server's limit of %zu bytes.",
             p->message.body_bytes_max);
    error->detail = p->detail;
  }
  return HTTP_FAILED;
}

enum http_progress http_parser_execute(struct http_parser *p, const void *data, size_t n, size_t *consumed,
                                       struct http_request *request, struct http_error *error) {
  struct slice in = {data, n};
  *consumed = 0;
  for (;;) {
    /* The client waits for 100 Continue before it sends the body (RFC 9110, 10.1.1), and has sent none. */
    const bool waits = p->waits;
    p->waits = false;
    if (waits && in.n == 0) return HTTP_CONTINUE;

    enum http_fault fault = HTTP_FAULT_NONE;
    const enum message_progress progress = message_execute(&p->message, &in);
    *consumed = n - in.n;
    switch (progress) {
    case MESSAGE_START_LINE:
      fault = read_request_line(p);
      if (fault == HTTP_FAULT_NONE) fault = encode_non_ascii(p);
      break;
    case MESSAGE_HEAD:
      fault = read_head(p);
      if (fault != HTTP_FAULT_NONE || !p->message.streams) break;
      fill_request(p, request);
      return HTTP_HEAD_READY;
    case MESSAGE_PIECE:
      request->body = p->message.piece;
      return HTTP_BODY_PIECE;
    case MESSAGE_WHOLE:
      if (p->message.streams) {
        request->body = (struct slice){0};
        return HTTP_BODY_END;
      }
      fill_request(p, request);
      return HTTP_REQUEST_READY;
    case MESSAGE_FAILED:
      fault = p->message.fault;
      break;
    case MESSAGE_NEED_MORE:
    case MESSAGE_GO_ON:
      return HTTP_NEED_MORE;
    }
    if (fault != HTTP_FAULT_NONE) return fail(p, fault, error);
  }
}

void http_parser_head(const struct http_parser *p, struct http_request *request) {
  fill_request(p, request);
  request->body = (struct slice){0};
}

size_t http_parser_body_wanted(const struct http_parser *p) {
  const struct message *m = &p->message;
  const size_t known = m->body.n + (size_t)m->remaining;
  return m->expect == MESSAGE_BODY_CHUNKED && known > HTTP_SMALL_BODY_BYTES ? m->body_bytes_max : known;
}

void http_parser_reserve_body(struct http_parser *p) {
  bytes_reserve(&p->message.body, http_parser_body_wanted(p) - p->message.body.n);
}

size_t http_parser_bytes(const struct http_parser *p) {
  const struct message *m = &p->message;
  return m->head.capacity + m->line.capacity + m->body.capacity + p->target.decoded.capacity +
         p->target.parameters_capacity * sizeof *p->target.parameters;
}

enum http_waiting http_parser_waiting(const struct http_parser *p) {
  switch (p->message.state) {
  case MESSAGE_IN_START_LINE:
    return p->message.head.n > 0 ? HTTP_WAITING_HEAD : HTTP_WAITING_IDLE;
  case MESSAGE_DONE:
    return HTTP_WAITING_IDLE;
  case MESSAGE_AFTER_START_LINE:
  case MESSAGE_IN_HEADERS:
    return HTTP_WAITING_HEAD;
  case MESSAGE_AFTER_HEAD: /* after HTTP_CONTINUE */
  case MESSAGE_IN_BODY:
  case MESSAGE_IN_CHUNK_SIZE:
  case MESSAGE_IN_CHUNK:
  case MESSAGE_IN_CHUNK_END:
  case MESSAGE_IN_TRAILERS:
    break;
  }
  return HTTP_WAITING_BODY;
}

struct slice http_request_header(const struct http_request *r, enum http_header header) {
  size_t next = 0;
  struct slice value;
  return http_request_next_header(r, header, &next, &value) ? value : (struct slice){0};
}

size_t http_request_header_count(const struct http_request *r, enum http_header header) {
  size_t n = 0;
  for (size_t i = 0; i < r->headers_n; i++) n += r->known[i] == header;
  return n;
}

void http_request_add_header(struct http_request *r, struct http_field field) {
  assert(r->headers_n < HTTP_FORWARDED_HEADERS_MAX);
  r->known[r->headers_n] = (uint8_t)http_header_of(field.name);
  r->headers[r->headers_n++] = field;
}

bool http_request_is_of_proxy(const struct http_request *request) {
  static const char *const names[] = {"Via", "Forwarded", "X-Real-IP"}; /* RFC 9110, 7.6.3; RFC 7239 */
  static const char prefix[] = "X-Forwarded-";
  for (size_t i = 0; i < request->headers_n; i++) {
    const struct slice name = request->headers[i].name;
    for (size_t n = 0; n < sizeof names / sizeof *names; n++)
      if (slice_is_caseless(name, names[n])) return true;
    if (name.n >= sizeof prefix - 1 && strncasecmp(name.at, prefix, sizeof prefix - 1) == 0) return true;
  }
  return request->http_1_0;
}

struct slice http_request_parameter(const struct http_request *r, const char *name) {
  for (size_t i = 0; i < r->parameters_n; i++)
    if (slice_is(r->parameters[i].name, name)) return r->parameters[i].value;
  return (struct slice){0};
}

/* ---- A copy ---- */

/* Calls `with` for each slice that a request has. */
static void for_each_slice(struct http_request *r, void (*with)(struct slice *, void *), void *user) {
  struct slice *const single[] = {&r->method_name, &r->target, &r->path, &r->body};
  for (size_t i = 0; i < sizeof single / sizeof *single; i++) with(single[i], user);
  for (size_t i = 0; i < r->segments_n; i++) with(&r->segments[i], user);
  for (size_t i = 0; i < r->parameters_n; i++) {
    with(&r->parameters[i].name, user);
    with(&r->parameters[i].value, user);
  }
  for (size_t i = 0; i < r->headers_n; i++) {
    with(&r->headers[i].name, user);
    with(&r->headers[i].value, user);
  }
}

static void add_bytes(struct slice *slice, void *total) {
  *(size_t *)total += slice->n;
}

/* Moves a slice to the end of the one before. One that is absent (at == NULL) stays so. */
static void move(struct slice *slice, void *end) {
  char **at = end;
  if (slice->at == NULL) return;
  if (slice->n > 0) memcpy(*at, slice->at, slice->n);
  slice->at = *at;
  *at += slice->n;
}

struct http_request *http_request_copy(const struct http_request *request) {
  struct http_request head = *request;
  size_t bytes = 1; /* so that an empty slice is somewhere, too */
  for_each_slice(&head, add_bytes, &bytes);
  const size_t parameters_bytes = request->parameters_n * sizeof *request->parameters;
  struct http_request *copy = memory_alloc(sizeof *copy + parameters_bytes + bytes);
  *copy = head;
  copy->parameters = (struct http_field *)(copy + 1);
  if (parameters_bytes > 0) memcpy(copy->parameters, request->parameters, parameters_bytes);
  char *end = (char *)copy->parameters + parameters_bytes;
  for_each_slice(copy, move, &end);
  return copy;
}
