/* The remarks of a plan. They are printed by topic, so that many tables still give few lines:
 *
 *     Left behind:
 *       references: orders (coupon: 2 orphans, shop+till: several columns), visits (user: 1 orphan)
 */
#ifndef CORACLE_CMD_SQLITE_NOTES_H
#define CORACLE_CMD_SQLITE_NOTES_H

#include "base/array.h"
#include "base/bytes.h"

#define NOTE_TOPICS(X)                                                                                       \
  /* Converted */                                                                                            \
  X(NOTE_RENAMED, "names")                                                                                   \
  X(NOTE_FULL_TEXT, "full-text tables to ordinary ones, without a search")                                   \
  X(NOTE_BOOLEANS, "booleans")                                                                               \
  X(NOTE_JSON, "JSON")                                                                                       \
  X(NOTE_DATES, "dates")                                                                                     \
  X(NOTE_MICROSECONDS, "times with microseconds")                                                            \
  X(NOTE_CUT_TIMES, "cut to microseconds")                                                                   \
  X(NOTE_ROUNDED_TIMES, "rounded to microseconds")                                                           \
  X(NOTE_ROUNDED_DAYS, "rounded to milliseconds")                                                            \
  X(NOTE_AMBIGUOUS_TIMES, "times within a change of the clocks, to the earlier moment")                      \
  X(NOTE_EMPTY_TIMES, "'' to null")                                                                          \
  X(NOTE_ZERO_TIMES, "0 to null")                                                                            \
  X(NOTE_UUIDS, "UUIDs, with hyphens")                                                                       \
  X(NOTE_BLOBS, "blobs to base64")                                                                           \
  X(NOTE_INVALID_TEXTS, "texts that are not UTF-8 to base64")                                                \
  X(NOTE_INFINITIES, "infinity to 9e999")                                                                    \
  /* Not converted */                                                                                        \
  X(NOTE_KEPT, "as requested")                                                                               \
  X(NOTE_BARE_UUIDS, "UUIDs without hyphens")                                                                \
  X(NOTE_UNFIT_KEYS, "keys whose values are not distinct, valid ids")                                        \
  X(NOTE_MISFITS, "some values do not fit the type")                                                         \
  X(NOTE_MIXED, "both numbers and text")                                                                     \
  X(NOTE_HUGE_INTEGERS, "integers beyond 2^53, which JavaScript's numbers round")                            \
  /* Left behind */                                                                                          \
  X(LEFT_UNIQUENESS, "uniqueness")                                                                           \
  X(LEFT_REFERENCES, "references")                                                                           \
  X(LEFT_ACTIONS, "actions on delete")                                                                       \
  X(LEFT_CHECKS, "checks")                                                                                   \
  X(LEFT_DEFAULTS, "defaults")                                                                               \
  X(LEFT_FORMULAS, "formulas of generated columns")                                                          \
  X(LEFT_TRIGGERS, "triggers")                                                                               \
  X(LEFT_INDEXES, "indexes")                                                                                 \
  X(LEFT_VIEWS, "views")                                                                                     \
  X(LEFT_VIRTUAL_TABLES, "virtual tables")                                                                   \
  X(LEFT_SHADOW_TABLES, "shadow tables")                                                                     \
  X(LEFT_ROWS, "rows")                                                                                       \
  /* Already in the cluster */                                                                               \
  X(NOTE_COMPLETE, "all rows")                                                                               \
  X(NOTE_INCOMPLETE, "some rows (the others are added, even if they were deleted there)")

enum note_topic {
#define X(topic, title) topic,
  NOTE_TOPICS(X)
#undef X
      NOTE_TOPICS_N
};

struct note {
  const char *collection; /* not owned; NULL if the text stands alone */
  char *text;             /* owned; fit for a terminal */
};

/* All zero: none. */
struct notes {
  ARRAY_OF(struct note) of[NOTE_TOPICS_N];
};

__attribute__((format(printf, 4, 5))) void notes_add(struct notes *, enum note_topic, const char *collection,
                                                     const char *format, ...);
void notes_append_text(const struct notes *, struct bytes *out);
/* Appends a JSON array with a string for each thing that is left behind, other than rows. */
void notes_append_left_behind(const struct notes *, struct bytes *out);
void notes_close(struct notes *);

#endif
