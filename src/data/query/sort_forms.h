/* Tells whether a page would be the same in the order of bytes, which nodes of the last release have
 * (query/selection.h).
 *
 * A scan notes the forms of the cursor, and of each match that may lie near it or near the page. It need not
 * read all of an ordered range for that, since the range has only one form of times. */
#ifndef CORACLE_QUERY_SORT_FORMS_H
#define CORACLE_QUERY_SORT_FORMS_H

#include "query/scan.h"

void sort_forms_note_cursor(struct scan *);
/* Returns false if the scan has ended, because its cursor may come from another order. */
bool sort_forms_note_match(struct scan *, const struct place *);

/* Returns true if the matches on the far side of the place must still be read for their forms. */
static inline bool sort_forms_needed_around(const struct scan *scan, const struct place *place) {
  return scan->report.goal.notes_forms && place_may_be_among_times(&scan->report.selection->query, place);
}

/* Returns true if the scan has noted the forms of its sort values, and the order of bytes would have put its
 * matches at the same places. */
bool sort_forms_have_one_order(const struct scan_report *);

#endif
