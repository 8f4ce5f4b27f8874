/* Tells the writes of a bulk change from the others in a range of revisions, for --only-bulk.
 *
 * An entry from below protocol version 12 does not name its request. A full entry of a bulk change is known
 * by its size, but the small last one looks like an ordinary write. So a first replay looks for signs. */
#ifndef CORACLE_CMD_UNDO_BULK_GUESS_H
#define CORACLE_CMD_UNDO_BULK_GUESS_H

#include "cmd/undo/plan.h"

enum { BULK_FIELD_HASHES = 4096 };

/* A small entry that may be the end of a bulk change. A score of 0 rules it out. */
struct bulk_end {
  uint64_t revision;
  size_t score;
};

/* The caller sets the first field before the replay. Without a replay, all zero knows no sign. */
struct bulk_guess {
  const struct undo_rules *rules;
  bool has_bulk;
  bool keeps_transactions; /* the range's first bulk change is of another form, so large ones are not it */
  bool has_patched_fields;
  bool patched_fields[BULK_FIELD_HASHES]; /* by the hash of its path: a bulk patch has changed that field */
  struct bulk_end best, newest; /* more writes of the newest may follow, so it is not yet compared */
};

/* The callback of that replay; its argument is the struct bulk_guess. */
void bulk_guess_visit(void *argument, const struct past_change *);
/* Returns the revision of the small entry that ends the range's last bulk change, or 0. */
uint64_t bulk_guess_end(const struct bulk_guess *);
/* One patch changes the same fields throughout. Returns true if the write changes only others. */
bool bulk_guess_is_other_patch(const struct bulk_guess *, const struct past_change *);

#endif
