/* The leader enforces references (foreign keys) before it proposes a write. These are the rules, and the
 * functions of this module cite them by number.
 *
 * Every write:
 *  1. The newest references in the log apply, and a verdict holds only for a proposal in the same step. A
 *     write that passes gets a stamp of those references. The gate refuses a write without the current stamp.
 *  2. A refusal waits for a pending declaration, which may never be committed. No wait lasts for ever.
 *  3. A failed precondition, or the delete of a missing document, is reported in place of a refusal. The
 *     puts of a batch are an exception.
 *  4. A write waits while a barrier (rule 15) surrounds its document, or a parent of it. A request with a
 *     barrier of its own waits only for older ones.
 *
 * A put:
 *  5. Each reference's field is missing, null, the document's own id, or the id of a stored parent. The put
 *     waits while an unapplied entry may create or delete that parent.
 *  6. A parent that the same transaction writes exists, and one that it deletes does not. In a batch, the
 *     child waits for an earlier write of its parent that may fail.
 *  7. A put on condition of a version with the same value needs no stored parent, and does not wait for one.
 *     So an orphan can be patched. Nor does a put whose base is outdated: it fails in the log, and its
 *     request repeats it with the new version.
 *  8. A document of a referenced collection gets no time to live.
 *  9. A restore obeys only rules 1 and 8, and its own form of rule 5 (transfer/restore_parents.h). Where it
 *     must store a child first, it makes the reference unverified, and verifies it at its end.
 *
 * A delete:
 * 10. `cascade` deletes the children, and these rules then apply to their children.
 * 11. `refuse` refuses the delete if a child is left after all cascades.
 * 12. `null` sets the field to null in each child that is left. A table with timestamps also sets `updated`,
 *     unless the request keeps them. No other field changes, and nothing is validated.
 * 13. A transaction may delete a parent, and also write one of its stored children. The child's final state
 *     decides what happens:
 *     - If the transaction deletes the child, or its put no longer names that parent, rules 10 to 12 skip it.
 *     - If its put still names that parent, they apply. An entry has only one operation for each document, so
 *       the action changes the put: `cascade` turns it into a delete, and `null` sets the field in its body.
 *       The changed operation keeps the put's precondition.
 *     A put that newly names the deleted parent gets no action. Rule 6 refuses it.
 * 14. The token must be allowed to write each collection that an action changes. A refusal names a child only
 *     if the token may read it.
 * 15. The children are found in a view. A later entry that may change them makes the delete start again, and
 *     it then raises a barrier around the documents that it has reached.
 * 16. The delete and its actions are one log entry, and are refused if they do not fit. With atomic=false
 *     they may be a series: the nulls, and then the deletes from the leaves up, with each cycle in one entry.
 *     Rule 15 holds for each entry, so none leaves an orphan.
 * 17. The delete is refused while old children may still lack the field, because their table is being filled.
 *
 * A drop, and a delete by an undo, follow the rules of a delete, except:
 * 18. Every reference counts as `refuse`.
 * 19. A drop ignores references within its collection, and children that are orphans already.
 *
 * This file applies the rules to writes that take effect together: it finds the actions of their deletes
 * (cascade.h), and checks the parents of their puts (parents.h). The result is the operations of one entry.
 *
 *     verdict = integrity_step(&k, x, writes, n, budget, &error);
 *     if (verdict == INTEGRITY_MORE) ...           // again in the next turn
 *     if (verdict == INTEGRITY_HOLDS) ...          // propose k.operations, in this very step
 *     integrity_close(&k, replica); */
#ifndef CORACLE_REFERENCES_INTEGRITY_H
#define CORACLE_REFERENCES_INTEGRITY_H

#include "references/actions.h"
#include "references/delete_order.h"

/* The value of a put under one reference. */
struct parent_link {
  size_t write;
  const struct reference *reference;
  struct slice value; /* points into the put's body */
};

/* An all-zero struct is ready for use. */
struct integrity {
  /* The caller may set these between attempts. */
  bool is_in_parts;                 /* one delete gives a series of entries (rule 16) */
  bool wants_small_entry;           /* refuse an entry that a node with little memory might not take */
  const struct hash_table *dry_run; /* if set, the log is ignored, and so are these documents (cascade.h) */

  /* The result. */
  struct command *operations; /* owned; the writes come first, if the entry has them */
  size_t operations_n;
  bool has_writes; /* false for all parts but the last */
  size_t failed;   /* the write that a refusal is about */

  /* The attempt. */
  struct cascade cascade;
  ARRAY_OF(struct parent_link) links;
  size_t linked_n;     /* number of writes that `links` covers */
  uint32_t targets_at; /* the next target that may need an action */
  struct delete_order order;
  struct actions actions;
  bool has_actions;             /* those of the next entry are complete */
  uint64_t free_bytes;          /* the node's free memory when the attempt began */
  struct large_attempts *large; /* those of the node; NULL unless this attempt is one of them */
  size_t counted_bytes;         /* its share of their memory */

  /* These outlast an attempt. */
  struct barrier barrier;
  unsigned restarts;
  /* the next attempt begins when this entry is applied, or has moved */
  uint64_t blocking_index, blocking_order;
  uint64_t give_up_ms;
};

/* Continues the attempt, or begins one. Until it ends, each call must have the same names and bodies. The
 * writes are as in struct cascade. INTEGRITY_WAITS ends the attempt. */
enum integrity_verdict integrity_step(struct integrity *, const struct exchange *,
                                      const struct command *writes, size_t writes_n, size_t *budget,
                                      struct error *);
/* Frees the operations, once they are proposed. */
void integrity_free_operations(struct integrity *);
/* Says that a part without the writes is applied. The attempt continues with the next, or ends if it has set
 * all the nulls that it could keep track of. */
void integrity_end_part(struct integrity *, struct replica *);
/* Ends an attempt that another write has overtaken, and raises the barrier (rule 15). */
void integrity_restart(struct integrity *, const struct exchange *);
/* These accept NULL, and the replica is as for job_free_store_view(). Closing leaves the struct all zero. */
void integrity_end_attempt(struct integrity *, struct replica *);
void integrity_close(struct integrity *, struct replica *);
size_t integrity_memory_bytes(const struct integrity *);

/* Returns true, and stamps the write, if it can be proposed now without a job. */
bool integrity_passes_at_once(const struct exchange *, struct command *);
/* The gate's part: it refuses an outdated stamp (rule 1), and two operations on one document. */
bool integrity_admit(const struct exchange *, const struct command *, struct error *);

#endif
