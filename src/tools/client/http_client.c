#include "client/http_client.h"

#include "base/calendar.h"
#include "base/memory.h"
#include "base/protocol.h"
#include "client/transport.h"
#include "http/authorization.h"
#include "http/response.h"
#include "terminal/clock.h"
#include "terminal/options.h"

#include <assert.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

enum {
  STREAMED_BYTES = 64 * 1024, /* at a time */
  OVERDUE_MS = 250,           /* a watched request is first checked after this time */
  CHECK_EVERY_MS = 500,
};

enum stage {
  IDLE,
  CONNECTING,
  EXCHANGING, /* sends the rest of the request, and reads the answer */
  DONE,       /* the reply is complete; http_client_turn() has yet to say so */
};

struct http_client {
  enum stage stage;
  struct transport transport;          /* stays open between requests while it can be used */
  struct http_response_parser *parser; /* of this connection */

  bool (*is_silent)(void *context, uint64_t left_ms); /* NULL: requests are not watched */
  void *watch_context;

  /* The request under way. */
  const struct http_client_call *call; /* the caller's */
  struct http_client_reply *reply;     /* the caller's */
  struct http_url url;
  char node[HTTP_NODE_MAX]; /* of the URL, for messages */
  uint64_t deadline_ms;
  uint64_t check_ms; /* when is_silent is called next */
  struct bytes head; /* request line and fields; of a stream later the current chunk */
  size_t body_n;     /* bytes of call->json */
  size_t sent_n;     /* bytes of head and body that the transport has taken */
  bool deaf;         /* the server takes no more of the request; it may have answered already */
  bool reused;       /* the connection stayed open from an earlier request */
  bool was_sent;     /* a connection was open for this request, so the server may have it */
  bool answered;     /* some bytes of an answer have come */
  bool has_more;     /* the stream has more to send */
  int status;        /* of a reply whose body is streamed; 0 before */
  bool may_keep;     /* the connection, after that reply */
};

/* ---- The client ---- */

struct http_client *http_client_new(const char *ca) {
  struct http_client *client = memory_zalloc(sizeof *client);
  client->transport = (struct transport){.ca = ca, .fd = -1};
  return client;
}

void http_client_watch(struct http_client *client, bool (*is_silent)(void *context, uint64_t left_ms),
                       void *context) {
  client->is_silent = is_silent;
  client->watch_context = context;
}

static void disconnect(struct http_client *client) {
  transport_close(&client->transport);
  http_response_parser_free(client->parser);
  client->parser = NULL;
}

void http_client_free(struct http_client *client) {
  if (client == NULL) return;
  disconnect(client);
  transport_free(&client->transport);
  bytes_close(&client->head);
  free(client);
}

void http_client_reply_close(struct http_client_reply *reply) {
  bytes_close(&reply->body);
  bytes_close(&reply->link);
  *reply = (struct http_client_reply){0};
}

/* Ends the request without a reply. */
__attribute__((format(printf, 2, 3))) static void fail(struct http_client *client, const char *format, ...) {
  struct http_client_reply *reply = client->reply;
  va_list arguments;
  http_client_reply_close(reply);
  va_start(arguments, format);
  vsnprintf(reply->error, sizeof reply->error, format, arguments);
  va_end(arguments);
  options_hide_tokens(reply->error);
  disconnect(client);
  client->stage = DONE;
}

/* ---- Connecting ---- */

static void begin_exchange(struct http_client *client) {
  const struct http_client_stream *stream = client->call->stream;
  client->stage = EXCHANGING;
  client->was_sent = true;
  client->sent_n = 0;
  client->deaf = client->answered = false;
  client->has_more = stream != NULL && stream->type != NULL;
  client->status = 0;
  http_response_parser_expect_head(client->parser, strcmp(client->call->method, "HEAD") == 0);
}

