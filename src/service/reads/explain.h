/* Reports how a page was found: in the Server-Timing header, for ?explain=true, and in the log.
 *
 * The reports reveal nothing that a client's access token hides. They concern the read's collections, and a
 * client that may read one may also list its indexes and count its documents. */
#ifndef CORACLE_READS_EXPLAIN_H
#define CORACLE_READS_EXPLAIN_H

#include "reads/list_parameters.h"
#include "reads/reading.h"

/* Writes the Server-Timing header for a page that needed no scan. */
void explain_write_plain_timing(struct bytes *out, uint64_t examined);

/* Makes the advice for a scan that has ended. Returns false if the budget ran out; then call it again. */
bool explain_prepare(const struct exchange *, struct reading *, struct scan *, bool explains, size_t *budget);
/* Writes the Server-Timing header. This function and the next two come after explain_prepare(). */
void explain_write_scan_timing(struct bytes *out, const struct scan_report *);
/* Writes the body of the response to ?explain=true. */
void explain_write_plan(const struct exchange *, const struct scan_report *, const struct list_parameters *,
                        const struct advice *, size_t returned, struct bytes *body);
/* If the scan examined many documents, saves a note for the slow-request log that suggests an index. */
void explain_save_log_advice(const struct exchange *, const struct scan_report *);

#endif
