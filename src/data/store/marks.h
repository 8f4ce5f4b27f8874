/* The marks of terms, which give each history of a cluster an identity.
 *
 * A leader logs a random mark before the first command of its term. The mark covers its own entry, and all
 * commands up to the next mark. Nodes that are restored from old disks may repeat terms and log indexes, but
 * never a mark. So two logs are equal up to a command if the same mark covers that command in both.
 *
 * A list of marks has the same bytes in the store, in an image and between nodes: the fields of each mark,
 * little-endian, oldest mark first. */
#ifndef CORACLE_STORE_MARKS_H
#define CORACLE_STORE_MARKS_H

#include "base/bytes.h"

enum {
  TERM_MARKS_MAX = 1000, /* a list keeps the newest ones; the state hash depends on this number */
  TERM_MARK_BYTES = 4 * 8,
};

struct term_mark {
  uint64_t term, id;          /* the id is random */
  uint64_t revision;          /* log index of the mark */
  uint64_t previous_revision; /* log index of the command before it, where the previous mark ends; or 0 */
};

/* The marks of a log, up to one of its commands. */
struct marks {
  struct slice list; /* not owned */
  uint64_t revision; /* log index of that command, where the newest mark ends */
};

/* Adds a mark, and drops the oldest one if the list is full. */
void marks_append(struct bytes *list, const struct term_mark *);
/* Returns false if no log can have these marks. The functions below take only valid marks. */
bool marks_are_valid(struct marks);

enum marks_verdict {
  MARKS_FIT,     /* the leader's log has all of the follower's commands */
  MARKS_DIFFER,  /* it lacks the newest one */
  MARKS_UNKNOWN, /* the follower has no mark, or the leader has dropped marks that old */
};
enum marks_verdict marks_compare(struct marks follower, struct marks leader);
/* Returns the revision of a follower's mark for whose term the leader has another mark, or 0. */
uint64_t marks_find_repeated_term(struct marks follower, struct marks leader);

/* Returns the term of the command at that log index, or 0 if the marks do not reach back to it. */
uint64_t marks_term_at(struct marks, uint64_t revision);

struct store;
/* The list is borrowed until the store changes. */
struct marks store_marks(const struct store *);

#endif
