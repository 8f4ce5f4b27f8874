/* A restore stores a child only with its parent. Two rules decide:
 *
 * - Under a reference of the cluster, the parent must be stored, or come with the restore. An unverified
 *   reference counts too, since an interrupted restore may leave it so. It takes orphans only if the backup's
 *   own reference is unverified as well.
 * - A new cluster counts its serial ids from 1 again. So existing=keep compares the parents of another
 *   cluster's backup with the stored rows of the same ids, and rejects the children of those that differ.
 *   A stored document also differs if it descends from such a row: two carts of customer 1 may be equal in
 *   their bytes. This rule follows the references of both the cluster and the backup.
 *
 * A backup is in the order of names, so a child may come before its parent. Such a child is held in memory,
 * and is tried again in rounds when all other documents are stored. Each round stores one generation. The
 * children that are left then form cycles or long chains, and the last round stores them together. They have
 * passed their schemas, so only a unique index could still reject one of them, and leave its children as
 * orphans. The round before the last stores nothing, and rejects those with their descendants.
 *
 * If the memory for held children is full, further ones are rejected, since nothing shows that the cluster
 * will take their parents. A repeat of the restore stores them. Only under a verified reference that the
 * backup has and the cluster lacks do they pass.
 *
 * Any other child passes only while its parent is stored, as by rule 5 of references/integrity.h, so its
 * reference stays verified. Where children may pass without that, the restore makes their references
 * unverified, and reports the orphans at its end (restore_references.h). */
#ifndef CORACLE_TRANSFER_RESTORE_PARENTS_H
#define CORACLE_TRANSFER_RESTORE_PARENTS_H

#include "base/hash_table.h"
#include "store/references.h"
#include "store/unique.h"
#include "transfer/backup.h"
#include "transfer/restore_rejections.h"
#include "transfer/restore_scope.h"

enum child_verdict { CHILD_PASSES, CHILD_WAITS, CHILD_IS_REJECTED };

/* One of the held children that wait for a parent. */
struct awaiting_child {
  uint64_t hash; /* document_hash() of the child */
  uint32_t next; /* the position of the parent's next child, from 1 on; 0: there is none */
};

/* The caller sets the fields up to `has_all_parents`, after restore_parents_init(). */
struct restore_parents {
  struct restore_scope *scope; /* not owned */
  bool replaces, is_dry_run;
  bool compares_rows;   /* the second rule applies */
  bool has_all_parents; /* the backup is neither partial nor edited, so its verified references hold in it */

  struct reference_set *of_backup; /* owned */
  struct reference_set *waived;    /* those of the cluster that may get orphans; owned */
  struct hash_table serial_tables; /* those of the backup */
  struct hash_table compared_rows;
  struct hash_table descents; /* for each collection, whether its references lead to a serial table */
  struct hash_table searches; /* the results of long searches through the ancestors of stored documents */

  struct queue held, due;  /* of struct postponed_document: for the next round, and for this one */
  size_t held_bytes;       /* memory of both queues */
  struct hash_table fates; /* of the held children, and of the parents for which they wait */
  ARRAY_OF(struct awaiting_child) children;
  ARRAY_OF(uint64_t) awaited; /* the hashes of the parents for which the last judged child waits */
  struct bytes id;            /* scratch space; owned */
  unsigned rounds;            /* number of rounds that have begun */
  uint64_t stored_before;     /* documents that the restore had stored when this round began */
  bool is_forecast_round, is_last_round;
  struct unique_forecast forecast;
  bool is_full; /* before the rounds, no further child is held */
};

void restore_parents_init(struct restore_parents *);
void restore_parents_close(struct restore_parents *);
size_t restore_parents_memory_bytes(const struct restore_parents *);

/* Takes a line of the backup that is no document, also one that the restore leaves out. */
void restore_parents_take_declaration(struct restore_parents *, const struct exchange *,
                                      const struct backup_line *);

/* ---- The rows of serial tables ---- */

/* Returns true if the backup's rows of this collection must be compared with the stored ones. */
bool restore_parents_compares(const struct restore_parents *, const struct exchange *,
                              struct slice collection);
/* Compares a row of such a collection, as its table has completed it, with the stored one, and notes the
 * result for its children. */
void restore_parents_compare(struct restore_parents *, const struct exchange *, const struct store_record *,
                             struct slice in_backup, struct slice completed);

/* ---- Children ---- */

/* Judges a write that its table has completed. CHILD_IS_REJECTED sets *error. */
enum child_verdict restore_parents_judge(struct restore_parents *, const struct exchange *,
                                         const struct write *, size_t *budget, struct error *);
/* Returns true if children may pass although their parents are not stored. No judgement changes this. */
bool restore_parents_may_leave_orphans(const struct restore_parents *);
/* Keeps a copy of the write that has just got CHILD_WAITS. */
void restore_parents_hold(struct restore_parents *, const struct exchange *, const struct write *);
/* The restore must report the outcome of each write with one of these. */
void restore_parents_note_stored(struct restore_parents *, const struct exchange *, const struct write *);
void restore_parents_note_rejected(struct restore_parents *, const struct exchange *, const struct write *);

/* Makes the held children due, once all other writes have their outcome. Returns false if there are none. */
bool restore_parents_begin_round(struct restore_parents *);
/* Returns the next child that is due, or NULL. */
const struct postponed_document *restore_parents_peek_due(const struct restore_parents *);
/* Frees that child. */
void restore_parents_drop_due(struct restore_parents *);

#endif
