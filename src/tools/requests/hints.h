/* Hints about names that may be misspelt. A node cannot reject such a name, since collections and fields need
 * no declaration.
 *
 * A hint goes to standard error after the command's work. Its requests replace client->reply and
 * client->error. If they fail or are slow, there is no hint. */
#ifndef CORACLE_REQUESTS_HINTS_H
#define CORACLE_REQUESTS_HINTS_H

#include "requests/command.h"

/* Says if the collection has no documents, and names a similar one. Returns true if it has printed that. */
bool hint_about_collection(struct client *, const struct document_options *);
/* Points to --where if the id of a patch or delete looks like a filter. */
void hint_about_id(const struct client *, const struct document_options *);
/* Explains an empty result: by the collection, or by a filter's field that no document has. */
void hint_about_selection(struct client *, const struct document_options *);
/* Appends a line that begins with `prefix` if no document has the field. For an empty collection it does so
 * only if the schema does not list the field either. `schema` is valid JSON, or empty. */
void describe_absent_field(struct client *, const struct document_options *, struct slice schema,
                           struct slice field, const char *prefix, struct bytes *out);
/* Prints that line as a hint. Returns false if there is none. */
bool hint_about_field(struct client *, const struct document_options *, struct slice schema,
                      struct slice field);
/* Returns true if the field would be unknown, were the schema strict. */
bool schema_lacks_field(struct slice text, struct slice field);

#endif
