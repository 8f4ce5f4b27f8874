/* Declares and verifies a reference, for PUT and for restores. No write is held back meanwhile.
 *
 * 1. A first search for orphans stores nothing, so a refusal leaves the cluster as it was.
 * 2. The index is declared, and the reference is stored as unverified. All later writes obey it.
 * 3. Once the earlier writes are applied, a second search looks for orphans that they have left.
 * 4. The reference is stored as verified, unless a write may have bypassed it since that search began.
 *
 * Each step follows from the newest references in the log, so a repeated request continues an interrupted
 * one, and several may run at once. */
#ifndef CORACLE_DECLARATIONS_DECLARATION_H
#define CORACLE_DECLARATIONS_DECLARATION_H

#include "declarations/index.h"
#include "references/orphans.h"
#include "schema/schema.h"

/* The caller sets the fields up to `is_stored`, and zeroes the others. */
struct reference_declaration {
  struct reference wanted; /* its names are not owned */
  bool is_dry_run;
  bool is_restored; /* it is stored even with orphans, or if a strict schema lacks its field */
  bool is_stored;   /* it has been stored; if another request removes it, it is not stored again */

  bool is_created;       /* this request has added it */
  struct schema *schema; /* the collection's newest schema, or NULL; a reference */
  struct bytes schema_text;
  struct index_declaration index;
  struct orphan_search search;
  bool has_searched;

  /* The second search counts only while all of these stay as they were before it. */
  struct verification_basis {
    uint64_t term, proposal_order;
    uint64_t revision;      /* of the collection's references */
    uint64_t suspensions_n; /* that have begun on this node */
  } basis;
  uint64_t settled_index; /* the view must have this entry */
};

/* Call it after a linearizable read, while the job waits for nothing. After DECLARATION_WAITS, the job may
 * have a proposal or await the next entry; otherwise it only needs another step. */
enum declaration_progress reference_declaration_step(struct reference_declaration *, struct exchange *,
                                                     struct job *, size_t *budget, struct error *);
/* Takes the result of an applied proposal, and returns false if the declaration has failed. After a refused
 * proposal, the next step repeats it. */
bool reference_declaration_take_result(struct reference_declaration *, struct exchange *, struct job *,
                                       const struct replica_result *, struct error *);
size_t reference_declaration_memory_bytes(const struct reference_declaration *);
/* Leaves the struct all zero. The replica is as for job_free_store_view(). */
void reference_declaration_close(struct reference_declaration *, struct replica *);

/* Appends the fields "collection", "field", "to", "on_delete" and, if it is so, "unverified". */
void reference_append_fields(const struct reference *, struct bytes *out);

/* ---- Single changes: each is one proposal, and checks no document ---- */

bool reference_propose(struct exchange *, struct job *, const struct reference *, struct error *);
bool reference_propose_removal(struct exchange *, struct job *, struct slice collection, struct slice field,
                               struct error *);

/* ---- Suspensions: no reference is verified while a restore writes without its check ---- */

struct reference_suspension {
  struct list_link link;
  struct reference_set *references; /* owned; NULL until the first is added */
};

void reference_suspension_add(struct reference_suspension *, const struct exchange *,
                              const struct reference *);
/* Accepts an all-zero struct, and leaves it so. */
void reference_suspension_end(struct reference_suspension *);

#endif