/* Ends the request since there is no connection. */
static void fail_to_connect(struct http_client *client) {
  const bool is_unsent = client->stage == CONNECTING && !client->was_sent;
  fail(client, "%s", client->transport.why);
  client->reply->is_unsent = is_unsent;
  client->reply->unresolved = client->transport.is_unresolved;
  client->reply->says_remedy = client->transport.says_remedy;
}

static void connect_anew(struct http_client *client) {
  disconnect(client);
  client->reused = false;
  client->stage = CONNECTING;
  if (!transport_connect(&client->transport, &client->url, &client->deadline_ms)) fail_to_connect(client);
}

static void continue_connecting(struct http_client *client) {
  switch (transport_continue(&client->transport)) {
  case TRANSPORT_CONNECTS:
    break;
  case TRANSPORT_IS_OPEN:
    client->parser = http_response_parser_new(HTTP_CLIENT_BODY_BYTES_MAX);
    begin_exchange(client);
    break;
  default:
    fail_to_connect(client);
  }
}

/* ---- The request ---- */

void http_client_start(struct http_client *client, const struct http_client_call *call,
                       struct http_client_reply *reply) {
  const struct http_client_stream *stream = call->stream;
  const bool sends_stream = stream != NULL && stream->type != NULL;
  struct bytes *head = &client->head;
  if (client->stage == CONNECTING || client->stage == EXCHANGING) disconnect(client);
  client->stage = IDLE;
  http_client_reply_close(reply);
  client->was_sent = false;
  client->call = call;
  client->reply = reply;
  client->deadline_ms = clock_now_ms() + (uint64_t)call->timeout_ms;
  client->check_ms = client->is_silent != NULL ? clock_now_ms() + OVERDUE_MS : UINT64_MAX;
  client->body_n = call->json != NULL ? strlen(call->json) : 0;
  if (http_url_parse(call->url, &client->url) != 0) {
    fail(client, "invalid URL (it needs http:// or https:// and a host): %s", call->url);
    return;
  }
  http_node_of(&client->url, client->node);
  if (sends_stream && !stream->rewind(stream->context)) {
    fail(client,
         "cannot resend the request to %s: the request body comes from a stream that can be read only once",
         client->node);
    return;
  }

  const struct slice target = client->url.target;
  head->n = 0;
  bytes_printf(head, "%s %s", call->method, target.n > 0 && target.at[0] == '/' ? "" : "/");
  bytes_append_slice(head, target);
  bytes_printf(head, " HTTP/1.1\r\nHost: %s\r\n", client->url.authority);
  if (call->json != NULL)
    bytes_printf(head, "Content-Type: application/json\r\nContent-Length: %zu\r\n", client->body_n);
  if (call->authorization != NULL) bytes_printf(head, "Authorization: %s\r\n", call->authorization);
  if (call->headers != NULL) bytes_append_string(head, call->headers);
  if (stream != NULL && stream->accept != NULL) bytes_printf(head, "Accept: %s\r\n", stream->accept);
  if (sends_stream) bytes_printf(head, "Content-Type: %s\r\nTransfer-Encoding: chunked\r\n", stream->type);
  bytes_append_string(head, "\r\n");

  client->reused = strcmp(client->transport.node, client->node) == 0 && transport_is_idle(&client->transport);
  if (client->reused)
    begin_exchange(client);
  else
    connect_anew(client);
}

/* A stream may take as long as it likes while bytes move. */
static void extend_deadline(struct http_client *client) {
  if (client->call->stream != NULL) client->deadline_ms = clock_now_ms() + (uint64_t)client->call->timeout_ms;
}

static bool has_to_send(const struct http_client *client) {
  return !client->deaf && (client->has_more || client->sent_n < client->head.n + client->body_n ||
                           transport_has_unsent(&client->transport));
}

/* Sends from the request. When the transport has taken all of `head` and the body, the next chunk of the
 * stream takes their place. */
