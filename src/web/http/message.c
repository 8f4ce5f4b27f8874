#include "http/internal.h"

#include <assert.h>

/* ---- Header names ---- */

enum http_header http_header_of(struct slice name) {
  /* No table: the lengths are constants here, so the compiler goes straight to the names of the right one. */
#define X(symbol, text)                                                                                      \
  if (name.n == sizeof(text) - 1 && slice_is_caseless(name, text)) return HTTP_##symbol;
  HTTP_HEADERS(X)
#undef X
  return HTTP_OTHER_HEADER;
}

const char *http_header_name(enum http_header header) {
  static const char *const names[] = {[HTTP_OTHER_HEADER] = "",
#define X(symbol, name) [HTTP_##symbol] = (name),
                                      HTTP_HEADERS(X)
#undef X
  };
  return names[header];
}

/* ---- Grammar (RFC 9110, 5.6) ---- */

/* tchar of RFC 9110, 5.6.2. */
static const bool token_characters[256] = {
    ['!'] = true,         ['#'] = true,         ['$'] = true,         ['%'] = true, ['&'] = true,
    ['\''] = true,        ['*'] = true,         ['+'] = true,         ['-'] = true, ['.'] = true,
    ['^'] = true,         ['_'] = true,         ['`'] = true,         ['|'] = true, ['~'] = true,
    ['0' ... '9'] = true, ['A' ... 'Z'] = true, ['a' ... 'z'] = true,
};

bool http_is_token(struct slice s) {
  for (size_t i = 0; i < s.n; i++)
    if (!token_characters[(unsigned char)s.at[i]]) return false;
  return s.n > 0;
}

struct slice http_trim(struct slice s) {
  while (s.n > 0 && (s.at[0] == ' ' || s.at[0] == '\t')) {
    s.at++;
    s.n--;
  }
  while (s.n > 0 && (s.at[s.n - 1] == ' ' || s.at[s.n - 1] == '\t')) s.n--;
  return s;
}

struct slice header_split_off(struct slice *rest, char separator) {
  const struct slice s = *rest;
  bool is_quoted = false;
  size_t n = 0;
  for (; n < s.n && (s.at[n] != separator || is_quoted); n++) {
    if (s.at[n] == '"') is_quoted = !is_quoted;
    if (s.at[n] == '\\' && is_quoted) n++;
  }
  if (n > s.n) n = s.n; /* a final backslash made n skip past the end */
  const size_t taken = n < s.n ? n + 1 : n;
  *rest = (struct slice){s.at + taken, s.n - taken};
  return http_trim((struct slice){s.at, n});
}

bool http_list_next(struct slice *list, struct slice *member) {
  while (list->n > 0) {
    const char *comma = memchr(list->at, ',', list->n);
    size_t n = comma != NULL ? (size_t)(comma - list->at) : list->n;
    size_t taken = comma != NULL ? n + 1 : n;
    *member = http_trim((struct slice){list->at, n});
    list->at += taken;
    list->n -= taken;
    if (member->n > 0) return true;
  }
  return false;
}

/* ---- llhttp's callbacks ---- */

/* Marks bytes of the head. llhttp may tell one name or value in several pieces, and an empty value only when
 * the line after it has come, which then changes nothing. */
static void mark(const struct message *m, struct message_piece *piece, const char *at, size_t n) {
  if (m->state != MESSAGE_IN_HEADERS || n == 0) return;
  uint32_t from = (uint32_t)(at - (const char *)m->head.data);
  assert(from + n <= m->head.n);
  if (piece->n == 0) piece->at = from;
  piece->n = from + (uint32_t)n - piece->at;
}

static int on_header_field(llhttp_t *llhttp, const char *at, size_t n) {
  struct message *m = llhttp->data;
  mark(m, &m->field.name, at, n);
  return 0;
}

static int on_header_value(llhttp_t *llhttp, const char *at, size_t n) {
  struct message *m = llhttp->data;
  mark(m, &m->field.value, at, n);
  return 0;
}

static int on_headers_complete(llhttp_t *llhttp) {
  enum { GO_BY_THE_FIELDS = 0, HAS_NO_BODY = 1 };
  const struct message *m = llhttp->data;
  return m->expect == MESSAGE_BODY_SKIPPED ? HAS_NO_BODY : GO_BY_THE_FIELDS;
}

