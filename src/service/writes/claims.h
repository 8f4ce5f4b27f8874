/* The parts of a claim, a change by filter with limit=1, that larger changes do not have: its permit, and
 * its replay. change_claim.c runs the claim itself. */
#ifndef CORACLE_WRITES_CLAIMS_H
#define CORACLE_WRITES_CLAIMS_H

#include "api/job.h"

/* ---- Permits ----
 *
 * A claim has to scan past the documents that other claims have just taken. To bound that cost, it needs a
 * permit from the start of its scan until its write is applied. A collection has CLAIM_PERMITS_MAX of them,
 * and further claims sleep in the order of their arrival. */

enum { CLAIM_PERMITS_MAX = 128 };

/* One claim's permit, or its wait for one. An all-zero struct is neither. */
struct claim_permit {
  struct claim_queue *queue;
  struct list_link waiting; /* linked until the permit is granted */
  struct api *api;
  struct api_call *call;
};

/* Returns true if the claim has its permit. Otherwise the job must return API_SLEEPING, and is woken when it
 * has it. From the first call on, the job is not held back for lack of memory, so it must not take much. */
bool claim_permit_acquire(struct claim_permit *, struct exchange *, struct slice collection);
/* Gives the permit to the next claim, or ends the wait. Does nothing if none was asked for. */
void claim_permit_release(struct claim_permit *);
/* Returns the number of claims that have one of the collection's permits. */
size_t claim_permits_in_use(struct api *, struct slice collection);

/* ---- Replaying ----
 *
 * The store keeps an idempotency key with the revision of its claim. Only one document ever had that
 * revision, so the key need not name the document, and a deleted one leaves no id behind. */

/* Searches in steps for the document that has this revision. Returns false if it has to be called again;
 * `cursor` starts empty, and holds its position. *found is borrowed, and NULL if there is no such document.
 */
bool claim_find_document(const struct exchange *, struct slice collection, uint64_t revision,
                         struct bytes *cursor, size_t *budget, struct store_record **found);

#endif
