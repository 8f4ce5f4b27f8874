/* Bulk transfers stream many documents in one request: export and import of a collection, and backup and
 * restore of the store. Each runs in steps over many event loop iterations (struct job in api/job.h). */
#ifndef CORACLE_TRANSFER_BULK_H
#define CORACLE_TRANSFER_BULK_H

#include "api/job.h"
#include "query/selection.h"
#include "transfer/csv_cell.h"

/* Exports up to `limit` documents of x->collection as NDJSON, starting after the id in ?after=. */
enum api_action collection_export(struct exchange *, uint64_t limit);
/* Exports all of x->collection as NDJSON, in the order of transfer/serial_walk.h, which must be possible. */
enum api_action serial_table_export(struct exchange *);
/* Exports the selected documents as NDJSON or as CSV. The selection must outlive the request. */
enum api_action export_selection_as_ndjson(struct exchange *, const struct selection *);
enum api_action csv_export(struct exchange *, const struct selection *);
/* Ends such an export, whose parameters do not fit its documents. */
enum api_action export_fail(struct exchange *, const char *message);
#define CSV_BYTE_ORDER_MARK "\xEF\xBB\xBF" /* without it, Excel does not read UTF-8 */
#define CSV_MEDIA_TYPE "text/csv; charset=utf-8"

/* Imports NDJSON or CSV into x->collection. */
endpoint collection_import;
extern const struct parameter import_parameters[], csv_parameters[];
/* Validates an import before its body is read or forwarded. */
bool import_validate_request(struct exchange *);

endpoint backup_get, backup_confirm, backup_post;
extern const struct parameter backup_parameters[], confirm_parameters[], restore_parameters[];

#endif
