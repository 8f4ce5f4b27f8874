/* The endpoints that declare, remove and show declarations, grouped by source file. */
#ifndef CORACLE_DECLARATIONS_DECLARATION_ENDPOINTS_H
#define CORACLE_DECLARATIONS_DECLARATION_ENDPOINTS_H

#include "api/call.h"
#include "api/job.h"

/* Secondary indexes: indexes.c */
endpoint index_put, index_get, index_delete, indexes_get;
extern const struct parameter index_parameters[];
bool index_path_validate(struct exchange *);

/* Schemas: schemas.c */
endpoint schema_put, schema_get, schema_delete, schemas_get;
extern const struct parameter schema_parameters[];
bool schema_change_validate(struct exchange *);

/* Search declarations: search.c */
endpoint search_put, search_get, search_delete, searches_get;
bool search_change_validate(struct exchange *);

/* References: references.c */
endpoint reference_put, reference_get, reference_delete, references_get;
extern const struct parameter reference_parameters[];
bool reference_validate(struct exchange *);

#endif
