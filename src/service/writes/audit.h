/* Logs who has destroyed much data, or taken away one of its safeguards, and which revision came before:
 *
 *     the token shop removes the unique index email of users; the revision before is 41
 *
 * The right to write is enough for such changes, so their lines are limited (base/log_limit.h). Each sender
 * has its own limit for each kind of line, so that routine work hides nothing else. One step of a request can
 * log one line.
 *
 * A change by filter, import or restore is logged if it overwrites or deletes 25 documents or more. A smaller
 * change by filter or import is logged if it changes two or more documents, and at least half of their
 * collection. A token gets 30 lines of each kind (ten for forbidden requests), and then one per minute. */
#ifndef CORACLE_WRITES_AUDIT_H
#define CORACLE_WRITES_AUDIT_H

#include "api/exchange.h"

/* Logs a change that was applied at `revision`; 0 if it is only proposed. `format` is a string literal, and
 * stands for the kind of line. */
__attribute__((format(printf, 3, 4))) void audit_change(struct exchange *, uint64_t revision,
                                                        const char *format, ...);
void audit_drop(struct exchange *, struct slice collection);

/* Counts the documents that one applied entry of a request has replaced or deleted. The request is logged
 * once, as soon as they are BULK_DOCUMENTS_MIN, or several and at least half of the collection. So it is
 * logged even if it never ends. `collection` is empty if the request writes several. `means` is a string
 * literal, such as "by filter". */
void audit_bulk_entry(struct exchange *, struct slice collection, const char *means, uint64_t revision,
                      const struct store_operation *, size_t operations_n);

#endif
