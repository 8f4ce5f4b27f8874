/* The query planner decides whether an index finds a selection's documents faster than a full scan.
 *
 * A filter on a field, or a sort order that starts with the field, corresponds to a few ranges of the field's
 * index. The index knows the rank of every entry, so the planner counts the documents in those ranges without
 * reading any. The ranges may include documents that do not match, so the scan still filters each one. */
#ifndef CORACLE_QUERY_PLAN_H
#define CORACLE_QUERY_PLAN_H

#include "query/selection.h"
#include "store/view.h"

/* Describes which part of the result the caller needs. */
struct scan_goal {
  struct slice after; /* only documents with a greater id are needed; empty means all */
  uint64_t first;     /* only this many documents after the selection's cursor are needed; or UINT64_MAX */
  bool by_id;         /* the documents must arrive in id order */
};

/* The index ranges to read, and the current position in them. All zero means that no index is used. */
struct plan {
  const struct store_view *view; /* not owned */
  struct slice collection;       /* points into the view */
  const struct index *entries;   /* the chosen index; belongs to the view */
  struct index_range *ranges;    /* sorted ranges that do not overlap; owned */
  size_t ranges_n;
  uint64_t documents;              /* number of documents in all ranges */
  bool is_by_id;                   /* the ranges yield their documents in id order */
  size_t next;                     /* number of the range that is being read */
  struct store_record *const *run; /* the next consecutive index entries */
  size_t run_n;                    /* number of entries in `run` */
};

/* Chooses an index. Returns false, and leaves the plan all zero, if a full scan is better. */
bool plan_open(struct plan *, const struct store_view *, struct slice collection, const struct selection *,
               const struct scan_goal *);
/* Returns the next candidate document, or NULL at the end. */
const struct store_record *plan_next(struct plan *);
void plan_close(struct plan *);

#endif
