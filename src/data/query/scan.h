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

#include "index/word_index.h"
#include "query/offset_search.h"
#include "query/plan.h"
#include "query/search_reader.h"
#include "query/selection.h"
#include "search/record_map.h"

enum { SCAN_AHEAD_MAX = 16 };

enum scan_stage {
  SCAN_RESUMES,    /* reading the sort values of a short cursor from its document */
  SCAN_PLANS,      /* searching the indexes for the plan's sources */
  SCAN_INTERSECTS, /* building plan.intersection */
  SCAN_SEEKS,      /* searching for the offset */
  SCAN_COUNTS,     /* counting: checks those candidates of plan.count that may not match */
  SCAN_LOOKS,      /* reading `source`, and returning the matches or keeping them for sorting */
  SCAN_SORTS,      /* sorting the kept matches */
  SCAN_GIVES,      /* returning the sorted matches */
  SCAN_IS_OVER,
};

struct scan {
  const struct selection *selection; /* not owned */
  struct store_view *view;           /* owned */
  struct slice collection;           /* points into `view`; empty if the collection has no documents */
  struct plan plan;

  /* The results. */
  const struct store_record *record; /* the latest match, or the document being checked; `view` owns it */
  struct place place;                /* sort position of the latest match, or at first of the cursor */
  bool has_place;                    /* `place` is set */
  uint64_t total;                    /* number of all matches; valid at the end if goal->counts was set */
  uint64_t given;                    /* number of matches returned so far, or skipped for goal->offset */
  uint64_t examined;                 /* number of documents that were read, for any purpose */
  uint64_t keys_examined; /* number of entries that were tested or intersected without their documents */
  const struct source *abandoned; /* the source that was given up for plan.fallback, or NULL */
  const char *error;              /* if not NULL, why the scan has ended without a plan or results; static */
  uint64_t counted_runs;          /* number of runs that query/group_walk.h has counted without reading */
  bool has_group_source;          /* scan_use_group_source() was called */

  /* The part of the results that the caller has added to its statistics. The scan only clears this. */
  struct {
    bool has_plan;
    uint64_t advised, shape_key; /* for the advice of its shape */
    uint64_t examined, keys_examined, texts_examined;
  } reported;
  /* The caller may set this (query/advice.h). The scan then waits for it, and owns it. */
  struct advisor *advisor;

  /* The current pass over a source. */
  enum scan_stage stage;
  const struct source *source;
  bool is_counting;                    /* this pass reads all candidates and counts the matches */
  bool streams;                        /* this pass returns each match at once, without sorting */
  size_t next;                         /* position of the next item in source->ranges */
  bool is_reading;                     /* `reader` is open */
  uint64_t first;                      /* number of matches that the caller needs (goal->first) */
  bool is_unordered;                   /* goal->is_unordered */
  uint64_t patience;                   /* work left before switching to plan.fallback */
  uint64_t intersects_after;           /* documents left to read in vain before building plan.intersection */
  bool has_total;                      /* a pass has counted the matches */
  const struct intersection *among;    /* plan.intersection, once it is complete */
  struct offset_search *offset_search; /* owned, or NULL */
  size_t units;                        /* work of scan_open() that is not yet charged to the budget */
  struct range_reader reader;
  struct word_reader words;
  /* The next candidates of `words`, whose documents are being prefetched. */
  const struct store_record *ahead[SCAN_AHEAD_MAX];
  size_t ahead_taken, ahead_added;
  struct search_reader search;
  struct record_map seen; /* the documents of the current alternative from ranges that may repeat them */

  struct judge judge;
  bool is_judging; /* the budget ran out while `record` was being checked */

  struct best best;           /* the matches that sort first; they are then sorted in place */
  size_t sorted_n, sorted_at; /* number of sorted matches, and position of the next one to return */
};

/* Starts a scan. The struct must not move afterwards, and goal->after must stay valid. A scan with an order
 * keeps up to goal->first documents in memory. With a ranked search, store_view_pin_search() must be
 * possible. */
void scan_open(struct scan *, const struct store *, struct slice collection, const struct selection *,
               const struct scan_goal *);
/* Starts a scan of an earlier view of the store, from store_view_take_documents(). scan_close() returns it.
 */
void scan_open_view(struct scan *, struct store_view *, const struct store *, struct slice collection,
                    const struct selection *, const struct scan_goal *);
/* Completes the plan, which scan_next() otherwise does. A scan with a short cursor is left for that. Returns
 * false if the budget ran out. */
bool scan_plan(struct scan *, size_t *budget);
/* Replaces the source that scan_plan() has just chosen by that of query/group_walk.h, which stays its owner.
 * With `has_intersection`, the walk has built plan.intersection from parts of its own choice. */
void scan_use_group_source(struct scan *, const struct source *, bool has_intersection);
enum scan_result {
  SCAN_MORE,  /* the budget ran out; call again */
  SCAN_MATCH, /* scan->record is the next match */
  SCAN_END,
};
enum scan_result scan_next(struct scan *, size_t *budget);
/* Continues a scan that has ended after goal->first matches, with up to `n` more from the same view. */
void scan_want_more(struct scan *, uint64_t n);
/* Returns about how many documents could have been read with the scan's work on documents and keys. */
uint64_t scan_work_in_documents(const struct scan *);
/* Returns the bytes that the scan has allocated, not counting struct scan itself. */
size_t scan_memory_bytes(const struct scan *);
/* Ends the scan. Returns its snapshot of the store for the caller to free, since that can be slow. */
MUST_CHECK struct store_view *scan_close(struct scan *);

#endif
