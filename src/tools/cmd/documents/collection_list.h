/* `coracle list` at a terminal, without a collection. It also shows the collections that have a schema but no
 * documents, which GET /v1/collections leaves out. */
#ifndef CORACLE_CMD_DOCUMENTS_COLLECTION_LIST_H
#define CORACLE_CMD_DOCUMENTS_COLLECTION_LIST_H

#include "requests/command.h"

/* If the schemas cannot be read, it prints only the collections that have documents. */
enum outcome print_collection_list(struct client *, const struct document_options *);

#endif
