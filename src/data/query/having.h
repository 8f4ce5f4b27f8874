/* Reads the parameter `having`: a filter in JSON on the columns of groups. query/group_order.h applies it.
 *
 * It names the columns as `sort` does, so a name is no path. In its query, path number i stands for column i.
 */
#ifndef CORACLE_QUERY_HAVING_H
#define CORACLE_QUERY_HAVING_H

#include "query/grouping.h"

/* Follows grouping_read(). json_check() has accepted the filter. Returns false if it is wrong, and appends a
 * sentence to `message`. */
bool having_read(struct grouping *, struct slice filter, const uint8_t seed[JSON_SEED_BYTES],
                 struct bytes *message);
/* Returns a total that the JSON filter on documents names as `having` would, or NULL. */
const struct group_column *having_find_misplaced(const struct grouping *, const struct query *of_documents);

#endif
