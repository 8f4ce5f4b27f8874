/* Gives a scan the matches of a ranked search as its candidates.
 *
 * The scan checks each against the filters, which is slow for a common word. If the plan has a small source
 * for the filters, the reader collects that source's documents, and leaves out all others. It does so only
 * once the checks have cost as much as that will. */
#ifndef CORACLE_QUERY_SEARCH_READER_H
#define CORACLE_QUERY_SEARCH_READER_H

#include "query/plan.h"
#include "query/reader.h"
#include "query/selection.h"
#include "search/record_map.h"
#include "store/search.h"

/* All zero except for `pin` before the first use. */
struct search_reader {
  struct search_pin *pin;  /* the plan's view owns it */
  struct ranking *ranking; /* owned; NULL until the index has caught up with the view */
  float score;             /* of the latest candidate */
  uint64_t matches;        /* number of the ranking's matches so far in this pass, whatever the filters say */
  const char *error;       /* if not NULL, why the reader has ended without results; static */

  struct record_map allowed; /* the documents of plan->narrowing */
  bool has_all_allowed;
  size_t opened_ranges_n;
  struct range_reader range;
};

/* Returns the next candidate with such a score, or NULL if the pass has ended or the budget ran out. */
const struct store_record *search_reader_next(struct search_reader *, const struct selection *,
                                              const struct plan *, struct score_range, size_t *budget);
bool search_reader_is_at_end(const struct search_reader *);
/* Begins a pass. */
void search_reader_rewind(struct search_reader *);
size_t search_reader_memory_bytes(const struct search_reader *);
void search_reader_close(struct search_reader *);

#endif
