/* Keeps a sorted list from printing a document twice. Each page is read at its own moment, so a write can
 * move a printed document into a later page. A script that changes each listed document would change it
 * again. */
#ifndef CORACLE_CMD_DOCUMENTS_REPEATS_H
#define CORACLE_CMD_DOCUMENTS_REPEATS_H

#include "base/bytes.h"

/* All zero except for `is_wrapped` before the first use. */
struct repeats {
  bool is_wrapped;           /* each row is {"revision":17,"document":{...}} */
  bool hides_id;             /* the id is requested only to find repeats */
  void *ids;                 /* the ids so far, as a tree of tsearch(); owned */
  struct bytes fields, page; /* the results of the functions below; owned */
};

/* Returns the fields to request for a value of --fields, which may be NULL: they must include the id. */
const char *repeats_fields(struct repeats *, const char *fields);
/* Returns the page without the rows that earlier pages had. `page` is a valid JSON array. */
struct slice repeats_remove(struct repeats *, struct slice page);
void repeats_close(struct repeats *);

#endif
