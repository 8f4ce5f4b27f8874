/* Applies `fields` to the joins beside it. A path such as author.name becomes the field `name` of the join
 * `author`. A join of documents that has neither such paths, nor its own `fields`, nor its bare name in the
 * list is refused, since it would return what nobody has asked for.
 *
 * With `names_columns`, the root's fields are the columns of CSV. They choose among the values of a row, and
 * do not limit its joins. */
#ifndef CORACLE_RELATION_JOIN_FIELDS_H
#define CORACLE_RELATION_JOIN_FIELDS_H

#include "relation/parts.h"

/* Call this before derived_read(), which needs the fields of each join. */
bool join_fields_pass_down(struct relations *, bool names_columns, struct bytes *fault);
/* Call this after derived_read(), since the error suggests the fields that the read uses. */
bool join_fields_require(const struct relations *, bool names_columns, struct bytes *fault);

#endif
