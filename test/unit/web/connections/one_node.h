/* One node, to which no other node ever speaks, and the connections of its clients. Each group of tests that
 * includes this has its own. */
#ifndef TEST_ONE_NODE_H
#define TEST_ONE_NODE_H

#include "connections/connections.h"
#include "node/node.h"

#include <stdio.h>
#include <stdlib.h>

#include "unit.h"

enum { CONNECTIONS_MAX = 2000, PLACES = 4 };

#define TOKEN "0123456789abcdefghijklmnopqrstuvwxyz"
#define GUESS "a-token-that-this-cluster-has-never-had"
#define READ_WITH(token)                                                                                     \
  "GET /v1/collections HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer " token "\r\n\r\n"
#define LARGE_ANSWER "GET /openapi.json HTTP/1.1\r\nHost: localhost\r\n\r\n"
#define HALF_A_WRITE "PUT /v1/collections/c/x HTTP/1.1\r\nHost: localhost\r\nContent-Length: 99\r\n\r\n{"
#define LIVEZ "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"
#define READ "GET /v1/collections/c/x?wait_ms=0 HTTP/1.1\r\nHost: localhost\r\n\r\n"
#define WAITS_FOR_A_LEADER "GET /v1/collections/c/x?wait_ms=60000 HTTP/1.1\r\nHost: localhost\r\n\r\n"

struct connection {
  struct node_stream *stream; /* NULL: it was refused, or has ended */
  bool reads;                 /* what is written to it leaves */
  bool has_undrained;
  bool is_closing;
  int answers_n;
  int closes_n;   /* writes that said that the connection ends */
  int status;     /* of the last answer */
  int order;      /* of that answer among all */
  char start[16]; /* the first bytes that were written to it */
  bool is_ended;  /* it said that the connection ends */
  bool is_cut;    /* it may end with an answer that was not read */
};

static struct node *node;
static struct connection connections[CONNECTIONS_MAX];
static int connections_n;
static uint64_t now_ms = 1;
static int written_n; /* answers, to all connections */
static bool is_bound; /* the node has asked for its election address */

static inline void tell(enum node_event_type type, struct node_stream *stream, const char *text) {
  node_step(node, &(struct node_event){.type = type,
                                       .now_ms = now_ms,
                                       .stream = stream,
                                       .data = (const uint8_t *)text,
                                       .n = text != NULL ? strlen(text) : 0});
}

static inline void start(size_t places) {
  const struct node_options options = {
      .name = "a",
      .id = 1,
      .seed = 1,
      .entropy = {1},
      .loopback = true,
      .settings = {.heartbeat_ms = 50,
                   .election_timeout_ms = 500,
                   .document_bytes_max = 1024 * 1024,
                   .connections_max = places},
  };
  node = node_new(&options, now_ms);
  memset(connections, 0, sizeof connections);
  connections_n = 0;
  is_bound = false;
  tell(NODE_START, NULL, NULL);
}

static inline struct connection *come(void) {
  struct connection *c = &connections[connections_n++];
  assert_true(connections_n <= CONNECTIONS_MAX);
  *c = (struct connection){.stream = node_accept(node, now_ms), .reads = true};
  if (c->stream != NULL) node_stream_set_user(c->stream, c);
  return c;
}

static inline int count_answers(const uint8_t *data, size_t n) {
  static const char begin[] = "HTTP/1.1 ";
  int answers_n = 0;
  for (const uint8_t *at = data; (at = memmem(at, n - (size_t)(at - data), begin, strlen(begin))) != NULL;
       at++)
    answers_n++;
  return answers_n;
}

