/* The planner chooses the sources (query/source.h) from which a scan takes its candidates.
 *
 * A source that has the order of the list is read only until the page is full. How soon that is depends on
 * where the matches lie, and the planner can only assume that they are spread evenly. So the plan also names
 * the source that is cheapest to read to its end. The scan changes over to it once the first choice has cost
 * as much. No list then costs more than twice what the better of the two would have.
 *
 * The count may come from a third source. Its sure candidates are counted by their ranks, and only the others
 * are read. */
#ifndef CORACLE_QUERY_PLAN_H
#define CORACLE_QUERY_PLAN_H

#include "query/source.h"

/* A source that is not in the order of ids must be sorted, for an export too. Each pass over it keeps at most
 * this many documents, which bounds the memory. */
enum { PLAN_PASS_MAX = 16384 };

/* Describes which part of the result the caller needs. */
struct scan_goal {
  uint64_t first;     /* only this many matches after the cursor are needed; at least 1, or UINT64_MAX */
  bool counts;        /* the number of all matches is needed, also of those before the cursor */
  struct slice after; /* an id that replaces the cursor of a selection without an order; may be empty */
};

struct plan {
  struct source *sources; /* all that were considered; owned */
  size_t sources_n;
  const struct source *page;     /* gives the matches */
  const struct source *count;    /* gives their number; NULL if it is not needed */
  bool counts_with_page;         /* one pass over all of `page` gives both */
  const struct source *fallback; /* replaces `page` if that is too slow; may be NULL */
  uint64_t patience;             /* number of candidates of `page` after which that is so */
};

/* `listed` is the number of documents whose ids a filter lists, and `with_words` the estimate of the index of
 * words. Each is UINT64_MAX if there is no such source. */
void plan_open(struct plan *, const struct store_view *, struct slice collection, const struct query *,
               const struct scan_goal *, uint64_t listed, uint64_t with_words);
void plan_close(struct plan *);

/* Returns true if the source's candidates come in the order of the list, so that none has to be kept. */
bool source_streams(const struct source *, const struct query *);

#endif
