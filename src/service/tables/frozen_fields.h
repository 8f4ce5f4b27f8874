/* While an unfinished table renames a field, the field's values are *frozen*: writes may move them to the new
 * name, but not change them. That has two reasons.
 *
 * - A client with the new model reads an unmoved document as lacking the field, and would store its default.
 * - A unique index on one name does not see the values under the other. They were unique before, and stay so
 *   since no new one comes. So the other fields of such an index are frozen too.
 *
 * Each function takes the collection's newest schema, compiled. One that refuses a write sets *error. */
#ifndef CORACLE_TABLES_FROZEN_FIELDS_H
#define CORACLE_TABLES_FROZEN_FIELDS_H

#include "api/exchange.h"
#include "schema/extensions.h"

bool has_frozen_fields(const struct exchange *, struct slice collection, const struct schema *);
bool frozen_fields_allow_replacement(const struct exchange *, struct slice collection, const struct schema *,
                                     struct error *);
/* `before` is the patch's base with the new names. */
bool frozen_fields_allow_patch(const struct exchange *, struct slice collection, const struct schema *,
                               struct slice before, struct slice after, struct error *);
/* A new document may get the default of a renamed field, unless a unique index or a reference has the field.
 */
bool frozen_fields_allow_creation(const struct exchange *, struct slice collection, const struct schema *,
                                  struct slice sent, struct slice completed, struct error *);
/* A restore brings stored values, so only a unique index stands in its way. */
bool frozen_fields_allow_restore(const struct exchange *, struct slice collection, const struct schema *,
                                 struct slice completed, struct error *);

#endif
