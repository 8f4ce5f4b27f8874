/* Gives an index or a search the names that a table has for its fields, for declarations, restores and
 * `coracle declarations`. The schema has compiled. The result is FIELD_REMOVED if any field is removed, and
 * *old is then such a field. */
#ifndef CORACLE_TABLES_NAMES_H
#define CORACLE_TABLES_NAMES_H

#include "schema/migration.h"

/* Replaces *out with the new name of a valid index. It is empty if no index can have those fields. */
enum field_fate migrate_index_name(const struct schema *, struct slice name, struct bytes *out,
                                   struct old_name *old);
/* Replaces *out with a valid declaration of a search, without its removed fields. It is empty if that leaves
 * no valid one. */
enum field_fate migrate_search_text(const struct schema *, struct slice text, struct bytes *out,
                                    struct old_name *old);

#endif
