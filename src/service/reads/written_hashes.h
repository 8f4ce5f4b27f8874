/* Finds the hashes of what was written between an earlier revision and a reading's view (dependencies.h).
 *
 * The log only tells which documents to look at; their values come from the view. So the hashes show nothing
 * of refused or overwritten versions. Only the keys of the request's own reads count, whose collections the
 * client may read. Applied entries are the same on all nodes, so the revision may come from another node. */
#ifndef CORACLE_READS_WRITTEN_HASHES_H
#define CORACLE_READS_WRITTEN_HASHES_H

#include "reads/dependencies.h"
#include "reads/reading.h"

struct written_hashes;

/* `until` is the revision of the view. */
struct written_hashes *written_hashes_new(uint64_t since, uint64_t until);
/* All keys are added before the first step. Their reads must live until the last. */
void written_hashes_add_key(struct written_hashes *, const struct read_key *, size_t *budget);
/* Returns false if the budget ran out. In the end it appends the field "written" to the reading's text,
 * unless the writes are unknown or too many. */
bool written_hashes_step(struct written_hashes *, struct reading *, const struct exchange *, size_t *budget);
size_t written_hashes_memory_bytes(const struct written_hashes *); /* accepts NULL */
void written_hashes_free(struct written_hashes *);                 /* accepts NULL */

#endif
