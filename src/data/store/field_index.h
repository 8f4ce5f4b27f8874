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
/* Returns true for a name such as "a,a" or "a,b,c,d,e", which counts as a single field with commas. */
bool index_name_is_invalid_list(struct slice name);

/* Returns true if store_build_indexes_step() can do anything now. Builds wait for a staged
 * transaction, and a follower that lacks memory may stop in the middle of one. */
bool store_has_index_work(const struct store *);
/* Returns how many indexes are being built, or are about to be. One that waits for memory is not. */
size_t store_count_index_builds(const struct store *);
/* Like store_index_fits_in_memory(), for an index with the caseless order. It may exist already without that.
 */
bool store_caseless_order_fits_in_memory(const struct store *, struct slice collection, struct slice member,
                                         uint64_t *bytes);

/* A completely built index. Its pointers stay valid as long as the store view does. */
struct field_index {
  struct slice name; /* as declared, such as "status,created" */
  const struct json_path *fields;
  size_t fields_n;
  /* One entry per document. An array is encoded as KEY_CONTAINER, and a missing field as KEY_MISSING. A * is
   * a name here, as in `sort`. */
  const struct field_tree *values;
  /* One entry per distinct encoded element of field_of_elements(). The elements are the values that its path
   * with * leads to, or for another path those in its array. The other parts of a key are as in `values`.
   *
   * A document has a single KEY_UNKNOWN entry instead if it has more than INDEX_ELEMENTS_MAX elements, if it
   * has a field named * in place of an array's elements, or if its key in `values` is KEY_UNKNOWN. */
  const struct field_tree *elements;
  /* Like `elements`, for up to SHORT_ARRAY_ELEMENTS_MAX elements of the first field. It is empty unless
   * `elements` is for a later field, as in tags,lines.*.sku. */
  const struct field_tree *first_elements;
  /* Like `values`, with caseless keys in all parts. NULL unless it is declared and built. */
  const struct field_tree *caseless;
};

/* Fills `indexes` with the collection's completely built field indexes, sorted by name. Returns how many. */
size_t store_view_field_indexes(const struct store_view *, struct slice collection,
                                struct field_index indexes[STORE_INDEXES_OF_ONE_MAX]);
/* Returns the collection's word index, or NULL if none is completely built. It lives as long as the view. */
const struct word_index *store_view_word_index(const struct store_view *, struct slice collection);
/* Returns true if all ids of the collection are known to be strings, so that they sort by their bytes. */
bool store_view_has_text_ids(const struct store_view *, struct slice collection);

#endif
