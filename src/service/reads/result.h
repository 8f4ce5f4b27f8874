/* Evaluates a read on the view of a reading, in steps, and appends its result to the reading's text:
 *
 *     struct read_result *result = read_result_new(&read, &reading, x, &budget);
 *     while (!read_result_step(result, &reading, x, &budget)) ...   // next turn, unless reading.has_failed
 *     read_result_free(result);
 *
 * The result does not depend on the node, its indexes or the size of the steps, except for "expires_in" and a
 * plan. The read must outlive it. */
#ifndef CORACLE_READS_RESULT_H
#define CORACLE_READS_RESULT_H

#include "query/scan.h"
#include "reads/named_read.h"
#include "reads/reading.h"

struct page;
struct read_result;

/* Writes nothing yet, so several results can be begun before the first is written. The reading may fail here.
 */
struct read_result *read_result_new(const struct named_read *, struct reading *, const struct exchange *,
                                    size_t *budget);
/* Returns false if the budget ran out, or if the reading has failed. */
bool read_result_step(struct read_result *, struct reading *, const struct exchange *, size_t *budget);
/* Returns the scan of a list, or NULL for a document. */
const struct scan_report *read_result_scan(const struct read_result *);
/* Returns NULL for groups and for a document. */
const struct page *read_result_page(const struct read_result *);
/* Returns the number of documents on a written page, and 0 for other results. */
size_t read_result_rows(const struct read_result *);
/* Returns true if the reading has failed because the read's guard has refused a document. */
bool read_result_failed_guard(const struct read_result *);
/* Tells whether the matches could not be grouped. The result has then written nothing, so the reading may go
 * on. */
bool read_result_failed_grouping(const struct read_result *);
size_t read_result_memory_bytes(const struct read_result *);
size_t read_result_growth_bytes(const struct read_result *); /* see page_growth_bytes(); accepts NULL */
void read_result_free(struct read_result *);                 /* accepts NULL */

#endif
