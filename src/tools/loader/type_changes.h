/* Finds the stored values whose type an import with --by changes. The look-up by key shows each row beside
 * its document, so this needs no request of its own. */
#ifndef CORACLE_LOADER_TYPE_CHANGES_H
#define CORACLE_LOADER_TYPE_CHANGES_H

#include "base/array.h"
#include "csv/csv.h"

struct watched_field {
  const struct csv_column *column; /* not owned; it fills the field */
  struct bytes name;               /* owned; decoded */
  struct slice written;            /* the current row's value; may be empty */

  enum json_type stored_type; /* of the first value that a row has met; JSON_NULL until then */
  bool has_several_types;     /* a later one had another */

  uint64_t line;              /* of the first row that changes a type; 0: none does */
  struct bytes before, after; /* owned; the values of that change */
};

/* All zero: no field is watched. */
struct type_changes {
  ARRAY_OF(struct watched_field) fields; /* sorted by name from the first row on */
  bool is_sorted;
  struct bytes name; /* owned; scratch buffer */
};

void type_changes_watch(struct type_changes *, const struct csv_column *);
/* Compares a row with its stored document. Both are objects. A null has no type that could change. */
void type_changes_check_row(struct type_changes *, uint64_t line, struct slice row, struct slice stored);
void type_changes_close(struct type_changes *);

/* Returns the JSON type, with JSON_TRUE for both booleans. */
static inline enum json_type type_of_value(struct slice value) {
  return json_type(value) == JSON_FALSE ? JSON_TRUE : json_type(value);
}

#endif
