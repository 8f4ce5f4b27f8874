/* Field indexes, as queries read them through a store view (a read-only snapshot of the store).
 *
 * An index has one to four fields, and two trees of entries. An entry is a key and a document. Entries are
 * sorted by (key, id), and are addressed by their rank in that order, starting at 0.
 *
 * A key has one part per field: the value, encoded as in json/order.h. The key ends after the first part that
 * does not identify its value exactly (value_key_is_exact()). So keys, compared as bytes, either sort as
 * their values do or tie. Documents with the same inexact key may differ, and must still be filtered and
 * sorted. A range between exact keys holds exactly the documents with such values, so ranks can count them.
 *
 * A write scans only the start of a huge document. If the scan stops before an indexed field, the whole key
 * is the single part KEY_UNKNOWN. Such entries sort first in both trees, and are candidates for any value. */
#ifndef CORACLE_STORE_FIELD_INDEX_H
#define CORACLE_STORE_FIELD_INDEX_H

#include "store/view.h"
#include "json/order.h"

enum {
  INDEX_ELEMENTS_MAX = 32, /* most elements of one array that are indexed individually */
  FIELD_KEY_BYTES_MAX = INDEX_FIELDS_MAX * (2 * VALUE_KEY_BYTES_MAX + 1),
};

/* ---- Keys (field_key.c) ---- */

/* An index key, or its leading parts. Initialise it with field_key_clear(). */
struct field_key {
  uint16_t n;
  bool is_exact; /* every part identifies its value exactly */
  uint8_t bytes[FIELD_KEY_BYTES_MAX];
};

static inline void field_key_clear(struct field_key *key) {
  key->n = 0;
  key->is_exact = true;
}
static inline struct slice field_key_slice(const struct field_key *key) {
  return (struct slice){(const char *)key->bytes, key->n};
}
/* Appends a part: an encoded value, or a bound of a struct key_range. Does nothing if the key is already
 * inexact. Parts are stored so that none is a prefix of another. */
void field_key_append(struct field_key *, const struct value_key *);
/* Returns the length in bytes of a key's first `parts` parts, or of the whole key if it has fewer. */
size_t field_key_prefix_bytes(struct slice key, size_t parts);
/* Moves the first part of *rest into *part. Returns false if no part is left. */
bool field_key_take_part(struct slice *rest, struct value_key *part);

/* ---- Trees (field_tree.c) ---- */

struct field_tree;

uint64_t field_tree_entry_count(const struct field_tree *);
/* The entries whose keys begin with `prefix` have the ranks in [field_tree_prefix_begin(),
 * field_tree_prefix_end()). If there are none, both functions return the rank that such an entry would have.
 */
uint64_t field_tree_prefix_begin(const struct field_tree *, struct slice prefix);
uint64_t field_tree_prefix_end(const struct field_tree *, struct slice prefix);
/* Returns the number of entries at or before (key, id). `key` must be a complete key, not a prefix. */
uint64_t field_tree_rank(const struct field_tree *, struct slice key, struct slice id);
/* Returns the number of entries with the key KEY_UNKNOWN. They sort before all others. */
uint64_t field_tree_unknown_key_count(const struct field_tree *);

/* Reads entries by rank, in any order. It caches the last leaf, so reading nearby ranks needs no search. To
 * initialise it, set `tree` and zero the rest. It need not be closed. */
struct field_cursor {
  const struct field_tree *tree;
  struct field_leaf *leaf;
  uint64_t first;                              /* rank of the leaf's first entry */
  size_t n;                                    /* entries in the leaf */
  const struct store_record *const *documents; /* the documents of the leaf's entries, for prefetching */
};
/* `rank` must be below the number of entries. The document stays valid as long as the store view does. */
const struct store_record *field_cursor_document(struct field_cursor *, uint64_t rank);
void field_cursor_key(struct field_cursor *, uint64_t rank, struct field_key *);

/* ---- Indexes (field_index.c) ---- */

/* Splits a valid index name into its fields, which point into `name`, and returns their number. Two to
 * INDEX_FIELDS_MAX distinct, comma-separated fields name a compound index. "*" names the word index, which
 * has no fields. Any other name is a single field. */
size_t index_name_fields(struct slice name, struct slice fields[INDEX_FIELDS_MAX]);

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

#endif
