/* The outbox of a node: its effects, the output of its streams, and the data on its way to the disk.
 *
 * The modules of a node put in what they want done; node/ gives it out, one effect after the other, at the
 * end of the turn. Effects point into one arena, which is emptied when the queue is. */
#ifndef CORACLE_OUTBOX_OUTBOX_H
#define CORACLE_OUTBOX_OUTBOX_H

#include "base/bytes.h"
#include "base/list.h"
#include "outbox/effect.h"

/* ---- Streams ---- */

/* The room that a stream belongs to, and its purpose. */
enum stream_kind {
  STREAM_CLIENT,   /* inbound HTTP: connections/ */
  STREAM_FORWARD,  /* outbound HTTP, to the leader: connections/ */
  STREAM_LEADER,   /* inbound, upgraded: frames from the leader: peers/ */
  STREAM_FOLLOWER, /* outbound: frames to a follower: peers/ */
  STREAM_REACH,    /* outbound: whether the leader's HTTP port answers: peers/ */
};

struct node_stream {
  enum stream_kind kind;
  void *owner;             /* state of the stream's room, which releases it */
  uint64_t serial;         /* of all streams of this node */
  struct list_link link;   /* in outbox->streams */
  struct list_link dirty;  /* in outbox->dirty: has output for the end of the turn */
  void *user;              /* the shell's */
  struct address client;   /* of an accepted connection; family NONE: not known */
  bool is_encrypted;       /* its client speaks TLS */
  bool closing;            /* CLOSE is queued or given: nothing more is read or written */
  bool close_when_flushed; /* after the output of this turn */
  bool ends_at_once;       /* when it closes: its descriptor is free at the end of the turn, and output that
                              has not left is lost */
  bool paused;
  struct bytes out;                            /* for the next WRITE */
  struct bytes in;                             /* received, not yet used */
  void (*finish_output)(struct node_stream *); /* makes `out` ready to leave; NULL: it is */
  size_t undrained_bytes;                      /* given out, not yet reported DRAINED */
  uint64_t undrained_since_ms;
  uint64_t written_ms;  /* when output last left; 0: never */
  uint64_t deadline_ms; /* by when something must have come; UINT64_MAX: no hurry */
  uint64_t peer_level;  /* of the node at the other end of a replication stream: base/protocol.h */
  bool is_for_writes;   /* a leader has opened it for the writes that its follower passes on */
  bool is_outdated;     /* it is for writes, and began with a secret that is being replaced */
  bool peer_is_leaving; /* it is for writes, and its follower has said that it is stopping */
  bool has_tokens;      /* a leader has opened it, and named TOKENS_HEADER */
  void *seal; /* of peers/, which seals the HTTP that connections/ speaks over such a stream; NULL: not sealed
               */
};

/* ---- The outbox ---- */

struct outbox {
  uint64_t now_ms;     /* of the current step: all modules go by it */
  struct list streams; /* of struct node_stream, in the order in which they were made */
  uint64_t streams_made;
  struct list dirty;
  struct queue effects; /* of struct queued_effect */
  struct bytes arena;
  struct node_stream *lent;          /* its `out` was given out by the last effect */
  struct persist_copy *lent_persist; /* was given out by the last effect; NULL: none */
};

void outbox_open(struct outbox *, uint64_t now_ms);
void outbox_close(struct outbox *); /* all its streams are freed */

struct node_effect *outbox_push(struct outbox *, enum node_effect_type, struct node_stream *);
void outbox_send(struct outbox *, const struct address *to, const struct bytes *datagram);
/* Logs a line. Unless the kind is EVENT_NONE, the line is a cluster event and gets the field `event`. */
__attribute__((format(printf, 4, 5))) void outbox_event(struct outbox *, enum event_kind, enum node_log_level,
                                                        const char *format, ...);
#define outbox_log(outbox, ...) outbox_event(outbox, EVENT_NONE, __VA_ARGS__)
/* Add a field to the line that was logged last; nothing may be pushed in between. */
void outbox_log_number(struct outbox *, const char *name, uint64_t value);
void outbox_log_text(struct outbox *, const char *name, const char *value);
/* Gives out the next effect; at the end, each stream's output in one write. False: there is none. */
bool outbox_next(struct outbox *, struct node_effect *);
/* Releases the data that the last effect pointed to. */
void outbox_take_back(struct outbox *);

struct node_stream *outbox_stream_new(struct outbox *, enum stream_kind, void *owner);
/* Frees a stream that the shell has closed; `owner` is released already. */
void outbox_stream_free(struct outbox *, struct node_stream *);
/* Says that the stream has output, which leaves at the end of the turn. */
void outbox_stream_touch(struct outbox *, struct node_stream *);
void outbox_stream_close(struct outbox *, struct node_stream *);
/* Closes it after the output of this turn. */
void outbox_stream_close_after_flush(struct outbox *, struct node_stream *);
void outbox_stream_pause(struct outbox *, struct node_stream *, bool pause);

