#include "node_look.h"

#include "connections/internal.h"
#include "node/internal.h"
#include "peers/internal.h"
#include "replica/internal.h"

struct replica *node_replica(const struct node *node) {
  return node->replica;
}

struct join *node_join(const struct node *node) {
  return node->join;
}

uint64_t node_now_ms(const struct node *node) {
  return node->outbox.now_ms;
}

bool node_is_member(const struct node *node) {
  return node->member;
}

bool node_store_is_emptied(const struct node *node) {
  return node->replica->is_emptied;
}

bool node_is_stopping(const struct node *node) {
  return node->stopping;
}

void node_situation(struct node *node, struct join_situation *situation) {
  peers_situation(node->peers, situation);
}

uint64_t node_applied_shown(struct node *node) {
  return node_view(node)->applied;
}

bool node_can_forward(struct node *node) {
  return node_view(node)->can_forward;
}

bool node_step_core(struct node *node, struct coracle_raft_event *event) {
  return consensus_step(node, event);
}

/* ---- Datagrams ---- */

uint64_t node_datagrams_sent(const struct node *node) {
  return node->peers->counter;
}

uint64_t node_datagram_faults(const struct node *node, enum datagram_fault fault) {
  return node->peers->faults[fault];
}

bool node_knows_sender(const struct node *node, uint64_t id) {
  for (size_t i = 0; i < SENDERS_MAX; i++)
    if (node->peers->senders.all[i].id == id) return true;
  return false;
}

/* ---- Storage ---- */

size_t node_unstored_bytes(const struct node *node) {
  return node->storage.unstored_bytes;
}

void node_burden(struct node *node, size_t bytes) {
  node->storage.unstored_bytes += bytes;
}

void node_unburden(struct node *node, size_t bytes) {
  node->storage.unstored_bytes -= bytes;
}

uint64_t node_forgotten(const struct node *node) {
  return node->forget.done;
}

bool node_disk_is_full(const struct node *node) {
  return node->storage.full;
}

/* ---- Streams ---- */

size_t node_clients(const struct node *node) {
  return connections_numbers(node->connections)->connections;
}

static void look_at_client(const struct client *client, struct stream_look *look) {
  look->receives = client->receiving != NULL;
  look->calls_n = client->calls_n;
  for (struct list_link *at = list_first(&client->calls); at != NULL; at = list_next(&client->calls, at)) {
    const struct call *call = CONTAINER_OF(at, struct call, link);
    look->body_bytes += call->api.body.n;
    look->answer_bytes += call->answer.capacity;
  }
}

static void look_at(const struct node_stream *stream, struct stream_look *look) {
  *look = (struct stream_look){.stream = stream,
                               .kind = stream->kind,
                               .closing = stream->closing,
                               .paused = stream->paused,
                               .in_bytes = stream->in.n,
                               .out_bytes = stream->out.n + stream->undrained_bytes};
  if (stream->kind == STREAM_CLIENT) look_at_client(client_of(stream), look);
  if (stream->kind == STREAM_FORWARD) {
    const struct forward *forward = stream->owner;
    look->forwarded_n = forward->calls.n;
    look->is_offered = list_is_linked(&forward->offered);
  }
}

bool node_next_stream(const struct node *node, struct stream_look *look) {
  const struct list *streams = &node->outbox.streams;
  struct list_link *next =
      look->stream == NULL ? list_first(streams) : list_next(streams, &look->stream->link);
  if (next == NULL) return false;
  look_at(CONTAINER_OF(next, struct node_stream, link), look);
  return true;
}

bool node_find_stream(const struct node *node, enum stream_kind kind, struct stream_look *look) {
  look->stream = NULL;
  while (node_next_stream(node, look))
    if (look->kind == kind && !look->closing && !look->is_offered) return true;
  return false;
}
