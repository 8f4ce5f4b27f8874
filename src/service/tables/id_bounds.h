/* A path names a document with "7" and with 7. Where a strict schema allows only integer ids, a range does
 * too, so that {"id": {"gt": "7"}} continues after an id that came from a URL. */
#ifndef CORACLE_TABLES_ID_BOUNDS_H
#define CORACLE_TABLES_ID_BOUNDS_H

#include "filter/query.h"
#include "schema/schema.h"

bool schema_has_integer_ids(const struct schema *, size_t *budget);
/* Returns true if a condition on the id is a comparison with a string such as "7". */
bool id_bound_is_quoted_integer(const struct condition *);
/* Makes that string a number. The caller then calls condition_refresh(). */
void id_bound_convert(struct condition *);
/* Takes that back. */
void id_bound_restore(struct condition *);

#endif
