/* Reads the part of the leader's log that its store does not show yet, up to the last queued proposal.
 *
 * Unlike replica_newest_version(), this predicts no outcome, and covers the entries of earlier leaders. A
 * wrong prediction only makes a patch start again, but it would leave an orphan. */
#ifndef CORACLE_ENDPOINTS_INTEGRITY_UNAPPLIED_H
#define CORACLE_ENDPOINTS_INTEGRITY_UNAPPLIED_H

#include "api/exchange.h"

/* An empty id stands for the whole collection. */
static inline uint64_t document_hash(const struct api *api, struct slice collection, struct slice id) {
  return 3 * api_keyed_hash(api, collection.at, collection.n) +
         (id.n > 0 ? api_keyed_hash(api, id.at, id.n) : 0);
}

/* ---- One command after the other ---- */

struct log_cursor {
  uint64_t order;                   /* replica_proposal_order() when it was opened */
  uint64_t index;                   /* of the last entry that was begun */
  struct coracle_raft_entry *entry; /* a reference to that entry, or NULL */
  struct slice operations;          /* the rest of its operations */
};

enum log_item {
  LOG_COMMAND, /* a command, or one operation of a transaction or batch */
  LOG_END,
  LOG_UNKNOWN, /* an entry has left the memory, or proposals have moved */
};

/* Begins behind the last applied entry. */
struct log_cursor log_cursor_open(const struct replica *);
/* The command's texts are valid until the next call. */
enum log_item log_cursor_next(struct log_cursor *, const struct replica *, struct command *);
void log_cursor_close(struct log_cursor *); /* accepts an all-zero struct */

/* ---- Questions that all requests share; each entry is read once for them ---- */

/* Returns true if an entry that is not applied yet may delete the document. */
bool unapplied_may_delete(const struct exchange *, struct slice collection, struct slice id);
/* Returns true if such an entry may change references, or declare a unique index. */
bool unapplied_may_declare(const struct exchange *);

#endif
