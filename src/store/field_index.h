/* Indexes on fields, as lists read them through a view.
 *
 * An index has one to four fields, and two trees of entries. An entry is a key and a document. Entries lie in
 * the order of (key, id), and are addressed by their rank in that order, from 0 on.
 *
 * A key has a part for each field, made from the value's key of json/order.h. It ends early, behind the first
 * part that is not exact (value_key_is_exact()). So keys compare byte by byte as the values do, field after
 * field, or are equal. Documents with the same inexact key may differ, and have still to be judged and
 * sorted. A range between exact keys holds exactly the documents with values in that range, so ranks count
 * them.
 *
 * A write does not search all of a huge document. If it does not reach a field, the document's whole key is
 * one part of KEY_UNKNOWN. These entries come first in both trees, and are candidates for every value. */
#ifndef CORACLE_STORE_FIELD_INDEX_H
#define CORACLE_STORE_FIELD_INDEX_H

#include "store/view.h"
#include "json/order.h"

enum {
  INDEX_ELEMENTS_MAX = 32, /* of one array */
  FIELD_KEY_BYTES_MAX = INDEX_FIELDS_MAX * (2 * VALUE_KEY_BYTES_MAX + 1),
};

/* ---- Keys (field_key.c) ---- */

/* A key, or its first parts. field_key_clear() prepares it. */
struct field_key {
  uint16_t n;
  bool is_exact; /* all parts are */
  uint8_t bytes[FIELD_KEY_BYTES_MAX];
};

static inline void field_key_clear(struct field_key *key) {
  key->n = 0;
  key->is_exact = true;
}
static inline struct slice field_key_slice(const struct field_key *key) {
  return (struct slice){(const char *)key->bytes, key->n};
}
/* Appends a part, which may also be an end of a struct key_range. Does nothing if the key is inexact already.
 * No part is the beginning of another one. */
void field_key_append(struct field_key *, const struct value_key *);
/* Returns the length of the first `parts` parts of a key, or of all if it has fewer. */
size_t field_key_prefix_bytes(struct slice key, size_t parts);
/* Takes the first part off a key. False: there is none. */
bool field_key_next(struct slice *rest, struct value_key *part);

/* ---- Trees (field_tree.c) ---- */

struct field_tree;

uint64_t field_tree_entries(const struct field_tree *); /* their number */
/* The entries whose keys begin with `prefix` have the ranks from field_tree_begin() to before
 * field_tree_end(). If there are none, both give the rank that such an entry would have. */
uint64_t field_tree_begin(const struct field_tree *, struct slice prefix);
uint64_t field_tree_end(const struct field_tree *, struct slice prefix);
/* Returns the number of entries at or before (key, id). The key is a whole one. */
uint64_t field_tree_rank(const struct field_tree *, struct slice key, struct slice id);
/* Returns the number of entries with KEY_UNKNOWN, which have the first ranks. */
uint64_t field_tree_unknown(const struct field_tree *);

/* Reads entries by rank, in any order. It remembers a leaf, so neighbours in either direction take no search.
 * All zero but for `tree` at first. It needs no closing. */
struct field_cursor {
  const struct field_tree *tree;
  struct field_leaf *leaf;
  uint64_t first;                              /* rank of the leaf's first entry */
  size_t n;                                    /* entries in the leaf */
  const struct store_record *const *documents; /* of these entries; for prefetching */
};
/* The rank must exist. The document is borrowed while the view lives. */
const struct store_record *field_cursor_document(struct field_cursor *, uint64_t rank);
void field_cursor_key(struct field_cursor *, uint64_t rank, struct field_key *);

/* ---- Indexes (field_index.c) ---- */

/* Gives the fields of a valid index name, as parts of it, and returns their number. A list of two to
 * INDEX_FIELDS_MAX different fields with commas between them names a compound index. "*" names the index of
 * words, which has no fields. Any other name is that of one field. */
size_t index_name_fields(struct slice name, struct slice fields[INDEX_FIELDS_MAX]);

/* An index that is ready. Everything is borrowed while the view lives. */
struct field_index {
  struct slice name; /* as declared, such as "status,created" */
  const struct json_path *fields;
  size_t fields_n;
  /* One entry for each document of the collection. An array has KEY_CONTAINER, no value KEY_MISSING. */
  const struct field_tree *values;
  /* For `contains` on the first field. A document with an array there has one entry for each different key of
   * its elements, other than arrays and objects. The element is the first part of the key, and the other
   * fields follow as in `values`. An array of more than INDEX_ELEMENTS_MAX elements has one entry of
   * KEY_UNKNOWN instead, and so has each document that has it in `values`.
   *
   * `contains` also finds parts of strings. Documents with a string are not here: `values` has them. */
  const struct field_tree *elements;
};

/* Gives the collection's indexes on fields that are ready, in the order of their names. Returns their number.
 */
size_t store_view_field_indexes(const struct store_view *, struct slice collection,
                                struct field_index indexes[STORE_INDEXES_OF_ONE_MAX]);

#endif
