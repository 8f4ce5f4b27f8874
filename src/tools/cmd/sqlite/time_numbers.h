/* Finds the unit of a column's numbers if they are times, and the signs that they are no Unix times at all.
 * Applications write 0 for "not yet" in every unit, so zeros prove nothing here.
 *
 * A time in January 1970 has the same number as a recent time in a coarser unit: 1641600000 is 1970-01-20 in
 * milliseconds, and 2022-01-08 in seconds. Only the column's other numbers can tell which is meant. */
#ifndef CORACLE_CMD_SQLITE_TIME_NUMBERS_H
#define CORACLE_CMD_SQLITE_TIME_NUMBERS_H

#include "cmd/sqlite/conversion.h"

/* The least and the greatest of some numbers other than 0. Both are 0 without any. */
struct number_range {
  struct sql_value least, greatest;
};

void number_range_add(struct number_range *, const struct sql_value *);

/* Other ways to write a time as a number. Each is a bit, so that they form sets. */
enum time_notation {
  NOTATION_TICKS = 1 << 0,            /* .NET counts 100 ns since the year 1 */
  NOTATION_SPREADSHEET_DAYS = 1 << 1, /* since 1900 */
  NOTATION_DIGITS = 1 << 2,           /* YYYYMMDD, perhaps with hhmmss */
};

/* How a column's numbers lie around the start of 1970, if they are read in one unit. */
struct spread_around_1970 {
  uint64_t near_n;    /* within a month of it, where the numbers of coarser units gather */
  uint64_t decade_n;  /* further away, but within ten years */
  double earliest_ms; /* of all that are further away; 0 without any */
  double latest_ms;
  double distance_ms; /* of the nearest of those */

  /* Of the near numbers that are recent times in a coarser unit: the earliest such time; 0 without any. */
  double coarser_ms;
};

/* All zero: there are no numbers. */
struct number_summary {
  struct number_range all;
  struct number_range by_unit[UNIT_NANOSECONDS + 1]; /* the unit that each number's magnitude suggests */
  bool is_recent[TIME_UNITS_N];                      /* in that unit, a number falls in 2001 to 2038 */
  unsigned suggested, ruled_out;                     /* sets of enum time_notation */
  struct spread_around_1970 spread[UNIT_NANOSECONDS + 1];
  bool has_zero, has_real;
};

void number_summary_add(struct number_summary *, const struct sql_value *);

enum time_unit number_summary_unit(const struct number_summary *);
/* Returns true if the greatest number means "never", and would suggest a finer unit than the others. */
bool number_summary_has_never(const struct number_summary *);
/* Returns true if the greatest number may mean "never", but the others are so few that all may be times
 * around 1970 in a finer unit instead. */
bool number_summary_has_two_readings(const struct number_summary *);
/* Returns true if no number is a time in 2001 to 2038, so that they may count from another date than 1970. A
 * column that has only 0 and "never" shows no such thing. */
bool number_summary_is_unusual(const struct number_summary *);

/* Says whether some numbers are recent times in a coarser unit than the column's. */
enum second_unit {
  SECOND_UNIT_NONE,     /* no number could be such a time */
  SECOND_UNIT_UNLIKELY, /* some could, but as times in January 1970 they lie among many others */
  SECOND_UNIT_OPEN,     /* January 1970 fits better, but too few numbers show that */
  SECOND_UNIT_LIKELY,
};
enum second_unit number_summary_second_unit(const struct number_summary *);

/* Returns true if most times are before 1886 or after 2054. The next finer unit has those around 1970. */
bool number_summary_is_mostly_distant(const struct number_summary *);
/* Returns true if all numbers fit the notation, and at least one is typical of it. */
bool number_summary_has_notation(const struct number_summary *, enum time_notation);

#endif
