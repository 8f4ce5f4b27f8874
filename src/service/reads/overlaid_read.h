/* Evaluates a read that has an overlay (overlay.h), as result.h does for other reads.
 *
 * A commit knows no overlays. So the result has no etag, but the field "checks": plain reads with their etags
 * in the same view. While they all hold, the same overlay gives the same result. */
#ifndef CORACLE_READS_OVERLAID_READ_H
#define CORACLE_READS_OVERLAID_READ_H

#include "reads/result.h"

struct overlaid_read;

/* The read and the text that it was parsed from must outlive it. */
struct overlaid_read *overlaid_read_new(const struct named_read *);
/* Returns false if the budget ran out, or if the reading has failed. */
bool overlaid_read_step(struct overlaid_read *, struct reading *, const struct exchange *, size_t *budget);
/* Returns the number of stored documents that the read and its checks have examined. */
uint64_t overlaid_read_examined(const struct overlaid_read *);
/* These accept NULL. */
size_t overlaid_read_memory_bytes(const struct overlaid_read *);
size_t overlaid_read_growth_bytes(const struct overlaid_read *);
void overlaid_read_free(struct overlaid_read *);

#endif
