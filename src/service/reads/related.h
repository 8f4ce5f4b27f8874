/* Connects a read's joins and $has (relation/run.h) with its request: permissions, strict schemas, the etag,
 * statistics and explain. Unless they say otherwise, the functions accept a list without any parts. */
#ifndef CORACLE_READS_RELATED_H
#define CORACLE_READS_RELATED_H

#include "reads/list_parameters.h"
#include "reads/reading.h"
#include "relation/run.h"

/* Accepts NULL, and returns NULL if the list has no parts. */
static inline struct relations *related_parts(const struct list_parameters *listing) {
  return listing != NULL ? listing->relations : NULL;
}

/* Checks the names of all collections, and that the client may read them. Accepts NULL. */
bool related_check_access(const struct list_parameters *, const struct exchange *, struct error *);
/* Begins the run for a bound list. `reading` is NULL for an export. */
void related_begin(const struct list_parameters *, const struct exchange *, struct store_view *,
                   const struct reading *);
/* Call this in each step, before the list's scan or its joins continue. */
void related_resume(const struct list_parameters *, const struct exchange *);
/* Fails the reading, and returns false, if a derived value could not be found. */
bool related_require_values(const struct list_parameters *, struct reading *);
/* Adds the work of a finished run to the node's statistics. */
void related_count_work(const struct list_parameters *, const struct exchange *);

/* The state for writing one document with its joins. It must be all zero before the first use. */
struct related_row {
  bool has_begun;
  size_t text_from;                /* where the document begins in the reading's text */
  crypto_hash_sha256_state digest; /* the reading's at that point */
};
/* Appends a document of a list with joins. If it exceeds a limit, the text and the etag have nothing of it,
 * and the reading has failed if it `is_first`. ROW_MORE may mean a failure too. */
enum row_result related_write_row(struct related_row *, const struct list_parameters *, struct joined_row,
                                  bool is_first, struct reading *, size_t *budget);

#endif
