/* The keys of field indexes.
 *
 * A key has one part per field: the value, encoded as in filter/order.h. The key ends after the first part
 * that does not identify its value exactly (value_key_is_exact()). So keys, compared as bytes, either sort as
 * their values do or tie. Documents with the same inexact key may differ, and must still be filtered and
 * sorted. A range between exact keys holds exactly the documents with such values, so ranks can count them.
 *
 * A write scans only the start of a huge document. If the scan stops before an indexed field, the whole key
 * is the single part KEY_UNKNOWN. Such entries sort first in all trees, and are candidates for any value. */
#ifndef CORACLE_INDEX_FIELD_KEY_H
#define CORACLE_INDEX_FIELD_KEY_H

#include "filter/order.h"

enum {
  INDEX_FIELDS_MAX = 4,
  FIELD_KEY_BYTES_MAX = INDEX_FIELDS_MAX * (2 * VALUE_KEY_BYTES_MAX + 1),
};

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
/* Returns true if the last part of a key, which has at least one, identifies its value exactly. */
bool field_key_is_exact(struct slice key);
/* Returns true for the ranks whose keys tell all that a sum needs: a number, null, or no value. */
static inline bool key_rank_is_summable(uint8_t rank) {
  return rank == KEY_NUMBER || rank == KEY_NULL || rank == KEY_MISSING;
}
/* Sets of parts, with a bit for each. */
struct part_types {
  unsigned unsummable; /* those that are not summable, or that a key lacks */
  unsigned containers; /* those with an array or an object */
};
/* Adds the form and the layout of each string in a whole key to the sets of its part (filter/instants.h).
 * Adds its parts to `types` too. */
void field_key_note_types(struct slice key, bool is_caseless, uint32_t forms[INDEX_FIELDS_MAX],
                          uint32_t layouts[INDEX_FIELDS_MAX], struct part_types *types);
/* Moves the first part of *rest into *part. Returns false if no part is left. */
bool field_key_take_part(struct slice *rest, struct value_key *part);

#endif
