/* A shortlist holds the ids of the next matching documents in a collection. It lets a caller that walks the
 * live store in id order skip all other documents.
 *
 * Such a walk may take very long, so the shortlist holds a snapshot of the store only while it is being
 * filled. It shows the collection as of that moment. The caller must learn of later writes in another way. */
#ifndef CORACLE_QUERY_SHORTLIST_H
#define CORACLE_QUERY_SHORTLIST_H

#include "query/scan.h"

/* Must be zeroed before its first use. */
struct shortlist {
  struct bytes collection; /* owned */
  struct bytes after;      /* the list starts after this id; owned */
  struct bytes ids;        /* the ids, each followed by a NUL; owned */
  size_t at;               /* offset in `ids` of the first id that the caller has not passed */
  bool is_complete;        /* the collection has no matches after those in `ids` */
  bool is_useless;         /* no index helps in this collection */
  struct scan *scan;       /* fills the list; owned, or NULL */
  /* Optionally sees the scan after each of its steps. */
  void (*on_scan_step)(void *argument, struct scan *);
  void *argument;
};

enum shortlist_result {
  SHORTLIST_MORE,    /* the budget ran out; call again with the same `after` */
  SHORTLIST_NEXT,    /* *id is the next match; it is valid until the next call */
  SHORTLIST_END,     /* the collection has no more matches */
  SHORTLIST_USELESS, /* no index helps, so the caller should check every document itself */
};
/* Finds the first match with an id greater than `after`. The caller must free *retired unless it is NULL. */
enum shortlist_result shortlist_next(struct shortlist *, const struct store *, const struct selection *,
                                     struct slice collection, struct slice after, size_t *budget,
                                     struct slice *id, struct store_view **retired);
size_t shortlist_memory_bytes(const struct shortlist *);
/* Frees and zeroes the shortlist. Returns a snapshot of the store for the caller to free, or NULL. */
MUST_CHECK struct store_view *shortlist_close(struct shortlist *);

#endif
