/* A scan gives the documents of a collection that match a selection, in the selection's order and from its
 * cursor on, and counts them. It works in steps, on a view of the store as it was when the scan was opened.
 *
 *     scan_open(&scan, store, collection, selection, &(struct scan_goal){.first = 20, .counts = true});
 *     while ((result = scan_next(&scan, &budget)) != SCAN_END) ...    // scan.report.record, or the next turn
 *     view = scan_close(&scan);                                       // after reading scan.report.total
 *
 * The planner (query/plan.h) says where the candidates come from. That never changes the result. */
#ifndef CORACLE_QUERY_SCAN_H
#define CORACLE_QUERY_SCAN_H

#include "query/leaf_scan.h"
#include "query/offset_search.h"
#include "query/search_reader.h"
#include "query/sorted_ahead.h"
#include "search/record_map.h"

enum { SCAN_AHEAD_MAX = 16 };

enum scan_stage {
  SCAN_RESUMING,     /* reading the sort values of a short cursor from its document */
  SCAN_PLANNING,     /* searching the indexes for the plan's sources */
  SCAN_RECALLING,    /* returning the matches that an earlier page has sorted */
  SCAN_INTERSECTING, /* building the choice's intersection */
  SCAN_SEEKING,      /* searching for the offset */
  SCAN_COUNTING,     /* checking those candidates of choice.count that may not match */
  SCAN_SEARCHING,    /* reading `source`, and returning the matches or keeping them for sorting */
  SCAN_SORTING,      /* sorting the kept matches */
  SCAN_SAVING,       /* leaving them for the next pages */
  SCAN_RETURNING,    /* returning the sorted matches */
  SCAN_FINISHED,
};

/* All that other files may read of a scan. */
struct scan_report {
  const struct selection *selection; /* not owned */
  struct store_view *view;           /* owned */
  struct slice collection;           /* points into `view`; empty if the collection has no documents */
  struct scan_goal goal;
  const struct search_pin *search_pin; /* NULL without a ranked search */
  const struct ranking *ranking;       /* likewise, and before the choice */

  const struct store_record *record; /* the latest match, or the document being checked; `view` owns it */
  struct place place;                /* sort position of the latest match, or at first of the cursor */
  bool lacks_values;                 /* `place` has only the id; false if the scan ends at goal.first */
  uint64_t total;                    /* number of all matches; valid at the end if goal.counts is set */
  uint64_t given;                    /* number of matches returned so far, or skipped for goal.offset */
  size_t kept_n, kept_capacity;      /* of the matches that this pass has kept for sorting */
  size_t ahead;                      /* the pass keeps up to so many beyond goal.first, for the next pages */
  uint32_t forms[QUERY_KEYS_MAX];    /* of the sort values, if goal.notes_forms (filter/instants.h) */
  uint32_t layouts[QUERY_KEYS_MAX];  /* likewise */
  bool has_ended;
  const char *error; /* if not NULL, why the scan has ended without a plan or results; static */
  struct found_ambiguity ambiguity; /* if that is the error, `record` has it */

  struct plan_choice choice;
  const struct source *source;       /* of the current pass; NULL before the choice */
  const struct source *abandoned;    /* the source that was given up for another, or NULL */
  const struct field_index *indexes; /* the bits of `used_indexes` stand for these */
  uint32_t intersected_indexes;

  /* The work so far. query/group_walk.h adds its own. */
  uint64_t examined;       /* number of documents that were read, for any purpose */
  uint64_t keys_examined;  /* number of entries that were tested or intersected without their documents */
  uint64_t texts_examined; /* number of documents that were searched for phrases */
  uint64_t counted_runs;   /* number of runs that were counted without reading */
  uint64_t group_searches; /* see struct range_reader; valid at the end */
  struct {
    bool has_plan, has_advisor;
    uint64_t advised, examined, keys_examined, texts_examined;
  } accounted; /* the caller notes here what it has added to its statistics */
};

struct scan {
  struct scan_report report;
  bool has_place;     /* report.place is set */
  bool checks_cursor; /* the cursor may come from the order of bytes; see query/selection.h */

