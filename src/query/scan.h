/* A scan gives the documents of a collection that match a selection, in the selection's order and from its
 * cursor on, and counts them. It works in steps, on a view of the store as it was when the scan was opened.
 *
 *     scan_open(&scan, store, collection, selection, &(struct scan_goal){.first = 20, .counts = true});
 *     while ((result = scan_next(&scan, &budget)) != SCAN_END) ...    // scan.record, or the next turn
 *     view = scan_close(&scan);                                       // after reading scan.total
 *
 * The planner (query/plan.h) says where the candidates come from. That never changes the result. */
#ifndef CORACLE_QUERY_SCAN_H
#define CORACLE_QUERY_SCAN_H

#include "query/plan.h"
#include "query/reader.h"
#include "query/selection.h"
#include "store/word_index.h"

enum scan_stage {
  SCAN_COUNTS, /* it judges the doubtful candidates of the plan's `count` */
  SCAN_LOOKS,  /* it makes a pass over `source`, and gives or keeps the matches */
  SCAN_SORTS,  /* it sorts the matches that it has kept */
  SCAN_GIVES,  /* it gives them */
  SCAN_IS_OVER,
};

struct scan {
  const struct selection *selection; /* not owned */
  struct store_view *view;           /* owned */
  struct slice collection;           /* points into the view; empty if the collection is */
  struct plan plan;

  /* The results. */
  const struct store_record *record; /* the last match, or the document being judged; in the view */
  struct place place;                /* of the last match, or else the cursor */
  bool has_place;                    /* there is one of the two */
  uint64_t total;                    /* number of all matches, at the end, if the goal asks for it */
  uint64_t given;                    /* number of matches that were given */
  uint64_t examined;                 /* number of documents that were read, for any purpose */
  uint64_t string_paths; /* bits: the paths of `contains` filters that had a string in the first match */
  const struct source *abandoned; /* the plan's first choice, if the scan has changed over; or NULL */

  /* The current pass over a source. */
  enum scan_stage stage;
  const struct source *source;
  bool is_counting;  /* it reads all candidates, and counts the matches */
  bool streams;      /* it gives each match at once */
  size_t next;       /* number of the next range, or listed document */
  bool is_reading;   /* `reader` is open */
  uint64_t first;    /* as in the goal */
  uint64_t patience; /* number of candidates until the scan changes over */
  size_t units;      /* work of planning that is not charged yet */
  struct range_reader reader;
  struct word_reader words;
  struct store_record **listed; /* the documents whose ids a filter lists, in order; owned, or NULL */

  struct judge judge;
  bool has_matched; /* it has accepted a document */
  bool is_judging;  /* the budget ran out in the middle of `record` */

  struct best best; /* the first matches of the pass; its array also holds them once they are sorted */
  size_t sorted_n, sorted_at; /* their number, and the next one to give */
};

/* Starts a scan. The struct must not move afterwards, and goal->after must stay valid. A scan with an order
 * keeps up to goal->first documents in memory. */
void scan_open(struct scan *, const struct store *, struct slice collection, const struct selection *,
               const struct scan_goal *);
enum scan_result {
  SCAN_MORE,  /* the budget ran out; call again */
  SCAN_MATCH, /* scan->record is the next match */
  SCAN_END,
};
enum scan_result scan_next(struct scan *, size_t *budget);
/* Returns the memory that the scan holds beside its struct. */
size_t scan_bytes(const struct scan *);
/* Ends the scan, and returns its view for the caller to free, since freeing a view can take long. */
MUST_CHECK struct store_view *scan_close(struct scan *);

#endif
