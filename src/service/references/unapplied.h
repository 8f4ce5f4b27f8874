/* Answers questions about the part of the leader's log that its store does not show yet, up to the last
 * queued proposal. All requests share one summary, so each entry is read once.
 *
 * Unlike replica_newest_version(), this predicts no outcome, and covers the entries of earlier leaders. A
 * wrong prediction only makes a patch start again, but it would leave an orphan. */
#ifndef CORACLE_REFERENCES_UNAPPLIED_H
#define CORACLE_REFERENCES_UNAPPLIED_H

#include "api/exchange.h"

/* An empty id stands for the whole collection. */
static inline uint64_t document_hash(const struct api *api, struct slice collection, struct slice id) {
  return 3 * api_keyed_hash(api, collection.at, collection.n) +
         (id.n > 0 ? api_keyed_hash(api, id.at, id.n) : 0);
}

/* Returns true if an entry that is not applied yet may delete the document (rule 5 of integrity.h). */
bool unapplied_may_delete(const struct exchange *, struct slice collection, struct slice id);
/* Returns true if such an entry may change references, or declare a unique index (rule 2). */
bool unapplied_may_declare(const struct exchange *);

#endif
