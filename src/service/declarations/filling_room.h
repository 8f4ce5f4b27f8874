/* Decides whether a filling may begin. One that runs out of memory or disk space would leave its table
 * unfinished, and all collections without writes.
 *
 * The leader keeps a list of the requests that fill a table. Their remaining writes count as used room. Equal
 * requests take turns, or each would log all documents again. */
#ifndef CORACLE_DECLARATIONS_FILLING_ROOM_H
#define CORACLE_DECLARATIONS_FILLING_ROOM_H

#include "declarations/filling.h"
#include "declarations/inspection.h"

/* A request in that list. An all-zero struct is not in it. */
struct filling_request {
  struct list_link link;
  const struct inspection *inspection; /* not owned */
  const struct filling *filling;       /* not owned */
};

void filling_request_add(struct filling_request *, const struct exchange *, const struct inspection *,
                         const struct filling *);
void filling_request_remove(struct filling_request *);
/* Returns true if a request in the list declares this table. */
bool filling_is_requested(const struct exchange *, struct slice collection, struct slice text);

/* Call it after INSPECTION_DONE. The stored schema grows by `schema_bytes`. With `continues`, the table is
 * already stored as unfinished. False sets *error. */
bool filling_has_room(const struct exchange *, const struct inspection *, uint64_t schema_bytes,
                      bool continues, struct error *);
/* Returns the view by which a filling that has begun is judged. An estimate can be a little too low, so low
 * memory does not stop it, provided that its rest leaves the node's reserve for replacing documents. */
struct api_view filling_view(const struct exchange *, const struct inspection *, uint64_t filled_n);
/* Returns true while a filling must neither be judged nor continued (api/room.h). */
bool filling_must_pause(const struct exchange *);

#endif