static void send_more(struct http_client *client) {
  struct bytes *head = &client->head;
  if (client->has_more && client->sent_n == head->n + client->body_n) {
    const struct http_client_stream *stream = client->call->stream;
    char piece[STREAMED_BYTES];
    const ssize_t n = stream->read(stream->context, piece, sizeof piece);
    if (n < 0) {
      fail(client, "cannot read the input for the request to %s", client->node);
      return;
    }
    head->n = client->sent_n = 0;
    client->has_more = n > 0;
    if (n > 0)
      http_response_chunk(head, (struct slice){piece, (size_t)n}, false);
    else
      http_response_last_chunk(head, false);
    extend_deadline(client);
  }
  const size_t head_sent_n = client->sent_n < head->n ? client->sent_n : head->n;
  const size_t body_sent_n = client->sent_n - head_sent_n, body_n = client->body_n - body_sent_n;
  const ssize_t n = transport_send(
      &client->transport, (struct slice){(char *)head->data + head_sent_n, head->n - head_sent_n},
      (struct slice){body_n > 0 ? client->call->json + body_sent_n : NULL, body_n});
  client->deaf = n < 0;
  if (n <= 0) return;
  client->sent_n += (size_t)n;
  extend_deadline(client);
}

/* ---- The answer ---- */

static void copy_text(char *text, size_t size, struct slice value) {
  const size_t n = value.n < size ? value.n : size - 1;
  memcpy(text, value.at, n);
  text[n] = '\0';
}

/* Finds the nonce among the challenges of a 401. A proxy may have put several into one field. */
static void copy_nonce(struct http_client_reply *reply, struct slice challenges) {
  static const char scheme[] = HTTP_PROOF_SCHEME " nonce=\"";
  const char *found = memmem(challenges.at, challenges.n, scheme, sizeof scheme - 1);
  if (found == NULL) return;
  const char *begin = found + sizeof scheme - 1;
  const char *end = memchr(begin, '"', challenges.n - (size_t)(begin - challenges.at));
  if (end != NULL) copy_text(reply->nonce, sizeof reply->nonce, (struct slice){begin, (size_t)(end - begin)});
}

/* Returns the seconds since 1970 of an HTTP date (RFC 9110, 5.6.7), or 0 for any other text. */
static int64_t parse_date(struct slice value) {
  char text[HTTP_CLIENT_TEXT_MAX];
  const char *rest = text;
  struct tm time = {0};
  copy_text(text, sizeof text, value);
  return calendar_take(&rest, "%a, %d %b %Y %H:%M:%S GMT", &time) ? calendar_seconds(&time) : 0;
}

/* Takes the known fields from `head`: lines of "NAME: VALUE" CR LF, as http/response.h makes them. */
static void keep_fields(struct http_client_reply *reply, struct slice head) {
  while (head.n > 0) {
    const char *colon = memchr(head.at, ':', head.n), *end = memchr(head.at, '\r', head.n);
    assert(colon != NULL && end != NULL && colon < end);
    const struct slice name = {head.at, (size_t)(colon - head.at)};
    const struct slice value = {colon + 2, (size_t)(end - colon) - 2};
    if (slice_is_caseless(name, "ETag")) copy_text(reply->etag, sizeof reply->etag, value);
    if (slice_is_caseless(name, "Date")) reply->date_s = parse_date(value);
    if (slice_is_caseless(name, "Location")) copy_text(reply->location, sizeof reply->location, value);
    if (slice_is_caseless(name, "Coracle-Extended")) reply->is_extended_table = true;
    if (slice_is_caseless(name, "Coracle-Table")) reply->is_table = true;
    if (slice_is_caseless(name, "Coracle-Table")) reply->is_unfinished_table = slice_is(value, "unfinished");
    if (slice_is_caseless(name, "Coracle-Extended")) reply->has_serial_ids = slice_is(value, "serial");
    if (slice_is_caseless(name, "Link")) bytes_append_slice(&reply->link, value);
    if (slice_is_caseless(name, "WWW-Authenticate")) copy_nonce(reply, value);
    if (slice_is_caseless(name, "Coracle-Revision") && !slice_to_u64(value, &reply->revision))
      reply->revision = 0;
    if (slice_is_caseless(name, "Coracle-Revision-Before") && !slice_to_u64(value, &reply->revision_before))
      reply->revision_before = 0;
    if (slice_is_caseless(name, "Coracle-Change") && !slice_to_u64(value, &reply->change_revision))
      reply->change_revision = 0;
    if (slice_is_caseless(name, CLUSTER_PROTOCOL_HEADER) && !slice_to_u64(value, &reply->protocol))
      reply->protocol = 0;
    if (slice_is_caseless(name, "Coracle-Actions")) reply->has_actions = true;
    head = (struct slice){end + 2, head.n - (size_t)(end + 2 - head.at)};
  }
}

