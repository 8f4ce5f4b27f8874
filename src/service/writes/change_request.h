/* Validates the request of a change by filter (filtered_writes.c). Every node checks the URL, in
 * filtered_write_validate(). Only the leader reads the body. */
#ifndef CORACLE_WRITES_CHANGE_REQUEST_H
#define CORACLE_WRITES_CHANGE_REQUEST_H

#include "api/call.h"
#include "api/parameters.h"
#include "filter/query.h"
#include "json/patch.h"

enum { CHANGE_LISTED_MAX = 1000 }; /* up to this limit, the response has the changed documents */

extern const struct parameter bulk_delete_parameters[], bulk_change_parameters[];

/* Reads the patch of a PATCH, and with ?filter=body the filter, or rejects the request. *patch points into
 * the body. `kind` and `is_plain` are as for patch_read_body(). */
bool change_read_body(struct exchange *, struct slice *patch, enum json_patch_kind *kind, bool *is_plain);

#endif
