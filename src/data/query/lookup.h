/* A lookup finds the documents that a condition names one by one: by their ids, or by their values in the
 * table of a caseless unique index. It takes no references, since the view keeps the documents alive. They
 * must still be checked against the filters. */
#ifndef CORACLE_QUERY_LOOKUP_H
#define CORACLE_QUERY_LOOKUP_H

#include "filter/query.h"
#include "store/view.h"

/* All zero: no documents. */
struct lookup {
  const struct store_record **documents; /* owned; none appears twice */
  size_t n;
  bool is_in_order;   /* the documents are in id order; that is only done for short lists of ids */
  struct slice index; /* the name of the unique index, or empty; owned by the view */

  const struct condition *ids; /* NULL once the lookup is complete */
  size_t next;                 /* the next operand of `ids` */
};

/* Begins to look up a condition from filter_ids(). If the store still has the view's documents, that is done
 * at once in its table, which is several times as fast as the view's tree. */
void lookup_open_ids(struct lookup *, const struct condition *, const struct store_view *,
                     const struct store *, struct slice collection, size_t *budget);
/* Returns true when the lookup is complete. Any budget but 0 makes progress. */
bool lookup_step(struct lookup *, const struct store_view *, struct slice collection, size_t *budget);

/* Looks up an eqCaseless or inCaseless of the filter. That cannot pause, since the next write changes the
 * table. Returns false if no unique index serves the filter. */
bool lookup_caseless(struct lookup *, const struct filter *, const struct store_view *, const struct store *,
                     struct slice collection, size_t *budget);

void lookup_close(struct lookup *);

#endif
