/* The entries that a document has in an index on fields, as field_index.h describes them. */
#ifndef CORACLE_STORE_FIELD_ENTRIES_H
#define CORACLE_STORE_FIELD_ENTRIES_H

#include "store/field_tree.h"
#include "json/paths.h"

/* All zero: none. */
struct field_entries {
  struct field_tree values, elements;
};

/* The values that one walk has found in a document. */
struct field_values {
  const struct store_record *record;  /* NULL: there is no document */
  struct slice found[JSON_PATHS_MAX]; /* by path; .at is NULL: the document has no such field */
  uint64_t unknown;                   /* bits: the paths that the walk did not reach */
};

/* The fields of one index among the paths of the walk. */
struct field_span {
  size_t first, n;
};

/* `record` may be NULL. Returns the work, in operations on the store. */
size_t field_values_find(struct field_values *, const struct json_paths *, const struct store_record *record);
/* Replaces the entries of one document with those of another, which has the same id. Returns the work. */
size_t field_entries_change(struct field_entries *, struct field_span, const struct field_values *before,
                            const struct field_values *after);
/* Estimates the memory of the entries of a document, as if it shared no key with others. */
uint64_t field_entries_estimate(struct field_span, const struct field_values *);

#endif