static int on_chunk_header(llhttp_t *llhttp) {
  struct message *m = llhttp->data;
  m->chunk_begun = true;
  m->chunk_bytes = llhttp->content_length;
  return 0;
}

static int on_body(llhttp_t *llhttp, const char *at, size_t n) {
  struct message *m = llhttp->data;
  m->passed_bytes += n;
  if (!m->streams) bytes_append(&m->body, at, n);
  return 0;
}

static int on_message_complete(llhttp_t *llhttp) {
  struct message *m = llhttp->data;
  m->ended = true;
  return 0;
}

void message_init(struct message *m, llhttp_type_t type, size_t body_bytes_max) {
  static const llhttp_settings_t settings = {
      .on_header_field = on_header_field,
      .on_header_value = on_header_value,
      .on_headers_complete = on_headers_complete,
      .on_chunk_header = on_chunk_header,
      .on_body = on_body,
      .on_message_complete = on_message_complete,
  };
  *m = (struct message){.head_bytes_max = HTTP_HEAD_BYTES_MAX,
                        .fields_max = HTTP_HEADERS_MAX,
                        .body_bytes_max = body_bytes_max};
  llhttp_init(&m->llhttp, type, &settings);
  m->llhttp.data = m;
}

void message_close(struct message *m) {
  bytes_close(&m->head);
  bytes_close(&m->line);
  bytes_close(&m->body);
}

/* ---- From bytes to a message ---- */

static enum message_progress fail(struct message *m, enum http_fault fault) {
  m->fault = fault;
  return MESSAGE_FAILED;
}

/* Gives bytes to llhttp. False: m->fault is llhttp's error, or `otherwise` where that has no fault of its
 * own. */
static bool feed(struct message *m, const void *at, size_t n, enum http_fault otherwise) {
  switch (llhttp_execute(&m->llhttp, at, n)) {
  case HPE_OK:
    return true;
  case HPE_PAUSED_UPGRADE: /* after a request that asks for one; the owner decides about the next bytes */
    if (m->ended) return true;
    m->fault = HTTP_FAULT_FRAMING;
    break;
  case HPE_INVALID_CONTENT_LENGTH:
  case HPE_UNEXPECTED_CONTENT_LENGTH:
    m->fault = HTTP_FAULT_LENGTH;
    break;
  case HPE_INVALID_TRANSFER_ENCODING:
    m->fault = HTTP_FAULT_CODING;
    break;
  case HPE_INVALID_URL:
    m->fault = HTTP_FAULT_TARGET;
    break;
  default:
    m->fault = otherwise;
  }
  return false;
}

/* Moves bytes of the current line from *in to the end of `to`. GO_ON: *line is whole, with its CR LF, and
 * holds no other CR or LF. `bytes_max` bounds it. */
static enum message_progress take_line(struct message *m, struct bytes *to, size_t bytes_max,
                                       enum http_fault too_long, struct slice *in, struct slice *line) {
  if (in->n == 0) return MESSAGE_NEED_MORE;
  const char *lf = memchr(in->at, '\n', in->n);
  size_t n = lf != NULL ? (size_t)(lf - in->at) + 1 : in->n;
  if (n > bytes_max - (to->n - m->line_at)) return fail(m, too_long);
  bytes_append(to, in->at, n);
  in->at += n;
  in->n -= n;
  if (lf == NULL) return MESSAGE_NEED_MORE;

  *line = (struct slice){(const char *)to->data + m->line_at, to->n - m->line_at};
  if (line->n < 2 || memchr(line->at, '\r', line->n) != line->at + line->n - 2)
    return fail(m, HTTP_FAULT_LINE_END);
  return MESSAGE_GO_ON;
}

/* Ends the message by our count; llhttp must have come to the same end. */
static enum message_progress finish(struct message *m) {
  if (!m->ended) return fail(m, HTTP_FAULT_FRAMING);
  m->state = MESSAGE_DONE;
  return MESSAGE_WHOLE;
}