/* ---- Storage: the data on its way to the disk, and the data on it ----
 *
 * The core numbers the data that it wants on the disk. But a node that founds, joins or leaves a cluster
 * begins a new core, and its identity belongs on the disk as well, in the same order. So everything gets a
 * sequence of the node's own here. Each message that leaves the node (a vote, an acknowledgement, a datagram
 * under a new id) names the sequence that it depends on, and is held back until that is durable.
 *
 * Memory storage goes the same way, and has everything at once. */

enum {
  STORAGE_HANGS_MS = 5000, /* with data on its way there, and nothing durable meanwhile */
  UNSTORED_BYTES_MAX =
      64 * 1024 * 1024, /* on the way to the disk, and waiting for it: more is not taken in */
};

struct storage {
  struct outbox *outbox;   /* not owned */
  bool is_durable;         /* storage is PERSIST effects; else memory */
  uint64_t sequence;       /* the last one given out */
  uint64_t persisted;      /* the last one that is durable */
  uint64_t persisted_core; /* the core's, of the same; 0: none of this core's is */
  uint64_t
      identity; /* sequence that brought the current identity: nothing leaves before it; 0: at the start */
  bool identity_due; /* the next sequence brings an identity */
  uint64_t id;       /* the identity as last given out: join/ may be ahead of it */
  uint8_t cluster[CLUSTER_ID_BYTES];
  struct queue unstored; /* of struct unstored (outbox.c), oldest first */
  size_t unstored_bytes; /* on their way to the disk, and waiting for it */
  uint64_t moved_ms;     /* when something last became durable, or began to wait for it */
  bool full;             /* the disk has no room for more than that */
  bool memory_short;     /* memory has no room for documents that grow */
  bool memory_out;       /* nothing more of a leader's log is to be taken into memory */
};

/* The identity that the node begins with is on the disk already. */
void storage_open(struct storage *, struct outbox *, bool is_durable, uint64_t id, const uint8_t *cluster);
void storage_close(struct storage *);

/* Takes the data of one step of the core; to be called before its messages are sent, which may depend on
 * it. */
void storage_persist(struct storage *, const struct coracle_raft_persist *);
/* Takes the vote and the snapshot from which a new core will start, and of which that core knows no sequence.
 */
void storage_persist_start(struct storage *, const struct coracle_raft_persist *);
/* Takes a chunk of an image of the replica's own. Returns the node's sequence for it. */
uint64_t storage_persist_image(struct storage *, const struct coracle_raft_persist *);
/* Has the disk delete everything from before the forget of that revision. Returns the sequence for it. */
uint64_t storage_persist_forget(struct storage *, uint64_t revision);
/* Has the disk continue the log in a new segment. Returns the sequence for it. */
uint64_t storage_begin_segment(struct storage *);

/* Founding, adopting, yielding: a new identity begins, and is given to the disk together with the first data
 * of the new core, or alone. The new core is told nothing of the data that the one before had on its way. */
void storage_begin_identity(struct storage *, uint64_t id, const uint8_t *cluster);
void storage_end_identity(struct storage *);

/* Returns the node's sequence for one of the core's; for 0 too: nothing leaves before the identity it
 * bears. */
uint64_t storage_sequence_of(const struct storage *, uint64_t core_sequence);
bool storage_has(const struct storage *, uint64_t sequence);
/* Everything up to that sequence is durable. Returns the core's sequence that it is to be told, or 0. */
uint64_t storage_persisted(struct storage *, uint64_t sequence);
/* Notes whether the disk is full. False: that is nothing new. */
bool storage_set_full(struct storage *, bool full);

/* True if the disk is so far behind that nothing more is to be taken in. */
bool storage_is_behind(const struct storage *);
enum storage_condition storage_condition(const struct storage *);
/* True if the disk or the memory of this node has no room for writes that others might take. */
static inline bool storage_lacks_room(const struct storage *s) {
  return s->full || s->memory_short;
}
/* Returns when the condition may change by itself; UINT64_MAX: it does not. */
uint64_t storage_wakeup_ms(const struct storage *);

/* ---- Copies of data for the disk ---- */

/* A PERSIST effect with all that it points to: the core's own data is gone by the time the shell sees it. */
struct persist_copy {
  struct node_persist persist; /* but for `raft`, the caller's to fill in */
  struct coracle_raft_persist raft;
  struct coracle_raft_snapshot *snapshot; /* owned; NULL: none */
  uint8_t *chunk;                         /* owned */
  struct coracle_raft_entry **entries;    /* owned, and a reference to each */
};

struct persist_copy *persist_copy_new(const struct coracle_raft_persist *); /* NULL: of nothing */
void persist_copy_free(struct persist_copy *);                              /* NULL is fine */

#endif
