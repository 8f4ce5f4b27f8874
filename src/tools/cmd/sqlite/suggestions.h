/* The choices that lose nothing, but that the user may want otherwise, each with the options that change it.
 * They end the plan. A choice that could store a wrong result is a doubt instead (doubts.h).
 *
 *     Please check:
 *       These integers are all 0 or 1. To make them booleans:
 *         --booleans=users.verified --booleans='users.is admin'
 */
#ifndef CORACLE_CMD_SQLITE_SUGGESTIONS_H
#define CORACLE_CMD_SQLITE_SUGGESTIONS_H

#include "base/array.h"
#include "base/bytes.h"

#define STAY_NUMBERS(reason) "These stay numbers, since " reason ". To read them as Unix times anyway"

#define SUGGESTION_TOPICS(X)                                                                                 \
  X(SUGGEST_BARE_UUIDS, "Python's models look for UUIDs with hyphens. To add them")                          \
  X(SUGGEST_POSSIBLE_BOOLEANS, "These integers are all 0 or 1. To make them booleans")                       \
  X(SUGGEST_POSSIBLE_TIMES, "These integers look like recent times. To convert them")                        \
  X(SUGGEST_TICKS, STAY_NUMBERS("they look like .NET's ticks"))                                              \
  X(SUGGEST_SPREADSHEET_DAYS, STAY_NUMBERS("they look like a spreadsheet's days"))                           \
  X(SUGGEST_DIGITS, STAY_NUMBERS("they look like YYYYMMDD"))                                                 \
  X(SUGGEST_CORE_DATA, STAY_NUMBERS("the file is from Core Data, which counts from 2001"))                   \
  X(SUGGEST_MIXED_UNITS, "These stay numbers, since they seem to mix units. To read all in the finest unit") \
  X(SUGGEST_JULIAN_ZERO, "These stay numbers, since they mix Julian days with 0. To make them times, "       \
                         "with null for 0")                                                                  \
  X(SUGGEST_GUESSED_JSON,                                                                                    \
    "These columns have held only JSON objects and arrays, and will refuse other text. "                     \
    "To keep them as text")                                                                                  \
  X(SUGGEST_GUESSED_TIMES, "These columns are not declared as times, but look like them, and will refuse "   \
                           "other values. To keep them as they are")                                         \
  X(SUGGEST_NEVER, "The latest time of these columns seems to mean \"never\", so it has not decided their "  \
                   "unit. To keep the numbers")

enum suggestion_topic {
#define X(topic, text) topic,
  SUGGESTION_TOPICS(X)
#undef X
      SUGGESTION_TOPICS_N
};

/* All zero: none. */
struct suggestions {
  ARRAY_OF(char *) options[SUGGESTION_TOPICS_N]; /* owned */
};

/* The option is a word for a shell, such as --text='a.b c'. It is copied. */
void suggestions_add(struct suggestions *, enum suggestion_topic, const char *option);
void suggestions_append_text(const struct suggestions *, struct bytes *out);
void suggestions_close(struct suggestions *);

#endif
