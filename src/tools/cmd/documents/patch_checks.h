/* Finds the mistakes of a patch before a command asks or writes. The patch is valid JSON. */
#ifndef CORACLE_CMD_DOCUMENTS_PATCH_CHECKS_H
#define CORACLE_CMD_DOCUMENTS_PATCH_CHECKS_H

#include "requests/command.h"

/* Checks that it is a merge patch or a JSON patch, and sets client->error otherwise. Sends no request. */
bool check_patch_form(struct client *, const char *patch);
/* Has the node try it on all documents that the options select. */
enum outcome try_patch(struct client *, const struct document_options *, const char *patch);

/* Warns if the patch moves a value out of a field that a table then fills again. This never fails. */
void warn_of_returning_defaults(struct client *, const struct document_options *, const char *patch);

#endif
