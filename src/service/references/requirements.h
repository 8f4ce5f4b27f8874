/* A reference sets rules for schemas, indexes and parents. Its declaration checks these, and so does each
 * later change of a schema or an index. A function that returns false sets *error. */
#ifndef CORACLE_REFERENCES_REQUIREMENTS_H
#define CORACLE_REFERENCES_REQUIREMENTS_H

#include "api/exchange.h"
#include "schema/schema.h"
#include "store/references.h"

/* With on_delete=null, the field must allow null, since a delete validates nothing. The schema is compiled.
 * A declaration that is not new, but restored or repeated, fails only if no document can have null there. */
bool reference_allows_schema(const struct exchange *, const struct reference *, const struct schema *,
                             bool is_new, struct error *);
/* Likewise for all references of the collection. Call it in the step that proposes the schema. */
bool references_allow_schema(const struct exchange *, struct slice collection, const struct schema *,
                             bool is_new, struct error *);

/* Returns true if no index begins with the field. The id needs none. */
bool reference_lacks_index(const struct exchange *, const struct reference *);
bool references_allow_index_removal(const struct exchange *, struct slice collection, struct slice index,
                                    struct error *);

/* No parent may have a time to live, since expiry would not look for its children. */
bool reference_require_lasting_parents(const struct exchange *, const struct reference *, struct error *);
/* Checks that the cluster and the client's token have room for one more reference. */
bool reference_require_room(const struct exchange *, struct error *);

#endif
