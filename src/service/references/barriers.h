/* A barrier makes other writes wait until a delete is in the log (rules 4 and 15 of integrity.h). Otherwise a
 * stream of new children could keep their parent alive for ever.
 *
 * A request waits only for barriers that are older than its own, so there is no deadlock. No result depends
 * on a barrier, so it knows its documents only by short hashes. */
#ifndef CORACLE_REFERENCES_BARRIERS_H
#define CORACLE_REFERENCES_BARRIERS_H

#include "api/exchange.h"
#include "base/hash_table.h"

/* An entry in the hash table of a cascade, or of a barrier. */
struct target_slot {
  uint32_t hash; /* of document_hash() */
  uint32_t target;
};

/* An all-zero struct is not raised. */
struct barrier {
  struct list_link link;
  const struct api_call *owner;
  uint64_t renewed_ms;         /* a barrier stops nobody once its owner has paused for long */
  struct hash_table documents; /* of struct target_slot; owned */
};

/* Raises the barrier, and takes the table over. Does nothing if it is raised already. */
void barrier_raise(struct barrier *, const struct exchange *, struct hash_table *documents);
/* Adds a document, if the barrier is raised. */
void barrier_add(struct barrier *, uint64_t hash);
void barrier_lower(struct barrier *);

/* Returns true if the request must not write this document now, nor give it a child. */
bool barriers_stop(const struct exchange *, struct slice collection, struct slice id);

#endif
