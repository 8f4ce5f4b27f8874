/* Enforces references on writes that take effect together: it finds the actions of their deletes (cascade.h),
 * and checks the parents of their puts (parents.h). The result is the operations of one log entry.
 *
 *     verdict = integrity_step(&k, x, writes, n, budget, &error);
 *     if (verdict == INTEGRITY_MORE) ...           // again in the next turn
 *     if (verdict == INTEGRITY_HOLDS) ...          // propose k.operations, in this very step
 *     integrity_close(&k, replica);
 *
 * With `is_in_parts`, one delete gives a series of entries instead: the nulls, and then the deletes from the
 * leaves up. Each is checked against the log like a whole cascade, so none leaves an orphan. */
#ifndef CORACLE_ENDPOINTS_INTEGRITY_INTEGRITY_H
#define CORACLE_ENDPOINTS_INTEGRITY_INTEGRITY_H

#include "endpoints/integrity/actions.h"
#include "endpoints/integrity/delete_order.h"

/* The value of a put under one reference. */
struct parent_link {
  size_t write;
  const struct reference *reference;
  struct slice value; /* points into the put's body */
};

/* An all-zero struct is ready for use. */
struct integrity {
  /* The caller may set these between attempts. */
  bool is_in_parts;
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
/* Says that a part without the writes is applied. The attempt continues with the next. */
void integrity_end_part(struct integrity *);
/* Ends an attempt that another write has overtaken, and makes further writes wait. */
void integrity_restart(struct integrity *, const struct exchange *);
/* These accept NULL, and the replica is as for job_free_store_view(). Closing leaves the struct all zero. */
void integrity_end_attempt(struct integrity *, struct replica *);
void integrity_close(struct integrity *, struct replica *);
size_t integrity_memory_bytes(const struct integrity *);

/* Returns true, and stamps the write, if it can be proposed now without a job. */
bool integrity_passes_at_once(const struct exchange *, struct command *);
/* The gate's part: it refuses an outdated stamp, and two operations on one document. */
bool integrity_admit(const struct exchange *, const struct command *, struct error *);

#endif
