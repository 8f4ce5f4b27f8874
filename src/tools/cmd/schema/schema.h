/* The parts of `coracle schema` that `coracle declarations` also uses. */
#ifndef CORACLE_CMD_SCHEMA_SCHEMA_H
#define CORACLE_CMD_SCHEMA_SCHEMA_H

#include "client/retry.h"

/* Reads a whole file, or standard input for "-", as UTF-8. Messages call its content `what`, such as
 * "schema". */
enum outcome read_input(struct client *, const char *path, const char *what, size_t bytes_max,
                        struct bytes *text);
/* Sends a request for the schema. `query` is empty, or begins with a question mark. The outcome is
 * OUTCOME_MISSING if the collection has no schema. */
enum outcome request_schema(struct client *, const char *collection, uint64_t timeout_ms, const char *method,
                            const char *query, const char *json);
/* Prints the table of documents that violate a schema. `check` is the node's response, a valid JSON object.
 */
void print_schema_violations(struct slice check);

#endif
