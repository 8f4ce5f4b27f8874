/* Finds the documents of a collection that meet the conditions of a request, for lists and exports.
 *
 * The documents come one after the other, in slices, as of the moment when it began. Not all of them need be
 * looked at: a condition may name ids, or how they begin, or there is an index that helps. */
#ifndef CORACLE_QUERY_SCAN_H
#define CORACLE_QUERY_SCAN_H

#include "api/internal.h"
#include "json/order.h"

/* How a list goes through its documents. */
struct reading {
  struct slice after; /* only documents with an id behind this one; empty: all */
  uint64_t first;     /* this many documents are enough, the first ones behind the selection's `after` in its
                         order; UINT64_MAX: all that meet the conditions are needed */
  bool by_id;         /* they have to come in the order of their ids */
};

/* The documents that an index finds; all zero: no index helps. */
struct lookup {
  const struct store_view *view;   /* not owned */
  struct slice collection;         /* the view's */
  const struct index *entries;     /* likewise */
  struct stretch *stretches;       /* of entries; owned; in their order, and apart */
  size_t stretches_n;              /* how many */
  uint64_t documents;              /* in all stretches */
  bool is_by_id;                   /* they come in the order of their ids */
  size_t next;                     /* stretch */
  struct store_record *const *run; /* the next entries, ... */
  size_t run_n;                    /* ... and how many there are */
};

struct matches {
  const struct selection *selection; /* the call's */
  struct store_view *view;           /* owned */

  struct judge judge;
  const struct store_record *record; /* the document that is judged, or the last match; the view's */
  bool is_judging;

  /* The documents to be looked at. */
  struct lookup lookup;              /* if an index helps, all of them come from there */
  struct store_record *const *run;   /* else the next ones; the view's, or `chosen`, or `first` */
  size_t run_n;                      /* how many there are */
  struct store_record *first;        /* the only document of a run that begins somewhere else */
  const struct store_record *before; /* the last one that was looked at; NULL: nothing is behind the run */
  struct store_record **chosen;      /* owned; NULL: no ids are named */
  struct slice beginning;            /* of the ids that are wanted; the selection's; empty: any */
  struct bytes target;               /* where the next of these ids could be; owned */
  bool has_jumped;                   /* there, behind the last document */
};

/* Begins with the documents of x->collection. The struct must not move from then on. */
void matches_open(struct matches *, const struct exchange *x, const struct reading *);
enum matching { MATCHING_MORE, MATCHING_ONE, MATCHING_END };
/* MATCHING_ONE: matches->record is the document, and matches->judge has its place. */
enum matching matches_next(struct matches *, size_t *budget);
/* The documents come in the order of their ids, and begin behind reading->after. */
static inline bool matches_are_by_id(const struct matches *matches) {
  return matches->lookup.entries == NULL || matches->lookup.is_by_id;
}
/* `replica` as in job_type.release. */
void matches_close(struct matches *, struct replica *replica);

#endif
