/* Recognises the log entries of drops and bulk changes, so that the history can keep the moment before them.
 *
 * Only the leader knows the request behind an entry. Every node keeps a history, so the entry's shape
 * decides: a change by filter, an import and an undo all begin with a full batch or transaction. */
#ifndef CORACLE_NODE_BULK_CHANGE_H
#define CORACLE_NODE_BULK_CHANGE_H

#include "node/node.h"

/* Returns true if the entry drops a collection, or may overwrite or delete many documents. Call it when the
 * entry goes to the disk. */
bool node_is_bulk_change(const struct node *, const struct coracle_raft_entry *);

#endif
