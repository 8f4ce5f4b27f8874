#include "replica/log_cursor.h"

struct log_cursor log_cursor_open(const struct replica *replica) {
  return (struct log_cursor){.order = replica_proposal_order(replica), .index = replica_applied(replica)};
}

void log_cursor_close(struct log_cursor *cursor) {
  if (cursor->entry != NULL) coracle_raft_entry_unref(cursor->entry);
  cursor->entry = NULL;
  cursor->operations = (struct slice){0};
}

enum log_entry_kind log_cursor_read_entry(struct log_cursor *cursor, const struct replica *replica,
                                          uint64_t index, struct command *command) {
  log_cursor_close(cursor);
  cursor->index = index;
  struct coracle_raft_entry *entry = replica_entry_or_proposal(replica, index);
  if (entry == NULL) return LOG_ENTRY_UNKNOWN;
  if (entry->type != CORACLE_RAFT_COMMAND) return LOG_ENTRY_RAFT;
  struct command_once once;
  bool has_once;
  if (command_decode(entry->data, entry->bytes, command, &once, &has_once) != 0) return LOG_ENTRY_UNKNOWN;
  coracle_raft_entry_ref(entry);
  cursor->entry = entry;
  cursor->operations = command->encoded_operations;
  return LOG_ENTRY_COMMAND;
}

enum log_item log_cursor_next(struct log_cursor *cursor, const struct replica *replica,
                              struct command *command) {
  if (cursor->order != replica_proposal_order(replica)) return LOG_UNKNOWN;
  while (!log_cursor_next_operation(cursor, command)) {
    log_cursor_close(cursor);
    if (cursor->index >= replica_last_proposal(replica)) return LOG_END;
    const enum log_entry_kind kind = log_cursor_read_entry(cursor, replica, cursor->index + 1, command);
    if (kind == LOG_ENTRY_UNKNOWN) return LOG_UNKNOWN;
    if (kind == LOG_ENTRY_COMMAND && command->operations_n == 0) break;
  }
  return LOG_COMMAND;
}
