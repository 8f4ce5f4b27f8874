#include "cmd/sqlite/time_numbers.h"

#include "base/calendar.h"

#include <math.h>

enum { NEAR_DAYS = 31, DECADE_DAYS = 3653 }; /* on each side of 1970-01-01 */

static const double DAY_AS_MS = 1000.0 * DAY_S;

/* ---- One number ---- */

/* A double lacks the last digits of a large integer. */
static bool is_less(const struct sql_value *a, const struct sql_value *b) {
  return a->type == SQL_INTEGER && b->type == SQL_INTEGER ? a->integer < b->integer : a->number < b->number;
}

void number_range_add(struct number_range *range, const struct sql_value *value) {
  if (value->number == 0) return;
  if (range->least.number == 0 || is_less(value, &range->least)) range->least = *value;
  if (range->greatest.number == 0 || is_less(&range->greatest, value)) range->greatest = *value;
}

static double ms_of_day(int year, int month, int day) {
  return (double)calendar_days(year, month, day) * DAY_AS_MS;
}

/* Returns the year of a number such as 20260301 or 20260301120000, or 0 if its digits are no date. */
static int year_of_digits(const struct sql_value *value) {
  enum { DATE_MAX = 99991231, TIME_OF_DAY_SCALE = 1000000 };
  const int64_t date = value->integer > DATE_MAX ? value->integer / TIME_OF_DAY_SCALE : value->integer;
  if (date <= 0 || date > DATE_MAX) return 0;
  const int year = (int)(date / 10000);
  return calendar_has_day(year, (int)(date / 100 % 100), (int)(date % 100)) ? year : 0;
}

/* A notation's limits, such as the year 9999, do not rule it out, but do not suggest it either. */
static void judge_notations(struct number_summary *summary, const struct sql_value *value) {
  static const double ticks_of_1753 = 5.528e17, ticks_of_2200 = 6.94e17, ticks_of_9999 = 3.155e18;
  enum { DAY_OF_1950 = 18264, DAY_OF_2100 = 73051, DAY_OF_9999 = 2958101, DAY_OF_10000 = 2958466 };
  const double number = value->number;

  if (number >= ticks_of_1753 && number < ticks_of_2200)
    summary->suggested |= NOTATION_TICKS;
  else if (number < ticks_of_9999)
    summary->ruled_out |= NOTATION_TICKS;

  if (number >= DAY_OF_1950 && number < DAY_OF_2100)
    summary->suggested |= NOTATION_SPREADSHEET_DAYS;
  else if (number < 0 || (number >= DAY_OF_2100 && number < DAY_OF_9999) || number >= DAY_OF_10000)
    summary->ruled_out |= NOTATION_SPREADSHEET_DAYS;

  if (summary->ruled_out & NOTATION_DIGITS) return;
  const int year = year_of_digits(value);
  if (year >= 1753 && year < 2200)
    summary->suggested |= NOTATION_DIGITS;
  else if (year != 1 && year != 9999)
    summary->ruled_out |= NOTATION_DIGITS;
}

/* `coarser_ms` is the recent time that the number is in a coarser unit, or 0. */
static void spread_add(struct spread_around_1970 *spread, double ms, double coarser_ms) {
  const double distance_ms = fabs(ms);
  if (coarser_ms != 0 && (spread->coarser_ms == 0 || coarser_ms < spread->coarser_ms))
    spread->coarser_ms = coarser_ms;

  /* Like 0, -1 and the local midnight of 1970-01-01 stand for "unknown". They show no unit. */
  if (distance_ms < DAY_AS_MS && coarser_ms == 0) return;
  if (distance_ms < NEAR_DAYS * DAY_AS_MS) {
    spread->near_n++;
    return;
  }

  const bool is_first = spread->distance_ms == 0;
  if (is_first || ms < spread->earliest_ms) spread->earliest_ms = ms;
  if (is_first || ms > spread->latest_ms) spread->latest_ms = ms;
  if (is_first || distance_ms < spread->distance_ms) spread->distance_ms = distance_ms;
  if (distance_ms < DECADE_DAYS * DAY_AS_MS) spread->decade_n++;
}

void number_summary_add(struct number_summary *summary, const struct sql_value *value) {
  static const double recent_min_ms = 978307200e3, recent_end_ms = 2177452800e3; /* 2001 and 2039 begin */
  static const enum time_unit coarsest_first[] = {UNIT_JULIAN_DAYS, UNIT_SECONDS, UNIT_MILLISECONDS,
                                                  UNIT_MICROSECONDS, UNIT_NANOSECONDS};
  summary->has_real |= value->type == SQL_REAL;
  summary->has_zero |= value->number == 0;
  if (value->number == 0) return;
  number_range_add(&summary->all, value);
  number_range_add(&summary->by_unit[time_unit_of(value->number, value->number, false)], value);
  judge_notations(summary, value);

  double coarser_ms = 0;
  for (size_t i = 0; i < TIME_UNITS_N; i++) {
    const enum time_unit unit = coarsest_first[i];
    const double ms = time_unit_to_ms(unit, value);
    if (unit != UNIT_JULIAN_DAYS) spread_add(&summary->spread[unit], ms, coarser_ms);
    if (ms < recent_min_ms || ms >= recent_end_ms) continue;
    summary->is_recent[unit] = true;
    coarser_ms = ms;
  }
}

/* ---- The column ---- */

static enum time_unit unit_by_magnitude(const struct number_summary *summary) {
  const struct number_range *all = &summary->all;
  /* SQLite stores the Julian day of a noon as an integer. As seconds, all these would be on 1970-01-29. */
  const bool are_noons = time_unit_to_ms(UNIT_JULIAN_DAYS, &all->least) >= ms_of_day(1900, 1, 1) &&
                         time_unit_to_ms(UNIT_JULIAN_DAYS, &all->greatest) < ms_of_day(2100, 1, 1);
  return time_unit_of(all->least.number, all->greatest.number, summary->has_real || are_noons);
}

