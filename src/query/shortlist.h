/* A shortlist has the ids of the next matches in a collection, for a reader that goes through the live store
 * in the order of ids. The reader can then skip all other documents.
 *
 * Such a reader may take very long, so the shortlist holds a view only while it is being filled. It shows the
 * collection as of that moment. The reader must learn of later writes in another way. */
#ifndef CORACLE_QUERY_SHORTLIST_H
#define CORACLE_QUERY_SHORTLIST_H

#include "query/scan.h"

/* All zero before the first use. */
struct shortlist {
  struct bytes collection; /* owned */
  struct bytes after;      /* the id behind which the list begins; owned */
  struct bytes ids;        /* each ends with a NUL; owned */
  size_t at;               /* offset of the first id that the reader has not passed */
  bool is_complete;        /* no match follows these */
  bool is_useless;         /* no index helps in this collection */
  struct scan *scan;       /* fills the list; owned, or NULL */
};

enum shortlist_result {
  SHORTLIST_MORE,    /* the budget ran out; call again with the same place */
  SHORTLIST_NEXT,    /* *id is the next match; it is valid until the next call */
  SHORTLIST_END,     /* the collection has no more matches */
  SHORTLIST_USELESS, /* the reader should look at each document of this collection itself */
};
/* Finds the first match behind the id `after`. If *retired is set, the caller must free that view. */
enum shortlist_result shortlist_next(struct shortlist *, const struct store *, const struct selection *,
                                     struct slice collection, struct slice after, size_t *budget,
                                     struct slice *id, struct store_view **retired);
size_t shortlist_bytes(const struct shortlist *);
/* Leaves the shortlist all zero. Returns a view for the caller to free, or NULL. */
MUST_CHECK struct store_view *shortlist_close(struct shortlist *);

#endif
