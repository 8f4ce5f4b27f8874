/* A scan finds the documents of a collection that match a selection. It works in steps, on a view of the
 * store as it was when the scan was opened. It skips documents where it can: if a filter lists ids or gives
 * an id prefix, or if the planner finds a useful index. */
#ifndef CORACLE_QUERY_SCAN_H
#define CORACLE_QUERY_SCAN_H

#include "query/plan.h"

struct scan {
  const struct selection *selection; /* not owned */
  struct store_view *view;           /* owned */

  struct judge judge;                /* evaluates the filters on one document */
  const struct store_record *record; /* the document being evaluated, or the last match; in the view */
  bool is_evaluating;                /* the budget ran out in the middle of `record` */

  struct plan plan;                  /* if it uses an index, all candidates come from there */
  struct store_record *const *run;   /* otherwise the next candidates; in the view, `chosen` or `first` */
  size_t run_n;                      /* number of candidates in `run` */
  struct store_record *first;        /* holds the single candidate after a seek */
  const struct store_record *before; /* the previous candidate; NULL if nothing follows `run` */
  struct store_record **chosen;      /* the documents whose ids a filter lists; owned, or NULL */
  struct slice prefix;               /* the id prefix that a filter demands; may be empty */
  struct bytes target;               /* the next id that could have the prefix; owned */
  bool has_jumped;                   /* the scan had to seek after the previous candidate */
};

/* Starts a scan. The struct must not move afterwards. */
void scan_open(struct scan *, const struct store *, struct slice collection, const struct selection *,
               const struct scan_goal *);
enum scan_result {
  SCAN_MORE,  /* the budget ran out; call again */
  SCAN_MATCH, /* scan->record matches, and scan->judge has its sort values */
  SCAN_END,
};
enum scan_result scan_next(struct scan *, size_t *budget);
/* Returns true if the matches arrive in id order, starting after the goal's `after`. */
static inline bool scan_is_by_id(const struct scan *scan) {
  return scan->plan.entries == NULL || scan->plan.is_by_id;
}
/* Ends the scan, and returns its view for the caller to free, since freeing a view can take long. */
MUST_CHECK struct store_view *scan_close(struct scan *);

#endif
