/* Finds out whether a schema of any kind allows null at a path. */
#ifndef CORACLE_SCHEMA_NULLABLE_H
#define CORACLE_SCHEMA_NULLABLE_H

#include "schema/schema.h"
#include "json/paths.h"

/* Returns false if `type`, `const` or `enum` rule null out in every alternative. It does not judge `if`,
 * `not` or patterns. The schema has compiled as valid. The work is bounded, and is added to *units, which
 * starts at 0. */
bool schema_allows_null(const struct schema *, struct json_path, size_t *units);

#endif
