/* Gives a scan the matches of a ranked search as its candidates, or tells whether a candidate of another
 * source is one. It follows query/search_plan.h, and leaves out documents that the filters' sources lack. */
#ifndef CORACLE_QUERY_SEARCH_READER_H
#define CORACLE_QUERY_SEARCH_READER_H

#include "query/reader.h"
#include "query/search_plan.h"
#include "store/search.h"

/* All zero except for the first two fields before the first use. */
struct search_reader {
  struct search_pin *pin;  /* the plan's view owns it */
  uint64_t *keys_examined; /* counts the entries that it reads of the filters' sources; not owned */
  struct ranking *ranking; /* owned; NULL until the index has caught up with the view */
  float score;             /* of the latest candidate; 0 if the plan needs none */
  bool is_sure;            /* the latest candidate is known to meet the filters */
  const char *error;       /* if not NULL, why the reader has ended without results; static */
  const struct store_record
      *checked; /* NULL, or the document about which search_reader_check() has not decided */

  enum {
    SEARCH_FINDS_SOURCES,
    SEARCH_OPENS,
    SEARCH_COUNTS_WORDS,
    SEARCH_FINDS_CANDIDATES,
    SEARCH_IS_PLANNED
  } stage;
  struct search_plan plan;
  bool has_narrowed;
  bool is_counted;              /* the pass would only count what the plan has counted */
  uint64_t unsure_n;            /* so many candidates were left to the scan's filters */
  struct document_set *allowed; /* the documents of plan.located; owned, or NULL */
  size_t opened_ranges_n;
  struct range_reader range;
};

/* Takes the place of plan_step(). */
bool search_reader_plan(struct search_reader *, const struct selection *, struct plan *, size_t *budget);
/* Begins a pass. One that only counts omits the matches that the source has as sure. */
void search_reader_rewind(struct search_reader *, bool only_counts);
/* Returns the next candidate with such a score, or NULL if the pass has ended or the budget ran out. */
const struct store_record *search_reader_next(struct search_reader *, const struct plan *, struct score_range,
                                              size_t *budget);
bool search_reader_is_at_end(const struct search_reader *);
/* Tells whether `checked` matches the search, and clears it once that is known. */
enum match_verdict search_reader_check(struct search_reader *, size_t *budget);
/* Returns the number of texts that were searched for phrases. */
uint64_t search_reader_texts(const struct search_reader *);
size_t search_reader_memory_bytes(const struct search_reader *);
void search_reader_close(struct search_reader *);

#endif