static void finish(struct http_client *client, int status, bool may_keep) {
  struct http_client_reply *reply = client->reply;
  reply->status = status;
  copy_text(reply->reason, sizeof reply->reason, slice_of(http_reason(status)));
  if (!may_keep || client->deaf || has_to_send(client)) disconnect(client);
  client->stage = DONE;
}

/* Finishes with a response that has come as a whole, and takes over its body. */
static void take_whole(struct http_client *client, struct http_response *response, bool more_came) {
  keep_fields(client->reply, slice_of_bytes(&response->head));
  client->reply->body = response->body;
  response->body = (struct bytes){0};
  finish(client, response->status, response->keep_alive && !more_came);
  http_response_close(response);
}

/* Ends the request because of an answer that cannot be used. */
static void refuse_answer(struct http_client *client, bool is_too_large) {
  if (is_too_large)
    fail(client, "the response from %s is larger than %d MiB, or has too many headers", client->node,
         HTTP_CLIENT_BODY_BYTES_MAX >> 20);
  else
    fail(client, "the response from %s is not HTTP/1.1, or does not state its length", client->node);
}

/* Hands a piece of the body to the stream. The body of a refusal is gathered instead, since it says why. */
static void take_piece(struct http_client *client, struct slice piece) {
  const struct http_client_stream *stream = client->call->stream;
  if (stream->write == NULL || client->status / 100 != 2) {
    bytes_append_slice(&client->reply->body, piece);
    if (client->reply->body.n > HTTP_CLIENT_BODY_BYTES_MAX) refuse_answer(client, true);
  } else if (!stream->write(stream->context, piece)) {
    fail(client, "cannot save the response from %s", client->node);
  }
}

static void take_stream(struct http_client *client, const char *data, size_t n) {
  struct http_response response;
  struct slice piece;
  while (client->stage == EXCHANGING) {
    size_t consumed = 0;
    const enum http_response_part part =
        http_response_parser_next(client->parser, data, n, &consumed, &response, &piece);
    data += consumed;
    n -= consumed;
    switch (part) {
    case HTTP_RESPONSE_MORE:
      return;
    case HTTP_RESPONSE_WHOLE: { /* a proxy may have gathered the stream */
      struct bytes body = response.body;
      response.body = (struct bytes){0};
      client->status = response.status;
      take_piece(client, slice_of_bytes(&body));
      bytes_close(&body);
      if (client->stage != EXCHANGING) {
        http_response_close(&response);
        return;
      }
      response.body = client->reply->body; /* empty if the stream took the piece */
      take_whole(client, &response, n > 0);
      break;
    }
    case HTTP_RESPONSE_HEAD:
      client->status = response.status;
      client->may_keep = response.keep_alive;
      keep_fields(client->reply, slice_of_bytes(&response.head));
      http_response_close(&response);
      break;
    case HTTP_RESPONSE_PIECE:
      take_piece(client, piece);
      break;
    case HTTP_RESPONSE_END:
      finish(client, client->status, client->may_keep && n == 0);
      break;
    case HTTP_RESPONSE_FAILED:
      refuse_answer(client, false);
      break;
    }
  }
}

