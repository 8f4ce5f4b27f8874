/* The advice for a table that its stored documents violate, for the node and the commands. */
#ifndef CORACLE_SCHEMA_CHANGE_ADVICE_H
#define CORACLE_SCHEMA_CHANGE_ADVICE_H

#include "base/bytes.h"

/* The broken rule tells how the table has changed. The result is empty, or ends the advice to correct the
 * documents with a full stop, and adds a sentence without one. */
static inline const char *table_change_advice(struct slice rule) {
  if (slice_is(rule, "required")) return ". A new field needs a default, or must be nullable or optional";
  if (slice_is(rule, "additionalProperties"))
    return ". To remove a top-level field with its values, list it in \"x-removed\"; to rename it, give the "
           "new field \"x-renamed-from\"";
  if (slice_is(rule, "type") || slice_is(rule, "enum") || slice_is(rule, "const"))
    return ". To change a field's type or values, first declare it with both the old and the new ones, and "
           "then update the documents";
  return "";
}

#endif
