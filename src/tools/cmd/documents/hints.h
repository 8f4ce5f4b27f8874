/* Hints about names that may be misspelt. A node cannot reject such a name, since collections and fields need
 * no declaration.
 *
 * A hint goes to standard error after the command's work. Its requests replace client->reply and
 * client->error. If they fail or are slow, there is no hint. */
#ifndef CORACLE_CMD_DOCUMENTS_HINTS_H
#define CORACLE_CMD_DOCUMENTS_HINTS_H

#include "cmd/documents/command.h"

/* Says if the collection has no documents, and names a similar one. Returns true if it has printed that. */
bool hint_about_collection(struct client *, const struct document_options *);
/* Explains an empty result: by the collection, or by a filter's field that no document has. */
void hint_about_selection(struct client *, const struct document_options *);
/* Says if the collection has documents, but none with this field. Returns true if it has printed that. */
bool hint_about_field(struct client *, const struct document_options *, struct slice field);

#endif
