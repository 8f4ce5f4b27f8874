/* Prints the undo of a command.
 *
 *     client_begin_change(client);
 *     const uint64_t before = undo_offer_read_revision(client);
 *     ...
 *     undo_offer_print(client, before, slice_of(collection), UNDO_ONLY_DECLARATIONS);
 *
 * The undo is one number if a response has named the change. Below PROTOCOL_WHOLE_CHANGES the log has no
 * origin for declarations, so the long form names the revisions and the collections. A failed request only
 * costs the printed undo. It replaces client->reply, but leaves client->error as it is. */
#ifndef CORACLE_REQUESTS_UNDO_OFFER_H
#define CORACLE_REQUESTS_UNDO_OFFER_H

#include "offline/past.h"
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
/* Prints to standard error, since programs read the other output. Prints nothing if there is no undo, if
 * `before` is 0, or if nothing has changed since then. `tables` has names with commas. */
void undo_offer_print(struct client *, uint64_t before, struct slice tables, enum undo_scope);
/* Likewise for a delete, or an import that has declared nothing. `revision` is that of one of its writes. */
void undo_offer_print_write(struct client *, uint64_t revision);

/* Appends the long form's options that choose the revisions and the collections. */
void undo_offer_append_options(uint64_t before, uint64_t after, struct slice tables, enum undo_scope,
                               struct bytes *out);
/* Appends them for declarations that the history has guessed. They are spelt out, so that the undo means the
 * same after its own declarations. `revision` is that of a write, if the series surrounds a load. */
void undo_offer_append_series(const struct past_series *, uint64_t revision, struct bytes *out);

#endif
