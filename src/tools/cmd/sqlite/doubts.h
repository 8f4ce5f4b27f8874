/* The guesses that may be wrong, each with the options that change it. They end the plan, and the gravest
 * comes last, next to the question:
 *
 *     Please check:
 *       These integers are all 0 or 1. To make them booleans:
 *         --booleans=users.verified --booleans='users.is admin'
 */
#ifndef CORACLE_CMD_SQLITE_DOUBTS_H
#define CORACLE_CMD_SQLITE_DOUBTS_H

#include "base/array.h"
#include "base/bytes.h"

#define STAY_NUMBERS(reason) "These stay numbers, since " reason ". To read them as Unix times anyway"

#define DOUBT_TOPICS(X)                                                                                      \
  X(DOUBT_BARE_UUIDS, "Python's models look for UUIDs with hyphens. To add them")                            \
  X(DOUBT_POSSIBLE_BOOLEANS, "These integers are all 0 or 1. To make them booleans")                         \
  X(DOUBT_POSSIBLE_TIMES, "These integers look like recent times. To convert them")                          \
  X(DOUBT_TICKS, STAY_NUMBERS("they look like .NET's ticks"))                                                \
  X(DOUBT_SPREADSHEET_DAYS, STAY_NUMBERS("they look like a spreadsheet's days"))                             \
  X(DOUBT_DIGITS, STAY_NUMBERS("they look like YYYYMMDD"))                                                   \
  X(DOUBT_CORE_DATA, STAY_NUMBERS("the file is from Core Data, which counts from 2001"))                     \
  X(DOUBT_MIXED_UNITS, "These stay numbers, since they seem to mix units. To read all in the finest unit")   \
  X(DOUBT_JULIAN_ZERO, "These stay numbers, since they mix Julian days with 0. To make them times, "         \
                       "with null for 0")                                                                    \
  X(DOUBT_GUESSED_JSON, "These columns have held only JSON objects and arrays, and will refuse other text. " \
                        "To keep them as text")                                                              \
  X(DOUBT_GUESSED_TIMES, "These columns are not declared as times, but look like them, and will refuse "     \
                         "other values. To keep them as they are")                                           \
  X(DOUBT_NEVER, "The latest time of these columns seems to mean \"never\", so it has not decided their "    \
                 "unit. To keep the numbers")                                                                \
  X(DOUBT_NEVER_OR_1970,                                                                                     \
    "A few values leave the unit of these columns open. The latest may mean \"never\", "                     \
    "or all may be times around 1970 in a finer unit. To keep the numbers")                                  \
  X(DOUBT_JANUARY_1970, "The unit of these columns is open. Some values become times in January 1970, but "  \
                        "may be recent times in a coarser unit. To keep the numbers")                        \
  X(DOUBT_DISTANT_TIMES, "Most times of these columns are before 1886 or after 2054. They may be times "     \
                         "around 1970 in a finer unit. To keep the numbers")                                 \
  X(DOUBT_UNUSUAL_TIMES, "No number of these columns becomes a time in 2001 to 2038, so they may count "     \
                         "from another date. To keep the numbers")                                           \
  X(DOUBT_FULL_TEXT, "The rows of full-text tables stay behind, and may be the only copy of their text. To " \
                     "import them too, as ordinary tables")                                                  \
  X(DOUBT_LOCAL_DEFAULT, "Warning: these columns are read as UTC, but their default writes 'localtime'. "    \
                         "Name the zone of the application's host, as in")                                   \
  X(DOUBT_UTC_DEFAULT, "Warning: the zone shifts these columns, but their default writes UTC, as "           \
                       "CURRENT_TIMESTAMP does. To read them as UTC")

enum doubt_topic {
#define X(topic, text) topic,
  DOUBT_TOPICS(X)
#undef X
      DOUBT_TOPICS_N
};

/* All zero: none. */
struct doubts {
  ARRAY_OF(char *) options[DOUBT_TOPICS_N]; /* owned */
};

/* The option is a word for a shell, such as --text='a.b c'. It is copied. */
void doubts_add(struct doubts *, enum doubt_topic, const char *option);
void doubts_append_text(const struct doubts *, struct bytes *out);
void doubts_close(struct doubts *);

#endif
