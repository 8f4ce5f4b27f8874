/* Recognises the log entries of drops and bulk changes, so that the history can keep the moment before them.
 *
 * The origin rules out single writes and expiry. Size counts too: applications make small changes by filter
 * all day long, and the history would never keep its bound. A large change begins with a full entry. A batch
 * counts at any size, because the commands and the console promise an undo for it. */
#ifndef CORACLE_NODE_BULK_CHANGE_H
#define CORACLE_NODE_BULK_CHANGE_H

#include "node/node.h"

/* Returns true if the entry drops a collection, or may overwrite or delete many documents. Call it when the
 * entry goes to the disk. */
bool node_is_bulk_change(const struct node *, const struct coracle_raft_entry *);

/* Returns the tag by which the history finds a command (store/command.h). Any thread may call it. */
uint32_t node_command_tag(const uint8_t *command, size_t bytes, uint64_t index);

#endif
