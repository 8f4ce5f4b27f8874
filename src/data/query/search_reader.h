/* Gives a scan the matches of a ranked search as its candidates, or tells whether a candidate of another
 * source is one. It makes the plan's choice, since only the search index knows how common the words are.
 *
 * Reading each candidate of the search for the filters is the last resort. The documents of a small source
 * are located in the search index instead, which saves postings and phrases too. Larger sources are
 * intersected (query/intersection.h), and each candidate is looked up by its number.
 *
 * A sorted list of a common word walks a source that has the order, and looks up each document among the
 * candidates. The search itself is then the plan's fallback. Nothing may be known about the filters, so a
 * walk gets only a part of the fallback's cost at first, and more with each match.
 *
 * Scores are computed only if the list returns them or is sorted by them. A list without a count skips each
 * document whose score puts it outside the page, without checking phrases or filters. That matters most for
 * exports, which read the posting lists again for every 16,384 matches. */
#ifndef CORACLE_QUERY_SEARCH_READER_H
#define CORACLE_QUERY_SEARCH_READER_H

#include "query/plan.h"
#include "query/reader.h"
#include "query/selection.h"
#include "store/search.h"

/* All zero except for the first two fields before the first use. */
struct search_reader {
  struct search_pin *pin;  /* the plan's view owns it */
  uint64_t *keys_examined; /* counts the entries that it reads of the filters' sources; not owned */
  struct ranking *ranking; /* owned; NULL until the index has caught up with the view */
  float score;             /* of the latest candidate; 0 if the plan needs none */
  bool is_sure;            /* the latest candidate is known to meet the filters */
  const char *error;       /* if not NULL, why the reader has ended without results; static */
  const struct store_record *checked; /* NULL, or the document that search_reader_check() is testing */

  enum { SEARCH_OPENS, SEARCH_COUNTS_WORDS, SEARCH_SKIPS, SEARCH_FINDS_CANDIDATES } stage;
  struct plan_choice choice;       /* once search_reader_plan() has returned true */
  struct source source;            /* of type SOURCE_SEARCH */
  const struct source *located;    /* NULL, or the source whose documents are worth locating */
  struct intersection filtered;    /* otherwise its parts, if any, are worth intersecting */
  uint64_t conditions;             /* all that the filters require (query/key_filter.h) */
  bool is_decided;                 /* the chosen way decides them, except for uncertain members */
  bool narrows_first;              /* `located` is applied before the long posting lists are read */
  double narrowing_cost;           /* of the chosen way; INFINITY if there is none, or it would not pay */
  bool waits_to_narrow;            /* it is unknown how many candidates the page will need */
  double text_cost;                /* of searching one document for the phrases */
  bool is_unscored, reads_matches; /* the caller needs no scores; it needs values of every match */

  bool has_narrowed;
  bool is_counted;              /* the pass would only count what the plan has counted */
  uint64_t unsure_n;            /* so many candidates were left to the scan's filters */
  struct document_set *allowed; /* the documents of `located`; owned, or NULL */
  size_t opened_ranges_n;
  struct range_reader range;
};

/* Replaces plan_step() for a search. */
bool search_reader_plan(struct search_reader *, const struct selection *, struct plan *, size_t *budget);
/* Begins a pass. One that only counts omits the matches that the source has as sure. */
void search_reader_rewind(struct search_reader *, bool only_counts);
/* Returns the next candidate with such a score, or NULL if the pass has ended or the budget ran out. */
const struct store_record *search_reader_next(struct search_reader *, const struct plan *, struct score_range,
                                              size_t *budget);
bool search_reader_is_at_end(const struct search_reader *);
/* Tells whether `checked` matches the search, and clears it once that is known. Sets *cost to that of the
 * test. */
enum match_verdict search_reader_check(struct search_reader *, uint64_t *cost, size_t *budget);
/* Returns the number of texts that were searched for phrases. */
uint64_t search_reader_texts(const struct search_reader *);
size_t search_reader_memory_bytes(const struct search_reader *);
void search_reader_close(struct search_reader *);

#endif
