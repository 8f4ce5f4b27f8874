/* One row of an export, with its joins and computed fields. */
#ifndef CORACLE_TRANSFER_JOINED_ROW_H
#define CORACLE_TRANSFER_JOINED_ROW_H

#include "relation/run.h"

/* Appends the row as JSON, within the limits of one document of a page. Returns false if the budget ran out,
 * or if it has set *error, which lives as long as the run. */
bool joined_row_write(struct relations *, struct joined_row, struct bytes *out, const char **error,
                      size_t *budget);

/* This byte separates the steps of a path in a flat name. Unlike a dot, no name of a field can have it. */
#define FLAT_NAME_SEPARATOR "\xff"

/* Turns such a row into an object with a field for each column of CSV. {"id":1,"product":{"name":"oar"}}
 * becomes {"id":1,"product|name":"oar"}, with that separator for |. A null parent has no fields. */
struct flattener {
  struct flattened_object {
    const struct part *part;
    struct json_cursor fields;
    size_t prefix_bytes;
  } objects[1 + RELATION_LEVELS_MAX];
  size_t depth;
  struct bytes prefix; /* the names of the open joins, as the beginning of a JSON string; owned */
};

/* The flattener is all zero before its first use. */
void flattener_begin(struct flattener *, const struct relations *, struct slice row, struct bytes *out);
/* Returns false if the budget ran out. */
bool flattener_step(struct flattener *, struct bytes *out, size_t *budget);
void flattener_close(struct flattener *);

/* Appends a flat object with the columns that the part gives even if no row has a parent: its total or array,
 * or else its `fields`, or the properties of its table. All values are null. */
void flat_columns_append(const struct part *, const struct store *, struct bytes *out, size_t *budget);

#endif
