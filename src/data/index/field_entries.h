/* Computes and updates a document's entries in a field index. store/field_index.h describes the entries. */
#ifndef CORACLE_INDEX_FIELD_ENTRIES_H
#define CORACLE_INDEX_FIELD_ENTRIES_H

#include "index/field_sorter.h"
#include "json/paths.h"

enum { INDEX_ELEMENTS_MAX = 32 }; /* most elements of one array that are indexed individually */

/* The two trees of a field index. An all-zero struct is empty. */
struct field_entries {
  struct field_tree values, elements;
};

/* The entries for these two trees, while an index is built. */
struct field_sorters {
  struct field_sorter *values, *elements;
};

/* The values that one scan of a document found for a list of paths. */
struct field_values {
  const struct store_record *record;  /* NULL if there is no document */
  struct slice found[JSON_PATHS_MAX]; /* one value per path; .at is NULL if the field is missing */
  uint64_t unknown;                   /* bit mask of the paths that were unresolved when the scan stopped */
};

/* The range of the scanned paths that are the fields of one index. */
struct field_span {
  size_t first, n;
};

/* Finds the paths' values in `record`, which may be NULL. Returns the cost, counted in store operations. */
size_t field_values_find(struct field_values *, const struct json_paths *, const struct store_record *record);
/* Adds the changes to `batch` that replace a document's entries with those of its new version. Returns the
 * cost in store operations. */
size_t field_entries_update(struct field_entries *, struct field_span, const struct field_values *before,
                            const struct field_values *after, struct field_batch *batch);
/* Adds a document's entries to sorters that have room for them. Returns the cost in units. */
size_t field_entries_collect(const struct field_sorters *, struct field_span, const struct field_values *);
/* Estimates the bytes that a document's entries take, assuming that no other entry shares their keys. */
uint64_t field_entries_estimate_bytes(struct field_span, const struct field_values *);

#endif
