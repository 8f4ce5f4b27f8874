/* Finds out where a path without a * leads through arrays, judging by the first documents of a collection. An
 * index or a search needs the * there. */
#ifndef CORACLE_QUERY_ARRAY_PATHS_H
#define CORACLE_QUERY_ARRAY_PATHS_H

#include "store/store.h"
#include "json/paths.h"

enum {
  ARRAY_PATHS_DOCUMENTS_MAX = 100,
  ARRAY_PATHS_DOCUMENT_UNITS = 128,
  ARRAY_PATHS_UNITS = 256 * 1024, /* a budget for all paths of a request, since this work cannot pause */
};

/* Returns a bit for each step before which a * finds a value, or 0. It gives up when the budget runs out. */
uint64_t store_find_missing_stars(const struct store *, struct slice collection, const struct json_path *,
                                  size_t *budget);

#endif
