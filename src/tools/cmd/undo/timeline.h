/* The writes of one document, from the mistake on, and which of them the undos among them have cancelled.
 *
 * The values show what an undo has taken back. It gives a field a value that it has had before, and so
 * cancels the writes of that field since then. undo_timeline_cancel() rewrites the versions as if neither had
 * happened. An undo's increment cancels nothing; see earlier_undos.h.
 *
 * Values cannot tell everything. After an import, a drop and the drop's undo, the documents are deleted both
 * by an undo of the import and by an undo of that undo. So an undo of ordinary writes has a mark in its
 * change id, and never cancels another undo.
 *
 * A change id is marked if its lowest 16 bits are 0. An undo has the mark if it takes back a change
 * or a period, and reverts no earlier undo. Version 0.4.0 sets no marks, but one in 65,536 of its undos is
 * marked by chance. Where the values of its other undos leave it open, the later undo is taken to have
 * cancelled the earlier one. Repeating the earlier undo then proposes writes again. */
#ifndef CORACLE_CMD_UNDO_TIMELINE_H
#define CORACLE_CMD_UNDO_TIMELINE_H

#include "base/array.h"
#include "client/retry.h"
#include "cmd/undo/earlier_undos.h"
#include "cmd/undo/plan.h"

enum undo_author {
  BY_MISTAKE,
  BY_MISTAKEN_UNDO, /* the mistake is itself an undo */
  BY_EXPIRY,
  BY_LOAD,    /* an import or a restore, whose values do not depend on the stored ones */
  BY_FILLING, /* one that follows a schema which is taken back; it only adds what the wanted version lacks */
  BY_OTHER,
  BY_MARKED_UNDO, /* it takes back only ordinary writes */
  BY_UNDO,        /* it may take back another undo; version 0.4.0 writes no marks */
};

static inline bool is_by_mistake(enum undo_author author) {
  return author <= BY_MISTAKEN_UNDO;
}

static inline bool is_by_undo(enum undo_author author) {
  return author >= BY_MARKED_UNDO;
}

/* Returns the author of a write that is no part of the mistake. */
enum undo_author undo_author_of(const struct past_change *);
/* Makes the text for an undo's header Prefer: change=ID. A mark takes about 65,000 hashes. */
void undo_make_change_id(bool is_marked, char text[RETRY_KEY_BYTES]);

/* An intent says who made a write, and which fields it named. If all its members are zero, the write may have
 * set any field. */
struct undo_intent {
  struct slice notes; /* the fields of its patch (store/notes.h); `at` is NULL if it has no notes */
  uint64_t change;    /* its change id, or 0 */
  bool is_taken_back; /* an undo has named it as a mistake, so it has meant no value that it repeats */
  bool is_own; /* an undo of this mistake has sent the patch, perhaps for a version that it had not seen */
  enum undo_relation relation;
};

/* Takes the writes of the history in order. */
struct undo_intent undo_intent_of(struct earlier_undos *, const struct past_change *, bool is_mistake);

struct undo_step {
  struct store_record *record; /* as it was written; NULL for a deletion */
  enum undo_author author;
  struct undo_version version; /* the record's, without the cancelled writes */
  struct undo_intent intent;
};

/* All zero is empty. The first step is the version before the mistake. */
struct undo_timeline {
  ARRAY_OF(struct undo_step) steps; /* each has a reference to its record */
  ARRAY_OF(char *) texts;           /* notes, and the bodies that no record has; owned */
  uint64_t bytes;                   /* the memory of the steps */
};

/* The intent is copied, and may be NULL. */
void undo_timeline_add(struct undo_timeline *, struct store_record *, enum undo_author,
                       const struct undo_intent *);
/* Call this once, after the last undo. It does not change the last version. */
void undo_timeline_cancel(struct undo_timeline *, const struct undo_rules *);
/* Returns true if nothing is left of a step: it is an undo, or undos have cancelled all of it. */
bool undo_timeline_is_cancelled(const struct undo_timeline *, const struct undo_rules *, size_t step);
void undo_timeline_close(struct undo_timeline *);

/* Returns true if two versions have the same meaning and deadline. */
bool undo_is_same_version(const struct undo_rules *, struct undo_version older, struct undo_version newer);

#endif
