/* Tests look into a node with these functions, and change a little of it past node_step(). */
#ifndef CORACLE_SIM_NODE_LOOK_H
#define CORACLE_SIM_NODE_LOOK_H

#include "connections/connections.h"
#include "node/node.h"
#include "peers/peers.h"

/* The node's own, until it starts afresh under another identity. */
struct replica *node_replica(const struct node *);
struct join *node_join(const struct node *);

uint64_t node_now_ms(const struct node *); /* as it was last told */
bool node_is_member(const struct node *);  /* it belongs to a cluster */
bool node_is_stopping(const struct node *);
bool node_store_is_emptied(const struct node *); /* to make room for a snapshot that comes in */
void node_situation(struct node *, struct join_situation *);
uint64_t node_applied_shown(struct node *); /* the index that answers to clients name now */
bool node_can_forward(struct node *);       /* it has a way to pass writes on to its leader */
/* Gives the core an event, and does what it wants; false when the core refused it. A turn has to follow. */
bool node_step_core(struct node *, struct coracle_raft_event *);

/* ---- Datagrams ---- */

uint64_t node_datagrams_sent(const struct node *);
uint64_t node_datagram_faults(const struct node *, enum datagram_fault); /* received with that fault */
/* Copies of what that sender has sent would be told. */
bool node_knows_sender(const struct node *, uint64_t id);

/* ---- Storage ---- */

size_t node_unstored_bytes(const struct node *); /* on the way to the disk, and waiting for it */
/* As if so much more were on its way there, until it is taken back. */
void node_burden(struct node *, size_t bytes);
void node_unburden(struct node *, size_t bytes);
bool node_disk_is_full(const struct node *);
/* The revision of the last forget that it has finished. */
uint64_t node_forgotten(const struct node *);

/* ---- Streams ---- */

size_t node_clients(const struct node *); /* connections from clients, without those of followers */

struct stream_look {
  const struct node_stream *stream; /* which one; valid until the next node_step() */
  enum stream_kind kind;
  bool closing;        /* nothing more is read or written */
  bool paused;         /* nothing is read */
  bool receives;       /* CLIENT: the body of a request that is answered already */
  size_t in_bytes;     /* received, not yet used, without bodies that are streamed */
  size_t body_bytes;   /* ... of those */
  size_t out_bytes;    /* written, not yet gone */
  size_t answer_bytes; /* allocated for answers that are not written yet */
  size_t calls_n;      /* CLIENT: requests not yet answered */
  size_t forwarded_n;  /* FORWARD: likewise */
  bool is_offered;     /* FORWARD: nothing was sent over it yet */
};
/* Looks at the stream that was made next after look->stream, at the first one after NULL; false: there is
 * none. */
bool node_next_stream(const struct node *, struct stream_look *look);
/* At the oldest one of that kind that is in use, and not closing. */
bool node_find_stream(const struct node *, enum stream_kind, struct stream_look *look);

#endif
