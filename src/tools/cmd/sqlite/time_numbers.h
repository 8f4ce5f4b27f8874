/* Finds the unit of a column's numbers if they are times, and the signs that they are no Unix times at all.
 * Applications write 0 for "not yet" in every unit, so zeros prove nothing here. */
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

/* All zero: there are no numbers. */
struct number_summary {
  struct number_range all;
  struct number_range by_unit[UNIT_NANOSECONDS + 1]; /* the unit that each number's magnitude suggests */
  bool is_recent[TIME_UNITS_N];                      /* in that unit, a number falls in 2001 to 2038 */
  unsigned suggested, ruled_out;                     /* sets of enum time_notation */
  bool has_zero, has_real;
};

void number_summary_add(struct number_summary *, const struct sql_value *);

enum time_unit number_summary_unit(const struct number_summary *);
/* Returns true if the greatest number means "never", and would suggest a finer unit than the others. */
bool number_summary_has_never(const struct number_summary *);
/* Returns true if a number is a recent time in a coarser unit than the column's. */
bool number_summary_has_mixed_units(const struct number_summary *);
/* Returns true if all numbers fit the notation, and at least one is typical of it. */
bool number_summary_has_notation(const struct number_summary *, enum time_notation);

#endif