/* Begins a line of the chunks' framing or of the trailers. */
static enum message_progress begin_line(struct message *m, enum message_state state) {
  m->line.n = 0;
  m->line_at = 0;
  m->state = state;
  return MESSAGE_GO_ON;
}

static enum message_progress read_start_line(struct message *m, struct slice *in) {
  struct slice line;
  if (in->n == 0) return MESSAGE_NEED_MORE;
  /* Told at the first byte, so that a client that speaks TLS to us hears of it at once. */
  if (m->head.n == 0 && in->at[0] != '\r' && !token_characters[(unsigned char)in->at[0]])
    return fail(m, HTTP_FAULT_START_LINE);
  enum message_progress progress =
      take_line(m, &m->head, HTTP_REQUEST_LINE_BYTES_MAX + 2, HTTP_FAULT_URI_TOO_LONG, in, &line);
  if (progress != MESSAGE_GO_ON) return progress;
  if (line.n == 2) { /* empty */
    m->head.n = 0;
    return m->empty_lines_n++ < MESSAGE_EMPTY_LINES_MAX ? MESSAGE_GO_ON : fail(m, HTTP_FAULT_EMPTY_LINES);
  }
  m->start_line = (struct message_piece){0, (uint32_t)line.n - 2};
  m->state = MESSAGE_AFTER_START_LINE;
  return MESSAGE_START_LINE;
}

static enum message_progress read_header(struct message *m, struct slice *in) {
  struct slice line;
  enum message_progress progress =
      take_line(m, &m->head, m->head_bytes_max - m->line_at, HTTP_FAULT_HEAD_TOO_LARGE, in, &line);
  if (progress != MESSAGE_GO_ON) return progress;
  if (line.n == 2) { /* empty */
    m->state = MESSAGE_AFTER_HEAD;
    return MESSAGE_HEAD;
  }
  if (line.at[0] == ' ' || line.at[0] == '\t') return fail(m, HTTP_FAULT_HEADER_FOLDED);
  if (m->fields_n == m->fields_max) return fail(m, HTTP_FAULT_HEADERS_TOO_MANY);
  m->field = (struct message_field){0};
  if (!feed(m, line.at, line.n, HTTP_FAULT_HEADER)) return MESSAGE_FAILED;

  /* The field that llhttp found must be all of the line, from the name at its front to the colon right
   * behind. */
  const struct slice name = message_slice(m, m->field.name);
  if (name.at != line.at || name.n >= line.n || line.at[name.n] != ':' || !http_is_token(name))
    return fail(m, HTTP_FAULT_HEADER);
  const struct slice value = http_trim(message_slice(m, m->field.value));
  m->field.value =
      (struct message_piece){(uint32_t)(value.at - (const char *)m->head.data), (uint32_t)value.n};
  m->known[m->fields_n] = (uint8_t)http_header_of(name);
  m->fields[m->fields_n++] = m->field;
  m->line_at = m->head.n;
  return MESSAGE_GO_ON;
}

/* Passes on the bytes that there are of the body or of the chunk; GO_ON at its end. */
static enum message_progress take_data(struct message *m, struct slice *in) {
  if (m->remaining == 0) return MESSAGE_GO_ON;
  if (in->n == 0) return MESSAGE_NEED_MORE;
  size_t n = in->n < m->remaining ? in->n : (size_t)m->remaining;
  m->passed_bytes = 0;
  m->piece = (struct slice){in->at, n};
  if (!feed(m, in->at, n, HTTP_FAULT_FRAMING)) return MESSAGE_FAILED;
  if (m->passed_bytes != n) return fail(m, HTTP_FAULT_FRAMING);
  in->at += n;
  in->n -= n;
  m->remaining -= n;
  if (m->streams) return MESSAGE_PIECE;
  return m->remaining > 0 ? MESSAGE_NEED_MORE : MESSAGE_GO_ON;
}

/* chunk-size [ chunk-ext ] CRLF (RFC 9112, 7.1). White space around the size, which has been read differently
 * by different servers, is refused. */
