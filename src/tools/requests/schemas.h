/* The requests that read and declare a schema, and the reports on how the stored documents fit it. */
#ifndef CORACLE_REQUESTS_SCHEMAS_H
#define CORACLE_REQUESTS_SCHEMAS_H

#include "client/retry.h"

/* Tells whether valid JSON can be a schema: an object, true or false. */
bool can_be_schema(struct slice value);
/* Sends a request for the schema. `query` is empty, or begins with a question mark. The outcome is
 * OUTCOME_MISSING if the collection has no schema. */
enum outcome request_schema(struct client *, const char *collection, uint64_t timeout_ms, const char *method,
                            const char *query, const char *json);

/* Takes a row of GET /v1/schemas. */
bool listed_schema_has_formats(struct slice row);

/* A declaration, with the command's options. Without `strict`, `table` or their opposites, the kind stays. */
struct schema_request {
  const char *collection;
  bool dry_run, keep_existing, fill, nullable, strict, no_strict, table, no_table;
  bool extended, no_extended; /* without either, the node decides whether a table is extended */
  bool formats, no_formats;   /* likewise, whether the keywords of schema/formats.h act */
  bool was_stored;            /* the schema was stored before, so it skips the checks of new declarations */
  bool was_interrupted;       /* a result: the response may count only the last part of the filling */
};
/* Sends the declaration, and waits for its filling. The node's check is in client->reply. The outcome is
 * OUTCOME_CONFLICT if documents need a filling that is not allowed, also in a dry run. */
enum outcome declare_schema(struct client *, struct schema_request *, struct slice schema,
                            uint64_t timeout_ms);
/* Appends words such as "4 documents (/paid)", for those that a check has found incomplete. */
void append_incomplete_documents(struct slice check, struct bytes *out);
/* Appends a line for each removed field that has values, and for each renamed one. Each begins with `indent`.
 */
void append_old_values(struct slice check, const char *indent, bool is_done, struct bytes *out);
/* Prints how many documents the request has filled or would fill, unless there are none. */
void print_filling(const struct schema_request *, struct slice check);
/* Prints the table of documents that violate a schema. `check` is the node's response, a valid JSON object.
 */
void print_schema_violations(struct slice check);
/* Returns what else the user can do about these documents. It continues the words "correct them". */
const char *advice_on_violations(struct slice check);
/* Appends the paths in the field "filling" of a node's object, with commas. */
void append_filled_paths(struct slice object, struct bytes *out);

#endif
