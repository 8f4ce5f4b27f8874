/* Chooses how a ranked search meets its filters and its order. The choice comes after plan_step(), since only
 * the search index knows how common the words are.
 *
 * Reading each candidate of the search for the filters is the last resort. The documents of a small source
 * are located in the search index instead, which saves postings and phrases too. Larger sources are
 * intersected (query/intersection.h), and each candidate is looked up by its number.
 *
 * A sorted list of a common word walks a source that has the order, and looks up each document among the
 * candidates. The search itself is then the plan's fallback. Nothing may be known about the filters, so a
 * walk gets only a part of the fallback's cost at first, and more with each match. */
#ifndef CORACLE_QUERY_SEARCH_PLAN_H
#define CORACLE_QUERY_SEARCH_PLAN_H

#include "query/plan.h"
#include "query/selection.h"

/* All zero at first. Costs are in units of the work budget. */
struct search_plan {
  struct source *search;        /* the plan's source of type SOURCE_SEARCH */
  const struct source *located; /* NULL, or the source whose documents are worth locating */
  struct intersection
      filtered;          /* otherwise its parts, if any, are worth intersecting; the caller closes it */
  uint64_t conditions;   /* all that the filters require (query/key_filter.h) */
  bool is_decided;       /* the chosen way decides them, except for doubtful members */
  bool narrows_first;    /* `located` is applied before the long posting lists are read */
  double narrowing_cost; /* of the chosen way; INFINITY if there is none, or it would not pay */
  bool waits_to_narrow;  /* it is unknown how many candidates the page will need */
  double text_cost;      /* of searching one document for the phrases */
  bool is_unscored, reads_matches; /* the caller needs no scores; it needs values of every match */
};

/* Makes the choices that are possible after ranking_count_words(). */
void search_plan_begin(struct search_plan *, struct plan *, const struct selection *,
                       const struct index_version *, struct ranking_counts, size_t *budget);
/* Makes the others after ranking_find_candidates(), and completes the plan. */
void search_plan_finish(struct search_plan *, struct plan *, const struct selection *, struct ranking_counts,
                        size_t *budget);
/* Tells whether it is time to apply the filters' sources, after so many documents were read for the filters
 * and for phrases. */
bool search_plan_should_narrow(const struct search_plan *, uint64_t documents, uint64_t texts);
/* Returns how many entries a walk could pass for the cost of reading so many documents and texts. */
double search_plan_cost_in_entries(const struct search_plan *, uint64_t documents, uint64_t texts);

#endif
