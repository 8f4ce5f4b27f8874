/* Tells the user of the documents that break a schema which an undo has declared again. */
#ifndef CORACLE_CMD_UNDO_VIOLATIONS_H
#define CORACLE_CMD_UNDO_VIOLATIONS_H

#include "declare/declarations.h"

/* Appends lines that are safe for a terminal. `check` is the node's report on the schema, and has violations.
 * `revision` makes the name of an advised file unique. */
void undo_append_violations(const struct client *, const struct declared *schema, struct slice check,
                            bool is_refused, uint64_t revision, struct bytes *out);

#endif
