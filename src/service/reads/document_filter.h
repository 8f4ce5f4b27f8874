/* The filter of a request for one document, as in PATCH /v1/collections/invoices/7?tenantId:eq=1, or of one
 * write of a transaction. A document that does not match counts as missing.
 *
 * The filter is a list's (list_parameters.h), and is bound to the schema in the same way (binding.h). Bind it
 * even if the document is missing, or the refusal of a wrong filter would show that the document exists. */
#ifndef CORACLE_READS_DOCUMENT_FILTER_H
#define CORACLE_READS_DOCUMENT_FILTER_H

#include "reads/list_parameters.h"

/* This table matches every parameter name, so a route must list it last. */
extern const struct parameter document_filter_parameters[];

/* Completes the filter of the URL, if there is one. list_parameters_of() returns it, and otherwise NULL. */
bool document_filter_validate(struct exchange *);
/* Parses a filter from validated JSON. The caller owns the result. Returns NULL if it has set *error. */
struct list_parameters *document_filter_parse(const struct exchange *, struct slice filter, size_t *budget,
                                              struct error *);
void document_filter_free(struct list_parameters *); /* accepts NULL */

#endif
