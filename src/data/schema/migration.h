/* Applies a table's removed and renamed fields (extensions.h) to a stored version of a document, and to the
 * paths that indexes, searches and references name.
 *
 * A renamed field keeps its place, and all other bytes stay as they are. If a document has a field under
 * several of its names, the values must be equal, and the first one stays. */
#ifndef CORACLE_SCHEMA_MIGRATION_H
#define CORACLE_SCHEMA_MIGRATION_H

#include "base/array.h"
#include "schema/changed_paths.h"
#include "schema/extensions.h"

struct renamed_value {
  struct slice new_name, quoted_name, value;
};

/* All zero before the first use. */
struct migration {
  const struct schema *schema;
  uint64_t *counts;              /* of the values, by the number of their old name; may be NULL; not owned */
  struct changed_paths *changes; /* may be NULL; not owned */
  bool moves_only_timestamps;    /* may be set before the first step; all other old names stay */
  struct slice document;
  struct json_cursor fields;
  const char *copied;   /* The result has all that it needs of the document up to here. */
  const char *last_end; /* of the last field; NULL until a field has stayed */
  struct bytes name;    /* of the current field; owned */
  ARRAY_OF(struct renamed_value) seen;

  struct bytes text; /* the result; empty if the document stays as it is; owned */
  uint32_t removed_n, moved_n;
  struct {
    struct slice new_name, quoted_names[2];
  } conflict; /* after SCHEMA_INVALID */
};

/* The schema has compiled. The document has passed json_check(), is trimmed, and stays until the last step.
 */
void migration_begin(struct migration *, const struct schema *, struct slice document, uint64_t *counts,
                     struct changed_paths *);
/* Any budget but 0 makes progress. A document with different values for one field is invalid. */
enum schema_result migration_step(struct migration *, size_t *budget);
void migration_close(struct migration *);

/* Adds the old name, and the new one if there is one. */
void migration_add_paths(struct old_name, struct changed_paths *);

enum field_fate { FIELD_STAYS, FIELD_RENAMED, FIELD_REMOVED };

/* Appends a path, with dots or as a JSON pointer, as it is named in this table. Sets *old unless it stays. */
enum field_fate migration_append_path(const struct schema *, struct slice path, struct bytes *out,
                                      struct old_name *old);

#endif
