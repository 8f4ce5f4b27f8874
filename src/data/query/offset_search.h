/* Finds a match shortly before an offset, in a source with several ranges that the list must merge.
 *
 * Each range has only matches, in the list's order. So ranks tell how many matches come up to any document,
 * and a binary search needs to read only the few documents that it tries. */
#ifndef CORACLE_QUERY_OFFSET_SEARCH_H
#define CORACLE_QUERY_OFFSET_SEARCH_H

#include "query/reader.h"

struct offset_result {
  uint64_t skipped;   /* number of matches up to `place` and with it; at most the offset, and may be 0 */
  struct place place; /* it points into a document of the view */
  uint64_t examined;  /* number of documents that were read */
};

/* Returns true if the search is possible, and cheaper than reading the matches before the offset. */
bool offset_search_helps(const struct source *, const struct query *, uint64_t offset);
/* Returns the cost of the search, as a number of documents read. */
uint64_t offset_search_cost(const struct source *);

/* All arguments must outlive the search. */
struct offset_search *offset_search_new(const struct store_view *, struct slice collection,
                                        const struct source *, const struct query *, uint64_t offset);
/* Returns NULL if the budget ran out; then call it again. The search owns the result. */
const struct offset_result *offset_search_step(struct offset_search *, size_t *budget);
size_t offset_search_memory_bytes(const struct offset_search *); /* accepts NULL */
void offset_search_free(struct offset_search *);                 /* accepts NULL */

#endif
