#include "query/array_paths.h"

#include "json/values.h"

uint64_t store_find_missing_stars(const struct store *store, struct slice collection,
                                  const struct json_path *path, size_t *budget) {
  struct json_values values = {0};
  struct slice after = {0};
  uint64_t stars = 0;
  if (!json_path_may_enter_arrays(path)) return 0;
  for (size_t i = 0; i < ARRAY_PATHS_DOCUMENTS_MAX && stars == 0 && *budget > 0; i++) {
    const struct store_record *document = store_after(store, collection, after);
    if (document == NULL) break;
    after = store_record_id(document);
    budget_spend(budget, ARRAY_PATHS_DOCUMENT_UNITS);
    json_values_begin_in_arrays(&values, *path, store_record_body(document), false);
    if (json_values_next(&values, budget) == JSON_VALUES_NEXT) stars = json_values_used_stars(&values);
  }
  json_values_close(&values);
  return stars;
}
