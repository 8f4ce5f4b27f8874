/* The *dependents* of a field are the indexes, the search and the references that name it. A table cannot
 * remove a field that has any. If it renames the field, they move while the table is stored as unfinished:
 *
 * 1. Each index is copied to the new name, and the search is declared with the new name.
 * 2. The documents are filled (filling.h).
 * 3. Each reference is copied and verified. Then the old references and indexes are removed.
 *
 * The field's values are frozen meanwhile (frozen_fields.h), and the old reference keeps its parents from
 * being deleted. Each step follows from the store, so a repeated request continues an interrupted one. */
#ifndef CORACLE_DECLARATIONS_DEPENDENTS_H
#define CORACLE_DECLARATIONS_DEPENDENTS_H

#include "declarations/declaration.h"
#include "schema/changed_paths.h"

/* ---- Before the table is declared. Its schema has compiled. ---- */

/* Returns false, and sets *error, if a dependent names a removed field, or cannot be copied. */
bool dependents_allow_table(const struct exchange *, struct slice collection, const struct schema *,
                            struct error *);
/* Adds both names of the fields whose dependents have yet to move. */
void dependents_add_paths(const struct exchange *, struct slice collection, const struct schema *,
                          struct changed_paths *);
/* Estimates the memory of the indexes that have yet to be copied. */
uint64_t dependents_copy_bytes(const struct exchange *, struct slice collection, const struct schema *);

/* An index that a rename needs, and that is missing or weaker. All zero before the first. */
struct index_copy {
  size_t position;                      /* behind the old index, among those of the collection */
  struct slice old_name;                /* valid until the store changes */
  struct bytes name;                    /* owned; the caller closes it */
  struct index_declaration declaration; /* points into `name` */
};
/* Returns false if there is no further one. */
bool dependents_next_index_copy(const struct exchange *, struct slice collection, const struct schema *,
                                struct index_copy *);

/* ---- Moving them ---- */

/* The caller sets the first two fields, and zeroes the others. */
struct dependents_move {
  struct slice collection;     /* not owned */
  const struct schema *schema; /* not owned */
  bool is_at_index, is_at_reference;
  struct index_copy index;
  struct reference_declaration reference;
  struct bytes new_field, parents; /* of that reference; owned */
  bool has_copied_reference;
  struct bytes warning; /* of references that have orphans; owned */
};

/* These continue with step 1 and step 3. After DECLARATION_WAITS, the job may have a proposal or await the
 * next entry; otherwise it only needs another step. A refused proposal is repeated by the next step. */
enum declaration_progress dependents_copy_step(struct dependents_move *, struct exchange *, struct error *);
enum declaration_progress dependents_finish_step(struct dependents_move *, struct exchange *, size_t *budget,
                                                 struct error *);
/* Takes the result of an applied proposal. It never returns DECLARATION_DONE. */
enum declaration_progress dependents_take_result(struct dependents_move *, struct exchange *,
                                                 const struct replica_result *, struct error *);
/* The replica is as for job_free_store_view(). */
void dependents_move_close(struct dependents_move *, struct replica *);

#endif
