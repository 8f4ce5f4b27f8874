/* Decides when a list gets an advisor (query/advice.h), which takes about as long as examining 200,000
 * documents in a large collection.
 *
 * ?explain=true and a check that is too costly always get their own. The log and the table of request shapes
 * get the last advice for the list's shape. That is renewed whenever the shape has examined enough documents,
 * with the values of the list that reaches this number. So if a shape has both narrow and wide ranges, the
 * advice is mostly for the lists that cause its work.
 *
 * The advisor for a shape works in the background, one at a time. Any other counts as memory of its request.
 * None begins if the node or the request lacks the memory.
 *
 * Lists share a shape if they have the same token, fields and operators. The shape gets its first advice when
 * they have caused about as much work as an advisor does, or when one of them takes a second. It gets new
 * advice at growing intervals. */
#ifndef CORACLE_READS_INDEX_ADVICE_H
#define CORACLE_READS_INDEX_ADVICE_H

#include "reads/reading.h"

/* Sets reading->advice for just this scan. Returns false if the budget ran out; then call it again. */
bool index_advice_make(const struct exchange *, struct reading *, const struct scan_report *, size_t *budget);

/* Gives the request's list, which is that of the scan, the advice for its shape, and begins new advice if
 * that is due. The scan's selection is that of a struct list_parameters. */
void index_advice_follow(const struct exchange *, struct scan_report *);
/* If the request is slow enough for the log, completes the advice that is under way for its shape. Returns
 * false if the budget ran out; then call it again. */
bool index_advice_await_for_log(const struct exchange *, const struct scan_report *, size_t *budget);
/* Abandons the advice that is under way in the background, so that its list may change. */
void index_advice_cancel(struct api *);

#endif
