/* Views that are lent to requests, and the memory that they keep from being freed.
 *
 * A client decides how long its view lives, and the view keeps all that is replaced or deleted meanwhile.
 * That does no harm while memory is plentiful. Shortly before the node would stop its builds or reject
 * writes, the views together may keep only half of the account's memory for indexes. The caller ends the
 * requests whose views keep more. A view that keeps next to nothing is never named, however full the node is.
 */
#ifndef CORACLE_STORE_LOANS_H
#define CORACLE_STORE_LOANS_H

#include "base/list.h"
#include "store/view.h"

/* Returns true if memory is so short that the limit applies. */
bool store_limits_copies(const struct store *);

/* Appends a view that was just taken to the caller's list of loans. It leaves the list when it is freed. The
 * list may have views of earlier stores too. */
void store_view_lend(struct store_view *, const struct store *, struct list *loans, void *borrower);

struct costly_loan {
  void *borrower; /* NULL: the views fit */
  uint64_t bytes; /* that its view keeps, estimated */
};
/* If the views keep too much, returns the one that keeps most. This takes up to 0.5 ms while memory is short.
 */
struct costly_loan store_find_costly_loan(const struct store *, const struct list *loans);

/* Returns true if a view could keep all indexes of the collection, and so many bytes of documents, before the
 * node rejects writes. One batch of writes can change most leaves of an index on arrays. */
bool store_has_room_for_view(const struct store *, struct slice collection, uint64_t document_bytes);

#endif
