/* The steps of declaring a schema that PUT and a restore share. */
#ifndef CORACLE_DECLARATIONS_SCHEMAS_H
#define CORACLE_DECLARATIONS_SCHEMAS_H

#include "api/job.h"
#include "schema/schema.h"

enum { SCHEMAS_MAX = 1024 }; /* in a cluster */

/* Like schema_compile(). SCHEMA_INVALID sets *error. */
enum schema_result schema_declaration_compile(struct schema *, size_t *budget, struct error *);
/* Returns true if the store has this very text as the collection's schema, and no change is under way. */
bool schema_is_declared(const struct exchange *, struct slice collection, struct slice text);
/* Proposes a schema that has compiled, and reads no document. The job's result is STORE_CREATED or
 * STORE_REPLACED. The caller has checked the client's rights. A serial table continues after `greatest_id`.
 */
bool schema_declaration_propose(struct exchange *, struct job *, struct slice collection, struct slice text,
                                uint64_t greatest_id, struct error *);

#endif
