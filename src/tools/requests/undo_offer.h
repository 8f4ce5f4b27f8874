/* Prints the undo of a command.
 *
 *     client_begin_change(client);
 *     ...
 *     undo_offer_print(client);
 *
 * The undo is the number that a response has given the change. A failed request only costs the printed undo.
 * It replaces client->reply, but leaves client->error as it is. */
#ifndef CORACLE_REQUESTS_UNDO_OFFER_H
#define CORACLE_REQUESTS_UNDO_OFFER_H

#include "requests/command.h"

#define UNDO_FULL_DISK_WARNING                                                                               \
  "warning: an undo may be impossible, because a node with a full disk deletes its history\n"

#define SEE_HISTORY_ADVICE                                                                                   \
  "On a node's host, 'coracle history' shows what was changed, and its number for an undo.\n"

/* Prints to standard error, since programs read the other output. Prints nothing if the cluster keeps no
 * history, or if the client's change has changed nothing. */
void undo_offer_print(struct client *);
/* Likewise for a delete, or an import that has declared nothing. `revision` is that of one of its writes. */
void undo_offer_print_write(struct client *, uint64_t revision);

#endif