static enum message_progress read_chunk_size(struct message *m, struct slice *in) {
  struct slice line;
  enum message_progress progress =
      take_line(m, &m->line, MESSAGE_CHUNK_LINE_BYTES_MAX, HTTP_FAULT_CHUNK, in, &line);
  if (progress != MESSAGE_GO_ON) return progress;
  size_t digits = 0;
  while (hex_digit(line.at[digits]) >= 0) digits++; /* stops at the CR at the latest */
  if (digits == 0 || (line.at[digits] != ';' && line.at[digits] != '\r')) return fail(m, HTTP_FAULT_CHUNK);
  for (size_t i = digits; i < line.n - 2; i++) {
    unsigned char c = (unsigned char)line.at[i];
    if ((c < ' ' && c != '\t') || c == 0x7f) return fail(m, HTTP_FAULT_CHUNK);
  }
  /* A recipient ignores extensions that it does not know (RFC 9112, 7.1.1), so llhttp never sees one. */
  m->chunk_begun = false;
  if (!feed(m, line.at, digits, HTTP_FAULT_CHUNK) || !feed(m, "\r\n", 2, HTTP_FAULT_CHUNK))
    return MESSAGE_FAILED;
  if (!m->chunk_begun || m->ended) return fail(m, HTTP_FAULT_FRAMING);
  if (!m->streams && m->chunk_bytes > m->body_bytes_max - m->body.n)
    return fail(m, HTTP_FAULT_BODY_TOO_LARGE);
  m->remaining = m->chunk_bytes;
  return begin_line(m, m->remaining > 0 ? MESSAGE_IN_CHUNK : MESSAGE_IN_TRAILERS);
}

/* Trailers are checked and then dropped: nothing here needs one, and merged into the headers they have been
 * used to smuggle some past the checks of those (RFC 9110, 6.5.1). */
static enum message_progress read_trailer(struct message *m, struct slice *in) {
  struct slice line;
  enum message_progress progress = take_line(m, &m->line, HTTP_TRAILER_BYTES_MAX - m->trailer_bytes,
                                             HTTP_FAULT_TRAILERS_TOO_LARGE, in, &line);
  if (progress != MESSAGE_GO_ON) return progress;
  const bool is_last = line.n == 2; /* empty */
  m->trailer_bytes += line.n;
  const char *colon = memchr(line.at, ':', line.n);
  if (!is_last && (colon == NULL || !http_is_token((struct slice){line.at, (size_t)(colon - line.at)})))
    return fail(m, HTTP_FAULT_HEADER);
  if (!feed(m, line.at, line.n, HTTP_FAULT_HEADER)) return MESSAGE_FAILED;
  return is_last ? finish(m) : begin_line(m, MESSAGE_IN_TRAILERS);
}

/* Takes one step from the state that the message is in. */
static enum message_progress step(struct message *m, struct slice *in) {
  enum message_progress progress;
  struct slice line;
  switch (m->state) {
  case MESSAGE_IN_START_LINE:
    return read_start_line(m, in);
  case MESSAGE_AFTER_START_LINE:
    if (!feed(m, m->head.data, m->head.n, HTTP_FAULT_START_LINE)) return MESSAGE_FAILED;
    m->line_at = m->head.n;
    m->state = MESSAGE_IN_HEADERS;
    return MESSAGE_GO_ON;
  case MESSAGE_IN_HEADERS:
    return read_header(m, in);
  case MESSAGE_AFTER_HEAD: /* the empty line is still to be fed: llhttp then knows of `expect` */
    if (!feed(m, m->head.data + m->line_at, 2, HTTP_FAULT_HEADER)) return MESSAGE_FAILED;
    if (m->expect == MESSAGE_BODY_SKIPPED || m->expect == MESSAGE_BODY_NONE ||
        (m->expect == MESSAGE_BODY_LENGTH && m->remaining == 0))
      return finish(m);
    if (m->ended) return fail(m, HTTP_FAULT_FRAMING);
    return begin_line(m, m->expect == MESSAGE_BODY_CHUNKED ? MESSAGE_IN_CHUNK_SIZE : MESSAGE_IN_BODY);
  case MESSAGE_IN_BODY:
    progress = take_data(m, in);
    return progress == MESSAGE_GO_ON ? finish(m) : progress;
  case MESSAGE_IN_CHUNK_SIZE:
    return read_chunk_size(m, in);
  case MESSAGE_IN_CHUNK:
    progress = take_data(m, in);
    return progress == MESSAGE_GO_ON ? begin_line(m, MESSAGE_IN_CHUNK_END) : progress;
  case MESSAGE_IN_CHUNK_END:
    progress = take_line(m, &m->line, 2, HTTP_FAULT_CHUNK, in, &line);
    if (progress != MESSAGE_GO_ON) return progress;
    if (!feed(m, "\r\n", 2, HTTP_FAULT_CHUNK)) return MESSAGE_FAILED;
    return begin_line(m, MESSAGE_IN_CHUNK_SIZE);
  case MESSAGE_IN_TRAILERS:
    return read_trailer(m, in);
  case MESSAGE_DONE:
    break;
  }
  /* llhttp starts afresh with every message, so nothing of one (a Connection: close, an upgrade that was not
   * granted) has an effect on the next. */
  llhttp_reset(&m->llhttp);
  if (m->body.capacity > MESSAGE_BODY_BYTES_KEPT_MAX) bytes_close(&m->body);
  m->head.n = 0;
  m->body.n = 0;
  m->fields_n = 0;
  m->streams = false;
  m->trailer_bytes = 0;
  m->empty_lines_n = 0;
  m->ended = false;
  return begin_line(m, MESSAGE_IN_START_LINE);
}

