/* The parameter after of a list that is ordered by score (search/cursor.h). Other words, weights, fields or
 * another formula give other scores, so a cursor from those would skip documents. It gets 400. */
#ifndef CORACLE_READS_RANKED_CURSOR_H
#define CORACLE_READS_RANKED_CURSOR_H

#include "reads/page.h"

/* Call it for every ranked list, also without a cursor. Returns false if it has rejected the request. */
bool ranked_cursor_read(const struct exchange *, struct list_parameters *);
/* Returns false and sets *error if the opened page has a cursor from another search or declaration. */
bool ranked_cursor_fits(const struct page *, struct error *error);
/* Appends the cursor of the next page, which must exist. */
void ranked_cursor_write(const struct exchange *, const struct page *, struct bytes *out);

#endif
