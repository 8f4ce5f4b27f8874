/* Without an index for its order, each page of a list would scan and sort all candidates again. So a page
 * with a cursor leaves its sorted matches in the store's cache (store/order_cache.h). The next page looks for
 * its cursor there, and has one of three outcomes:
 *
 *   - Enough matches follow the cursor. The scan returns these, and reads nothing else.
 *   - Too few follow. The scan sorts four times as many matches as the last one, and leaves them there.
 *   - The cursor is missing, as after any write to the collection. The scan sorts only its own page.
 *
 * So a scan sorts ahead only in proportion to the pages that were read since the last write.
 *
 * The matches and their order depend only on the documents and on the finished query, and the cache's key has
 * both. A schema or an index therefore needs no place in it. Queries that depend on anything else are left
 * out. The scan must still check that the cursor has the sort values of the document that it names. */
#ifndef CORACLE_QUERY_SORTED_AHEAD_H
#define CORACLE_QUERY_SORTED_AHEAD_H

#include "query/plan.h"

struct sorted_ahead;

/* Returns NULL if the cache cannot serve this list. The view, the name and the query must outlive the result.
 */
struct sorted_ahead *sorted_ahead_new(const struct store_view *, const struct store *,
                                      struct slice collection, const struct query *);
/* These two accept NULL. */
void sorted_ahead_free(struct sorted_ahead *);
size_t sorted_ahead_memory_bytes(const struct sorted_ahead *);

/* Returns true if the choice sorts many more candidates than the goal needs. */
bool sorted_ahead_helps(const struct sorted_ahead *, const struct plan_choice *, const struct scan_goal *);

struct cached_page {
  bool is_found;  /* sorted_ahead_next() gives the page */
  uint64_t total; /* in that case, the number of all matches, if the goal counts them */
  size_t ahead;   /* otherwise the scan should sort so many matches beyond goal->first */
};
/* Looks for the page after the document with this id. Call it once. */
struct cached_page sorted_ahead_find(struct sorted_ahead *, const struct scan_goal *, struct slice id,
                                     size_t *budget);
/* Returns the cursor's document, then each match of the page, and then NULL. */
const struct store_record *sorted_ahead_next(struct sorted_ahead *, size_t *budget);

/* Leaves the first matches after the cursor in the cache. Returns false if the budget ran out; then call it
 * again. */
bool sorted_ahead_save(struct sorted_ahead *, const struct ranked sorted[], size_t n, bool has_last_match,
                       uint64_t total, size_t *budget);

#endif
