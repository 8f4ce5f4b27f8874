/* Reports a request's lists to the table of request shapes (api/activity.h), and counts the uses of indexes.
 *
 * A request with several lists has the shape of the one that examines the most documents. Any other list that
 * examines many also gets a row. */
#ifndef CORACLE_READS_SHAPES_H
#define CORACLE_READS_SHAPES_H

#include "api/activity.h"
#include "api/exchange.h"
#include "query/scan.h"

/* Gives the request its shape before it has a scan, since it may wait or be refused first. */
void shape_name_list(const struct exchange *, const struct selection *);
/* Reports what the scan has done since the last call. Call it after each step, since a job may be cancelled.
 */
void shape_count_scan(const struct exchange *, struct scan *);
/* Counts a use of an index that no scan reports. */
void shape_count_index_use(const struct exchange *, struct slice collection, struct slice name);
/* Returns how many scans have used the index since this node started. */
uint64_t shape_index_uses(struct api *, const struct store_index *);
uint64_t shape_search_uses(struct api *, struct slice collection);

#endif
