/* Binds a patch to the newest strict schema of its collection, before it is applied.
 *
 * Operations compare values as they are written. So their values are completed as a document would be, and a
 * time that cannot be converted is refused. So is a removal from an unknown field, since the result would not
 * show that mistake.
 *
 * A table also completes the document first, starts each new object with its defaults, and stores a merge
 * patch's null in a nullable field. The clients may send that null as an `add` and a `remove`.
 *
 * Merge patches and "parents":true get the same new object (json_patch_rules), so both forms in which the
 * clients send a patch give the same document. Outside tables, if a patch can move a value to a place of
 * another type, the values that it adds stay as they are until the result is completed. */
#ifndef CORACLE_TABLES_PATCH_BINDING_H
#define CORACLE_TABLES_PATCH_BINDING_H

#include "tables/conformance.h"
#include "json/patch.h"

/* These are values within the patch. A field that is missing or malformed is empty. */
struct patch_operation {
  struct slice text, op, path, from, value;
};

/* Set the first five fields, and zero the others. Both texts are validated and trimmed, and stay in place.
 */
struct patch_binding {
  enum json_patch_kind kind;
  struct slice document, patch; /* Binding may replace them with texts that it owns. */
  bool is_complete;             /* a table need not complete the document */
  bool is_known_to_fit;         /* an earlier binding to this schema has left the patch as it is */

  enum { PATCH_LOADS_SCHEMA, PATCH_COMPLETES_DOCUMENT, PATCH_IS_READ, PATCH_IS_BOUND } stage;
  struct held_schema held;
  struct schema_validator *validator; /* owned, or NULL */
  bool is_validating;
  struct completed_document completed;

  struct json_cursor operations; /* those that are not begun yet */
  size_t begun_n;
  struct patch_operation current;
  bool keeps_added_values;
  struct bytes rewritten; /* the new patch so far; empty without a change; owned */
  size_t copied_bytes;    /* of the old patch */
};

/* Continues to bind. Other mistakes in the patch are left to json/patch.h. SCHEMA_INVALID sets *error. */
enum schema_result patch_binding_step(struct patch_binding *, const struct exchange *,
                                      struct slice collection, size_t *budget, struct error *);
/* After SCHEMA_VALID. Returns the patch in progress, which the caller frees before it closes the binding. */
struct json_patch *patch_binding_start(const struct patch_binding *, const struct api *);
void patch_binding_close(struct patch_binding *);

#endif
