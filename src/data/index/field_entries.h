/* Computes and updates a document's entries in a field index. store/field_index.h describes the entries.
 *
 * A log entry is applied in one turn, and may write hundreds of documents with long arrays. So the entries
 * for a long array can be *deferred*: the document then has the single entry KEY_DEFERRED in the tree of
 * elements, which makes it a candidate for every value. The store adds the real entries in later turns. It
 * also defers them ahead of a log entry that would have to remove many of them. If the entry changes only a
 * few, the store finds those ahead of it instead. An index that lacks memory leaves all long arrays deferred.
 */
#ifndef CORACLE_INDEX_FIELD_ENTRIES_H
#define CORACLE_INDEX_FIELD_ENTRIES_H

#include "index/field_sorter.h"
#include "json/paths.h"

enum {
  INDEX_ELEMENTS_MAX = 1024,     /* most elements of one document that are indexed individually */
  SHORT_ARRAY_ELEMENTS_MAX = 32, /* an array is long if it has more elements, ... */
  SHORT_ARRAY_BYTES_MAX = 4096,  /* ... or more bytes */
};

enum index_tree { TREE_VALUES, TREE_ELEMENTS, TREE_CASELESS, TREE_FIRST_ELEMENTS, INDEX_TREES };
/* Sets of trees have a bit for each. */
enum {
  TREES_ELEMENTS = 1 << TREE_ELEMENTS,
  TREES_CASELESS = 1 << TREE_CASELESS,
};

/* The trees of a field index. An all-zero struct is empty. */
struct field_entries {
  struct field_tree trees[INDEX_TREES];
  struct number_table *numbers; /* a reference, or NULL; all field indexes of a collection have the same */
  uint64_t long_n;              /* documents with a long array that is not deferred */
  uint64_t long_entries;        /* of those arrays */
  uint64_t deferred_n;          /* documents whose elements are deferred */
  unsigned kept_trees;          /* the set of trees that stay complete while another one is built */
  bool defers_all;              /* updates and builds defer every long array */
};

/* The values that one scan of a document found for a list of paths. */
struct field_values {
  const struct store_record *record;  /* NULL if there is no document, or it has no record yet */
  bool exists;                        /* there is a document */
  struct slice found[JSON_PATHS_MAX]; /* one value per path; .at is NULL if the field is missing */
  uint64_t unknown; /* bits: the paths that the scan did not reach, or whose names met an array */
};

/* The range of the scanned paths that are the fields of one index. */
struct field_span {
  size_t first, n;
  const struct json_path *paths;       /* the n whole paths; the scanned ones end before their first * */
  unsigned trees;                      /* the set of trees to work on */
  const struct bytes *element_changes; /* NULL, or what field_entries_compare() has found for this write */
};

/* Returns the steps of a field from its first * on, if any. */
static inline struct json_path field_wildcard_steps(struct json_path field) {
  return json_path_split(&field);
}
/* Returns the position of the field whose elements an index has: the first with a *, or else the first. */
size_t field_of_elements(const struct json_path *fields, size_t n);

/* Finds the paths' values in `record`, which may be NULL. Returns the cost, counted in store operations. */
size_t field_values_find(struct field_values *, const struct json_paths *, const struct store_record *record);
/* The same for the text of a document. text.at is NULL if there is none. */
size_t field_values_find_in(struct field_values *, const struct json_paths *, struct slice text);
/* Returns true if both documents are known to have the same keys. False may also mean "unknown". */
bool field_values_are_same(const struct field_values *, const struct field_values *, struct field_span);
/* Returns true if two documents are known to have the same values at all paths. It finds none of them, and is
 * several times as fast as two scans. */
bool field_values_are_untouched(const struct json_paths *, struct slice before, struct slice after);
/* Finds the changes that a write makes to the entries of a long array, and adds the cost to *work. Returns
 * false, and leaves *changes empty, if they are many, or if either version has no long array. */
bool field_entries_compare(struct bytes *changes, struct field_span, const struct field_values *before,
                           const struct field_values *after, size_t *work);
/* Adds the changes to `batch` that turn a document's entries into those of its new version, which has the
 * same number. With `defers`, a changed long array is deferred. If both versions are the same record, its
 * long array is deferred or added, as `defers` says. Returns the cost in store operations. */
size_t field_entries_update(struct field_entries *, struct field_span, const struct field_values *before,
                            const struct field_values *after, struct field_batch *batch, bool defers);
/* Returns a document whose elements are deferred. There must be one. */
const struct store_record *field_entries_first_deferred(const struct field_entries *);
/* Adds a document's entries to the trees' sorters, which have room for them. Returns the cost in units. */
size_t field_entries_collect(struct field_entries *, struct field_sorter *const sorters[INDEX_TREES],
                             struct field_span, const struct field_values *);
/* Estimates the bytes that a document's entries take, assuming that no other entry shares their keys. */
uint64_t field_entries_estimate_bytes(struct field_span, const struct field_values *);
/* Estimates the bytes that a new version adds, assuming that all documents get the same new values. */
uint64_t field_entries_growth_bytes(const struct field_entries *, struct field_span,
                                    const struct field_values *before, const struct field_values *after);

#endif