enum message_progress message_execute(struct message *m, struct slice *in) {
  assert(m->fault == HTTP_FAULT_NONE);
  enum message_progress progress;
  do {
    progress = step(m, in);
  } while (progress == MESSAGE_GO_ON);
  return progress;
}

/* ---- Where the message ends ---- */

/* Transfer-Encoding (RFC 9112, 6.1). chunked is the only coding that is known here, and it comes last and
 * once. */
static enum http_fault read_coding(struct slice value, int minor, struct message_framing *framing) {
  if (framing->body == MESSAGE_BODY_LENGTH) return HTTP_FAULT_LENGTH;
  if (framing->body == MESSAGE_BODY_CHUNKED || minor == 0) return HTTP_FAULT_CODING;
  struct slice coding;
  size_t others_n = 0;
  bool chunked = false;
  while (http_list_next(&value, &coding)) {
    if (chunked) return HTTP_FAULT_CODING;
    chunked = slice_is_caseless(coding, "chunked");
    if (!chunked) others_n++;
  }
  if (!chunked) return HTTP_FAULT_CODING;
  if (others_n > 0) return HTTP_FAULT_CODING_UNKNOWN;
  framing->body = MESSAGE_BODY_CHUNKED;
  return HTTP_FAULT_NONE;
}

enum http_fault message_framing(const struct message *m, int minor, struct message_framing *framing) {
  *framing = (struct message_framing){0};
  for (size_t i = 0; i < m->fields_n; i++) {
    struct slice value = message_slice(m, m->fields[i].value), option;
    if (m->known[i] == HTTP_CONNECTION) {
      while (http_list_next(&value, &option)) {
        if (slice_is_caseless(option, "close")) framing->close = true;
        if (slice_is_caseless(option, "upgrade")) framing->upgrade = true;
      }
    } else if (m->known[i] == HTTP_CONTENT_LENGTH) {
      /* 1*DIGIT (RFC 9110, 8.6). One that is repeated or is a list is refused even where all its numbers are
       * the same, which the RFC leaves open. */
      if (framing->body != MESSAGE_BODY_NONE || !slice_to_u64(value, &framing->length))
        return HTTP_FAULT_LENGTH;
      framing->body = MESSAGE_BODY_LENGTH;
    } else if (m->known[i] == HTTP_TRANSFER_ENCODING) {
      enum http_fault fault = read_coding(value, minor, framing);
      if (fault != HTTP_FAULT_NONE) return fault;
    }
  }
  return HTTP_FAULT_NONE;
}

enum http_fault message_expect(struct message *m, enum message_body body, uint64_t length, bool streams) {
  assert(m->state == MESSAGE_AFTER_HEAD);
  m->expect = body;
  m->streams = streams;
  m->remaining = body == MESSAGE_BODY_LENGTH ? length : 0;
  if (!streams && m->remaining > m->body_bytes_max) return HTTP_FAULT_BODY_TOO_LARGE;
  return HTTP_FAULT_NONE;
}
