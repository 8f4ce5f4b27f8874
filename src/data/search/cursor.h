/* The cursors of ranked lists.
 *
 * Any write changes all scores a little. So a cursor carries the statistics of the first page, and later
 * pages neither repeat nor skip a document. */
#ifndef CORACLE_SEARCH_CURSOR_H
#define CORACLE_SEARCH_CURSOR_H

#include "search/ranking.h"

void ranking_write_cursor(const struct ranking_statistics *, float score, struct slice id, struct bytes *out);
/* Returns false if the text is no cursor. *id points into it. */
bool ranking_read_cursor(struct slice text, struct ranking_statistics *, float *score, struct slice *id);

#endif
