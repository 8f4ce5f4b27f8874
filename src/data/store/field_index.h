/* The indexes of a collection, as queries read them through a store view. */
#ifndef CORACLE_STORE_FIELD_INDEX_H
#define CORACLE_STORE_FIELD_INDEX_H

#include "index/field_entries.h"
#include "index/word_index.h"
#include "store/view.h"

/* Splits a valid index name into its fields, which point into `name`, and returns their number. Two to
 * INDEX_FIELDS_MAX distinct, comma-separated fields name a compound index. "*" names the word index, which
 * has no fields. Any other name is a single field. */
size_t index_name_fields(struct slice name, struct slice fields[INDEX_FIELDS_MAX]);

/* Returns how many indexes are being built, or are about to be. One that waits for memory is not. */
size_t store_count_index_builds(const struct store *);

/* A completely built index. Its pointers stay valid as long as the store view does. */
struct field_index {
  struct slice name; /* as declared, such as "status,created" */
  const struct json_path *fields;
  size_t fields_n;
  /* One entry per document. An array is encoded as KEY_CONTAINER, and a missing field as KEY_MISSING. */
  const struct field_tree *values;
  /* Serves `contains` on the first field. If that field is an array, the document has one entry per distinct
   * encoded element, except nested arrays and objects. The element is the key's first part; the other fields
   * follow as in `values`. A document has a single KEY_UNKNOWN entry instead if its array has more than
   * INDEX_ELEMENTS_MAX elements, or if its key in `values` is KEY_UNKNOWN. `contains` also matches
   * substrings, but documents whose field is a string are only in `values`. */
  const struct field_tree *elements;
};

/* Fills `indexes` with the collection's completely built field indexes, sorted by name. Returns how many. */
size_t store_view_field_indexes(const struct store_view *, struct slice collection,
                                struct field_index indexes[STORE_INDEXES_OF_ONE_MAX]);
/* Returns the collection's word index, or NULL if none is completely built. It lives as long as the view. */
const struct word_index *store_view_word_index(const struct store_view *, struct slice collection);

#endif
