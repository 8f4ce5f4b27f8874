/* Finds the mistakes of a patch that would fail on every document. A node finds them only when it applies the
 * patch, which is too late for a dry run or the question.
 *
 * The patch is valid JSON. Each function returns false after it has set client->error. */
#ifndef CORACLE_CMD_DOCUMENTS_PATCH_CHECKS_H
#define CORACLE_CMD_DOCUMENTS_PATCH_CHECKS_H

#include "client/cluster_view.h"
#include "requests/command.h"

/* Checks that it is a merge patch or a JSON patch. Sends no request. */
bool check_patch_form(struct client *, const char *patch);
/* Checks it against the node's --max-document-bytes. */
bool check_patch_size(struct client *, const struct cluster_view *, const char *patch);
/* Checks that the collection's schema, which must be strict, has the fields that the patch sets. The patch
 * has passed check_patch_form(). If the schema cannot be read, the patch passes. */
bool check_patch_fields(struct client *, const struct document_options *, const char *patch);

/* Warns if the patch moves a value out of a field that a table then fills again. This never fails. */
void warn_of_returning_defaults(struct client *, const struct document_options *, const char *patch);

#endif
