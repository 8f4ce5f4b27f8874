/* The scope of a restore: the collections whose lines it takes, and the counts of their documents. */
#ifndef CORACLE_TRANSFER_RESTORE_SCOPE_H
#define CORACLE_TRANSFER_RESTORE_SCOPE_H

#include "api/exchange.h"
#include "base/array.h"

/* The outcome of a document that is not rejected. */
enum document_outcome {
  DOCUMENT_CREATED,
  DOCUMENT_REPLACED,
  DOCUMENT_KEPT,
  DOCUMENT_EXPIRED,
  DOCUMENT_OUTCOMES
};

struct collection_counts {
  char collection[COLLECTION_BYTES_MAX + 1];
  uint64_t documents[DOCUMENT_OUTCOMES];
};

/* All zero at first. */
struct restore_scope {
  struct bytes chosen;   /* ?collections=; owned; empty: all are chosen */
  struct bytes declared; /* ?declare=; owned */
  struct bytes last;     /* the collection that was looked up last in `chosen`; owned */
  bool is_last_chosen;

  uint64_t documents[DOCUMENT_OUTCOMES];     /* of all collections */
  bool counts_each;                          /* `counts` is wanted */
  ARRAY_OF(struct collection_counts) counts; /* of the first collections in the backup */
};

/* Checks a parameter that lists collections. */
bool restore_read_collection_list(struct exchange *, struct slice name, struct slice value);

bool restore_scope_has(struct restore_scope *, const struct exchange *, struct slice collection);
/* Returns true if a chosen collection that the client may see has documents. */
bool restore_scope_has_documents(const struct restore_scope *, const struct exchange *);
/* Returns true if existing=keep leaves out the backup's declarations for the collection, because it has
 * declarations of its own. */
bool restore_scope_keeps_declarations(const struct restore_scope *, const struct exchange *,
                                      struct slice collection);

void restore_scope_count(struct restore_scope *, const struct exchange *, struct slice collection,
                         enum document_outcome);
/* Returns the number of documents that were created or replaced. */
uint64_t restore_scope_stored(const struct restore_scope *);
/* Appends the counts as fields of the response. `keeps` adds "kept". */
void restore_scope_append_fields(const struct restore_scope *, bool keeps, struct bytes *out);
void restore_scope_close(struct restore_scope *);

#endif
