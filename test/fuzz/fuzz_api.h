/* A node's API without a network, for fuzz targets. Bodies with many documents come in pieces of any size,
 * and are worked at in slices of any size. */
#ifndef CORACLE_FUZZ_API_H
#define CORACLE_FUZZ_API_H

#include "fuzz.h"

#include <string.h>

#include "endpoints/routes.h"
#include "fake_replica.h"

enum { STEPS_MAX = 100000 };

struct node {
  size_t document_bytes_max;
  struct api *api;
  struct replica *replica;
  struct api_member self;
  struct api_view view;
  enum replica_verdict (*verdict)(void); /* of the next proposal; NULL: they are applied */
};

static inline void node_open(struct node *node, size_t document_bytes_max) {
  const struct api_options options = {
      .routes = &endpoint_routes, .name = "a", .seed = 1, .document_bytes_max = document_bytes_max};
  *node = (struct node){
      .document_bytes_max = document_bytes_max, .api = api_new(&options), .replica = fake_replica_new()};
  node->self = (struct api_member){.id = 1, .name = "a", .http = "127.0.0.1:1", .voter = true, .self = true};
  node->view = (struct api_view){.wall_ms = 1700000000000,
                                 .id = 1,
                                 .name = "a",
                                 .role = CORACLE_RAFT_LEADER,
                                 .protocol = PROTOCOL_VERSION,
                                 .term = 1,
                                 .members = &node->self,
                                 .members_n = 1,
                                 .leader = &node->self,
                                 .committed_own_term = true};
}

static inline void node_close(struct node *node) {
  api_free(node->api);
  fake_replica_free(node->replica);
}

/* What the call waits for: a read, or else its oldest proposal. */
static inline enum api_action finish(struct node *node, struct api_call *call, struct bytes *out) {
  struct replica_result result;
  if (!fake_replica_finish_read(node->replica, REPLICA_READABLE, &result)) {
    const enum replica_verdict verdict = node->verdict != NULL ? node->verdict() : REPLICA_APPLIED;
    FUZZ_CHECK(fake_replica_finish(node->replica, verdict, &result));
  }
  FUZZ_CHECK(result.waiter == call);
  return api_complete(node->api, &node->view, node->replica, call, call, &result, out);
}

/* The bytes that the connection still has. */
struct wire {
  struct http_parser *parser;
  struct bytes text;
  size_t taken;
};

/* The next piece, of about that size, or the end. */
static inline void receive(struct wire *wire, size_t piece_bytes, struct api_call *call) {
  struct http_request request;
  struct http_error error;
  size_t consumed = 0;
  const size_t rest = wire->text.n - wire->taken, n = rest < piece_bytes ? rest : piece_bytes;
  FUZZ_CHECK(call->body.n < call->body_bytes_max);
  switch (http_parser_execute(wire->parser, wire->text.data + wire->taken, n, &consumed, &request, &error)) {
  case HTTP_BODY_PIECE:
    bytes_append_slice(&call->body, request.body);
    break;
  case HTTP_BODY_END:
    call->body_ended = true;
    break;
  default:
    FUZZ_CHECK(rest > 0);
  }
  wire->taken += consumed;
}

/* Sends a request with the lines as its body, and appends the answer. */
static inline void send_as(const char *method, const char *type, struct node *node, const char *target,
                           struct slice lines, size_t piece_bytes, size_t slice_units, struct bytes *out) {
  struct wire wire = {.parser = http_parser_new(node->document_bytes_max, API_STREAMED_TYPES)};
  struct http_request request;
  struct http_error error;
  struct api_call call;
  bytes_printf(&wire.text,
               "%s %s HTTP/1.1\r\nHost: 127.0.0.1:1\r\nContent-Type: %s\r\nContent-Length: %zu\r\n\r\n",
               method, target, type, lines.n);
  bytes_append_slice(&wire.text, lines);
  FUZZ_CHECK(
      http_parser_execute(wire.parser, wire.text.data, wire.text.n, &wire.taken, &request, &error) ==
      (lines.n > 0 && strstr(API_STREAMED_TYPES, type) != NULL ? HTTP_HEAD_READY : HTTP_REQUEST_READY));
  enum api_action action = api_request(node->api, &node->view, node->replica, &request,
                                       &(struct api_arrival){0}, &call, &call, out);
  for (unsigned steps = 0; action != API_RESPONDED; steps++) {
    size_t budget = slice_units;
    FUZZ_CHECK(steps < STEPS_MAX);
    if (action == API_NEEDS_BODY) receive(&wire, piece_bytes, &call);
    action = action == API_WAITING
                 ? finish(node, &call, out)
                 : api_step_job(node->api, &node->view, node->replica, &call, &call, &budget, out);
  }
  FUZZ_CHECK(fake_replica_waiting(node->replica) == 0);
  api_call_close(&call);
  http_parser_free(wire.parser);
  bytes_close(&wire.text);
}

static inline void post_as(const char *type, struct node *node, const char *target, struct slice lines,
                           size_t piece_bytes, size_t slice_units, struct bytes *out) {
  send_as("POST", type, node, target, lines, piece_bytes, slice_units, out);
}

static inline void post_lines(struct node *node, const char *target, struct slice lines, size_t piece_bytes,
                              size_t slice_units, struct bytes *out) {
  post_as(API_STREAMED_TYPE, node, target, lines, piece_bytes, slice_units, out);
}

/* What came in chunks, as one text. */
static inline void put_together(const struct bytes *answer, struct bytes *text) {
  const char *at = memmem(answer->data, answer->n, "\r\n\r\n", 4);
  FUZZ_CHECK(at != NULL && memcmp(answer->data, "HTTP/1.1 200 ", 13) == 0);
  for (at += 4;;) {
    char *end;
    const size_t n = strtoull(at, &end, 16);
    FUZZ_CHECK(end[0] == '\r' && end[1] == '\n');
    if (n == 0) break;
    bytes_append(text, end + 2, n);
    at = end + 2 + n + 2;
  }
  bytes_append(text, "", 1);
}

/* They have the same documents. */
static inline void check_same(const struct node *one, const struct node *other) {
  const struct store *stores[2] = {replica_store(one->replica), replica_store(other->replica)};
  struct slice name = {0};
  uint64_t count;
  FUZZ_CHECK(store_documents(stores[0]) == store_documents(stores[1]));
  while (store_collection_after(stores[0], name, &name, &count)) {
    struct slice last = {0};
    for (struct store_record *a; (a = store_after(stores[0], name, last)) != NULL;
         last = store_record_id(a)) {
      const struct store_record *b = store_get(stores[1], name, store_record_id(a));
      FUZZ_CHECK(b != NULL && slice_equal(store_record_body(a), store_record_body(b)));
    }
  }
}

#endif
