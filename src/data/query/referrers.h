/* Lists the documents of a view that may refer to a parent. They are only candidates: the caller reads the
 * field of each. Nothing here allocates memory that lasts, so it works on a full node. */
#ifndef CORACLE_QUERY_REFERRERS_H
#define CORACLE_QUERY_REFERRERS_H

#include "store/field_index.h"
#include "store/references.h"

/* An all-zero struct has no candidates. It need not be closed. */
struct referrers {
  const struct record_tree *documents; /* NULL if the ranks are those of an index */
  struct field_cursor cursor;
  struct {
    uint64_t at, end;
  } ranks[2]; /* an index has an id once as a string, and once as a number */
};

/* Returns a built index that begins with the reference's field, or NULL. It lives as long as the view. */
const struct field_tree *referrers_find_index(const struct store_view *, const struct reference *);
struct referrers referrers_of_parent(const struct field_tree *index, struct slice id);
/* Returns the documents whose value the index does not know. If `index` is NULL, those are all. */
struct referrers referrers_outside_index(const struct store_view *, const struct reference *,
                                         const struct field_tree *index);
/* Returns NULL at the end. */
const struct store_record *referrers_next(struct referrers *);

#endif
