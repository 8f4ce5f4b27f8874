/* A cascade finds the documents that some writes change through references. Its *targets* are the documents
 * of the writes themselves, then those that it deletes, then those in which it sets a null. Each document is
 * one target, however many references reach it. The numbered rules are those of integrity.h.
 *
 * The search reads a view in three passes, one for each of rules 10 to 12. Afterwards the cascade follows the
 * log from that view on, as the footprint of a check does (rule 15). */
#ifndef CORACLE_REFERENCES_CASCADE_H
#define CORACLE_REFERENCES_CASCADE_H

#include "base/array.h"
#include "query/referrers.h"
#include "references/barriers.h"
#include "references/parents.h"
#include "references/unapplied.h"
#include "replica/log_cursor.h"

#define NO_TARGET UINT32_MAX

enum target_fate { TARGET_WRITTEN, TARGET_NULLED, TARGET_DELETED };

struct target {
  /* a reference to the view's version; NULL if there is none, or the action is done */
  struct store_record *record;
  uint32_t cause; /* the write whose delete has reached it */
  enum target_fate fate;
};

struct ignored_document {
  uint64_t hash; /* document_hash() */
};

/* How the children of one reference are found. */
struct child_source {
  const struct reference *reference;
  const struct field_tree *index; /* NULL if it is being built, is evicted, or has not helped */
  uint64_t candidates_n;          /* that the index has given */
  uint64_t documents_n;           /* of the children's collection */
  bool needs_scan; /* a parent was deleted since the documents outside the index were last read */
  unsigned scans_n;
  struct referrer_buckets buckets; /* owned */
};

struct cascade {
  /* The caller sets these, and zeroes the others. It owns what they point to. */
  /* puts and deletes of different documents, or one drop; target i is write i */
  const struct command *writes;
  size_t writes_n;
  size_t targets_max;
  size_t nulls_max;        /* further children that need a null are checked, but become no targets */
  struct barrier *barrier; /* gets each target */
  /* of struct ignored_document: documents that a dry run has deleted; or NULL */
  const struct hash_table *ignored;

  const struct api *api;
  struct reference_set *references; /* retained; NULL if the cascade is closed */
  ARRAY_OF(struct target) targets;
  uint32_t deleted_n;         /* number of targets with TARGET_DELETED */
  bool has_more_nulls;        /* the search has left out a child because of nulls_max */
  struct hash_table slots;    /* of struct target_slot */
  ARRAY_OF(uint32_t) parents; /* the deleted targets whose collections are referenced */
  struct bytes id;            /* scratch space */
  size_t failed;              /* the write that a refusal is about */
  bool has_seen_orphan;       /* for a drop: a child names a document that the collection lacks */
  struct log_cursor log;

  /* The search. */
  struct store_view *view; /* owned; NULL afterwards, and if no parent is deleted */
  ARRAY_OF(struct child_source) sources;
  size_t pass, parents_at, references_at;
  const struct reference *reference; /* of the candidates */
  struct referrers candidates;
  struct referrer_buckets *unfilled; /* the buckets that get each candidate, or NULL */
  size_t buckets_bytes;
};

void cascade_open(struct cascade *, const struct exchange *);
/* Accepts an all-zero struct, and leaves it so. The replica is as for job_free_store_view(). */
void cascade_close(struct cascade *, struct replica *);
size_t cascade_memory_bytes(const struct cascade *);

/* Continues the search. Returns INTEGRITY_HOLDS, INTEGRITY_MORE or INTEGRITY_REFUSES. */
enum integrity_verdict cascade_search(struct cascade *, const struct exchange *, size_t *budget,
                                      struct error *);
/* Continues to follow the log. INTEGRITY_WAITS means that the entry log.index may make the targets wrong. */
enum integrity_verdict cascade_follow(struct cascade *, const struct exchange *, size_t *budget);

/* These two may return NO_TARGET. The second takes the JSON of the reference's field. */
uint32_t cascade_find(const struct cascade *, struct slice collection, struct slice id);
uint32_t cascade_find_deleted_parent(struct cascade *, const struct reference *, struct slice value);

/* Sets the error for more actions than one log entry can hold (rule 16). */
enum integrity_verdict cascade_refuse_too_large(size_t limit, const char *unit, struct error *);

#endif
