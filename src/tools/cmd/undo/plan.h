/* The plan of an undo: what happens to each document. It comes from two states of a collection, or from a
 * range of revisions (range.h).
 *
 * Deadlines are absolute. A version that is past its deadline counts as absent, since it would be gone by now
 * without the mistake too. A document that exists and expires may be a lock that somebody holds, so it stays
 * unless it was permanent before, or the user asks for it. */
#ifndef CORACLE_CMD_UNDO_PLAN_H
#define CORACLE_CMD_UNDO_PLAN_H

#include "base/array.h"
#include "cmd/undo/tables.h"
#include "json/text.h"

struct evaluator;
struct later_fields;

/* The user's choices. */
struct undo_rules {
  bool keep_changed, delete_new, include_expiring, split_transactions, keep_timestamps, keep_defaults,
      revert_repeated;
  const char *subtract;          /* the paths of fields, with commas between them; or NULL */
  struct bytes *unnamed_sums;    /* likewise: it gets those that stay for lack of `subtract`; or NULL */
  struct bytes *named_sums;      /* likewise: it gets those of `subtract` that have the mistake; or NULL */
  struct evaluator *where;       /* NULL selects all documents */
  struct bytes *ambiguity;       /* with `where`: it gets the reason if a document matches by accident */
  uint8_t seed[JSON_SEED_BYTES]; /* random, for json_check() */
  struct undo_tables *tables;    /* NULL compares the versions as they are stored */
};

/* Returns true if the text is valid JSON. A bug in version 0.1.0 could store other documents. */
bool undo_is_json(const struct undo_rules *, struct slice text);
bool undo_selects(const struct undo_rules *, const struct store_record *);

struct undo_version {
  struct slice body;   /* at == NULL: there is no document */
  uint64_t expires_ms; /* by the cluster clock; 0: never */
};
struct undo_version undo_version_of(const struct store_record *); /* accepts NULL */
/* Returns true if `now_ms` is the deadline `wanted_ms`, as exactly as an undo can write it. */
bool undo_has_deadline(uint64_t wanted_ms, uint64_t now_ms);

static inline bool undo_is_expired(struct undo_version version, uint64_t clock_ms) {
  return version.expires_ms != 0 && version.expires_ms <= clock_ms;
}

/* The first three are writes. */
enum undo_action {
  UNDO_RESTORE,          /* the document was deleted */
  UNDO_REVERT,           /* it was changed */
  UNDO_DELETE,           /* it was created */
  UNDO_UNCHANGED,        /* it has the same bytes and deadline */
  UNDO_KEEP_CHANGED,     /* the rules keep it */
  UNDO_KEEP_NEW,         /* likewise */
  UNDO_KEEP_EXPIRING,    /* likewise */
  UNDO_EXPIRED,          /* it is gone, and past its deadline */
  UNDO_KEEP_LATER,       /* a later write has overtaken the mistake; other fields may still be reverted */
  UNDO_KEEP_TRANSACTION, /* another document of its transaction must stay */
  UNDO_ACTIONS_N
};

static inline bool undo_action_writes(enum undo_action action) {
  return action <= UNDO_DELETE;
}

enum __attribute__((packed)) undo_state { UNDO_PENDING, UNDO_BLOCKED, UNDO_FINISHED };

struct undo_name {
  struct slice collection, id;
};
struct undo_name undo_name_of(const struct store_record *);
int undo_compare_names(const struct undo_name *, const struct undo_name *);

/* A group has the writes that take back one transaction, or several that share documents. */
struct undo_group {
  uint64_t revision;          /* of one of these transactions; no other group has it */
  struct undo_write **writes; /* a part of the plan's order: restorations first, deletions last */
  size_t n;
  bool is_in_parts; /* it is too large for one request */
};

struct undo_write {
  struct undo_name name;
  struct undo_group *group;        /* NULL if the write is independent; not owned */
  struct undo_version wanted;      /* the version to write */
  const struct store_record *now;  /* the version that was counted; NULL if there is none */
  const struct undo_group *cycle;  /* the writes that must be one request with it (sequence.h), or NULL */
  const struct later_fields *sums; /* the fields to increment, or NULL; not owned */
  uint32_t first_need;             /* as `next` in struct undo_need */
  enum undo_state state;           /* for the writer */
  bool is_written;                 /* likewise */
  bool is_rejected;                /* likewise: the document is still as it was counted */
  bool is_busy;        /* likewise: a client has written it since, so only its fields are reverted */
  bool is_correction;  /* an earlier count of this undo has patched the document already */
  bool omits_defaults; /* `wanted` lacks a default that --keep-defaults would add */
};

