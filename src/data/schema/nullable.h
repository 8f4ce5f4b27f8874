/* Finds out whether a schema of any kind allows null at a path. */
#ifndef CORACLE_SCHEMA_NULLABLE_H
#define CORACLE_SCHEMA_NULLABLE_H

#include "schema/schema.h"
#include "json/paths.h"

/* Returns false if `type`, `const` or `enum` rule null out in every alternative. It does not judge `if`,
 * `not` or patterns. The schema has compiled as valid. The work is bounded, and is added to *units, which
 * starts at 0. */
bool schema_allows_null(const struct schema *, struct json_path, size_t *units);
/* Returns true if a valid document may become invalid when its value at the path becomes null: a rule that
 * can apply there refuses null, or a `not` or `if` tests the field. So does a schema that is too large to
 * search. The arguments are as above. */
bool schema_may_refuse_null(const struct schema *, struct json_path, size_t *units);

#endif
