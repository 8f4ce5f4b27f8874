/* Reads the commands of the entries in memory, and of the leader's queued proposals behind them.
 *
 *     struct log_cursor cursor = log_cursor_open(replica);
 *     while (log_cursor_next(&cursor, replica, &command) == LOG_COMMAND) ...
 *     log_cursor_close(&cursor);
 *
 * A caller that needs the bounds of entries uses log_cursor_read_entry() and log_cursor_next_operation(). */
#ifndef CORACLE_REPLICA_LOG_CURSOR_H
#define CORACLE_REPLICA_LOG_CURSOR_H

#include "replica/replica.h"

struct log_cursor {
  uint64_t order;                   /* replica_proposal_order() when it was opened */
  uint64_t index;                   /* of the last entry that was begun */
  struct coracle_raft_entry *entry; /* a reference to that entry if it has a command, or NULL */
  struct slice operations;          /* the rest of its operations */
};

/* Begins behind the last applied entry. */
struct log_cursor log_cursor_open(const struct replica *);
/* Lets go of the entry, and keeps the index. Accepts an all-zero struct. */
void log_cursor_close(struct log_cursor *);

/* ---- One entry at a time ---- */

enum log_entry_kind {
  LOG_ENTRY_COMMAND,
  LOG_ENTRY_RAFT,    /* an entry of Raft's own, such as a configuration */
  LOG_ENTRY_UNKNOWN, /* it is not in memory, or cannot be decoded; it may have changed anything */
};

/* Moves to any entry, and decodes its command. The texts are valid until the cursor moves or is closed. This
 * does not look at `order`. */
enum log_entry_kind log_cursor_read_entry(struct log_cursor *, const struct replica *, uint64_t index,
                                          struct command *);
/* Takes the next operation of the entry's transaction or batch. Returns false if none is left. */
static inline bool log_cursor_next_operation(struct log_cursor *cursor, struct command *operation) {
  return command_next(&cursor->operations, operation);
}

/* ---- One command after the other, up to the last proposal ---- */

enum log_item {
  LOG_COMMAND, /* a command, or one operation of a transaction or batch */
  LOG_END,
  LOG_UNKNOWN, /* an entry is unknown, or proposals have moved */
};

/* The command's texts are valid until the next call. */
enum log_item log_cursor_next(struct log_cursor *, const struct replica *, struct command *);

#endif
