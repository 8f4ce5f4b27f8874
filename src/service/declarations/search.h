/* The parts of the endpoints for searches that restores and metrics also use. */
#ifndef CORACLE_DECLARATIONS_SEARCH_H
#define CORACLE_DECLARATIONS_SEARCH_H

#include "api/job.h"
#include "store/search.h"

enum { SEARCHES_MAX = 256 }; /* in a cluster; the leader checks this, and the store does not */

const char *search_state_name(enum search_state); /* as responses and metrics have it */

/* Checks a declaration. If it is valid, appends the form in which the store keeps it. */
bool search_normalize_text(struct slice text, struct bytes *out, struct error *);
/* Proposes a normalized declaration. Its result is STORE_CREATED or STORE_REPLACED. */
bool search_propose(struct exchange *, struct job *, struct slice collection, struct slice text,
                    struct error *);

#endif
