/* Effects: the actions that a node asks of the shell around it. */
#ifndef CORACLE_OUTBOX_EFFECT_H
#define CORACLE_OUTBOX_EFFECT_H

#include "base/address.h"
#include "base/cluster_id.h"
#include "base/event.h"
#include "base/node.h"
#include "coracle/raft.h"

/* A TCP connection, either way. Made by node_accept() or by a CONNECT effect, and released inside node_step()
 * of its NODE_CLOSED, which the shell must report exactly once for each. */
struct node_stream;
/* The shell's own pointer for a stream; NULL until set. */
void *node_stream_user(const struct node_stream *);
void node_stream_set_user(struct node_stream *, void *user);
/* Where the client of an accepted connection is; an IPv4 address as one (address_unmap4()). The node's log
 * may name it, and plain HTTP is for clients on loopback if the node has a certificate. */
void node_stream_set_client(struct node_stream *, const struct address *);
/* The client speaks TLS over an accepted connection. To be called before its first NODE_RECEIVED. */
void node_stream_set_encrypted(struct node_stream *);
/* True if CLOSE is to free the stream's descriptor there and then: nothing is on its way to the other side,
 * and another connection needs the place. */
bool node_stream_ends_at_once(const struct node_stream *);

/* Data for storage to make durable. Storage takes them in the order given and leaves none out, so a crash
 * loses only a tail of them. Lives like any effect. */
struct node_persist {
  uint64_t sequence; /* greater than any before in this process */
  /* The node has founded, joined or left a cluster: its id and cluster have changed, and all durable data of
   * before is to be discarded first, all in one. */
  bool identity;
  uint64_t id;
  uint8_t cluster[CLUSTER_ID_BYTES];
  /* The image in it was taken by this node: where there is no room for it, it is left out, and PERSISTED says
   * so. For any other, storage waits until there is room. */
  bool own_image;
  bool may_take_spare;                     /* that image may use the space of the spare log segment */
  bool begins_segment;                     /* the log continues in a new segment, if there is room */
  uint64_t forget_revision;                /* all files from before this forget are to be deleted; 0: none */
  const struct coracle_raft_persist *raft; /* NULL: nothing. Its own `sequence` is of no interest here */
};

enum node_effect_type {
  NODE_SEND,       /* a datagram from the node's own UDP socket: to, data, n */
  NODE_BIND,       /* try to bind the election address, exclusively; answer with BOUND or TAKEN */
  NODE_RELEASE,    /* close the election socket */
  NODE_OPEN_HTTP,  /* from now on accept connections */
  NODE_CLOSE_HTTP, /* accept the connections made by now, and then no more: the process ends */
  NODE_CONNECT,    /* stream: connect it to `to`; answer with CONNECTED or CLOSED */
  NODE_WRITE,      /* stream: data, n; in order. Report DRAINED when all writes so far have left */
  NODE_PAUSE,      /* stream: read no more */
  NODE_RESUME,     /* stream: read again */
  NODE_CLOSE,   /* stream: let what was written leave (for at most five seconds), then close; answer CLOSED.
                   Nothing more is received from it. See node_stream_ends_at_once() */
  NODE_LOG,     /* level, event, text, fields */
  NODE_WAKE,    /* TICK no later than at_ms; replaces the one before */
  NODE_PERSIST, /* persist; answer with PERSISTED. Only with options.durable */
  NODE_LOAD,    /* read about n bytes of durable entries back, from `first` on and of its term; answer with
                   LOADED.    One at a time, and only with options.durable */
  NODE_EXIT,    /* end the process with `status` */
};

/* The fields of a log line repeat its content for machines. Each field is its kind (a character), its name
 * and its value, both ended by a NUL; another NUL ends them all. "#term\0" "4\0" "$leader\0" "b\0" "". */
enum { NODE_FIELD_NUMBER = '#', NODE_FIELD_TEXT = '$' };

/* Pointers live until the next call of node_step(), node_accept() or node_next_effect(). */
struct node_effect {
  enum node_effect_type type;
  struct node_stream *stream;
  struct address to;
  const uint8_t *data;
  size_t n;
  uint64_t at_ms;
  enum node_log_level level;
  enum event_kind event;
  const char *text;   /* one line, no newline */
  const char *fields; /* NULL: none */
  const struct node_persist *persist;
  struct coracle_raft_position first;
  int status;
};

#endif
