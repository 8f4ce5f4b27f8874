/* Prints the undo of a command that changes declarations.
 *
 *     const uint64_t before = undo_offer_read_revision(client);
 *     ...
 *     undo_offer_print(client, before, slice_of(collection), UNDO_ONLY_DECLARATIONS);
 *
 * The log has no origin for declarations, so the undo names the revisions and the collections. A failed
 * request only costs the printed undo. It replaces client->reply, but leaves client->error as it is. */
#ifndef CORACLE_REQUESTS_UNDO_OFFER_H
#define CORACLE_REQUESTS_UNDO_OFFER_H

#include "requests/command.h"

#define UNDO_FULL_DISK_WARNING                                                                               \
  "warning: an undo may be impossible, because a node with a full disk deletes its history\n"

/* Which writes of these revisions the undo takes back. */
enum undo_scope {
  UNDO_ONLY_DECLARATIONS, /* none but the fillings */
  UNDO_WITH_BULK,         /* also imports and drops */
};

/* Returns a revision that includes all acknowledged changes, or 0 if no node tells it at once. */
uint64_t undo_offer_read_revision(struct client *);
/* Prints to standard error, since programs read the other output. Prints nothing if there is no undo, or
 * nothing has changed since `before`. `tables` has names with commas. */
void undo_offer_print(struct client *, uint64_t before, struct slice tables, enum undo_scope);

/* Appends the undo's options that choose the revisions and the collections. */
void undo_offer_append_options(uint64_t before, uint64_t after, struct slice tables, enum undo_scope,
                               struct bytes *out);
/* Appends a name to such a list, unless it is there. */
void undo_offer_add_table(struct bytes *tables, struct slice name);

#endif
