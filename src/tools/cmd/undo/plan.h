/* The plan of an undo: what happens to each document when a collection goes back to an earlier revision.
 *
 * Deadlines are absolute. A version that is past its deadline counts as absent, since it would be gone by now
 * without the mistake too. A document that exists and expires may be a lock that somebody holds, so it stays
 * unless the user asks for it. */
#ifndef CORACLE_CMD_UNDO_PLAN_H
#define CORACLE_CMD_UNDO_PLAN_H

#include "offline/past.h"

#include <assert.h>

/* The user's choices. */
struct undo_rules {
  bool keep_changed, delete_new, include_expiring;
};

/* The first three are writes. */
enum undo_action {
  UNDO_RESTORE,       /* the document was deleted since */
  UNDO_REVERT,        /* it was changed since */
  UNDO_DELETE,        /* it was created since */
  UNDO_UNCHANGED,     /* it has the same bytes and deadline */
  UNDO_KEEP_CHANGED,  /* the rules keep it */
  UNDO_KEEP_NEW,      /* likewise */
  UNDO_KEEP_EXPIRING, /* likewise */
  UNDO_EXPIRED,       /* it is gone, and past its deadline */
  UNDO_ACTIONS_N
};

enum undo_state { UNDO_PENDING, UNDO_BLOCKED, UNDO_FINISHED };

struct undo_write {
  const struct store_record *then; /* the version to write; NULL deletes the document */
  const struct store_record *now;  /* the version that was counted; NULL if there is none */
  enum undo_state state;           /* for the writer */
};

enum { UNDO_EXAMPLES_MAX = 3 };

struct undo_plan {
  struct undo_write *writes; /* in the order of ids; owned */
  struct undo_write **order; /* the same writes, in the order in which to make them; owned */
  size_t writes_n;
  uint64_t counts[UNDO_ACTIONS_N];
  struct slice examples[UNDO_ACTIONS_N][UNDO_EXAMPLES_MAX]; /* the first ids of each action */
};

/* `clock_ms` is the cluster clock. The documents must outlive the plan. */
void undo_plan_make(struct undo_plan *, const struct past_documents *then, const struct past_documents *now,
                    const struct undo_rules *, uint64_t clock_ms);
void undo_plan_close(struct undo_plan *);

/* Returns the write of a document, or NULL if the plan leaves the document alone. */
struct undo_write *undo_plan_find(const struct undo_plan *, struct slice id);

static inline struct slice undo_write_id(const struct undo_write *write) {
  assert(write->then != NULL || write->now != NULL);
  return store_record_id(write->then != NULL ? write->then : write->now);
}

static inline bool undo_is_expired(const struct store_record *record, uint64_t clock_ms) {
  return record->expires && store_record_expires_ms(record) <= clock_ms;
}

#endif
