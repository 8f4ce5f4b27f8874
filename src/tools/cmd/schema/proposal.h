/* Proposes a JSON Schema from documents. Every document that was added passes it.
 *
 *     struct proposal *proposal = proposal_new();
 *     for (...) proposal_add(proposal, document);
 *     proposal_write(proposal, false, &schema);
 *     proposal_free(proposal);
 *
 * The schema has the types of each field, requires the fields that are always there, and forbids all others.
 * It guesses no ranges. Its size and depth are bounded whatever the documents are: an object with
 * too many different names is taken for a map, and may have any fields beside its required ones. */
#ifndef CORACLE_CMD_SCHEMA_PROPOSAL_H
#define CORACLE_CMD_SCHEMA_PROPOSAL_H

#include "base/bytes.h"

struct proposal *proposal_new(void);
void proposal_free(struct proposal *);

/* `document` is a JSON object that json_check() has accepted. Adding it again changes nothing. */
void proposal_add(struct proposal *, struct slice document);

/* Appends the schema as JSON on one line. A table converts its stored times, so there a time may have any
 * offset. */
void proposal_write(const struct proposal *, bool is_table, struct bytes *out);
/* Warns on standard error of fields whose type is unknown, and of times that this schema leaves as text. */
void proposal_warn(const struct proposal *, bool is_table, const char *collection);

#endif