/* An item in the list of the writes that references require before another. */
struct undo_need {
  struct undo_write *write;
  uint32_t next; /* a position in plan->needs, from 1; 0 ends the list */
};

/* Returns true if the document is the wanted version already. */
bool undo_is_unchanged(const struct undo_write *);

static inline enum undo_action undo_write_action(const struct undo_write *write) {
  return write->wanted.body.at == NULL ? UNDO_DELETE : write->now == NULL ? UNDO_RESTORE : UNDO_REVERT;
}

/* The lists of documents that the user should look at. */
enum undo_list {
  UNDO_LATER_WRITES,      /* those of UNDO_KEEP_LATER */
  UNDO_KEPT_TRANSACTIONS, /* those of UNDO_KEEP_TRANSACTION */
  UNDO_SUBTRACTIONS,      /* the undo subtracts the mistake from one of their sums */
  UNDO_MAYBE_CORRECTED,   /* a later increment of such a sum may have taken the mistake out already */
  UNDO_KEPT_EXPIRING,     /* those of UNDO_KEEP_EXPIRING */
  UNDO_CUT_TIMES,         /* they are written with a time that has lost digits (cut_times.h) */
  UNDO_LISTS_N
};

struct undo_note {
  struct undo_name name;
  const char *reason; /* it may contain a user's text */
};

struct undo_notes {
  struct undo_note *all; /* in the order of names; owned */
  size_t n, capacity;
};

/* A write that would give its document to another parent, which has taken the deleted parent's id. */
struct undo_stray_child {
  struct undo_write *write;
  const struct undo_name *parent; /* in plan->reused_ids */
};

enum { UNDO_EXAMPLES_MAX = 3 };

/* All zero is an empty plan. The documents must outlive it. */
struct undo_plan {
  struct undo_write *writes; /* in the order of names; owned */
  struct undo_write **order; /* the same writes, in the order in which to make them; owned */
  size_t writes_n, writes_capacity;
  size_t grouped_n; /* the number of writes that have a group; they come first in `order` */
  struct undo_notes lists[UNDO_LISTS_N];
  uint64_t split_revision; /* a transaction of which the user's choices take back only a part, or 0 */
  bool has_transactions;   /* the mistake has some, so --where might split one */
  bool omits_defaults;     /* one of the writes does */
  uint64_t repeated_n;     /* the documents with a field that stays for lack of --revert-repeated */
  uint64_t counts[UNDO_ACTIONS_N];
  struct undo_name examples[UNDO_ACTIONS_N][UNDO_EXAMPLES_MAX]; /* the first documents of each action */
  ARRAY_OF(struct store_record *) versions; /* references to the completed versions that only the plan has */

  struct undo_write **sequence; /* takes the place of `order` if references require that; owned, or NULL */
  ARRAY_OF(struct undo_need) needs;
  ARRAY_OF(struct undo_group) cycles; /* parts of `sequence` */

  ARRAY_OF(struct undo_name) reused_ids; /* deleted, and created again with other content; sorted */
  ARRAY_OF(struct undo_stray_child) stray_children; /* the writer leaves them as they are */
};

/* Plans to put all documents back as they were then. `clock_ms` is the cluster clock. */
void undo_plan_make(struct undo_plan *, const struct past_documents *then, const struct past_documents *now,
                    const struct undo_rules *, uint64_t clock_ms);
void undo_plan_close(struct undo_plan *);

/* Does undo_tables_adapt() if the write would store its wanted version, which comes from `stored`. Sets
 * write->omits_defaults. */
bool undo_adapt_write(struct undo_write *, struct store_record *stored, const struct undo_rules *,
                      struct bytes *out);
enum undo_action undo_choose_action(const struct undo_write *, const struct undo_rules *, uint64_t clock_ms);

/* These are the steps of making a plan. Documents come in the order of their names. */
void undo_plan_add(struct undo_plan *, struct undo_write, enum undo_action);
void undo_plan_note(struct undo_plan *, enum undo_list, struct undo_note);
void undo_plan_order(struct undo_plan *);

/* Returns the write of a document, or NULL if the plan leaves the document alone. */
struct undo_write *undo_plan_find(const struct undo_plan *, struct undo_name);

#endif