static inline void carry_out(const struct node_effect *effect) {
  struct connection *c = effect->stream != NULL ? node_stream_user(effect->stream) : NULL;
  if (c != NULL && effect->type == NODE_WRITE) {
    strncat(c->start, (const char *)effect->data,
            smaller_of(effect->n, sizeof c->start - 1 - strlen(c->start)));
    c->answers_n += count_answers(effect->data, effect->n);
    if (effect->n > 9 && memcmp(effect->data, "HTTP/1.1 ", 9) == 0)
      c->status = atoi((const char *)effect->data + strlen("HTTP/1.1 "));
    c->is_ended = memmem(effect->data, effect->n, "Connection: close", 17) != NULL;
    c->closes_n += c->is_ended;
    c->order = ++written_n;
    c->has_undrained = true;
  } else if (effect->type == NODE_LOG) { /* at any level */
    assert_null(strstr(effect->text, TOKEN));
    assert_null(strstr(effect->text, GUESS));
  } else if (effect->type == NODE_BIND) {
    is_bound = true;
  } else if (c != NULL && effect->type == NODE_CLOSE) {
    assert_true(!c->is_closing && (c->reads || c->is_cut));
    c->is_closing = true;
  }
}

/* The end of a turn, and what comes of it. */
static inline void end_turn(void) {
  struct node_effect effect;
  for (bool any = true; any;) {
    any = false;
    while (node_next_effect(node, now_ms, &effect)) carry_out(&effect);
    for (int i = 0; i < connections_n; i++) {
      struct connection *c = &connections[i];
      if (c->stream == NULL || (!c->is_closing && !(c->has_undrained && c->reads))) continue;
      any = true;
      tell(c->is_closing ? NODE_CLOSED : NODE_DRAINED, c->stream, NULL);
      c->has_undrained = false;
      if (c->is_closing) c->stream = NULL;
    }
  }
}

static inline int count_open(void) {
  int n = 0;
  for (int i = 0; i < connections_n; i++) n += connections[i].stream != NULL;
  return n;
}

static inline bool is_open(const struct connection *c) {
  return c->stream != NULL;
}

/* Asks over a new connection. */
static inline const struct connection *ask_anew(const char *request) {
  struct connection *c = come();
  end_turn();
  assert_true(is_open(c));
  tell(NODE_RECEIVED, c->stream, request);
  end_turn();
  return c;
}

/* A new client is told that there is no place. */
static inline void expect_refusal(void) {
  const struct connection *c = ask_anew(READ READ);
  assert_true(!is_open(c) && c->answers_n == 1 && c->status == 503);
}

/* A client at 192.0.2.HOST. */
static inline struct connection *come_from(uint8_t host) {
  struct connection *c = come();
  const struct address address = {.family = ADDRESS_IP4, .ip = {192, 0, 2, host}, .port = 1};
  assert_non_null(c->stream);
  node_stream_set_client(c->stream, &address);
  end_turn();
  return c;
}

static inline int ask(struct connection *c, const char *request) {
  tell(NODE_RECEIVED, c->stream, request);
  end_turn();
  return c->status;
}

static inline void change_tokens(const char *method, const char *path, const char *body) {
  char request[400];
  snprintf(request, sizeof request,
           "%s /v1/tokens%s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
           "Authorization: Bearer " TOKEN "\r\nContent-Length: %zu\r\n\r\n%s",
           method, path, strlen(body), body);
  assert_in_range(ask_anew(request)->status, 200, 201);
}

/* The node founds its cluster, which needs tokens from then on. */
static inline void start_closed(size_t places) {
  start(places);
  end_turn();
  assert_true(is_bound);
  tell(NODE_BOUND, NULL, NULL);
  for (int i = 0; i < 100; i++, now_ms += 50) {
    tell(NODE_TICK, NULL, NULL);
    end_turn();
  }
  change_tokens("POST", "", "{\"name\":\"t\",\"may\":\"manage\",\"token\":\"" TOKEN "\"}");
  change_tokens("PUT", "/anyone", "{\"may\":\"nothing\"}");
  for (int i = 0; i < connections_n; i++)
    if (is_open(&connections[i])) tell(NODE_ENDED, connections[i].stream, NULL);
  end_turn();
  assert_int_equal(count_open(), 0);
}

static inline void tick(int seconds) {
  for (int i = 0; i < 10 * seconds; i++) {
    now_ms += 100;
    tell(NODE_TICK, NULL, NULL);
    end_turn();
  }
}

#endif
