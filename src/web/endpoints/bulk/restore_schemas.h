/* The schemas of a backup. A restore declares them behind all documents, and checks no stored document. So a
 * backup can be restored even if it has documents from before its schema. */
#ifndef CORACLE_ENDPOINTS_BULK_RESTORE_SCHEMAS_H
#define CORACLE_ENDPOINTS_BULK_RESTORE_SCHEMAS_H

#include "endpoints/bulk/restore_rejections.h"

struct restored_schemas {
  struct queue waiting;     /* the schemas that have no outcome yet */
  size_t text_bytes;        /* memory of their texts */
  struct schema *compiling; /* the first of them, while it is compiled; owned */
  struct bytes outcomes;    /* the fields of a JSON object; owned */
};

void restored_schemas_init(struct restored_schemas *);
void restored_schemas_close(struct restored_schemas *);
size_t restored_schemas_memory_bytes(const struct restored_schemas *);

/* Keeps a copy of a schema, which is trimmed and valid JSON. Returns false if no cluster can have had it. */
bool restored_schemas_add(struct restored_schemas *, uint64_t line, struct slice collection,
                          struct slice text, struct error *);
/* Continues with the first waiting schema. If that is proposed, the job's result goes to
 * restored_schemas_take_result(); if the proposal is refused, the next step repeats it. Returns false if the
 * restore must end. */
bool restored_schemas_step(struct restored_schemas *, struct exchange *, struct job *, bool replaces,
                           struct rejections *, size_t *budget, struct error *);
void restored_schemas_take_result(struct restored_schemas *, enum store_outcome);
/* Appends the field "schema_outcomes" of the response, if there are any. */
void restored_schemas_append_field(const struct restored_schemas *, struct bytes *out);

#endif
