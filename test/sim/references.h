/* The workload "references": writes of every route to a few documents that refer to each other, beside
 * declarations and restores (bursts.h). A seed draws its references, so it may have cycles and diamonds.
 *
 * world_references.c finds orphans of verified references. Beyond that:
 *
 *   - Only a restore makes a new orphan, also under an unverified reference.
 *   - A document is deleted only if a request names it, or if it cascades from one that is deleted with it.
 *   - An action of `null` changes only references to deleted parents, and loses no concurrent write.
 *   - An undo has no actions.
 *   - A refusal of a single put or delete was true at some moment of its request.
 *   - In the end, each reference can be verified unless it has orphans.
 *
 * Some seeds rename the field a of r0 to z. It then has two references for a while, so from there on only
 * the last of these checks applies.
 *
 *   references.c        the requests
 *   references_check.c  the checks */
#ifndef CORACLE_SIM_REFERENCES_H
#define CORACLE_SIM_REFERENCES_H

#include "base/array.h"
#include "bursts.h"

/* The collections are r0, r1 and r2. Their ids are 1 to ROWS; 0 stands for null. */
enum { RELATED_MAX = 3, ROWS = 6 };
enum { FIELD_TOP, FIELD_NESTED, FIELD_ID, FIELDS };
enum action { ACTION_NONE, ACTION_REFUSE, ACTION_CASCADE, ACTION_NULL, ACTIONS };
extern const char *const action_names[ACTIONS];

/* A single put or delete notes its collection and id. */
enum { CALL_PUT = 1, CALL_DELETE };
enum { NOTE_COLLECTION, NOTE_ID };

struct foreign_key {
  enum action action; /* ACTION_NONE: it is not declared */
  unsigned to;
  bool is_unverified;
};

struct related_row {
  uint64_t value; /* 0: the document does not exist */
  uint64_t revision;
  unsigned parents[FIELDS];
  bool expires;
};

struct related_state {
  uint64_t index;
  struct foreign_key keys[RELATED_MAX][FIELDS];
  struct related_row rows[RELATED_MAX][ROWS + 1];
};

struct related {
  struct sim *sim;
  struct bursts bursts;
  unsigned collections_n, declaring_percent, restoring_percent;
  bool renames, is_renamed;
  struct foreign_key wanted[RELATED_MAX][FIELDS];
  struct related_state now;
  ARRAY_OF(struct related_state) past; /* after each command */
  ARRAY_OF(uint32_t) deletes;          /* for each transaction, the row_bit() of the rows that it deletes */
  uint32_t split_rows;    /* those that a delete with atomic=false may have matched, if it can go in parts */
  struct ledger versions; /* the set of all rows and their values */
};

static inline uint32_t row_bit(unsigned collection, unsigned id) {
  return UINT32_C(1) << (collection * (ROWS + 1) + id);
}

static inline uint32_t collection_bits(unsigned collection) {
  return row_bit(collection + 1, 0) - row_bit(collection, 1);
}

const char *related_field_name(const struct related *, unsigned collection, unsigned field);
bool related_is_orphan(const struct related_state *, const struct foreign_key *, unsigned parent);
void related_observe(void *related, const struct model_change *);
void related_check_entry(void *related, const struct model *);
void related_check_call(void *related, struct burst_call *, int status, json_t *body);

#endif
