/* Most schemas judge each top-level field by itself. A valid document then stays valid when a field gets
 * another valid value, or when the schema gains a field. So a bulk change need not check each document.
 *
 * These functions take schemas that have compiled. They may answer false where a closer look would not. */
#ifndef CORACLE_SCHEMA_INDEPENDENT_FIELDS_H
#define CORACLE_SCHEMA_INDEPENDENT_FIELDS_H

#include "schema/schema.h"

/* Returns true if no rule looks at the values of two top-level fields, or counts the fields. */
bool schema_has_independent_fields(const struct schema *);
/* Appends an object of the top-level fields that `after` has added, or has given other bytes. Such a schema
 * needs to check only that excerpt (struct completion) if `before` is valid and complete. Returns false if a
 * field was removed or moved, or if the excerpt would exceed the limit. Both are valid, trimmed objects. */
bool excerpt_of_changes(struct slice before, struct slice after, size_t bytes_max, struct bytes *out);
/* Returns true if both are such tables, and `wider` only adds top-level fields that `old` forbids. It then
 * treats all valid and complete documents of `old` alike: it refuses each, or appends the same text. */
bool schema_only_adds_fields(const struct schema *old, const struct schema *wider, size_t *budget);

#endif
