/* Walks all documents of a serial table in the order of sort=id, without an index and without memory. The ids
 * that are numbers come first, and then any others, as text.
 *
 * The store has its ids in the order of text: 1, 10, 11, 2. But numbers of one length are in the right order
 * there. So the walk makes a pass for each length, which jumps over the longer ids. Most ids have the
 * greatest length, so all passes together cost little more than one. */
#ifndef CORACLE_TRANSFER_SERIAL_WALK_H
#define CORACLE_TRANSFER_SERIAL_WALK_H

#include "store/view.h"

struct serial_walk {
  const struct record_tree *documents; /* the view's */
  uint64_t first, end;                 /* the collection's ranks in that tree */
  uint64_t at;                         /* the rank of the pass's next document */
  uint64_t left;                       /* number of documents that are still to come; 0: the walk has ended */
  size_t digits;                       /* of the numbers that this pass takes; 0: it takes the other ids */
  bool has_longer_ids;                 /* this pass has jumped over ids that may be numbers */
  uint64_t last_jump;                  /* number of ids that the last jump has passed; 0: there was none */
  struct store_record *const *run;     /* the next documents of the pass; the view's */
  size_t run_n;
};

/* Returns false if the table may have negative ids. Their order is the reverse of their text's. */
bool serial_walk_is_possible(const struct store *, struct slice collection);
void serial_walk_open(struct serial_walk *, const struct store_view *, struct slice collection);
/* Returns the next document, or NULL if the budget has run out. The walk must not have ended. */
const struct store_record *serial_walk_next(struct serial_walk *, size_t *budget);

#endif
