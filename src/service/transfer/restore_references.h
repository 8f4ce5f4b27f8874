/* The references of a restore. Some children may be stored before their parents (restore_parents.h). Before
 * it writes those, the restore stores their collection's references as unverified. It suspends the
 * verification of all unverified references under which it writes. At its end it declares the backup's
 * references, and verifies the suspended ones. A reference that has orphans then stays unverified. */
#ifndef CORACLE_TRANSFER_RESTORE_REFERENCES_H
#define CORACLE_TRANSFER_RESTORE_REFERENCES_H

#include "declarations/declaration.h"
#include "transfer/restore_rejections.h"

enum { REFERENCES_TEXT_BYTES_MAX = 16 * 1024 }; /* of one collection, whose indexes limit their number */

struct restored_references {
  struct reference_suspension suspension;
  /* The references that have no outcome yet. Most come after the schemas. One that ends an on_delete=null
   * comes before them, since the backup's schema may not allow null. */
  struct queue early, late;
  struct reference_set *seen; /* those whose declaration has ended; owned */
  struct reference_declaration declaration;
  struct schema *table; /* while it is compiled for the first waiting reference; a reference, or NULL */
  bool is_declaring;
  const char *outcome;     /* of that declaration; NULL if the backup lacks the reference */
  struct bytes outcomes;   /* the fields of a JSON object; owned */
  struct bytes unverified; /* the items of a JSON array; owned */
};

void restored_references_init(struct restored_references *);
void restored_references_close(struct restored_references *, struct replica *);
size_t restored_references_memory_bytes(const struct restored_references *);

/* Keeps the references of a line for the end. */
bool restored_references_add(struct restored_references *, const struct exchange *, uint64_t line,
                             struct slice collection, struct slice text, struct error *);
/* Suspends the references of the batch's collections, but verified ones only if it `may_have_orphans`.
 * Returns one that must first be stored as unverified, or NULL if the batch may be proposed in this step. */
const struct reference *restored_references_suspend(struct restored_references *, const struct exchange *,
                                                    const struct bulk_writer *batch, bool may_have_orphans);
/* A document of the collection is kept. An interrupted restore may have stored it, so the collection's
 * unverified references are verified at the end too. */
void restored_references_note_kept(struct restored_references *, const struct exchange *,
                                   struct slice collection);
/* To be called once all documents are stored. The suspended references then join the late ones. */
void restored_references_resume(struct restored_references *);
/* Continues with the first waiting reference. The job may then have a proposal, whose result goes to
 * restored_references_take_result(), or await a log entry. Returns false if the restore must end. */
bool restored_references_step(struct restored_references *, struct exchange *, struct job *, bool replaces,
                              struct rejections *, size_t *budget, struct error *);
bool restored_references_take_result(struct restored_references *, struct exchange *, struct job *,
                                     const struct replica_result *, struct error *);
/* Appends the fields "reference_outcomes" and "unverified_references", unless they are empty. */
void restored_references_append_fields(const struct restored_references *, struct bytes *out);

#endif