/* Returns true if more numbers are near the start of 1970 than chance explains. The decades around it say how
 * many to expect. The bound is generous, since real times are not spread evenly: one number, twice the
 * expected count, and four standard deviations. */
static bool is_crowded(const struct spread_around_1970 *spread) {
  const double expected = (double)spread->decade_n * NEAR_DAYS / DECADE_DAYS;
  const double excess = (double)spread->near_n - 1 - 2 * expected;
  return excess > 0 && excess * excess > 16 * expected;
}

/* The meaning of the numbers of the greatest magnitude in the next coarser unit. */
enum far_numbers {
  FAR_NO_NEVER,
  FAR_LAST_DAY,   /* the calendar's last day */
  FAR_LONE_NEVER, /* one time in a later millennium, beside recent times */
};

static enum far_numbers judge_far_numbers(const struct number_summary *summary) {
  const enum time_unit unit = unit_by_magnitude(summary);
  if (unit == UNIT_SECONDS || unit == UNIT_JULIAN_DAYS) return FAR_NO_NEVER;
  const enum time_unit coarser = unit - 1;
  const struct number_range *far = &summary->by_unit[unit], *others = &summary->by_unit[coarser];
  if (far->least.number < 0 || !time_ms_is_in_range(time_unit_to_ms(coarser, &far->greatest)))
    return FAR_NO_NEVER;

  /* In some zones the last day begins a day earlier. */
  if (time_unit_to_ms(coarser, &far->least) >= ms_of_day(9999, 12, 30)) return FAR_LAST_DAY;

  const bool are_others_recent =
      summary->is_recent[coarser] && time_unit_to_ms(coarser, &others->greatest) < ms_of_day(2100, 1, 1);
  return far->least.number == far->greatest.number && are_others_recent ? FAR_LONE_NEVER : FAR_NO_NEVER;
}

bool number_summary_has_two_readings(const struct number_summary *summary) {
  const enum time_unit finer = unit_by_magnitude(summary);
  return judge_far_numbers(summary) == FAR_LONE_NEVER && !is_crowded(&summary->spread[finer]);
}

/* Returns true for a time before 1900, unless it is at the turn of a year. Applications write such a day for
 * "since ever", as in 0001-01-01 and 1753-01-01. */
static bool is_implausibly_early(double ms) {
  if (ms >= ms_of_day(1900, 1, 1)) return false;
  if (!time_ms_is_in_range(ms)) return true;
  const struct tm two_days_later = calendar_fields((int64_t)(ms / 1000) + (int64_t)2 * DAY_S);
  return two_days_later.tm_mon != 0 || two_days_later.tm_mday > 4;
}

bool number_summary_has_never(const struct number_summary *summary) {
  if (!number_summary_has_two_readings(summary)) return judge_far_numbers(summary) != FAR_NO_NEVER;

  /* Birthdays of 1969, January 1970 and 1975 would be centuries apart in the coarser unit. */
  return !is_implausibly_early(time_unit_to_ms(unit_by_magnitude(summary) - 1, &summary->all.least));
}

enum time_unit number_summary_unit(const struct number_summary *summary) {
  const enum time_unit unit = unit_by_magnitude(summary);
  return number_summary_has_never(summary) ? unit - 1 : unit;
}

bool number_summary_is_unusual(const struct number_summary *summary) {
  const enum time_unit unit = number_summary_unit(summary);
  const struct number_range *times =
      number_summary_has_never(summary) ? &summary->by_unit[unit] : &summary->all;
  return times->least.number != 0 && !summary->is_recent[unit];
}

enum second_unit number_summary_second_unit(const struct number_summary *summary) {
  enum { DECADE_NUMBERS_MIN = 10 }; /* fewer do not show that times around 1970 are usual in the column */
  const enum time_unit unit = number_summary_unit(summary);
  if (unit == UNIT_JULIAN_DAYS) return SECOND_UNIT_NONE; /* no unit is coarser */
  const struct spread_around_1970 *spread = &summary->spread[unit];
  if (spread->coarser_ms == 0) return SECOND_UNIT_NONE;
  if (is_crowded(spread)) return SECOND_UNIT_LIKELY;
  if (spread->decade_n >= DECADE_NUMBERS_MIN) return SECOND_UNIT_UNLIKELY;
  if (spread->decade_n > 0) return SECOND_UNIT_OPEN;

  /* One number stands alone in 1970. It gets the reading that brings it closer to the others. */
  const double before_ms = spread->earliest_ms - spread->coarser_ms;
  const double after_ms = spread->coarser_ms - spread->latest_ms;
  const bool has_others = spread->distance_ms != 0;
  const bool is_1970_closer = spread->distance_ms < before_ms || spread->distance_ms < after_ms;
  return has_others && is_1970_closer ? SECOND_UNIT_OPEN : SECOND_UNIT_LIKELY;
}

bool number_summary_is_mostly_distant(const struct number_summary *summary) {
  const enum time_unit unit = number_summary_unit(summary);
  if (unit == UNIT_JULIAN_DAYS || unit == UNIT_NANOSECONDS) return false; /* they have no finer unit */

  /* A month in the finer unit has the same numbers as 85 years in this one. */
  const struct spread_around_1970 *finer = &summary->spread[unit + 1];
  return finer->decade_n > finer->near_n;
}

bool number_summary_has_notation(const struct number_summary *summary, enum time_notation notation) {
  return (summary->suggested & notation) && !(summary->ruled_out & notation);
}
