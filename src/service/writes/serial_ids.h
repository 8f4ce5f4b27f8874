/* The leader numbers the documents of a serial table.
 *
 * The next number follows the greatest of three: the store's counter (store/counters.h), the ids and
 * reservations in entries that are not applied yet, and the numbers that running jobs hold. So a number needs
 * no log entry of its own, and a new leader continues without a gap.
 *
 * A request that proposes at once only asks for the next number. A job holds its number over several turns.
 * Meanwhile a client may give that id to another document, or the leader may change. So the job calls
 * serial_id_is_needed() again in the step that proposes. */
#ifndef CORACLE_WRITES_SERIAL_IDS_H
#define CORACLE_WRITES_SERIAL_IDS_H

#include "api/exchange.h"
#include "store/counters.h"

/* Returns true if a new proposal would stand behind a serial table. */
bool serial_ids_are_declared(const struct exchange *, struct slice collection);

enum serial_result {
  SERIAL_FOUND,
  SERIAL_MORE,      /* the budget ran out while the log was read; call again */
  SERIAL_EXHAUSTED, /* sets *error */
};

/* Finds the first of `count` unused numbers that are all greater than `after`. They stay unused only until
 * the caller's step ends. */
enum serial_result serial_ids_find(const struct exchange *, struct slice collection, uint64_t after,
                                   uint64_t count, uint64_t *first, size_t *budget, struct error *);

/* A number that no other request gets. An all-zero struct holds none. */
struct serial_id {
  struct sequence *sequence; /* not owned */
  uint64_t number;
  uint64_t order;         /* replica_proposal_order() when it was taken */
  uint64_t last_proposal; /* likewise replica_last_proposal() */
  uint64_t next_deletion; /* the store's earlier deletions are not of this id */
};

/* Returns true if a document with this generated id needs a number: it has none, or one that it cannot use
 * any more. */
bool serial_id_is_needed(struct serial_id *, const struct exchange *, struct slice collection,
                         struct slice generated);
/* Releases the held number, if any, and takes an unused one that is greater than `after`. */
enum serial_result serial_id_take(struct serial_id *, const struct exchange *, struct slice collection,
                                  uint64_t after, size_t *budget, struct error *);
/* Call it once the document is proposed or refused. */
void serial_id_release(struct serial_id *);

#endif