/* The connection has ended before the answer was complete. */
static void lose(struct http_client *client) {
  /* A server may close an idle connection just when the next request is on its way. A request that may be
   * repeated is sent again on a new connection (RFC 9110, 9.2.2). */
  const char *method = client->call->method;
  const int error = client->transport.error;
  if (client->reused && !client->answered && strcmp(method, "POST") != 0 && strcmp(method, "PATCH") != 0) {
    connect_anew(client);
    return;
  }
  fail(client, "%s %s%s%s", client->node,
       client->answered ? "closed the connection in the middle of its response"
                        : "closed the connection without a response",
       error != 0 ? ": " : "", error != 0 ? strerror(error) : "");
}

static void take_answer(struct http_client *client, struct slice came) {
  client->answered = true;
  if (client->call->stream != NULL) {
    take_stream(client, came.at, came.n);
  } else {
    size_t consumed = 0;
    struct http_response response;
    const int result = http_response_parser_execute(client->parser, came.at, came.n, &consumed, &response);
    if (result == 1)
      take_whole(client, &response, consumed < came.n);
    else if (result != 0)
      refuse_answer(client, result == CORACLE_ELIMIT);
  }
  extend_deadline(client);
}

static void receive_more(struct http_client *client) {
  struct slice came;
  const enum transport_state state = transport_receive(&client->transport, &came);
  if (came.n > 0) take_answer(client, came);
  if (client->stage != EXCHANGING) return;
  if (state == TRANSPORT_HAS_ENDED) lose(client);
  if (state == TRANSPORT_HAS_FAILED) fail_to_connect(client);
}

/* ---- Turns ---- */

/* Does everything that is possible without waiting. */
static void step(struct http_client *client) {
  if (client->stage == CONNECTING) continue_connecting(client);
  if (client->stage == EXCHANGING && has_to_send(client)) send_more(client);
  if (client->stage == EXCHANGING) receive_more(client);
  if (client->stage == EXCHANGING && clock_now_ms() >= client->deadline_ms)
    fail(client, "no complete response from %s: timed out after %ld ms", client->node,
         client->call->timeout_ms);
}

static void leave_if_silent(struct http_client *client) {
  const uint64_t now = clock_now_ms();
  if (now < client->check_ms || now >= client->deadline_ms) return;
  const bool is_silent = client->is_silent(client->watch_context, client->deadline_ms - now);
  client->check_ms = clock_now_ms() + CHECK_EVERY_MS;
  step(client); /* the reply may have come meanwhile */
  if (!is_silent || client->stage == DONE) return;
  fail(client, "%s is silent, while another node responds", client->node);
  client->reply->is_unsent = !client->was_sent;
}

bool http_client_turn(struct http_client *client, const int *watched, size_t watched_n, int wait_ms) {
  assert(client->stage != IDLE && watched_n <= HTTP_CLIENT_WATCHED_MAX && wait_ms >= 0);
  if (client->stage != DONE) step(client);
  if (client->stage != DONE) {
    struct pollfd polled[HTTP_CLIENT_WATCHED_MAX + 1];
    const uint64_t now = clock_now_ms(),
                   end = client->stage == CONNECTING ? client->transport.attempt_ms : client->deadline_ms,
                   until = smaller_of(end, client->check_ms);
    const uint64_t left = until > now ? until - now : 0;
    const bool has_more = client->stage == CONNECTING || has_to_send(client);
    for (size_t i = 0; i < watched_n; i++) polled[i] = (struct pollfd){.fd = watched[i], .events = POLLIN};
    polled[watched_n] =
        (struct pollfd){.fd = client->transport.fd, .events = transport_events(&client->transport, has_more)};
    poll(polled, watched_n + 1, left < (uint64_t)wait_ms ? (int)left : wait_ms);
    step(client);
  }
  if (client->stage != DONE) leave_if_silent(client);
  if (client->stage != DONE) return false;
  client->stage = IDLE;
  return true;
}