  /* The current pass over a source. */
  enum scan_stage stage;
  const struct access_method *method;
  bool is_counting;                    /* this pass reads all candidates and counts the matches */
  bool streams;                        /* this pass returns each match at once, without sorting */
  size_t next;                         /* position of the next item in source->ranges */
  bool is_reading;                     /* `reader` is open */
  uint64_t walk_budget;                /* cost left before switching to choice.fallback */
  uint32_t candidate_cost;             /* each candidate takes this from it */
  uint64_t intersects_after;           /* documents left to read in vain before building the intersection */
  bool has_total;                      /* a pass has counted the matches */
  const struct intersection *among;    /* choice.intersection, once it is complete */
  struct offset_search *offset_search; /* owned, or NULL */
  size_t units;                        /* work of scan_open() that is not yet charged to the budget */
  struct range_reader reader;
  struct leaf_scan *leaves; /* owned, or NULL */
  bool lists_batches;       /* this pass gives `leaves` the documents that an index finds */
  bool has_batch;           /* its documents come before those of `reader` */
  struct groups *groups;    /* see scan_next_for_groups(); NULL for a list */
  struct row_taker *taker;  /* see scan_next_untaken(), or NULL */
  struct word_reader words;
  /* The next candidates of `words`, whose documents are being prefetched. */
  const struct store_record *ahead[SCAN_AHEAD_MAX];
  size_t ahead_taken, ahead_added;
  struct search_reader search;
  struct record_map seen; /* the documents of the current alternative from ranges that may repeat them */

  /* A pass that streams a sorted list in the order of its index. */
  bool keeps_index_order;
  const struct store_record *latest;  /* its latest match, or NULL */
  const struct condition *first_test; /* its range leaves only tests of ids, from this one on; or NULL */

  bool is_evaluating; /* the budget ran out while `record` was being checked */
  uint64_t rank;      /* of `record`, as in struct batch_step; 0 if it is from no batch */

  struct best best; /* the matches that sort first; they are then sorted in place */
  size_t sorted_at; /* position of the next one to return */

  struct sorted_ahead *sorted_ahead; /* owned; NULL unless the page may use the cache of sorted lists */
  bool has_checked_cursor;           /* against its document, in SCAN_RECALLING */

  /* Opening clears only the fields above. These are large, and have their own functions for that. */
  struct plan plan;
  struct evaluator evaluator;
};

/* Starts a scan. The struct must not move afterwards, and the texts of the goal must stay valid. A scan with
 * an order keeps up to goal->first or goal->sorted_max documents in memory, unless goal->is_long. With a
 * ranked search, store_view_pin_search() must be possible. */
void scan_open(struct scan *, const struct store *, struct slice collection, const struct selection *,
               const struct scan_goal *);
/* Starts a scan of an earlier view of the store, from store_view_take_documents(). scan_close() returns it.
 */
void scan_open_view(struct scan *, struct store_view *, const struct store *, struct slice collection,
                    const struct selection *, const struct scan_goal *);
/* Starts the scan again with a new plan, after its filter has changed. It keeps the counts of its work. */
void scan_restart(struct scan *, const struct store *);
/* Returns the work of opening the scan, which scan_next() then does not charge. */
size_t scan_take_opening_units(struct scan *);
/* Completes the plan without following it. Returns NULL if the budget ran out. */
const struct plan *scan_prepare(struct scan *, size_t *budget);
/* Makes a prepared scan follow the caller's choice. It must not have begun to follow another. */
void scan_follow(struct scan *, struct plan_choice);
/* Prepares the scan and follows the planner's choice, which scan_next() otherwise does. A scan with a short
 * cursor is left for that. Returns false if the budget ran out. */
bool scan_plan(struct scan *, size_t *budget);
enum scan_result {
  SCAN_MORE,  /* the budget ran out; call again */
  SCAN_MATCH, /* scan->report.record is the next match */
  SCAN_END,
};
enum scan_result scan_next(struct scan *, size_t *budget);
/* Finds the sort values of a match that has come without them. Call it only between two documents. */
void scan_find_values(struct scan *, const struct store_record *, struct place *, size_t *budget);
/* Returns true if the search for the page has read its source to the end. It may still be checking the last
 * candidates. */
bool scan_has_taken_all(const struct scan *);
/* Returns the value at one of the query's paths in the latest match. The scan must be unordered, and have a
 * condition that no index decides. */
static inline struct slice scan_match_value(const struct scan *scan, size_t path) {
  return scan->evaluator.finder.found[path];
}
/* Replaces scan_next() for a scan whose matches all go into these groups. It adds many matches itself. For
 * each of the others, it calls groups_begin_document() and returns SCAN_MATCH. */
enum scan_result scan_next_for_groups(struct scan *, struct groups *, size_t *budget);
/* Replaces scan_next() for an unordered scan of all matches. It returns only those that the taker leaves. The
 * taker may be NULL. */
enum scan_result scan_next_untaken(struct scan *, struct row_taker *, size_t *budget);
/* Continues a scan that has ended after goal->first matches, with up to `n` more from the same view. */
void scan_want_more(struct scan *, uint64_t n);
/* Returns about how many documents could have been read with the scan's work on documents and keys. */
uint64_t scan_work_in_documents(const struct scan_report *);
/* Returns the bytes that the scan has allocated, not counting struct scan itself. */
size_t scan_memory_bytes(const struct scan *);
/* Ends the scan. Returns its snapshot of the store for the caller to free, since that can be slow. */
MUST_CHECK struct store_view *scan_close(struct scan *);

#endif
